//! What a recorder guarantees about its history.
//!
//! A rule that argues from absence ("nobody sent this", "nothing moved the consumer") is right only if the history would show the thing.
//! A [`Claim`] says that it would. The header states claims, a format implies some, and a user may add or withdraw them.

use crate::formats::{FileFormat, SOURCE};
use crate::header::Header;
use crate::read_error::excerpt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// The header field that states claims: `{"all-producers": true, "one-clock": false}`.
pub const CLAIMS: &str = "claims";

/// One guarantee of a recorder.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum Claim {
    /// Every send to the history's topics is recorded.
    AllProducers,
    /// Topics and groups were new when the history began.
    StartedEmpty,
    /// Every member of the history's groups is recorded, with every record that it received.
    AllPolls,
    /// Every offset commit that an application or an administrator requested is recorded.
    AllCommits,
    /// Everything that moved a consumer is recorded: assignments, seeks and restarts.
    AllSeeks,
    /// Every fault that destroys data, every unclean election and every deletion is recorded.
    AllFaults,
    /// A process has one consumer for as long as it lives.
    OneConsumer,
    /// The order of rows is that of real time.
    OneClock,
    /// An operation ends in fail only if it had no effect, whatever its error.
    DefiniteFailures,
    /// Values are the records' contents, written alike in sends and in polls.
    WholeValues,
    /// No value is sent twice to a topic-partition.
    UniqueValues,
    /// Operations that share a producer reached it in the order of their invocations.
    SendOrder,
    /// Registers held 0 when the history began.
    ZeroedRegisters,
    /// The history goes on to the end of the run.
    Ended,
}

impl Claim {
    /// All claims.
    pub const ALL: &'static [Claim] = &[
        Claim::AllProducers,
        Claim::StartedEmpty,
        Claim::AllPolls,
        Claim::AllCommits,
        Claim::AllSeeks,
        Claim::AllFaults,
        Claim::OneConsumer,
        Claim::OneClock,
        Claim::DefiniteFailures,
        Claim::WholeValues,
        Claim::UniqueValues,
        Claim::SendOrder,
        Claim::ZeroedRegisters,
        Claim::Ended,
    ];

    /// Its name in every interface.
    pub fn as_str(self) -> &'static str {
        self.words().0
    }

    /// What it guarantees, as a clause.
    pub fn meaning(self) -> &'static str {
        self.words().1
    }

    fn words(self) -> (&'static str, &'static str) {
        match self {
            Claim::AllProducers => ("all-producers", "every send to these topics is recorded"),
            Claim::StartedEmpty => {
                ("started-empty", "topics and groups were new when the history began")
            }
            Claim::AllPolls => (
                "all-polls",
                "every member of the groups is recorded, with every record that it received",
            ),
            Claim::AllCommits => ("all-commits", "every requested offset commit is recorded"),
            Claim::AllSeeks => {
                ("all-seeks", "every assignment, seek and restart of a consumer is recorded")
            }
            Claim::AllFaults => (
                "all-faults",
                "every fault that destroys data, every unclean election and every deletion is recorded",
            ),
            Claim::OneConsumer => ("one-consumer", "a process has one consumer"),
            Claim::OneClock => ("one-clock", "the order of rows is that of real time"),
            Claim::DefiniteFailures => (
                "definite-failures",
                "an operation ends in fail only if it had no effect, whatever its error",
            ),
            Claim::WholeValues => {
                ("whole-values", "values are the records' contents, alike in sends and in polls")
            }
            Claim::UniqueValues => ("unique-values", "no value is sent twice to a topic-partition"),
            Claim::SendOrder => (
                "send-order",
                "operations that share a producer reached it in the order of their invocations",
            ),
            Claim::ZeroedRegisters => {
                ("zeroed-registers", "registers held 0 when the history began")
            }
            Claim::Ended => ("ended", "the history goes on to the end of the run"),
        }
    }

    /// Whether a history of this format makes the claim without stating it. No format is the native one, or Jepsen's.
    fn follows_from(self, format: Option<FileFormat>) -> bool {
        match (self, format) {
            (Claim::DefiniteFailures | Claim::UniqueValues | Claim::SendOrder, _) => false,
            (Claim::ZeroedRegisters, _) => format == Some(FileFormat::TxnText),
            // A program prints what it did, in order, and knows nothing of other programs.
            (_, Some(FileFormat::Verifiable)) => {
                matches!(self, Claim::OneConsumer | Claim::OneClock | Claim::Ended)
            }
            _ => true,
        }
    }
}

impl std::fmt::Display for Claim {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Header {
    /// This header, stating that these claims hold and no others beyond those of its format.
    #[must_use]
    pub fn claiming(mut self, claims: impl IntoIterator<Item = Claim>) -> Self {
        let stated = claims.into_iter().map(|claim| (claim.to_string(), Value::Bool(true)));
        self.other.insert(CLAIMS.into(), Value::Object(stated.collect()));
        self
    }
}

/// A name that is no claim.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a claim; there are {names}", names = names())]
pub struct UnknownClaim(String);

fn names() -> String {
    Claim::ALL.iter().map(|claim| claim.as_str()).collect::<Vec<_>>().join(", ")
}

impl std::str::FromStr for Claim {
    type Err = UnknownClaim;
    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = Claim::ALL.iter().find(|claim| claim.as_str() == name);
        found.copied().ok_or_else(|| UnknownClaim(name.into()))
    }
}

