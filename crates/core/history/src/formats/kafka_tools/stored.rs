//! What the dumps of all replicas say that each log holds.
//!
//! A replica's log may end in records that were never committed, and that a later leader replaced. So where dumps differ the one with the
//! later leader epoch counts, and where clients saw something else, a dump counts only up to the last record on which they agree.

use super::dump::{Listed, Listing};
use super::readers::is_unnamed;
use super::seen::{Fidelity, Printer, SOME_KEY, Seen};
use super::source::NOBODY;
use super::{Act, Logs, Row};
use crate::config::IsolationLevel;
use crate::event::{Kind, Scalar};
use crate::formats::reading::Role;
use crate::printed::{Batch, HiddenRead, Remark};
use indexmap::IndexSet;
use rustc_hash::{FxHashMap, FxHashSet};
use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};

/// The length of a transaction marker's value: a version and the coordinator's epoch.
const MARKER_BYTES: usize = 6;

/// A batch that counts more records without listing them gets only those into the history that other files concern.
const COUNTED_MAX: u64 = 8;
/// How many of such records within the gaps of readers get there.
const BETWEEN_MAX: usize = 200_000;

/// What an offset is to a consumer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Committed,
    /// The marker at this offset aborted it.
    Aborted(i64),
    /// The dump ends before its transaction does.
    Open,
    /// The dump does not show how its transaction ended.
    Undecided,
    Marker,
}

/// What a log has at one offset.
#[derive(Debug)]
struct Stored<'a> {
    listed: &'a Listed,
    record: Option<&'a Seen>,
    /// Whether its dump is the leader's, and the last leader epoch in it.
    rank: (bool, Option<i64>),
    /// Whether some dump shows that no record lies between it and the one before.
    follows: bool,
    /// Whether some dump has a record before it, and no sign that lines between them were removed.
    is_inside: bool,
    state: State,
}

type Log<'a> = BTreeMap<i64, Stored<'a>>;

impl Stored<'_> {
    fn fidelity(&self) -> Fidelity {
        self.record.map_or(Fidelity::Missing, |record| record.fidelity)
    }

    /// Whether a client saw what is stored here, if that can be told.
    fn agrees(&self, seen: &Seen) -> Option<bool> {
        if self.listed.batch.control {
            let is_text = matches!(seen.fidelity, Fidelity::Bytes | Fidelity::Likely);
            return Some(!is_text && seen.size == Some(MARKER_BYTES));
        }
        let own = self.record.filter(|own| own.fidelity.max(seen.fidelity) < Fidelity::Missing)?;
        let is_proof = own.fidelity == Fidelity::Bytes
            && matches!(seen.fidelity, Fidelity::Bytes | Fidelity::Likely);
        (own.value == seen.value || is_proof).then_some(own.value == seen.value)
    }

    fn differs_from(&self, other: &Stored<'_>) -> bool {
        self.listed.batch.differs_from(&other.listed.batch)
            || other.record.is_some_and(|record| self.agrees(record) == Some(false))
    }
}

/// Turns the dumps into rows: their batches, and a read of each log's committed records. What clients say of other offsets leaves their
/// sends and polls.
pub(super) fn settle(logs: &mut Logs) {
    let mut listings = std::mem::take(&mut logs.listings);
    number(&mut listings, logs);
    let mut replicas: BTreeMap<&Scalar, Vec<&Listing>> = BTreeMap::new();
    listings.iter().for_each(|one| replicas.entry(&one.key).or_default().push(one));
    if replicas.is_empty() {
        return;
    }
    let mut concerned = concerned(&listings, logs);
    let merge =
        |(key, replicas)| (key, merged(replicas, &concerned.remove(key).unwrap_or_default(), logs));
    let mut all: BTreeMap<&Scalar, Log<'_>> = replicas.into_iter().map(merge).collect();
    cut_stale_ends(&mut all, logs);
    all.values_mut().for_each(decide);
    take_out_hidden(&all, logs);
    for (key, log) in &all {
        read(key, log, logs);
    }
    let mut omitted = omitted(&all);
    for Listed { mut batch, .. } in listings.into_iter().flat_map(|listing| listing.batches) {
        batch.omitted = omitted.remove(&(batch.replica, batch.first)).unwrap_or_default();
        logs.remarks.push((None, Remark::DumpedBatch(batch)));
    }
}

