//! Counts records as events arrive, and notices when one does more than continue the logs.
//!
//! That decides only how soon the window is checked. Much of what is noticed is legal, and what goes unnoticed is found by the next check.

use super::live::Status;
use indexmap::IndexMap;
use perjury_history::{Event, F, Kind, Mop, Payload, Process, Record, Scalar};
use rustc_hash::{FxBuildHasher, FxHashMap};
use std::collections::BTreeMap;

/// One value of one topic-partition.
#[derive(Debug, Default)]
struct Known {
    /// The last event that names it.
    named: u64,
    offset: Option<i64>,
    /// The highest acknowledged offset when it was sent.
    after: Option<i64>,
    /// The state of its send.
    sent: Option<Kind>,
    is_read: bool,
    is_passed_over: bool,
}

/// One topic-partition.
#[derive(Debug, Default)]
struct Log {
    /// Values come and go at the same pace for hours. Removals would make a plain hash map double in the end.
    values: IndexMap<Scalar, Known, FxBuildHasher>,
    offsets: BTreeMap<i64, Scalar>,
    /// The lowest and the highest acknowledged offset.
    acknowledged: Option<(i64, i64)>,
    /// The highest offset that an ok operation read.
    reached: Option<i64>,
    /// The highest offset that was forgotten.
    forgotten: Option<i64>,
    /// The last event that sent here, and the last offset that it got.
    last_sent: Option<(u64, i64)>,
}

/// The figures of a run, from the values in the window.
#[derive(Debug, Default)]
pub(super) struct Tally {
    logs: IndexMap<Scalar, Log, FxBuildHasher>,
    /// The offset of the record that each process polled last, by the number of the log.
    positions: FxHashMap<Option<Process>, FxHashMap<usize, i64>>,
    status: Status,
    /// Whether an event was out of the ordinary since this was last cleared.
    pub(super) is_irregular: bool,
}

impl Tally {
    /// The figures, without violations.
    pub(super) fn status(&self) -> Status {
        Status { keys: self.logs.len(), ..self.status }
    }

    /// The lowest acknowledged offset of the topic-partition with this name.
    pub(super) fn lowest(&self, name: &str) -> Option<i64> {
        let by_number = || self.logs.get(&Scalar::Int(name.parse().ok()?));
        Some(self.logs.get(&Scalar::from(name)).or_else(by_number)?.acknowledged?.0)
    }

    pub(super) fn push(&mut self, event: &Event) {
        match &event.value {
            _ if event.process.is_some_and(|process| !process.is_client()) => {}
            Payload::Mops(mops) => self.operation(event, mops),
            Payload::Keys(keys) if matches!(event.f, F::Assign | F::Subscribe) => {
                let named: Vec<usize> =
                    keys.iter().map(|key| number(&mut self.logs, key)).collect();
                // Further fields say that the consumer was moved.
                let stays = event.f == F::Assign && event.ext.is_empty();
                let own = self.positions.entry(event.process).or_default();
                own.retain(|log, _| stays && named.contains(log));
            }
            _ => {}
        }
        self.status.events += 1;
    }

    fn operation(&mut self, event: &Event, mops: &[Mop]) {
        // Polls first, so that a send sees that its own operation has named the value.
        for mop in mops.iter().filter(|_| event.kind.is_completion()) {
            let Mop::Poll(Some(groups)) = mop else { continue };
            for (key, records) in groups {
                let at = number(&mut self.logs, key);
                let (log, own) =
                    (&mut self.logs[at], self.positions.entry(event.process).or_default());
                let mut position = own.get(&at).copied();
                for record in records {
                    self.is_irregular |= log.polled(&mut self.status, event.kind, record);
                    self.is_irregular |= position.zip(record.offset).is_some_and(|s| log.jumps(s));
                    position = record.offset;
                }
                own.extend(position.filter(|_| event.kind == Kind::Ok).map(|offset| (at, offset)));
            }
        }
        for mop in mops {
            let Mop::Send { key, value, offset } = mop else { continue };
            let at = number(&mut self.logs, key);
            let log = &mut self.logs[at];
            self.is_irregular |= log.sent(&mut self.status, event.kind, value, offset.flatten());
        }
    }

    /// The first event from which on at most this many values are named.
    pub(super) fn since(&self, values: usize) -> u64 {
        let all = self.logs.values().flat_map(|log| log.values.values());
        let mut named: Vec<u64> = all.map(|known| known.named).collect();
        let last = named.len().checked_sub(values + 1);
        last.map_or(0, |last| *named.select_nth_unstable(last).1 + 1)
    }

