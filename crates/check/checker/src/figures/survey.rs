//! The figures that take every row of a history and none of its tables.

use super::counts::{self, OkOps};
use crate::report::Counts;
use perjury_history::Kind;
use perjury_model::Period;
use perjury_model::rows::{
    FaultTimeline, Op, Recorder, Recording, is_client, is_intended, may_be_timeout,
};
use std::collections::BTreeMap;

/// The survey of a history.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    /// The times of the first and the last row of a client.
    first_time: Option<i64>,
    last_time: Option<i64>,
    /// The outcomes and errors of operations.
    pub(crate) counts: Counts,
    pub(crate) ok: OkOps,
    /// How many operations there are of each kind that the plan demands.
    pub(crate) demanded: Vec<u64>,
    /// How many sends, polls and transactions of a run ended in each error while there was no fault.
    pub(crate) calm_errors: BTreeMap<String, u64>,
}

impl Survey {
    pub(crate) fn of(history: &Recording<'_>, around: &FaultTimeline) -> Self {
        let time_of_client = |row: usize| history.time(row).filter(|_| is_client(history, row));
        let rows = 0..history.len();
        Survey {
            first_time: rows.clone().find_map(time_of_client),
            last_time: rows.rev().find_map(time_of_client),
            calm_errors: calm_errors(history, around),
            counts: counts::operations(history),
            ok: OkOps::count(history, &bands(around)),
            demanded: history.demands().iter().map(|one| history.done(one)).collect(),
        }
    }

    /// When clients were at work; always, if their rows have no times.
    pub(crate) fn period(&self) -> Period {
        Period { from: self.first_time.unwrap_or(i64::MIN), to: self.last_time.unwrap_or(i64::MAX) }
    }
}

fn calm_errors(history: &Recording<'_>, around: &FaultTimeline) -> BTreeMap<String, u64> {
    let (mut all, is_asked) =
        (BTreeMap::new(), history.recorder == Recorder::Perjury && !around.is_watch);
    // A timeout counts as a fault's for as long as a request takes to time out.
    const TIMEOUT_NS: i64 = 15_000_000_000;
    let is_meant =
        |op: Op| is_asked && matches!(op, Op::Send | Op::Poll | Op::Txn | Op::ShareFetch);
    for row in history.client_ops(is_meant, |kind| matches!(kind, Kind::Fail | Kind::Info)) {
        let (Some(error), Some(time)) = (history.error(row), history.time(row)) else { continue };
        let is_timeout = may_be_timeout(history, row);
        let since = if is_timeout { time.saturating_sub(TIMEOUT_NS) } else { time };
        let is_planned = history.op(row) == Op::Txn && is_intended(error);
        if !is_planned && around.cluster.faults.last_during(since, time, |_| true).is_none() {
            *all.entry(error.code.clone()).or_default() += 1;
        }
    }
    all
}

/// The bands of witnessed faults, merged.
fn bands(around: &FaultTimeline) -> Vec<(i64, i64)> {
    let witnessed = around.cluster.faults.tests(Period::ALWAYS);
    let mut all: Vec<(i64, i64)> =
        witnessed.filter_map(|f| Some((f.start?, around.end_of(f)?))).collect();
    all.sort_unstable();
    let mut merged: Vec<(i64, i64)> = Vec::new();
    for (start, end) in all {
        match merged.last_mut() {
            Some((_, last)) if start <= *last => *last = (*last).max(end),
            _ => merged.push((start, end)),
        }
    }
    merged
}
