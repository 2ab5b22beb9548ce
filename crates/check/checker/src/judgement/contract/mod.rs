//! The contract: which anomalies are prohibited, given the configuration of clients and cluster.
//!
//! Every anomaly of the catalogue has a [`Clause`], the promise that it would break. A clause reads the configuration
//! and returns *violation*, *allowed* or *unspecified*, with the rule and its source in one sentence. Sources are the
//! reference documentation of Apache Kafka's configurations and the KIPs that define a behaviour.

mod clauses;
mod jepsen;

use crate::catalogue::{Clause, Entry};
use crate::options::{Contract, Options};
use crate::report::Judgement;
use perjury_model::excuses::excuse::Ruling;
use perjury_model::settings::promises::Promises;

/// Judges anomalies by the contract that the caller chose.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Judge<'a> {
    /// What the configuration promises.
    pub(crate) promises: &'a Promises,
    /// What the caller chose.
    pub(crate) options: &'a Options,
}

impl Judge<'_> {
    /// What the contract says of this anomaly.
    pub(crate) fn rule(&self, entry: &Entry) -> Ruling {
        match self.options.contract {
            Contract::Kafka => clauses::rule(self.promises, entry.clause),
            Contract::Jepsen => jepsen::rule(self, entry),
        }
    }

    /// The same, unless a case is about a record that `was_read`: that must stay, whatever its acknowledgement promised.
    pub(crate) fn rule_for(&self, entry: &Entry, was_read: bool) -> Ruling {
        let rule = self.rule(entry);
        if was_read && rule.judgement != Judgement::Violation {
            return self.rule(&Entry { clause: Clause::StableLog, ..*entry });
        }
        rule
    }
}
