//! `perjury explain`: what a name in a report means.

use crate::exit::usage;
use crate::output;
use crate::style::{COLUMNS, capital, printable, wrapped};
use anyhow::Result;
use perjury_checker::{GlossaryEntry, glossary};
use perjury_history::FaultType;
use perjury_report::catalogue;
use perjury_report::catalogue::causes::{self, Example};
use perjury_report::promise::Promise;
use perjury_testbed::Bug;
use perjury_worker::workloads::Workload;
use std::collections::BTreeSet;
use std::process::ExitCode;

/// The name that stands for all faults. It also works in the place of a command.
pub(crate) const FAULTS: &str = "faults";
/// The page with the table of reasons for an unknown verdict.
const TROUBLESHOOTING: &str = include_str!("../../../../web/manual/troubleshooting.md");

/// Arguments of `perjury explain`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// A name from a report or an option, such as lost-write, durability or KAFKA-17754. Give faults to list all faults.
    name: String,
}

/// What is known of an anomaly, under labels.
pub(crate) fn facts(entry: &GlossaryEntry) -> [(&'static str, String); 6] {
    [
        ("Impact", entry.why.to_owned()),
        ("How it is found", entry.how.to_owned()),
        ("Guarantee", entry.contract.trim_start_matches("What is promised: ").to_owned()),
        ("Usual causes", format!("{}.", entry.causes.join("; "))),
        ("What to do", entry.actions.join(" ")),
        ("Source", entry.source.to_owned()),
    ]
}

/// The usual reasons for an unknown verdict, each with the manual's advice.
fn reasons() -> impl Iterator<Item = (&'static str, String)> {
    let tables = TROUBLESHOOTING.split("\n\n").filter(|part| part.starts_with("| reason |"));
    let rows = tables.flat_map(|table| table.lines().skip(2));
    let rows = rows.filter_map(|row| row.strip_prefix("| ")?.strip_suffix(" |")?.split_once(" | "));
    rows.flat_map(|(codes, advice)| {
        codes.split(", ").map(move |code| (code.trim_matches('`'), without_links(advice)))
    })
}

/// Markdown with only the words of each link.
fn without_links(text: &str) -> String {
    let words = |part: &str| {
        let (words, rest) = part.split_once("](")?;
        Some(format!("{words}{}", rest.split_once(')')?.1))
    };
    text.split('[').map(|part| words(part).unwrap_or_else(|| part.to_owned())).collect()
}

/// Every name, with its paragraphs. Some names have two meanings.
fn all() -> Vec<(&'static str, Vec<String>)> {
    let mut all = Vec::new();
    for entry in &glossary() {
        let lead = format!("Anomaly {}: {}. {}", entry.name, entry.title, entry.what);
        let facts = facts(entry).map(|(label, text)| format!("{label}: {text}"));
        all.push((entry.name, [lead].into_iter().chain(facts).collect()));
    }
    for cause in causes::ALL {
        let (name, published) = (cause.name, cause.published());
        let mut paragraphs =
            vec![format!("Cause {name}: {}.", cause.brief), format!("Harm: {}", cause.harm)];
        if let Example::Told(example) = cause.example {
            paragraphs.push(format!("Example: {example}"));
        }
        paragraphs.push(format!("Remedy: {}", cause.remedy));
        if let Some((_, ticket)) = published.and_then(|bug| bug.link.split_once("/browse/")) {
            all.push((ticket, paragraphs.clone()));
        }
        all.push((name, paragraphs));
    }
    for promise in Promise::ALL {
        let names = catalogue::all().map(|entry| entry.name);
        let names = Vec::from_iter(names.filter(|name| promise.concerns(name)));
        let lead = format!("Promise of {}. {}", promise.name(), promise.meaning());
        all.push((promise.name(), vec![lead, format!("What breaks it: {}.", names.join(", "))]));
    }
    for (code, advice) in reasons() {
        let lead = format!(
            "Reason {code}: the verdict is unknown unless a promise was broken. The report says what is missing."
        );
        all.push((code, vec![lead, format!("What to do: {advice}")]));
    }
    for one in Workload::ALL.map(Workload::describe) {
        let finds = format!("It needs {}, and can find {}.", one.needs, one.finds.join(", "));
        all.push((one.name, vec![format!("Workload {}: {}.", one.name, one.what), finds]));
    }
    for (name, text) in FaultType::described() {
        all.push((name, vec![format!("Fault {name}. {text}")]));
        all.push((FAULTS, vec![format!("{name}: {text}")]));
    }
    for bug in Bug::ALL {
        let lead = format!("Bug {} of the embedded cluster: {}.", bug.name(), bug.summary());
        all.push((
            bug.name(),
            vec![lead, format!("What it imitates: {}.", capital(bug.imitates()))],
        ));
    }
    all
}

pub(crate) fn run(args: &Args) -> Result<ExitCode> {
    let key = |name: &str| name.to_lowercase().replace(' ', "-");
    let (all, wanted, mut told) = (all(), key(&args.name), BTreeSet::new());
    let meant = all.iter().filter(|(name, _)| key(name) == wanted);
    let texts = Vec::from_iter(
        meant
            .flat_map(|(_, paragraphs)| paragraphs)
            .filter(|text| told.insert(*text))
            .map(|text| wrapped(text, COLUMNS).join("\n")),
    );
    if texts.is_empty() {
        let names = BTreeSet::from_iter(all.iter().map(|(name, _)| *name));
        let near =
            Vec::from_iter(names.into_iter().filter(|name| key(name).contains(&wanted)).take(10));
        let hint = if near.is_empty() {
            "give a part of a name to list the names that contain it".to_owned()
        } else {
            format!("did you mean {}?", near.join(", "))
        };
        return Err(usage(format!(
            "no anomaly, cause, promise, fault, workload or bug is called {}; {hint}",
            printable(&args.name)
        )));
    }
    output::write(&texts.join("\n\n"))?;
    Ok(ExitCode::SUCCESS)
}
