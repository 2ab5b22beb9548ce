//! The events that excuses rest on, and how an example names them.

use super::Context;
use super::elections::{DELAY, Election, Reach};
use super::risks::Rows;
use crate::observations::{Effect, Fault};
use crate::words;
use perjury_history::KeyId;

/// What makes the moves of an excuse possible. The least says most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Event {
    /// The operation of this row, such as a deletion.
    Operation(usize),
    /// The fault that began in this row.
    Fault(usize),
    /// A fault or a change of leaders between these rows.
    Failover(usize, usize),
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
    /// A sentence that names the event of a case in these rows, unless the case and its ruling say it all.
    pub(crate) fn excused_by(
        &self,
        event: Event,
        id: Option<KeyId>,
        (rows, reach): (Rows, Reach),
    ) -> Option<String> {
        let (around, history) = (self.around, self.history);
        let of_fault =
            |fault: &Fault| format!("{} (event {})", fault.phrase(), history.index(fault.row));
        let time = |row: usize| if row < history.len() { history.time(row) } else { around.end };
        let what = match event {
            Event::Operation(row) => format!("of {}", self.op(row)),
            Event::Fault(row) => of_fault(around.faults.iter().find(|fault| fault.row == row)?),
            Event::Failover(from, to) => {
                let (from, to) = (time(from)?.saturating_sub(DELAY), time(to)?);
                let of_brokers = around.last_during(from, to, Fault::stops_replication);
                of_fault(
                    of_brokers.or_else(|| around.last_during(from, to, |fault| fault.witnessed))?,
                )
            }
            Event::LostStorage => {
                let takes_data = |fault: &Fault| fault.effect == Effect::TakesData;
                of_fault(around.last_during(i64::MIN, time(rows.last)?, takes_data)?)
            }
            Event::Election => match self.election_for(id?, rows, reach) {
                Election::Unshown => return Some(UNSHOWN.into()),
                Election::Absent => return None,
                Election::After(fault) => of_fault(fault),
                Election::Of(term) => {
                    format!(
                        "broker {} became leader (event {})",
                        term.node,
                        history.index(term.row)
                    )
                }
                Election::Elsewhere(at) => {
                    format!("a leader changed {} into the run", words::duration(at))
                }
            },
            Event::Limit | Event::Clients | Event::Unrecorded => return None,
        };
        Some(format!("It is excused because {what}."))
    }
}
