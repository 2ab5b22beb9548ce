//! What is known of a run that came as a bundle.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What `perjury verify` said of a bundle when it became a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunEvidence {
    /// The result in a word.
    pub state: EvidenceState,
    /// The same in sentences.
    pub text: String,
    /// The run that the bundle was made of. All its copies count as one.
    pub run: Option<String>,
}

/// The result of a verification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum EvidenceState {
    /// It is intact and signed, and its history gives its verdict.
    Verified,
    /// The same without a signature.
    Unsigned,
    /// It is intact, but this checker reaches another verdict.
    Unconfirmed,
    /// It was changed.
    Changed,
}
