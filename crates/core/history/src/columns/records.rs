//! Polled records, each stored once.
//!
//! Consumers read the same log again and again, so most of what a poll returns was returned before. The known part of a
//! topic-partition's log is stored in *stretches*: records in offset order. A poll that agrees with a stretch is stored as a range
//! of it. Records that do not fit into the log (other values at known offsets, steps back, records without offsets) are stored
//! separately and verbatim.

use super::NONE;
use crate::event::RecordMeta;
use crate::intern::KeyId;

/// The upper bit of a group's head: its offsets are consecutive. The other bits are the key.
const CONSECUTIVE: u32 = 1 << 31;
/// Holes of up to this many offsets do not end a stretch: transaction markers leave small holes.
const HOLE_MAX: i64 = 64;
/// This many bytes of text cost as much as a record.
const TEXT_PER_RECORD: u64 = 16;
/// The maximum number of records in a stretch for records that fit into no log; then another one begins.
const APART_MAX: usize = 1 << 31;

/// The records of one key in one poll: a range of a stretch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Group {
    head: u32,
    stretch: u32,
    at: u32,
    len: u32,
}

impl Group {
    #[inline]
    pub(super) fn key(self) -> KeyId {
        KeyId(self.head & !CONSECUTIVE)
    }

    #[inline]
    pub(super) fn len(self) -> usize {
        self.len as usize
    }

    /// All records but the first `n`; empty if there are fewer.
    pub(super) fn rest(self, n: usize) -> Group {
        let n = small(n).min(self.len);
        Group { at: self.at + n, len: self.len - n, ..self }
    }

    #[inline]
    fn stretch(self, stretches: &[Stretch]) -> &Stretch {
        &stretches[self.stretch as usize]
    }

    /// The cost of processing its records again.
    #[inline]
    pub(super) fn cost(self, stretches: &[Stretch]) -> u64 {
        if self.stretch(stretches).metas.is_empty() {
            self.len.into()
        } else {
            self.records(stretches).cost()
        }
    }

    /// Its records.
    pub(super) fn records(self, stretches: &[Stretch]) -> Records<'_> {
        self.stretch(stretches).records(self.at as usize, self.len())
    }

    /// The offsets and values of its records, without their metadata, which needs a search.
    #[inline]
    pub(super) fn plain(self, stretches: &[Stretch]) -> (Offsets<'_>, &[i64]) {
        self.stretch(stretches).plain(self.at as usize, self.len())
    }

    /// The first offset, if each is the one before plus one.
    #[inline]
    pub(super) fn consecutive_from(self, stretches: &[Stretch]) -> Option<i64> {
        let is_consecutive = self.head & CONSECUTIVE != 0;
        is_consecutive.then(|| self.stretch(stretches).offset(self.at as usize))
    }

    /// The position of its records in the log.
    #[inline]
    pub(super) fn place(self, stretches: &[Stretch]) -> Option<Place> {
        let place = Place { stretch: self.stretch, at: self.at };
        self.stretch(stretches).is_log.then_some(place)
    }
}

/// A range of a stretch whose records were found in the log of another history.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Matched {
    from: u32,
    end: u32,
    /// The stretch that has them there, and how much higher their positions are, modulo 2³².
    stretch: u32,
    shift: u32,
}

impl Matched {
    /// The same records in the other history, in which their key has this id; `None` unless all are in the range.
    #[inline]
    pub(super) fn translate(self, group: Group, key: KeyId) -> Option<Group> {
        let is_inside = group.len > 0 && self.from <= group.at && group.at + group.len <= self.end;
        is_inside.then(|| Group {
            head: key.0 | group.head & CONSECUTIVE,
            stretch: self.stretch,
            at: group.at.wrapping_add(self.shift),
            len: group.len,
        })
    }

    /// Notes that the records of `group` are at this place in the other history.
    pub(super) fn add(&mut self, group: Group, Place { stretch, at }: Place) {
        let (from, end, shift) = (group.at, group.at + group.len, at.wrapping_sub(group.at));
        let touches = from <= self.end && self.from <= end;
        *self = if touches && (stretch, shift) == (self.stretch, self.shift) {
            Matched { from: from.min(self.from), end: end.max(self.end), stretch, shift }
        } else {
            Matched { from, end, stretch, shift }
        };
    }
}

