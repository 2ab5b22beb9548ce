//! From a history of sequences to a report. A failure is a violation once it has shown again on fresh topics.

use crate::departure::{Departure, Mismatch, Rule};
use crate::model::Model;
use crate::operations::{LOOKUP_PREFIX, PRODUCER_ID, TRANSACTION, general};
use crate::rows::{Crash, Exchange, Purpose, Recording, Sequence, is_of_sequences};
use crate::script::script;
use crate::space::Space;
use crate::step::{Op, Step};
use perjury_history::History;
use perjury_report::catalogue::brokers::BROKER_CRASH;
use perjury_report::catalogue::published::{Published, System};
use perjury_report::catalogue::sequences::*;
use perjury_report::catalogue::{self, Entry, Rules};
use perjury_report::finding::{Finding, Link, Step as LinkStep};
use perjury_report::harm::Harm;
use perjury_report::party::{AtFault, Party};
use perjury_report::promise::{Lack, Promise, PromiseResult, Results};
use perjury_report::report::*;
use perjury_report::words::{self, capital, counted};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// A run with fewer sequences that ran to their end shows too little.
const COMPLETE_MIN: u64 = 10;
const RULE: &str = "A broker answers legal requests as Kafka's protocol says.";
/// How many differences from Apache Kafka are listed.
const DIFFERENCES_MAX: usize = 8;

/// A confirmed failure.
struct Defect<'r> {
    number: u32,
    exchanges: &'r [Exchange],
    rule: Rule,
    mismatch: Mismatch,
    /// What its steps need. Settings count as one feature, because many of them lead to the same state.
    features: BTreeSet<String>,
    published: Option<Published>,
    is_unshrunk: bool,
}

/// What the exploring sequences have shown.
#[derive(Default)]
struct Explored {
    sequences: u64,
    complete: u64,
    steps: u64,
    /// The requests that the broker carried out, and whose answers the model could judge.
    judged: u64,
    /// Whether the broker accepted a write. Without a record, most answers are trivially right.
    has_written: bool,
    differences: BTreeMap<String, u64>,
    /// Why the model could not follow a sequence to its end.
    given_up: BTreeMap<String, u64>,
    failures: BTreeMap<Rule, u64>,
    /// A failure that was never tried again.
    open: Option<Rule>,
    /// A failure that was tried again, and that no slowness of the broker explains.
    lasting: Option<Rule>,
}

/// Whether a failure is about the contents of a log in a way that waiting longer would not have mended.
fn is_lasting(step: &Step, mismatch: &Mismatch) -> bool {
    let is_any_of = |all: [&Entry; 2]| all.iter().any(|one| one.name == mismatch.anomaly.name);
    match step.op {
        Op::Produce(_) => is_any_of([&UNEXPECTED_DATA, &WRONG_ANSWER]),
        Op::Fetch(_) => is_any_of([&UNEXPECTED_DATA, &CHANGED_DATA]),
        _ => false,
    }
}

impl Explored {
    fn add(&mut self, space: &Space, sequence: &Sequence) {
        let (mut model, mut is_complete) = (Model::new(space), true);
        self.sequences += 1;
        for Exchange { step, answer, .. } in &sequence.exchanges {
            self.steps += 1;
            let judged = step.apply(&mut model, answer);
            let is_served =
                answer.error.is_none() && answer.parts().iter().any(|part| part.error.is_none());
            if is_served
                && step.api().is_some()
                && matches!(judged, Ok(()) | Err(Departure::Difference(_)))
            {
                self.judged += 1;
                self.has_written |= matches!(step.op, Op::Produce(_));
            }
            match judged {
                Ok(()) => {}
                Err(Departure::Difference(what)) => *self.differences.entry(what).or_default() += 1,
                Err(Departure::Unknown(why)) => {
                    *self.given_up.entry(why).or_default() += 1;
                    return;
                }
                Err(Departure::Violation(mismatch)) => {
                    let rule = step.rule(&mismatch);
                    self.open = self.open.take().or((!sequence.is_followed).then(|| rule.clone()));
                    let is_race = sequence.is_followed && is_lasting(step, &mismatch);
                    self.lasting = self.lasting.take().or(is_race.then(|| rule.clone()));
                    *self.failures.entry(rule).or_default() += 1;
                    is_complete = false;
                }
            }
        }
        self.complete += u64::from(is_complete);
    }
}

