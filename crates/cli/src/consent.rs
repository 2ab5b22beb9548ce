//! Asks for consent before a plan from a file starts anything, since its author is unknown, and before anything private is exported.

use crate::exit::usage;
use anyhow::Result;
use perjury_cluster::drivers::containers;
use perjury_cluster::{FaultDomain, FaultType};
use perjury_run::{Access, Clusters, RunPlan};
use std::collections::BTreeSet;
use std::io::{BufRead, IsTerminal};

/// What these plans use of this machine or its network beyond what the user agreed to: by describing a cluster in this
/// machine's configuration, by naming it on the command line (`named`), by `--yes`, or by an answer at the terminal.
///
/// # Errors
/// When the user does not agree, or cannot be asked.
pub(crate) fn agreed<'a>(
    plans: impl Iterator<Item = &'a RunPlan>,
    clusters: &Clusters,
    named: &BTreeSet<Access>,
    yes: bool,
) -> Result<BTreeSet<Access>> {
    let unknown = plans.filter(|plan| clusters.admit(plan, named).is_err());
    let all: BTreeSet<Access> = unknown.flat_map(RunPlan::accesses).collect();
    let asked: Vec<&Access> = all.difference(named).collect();
    if asked.is_empty() || yes {
        return Ok(all);
    }
    let list: String = asked.iter().map(|access| format!("\n  {access}")).collect();
    if !std::io::stdin().is_terminal() {
        return Err(usage(format!(
            "the plan would use, on this machine:{list}\nNothing was started. Give --yes if that is what you want."
        )));
    }
    ask(&format!("The plan would use, on this machine:{list}")).map(|()| all)
}

/// Lets the user allow the faults of a plan in containers that were running before.
///
/// # Errors
/// When the user does not agree, or cannot be asked.
pub(crate) fn to_break_containers(plan: &mut RunPlan) -> Result<()> {
    let breaks = |fault: &FaultType| {
        fault.injection().is_some_and(|fault| fault.domain() != FaultDomain::Frames)
    };
    let faults: Vec<&str> =
        plan.worker.fault_kinds().into_iter().filter(breaks).map(FaultType::as_str).collect();
    if plan.cluster.containers.is_empty() || plan.cluster.own || faults.is_empty() {
        return Ok(());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let names = runtime.block_on(containers::names(&plan.cluster.containers)).map_err(usage)?;
    let question = format!(
        "Perjury would break ({}) the brokers among these containers, which it did not start: {}.",
        faults.join(", "),
        names.join(", ")
    );
    if !std::io::stdin().is_terminal() {
        return Err(usage(format!(
            "{question}\nNothing was touched. Give --i-own-this-cluster if you may break them, or --nemesis none."
        )));
    }
    ask(&question)?;
    plan.cluster.own = true;
    Ok(())
}

/// Shows the private lines that an export would hold, and lets the user allow them.
///
/// # Errors
/// When the user does not agree, or cannot be asked.
pub(crate) fn to_include(lines: &[String]) -> Result<()> {
    if lines.is_empty() {
        return Ok(());
    }
    eprintln!("  {}", perjury_render::inert(&lines.join("\n  ")));
    let question = "The evidence would hold the private lines above.";
    if !std::io::stdin().is_terminal() {
        return Err(usage(format!(
            "{question}\nNothing was written. Give --yes if others may read them."
        )));
    }
    ask(question)
}

fn ask(question: &str) -> Result<()> {
    eprint!("{question}\nContinue? [y/N] ");
    let mut answer = String::new();
    std::io::stdin().lock().read_line(&mut answer)?;
    if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) {
        Ok(())
    } else {
        Err(usage("nothing was started"))
    }
}
