//! What the exposures of stored data mean under the settings of a history.

use crate::brokers::exposure::{Coordinator, Exposed, Exposure, Risk, Span};
use crate::period::Period;
use crate::rows::{FaultTimeline, Op, Recording};
use perjury_history::{Configuration, KeyId, MopRef};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

/// The rows from one to another, both included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rows {
    /// The first.
    pub first: usize,
    /// The last.
    pub last: usize,
}

impl Rows {
    /// All rows from this one on.
    pub const fn since(first: usize) -> Self {
        Rows { first, last: usize::MAX }
    }
}

/// What faults may have done to the logs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Harms {
    /// An unclean election was requested, which topic settings do not prevent.
    pub elects_unclean: bool,
    /// Some replicas lost unsynced data.
    pub(crate) hits_some: bool,
    /// All in-sync replicas did at once.
    pub hits_all: bool,
    /// Synced data was destroyed too, so an fsync was no protection.
    pub hits_synced: bool,
}

impl Harms {
    fn or(self, other: Harms) -> Harms {
        Harms {
            elects_unclean: self.elects_unclean || other.elects_unclean,
            hits_some: self.hits_some || other.hits_some,
            hits_all: self.hits_all || other.hits_all,
            hits_synced: self.hits_synced || other.hits_synced,
        }
    }
}

/// Says whether something is exposed to an event of this kind that passes a test.
pub(crate) type IsExposed<'a> = &'a dyn Fn(Risk, &dyn Fn(&Exposure) -> bool) -> bool;

/// What may cut a committed log.
#[derive(Debug)]
pub(crate) struct Risks {
    /// The rows in which clients did or saw anything.
    pub(crate) observed: Rows,
    /// Whether the history has ended, so that no row of an election is yet to come.
    pub(crate) is_complete: bool,
    /// Whether some fault destroyed data, or an unclean election was requested.
    pub(crate) has_any: bool,
    /// By topic-partition, and then those of the coordinators in use. Empty if nothing can cut a log.
    logs: Vec<Arc<Exposed>>,
    every_log: OnceLock<Exposed>,
    /// By the row of each operation that sends, what has put its records at risk since.
    of_sends: OnceLock<Vec<Harms>>,
    /// What the header asks for, if the rows do not say when that happened.
    unplaced: Harms,
    /// The rows of the faults that destroy even what was synced.
    of_synced: BTreeSet<usize>,
    config: Configuration,
    has_transactions: bool,
}

impl Risks {
    pub(crate) fn of(
        history: &Recording<'_>,
        around: &FaultTimeline,
        config: &Configuration,
        coordinators: &[Coordinator],
    ) -> Self {
        let exposures = &around.cluster.exposures;
        let has_losses = exposures.has_fault(Risk::Storage);
        let hits_some = history.asks_to_take_data() && (history.first() > 0 || !has_losses);
        let hits_synced = hits_some && history.asks_to_take_synced_data();
        let has_any = has_losses || hits_some || exposures.has_requests();
        let mut logs = Vec::new();
        if has_any || config.unclean_leader_election == Some(true) {
            let names = (0..).take(history.keys_len()).map(|id| history.key(KeyId(id)).to_string());
            logs.extend(names.map(|name| exposures.of(&name)).cloned());
            logs.extend(coordinators.iter().map(|one| exposures.of_coordinator(*one)).cloned());
        }
        let losses = exposures.anywhere().all(Risk::Storage).filter_map(|one| one.event.row());
        let has_ended = around.is_done || !around.is_watch;
        Risks {
            observed: observed(history, around),
            is_complete: has_ended && around.final_read.as_ref().is_some_and(|read| read.completed),
            has_any,
            logs,
            every_log: OnceLock::new(),
            of_sends: OnceLock::new(),
            unplaced: Harms { hits_some, hits_synced, ..Harms::default() },
            of_synced: losses
                .filter(|row| !history.spares_synced_data(history.spelling(*row)))
                .collect(),
            config: config.clone(),
            has_transactions: coordinators.contains(&Coordinator::Transaction),
        }
    }

    /// These rows with their times. Nothing was sent before clients began, and no damage was seen after they had finished.
    pub(crate) fn span(&self, history: &Recording<'_>, rows: Rows) -> Span {
        let last = if rows.last < history.len() { rows.last } else { self.observed.last };
        let first = rows.first.max(self.observed.first).min(last);
        let time = |row: usize| (row < history.len()).then(|| history.time(row)).flatten();
        let (from, to) = (time(first).unwrap_or(i64::MIN), time(last).unwrap_or(i64::MAX));
        Span { first, last, period: Period { from: from.min(to), to } }
    }

