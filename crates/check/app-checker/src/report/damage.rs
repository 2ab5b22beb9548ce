//! The anomalies, findings and answer of a report.
//!
//! All trials have the same input, so their damage does not add up. Each anomaly is told by one trial, and the ledger is that of the worst
//! anomaly's trial.

use super::{Facts, Judged, ledger};
use crate::cause::Case;
use crate::chain;
use crate::entry::{Application, Input, Part, Strike};
use crate::outcome::{Harm, Outcome};
use crate::point::{Action, Point};
use crate::trial::Trial;
use crate::wire::Wire;
use perjury_report::catalogue::Rules;
use perjury_report::finding::Finding;
use perjury_report::finding::diagram::{Cell, Excerpt, Mark};
use perjury_report::ledger::{Answer, Place, Tone};
use perjury_report::report::{Anomaly, Example, Judgement, Owner, Report, RuleReport};
use perjury_report::{phrases, words};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// Forgets the damage that nobody asked about. Effects that promise no order need not be read in one.
pub(super) fn keep_asked(outcome: &mut Outcome, app: &Application, rules: &Rules) {
    let is_asked = |harm: Harm| rules.looks_for(harm.words().entry.name);
    outcome.lost.retain(|_| is_asked(Harm::Lost));
    outcome.aborted.retain(|_| is_asked(Harm::Aborted));
    outcome.repeated.retain(|_| is_asked(Harm::Repeated));
    outcome.altered.retain(|_| is_asked(Harm::Altered));
    outcome.wrong_rows *= usize::from(is_asked(Harm::State));
    outcome.has_stall &= is_asked(Harm::Stalled);
    outcome.is_stalled &= outcome.has_stall;
    outcome.reordered.retain(|_| is_asked(Harm::Reordered) && Harm::Reordered.breaks(app));
}

/// One kind of damage in one trial.
struct Told<'t> {
    one: &'t Judged<'t>,
    anomaly: Anomaly,
    /// For a violation.
    finding: Option<Finding>,
    remedy: Option<&'static str>,
}

/// One kind of damage in all trials.
struct Shown<'t> {
    harm: Harm,
    told: Told<'t>,
    /// One trial for each further cause of it.
    others: Vec<Told<'t>>,
    /// The most in any trial, and at how many crash points there is any.
    most: u64,
    points: usize,
}

/// The number of the trial by which the report tells of an anomaly.
pub(super) fn trial_showing(facts: &Facts<'_>, anomaly: &str) -> Option<u32> {
    let harm = Harm::ALL.into_iter().find(|harm| harm.words().entry.name == anomaly)?;
    Some(Shown::of(harm, facts, 1)?.told.one.trial.number)
}

pub(super) fn tell(facts: &Facts<'_>, examples_max: usize, report: &mut Report) {
    let mut shown = Vec::new();
    for harm in Harm::ALL.into_iter().filter(|harm| facts.can_show(*harm)) {
        let (judgement, rule) = ruling(harm, facts.app);
        report.contract.rules.push(RuleReport {
            anomaly: harm.words().entry.name.into(),
            judgement,
            rule,
        });
        shown.extend(Shown::of(harm, facts, examples_max));
    }
    shown.sort_by_key(|one| !one.harm.breaks(facts.app));
    let Some(worst) = shown.first().map(|first| first.told.one).or(facts.judged.first()) else {
        return;
    };
    let fed = words::counted(facts.rehearsal.inputs.len() as u64, "record", "records");
    let records = match facts.app.effects.is_empty() {
        true => format!("No trial left a wrong state after the {fed}."),
        false => format!("No trial lost or repeated any of the {fed}."),
    };
    let mut answer = Answer { tone: Tone::Unknown, records, availability: None, remedy: None };
    if let Some(first) = shown.first() {
        (report.headline, answer.records) =
            first.sentences(facts, report.coverage.faults_witnessed);
        answer.remedy = first.told.remedy.map(str::to_owned);
        if first.harm.breaks(facts.app) {
            let quote = worst.trial.ended().and_then(|end| end.quote.as_ref());
            let quote = quote.filter(|_| matches!(first.harm, Harm::State | Harm::Altered));
            report.notes.splice(..0, quote.map(|quote| format!("For example: {quote}")));
            let stall = worst.trial.ended().and_then(|end| end.stall.as_ref());
            let output =
                stall.filter(|_| first.harm == Harm::Stalled).and_then(|one| one.output.as_ref());
            report.notes.splice(..0, output.map(|output| format!("Its last output: {output}")));
            report.notes.extend(waiting(facts).into_iter().chain(confirmation(facts)));
        }
    }
    for Shown { harm, mut told, others, .. } in shown {
        let mut findings = Vec::from_iter(told.finding.take());
        if let Some(first) = findings.first().filter(|_| !others.is_empty()) {
            for example in &mut told.anomaly.examples {
                example.finding = Some(Owner::Finding(first.signature.clone()));
            }
        }
        for Told { anomaly, finding, remedy, .. } in others {
            let Some((finding, mut example)) = finding.zip(anomaly.examples.into_iter().next())
            else {
                continue;
            };
            example.finding = Some(Owner::Finding(finding.signature.clone()));
            told.anomaly.examples.push(example);
            findings.push(Finding { remedy: remedy.map(str::to_owned), ..finding });
        }
        for finding in findings {
            match report.findings.iter_mut().find(|earlier| earlier.signature == finding.signature)
            {
                Some(earlier) => earlier.explains.push(finding.anomaly),
                None => report.findings.push(finding),
            }
        }
        report.anomalies.insert(harm.words().entry.name.into(), told.anomaly);
    }
    (report.answer, report.ledger) = (Some(answer), Some(ledger::of(facts, worst)));
}

