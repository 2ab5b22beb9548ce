//! How a sentence names the event that an excuse rests on.

use super::faults::FaultPhrases;
use crate::context::Context;
use perjury_model::Answer;
use perjury_model::brokers::faults::Fault;
use perjury_model::brokers::leaders::{ELECTION_DELAY_NS, Failover};
use perjury_model::excuses::event::Event;
use perjury_model::logs::scope::Scope;

const UNSHOWN: &str = "The history does not show whether there was an election.";

impl Context<'_> {
    /// A sentence that names the event of a case, unless the case and its ruling say it all.
    pub fn excused_by(&self, event: Event, scope: Scope) -> Option<String> {
        let (around, history) = (self.around, self.history);
        let of_fault =
            |fault: &Fault| format!("{} (event {})", fault.phrase(), history.index(fault.row));
        let time = |row: usize| if row < history.len() { history.time(row) } else { around.end };
        let of_failover = |failover| match failover {
            Failover::Fault { row } => self.cluster.faults.begun_in(row).map(of_fault),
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
            Event::Fault(row) => of_fault(self.cluster.faults.begun_in(row)?),
            Event::OfShareGroup(from, to) => {
                let (from, to) = (time(from)?.saturating_sub(ELECTION_DELAY_NS), time(to)?);
                let of_brokers =
                    around.cluster.faults.last_during(from, to, Fault::stops_replication);
                of_fault(of_brokers.or_else(|| {
                    around.cluster.faults.last_during(from, to, |fault| fault.witnessed)
                })?)
            }
            Event::LostStorage => of_failover(self.data_loss_for(scope)?)?,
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