    /// What can have cut any log of the history. One transaction may write to all of them.
    pub(crate) fn every_log(&self) -> &Exposed {
        self.every_log.get_or_init(|| {
            let mut logs = Vec::from_iter(&self.logs);
            logs.dedup_by(|a, b| Arc::ptr_eq(a, b));
            let cuts = logs.iter().flat_map(|log| {
                [Risk::Storage, Risk::UncleanElection, Risk::RequestedElection]
                    .map(|risk| log.all(risk))
            });
            cuts.flatten().copied().collect()
        })
    }

    /// Whether the header asks for faults that destroy data, and the rows do not say when they were.
    pub(crate) fn has_unplaced(&self) -> bool {
        self.unplaced.hits_some
    }

    /// Whether all replicas may lack what a fault destroyed.
    fn hits_all(&self, one: &Exposure) -> bool {
        // If as many lost data as have to be in sync, the others may have been behind.
        let in_sync = self.config.min_insync_replicas.unwrap_or(1).max(2) as usize;
        let hit =
            if one.lacking.lost < in_sync { one.lacking.lost } else { one.lacking.lost_or_behind };
        hit == usize::MAX || self.config.replication_factor.is_some_and(|all| hit >= all as usize)
    }

    /// Whether clients can meet what a fault destroyed. A follower fetches that again, unless no other replica has it.
    pub(crate) fn is_met(&self, one: &Exposure) -> bool {
        one.reaches_leader
            || self.config.follower_reads == Some(true)
            || (one.lacking.lost > 1 && self.hits_all(one))
    }

    /// What may have harmed something that is so exposed.
    pub(crate) fn harms(&self, is_exposed: IsExposed<'_>) -> Harms {
        if !self.has_any {
            return Harms::default();
        }
        let has_lost = |is_it: &dyn Fn(&Exposure) -> bool| {
            is_exposed(Risk::Storage, &|one| self.is_met(one) && is_it(one))
        };
        self.unplaced.or(Harms {
            elects_unclean: is_exposed(Risk::RequestedElection, &|_| true),
            hits_some: has_lost(&|one| !self.hits_all(one)),
            hits_all: has_lost(&|one| self.hits_all(one)),
            hits_synced: has_lost(&|one| {
                one.event.row().is_some_and(|row| self.of_synced.contains(&row))
            }),
        })
    }

    fn harms_to(&self, log: &Exposed, span: Span) -> Harms {
        self.harms(&|risk, is_it| log.find(risk, span, is_it).is_some())
    }

    /// What may have harmed any log while clients used it.
    pub(crate) fn worst(&self, history: &Recording<'_>) -> Harms {
        let span = self.span(history, Rows::since(0));
        self.logs.iter().fold(self.unplaced, |all, log| all.or(self.harms_to(log, span)))
    }

    /// What may have harmed the records that the operation of this row sent.
    pub(crate) fn of_send(&self, history: &Recording<'_>, row: usize) -> Harms {
        let of_row = |row: usize| {
            let other = history.pair(row);
            let span = self.span(history, Rows::since(other.map_or(0, |other| other.min(row))));
            if self.has_transactions {
                return self.harms_to(self.every_log(), span);
            }
            let mops = [row].into_iter().chain(other).flat_map(|row| history.mops(row));
            let keys = BTreeSet::from_iter(mops.filter_map(|mop| match mop {
                MopRef::Send { key, .. } => Some(key),
                _ => None,
            }));
            let harms = keys.into_iter().map(|id| self.harms_to(&self.logs[id.index()], span));
            harms.fold(self.unplaced, Harms::or)
        };
        let of_all = || {
            let mut all = vec![Harms::default(); history.len()];
            history.client_ops(Op::writes, |_| true).for_each(|row| all[row] = of_row(row));
            all
        };
        if self.has_any { self.of_sends.get_or_init(of_all)[row] } else { Harms::default() }
    }
}

/// The rows from the first operation to the last that can show damage.
fn observed(history: &Recording<'_>, around: &FaultTimeline) -> Rows {
    let is_operation = |row: &usize| {
        history.process(*row).is_some_and(|one| one.is_client())
            && !matches!(history.op(*row), Op::ElectLeaders | Op::ElectUnclean)
    };
    let last = [
        (0..history.len()).rfind(is_operation),
        around.final_read.as_ref().map(|read| read.end),
        around.beginnings.last().map(|(row, _)| *row),
        around.recoveries.last().map(|(row, _)| *row),
    ];
    Rows {
        first: (0..history.len()).find(is_operation).unwrap_or(0),
        last: last.into_iter().flatten().max().unwrap_or(usize::MAX),
    }
}
