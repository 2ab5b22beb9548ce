//! What the declaration of a setting says besides its name and its type.

use crate::plan::{WorkerPlan, Workload};
use perjury_cluster::KafkaStorage;
use std::collections::BTreeMap;

/// What a declaration may ask about the cluster of a plan.
#[derive(Debug, Clone, Copy)]
pub struct ClusterFacts<'a> {
    /// The number of brokers.
    pub nodes: u32,
    /// Whether a further process is their controller.
    pub separate_controller: bool,
    /// Whether groups and transactional ids can be given other coordinators.
    pub can_move_coordinators: bool,
    /// How the brokers keep their logs, if they are the Apache Kafka that Perjury starts.
    pub storage: Option<KafkaStorage>,
    /// The settings that Perjury gives the brokers.
    pub settings: &'a BTreeMap<String, String>,
}

/// Says why a plan cannot have an option, as the rest of a sentence that begins with the option.
type Check = fn(&WorkerPlan, &ClusterFacts<'_>) -> Result<(), String>;

/// The rules of one option of workloads. Shrinking tries to remove every such option.
#[derive(Debug, Clone, Copy)]
pub struct Rules {
    pub(super) check: Check,
    /// The values that audits draw.
    pub draws: &'static [Draw],
    /// Whether `perjury watch` takes it, although a watch has clients of its own.
    pub is_in_watches: bool,
}

impl Rules {
    /// Every value is accepted, and no audit draws one.
    pub(super) const NONE: Rules = Rules { check: |_, _| Ok(()), draws: &[], is_in_watches: false };

    /// Validates the plans that have the option.
    pub(super) const fn check(self, check: Check) -> Rules {
        Rules { check, ..self }
    }

    pub(super) const fn draws(self, draws: &'static [Draw]) -> Rules {
        Rules { draws, ..self }
    }

    pub(super) const fn also_in_watches(self) -> Rules {
        Rules { is_in_watches: true, ..self }
    }
}

/// One condition of a validation.
///
/// # Errors
/// The text `otherwise`, unless the condition holds.
pub fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

/// The clusters on which audits draw a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum On {
    /// All clusters.
    Any,
    /// The Apache Kafka that Perjury starts.
    Kafka,
}

type Words = &'static [&'static str];

/// The values that audits draw for a setting, besides its default. A value that the plan's validation refuses is left out, so nothing
/// here repeats that validation. No value may weaken a promise.
#[derive(Debug, Clone, Copy)]
pub struct Draw {
    /// The key, if the setting is a table.
    pub key: Option<&'static str>,
    /// The values, as the command line takes them.
    pub values: Words,
    /// The clusters that get it.
    pub on: On,
    /// Whether it waits for the rounds after every workload has had a turn.
    pub is_later: bool,
    /// Whether only audits of a client library draw it.
    pub is_of_library: bool,
    /// Whether the cluster and the client have to speak the consumer protocol of KIP-848.
    pub needs_consumer_protocol: bool,
    /// The workloads that it matters to; all if there is none.
    pub workloads: &'static [Workload],
    /// The other names under which a user may have decided it. It is not drawn if one of them is set.
    pub unless: Words,
    /// In how many draws of four it leaves its default.
    pub quarters: u32,
    /// The further keys of the same table that come with it, unless they are set.
    pub with: &'static [(&'static str, &'static str)],
    /// Whether it is worth drawing for a plan.
    pub when: fn(&WorkerPlan, &ClusterFacts<'_>) -> bool,
}

impl Draw {
    /// These values, in one of four runs on any cluster.
    #[must_use]
    pub const fn of(values: Words) -> Draw {
        Draw {
            key: None,
            values,
            on: On::Any,
            is_later: false,
            is_of_library: false,
            needs_consumer_protocol: false,
            workloads: &[],
            unless: &[],
            quarters: 1,
            with: &[],
            when: |_, _| true,
        }
    }

    /// These values for one key of a table.
    #[must_use]
    pub const fn key(key: &'static str, values: Words) -> Draw {
        Draw { key: Some(key), ..Draw::of(values) }
    }

    /// Only on these clusters.
    #[must_use]
    pub const fn on(self, on: On) -> Draw {
        Draw { on, ..self }
    }

    /// Only in audits of a client library.
    #[must_use]
    pub const fn of_library(self) -> Draw {
        Draw { is_of_library: true, ..self }
    }

    /// Only in the later rounds of an audit, and only of Apache Kafka unless [`Draw::on`] follows.
    #[must_use]
    pub const fn later(self) -> Draw {
        Draw { on: On::Kafka, is_later: true, ..self }
    }

    /// Only with the consumer protocol of KIP-848.
    #[must_use]
    pub const fn with_consumer_protocol(self) -> Draw {
        Draw { needs_consumer_protocol: true, ..self }
    }

    /// Only for these workloads.
    #[must_use]
    pub const fn workloads(self, workloads: &'static [Workload]) -> Draw {
        Draw { workloads, ..self }
    }

    /// Not if one of these names is set.
    #[must_use]
    pub const fn unless(self, unless: Words) -> Draw {
        Draw { unless, ..self }
    }

    /// In so many draws of four.
    #[must_use]
    pub const fn quarters(self, quarters: u32) -> Draw {
        Draw { quarters, ..self }
    }

    /// Together with these keys of the same table.
    #[must_use]
    pub const fn with(self, with: &'static [(&'static str, &'static str)]) -> Draw {
        Draw { with, ..self }
    }

    /// Only for the plans for which this holds.
    #[must_use]
    pub const fn when(self, when: fn(&WorkerPlan, &ClusterFacts<'_>) -> bool) -> Draw {
        Draw { when, ..self }
    }
}