    /// Forgets the values that only events before this one name.
    pub(super) fn forget(&mut self, until: u64) {
        for log in self.logs.values_mut() {
            let Log { values, offsets, forgotten, .. } = log;
            values.retain(|_, known| known.named >= until);
            offsets.retain(|offset, value| {
                let stays = values.contains_key(value);
                *forgotten = (*forgotten).max((!stays).then_some(*offset));
                stays
            });
            if values.is_empty() {
                values.shrink_to_fit();
            }
        }
        self.positions.clear();
        self.status.remembered = self.logs.values().map(|log| log.values.len()).sum();
    }
}

/// The position of a topic-partition's log, which is added if it is new.
fn number(logs: &mut IndexMap<Scalar, Log, FxBuildHasher>, key: &Scalar) -> usize {
    logs.get_index_of(key).unwrap_or_else(|| logs.insert_full(key.clone(), Log::default()).0)
}

/// Where these return a flag, it says whether what happened is out of the ordinary.
impl Log {
    fn known(&mut self, status: &mut Status, value: &Scalar) -> &mut Known {
        let at = self.values.get_index_of(value).unwrap_or_else(|| {
            status.remembered += 1;
            self.values.insert_full(value.clone(), Known::default()).0
        });
        let known = &mut self.values[at];
        known.named = status.events;
        known
    }

    fn sent(
        &mut self,
        status: &mut Status,
        kind: Kind,
        value: &Scalar,
        offset: Option<i64>,
    ) -> bool {
        let highest = self.acknowledged.map(|(_, highest)| highest);
        let is_polled = self.values.get(value).is_some_and(|known| known.named == status.events);
        let known = self.known(status, value);
        if known.sent.replace(kind) != Some(Kind::Invoke) {
            known.after = highest;
        }
        if kind != Kind::Ok {
            return is_polled || (kind == Kind::Fail && known.is_read);
        }
        status.acknowledged += 1;
        status.unread += u64::from(!known.is_read);
        let Some(offset) = offset.filter(|offset| *offset >= 0) else { return is_polled };
        let (after, was_at) = (known.after, known.offset.replace(offset));
        let before = self.last_sent.replace((status.events, offset));
        let before = before.filter(|(event, _)| *event == status.events).map(|(_, at)| at);
        let (lowest, highest) = self.acknowledged.unwrap_or((offset, offset));
        self.acknowledged = Some((lowest.min(offset), highest.max(offset)));
        self.place(value, was_at, offset) || is_polled || Some(offset) <= after.max(before)
    }

    fn polled(&mut self, status: &mut Status, kind: Kind, record: &Record) -> bool {
        let is_whole = self.forgotten.is_none();
        let known = self.known(status, &record.value);
        let is_unsent = known.sent.map_or(is_whole, |sent| sent == Kind::Fail);
        if kind == Kind::Ok && !std::mem::replace(&mut known.is_read, true) {
            status.unread = status.unread.saturating_sub((known.sent == Some(Kind::Ok)).into());
            status.passed_over = status.passed_over.saturating_sub(known.is_passed_over.into());
        }
        let is_odd = is_unsent || record.meta.as_ref().is_some_and(|meta| meta.corrupt.is_some());
        let Some(offset) = record.offset else { return is_odd };
        let was_at = known.offset.replace(offset);
        let is_misplaced = self.place(&record.value, was_at, offset);
        if kind == Kind::Ok {
            self.reach(status, offset);
        }
        is_odd || is_misplaced
    }

    /// A value is seen at an offset.
    fn place(&mut self, value: &Scalar, was_at: Option<i64>, offset: i64) -> bool {
        if was_at == Some(offset) {
            return false;
        }
        let was_passed = self.forgotten < Some(offset) && Some(offset) < self.reached;
        let before = self.offsets.insert(offset, value.clone());
        // Whichever of two values at one offset is seen next, that is news.
        for rival in before.iter().filter(|other| *other != value).flat_map(|other| [other, value])
        {
            self.values.get_mut(rival).into_iter().for_each(|known| known.offset = None);
        }
        before.is_some() || was_at.is_some() || was_passed
    }

    /// Counts the acknowledged values below an offset that nobody has read.
    fn reach(&mut self, status: &mut Status, offset: i64) {
        if self.reached >= Some(offset) {
            return;
        }
        let from = self.reached.replace(offset).map_or(i64::MIN, |reached| reached + 1);
        for (_, value) in self.offsets.range(from..offset) {
            let Some(known) = self.values.get_mut(value) else { continue };
            if known.sent == Some(Kind::Ok) && !known.is_read && !known.is_passed_over {
                known.is_passed_over = true;
                status.passed_over += 1;
            }
        }
    }

    /// Whether a consumer that goes from one offset to the other goes back, or past a record.
    fn jumps(&self, (from, to): (i64, i64)) -> bool {
        to <= from || (from + 1 < to && self.offsets.range(from + 1..to).next().is_some())
    }
}
