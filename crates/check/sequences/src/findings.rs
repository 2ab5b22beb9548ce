//! Puts a defect or a crash into a report, with its steps and its script.

use crate::defects::Defect;
use crate::kept::{Format, KeptSequence};
use crate::rows::{Crash, Exchange, Recording};
use crate::script::script;
use perjury_history::History;
use perjury_report::catalogue::Entry;
use perjury_report::catalogue::brokers::BROKER_CRASH;
use perjury_report::catalogue::published::Published;
use perjury_report::catalogue::sequences::{KEPT, REQUESTS, SCRIPT};
use perjury_report::finding::{Finding, Link, Step as LinkStep};
use perjury_report::harm::Harm;
use perjury_report::party::{AtFault, Party};
use perjury_report::report::*;
use perjury_report::words::{capital, counted};
use serde_json::json;

const RULE: &str = "A broker answers legal requests as Kafka's protocol says.";

pub(crate) fn add_defect(
    report: &mut Report,
    history: &History,
    recording: &Recording,
    defect: &Defect<'_>,
) {
    let (number, entry) = (defect.wrong.number, defect.wrong.mismatch.problem.anomaly);
    let link = |Exchange { rows: [_, end], step, answer }: &Exchange| {
        let (kind, text) = match step.api() {
            None => (LinkStep::Fault, format!("{step}.")),
            Some(_) if step.is_read() => (LinkStep::Read, format!("{step}. Answer: {answer}.")),
            Some(_) => (LinkStep::Acknowledged, format!("{step}. Answer: {answer}.")),
        };
        Link {
            process: Some(number),
            ..link(history, *end, kind, step.api().unwrap_or("pause"), text)
        }
    };
    let mut chain = Vec::from_iter(defect.exchanges.iter().copied().map(link));
    let is_own = |crash: &Crash| defect.cases.iter().any(|one| Some(one.number) == crash.sequence);
    let mut crashes = recording.crashes.iter().filter(|(_, crash)| is_own(crash));
    chain.extend(crashes.next().map(|crash| link_of_crash(history, crash)));
    let why = format!("{}.", capital(&defect.title()));
    let evidence = "Perjury talked to it directly, without a client library";
    let finding = Finding {
        signature: defect.signature(),
        features: defect.possible_needs(),
        chain,
        ..finding(entry, why, evidence, defect.published)
    };
    add(report, entry, finding, example(recording, defect));
}

/// Adds a crash whose steps were not found.
pub(crate) fn add_crash(
    report: &mut Report,
    history: &History,
    found @ (row, crash): &(usize, Crash),
) {
    let sentence =
        format!("Broker {} ended while it got only requests that it has to survive.", crash.node);
    let chain = vec![link_of_crash(history, found)];
    let finding = Finding {
        chain,
        ..finding(&BROKER_CRASH, sentence.clone(), "no client has a part in it", None)
    };
    add(
        report,
        &BROKER_CRASH,
        finding,
        Example { sentence, ops: vec![*row as u64], ..Example::default() },
    );
}

fn link(history: &History, row: usize, step: LinkStep, label: &str, text: String) -> Link {
    let (time, label, op) = (history.time(row), label.to_owned(), Some(row as u64));
    Link { step, time, node: None, process: None, label, text, op, line: None }
}

fn link_of_crash(
    history: &History,
    (row, Crash { node, exit, log_tail, .. }): &(usize, Crash),
) -> Link {
    let line = (!log_tail.is_empty()).then(|| log_tail.join("\n"));
    let text = format!("Broker {node} ended: {exit}.");
    Link { node: Some(*node), line, ..link(history, *row, LinkStep::Fault, "crash", text) }
}

fn example(recording: &Recording, defect: &Defect<'_>) -> Example {
    let Defect { wrong, exchanges, .. } = defect;
    let (count, expected, seen) =
        (exchanges.len(), &wrong.mismatch.expected, defect.cases.len() as u64);
    let sentence = format!(
        "{}. Step {count} of {count} should have answered: {expected}. It answered: {}. That was seen {}.",
        capital(&defect.title()),
        wrong.exchange().answer,
        counted(seen, "time", "times")
    );
    let request = |(at, Exchange { step, answer, .. }): (usize, &Exchange)| {
        let expected = (at + 1 == count).then(|| expected.to_string());
        let answer = (step.api().is_some() || answer.failure.is_some()).then(|| answer.to_string());
        json!({"request": step.to_string(), "answer": answer, "expected": expected})
    };
    let kept = KeptSequence {
        schema: Format::First,
        finding: defect.signature(),
        rule: wrong.rule.clone(),
        is_shrunk: defect.is_shrunk,
        steps: exchanges.iter().map(|one| one.step.clone()).collect(),
    };
    let more = [
        ("sequence", json!(wrong.number)),
        ("seen", json!(seen)),
        (REQUESTS, exchanges.iter().copied().enumerate().map(request).collect()),
        (SCRIPT, json!(script(&recording.space, defect))),
        (KEPT, json!(kept)),
    ];
    let ops = exchanges.iter().map(|one| one.rows[1] as u64).collect();
    Example {
        sentence,
        ops,
        more: more.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
        ..Example::default()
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
