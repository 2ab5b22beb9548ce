//! The kinds of faults and their possible effects on a cluster.

use crate::fault_cost::{
    CUTS_OFF, DataLoss, FaultCost, KILLS, NOTHING, ProcessEffect, RESTARTS, STOPS,
};
use crate::maintenance::Maintenance;
use serde::{Deserialize, Serialize};
use std::fmt;
use strum::VariantArray;

/// A kind of fault, or an action that heals one. Plans and histories refer to it by name.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    strum::EnumMessage,
    strum::VariantArray,
)]
#[serde(into = "&'static str", try_from = "String")]
pub enum FaultType {
    /// Starts the process of a stopped broker.
    Start,
    /// The process gets SIGTERM, and SIGKILL if it does not exit in time.
    Stop,
    /// The process is killed with SIGKILL, and started again when the fault ends.
    Kill,
    /// The process is frozen with SIGSTOP until the fault ends.
    Pause,
    /// SIGCONT.
    Resume,
    /// The process is stopped with SIGTERM, and started again at once.
    Restart,
    /// Power loss: SIGKILL, and each file loses the end that had not reached the disk. It shows whether a broker calls fsync.
    LoseTail,
    /// SIGKILL, and bits of the log files are flipped before the next start.
    BitFlip,
    /// The targets and the other brokers cannot reach each other; clients reach all brokers.
    Partition,
    /// The targets are cut off from brokers and clients in both directions.
    Isolate,
    /// The targets receive nothing from the other brokers, but can still send to them.
    OneWayIn,
    /// The targets cannot send to the other brokers, but still receive from them.
    OneWayOut,
    /// The brokers split into a majority and a minority that holds the target.
    Halves,
    /// Every broker reaches a majority, but no two brokers reach the same one (Jepsen's majorities-ring).
    Ring,
    /// A fraction of the packets to the targets is dropped.
    Loss,
    /// Traffic between the targets and their clients is delayed.
    Delay,
    /// Connections get different delays, so requests on different connections overtake each other.
    Reorder,
    /// The bandwidth of the targets' links is limited.
    Bandwidth,
    /// Requests of one API are dropped, and their connection closed, before they reach the target.
    DropRequest,
    /// Responses of one API are dropped, and their connection closed.
    DropResponse,
    /// Requests of one API are held back.
    HoldRequest,
    /// Responses of one API are held back.
    HoldResponse,
    /// Requests of one API reach the target twice.
    DuplicateRequest,
    /// Produce requests are acknowledged and never reach the target.
    ForgeResponse,
    /// Fetch responses are emptied, as if the log ended at the client's position.
    CutFetch,
    /// The targets' data disk is full.
    DiskFull,
    /// The targets' data disk is slow.
    DiskSlow,
    /// Writes to the targets' data disk fail.
    DiskError,
    /// The targets' wall clock jumps.
    ClockSkew,
    /// Does nothing. This fault must never count as witnessed.
    Noop,
    /// SIGKILL of every broker at once, whatever the target is.
    KillAll,
    /// Every broker is stopped and started, one after the other.
    RollingRestart,
    /// The leader of the fault's topic-partition and the other brokers cannot reach each other; clients reach both sides.
    IsolateLeader,
    /// Requests of one API lose their connection, so that clients retry, and reach the target when the fault is healed.
    LateRequest,
    /// The targets cannot reach their remote storage, or the store of their layout.
    StoreOutage,
    /// The store of a layout gets the targets' requests, but its responses are held back.
    StoreStall,
    /// Requests of one API get a transient error that a correct broker could have given.
    ErrorResponse,
    /// Responses of one API ask the client to wait, as they do when it exceeds a quota.
    Throttle,
    /// Metadata responses name the previous leader of each partition.
    StaleMetadata,
    /// SIGKILL, and files that a broker has to rebuild are removed or torn: indexes, snapshots, checkpoints and caches.
    LoseIndexes,
    /// One of a broker's log directories vanishes. It returns with a restart when the fault ends.
    LogDirFailure,
    /// The remote storage returns the offset and time indexes of its segments without their last byte, to every broker.
    StoreShortRead,
}

