//! Typed contents of nemesis and cluster rows: faults, steps of the run, and observations of the cluster.
//!
//! Recorders write these types, and readers get them from [`History::note`] or [`Event::note`]. Rows of another shape,
//! such as those of other tools, are not notes. Missing or malformed fields are absent.
//!
//! Nodes are Kafka broker ids. Times are nanoseconds since the start of the run, like the times of rows.

use crate::columns::History;
use crate::event::{Event, Payload, Process};
pub use crate::formation::FormationStep;
pub use crate::observation::{ClusterNote, Observation};
pub use crate::replica::{Election, LeaderChange};
use serde::de::DeserializeOwned;
use serde::de::value::{MapAccessDeserializer, MapDeserializer};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

/// The content of one nemesis or cluster row.
#[derive(Debug, Clone, PartialEq)]
pub enum Note {
    /// Nemesis: a step of a fault.
    Fault(FaultNote),
    /// Nemesis: a step of the run.
    Run(RunNote),
    /// Cluster: an observation.
    Cluster(ClusterNote),
}

/// A step of a fault.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FaultNote {
    /// The action, which is the row's function. In native histories it is a [`crate::FaultType`].
    #[serde(skip)]
    pub f: String,
    /// The fault's number in the run, from 0.
    pub fault: u64,
    /// The phase that the fault has reached.
    pub phase: FaultPhase,
    /// The targeted role: `leader`, `follower`, `all`, ….
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
    /// The nodes that have this role.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<i32>>,
    /// The topic-partition that the role refers to, as `topic-partition`.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Whether an independent observation confirms the step on every node.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub witnessed: Option<bool>,
    /// What was observed.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub witness: Option<Witness>,
    /// Nodes that stay affected until the last fault on them is healed.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub held_by_another_fault: Option<Vec<i32>>,
}

/// The phase of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FaultPhase {
    /// It is about to be injected.
    Inject,
    /// It is in place, or could not be injected.
    Injected,
    /// It is about to be healed.
    Heal,
    /// It is over.
    Healed,
}

/// What was observed of a fault.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Witness {
    /// Why the fault is believed to have taken effect, or not.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// All observations per node, in the cluster driver's own format. Absent if nothing was done.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub nodes: Option<Vec<Value>>,
}

/// A step of the run. The variant's name is the row's function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunNote {
    /// A phase begins.
    Phase {
        /// Which one.
        phase: RunPhase,
        /// [`RunPhase::UnderWay`]: how many threads of clients have got an answer.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        threads_answered: Option<u32>,
    },
    /// Every topic-partition is read once more from its beginning.
    FinalReads(FinalReads),
    /// Events may be missing from here on.
    RecorderError {
        /// What went wrong.
        message: Option<String>,
    },
    /// The run was cut short.
    Interrupted {
        /// Why.
        reason: Option<String>,
    },
    /// The recorder itself stalled, for example on a paused machine. The row's time is the end of the stall.
    Stalled {
        /// For how long, in milliseconds.
        ms: u64,
    },
    /// The first violation ended the run.
    FailFast {
        /// The anomaly's name.
        anomaly: String,
        /// The index of the row that completed it.
        event: u64,
    },
    /// The goals of the run's scenario.
    Goals {
        /// The longest time until the cluster has formed, in milliseconds.
        formation_ms: Option<u64>,
        /// The time in which each election is to end, in milliseconds.
        election_ms: Option<u64>,
    },
}

/// A phase of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunPhase {
    /// Clients begin to work.
    Main,
    /// Enough clients have received a response: the fault schedule starts.
    UnderWay,
    /// Faults are healed, and every topic-partition is written to until it accepts writes.
    Recovery,
    /// Every topic-partition is read.
    Final,
    /// The recording is complete.
    Done,
}

impl FaultPhase {
    /// Its name in histories.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            FaultPhase::Inject => "inject",
            FaultPhase::Injected => "injected",
            FaultPhase::Heal => "heal",
            FaultPhase::Healed => "healed",
        }
    }
}

