//! The result of a low-level check: the answer and its certificate.

use crate::budget::Exhausted;
use crate::op::{Op, OpRef};

/// The algorithm that decided.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(rename_all = "kebab-case"))]
pub enum Method {
    /// One window per offset of an append log.
    LogWindows,
    /// Zones of a register whose written values are unique (Gibbons and Korach 1997, with compare-and-set chains).
    RegisterZones,
    /// Bad patterns of a queue whose values are unique (Bouajjani, Emmi, Enea and Hamza 2015).
    QueuePatterns,
    /// A frontier of configurations, extended only when an operation returns (Lowe 2017, just-in-time linearization).
    Frontier,
}

/// A three-valued answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize), serde(rename_all = "kebab-case"))]
pub enum Decision {
    /// There is a linearization.
    Linearizable,
    /// Undecided, for a stated reason.
    Unknown,
    /// There is no linearization.
    NotLinearizable,
}

/// Why a check is undecided.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Unknown {
    /// A stable code: `budget-time`, `budget-memory`, `too-many-open`, `values-not-unique`, `batch-holes`,
    /// `no-invocations`, `no-successful-operation`, `unrecognised`, `malformed-operation`.
    pub reason: &'static str,
    /// The event that was reached: everything before it is linearizable.
    pub reached: u64,
    /// The reason as a sentence.
    pub sentence: String,
}

impl Unknown {
    pub(crate) fn new(reason: &'static str, reached: u64, sentence: impl Into<String>) -> Self {
        Unknown { reason, reached, sentence: sentence.into() }
    }

    pub(crate) fn exhausted(what: Exhausted, reached: u64) -> Self {
        let resource = match what {
            Exhausted::Time => "time",
            Exhausted::Memory => "memory",
        };
        Unknown::new(
            what.code(),
            reached,
            format!(
                "The {resource} ran out at event {reached}; everything before it is linearizable."
            ),
        )
    }
}

/// One of the longest linearizations of the events before the violation, and why it cannot be extended.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Attempt {
    /// The last operations of this linearization, in order.
    pub tail: Vec<OpRef>,
    /// The object's state after them.
    pub state: String,
    /// Why the operation that must come next does not fit.
    pub why: String,
}

/// Why a history is not linearizable.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Violation {
    /// A stable code of the broken rule, for instance `stale`, `phantom-value`, `cannot-be-placed`.
    pub rule: &'static str,
    /// The operation that cannot be placed: its return makes the violation inevitable.
    pub op: OpRef,
    /// The operations whose answers contradict it.
    pub others: Vec<OpRef>,
    /// The events before this one are linearizable; with it they are not.
    pub prefix_end: u64,
    /// A linearization of the events before `prefix_end`: invocations in order. Operations that are open at that instant
    /// may be part of it or not.
    pub prefix: Vec<u64>,
    /// The ends of a few of the longest linearizations.
    pub attempts: Vec<Attempt>,
    /// The proof in a sentence.
    pub sentence: String,
}

impl Violation {
    /// A violation found without search. The operation that cannot be placed is the one that returned at `prefix_end`,
    /// or else the first of the conflicting operations.
    pub(crate) fn found<C>(
        ops: &[Op<C>],
        contradicting: impl IntoIterator<Item = OpRef>,
        (prefix_end, prefix): (u64, Vec<u64>),
        rule: &'static str,
        sentence: String,
    ) -> Violation {
        let mut others: Vec<OpRef> = contradicting.into_iter().collect();
        let returned = ops.iter().filter(|op| op.ret == Some(prefix_end)).map(Op::id);
        let op = returned.min_by_key(|op| !others.contains(op));
        let op = op.or(others.first().copied());
        let op = op.unwrap_or(OpRef { invoke: prefix_end, ret: Some(prefix_end) });
        others.retain(|other| other.invoke != op.invoke);
        others.dedup();
        Violation { rule, op, others, prefix_end, prefix, attempts: Vec::new(), sentence }
    }
}

/// The answer for one object with its certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(
    feature = "serde",
    derive(serde::Serialize),
    serde(rename_all = "kebab-case", tag = "decision")
)]
pub enum Answer {
    /// Linearizable.
    Linearizable {
        /// A linearization, as invocation events; operations that never took effect are omitted. `None` if no
        /// certificate was requested, or if the method does not build one.
        order: Option<Vec<u64>>,
    },
    /// Not linearizable.
    NotLinearizable(Box<Violation>),
    /// Undecided.
    Unknown(Unknown),
}

impl Answer {
    /// The answer without its certificate.
    pub fn decision(&self) -> Decision {
        match self {
            Answer::Linearizable { .. } => Decision::Linearizable,
            Answer::NotLinearizable(_) => Decision::NotLinearizable,
            Answer::Unknown(_) => Decision::Unknown,
        }
    }
}
