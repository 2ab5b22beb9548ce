//! Where the operations of a history come from: all of it in memory, or a file of which only parts are read.

use crate::view::cluster_timeline::{ClusterTimeline, TimelineBuilder};
use crate::view::filter::Touch;
use crate::view::operation::{Op, first_key, rows};
use perjury_history::{History, Kind, Process};
use std::convert::Infallible;

/// One operation, as charts and lists of all operations see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpSummary {
    /// Its rows.
    pub op: Op,
    /// Its process.
    pub process: Option<Process>,
    /// The number of its function: see [`Source::f_name`].
    pub f: u8,
    /// When its first row was, in nanoseconds since the start of the run.
    pub start: Option<i64>,
    /// When it ended; absent when it never did.
    pub end: Option<i64>,
    /// How it ended; one without completion counts as info, since it may have happened.
    pub kind: Kind,
    /// The number of its first key plus one; 0 when there is none. Only an index provides this field and the following
    /// ones.
    pub key: u32,
    /// The number of its error's code plus one; 0 when there is none.
    pub error: u16,
    /// A bit for each key that it touches.
    pub keys: u64,
}

impl OpSummary {
    /// Whether it is a client operation. Events without a process count as such.
    pub fn is_client(&self) -> bool {
        self.process.is_none_or(Process::is_client)
    }

    /// How long it took, in milliseconds, when both of its rows are there and their times known.
    pub fn latency_ms(&self) -> Option<f64> {
        #[expect(clippy::cast_precision_loss, reason = "latencies are far below 2^53 ns")]
        let ns = self.latency_ns()? as f64;
        // Microseconds are what a chart can show; more digits only make the answer longer.
        Some((ns / 1e3).round() / 1e3)
    }

    /// The latency in ns, never negative.
    pub fn latency_ns(&self) -> Option<u64> {
        self.op.invoke?;
        Some(u64::try_from(self.end?.saturating_sub(self.start?)).unwrap_or(0))
    }
}

/// What is called for each operation. An error ends the visit.
pub type Visit<'v, E> = dyn FnMut(&OpSummary) -> Result<(), E> + 'v;

/// Tests whether an operation matches a search.
pub type Seeker<'s, E> = Box<dyn FnMut(&OpSummary) -> Result<bool, E> + 's>;

/// A history whose operations can be visited in the order of their invocations.
pub trait Source {
    /// Why it cannot be read.
    type Error;

    /// The time of the last event, ns; 0 when there is none.
    fn duration(&self) -> i64;

    /// The faults and cluster observations.
    fn cluster_timeline(&self) -> ClusterTimeline;

    /// The name of a function.
    fn f_name(&self, f: u8) -> &str;

    /// The first key of the operation.
    fn first_key(&self, op: &OpSummary) -> Option<String>;

    /// The code of the error with which it ended.
    fn error_code(&self, op: &OpSummary) -> Option<&str>;

    /// Visits every operation that began or ended between these times (ns, closed), and perhaps others.
    ///
    /// # Errors
    /// The visitor's error, or any error from reading the history.
    fn visit(
        &self,
        since: Option<i64>,
        until: Option<i64>,
        visitor: &mut Visit<'_, Self::Error>,
    ) -> Result<(), Self::Error>;

    /// Returns a predicate for the operations that match `touch`.
    ///
    /// # Errors
    /// Any error from reading the history.
    fn seeker<'s>(&'s self, touch: &'s Touch) -> Result<Seeker<'s, Self::Error>, Self::Error>;
}

impl Source for History {
    type Error = Infallible;

    fn duration(&self) -> i64 {
        (0..self.len()).filter_map(|i| self.time(i)).max().unwrap_or(0).max(0)
    }

    fn cluster_timeline(&self) -> ClusterTimeline {
        let mut gathering = TimelineBuilder::default();
        (0..self.len()).for_each(|i| gathering.add(self, i));
        gathering.finish(self.duration())
    }

    fn f_name(&self, f: u8) -> &str {
        self.f_of(f).map_or("", |f| f.as_str())
    }

    fn first_key(&self, op: &OpSummary) -> Option<String> {
        first_key(self, op.op.row()).map(|k| self.key(k).to_string())
    }

    fn error_code(&self, op: &OpSummary) -> Option<&str> {
        op.op.complete.and_then(|c| self.error(c)).map(|e| e.code.as_str())
    }

    fn visit(
        &self,
        _: Option<i64>,
        _: Option<i64>,
        visitor: &mut Visit<'_, Infallible>,
    ) -> Result<(), Infallible> {
        for (op, process) in rows(self) {
            visitor(&OpSummary {
                op,
                process,
                f: self.f_id(op.first()),
                start: self.time(op.first()),
                end: op.complete.and_then(|c| self.time(c)),
                kind: op.outcome(self),
                key: 0,
                error: 0,
                keys: 0,
            })?;
        }
        Ok(())
    }

    fn seeker<'s>(&'s self, touch: &'s Touch) -> Result<Seeker<'s, Infallible>, Infallible> {
        Ok(Box::new(move |op| Ok(touch.is_in(self, op.op.row()))))
    }
}
