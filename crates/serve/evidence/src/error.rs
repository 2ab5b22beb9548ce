//! What can go wrong with evidence.

/// Why a bundle could not be made or read. A failed verification is not an error: see [`crate::Verification`].
#[derive(Debug, thiserror::Error)]
pub enum EvidenceError {
    /// The run cannot be loaded from the store, or a file system operation failed.
    #[error(transparent)]
    Store(#[from] perjury_store::StoreError),
    /// The history is malformed.
    #[error(transparent)]
    History(#[from] perjury_history::ReadError),
    /// The history, or one of its segments, cannot be opened or read.
    #[error(transparent)]
    Intake(#[from] perjury_formats::IntakeError),
    /// The run has no history.
    #[error("run {0} has no history.jsonl, so there is no evidence to pack")]
    NoHistory(String),
    /// The requested anomaly was not found in the run.
    #[error("run {run} shows no {anomaly}; it shows {}", if found.is_empty() { "no anomaly".into() } else { found.join(", ") })]
    NoSuchAnomaly {
        /// The run.
        run: String,
        /// The requested anomaly.
        anomaly: String,
        /// The anomalies that are there.
        found: Vec<String>,
    },
    /// The names in an application's run were to be redacted, and its private text included.
    #[error(
        "the commands and the output of an application name its topics in their own ways, so they cannot be included with --redact \
         keys: leave out one of the two options"
    )]
    NotRedactable,
    /// Redaction would change what the history shows.
    #[error(
        "hiding {redaction} would change the verdict from {before} to {after}, because the check depends on its meaning; --include-private without --redact keeps the originals"
    )]
    VerdictChanged {
        /// What was to be redacted.
        redaction: String,
        /// Verdict and anomalies before.
        before: String,
        /// Verdict and anomalies after.
        after: String,
    },
    /// A file is too large to be read, or a bundle too large to be made.
    #[error("{what} has {bytes} bytes; the limit is {max}")]
    TooLarge {
        /// What.
        what: String,
        /// Its size.
        bytes: u64,
        /// The bound.
        max: u64,
    },
    /// The file is neither a bundle nor a one-file report.
    #[error("{name} is not evidence: {why}")]
    NotEvidence {
        /// The file.
        name: String,
        /// What is wrong with it, and where.
        why: String,
    },
    /// The page inside this binary has no place for data.
    #[error("the report page inside this binary has no place for data")]
    PageBroken,
    /// A key is invalid.
    #[error("{name} is not an ed25519 key: {why}; create one with `perjury keygen`")]
    BadKey {
        /// Where it came from.
        name: String,
        /// What is wrong.
        why: String,
    },
    /// Packing failed.
    #[error("cannot pack {member}: {source}")]
    Pack {
        /// The member.
        member: String,
        /// Why.
        source: zip::result::ZipError,
    },
}

impl EvidenceError {
    pub(crate) fn not(name: impl Into<String>, why: impl Into<String>) -> EvidenceError {
        EvidenceError::NotEvidence { name: name.into(), why: why.into() }
    }
}
