//! Gaps in what a reader printed.
//!
//! One of Kafka's tools prints all that it receives, so a record that it went past was not served. An application's log proves no such
//! thing. If another file shows that the broker has the record, either kind of reader skipped it.

use super::messages::Unexplained;
use super::seen::{NULL, Place, Printer, Seen};
use super::source::Source;
use super::{Act, Logs, Row};
use crate::event::Scalar;
use crate::formats::reading::Role;
use crate::printed::{Passage, Remark};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// The distance between two offsets that have the marker of a transaction between them.
pub(super) const STEP_OVER_MARKER: i64 = 2;

/// Those who together should have received every record between their first and their last.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Party {
    /// One run of a tool that read alone.
    Tool(u32),
    /// The application of a file, whichever of its threads logged.
    Application(usize),
    Group(String),
}

/// What a party printed.
#[derive(Debug, Default)]
struct Coverage {
    sources: BTreeSet<usize>,
    offsets: BTreeMap<Scalar, BTreeSet<i64>>,
    /// The first records after rebalances.
    resumed: BTreeSet<(Scalar, i64)>,
    is_application: bool,
    /// Whether it printed records in the ordinary course of things, and not only in errors.
    is_regular: bool,
    is_complete: bool,
    /// Whether the user said that it is complete.
    is_stated: bool,
}

/// What the files show of an offset.
#[derive(Debug, Default, Clone, Copy)]
struct Evidence {
    /// A reader or a dump has it.
    is_kept: bool,
    /// It was acknowledged, or is committed in a dump.
    is_written: bool,
}

type Known = BTreeMap<Scalar, BTreeMap<i64, Evidence>>;

fn party(source: &Source, at: usize, process: u32, by: Printer) -> Option<Party> {
    match &source.role {
        Some(Role::Partial) => None,
        Some(Role::Group(name)) => Some(Party::Group(name.clone())),
        _ if source.is_application(by) => Some(Party::Application(at)),
        // The rules for polls judge a consumer that prints its rebalances.
        _ => (source.is_alone(by) && by != Printer::Consumer).then_some(Party::Tool(process)),
    }
}

fn survey(logs: &Logs) -> BTreeMap<Party, Coverage> {
    let mut parties: BTreeMap<Party, Coverage> = BTreeMap::new();
    let mut begun: FxHashSet<(u32, &Scalar)> = FxHashSet::default();
    for row in logs.rows.iter().filter(|row| !logs.sharing.contains(&row.process)) {
        let (at, source) = (logs.source_of[row.process as usize], logs.source(row.process));
        for seen in row.records() {
            let Some(party) = party(source, at, row.process, seen.by) else { continue };
            let own = parties.entry(party).or_default();
            own.sources.insert(at);
            own.offsets.entry(seen.key.clone()).or_default().insert(seen.offset);
            own.is_application |= source.is_application(seen.by);
            own.is_regular |= seen.by != Printer::Complaint || source.role.is_some();
            own.is_stated |= source.role.is_some() || source.is_assigned;
            own.is_complete |= own.is_stated || source.is_alone(seen.by);
            if logs.rebalanced.contains(&row.process) && begun.insert((row.process, &seen.key)) {
                own.resumed.insert(seen.place());
            }
        }
    }
    parties.retain(|_, own| own.is_regular);
    parties
}

fn known(logs: &Logs) -> Known {
    let (mut known, tombstone) = (Known::new(), Scalar::from(NULL));
    let mut add = |key: &Scalar, offset: i64, is_kept: bool, is_written: bool| {
        let evidence = known.entry(key.clone()).or_default().entry(offset).or_default();
        evidence.is_kept |= is_kept;
        evidence.is_written |= is_written;
    };
    for row in &logs.rows {
        if let Act::Send { key, offset: Some(offset), value, .. } = &row.act {
            add(key, *offset, false, *value != tombstone);
        }
        // Compaction removes a tombstone although no later record has its key.
        for seen in row.records().iter().filter(|seen| seen.value != tombstone) {
            add(&seen.key, seen.offset, true, seen.by == Printer::Dump && !seen.may_be_aborted);
        }
    }
    known
}

/// The offsets between two records that no logged seek explains. A file without records may hold the messages of any client.
fn unsought(
    logs: &Logs,
    own: &Coverage,
    key: &Scalar,
    (before, next): (i64, i64),
) -> std::ops::Range<i64> {
    let sources = own.sources.iter().chain(&logs.messengers).map(|at| &logs.sources[*at]);
    let targets = sources.filter_map(|source| source.seeks.get(key)).filter_map(|seeks| {
        let exact = seeks.range(Some(before + 1)..=Some(next)).next_back().copied().flatten();
        exact.or(seeks.contains(&None).then_some(next))
    });
    targets.max().unwrap_or(before + 1)..next
}

