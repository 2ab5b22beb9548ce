//! Whether a log can have changed its leader. `acks=1` and `unclean.leader.election.enable` permit a loss only through that event.

use super::Context;
use super::risks::Rows;
use crate::observations::{Fault, Replicas, Term};
use perjury_history::{Acks, Claim, FaultDomain, FaultType, KeyId};

/// By how many nanoseconds an election may be seen late, and a deposed leader may hear of it late.
const DELAY: i64 = 10_000_000_000;

impl Context<'_> {
    /// Whether a topic-partition may have had a new or a deposed leader between two times. Nothing if the history cannot show that.
    pub(crate) fn may_have_elected(&self, key: &str, from: i64, to: i64) -> Option<bool> {
        let around = self.around;
        let is_shown =
            self.history.claims.has(Claim::AllFaults) && !around.has_known_foreign_faults();
        let replicas =
            around.nodes.of(key).filter(|replicas| is_shown && replicas.term_at(from).is_some())?;
        let deposes = |fault: &Fault| self.may_depose(fault, replicas);
        let from = from.saturating_sub(DELAY);
        let has_changed = |[old, new]: &[Term; 2]| {
            // A leader that is back after two epochs may have had a successor that nobody saw.
            let is_other = old.node != new.node
                || old.epoch.zip(new.epoch).is_none_or(|(old, new)| old.abs_diff(new) > 1);
            // An election does not precede the fault that caused it.
            is_other && (new.time <= to || around.last_during(to, new.time, deposes).is_none())
        };
        Some(
            around.last_during(from, to, deposes).is_some()
                || replicas
                    .terms_between(from, to.saturating_add(DELAY))
                    .array_windows()
                    .any(has_changed),
        )
    }

    fn may_depose(&self, fault: &Fault, replicas: &Replicas) -> bool {
        if fault.f.parse().map(FaultType::domain) == Ok(FaultDomain::Network) {
            return self.promises.config.replication_factor != Some(1);
        }
        let terms = replicas.terms_between(
            fault.start.unwrap_or(i64::MIN),
            self.around.end_of(fault).unwrap_or(i64::MAX),
        );
        let hits_leader = fault.nodes.is_empty()
            || terms.is_empty()
            || terms.iter().any(|term| fault.nodes.contains(&term.node));
        hits_leader && fault.stops_replication()
    }

    /// Whether an answer about a topic-partition between two rows may be that of a deposed leader. A single replica has none.
    pub(crate) fn may_be_deposed(&self, key: &str, from: usize, to: usize) -> bool {
        let is_alone = self.promises.config.replication_factor == Some(1)
            && self.around.next_leader(Some(key), i64::MIN).is_none();
        !is_alone && self.around.may_have_moved(self.history, from, to)
    }

    /// Whether every in-sync replica had the record that was acknowledged in this row. Otherwise it may only be beyond the high watermark.
    pub(crate) fn was_replicated(&self, writer: usize, was_read: bool) -> bool {
        was_read
            || self.acks(writer).or(self.promises.config.acks).is_none_or(|acks| acks == Acks::All)
    }

    /// Whether no election can have taken the record at this offset in these rows: there was none, or the log has a hole there.
    pub(crate) fn is_uncut(&self, id: KeyId, offset: Option<i64>, rows: Rows) -> bool {
        let (around, promises, key) = (self.around, self.promises, self.index.key(id));
        // Until the history has ended, the row of an election may be yet to come. A transaction rests on its coordinator's log too.
        let is_asked =
            (self.may_lose || promises.topics_differ || !around.unclean_elections.is_empty())
                && around
                    .final_read
                    .as_ref()
                    .is_some_and(|read| read.completed && (around.is_done || !around.is_watch))
                && !key.producers.has_transactions
                && self.clock_doubt.is_none();
        // An election cuts off the end of a log, and the new leader gives out those offsets again.
        let is_hole = |offset: i64| {
            let (seen, place) = (self.sightings(id), key.index_from(offset));
            !self.is_removing
                && around.is_final_read_calm(self.history)
                && seen.came_by(offset)
                && (place as usize) < key.len()
                && !key.values_at(place).into_iter().any(|slot| seen.returned(slot))
        };
        let is_steady = || {
            let to = if rows.last < self.history.len() {
                self.history.time(rows.last)
            } else {
                around.end
            };
            self.may_have_elected(&self.key(id), self.history.time(rows.first)?, to?)
                .map(|may| !may)
        };
        is_asked && (offset.is_some_and(is_hole) || is_steady() == Some(true))
    }
}
