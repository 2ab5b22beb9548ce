//! The report as a self-contained explanation: what was promised, what happened event by event, why that breaks the
//! promise, what would have made it legal, and what usually causes it. Without a violation: what was checked, and what
//! is missing.

use super::{Named, answer, claims, folded, inert, judged, plain};
use perjury_history::{Event, F, History, Kind, Mop, Payload, PolledKey, Process};
use perjury_report::catalogue::{self, Entry};
use perjury_report::phrases::legal_if;
use perjury_report::promise::{Lack, PromiseResult};
use perjury_report::report::{Anomaly, Example, Judgement, Report, Verdict};
use perjury_report::words;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write;

/// How many cases of each anomaly are shown.
const CASES_MAX: usize = 2;
/// How many events of a case are shown.
const EVENTS_MAX: usize = 12;
/// How many records of one answer are shown at each end.
const RECORDS_MAX: usize = 4;
/// How wide lines are.
const WIDTH: usize = 110;

/// The whole explanation, as plain text that ends with a newline. `history` must be the one that the report is about.
pub fn explain(report: &Report, history: &History) -> String {
    let mut out = String::new();
    para(&mut out, "", &plain(&report.headline));
    out.push('\n');
    super::files(report).for_each(|file| para(&mut out, "", &file));
    if report.answer.is_some() {
        answer(report).for_each(|sentence| para(&mut out, "", &plain(sentence)));
        out.push('\n');
    }
    for sentence in report.story.iter().take(2) {
        para(&mut out, "", &plain(&sentence.text));
    }
    match report.verdict {
        Verdict::Valid if !report.contract.models.is_empty() => checked_models(&mut out, report),
        Verdict::Valid | Verdict::Invalid => {}
        Verdict::Unknown => missing(&mut out, report),
    }
    promises(&mut out, report);
    if report.is_of_sequences() {
        sequences(&mut out, report);
        return inert(&out);
    }
    let (broken, other): (Vec<_>, Vec<_>) =
        folded(report).into_iter().partition(|((_, a), _)| a.judgement == Judgement::Violation);
    causes(&mut out, report);
    at_fault(&mut out, report);
    not_proved(&mut out, report, broken.iter().map(|((name, _), _)| *name).collect());
    for (n, (lead, consequences)) in broken.iter().enumerate() {
        out.push('\n');
        violation(&mut out, n + 1, *lead, report, history);
        if !consequences.is_empty() {
            para(&mut out, "  ", "It has these consequences:");
        }
        for (name, anomaly) in consequences {
            let cases = words::counted(anomaly.listed(), "case", "cases");
            let first = anomaly.examples.first().map_or("", |example| &example.sentence);
            para(
                &mut out,
                "    ",
                &plain(&format!("- {} ({name}, {cases}). {first}", anomaly.title)),
            );
        }
    }
    let other = other.into_iter().flat_map(|(lead, more)| [lead].into_iter().chain(more));
    legal(&mut out, "Anomalies that are not violations here", other.collect());
    let harmless = report.by_severity().into_iter().filter(|(_, anomaly)| anomaly.harmless);
    legal(&mut out, "Harmless observations", harmless.collect());
    if report.verdict == Verdict::Invalid && !report.reasons.is_empty() {
        missing(&mut out, report);
    }
    for note in &report.notes {
        para(&mut out, "", &format!("Note: {}", plain(note)));
    }
    if let Some(claims) = claims::remarkable(report) {
        para(&mut out, "", &plain(&claims));
    }
    inert(&out)
}

/// Each proved cause, with its chain of events.
fn causes(out: &mut String, report: &Report) {
    for finding in report.findings.iter().filter(|f| f.cause.is_some()) {
        out.push('\n');
        let about = match finding.judgement {
            Judgement::Violation => "The cause",
            _ => "The cause of a finding that is not a violation here",
        };
        para(out, "", &format!("{about}: {}", plain(&finding.why)));
        for link in &finding.chain {
            let at =
                link.time.map_or_else(String::new, |time| format!("{} ", words::seconds(time)));
            para(out, "  ", &format!("- {at}{}", plain(&link.text)));
            if let Some(line) = &link.line {
                para(out, "      ", &plain(line));
            }
        }
    }
}

/// Each defect that sequences of requests have shown, with its steps.
fn sequences(out: &mut String, report: &Report) {
    for (number, finding) in (1..).zip(&report.findings) {
        out.push('\n');
        para(out, "", &plain(&format!("Defect {number}: {} ({})", finding.why, finding.signature)));
        for (number, step) in (1..).zip(super::requests::steps(report, finding)) {
            para(out, "  ", &plain(&format!("{number}. {step}")));
        }
        super::requests::remarks(report, finding).for_each(|text| para(out, "  ", &plain(&text)));
        super::requests::log_lines(finding)
            .for_each(|line| out.extend(["    ", &plain(line), "\n"]));
    }
    let (table, others) = super::requests::conformance_lines(report);
    out.push('\n');
    table.iter().for_each(|line| out.extend([line, "\n"]));
    others.iter().for_each(|text| para(out, "", text));
    out.push('\n');
    report.notes.iter().for_each(|note| para(out, "", &format!("Note: {}", plain(note))));
}

