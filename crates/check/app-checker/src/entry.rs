//! The header and the rows of an application's history.
//!
//! The name of an [`Entry`] or a [`Request`](perjury_history::wire::Request) is the function of its row. Its fields are the value, beside
//! `trial`. A request is an operation, with `life` for the process that sent it. It never completes if it was held back.

use crate::point::Point;
use perjury_history::Header;
use perjury_history::wire::Offsets;
use perjury_report::report::ReasonDetail;
use perjury_secrets::Private;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// What an application promises.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::Display,
    strum::EnumString,
    strum::VariantNames,
)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum Promise {
    /// No record is without its effects.
    AtLeastOnce,
    /// No effect is repeated.
    AtMostOnce,
    /// Both.
    ExactlyOnce,
    /// The records of a key have their first effects in order.
    Order,
}

/// Where effects are read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Source {
    /// The committed records of a topic.
    Topic(String),
    /// The lines of a file.
    File(Private),
    /// The lines that a command prints.
    Command(Private),
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Topic(name) => write!(f, "topic:{name}"),
            Source::File(path) => write!(f, "file:{}", path.quoted()),
            Source::Command(command) => write!(f, "command:{}", command.quoted()),
        }
    }
}

impl FromStr for Source {
    type Err = String;

    fn from_str(text: &str) -> Result<Source, String> {
        match text.split_once(':').filter(|(_, rest)| !rest.trim().is_empty()) {
            Some(("topic", name)) => Ok(Source::Topic(name.into())),
            Some(("file", path)) => Ok(Source::File(path.into())),
            Some(("command", command)) => Ok(Source::Command(command.into())),
            _ => Err(format!("give topic:NAME, file:PATH or command:CMD, not {text:?}")),
        }
    }
}

/// As a plan has it.
impl From<Source> for String {
    fn from(source: Source) -> String {
        match source {
            Source::Topic(_) => source.to_string(),
            Source::File(path) => format!("file:{}", path.expose()),
            Source::Command(command) => format!("command:{}", command.expose()),
        }
    }
}

impl TryFrom<String> for Source {
    type Error = String;

    fn try_from(text: String) -> Result<Source, String> {
        text.parse()
    }
}

/// What the header says of the application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    /// What it promises.
    pub promises: BTreeSet<Promise>,
    /// The topics that it reads; none if a command feeds it.
    pub inputs: Vec<String>,
    /// Where its effects are.
    pub effects: Vec<Source>,
    /// Where its state is.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<Source>,
    /// How many effects each record must have; absent if the rehearsals say that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub each: Option<u32>,
    /// Whether something would restart it if it hung.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub liveness_probe: bool,
    /// Whether the system could not stop it between two writes to files.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub without_file_writes: bool,
    /// The lines of its source, if tickets are to show it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub program: Vec<String>,
}

impl Application {
    /// The field of the header.
    pub const FIELD: &'static str = "application";

    /// The application that a history is about, if any.
    pub fn of(header: &Header) -> Option<Application> {
        Application::deserialize(header.other.get(Application::FIELD)?).ok()
    }

    /// Whether it promises this, by itself or as a part of exactly-once.
    pub fn promises(&self, promise: Promise) -> bool {
        let is_part = matches!(promise, Promise::AtLeastOnce | Promise::AtMostOnce);
        self.promises.contains(&promise) || is_part && self.promises.contains(&Promise::ExactlyOnce)
    }

    /// Whether some of its results are not in Kafka.
    pub fn writes_outside(&self) -> bool {
        self.effects.iter().chain(&self.state).any(|source| !matches!(source, Source::Topic(_)))
    }

    /// The topics among its effects and its state, each once.
    pub fn outputs(&self) -> impl Iterator<Item = &str> {
        let state = self.state.iter().filter(|source| !self.effects.contains(source));
        self.effects.iter().chain(state).filter_map(|source| match source {
            Source::Topic(name) => Some(name.as_str()),
            _ => None,
        })
    }
}

/// A record that was fed to the application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Input {
    /// The number in its value, by which its effects are known.
    pub id: i64,
    /// Its topic-partition.
    pub partition: String,
    /// Its offset.
    pub offset: i64,
    /// Its key.
    pub key: String,
    /// What is due for it.
    #[serde(default, skip_serializing_if = "Part::is_plain")]
    pub part: Part,
}

