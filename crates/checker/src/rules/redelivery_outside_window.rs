//! # What it is
//! A member of a group was assigned a topic-partition and began to read it below the offset that the group had committed.
//!
//! # How it is found
//! The first record that a member reads after an assignment is checked against the offsets that the group can have committed by
//! then (see `observations::commits`). A case is a start below all of them, and below the member's own earlier position if it
//! may have resumed from there. Consumers that were moved on purpose are left out. Where the offsets may have expired or become
//! visible late (see `facts::expiry`), or were beyond the end of the log, the case is not sound. Nor is it if a
//! commit that does not name its offsets or its group may have stored the offset at which the member began.

use super::Found;
use crate::facts::Context;
use crate::facts::expiry::{forgotten, moved, pending};
use crate::facts::tally::Standing;
use crate::facts::tally::{Excuse, Tally};
use crate::observations::{Range, Start, commits_without_offsets, is_confirmed};
use crate::points::{Points, figure};
use perjury_history::{KeyId, Process};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

const OUT_OF_RANGE: &str = "The group had committed an offset beyond the end of the log: a consumer then starts where auto.offset.reset \
                            says (Kafka consumer configuration, auto.offset.reset).";

const UNNAMED: &str = "A commit that does not name its offsets or its group may have taken effect last, and stored the offset at which \
                       the member began (Kafka consumer, commitSync).";

/// Why a member may not resume at this offset: as far as anybody knew, the log had not come so far.
pub(super) fn out_of_range(ctx: &Context<'_>, start: &Start, offset: i64) -> Option<Excuse> {
    let key = ctx.index.key(ctx.key_named(&start.at.1)?);
    let place = key.index_from(offset.saturating_sub(1));
    let was_there = (place as usize) < key.len() && {
        let slot = key.picked_at(place);
        key.writer(slot).into_iter().chain(key.first_read(slot)).any(|row| row < start.row)
    };
    (!was_there).then(|| Excuse::allowed(OUT_OF_RANGE))
}

/// Why the member may have been reset: one of the offsets that its group can have had is out of range.
fn reset(ctx: &Context<'_>, start: &Start, range: Range) -> Option<Excuse> {
    let key = ctx.index.key(ctx.key_named(&start.at.1)?);
    let is_first = key.index_from(start.offset) == 0 || ctx.is_removing;
    out_of_range(ctx, start, range.low)
        .or_else(|| out_of_range(ctx, start, range.high).filter(|_| is_first))
}

/// The rows of polls, ascending, each with the highest offset that it returned.
type Polls = Vec<(usize, i64)>;

/// The commits that do not say which offsets they stored, and where their consumers may have been.
struct Unnamed {
    /// By the row of the invocation, and the last row in which they may take effect.
    commits: Points<usize, 2>,
    /// Those of their processes.
    polled: BTreeMap<(Option<Process>, KeyId), Polls>,
}

impl Unnamed {
    fn find(ctx: &Context<'_>) -> Self {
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
        Unnamed { commits, polled }
    }

    /// Why an incompletely recorded commit may have taken effect after the one at the row `proof`, with an offset as low as the start.
    fn overwritten(&self, ctx: &Context<'_>, start: &Start, proof: usize) -> Option<Excuse> {
        let (history, id) = (ctx.history, ctx.key_named(&start.at.1)?);
        let since = ctx.invoked(proof).unwrap_or(proof);
        let is_as_low = |commit: &usize| {
            let own =
                self.polled.get(&(history.process(*commit), id)).map_or(&[][..], Vec::as_slice);
            match own[..own.partition_point(|(row, _)| row < commit)].last() {
                Some((_, last)) => *last < start.offset,
                None => !is_confirmed(history, *commit),
            }
        };
        let is_open = self.commits.all().below(0, start.row).above(1, since).any(is_as_low)
            || ctx.observed().has_unnamed_source(&start.at, start.offset, start.row);
        is_open.then(|| Excuse::unspecified(UNNAMED))
    }
}

pub(super) fn run(ctx: &Context<'_>) -> Found {
    let (observed, unnamed) = (ctx.observed(), LazyCell::new(|| Unnamed::find(ctx)));
    let mut tally = Tally::new(ctx.options.examples_max);
    for start in &observed.starts {
        let commits = observed.commits.get(&start.at);
        let range = commits.and_then(|c| c.between(start.assigned, start.row));
        let stood = start.stood.unwrap_or(i64::MAX);
        if let Some(range) = range.filter(|range| start.offset < range.low.min(stood)) {
            let excuse = pending(ctx, range.proof, start.row)
                .or_else(|| forgotten(ctx, &start.at, range.proof, start.row))
                .or_else(|| moved(ctx, &start.at.1, range.proof, start.row))
                .or_else(|| reset(ctx, start, range))
                .or_else(|| unnamed.overwritten(ctx, start, range.proof));
            tally.add(
                Standing::of(excuse.as_ref()),
                0,
                ctx.at_named(start.row, &start.at.1),
                ((start, range.low, range.proof), excuse),
            );
        }
    }
    Found::excused(tally, |(start, low, proof)| {
        let Start { at: (group, key), row, offset, .. } = start;
        let (around, fault) = ctx.fault_around(*row);
        let text = format!(
            "Offset {low} of {key} was committed{} ({}). The consumer that was assigned the partition next began at offset {offset} \
             in {}{around}.",
            super::of_group(group),
            ctx.op(proof),
            ctx.op(*row),
        );
        let mut example = ctx.note(Some(key), Some(*offset), [proof, *row], text);
        example.fault = fault;
        example
    })
}
