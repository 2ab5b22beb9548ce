//! A violation of a share group, planted in a real recording wherever the history proves it, is convicted at its own record.
//!
//! What a history proves is decided here, from the rows and by KIP-932, and not by the checker.

use super::items;
use super::{Recording, SECOND, recordings, rng_for, setting, shuffled, time};
use perjury_checker::{Judgement, Options, Report};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// The share of each kind's plants that has to be convicted.
const PERCENT_MIN: usize = 95;
/// How many copies of a recording each kind is planted in. A copy has one plant in each topic-partition.
const COPIES: u64 = 6;
/// The lock duration and the request timeout of the recordings.
const LOCK: i64 = 3 * SECOND;
/// Their delivery limit.
const LIMIT: u64 = 10;

/// An acknowledgement that the broker confirmed. The numbers are the positions of its rows.
#[derive(Clone, Copy, PartialEq)]
struct Confirmed {
    asked: usize,
    ended: usize,
    is_release: bool,
}

/// One record in one poll.
struct Delivery {
    poll: usize,
    count: u64,
    confirmed: Option<Confirmed>,
}

/// An acknowledged record.
struct Record {
    key: String,
    offset: i64,
    value: i64,
    sent: i64,
    deliveries: Vec<Delivery>,
}

/// A recording, with the records of each topic-partition by their offsets.
struct Group {
    run: Recording,
    partitions: BTreeMap<String, BTreeMap<i64, Record>>,
    /// The periods of the faults, each with the API that it was aimed at.
    faults: Vec<(i64, i64, Value)>,
}

impl Group {
    fn of(run: Recording) -> Group {
        let mut partitions = BTreeMap::<String, BTreeMap<_, Record>>::new();
        let operations = run.operations();
        for &(invoked, at) in operations.iter().filter(|(_, at)| run.0[*at]["type"] == "ok") {
            for send in items(&run.0[at]["value"]).filter(|step| step[0] == "send") {
                let (key, sent) = (send[1].as_str().unwrap().to_owned(), time(&run.0[invoked]));
                let [offset, value] = [0, 1].map(|field| send[2][field].as_i64().unwrap());
                let record =
                    Record { key: key.clone(), offset, value, sent, deliveries: Vec::new() };
                partitions.entry(key).or_default().insert(offset, record);
            }
        }
        for (asked, at) in operations {
            for (key, records) in &mut partitions {
                note_deliveries(records, key, &run, (asked, at));
            }
        }
        let phase = |name| run.0.iter().filter(move |row| row["value"]["phase"] == name);
        let faults = phase("inject").map(|begun| {
            let healed =
                phase("healed").find(|row| row["value"]["fault"] == begun["value"]["fault"]);
            (time(begun), healed.map_or(i64::MAX, time), begun["api"].clone())
        });
        Group { faults: faults.collect(), partitions, run }
    }

    fn time(&self, at: usize) -> i64 {
        time(&self.run.0[at])
    }

    /// The APIs of the faults that may still have had an effect between a record's send and a row.
    fn faults(&self, record: &Record, at: usize) -> impl Iterator<Item = &Value> {
        let (from, to) = (record.sent - LOCK, self.time(at));
        self.faults.iter().filter(move |one| one.0 <= to && from <= one.1).map(|one| &one.2)
    }

    /// Whether nothing can have cost a lock or a delivery between a record's send and a row: there was no fault and no election.
    fn is_calm(&self, record: &Record, at: usize) -> bool {
        let is_election = |row: &Value| {
            row["f"] == "leader"
                && !row["value"]["from"].is_null()
                && (record.sent - LOCK..=self.time(at) + LOCK).contains(&time(row))
        };
        self.faults(record, at).next().is_none() && !self.run.0.iter().any(is_election)
    }

    /// Whether unseen deliveries cannot have taken a record with a low count to its limit before a row. That takes dropped fetches, or
    /// a long time.
    fn stays_below_limit(&self, record: &Record, at: usize) -> bool {
        self.faults(record, at).all(|api| api != "ShareFetch")
            && self.time(at) - record.sent < 2 * LOCK
    }

    /// The only delivery of the record at a distance from this one, if it came in this poll.
    fn neighbour(&self, record: &Record, distance: i64, poll: usize) -> Option<&Delivery> {
        let other = self.partitions[&record.key].get(&(record.offset + distance))?;
        other.only().filter(|one| one.poll == poll)
    }

