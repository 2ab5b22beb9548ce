//! Builds a history from client output, and notes what the logs leave undecided.
//!
//! # Which record is which
//! A history identifies records by their values, but values in logs are not always unique. Producers that number their records
//! from 0 send the same values, and users' own records repeat. So the second sender's `7` is renamed `7#2`. A record that was read
//! belongs to the send acknowledged at its offset, or else to one without an offset.
//!
//! A record that no log shows being sent comes from a producer whose log is missing, or existed before: it becomes a send of
//! unknown outcome, or an ok one if a dump has it. Several such records with one value are distinguished by their offsets.

use super::build::build;
use super::seen::{Fidelity, Place, Printer, Seen};
use super::{Act, Logs, Row, dump, extent, gaps, open, readers, stored, values};
use crate::columns::History;
use crate::event::{OpError, Scalar};
use crate::formats::Reading;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::BTreeMap;

/// The history of these logs.
pub(super) fn history(mut logs: Logs, reading: &Reading) -> History {
    leave_out_repeated(&mut logs.rows);
    in_order_of_time(&mut logs.rows);
    logs.listings = dump::joined(std::mem::take(&mut logs.listings));
    readers::doubt_folders(&mut logs);
    readers::name_places(&mut logs);
    let has_dumps = !logs.listings.is_empty();
    extent::complete(&mut logs, reading.whole_values);
    stored::settle(&mut logs);
    values::resolve(&mut logs, reading);
    values::turn_into_sends(&mut logs);
    gaps::note_holes(&mut logs);
    gaps::note_passages(&mut logs);
    let sends = Sends::name(&mut logs.rows);
    if !has_dumps && !logs.rows.iter().any(|row| matches!(row.act, Act::Send { .. })) {
        let mut sentences = gaps::irregular_offsets(&logs);
        sentences.push(
            "There is no producer log, so it is unknown what was sent. Give it as well, or a dump of the segments, or a list of ids with --sent."
                .into(),
        );
        logs.ask("no-producer-log", sentences.join(" "));
    }
    if name_counted(&mut logs.rows, &sends) {
        logs.ask("records-not-named",
            "A consumer's log only counts its records, so it is unknown which ones it received or missed. Run the consumer with --verbose, \
             and a console consumer with --property print.value=true.");
    }
    let strangers = Readings::name(&mut logs, sends);
    gaps::split_polls(&mut logs);
    open::split_at_resets(&mut logs);
    open::leave_out_unreached(&mut logs);
    open::note_shorter(&mut logs);
    build(logs, strangers, reading)
}

/// Drops sends that appear twice with the same time: the log was fetched twice, or passed together with a part of itself. A send
/// without an offset may be another producer's record.
fn leave_out_repeated(rows: &mut Vec<Row>) {
    let mut seen = FxHashSet::default();
    rows.retain(|row| match &row.act {
        Act::Send { key, value, offset, .. } if row.time.is_some() => {
            let process = offset.is_none().then_some(row.process);
            seen.insert((row.time, *offset, process, key.clone(), value.clone()))
        }
        _ => true,
    });
}

/// Puts the rows in order of their times, each client's in its own order. Clients whose lines have no times come last: they
/// print what was written before.
fn in_order_of_time(rows: &mut Vec<Row>) {
    let mut last: FxHashMap<u32, i64> = FxHashMap::default();
    let mut timed = Vec::with_capacity(rows.len());
    for row in rows.drain(..) {
        let last = last.entry(row.process).or_insert(i64::MIN);
        *last = row.time.unwrap_or(i64::MAX).max(*last);
        timed.push((*last, row));
    }
    timed.sort_by_key(|(time, _)| *time);
    rows.extend(timed.into_iter().map(|(_, row)| row));
}

