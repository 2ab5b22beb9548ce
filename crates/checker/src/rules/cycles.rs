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

use super::Found;
use crate::facts::Context;
use crate::facts::dependencies;
use crate::facts::index::KeyIndex;
use crate::facts::questions::Question;
use crate::options::Contract;
use crate::report::Example;
use perjury_linear::Budget;
use serde_json::{Map, json};
use std::collections::BTreeMap;

/// With a value that several operations sent, nobody knows which of them a poll saw.
pub(crate) const HAS_REPEATS: Question<(), bool> = Question::new("has repeats", |ctx, ()| {
    let repeats = |key: &KeyIndex| {
        let mut with_edges = key.slots().filter(|s| ctx.options.ww_deps || !key.is_tombstone(*s));
        with_edges.any(|s| ctx.was_written_again(key, s))
    };
    ctx.index.keys().any(|(_, key)| repeats(key))
});

/// Searches for cycles and returns what was found, by name.
pub(crate) fn search(ctx: &Context<'_>, budget: &mut dyn Budget) -> Cycles {
    let findings = dependencies::cycles(ctx, budget);
    let mut found: BTreeMap<&'static str, Found> = BTreeMap::new();

    let sound = !((findings.components > 0 || findings.is_empty)
        && ctx.gather(&HAS_REPEATS).any(|has| has));
    // The contract assumes `read_committed` if any consumer uses it, but a cycle may involve a consumer that does not.
    let is_mixed = ctx.promises.hides_uncommitted && ctx.promises.reads_uncommitted();
    let sound = sound && !is_mixed;
    let max = ctx.options.examples_max;
    for cycle in &findings.cycles {
        let mut example = example(ctx, &cycle.sentence, &cycle.ops);
        example.more.insert("steps".into(), json!(cycle.steps));
        note(found.entry(cycle.name).or_default(), example, sound, max);
    }
    for exists in &findings.exists {
        let mut example = example(ctx, &exists.sentence, &exists.ops);
        example.more.insert("not".into(), json!(exists.not));
        example.more.insert("size".into(), json!(exists.size));
        note(found.entry(exists.name).or_default(), example, sound, max);
    }
    if findings.is_empty && ctx.options.contract == Contract::Jepsen {
        let text = "No operation depends on another or follows it in real time.";
        note(
            found.entry("empty-transaction-graph").or_default(),
            example(ctx, text, &[]),
            sound,
            max,
        );
    }
    let given_up = findings.given_up.first().map(|g| {
        format!(
            "The search for {} among {} operations that depend on each other gave up.",
            g.name, g.size
        )
    });
    Cycles { found, given_up }
}

/// The result of the search for cycles.
#[derive(Debug)]
pub(crate) struct Cycles {
    /// Cycles by name.
    pub(crate) found: BTreeMap<&'static str, Found>,
    /// Why the search is not complete.
    pub(crate) given_up: Option<String>,
}

fn note(found: &mut Found, example: Example, sound: bool, max: usize) {
    found.count += 1;
    found.sound += u64::from(sound);
    if found.cases.len() < max {
        found.cases.push(example.into());
    }
}

fn example(ctx: &Context<'_>, sentence: &str, ops: &[u64]) -> Example {
    let ops: Vec<u64> =
        ops.iter().filter_map(|event| Some(ctx.history.row_at(*event)? as u64)).collect();
    let last = ops.iter().max().and_then(|row| usize::try_from(*row).ok());
    let fault = last.and_then(|row| ctx.fault_around(row).1);
    let sentence = sentence.to_owned();
    Example { sentence, key: None, offset: None, value: None, ops, fault, more: Map::new() }
}

#[cfg(test)]
mod tests {
    use crate::catalogue::models;
    use std::collections::BTreeSet;

    #[test]
    fn every_name_of_the_search_is_explained() {
        let named: BTreeSet<&str> = crate::graph::ALL_NAMES.into_iter().collect();
        let explained: BTreeSet<&str> =
            models::CYCLES.iter().chain(&models::CYCLE_CLASSES).map(|e| e.name).collect();
        assert_eq!(named, explained);
    }
}