/// Asks about an unexplained line that stands where a reader lacks records of other files.
pub(super) fn note_holes(logs: &mut Logs) {
    if logs.sources.iter().all(|source| source.holes.is_empty()) {
        return;
    }
    let known = known(logs);
    let question = logs
        .sources
        .iter()
        .filter(|source| source.role != Some(Role::Partial))
        .find_map(|source| {
            let hides = |((key, next), (before, line)): (&Place, &(i64, usize))| {
                known.get(key)?.range(before + 1..*next).next().map(|_| *line)
            };
            Some(source.unexplained[source.holes.iter().find_map(hides)?].question(&source.name))
        });
    question.into_iter().for_each(|question| logs.ask(Unexplained::CODE, question));
}

/// What is irregular in the offsets of readers that printed all they received: the widest jump, and the most repeated offset. Without
/// a producer's log neither proves anything, but they are usually why somebody brings the file.
pub(super) fn irregular_offsets(logs: &Logs) -> Vec<String> {
    let mut jumps = Vec::new();
    for own in survey(logs).values().filter(|own| own.is_complete) {
        for (key, offsets) in &own.offsets {
            let steps = offsets.iter().zip(offsets.iter().skip(1));
            let widest = steps.max_by_key(|(before, next)| next.saturating_sub(**before));
            jumps.extend(widest.zip(own.sources.first()).map(|((before, next), source)| {
                let name = &logs.sources[*source].name;
                let text = format!("{name} jumps from offset {before} to {next} of {key}.");
                (next.saturating_sub(*before), text)
            }));
        }
    }
    let jump = jumps.into_iter().max().filter(|(step, _)| *step > STEP_OVER_MARKER);
    let mut counts = BTreeMap::<(usize, &Scalar, i64), usize>::new();
    for row in logs.rows.iter().filter(|row| !logs.sharing.contains(&row.process)) {
        for seen in row.records().iter().filter(|seen| seen.by != Printer::Complaint) {
            let source = logs.source_of[row.process as usize];
            *counts.entry((source, &seen.key, seen.offset)).or_default() += 1;
        }
    }
    let most = counts.into_iter().rev().max_by_key(|(_, times)| *times);
    let repeat = most.filter(|(_, times)| *times > 1).map(|((source, key, offset), times)| {
        format!(
            "{} repeats offset {offset} of {key}, {times} times in all.",
            logs.sources[source].name
        )
    });
    jump.map(|(_, text)| text).into_iter().chain(repeat).collect()
}

/// Notes the records that readers went past although other files have them.
pub(super) fn note_passages(logs: &mut Logs) {
    let parties = survey(logs);
    if parties.is_empty() {
        return;
    }
    let known = known(logs);
    let unstated: Vec<&Coverage> = parties.values().filter(|one| !one.is_complete).collect();
    let mut passages: Vec<Passage> = Vec::new();
    for own in parties.values() {
        let names: Vec<&str> = own.sources.iter().map(|at| &*logs.sources[*at].name).collect();
        for (key, offsets) in own.offsets.iter().filter(|(key, _)| !logs.reset.contains(key)) {
            let Some(known) = known.get(key) else { continue };
            // An offset that nobody has may be the marker that aborted the records before it.
            let marker = std::cell::LazyCell::new(|| {
                let mut pairs = known.keys().rev().zip(known.keys().rev().skip(1));
                pairs.find(|(next, before)| **next - 1 > **before).map(|(next, _)| *next)
            });
            let pairs = offsets.iter().copied().zip(offsets.iter().copied().skip(1));
            for (before, next) in pairs.filter(|(before, next)| next - 1 > *before) {
                let place = (key.clone(), next);
                let is_hole =
                    own.sources.iter().any(|at| logs.sources[*at].holes.contains_key(&place));
                if is_hole || (!own.is_complete && own.resumed.contains(&place)) {
                    continue;
                }
                // Another member of its group would not have received the records around the gap too.
                let others = unstated.iter().filter_map(|other| other.offsets.get(key));
                let is_fellow = |other: &&BTreeSet<i64>| {
                    !(own.is_complete || (other.contains(&before) && other.contains(&next)))
                };
                let fellows: Vec<&BTreeSet<i64>> = others.filter(is_fellow).collect();
                let mut run: Option<Passage> = None;
                for (&offset, evidence) in known.range(unsought(logs, own, key, (before, next))) {
                    let is_owed = evidence.is_written && own.is_application && own.is_complete;
                    if !(evidence.is_kept || is_owed)
                        || fellows.iter().any(|has| has.contains(&offset))
                    {
                        passages.extend(run.take());
                        continue;
                    }
                    let committed =
                        evidence.is_written || (own.is_stated && *marker <= Some(offset));
                    let (complete, application) = (own.is_complete, own.is_application);
                    passages.extend(run.take_if(|run| run.committed != committed));
                    let begin = || {
                        let (key, file) = (key.to_string(), names.join(", "));
                        Passage {
                            key,
                            file,
                            first: offset,
                            last: offset,
                            complete,
                            committed,
                            application,
                        }
                    };
                    run.get_or_insert_with(begin).last = offset;
                }
                passages.extend(run);
            }
        }
    }
    logs.remarks.extend(passages.into_iter().map(|one| (None, Remark::PassedOver(one))));
}

