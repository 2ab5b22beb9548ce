//! The texts of a report, each with what it may speak of.

use super::claims::{Reader, Scope, numbers};
use super::facts::integers;
use perjury_checker::Report;
use perjury_checker::finding::diagram::Cell;
use perjury_checker::finding::{Finding, Step};
use perjury_checker::report::Example;
use perjury_render::Export;
use perjury_report::harm::first_example;
use serde_json::json;
use std::collections::BTreeSet;

/// A text about one case, with the numbers of its events.
type OfCase<'a> = (&'a str, BTreeSet<i64>);

pub(super) fn untrue(reader: &Reader<'_>) -> Vec<String> {
    let report = reader.report;
    let (title, ticket) = (Export::unfiltered(report, &Default::default()).title(), ticket(report));
    let mut of_cases: Vec<OfCase<'_>> =
        report.findings.iter().flat_map(|f| of_finding(reader, f)).collect();
    let examples = report.anomalies.values().flat_map(|anomaly| &anomaly.examples);
    let quoted = examples.filter(|example| ticket.contains(&example.sentence));
    of_cases.extend(quoted.map(|example| (example.sentence.as_str(), of_example(reader, example))));

    let mut all: Vec<String> =
        of_cases.iter().flat_map(|(text, known)| reader.untrue(text, Scope::Case(known))).collect();

    // What is neither about one case nor a field of the report that is only repeated speaks of the whole run.
    let rules = report.anomalies.values().map(|anomaly| anomaly.rule.as_str());
    let reasons = report.reason_details.iter().map(|reason| reason.message.trim_end_matches('.'));
    let bound = report.confidence.iter().map(|bound| bound.statement.as_str());
    let invariants = report.anomalies.values().filter(|_| report.contract.name == "invariant");
    let values = invariants
        .filter_map(|anomaly| Some(format!(": {}", anomaly.examples.first()?.value.as_ref()?)));
    let values: Vec<String> = values.collect();
    let fields: Vec<&str> =
        rules.chain(reasons).chain(bound).chain(values.iter().map(String::as_str)).collect();
    let without = |text: &str, parts: &mut dyn Iterator<Item = &str>| {
        let parts = parts.filter(|part| !numbers(part).is_empty());
        parts.fold(text.to_owned(), |text, part| text.replace(part, "□"))
    };
    let told = of_cases.iter().map(|(text, _)| *text).filter(|text| !is_name(text));
    let drawn = drawn(report);
    let mut repeated: Vec<&str> = told.chain(drawn.iter().map(String::as_str)).collect();
    repeated.sort_by_key(|text| std::cmp::Reverse(text.len()));
    let own = without(&format!("{ticket}\n"), &mut repeated.into_iter());
    let answer = report
        .answer
        .iter()
        .flat_map(|a| a.availability.iter().chain(&a.remedy).chain([&a.records]));
    let faults = report.findings.iter().filter_map(|finding| finding.fault.as_ref());
    // The version of the tested cluster is no figure of the run.
    let version = regex::Regex::new(r"(tested: \D*)\d+(\.\d+)+").expect("a pattern");
    let headline = version.replace(&report.headline, "$1").into_owned();
    let whole = answer.chain(faults).chain([&headline, &title]).map(String::as_str);
    for text in whole.chain(own.lines()) {
        let is_cut_reason = |reason: &&str| {
            text.strip_suffix(" …")
                .is_some_and(|t| reason.starts_with(t.trim_start_matches("UNKNOWN · ")))
        };
        if !fields.iter().any(is_cut_reason) {
            all.extend(reader.untrue(&without(text, &mut fields.iter().copied()), Scope::Whole));
        }
    }
    all.extend(omissions(report, &format!("{title}\n{ticket}")));
    all
}

/// How the ticket has to write the lanes, labels and excerpts of the diagrams. Mermaid takes no semicolon.
fn drawn(report: &Report) -> Vec<String> {
    let cell = |cell: &Cell| match cell.first == cell.last {
        true => format!("offset {} ({})", cell.first, cell.label),
        false => format!("offsets {}–{} ({})", cell.first, cell.last, cell.label),
    };
    let mut all = Vec::new();
    for diagram in report.findings.iter().filter_map(|finding| finding.diagram.as_ref()) {
        all.extend(diagram.lanes.iter().map(|lane| format!(" as {}\n", lane.name)));
        all.extend(
            diagram.events.iter().map(|event| event.label.clone()).filter(|label| !is_name(label)),
        );
        for log in &diagram.logs {
            all.push(format!(
                "{}: {}",
                log.key,
                log.cells.iter().map(cell).collect::<Vec<_>>().join(", ")
            ));
        }
    }
    all.iter().map(|text| text.replace(';', ",")).collect()
}

/// Whether it only names a lane, and so is a part of other sentences too.
fn is_name(text: &str) -> bool {
    text.split(' ').count() <= 2
}