/// The sends of all producers.
#[derive(Default)]
struct Sends {
    /// The printed value and the name of what was acknowledged at a place.
    placed: BTreeMap<Place, (Scalar, Scalar)>,
    /// The rows of the sends without an offset, by printed value, last first.
    unplaced: FxHashMap<Scalar, Vec<usize>>,
    /// The same by producer and partition, last first: its records appear there in this order.
    in_turn: FxHashMap<(u32, Scalar), Vec<usize>>,
    /// By producer and partition the rows of what was acknowledged at a place, with the offsets.
    acknowledged: FxHashMap<(u32, Scalar), Vec<(usize, i64)>>,
    /// What was sent to each partition, as printed.
    sent: FxHashSet<(Scalar, Scalar)>,
    /// By printed value the rows of sends whose errors say that nothing was written.
    refused: FxHashMap<Scalar, usize>,
}

impl Sends {
    /// Gives every send to a partition a unique value. A send without a known partition may be in any.
    fn name(rows: &mut [Row]) -> Sends {
        let mut sends = Sends::default();
        for (at, row) in rows.iter().enumerate() {
            let Act::Send { key, value, offset, error } = &row.act else { continue };
            let place = (row.process, key.clone());
            if error.as_ref().is_some_and(OpError::rules_out) {
                sends.refused.insert(value.clone(), at);
            } else if let Some(offset) = offset {
                sends.acknowledged.entry(place).or_default().push((at, *offset));
            } else {
                sends.unplaced.entry(value.clone()).or_default().push(at);
                sends.in_turn.entry(place).or_default().push(at);
            }
        }
        sends.unplaced.values_mut().for_each(|rows| rows.reverse());
        sends.in_turn.values_mut().for_each(|rows| rows.reverse());
        let mut times: FxHashMap<(Option<Scalar>, Scalar), u32> = FxHashMap::default();
        for row in rows {
            let Act::Send { key, value, offset, .. } = &mut row.act else { continue };
            let printed = value.clone();
            let among = (!sends.unplaced.contains_key(&printed)).then(|| key.clone());
            let times = times.entry((among, printed.clone())).or_default();
            *times += 1;
            if *times > 1 {
                *value = Scalar::from(format!("{printed}#{times}"));
            }
            sends.sent.insert((key.clone(), printed.clone()));
            if let Some(offset) = offset {
                sends.placed.insert((key.clone(), *offset), (printed, value.clone()));
            }
        }
        sends
    }

    /// The first offset of the partition that was acknowledged.
    fn begin(&self, key: &Scalar) -> Option<i64> {
        let (place, _) = self.placed.range((key.clone(), i64::MIN)..).next()?;
        (place.0 == *key).then_some(place.1)
    }
}

/// Assumes that counted offsets held what was acknowledged there. Returns whether anything was only counted.
fn name_counted(rows: &mut [Row], sends: &Sends) -> bool {
    if !rows.iter().any(|row| matches!(row.act, Act::Count(_))) {
        return false;
    }
    for row in rows {
        let Act::Count(spans) = &row.act else { continue };
        let mut all = Vec::new();
        for (key, first, last, count) in spans.iter().filter(|(_, first, last, _)| first <= last) {
            let there = sends.placed.range((key.clone(), *first)..=(key.clone(), *last));
            let mut there: Vec<_> = there
                .map(|((key, offset), (printed, _))| Seen {
                    value: printed.clone(),
                    fidelity: Fidelity::Bytes,
                    ..Seen::at(key.clone(), *offset, Printer::Consumer)
                })
                .collect();
            // Fewer than were acknowledged there: both ends were read, and as many of the others as the count allows.
            let read = usize::try_from(*count).unwrap_or_default().max(1);
            if there.len() > read {
                there.drain(read - 1..there.len() - 1);
            }
            all.extend(there);
        }
        row.act = Act::Poll(all);
    }
    true
}

/// The offsets of records, by partition and name.
pub(super) type Strangers = BTreeMap<(Scalar, Scalar), i64>;

