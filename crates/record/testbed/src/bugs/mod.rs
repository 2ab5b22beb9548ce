//! The switchable bugs. Each has one switch at one place; all are off by default.

mod catalogue;
mod switches;

use std::fmt;
use std::str::FromStr;

use strum::{EnumMessage, EnumProperty, EnumString, VariantArray};

pub use catalogue::Bug;
pub(crate) use switches::Switches;

impl Bug {
    /// Every bug, in the order of the documentation.
    pub const ALL: [Self; Self::VARIANTS.len()] =
        *Self::VARIANTS.first_chunk().expect("so many there are");

    /// The kebab-case name that flags and configuration files use.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// What it does, in one line.
    #[must_use]
    pub fn summary(self) -> &'static str {
        self.get_message().unwrap_or_default()
    }

    /// The real bug that it imitates: an issue or proposal of Apache Kafka, a published finding, or a
    /// known pitfall.
    #[must_use]
    pub fn imitates(self) -> &'static str {
        self.get_detailed_message().unwrap_or_default()
    }

    /// The sentences of `--schedule` that hit its window; none if it is not narrow.
    #[must_use]
    pub fn schedule(self) -> Vec<&'static str> {
        self.get_str("schedule").into_iter().flat_map(|all| all.split("; ")).collect()
    }

    /// The same as options of `perjury run`.
    #[must_use]
    pub fn schedule_options(self) -> String {
        let options = self.schedule().into_iter().map(|fault| format!("--schedule '{fault}'"));
        options.collect::<Vec<_>>().join(" ")
    }

    /// Whether it does harm only if a fault strikes just after an event, or if faults come in a certain order.
    #[must_use]
    pub fn is_narrow(self) -> bool {
        self.get_str("schedule").is_some()
    }

    /// Whether it is a defect of replication or failover, which takes a second replica.
    #[must_use]
    pub fn needs_replicas(self) -> bool {
        self.get_bool("replicas").unwrap_or(false)
    }

    /// The anomalies of which a run with it should show at least one.
    #[must_use]
    pub fn anomalies(self) -> Vec<&'static str> {
        self.listed("anomalies")
    }

    /// The anomalies that it causes under the workload `protocol`, which has its own.
    #[must_use]
    pub fn anomalies_of_sequences(self) -> Vec<&'static str> {
        self.listed("sequences")
    }

    /// The causes that are true of it: its own, or for a narrow bug those of bugs that do the same damage in the same way.
    #[must_use]
    pub fn causes(self) -> Vec<&'static str> {
        self.listed("causes")
    }

    fn listed(self, property: &str) -> Vec<&'static str> {
        self.get_str(property).into_iter().flat_map(|all| all.split(' ')).collect()
    }

    /// Which workload shows it, under which fault, and with which settings of the clients.
    #[must_use]
    pub fn needs(self) -> Needs {
        let listed = |name: &str| self.listed(name).into_iter();
        Needs {
            workloads: listed("workloads").collect(),
            faults: listed("faults").collect(),
            clients: listed("clients").filter_map(|name| name.parse().ok()).collect(),
        }
    }
}

/// What it takes to show a bug.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Needs {
    /// Workloads that show it, each by itself.
    pub workloads: Vec<&'static str>,
    /// Faults that show it, each by itself; empty if none is needed.
    pub faults: Vec<&'static str>,
    /// What must all be true of the clients.
    pub clients: Vec<ClientNeed>,
}

/// A setting of the clients without which a bug stays hidden.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum ClientNeed {
    /// Producers wait for all in-sync replicas.
    AcksAll,
    /// Producers number their batches.
    Idempotence,
    /// Producers send batches, with several requests in flight.
    Pipelining,
    /// Consumers read committed records only.
    ReadCommitted,
    /// Groups rebalance by the classic protocol, not by that of KIP-848.
    ClassicGroups,
}

impl fmt::Display for ClientNeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ClientNeed::AcksAll => "acks=all",
            ClientNeed::Idempotence => "enable.idempotence=true",
            ClientNeed::Pipelining => "producers that pipeline",
            ClientNeed::ReadCommitted => "isolation.level=read_committed",
            ClientNeed::ClassicGroups => "group.protocol=classic",
        })
    }
}

impl fmt::Display for Needs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.workloads.join(" or "))?;
        if self.faults.is_empty() {
            f.write_str(", no fault")?;
        } else {
            write!(f, " with {}", self.faults.join(" or "))?;
        }
        self.clients.iter().try_for_each(|need| write!(f, ", {need}"))
    }
}

/// A name that is no bug of the testbed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown bug {name:?}; known: {}", Bug::ALL.map(Bug::name).join(", "))]
pub struct UnknownBug {
    /// The name as given.
    pub name: String,
}

impl FromStr for Bug {
    type Err = UnknownBug;

    fn from_str(name: &str) -> Result<Self, UnknownBug> {
        Self::ALL
            .into_iter()
            .find(|bug| bug.name() == name)
            .ok_or_else(|| UnknownBug { name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn names_round_trip_through_text_and_serde() {
        for bug in Bug::ALL {
            assert_eq!(bug.name().parse::<Bug>(), Ok(bug));
            let json = serde_json::to_string(&bug).expect("serialises");
            assert_eq!(json, format!("\"{bug}\""));
        }
        let error = "no-such".parse::<Bug>().expect_err("unknown name");
        assert!(error.to_string().contains("forget-unsynced"));
    }

    #[test]
    fn each_says_what_it_imitates_and_what_shows_it() {
        let mut summaries = BTreeSet::new();
        for bug in Bug::ALL {
            assert!(summaries.insert(bug.summary()), "{bug} has a summary of its own");
            assert!(!bug.imitates().is_empty());
            assert!(!bug.needs().workloads.is_empty());
            let declared = bug.get_str("clients").map_or(0, |all| all.split(' ').count());
            assert_eq!(
                bug.needs().clients.len(),
                declared,
                "{bug} names a need that does not exist"
            );
        }
    }
}
