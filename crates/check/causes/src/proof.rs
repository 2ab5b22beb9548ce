//! What a prover returns.

use crate::chain;
use crate::reach::Reach;
use perjury_report::catalogue::causes::Cause;
use perjury_report::finding::Link;

/// The result of a proof.
#[derive(Debug, Clone)]
pub(crate) struct Proof {
    /// The mechanism's name.
    pub(crate) cause: &'static Cause,
    /// The mechanism in this case, as a sentence.
    pub(crate) why: String,
    /// The topic-partition.
    pub(crate) key: String,
    pub(crate) chain: Vec<Link>,
    /// The position of the case that it is about, among those that its finding lists.
    pub(crate) listed: Option<usize>,
    /// The other cases that it explains.
    pub(crate) reach: Vec<Reach>,
}

impl Proof {
    pub(crate) fn new(cause: &'static Cause, why: String, key: String, chain: Vec<Link>) -> Self {
        Proof { cause, why, key, chain: chain::ordered(chain), listed: None, reach: Vec::new() }
    }

    pub(crate) fn reaching(mut self, more: impl IntoIterator<Item = Reach>) -> Self {
        self.reach.extend(more);
        self
    }
}

/// A case has its own link to an event of this cause, but does not rule out other causes. It counts only if another case proves the
/// cause, and only if no proof reaches the case.
pub(crate) struct PossibleCause {
    pub(crate) cause: &'static Cause,
    pub(crate) reach: Vec<Reach>,
    /// Whether this cause produces the very evidence by which the case proves another one. Then that proof holds only as long as
    /// nothing proves this cause.
    pub(crate) undermines_proof: bool,
}

impl PossibleCause {
    pub(crate) fn new(cause: &'static Cause) -> Self {
        PossibleCause { cause, reach: Vec::new(), undermines_proof: false }
    }

    pub(crate) fn reaching(mut self, more: impl IntoIterator<Item = Reach>) -> Self {
        self.reach.extend(more);
        self
    }

    pub(crate) fn undermining(self) -> Self {
        self.undermining_if(true)
    }

    pub(crate) fn undermining_if(self, undermines_proof: bool) -> Self {
        PossibleCause { undermines_proof, ..self }
    }
}
