//! Campaigns: many runs from one plan file.
//!
//! A campaign is a plan file that expands into runs ([`CampaignPlan`]), a folder in the store ([`CampaignStore`]) and an entry in the
//! single queue ([`Queue`]), whose executor starts each run as a child process ([`ProcessExecutor`]). `perjury_run` defines a single run.
//! Matrices, audits, shrinking and calibrations differ only in the search that chooses their runs ([`Searches`]).

pub mod audit;
pub mod calibrate;
mod campaign;
mod campaign_store;
mod deleted_runs;
mod digest;
mod examples;
mod executor;
mod findings;
mod grid;
mod matrix;
mod migration;
mod nearest;
mod overview;
mod public_plan;
mod queue;
mod retention;
mod search;
pub mod shards;
pub mod shrink;
mod submission;
mod timetable;
mod verification;

pub use campaign::{Campaign, CampaignRun, CampaignState, Counts, RequestedState, RunState};
pub use campaign_store::{
    CampaignStore, CampaignStoreError, ExecutorLock, QUEUED_RUNS_MAX, UNFINISHED_MAX,
};
pub use deleted_runs::trend;
pub use digest::{Digest, DigestEntry, EntryKind};
pub use examples::{EXAMPLE_PLANS, ExamplePlan};
pub use executor::{CPU_MS, Executor, INSTALL, ProcessExecutor};
pub use findings::DescribedFinding;
pub use grid::{BuildGrid, runs_of_promise};
pub use matrix::{
    CampaignPlan, Matrix, PLAN_BYTES_MAX, PlanError, PlanLookup, RUNS_MAX, Resolved, Seeds,
    parse as parse_plan, plan_schema, resolve as resolve_plan, runs_of,
};
pub use migration::{migrate, migrate_again};
pub use overview::{Before, Cell, Column, Facts, Overview, RunFacts, Setting, SettingChange};
pub use public_plan::public_plan;
pub use queue::{Change, Queue, Until};
pub use retention::{Pruned, policy, prune};
pub use search::Searches;
pub use submission::Submission;
pub use timetable::{Timetable, TimetableError, Timetables};
pub use verification::Replays;