/// Lets a reader whose lines show no polls continue as another process wherever its step from one record to the next proves nothing about
/// the broker: at each gap in an application's log, and where a tool went past a record that another reader received. A group may have
/// revoked the partition and reassigned it there, but readers that received the same records may also have read independently.
pub(super) fn split_polls(logs: &mut Logs) {
    let stated = logs.rows.iter().filter(|row| matches!(row.act, Act::Subscribe(_)));
    let stated: BTreeSet<u32> =
        stated.map(|row| row.process).chain(logs.sharing.iter().copied()).collect();
    if logs.rows.iter().all(|row| row.records().is_empty() || stated.contains(&row.process)) {
        return;
    }
    let given = Given::of(&logs.rows);
    let mut readers: FxHashMap<u32, (u32, FxHashMap<Scalar, i64>)> = FxHashMap::default();
    let mut missed = 0u64;
    for row in std::mem::take(&mut logs.rows) {
        let records = match row.act {
            Act::Poll(records) if !stated.contains(&row.process) => records,
            act => {
                logs.rows.push(Row { act, ..row });
                continue;
            }
        };
        let at = logs.source_of[row.process as usize];
        let (process, stands) =
            readers.entry(row.process).or_insert((row.process, FxHashMap::default()));
        let mut poll: Vec<Seen> = Vec::new();
        for seen in records {
            let source = &logs.sources[at];
            let is_application = source.is_application(seen.by);
            let is_break = match stands.insert(seen.key.clone(), seen.offset) {
                // An application may name a record in several lines.
                Some(before) if before == seen.offset && is_application => continue,
                Some(before) if before >= seen.offset => may_go_back(logs, source, &seen),
                Some(before) if is_application => seen.offset - 1 > before,
                Some(before) if given.has_between(&seen, before) => {
                    let is_judged = party(source, at, row.process, seen.by).is_some();
                    let are_shared =
                        [before, seen.offset].iter().all(|at| given.is_shared(&seen.key, *at));
                    missed += u64::from(are_shared && !is_judged);
                    true
                }
                _ => false,
            };
            if is_break {
                let act = (!poll.is_empty()).then(|| Act::Poll(std::mem::take(&mut poll)));
                logs.rows.extend(act.map(|act| Row { time: row.time, process: *process, act }));
                *process = logs.process(at);
            }
            poll.push(seen);
        }
        let act = (!poll.is_empty()).then_some(Act::Poll(poll));
        logs.rows.extend(act.map(|act| Row { time: row.time, process: *process, act }));
    }
    if missed > 0 {
        let places = if missed == 1 { "one place".into() } else { format!("{missed} places") };
        logs.ask("missed-by-one-reader", format!(
            "In {places} a reader skipped records that another one received, although both received the surrounding ones. If they are \
             members of one group, it may have moved the partition; if each read alone, records were missing. Say which with --role \
             FILE=group or FILE=alone."));
    }
}

/// Whether something explains that a reader printed this record after a later one. Buffering may put the message of a seek anywhere.
fn may_go_back(logs: &Logs, source: &Source, seen: &Seen) -> bool {
    let messengers = logs.messengers.iter().map(|at| &logs.sources[*at]);
    let mut seeks = messengers.chain([source]).filter_map(|source| source.seeks.get(&seen.key));
    matches!(source.role, Some(Role::Partial | Role::Group(_)))
        || seen.by == Printer::Complaint
        || seeks.any(|seeks| seeks.contains(&Some(seen.offset)))
}

/// The offsets that anybody received, in order and as often as they did.
struct Given(FxHashMap<Scalar, Vec<i64>>);

impl Given {
    fn of(rows: &[Row]) -> Given {
        let mut given: FxHashMap<Scalar, Vec<i64>> = FxHashMap::default();
        for seen in rows.iter().flat_map(Row::records) {
            match given.get_mut(&seen.key) {
                Some(offsets) => offsets.push(seen.offset),
                None => drop(given.insert(seen.key.clone(), vec![seen.offset])),
            }
        }
        given.values_mut().for_each(|offsets| offsets.sort_unstable());
        Given(given)
    }

    fn from(&self, key: &Scalar, offset: i64) -> &[i64] {
        let offsets = self.0.get(key).map(Vec::as_slice).unwrap_or_default();
        &offsets[offsets.partition_point(|at| *at < offset)..]
    }

    fn has_between(&self, seen: &Seen, before: i64) -> bool {
        before + 1 < seen.offset && self.from(&seen.key, before + 1).first() < Some(&seen.offset)
    }

    fn is_shared(&self, key: &Scalar, offset: i64) -> bool {
        self.from(key, offset).get(1) == Some(&offset)
    }
}
