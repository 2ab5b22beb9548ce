//! The decision for a history: one for each of its objects.

use perjury_history::Scalar;
use perjury_linear::outcome::{Answer, Decision, Method, Unknown, Violation};
use serde::Serialize;

/// The sequential object that a history is checked against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ModelName {
    /// An append-only log whose server assigns offsets: one topic-partition.
    Log,
    /// A register with read, write and compare-and-set.
    CasRegister,
    /// A map of strings with get, put and append.
    Kv,
    /// A lock with acquire and release.
    Mutex,
    /// Several registers read and written by transactions.
    MultiRegister,
    /// A first-in first-out queue.
    Queue,
}

impl ModelName {
    /// All models, in the order of this list.
    pub const ALL: [ModelName; 6] = [
        ModelName::Log,
        ModelName::CasRegister,
        ModelName::Kv,
        ModelName::Mutex,
        ModelName::MultiRegister,
        ModelName::Queue,
    ];

    /// The name used on the command line and in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            ModelName::Log => "log",
            ModelName::CasRegister => "cas-register",
            ModelName::Kv => "kv",
            ModelName::Mutex => "mutex",
            ModelName::MultiRegister => "multi-register",
            ModelName::Queue => "queue",
        }
    }
}

impl std::fmt::Display for ModelName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for ModelName {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        if s == "register" {
            return Ok(ModelName::CasRegister);
        }
        let found = ModelName::ALL.into_iter().find(|m| m.as_str() == s);
        found.ok_or_else(|| {
            let names: Vec<_> = ModelName::ALL.iter().map(|m| m.as_str()).collect();
            format!("no model is called {s:?}; there are {}", names.join(", "))
        })
    }
}

/// The decision for one object: one key, one topic-partition, or the whole history when it has no keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ObjectOutcome {
    /// The key, when the history has keys.
    pub key: Option<Scalar>,
    /// The number of its operations, not counting failed ones.
    pub operations: u64,
    /// How it was decided.
    pub method: Method,
    /// The answer.
    pub answer: Answer,
}

impl ObjectOutcome {
    pub(super) fn is_broken(&self) -> bool {
        matches!(self.answer, Answer::NotLinearizable(_))
    }

    /// The event up to which the history can be explained.
    pub(super) fn reach(&self) -> u64 {
        match &self.answer {
            Answer::NotLinearizable(violation) => violation.prefix_end,
            _ => u64::MAX,
        }
    }

    pub(super) fn is_linearizable(&self) -> bool {
        matches!(self.answer, Answer::Linearizable { .. })
    }
}

/// The decision for a history: linearizable when each of its objects is (Herlihy and Wing 1990, locality).
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Outcome {
    /// The model that the history was checked against; `None` if none fits.
    pub model: Option<ModelName>,
    /// Not linearizable beats unknown beats linearizable.
    pub decision: Decision,
    /// Every object in order of first appearance.
    pub objects: Vec<ObjectOutcome>,
    /// Notes for the reader, as sentences.
    pub notes: Vec<String>,
    /// Set when the history as a whole could not be judged.
    pub unknown: Option<Unknown>,
}

impl Outcome {
    pub(super) fn undecided(model: Option<ModelName>, unknown: Unknown) -> Self {
        Outcome {
            model,
            decision: Decision::Unknown,
            objects: Vec::new(),
            notes: Vec::new(),
            unknown: Some(unknown),
        }
    }

    pub(super) fn of(model: ModelName, objects: Vec<ObjectOutcome>, notes: Vec<String>) -> Self {
        let decision = objects.iter().map(|o| o.answer.decision()).max();
        Outcome {
            model: Some(model),
            decision: decision.unwrap_or(Decision::Linearizable),
            objects,
            notes,
            unknown: None,
        }
    }

    /// The violations, one per object, in order of the objects.
    pub fn violations(&self) -> impl Iterator<Item = (&ObjectOutcome, &Violation)> {
        self.objects.iter().filter_map(|o| match &o.answer {
            Answer::NotLinearizable(v) => Some((o, v.as_ref())),
            _ => None,
        })
    }

    /// The reasons why parts are undecided.
    pub fn unknowns(&self) -> impl Iterator<Item = &Unknown> {
        let whole = self.unknown.iter();
        whole.chain(self.objects.iter().filter_map(|o| match &o.answer {
            Answer::Unknown(u) => Some(u),
            _ => None,
        }))
    }
}
