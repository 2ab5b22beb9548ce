//! Small workloads with their own invariants, as in Jepsen, Maelstrom and elle-cli.
//!
//! - *unique-ids*: `generate` returns ids. `duplicate-id`: two ok operations returned the same id.
//! - *set*: `add` (or `broadcast`) inserts an element, `read` returns all of them. `lost-element`: an element was added, and the
//!   last read lacks it. `unexpected-element`: a read contains an element that no client tried to add, or whose add failed before
//!   the read was invoked. `duplicate-elements`: a read contains an element twice that was added once. Broadcasts arrive eventually,
//!   and possibly by several routes, so only reads marked as final can miss one, and duplicates are allowed. If a test has final
//!   reads and none succeeded, the final contents are unknown. Earlier stale reads get a note.
//! - *counter*: `add` adds a number, `read` returns the sum, including the initial value. `out-of-bounds`: a read is not the sum of
//!   all definite additions and some of the possible ones; or, without subtractions, it is below an earlier read. If reads are
//!   marked as final, as for Maelstrom's eventually consistent counters, only those are checked.
//! - *bank*: `transfer` moves money between accounts, `read` returns all balances ([`super::bank`]).
//! - *total-queue*: `enqueue`, `dequeue` in any order, and `drain`, which takes what is left. `lost-element`: an element was
//!   enqueued before the last drain began and never came out; `unexpected-element`: one came out that nobody tried to enqueue. An
//!   element that came out twice only gets a note: queues that deliver at least once may do that.
//!
//! A response in an unexpected form is not ignored: it makes the verdict unknown.

use super::Workload;
use super::bank::{balances, bank};
use super::counter::{counter, unmarked};
use super::report::{Cases, GeneralExample, GeneralReason, GeneralReport, GeneralVerdict};
use super::txns::keyword;
use crate::calls::{Call, are_alike, calls, canonical, gives_back_elements};
use perjury_history::{FileFormat, History, Scalar, formats};
use perjury_report::words;
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;
use std::collections::BTreeMap;

/// The small workload that a history's operations fit.
pub(super) fn recognise(history: &History) -> Option<Workload> {
    let rows = calls(history);
    let has = |f: &str| rows.iter().any(|r| r.f == f);
    if has("generate") {
        return Some(Workload::UniqueIds);
    }
    if has("transfer") {
        return Some(Workload::Bank);
    }
    if has("drain") && gives_back_elements(&rows) {
        return Some(Workload::TotalQueue);
    }
    if has("broadcast") {
        return Some(Workload::Set);
    }
    if !has("add") {
        return None;
    }
    let read = || rows.iter().filter(|r| r.f == "read" && r.is_ok()).map(|r| r.answered);
    if read().any(Value::is_number) {
        return Some(Workload::Counter);
    }
    let added = rows.iter().filter(|r| r.f == "add").map(|r| r.written);
    // Rows that hold something else than what was added are those of another test.
    are_alike(added, read().filter_map(Value::as_array).flatten()).then_some(Workload::Set)
}

pub(super) fn check(history: &History, workload: Workload, examples_max: usize) -> GeneralReport {
    let rows = calls(history);
    let operations = rows.len() as u64;
    let mut cases = Cases::new(examples_max);
    let judge = |rows: &Vec<Call<'_>>, cases: &mut Cases| match workload {
        Workload::UniqueIds => unique_ids(rows, cases),
        Workload::Set => set(rows, cases),
        Workload::Counter if formats::source(history) == Some(FileFormat::JepsenTxt) => {
            unmarked(rows, cases)
        }
        Workload::Counter => counter(rows, cases),
        Workload::TotalQueue => total_queue(rows, cases),
        _ => bank(history, rows, cases),
    };
    let objects = by_key(rows);
    let open: Vec<Open> = objects
        .iter()
        .map(|rows| judge(rows, &mut cases).or_else(|| unless_looked(rows)))
        .collect();
    // An object of which nothing was read says nothing of the others.
    let open =
        if open.iter().all(Option::is_some) { open.into_iter().next().flatten() } else { None };
    let open = open.or_else(|| objects.iter().find_map(|rows| unless_understood(workload, rows)));
    let open = unless_settled(history, &mut cases).or(open);
    for anomaly in cases.found.values_mut() {
        anomaly.prohibited = true;
    }
    let mut reasons = Vec::new();
    let mut verdict = GeneralVerdict::Valid;
    if let Some((code, message)) = open {
        verdict = GeneralVerdict::Unknown;
        reasons.push(GeneralReason { code: code.into(), message: message.into() });
    }
    if !cases.found.is_empty() {
        verdict = GeneralVerdict::Invalid;
    }
    GeneralReport {
        model: workload.as_str().to_owned(),
        verdict,
        reasons,
        notes: cases.notes,
        operations,
        anomalies: cases.found,
        not: Vec::new(),
        also_not: Vec::new(),
        strongest: Vec::new(),
    }
}

