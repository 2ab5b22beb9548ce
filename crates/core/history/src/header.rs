//! The first line of a native history.

use crate::config::Configuration;
use crate::parts::Part;
use serde::{Deserialize, Serialize};

/// The native format's version, `major.minor`. Readers refuse a newer major.
pub const FORMAT: &str = "1.0";

/// The header field that lists the names of clients that had names instead of numbers: `{"3": "worker-a"}`.
pub const PROCESSES: &str = "processes";

/// The header field that identifies the history from which this one was shrunk.
pub const SHRUNK_FROM: &str = "shrunk_from";

/// By up to how many milliseconds timestamps lie in the past if the plan has `client.varied_records`. That is half of the day after which
/// a broker forgets a producer by default.
pub const VARIED_PAST_MS: u32 = 12 * 3_600_000;

/// The field of a header that tells how many bytes of a torn last line were left out when the history was written again.
pub(crate) const TORN: &str = "torn";

/// The metadata of a history: the first line of its JSONL form.
///
/// Unknown fields are kept in [`Header::other`], so that a newer minor version passes through unharmed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Header {
    /// Always `"history"`: distinguishes a native history from any other JSONL file.
    pub perjury: String,
    /// The format's version, `major.minor`.
    pub format: String,
    /// The campaign's or run's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Wall-clock start, RFC 3339. For display only: order comes from `index`, durations from `time`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub started: Option<String>,
    /// The seed that determines operations and faults.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The workload's name. It is only a name: what a recorder guarantees is in its [claims](crate::claims).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
    /// The requested faults. If empty, none were requested and none are expected.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nemesis: Vec<String>,
    /// The client and cluster settings that determine the guarantees.
    #[serde(default)]
    pub config: Configuration,
    /// The `perjury check` options for this history, such as `--ignore=unseen`. Options passed to a check override them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub check_options: Vec<String>,
    /// The resolved plan.
    #[serde(default, skip_serializing_if = "serde_json::Value::is_null")]
    pub plan: serde_json::Value,
    /// The cluster: driver, version, nodes, enabled bugs.
    #[serde(default, skip_serializing_if = "serde_json::Value::is_null")]
    pub cluster: serde_json::Value,
    /// Versions of everything that took part, name → version.
    #[serde(default, skip_serializing_if = "serde_json::Map::is_empty")]
    pub versions: serde_json::Map<String, serde_json::Value>,
    /// Which part of a longer history this is; absent in a whole one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part: Option<Part>,
    /// Fields that this version does not know.
    #[serde(flatten)]
    pub other: serde_json::Map<String, serde_json::Value>,
}

impl Default for Header {
    fn default() -> Self {
        Header {
            perjury: "history".into(),
            format: FORMAT.into(),
            name: None,
            started: None,
            seed: None,
            workload: None,
            nemesis: Vec::new(),
            config: Configuration::default(),
            check_options: Vec::new(),
            plan: serde_json::Value::Null,
            cluster: serde_json::Value::Null,
            versions: serde_json::Map::new(),
            part: None,
            other: serde_json::Map::new(),
        }
    }
}
