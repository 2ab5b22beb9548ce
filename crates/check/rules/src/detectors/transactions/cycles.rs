//! # What it is
//! Cycles of operations in the dependency graph: each operation must come before the next, and the last before the first.
//! G0: by write-write edges alone. G1c: by write-read edges, with or without write-write edges. G-single, G-nonadjacent,
//! G2-item: with read-write edges. A suffix `-process` or `-realtime` says that the cycle also needs the order of one
//! process, or of real time. The `…-cycle-exists` names stand for a whole class of cycles.
//!
//! # How it is found
//! An edge from one completed operation to another says that the first must come before the second: write-write, it wrote
//! the version before; write-read, the second read what it wrote; read-write, the second wrote the version after the one
//! that it read; process, one client did the first before the second; real-time, the first returned before the second was
//! invoked. Where edges close a cycle, the shortest cycle of each class is searched, first without, then with the orders
//! of processes and of real time. One search over the graph finds them all; see the crate's `graph` module.
//!
//! A cycle is sound unless the edges of one of its own operations prove nothing (see `perjury_model::records::Doubts`).

use super::dependencies;
use crate::case::{Case, Cases, Damage, Description, Particulars, Tally};
use crate::context::Context;
use crate::names;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_linear::Budget;
use perjury_model::logs::scope::Basis;
use perjury_model::options::Contract;
use perjury_model::records::{Doubts, Premise};
use perjury_report::catalogue::{self, Clause, Entry};
use std::collections::BTreeMap;

pub(crate) fn rule(entry: &'static Entry) -> Rule {
    Rule {
        entry,
        // The cases of all classes come from `search`, which needs a budget.
        detect: |_| Cases::default(),
        premises: match entry.clause {
            Clause::NoCircularReads => &[Premise::OwnValues, Premise::Values],
            Clause::RealTimeOrder => &[Premise::OwnValues, Premise::Logs, Premise::Values],
            _ => &[Premise::Logs, Premise::Values],
        },
        clock: if names::is_cycle_in_real_time(entry.name) {
            Clock::Operations
        } else {
            Clock::None
        },
        rests_on: Basis::Group,
        applies_to: |_| true,
        confirmation: Confirmation::None,
        damage: Damage::Other,
        definite: None,
    }
}

/// Searches for cycles of all classes.
pub fn search<'c>(ctx: &'c Context<'c>, budget: &mut dyn Budget) -> Cycles<'c> {
    let findings = dependencies::cycles(ctx, budget);
    let of_cycles = findings.cycles.iter().flat_map(|cycle| &cycle.ops);
    let doubts =
        Doubts::about(ctx, of_cycles.chain(findings.exists.iter().flat_map(|one| &one.ops)));
    let mut all = BTreeMap::new();
    let mut note = |name: &'static str, excuse, ops: &[u64], particulars, sentence: &str| {
        let Some(rule) = catalogue::entry(name).map(rule) else { return };
        let (_, tally) = all.entry(name).or_insert_with(|| (rule, Tally::new()));
        let rows = Vec::from_iter(ops.iter().filter_map(|event| ctx.history.row_at(*event)));
        let details = Details { rows: rows.clone(), particulars, sentence: sentence.to_owned() };
        tally.add(Case::new(0, None, &rows).excuse(excuse), details);
    };
    for cycle in &findings.cycles {
        let steps = Particulars::Cycle(cycle.steps.clone());
        note(cycle.name, doubts.among(&cycle.ops), &cycle.ops, steps, &cycle.sentence);
    }
    for exists in &findings.exists {
        let component = Particulars::Component { not: exists.not, size: exists.size };
        let unlisted = || doubts.anywhere().filter(|_| exists.ops.len() < exists.size);
        let excuse = doubts.among(&exists.ops).or_else(unlisted);
        note(exists.name, excuse, &exists.ops, component, &exists.sentence);
    }
    if findings.is_empty && ctx.options.contract == Contract::Jepsen {
        let text = "No operation depends on another or follows it in real time.";
        note("empty-transaction-graph", None, &[], Particulars::None, text);
    }
    let given_up = findings.given_up.first().map(|g| {
        format!(
            "The search for {} among {} operations that depend on each other gave up.",
            g.name, g.size
        )
    });
    let found = all
        .into_values()
        .map(|(rule, tally)| (rule, tally.told(|one| describe(ctx, one), |one, _| one.sentence)));
    Cycles { found: found.collect(), given_up }
}

/// The result of the search for cycles.
pub struct Cycles<'c> {
    /// The cycles of each class.
    pub found: Vec<(Rule, Cases<'c>)>,
    /// Why the search is not complete.
    pub given_up: Option<String>,
}

/// A cycle. The search words it, because only the search knows why each step holds.
#[derive(Clone)]
struct Details {
    rows: Vec<usize>,
    particulars: Particulars,
    sentence: String,
}

fn describe(ctx: &Context<'_>, Details { rows, particulars, .. }: Details) -> Description {
    let last = rows.iter().copied().max();
    Description::default().also(rows).with(particulars).fault_over(ctx, last.as_slice())
}

#[cfg(test)]
mod tests {
    use perjury_report::catalogue::models;
    use std::collections::BTreeSet;

    #[test]
    fn every_name_of_the_search_is_explained() {
        let named: BTreeSet<&str> = perjury_objects::graph::ALL_NAMES.into_iter().collect();
        let explained: BTreeSet<&str> =
            models::CYCLES.iter().chain(&models::CYCLE_CLASSES).map(|e| e.name).collect();
        assert_eq!(named, explained);
    }
}
