//! What a fault can cost a cluster. The checker reads this data instead of comparing the names of faults.

/// What a fault does to the processes of its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProcessEffect {
    /// They keep running.
    Running,
    /// They are frozen until the fault is healed.
    Paused,
    /// They are asked to shut down.
    Stopped,
    /// They end at once.
    Killed,
    /// They have to keep running, and are killed when the fault is healed.
    KilledByHealing,
}

/// Which of a node's data a fault can destroy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataLoss {
    /// All data stays.
    Nothing,
    /// Data that the node has not synced.
    Unsynced,
    /// Any data, synced or not.
    Any,
}

/// What one kind of fault can cost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultCost {
    /// What happens to the processes of its nodes.
    pub process: ProcessEffect,
    /// Which data it can destroy.
    pub data: DataLoss,
    /// Whether a broker may come across the damage at any time after the fault is healed.
    pub leaves_damage: bool,
    /// Whether a correct broker may exit because of the state of its disk.
    pub may_crash_broker: bool,
    /// Whether it hits every node, whatever its target is.
    pub hits_all: bool,
    /// Whether a connection that it hits stays open, and carries nothing until the fault is healed.
    pub holds_connection: bool,
    /// Whether the requests that it hits reach the broker only when the fault is healed.
    pub delays_requests: bool,
    /// What it did, to complete "broker 2 was …". Without this, reports say "affected by the fault" and its name.
    pub participle: Option<&'static str>,
}

pub(crate) const NOTHING: FaultCost = FaultCost {
    process: ProcessEffect::Running,
    data: DataLoss::Nothing,
    leaves_damage: false,
    may_crash_broker: false,
    hits_all: false,
    holds_connection: false,
    delays_requests: false,
    participle: None,
};

pub(crate) const KILLS: FaultCost =
    FaultCost { process: ProcessEffect::Killed, participle: Some("killed"), ..NOTHING };

pub(crate) const STOPS: FaultCost = FaultCost { process: ProcessEffect::Stopped, ..NOTHING };

pub(crate) const RESTARTS: FaultCost = FaultCost { participle: Some("restarted"), ..STOPS };

pub(crate) const CUTS_OFF: FaultCost =
    FaultCost { participle: Some("cut off from the others"), ..NOTHING };
