//! A finding as a scorecard lists it.

use super::Audit;
use super::outcome::Outcome;
use perjury_report::words::capital;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A violation of a promise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Breach {
    /// The run, `<name>/<time>`.
    pub run: String,
    /// The anomaly's name.
    pub anomaly: String,
    /// The same in plain words.
    pub title: String,
    /// What its finding did, such as `4 deleted keys came back`.
    #[serde(default)]
    pub harm: Option<String>,
    /// How many cases the run has.
    pub cases: u64,
    /// The first case.
    pub example: Option<String>,
    /// The cause, if the run proves one.
    pub cause: Option<String>,
    /// The signature of its finding.
    #[serde(default)]
    pub signature: Option<String>,
    /// The error that brokers logged meanwhile. It tells findings apart that have the same anomaly and no cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logged: Option<String>,
    /// The published bug that has this cause: whose it is, its link and the remedy.
    #[serde(default)]
    pub published: Option<String>,
    /// Who is at fault, if a second witness shows it: `broker`, `client`, `protocol` or `configuration`.
    #[serde(default)]
    pub party: Option<String>,
    /// The same in words, with the evidence, or with the replay that helps to decide.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_fault: Option<String>,
    /// Whether it is of Perjury's own librdkafka, in a role that the audited library lacks. It then breaks no promise of the scorecard.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_of_stand_in: bool,
    /// How long the audit had taken by the end of that run, in milliseconds.
    #[serde(default)]
    pub found_after_ms: Option<u64>,
    /// What became of repeating that run alone. Only the findings of runs in rounds have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repetition: Option<Repetition>,
}

/// Whether a finding shows when its run is repeated alone on a new cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Repetition {
    /// It showed again.
    Showed,
    /// It did not, and the repetition kept the promises that the finding had broken.
    DidNotShow,
    /// There was no time to try, or the repetition did not test those promises.
    NotTried,
}

impl Repetition {
    pub(super) fn of(audit: &Audit, finding: &Breach) -> Option<Repetition> {
        let (turn, first) = audit.outcomes().find(|(turn, one)| {
            turn.round.is_some() && turn.meets_faults() && one.findings.contains(finding)
        })?;
        let signature = finding.signature.as_deref().unwrap_or_default();
        let has_kept = |again: &Outcome| {
            let mut broken = first.promises.broken_by(signature);
            again.inconclusive.is_none() && broken.all(|one| again.promises[one].is_kept())
        };
        Some(match audit.repetition_of(turn).and_then(|again| again.outcome.as_ref()) {
            Some(one) if one.findings.iter().any(|other| other.name() == finding.name()) => {
                Repetition::Showed
            }
            Some(one) if has_kept(one) => Repetition::DidNotShow,
            _ => Repetition::NotTried,
        })
    }

    /// As a sentence, unless there is nothing to say.
    #[must_use]
    pub fn sentence(self) -> Option<&'static str> {
        match self {
            Repetition::Showed => {
                Some("It occurred again when its run was repeated without the other workloads.")
            }
            Repetition::DidNotShow => {
                Some("It did not occur when its run was repeated without the other workloads.")
            }
            Repetition::NotTried => None,
        }
    }

    /// The command that repeats the finding, without its run.
    #[must_use]
    pub fn command(self) -> &'static str {
        if self == Repetition::Showed { "perjury replay" } else { "perjury replay --rounds" }
    }
}

impl Breach {
    /// What it has in common with the same finding in other runs.
    pub(super) fn name(&self) -> String {
        match &self.logged {
            Some(error) => format!("{} ({error})", self.anomaly),
            None => self.signature.as_ref().unwrap_or(&self.anomaly).clone(),
        }
    }

    /// Its title, and who is at fault.
    #[must_use]
    pub fn heading(&self) -> String {
        let title = self.what_happened();
        match &self.party {
            Some(party) => format!("{title} (at fault: the {party})"),
            None if self.cause.is_none() => format!("{title} (unexplained)"),
            None => title,
        }
    }

    /// Its heading where `at_fault` follows, which names the party itself.
    #[must_use]
    pub fn short_heading(&self) -> String {
        if self.party.is_some() && self.at_fault.is_some() {
            self.what_happened()
        } else {
            self.heading()
        }
    }

    fn what_happened(&self) -> String {
        let what = capital(self.harm.as_ref().unwrap_or(&self.title));
        match self.is_of_stand_in {
            true => format!("{what}, with Perjury's librdkafka in place of the library"),
            false => what,
        }
    }
}
