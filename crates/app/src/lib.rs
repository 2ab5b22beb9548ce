//! Crashes somebody else's application at every point that matters, and records what it made of its input.
//!
//! ```text
//!  sweep    rehearses twice, enumerates the crash points (points), and runs a trial for each
//!  trials   their order: the waits, confirmations and repetitions before a conviction
//!  script   one trial: until the crash point (pacing, files, stalls), the fault (strike), the last records, rest
//!  stage    its cluster and processes (lives), the input (input, feeder), the results (reader, ids)
//!  watch    the tap of one process's proxies (downstream), which stops it before a request moves
//!  board    the trial's rows in the history, and what they add up to
//!  schemas  Avro and Protobuf, and their registry
//! ```
//!
//! [`perjury_effects`] judges the history.

mod board;
mod diagnosis;
mod downstream;
mod feeder;
mod files;
mod ids;
mod input;
mod lives;
mod pacing;
mod plan;
mod points;
mod reader;
mod rest;
mod schemas;
mod script;
mod shell;
mod stage;
mod stalls;
mod strike;
mod sweep;
mod trials;
mod watch;

pub use perjury_effects::{Application, Point, Source};
pub use plan::{AppPlan, promise};
pub use sweep::{Host, SweepError, sweep};