/// The metadata of records, by ascending position.
pub(super) type Metas = [(u32, RecordMeta)];

/// Consecutive records. The positions in their metadata count from `base`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Records<'a> {
    pub(super) offsets: Offsets<'a>,
    pub(super) values: &'a [i64],
    pub(super) metas: &'a Metas,
    pub(super) base: u32,
}

/// The offset of each record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Offsets<'a> {
    From(i64),
    Listed(&'a [i64]),
}

impl Offsets<'_> {
    /// The offset of record `i`; [`NONE`] when it is not known.
    #[inline]
    pub(super) fn get(self, i: usize) -> i64 {
        match self {
            Offsets::From(first) => first + position(i),
            Offsets::Listed(offsets) => offsets[i],
        }
    }

    /// The same ascending offsets, without a list if they are consecutive.
    fn short(self) -> Self {
        match self {
            Offsets::Listed(offsets @ [first, ..]) if is_consecutive(offsets) => {
                Offsets::From(*first)
            }
            other => other,
        }
    }
}

impl<'a> Records<'a> {
    /// The metadata of record `i`, if it has any.
    pub(super) fn meta(&self, i: usize) -> Option<&'a RecordMeta> {
        let at = self.base + small(i);
        // In most histories either all records have metadata or none has.
        let found = match self.metas.get(i) {
            Some((here, _)) if *here == at => i,
            _ => self.metas.binary_search_by_key(&at, |(at, _)| *at).ok()?,
        };
        Some(&self.metas[found].1)
    }

    /// The cost of processing them again, in records. Long texts in their metadata cost more.
    pub(super) fn cost(&self) -> u64 {
        let texts = self.metas.iter().flat_map(|(_, meta)| meta.key.iter().chain(&meta.corrupt));
        self.values.len() as u64
            + texts.map(|text| text.len() as u64 / TEXT_PER_RECORD).sum::<u64>()
    }

    /// The first `len` records and those after them.
    pub(super) fn split(self, len: usize) -> (Records<'a>, Records<'a>) {
        let cut = self.base + small(len);
        let (values, more) = self.values.split_at(len);
        let (metas, more_metas) =
            self.metas.split_at(self.metas.partition_point(|(at, _)| *at < cut));
        let (offsets, more_offsets) = match self.offsets {
            Offsets::From(first) => (self.offsets, Offsets::From(first + position(len))),
            Offsets::Listed(offsets) => {
                let (offsets, more) = offsets.split_at(len);
                (Offsets::Listed(offsets), Offsets::Listed(more))
            }
        };
        let rest = Records { offsets: more_offsets, values: more, metas: more_metas, base: cut };
        (Records { offsets, values, metas, base: self.base }, rest)
    }
}

/// A sequence of records.
#[derive(Debug, Clone, Default)]
pub(super) struct Stretch {
    /// Whether it is a part of a log: offsets ascend.
    is_log: bool,
    /// The offset of the first record.
    first: i64,
    /// The offset of each record; empty in a log as long as they are consecutive.
    offsets: Vec<i64>,
    values: Vec<i64>,
    metas: Vec<(u32, RecordMeta)>,
}

/// The position of records in the known part of their topic-partition's log. Polls that returned the same records share it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// The stretch of the log: a number below [`History::stretches_len`](super::History::stretches_len).
    pub stretch: u32,
    /// The position of the first record in it.
    pub at: u32,
}

impl Stretch {
    /// The metadata of its records.
    pub(super) fn metas(&self) -> impl Iterator<Item = &RecordMeta> {
        self.metas.iter().map(|(_, meta)| meta)
    }

    /// Frees the memory that is reserved but unused.
    pub(super) fn shrink_to_fit(&mut self) {
        self.offsets.shrink_to_fit();
        self.values.shrink_to_fit();
        self.metas.shrink_to_fit();
    }

    #[inline]
    fn plain(&self, at: usize, len: usize) -> (Offsets<'_>, &[i64]) {
        let offsets = match self.offsets.get(at..at + len) {
            Some(offsets) if !self.offsets.is_empty() => Offsets::Listed(offsets),
            _ => Offsets::From(self.first + position(at)),
        };
        (offsets, &self.values[at..at + len])
    }

