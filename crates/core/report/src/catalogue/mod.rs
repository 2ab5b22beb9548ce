//! The catalogue of anomalies: names, texts and severity, as data that everything else reads.
//!
//! An [`Entry`] holds the whole description of an anomaly. Reports, the glossary page, the one-file report and annotations
//! for other tools take their text from here. The names and definitions of Jepsen's `tests.kafka` and of Elle are kept
//! exactly; stricter rules that are still sound have their own names.
//!
//! To add an anomaly, write its entry, rank it in `RANKED`, add its rule to the checker, and add histories to the corpus.

pub mod applications;
pub mod availability;
pub mod brokers;
pub mod causes;
mod clause;
pub mod clients;
pub mod durability;
pub mod files;
pub mod groups;
pub mod invariants;
pub mod log;
pub mod models;
pub mod order;
pub mod published;
mod published_sequences;
pub mod recovery;
mod selection;
pub mod sequences;
pub mod share;
pub mod transactions;

pub use clause::{Budget, Clause};
pub use selection::{Rules, UnknownAnomaly};

use perjury_history::Configuration;
use serde::Serialize;

/// Where an anomaly's definition comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// Jepsen's `tests.kafka`.
    Jepsen,
    /// Elle's checks of transactional histories.
    Elle,
    /// Perjury's own.
    Perjury,
}

/// One anomaly of the catalogue.
#[derive(Debug, Clone, Copy)]
pub struct Entry {
    /// Its name.
    pub name: &'static str,
    /// How one case and several are counted: "record lost", "records lost"; or as clauses, in which `{n}` is the number.
    pub counted: (&'static str, &'static str),
    /// Its name in plain words.
    pub title: &'static str,
    /// Where its definition comes from.
    pub origin: Origin,
    /// The promise that it would break.
    pub clause: Clause,
    /// What it is.
    pub meaning: &'static str,
    /// What it does to an application.
    pub impact: &'static str,
    /// How it is found, for readers of a report; the rule's own documentation is exact.
    pub how: &'static str,
    /// What usually causes it, most likely first.
    pub causes: &'static [&'static str],
    /// What to do.
    pub advice: &'static str,
    /// Which configuration would have made it legal; empty if none does.
    pub legal_if: &'static str,
    /// Where it is defined and described.
    pub source: &'static str,
}

/// Rewords a text about records and their senders for values and their writers.
pub fn of_objects(text: &str) -> String {
    text.replace("record", "value").replace("sent", "wrote")
}

