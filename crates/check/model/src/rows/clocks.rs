//! Whether one clock timed all clients.
//!
//! The order of rows is real time only if one recorder wrote them all. Logs of several machines are merged by their clocks, which may be
//! apart by any amount. A history whose clients name different hosts may be such a merge. Then only the rows of one process, or of processes
//! on one host, are certainly in order. Unix times alone show nothing: many a single recorder writes them.

use super::field::Field;
use super::recorder::Recorder;
use super::recording::Recording;
use super::values::to_text;
use crate::options::Contract;
use perjury_history::{Claim, ProblemKind, Process};
use std::collections::{BTreeMap, BTreeSet};

/// Whether this is a Unix time of the years 2001 to 2065, in milliseconds, microseconds or nanoseconds.
fn is_unix(time: i64) -> bool {
    [1_000, 1_000_000, 1_000_000_000]
        .iter()
        .any(|unit| (1_000_000_000..3_000_000_000).contains(&(time / unit)))
}

/// The clocks of a history.
#[derive(Debug, Default)]
pub struct Clocks {
    /// Whether the order of rows counts as real time whatever they show: somebody states that, the reference checker assumes it, or the
    /// reader of Kafka's tools has already dealt with it.
    pub(crate) are_trusted: bool,
    /// Whether there may be several: the claim `one-clock` does not hold.
    pub(crate) are_several: bool,
    /// Whether no host is named and the times are Unix times, by which the logs of several machines can be merged.
    pub are_unix: bool,
    hosts: BTreeMap<Process, String>,
    /// Whether clients name a single host, which is then also that of the nemesis.
    has_one_host: bool,
}

impl Clocks {
    /// Reads the first time and the names of hosts.
    pub(crate) fn of(history: &Recording<'_>, contract: Contract) -> Self {
        let are_several = !history.claims.has(Claim::OneClock);
        let is_sure =
            history.claims.states(Claim::OneClock) || history.recorder == Recorder::Printed;
        if contract == Contract::Jepsen || (is_sure && !are_several) {
            return Clocks { are_trusted: true, ..Clocks::default() };
        }
        let hosts = hosts(history).unwrap_or_default();
        let are_unix =
            hosts.is_empty() && !history.is_empty() && history.time(0).is_some_and(is_unix);
        let has_one_host = hosts.values().collect::<BTreeSet<_>>().len() == 1;
        Clocks { are_trusted: false, are_several, are_unix, hosts, has_one_host }
    }

    /// Why the claim `one-clock` does not hold, as the end of a sentence.
    pub fn doubt(&self, history: &Recording<'_>) -> Option<&'static str> {
        self.are_several.then(|| match () {
            () if has_several_hosts(history) => "the clients ran on several hosts",
            () if is_time_reversed(history) => {
                "time goes back, as where the logs of clients are joined"
            }
            () => "the history does not claim one clock",
        })
    }

    /// Whether these rows are of one process or one host.
    pub fn are_of_one(
        &self,
        history: &Recording<'_>,
        rows: impl IntoIterator<Item = usize>,
    ) -> bool {
        let clock = |row: usize| {
            let process = history.process(row);
            process.and_then(|process| self.hosts.get(&process)).ok_or(process)
        };
        let counts = |row: &usize| {
            !self.has_one_host || history.process(*row).is_none_or(Process::is_client)
        };
        let mut all = rows.into_iter().filter(counts).map(clock);
        all.next().is_none_or(|first| all.all(|other| other == first))
    }

    /// Whether the order of these rows is their order in real time.
    pub(crate) fn agree(
        &self,
        history: &Recording<'_>,
        rows: impl IntoIterator<Item = usize>,
    ) -> bool {
        !self.are_several || self.are_of_one(history, rows)
    }
}

/// The host of each client that names one. `None` if a client names several: those are the brokers that it spoke to.
fn hosts(history: &Recording<'_>) -> Option<BTreeMap<Process, String>> {
    let named = |row: usize| {
        let host = Field::Host.in_row(history, row)?;
        Some((history.process(row).filter(|process| process.is_client())?, to_text(host)))
    };
    let mut all = BTreeMap::new();
    for (process, host) in history.rows_that_may_have(Field::Host.names()).filter_map(named) {
        if *all.entry(process).or_insert_with(|| host.clone()) != host {
            return None;
        }
    }
    Some(all)
}

/// Whether the clients name different hosts.
pub(super) fn has_several_hosts(history: &Recording<'_>) -> bool {
    hosts(history).is_some_and(|hosts| hosts.values().collect::<BTreeSet<_>>().len() > 1)
}

/// Whether time goes back by more than the noise of a clock.
pub(super) fn is_time_reversed(history: &Recording<'_>) -> bool {
    history.has_time_going_back()
        && history.problems().iter().any(|problem| problem.kind == ProblemKind::ReversedTime)
}