impl<'t> Shown<'t> {
    /// A rehearsal tells it if it needs no fault. Otherwise each proved cause is told by its worst trial, and by one with a single fault
    /// if there is one. A cause that an ordinary deployment triggers comes first.
    fn of(harm: Harm, facts: &'t Facts<'t>, examples_max: usize) -> Option<Shown<'t>> {
        let mut seen = BTreeSet::new();
        let damaged = facts
            .judged
            .iter()
            .filter(|one| one.outcome.count(harm) > 0 && seen.insert(&one.trial.point));
        let mut all: Vec<Told<'t>> =
            damaged.map(|one| Told::of(harm, facts, one, examples_max)).collect();
        if all.first()?.one.trial.point.is_none() {
            all.truncate(1);
        }
        let findings = all.iter().filter_map(|told| {
            Some((told.one.trial.point.as_ref()?.to_string(), told.finding.as_ref()?))
        });
        let findings = json!(findings.collect::<BTreeMap<_, _>>());
        let (most, points) = (all.iter().map(|told| told.anomaly.count).max()?, all.len());
        let cause = |told: &Told<'_>| told.finding.as_ref()?.cause.clone();
        let has_cause = all.iter().any(|told| cause(told).is_some());
        let mut by_cause: Vec<Vec<Told<'t>>> = Vec::new();
        for told in all.into_iter().filter(|told| cause(told).is_some() == has_cause) {
            match by_cause.iter_mut().find(|same| cause(&same[0]) == cause(&told)) {
                Some(same) => same.push(told),
                None => by_cause.push(vec![told]),
            }
        }
        by_cause.sort_by_key(|same| !same.iter().any(|told| is_deployment(told.one.trial)));
        let has_several = by_cause.len() > 1;
        let is_simple = |trial: &Trial| trial.failure().is_none() || trial.action().is_none();
        let rank = |told: &Told<'_>| {
            let trial = told.one.trial;
            (has_several && is_deployment(trial), is_simple(trial), told.anomaly.count)
        };
        let mut worst =
            by_cause.into_iter().filter_map(|same| same.into_iter().rev().max_by_key(rank));
        let mut told = worst.next()?;
        if let Some(example) = told.anomaly.examples.first_mut() {
            example.more.extend(told.finding.is_some().then(|| ("points".to_owned(), findings)));
            let program = &facts.app.program;
            example
                .more
                .extend((!program.is_empty()).then(|| ("program".to_owned(), json!(program))));
        }
        Some(Shown { harm, told, others: worst.collect(), most, points })
    }

    /// The headline and the answer.
    fn sentences(&self, facts: &Facts<'_>, reached: u64) -> (String, String) {
        let Told { one, anomaly, .. } = &self.told;
        let all = match self.harm {
            Harm::Stalled => {
                let what = format!("your application did not recover {}", when(one));
                return (what.clone(), words::capital(&what) + ".");
            }
            Harm::Aborted => {
                let aborted = one.trial.others.iter().filter(|input| input.part == Part::Aborted);
                words::counted(aborted.count() as u64, "aborted record", "aborted records")
            }
            Harm::State => words::counted(
                self.most.max(facts.expected.state.len() as u64),
                "row of its state",
                "rows of its state",
            ),
            _ => words::counted(facts.rehearsal.inputs.len() as u64, "record", "records"),
        };
        let (verb, most, when) = (self.harm.words().verb, words::count(self.most), when(one));
        let allowed = if self.harm.breaks(facts.app) { "" } else { ", which its promise allows" };
        if self.points > 1 {
            let what = format!(
                "your application {verb} {}{most} of {all}, at {} of {reached} crash points",
                if self.most > 1 { "up to " } else { "" },
                self.points
            );
            let answer = format!(
                "{}{allowed}. It {verb} {} {when}.",
                words::capital(&what),
                words::count(anomaly.count)
            );
            return (what, answer);
        }
        let what = format!("your application {verb} {most} of {all}");
        let places = if anomaly.places.is_empty() || !allowed.is_empty() {
            String::new()
        } else {
            let own = ids(self.harm, facts, one);
            format!(": {}", own.unwrap_or_else(|| places(&anomaly.places)))
        };
        let answer = format!("{}{places}{allowed}. That was {when}.", words::capital(&what));
        (if one.trial.point.is_some() { what + &places } else { format!("{what} {when}") }, answer)
    }
}