/// The anomalies that have their own rule, the worst first. With [`all`] this is the only order of severity: headlines,
/// stories, pages and tickets follow it.
const RANKED: [&Entry; 70] = [
    &durability::LOST_WRITE,
    &durability::LOST_TAIL,
    &durability::LOST_HEAD,
    &durability::LOST_TOPIC,
    &durability::LOST_LAST_VALUE,
    &log::INCONSISTENT_OFFSETS,
    &durability::TRUNCATED_LOG,
    &files::DIVERGED_REPLICAS,
    &files::NONMONOTONIC_LOG,
    &transactions::TORN_TRANSACTION,
    &transactions::G1A,
    &transactions::ZOMBIE_WRITE,
    &transactions::EXACTLY_ONCE_VIOLATION,
    &log::PHANTOM_READ,
    &files::CONTROL_RECORD_READ,
    &log::CORRUPT_RECORD,
    &durability::RESURRECTED_WRITE,
    &durability::DELETED_RECORD_READ,
    &log::DUPLICATE,
    &files::DUPLICATE_SEQUENCE,
    &log::WRONG_ACKNOWLEDGED_OFFSET,
    &log::EARLY_READ,
    &log::STALE_READ,
    &log::REALTIME_ORDER,
    &log::OFFSET_REGRESSION,
    &groups::DOUBLE_OWNERSHIP,
    &groups::ZOMBIE_COMMIT,
    &groups::SKIPPED_PAST_COMMIT,
    &groups::COMMIT_REGRESSION,
    &groups::PHANTOM_COMMIT,
    &groups::REDELIVERY_OUTSIDE_WINDOW,
    &share::UNDELIVERED_RECORD,
    &files::REDELIVERY_AFTER_ACKNOWLEDGEMENT,
    &share::DOUBLE_ACQUISITION,
    &share::EXCESS_DELIVERY,
    &share::LOST_ACKNOWLEDGEMENT,
    &groups::MISPLACED_COMMIT,
    &groups::UNASSIGNED_READ,
    &transactions::PRECOMMITTED_READ,
    &files::SKIPPED_RECORD,
    &files::NONMONOTONIC_SHARE_POLL,
    &order::NONMONOTONIC_POLL,
    &order::INT_NONMONOTONIC_POLL,
    &order::POLL_SKIP,
    &order::INT_POLL_SKIP,
    &order::NONMONOTONIC_SEND,
    &order::INT_NONMONOTONIC_SEND,
    &log::WRONG_OFFSET_FOR_TIME,
    &log::IMPOSSIBLE_ANSWER,
    &brokers::INVALID_RESPONSE,
    &brokers::BROKER_CRASH,
    &brokers::STUCK_BROKER,
    &durability::UNSEEN,
    &transactions::HANGING_TRANSACTION,
    &clients::CLIENT_CRASH,
    &clients::CLIENT_FREEZE,
    &clients::MISSED_FAILOVER,
    &recovery::UNREADABLE_LOG,
    &recovery::STUCK_PRODUCER,
    &recovery::STUCK_CONSUMER,
    &recovery::STUCK_GROUP,
    &recovery::STUCK_QUORUM,
    &recovery::STUCK_REPLICA,
    &availability::NEVER_RECOVERED,
    &availability::STUCK_CLIENT,
    &availability::STARVED_PARTITION,
    &availability::AVAILABILITY_GAP,
    &availability::SLOW_ELECTION,
    &brokers::BROKER_EXCEPTION,
    &order::INT_SEND_SKIP,
];

/// All anomalies, the worst first.
pub fn all() -> impl Iterator<Item = &'static Entry> {
    let of_models =
        models::TRANSACTIONS.iter().chain(&models::CYCLES).chain(&invariants::INVARIANTS);
    let last = [&models::NONLINEARIZABLE].into_iter().chain(&models::CYCLE_CLASSES);
    RANKED
        .into_iter()
        .chain(of_models)
        .chain(last)
        .chain(applications::EFFECTS)
        .chain(files::OF_SIDES)
        .chain([&files::ABORTED_RECORD])
        .chain(sequences::ANOMALIES)
}

/// The anomaly of this name.
pub fn entry(name: &str) -> Option<&'static Entry> {
    all().find(|e| e.name == name)
}

/// The place of an anomaly in the order of severity, 0 for the worst; unknown names come last.
pub fn severity(name: &str) -> usize {
    all().position(|e| e.name == name).unwrap_or(usize::MAX)
}

/// An entry's advice for the reader who has to act on it.
#[derive(Debug, Clone, Copy)]
pub struct Advice {
    /// Which configuration would have made it legal; empty if none does.
    pub legal_if: &'static str,
    /// What usually causes it, most likely first.
    pub causes: &'static [&'static str],
    /// What to do.
    pub advice: &'static str,
}

/// The words by which the catalogue speaks of something that a single replica does not have.
const OF_REPLICATION: [&str; 7] =
    ["elect", "replica", "follower", "failover", "new leader", "change of", "leader change"];

impl Advice {
    fn applies(text: &str, config: &Configuration) -> bool {
        config.replication_factor != Some(1)
            || !OF_REPLICATION.iter().any(|word| text.contains(word))
    }

    /// The usual causes that are possible under this configuration.
    #[must_use]
    pub fn causes_under(&self, config: &Configuration) -> Vec<&'static str> {
        let mut all = Vec::from_iter(
            self.causes.iter().copied().filter(|cause| Advice::applies(cause, config)),
        );
        all.extend(all.is_empty().then_some("a defect in how the broker stores or serves its log"));
        all
    }

    /// What to do under this configuration.
    #[must_use]
    pub fn advice_under(&self, config: &Configuration) -> &'static str {
        match Advice::applies(self.advice, config) {
            true => self.advice,
            false => {
                "Look at the broker's log at that time, and at what it recovers when it starts."
            }
        }
    }
}

