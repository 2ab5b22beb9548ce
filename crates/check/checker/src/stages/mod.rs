//! Checks a history a few topic-partitions at a time, with the report of [`check`](crate::check) to the byte.
//!
//! An [`Outline`] of each piece of the history goes to the [`Planner`], whose [`Plan`] gives each topic-partition to a *shard*. Then:
//! 1. [`Plan::project`] turns each piece into one *slice* for each shard, with only the rows that this shard needs.
//! 2. [`Plan::examine`] checks one shard alone, and returns a [`Summary`].
//! 3. [`Plan::join`] merges the summaries and judges them. It returns the report, or [`Task`]s for another round: where a shard has found
//!    something that another needs, or where cases have to be confirmed and explained.
//!
//! Each step is a function of its arguments and waits for no other, so it may run anywhere, in any order and more than once. What passes
//! between the steps can be serialised, for the same version of this crate only.
//!
//! ```
//! use perjury_checker::stages::{Joined, Outline, Planner, Shards, Task};
//! use perjury_checker::{Limits, Options, check};
//!
//! let (history, _) = perjury_sim::generate(&perjury_sim::Options::seeded(1));
//! let (options, mut planner) = (Options::default(), Planner::default());
//! history.parts(500).try_for_each(|piece| planner.add(Outline::of(&piece)))?;
//! let plan = planner.plan(&options, Shards::UpTo(3.try_into()?))?;
//! let projected = history.parts(500).map(|piece| plan.project(&piece, |_, slice| slice)).collect::<Result<Vec<_>, _>>()?;
//! let slices = |shard: u32| projected.iter().map(move |piece| Ok(piece[shard as usize].clone()));
//!
//! let (mut tasks, mut summaries) = (Vec::from_iter((0..plan.shards()).map(Task::first)), Vec::new());
//! let report = loop {
//!     for task in &tasks {
//!         summaries.push(plan.examine(task, &mut slices(task.shard), &options)?);
//!     }
//!     let mut budget = Limits::new(options.search_steps, options.search_bytes);
//!     match plan.join(&summaries, &mut slices(plan.shards()), &options, &mut budget)? {
//!         Joined::Report(report) => break *report,
//!         Joined::Tasks(next) => tasks = next,
//!     }
//! };
//! assert_eq!(report, check(&history, &options));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod load;
mod outline;
mod plan;
mod project;
mod rounds;
mod runs;
mod slices;

pub use load::Slices;
pub use outline::Outline;
pub use plan::{Plan, Planner, Shards};
pub(crate) use rounds::Holding;
pub use rounds::{Summary, Task};

use crate::report::Report;

/// Why a history has to be checked whole.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the history is not divided by topic-partition: {0}")]
pub struct Undivided(String);

/// Why a stage has no result.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StageError {
    /// A piece is not as its outline said.
    #[error("the history changed while it was checked")]
    Changed,
    /// A slice or a summary of this shard is missing, damaged or out of order.
    #[error("a part of shard {0} is missing or damaged")]
    Incomplete(u32),
    /// A slice cannot be read.
    #[error("cannot read a shard: {0}")]
    Io(#[from] std::io::Error),
    /// Never returned.
    #[deprecated(note = "no plan divides a topic-partition")]
    #[error("a topic-partition cannot be checked in windows of offsets: {0}")]
    NotInWindows(String),
    /// The rounds do not end, as when tasks have different options.
    #[error("the checks of the shards do not come to an agreement")]
    Unsettled,
}

/// What the join comes to.
#[derive(Debug)]
pub enum Joined {
    /// The report on the history.
    Report(Box<Report>),
    /// The tasks of the next round, at most one for each shard. Then join again, with the summaries of all rounds.
    Tasks(Vec<Task>),
}