    /// The first answer with a start offset beyond this record.
    fn passed(&self, record: &Record) -> Option<usize> {
        self.run.0.iter().position(|row| {
            row["f"] == "share-state" && row["value"][&record.key].as_i64() > Some(record.offset)
        })
    }
}

/// Adds what one operation received or acknowledged of a topic-partition.
fn note_deliveries(
    records: &mut BTreeMap<i64, Record>,
    key: &str,
    run: &Recording,
    (asked, at): (usize, usize),
) {
    let row = &run.0[at];
    for (one, count) in items(&row["value"][key]).zip(items(&row["deliveries"][key])) {
        let delivery = Delivery { poll: at, count: count.as_u64().unwrap(), confirmed: None };
        if let Some(record) = records.get_mut(&one[0].as_i64().unwrap()) {
            record.deliveries.push(delivery);
        }
    }
    for how in ["accept", "release", "reject"].into_iter().filter(|_| row["type"] == "ok") {
        for offset in items(&row["value"][key][how]).filter_map(Value::as_i64) {
            let all = records.get_mut(&offset).into_iter().flat_map(|one| &mut one.deliveries);
            if let Some(own) = all.rev().find(|one| run.0[one.poll]["process"] == row["process"]) {
                own.confirmed = Some(Confirmed { asked, ended: at, is_release: how == "release" });
            }
        }
    }
}

impl Record {
    /// Its delivery, if it had one in all and was settled then.
    fn only(&self) -> Option<&Delivery> {
        let is_only = |one: &&Delivery| self.deliveries.len() == 1 && one.count == 1;
        let first = self.deliveries.first().filter(is_only)?;
        first.confirmed.is_some_and(|own| !own.is_release).then_some(first)
    }

    /// Its position among the records of its topic-partition in a poll.
    fn place(&self, poll: &Value) -> Option<usize> {
        items(&poll["value"][&self.key]).position(|one| one[0] == self.offset)
    }
}

/// One change to a recording.
enum Change {
    /// The answer in this row has this start offset.
    Start(usize, i64),
    /// After this row, a new member receives the record with this count, and its acceptance is confirmed.
    Deliver(usize, u64),
    /// Nobody receives or acknowledges the record from this row on.
    Withhold(usize),
    /// Every delivery of the record has the count 1.
    FreezeCount,
    /// The poll in this row returns a value that nobody sent.
    Replace(usize),
    /// The poll in this row returns the record after the next one.
    Swap(usize),
    /// The acknowledgement in this row reports nothing for the topic-partition, and a new member receives the record after it.
    Forget(usize),
}

/// The change that breaks a promise at this record, if the history proves it there.
type Plant = fn(&Group, &Record, &mut StdRng) -> Option<Change>;

/// Each kind, with the anomaly that convicts it.
const KINDS: [(&str, &str, Plant); 12] = [
    ("start offset beyond the log", "phantom-commit", start_beyond_the_log),
    ("last start offset beyond the log", "phantom-commit", last_start_beyond_the_log),
    ("count that never rises", "excess-delivery", count_never_rises),
    ("delivery beyond the limit", "excess-delivery", beyond_the_limit),
    ("two holders within a lock", "double-acquisition", held_twice_within_a_lock),
    ("two holders that are both confirmed", "double-acquisition", held_twice_and_confirmed),
    ("record that is never delivered", "undelivered-record", never_delivered),
    ("record that its release archives", "undelivered-record", archived_by_release),
    ("delivery after an acceptance", "redelivery-after-acknowledgement", delivered_again),
    ("forgotten acknowledgement", "lost-acknowledgement", |_, record, _| {
        Some(Change::Forget(record.only()?.confirmed?.ended))
    }),
    ("record that nobody sent", "inconsistent-offsets", |_, record, _| {
        Some(Change::Replace(record.only()?.poll))
    }),
    ("records out of order", "nonmonotonic-share-poll", |group, record, _| {
        let poll = record.only()?.poll;
        group.neighbour(record, 1, poll).map(|_| Change::Swap(poll))
    }),
];

/// An idempotent producer's log is no longer than the number of records that were sent to it.
fn start_in(group: &Group, record: &Record, at: usize, rng: &mut StdRng) -> Option<Change> {
    let invoked = group.run.0[..at].iter().filter(|row| row["type"] == "invoke");
    let sends = invoked.flat_map(|row| items(&row["value"])).filter(|step| step[1] == record.key);
    let end = i64::try_from(sends.count()).ok()?;
    Some(Change::Start(at, end + rng.random_range(1..=50)))
}

