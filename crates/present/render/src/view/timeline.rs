//! The run over time: latency points, rates, fault bands, leader changes.

use crate::view::cluster_timeline::{Band, ClusterTimeline, Leader, Mark};
use crate::view::sample::{Sampler, quotas};
use crate::view::source::{OpSummary, Source};
use crate::view::stalls::{Stalled, Stalls};
use perjury_history::Kind;
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;

/// About how many steps the rate has.
const RATE_STEPS: i64 = 240;

/// One operation of the latency chart.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Point {
    /// The index of its completion, or of its invocation when it has none.
    i: usize,
    /// When it was invoked, ns.
    t: i64,
    /// How long it took; absent when it never completed.
    ms: Option<f64>,
    f: String,
    #[serde(rename = "type")]
    kind: Kind,
    key: Option<String>,
}

/// How many operations completed within one step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Rate {
    /// The start of the step, ns.
    t: i64,
    ok: u64,
    fail: u64,
    info: u64,
}

/// The number of ok operations that began within one step of the rate and had a similar latency.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Heat {
    f: String,
    /// The start of the step, ns.
    t: i64,
    /// The lower bound of their latency, µs. All took less than twice as long.
    us: u64,
    n: u64,
}

/// The response of the timeline route.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
pub struct Timeline {
    /// The time of the last event, ns.
    duration: i64,
    /// The window that the points and the rate cover, ns.
    from: i64,
    to: i64,
    points: Vec<Point>,
    /// How many operations the window has; more than there are points when `sampled`.
    operations: usize,
    sampled: bool,
    bands: Vec<Band>,
    leaders: Vec<Leader>,
    marks: Vec<Mark>,
    /// The topic-partitions whose sends stalled longest in the window.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    stalls: Vec<Stalled>,
    rate: Vec<Rate>,
    /// The latencies of all operations, even if the points are only a sample.
    heat: Vec<Heat>,
    /// The length of a step of the rate, ns.
    rate_step: i64,
}

/// Builds the timeline of the window from `from` to `to` (ns, closed) with at most `points` points. Bands, leader changes
/// and marks are those of the whole run: they say where to look. The operations are visited twice, and no more of them are
/// held than are drawn.
///
/// # Errors
/// Any error from reading the source.
pub fn timeline<S: Source>(
    source: &S,
    from: Option<i64>,
    to: Option<i64>,
    points: usize,
) -> Result<Timeline, S::Error> {
    let duration = source.duration();
    let from = from.unwrap_or(0).clamp(0, duration);
    let to = to.unwrap_or(duration).clamp(from, duration);
    let ClusterTimeline { bands, leaders, marks } = source.cluster_timeline();
    let rate_step = rate_step(to - from);
    let mut steps = Steps::new(from, to, rate_step);
    let mut stalls = Stalls::new(rate_step);
    let mut classes: BTreeMap<Class, usize> = BTreeMap::new();
    let mut cells: BTreeMap<Cell, u64> = BTreeMap::new();
    source.visit(Some(from), Some(to), &mut |op| {
        if op.is_client() {
            op.end.iter().for_each(|t| steps.count(*t, op.kind));
            if begins_within(op, from, to) || op.end.is_some_and(|end| (from..=to).contains(&end)) {
                stalls.add(source, op);
            }
            if begins_within(op, from, to) {
                *classes.entry((op.f, op.kind)).or_default() += 1;
                cell(op, rate_step).into_iter().for_each(|c| *cells.entry(c).or_default() += 1);
            }
        }
        Ok(())
    })?;
    let heat =
        cells.into_iter().map(|((f, t, us), n)| Heat { f: source.f_name(f).to_owned(), t, us, n });
    let heat = heat.collect();
    let operations = classes.values().sum();
    let mut pickers = pickers(source, classes, points);
    source.visit(Some(from), Some(to), &mut |op| {
        if op.is_client()
            && begins_within(op, from, to)
            && let Some(picker) = pickers.get_mut(&(op.f, op.kind))
        {
            picker.offer(op.latency_ms().unwrap_or(f64::MAX), *op);
        }
        Ok(())
    })?;
    let picked = pickers.into_values().flat_map(Sampler::finish);
    let mut points: Vec<Point> = picked.map(|op| point(source, &op)).collect();
    points.sort_by_key(|p| (p.t, p.i));
    Ok(Timeline {
        duration,
        from,
        to,
        sampled: points.len() < operations,
        points,
        operations,
        bands,
        leaders,
        marks,
        stalls: stalls.finish(),
        rate: steps.rates,
        heat,
        rate_step,
    })
}