/// Who is at fault for each finding. The stack of a library that crashed or was stuck is part of the evidence.
fn at_fault(out: &mut String, report: &Report) {
    for (finding, who) in
        report.findings.iter().filter_map(|one| Some((one, one.at_fault.as_ref()?)))
    {
        out.push('\n');
        para(out, "", &plain(&format!("At fault for {}: {who}.", finding.signature)));
        let traces = finding.chain.iter().filter(|_| {
            finding.cause.is_none() && catalogue::clients::may_have_stack(&finding.anomaly)
        });
        for line in traces.filter_map(|link| link.line.as_deref()).flat_map(str::lines) {
            para(out, "      ", &plain(line));
        }
    }
}

/// That the cause of these violations is not known, and what would prove it.
fn not_proved(out: &mut String, report: &Report, broken: Vec<&str>) {
    let open = |name: &str| !report.findings.iter().any(|f| f.cause.is_some() && f.is_about(name));
    for rest in report.findings.iter().filter(|f| f.cause.is_none() && !open(&f.anomaly)) {
        let cases = perjury_report::harm::cases(report, rest, &rest.anomaly);
        let first =
            cases.as_ref().and_then(|cases| cases.examples.first()).map_or("", |one| &one.sentence);
        let count = words::counted(rest.count, "case", "cases");
        out.push('\n');
        para(
            out,
            "",
            &plain(&format!("Unexplained: no proof reaches {count} of {}. {first}", rest.anomaly)),
        );
    }
    let names: Vec<&str> = broken.iter().copied().filter(|name| open(name)).collect();
    if names.is_empty() {
        return;
    }
    let what = match names.len() == broken.len() {
        true => "The cause".to_owned(),
        false => format!("The cause of {}", words::list(&names)),
    };
    let mut missing: Vec<&str> =
        report.findings.iter().flat_map(|f| &f.missing).map(String::as_str).collect();
    missing.dedup();
    if missing.is_empty() {
        missing.push(match report.is_of_application() {
            true => "The history shows the application's requests, but not its code.",
            false => "The history shows what clients saw, but not what the servers did.",
        });
    }
    out.push('\n');
    para(out, "", &format!("{what} is not proved. {}", plain(&missing.join(" "))));
}

/// A paragraph, broken into lines of at most [`WIDTH`] characters; all but the first are indented as the text is.
fn para(out: &mut String, indent: &str, text: &str) {
    let hang = indent.len() + text.find(". ").filter(|at| *at < 4).map_or(0, |at| at + 2);
    let hang = if text.starts_with(['-', '[']) { indent.len() + 2 } else { hang };
    let mut column = 0;
    for word in text.split_whitespace() {
        let len = word.chars().count();

        if column > 0 && column + 1 + len > WIDTH {
            let _ = write!(out, "\n{:hang$}", "");
            column = hang;
        } else if column == 0 {
            out.push_str(indent);
            column = indent.len();
        } else {
            out.push(' ');
            column += 1;
        }
        out.push_str(word);
        column += len;
    }
    out.push('\n');
}

fn violation(
    out: &mut String,
    n: usize,
    (name, anomaly): (&str, &Anomaly),
    report: &Report,
    history: &History,
) {
    let entry = catalogue::entry(name);
    let count = words::counted(anomaly.violations, "case", "cases");
    para(out, "", &format!("Violation {n}: {} ({name}, {count})", anomaly.title));
    if let Some(entry) = entry {
        para(out, "  ", &format!("{} {}", entry.meaning, entry.impact));
    }
    para(out, "  ", &format!("The promise: {}", plain(&anomaly.rule)));
    for (n, example) in anomaly.examples.iter().take(CASES_MAX).enumerate() {
        para(out, "  ", &format!("{}. {}", n + 1, plain(&example.sentence)));
        events(out, example, history);
    }
    let listed = anomaly.examples.len().min(CASES_MAX) as u64;
    if anomaly.violations > listed {
        let more = words::counted(anomaly.violations - listed, "more case is", "more cases are");
        para(out, "  ", &format!("{more} like this."));
    }
    if let Some(entry) = entry {
        advise(out, report, entry);
    }
}