/// The part that a record has in the input.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    /// The effects of its id are due. In a join, it is the last record with that id.
    #[default]
    Plain,
    /// In a join, it waits for the record with its id in a later topic.
    Waiting,
    /// Its transaction was aborted.
    Aborted,
    /// The command that feeds it failed and was repeated, so the application may have got it twice.
    Retried,
}

impl Part {
    fn is_plain(&self) -> bool {
        *self == Part::Plain
    }
}

/// Effects that have an order: those of a file, a command or a topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stream {
    /// The position of their source in [`Application::effects`].
    pub source: usize,
    /// The ids that they carry.
    pub ids: Vec<i64>,
    /// The checksums of their contents, if these are to be compared. The contents themselves may hold secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checksums: Vec<u32>,
}

/// All effects of a trial.
pub type Effects = Vec<Stream>;

/// What is done to a process of the application.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Strike {
    /// SIGKILL.
    Kill,
    /// SIGTERM.
    Term,
    /// SIGSTOP.
    Pause,
    /// SIGCONT.
    Resume,
    /// Its output is held back from now on.
    Hold,
    /// A request of it is delayed.
    Delay,
    /// A request gets a retriable error.
    Refuse,
    /// A connection breaks instead of an answer.
    Cut,
    /// Its writes to a topic get an error that is not retried, from now on.
    Fail,
    /// Its writes to a topic or its calls of a service get an error that passes, from now on.
    Outage,
    /// Its connections to a service or to Kafka break from now on.
    Down,
    /// Its writes and calls succeed again.
    Heal,
    /// It has idled with work undone, and is shut down and started again.
    Restart,
    /// A shortcut: its member is removed from the group.
    RemoveMember,
    /// A shortcut: its transactional id is fenced.
    FenceProducer,
}

/// An application has not gone back to work by itself after a fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    /// For how many milliseconds it idled, or kept ending.
    pub ms: u64,
    /// How many records were neither committed nor had an effect.
    pub waiting: u64,
    /// Its exit code or signal in words, if it ended at every start. Otherwise it hung, and was restarted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit: Option<String>,
    /// Its last output, quoted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub output: Option<String>,
}

/// How a trial ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The effects, as read independently of the application.
    pub effects: Effects,
    /// The committed offsets, as the broker has them.
    pub committed: Offsets,
    /// Why the trial did not come to rest. Otherwise no transaction was open, and the application was quiet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<ReasonDetail>,
    /// The sorted checksums of the rows of its state.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<u32>,
    /// For how many milliseconds the application idled while results were missing, before it was restarted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waited_ms: Option<u64>,
    /// The longest silence after which missing results still came, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub late_ms: Option<u64>,
    /// For how many milliseconds the machine kept Perjury waiting, if that may have made the fault miss the work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stalled_ms: Option<u64>,
    /// A result that differs from the rehearsal's, quoted beside that one. No verdict depends on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quote: Option<String>,
    /// How it stopped working, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stall: Option<Box<Stall>>,
}

/// A row that is no request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Entry {
    /// A trial begins.
    Trial {
        /// Its crash point; absent in a rehearsal.
        point: Option<Point>,
        /// Whether the timeouts of dead processes are skipped.
        shortcuts: bool,
        /// Whether it repeats one in which the application stopped working, while no other trial runs.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        alone: bool,
    },
    /// A process of the application is started.
    Started {
        /// Its number in the trial, from 1.
        #[serde(rename = "life")]
        process: u32,
    },
    /// A process has ended by itself.
    Exited {
        /// Which one.
        #[serde(rename = "life")]
        process: u32,
        /// Its exit code or signal, in words.
        how: String,
    },
    /// Records were acknowledged.
    Fed {
        /// The records.
        records: Vec<Input>,
        /// Whether they came after all faults, to show that the application works on.
        last: bool,
    },
    /// A rehearsal has come to rest before its last records.
    Settled {
        /// As [`End::state`].
        state: Vec<u32>,
    },
    /// The crash point is reached.
    Reached {},
    /// A fault.
    Struck {
        /// The process.
        #[serde(rename = "life")]
        process: u32,
        /// What is done to it.
        strike: Strike,
    },
    /// The trial is over.
    Ended(End),
    /// The rehearsals are over: this trial, and another.
    Planned {
        /// The other one.
        beside: u32,
        /// The crash points, those that explain most first.
        points: Vec<Point>,
    },
}
