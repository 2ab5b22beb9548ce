//! What really happened in a simulated run.

use super::defect::Defect;
use std::collections::{BTreeMap, BTreeSet};

/// What really happened in a simulated run: the ground truth for checkers.
///
/// A correct checker finds every name in `must` at least that often, and no name outside of `must` and `may`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Truth {
    /// The defects that took place, in order: one entry for each record that is lost, and one for every other injection.
    pub injections: Vec<Defect>,
    /// Anomalies that are in the history, with the minimum number of cases.
    pub must: BTreeMap<&'static str, u64>,
    /// As `must`, only for checkers that draw an edge between writes that follow each other (Jepsen's `ww-deps`).
    pub must_with_ww: BTreeMap<&'static str, u64>,
    /// Further anomalies that the defects or the options may cause.
    pub may: BTreeSet<&'static str>,
    /// Whether the final reads reached the last acknowledged write of each topic-partition.
    pub final_read_completed: bool,
}

impl Truth {
    pub(super) fn record(&mut self, defect: Defect, final_reads: bool) {
        for name in defect.must() {
            if final_reads {
                *self.must.entry(name).or_default() += 1;
            } else {
                self.may.insert(name);
            }
        }
        for name in defect.must_with_ww() {
            *self.must_with_ww.entry(name).or_default() += 1;
        }
        self.may.extend(defect.may());
        self.injections.push(defect);
    }

    /// Whether a checker may report this name.
    pub fn permits(&self, name: &str) -> bool {
        self.must.contains_key(name)
            || self.must_with_ww.contains_key(name)
            || self.may.contains(name)
    }
}
