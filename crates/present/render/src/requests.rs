//! What differs in the texts about sequences of raw requests.

use super::origin::Origin;
use super::setup::Setup;
use super::subject::title;
use super::ticket::{Block, closing};
use perjury_report::catalogue::sequences::{REQUESTS, SCRIPT};
use perjury_report::finding::Finding;
use perjury_report::harm::first_example;
use perjury_report::report::Report;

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

/// The ticket of the first finding, if that has a script. The script makes it longer than other tickets.
pub(crate) fn ticket(report: &Report, origin: &Origin, setup: &Setup) -> Option<Vec<Block>> {
    let finding = report.findings.first().filter(|_| report.is_of_sequences())?;
    let script = first_example(report, finding)?.more.get(SCRIPT)?.as_str()?;
    let mut blocks = vec![
        Block::Title(title(report)),
        Block::Answer(finding.why.clone()),
        Block::Remark("These steps show it on new topics. T is the time of the first step."),
        Block::Story(steps(report, finding)),
    ];
    blocks.extend(closing(report, origin, setup, None));
    let lines = script.lines().map(str::to_owned).collect();
    blocks.push(Block::Literally(
        "This script needs no Perjury. It exits with 1 while the bug is present:",
        lines,
    ));
    Some(blocks)
}