/// The offsets that clients name, with those beside and between them, in the partitions whose dumps only count records.
fn concerned(listings: &[Listing], logs: &Logs) -> BTreeMap<Scalar, BTreeSet<i64>> {
    let counting = listings
        .iter()
        .filter(|one| one.batches.iter().any(|listed| listed.unlisted() > COUNTED_MAX));
    let mut all = BTreeMap::from_iter(counting.map(|one| (one.key.clone(), BTreeSet::new())));
    for row in &logs.rows {
        let sent = if let Act::Send { key, offset: Some(offset), .. } = &row.act {
            Some((key, *offset))
        } else {
            None
        };
        for (key, offset) in row.records().iter().map(|seen| (&seen.key, seen.offset)).chain(sent) {
            all.get_mut(key)
                .into_iter()
                .for_each(|own| own.extend([-1, 0, 1].map(|by| offset.saturating_add(by))));
        }
    }
    let mut left = BETWEEN_MAX;
    for own in all.values_mut() {
        let gaps = own.iter().zip(own.iter().skip(1)).flat_map(|(before, next)| before + 1..*next);
        let between = Vec::from_iter(gaps.take(left));
        left -= between.len();
        own.extend(between);
    }
    all
}

/// The committed records that the logs leave out, by the replica and the first offset of their batch.
fn omitted(all: &BTreeMap<&Scalar, Log<'_>>) -> BTreeMap<(usize, i64), Vec<[i64; 2]>> {
    let mut omitted = BTreeMap::<_, Vec<_>>::new();
    for (before, (next, stored)) in all.values().flat_map(|log| log.keys().zip(log.iter().skip(1)))
    {
        let Batch { replica, first, last, count, .. } = stored.listed.batch;
        if stored.state == State::Committed
            && count > last - first
            && (first..next - 1).contains(before)
        {
            omitted.entry((replica, first)).or_default().push([before + 1, next - 1]);
        }
    }
    omitted
}

/// Completes the batches. Contents become numbers, because a redacted history must not reveal a hash of values.
fn number(listings: &mut [Listing], logs: &mut Logs) {
    let (mut contents, mut checksums) = (IndexSet::new(), IndexSet::new());
    for (replica, listing) in listings.iter_mut().enumerate() {
        logs.sources[listing.source].dumped.insert(listing.key.to_string());
        let name = &logs.sources[listing.source].name;
        let file = match listing.folder.as_str() {
            "" => name.clone(),
            folder => format!("{folder} in {name}"),
        };
        for Listed { batch, records, crc, .. } in &mut listing.batches {
            (batch.key, batch.replica, batch.file) =
                (listing.key.to_string(), replica, file.clone());
            let exact = records.iter().filter(|record| record.fidelity == Fidelity::Bytes);
            let values: Vec<Scalar> = exact.map(|record| record.value.clone()).collect();
            let is_whole = values.len() as u64 > batch.last.abs_diff(batch.first);
            batch.content = is_whole.then(|| contents.insert_full(values).0);
            batch.keyless = records.iter().any(|record| record.record_key.is_none());
            batch.checksum = crc.map(|crc| checksums.insert_full(crc).0);
        }
    }
}

