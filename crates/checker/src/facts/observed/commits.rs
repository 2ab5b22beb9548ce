//! The committed offset of a group in a topic-partition, modelled as a register: which values it can have held at a given
//! time.

/// One commit that happened, or may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Commit {
    /// The offset of the next record to read.
    pub(crate) offset: i64,
    /// The row of the invocation.
    pub(crate) invoked: usize,
    /// The row by which it had certainly taken effect; nothing where the outcome is unknown.
    pub(crate) ended: Option<usize>,
    /// The row of the completion, or of the invocation that never completed.
    pub(crate) row: usize,
    /// The generation in which it was made, if that was said.
    pub(crate) generation: Option<i64>,
    /// The row by which the topic-partition had been assigned in a later generation: from then on it is refused.
    pub(crate) closed: Option<usize>,
}

/// All commits of one group to one topic-partition.
#[derive(Debug, Default)]
pub(crate) struct Commits {
    /// Those that are ok, by invocation.
    known: Vec<Commit>,
    /// For each of them the latest end of it and those before.
    ended: Vec<usize>,
    /// For each end, ascending: the position of the one invoked last among those that ended by then.
    latest: Vec<(usize, usize)>,
    unknown: Vec<Commit>,
}

/// The range of values that the committed offset can have had during a query.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Range {
    /// The lowest.
    pub(crate) low: i64,
    /// The highest.
    pub(crate) high: i64,
    /// The row of the commit that makes all earlier ones void.
    pub(crate) proof: usize,
}

impl Commits {
    pub(super) fn add(&mut self, commit: Commit) {
        match commit.ended {
            Some(_) => self.known.push(commit),
            None => self.unknown.push(commit),
        }
    }

    /// Resolves the commits of unknown outcome.
    pub(super) fn settle(&mut self, taken: impl Fn(usize) -> Option<usize>) {
        for mut commit in std::mem::take(&mut self.unknown) {
            commit.ended = taken(commit.row);
            self.add(commit);
        }
    }

    /// Records the rows at which the topic-partition was assigned, each with its generation, in order.
    pub(super) fn close(&mut self, given: impl Iterator<Item = (usize, i64)>) {
        if self.unknown.is_empty() {
            return;
        }
        let given: Vec<(usize, i64)> = given.collect();
        for commit in &mut self.unknown {
            // A removed group restarts its generations: only assignments since the commit's own generation began count as
            // later.
            let own = |(row, generation): &(usize, i64)| {
                *row < commit.invoked && Some(*generation) == commit.generation
            };
            let since = given.iter().rposition(own).unwrap_or(0);
            let later = |(_, generation): &&(usize, i64)| Some(*generation) > commit.generation;
            let closed = given[since..].iter().find(later).map(|(row, _)| *row);
            // Generation -1 is accepted whenever the group has no members.
            commit.closed = commit.generation.filter(|own| *own >= 0).and(closed);
        }
    }

    pub(super) fn finish(&mut self) {
        self.known.sort_unstable_by_key(|c| c.invoked);
        let mut latest = 0;
        for commit in &self.known {
            latest = latest.max(commit.ended.unwrap_or_default());
            self.ended.push(latest);
        }
        let mut ends: Vec<(usize, usize)> =
            (0..).zip(&self.known).filter_map(|(at, c)| Some((c.ended?, at))).collect();
        ends.sort_unstable();
        let mut best = 0;
        for (_, at) in &mut ends {
            best = best.max(*at);
            *at = best;
        }
        self.latest = ends;
    }

    /// The rows of the commits of matching offsets.
    pub(crate) fn rows(&self, is_it: impl Fn(i64) -> bool) -> impl Iterator<Item = usize> {
        self.known.iter().chain(&self.unknown).filter(move |c| is_it(c.offset)).map(|c| c.row)
    }

    /// Whether any commit that was invoked before this row has this offset.
    pub(crate) fn has(&self, offset: i64, row: usize) -> bool {
        // A returned offset was usually committed shortly before.
        let begun = &self.known[..self.known.partition_point(|commit| commit.invoked < row)];
        begun
            .iter()
            .rev()
            .chain(&self.unknown)
            .any(|commit| commit.invoked < row && commit.offset == offset)
    }

    /// Whether a commit of a matching offset may have taken effect after the row `from`.
    pub(crate) fn has_since(&self, from: usize, is_it: impl Fn(i64) -> bool, row: usize) -> bool {
        let may_be_later = |c: &&Commit| c.ended.is_none_or(|ended| ended > from);
        let mut all = self.known.iter().chain(&self.unknown).filter(may_be_later);
        all.any(|commit| commit.invoked < row && is_it(commit.offset))
    }

