//! How each transaction ended, and by which request.
//!
//! An EndTxn request does not say which transaction it ends. If it arrives late, it ends the one that its producer has open then
//! (KAFKA-17754). The history shows such a request, and the log shows whether it had an effect.

use crate::answer::Answer;
use crate::brokers::cluster::Cluster;
use crate::brokers::exposure::{Risk, Span};
use crate::brokers::stored::{StoredMarker, StoredRecord};
use crate::period::Period;
use perjury_history::{Kind, Process};
use std::collections::BTreeMap;

/// For how long an unanswered EndTxn may still be on its way. Without a bound, it would account for all that its producer does later.
const IN_FLIGHT_NS: i64 = 5_000_000_000;
/// By how much a marker's time may be too late: its timestamp and the start of the history are both in whole milliseconds.
const MARKER_ROUNDING_NS: i64 = 2_000_000;

/// A transaction as its producer saw it.
#[derive(Debug, Clone, Copy)]
pub struct Transaction {
    /// The row of its completion.
    pub row: usize,
    /// The row of its invocation.
    pub invoked: Option<usize>,
    /// The process of its producer.
    pub process: Option<Process>,
    /// What its producer was told.
    pub outcome: Kind,
    /// When it was invoked.
    pub began: Option<i64>,
    /// When it completed.
    pub ended: Option<i64>,
    /// When its producer asked to commit it.
    pub commit_at: Option<i64>,
    /// Whether one of its EndTxn requests got no answer, and was sent again.
    pub has_unanswered_end: bool,
    /// Whether the coordinator refused a request of it, because it had been ended already.
    pub was_refused: bool,
}

/// The sign of an EndTxn request that was meant for an earlier transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LateRequest {
    /// The fault that had held it back was healed in this row.
    Delivered(usize),
    /// The earlier transaction, which completed in this row, got no answer to it.
    Unanswered(usize),
}

/// The last moment at which a transaction can have been open.
#[derive(Debug, Clone, Copy)]
pub struct OpenUntil {
    /// Its row.
    pub row: usize,
    /// Its time.
    pub time: Option<i64>,
}

/// How a transaction ended in one log.
#[derive(Debug, Clone, Copy)]
pub struct Ending {
    /// The marker that decides its first record there, unless none follows it.
    pub marker: Option<StoredMarker>,
    /// Whether that marker belongs to a later transaction of the producer, so that its own is missing.
    pub is_shared: bool,
    /// Whether that marker was written before the producer asked for it, or commits what the producer aborted.
    pub is_unasked: bool,
}

impl Ending {
    /// Whether the transaction was still open in this log at this time.
    #[must_use]
    pub fn was_open_at(&self, time: i64) -> bool {
        self.marker.is_none_or(|marker| time < marker.time.saturating_sub(MARKER_ROUNDING_NS))
    }

    /// Whether its own marker aborts it.
    #[must_use]
    pub fn is_aborted(&self) -> bool {
        !self.is_shared && self.marker.is_some_and(|marker| !marker.is_commit)
    }
}

/// The transactions of all producers.
#[derive(Debug, Default)]
pub struct Transactions {
    /// In the order of their rows.
    all: Vec<Transaction>,
    /// Their positions by producer.
    by_process: BTreeMap<Option<Process>, Vec<usize>>,
}

impl FromIterator<Transaction> for Transactions {
    fn from_iter<I: IntoIterator<Item = Transaction>>(all: I) -> Self {
        let (all, mut by_process) = (Vec::from_iter(all), BTreeMap::<_, Vec<_>>::new());
        for (at, one) in all.iter().enumerate() {
            by_process.entry(one.process).or_default().push(at);
        }
        Transactions { all, by_process }
    }
}

impl Transactions {
    /// The transaction that completed in this row.
    #[must_use]
    pub fn ended_in(&self, row: usize) -> Option<&Transaction> {
        self.all.binary_search_by_key(&row, |one| one.row).ok().map(|at| &self.all[at])
    }

    /// The transactions that were aborted, as far as their producers know.
    pub fn aborted(&self) -> impl Iterator<Item = &Transaction> {
        self.all.iter().filter(|one| one.outcome == Kind::Fail)
    }

    /// The positions of its producer's transactions before it, and from it on.
    fn split(&self, own: &Transaction) -> (&[usize], &[usize]) {
        let all = self.by_process.get(&own.process).map_or(&[][..], Vec::as_slice);
        all.split_at(all.partition_point(|at| self.all[*at].row < own.row))
    }

