//! Commits that name no offsets, and so store the positions of their consumers.

use super::members::Start;
use crate::points::{Points, figure};
use crate::records::Records;
use crate::rows::{commits_without_offsets, is_confirmed};
use perjury_history::{KeyId, Process};
use std::collections::{BTreeMap, BTreeSet};

/// The rows of polls, ascending, each with the highest offset that it returned.
type Polls = Vec<(usize, i64)>;

/// The commits that do not say which offsets they stored, and where their consumers may have been.
pub(crate) struct PositionCommits {
    /// By the row of the invocation, and the last row in which they may take effect.
    commits: Points<usize, 2>,
    /// Those of their processes.
    polled: BTreeMap<(Option<Process>, KeyId), Polls>,
}

impl PositionCommits {
    pub(crate) fn find(ctx: &Records<'_>) -> Self {
        let history = ctx.history;
        let point = |row: usize| {
            let last = if is_confirmed(history, row) { figure(row) } else { i64::MAX };
            ([figure(ctx.invoked(row).unwrap_or(row)), last], row)
        };
        let commits: Points<usize, 2> = commits_without_offsets(history).map(point).collect();
        let processes: BTreeSet<_> = commits.iter().map(|row| history.process(*row)).collect();
        let mut polled: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for row in (0..history.len()).filter(|row| processes.contains(&history.process(*row))) {
            for records in history.polled(row) {
                let own: &mut Polls =
                    polled.entry((history.process(row), records.key)).or_default();
                if own.last().is_none_or(|(last, _)| *last < row) {
                    own.extend(records.highest().map(|highest| (row, highest)));
                }
            }
        }
        PositionCommits { commits, polled }
    }

    /// Whether one of them may have taken effect after the one at the row `proof`, with an offset as low as the start.
    pub(crate) fn may_store(&self, ctx: &Records<'_>, start: &Start, proof: usize) -> bool {
        let (history, Some(id)) = (ctx.history, ctx.key_named(&start.at.1)) else { return false };
        let since = ctx.invoked(proof).unwrap_or(proof);
        let is_as_low = |commit: &usize| {
            let own =
                self.polled.get(&(history.process(*commit), id)).map_or(&[][..], Vec::as_slice);
            match own[..own.partition_point(|(row, _)| row < commit)].last() {
                Some((_, last)) => *last < start.offset,
                None => !is_confirmed(history, *commit),
            }
        };
        self.commits.all().below(0, start.row).above(1, since).any(is_as_low)
    }
}