/// What one dump has, up to where its offsets go back.
fn stored<'a>(
    listing: &'a Listing,
    rank: (bool, Option<i64>),
    concerned: &BTreeSet<i64>,
) -> Vec<(i64, Stored<'a>)> {
    let (mut all, mut before, mut follows) = (Vec::new(), None::<&Batch>, false);
    for listed @ Listed { batch, records, .. } in &listing.batches {
        if before.is_some_and(|before| batch.first <= before.last) {
            break;
        }
        follows &= before.replace(batch).is_some_and(|before| batch.follows(before));
        let mut records = records.iter().filter(|_| !batch.control).peekable();
        // A dump may list only batches, or some of their records. Then any offset of a batch may have one.
        let offsets: Vec<i64> = match listed.unlisted() {
            0 if !batch.control => records.clone().map(|record| record.offset).collect(),
            0 => vec![batch.first],
            1..=COUNTED_MAX => (batch.first..=batch.last).collect(),
            _ => {
                let own =
                    records.clone().map(|record| record.offset).chain([batch.first, batch.last]);
                BTreeSet::from_iter(own.chain(concerned.range(batch.first..=batch.last).copied()))
                    .into_iter()
                    .collect()
            }
        };
        for offset in offsets {
            let record = records.next_if(|record| record.offset == offset);
            let (is_inside, state) =
                (!all.is_empty() && (follows || !listed.follows_cut), State::Committed);
            all.push((offset, Stored { listed, record, rank, follows, is_inside, state }));
            follows = true;
        }
    }
    all
}

/// The log that the dumps of one partition show together.
fn merged<'a>(replicas: Vec<&'a Listing>, concerned: &BTreeSet<i64>, logs: &mut Logs) -> Log<'a> {
    let ranked = |listing: &'a Listing| {
        let epoch = listing.batches.last().and_then(|last| last.batch.leader_epoch);
        ((logs.sources[listing.source].role == Some(Role::Topic), epoch), listing)
    };
    let mut replicas: Vec<_> = replicas.into_iter().map(ranked).collect();
    replicas.sort_by_key(|(rank, _)| Reverse(*rank));
    let (mut log, mut end) = (Log::new(), i64::MAX);
    for (rank, listing) in replicas {
        let mut has_agreed = false;
        for (offset, mut own) in stored(listing, rank, concerned) {
            // An older log has nothing to add at the end of a newer one: what it has there was truncated.
            let is_stale =
                log.last_key_value().is_some_and(|(at, last)| *at < offset && last.rank > rank);
            match log.get_mut(&offset) {
                _ if offset >= end || is_stale => break,
                Some(there) if there.differs_from(&own) => {
                    let age = |one: &Stored<'_>| (one.rank, one.listed.batch.leader_epoch);
                    let order = age(&own).cmp(&age(there));
                    if order.is_eq() || !has_agreed {
                        logs.ask("lists-differ", format!(
                            "The dumps of {} differ from offset {offset} on: they come from replicas that were not in sync, or from several \
                             topics. Name the leader's with --role FILE=topic, or compare two topics with --sent and --received.",
                            if is_unnamed(&listing.key) { "one partition".into() } else { listing.key.to_string() }));
                    }
                    if order.is_ge() {
                        log.split_off(&offset);
                    }
                    match order {
                        Ordering::Less => break,
                        Ordering::Equal => end = offset,
                        Ordering::Greater => drop(log.insert(offset, own)),
                    }
                }
                Some(there) => {
                    has_agreed = true;
                    own.follows |= there.follows;
                    own.is_inside |= there.is_inside;
                    (own.rank, there.follows, there.is_inside) =
                        (there.rank, own.follows, own.is_inside);
                    if own.fidelity() < there.fidelity() || own.listed.commits.is_some() {
                        *there = own;
                    }
                }
                None => drop(log.insert(offset, own)),
            }
        }
        // A copy of the batch on another replica may be intact.
        let corrupt = listing.batches.iter().filter(|listed| listed.is_corrupt);
        let offsets = corrupt.flat_map(|listed| log.range(listed.batch.first..=listed.batch.last));
        logs.corrupt.extend(offsets.map(|(offset, _)| (listing.key.clone(), *offset)));
    }
    log
}