/// The records that were read and were not where one of their value was acknowledged.
#[derive(Default)]
struct Readings {
    names: FxHashMap<(Place, Scalar), Scalar>,
    /// Records of producers whose log is missing: partition and name, with the offset.
    strangers: Strangers,
    /// How many of them are where the producers whose logs are there had begun, or in partitions to which none of these sent.
    among: u64,
    /// Records whose value was sent to their partition, and whose place no send explains.
    copies: Vec<(Place, Scalar)>,
    /// Records whose value only a send that was refused had, with its row.
    refused: Vec<((Place, Scalar), usize)>,
}

impl Readings {
    /// Matches records that were read to their sends. Returns the records of senders whose log is missing, each with its
    /// partition.
    fn name(logs: &mut Logs, mut sends: Sends) -> Strangers {
        let mut readings = Readings::default();
        let Logs { rows, stored, copies, .. } = logs;
        for at in 0..rows.len() {
            let Act::Poll(records) = &mut rows[at].act else { continue };
            let records = std::mem::take(records);
            for seen in &records {
                let (place, before) = (seen.place(), readings.among);
                let is_stored = stored.contains(&place);
                let original =
                    copies.get(&place).map(|at| ((seen.key.clone(), *at), seen.value.clone()));
                match original.and_then(|original| readings.names.get(&original)).cloned() {
                    Some(name) => {
                        readings.names.entry((place, seen.value.clone())).or_insert(name);
                    }
                    None => readings.find(rows, &mut sends, (place, seen.value.clone())),
                }
                // A dump stands in for the log of its records' producers.
                if is_stored {
                    readings.among = before;
                }
            }
            rows[at].act = Act::Poll(records);
        }
        readings.judge_refused(rows);
        readings.judge_copies(&sends, logs);
        let n = readings.among;
        if n > 0 && !sends.sent.is_empty() {
            logs.ask("sent-by-others", format!(
                "{n} of the records that were read appear in none of the given producer logs. Give the logs of all producers."));
        } else if n > 0 && !logs.stored.is_empty() {
            logs.ask("not-in-the-dumps", format!(
                "{n} of the records that were read are in none of the dumps: these are older or incomplete, or the records are lost. Dump \
                 all segments of the leaders again."));
        }
        for row in &mut logs.rows {
            let Act::Poll(records) = &mut row.act else { continue };
            for Seen { key, offset, value, .. } in records {
                let place = (key.clone(), *offset);
                let placed = sends.placed.get(&place).filter(|(printed, _)| printed == value);
                let name = placed.map(|(_, name)| name);
                if let Some(name) = name.or_else(|| readings.names.get(&(place, value.clone()))) {
                    *value = name.clone();
                }
            }
        }
        readings.strangers
    }

