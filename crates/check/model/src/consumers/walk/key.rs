//! What the walk does with one key: it compares each record with the one before.

use super::answers::{Moved, delta, goes_back, moved, passed_over, place, read_delta, run};
use super::excuses;
use super::found::{At, Gap, Jump, Keep, Start, Walk};
use super::lag::{Lag, Reach};
use crate::excuses::excuse::Excuse;
use crate::excuses::jumps::{self, Meanwhile};
use crate::excuses::writes;
use crate::records::{KeyIndex, NONE, Slot};
use crate::rows::Recording;
use perjury_history::{Claim, KeyId, Kind, RecordsRef};

const SILENT: &str = "Consumers subscribe, and the history does not say when their groups were rebalanced: after a rebalance reading resumes \
     at the committed offset (Kafka consumer, group management).";

/// What one operation did with one key so far.
#[derive(Debug, Clone, Copy)]
pub(super) struct Run {
    pub(super) row: u32,
    pub(super) first: At,
    pub(super) last: At,
}

impl Run {
    const EMPTY: Run = Run { row: NONE, first: (Slot(NONE), None), last: (Slot(NONE), None) };
}

/// The position of a process after its last operation on a key.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stand {
    pub(super) row: u32,
    pub(super) last: At,
    /// What has moved the consumer since.
    pub(super) moved: Meanwhile,
}

/// What the walk knows of one key.
pub(super) struct KeyState {
    pub(super) id: KeyId,
    pub(super) keep: Keep,
    shows_uncommitted: bool,
    walk: Walk,
    pub(super) polls: Run,
    pub(super) sends: Run,
    gaps: Vec<Gap>,
    passages: Vec<Gap>,
    starts: Vec<Start>,
    bridges: Vec<bool>,
    /// The last operation that polled the key out of order: it may have returned skipped records later.
    disordered: u32,
    pub(super) reach: Reach,
    /// The last operation that showed an offset, and the highest offset that it showed.
    pub(super) shown: (u32, i64),
}

impl KeyState {
    pub(super) fn new(id: KeyId, keep: Keep, shows_uncommitted: bool) -> Self {
        KeyState {
            id,
            keep,
            shows_uncommitted,
            walk: Walk::default(),
            polls: Run::EMPTY,
            sends: Run::EMPTY,
            gaps: Vec::new(),
            passages: Vec::new(),
            starts: Vec::new(),
            bridges: Vec::new(),
            disordered: NONE,
            reach: Reach::default(),
            shown: (NONE, 0),
        }
    }

    pub(super) fn finish(self, lag: Option<Lag>) -> Walk {
        Walk {
            gaps: vec![self.gaps],
            passages: vec![self.passages],
            starts: vec![self.starts],
            bridges: vec![self.bridges],
            lag,
            ..self.walk
        }
    }

    /// Processes one send of the operation at this row.
    #[inline]
    pub(super) fn send(&mut self, row: u32, table: &KeyIndex, at: At) {
        if self.sends.row != row {
            self.sends = Run { row, first: at, last: at };
            return;
        }
        let from = std::mem::replace(&mut self.sends.last, at);
        let delta = delta(table, from, at);
        if delta == 1 {
            return;
        }
        let jump = Jump::new(self.id, (row, row), (from, at), delta);
        if delta > 1 {
            self.walk.int_send_skip.push(jump);
        } else {
            self.walk
                .int_send_back
                .push(Jump { excuse: excuses::overtaken(&self.keep, table, from, at), ..jump });
        }
    }

    /// The operation at this row shows that the log reaches this offset.
    #[inline]
    pub(super) fn show(&mut self, row: u32, offset: Option<i64>, time: Option<i64>) {
        let (Some(offset), Some(time)) = (offset, time) else { return };
        self.shown = (row, if self.shown.0 == row { self.shown.1.max(offset) } else { offset });
        self.reach.show(offset, time);
    }

    /// Processes the records of one answer of the operation at a row, and returns their highest offset.
    #[inline]
    pub(super) fn group(
        &mut self,
        history: &Recording<'_>,
        table: &KeyIndex,
        group: RecordsRef<'_>,
        row: u32,
    ) -> Option<i64> {
        let Some((first, last)) = run(table, group) else {
            return self.records(history, table, group, row);
        };
        if self.polls.row == row {
            self.read(history, table, first, false);
        } else {
            (self.polls.row, self.polls.first) = (row, first);
        }
        self.polls.last = last;
        last.1
    }

    /// The same, record by record.
    #[inline(never)]
    fn records(
        &mut self,
        history: &Recording<'_>,
        table: &KeyIndex,
        group: RecordsRef<'_>,
        row: u32,
    ) -> Option<i64> {
        if self.polls.row != row && !group.is_empty() {
            self.polls = Run { row, ..Run::EMPTY };
        }
        let mut in_group = false;
        for (offset, value) in group.iter() {
            let Some(slot) = table.slot_of_record(offset, value) else { continue };
            self.read(history, table, (slot, offset), in_group);
            in_group = true;
        }
        group.highest()
    }

    /// Processes one polled record of the operation in progress; `in_group` if the previous record came in the same answer.
    #[inline(always)]
    fn read(&mut self, history: &Recording<'_>, table: &KeyIndex, at: At, in_group: bool) {
        if self.polls.first.0.0 == NONE {
            self.polls.first = at;
            self.polls.last = at;
            return;
        }
        let from = std::mem::replace(&mut self.polls.last, at);
        if let (Some(a), Some(b)) = (table.index_of(from), table.index_of(at))
            && a + 1 == b
            && (table.is_plain() || read_delta(table, from, at) == 1)
        {
            if is_apart(from, at) && moved(history, self.polls.row as usize, self.id) == Moved::Not
            {
                self.bridge(table, at);
            }
            return;
        }
        self.jump(history, table, (from, at), in_group);
    }