/// The operations on each object.
fn by_key(rows: Vec<Call<'_>>) -> Vec<Vec<Call<'_>>> {
    let mut objects: BTreeMap<Option<Scalar>, Vec<Call<'_>>> = BTreeMap::new();
    for row in rows {
        objects.entry(row.key.clone()).or_default().push(row);
    }
    objects.into_values().collect()
}

/// Why a history is not judged: a code and a sentence.
pub(super) type Open = Option<(&'static str, &'static str)>;

pub(super) fn unless(judged: bool) -> Open {
    let message = "No ok operation in the history shows anything that can be checked.";
    (!judged).then_some(("no-successful-read", message))
}

/// Withdraws cases that are only wrong eventually, if the recording stops before the nodes had time to converge.
fn unless_settled(history: &History, cases: &mut Cases) -> Open {
    history.header.other.get(formats::UNSETTLED)?;
    let early = ["lost-element", "out-of-bounds"].map(|name| cases.found.remove(name).is_some());
    let message = "The nodes should eventually agree. They did not yet agree where the log stops, before the final reads.";
    early.contains(&true).then_some(("no-final-read", message))
}

/// The functions that change an object.
const CHANGES: [&str; 4] = ["add", "broadcast", "enqueue", "transfer"];

/// Why an object proves nothing, if it was read only before any change.
fn unless_looked(rows: &[Call<'_>]) -> Open {
    let changed = rows.iter().filter(|r| CHANGES.contains(&r.f)).map(|r| r.invoke).min()?;
    let looks = |r: &Call<'_>| matches!(r.f, "read" | "drain") && r.is_ok() && r.event() > changed;
    let message =
        "Nothing was read after the first change began, so a loss would have gone unnoticed.";
    (!rows.iter().any(looks)).then_some(("no-successful-read", message))
}

/// Why the verdict is unknown, if a read returned a value of an unexpected form. Nil may be a store's way to say "empty"; it counts
/// as a stale read, unless it is the last read of something that was acknowledged.
fn unless_understood(workload: Workload, rows: &[Call<'_>]) -> Open {
    let is_understood = |answered: &Value| match workload {
        Workload::Set => answered.is_array(),
        Workload::Counter => answered.is_i64(),
        _ => balances(answered).is_some(),
    };
    let confirmed =
        rows.iter().filter(|r| CHANGES.contains(&r.f) && r.is_ok()).map(Call::event).min();
    let reads = || rows.iter().filter(|r| r.f == "read" && r.is_ok());
    let last = reads().next_back()?.event();
    let matters = |r: &Call<'_>| {
        let is_last = r.is_final || r.event() == last;
        !r.answered.is_null() || (is_last && confirmed.is_some_and(|at| at < r.invoke))
    };
    let message = "A read returned its result in an unknown form. Record a set as a list, a counter as an integer, and balances as numbers \
                   by account.";
    reads()
        .any(|r| !is_understood(r.answered) && matters(r))
        .then_some(("answer-not-known", message))
}

/// A value as text, for messages and as a table key.
pub(super) fn text(value: &Value) -> String {
    keyword(value).map_or_else(|| canonical(value), str::to_owned)
}

pub(super) fn case(sentence: String, value: Option<String>, ops: Vec<u64>) -> GeneralExample {
    GeneralExample { sentence, value, ops, ..GeneralExample::default() }
}

/// Floating point numbers beyond are not exact.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

fn unique_ids(rows: &[Call<'_>], cases: &mut Cases) -> Open {
    // "1" is another id than 1.
    let mut seen: FxHashMap<(bool, String), u64> = FxHashMap::default();
    let mut any = false;
    // A test that does not record its ids returns nil, or whether there was one.
    let is_id = |answered: &Value| !answered.is_null() && !answered.is_boolean();
    let given = |r: &&Call<'_>| r.f == "generate" && r.is_ok() && is_id(r.answered);
    for row in rows.iter().filter(given) {
        any = true;
        // Readers of JSON round numbers of more than 64 bits.
        if row.answered.as_f64().is_some_and(|n| row.answered.is_f64() && n.abs() > EXACT_MAX) {
            let message = "Some ids are numbers of more than 64 bits, which are not read exactly: write them as text.";
            return Some(("ids-not-exact", message));
        }
        let id = text(row.answered);
        let typed = (row.answered.is_string(), id.clone());
        if let Some(first) = seen.get(&typed) {
            cases.add("duplicate-id", || {
                let sentence = format!(
                    "Operation {} received the id {id}, which operation {first} had already received.",
                    row.event()
                );
                case(sentence, Some(id.clone()), vec![*first, row.event()])
            });
        } else {
            seen.insert(typed, row.event());
        }
    }
    unless(any)
}

/// Why nothing is known of what was there in the end, where the test has final reads.
pub(super) fn unless_final(rows: &[Call<'_>]) -> Open {
    let mut finals = rows.iter().filter(|r| r.f == "read" && r.is_final).peekable();
    let failed = finals.peek().is_some() && !finals.any(Call::is_ok);
    let message = "No final read succeeded, so the final state is unknown.";
    failed.then_some(("no-final-read", message))
}

/// The reads that were marked as final, else all; in order of invocation.
pub(super) fn informative<'r, 'h>(mut reads: Vec<&'r Call<'h>>) -> Vec<&'r Call<'h>> {
    if reads.iter().any(|read| read.is_final) {
        reads.retain(|read| read.is_final);
    }
    reads
}

fn set(rows: &[Call<'_>], cases: &mut Cases) -> Open {
    let is_add = |r: &&Call<'_>| matches!(r.f, "add" | "broadcast");
    let adds: Vec<(String, &Call<'_>)> =
        rows.iter().filter(is_add).map(|r| (text(r.written), r)).collect();
    let mut by_element: FxHashMap<&str, &Call<'_>> = FxHashMap::default();
    for (element, row) in &adds {
        // A failed add gives way to one that may have happened, and that to an earlier one.
        let add = by_element.entry(element).or_insert(row);
        if (row.is_failed(), row.invoke) < (add.is_failed(), add.invoke) {
            *add = row;
        }
    }
    let is_read = |r: &&Call<'_>| r.f == "read" && r.is_ok() && r.answered.is_array();
    let reads: Vec<&Call<'_>> = rows.iter().filter(is_read).collect();
    // A broadcast may arrive by several routes.
    if !adds.iter().any(|(_, add)| add.f == "broadcast") {
        copies(&adds, &reads, cases);
    }
    for read in &reads {
        for element in read.answered.as_array().into_iter().flatten().map(text) {
            let add = by_element.get(element.as_str()).copied();
            let failed = add.filter(|a| a.is_failed() && a.event() < read.invoke);
            let later = add.filter(|a| a.invoke > read.event());
            if add.is_none() || failed.or(later).is_some() {
                cases.add("unexpected-element", || {
                    let why = match (failed, later) {
                        (Some(add), _) => {
                            format!("whose add had failed (operation {})", add.event())
                        }
                        (_, Some(add)) => {
                            format!("which operation {} tried to add only later", add.event())
                        }
                        _ => "which nobody tried to add".to_owned(),
                    };
                    let sentence = format!("Operation {} read {element}, {why}.", read.event());
                    case(sentence, Some(element.clone()), vec![read.event()])
                });
            }
        }
    }
    if reads.is_empty() {
        return unless(false);
    }
    if adds.is_empty() {
        return Some(("nothing-added", "Nobody added anything, so nothing can be missing."));
    }
    if let Some(open) = unless_final(rows) {
        return Some(open);
    }
    let spreads = rows.iter().any(|r| r.f == "broadcast");
    if spreads && !reads.iter().any(|r| r.is_final) {
        let message = "Broadcast messages should eventually arrive. Some had not arrived yet, and no read is marked as final (:final? \
                       true).";
        return (!has_arrived(&adds, &reads)).then_some(("no-final-read", message));
    }
    if !spreads {
        cases.notes.extend(old_read(&adds, &reads));
    }
    lost_elements(&adds, reads, cases);
    None
}

/// Whether all that was confirmed is in the last read of each process that read after the last broadcast.
fn has_arrived(adds: &[(String, &Call<'_>)], reads: &[&Call<'_>]) -> bool {
    let confirmed = || adds.iter().filter(|(_, add)| add.is_ok());
    let end = confirmed().map(|(_, add)| add.event()).max();
    let last: BTreeMap<Option<u32>, &Call<'_>> = reads
        .iter()
        .filter(|read| Some(read.invoke) > end)
        .map(|read| (read.process, *read))
        .collect();
    let has_all =
        |there: FxHashSet<String>| confirmed().all(|(element, _)| there.contains(element));
    !last.is_empty() && last.into_values().map(elements).all(has_all)
}

/// The elements that a read of a set returned.
fn elements(read: &Call<'_>) -> FxHashSet<String> {
    read.answered.as_array().into_iter().flatten().map(text).collect()
}

/// A note of the first read that lacks what had been added before it began, although a later one has it.
fn old_read(adds: &[(String, &Call<'_>)], reads: &[&Call<'_>]) -> Option<String> {
    let (last, before) = reads.split_last()?;
    let last = elements(last);
    before.iter().find_map(|read| {
        let there = elements(read);
        let is_missed = |(element, add): &&(String, &Call<'_>)| {
            let was_added = add.is_ok() && add.event() < read.invoke;
            was_added && !there.contains(element) && last.contains(element)
        };
        let (element, add) = adds.iter().find(is_missed)?;
        Some(format!(
            "Operation {} read the set without {element}, which operation {} had added before. It was there in the end: reads may be stale \
             in this store.",
            read.event(),
            add.event()
        ))
    })
}

/// Elements that a read holds more often than somebody tried to add them.
fn copies(adds: &[(String, &Call<'_>)], reads: &[&Call<'_>], cases: &mut Cases) {
    let mut tried: FxHashMap<&str, usize> = FxHashMap::default();
    for (element, _) in adds.iter().filter(|(_, add)| !add.is_failed()) {
        *tried.entry(element).or_default() += 1;
    }
    for read in reads {
        let mut found: FxHashMap<String, usize> = FxHashMap::default();
        for element in read.answered.as_array().into_iter().flatten().map(text) {
            let times = found.entry(element.clone()).or_default();
            *times += 1;
            if *times == 2 && tried.get(element.as_str()) == Some(&1) {
                cases.add("duplicate-elements", || {
                    let sentence = format!(
                        "Operation {} read {element} twice, which was added once.",
                        read.event()
                    );
                    case(sentence, Some(element), vec![read.event()])
                });
            }
        }
    }
}

/// What the last read lacks is lost; earlier reads only say since when. Of reads that are marked as final the last one of
/// each process counts, since each may have asked another node.
fn lost_elements(adds: &[(String, &Call<'_>)], reads: Vec<&Call<'_>>, cases: &mut Cases) {
    // An add of unknown outcome happened if its element was read.
    let mut seen: FxHashMap<String, u64> = FxHashMap::default();
    for read in &reads {
        for element in read.answered.as_array().into_iter().flatten().map(text) {
            let first = seen.entry(element).or_insert(read.event());
            *first = read.event().min(*first);
        }
    }
    let mut last: BTreeMap<Option<u32>, &Call<'_>> = BTreeMap::new();
    for read in informative(reads) {
        last.insert(read.process.filter(|_| read.is_final), read);
    }
    let last: Vec<_> = last.into_values().map(|read| (read, elements(read))).collect();
    for (element, add) in adds {
        let is_missing = |(read, elements): &&(&Call<'_>, FxHashSet<String>)| {
            let was_seen = seen.get(element).is_some_and(|seen| *seen < read.invoke);
            let was_added = add.is_ok() && add.event() < read.invoke;
            (was_added || (!add.is_failed() && was_seen)) && !elements.contains(element)
        };
        let Some((read, _)) = last.iter().find(is_missing) else { continue };
        cases.add("lost-element", || {
            let sentence = format!(
                "Operation {} added {element}, but operation {}, invoked later, does not have it.",
                add.event(),
                read.event()
            );
            case(sentence, Some(element.clone()), vec![add.event(), read.event()])
        });
    }
}

/// Elements by how often they came in and went out.
#[derive(Default)]
struct Passage {
    /// The events of ok enqueues.
    enqueued: Vec<u64>,
    /// The first invocation of an enqueue that may have happened, and how many there are.
    tried: Option<u64>,
    tries: usize,
    out: Vec<u64>,
}

fn total_queue(rows: &[Call<'_>], cases: &mut Cases) -> Open {
    let mut elements: BTreeMap<String, Passage> = BTreeMap::new();
    // Dequeues of unknown outcome may each have taken an element.
    let mut takers = 0usize;
    for row in rows.iter().filter(|r| !r.is_failed() || r.f == "drain") {
        match (row.f, row.is_ok()) {
            ("enqueue", ok) => {
                let element = elements.entry(text(row.written)).or_default();
                element.tried = element.tried.into_iter().chain([row.invoke]).min();
                element.tries += 1;
                element.enqueued.extend(ok.then_some(row.event()));
            }
            ("dequeue", true) if !row.answered.is_null() => {
                elements.entry(text(row.answered)).or_default().out.push(row.event());
            }
            // An interrupted drain may record how far it got.
            ("drain", _) => {
                for element in row.answered.as_array().into_iter().flatten() {
                    elements.entry(text(element)).or_default().out.push(row.event());
                }
            }
            ("dequeue", false) => takers += 1,
            _ => {}
        }
    }
    for (element, passage) in &elements {
        let first = passage.out.iter().copied().min();
        let Some(first) = first.filter(|out| passage.tried.is_none_or(|tried| *out < tried)) else {
            continue;
        };
        cases.add("unexpected-element", || {
            let whose = if passage.tried.is_some() { "had enqueued by then" } else { "enqueued" };
            let sentence = format!("Operation {first} dequeued {element}, which nobody {whose}.");
            case(sentence, Some(element.clone()), passage.out.clone())
        });
    }
    cases.notes.extend(repeated(&elements));
    never_out(rows, &elements, takers, cases)
}

/// Whether a drain may have taken elements that the history does not list: its outcome is unknown, or it returns a count or the like
/// and its client recorded no dequeues within it.
fn is_silent(drain: &Call<'_>, rows: &[Call<'_>]) -> bool {
    let is_within = |r: &Call<'_>| {
        r.f == "dequeue"
            && r.process == drain.process
            && (drain.invoke..drain.event()).contains(&r.event())
    };
    // A keyword says how it ended.
    let is_text =
        drain.answered.as_str().is_some_and(|text| !text.is_empty() && !text.starts_with(':'));
    let is_other =
        is_text || drain.answered.is_object() || drain.answered.as_u64().is_some_and(|n| n > 0);
    !drain.is_failed() && (!drain.is_ok() || (is_other && !rows.iter().any(is_within)))
}

/// Elements that were in a queue before its last drain and never came out.
fn never_out(
    rows: &[Call<'_>],
    elements: &BTreeMap<String, Passage>,
    takers: usize,
    cases: &mut Cases,
) -> Open {
    let drains = || rows.iter().filter(|r| r.f == "drain");
    let Some(drain) = drains().rfind(|drain| drain.is_ok()) else {
        let message = "No drain succeeded: what did not come out may still be in the queue.";
        return Some(("queue-not-drained", message));
    };
    let mut lost: Vec<(u64, &String)> = Vec::new();
    for (element, passage) in elements {
        let before = passage.enqueued.iter().copied().filter(|event| *event < drain.invoke);
        lost.extend(before.skip(passage.out.len()).map(|event| (event, element)));
    }
    lost.sort_unstable();
    if lost.len() <= takers {
        return None;
    }
    if drains().any(|drain| is_silent(drain, rows)) {
        let message = "Some elements never came out, and a drain does not say which ones it took: record them as a list.";
        return Some(("drain-not-told", message));
    }
    for (event, element) in lost {
        cases.add("lost-element", || {
            let taken = match takers {
                0 => String::new(),
                n => format!(", and the {n} dequeues of unknown outcome are too few to have taken all that are missing"),
            };
            let sentence = format!(
                "Operation {event} enqueued {element}, and it never came out, although operation {} drained the queue \
                 later{taken}.",
                drain.event()
            );
            case(sentence, Some(element.clone()), vec![event, drain.event()])
        });
    }
    None
}

/// A note of elements that came out more often than somebody tried to put them in.
fn repeated(elements: &BTreeMap<String, Passage>) -> Option<String> {
    let mut repeated = elements.iter().filter(|(_, p)| p.tries > 0 && p.out.len() > p.tries);
    let (element, passage) = repeated.next()?;
    let count = words::counted(1 + repeated.count() as u64, "element", "elements");
    Some(format!(
        "{count} came out more often than put in, such as {element} of operations {}. Queues that deliver at least once may do \
         that.",
        words::list_some(&passage.out, 8)
    ))
}

/// The operations that ended before any of this function was invoked.
pub(super) fn before_any<'r, 'h>(
    rows: &'r [Call<'h>],
    f: &str,
) -> impl Iterator<Item = &'r Call<'h>> {
    let first = rows.iter().filter(|r| r.f == f).map(|r| r.invoke).min().unwrap_or(u64::MAX);
    rows.iter().filter(move |r| r.event() < first)
}
