//! `perjury explain`: what a name in a report means.

use crate::exit::usage;
use crate::output;
use crate::style::{COLUMNS, capital, printable, wrapped};
use anyhow::Result;
use perjury_checker::{GlossaryEntry, glossary};
use perjury_history::FaultType;
use perjury_report::catalogue::brief;
use perjury_report::catalogue::published::Published;
use perjury_testbed::Bug;
use perjury_worker::workloads::Workload;
use std::process::ExitCode;

/// Arguments of `perjury explain`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// A name from a report or an option, such as lost-write.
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

/// Every name, with its paragraphs. Some names have two meanings.
fn all() -> Vec<(&'static str, Vec<String>)> {
    let mut all = Vec::new();
    for entry in &glossary() {
        let lead = format!("Anomaly {}: {}. {}", entry.name, entry.title, entry.what);
        let facts = facts(entry).map(|(label, text)| format!("{label}: {text}"));
        all.push((entry.name, [lead].into_iter().chain(facts).collect()));
    }
    for (name, text) in brief::all() {
        let published = Published::of(name).map(|bug| bug.to_string());
        all.push((name, [format!("Cause {name}: {text}.")].into_iter().chain(published).collect()));
    }
    for one in Workload::ALL.map(Workload::describe) {
        let finds = format!("It needs {}, and can find {}.", one.needs, one.finds.join(", "));
        all.push((one.name, vec![format!("Workload {}: {}.", one.name, one.what), finds]));
    }
    all.extend(
        FaultType::described().map(|(name, text)| (name, vec![format!("Fault {name}. {text}")])),
    );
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
    let (all, wanted) = (all(), args.name.to_lowercase());
    let meant = all.iter().filter(|(name, _)| name.to_lowercase() == wanted);
    let texts = Vec::from_iter(
        meant.flat_map(|(_, paragraphs)| paragraphs).map(|text| wrapped(text, COLUMNS).join("\n")),
    );
    if texts.is_empty() {
        let near = Vec::from_iter(
            all.iter().map(|(name, _)| *name).filter(|name| name.contains(&wanted)).take(10),
        );
        let hint = if near.is_empty() {
            "give a part of a name to list those that have it".to_owned()
        } else {
            format!("did you mean {}?", near.join(", "))
        };
        return Err(usage(format!(
            "no anomaly, cause, fault, workload or bug is called {}; {hint}",
            printable(&args.name)
        )));
    }
    output::write(&texts.join("\n\n"))?;
    Ok(ExitCode::SUCCESS)
}
