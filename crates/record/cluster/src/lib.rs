//! Drivers that start, watch, break and stop clusters as processes.
//!
//! A cluster is a set of operating-system processes that speak the Kafka protocol. Whatever they are, they are started,
//! watched, killed and paused by the same code: a [`Driver`] knows how one kind of cluster is configured,
//! [`LocalProcesses`] manages the processes of every kind, and a [`Cluster`] supervises one driver.
//!
//! ```text
//!  Cluster  form, inject, elections, shutdown
//!     │  ├── forming     readiness step by step, or who failed at what and why (diagnosis)
//!     │  ├── faults      one file for each kind: its needs, its injection, its witness and its healing
//!     │  └── observer    metadata of every node → ClusterView → notes
//!  Driver   drivers::{testbed, kafka, chronik, tansu, command, attach}
//!     │
//!  LocalProcesses  start, stop, kill, pause, resume, restart → FaultWitness
//!     ├── process, logs  one child in its own process group, its output, its end
//!     ├── guard          a process that kills the others when this one is killed
//!     └── undo           a journal of what has to be taken back after a crash
//!  identity, signal, probe what the kernel says, what is sent to it, what brokers say
//! ```
//!
//! Invariants:
//! - A process is identified by pid and start time, and never killed by name.
//! - A fault counts only if an observation independent of its injection confirms it ([`FaultWitness`]).
//! - Observations are timestamped by one monotonic clock whose origin the caller sets ([`Clock`]).
//! - There is no randomness here: the caller passes random choices as numbers.
//! - Every wait has a bound.

mod administration;
mod broker_override;
mod client_id;
mod clock;
mod cluster;
mod cluster_faults;
mod cluster_triggers;
mod diagnosis;
mod driver;
mod driver_error;
mod engine;
mod error;
mod events;
mod fault;
mod first_offsets;
mod formation;
mod forming;
mod helper;
mod journals;
mod local;
mod logs;
mod node;
mod observer;
mod operations;
mod own_topics;
mod placement;
mod process;
mod producer_epochs;
mod program;
mod scratch;
mod shell;
mod signal;
mod targets;
mod tool;
mod trace;
mod trigger;
mod undo_action;
mod view;
mod witness;

pub mod compare;
pub mod contact;
pub mod doctor;
pub mod drivers;
pub mod environment;
pub mod faults;
pub mod guard;
pub mod identity;
pub mod net;
pub mod privileges;
pub mod probe;
pub mod proxy;
pub mod stored;
pub mod undo;

pub use broker_override::BrokerOverride;
pub use clock::Clock;
pub use cluster::{Cluster, ClusterOptions, TopicError};
pub use cluster_triggers::Fired;
pub use diagnosis::{LikelyCause, PortEvidence, Symptoms, explain_exit};
pub use driver::Driver;
pub use driver_error::{DriverError, Outcomes};
pub use engine::ContainerChange;
pub use events::{ClusterNote, EventBus, Observation};
pub use fault::{FaultDomain, FaultObservation, FaultSettings, FaultSpec, FaultType};
pub use formation::{Formation, FormationError};
pub use guard::GuardCommand;
pub use identity::ProcessIdentity;
pub use kafka_protocol::messages::ApiKey;
pub use local::{LocalProcesses, RunContext};
pub use logs::{LineReader, LogCapture, LogFact, LogRing, log_level, prefixed, without_colour};
pub use node::NodeId;
pub use operations::{Operated, Restore};
pub use own_topics::INTERNAL_TOPICS;
pub use placement::{DISK_MIB, KafkaStorage, NodeCapabilities, Placement};
pub use probe::{ClusterMetadata, KafkaProbe, MetadataProbe};
pub use process::{ManagedProcess, ProcessSpec, SpawnError};
pub use program::{Program, Unfinished};
pub use scratch::Scratch;
pub use shell::inherited;
pub use signal::{Delivery, ProcessSignal, send};
pub use targets::Target;
pub use trigger::Trigger;
pub use view::ClusterView;
pub use witness::{FaultWitness, PeerView, PortObservation, PortState, connect_state};