    /// The row of the only commit that has this offset, if its outcome is unknown.
    pub(crate) fn only_unknown(&self, offset: i64) -> Option<usize> {
        let mut unknown = self.unknown.iter().filter(|commit| commit.offset == offset);
        let row = unknown.next()?.row;
        let mut others = unknown.chain(self.known.iter().rev());
        others.all(|commit| commit.offset != offset).then_some(row)
    }

    /// Whether any commit was invoked before this row, except that of the operation which ends in it.
    pub(crate) fn has_begun(&self, row: usize) -> bool {
        self.known.iter().chain(&self.unknown).any(|c| c.invoked < row && c.row != row)
    }

    /// Whether an offset of this one or below was committed between two rows, so that the group reads it again.
    pub(crate) fn went_back(&self, from: usize, until: usize, offset: i64) -> bool {
        let between = |c: &Commit| from < c.invoked && c.invoked < until;
        self.known.iter().chain(&self.unknown).any(|c| between(c) && c.offset <= offset)
    }

    /// The possible committed offsets for a query between the rows `from` and `until`. `None` if no commit had certainly ended
    /// before `from`: then the group may have had no offset at all.
    ///
    /// A commit is void once another that was invoked after its end has ended. One of unknown outcome may take effect at any
    /// later time, but not once the topic-partition is assigned in a later generation than its own. The operation that ended
    /// in `until` did not see its own commit.
    pub(crate) fn between(&self, from: usize, until: usize) -> Option<Range> {
        self.range(from, until, |_| true)
    }

    /// The possible committed offsets for a query that returned this offset, if all commits are known. A commit of unknown
    /// outcome leaves its own offset, so it explains no other one that was committed and is void.
    pub(crate) fn beside_answer(&self, from: usize, until: usize, told: i64) -> Option<Range> {
        let was_committed = self.has(told, until);
        self.range(from, until, |offset| offset == told || !was_committed)
    }

    /// Of the commits of unknown outcome, only those with such offsets count.
    fn range(&self, from: usize, until: usize, counts: impl Fn(i64) -> bool) -> Option<Range> {
        let ended = self.latest.partition_point(|(end, _)| *end < from);
        let (_, last) = self.latest.get(ended.checked_sub(1)?)?;
        let last = &self.known[*last];
        let proof = last.row;
        let mut range = Range { low: last.offset, high: last.offset, proof };
        let mut show = |offset: i64| {
            range.low = range.low.min(offset);
            range.high = range.high.max(offset);
        };
        let begun = self.known.partition_point(|c| c.invoked < until);
        for at in (0..begun).rev() {
            if self.ended[at] < last.invoked {
                break;
            }
            let ended = self.known[at].ended.filter(|end| *end != until);
            if ended.is_some_and(|end| end >= last.invoked) {
                show(self.known[at].offset);
            }
        }
        let open =
            |c: &&Commit| c.invoked < until && c.closed.is_none_or(|closed| closed >= last.invoked);
        self.unknown.iter().filter(open).filter(|c| counts(c.offset)).for_each(|c| show(c.offset));
        Some(range)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_void_once_a_later_one_has_ended() {
        let commit = |offset, invoked, ended| Commit {
            offset,
            invoked,
            ended,
            row: ended.unwrap_or(invoked),
            generation: Some(1),
            closed: None,
        };
        let mut commits = Commits::default();
        commits.add(commit(5, 0, Some(1)));
        commits.add(commit(9, 2, Some(3)));
        commits.add(commit(7, 10, Some(20)));
        commits.finish();
        assert_eq!(commits.between(1, 2), None);
        assert_eq!(commits.between(2, 2), Some(Range { low: 5, high: 5, proof: 1 }));
        assert_eq!(commits.between(4, 5), Some(Range { low: 9, high: 9, proof: 3 }));
        assert_eq!(commits.between(4, 11), Some(Range { low: 7, high: 9, proof: 3 }));
        commits = Commits::default();
        commits.add(commit(5, 0, Some(1)));
        commits.add(commit(3, 2, None));
        commits.finish();
        commits.add(commit(8, 20, Some(21)));
        commits.finish();
        assert_eq!(commits.between(90, 91), Some(Range { low: 3, high: 8, proof: 21 }));
        // Once the topic-partition was assigned in the next generation, the open commit is refused.
        commits.close([(10, 2)].into_iter());
        assert_eq!(commits.between(90, 91), Some(Range { low: 8, high: 8, proof: 21 }));
    }
}