    /// Finds the send of a record, unless it was acknowledged at this place.
    fn find(&mut self, rows: &mut [Row], sends: &mut Sends, record: (Place, Scalar)) {
        let (place, value) = &record;
        if sends.placed.get(place).is_some_and(|(printed, _)| printed == value)
            || self.names.contains_key(&record)
        {
            return;
        }
        let fits = |at: &usize| match &rows[*at].act {
            Act::Send { key, error: None, .. } if *key == place.0 => true,
            Act::Send { key: Scalar::Str(sent), .. } => readers::topic(&place.0) == Some(&**sent),
            _ => false,
        };
        // Of several producers that sent this value, it is the record of the one whose turn it is: clocks of two machines do
        // not tell whose came first.
        let in_turn = &mut sends.in_turn;
        let is_next = |at: &usize| match &rows[*at].act {
            Act::Send { key, .. } => {
                let queue = in_turn.get(&(rows[*at].process, key.clone()));
                queue.and_then(|queue| queue.last()) == Some(at)
            }
            _ => false,
        };
        // A producer's records appear in the order in which it sent them.
        let acknowledged = &sends.acknowledged;
        let in_order = |at: &usize| {
            let Some(all) = acknowledged.get(&(rows[*at].process, place.0.clone())) else {
                return true;
            };
            let (before, behind) = all.split_at(all.partition_point(|(row, _)| row < at));
            before.last().is_none_or(|(_, offset)| *offset < place.1)
                && behind.first().is_none_or(|(_, offset)| *offset > place.1)
        };
        let found = sends.unplaced.get_mut(value).and_then(|sent| {
            let next = sent.iter().rposition(|at| fits(at) && in_order(at) && is_next(at));
            let next = next.or_else(|| sent.iter().rposition(|at| fits(at) && in_order(at)));
            let only = || sent.iter().position(fits).filter(|_| sent.len() == 1);
            Some(sent.remove(next.or_else(only)?))
        });
        let refused = sends.refused.get(value).copied().filter(fits);
        if let Some(at) = found
            && let process = rows[at].process
            && let Act::Send { key, value: name, .. } = &mut rows[at].act
        {
            let queue = in_turn.entry((process, key.clone())).or_default();
            if queue.pop_if(|last| *last == at).is_none() {
                queue.retain(|waiting| *waiting != at);
            }
            key.clone_from(&place.0);
            let name = name.clone();
            self.names.insert(record, name);
        } else if sends.sent.contains(&(place.0.clone(), value.clone())) {
            let name = value.clone();
            self.copies.push(record.clone());
            self.names.insert(record, name);
        } else if let Some(at) = refused {
            self.names.insert(record.clone(), value.clone());
            self.refused.push((record, at));
        } else {
            self.among += u64::from(sends.begin(&place.0).is_none_or(|first| first < place.1));
            self.stranger(record, false);
        }
    }

    /// A record whose sender's log is missing. Its place is part of its name where the value alone says too little.
    fn stranger(&mut self, record: (Place, Scalar), repeated: bool) {
        let ((key, offset), value) = &record;
        let mut name = value.clone();
        if repeated || self.strangers.contains_key(&(key.clone(), name.clone())) {
            name = Scalar::from(format!("{value}@{offset}"));
        }
        self.strangers.insert((key.clone(), name.clone()), *offset);
        self.names.insert(record, name);
    }

    /// What was read although its only send was refused was written nevertheless, unless somebody else may have sent it.
    fn judge_refused(&mut self, rows: &mut [Row]) {
        let others = !self.strangers.is_empty() || !self.copies.is_empty();
        for (record, at) in std::mem::take(&mut self.refused) {
            if others {
                self.stranger(record, false);
            } else if let Act::Send { key, value, .. } = &mut rows[at].act {
                key.clone_from(&record.0.0);
                self.names.insert(record, value.clone());
            }
        }
    }

    /// A copy may be another producer's: certainly one that comes before everything that was acknowledged, and any where
    /// others sent as well, or where the copies are numbered from 0 as a producer numbers its records.
    fn judge_copies(&mut self, sends: &Sends, logs: &mut Logs) {
        let mut copies = std::mem::take(&mut self.copies);
        // Their sequence numbers show whose they are.
        copies.retain(|(place, _)| !logs.copies.contains_key(place));
        if copies.is_empty() {
            return;
        }
        let (before, among): (Vec<_>, Vec<_>) = copies
            .into_iter()
            .partition(|((key, offset), _)| sends.begin(key).is_none_or(|first| *offset < first));
        let mut numbers: Vec<Option<i64>> = among.iter().map(|(_, v)| v.as_int()).collect();
        numbers.sort_unstable();
        let numbered = numbers.iter().copied().eq((0..).map(Some).take(numbers.len()));
        let others = !self.strangers.is_empty() || numbered;
        before.into_iter().for_each(|record| self.stranger(record, true));
        if others && !among.is_empty() {
            let n = among.len();
            logs.ask("copies-or-another-producer", format!(
                "{n} of the records that were read repeat what was sent once: they are copies, or the records of another producer. Give \
                 the logs of all producers, or run each with its own --value-prefix."));
            among.into_iter().for_each(|record| self.stranger(record, true));
        }
    }
}