fn advise(out: &mut String, report: &Report, entry: &Entry) {
    let legal = match legal_if(report, entry) {
        "" => "Allowed with: nothing; it is always a violation.".to_owned(),
        legal => format!("Allowed with: {legal}."),
    };
    para(out, "  ", &legal);
    // A proved cause leaves nothing to guess.
    if report.findings.iter().any(|finding| finding.cause.is_some() && finding.is_about(entry.name))
    {
        return;
    }
    let advice = entry.advice(report.contract.models.is_empty());
    para(out, "  ", "Usual causes, the most likely first:");
    for cause in advice.causes_under(&report.contract.config) {
        para(out, "    ", &format!("- {cause}"));
    }
    para(
        out,
        "  ",
        &format!("Where to look next: {}", advice.advice_under(&report.contract.config)),
    );
}

/// What broke no promise, under a heading.
fn legal(out: &mut String, heading: &str, all: Vec<Named<'_>>) {
    if !all.is_empty() {
        let _ = write!(out, "\n{heading}:\n");
    }
    for (name, anomaly) in all {
        let (count, how) = (words::count(anomaly.count), judged(anomaly.judgement));
        let rule = plain(&anomaly.rule);
        para(out, "  ", &format!("- {} ({name} × {count}, {how}). {rule}", anomaly.title));
        if let Some(example) = anomaly.examples.first() {
            para(out, "    ", &format!("For instance: {}", plain(&example.sentence)));
        }
    }
}

/// What was checked of a history that is not Kafka's.
fn checked_models(out: &mut String, report: &Report) {
    let names = words::list(&Vec::from_iter(report.analyses.keys()));
    let models = words::list(&report.contract.models);
    out.push_str("\nNo broken promise was found. What was checked:\n");
    para(out, "  ", &format!("- every operation, against {models} ({names})."));
}

/// The result of each promise with its grounds. Those that were not tested for the same reason are told together.
fn promises(out: &mut String, report: &Report) {
    if report.promises.is_unchecked() {
        return;
    }
    out.push_str("\nPromises:\n");
    let mut untested: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (promise, result) in report.promises.iter() {
        let why = match result {
            PromiseResult::NotTested { lack: Lack::NoOccasion, .. } => {
                "The history has no occasion to break them."
            }
            PromiseResult::NotTested { why, .. } => why,
            _ => {
                let name = words::capital(promise.name());
                para(
                    out,
                    "  ",
                    &plain(&format!("- {name}: {}. {}", result.word(), result.grounds())),
                );
                continue;
            }
        };
        untested.entry(why).or_default().push(promise.name());
    }
    for (why, names) in untested {
        para(out, "  ", &plain(&format!("- Not tested: {}. {why}", names.join(", "))));
    }
    if let Some(confidence) =
        report.confidence.as_ref().filter(|_| report.verdict == Verdict::Valid)
    {
        para(out, "", &format!("Confidence: {}.", plain(&confidence.statement)));
    }
}

fn missing(out: &mut String, report: &Report) {
    let count = words::counted(report.reason_details.len() as u64, "reason", "reasons");
    let head = match report.verdict {
        Verdict::Unknown => format!("Why the verdict is unknown ({count}):"),
        _ => format!("What else is missing ({count}):"),
    };
    let _ = write!(out, "\n{head}\n");
    for reason in &report.reason_details {
        para(out, "  ", &format!("- {} ({})", plain(&reason.message), reason.code));
    }
    if report.verdict == Verdict::Unknown && report.anomalies.is_empty() {
        para(
            out,
            "",
            "No broken promise was found either, but the run shows too little to say more.",
        );
    }
}

/// The events of a case, each in one line.
fn events(out: &mut String, example: &Example, history: &History) {
    let mut rows: Vec<usize> = Vec::new();
    for row in example.ops.iter().filter_map(|op| usize::try_from(*op).ok()) {
        if row < history.len() {
            rows.extend(history.pair(row).filter(|pair| *pair < row));
            rows.push(row);
        }
    }
    rows.sort_unstable();
    rows.dedup();
    for row in rows.iter().take(EVENTS_MAX) {
        para(out, "       ", &line(history, *row));
    }
    if rows.len() > EVENTS_MAX {
        let more = words::counted((rows.len() - EVENTS_MAX) as u64, "more event", "more events");
        para(out, "       ", &format!("and {more}"));
    }
}

