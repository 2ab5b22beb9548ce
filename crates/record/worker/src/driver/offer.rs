//! What a library offers, as its driver's greeting says. librdkafka takes the roles that it lacks.

use crate::client::Setup;
use crate::plan::{WorkerPlan, Workload};
use perjury_history::IsolationLevel;
use perjury_report::promise::Promise;
use serde::{Deserialize, Serialize};

/// The features that a driver has only if it lists them under `supports`. It has all others unless it lists them under `lacks`.
const OPTIONAL: [&str; 6] = ["transactions", "groups", "share", "pause", "seek", "stack"];

/// A library, and what it can do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: String,
    #[serde(default)]
    pub(super) supports: Vec<String>,
    #[serde(default)]
    pub(super) lacks: Vec<String>,
}

/// Which calls of a pair go to the library.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Roles {
    pub(crate) writes: bool,
    pub(crate) reads: bool,
    pub(crate) lists_offsets: bool,
    pub(crate) fetches_commits: bool,
}

impl Roles {
    pub(crate) const ALL: Roles =
        Roles { writes: true, reads: true, lists_offsets: true, fetches_commits: true };
}

impl std::fmt::Display for Offer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.name, self.version)
    }
}

impl Offer {
    /// Whether it has the feature of this name in the protocol.
    #[must_use]
    pub fn has(&self, feature: &str) -> bool {
        let is_in = |list: &[String]| list.iter().any(|one| one == feature);
        if OPTIONAL.contains(&feature) { is_in(&self.supports) } else { !is_in(&self.lacks) }
    }

    fn reads_at(&self, level: IsolationLevel) -> bool {
        level == IsolationLevel::ReadUncommitted || self.has("read-committed")
    }

    pub(crate) fn joins_groups(&self, level: IsolationLevel) -> bool {
        self.has("groups") && self.reads_at(level)
    }

    fn transacts_in(&self, workload: Workload) -> bool {
        self.has("transactions") && (workload != Workload::ExactlyOnce || self.has("send-offsets"))
    }

    pub(crate) fn roles(&self, setup: Setup<'_>, workload: Workload) -> Roles {
        let (is_plain, reads) =
            (setup.transactional.is_none(), self.reads_at(setup.settings.isolation_level));
        Roles {
            writes: (self.has("idempotence") || !setup.settings.idempotence)
                && (is_plain || self.transacts_in(workload)),
            reads: reads && self.has("assign"),
            lists_offsets: reads && self.has("offset-queries"),
            fetches_commits: is_plain || self.has("transactions"),
        }
    }

    /// The promises for which librdkafka does the client's part in a run of this [fitted](Offer::fit) plan.
    #[must_use]
    pub fn left_to_librdkafka(&self, plan: &WorkerPlan) -> Vec<Promise> {
        let (level, transacts) = (plan.client.isolation_level, plan.has_transactions());
        let writes = (self.has("idempotence") || !plan.client.idempotence)
            && (!transacts || self.transacts_in(plan.workload));
        let way = if plan.workload == Workload::Group { "groups" } else { "assign" };
        let reads = self.reads_at(level) && self.has(way);
        let is_left = |promise: &Promise| match promise {
            Promise::Durability
            | Promise::NoDuplicates
            | Promise::AtomicTransactions
            | Promise::ExactlyOnce
            | Promise::Fencing => !writes,
            Promise::CommittedOffsets if transacts => !writes,
            Promise::CommittedOffsets | Promise::GroupOwnership => !self.joins_groups(level),
            Promise::Isolation => !reads,
            Promise::Offsets => !(self.reads_at(level) && self.has("offset-queries")),
            Promise::StableBrokers | Promise::ValidResponses | Promise::ShareDelivery => false,
            _ => !writes && !reads,
        };
        Promise::ALL.into_iter().filter(is_left).collect()
    }

    /// Takes from a plan what the library does not promise, and says what a user should know of its part in the run. If idempotence
    /// `is_demanded`, librdkafka writes instead.
    pub fn fit(&self, plan: &mut WorkerPlan, is_demanded: bool) -> Vec<String> {
        let mut notes = Vec::new();
        let mut note = |what: &str, then: &str| {
            notes.push(format!("{self} is tested without {what}, so {then}"))
        };
        if plan.has_transactions() && !self.transacts_in(plan.workload) {
            note("such transactions", "librdkafka writes them");
        } else if plan.client.idempotence && !self.has("idempotence") {
            plan.client.idempotence = is_demanded || plan.has_transactions();
            note(
                "idempotence",
                if plan.client.idempotence {
                    "librdkafka writes"
                } else {
                    "it may write records twice"
                },
            );
        }
        let way = if plan.workload == Workload::Group { "groups" } else { "assign" };
        if !self.reads_at(plan.client.isolation_level) || !self.has(way) {
            note(if self.has(way) { "read_committed" } else { way }, "librdkafka reads");
        }
        let codecs = [
            plan.topic.configs.get_mut("compression.type"),
            plan.client.properties.expose_mut().get_mut("compression.codec"),
        ];
        for codec in codecs.into_iter().flatten().filter(|codec| !self.has(codec)) {
            note(codec, "gzip takes its place");
            *codec = "gzip".into();
        }
        notes
    }
}