fn start_beyond_the_log(group: &Group, record: &Record, rng: &mut StdRng) -> Option<Change> {
    start_in(group, record, group.passed(record)?, rng)
}

fn last_start_beyond_the_log(group: &Group, record: &Record, rng: &mut StdRng) -> Option<Change> {
    start_in(group, record, group.run.0.iter().rposition(|row| row["f"] == "share-state")?, rng)
}

/// A confirmed release stores its count. The next delivery came after it if its acknowledgement was confirmed too, or if the leader
/// kept its locks.
fn count_never_rises(group: &Group, record: &Record, _: &mut StdRng) -> Option<Change> {
    let [first, again] = record.deliveries.first_chunk()?;
    first.confirmed.filter(|own| own.is_release && own.asked < again.poll)?;
    let was_held = again.confirmed.is_some_and(|own| group.stays_below_limit(record, own.ended));
    (was_held || group.is_calm(record, again.poll)).then_some(Change::FreezeCount)
}

fn beyond_the_limit(_: &Group, record: &Record, _: &mut StdRng) -> Option<Change> {
    let last = record.deliveries.last().filter(|last| last.count == LIMIT)?;
    Some(Change::Deliver(last.confirmed?.ended, LIMIT + 1))
}

/// No lock is older than its record.
fn held_twice_within_a_lock(group: &Group, record: &Record, _: &mut StdRng) -> Option<Change> {
    let poll = record.only()?.poll;
    (group.time(poll) - record.sent < LOCK && group.is_calm(record, poll))
        .then_some(Change::Deliver(poll, 2))
}

/// The record below keeps the start offset from passing this one, so the broker confirms both members only if both held it.
fn held_twice_and_confirmed(group: &Group, record: &Record, _: &mut StdRng) -> Option<Change> {
    let own = record.only()?;
    group.neighbour(record, -1, own.poll).filter(|below| below.confirmed == own.confirmed)?;
    group.stays_below_limit(record, own.confirmed?.ended).then_some(Change::Deliver(own.poll, 2))
}

/// A fetch takes the lowest available offsets, so whatever took a record has taken those on both sides of it too.
fn never_delivered(group: &Group, record: &Record, _: &mut StdRng) -> Option<Change> {
    let (poll, passed) = (record.only()?.poll, group.passed(record)?);
    let is_between = [-1, 1].iter().all(|side| group.neighbour(record, *side, poll).is_some());
    (is_between || group.is_calm(record, passed)).then_some(Change::Withhold(poll))
}

fn archived_by_release(group: &Group, record: &Record, _: &mut StdRng) -> Option<Change> {
    let [first, again] = record.deliveries.first_chunk()?;
    first.confirmed.filter(|own| own.is_release && own.ended < again.poll && first.count == 1)?;
    group.stays_below_limit(record, group.passed(record)?).then_some(Change::Withhold(again.poll))
}

/// The new member began to fetch after the confirmation, and a deposed leader could not have stored its acceptance.
fn delivered_again(_: &Group, record: &Record, _: &mut StdRng) -> Option<Change> {
    Some(Change::Deliver(record.only()?.confirmed?.ended, 2))
}

/// The rows in which a new member receives a record and accepts it.
fn stranger(record: &Record, process: usize, time: i64, count: u64) -> Vec<Value> {
    let key = record.key.as_str();
    let row = |kind, f, value| json!({"time": time, "process": process, "type": kind, "f": f, "value": value});
    let mut poll = row("ok", "share-fetch", json!({key: [[record.offset, record.value]]}));
    poll["deliveries"] = json!({key: [count]});
    poll["request_timeout_ms"] = json!(LOCK / 1_000_000);
    let answer = |kind| row(kind, "share-acknowledge", json!({key: {"accept": [record.offset]}}));
    vec![row("invoke", "share-fetch", Value::Null), poll, answer("invoke"), answer("ok")]
}

fn withhold(row: &mut Value, record: &Record) {
    let key = &record.key;
    if let Some(place) = record.place(row).filter(|_| row["f"] == "share-fetch") {
        for field in ["value", "deliveries"] {
            row[field][key].as_array_mut().unwrap().remove(place);
        }
    } else if row["f"] == "share-acknowledge" && row["value"][key].is_object() {
        for offsets in row["value"][key].as_object_mut().unwrap().values_mut() {
            offsets.as_array_mut().unwrap().retain(|one| *one != record.offset);
        }
    }
}

