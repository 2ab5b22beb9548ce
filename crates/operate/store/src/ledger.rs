//! The totals of a run's ledger and the answer that follows from them, as its report states them, and their sum over runs.

use perjury_report::Verdict;
use perjury_report::ledger::Fates;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Acknowledged records by their fate. Each is in exactly one of `present`, `lost`, `removed` and `undetermined`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RunLedger {
    /// Records whose send or transaction was acknowledged.
    pub acknowledged: u64,
    /// Those that were in the log at the end.
    pub present: u64,
    /// Those that are gone, whether the configuration allows that or not.
    pub lost: u64,
    /// Those that retention, compaction or a deletion was entitled to remove.
    pub removed: u64,
    /// Those that nobody looked for.
    pub undetermined: u64,
    /// The present records that have more than one copy.
    pub duplicated: u64,
    /// The lost records that a consumer had already received.
    pub lost_after_read: u64,
}

/// A stored verdict [for a reader](Verdict::in_words), such as `valid, with loss`.
#[must_use]
pub fn verdict_in_words(verdict: &str, ledger: Option<RunLedger>) -> String {
    let RunLedger { lost, duplicated, .. } = ledger.unwrap_or_default();
    let fates = Fates { lost, duplicated, ..Fates::default() };
    match serde_json::from_value::<Verdict>(verdict.into()) {
        Ok(known) => known.in_words(&fates).to_owned(),
        Err(_) => verdict.to_owned(),
    }
}

/// What an operator wants to know first of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct RunAnswer {
    /// `good`, `warning` (records were lost or duplicated, and no promise was broken), `bad` or `unknown`.
    pub tone: String,
    /// What was lost or duplicated, and whether the configuration allows that, in whole sentences.
    pub records: String,
}

/// The ledgers of several runs together. Runs without a ledger are not part of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct LedgerSum {
    /// How many runs have a ledger.
    pub runs: u64,
    /// How many of them lost records.
    pub runs_with_loss: u64,
    /// How many of them duplicated records.
    pub runs_with_duplicates: u64,
    /// The records of all of them.
    pub records: RunLedger,
}

impl FromIterator<RunLedger> for LedgerSum {
    fn from_iter<I: IntoIterator<Item = RunLedger>>(ledgers: I) -> LedgerSum {
        let mut sum = LedgerSum::default();
        for ledger in ledgers {
            sum.runs += 1;
            sum.runs_with_loss += u64::from(ledger.lost > 0);
            sum.runs_with_duplicates += u64::from(ledger.duplicated > 0);
            let all = &mut sum.records;
            for (total, more) in [
                (&mut all.acknowledged, ledger.acknowledged),
                (&mut all.present, ledger.present),
                (&mut all.lost, ledger.lost),
                (&mut all.removed, ledger.removed),
                (&mut all.undetermined, ledger.undetermined),
                (&mut all.duplicated, ledger.duplicated),
                (&mut all.lost_after_read, ledger.lost_after_read),
            ] {
                // A report is a file that anybody may have written.
                *total = total.saturating_add(more);
            }
        }
        sum
    }
}
