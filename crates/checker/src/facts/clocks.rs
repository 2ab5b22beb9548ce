//! Whether one clock timed all clients.
//!
//! The order of rows is real time only if one recorder wrote them all. Logs of several machines are merged by their clocks, which may be
//! apart by any amount. A history whose clients name different hosts may be such a merge. Then only the rows of one process, or of processes
//! on one host, are certainly in order. Unix times alone show nothing: many a single recorder writes them.

use super::observed::to_text;
use super::promises::is_printed;
use crate::options::Contract;
use perjury_history::{History, Process};
use std::collections::{BTreeMap, BTreeSet};

/// The fields in which a client names its machine.
const HOSTS: [&str; 4] = ["host", "hostname", "machine", "pod"];

/// Whether this is a Unix time of the years 2001 to 2065, in milliseconds, microseconds or nanoseconds.
fn is_unix(time: i64) -> bool {
    [1_000, 1_000_000, 1_000_000_000]
        .iter()
        .any(|unit| (1_000_000_000..3_000_000_000).contains(&(time / unit)))
}

/// The clocks of a history.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    /// Whether the order of rows counts as real time whatever they show: the recorder is Perjury's, the reference checker assumes it, or the
    /// reader of Kafka's tools has already dealt with it.
    pub(crate) are_trusted: bool,
    /// Whether the clients name different hosts.
    pub(crate) are_several: bool,
    /// Whether no host is named and the times are Unix times, by which the logs of several machines can be merged.
    pub(crate) are_unix: bool,
    hosts: BTreeMap<Process, String>,
    /// Whether clients name a single host, which is then also that of the nemesis.
    has_one_host: bool,
}

impl Clocks {
    /// Reads the first time and the names of hosts.
    pub(crate) fn of(history: &History, contract: Contract) -> Self {
        if history.header.workload.is_some() || contract == Contract::Jepsen || is_printed(history)
        {
            return Clocks { are_trusted: true, ..Clocks::default() };
        }
        let hosts = hosts(history).unwrap_or_default();
        let are_unix =
            hosts.is_empty() && !history.is_empty() && history.time(0).is_some_and(is_unix);
        let count = hosts.values().collect::<BTreeSet<_>>().len();
        let (are_several, has_one_host) = (count > 1, count == 1);
        Clocks { are_trusted: false, are_several, are_unix, hosts, has_one_host }
    }

    /// Whether these rows are of one process or one host.
    pub(crate) fn are_of_one(
        &self,
        history: &History,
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
    pub(crate) fn agree(&self, history: &History, rows: impl IntoIterator<Item = usize>) -> bool {
        !self.are_several || self.are_of_one(history, rows)
    }
}

/// The host of each client that names one. `None` if a client names several: those are the brokers that it spoke to.
fn hosts(history: &History) -> Option<BTreeMap<Process, String>> {
    let named = |row: usize| {
        let fields = &history.extra(row)?.ext;
        let host = HOSTS.iter().find_map(|name| fields.get(*name))?;
        Some((history.process(row).filter(|process| process.is_client())?, to_text(host)))
    };
    let mut all = BTreeMap::new();
    for (process, host) in history.rows_that_may_have(&HOSTS).filter_map(named) {
        if *all.entry(process).or_insert_with(|| host.clone()) != host {
            return None;
        }
    }
    Some(all)
}