/// Drops the end of each log from the first record that clients contradict, unless they confirm a later one.
fn cut_stale_ends(all: &mut BTreeMap<&Scalar, Log<'_>>, logs: &mut Logs) {
    let mut agreed: BTreeMap<Scalar, BTreeMap<i64, bool>> = BTreeMap::new();
    let mut elsewhere: FxHashSet<Scalar> = FxHashSet::default();
    let mut compare = |seen: &Seen| {
        let stored = all.get(&seen.key).and_then(|log| log.get(&seen.offset));
        let agrees = stored.and_then(|stored| stored.agrees(seen));
        if let Some(agrees) = agrees {
            *agreed.entry(seen.key.clone()).or_default().entry(seen.offset).or_default() |= agrees;
        }
        elsewhere.extend((agrees != Some(true)).then(|| seen.value.clone()));
    };
    for row in &logs.rows {
        match &row.act {
            Act::Send { key, value, offset, .. } => {
                let sent = Seen::at(key.clone(), offset.unwrap_or(-1), Printer::Producer);
                compare(&Seen { value: value.clone(), fidelity: Fidelity::Bytes, ..sent });
            }
            Act::Poll(records) => records.iter().for_each(&mut compare),
            _ => {}
        }
    }
    for (key, agreed) in agreed {
        let Some(log) = all.get_mut(&key) else { continue };
        let confirmed = agreed.iter().rfind(|(_, agrees)| **agrees).map(|(offset, _)| *offset);
        // Producers send a stale end again, and some of it may come to lie at the same offsets.
        let was_resent = |at: i64| log[&at].record.is_some_and(|r| elsewhere.contains(&r.value));
        let mut differing =
            agreed.iter().filter(|(_, agrees)| !**agrees).map(|(offset, _)| *offset);
        let may_be_stale = |at: &i64| !log[at].rank.0 && (Some(*at) > confirmed || was_resent(*at));
        if let Some(offset) = differing.find(may_be_stale) {
            log.split_off(&offset);
            logs.ask("dump-may-be-stale", format!(
                "From offset {offset} on, the dump of {key} differs from what clients saw: its replica was out of sync, or records were \
                 replaced. If it is the current leader's, say so with --role FILE=topic."));
        }
    }
}

/// Gives each record of a transaction the outcome of its producer's next marker.
fn decide(log: &mut Log<'_>) {
    let (mut outcomes, mut otherwise, mut is_filtered) = (FxHashMap::default(), State::Open, false);
    for (offset, stored) in log.iter_mut().rev() {
        let Listed { batch, commits, .. } = stored.listed;
        let producer = batch.producer.map(|(id, _)| id);
        let may_be_compacted = stored.record.is_none() && batch.count <= batch.last - batch.first;
        let is_unsaid = stored.listed.is_cut
            || (is_filtered && stored.record.is_some_and(|record| record.may_be_aborted));
        is_filtered |= stored.listed.follows_cut;
        if batch.control {
            stored.state = State::Marker;
            match (commits, producer) {
                // Without the lines of batches, nothing tells whose records it ends.
                (Some(false), None) => outcomes.insert(None, State::Undecided),
                (_, None) => None,
                (Some(true), _) => outcomes.insert(producer, State::Committed),
                (Some(false), _) => outcomes.insert(producer, State::Aborted(*offset)),
                (None, _) => outcomes.insert(producer, State::Undecided),
            };
        } else if may_be_compacted || is_unsaid || outcomes.contains_key(&None) {
            stored.state = State::Undecided;
        } else if batch.transactional {
            stored.state = outcomes.get(&producer).copied().unwrap_or(otherwise);
        }
        // What the dump leaves out may hold other markers.
        if !stored.follows {
            outcomes.retain(|producer, _| producer.is_none());
            otherwise = State::Undecided;
        }
    }
}

