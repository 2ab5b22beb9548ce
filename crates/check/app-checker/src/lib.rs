//! From the history of an application to a report.
//!
//! Such a history holds trials, each on a cluster of its own and with the same input: two rehearsals, and one for each crash point.
//! **Only effects convict**: a trial's effects are compared with the rehearsals'. The requests on the wire only explain the difference.
//!
//! [`check_sides`] judges effects without trials: a list of what was sent against one of what arrived.
#![warn(clippy::disallowed_methods)]

mod cause;
mod chain;
mod entry;
mod expected;
mod outcome;
mod point;
mod report;
mod sides;
mod sweep;
mod table;
mod trial;
mod wire;

pub use entry::{
    Application, Effects, End, Entry, Input, Part, Promise, Source, Stall, Stream, Strike,
};
pub use expected::{Counts, Expected};
pub use outcome::{Harm, Outcome};
pub use point::{Action, Failure, NoPoint, Point, When};
pub use report::{check, damage_of_application, rows_showing};
pub use sides::{check_sides, damage_of_sides};
pub use table::{Moments, Row, TABLE};
pub use trial::{Exchange, Trial};
pub use wire::{commits_ahead, suspicions};