    fn records(&self, at: usize, len: usize) -> Records<'_> {
        let (offsets, values) = self.plain(at, len);
        let (base, end) = (small(at), small(at + len));
        // In most histories either all records have metadata or none has.
        let have_all = self.metas.len() == self.values.len();
        let place = |at: u32| match have_all {
            true => at as usize,
            false => self.metas.partition_point(|(here, _)| *here < at),
        };
        Records { offsets, values, metas: &self.metas[place(base)..place(end)], base }
    }

    #[inline]
    fn offset(&self, at: usize) -> i64 {
        self.offsets.get(at).copied().unwrap_or_else(|| self.first + position(at))
    }

    /// The offset of the last record of a log.
    fn last(&self) -> i64 {
        self.offset(self.values.len().saturating_sub(1))
    }

    /// The position of the record with this offset in a log.
    fn find(&self, offset: i64) -> Option<usize> {
        if !self.offsets.is_empty() {
            return self.offsets.binary_search(&offset).ok();
        }
        let at = usize::try_from(offset.checked_sub(self.first)?).ok()?;
        (at < self.values.len()).then_some(at)
    }

    /// Whether a log has these records at this position.
    fn holds(&self, at: usize, records: Records<'_>) -> bool {
        let known = self.records(at, records.values.len());
        let beside = |(a, b): (&(u32, RecordMeta), &(u32, RecordMeta))| {
            a.0 - known.base == b.0 - records.base && a.1 == b.1
        };
        known.offsets.short() == records.offsets.short()
            && known.values == records.values
            && known.metas.len() == records.metas.len()
            && known.metas.iter().zip(records.metas).all(beside)
    }

    /// Appends records. In a log, they must come after its last record.
    fn extend(&mut self, records: Records<'_>) {
        let before = self.values.len();
        let next = self.first.saturating_add(position(before));
        let is_listed = !(self.is_log && self.offsets.is_empty());
        if is_listed
            || (records.offsets.short() != Offsets::From(next) && !records.values.is_empty())
        {
            if !is_listed {
                self.offsets.extend(self.first..next);
            }
            self.offsets.extend((0..records.values.len()).map(|i| records.offsets.get(i)));
        }
        self.values.extend(records.values);
        let metas = records.metas.iter();
        self.metas
            .extend(metas.map(|(at, meta)| (small(before) + (at - records.base), meta.clone())));
    }
}

/// What is known of the logs while a history is built.
#[derive(Debug, Default)]
pub(super) struct Logs {
    /// The stretches of each key's log, ascending.
    by_key: Vec<Vec<u32>>,
    /// The stretch for records that fit into no log.
    apart: Option<u32>,
    /// Whether a log has more records than positions.
    pub(super) full: bool,
}

impl Logs {
    /// Stores the records of one key that a poll returned, and returns their position.
    pub(super) fn keep(
        &mut self,
        stretches: &mut Vec<Stretch>,
        key: KeyId,
        records: Records<'_>,
    ) -> Group {
        let known = match records.offsets {
            Offsets::Listed([NONE, ..]) => None,
            Offsets::Listed(offsets @ [first, ..]) if offsets.is_sorted_by(|a, b| a < b) => {
                let last = offsets.last().unwrap_or(first);
                let head = if is_consecutive(offsets) { CONSECUTIVE } else { 0 };
                Some((head, self.place(stretches, key, records, (*first, *last))))
            }
            Offsets::From(first) if !records.values.is_empty() => {
                let last = records.offsets.get(records.values.len() - 1);
                Some((CONSECUTIVE, self.place(stretches, key, records, (first, last))))
            }
            _ => None,
        };
        let (flag, place) = known.unwrap_or_default();
        let (stretch, at) = place.unwrap_or_else(|| self.apart(stretches, records));
        self.full |= u32::try_from(at + records.values.len()).is_err();
        Group { head: key.0 | flag, stretch, at: small(at), len: small(records.values.len()) }
    }

