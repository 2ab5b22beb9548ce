//! Where a run comes from: the build that it tested, the CI job and the campaign that started it, and why.

use crate::id::RunId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The longest label of a build.
const LABEL_CHARS_MAX: usize = 100;

/// Why a run was made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "RunPurpose")]
pub enum Purpose {
    /// It looks for any bug. Only these runs count in failure rates.
    #[default]
    Test,
    /// It repeats an earlier run.
    Replay,
    /// It tries a smaller form of an earlier run.
    Shrink,
}

impl Purpose {
    /// Whether the run counts in failure rates.
    #[must_use]
    pub fn is_test(&self) -> bool {
        *self == Purpose::Test
    }
}

/// `provenance.json`. It is not part of the plan, since a plan may be repeated on another build.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Provenance {
    /// The label of the build that was tested: the user's, or else `identity`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub build: Option<String>,
    /// What identifies that build by itself: its version, the digest of its image or the hash of its program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub identity: Option<String>,
    /// The commit that CI had checked out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The address of the CI job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub job_url: Option<String>,
    /// The identifier of its campaign.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub campaign: Option<String>,
    /// Why it was made; absent for an ordinary test.
    #[serde(skip_serializing_if = "Purpose::is_test")]
    pub purpose: Purpose,
    /// The run that it repeats, `<name>/<time>`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replay_of: Option<String>,
}

/// A text that cannot be the label of a build.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the label of a build must have 1 to {LABEL_CHARS_MAX} characters, on one line")]
pub struct BadLabel;

impl Provenance {
    /// The label of a build, without the spaces around it.
    ///
    /// # Errors
    /// [`BadLabel`] if it is empty, too long, or has a control character.
    pub fn label(text: &str) -> Result<String, BadLabel> {
        let label = text.trim();
        let fits = (1..=LABEL_CHARS_MAX).contains(&label.chars().count());
        (fits && !label.contains(char::is_control)).then(|| label.to_owned()).ok_or(BadLabel)
    }

    /// This provenance, marked as a replay of `original`. `None` means that the original run is in no store.
    #[must_use]
    pub fn replaying(self, original: Option<&RunId>) -> Provenance {
        Provenance { purpose: Purpose::Replay, replay_of: original.map(RunId::to_string), ..self }
    }

    /// The same without fields that pages and messages could not show safely. The file may come from anywhere.
    #[must_use]
    pub fn checked(self) -> Provenance {
        let is_address = |url: &String| {
            let is_web = ["https://", "http://"].iter().any(|scheme| url.starts_with(scheme));
            is_web && url.len() <= 500 && url.chars().all(|c| c.is_ascii_graphic())
        };
        let label = |text: Option<String>| Provenance::label(&text?).ok();
        Provenance {
            build: label(self.build),
            identity: label(self.identity),
            commit: label(self.commit),
            job_url: self.job_url.filter(is_address),
            ..self
        }
    }
}
