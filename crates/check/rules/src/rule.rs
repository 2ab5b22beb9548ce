//! What a rule says of itself. Nothing has a default, and the judgement knows a rule only by this.

use crate::case::{Case, Cases, Damage};
use crate::context::Context;
use perjury_model::logs::scope::Basis;
use perjury_model::records::Premise;
use perjury_model::rows::Recording;
use perjury_model::values::Claim;
use perjury_report::catalogue::Entry;

/// The rule of one anomaly.
#[derive(Clone, Copy)]
pub struct Rule {
    /// Its name, its clause of the contract and its texts.
    pub entry: &'static Entry,
    /// Finds its cases. A check calls it once.
    pub detect: for<'c> fn(&'c Context<'c>) -> Cases<'c>,
    /// What the history has to show in full. Otherwise its cases are open.
    pub premises: &'static [Premise],
    /// Whose order its cases rest on.
    pub clock: Clock,
    /// The logs in which a fault can reach a case, and from when on.
    pub rests_on: Basis,
    /// Whether a history of this kind can show the anomaly at all.
    pub applies_to: fn(&Recording<'_>) -> bool,
    /// Whether the specification can clear a case.
    pub confirmation: Confirmation,
    /// What is wrong with the records of its cases.
    pub damage: Damage,
    /// What makes a violation definite while the history is still being written, if anything does.
    pub definite: Option<&'static [Definite]>,
}

/// Whose order a case rests on. Logs of several machines are merged by clocks that may disagree.
#[derive(Clone, Copy)]
pub enum Clock {
    /// Nobody's: polls and offsets prove it by themselves.
    None,
    /// The order of its operations.
    Operations,
    /// The order of its operations and of these rows.
    With(fn(&Context<'_>, &Case<'_>) -> Vec<usize>),
}

/// Whether a case falls if an execution of Kafka explains its topic-partition.
#[derive(Clone, Copy)]
pub enum Confirmation {
    /// No: it rests on something that the specification leaves out.
    None,
    /// Every case does.
    Specification,
    /// Only such a case does.
    SpecificationIf(fn(&Context<'_>, &Case<'_>) -> bool),
}

/// What must hold for a violation on a live window to be one of the whole history.
#[derive(Debug, Clone, Copy)]
pub enum Definite {
    /// Nobody denies this claim, and the window has not lost it.
    Keeps(Claim),
    /// The window keeps this claim, and the history has it.
    Has(Claim),
    /// The window keeps this claim, and it is stated: one that only follows from the format gives way to a later row.
    States(Claim),
    /// The window has every send from its invocation on.
    AllSends,
    /// No record with the same value is older than the window.
    OwnValue,
    /// Producers are idempotent and their records durable, so no copy of a record turns up.
    OneCopy,
    /// Brokers remember a producer for as long as it may be sending.
    KnownProducers,
    /// Nothing can turn out to have removed a record.
    NothingRemoved,
    /// No group can turn out to have moved a consumer.
    NoGroups,
}