/// The text of the Markdown ticket: without its title, markup and verbatim lines, but with its diagram.
fn ticket(report: &Report) -> String {
    let markdown = Export::unfiltered(report, &Default::default()).markdown();
    let parts = markdown.split("```").enumerate();
    let shown = parts.filter(|(n, part)| n % 2 == 0 || part.starts_with("mermaid"));
    let lines = shown.flat_map(|(_, part)| part.lines()).skip(1).map(|line| {
        let numbered = line.split_once(". ").filter(|(n, _)| n.parse::<u8>().is_ok());
        numbered.map_or(line, |(_, sentence)| sentence).replace('\\', "")
    });
    let text = lines.collect::<Vec<_>>().join("\n");
    text.replace("&lt;", "<").replace("&gt;", ">").replace("&#64;", "@").replace("&amp;", "&")
}

fn of_example(reader: &Reader<'_>, example: &Example) -> BTreeSet<i64> {
    let mut known = reader.facts.integers_of(example.ops.iter().copied());
    known.extend(integers(&json!([example.key, example.offset, example.value, example.more])));
    known.extend(integers(&json!([example.logged, example.finding])));
    for finding in &reader.report.findings {
        if first_example(reader.report, finding) == Some(example) {
            known.extend(integers(&json!([finding.harm, finding.at_fault, finding.segments])));
        }
    }
    // A step of this size passes over one record less.
    known.extend(example.more.get("delta").and_then(|delta| Some(delta.as_i64()?.abs() - 1)));
    known
}

fn of_finding<'a>(reader: &Reader<'_>, finding: &'a Finding) -> Vec<OfCase<'a>> {
    let events: BTreeSet<u64> = finding.chain.iter().filter_map(|link| link.op).collect();
    let mut known = reader.facts.integers_of(events.iter().copied());
    let anomalies = reader.report.anomalies.iter().filter(|(name, _)| finding.is_about(name));
    let examples = anomalies.flat_map(|(_, anomaly)| &anomaly.examples);
    for example in examples.filter(|example| example.ops.iter().any(|op| events.contains(op))) {
        known.extend(of_example(reader, example));
    }
    let mut texts: Vec<&String> = finding.missing.iter().chain([&finding.why]).collect();
    texts.extend(finding.chain.iter().flat_map(|link| [&link.label, &link.text]));
    if let Some(diagram) = &finding.diagram {
        let times: Vec<i64> = diagram.events.iter().filter_map(|event| event.time).collect();
        let drawn = (0..).zip(&reader.facts.rows).filter(|(_, row)| {
            times.iter().any(|time| row["time"] == *time || row["commit_at"] == *time)
        });
        known.extend(reader.facts.integers_of(drawn.map(|(index, _)| index)));
        texts.extend(diagram.lanes.iter().map(|lane| &lane.name));
        texts.extend(
            diagram.lanes.iter().flat_map(|lane| &lane.periods).map(|period| &period.label),
        );
        texts.extend(diagram.events.iter().map(|event| &event.label));
        texts.extend(diagram.logs.iter().flat_map(|log| &log.cells).map(|cell| &cell.label));
    }
    texts.into_iter().map(|text| (text.as_str(), known.clone())).collect()
}

/// What a report must not keep quiet about: lost and duplicated records, and the truncation that removed them.
fn omissions(report: &Report, ticket: &str) -> Vec<String> {
    let (Some(ledger), Some(answer)) = (&report.ledger, &report.answer) else { return Vec::new() };
    let mut all = Vec::new();
    // Beside other findings, a ticket has the records of its own.
    let is_apart = perjury_report::harm::first_only(report).findings.len() < report.findings.len();
    let own = report.findings.first().filter(|_| is_apart).and_then(|first| first.harm.as_ref());
    let (lost, duplicated) = own.map(|harm| (harm.records_lost, harm.records_duplicated)).unzip();
    for (what, total, own) in
        [("lost", ledger.fates.lost, lost), ("duplicated", ledger.fates.duplicated, duplicated)]
    {
        for (text, count) in
            [(&*report.headline, total), (&answer.records, total), (ticket, own.unwrap_or(total))]
        {
            if count > 0 && !numbers(text).iter().any(|stated| stated.unsigned_abs() == count) {
                all.push(format!("{text:?} does not state that {count} records were {what}"));
            }
        }
    }
    let chain = report.findings.first().map_or(&[][..], |finding| &finding.chain);
    let mut cuts = chain.iter().filter(|link| link.step == Step::Truncated);
    let is_shown = chain.iter().any(|link| ticket.contains(&link.text));
    if is_shown && cuts.next().is_some_and(|first| !ticket.contains(&first.text)) {
        all.push("the ticket's events lack the first truncation".to_owned());
    }
    all
}
