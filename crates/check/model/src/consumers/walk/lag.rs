//! Real-time lag: a lower bound on how long a newer record had existed than the newest that a consumer had polled.
//!
//! # Definition (Jepsen `tests.kafka`)
//! For every key, the first completion (ok or info) that shows an offset of at least `i` proves that offset `i - 1` was
//! not the last one any more. A process's offset for a key starts at -1 when the key is assigned, is kept for keys that
//! stay assigned, is dropped for all keys when it subscribes, and is raised by its own polls and sends. At every ok poll
//! the lag of each key that the process follows is the time from that proof to the poll's invocation, or 0.
//!
//! # How it is measured
//! While an offset does not change, the lag only grows with the time of the poll. So it is enough to look at the last poll before
//! each change.

use perjury_history::KeyId;
use std::cell::Cell;

/// The lag of one process for one key at one poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lag {
    /// The lag, in nanoseconds.
    pub ns: i64,
    /// When the poll was invoked.
    pub time: i64,
    /// The process that polled.
    pub process: u32,
    /// The topic-partition.
    pub key: KeyId,
}

impl Lag {
    /// The longer of the two. Ties go to the earlier one, then to the lower process and key.
    pub(crate) fn longer(a: Option<Lag>, b: Option<Lag>) -> Option<Lag> {
        let rank = |l: &Lag| {
            (
                l.ns,
                std::cmp::Reverse(l.time),
                std::cmp::Reverse(l.process),
                std::cmp::Reverse(l.key),
            )
        };
        a.into_iter().chain(b).max_by_key(rank)
    }
}

/// When the log of a key was first known to reach each offset. Both offsets and times ascend.
#[derive(Debug, Default)]
pub(super) struct Reach {
    steps: Vec<(i64, i64)>,
    /// An offset and a time: all higher offsets were reached at that time or later. This avoids most searches.
    floor: Cell<Option<(i64, i64)>>,
}

impl Reach {
    /// A completion at `time` showed `offset`.
    pub(super) fn show(&mut self, offset: i64, time: i64) {
        match self.steps.last_mut() {
            Some((reached, _)) if *reached >= offset => {}
            Some((reached, at)) if *at == time => *reached = offset,
            _ => self.steps.push((offset, time)),
        }
    }

    /// How many steps come before the first for which `is_late` holds.
    fn before(&self, is_late: impl Fn(&(i64, i64)) -> bool) -> usize {
        // Most consumers are near the end of the log.
        let (mut from, mut width) = (self.steps.len(), 1);
        while from > 0 && is_late(&self.steps[from - 1]) {
            from = from.saturating_sub(width);
            width *= 2;
        }
        from + self.steps[from..].partition_point(|step| !is_late(step))
    }

    /// The first time at which the log was known to reach `offset`.
    fn reached(&self, offset: i64) -> Option<i64> {
        self.steps.get(self.before(|(reached, _)| *reached >= offset)).map(|(_, time)| *time)
    }

    /// Makes the first step after this time the floor.
    fn set_floor(&self, time: i64) {
        let at = self.before(|(_, at)| *at > time);
        let below = at.checked_sub(1).map_or(i64::MIN, |before| self.steps[before].0);
        self.floor.set(self.steps.get(at).map(|(_, time)| (below, *time)));
    }
}

/// The offset up to which a process knows a key.
#[derive(Debug, Clone, Copy)]
pub(super) struct Followed {
    pub(super) offset: i64,
    /// How many ok polls the process had completed when this offset was set.
    since: u32,
}

/// The ok polls of one process.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Polls {
    count: u32,
    /// When the last of them was invoked.
    last: i64,
}

impl Polls {
    /// The process completed an ok poll that it had invoked at `time`.
    pub(super) fn add(&mut self, time: i64) {
        *self = Polls { count: self.count + 1, last: time };
    }

    /// From now on the process knows a key up to this offset; -1 means the beginning.
    pub(super) fn follow(self, offset: i64) -> Followed {
        Followed { offset, since: self.count }
    }
}

/// The longest lag so far.
#[derive(Debug, Default)]
pub(super) struct Longest(pub(super) Option<Lag>);

impl Longest {
    /// Measures the lag at the last poll of a process, when it advances in a key or stops following it.
    #[inline]
    pub(super) fn end(&mut self, old: Followed, polls: Polls, reach: &Reach, whose: (u32, KeyId)) {
        let is_short = |(offset, time): (i64, i64)| {
            old.offset >= offset && polls.last.saturating_sub(time) < self.least()
        };
        if polls.count > old.since && !reach.floor.get().is_some_and(is_short) {
            self.measure(old, polls, reach, whose);
        }
    }

    /// How long a lag must be to matter.
    #[inline]
    fn least(&self) -> i64 {
        self.0.map_or(1, |lag| lag.ns)
    }

    #[inline(never)]
    fn measure(
        &mut self,
        old: Followed,
        polls: Polls,
        reach: &Reach,
        (process, key): (u32, KeyId),
    ) {
        let least = self.least();
        let since = |time: i64| polls.last.saturating_sub(time);
        if reach.floor.get().is_none_or(|(_, time)| since(time) >= least) {
            reach.set_floor(polls.last.saturating_sub(least / 2));
        }
        let ns = reach.reached(old.offset.saturating_add(1)).map_or(0, since);
        if ns >= least {
            let lag = Lag { ns, time: polls.last, process, key };
            self.0 = Lag::longer(self.0, Some(lag));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_is_felt_at_the_last_poll_before_the_offset_changes() {
        let (mut reach, mut polls) = (Reach::default(), Polls::default());
        let mut longest = Longest::default();
        let begun = polls.follow(-1);
        reach.show(0, 100);
        polls.add(150);
        reach.show(1, 200);
        polls.add(400);
        longest.end(begun, polls, &reach, (1, KeyId(0)));
        let lag = Lag { ns: 300, time: 400, process: 1, key: KeyId(0) };
        assert_eq!(longest.0, Some(lag));
        let raised = polls.follow(1);
        polls.add(900);
        longest.end(raised, polls, &reach, (1, KeyId(0)));
        assert_eq!(longest.0, Some(lag));
    }

    #[test]
    fn the_first_time_at_which_an_offset_was_reached_is_found_from_anywhere() {
        let mut reach = Reach::default();
        (0..100).for_each(|step| reach.show(step * 3, step));
        for offset in 0..300 {
            assert_eq!(reach.reached(offset), (offset <= 297).then_some((offset + 2) / 3));
        }
    }
}
