//! One fault, and what it can do.

use crate::brokers::leaders::Impact;
use crate::period::Period;
use perjury_history::note::{FaultNote, FaultPhase};
use perjury_history::{FaultCost, FaultDomain, FaultType, ProcessEffect};
use std::collections::BTreeMap;

/// The requests that a member of a share group sends.
const APIS_OF_SHARE_CONSUMERS: [&str; 10] = [
    "ApiVersions",
    "FindCoordinator",
    "GetTelemetrySubscriptions",
    "Metadata",
    "PushTelemetry",
    "SaslAuthenticate",
    "SaslHandshake",
    "ShareAcknowledge",
    "ShareFetch",
    "ShareGroupHeartbeat",
];

/// What a fault does to the brokers that it hits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// They may lose data that they had written.
    TakesData,
    /// They stop serving, and keep their data.
    TakesDown,
    /// They may be cut off or slow.
    Disturbs,
    /// Their clocks jump.
    MovesClocks,
    /// It ends earlier faults.
    Heals,
    /// Its name is in no table. By the claim `all-faults` it destroys no data.
    Opaque,
}

/// What the name and the options of a fault mean. The reader of a history works that out, since the model interprets no names.
#[derive(Debug, Clone)]
pub struct Nature {
    /// What it does to its brokers.
    pub effect: Effect,
    /// How it can cost a partition its leader; `None` if it reaches neither the brokers' processes nor the links between them.
    pub impact: Option<Impact>,
    /// What it can cost, if it is one of Perjury's kinds.
    pub cost: Option<FaultCost>,
    /// Whether it may still cost records after it is healed.
    pub leaves_damage: bool,
    /// The API whose requests it hit, if it was aimed at one.
    pub api: Option<String>,
    /// For how many nanoseconds it had lasted when it was recorded. A watch records an outage only after some silence.
    pub unnoticed_ns: i64,
}

/// An election that a fault caused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ElectionTime {
    /// How long it took, in milliseconds.
    pub ms: u64,
    /// From when to when, if that is known.
    pub period: Option<Period>,
}

/// One fault, from its injection to its healing.
#[derive(Debug, Clone)]
pub struct Fault {
    /// Its number in the plan.
    pub id: u64,
    /// Its name.
    pub f: String,
    /// What it does.
    pub nature: Nature,
    /// Its target.
    pub target: Option<String>,
    /// The brokers that it hit.
    pub nodes: Vec<i32>,
    /// The topic-partition whose leader or follower was meant.
    pub key: Option<String>,
    /// The row in which it began.
    pub row: usize,
    /// When it began.
    pub start: Option<i64>,
    /// The row by which it had taken effect.
    pub injected_in: Option<usize>,
    /// When it was healed; nothing if it never was.
    pub healed: Option<i64>,
    /// The row that says so.
    pub healed_in: Option<usize>,
    /// The row in which its healing began.
    pub released_in: Option<usize>,
    /// When that was.
    pub released: Option<i64>,
    /// Whether an independent observation proves that it took effect.
    pub witnessed: bool,
    /// Why that is believed, or not.
    pub why: Option<String>,
    /// Whether one of its brokers led a topic-partition when it was hit.
    pub hit_leader: bool,
    /// The longest election that it caused.
    pub election: Option<ElectionTime>,
    /// Whether it reached nothing that records depend on: only requests that describe the cluster, or brokers without a partition.
    pub is_harmless: bool,
}

/// What a fault can do to the fetches of a share group's members from its brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShareFetchEffect {
    /// The broker ends, and its sessions with it.
    Ends,
    /// Responses come late or never, so each member loses one for each request timeout.
    Silences,
    /// A member loses its session when it acknowledges or misses its heartbeats.
    Disconnects,
    /// Responses are lost as fast as members reconnect.
    DropsFetches,
}

impl Fault {
    pub(crate) fn beginning(
        note: &FaultNote,
        nature: Nature,
        row: usize,
        start: Option<i64>,
    ) -> Self {
        Fault {
            id: note.fault,
            f: note.f.clone(),
            nature,
            target: None,
            nodes: Vec::new(),
            key: None,
            row,
            start,
            injected_in: None,
            healed: None,
            healed_in: None,
            released_in: None,
            released: None,
            witnessed: false,
            why: None,
            hit_leader: false,
            election: None,
            is_harmless: false,
        }
    }

    /// Applies a further step. `leading` holds the leader of each topic-partition at that time.
    pub(crate) fn apply(
        &mut self,
        note: FaultNote,
        row: usize,
        time: Option<i64>,
        leading: &BTreeMap<String, i32>,
    ) {
        self.target = self.target.take().or(note.target);
        self.key = self.key.take().or(note.key);
        if let Some(nodes) = note.nodes {
            self.nodes = nodes;
        }
        let is_injected = note.phase == FaultPhase::Injected;
        if is_injected || note.phase == FaultPhase::Inject {
            // Every broker leads partitions of Kafka's internal topics, which hold no record of a workload.
            let led = leading
                .iter()
                .any(|(key, node)| self.nodes.contains(node) && !key.starts_with("__"));
            let aimed = matches!(self.target.as_deref(), Some("leader" | "all"));
            self.hit_leader |= aimed || led;
        }
        self.witnessed |= is_injected && note.witnessed == Some(true);
        let why = note.witness.and_then(|witness| witness.why);
        if is_injected || self.why.is_none() {
            self.why = why.or(self.why.take());
        }
        match note.phase {
            FaultPhase::Injected => self.injected_in = Some(row),
            FaultPhase::Heal => (self.released, self.released_in) = (time, Some(row)),
            FaultPhase::Healed => (self.healed, self.healed_in) = (time, Some(row)),
            _ => {}
        }
    }

