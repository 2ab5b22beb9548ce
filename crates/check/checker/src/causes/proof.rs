//! What a prover returns.

use super::chain;
use crate::finding::Link;
use crate::reach::Reach;
use perjury_report::catalogue::causes::Cause;

/// The result of a proof.
#[derive(Debug, Clone)]
pub(super) struct Proof {
    /// The mechanism's name.
    pub(super) cause: &'static Cause,
    /// The mechanism in this case, as a sentence.
    pub(super) why: String,
    /// The topic-partition.
    pub(super) key: String,
    pub(super) chain: Vec<Link>,
    /// The position of the case that it is about, among those that its finding lists.
    pub(super) listed: Option<usize>,
    /// The other cases that it explains.
    pub(super) reach: Vec<Reach>,
}

impl Proof {
    pub(super) fn new(cause: &'static Cause, why: String, key: String, chain: Vec<Link>) -> Self {
        Proof { cause, why, key, chain: chain::ordered(chain), listed: None, reach: Vec::new() }
    }

    pub(super) fn reaching(mut self, more: impl IntoIterator<Item = Reach>) -> Self {
        self.reach.extend(more);
        self
    }
}

/// A case has its own link to an event of this cause, but does not rule out other causes. It counts only if another case proves the
/// cause, and only if no proof reaches the case.
pub(super) struct PossibleCause {
    pub(super) cause: &'static Cause,
    pub(super) reach: Vec<Reach>,
    /// Whether this cause produces the very evidence by which the case proves another one. Then that proof holds only as long as
    /// nothing proves this cause.
    pub(super) undermines_proof: bool,
}

impl PossibleCause {
    pub(super) fn new(cause: &'static Cause) -> Self {
        PossibleCause { cause, reach: Vec::new(), undermines_proof: false }
    }

    pub(super) fn reaching(mut self, more: impl IntoIterator<Item = Reach>) -> Self {
        self.reach.extend(more);
        self
    }

    pub(super) fn undermining(self) -> Self {
        self.undermining_if(true)
    }

    pub(super) fn undermining_if(self, undermines_proof: bool) -> Self {
        PossibleCause { undermines_proof, ..self }
    }
}