impl<'r> Defect<'r> {
    /// The defect that a confirming sequence shows in its last step.
    fn of(space: &Space, system: System<'_>, number: u32, sequence: &'r Sequence) -> Option<Self> {
        let (Purpose::Confirm(rule), [earlier @ .., last]) =
            (&sequence.purpose, &sequence.exchanges[..])
        else {
            return None;
        };
        let mut model = Model::new(space);
        for Exchange { step, answer, .. } in earlier {
            match step.apply(&mut model, answer) {
                Err(Departure::Unknown(_)) => return None,
                Err(Departure::Violation(mismatch)) if !mismatch.model_holds => return None,
                _ => {}
            }
        }
        let Err(Departure::Violation(mismatch)) = last.step.apply(&mut model, &last.answer) else {
            return None;
        };
        let features =
            BTreeSet::from_iter(sequence.exchanges.iter().flat_map(|one| one.step.features()));
        (last.step.rule(&mismatch) == *rule).then(|| Defect {
            number,
            exchanges: &sequence.exchanges,
            rule: rule.clone(),
            mismatch: *mismatch,
            published: Published::of_sequence(&rule.problem, &features, system),
            features: features.into_iter().map(general).collect(),
            is_unshrunk: sequence.is_unshrunk,
        })
    }

    /// Whether another is the same defect: the same known bug, or the same failure after all that this one needs.
    fn covers(&self, other: &Defect<'_>) -> bool {
        match [self, other].map(|one| one.published.map(|bug| bug.cause)) {
            [None, None] => {
                self.rule == other.rule
                    && (self.features.is_subset(&other.features)
                        || (self.is_unshrunk && other.is_unshrunk))
            }
            [own, others] => own == others,
        }
    }

    /// Such as "an acknowledged record is missing in Fetch, in a sequence with lz4".
    fn title(&self) -> String {
        self.problem_and_features("in a sequence with")
    }

    fn problem_and_features(&self, between: &str) -> String {
        let title = format!("{} in {}", self.rule.problem, self.rule.api);
        let implied = |feature: &&String| {
            **feature == self.rule.api
                || (feature.starts_with(LOOKUP_PREFIX)
                    && self.mismatch.anomaly.name == WRONG_ANSWER.name)
                || (*feature == PRODUCER_ID && self.features.contains(TRANSACTION))
        };
        match Vec::from_iter(self.features.iter().filter(|one| !implied(one))) {
            features if features.is_empty() => title,
            features => format!("{title}, {between} {}", words::list(&features)),
        }
    }

    /// The features of an unshrunk sequence are mostly chance, and would make it a new finding in every run.
    fn signature(&self) -> String {
        let title = match (self.is_unshrunk, self.published) {
            // Users list signatures in files of known findings, so these words must not change.
            (false, _) => self.problem_and_features("with"),
            (true, Some(bug)) => format!("{} not shrunk", bug.cause),
            (true, None) => format!("{} in {} not shrunk", self.rule.problem, self.rule.api),
        };
        let title = title.to_lowercase();
        let words = title.split(|letter: char| !letter.is_ascii_alphanumeric());
        Vec::from_iter(words.filter(|word| !["", "a", "an", "the", "and"].contains(word))).join("-")
    }

    fn finding(&self, history: &History) -> Finding {
        let link = |Exchange { rows: [_, end], step, answer }: &Exchange| Link {
            step: if step.api().is_none() {
                LinkStep::Fault
            } else if step.is_read() {
                LinkStep::Read
            } else {
                LinkStep::Acknowledged
            },
            time: history.time(*end),
            node: None,
            process: Some(self.number),
            label: step.api().unwrap_or("pause").to_owned(),
            text: if step.api().is_some() {
                format!("{step}. Answer: {answer}.")
            } else {
                format!("{step}.")
            },
            op: Some(*end as u64),
            line: None,
        };
        let chain = self.exchanges.iter().map(link).collect();
        let why = format!("{}.", capital(&self.title()));
        let evidence = "Perjury talked to it directly, without a client library";
        Finding {
            signature: self.signature(),
            chain,
            ..finding(self.mismatch.anomaly, why, evidence, self.published)
        }
    }

    fn example(&self, space: &Space) -> Example {
        let (count, expected) = (self.exchanges.len(), &self.mismatch.expected);
        let actual = self.exchanges.last().map(|one| one.answer.to_string()).unwrap_or_default();
        let sentence = format!(
            "{}. Step {count} of {count} should have answered: {expected}. It answered: {actual}.",
            capital(&self.title())
        );
        let request = |(at, one): (usize, &Exchange)| {
            let expected = (at + 1 == count).then(|| expected.to_string());
            json!({"request": one.step.to_string(), "answer": one.step.api().map(|_| one.answer.to_string()), "expected": expected})
        };
        let ops = self.exchanges.iter().map(|one| one.rows[1] as u64).collect();
        let mut example = Example { sentence, ops, ..Example::default() };
        example.more.insert("sequence".into(), json!(self.number));
        example
            .more
            .insert(REQUESTS.into(), self.exchanges.iter().enumerate().map(request).collect());
        example.more.insert(
            SCRIPT.into(),
            json!(script(&self.title(), space, self.exchanges, &self.mismatch)),
        );
        example
    }
}