/// Makes a change, except for the delivery to a new member. It returns the row and the count of that.
fn apply(rows: &mut [Value], record: &Record, change: &Change) -> Option<(usize, u64)> {
    let key = &record.key;
    match *change {
        Change::Start(at, start) => rows[at]["value"][key] = json!(start),
        Change::Deliver(after, count) => return Some((after, count)),
        Change::Withhold(from) => rows[from..].iter_mut().for_each(|row| withhold(row, record)),
        Change::FreezeCount => {
            for Delivery { poll, .. } in &record.deliveries {
                let place = record.place(&rows[*poll])?;
                rows[*poll]["deliveries"][key][place] = json!(1);
            }
        }
        Change::Replace(poll) => {
            let place = record.place(&rows[poll])?;
            rows[poll]["value"][key][place][1] = json!(-record.value);
        }
        Change::Swap(poll) => {
            let place = record.place(&rows[poll])?;
            rows[poll]["value"][key].as_array_mut()?.swap(place, place + 1);
        }
        Change::Forget(at) => {
            rows[at]["value"].as_object_mut()?.remove(key);
            rows[at]["unreported"] =
                items(&rows[at]["unreported"]).cloned().chain([json!(key)]).collect();
            return Some((at, 2));
        }
    }
    None
}

/// A copy with one plant in each topic-partition that has a place for it, and the topic-partitions and offsets to be convicted.
fn planted(group: &Group, plant: Plant, rng: &mut StdRng) -> (Recording, Vec<(String, i64)>) {
    let (mut run, mut places, mut added) = (group.run.clone(), Vec::new(), Vec::new());
    for records in group.partitions.values() {
        let mut drawn = shuffled(records.values().sample(rng, 300), rng).into_iter();
        let Some((record, change)) = drawn.find_map(|one| Some((one, plant(group, one, rng)?)))
        else {
            continue;
        };
        if let Some((after, count)) = apply(&mut run.0, record, &change) {
            added.push((after, stranger(record, 9_000 + added.len(), group.time(after), count)));
        }
        let offset = if let Change::Start(_, start) = change { start } else { record.offset };
        places.push((record.key.clone(), offset));
    }
    added.sort_by_key(|(after, _)| std::cmp::Reverse(*after));
    for (after, rows) in added {
        run.0.splice(after + 1..=after, rows);
    }
    (run, places)
}

/// The topic-partitions and offsets of the violations of one anomaly.
fn convicted(report: &Report, anomaly: &str) -> BTreeSet<(String, i64)> {
    let own = report.anomalies.get(anomaly).filter(|one| one.judgement == Judgement::Violation);
    let examples = own.into_iter().flat_map(|one| one.listed_examples());
    examples.filter_map(|one| one.key.clone().zip(one.offset)).collect()
}

#[test]
fn a_violation_of_a_share_group_is_convicted_wherever_the_history_proves_it() {
    let options = Options { threads: 1, examples_max: 1_000, ..Options::default() };
    let (mut counts, mut missed) = ([(0, 0); KINDS.len()], String::new());
    for (name, run) in recordings().filter(|(_, run)| run.0[0]["workload"] == "share") {
        let (before, group, mut rng) = (run.checked_with(&options), Group::of(run), rng_for(&name));
        // That anomaly is the bug of one recording's client.
        assert!(before.violations().all(|(own, _)| own == "lost-acknowledgement"), "{name}");
        for ((kind, anomaly, plant), (found, all)) in KINDS.into_iter().zip(&mut counts) {
            for copy in 0..COPIES * setting("PERJURY_DAMAGE_ROUNDS") {
                let (run, places) = planted(&group, plant, &mut rng);
                let new =
                    &convicted(&run.checked_with(&options), anomaly) - &convicted(&before, anomaly);
                *all += places.len();
                *found += places.iter().filter(|place| new.contains(*place)).count();
                for (key, offset) in places.iter().filter(|place| !new.contains(*place)) {
                    let file = run.save(&format!("{name}-{}-{copy}", kind.replace(' ', "-")));
                    writeln!(missed, "offset {offset} of {key} in {}", file.display()).unwrap();
                }
            }
        }
    }
    for ((kind, ..), (found, all)) in KINDS.iter().zip(counts) {
        println!("{kind}: {found} of {all}");
    }
    println!("{missed}");
    assert!(counts.iter().all(|(found, all)| *all >= 20 && 100 * found >= PERCENT_MIN * all));
}