    /// When it lasted. One without a start has always been, and one that was never healed lasts for ever.
    pub fn period(&self) -> Period {
        Period { from: self.start.unwrap_or(i64::MIN), to: self.healed.unwrap_or(i64::MAX) }
    }

    /// Whether it can have hit this broker.
    pub(crate) fn hits(&self, node: i32) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node) || self.is_aimed_at_all()
    }

    /// Whether it had killed this broker by this time, and not yet started it again.
    pub(crate) fn keeps_dead(&self, node: i32, time: i64) -> bool {
        self.witnessed
            && self.nodes.contains(&node)
            && self.start.is_some_and(|start| start <= time)
            && self.released.or(self.healed).is_none_or(|started| time <= started)
            && self.kills()
    }

    /// Whether its brokers may lose data that they had written.
    pub(crate) fn takes_data(&self) -> bool {
        self.nature.effect == Effect::TakesData
    }

    /// What it can cost, if it is one of Perjury's kinds.
    #[must_use]
    pub fn cost(&self) -> Option<FaultCost> {
        self.nature.cost
    }

    /// Whether it hit only what passes between clients and brokers.
    #[must_use]
    pub fn is_of_frames(&self) -> bool {
        matches!(self.f.parse().map(FaultType::domain), Ok(FaultDomain::Frames))
    }

    /// Whether it is not confined to another API than Produce.
    #[must_use]
    pub fn may_hit_sends(&self) -> bool {
        self.nature.api.as_ref().is_none_or(|api| api.eq_ignore_ascii_case("Produce"))
    }

    /// When it really began, which may be before it was recorded.
    #[must_use]
    pub fn began(&self) -> Option<i64> {
        Some(self.start?.saturating_sub(self.nature.unnoticed_ns))
    }

    /// Whether its brokers may have been unable to copy records meanwhile.
    #[must_use]
    pub fn stops_replication(&self) -> bool {
        let domain = self.f.parse().map(FaultType::domain);
        matches!(self.nature.effect, Effect::TakesDown | Effect::TakesData)
            || matches!(domain, Ok(FaultDomain::Network | FaultDomain::Disk))
    }

    /// Whether it was aimed at every broker.
    #[must_use]
    pub fn is_aimed_at_all(&self) -> bool {
        self.cost().is_some_and(|cost| cost.hits_all) || self.target.as_deref() == Some("all")
    }

    /// Whether it was aimed at a leader.
    #[must_use]
    pub fn is_aimed_at_leader(&self) -> bool {
        self.target.as_deref() == Some("leader")
    }

    /// Whether it was aimed at followers.
    #[must_use]
    pub fn is_aimed_at_followers(&self) -> bool {
        matches!(self.target.as_deref(), Some("follower" | "followers"))
    }

    /// Whether it hit only requests that read the cluster's description of itself.
    pub(crate) fn hits_only_descriptions(&self) -> bool {
        let is_description = |api: &String| api.to_ascii_lowercase().starts_with("describe");
        self.is_of_frames() && self.nature.api.as_ref().is_some_and(is_description)
    }

    /// Whether its brokers were chosen for their role, such as that of the controller, and not by number or at random.
    pub(crate) fn is_aimed_at_role(&self) -> bool {
        let is_role = |target: &str| target != "random" && !target.contains(char::is_numeric);
        self.is_aimed_at_all() || self.target.as_deref().is_some_and(is_role)
    }

    /// Whether it killed a leader.
    #[must_use]
    pub fn killed_leader(&self) -> bool {
        self.hit_leader && self.kills()
    }

    /// Whether it ends the processes of its brokers at once.
    #[must_use]
    pub fn kills(&self) -> bool {
        self.cost().is_some_and(|cost| cost.process == ProcessEffect::Killed)
    }

    /// Whether its brokers keep their processes and their memory.
    pub(crate) fn only_pauses(&self) -> bool {
        self.cost().is_some_and(|cost| cost.process == ProcessEffect::Paused)
    }

    pub(crate) fn hits_api(&self, api: &str) -> bool {
        self.nature.api.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(api))
    }

    pub(crate) fn effect_on_share_fetches(&self) -> Option<ShareFetchEffect> {
        // A name that nobody knows makes nothing legal.
        if self.nature.effect == Effect::Opaque {
            return None;
        }
        if !self.is_of_frames() {
            let ends = matches!(self.nature.effect, Effect::TakesDown | Effect::TakesData)
                && !self.only_pauses();
            let effect = if ends { ShareFetchEffect::Ends } else { ShareFetchEffect::Silences };
            return self.nature.impact.map(|_| effect);
        }
        if self.nature.api.is_some()
            && !APIS_OF_SHARE_CONSUMERS.iter().any(|api| self.hits_api(api))
        {
            // Other connections carry the rest.
            None
        } else if self.cost().is_some_and(|cost| cost.holds_connection) {
            Some(ShareFetchEffect::Silences)
        } else if self.nature.api.is_none() || self.hits_api("ShareFetch") {
            Some(ShareFetchEffect::DropsFetches)
        } else {
            Some(ShareFetchEffect::Disconnects)
        }
    }
}

/// A row of another tool's nemesis.
#[derive(Debug, Clone)]
pub struct ForeignFault {
    /// The row.
    pub row: usize,
    /// Its time.
    pub time: Option<i64>,
    /// What it does.
    pub effect: Effect,
    /// Whether it may still cost records after it is healed.
    pub leaves_damage: bool,
    /// How many brokers it hit, at least one; `usize::MAX` for all.
    pub nodes: usize,
}