/// Removes what is not committed from sends and polls, and notes who read an aborted record or a marker.
fn take_out_hidden(all: &BTreeMap<&Scalar, Log<'_>>, logs: &mut Logs) {
    let state = |key: &Scalar, offset: i64| {
        all.get(key).and_then(|log| log.get(&offset)).map_or(State::Committed, |one| one.state)
    };
    let Logs { rows, remarks, sources, source_of, .. } = logs;
    rows.retain_mut(|row| match &mut row.act {
        Act::Send { key, offset: Some(offset), .. } => {
            matches!(state(key, *offset), State::Committed | State::Marker)
        }
        Act::Poll(records) => {
            let source = &sources[source_of[row.process as usize]];
            records.retain(|seen| {
                let read = |marker: Option<i64>| HiddenRead {
                    key: seen.key.to_string(),
                    file: source.name.clone(),
                    offset: seen.offset,
                    marker,
                    read_committed: source.isolation.map(|is| is == IsolationLevel::ReadCommitted),
                };
                let remark = match state(&seen.key, seen.offset) {
                    State::Committed => return true,
                    state if source.role == Some(Role::Producer) => return state == State::Marker,
                    State::Aborted(marker) => Remark::AbortedRead(read(Some(marker))),
                    State::Open => Remark::AbortedRead(read(None)),
                    // rpk has an option that prints them.
                    State::Marker if seen.by != Printer::Rpk => {
                        Remark::MarkerRead(read(Some(seen.offset)))
                    }
                    _ => return false,
                };
                remarks.push((None, remark));
                false
            });
            !records.is_empty()
        }
        _ => true,
    });
}

/// Adds the committed records of a log as a reader's polls, one for each segment.
fn read(key: &Scalar, log: &Log<'_>, logs: &mut Logs) {
    if log.values().any(|stored| stored.state == State::Undecided) {
        let dump = if is_unnamed(key) { "A dump".into() } else { format!("The dump of {key}") };
        logs.ask("dump-incomplete", format!(
            "{dump} does not show which of its offsets hold committed records. Dump all segments with --deep-iteration or \
             --print-data-log, and keep every line whole."));
    }
    let mut originals: FxHashMap<((i64, i64), i64, &Scalar), i64> = FxHashMap::default();
    let (mut process, mut is_polling) = (0, false);
    for (&offset, stored) in log {
        let Listed { batch, begins_segment, .. } = stored.listed;
        if !stored.is_inside {
            process = logs.process(NOBODY);
        }
        is_polling &= stored.is_inside && !(*begins_segment && offset == batch.first);
        if stored.state != State::Committed {
            let kind =
                if matches!(stored.state, State::Aborted(_)) { Kind::Fail } else { Kind::Info };
            logs.uncommitted.extend(
                stored.record.map(|record| (Seen { key: key.clone(), ..record.clone() }, kind)),
            );
            continue;
        }
        let seen = match stored.record {
            Some(record) => Seen { key: key.clone(), ..record.clone() },
            None => Seen {
                record_key: Some(SOME_KEY.into()),
                ..Seen::at(key.clone(), offset, Printer::Dump)
            },
        };
        if let (Some(producer), Some(first), Some(record)) =
            (batch.producer, batch.sequence, stored.record)
            && record.fidelity < Fidelity::Missing
            && let sequence = first.saturating_add(offset - batch.first)
            && let original =
                *originals.entry((producer, sequence, &record.value)).or_insert(offset)
            && original != offset
        {
            logs.copies.insert(seen.place(), original);
        }
        if let Some(name) = &seen.record_key {
            logs.keyed.entry(seen.place()).or_insert_with(|| name.to_string());
        }
        logs.stored.insert(seen.place());
        match logs.rows.last_mut().filter(|_| is_polling) {
            Some(Row { act: Act::Poll(records), .. }) => records.push(seen),
            _ => logs.rows.push(Row { time: None, process, act: Act::Poll(vec![seen]) }),
        }
        is_polling = true;
    }
}