fn finding(entry: &Entry, why: String, evidence: &str, published: Option<Published>) -> Finding {
    let at_fault = AtFault {
        party: Some(Party::Broker),
        probably: None,
        library: "raw requests".into(),
        evidence: evidence.into(),
    };
    let harm = Harm {
        cases: [(entry.name.to_owned(), 1)].into(),
        published: published.is_some(),
        published_as: published.map(|bug| bug.cause.to_owned()),
        ..Harm::default()
    };
    Finding {
        harm: Some(harm),
        at_fault: Some(at_fault),
        ..Finding::new(entry.name, Judgement::Violation, 1, why)
    }
}

fn add(report: &mut Report, entry: &Entry, finding: Finding, example: Example) {
    let anomaly = report.anomalies.entry(entry.name.to_owned()).or_insert_with(|| Anomaly {
        count: 0,
        violations: 0,
        judgement: Judgement::Violation,
        rule: RULE.to_owned(),
        title: entry.title.to_owned(),
        analysis: entry.name.to_owned(),
        examples: Vec::new(),
        places: Vec::new(),
        harmless: false,
    });
    (anomaly.count, anomaly.violations) = (anomaly.count + 1, anomaly.violations + 1);
    let owner = Owner::Finding(finding.signature.clone());
    anomaly.examples.push(Example { finding: Some(owner), ..example });
    report.analyses.insert(entry.name.to_owned(), Verdict::Invalid);
    report.findings.push(finding);
}

/// The confirmed defects, the worst first, each in its simplest form.
fn defects<'r>(recording: &'r Recording, system: System<'_>) -> Vec<Defect<'r>> {
    let confirmed = recording
        .sequences
        .iter()
        .filter_map(|(number, one)| Defect::of(&recording.space, system, *number, one));
    let mut all = Vec::from_iter(confirmed);
    all.sort_by_key(|one| {
        (catalogue::severity(one.mismatch.anomaly.name), one.features.len(), one.exchanges.len())
    });
    let mut distinct = Vec::<Defect<'_>>::new();
    for defect in all {
        if !distinct.iter().any(|simpler| simpler.covers(&defect)) {
            distinct.push(defect);
        }
    }
    distinct
}

fn add_crash(report: &mut Report, Crash { row, node }: &Crash) {
    let sentence = format!("Broker {node} ended while it got only legal requests.");
    let finding = finding(&BROKER_CRASH, sentence.clone(), "no client has a part in it", None);
    let example = Example { sentence, ops: vec![*row as u64], ..Example::default() };
    add(report, &BROKER_CRASH, finding, example);
}

fn reasons(recording: &Recording, explored: &Explored) -> Vec<ReasonDetail> {
    let commonest = explored.given_up.iter().max_by_key(|(_, count)| **count);
    let all = [
        recording.unreadable.map(|row| ("unknown-function", format!("Event {row} is not one that this version knows of sequences."))),
        (explored.complete < COMPLETE_MIN).then(|| {
            let why = commonest.map_or("Give the run more time.".to_owned(), |(why, _)| format!("Most ended early because {why}."));
            ("workload-not-exercised", format!("Only {} ran to the end. {why}", counted(explored.complete, "sequence", "sequences")))
        }),
        (!explored.has_written).then(|| ("workload-not-exercised", "The broker accepted no record.".to_owned())),
        (!recording.is_done).then(|| ("workload-not-exercised", "The search ended before its time was over.".to_owned())),
        explored.lasting.as_ref().map(|Rule { api, problem }| {
            ("not-confirmed", format!("In one sequence, {problem} in {api}, but not on fresh topics. That points to a race in the broker."))
        }),
        explored.open.as_ref().map(|Rule { api, problem }| {
            ("not-confirmed", format!("In one sequence, {problem} in {api}, but there was no time to try that again. Give the run more time."))
        }),
    ];
    let mut details = Vec::from_iter(
        all.into_iter()
            .flatten()
            .map(|(code, message)| ReasonDetail { code: code.into(), message }),
    );
    details.dedup_by(|later, earlier| later.code == earlier.code);
    details
}

/// The result of a promise that no defect broke.
fn unbroken(recording: &Recording, explored: &Explored, promise: Promise) -> PromiseResult {
    if promise != Promise::CorrectAnswers {
        return PromiseResult::not_tested(
            Lack::NoOccasion,
            "Sequences of raw requests do not test it.",
        );
    }
    if !recording.crashes.is_empty() {
        return PromiseResult::not_tested(Lack::Undecided, "A crash of a broker ended the search.");
    }
    PromiseResult::held(promise, explored.judged)
}