    #[cold]
    fn jump(&mut self, history: &Recording<'_>, table: &KeyIndex, pair: (At, At), near: bool) {
        match moved(history, self.polls.row as usize, self.id) {
            Moved::Not => {}
            Moved::Given if !self.keep.as_reference => {}
            _ => return,
        }
        let (from, to) = pair;
        let row = self.polls.row;
        let passed = passed_over(self.shows_uncommitted, table, from, to);
        let back = goes_back(table, from, to);
        if back {
            self.disordered = row;
            while self.gaps.last().is_some_and(|gap| gap.row == row) {
                self.gaps.pop();
            }
        }
        let shown = near && self.disordered != row && from.1.is_some() && to.1.is_some();
        if let Some((first, end)) = passed {
            self.passages.push(Gap { row, first, end });
            if shown {
                self.gaps.push(Gap { row, first, end });
            }
        }
        let delta = read_delta(table, from, to);
        let jump = Jump::new(self.id, (row, row), pair, delta);
        if delta > 1 {
            self.walk.int_poll_skip.push(Jump {
                excuse: excuses::skip(self.shows_uncommitted, table, from, to),
                ..jump
            });
        } else if delta < 1 {
            self.walk
                .int_poll_back
                .push(Jump { excuse: excuses::read_back(table, from, to), ..jump });
        }
    }

    /// Whether the operation in progress certainly continues right after the process's last ok poll.
    #[inline]
    pub(super) fn follows(&self, table: &KeyIndex, stand: &Stand) -> bool {
        let offsets = stand.last.1.zip(self.polls.first.1);
        table.is_plain() && offsets.is_some_and(|(from, to)| from.checked_add(1) == Some(to))
    }

    /// Compares the first record of the operation in progress with the last one of the process's last ok poll.
    /// `is_silent` says that its group may have done more than the history records.
    pub(super) fn continue_polls(&mut self, table: &KeyIndex, stand: Stand, is_silent: bool) {
        let (from, to) = (stand.last, self.polls.first);
        if to.0.0 == NONE {
            return;
        }
        let delta = read_delta(table, from, to);
        let is_sure = stand.moved.is_empty() && (!is_silent || self.keep.has_all_members);
        if delta == 1 {
            if is_sure && is_apart(from, to) {
                self.bridge(table, to);
            }
            return;
        }
        let row = self.polls.row;
        let jump = Jump {
            meanwhile: stand.moved,
            ..Jump::new(self.id, (stand.row, row), (from, to), delta)
        };
        let excuse = |own: Option<Excuse>| {
            let silent = || is_silent.then(|| Excuse::unless(Claim::AllSeeks, SILENT));
            jumps::jump(delta > 1, stand.moved).or(own).or_else(silent)
        };
        if delta > 1 {
            let own = excuses::skip(self.shows_uncommitted, table, from, to);
            self.walk.poll_skip.push(Jump { excuse: excuse(own), ..jump });
            let passed = passed_over(self.shows_uncommitted, table, from, to).filter(|_| is_sure);
            self.passages.extend(passed.map(|(first, end)| Gap { row, first, end }));
        } else {
            self.walk
                .poll_back
                .push(Jump { excuse: excuse(excuses::read_back(table, from, to)), ..jump });
        }
    }

    /// The operation in progress starts at the beginning of the log, so it skipped everything before its first record.
    pub(super) fn begin_polls(&mut self, table: &KeyIndex) {
        match place(table, self.polls.first) {
            None => {}
            Some(0) => self.bridge(table, self.polls.first),
            Some(end) => self.passages.push(Gap { row: self.polls.row, first: 0, end }),
        }
    }

    /// The operation in progress is its consumer's first on the key, and nothing says where that consumer started.
    pub(super) fn begin_anywhere(&mut self, table: &KeyIndex, assigned: Option<usize>) {
        if let Some(end) = place(table, self.polls.first).filter(|end| *end > 0) {
            self.starts.push(Start { gap: Gap { row: self.polls.row, first: 0, end }, assigned });
        }
    }

    /// The consumer came to this record straight from the one before, or from the beginning.
    fn bridge(&mut self, table: &KeyIndex, to: At) {
        if let Some(place) = place(table, to).filter(|_| !self.keep.is_removing) {
            self.bridges.resize(table.len(), false);
            self.bridges[place as usize] = true;
        }
    }

    /// Compares the first send of the operation in progress with the last send of the process's previous operation. An operation of
    /// unknown outcome may take effect at any later time.
    pub(super) fn continue_sends(
        &mut self,
        history: &Recording<'_>,
        table: &KeyIndex,
        before: Stand,
    ) {
        let (from, to) = (before.last, self.sends.first);
        let delta = delta(table, from, to);
        if delta < 1 {
            let row = self.sends.row;
            let jump = Jump::new(self.id, (before.row, row), (from, to), delta);
            let has_ended = history.kind(before.row as usize) == Kind::Ok;
            let excuse =
                if has_ended { excuses::step_back(table, from, to) } else { writes::late() };
            self.walk.send_back.push(Jump { excuse, ..jump });
        }
    }
}

/// Whether there are offsets between the two.
fn is_apart(from: At, to: At) -> bool {
    from.1.zip(to.1).is_some_and(|(from, to)| to > from.saturating_add(1))
}