/// The mechanism that a fault needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultDomain {
    /// Signals.
    Process,
    /// Access to the files of a stopped node.
    Files,
    /// Links between nodes, and between nodes and clients.
    Network,
    /// A proxy in front of the node that parses Kafka's frames.
    Frames,
    /// A separate disk for the node.
    Disk,
    /// A separate clock for the node.
    Clock,
}

/// Which clusters can meet a kind of fault.
#[derive(Clone, Copy)]
enum Role {
    /// Any cluster, if its nodes are placed for it.
    Breaking,
    OfStores,
    OfKafka,
    /// Only plans name it. It injects another kind into nodes that it chooses itself.
    Composed(Option<FaultType>),
    /// It heals another kind, so no plan can ask for it.
    Healing,
}

/// What is known about one kind of fault.
#[derive(Clone, Copy)]
struct Row {
    name: &'static str,
    domain: FaultDomain,
    role: Role,
    cost: FaultCost,
}

const fn row(name: &'static str, domain: FaultDomain) -> Row {
    Row { name, domain, role: Role::Breaking, cost: NOTHING }
}

impl Row {
    const fn role(self, role: Role) -> Row {
        Row { role, ..self }
    }

    const fn costs(self, cost: FaultCost) -> Row {
        Row { cost, ..self }
    }
}

impl FaultType {
    /// The table of all kinds. `crates/record/cluster/src/faults/` has the code that injects each.
    #[expect(clippy::too_many_lines, reason = "a table with one row for each kind")]
    const fn row(self) -> Row {
        use DataLoss::{Any, Unsynced};
        use FaultDomain::{Clock, Disk, Files, Frames, Network, Process};
        use ProcessEffect::{KilledByHealing, Paused};
        use Role::{Composed, Healing, OfKafka, OfStores};
        match self {
            Self::Start => row("start", Process).role(Healing),
            Self::Stop => row("stop", Process).costs(STOPS),
            Self::Kill => row("kill", Process).costs(KILLS),
            Self::Pause => row("pause", Process).costs(FaultCost {
                process: Paused,
                participle: Some("paused"),
                ..NOTHING
            }),
            Self::Resume => row("resume", Process).role(Healing),
            Self::Restart => row("restart", Process).costs(RESTARTS),
            Self::LoseTail => row("lose-tail", Files).costs(FaultCost {
                data: Unsynced,
                may_crash_broker: true,
                participle: Some("killed by a power loss"),
                ..KILLS
            }),
            Self::BitFlip => row("bit-flip", Files).costs(FaultCost {
                data: Any,
                leaves_damage: true,
                may_crash_broker: true,
                participle: None,
                ..KILLS
            }),
            Self::Partition => row("partition", Network).costs(CUTS_OFF),
            Self::Isolate => row("isolate", Network).costs(CUTS_OFF),
            Self::OneWayIn => row("one-way-in", Network),
            Self::OneWayOut => row("one-way-out", Network),
            Self::Halves => row("halves", Network),
            Self::Ring => row("ring", Network),
            Self::Loss => row("loss", Network),
            Self::Delay => row("delay", Frames),
            Self::Reorder => row("reorder", Frames),
            Self::Bandwidth => row("bandwidth", Network),
            Self::DropRequest => row("drop-request", Frames),
            Self::DropResponse => row("drop-response", Frames),
            Self::HoldRequest => row("hold-request", Frames).costs(FaultCost {
                holds_connection: true,
                delays_requests: true,
                ..NOTHING
            }),
            Self::HoldResponse => {
                row("hold-response", Frames).costs(FaultCost { holds_connection: true, ..NOTHING })
            }
            Self::DuplicateRequest => row("duplicate-request", Frames),
            // It acknowledges data that no node ever had, so it destroys nothing.
            Self::ForgeResponse => row("forge-response", Frames),
            Self::CutFetch => row("cut-fetch", Frames),
            Self::DiskFull => {
                row("disk-full", Disk).costs(FaultCost { may_crash_broker: true, ..NOTHING })
            }
            Self::DiskSlow => row("disk-slow", Disk),
            // The file system is remounted, which drops the page cache.
            Self::DiskError => row("disk-error", Disk).costs(FaultCost {
                data: Unsynced,
                leaves_damage: true,
                may_crash_broker: true,
                ..NOTHING
            }),
            Self::ClockSkew => row("clock-skew", Clock),
            Self::Noop => row("noop", Process).role(Composed(None)),
            Self::KillAll => row("kill-all", Process)
                .role(Composed(Some(Self::Kill)))
                .costs(FaultCost { hits_all: true, ..KILLS }),
            Self::RollingRestart => row("rolling-restart", Process)
                .role(Composed(Some(Self::Restart)))
                .costs(FaultCost { hits_all: true, ..RESTARTS }),
            Self::IsolateLeader => {
                row("isolate-leader", Network).role(Composed(Some(Self::Partition))).costs(CUTS_OFF)
            }
            Self::LateRequest => {
                row("late-request", Frames).costs(FaultCost { delays_requests: true, ..NOTHING })
            }
            Self::StoreOutage => row("store-outage", Network).role(OfStores),
            Self::StoreStall => row("store-stall", Network).role(OfStores),
            Self::ErrorResponse => row("error-response", Frames),
            Self::Throttle => row("throttle", Frames),
            Self::StaleMetadata => row("stale-metadata", Frames),
            Self::LoseIndexes => row("lose-indexes", Files)
                .role(OfKafka)
                .costs(FaultCost { participle: Some("killed and deprived of indexes"), ..KILLS }),
            Self::LogDirFailure => row("log-dir-failure", Disk)
                .role(OfKafka)
                .costs(FaultCost { process: KilledByHealing, ..NOTHING }),
            Self::StoreShortRead => row("store-short-read", Network).role(OfStores),
        }
    }
}