/// What to do about values that nobody wrote to lists or registers.
const STRANGE_VALUES: Advice = Advice {
    legal_if: "",
    causes: &[
        "values that were there before the test",
        "a writer outside the test, or an incomplete history",
        "data of another key, or data that was damaged",
    ],
    advice: "Make sure that the test began with an empty store and that nobody else wrote to it; then look for the value under \
             other keys.",
};

impl Entry {
    /// What to do about it; some anomalies mean something else in histories that are not Kafka's.
    pub fn advice(&self, is_kafka: bool) -> Advice {
        if !is_kafka && self.name == log::PHANTOM_READ.name {
            return STRANGE_VALUES;
        }
        let of = if is_kafka || self.origin != Origin::Jepsen {
            self
        } else if self.name == durability::LOST_WRITE.name {
            &invariants::INVARIANTS[0]
        } else {
            &models::TRANSACTIONS[0]
        };
        Advice { legal_if: of.legal_if, causes: of.causes, advice: of.advice }
    }

    /// What is promised, and which configuration promises less, in sentences.
    fn contract(&self) -> String {
        let promise = self.clause.promise();
        match self.legal_if {
            _ if self.clause == Clause::ReferenceOnly => {
                "It says nothing about a cluster; only Jepsen's contract counts it.".into()
            }
            "" => format!("What is promised: {promise}. No configuration makes the anomaly legal."),
            always if always.starts_with("every configuration") => {
                format!("Kafka does not promise {promise}, so the anomaly is legal under {always}.")
            }
            legal => format!("What is promised: {promise}. The anomaly is legal with {legal}."),
        }
    }
}

/// The description of an anomaly for readers of a report. The server's glossary and the one-file report both use it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct GlossaryEntry {
    /// Its name.
    pub name: &'static str,
    /// Its name in plain words.
    pub title: &'static str,
    /// `queue` if Jepsen's `tests.kafka` defines it under this name, `transactions` if Elle does, otherwise `promises`.
    pub group: &'static str,
    /// What it is.
    pub what: &'static str,
    /// What it does to an application.
    pub why: &'static str,
    /// How it is found.
    pub how: &'static str,
    /// The guarantee that it breaks, and which configurations weaken that guarantee.
    pub contract: String,
    /// What usually causes it, most likely first.
    pub causes: &'static [&'static str],
    /// What to do.
    pub actions: Vec<&'static str>,
    /// Where it is defined and described.
    pub source: &'static str,
}

/// Every anomaly in plain words, the worst first.
pub fn glossary() -> Vec<GlossaryEntry> {
    let explain = |e: &'static Entry| GlossaryEntry {
        name: e.name,
        title: e.title,
        group: match e.origin {
            Origin::Jepsen => "queue",
            Origin::Elle => "transactions",
            Origin::Perjury => "promises",
        },
        what: e.meaning,
        why: e.impact,
        how: e.how,
        contract: e.contract(),
        causes: e.causes,
        actions: vec![e.advice],
        source: e.source,
    };
    all().map(explain).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_anomaly_is_told_in_sentences_for_users() {
        let mut names = BTreeSet::new();
        for entry in glossary() {
            assert!(names.insert(entry.name), "{} stands in the catalogue twice", entry.name);
            assert!(!entry.title.is_empty() && !entry.causes.is_empty(), "{}", entry.name);
            let texts =
                [entry.what, entry.why, entry.how, &entry.contract, entry.actions[0], entry.source];
            for text in texts {
                assert!(text.ends_with(['.', '?']), "{}: {text:?} is no sentence", entry.name);
                // Code identifiers do not belong in texts for users.
                assert!(!text.contains('`') && !text.contains("::"), "{}: {text}", entry.name);
            }
        }
    }
}