impl RunPhase {
    /// Its name in histories.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            RunPhase::Main => "main",
            RunPhase::UnderWay => "under-way",
            RunPhase::Recovery => "recovery",
            RunPhase::Final => "final",
            RunPhase::Done => "done",
        }
    }
}

/// The beginning or the end of the final reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "phase", rename_all = "lowercase")]
pub enum FinalReads {
    /// The final reads begin.
    Begin,
    /// The final reads are over.
    End {
        /// Whether every target was reached.
        #[serde(default, deserialize_with = "fitting")]
        completed: bool,
        /// The offset up to which each topic-partition had to be read.
        #[serde(default, deserialize_with = "fitting")]
        targets: BTreeMap<String, i64>,
        /// The offset up to which each topic-partition was read.
        #[serde(default, deserialize_with = "fitting")]
        reached: BTreeMap<String, i64>,
        /// The offset of the first record that each topic-partition may have, as the cluster reported it afterwards.
        #[serde(default, deserialize_with = "fitting", skip_serializing_if = "BTreeMap::is_empty")]
        beginnings: BTreeMap<String, i64>,
        /// Why a target was not reached.
        #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
        reason: Option<String>,
    },
}

/// The process of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProcess {
    /// The process id.
    pub pid: u32,
    /// When it started, in clock ticks since boot. Needed because process ids are reused.
    pub start_ticks: u64,
}

/// How a process ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exit {
    /// Its exit code, if it exited by itself.
    pub code: Option<i32>,
    /// The number of the signal that ended it.
    pub signal: Option<i32>,
    /// When this was noticed.
    pub at_ns: u64,
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.code, self.signal) {
            (Some(code), _) => write!(f, "exit code {code}"),
            (None, Some(signal)) => write!(f, "ended by signal {signal}"),
            (None, None) => f.write_str("ended, status unknown"),
        }
    }
}

/// The progress of one node while the cluster forms.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeProgress {
    /// The node.
    pub node: i32,
    /// The first step that it has not taken; [`FormationStep::Ready`] when it has taken all.
    pub waiting_for: FormationStep,
    /// Its process, once it is started.
    pub process: Option<NodeProcess>,
    /// The TCP ports that it listens on, ascending.
    #[serde(default)]
    pub listening: Vec<u16>,
    /// How many other nodes it is connected to, if that can be observed.
    pub peers: Option<usize>,
    /// Whether its Kafka port accepts connections.
    pub accepts: bool,
    /// The brokers that its metadata lists, ascending.
    pub brokers: Option<Vec<i32>>,
    /// The controller that its metadata names.
    pub controller: Option<i32>,
    /// Why it does not answer, when it accepts connections.
    pub detail: Option<String>,
}

/// A setting as the cluster describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setting {
    /// Its value.
    pub value: String,
    /// The source of the value, such as `dynamic topic config`.
    pub source: String,
}

/// Why a cluster did not form.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Failure {
    /// Which node failed at which step.
    #[serde(default, deserialize_with = "fitting", skip_serializing_if = "Option::is_none")]
    pub error: Option<FormationError>,
    /// The same as a sentence.
    pub message: String,
}

/// Which node failed at which step of forming a cluster, and why.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct FormationError {
    /// The node that failed first; absent when the cluster as a whole could not be started.
    pub node: Option<i32>,
    /// The step that it failed to take.
    pub step: FormationStep,
    /// Milliseconds from the start of the first process until the failure was noticed.
    pub elapsed_ms: u64,
    /// Whether startup timed out, as opposed to failing visibly.
    pub timed_out: bool,
    /// How the node's process ended, if it did.
    pub exit: Option<Exit>,
    /// The likely cause: its name in the field `cause`, with its details in other fields.
    pub cause: Value,
    /// The last lines that the node logged.
    pub log_tail: Vec<String>,
    /// Each node at the moment of the failure.
    pub nodes: Vec<NodeProgress>,
}