fn begins_within(op: &OpSummary, from: i64, to: i64) -> bool {
    op.start.is_some_and(|start| start >= from && start <= to)
}

/// A function, the start of a step in ns, and the least latency in µs.
type Cell = (u8, i64, u64);

/// Where an operation that ended well is counted.
fn cell(op: &OpSummary, step: i64) -> Option<Cell> {
    let us = (op.latency_ns()? / 1000).max(1);
    (op.kind == Kind::Ok).then_some((op.f, op.start? / step * step, 1 << us.ilog2()))
}

fn point<S: Source>(source: &S, op: &OpSummary) -> Point {
    Point {
        i: op.op.row(),
        t: op.start.unwrap_or(0),
        ms: op.latency_ms(),
        f: source.f_name(op.f).to_owned(),
        kind: op.kind,
        key: source.first_key(op),
    }
}

/// A function and an outcome.
type Class = (u8, Kind);

/// What picks the points of each class, given how many operations of the window it has.
fn pickers<S: Source>(
    source: &S,
    counts: BTreeMap<Class, usize>,
    points: usize,
) -> BTreeMap<Class, Sampler<OpSummary>> {
    let mut classes: Vec<(Class, usize)> = counts.into_iter().filter(|(_, n)| *n > 0).collect();
    // By name, so that the share of each does not depend on which came first.
    classes.sort_by_key(|((f, kind), _)| (source.f_name(*f).to_owned(), *kind));
    let counts: Vec<usize> = classes.iter().map(|(_, count)| *count).collect();
    let quotas = quotas(&counts, points);
    let picker = |((class, count), quota)| (class, Sampler::new(count, quota));
    classes.into_iter().zip(quotas).map(picker).collect()
}

/// A round length of time that cuts `span` into about [`RATE_STEPS`] steps, at least a millisecond.
fn rate_step(span: i64) -> i64 {
    let mut unit = 1_000_000;
    while unit < i64::MAX / 100 {
        for factor in [1, 2, 5] {
            if span / (unit * factor) <= RATE_STEPS {
                return unit * factor;
            }
        }
        unit *= 10;
    }
    unit
}

struct Steps {
    from: i64,
    to: i64,
    step: i64,
    rates: Vec<Rate>,
}

impl Steps {
    fn new(from: i64, to: i64, step: i64) -> Steps {
        let first = from / step;
        let rates = (first..=to / step).map(|s| Rate { t: s * step, ok: 0, fail: 0, info: 0 });
        Steps { from, to, step, rates: rates.collect() }
    }

    fn count(&mut self, t: i64, kind: Kind) {
        if t < self.from || t > self.to {
            return;
        }
        let at = usize::try_from(t / self.step - self.from / self.step).unwrap_or_default();
        let Some(rate) = self.rates.get_mut(at) else { return };
        match kind {
            Kind::Ok => rate.ok += 1,
            Kind::Fail => rate.fail += 1,
            Kind::Info | Kind::Invoke => rate.info += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slow_and_failed_sends_are_spans_of_their_partitions() {
        let mut builder = perjury_history::HistoryBuilder::new(perjury_history::Header::default());
        let sends = [
            ("t-0", 0, 10, "ok"),
            ("t-2", 20, 700, "ok"),
            ("t-1", 1_000, 2_000, "info"),
            ("t-1", 2_001, 2_002, "fail"),
        ];
        let rows = sends
            .into_iter()
            .flat_map(|(key, start, end, kind)| [(key, start, "invoke"), (key, end, kind)]);
        for (index, (key, ms, kind)) in rows.enumerate() {
            let row = serde_json::json!({"index": index, "time": ms * 1_000_000_i64, "process": index / 2, "type": kind, "f": "send", "value": [["send", key, 1]]});
            builder.push(&serde_json::from_str(&row.to_string()).unwrap());
        }
        assert_eq!(
            serde_json::to_string(&timeline(&builder.finish(), None, None, 1).unwrap().stalls)
                .unwrap(),
            r#"[{"key":"t-1","spans":[[1000000000,2002000000]]},{"key":"t-2","spans":[[20000000,700000000]]}]"#
        );
    }

    #[test]
    fn steps_are_round_and_not_too_many() {
        assert_eq!(rate_step(0), 1_000_000);
        assert_eq!(rate_step(30_000_000_000), 200_000_000);
        assert_eq!(rate_step(3_600_000_000_000), 20_000_000_000);
        for span in [1, 999_999_999, 7_777_777_777, i64::MAX / 2] {
            assert!(span / rate_step(span) <= RATE_STEPS, "{span}");
        }
    }
}