/// The kinds with the role [`Role::Breaking`] at the beginning of an array, and their number.
const BREAKING: ([FaultType; FaultType::VARIANTS.len()], usize) = {
    let (mut found, mut count, mut at) = ([FaultType::Noop; FaultType::VARIANTS.len()], 0, 0);
    while at < FaultType::VARIANTS.len() {
        if matches!(FaultType::VARIANTS[at].row().role, Role::Breaking) {
            found[count] = FaultType::VARIANTS[at];
            count += 1;
        }
        at += 1;
    }
    (found, count)
};

impl FaultType {
    /// All disruptive kinds that can be injected into a cluster.
    pub const BREAKING: &[Self] = BREAKING.0.split_at(BREAKING.1).0;

    /// The kinds that only brokers with an external store can meet.
    pub const OF_STORES: &[Self] = &[Self::StoreOutage, Self::StoreStall, Self::StoreShortRead];

    /// The kinds that need to know Apache Kafka's files.
    pub const OF_KAFKA: &[Self] = &[Self::LoseIndexes, Self::LogDirFailure];

    /// All kinds that some cluster can meet.
    pub fn injectable() -> impl Iterator<Item = Self> {
        [Self::BREAKING, Self::OF_STORES, Self::OF_KAFKA].into_iter().flatten().copied()
    }

    /// The kinds that a plan can ask for.
    fn of_plans() -> impl Iterator<Item = Self> {
        let is_composed = |kind: &Self| matches!(kind.row().role, Role::Composed(_));
        Self::injectable().chain(Self::VARIANTS.iter().copied().filter(is_composed))
    }

    /// The name of every fault and every kind of maintenance that a plan can ask for, with what it does.
    pub fn described() -> impl Iterator<Item = (&'static str, &'static str)> {
        use strum::EnumMessage;
        let faults = Self::of_plans().map(|one| (one.as_str(), one.get_documentation()));
        let planned = Maintenance::ALL.iter().map(|one| (one.as_str(), one.get_documentation()));
        faults.chain(planned).map(|(name, text)| (name, text.unwrap_or_default()))
    }

    /// The fault that the cluster actually injects for this kind; `None` for [`Self::Noop`].
    #[must_use]
    pub fn injection(self) -> Option<Self> {
        match self.row().role {
            Role::Composed(injected) => injected,
            _ => Some(self),
        }
    }

    /// What it can cost a cluster.
    #[must_use]
    pub fn cost(self) -> FaultCost {
        self.row().cost
    }

    /// Whether an affected node stops serving, even briefly.
    #[must_use]
    pub fn takes_down(self) -> bool {
        use ProcessEffect::{Killed, Paused, Stopped};
        matches!(self.cost().process, Paused | Stopped | Killed)
    }