impl Note {
    /// Parses a row with this process, function and value; `None` if it is not a note.
    fn read(process: Option<Process>, f: &str, value: &Value) -> Option<Note> {
        match process? {
            Process::Client(_) => None,
            Process::Nemesis => tagged(f, value)
                .or_else(|| without_reason(f))
                .map(Note::Run)
                .or_else(|| Some(Note::Fault(FaultNote { f: f.into(), ..fit(value)? }))),
            Process::Cluster => ClusterNote::of_row(f, value).map(Note::Cluster),
        }
    }

    /// Converts the note to a row's process, function and value.
    #[must_use]
    pub fn into_row(self) -> (Process, String, Value) {
        match self {
            Note::Fault(fault) => (Process::Nemesis, fault.f.clone(), json!(fault)),
            Note::Run(run) => {
                let (f, value) = untagged(json!(run));
                (Process::Nemesis, f, value)
            }
            Note::Cluster(note) => note.into_row(),
        }
    }
}

impl From<FaultNote> for Note {
    fn from(fault: FaultNote) -> Note {
        Note::Fault(fault)
    }
}

impl From<RunNote> for Note {
    fn from(run: RunNote) -> Note {
        Note::Run(run)
    }
}

impl From<RunPhase> for Note {
    fn from(phase: RunPhase) -> Note {
        Note::Run(RunNote::Phase { phase, threads_answered: None })
    }
}

impl From<FinalReads> for Note {
    fn from(reads: FinalReads) -> Note {
        Note::Run(RunNote::FinalReads(reads))
    }
}

impl From<ClusterNote> for Note {
    fn from(note: ClusterNote) -> Note {
        Note::Cluster(note)
    }
}

impl From<Observation> for Note {
    fn from(seen: Observation) -> Note {
        Note::Cluster(ClusterNote { at: None, node: None, seen })
    }
}

impl History {
    /// Parses row `i` as a note about a fault, the run or the cluster.
    #[must_use]
    pub fn note(&self, i: usize) -> Option<Note> {
        let process = self.process(i).filter(|process| !process.is_client())?;
        Note::read(Some(process), self.f(i).as_str(), self.json(i).unwrap_or(&Value::Null))
    }
}

impl Event {
    /// Parses the event as a note about a fault, the run or the cluster.
    #[must_use]
    pub fn note(&self) -> Option<Note> {
        let value = if let Payload::Json(value) = &self.value { value } else { &Value::Null };
        Note::read(self.process, self.f.as_str(), value)
    }
}

/// A row that says that the history is not whole counts also when it does not say why.
fn without_reason(f: &str) -> Option<RunNote> {
    match f {
        "recorder-error" => Some(RunNote::RecorderError { message: None }),
        "interrupted" => Some(RunNote::Interrupted { reason: None }),
        _ => None,
    }
}

/// Deserialises a field, treating a malformed one as absent.
pub(crate) fn fitting<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: DeserializeOwned + Default,
{
    Ok(fit(&Value::deserialize(deserializer)?).unwrap_or_default())
}

/// The variant of this name with this content, if there is one and it fits.
pub(crate) fn tagged<'de, T: Deserialize<'de>>(name: &'de str, content: &'de Value) -> Option<T> {
    let entry = std::iter::once((name, content));
    let entry = MapDeserializer::<_, serde_json::Error>::new(entry);
    T::deserialize(MapAccessDeserializer::new(entry)).ok()
}

/// The name and the content of a variant.
pub(crate) fn untagged(variant: Value) -> (String, Value) {
    let Value::Object(entry) = variant else { return (String::new(), variant) };
    entry.into_iter().next().unwrap_or_default()
}

pub(crate) fn fit<T: DeserializeOwned>(value: &Value) -> Option<T> {
    T::deserialize(value).ok()
}