/// One event: "[4] 1.2 s, client 0 invoked send: value 2 to orders-0".
fn line(history: &History, row: usize) -> String {
    let event = history.event(row);
    let time = event.time.map_or_else(String::new, |t| format!(" at {},", words::seconds(t)));
    if perjury_history::witness::Testimony::at(history, row).is_some() {
        return format!("[{}]{time} the end of the driver was noted", event.index);
    }
    if event.f.as_str() == perjury_history::watch::TOPIC_LOST {
        return format!("[{}]{time} the watch found its topic gone", event.index);
    }
    // Its value is what the sentence of the case has told.
    if let Some(recovery) = perjury_history::recovery::Recovery::at(history, row) {
        let task = recovery.stalls.first().map(|stall| stall.task);
        let is_final = task == Some(perjury_history::recovery::Task::ReadBack);
        let what =
            if is_final { "the final read was given up" } else { "the clients' recovery ended" };
        return format!("[{}]{time} {what}", event.index);
    }
    let who = match event.process {
        Some(Process::Client(n)) => format!("client {n}"),
        Some(other) => other.to_string(),
        None => "a client".into(),
    };
    let f = match &event.f {
        F::Txn => "transaction",
        other => other.as_str(),
    };
    let how = match (event.kind, &event.f) {
        (Kind::Invoke, _) => "began",
        (Kind::Ok, _) => "completed",
        (Kind::Fail, F::Txn) => "aborted",
        (Kind::Fail, _) => "failed",
        (Kind::Info, _) => "ended with unknown outcome",
    };
    let what = match &event.value {
        Payload::None => String::new(),
        Payload::Mops(mops) if mops == &[Mop::Poll(None)] => String::new(),
        Payload::Mops(mops) => {
            let ok = event.kind == Kind::Ok;
            mops.iter().map(|m| mop(m, ok)).collect::<Vec<_>>().join("; ")
        }
        Payload::Keys(keys) => words::list_some(keys, 8),
        Payload::Json(value) => value.to_string().chars().take(160).collect(),
    };
    let parts: Vec<String> =
        [what].into_iter().chain(extension_texts(&event)).filter(|part| !part.is_empty()).collect();
    let what = if parts.is_empty() { String::new() } else { format!(": {}", parts.join("; ")) };
    let error = event.error.map_or_else(String::new, |e| format!(" ({})", e.code));
    words::abridged(&plain(&format!("[{}]{time} {who}: {f} {how}{what}{error}", event.index)))
}

/// The additional fields of an operation that proofs about groups, transactions and seeks depend on.
fn extension_texts(event: &Event) -> Vec<String> {
    let mut said = Vec::new();
    let field = |name: &str| event.ext.get(name);
    for entry in field("rebalance_log").and_then(Value::as_array).into_iter().flatten() {
        let keys = entry.get("keys").and_then(Value::as_array).into_iter().flatten();
        let keys: Vec<String> = keys.map(to_text).collect();
        let how = entry.get("type").or_else(|| entry.get("op")).map_or_else(String::new, to_text);
        let generation = entry.get("generation").map(to_text);
        let generation = generation.map_or_else(String::new, |g| format!(" in generation {g}"));
        if !how.is_empty() && !keys.is_empty() {
            said.push(format!("{how} {}{generation}", words::list_some(&keys, 8)));
        }
    }
    if let Some(offsets) = field("offsets").and_then(Value::as_object) {
        let places: Vec<String> =
            offsets.iter().map(|(key, at)| format!("position {at} of {key}")).collect();
        if !places.is_empty() {
            said.push(format!("with {}", words::list_some(&places, 8)));
        }
    }
    for name in ["member", "generation", "transactional_id"] {
        if let Some(value) = field(name) {
            said.push(format!("{} {}", name.replace('_', " "), to_text(value)));
        }
    }
    if field("seek_to_beginning").and_then(Value::as_bool) == Some(true) {
        said.push("from the beginning".into());
    }
    said
}

/// A key or value as text.
fn to_text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn mop(mop: &Mop, ok: bool) -> String {
    match mop {
        Mop::Send { key, value, offset: None } => format!("value {} to {key}", words::value(value)),
        Mop::Send { key, value, offset: Some(offset) } => {
            let value = words::value(value);
            let how = if ok { "acknowledged" } else { "answered" };
            match offset {
                Some(offset) => format!("value {value} {how} at offset {offset} of {key}"),
                None => format!("value {value} {how} in {key} without an offset"),
            }
        }
        Mop::Poll(None) => "poll".into(),
        Mop::Poll(Some(groups)) if groups.iter().all(|(_, records)| records.is_empty()) => {
            "polled nothing".into()
        }
        Mop::Poll(Some(groups)) => groups.iter().map(group).collect::<Vec<_>>().join("; "),
    }
}

/// The records of one answer, the middle of long ones left out.
fn group((key, records): &PolledKey) -> String {
    let one = |r: &perjury_history::Record| match r.offset {
        Some(offset) => format!("{offset}→{}", words::value(&r.value)),
        None => format!("?→{}", words::value(&r.value)),
    };
    let mut shown: Vec<String> = records.iter().map(one).collect();
    if shown.len() > 2 * RECORDS_MAX + 1 {
        let left_out = shown.len() - 2 * RECORDS_MAX;
        let more = format!("… {left_out} more …");
        shown.splice(RECORDS_MAX..RECORDS_MAX + left_out, [more]);
    }
    format!("polled {key} (offset→value): {}", shown.join(", "))
}
