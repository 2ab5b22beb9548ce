//! When sends to each topic-partition failed or waited.

use crate::view::source::{OpSummary, Source};
use perjury_history::{F, Kind};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// A send that takes this long has waited.
const SLOW_NS: u64 = 500_000_000;
/// How many topic-partitions are listed.
const KEYS_MAX: usize = 12;

/// The times in which sends to one topic-partition failed, or took half a second or more.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Stalled {
    key: String,
    /// The start and the end of each, ns.
    spans: Vec<[i64; 2]>,
}

/// Collects them from operations in the order of their invocations.
pub(crate) struct Stalls {
    /// Spans that are closer than this are drawn as one.
    step: i64,
    by_key: BTreeMap<String, Vec<[i64; 2]>>,
}

impl Stalls {
    pub(crate) fn new(step: i64) -> Self {
        Stalls { step, by_key: BTreeMap::new() }
    }

    pub(crate) fn add<S: Source>(&mut self, source: &S, op: &OpSummary) {
        let has_stalled = op.kind != Kind::Ok || op.latency_ns() >= Some(SLOW_NS);
        if has_stalled
            && source.f_name(op.f) == F::Send.as_str()
            && let (Some(start), Some(end), Some(key)) = (op.start, op.end, source.first_key(op))
        {
            let spans = self.by_key.entry(key).or_default();
            match spans.last_mut() {
                Some([_, last]) if start <= last.saturating_add(self.step) => {
                    *last = end.max(*last)
                }
                _ => spans.push([start, end]),
            }
        }
    }

    /// The topic-partitions with the longest spans, the worst first.
    pub(crate) fn finish(self) -> Vec<Stalled> {
        let mut all =
            Vec::from_iter(self.by_key.into_iter().map(|(key, spans)| Stalled { key, spans }));
        all.sort_by_cached_key(|one| {
            one.spans.iter().map(|[start, end]| start.saturating_sub(*end)).min()
        });
        all.truncate(KEYS_MAX);
        all
    }
}
