//! What a driver needs to know of the run that it serves.

use crate::clock::Clock;
use crate::events::EventBus;
use crate::guard::GuardCommand;
use crate::logs::LineReader;
use crate::node::NodeId;
use crate::placement::{NodeCapabilities, Placement};
use crate::probe::{KafkaProbe, MetadataProbe};
use crate::proxy::{Proxy, Tripwire, wire::Wire};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a metadata request to one node takes at most.
const PROBE_TIMEOUT: Duration = Duration::from_millis(400);
/// How long a SIGTERM is given before SIGKILL follows: the default of Kubernetes.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// What a driver needs to know of the run that it serves.
#[derive(Clone)]
pub struct RunContext {
    /// The run's folder. Nodes live in `nodes/<n>/`, the journal is `undo.jsonl`.
    pub run_dir: PathBuf,
    /// Where events go; its clock stamps everything.
    pub events: EventBus,
    /// How to start the guard. Without one, only nodes that exit when their standard input closes are cleaned up after
    /// a SIGKILL of this process, and pausing is refused.
    pub guard: Option<GuardCommand>,
    /// How the other nodes are asked for their view of a fault.
    pub probe: Arc<dyn MetadataProbe>,
    /// The only topics to ask about, in a cluster that others use too.
    pub topics: Option<Vec<String>>,
    /// How long a broker may take to answer in a cluster that others operate. There, one that does not answer at all is asked again.
    pub answer_limit: Option<Duration>,
    /// How long to wait after SIGTERM before sending SIGKILL.
    pub stop_timeout: Duration,
    /// Extracts facts from the nodes' logs.
    pub line_reader: Option<LineReader>,
    /// Whether the values of this process's environment are masked in the nodes' logs.
    pub masks_environment: bool,
    /// Where the nodes run, which determines the possible faults.
    pub placement: Placement,
    /// What the nodes support for faults.
    pub abilities: NodeCapabilities,
    /// Environment variables that nodes do not inherit, since they hold secrets.
    pub withheld: BTreeSet<String>,
    /// The tap of the proxy, if faults fire on requests.
    pub tripwire: Option<Arc<Tripwire>>,
    /// Who follows the traffic that passes the proxy.
    pub wire: Arc<Wire>,
}

impl RunContext {
    /// A context without a guard whose clock reads 0 at `origin`.
    #[must_use]
    pub fn new(run_dir: PathBuf, origin: Instant) -> Self {
        Self {
            run_dir,
            events: EventBus::new(Clock::starting_at(origin)),
            guard: None,
            probe: Arc::new(KafkaProbe::new(PROBE_TIMEOUT)),
            topics: None,
            answer_limit: None,
            stop_timeout: STOP_TIMEOUT,
            line_reader: None,
            masks_environment: false,
            placement: Placement::default(),
            abilities: NodeCapabilities::default(),
            withheld: BTreeSet::new(),
            tripwire: None,
            wire: Arc::default(),
        }
    }

    /// Sets the guard.
    #[must_use]
    pub fn with_guard(self, guard: GuardCommand) -> Self {
        Self { guard: Some(guard), ..self }
    }

    /// Sets where the nodes run, if not directly on the host.
    #[must_use]
    pub fn with_placement(self, placement: Placement) -> Self {
        Self { placement, ..self }
    }

    /// The folder of a node: logs, configuration, data.
    #[must_use]
    pub fn node_dir(&self, node: NodeId) -> PathBuf {
        self.run_dir.join("nodes").join(node.to_string())
    }

    /// A new proxy, if the placement has one.
    pub(crate) fn proxy(&self) -> Option<Proxy> {
        let tapped = |tap: Arc<Tripwire>| Proxy::tapped(tap);
        self.placement.proxy.then(|| {
            self.tripwire.clone().map(tapped).unwrap_or_default().heard_by(self.wire.clone())
        })
    }

    pub(crate) fn clock(&self) -> Clock {
        self.events.clock()
    }
}

impl std::fmt::Debug for RunContext {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RunContext")
            .field("run_dir", &self.run_dir)
            .field("guard", &self.guard)
            .finish_non_exhaustive()
    }
}
