//! The committed offset of a group in a topic-partition, modelled as a register: which values it can have held at a given
//! time.

use crate::points::{Among, Points, figure};
use std::ops::RangeInclusive;

/// The axes of a commit. Its end is the row after which it cannot take effect.
const INVOKED: usize = 0;
const END: usize = 1;
const OFFSET: usize = 2;

/// One commit that happened, or may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Commit {
    /// The offset of the next record to read.
    pub offset: i64,
    /// The row of the invocation.
    pub invoked: usize,
    /// The row by which it had certainly taken effect; nothing where the outcome is unknown.
    pub ended: Option<usize>,
    /// The row of the completion, or of the invocation that never completed.
    pub row: usize,
    /// The generation in which it was made, if that was said.
    pub generation: Option<i64>,
}

/// All commits of one group to one topic-partition.
#[derive(Debug, Default)]
pub struct Commits {
    /// Those that were read so far.
    added: Vec<Commit>,
    /// Those that certainly took effect.
    known: Points<Commit, 3>,
    unknown: Points<Commit, 3>,
}

/// The range of values that the committed offset can have had during a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Range {
    /// The lowest.
    pub low: i64,
    /// The highest.
    pub high: i64,
    /// The row of the commit that makes all earlier ones void.
    pub proof: usize,
}

impl Commits {
    /// Adds a commit. Call [`Commits::finish`] after the last one.
    pub fn add(&mut self, commit: Commit) {
        self.added.push(commit);
    }

    /// `taken` returns the row by which an operation of unknown outcome had certainly taken effect. `given` has the rows at which the
    /// topic-partition was assigned, each with its generation, in order.
    pub fn finish(&mut self, taken: impl Fn(usize) -> Option<usize>, given: &[(usize, i64)]) {
        let settled = |c: Commit| Commit { ended: c.ended.or_else(|| taken(c.row)), ..c };
        let all = std::mem::take(&mut self.added).into_iter().map(settled);
        let (known, unknown): (Vec<_>, Vec<_>) = all.partition(|commit| commit.ended.is_some());
        let point = |commit: Commit, end: Option<usize>| {
            ([figure(commit.invoked), end.map_or(i64::MAX, figure), commit.offset], commit)
        };
        let closed = closing(if unknown.is_empty() { &[] } else { given });
        self.known = known.into_iter().map(|commit| point(commit, commit.ended)).collect();
        self.unknown = unknown.into_iter().map(|commit| point(commit, closed(&commit))).collect();
    }

    /// All of them, in no particular order.
    pub fn iter(&self) -> impl Iterator<Item = &Commit> {
        self.known.iter().chain(self.unknown.iter())
    }

    /// Those that were invoked before this row: the known ones, and the others.
    fn begun(&self, row: usize) -> [Among<'_, Commit, 3>; 2] {
        [&self.known, &self.unknown].map(|commits| commits.all().below(INVOKED, row))
    }

    /// The confirmed commits that ended before this row and that a group has lost if it resumes at this offset, or at none.
    pub fn lost_by(&self, offset: Option<i64>, row: usize) -> impl Iterator<Item = &Commit> {
        self.known.iter().filter(move |one| one.row < row && Some(one.offset) > offset)
    }

    /// The rows of the commits of matching offsets.
    pub fn rows(&self, is_it: impl Fn(i64) -> bool) -> impl Iterator<Item = usize> {
        self.iter().filter(move |c| is_it(c.offset)).map(|c| c.row)
    }

    /// Whether any commit that was invoked before this row has this offset.
    pub fn has(&self, offset: i64, row: usize) -> bool {
        self.begun(row).into_iter().any(|commits| commits.exactly(OFFSET, offset).exists())
    }

    /// The highest of these offsets that any commit has which was invoked before this row.
    pub fn highest_within(&self, offsets: RangeInclusive<i64>, row: usize) -> Option<i64> {
        let within =
            self.begun(row).map(|all| all.within(OFFSET, *offsets.start(), *offsets.end()));
        within.into_iter().filter_map(|all| Some(all.greatest(OFFSET)?.offset)).max()
    }

    /// Whether a commit of a matching offset may have taken effect after the row `from`.
    pub fn has_since(&self, from: usize, offsets: RangeInclusive<i64>, row: usize) -> bool {
        let [known, unknown] =
            self.begun(row).map(|all| all.within(OFFSET, *offsets.start(), *offsets.end()));
        known.above(END, from).exists() || unknown.exists()
    }

    /// The row of the only commit that has this offset, if its outcome is unknown.
    pub fn only_unknown(&self, offset: i64) -> Option<usize> {
        let [known, unknown] = self.begun(usize::MAX).map(|all| all.exactly(OFFSET, offset));
        let row = unknown.least(INVOKED)?.row;
        (!known.exists() && !unknown.any(|other| other.row != row)).then_some(row)
    }

    /// Whether any commit was invoked before this row, except that of the operation which ends in it.
    pub fn has_begun(&self, row: usize) -> bool {
        self.begun(row).iter().any(|commits| commits.any(|commit| commit.row != row))
    }

