//! A fault in words.

use perjury_model::brokers::faults::Fault;
use perjury_report::watched::{ELECTION, OBSERVED, OUTAGE, RESTART, SETTING};

/// The words for a fault.
pub trait FaultPhrases {
    /// What happened, as the end of a sentence: "broker 2 was killed while leading orders-2".
    fn phrase(&self) -> String;

    /// What it did to its brokers: "killed", "paused".
    fn done(&self) -> String;

    /// The phrase for only some of its brokers.
    fn phrase_of(&self, nodes: &[i32]) -> String;
}

impl FaultPhrases for Fault {
    fn phrase(&self) -> String {
        self.phrase_of(&self.nodes)
    }

    fn done(&self) -> String {
        match self.f.as_str() {
            OUTAGE => "unreachable".to_owned(),
            ELECTION => "demoted".to_owned(),
            RESTART if self.target.as_deref() == Some(OBSERVED) && self.healed.is_none() => {
                "stopped".to_owned()
            }
            other => match self.cost().and_then(|cost| cost.participle) {
                Some(participle) => participle.to_owned(),
                None => format!("affected by the fault \"{other}\""),
            },
        }
    }

    fn phrase_of(&self, nodes: &[i32]) -> String {
        let who = match nodes {
            [] if self.f == SETTING => return self.why.clone().unwrap_or_default(),
            [] => return format!("the fault {} began", self.f),
            [one] => format!("broker {one} was"),
            many => format!("brokers {} were", perjury_report::words::list(many)),
        };
        let role = match (self.target.as_deref(), &self.key) {
            (Some("leader"), Some(key)) if self.hit_leader => format!(" while leading {key}"),
            // It may lead others, but that is not what it was hit for.
            (Some("follower"), _) => String::new(),
            _ if self.hit_leader && self.nodes.len() == 1 => " while it was a leader".to_owned(),
            _ => String::new(),
        };
        format!("{who} {}{role}", self.done())
    }
}
