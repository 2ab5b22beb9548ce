//! Crashes somebody else's application at every point that matters, and records what it made of its input.
//!
//! ```text
//!  sweep    rehearses twice, enumerates the crash points (points), and runs a trial for each
//!  script   one trial: until the crash point, the fault (strike), the last records, rest
//!  stage    its cluster and processes, the feed (input), the effects (reader, ids)
//!  watch    the tap of one process's proxy, which stops it before a request moves
//!  board    the trial's rows in the history, and what they add up to
//! ```
//!
//! [`perjury_effects`] judges the history.

mod board;
mod diagnosis;
mod ids;
mod input;
mod plan;
mod points;
mod reader;
mod script;
mod shell;
mod stage;
mod strike;
mod sweep;
mod watch;

pub use perjury_effects::private::LEFT_OUT;
pub use perjury_effects::{Application, Point, Source};
pub use plan::{AppPlan, promise};
pub use sweep::{Host, SweepError, sweep};
