//! Evidence for bug tickets: bundles that anyone can open, trust and check again.
//!
//! - [`bundle()`] creates a zip file of a run: one-file report, history whole and shrunk, plan, seed, schedule, versions,
//!   configurations, log slices, commands, and a manifest with the SHA-256 of everything; [`report_page`] creates only the
//!   one-file report. Secrets are always removed. The user's values, hosts and keys become pseudonyms, without changing the
//!   verdict.
//! - [`verify`] checks either using only the file: hashes, signature, and the verdict recomputed from the contained history.
//!   It reports exactly what was changed: the file of the bundle, the part of the page, the operation. That another version of
//!   the checker judges the history differently is reported separately, and is not a change.
//! - [`ticket`] turns a report into requests to bug trackers, and [`https`] has the client that sends them.
//!
//! All input is untrusted: archives are read within limits, and every byte of one is accounted for.
//!
//! ```no_run
//! use perjury_evidence::{Source, EvidenceOptions, bundle, verify};
//!
//! let source = Source::history(std::path::Path::new("history.jsonl"))?;
//! let made = bundle(source, &EvidenceOptions::default(), None)?;
//! assert!(verify(&made.bytes, "evidence.zip", None)?.is_verified());
//! # Ok::<(), perjury_evidence::EvidenceError>(())
//! ```

mod bundle;
mod container;
mod data;
mod error;
mod hash;
pub mod https;
mod judged;
mod opened;
mod originals;
mod page;
mod prepared;
mod proof;
mod public;
mod records;
mod shortened;
mod shrunk;
mod sign;
mod source;
mod texts;
pub mod ticket;
mod verify;
mod verify_page;

pub use bundle::{Bundle, Manifest, ManifestEntry, bundle, bundle_name, report_page};
pub use container::{BUNDLE_BYTES_MAX, MEMBER_BYTES_MAX};
pub use data::PAGE_BYTES_MAX;
pub use error::EvidenceError;
pub use judged::Outcome;
pub use opened::OpenedBundle;
pub use page::page_with;
pub use perjury_checker::CheckArguments;
pub use perjury_privacy::{Audience, Redaction};
pub use prepared::EvidenceOptions;
pub use public::{export_checked_again, public_id};
pub use records::{MASKED_VALUE, records_csv, write_csv};
pub use sign::{PublicKey, SecretKey, Signed};
pub use source::Source;
pub use verify::{Mismatch, Rechecked, Verification, verify};