/// Whether the fault of this trial is one that every deployment brings: a SIGTERM, or another instance that joins the group.
fn is_deployment(trial: &Trial) -> bool {
    trial.failure().is_none() && matches!(trial.action(), Some(Action::Term | Action::Rebalance))
}

fn ruling(harm: Harm, app: &Application) -> (Judgement, String) {
    let promised = words::list(&Vec::from_iter(&app.promises));
    let rule = match (harm, app.each) {
        (Harm::Lost | Harm::Repeated, Some(each)) => {
            format!("each record has {}", words::counted(each.into(), "effect", "effects"))
        }
        _ => harm.words().rule.to_owned(),
    };
    if harm.breaks(app) {
        (Judgement::Violation, format!("The application promises {promised}: {rule}."))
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

/// The ids of the damaged records, if a command has fed them. Their places then mean nothing to the user.
fn ids(harm: Harm, facts: &Facts<'_>, one: &Judged<'_>) -> Option<String> {
    let ids = Vec::from_iter(one.outcome.records(harm).iter().map(|input| input.id));
    let word = if ids.len() == 1 { "id" } else { "ids" };
    (facts.app.inputs.is_empty() && !ids.is_empty())
        .then(|| format!("{word} {}", words::list_some(&ids, 3)))
}

/// "orders-1, offsets 20–29".
fn places(places: &[Place]) -> String {
    let one = |place: &Place| format!("{}, {}", place.key, offsets(place));
    words::clauses(&places.iter().map(one).collect::<Vec<_>>(), 2)
}

fn examples(harm: Harm, facts: &Facts<'_>, one: &Judged<'_>) -> Vec<Example> {
    let when = when(one);
    let example = |sentence: String, input: Option<&Input>| Example {
        sentence,
        key: input.map(|input| input.partition.clone()),
        offset: input.map(|input| input.offset),
        value: input.map(|input| input.id.into()),
        more: [
            ("trial".to_owned(), json!(one.trial.number)),
            ("point".to_owned(), json!(one.trial.point)),
        ]
        .into_iter()
        .collect(),
        ..Example::default()
    };
    if harm == Harm::Stalled {
        return vec![example(
            format!("The application did not go back to work by itself {when}."),
            None,
        )];
    }
    if harm == Harm::State {
        let rows = words::counted(one.outcome.count(harm), "row", "rows");
        return vec![example(
            format!("The state differed from that without faults in {rows} {when}."),
            None,
        )];
    }
    let overtaken: BTreeMap<i64, i64> =
        one.outcome.reordered.iter().map(|(i, by)| (i.id, *by)).collect();
    let of_record = |input: &Input| {
        let Input { id, partition, offset, .. } = input;
        let what = match (harm, overtaken.get(id)) {
            (Harm::Reordered, Some(by)) => format!(
                "had its first effect after that of the later record {by} with the same key"
            ),
            (Harm::Aborted, _) => "was aborted, and yet had an effect".to_owned(),
            (Harm::Altered, _) => "had an effect with other contents".to_owned(),
            _ => effects(facts, one, *id),
        };
        let place = match facts.app.inputs.is_empty() {
            true => String::new(),
            false => format!(", at offset {offset} of {partition},"),
        };
        example(format!("Record {id}{place} {what} {when}."), Some(input))
    };
    one.outcome.records(harm).into_iter().map(of_record).collect()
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

impl<'t> Told<'t> {
    fn of(harm: Harm, facts: &Facts<'_>, one: &'t Judged<'t>, examples_max: usize) -> Told<'t> {
        let (judgement, rule) = ruling(harm, facts.app);
        let (mut examples, count) = (examples(harm, facts, one), one.outcome.count(harm));
        let places = phrases::ranked(phrases::places_of(examples.iter()), count);
        examples.truncate(examples_max);
        let anomaly = Anomaly {
            count,
            violations: if harm.breaks(facts.app) { count } else { 0 },
            judgement,
            rule,
            title: harm.words().entry.title.into(),
            analysis: one.trial.point.as_ref().map_or("rehearsal".into(), Point::to_string),
            examples,
            places,
            harmless: false,
        };
        let mut told = Told { one, anomaly, finding: None, remedy: None };
        if harm.breaks(facts.app) {
            told.explain(harm, facts);
        }
        told
    }

    fn explain(&mut self, harm: Harm, facts: &Facts<'_>) {
        let (one, place, words) = (self.one, self.anomaly.places.first(), harm.words());
        let mut records = one.outcome.records(harm).into_iter().chain(&one.trial.inputs);
        let Some(record) =
            records.find(|input| place.is_none_or(|place| input.partition == place.key))
        else {
            return;
        };
        let trial = one.trial.of_fault();
        let case = Case {
            wire: Wire { app: facts.app, trial: &trial },
            outcome: &one.outcome,
            expected: facts.expected,
            rehearsal: facts.rehearsal,
            delayed: facts
                .judged
                .iter()
                .map(|other| other.trial)
                .find(|other| other.action() == Some(Action::Delay)),
            has_own_position: facts.has_own_position,
            record,
        };
        let cause = case.cause(harm);
        // The cells are drawn as Kafka's log, which has lost nothing.
        let label = if harm == Harm::Lost { "effect missing" } else { words.label };
        let cell = |[first, last]: &[i64; 2]| Cell {
            first: *first,
            last: *last,
            label: label.into(),
            mark: Mark::Damage,
        };
        let log = place.filter(|_| !facts.app.inputs.is_empty()).map(|place| Excerpt {
            key: place.key.clone(),
            cells: place.offsets.ranges.iter().take(4).map(cell).collect(),
        });
        let records = ids(harm, facts, one)
            .or_else(|| place.map(|one| format!("{} of {}", offsets(one), one.key)));
        let end = match records {
            Some(records) => format!("{records} {}", words.label),
            None if harm == Harm::Stalled => "no recovery".into(),
            None => "wrong state".into(),
        };
        let (chain, diagram) = chain::tell(&case, &end, Vec::from_iter(log));
        let is_of_result = matches!(harm, Harm::State | Harm::Altered);
        self.remedy =
            cause.as_ref().map(|cause| cause.remedy).or(is_of_result.then_some(words.entry.advice));
        let name = cause.as_ref().map(|cause| cause.name);
        let why = cause.map_or_else(
            || format!("The application's requests do not show the cause.{}", case.resumed()),
            |cause| cause.why,
        );
        self.finding = Some(Finding {
            signature: name.unwrap_or(words.entry.name).into(),
            cause: name.map(str::to_owned),
            fault: trial.point.as_ref().map(Point::told),
            chain,
            diagram: Some(Box::new(diagram)),
            ..Finding::new(words.entry.name, self.anomaly.judgement, self.anomaly.count, why)
        });
    }
}

/// How long results were waited for in vain.
fn waiting(facts: &Facts<'_>) -> Option<String> {
    let lacking = facts.judged.iter().filter(|one| !one.outcome.is_whole(facts.app));
    let waits = lacking.filter_map(|one| {
        Some((one.trial.ended()?.waited_ms? / 1000, one.trial.struck(Strike::Restart)))
    });
    let in_vain = match waits.max()? {
        (seconds, Some(_)) => {
            format!(
                "In the failed trials, output was still missing after {seconds} s and after another restart"
            )
        }
        (seconds, None) => {
            format!("In the failed trials, output was still missing after {seconds} s")
        }
    };
    Some(format!("{in_vain}. If the application needs longer, raise --patience."))
}

/// What the trial without shortcuts showed, if there was one.
fn confirmation(facts: &Facts<'_>) -> Option<String> {
    let slow = facts.judged.iter().find(|one| !one.trial.shortcuts)?;
    let point = slow.trial.point.as_ref()?;
    Some(match slow.outcome.violations(facts.app).next() {
        Some(harm) => format!(
            "The damage also occurred when Perjury waited for the session and transaction timeouts: {} {} at {point}.",
            words::count(slow.outcome.count(harm)),
            harm.words().label
        ),
        None => {
            format!(
                "A trial of {point} that waited for the session and transaction timeouts did not show it again."
            )
        }
    })
}
