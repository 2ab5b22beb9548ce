//! The report as a ready-to-send ticket, independent of any tracker's markup: what was expected, what happened, why,
//! event by event, what the nodes logged, and how to reproduce it. At most 60 lines.

use super::origin::Origin;
use super::plain;
use crate::catalogue;
use crate::finding::{Finding, Link, Step};
use crate::judgement::explain::{self, configuration, proved};
use crate::report::{Anomaly, Report, Verdict};
use crate::words;

/// A ticket stays on one screen.
const LINES_MAX: usize = 60;
/// Lists of tickets cut longer titles.
const TITLE_CHARS_MAX: usize = 79;
/// A chain with more events is cut in its middle.
const EVENTS_MAX: usize = 8;
const LOG_LINES_MAX: usize = 3;
const LOG_CHARS_MAX: usize = 240;

/// A part of a ticket. Texts are plain: a markup escapes them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Block {
    /// The title.
    Title(String),
    /// A label with its text.
    Point(&'static str, String),
    /// Numbered sentences.
    Story(Vec<String>),
    /// What led to it, event by event.
    Chain(Finding),
    /// Names and values.
    Table(Vec<(&'static str, String)>),
    /// Verbatim lines under a sentence.
    Literally(&'static str, Vec<String>),
    /// The evidence: its file name, and its SHA-256 where it is known.
    Attached(String, Option<String>),
}

/// One line of less than 80 characters: what broke, and after which fault and why, as far as there is room.
pub fn title(report: &Report) -> String {
    let shortened = |text: &str| {
        let text = plain(text);
        if text.chars().count() <= TITLE_CHARS_MAX {
            return text;
        }
        let begin: String = text.chars().take(TITLE_CHARS_MAX - 2).collect();
        if let Some((whole, _)) =
            begin.rsplit_once(" · ").filter(|(whole, _)| whole.contains(" · "))
        {
            return whole.to_owned();
        }
        let words = begin.rsplit_once(' ').map_or(begin.as_str(), |(words, _)| words);
        format!("{} …", words.trim_end_matches([',', ' ', '·']))
    };
    let Some((name, anomaly)) = worst(report) else { return shortened(&report.headline) };
    let what = counted(report, name, anomaly);
    let Some((fault, cause)) = proved(report, name) else { return shortened(&what) };
    let longer =
        [format!("{what}{fault}{cause}"), format!("{what}{cause}"), format!("{what}{fault}")];
    let fits = longer.into_iter().find(|title| title.chars().count() <= TITLE_CHARS_MAX);
    fits.map_or_else(|| shortened(&what), |title| plain(&title))
}

/// The worst violation.
fn worst(report: &Report) -> Option<(&str, &Anomaly)> {
    report.worst().filter(|_| report.verdict == Verdict::Invalid)
}

/// "3 acknowledged records lost", in the vocabulary of the history's kind.
fn counted(report: &Report, name: &str, anomaly: &Anomaly) -> String {
    let Some(entry) = catalogue::entry(name) else { return anomaly.title.clone() };
    if report.contract.name == "invariant" {
        let value = anomaly.examples.first().and_then(|example| example.value.as_ref());
        return value.map_or_else(|| entry.title.into(), |v| format!("{}: {v}", entry.title));
    }
    explain::counted(report, entry, anomaly)
}

/// Writes the ticket with as many events as leave it within 60 lines. `write` returns the lines of one block.
pub(super) fn fit(
    report: &Report,
    origin: &Origin,
    write: impl Fn(&Block) -> Vec<String>,
) -> String {
    let mut lines = Vec::new();
    for events in (2..=EVENTS_MAX).rev() {
        lines = blocks(report, origin, events).iter().flat_map(&write).collect::<Vec<String>>();
        if lines.len() <= LINES_MAX {
            break;
        }
    }
    lines.truncate(LINES_MAX);
    let mut out = lines.join("\n");
    out.push('\n');
    out
}

fn blocks(report: &Report, origin: &Origin, events: usize) -> Vec<Block> {
    let mut blocks = vec![Block::Title(title(report))];
    match worst(report) {
        Some((name, anomaly)) => broken(report, name, anomaly, events, &mut blocks),
        None => {
            blocks.push(Block::Story(report.story.iter().map(|s| s.text.clone()).collect()));
        }
    }
    blocks.push(Block::Table(settings(report, origin)));
    let again = match (&origin.command, &origin.bundle) {
        (Some(command), _) => vec![command.clone()],
        (None, Some(bundle)) if origin.seed.is_some() => vec![format!("perjury replay {bundle}")],
        _ => Vec::new(),
    };
    if !again.is_empty() {
        let sentence = "Repeat the run with the same operations and faults:";
        blocks.push(Block::Literally(sentence, again));
    }
    if let Some(bundle) = &origin.bundle {
        blocks.push(Block::Attached(bundle.clone(), origin.bundle_sha256.clone()));
    }
    blocks
}

/// What was expected, what happened and why.
fn broken(report: &Report, name: &str, anomaly: &Anomaly, events: usize, blocks: &mut Vec<Block>) {
    blocks.push(Block::Point("Expected", anomaly.rule.clone()));
    let mut happened = anomaly.examples.first().map_or_else(String::new, |e| e.sentence.clone());
    let also = report.violations().filter(|(other, _)| *other != name);
    let mut all: Vec<String> = also.map(|(name, a)| counted(report, name, a)).collect();
    if anomaly.listed() > 1 || !all.is_empty() {
        all.insert(0, counted(report, name, anomaly));
        happened.push_str(&format!(" In all: {}.", words::list_some(&all, 5)));
    }
    blocks.push(Block::Point("Happened", happened));
    let examined = |finding: &&Finding| finding.cause.is_some() || !finding.missing.is_empty();
    let Some(finding) = report.findings.iter().filter(examined).find(|f| f.is_about(name)) else {
        return;
    };
    let why = [finding.why.clone()].into_iter().chain(finding.missing.iter().cloned());
    blocks.push(Block::Point("Cause", why.collect::<Vec<_>>().join(" ")));
    if finding.cause.is_some() || finding.chain.iter().any(|link| link.process.is_some()) {
        let mut shown = finding.clone();
        // The end of the story counts most: there the promise broke.
        while shown.chain.len() > events {
            shown.chain.remove(shown.chain.len() / 2);
        }
        blocks.push(Block::Chain(shown));
        let said = finding.chain.iter().filter_map(logged).take(LOG_LINES_MAX);
        let said: Vec<String> = said.collect();
        if !said.is_empty() {
            blocks.push(Block::Literally("From the logs:", said));
        }
    }
}

/// What a node or a client wrote into its log, after its number.
fn logged(link: &Link) -> Option<String> {
    let line: String = link.line.as_ref()?.chars().take(LOG_CHARS_MAX).collect();
    let who = link.node.map(|node| format!("node {node}: "));
    let who = who.or_else(|| link.process.map(|process| format!("client {process}: ")));
    Some(who.unwrap_or_default() + &line)
}

/// What took part, and how it was set.
fn settings(report: &Report, origin: &Origin) -> Vec<(&'static str, String)> {
    let coverage = &report.coverage;
    let of_kafka = report.contract.models.is_empty();
    let done = format!("{} operations", words::count(report.operations));
    let done = match coverage.faults_injected {
        0 => done,
        n => format!("{done}, {} ({})", words::counted(n, "fault", "faults"), faults(report)),
    };
    let mut links = report.findings.iter().flat_map(|finding| &finding.chain);
    let of_client = links.any(|link| link.step == Step::ProducerEpoch) && !origin.client.is_empty();
    let listed = [
        ("cluster", origin.cluster.clone()),
        ("settings", of_kafka.then(|| configuration(&report.contract.config))),
        ("client", of_client.then(|| origin.client.join(", "))),
        ("versions", Some(origin.versions_line()).filter(|versions| !versions.is_empty())),
        ("run", Some(done)),
        ("seed", origin.seed.map(|seed| seed.to_string())),
        ("verdict", Some(report.verdict.to_string())),
        ("not known", Some(report.reasons.join(", ")).filter(|reasons| !reasons.is_empty())),
    ];
    listed.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// The kinds of faults that were injected.
fn faults(report: &Report) -> String {
    let mut kinds: Vec<&str> = report.availability.faults.iter().map(|f| f.f.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    words::list(&kinds)
}
