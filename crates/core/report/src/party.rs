//! Who is at fault for a finding. A party is named only if something besides the client's word shows it.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a report says where nothing decides.
pub const UNDECIDED: &str = "the client or the broker";

/// Somebody who can be at fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Party {
    /// A broker.
    Broker,
    /// The client library, or the driver around it.
    Client,
    /// Kafka's protocol: both did as it says.
    Protocol,
    /// The settings.
    Configuration,
}

impl Party {
    /// Its name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Party::Broker => "broker",
            Party::Client => "client",
            Party::Protocol => "protocol",
            Party::Configuration => "configuration",
        }
    }
}

/// Who is at fault, and what shows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AtFault {
    /// None if it may be the client or the broker.
    pub party: Option<Party>,
    /// Whom the cause points to, if nothing but the client's word shows it. Then there is no `party`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub probably: Option<Party>,
    /// The name and the version of the client library.
    pub library: String,
    /// What the second witness saw, or else what would decide.
    pub evidence: String,
}

impl std::fmt::Display for AtFault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let AtFault { party, probably, library, evidence } = self;
        match (party, probably) {
            (Some(Party::Client), _) => write!(f, "the client, {library}: {evidence}"),
            (Some(party), _) => write!(f, "the {}: {evidence}", party.as_str()),
            (None, Some(party)) => write!(f, "probably the {}: {evidence}", party.as_str()),
            (None, None) => write!(f, "{UNDECIDED}: {evidence}"),
        }
    }
}