    /// Whether it can destroy data that a node had written, on disk or still in the page cache.
    ///
    /// Killing or pausing a process keeps both. A full or slow disk refuses or delays new writes and keeps the old ones.
    #[must_use]
    pub fn takes_data(self) -> bool {
        self.cost().data != DataLoss::Nothing
    }

    /// Whether it is one of [`Self::OF_STORES`].
    #[must_use]
    pub fn is_of_store(self) -> bool {
        Self::OF_STORES.contains(&self)
    }

    /// The mechanism that it needs.
    #[must_use]
    pub fn domain(self) -> FaultDomain {
        self.row().domain
    }

    /// Its name in plans, histories and on the command line.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.row().name
    }
}

impl fmt::Display for FaultType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for FaultType {
    type Err = String;

    /// Reads the name of a fault that a plan can ask for, or one of the usual words `one-way` and `power-loss`.
    fn from_str(name: &str) -> Result<Self, String> {
        match name {
            "one-way" => return Ok(Self::OneWayIn),
            "power-loss" => return Ok(Self::LoseTail),
            _ => {}
        }
        Self::of_plans().find(|kind| kind.as_str() == name).ok_or_else(|| {
            let names: Vec<_> = Self::described().map(|(name, _)| name).collect();
            format!("there is no fault {name:?}; the faults are: {}, none", names.join(", "))
        })
    }
}

impl From<FaultType> for &'static str {
    fn from(kind: FaultType) -> Self {
        kind.as_str()
    }
}

impl TryFrom<String> for FaultType {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        name.parse()
    }
}

/// Words in other tools' fault names for actions on processes, on the speed and space of a disk, and for their targets.
const LEAVES_DATA: &str = "\
    all any bridge broker brokers controller coordinator cpu delay disk fill follower followers full \
    half halves io isolate isolated kill latency leader leaders load majorities majority minority node \
    nodes one partition partitions pause primaries primary process processes random restart resume ring \
    rolling slow split start stop stress";

/// Whether a fault with this name can destroy data that a node had written ([`FaultType::takes_data`]).
///
/// For another tool's fault only the name is known. It counts as safe for data if it affects the network or a clock, or if
/// every word of the name is known to be harmless, as in `broker-kill` or `slow-disk`. Any other fault may have destroyed
/// data.
#[must_use]
pub fn may_take_data(name: &str) -> bool {
    if let Ok(kind) = name.parse::<FaultType>() {
        return kind.takes_data();
    }
    if Maintenance::named(name).is_some() {
        return false;
    }
    let name = name.to_lowercase();
    let words = || name.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    let elsewhere = ["none", "network", "packet", "packets", "clock", "clocks"];
    let harmless = words().any(|word| elsewhere.contains(&word))
        || (words().next().is_some()
            && words().all(|word| LEAVES_DATA.split(' ').any(|known| known == word)));
    !harmless
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_back_and_unknown_ones_are_told_what_exists() {
        for kind in FaultType::of_plans() {
            assert_eq!(kind.as_str().parse(), Ok(kind));
            assert_eq!(serde_json::to_value(kind).unwrap(), kind.as_str());
            assert_eq!(serde_json::from_value::<FaultType>(kind.as_str().into()).unwrap(), kind);
        }
        let complaint = "earthquake".parse::<FaultType>().unwrap_err();
        for name in ["kill,", "isolate-leader", "clock-skew", "none"] {
            assert_eq!(complaint.matches(name).count(), 1, "{complaint}");
        }
        assert!("start".parse::<FaultType>().is_err(), "a start breaks nothing");
    }

    #[test]
    fn a_fault_of_another_tool_takes_no_data_only_if_its_whole_name_says_so() {
        for name in ["disk-slow", "disk-full", "kill-all", "start", "none", "broker-kill"] {
            assert!(!may_take_data(name), "{name}");
        }
        for name in ["Slow_Disk", "partition-majorities-ring", "pod-network-loss", "bump-clock"] {
            assert!(!may_take_data(name), "{name}");
        }
        for name in ["disk-error", "power-loss", "lose-unsynced", "disk-loss", "wipe-partition", ""]
        {
            assert!(may_take_data(name), "{name}");
        }
        assert!(may_take_data("earthquake"), "nothing is known of it");
    }
}