/// What is wrong with the claims of a header.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Flaw {
    #[error("they must be an object, not {}", excerpt(.0))]
    Shape(String),
    #[error("{0} must be true or false, not {value}", value = excerpt(.1))]
    Value(Claim, String),
    #[error(transparent)]
    Unknown(UnknownClaim),
}

/// The flaws of a header's claims. Ignoring one would judge the history by a guarantee that its recorder meant to withdraw.
pub(crate) fn flaws(header: &Header) -> Vec<Flaw> {
    let flaw = |(name, holds): (&String, &Value)| match name.parse() {
        Ok(_) if holds.is_boolean() => None,
        Ok(claim) => Some(Flaw::Value(claim, holds.to_string())),
        Err(unknown) => Some(Flaw::Unknown(unknown)),
    };
    match header.other.get(CLAIMS) {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::Object(stated)) => stated.iter().filter_map(flaw).collect(),
        Some(other) => vec![Flaw::Shape(other.to_string())],
    }
}

/// Who says that a claim holds, or that it does not. A later source overrides an earlier one.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum ClaimSource {
    /// The format of the history.
    Format,
    /// The header, or Perjury's own recorder, which the header names.
    Header,
    /// The rows, which show that the claim does not hold.
    Rows,
    /// The user, with `--assume`.
    Option,
}

/// Which claims hold for a history, and who says so.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claims([(bool, ClaimSource); Claim::ALL.len()]);

impl Claims {
    /// The claims of a header and its format. Those of names that this version does not know are left out.
    pub fn of(header: &Header) -> Self {
        let format = header.other.get(SOURCE).and_then(|name| name.as_str()?.parse().ok());
        let implied = |at: usize| (Claim::ALL[at].follows_from(format), ClaimSource::Format);
        let mut claims = Claims(std::array::from_fn(implied));
        let stated = header.other.get(CLAIMS).and_then(Value::as_object);
        // Perjury's recorder kept its claims before it wrote them down.
        if stated.is_none() && header.versions.contains_key("perjury") {
            Claims::of_perjury().for_each(|claim| claims.set(claim, true, ClaimSource::Header));
        }
        for (name, holds) in stated.into_iter().flatten() {
            if let Some((claim, holds)) = name.parse().ok().zip(holds.as_bool()) {
                claims.set(claim, holds, ClaimSource::Header);
            }
        }
        claims
    }

    /// What Perjury's own recorder guarantees on a cluster of its own.
    pub fn of_perjury() -> impl Iterator<Item = Claim> {
        Claim::ALL.iter().copied().filter(|claim| *claim != Claim::ZeroedRegisters)
    }

    /// These claims with what a user assumes to hold, or not to hold.
    #[must_use]
    pub fn assuming(mut self, assumed: &BTreeMap<Claim, bool>) -> Self {
        assumed.iter().for_each(|(claim, holds)| self.set(*claim, *holds, ClaimSource::Option));
        self
    }

    /// Whether the claim holds.
    pub fn has(&self, claim: Claim) -> bool {
        self.0[claim as usize].0
    }

    /// Whether the header or the user states the claim. One that only follows from the format gives way to any sign against it.
    pub fn states(&self, claim: Claim) -> bool {
        self.has(claim) && self.source(claim) != ClaimSource::Format
    }

    /// Who says that the claim holds, or that it does not.
    pub fn source(&self, claim: Claim) -> ClaimSource {
        self.0[claim as usize].1
    }

    /// Withdraws a claim that the rows refute, unless the user insists on it.
    pub fn withdraw(&mut self, claim: Claim) {
        if self.has(claim) {
            self.set(claim, false, ClaimSource::Rows);
        }
    }

    fn set(&mut self, claim: Claim, holds: bool, source: ClaimSource) {
        if source >= self.source(claim) {
            self.0[claim as usize] = (holds, source);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn of(more: serde_json::Value) -> Claims {
        let mut header = json!({"perjury": "history", "format": "1.0"});
        header.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        Claims::of(&serde_json::from_value(header).unwrap())
    }

    #[test]
    fn every_claim_has_its_place_and_one_name() {
        for (at, claim) in Claim::ALL.iter().enumerate() {
            assert_eq!(*claim as usize, at);
            assert_eq!(claim.as_str().parse(), Ok(*claim));
            assert_eq!(json!(claim), claim.as_str());
        }
    }

    #[test]
    fn a_format_implies_claims_and_a_workload_none() {
        let native = of(json!({}));
        assert!(native.has(Claim::AllProducers) && !native.states(Claim::AllProducers));
        assert!(!native.has(Claim::DefiniteFailures));
        assert_eq!(of(json!({"workload": "queue"})), native);
        assert!(!of(json!({"source": "verifiable"})).has(Claim::AllProducers));
        assert!(of(json!({"versions": {"perjury": "0.1.0"}})).states(Claim::DefiniteFailures));
    }

    #[test]
    fn the_rows_override_the_header_and_the_user_overrides_both() {
        let mut claims = of(json!({"claims": {"one-clock": false, "all-seeks": true}}));
        assert!(!claims.has(Claim::OneClock) && claims.states(Claim::AllSeeks));
        claims.withdraw(Claim::AllSeeks);
        assert_eq!(claims.source(Claim::AllSeeks), ClaimSource::Rows);
        let mut claims = claims.assuming(&BTreeMap::from([(Claim::AllSeeks, true)]));
        claims.withdraw(Claim::AllSeeks);
        assert!(claims.states(Claim::AllSeeks));
    }
}