    /// Stores the records that a poll returned after those that are already in the log, and returns the position of all of them.
    pub(super) fn keep_after(
        &mut self,
        stretches: &mut Vec<Stretch>,
        known: Group,
        new: Records<'_>,
    ) -> Group {
        let (key, stretch) = (known.key(), known.stretch(stretches));
        let (offsets, last) = (new.offsets.short(), stretch.last());
        // Most often the poll has reached the end of what is known, and continues there.
        let continues = known.head & CONSECUTIVE != 0
            && (known.at + known.len) as usize == stretch.values.len()
            && self.by_key.get(key.index()).and_then(|log| log.last()) == Some(&known.stretch)
            && last.checked_add(1).map(Offsets::From) == Some(offsets)
            && (1..new.values.len()).all(|i| new.offsets.get(i - 1) < new.offsets.get(i));
        if continues {
            stretches[known.stretch as usize].extend(Records { offsets, ..new });
            self.full |= u32::try_from(known.at as usize + known.len() + new.values.len()).is_err();
            return Group { len: small(known.len() + new.values.len()), ..known };
        }
        let mut all = Stretch::default();
        all.extend(known.records(stretches));
        all.extend(new);
        self.keep(stretches, key, all.records(0, all.values.len()))
    }

    /// Finds ascending records in the log of their key, or appends them to it; `None` if the log has others there.
    fn place(
        &mut self,
        stretches: &mut Vec<Stretch>,
        key: KeyId,
        records: Records<'_>,
        (first, last): (i64, i64),
    ) -> Option<(u32, usize)> {
        if self.by_key.len() <= key.index() {
            self.by_key.resize_with(key.index() + 1, Vec::new);
        }
        let log = &mut self.by_key[key.index()];
        let next = log.partition_point(|id| stretches[*id as usize].first <= first);
        let is_free = log.get(next).is_none_or(|id| last < stretches[*id as usize].first);
        if let Some(id) = next.checked_sub(1).map(|before| log[before]) {
            let stretch = &mut stretches[id as usize];
            let end = stretch.values.len();
            if first <= stretch.last() {
                let at = stretch.find(first)?;
                let (known, new) = records.split(records.values.len().min(end - at));
                if !(new.values.is_empty() || is_free) || !stretch.holds(at, known) {
                    return None;
                }
                stretch.extend(new);
                return Some((id, at));
            }
            if is_free && first.saturating_sub(stretch.last()) <= HOLE_MAX {
                stretch.extend(records);
                return Some((id, end));
            }
        }
        if !is_free {
            return None;
        }
        let id = small(stretches.len());
        log.insert(next, id);
        let mut stretch = Stretch { is_log: true, first, ..Stretch::default() };
        stretch.extend(records);
        stretches.push(stretch);
        Some((id, 0))
    }

    /// Stores records verbatim.
    fn apart(&mut self, stretches: &mut Vec<Stretch>, records: Records<'_>) -> (u32, usize) {
        let has_room = |id: &u32| stretches[*id as usize].values.len() < APART_MAX;
        let id = self.apart.filter(has_room).unwrap_or_else(|| {
            stretches.push(Stretch::default());
            small(stretches.len() - 1)
        });
        self.apart = Some(id);
        let stretch = &mut stretches[id as usize];
        stretch.extend(records);
        (id, stretch.values.len() - records.values.len())
    }

    /// The requested number of records of a key from this offset on, if all are known.
    #[inline]
    pub(super) fn known(
        &self,
        stretches: &[Stretch],
        key: KeyId,
        first: i64,
        len: usize,
    ) -> Option<Group> {
        let log = self.by_key.get(key.index())?;
        let before = |id: &u32| stretches[*id as usize].first <= first;
        let id = log
            .last()
            .copied()
            .filter(before)
            .or_else(|| log[..log.partition_point(before)].last().copied())?;
        let stretch = &stretches[id as usize];
        let at = stretch.find(first)?;
        let end = stretch.values.len();
        let is_consecutive = || stretch.offsets.get(at..at + len).is_none_or(is_consecutive);
        let flag = if len > 0 && is_consecutive() { CONSECUTIVE } else { 0 };
        let group = Group { head: key.0 | flag, stretch: id, at: small(at), len: small(len) };
        (len <= end - at).then_some(group)
    }
}

/// Whether ascending offsets have no holes.
fn is_consecutive(offsets: &[i64]) -> bool {
    match (offsets.first(), offsets.last()) {
        (Some(first), Some(last)) => last.wrapping_sub(*first) == position(offsets.len()) - 1,
        _ => true,
    }
}

fn position(at: usize) -> i64 {
    i64::try_from(at).unwrap_or(i64::MAX)
}

