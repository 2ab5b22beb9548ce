//! Crashes somebody else's application at every point that matters, and records what it made of its input.
//!
//! Each module uses only those below it.
//!
//! ```text
//!  sweep       rehearses twice, enumerates the crash points (points), and runs a trial for each
//!  trials      their order: the waits, confirmations and repetitions before a conviction
//!  script      one trial: until the crash point (pacing, stalls), the fault (faults), the last records, the end (recovery)
//!  baseline    what the rehearsals showed
//!  waiting     what goes on while a trial waits: restarts (supervisor), input, and the look for what is wrong (diagnosis)
//!  fixture     a trial's broker and processes (process), its input (input, feeder) and results (reader, ids)
//!  tap         sees the requests of one process to Kafka and to services (downstream), and stops it before one moves
//!  log         the trial's rows in the history, what they add up to, and what is failing
//!  schemas     Avro, Protobuf and JSON Schema, and their registry
//! ```
//!
//! [`perjury_app_checker`] judges the history.

mod baseline;
mod context;
mod diagnosis;
mod downstream;
mod faults;
mod feeder;
mod fixture;
mod ids;
mod input;
mod log;
mod pacing;
mod plan;
mod points;
mod process;
mod reader;
mod recovery;
mod schemas;
mod script;
mod shell;
mod stalls;
mod supervisor;
mod sweep;
mod tap;
mod text;
mod trials;
mod trouble;
mod waiting;

pub use context::Host;
pub use perjury_app_checker::{Application, Point, Source};
pub use plan::{AppPlan, promise};
pub use sweep::{SweepError, sweep};