    /// Whether an offset of this one or below was committed between two rows, so that the group reads it again.
    pub fn went_back(&self, from: usize, until: usize, offset: i64) -> bool {
        let mut begun = self.begun(until).into_iter();
        begun.any(|commits| commits.above(INVOKED, from).at_most(OFFSET, offset).exists())
    }

    /// The possible committed offsets for a query between the rows `from` and `until`. `None` if no commit had certainly ended
    /// before `from`: then the group may have had no offset at all.
    ///
    /// A commit is void once another that was invoked after its end has ended. One of unknown outcome may take effect at any
    /// later time, but not once the topic-partition is assigned in a later generation than its own. The operation that ended
    /// in `until` did not see its own commit.
    pub fn between(&self, from: usize, until: usize) -> Option<Range> {
        self.range(from, until, None)
    }

    /// The possible committed offsets for a query that returned this offset, if all commits are known. A commit of unknown
    /// outcome leaves its own offset, so it explains no other one that was committed and is void.
    pub fn beside_answer(&self, from: usize, until: usize, told: i64) -> Option<Range> {
        self.range(from, until, self.has(told, until).then_some(told))
    }

    /// The row of the invocation of the last commit that had ended before this row, and that of its end. Commits that ended before the
    /// first are void.
    pub fn last_before(&self, row: usize) -> Option<(usize, usize)> {
        self.known.all().below(END, row).greatest(INVOKED).map(|last| (last.invoked, last.row))
    }

    /// The commit of the highest offset up to `limit` that may have taken effect between the rows `since` and `until`.
    pub fn highest(&self, since: usize, until: usize, limit: i64) -> Option<&Commit> {
        let open = self.begun(until).map(|all| all.at_least(END, since).at_most(OFFSET, limit));
        let counts = |commit: &Commit| commit.ended != Some(until);
        let highest = open.into_iter().filter_map(|all| all.greatest_that(OFFSET, counts));
        highest.max_by_key(|commit| commit.offset)
    }

    /// Of the commits of unknown outcome, `only` those with this offset count.
    fn range(&self, from: usize, until: usize, only: Option<i64>) -> Option<Range> {
        let last = self.known.all().below(END, from).greatest(INVOKED)?;
        let [known, unknown] = self.begun(until).map(|all| all.at_least(END, last.invoked));
        let unknown = unknown.within(OFFSET, only.unwrap_or(i64::MIN), only.unwrap_or(i64::MAX));
        let counts = |commit: &Commit| commit.ended != Some(until);
        let mut range = Range { low: last.offset, high: last.offset, proof: last.row };
        for commits in [known, unknown] {
            let ends = [commits.least_that(OFFSET, counts), commits.greatest_that(OFFSET, counts)];
            for Commit { offset, .. } in ends.into_iter().flatten() {
                (range.low, range.high) = (range.low.min(*offset), range.high.max(*offset));
            }
        }
        Some(range)
    }
}

/// Finds the row by which the topic-partition had been assigned in a later generation than that of a commit: from then on it is refused.
fn closing(given: &[(usize, i64)]) -> impl Fn(&Commit) -> Option<usize> {
    const PLACE: usize = 0;
    const ROW: usize = 1;
    const GENERATION: usize = 2;
    let all = given.iter().enumerate();
    let all: Points<usize, 3> =
        all.map(|(at, (row, generation))| ([figure(at), figure(*row), *generation], at)).collect();
    move |commit| {
        // Generation -1 is accepted whenever the group has no members.
        let own = commit.generation.filter(|own| *own >= 0)?;
        // A removed group restarts its generations: only assignments since the commit's own generation began count as later.
        let since = all.all().exactly(GENERATION, own).below(ROW, commit.invoked).greatest(PLACE);
        let later = all.all().at_least(PLACE, since.copied().unwrap_or(0)).above(GENERATION, own);
        later.least(PLACE).map(|at| given[*at].0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commits(all: &[(i64, usize, Option<usize>)], given: &[(usize, i64)]) -> Commits {
        let mut commits = Commits::default();
        for &(offset, invoked, ended) in all {
            let row = ended.unwrap_or(invoked);
            commits.add(Commit { offset, invoked, ended, row, generation: Some(1) });
        }
        commits.finish(|_| None, given);
        commits
    }

    #[test]
    fn a_commit_is_void_once_a_later_one_has_ended() {
        let known = commits(&[(5, 0, Some(1)), (9, 2, Some(3)), (7, 10, Some(20))], &[]);
        assert_eq!(known.between(1, 2), None);
        assert_eq!(known.between(2, 2), Some(Range { low: 5, high: 5, proof: 1 }));
        assert_eq!(known.between(4, 5), Some(Range { low: 9, high: 9, proof: 3 }));
        assert_eq!(known.between(4, 11), Some(Range { low: 7, high: 9, proof: 3 }));
        let open = [(5, 0, Some(1)), (3, 2, None), (8, 20, Some(21))];
        assert_eq!(commits(&open, &[]).between(90, 91), Some(Range { low: 3, high: 8, proof: 21 }));
        // Once the topic-partition was assigned in the next generation, the open commit is refused.
        let closed = commits(&open, &[(10, 2)]);
        assert_eq!(closed.between(90, 91), Some(Range { low: 8, high: 8, proof: 21 }));
    }
}