/// A position within a stretch. [`Logs::full`] says when one did not fit.
fn small(at: usize) -> u32 {
    u32::try_from(at).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use crate::event::{Event, F, Kind, Mop, Payload, Process, Record, RecordMeta, Scalar};
    use crate::{History, HistoryBuilder, MopRef, Place};

    /// A history of polls of one key, each with these offsets and values.
    fn polled(polls: &[&[(i64, i64)]], meta: impl Fn(usize) -> Option<RecordMeta>) -> History {
        let mut builder = HistoryBuilder::default();
        for (index, records) in polls.iter().enumerate() {
            let record = |(offset, value): &(i64, i64)| Record {
                offset: Some(*offset),
                value: Scalar::Int(*value),
                meta: meta(index).map(Box::new),
            };
            let records = records.iter().map(record).collect();
            builder.push(&Event {
                index: index as u64,
                time: None,
                process: Some(Process::Client(0)),
                kind: Kind::Ok,
                f: F::Poll,
                value: Payload::Mops(vec![Mop::Poll(Some(vec![("a".into(), records)]))]),
                error: None,
                ext: serde_json::Map::new(),
            });
        }
        builder.finish()
    }

    /// Asserts that each record reads back unchanged, and returns the position of the records of each poll.
    fn places(polls: &[&[(i64, i64)]], history: &History) -> Vec<Option<Place>> {
        let place = |(row, records): (usize, &&[(i64, i64)])| {
            let Some(MopRef::Poll(Some(poll))) = history.mops(row).next() else {
                panic!("no poll")
            };
            let group = poll.groups().next().expect("one key");
            let given: Vec<(i64, i64)> =
                group.iter().map(|(offset, value)| (offset.expect("an offset"), value.0)).collect();
            assert_eq!(given, **records, "poll {row}");
            group.place()
        };
        polls.iter().enumerate().map(place).collect()
    }

    #[test]
    fn what_was_polled_before_stands_where_it_stood() {
        let polls: &[&[(i64, i64)]] = &[
            &[(0, 10), (1, 11), (2, 12)],
            &[(1, 11), (2, 12), (3, 13)],
            // A transaction marker is at offset 4.
            &[(3, 13), (5, 15)],
            &[(2, 12), (3, 13), (5, 15), (6, 16)],
        ];
        let history = polled(polls, |_| None);
        let at = |at| Some(Place { stretch: 0, at });
        assert_eq!(places(polls, &history), [at(0), at(1), at(3), at(2)]);
        assert_eq!((history.stretches_len(), history.records_len()), (1, 12));
    }

    #[test]
    fn what_contradicts_the_log_stands_apart() {
        let polls: &[&[(i64, i64)]] = &[
            &[(0, 10), (1, 11)],
            &[(1, 99), (2, 12)],
            &[(1, 11), (0, 10)],
            &[(0, 10), (1, 11), (2, 12)],
        ];
        let history = polled(polls, |_| None);
        let places = places(polls, &history);
        assert_eq!(
            places.iter().map(Option::is_some).collect::<Vec<_>>(),
            [true, false, false, true]
        );
    }

    #[test]
    fn whoever_begins_in_the_middle_leaves_room_for_what_is_before() {
        let polls: &[&[(i64, i64)]] = &[
            &[(1000, 0), (1001, 1)],
            &[(0, 2), (1, 3)],
            &[(2, 4), (3, 5)],
            &[(1000, 0), (1001, 1), (1002, 6)],
        ];
        let history = polled(polls, |_| None);
        assert!(places(polls, &history).iter().all(Option::is_some));
        assert_eq!(history.stretches_len(), 2);
    }

    #[test]
    fn a_record_with_other_details_is_another_record() {
        let polls: &[&[(i64, i64)]] = &[&[(0, 10)], &[(0, 10)], &[(0, 10)]];
        let corrupt = |poll| RecordMeta {
            ts: Some(5),
            corrupt: (poll == 1).then(|| "checksum".into()),
            ..RecordMeta::default()
        };
        let history = polled(polls, |poll| Some(corrupt(poll)));
        let places = places(polls, &history);
        assert_eq!(places.iter().map(Option::is_some).collect::<Vec<_>>(), [true, false, true]);
        assert_eq!(history.record_metas().count(), 2);
        assert_eq!(history.event(1).value, {
            let meta = Some(Box::new(corrupt(1)));
            let record = Record { offset: Some(0), value: Scalar::Int(10), meta };
            Payload::Mops(vec![Mop::Poll(Some(vec![("a".into(), vec![record])]))])
        });
    }
}
