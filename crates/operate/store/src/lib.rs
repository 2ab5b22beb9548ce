//! Run directories: what a run leaves on disk, written so that a crash leaves nothing half done, and read so that no
//! broken directory hides the others.
//!
//! ```text
//! store/
//!   latest -> <name>/<time>            the newest run of all
//!   <name>/
//!     latest -> <time>                 the newest run of this name
//!     <YYYYMMDDTHHMMSS.mmmZ>/
//!       status.json                    who writes here, since when, and how it ended
//!       plan.json                      the resolved plan
//!       provenance.json                the build, the CI job and the campaign
//!       history.jsonl                  header and events, appended while the run lasts
//!       segments/000000.parquet        what left a long history.jsonl, in columns
//!       report.json                    what the checker says of it
//!       nodes/<n>/stdout.log …         what each node printed, each line after its RFC 3339 time
//! ```
//!
//! The directories are the source of truth: a directory that is copied in appears, and one that is removed is gone. The [`Index`] only
//! speeds up lists and searches of many runs, and can be rebuilt from them at any time. `.findings.json` keeps the triage decisions on
//! findings ([`Triages`]). Everything read from a run directory is treated as untrusted: identifiers cannot leave the store, symbolic
//! links inside a run are not followed, sizes are bounded.

mod archive;
mod atomic;
mod builds;
mod deletion;
mod error;
mod format;
mod id;
mod index;
mod keeping;
mod layout;
mod ledger;
mod links;
mod logs;
mod migration;
mod owner_only;
mod provenance;
mod record;
mod retention;
mod run_dir;
mod size_limit;
mod stand_in;
mod status;
mod store;
mod subject;
mod summary;
mod triage;
mod verification;

pub use archive::{Contents, UnpackError};
pub use atomic::{write as write_whole, write_json};
pub use builds::{
    Build, BuildChange, BuildHistory, BuildTally, ChangeKind, FindingHistory, FindingKey,
    FindingState, Retest, Tally, Tries, build_name,
};
pub use deletion::Deleted;
pub use error::StoreError;
pub use format::FormatVersion;
pub use id::{BadId, RunId, free_name};
pub use index::{
    BuildTrend, Estimate, Group, Index, IndexError, Interval, KnownFinding, Refreshed, RunPage,
    RunQuery, SeenRun, Sort, Trend, TrendPoint, VerdictCounts, VersionSeen, VersionTrend, wilson,
};
pub use keeping::Kept;
pub use layout::{MIGRATION_LOCK, VERSION_FILE, is_stored_file};
pub use ledger::{LedgerSum, RunAnswer, RunLedger, verdict_in_words};
pub use links::SharedRuns;
pub use logs::{LogLine, LogQuery, Stream, read_logs};
pub use migration::migrate_runs;
pub use owner_only::{create_private, may_rewrite};
pub use provenance::{BadLabel, Provenance, Purpose};
pub use record::{RecordedFinding, RunRecord};
pub use retention::{Expired, Policy, Retention};
pub use run_dir::{FileEntry, RunDir};
pub use size_limit::{Excess, disk_usage};
pub use stand_in::StandIn;
pub use status::{StatusFile, WriterState};
pub use store::{Run, Store};
pub use subject::Subject;
pub use summary::{AnomalyView, ReportView, RunFinding, RunStatus, RunSummary, header_of_plan};
pub use triage::{Status as FindingStatus, Triage, Triages};
pub use verification::{EvidenceState, RunEvidence};
