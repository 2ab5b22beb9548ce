//! Linearizability. The algorithms are in `perjury_linear`, and the choice of one for a history is in [`linearizable`].

pub mod models;
pub mod queue;

pub use outcome::{
    Answer, Attempt, Decision, Method, ModelName, ObjectOutcome, Outcome, Unknown, Violation,
};
pub use perjury_linear::{Budget, Exhausted, Limits, Unlimited, budget, log, op};
pub use perjury_objects::linearizable::{FailedCas, Initial};

use perjury_history::History;
use perjury_objects::linearizable;

/// The result of a check: the answer and its certificate.
pub mod outcome {
    pub use perjury_linear::outcome::{Answer, Attempt, Decision, Method, Unknown, Violation};
    pub use perjury_objects::linearizable::{ModelName, ObjectOutcome, Outcome};
}

/// Registers whose written values are unique.
pub mod register {
    pub use perjury_linear::register::{Register, RegisterCall};

    /// Checks a register for which [`Register::is_unique`] holds.
    #[deprecated(since = "0.2.0", note = "use `perjury_linear::register::by_zones`")]
    pub fn decide(
        register: &Register,
        certificate: bool,
        budget: &mut dyn super::Budget,
        name: &dyn Fn(u32) -> String,
    ) -> super::Answer {
        perjury_linear::register::by_zones(register, certificate, budget, name)
    }
}

/// The general search. Its `Model` is `perjury_linear::search::Automaton`.
pub mod search {
    pub use perjury_linear::search::{Automaton as Model, Role, decide};
}

/// [`linearizable::Options`], except that by default a failed compare-and-set has observed another value.
#[deprecated(since = "0.2.0", note = "use `linearizable::Options`, and set `failed_cas`")]
#[derive(Debug, Clone)]
pub struct Options {
    /// The model. If absent, it is detected from the content.
    pub model: Option<ModelName>,
    /// Whether to build a linearization where there is one.
    pub certificate: bool,
    /// The initial value of registers.
    pub initial: Initial,
    /// What a failed compare-and-set means.
    pub failed_cas: FailedCas,
    /// How to interpret log offsets with no known value.
    pub holes: log::Holes,
}

impl Default for Options {
    fn default() -> Self {
        let linearizable::Options { model, certificate, initial, holes, .. } = Default::default();
        Options { model, certificate, initial, failed_cas: FailedCas::Differs, holes }
    }
}

/// Decides whether a history is linearizable.
#[deprecated(since = "0.2.0", note = "use `linearizable::decide`")]
pub fn decide(history: &History, options: &Options, budget: &mut dyn Budget) -> Outcome {
    let Options { model, certificate, initial, failed_cas, holes } = options.clone();
    let options = linearizable::Options { model, certificate, initial, failed_cas, holes };
    linearizable::decide(history, &options, budget)
}

/// Detects the model from a history's operations.
#[deprecated(since = "0.2.0", note = "use `linearizable::recognise`")]
pub fn recognise(history: &History) -> Option<ModelName> {
    linearizable::recognise(history)
}