fn notes(explored: &Explored, defects: &[Defect<'_>]) -> Vec<String> {
    let times = |count: &u64| counted(*count, "time", "times");
    let mut differences = Vec::from_iter(&explored.differences);
    differences.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let differences = differences.into_iter().take(DIFFERENCES_MAX);
    let passing =
        explored.failures.iter().filter(|(rule, _)| defects.iter().all(|one| one.rule != **rule));
    let passing =
        Vec::from_iter(passing.map(|(Rule { api, problem }, count)| {
            format!("{problem} in {api} ({})", times(count))
        }));
    let passing = (!passing.is_empty()).then(|| {
        format!("These failures were not confirmed by themselves: {}.", passing.join("; "))
    });
    let published = (1..)
        .zip(defects)
        .filter_map(|(number, one)| Some(format!("Defect {number}: {}", one.published?)));
    published
        .chain(
            differences.map(|(what, count)| format!("Compatibility: {what} ({}).", times(count))),
        )
        .chain(passing)
        .collect()
}

/// Checks a history of the workload `protocol`; `None` for any other history.
#[must_use]
pub fn check(history: &History, rules: &Rules, system: System<'_>) -> Option<Report> {
    let recording = is_of_sequences(&history.header).then(|| Recording::read(history))?;
    let mut explored = Explored::default();
    for sequence in recording.sequences.values().filter(|one| one.purpose == Purpose::Explore) {
        explored.add(&recording.space, sequence);
    }
    let mut report = Report::blank(MODEL, history.operations(), history.len() as u64);
    (report.contract.name, report.contract.config) =
        ("kafka".to_owned(), history.header.config.clone());
    report.analyses.extend(
        ANOMALIES
            .iter()
            .filter(|one| rules.looks_for(one.name))
            .map(|one| (one.name.to_owned(), Verdict::Valid)),
    );
    (report.coverage.faults_injected, report.coverage.faults_witnessed) =
        (recording.restarts, recording.restarts);
    let mut defects = defects(&recording, system);
    defects.retain(|one| rules.looks_for(one.mismatch.anomaly.name));
    for defect in &defects {
        add(
            &mut report,
            defect.mismatch.anomaly,
            defect.finding(history),
            defect.example(&recording.space),
        );
    }
    if let Some(crash) = recording.crashes.first().filter(|_| rules.looks_for(BROKER_CRASH.name)) {
        add_crash(&mut report, crash);
    }
    let tried = format!(
        "{} in {}, with {}",
        counted(explored.steps, "step", "steps"),
        counted(explored.sequences, "sequence", "sequences"),
        counted(recording.restarts, "restart", "restarts")
    );
    report.story.push(Sentence {
        text: format!("Each answer was compared with a model of Kafka: {tried}."),
        ops: Vec::new(),
    });
    report.notes = rules.note().into_iter().chain(notes(&explored, &defects)).collect();
    report.reason_details =
        if report.findings.is_empty() { reasons(&recording, &explored) } else { Vec::new() };
    report.reasons = report.reason_details.iter().map(|one| one.code.clone()).collect();
    report.worst_first = report.by_severity().into_iter().map(|(name, _)| name.into()).collect();
    report.conclude(&Results::new(|promise| unbroken(&recording, &explored, promise)), rules);
    let said = match (&report.findings[..], report.reason_details.first()) {
        ([only], _) => only.why.clone(),
        ([first, ..], _) => format!("{} defects · {}", report.findings.len(), first.why),
        ([], Some(reason)) => reason.message.clone(),
        ([], None) => "every response followed Kafka's protocol".to_owned(),
    };
    let verdict = report.verdict.as_str().to_uppercase();
    report.headline = format!("{verdict} · {} · {tried}", said.trim_end_matches('.'));
    Some(report)
}

/// The rows of the sequence that proves the worst defect with this anomaly; `None` for any other history.
#[must_use]
pub fn rows_showing(history: &History, system: System<'_>, anomaly: &str) -> Option<Vec<usize>> {
    let recording = is_of_sequences(&history.header).then(|| Recording::read(history))?;
    let mut defects = defects(&recording, system).into_iter();
    let own =
        &recording.sequences[&defects.find(|one| one.mismatch.anomaly.name == anomaly)?.number];
    Some(
        [recording.space_row?, own.row?]
            .into_iter()
            .chain(own.exchanges.iter().flat_map(|one| one.rows))
            .collect(),
    )
}
