//! The contract: which anomalies are prohibited, given the configuration of clients and cluster.
//!
//! Every anomaly of the catalogue has a [`Clause`], the promise that it would break. A clause reads the configuration
//! and returns *violation*, *allowed* or *unspecified*, with the rule and its source in one sentence. Sources are the
//! reference documentation of Apache Kafka's configurations and the KIPs that define a behaviour.

mod clauses;
mod jepsen;

use crate::options::Options;
use perjury_model::excuses::excuse::Ruling;
use perjury_model::options::Contract;
use perjury_model::settings::promises::Promises;
use perjury_report::catalogue::{Clause, Entry};
use perjury_report::report::Judgement;

/// Judges anomalies by the contract that the caller chose.
#[derive(Debug, Clone, Copy)]
pub struct Judge<'a> {
    /// What the configuration promises.
    pub promises: &'a Promises,
    /// What the caller chose.
    pub options: &'a Options,
}

impl Judge<'_> {
    /// What the contract says of this anomaly.
    pub fn rule(&self, entry: &Entry) -> Ruling {
        match self.options.contract {
            Contract::Kafka => clauses::rule(self.promises, entry.clause),
            Contract::Jepsen => jepsen::rule(self.promises, self.options.ww_deps, entry),
        }
    }

    /// The same, unless a case is about a record that `was_read`: that must stay, whatever its acknowledgement promised.
    pub fn rule_for(&self, entry: &Entry, was_read: bool) -> Ruling {
        let rule = self.rule(entry);
        if was_read && rule.judgement != Judgement::Violation {
            return self.rule(&Entry { clause: Clause::StableLog, ..*entry });
        }
        rule
    }
}
