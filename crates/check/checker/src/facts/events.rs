//! The events that excuses rest on, and how an example names them.

use super::Context;
use super::scope::Scope;
use crate::observations::FaultPhrases;
use perjury_model::Answer;
use perjury_model::exposure::{Exposure, Risk};
use perjury_model::faults::Fault;
use perjury_model::leaders::{ELECTION_DELAY_NS, Failover};

/// What makes the moves of an excuse possible. The least says most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// The operation of this row, such as a deletion.
    Operation(usize),
    /// The fault that began in this row.
    Fault(usize),
    /// The event through which the partition of the case may have lost its leader.
    Failover(Failover),
    /// A fault between these rows that may have cost a share group a delivery.
    OfShareGroup(usize, usize),
    /// A new leader that lacks the end of the log. The judge looks for one in each case, and refuses the excuse if there was none.
    Election,
    /// A fault that destroyed stored data. The terms of each case have those that can reach it.
    LostStorage,
    /// A record, a lock or an id has reached the age, the size or the successor at which brokers drop it. They tell no client.
    Limit,
    /// What the clients of the case did themselves, such as a seek, an abort or a send without an answer.
    Clients,
    /// Something that this history does not record.
    Unrecorded,
}

const UNSHOWN: &str = "The history does not show whether there was an election.";

impl Context<'_> {
    /// A sentence that names the event of a case, unless the case and its ruling say it all.
    pub(crate) fn excused_by(&self, event: Event, scope: Scope) -> Option<String> {
        let (around, history) = (self.around, self.history);
        let of_fault =
            |fault: &Fault| format!("{} (event {})", fault.phrase(), history.index(fault.row));
        let time = |row: usize| if row < history.len() { history.time(row) } else { around.end };
        let of_failover = |failover| match failover {
            Failover::Fault { row } => self.model.faults.begun_in(row).map(of_fault),
            Failover::Election { row, leader: Some(node) } => {
                Some(format!("broker {node} became leader (event {})", history.index(row)))
            }
            Failover::Election { row, leader: None } => {
                Some(format!("an answer had another leader epoch (event {})", history.index(row)))
            }
            Failover::ForeignFault => None,
        };
        let what = match event {
            Event::Failover(failover) => of_failover(failover)?,
            Event::Operation(row) => format!("of {}", self.op(row)),
            Event::Fault(row) => of_fault(self.model.faults.begun_in(row)?),
            Event::OfShareGroup(from, to) => {
                let (from, to) = (time(from)?.saturating_sub(ELECTION_DELAY_NS), time(to)?);
                let of_brokers =
                    around.model.faults.last_during(from, to, Fault::stops_replication);
                of_fault(of_brokers.or_else(|| {
                    around.model.faults.last_during(from, to, |fault| fault.witnessed)
                })?)
            }
            Event::LostStorage => {
                let is_met = |one: &Exposure| self.promises.risks.is_met(one);
                let own = self.own_exposure(scope, Risk::Storage, &is_met);
                let any = || {
                    self.other_exposure(self.until(None, scope.rows.last), Risk::Storage, &is_met)
                };
                of_failover(own.or_else(any)?.event)?
            }
            Event::Election => match self.election_for(scope.id.and(Some(scope))?) {
                Answer::NotRecorded => return Some(UNSHOWN.into()),
                Answer::RuledOut => return None,
                Answer::Shown(failover) => of_failover(failover)?,
            },
            Event::Limit | Event::Clients | Event::Unrecorded => return None,
        };
        Some(format!("It is excused because {what}."))
    }
}
