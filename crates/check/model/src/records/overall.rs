//! Facts across all topic-partitions that the per-partition rules depend on.

use super::index::Index;
use super::key::Sign;
use crate::rows::{FaultTimeline, Field, Op};
use perjury_history::{Claim, Kind};

/// What holds for a history as a whole.
#[derive(Debug)]
pub struct Overall {
    /// Whether an ok operation read any record.
    pub(crate) has_reads: bool,
    /// Whether a record that nobody sent may be older than the history.
    pub has_unsent: bool,
    /// Whether any record has a key.
    pub names_keys: bool,
    /// The greatest timestamp of a record, in milliseconds.
    pub newest: Option<i64>,
}

impl Overall {
    pub(crate) fn find(index: &Index<'_>, around: &FaultTimeline) -> Self {
        let history = index.history;
        let (mut have_keys, mut newest) = (false, None::<i64>);
        for meta in history.record_metas() {
            have_keys |= meta.key.is_some();
            newest = newest.max(meta.ts);
        }
        let has_reads = if around.recreated.is_empty() {
            let mut polls = history.client_ops(Op::reads, |kind| kind == Kind::Ok);
            polls.any(|row| history.polled(row).any(|records| !records.is_empty()))
        } else {
            index.keys().any(|(_, key)| key.totals.read > 0)
        };
        let has_unsent = !history.claims.states(Claim::StartedEmpty)
            && index.keys().any(|(_, key)| key.slots_with(Sign::Unsent).len() > 0);
        Overall {
            has_reads,
            has_unsent,
            names_keys: have_keys || history.says(Field::RecordKey),
            newest,
        }
    }
}
