//! What differs in the texts about sequences of raw requests.

use super::origin::Origin;
use super::setup::{Rows, Setup};
use super::subject::title;
use super::ticket::{Block, closing};
use perjury_report::catalogue::sequences::{REQUESTS, SCRIPT};
use perjury_report::conformance::{ApiConformance, COLUMNS};
use perjury_report::finding::Finding;
use perjury_report::harm::first_example;
use perjury_report::recorded_driver::with_product_name;
use perjury_report::report::Report;
use perjury_report::words;

/// The steps of a finding with their answers. The last also says what was expected.
pub(crate) fn steps(report: &Report, finding: &Finding) -> Vec<String> {
    let requests =
        first_example(report, finding).and_then(|one| one.more.get(REQUESTS)?.as_array());
    let step = |one: &serde_json::Value| {
        let parts = [("", "request"), ("Expected: ", "expected"), ("Answer: ", "answer")];
        let parts = parts
            .into_iter()
            .filter_map(|(label, field)| Some(format!("{label}{}.", one[field].as_str()?)));
        Vec::from_iter(parts).join(" ")
    };
    requests.into_iter().flatten().map(step).collect()
}

/// The sentences that follow the steps of a finding: how often it was seen, and how a broker ended.
pub(crate) fn remarks(report: &Report, finding: &Finding) -> impl Iterator<Item = String> {
    let seen = first_example(report, finding).and_then(|one| one.more.get("seen")?.as_u64());
    let seen = seen.map(|count| {
        format!(
            "Perjury saw it {}, counting its repetitions.",
            words::counted(count, "time", "times")
        )
    });
    let ends =
        finding.chain.iter().filter(|link| link.node.is_some()).map(|link| link.text.clone());
    seen.into_iter().chain(ends)
}

/// The last lines that a broker logged before it crashed.
pub(crate) fn log_lines(finding: &Finding) -> impl Iterator<Item = &str> {
    finding.chain.iter().filter_map(|link| link.line.as_deref()).flat_map(str::lines)
}

/// The rows of the APIs that were tried, and a sentence with the others.
fn conformance(report: &Report) -> (Vec<[String; 5]>, Option<String>) {
    let (tried, others): (Vec<_>, Vec<_>) =
        report.conformance.iter().partition(|one| one.is_tried());
    let others = Vec::from_iter(others.iter().map(|one| &one.api));
    let sentence = (!others.is_empty()).then(|| format!("Never tried: {}.", words::list(&others)));
    (tried.into_iter().map(ApiConformance::cells).collect(), sentence)
}

/// The table of conformance for a terminal, and the sentence that follows it.
pub(crate) fn conformance_lines(report: &Report) -> (Vec<String>, Option<String>) {
    let (rows, others) = conformance(report);
    let rows = Vec::from_iter(
        (!rows.is_empty()).then(|| COLUMNS.map(str::to_owned)).into_iter().chain(rows),
    );
    let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
    let line = |row: &[String; 5]| {
        let cells =
            row.iter().enumerate().map(|(column, cell)| format!("{cell:0$}", width(column) + 2));
        String::from_iter(cells).trim_end().to_owned()
    };
    (rows.iter().map(line).collect(), others)
}

/// What the run used. It has neither a client library nor a topic of its plan.
pub(crate) fn settings(report: &Report, origin: &Origin, setup: &Setup) -> Rows {
    let mut used = origin.clone();
    used.versions.retain(|(name, _)| name != "librdkafka");
    let tried = report.headline.rsplit(" · ").next().unwrap_or_default();
    let listed = [
        ("cluster", origin.cluster.as_deref().map(with_product_name)),
        ("versions", Some(used.versions_line()).filter(|versions| !versions.is_empty())),
        ("run", Some(origin.seed.map_or(tried.to_owned(), |seed| format!("{tried}, seed {seed}")))),
        ("verdict", Some(report.verdict_in_words().to_owned())),
    ];
    let brokers =
        setup.chosen.iter().chain(&setup.other).filter(|(name, _)| *name == "brokers").cloned();
    listed.into_iter().filter_map(|(name, value)| Some((name, value?))).chain(brokers).collect()
}

/// The ticket of the first finding, with its script. Without a finding, it has the verdict. Both have the table of conformance.
pub(crate) fn ticket(report: &Report, origin: &Origin, setup: &Setup) -> Option<Vec<Block>> {
    let finding = report.is_of_sequences().then(|| report.findings.first())?;
    let mut blocks = vec![Block::Title(title(report))];
    blocks.push(Block::Answer(finding.map_or(&report.headline, |one| &one.why).clone()));
    if let Some(finding) = finding {
        let steps = steps(report, finding);
        if !steps.is_empty() {
            blocks.extend([
                Block::Remark(
                    "These steps show it on new topics. T is the time of the first step.",
                ),
                Block::Story(steps),
            ]);
        }
        blocks.extend(remarks(report, finding).map(Block::Answer));
        let logged = Vec::from_iter(log_lines(finding).map(str::to_owned));
        blocks.extend(
            (!logged.is_empty()).then_some(Block::Literally("The last lines of its log:", logged)),
        );
    }
    blocks.extend(closing(report, origin, setup, None));
    let (rows, others) = conformance(report);
    if !rows.is_empty() {
        blocks.extend([
            Block::Remark("The versions of each API, by what became of their requests:"),
            Block::Conformance(rows),
        ]);
        blocks.extend(others.map(Block::Answer));
    }
    let script = finding.and_then(|one| first_example(report, one)?.more.get(SCRIPT)?.as_str());
    let lines = script.map(|script| script.lines().map(str::to_owned).collect());
    blocks.extend(lines.map(|lines| {
        Block::Literally(
            "This script needs no Perjury. It exits with 1 while the bug is present:",
            lines,
        )
    }));
    Some(blocks)
}