    /// The later transactions of its producer.
    pub fn after(&self, own: &Transaction) -> impl Iterator<Item = &Transaction> + use<'_> {
        self.split(own).1.iter().skip(1).map(|at| &self.all[*at])
    }

    /// The earlier transactions of its producer, the last one first.
    fn before(&self, own: &Transaction) -> impl Iterator<Item = &Transaction> + use<'_> {
        self.split(own).0.iter().rev().map(|at| &self.all[*at])
    }

    /// The transaction in which the coordinator said that this one had been ended already. A client need not report that its abort
    /// was refused, and then its next transaction is.
    #[must_use]
    pub fn refusal<'t>(&'t self, own: &'t Transaction) -> Option<&'t Transaction> {
        let next = self.after(own).next().filter(|_| own.outcome != Kind::Ok);
        [own].into_iter().chain(next).find(|one| one.was_refused)
    }

    /// Whether a commit of its own producer can have arrived late without any sign: the producer had sent one shortly before, and the
    /// coordinator was applying such requests at that time. Where Perjury has delayed such requests, it has seen them.
    #[must_use]
    pub fn may_have_unseen_commit(&self, cluster: &Cluster, own: &Transaction) -> bool {
        let since = own.began.map(|time| time.saturating_sub(IN_FLIGHT_NS));
        let mut recent = self.before(own).take_while(|earlier| earlier.ended >= since);
        cluster.faults.delaying("EndTxn").next().is_none()
            && recent.any(|earlier| earlier.outcome == Kind::Ok)
            && self.is_near_refusal(own)
    }

    /// Whether the coordinator ended the transaction of any producer unasked at about its time.
    #[must_use]
    pub fn is_near_refusal(&self, own: &Transaction) -> bool {
        let since = own.began.map(|time| time.saturating_sub(IN_FLIGHT_NS));
        let until = own.ended.map(|time| time.saturating_add(IN_FLIGHT_NS));
        let later = &self.all[self.all.partition_point(|one| one.ended < since)..];
        later.iter().take_while(|one| one.ended <= until).any(|one| one.was_refused)
    }

    /// The request of its own producer, to commit or to abort, that can have arrived while a transaction was open.
    #[must_use]
    pub fn late_request(
        &self,
        cluster: &Cluster,
        own: &Transaction,
        is_commit: bool,
        until: OpenUntil,
    ) -> Answer<LateRequest> {
        // Where Perjury has delayed such requests, its own record of them decides.
        if cluster.faults.delaying("EndTxn").next().is_some() {
            let released = self.delivery(cluster, own, is_commit, until);
            return released
                .map_or(Answer::RuledOut, |row| Answer::Shown(LateRequest::Delivered(row)));
        }
        let outcome = if is_commit { Kind::Ok } else { Kind::Fail };
        let since = own.began.map(|time| time.saturating_sub(IN_FLIGHT_NS));
        let mut recent = self.before(own).take_while(|earlier| earlier.ended >= since);
        let unanswered = recent.find(|one| one.outcome == outcome && one.has_unanswered_end);
        unanswered
            .map_or(Answer::NotRecorded, |one| Answer::Shown(LateRequest::Unanswered(one.row)))
    }

    /// Whether an EndTxn request that a fault had held back arrived while its producer had a later transaction open.
    #[must_use]
    pub fn have_met_late_request(&self, cluster: &Cluster) -> bool {
        self.all.iter().any(|own| {
            let until = OpenUntil { row: own.row, time: own.ended };
            [true, false]
                .into_iter()
                .any(|is_commit| self.delivery(cluster, own, is_commit, until).is_some())
        })
    }

    /// The row in which a fault released such a request.
    fn delivery(
        &self,
        cluster: &Cluster,
        own: &Transaction,
        is_commit: bool,
        until: OpenUntil,
    ) -> Option<usize> {
        let (invoked, mut delays) = (own.invoked?, cluster.faults.delaying("EndTxn"));
        if let Some(requests) = &cluster.late_ends {
            let (began, until) = (own.began?, until.time?);
            let request = requests.iter().find(|one| {
                own.process == Some(Process::Client(one.process))
                    && one.committed == is_commit
                    && one.sent < began
                    && (began..=until).contains(&one.arrived)
            })?;
            return delays.rfind(|fault| fault.start <= Some(request.sent))?.released_in;
        }
        // An older recorder did not note whose requests it held. The producer must at least have ended a transaction so meanwhile.
        let other_outcome = if is_commit { Kind::Fail } else { Kind::Ok };
        let holding = delays.find(|fault| {
            let mut meanwhile = self.before(own).take_while(|earlier| earlier.row >= fault.row);
            fault.healed_in > Some(invoked)
                && fault.released_in < Some(until.row)
                && meanwhile.any(|earlier| earlier.outcome != other_outcome)
        });
        holding?.released_in
    }
}

impl Cluster {
    /// How a transaction ended in a log. `values` are its records there in the order of sending.
    #[must_use]
    pub fn ending(&self, key: &str, own: &Transaction, values: &[i64]) -> Answer<Ending> {
        // A marker has the time of its leader's clock.
        let (first, last) = (own.invoked.unwrap_or(0), self.stored.read_in(key).unwrap_or(0));
        let span = Span { first, last, period: Period::ALWAYS };
        if self.exposures.of(key).find(Risk::Clock, span, |one| one.reaches_leader).is_some() {
            return Answer::NotRecorded;
        }
        let copies = values.iter().filter_map(|value| self.stored.copies(key, *value).event());
        let records = Vec::from_iter(copies.flatten());
        let is_known =
            |first: &&StoredRecord| first.marker.is_some() || !self.stored.is_partial(key);
        let Some(first) = records.first().filter(is_known) else { return Answer::NotRecorded };
        let is_shared = first.marker.is_some_and(|marker| {
            // The coordinator raises the epoch when it aborts a later transaction of its own accord.
            let is_of_coordinator = !marker.is_commit && marker.epoch > first.batch.epoch;
            records.iter().all(|record| record.offset < marker.last_record)
                || (own.outcome == Kind::Ok && is_of_coordinator)
        });
        let is_unasked = first.marker.is_some_and(|marker| {
            records.iter().any(|record| record.offset > marker.offset)
                || own.commit_at.is_some_and(|asked| marker.time < asked)
                || (own.outcome == Kind::Fail && marker.is_commit && !is_shared)
        });
        Answer::Shown(Ending { marker: first.marker, is_shared, is_unasked })
    }
}
