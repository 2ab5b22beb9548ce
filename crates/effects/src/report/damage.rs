//! The anomalies, findings, ledger and answer of a report.
//!
//! All trials have the same input, so their damage does not add up. Each anomaly is told by the first trial that shows it, and the ledger
//! is that of the worst anomaly's trial.

use super::{Facts, Judged};
use crate::cause::{Case, Cause};
use crate::chain;
use crate::entry::{Application, Input, Promise};
use crate::outcome::Outcome;
use crate::point::{Action, Point};
use crate::wire::Wire;
use perjury_report::catalogue::applications::{LOST_EFFECT, REORDERED_EFFECT, REPEATED_EFFECT};
use perjury_report::catalogue::{Entry, Rules};
use perjury_report::finding::Finding;
use perjury_report::finding::diagram::{Cell, Excerpt, Mark};
use perjury_report::ledger::{
    Answer, FateOffsets, Fates, Ledger, PartitionLedger, Place, Spans, Tone,
};
use perjury_report::report::{Anomaly, Example, Judgement, Report, RuleReport};
use perjury_report::{phrases, words};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// One of the three anomalies.
struct Kind {
    entry: &'static Entry,
    promise: Promise,
    verb: &'static str,
    rule: &'static str,
    records: fn(&Outcome) -> Vec<&Input>,
    cause: fn(&Case<'_>) -> Option<Cause>,
}

const KINDS: [Kind; 3] = [
    Kind {
        entry: &LOST_EFFECT,
        promise: Promise::AtLeastOnce,
        verb: "lost",
        rule: "every record has the effects that it has without faults",
        records: |outcome| outcome.lost.iter().collect(),
        cause: |case| case.of_loss(),
    },
    Kind {
        entry: &REPEATED_EFFECT,
        promise: Promise::AtMostOnce,
        verb: "repeated",
        rule: "no record has more effects than it has without faults",
        records: |outcome| outcome.repeated.iter().collect(),
        cause: |case| case.of_repetition(),
    },
    Kind {
        entry: &REORDERED_EFFECT,
        promise: Promise::Order,
        verb: "reordered",
        rule: "the records of a key have their first effects in order",
        records: |outcome| outcome.reordered.iter().map(|(input, _)| input).collect(),
        cause: |case| case.of_order(),
    },
];

/// Forgets the damage that nobody asked about. Effects that promise no order need not be read in one.
pub(super) fn keep_asked(outcome: &mut Outcome, app: &Application, rules: &Rules) {
    outcome.lost.retain(|_| rules.looks_for(LOST_EFFECT.name));
    outcome.repeated.retain(|_| rules.looks_for(REPEATED_EFFECT.name));
    outcome
        .reordered
        .retain(|_| rules.looks_for(REORDERED_EFFECT.name) && app.promises(Promise::Order));
}

pub(super) fn tell(facts: &Facts<'_>, examples_max: usize, report: &mut Report) {
    let mut shown: Vec<(&Kind, &Judged<'_>)> = Vec::new();
    for kind in &KINDS {
        let (judgement, rule) = ruling(kind, facts.app, &report.contract.name);
        report.contract.rules.push(RuleReport { anomaly: kind.entry.name.into(), judgement, rule });
        let first = facts.judged.iter().find(|one| !(kind.records)(&one.outcome).is_empty());
        shown.extend(first.map(|one| (kind, one)));
    }
    shown.sort_by_key(|(kind, _)| !facts.app.promises(kind.promise));
    let Some(worst) = shown.first().map(|(_, one)| *one).or(facts.judged.first()) else { return };
    let ledger = ledger(facts, worst);
    let fed = words::counted(ledger.fates.acknowledged, "record", "records");
    let records = format!("No trial lost or repeated any of the {fed}.");
    let mut answer = Answer { tone: Tone::Unknown, records, availability: None, remedy: None };
    for (at, (kind, one)) in shown.into_iter().enumerate() {
        let anomaly = anomaly(kind, facts, one, (examples_max, &report.contract.name));
        let found = (anomaly.violations > 0).then(|| finding(kind, facts, one, &anomaly)).flatten();
        if at == 0 {
            let (count, places) = (words::count(anomaly.count), places(&anomaly.places));
            let what = format!("your application {} {count} of {fed}", kind.verb);
            report.headline = format!("{what}: {places}");
            let (what, when) = (words::capital(&what), when(one));
            answer.records = match anomaly.judgement {
                Judgement::Violation => format!("{what}: {places}. That was {when}."),
                _ => format!("{what}, which its promise allows. That was {when}."),
            };
            answer.remedy = found.as_ref().and_then(|(_, remedy)| remedy.map(str::to_owned));
            report.notes.extend(confirmation(facts).filter(|_| anomaly.violations > 0));
        }
        if let Some((finding, _)) = found {
            match report.findings.iter_mut().find(|earlier| earlier.signature == finding.signature)
            {
                Some(earlier) => earlier.explains.push(finding.anomaly),
                None => report.findings.push(finding),
            }
        }
        report.anomalies.insert(kind.entry.name.into(), anomaly);
    }
    (report.answer, report.ledger) = (Some(answer), Some(ledger));
}

fn ruling(kind: &Kind, app: &Application, promised: &str) -> (Judgement, String) {
    if app.promises(kind.promise) {
        (Judgement::Violation, format!("The application promises {promised}: {}.", kind.rule))
    } else {
        (Judgement::Allowed, format!("The application promises {promised}, which allows this."))
    }
}

fn when(one: &Judged<'_>) -> String {
    let point = one.trial.point.as_ref();
    point.map_or("without any fault".into(), |point| format!("when {}", point.told()))
}

fn offsets(place: &Place) -> String {
    match place.offsets.ranges[..] {
        [[first, _], _, _, ..] => format!("{} offsets from {first} on", words::count(place.count)),
        _ => words::offset_ranges(&place.offsets, 2),
    }
}

/// "orders-1, offsets 20–29".
fn places(places: &[Place]) -> String {
    let one = |place: &Place| format!("{}, {}", place.key, offsets(place));
    words::clauses(&places.iter().map(one).collect::<Vec<_>>(), 2)
}

fn anomaly(
    kind: &Kind,
    facts: &Facts<'_>,
    one: &Judged<'_>,
    (examples_max, promised): (usize, &str),
) -> Anomaly {
    let (judgement, rule) = ruling(kind, facts.app, promised);
    let point = one.trial.point.as_ref();
    let when = when(one);
    let overtaken: BTreeMap<i64, i64> =
        one.outcome.reordered.iter().map(|(i, by)| (i.id, *by)).collect();
    let example = |input: &&Input| {
        let Input { id, partition, offset, .. } = input;
        let what = match overtaken.get(id).filter(|_| kind.promise == Promise::Order) {
            Some(by) => format!(
                "had its first effect after that of the later record {by} with the same key"
            ),
            None => effects(facts, one, *id),
        };
        let more =
            [("trial".to_owned(), json!(one.trial.number)), ("point".to_owned(), json!(point))];
        Example {
            sentence: format!("Record {id}, at offset {offset} of {partition}, {what} {when}."),
            key: Some(partition.clone()),
            offset: Some(*offset),
            value: Some((*id).into()),
            ops: Vec::new(),
            fault: None,
            more: more.into_iter().collect(),
        }
    };
    let mut examples: Vec<Example> = (kind.records)(&one.outcome).iter().map(example).collect();
    let count = examples.len() as u64;
    let places = phrases::ranked(phrases::places_of(examples.iter()), count);
    examples.truncate(examples_max);
    if let Some(first) = examples.first_mut().filter(|_| !facts.app.program.is_empty()) {
        first.more.insert("program".into(), json!(facts.app.program));
    }
    Anomaly {
        count,
        violations: if judgement == Judgement::Violation { count } else { 0 },
        judgement,
        rule,
        title: kind.entry.title.into(),
        analysis: point.map_or("rehearsal".into(), Point::to_string),
        examples,
        places,
        harmless: false,
    }
}

/// "had 2 effects instead of 1".
fn effects(facts: &Facts<'_>, one: &Judged<'_>, id: i64) -> String {
    match one.outcome.got.total(id) {
        0 => "had no effect".to_owned(),
        n => format!(
            "had {} instead of {}",
            words::counted(n, "effect", "effects"),
            facts.expected.total(id)
        ),
    }
}

/// The finding, and its remedy if its cause is proved.
fn finding(
    kind: &Kind,
    facts: &Facts<'_>,
    one: &Judged<'_>,
    anomaly: &Anomaly,
) -> Option<(Finding, Option<&'static str>)> {
    let place = anomaly.places.first()?;
    let record =
        (kind.records)(&one.outcome).into_iter().find(|input| input.partition == place.key)?;
    let delays = |other: &&Judged<'_>| {
        other.trial.point.as_ref().and_then(Point::action) == Some(Action::Delay)
    };
    let case = Case {
        wire: Wire { app: facts.app, trial: one.trial },
        outcome: &one.outcome,
        expected: facts.expected,
        rehearsal: facts.rehearsal,
        delayed: facts.judged.iter().find(delays).map(|other| other.trial),
        record,
    };
    let cause = (kind.cause)(&case);
    let cell = |[first, last]: &[i64; 2]| Cell {
        first: *first,
        last: *last,
        label: kind.verb.into(),
        mark: Mark::Damage,
    };
    let log = Excerpt {
        key: place.key.clone(),
        cells: place.offsets.ranges.iter().take(4).map(cell).collect(),
    };
    let end = format!("{} of {} {}", offsets(place), place.key, kind.verb);
    let (chain, diagram) = chain::tell(&case, &end, log);
    let finding = Finding {
        signature: cause.as_ref().map_or(kind.entry.name, |cause| cause.name).into(),
        anomaly: kind.entry.name.into(),
        judgement: anomaly.judgement,
        count: anomaly.count,
        explains: Vec::new(),
        cause: cause.as_ref().map(|cause| cause.name.into()),
        why: cause
            .as_ref()
            .map_or("The application's requests do not show the cause.".into(), |c| c.why.clone()),
        fault: one.trial.point.as_ref().map(Point::told),
        missing: Vec::new(),
        chain,
        nodes: Vec::new(),
        diagram: Some(Box::new(diagram)),
    };
    Some((finding, cause.map(|cause| cause.remedy)))
}

/// What the trial without shortcuts showed, if there was one.
fn confirmation(facts: &Facts<'_>) -> Option<String> {
    let slow = facts.judged.iter().find(|one| !one.trial.shortcuts)?;
    let point = slow.trial.point.as_ref()?;
    let broken = KINDS.iter().filter(|kind| facts.app.promises(kind.promise));
    let mut counts = broken.map(|kind| (kind.verb, (kind.records)(&slow.outcome).len() as u64));
    Some(match counts.find(|(_, n)| *n > 0) {
        Some((verb, n)) => format!(
            "Confirmed with the real timeouts: {point} {verb} {}.",
            words::counted(n, "record", "records")
        ),
        None => {
            format!("A trial of {point} that waited for the real timeouts did not show it again.")
        }
    })
}

/// A filtered record counts as removed.
fn ledger(facts: &Facts<'_>, one: &Judged<'_>) -> Ledger {
    let ids = |inputs: &[Input]| inputs.iter().map(|input| input.id).collect::<BTreeSet<_>>();
    let Outcome { lost, undetermined, repeated, .. } = &one.outcome;
    let (lost, undetermined, repeated) = (ids(lost), ids(undetermined), ids(repeated));
    let mut by_key: BTreeMap<_, (Fates, [Spans; 5])> = BTreeMap::new();
    for Input { id, partition, offset, .. } in &one.trial.inputs {
        let (fates, [present, gone, removed, open, twice]) =
            by_key.entry((words::natural(partition), partition)).or_default();
        let (count, spans) = match id {
            _ if lost.contains(id) => (&mut fates.lost, gone),
            _ if undetermined.contains(id) => (&mut fates.undetermined, open),
            _ if facts.expected.total(*id) == 0 => (&mut fates.removed, removed),
            _ => {
                if repeated.contains(id) {
                    fates.duplicated += 1;
                    twice.add(*offset);
                }
                (&mut fates.present, present)
            }
        };
        *count += 1;
        spans.add(*offset);
        fates.acknowledged += 1;
    }
    let mut ledger = Ledger::default();
    for ((_, key), (fates, spans)) in by_key {
        let [present, lost, removed, undetermined, duplicated] = spans.map(Into::into);
        let offsets = FateOffsets { present, lost, removed, undetermined, duplicated };
        ledger.fates += fates;
        ledger.partitions.push(PartitionLedger { key: key.clone(), fates, offsets });
    }
    ledger
}
