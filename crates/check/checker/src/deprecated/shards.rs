//! Shards that have every row and run at the same time, in terms of the stages: each examines itself, and all join.

use crate::facts::survey::Survey;
use crate::observations::{self, Details, Division};
use crate::options::Options;
use crate::report::Report;
use crate::stages::{Holding, Joined, Summary, Task};
use perjury_history::{History, KeyId, Shard};
use perjury_linear::Budget;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The channel between the checks of all shards of a history.
#[deprecated(since = "0.3.0", note = "use `stages`, whose shards need no channel")]
pub trait Exchange: Sync {
    /// Sends this line to all shards, waits for theirs, and returns all lines in shard order, including this one.
    ///
    /// # Errors
    /// When one of them cannot be reached.
    fn all_gather(&self, line: String) -> Result<Vec<String>, ExchangeError>;
}

/// Why a sharded check failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the shards of the history cannot be checked together: {0}")]
pub struct ExchangeError(pub String);

fn failed(why: impl ToString) -> ExchangeError {
    ExchangeError(why.to_string())
}

fn gather<T: Serialize + DeserializeOwned>(
    exchange: &dyn Exchange,
    own: &T,
) -> Result<Vec<T>, ExchangeError> {
    let lines = exchange.all_gather(serde_json::to_string(own).map_err(failed)?)?;
    lines.iter().map(|line| serde_json::from_str(line).map_err(failed)).collect()
}

/// Checks one of the [shards](History::shards) of a history while the others are checked elsewhere, with the same options. Each
/// returns the report that [`check`](crate::check) returns for the whole history.
///
/// # Errors
/// When the others cannot be reached, or are not the other shards of this history.
#[deprecated(since = "0.3.0", note = "use `stages`, whose shards have only their own rows")]
pub fn check_shard(
    shard: &History,
    options: &Options,
    budget: &mut dyn Budget,
    exchange: &dyn Exchange,
) -> Result<Report, ExchangeError> {
    let own @ Shard { of, .. } =
        shard.header.shard.ok_or_else(|| failed("this history is not a shard"))?;
    let name = |number| format!("shard {number} of {of} with {} events", shard.len());
    let all = exchange.all_gather(name(own.number))?;
    if !all.iter().cloned().eq((0..of.get()).map(name)) {
        return Err(failed(format!("they are {}", all.join(", "))));
    }
    let owner =
        |id: u32| (0..of.get()).find(|&number| Shard { number, of }.owns(shard.key(KeyId(id))));
    let owners: Vec<u32> = (0..).take(shard.keys_len()).filter_map(owner).collect();
    let records = shard.records_of(|key| owners[key.index()] == own.number) as u64;
    let all = gather(exchange, &(options.words(), Details::of(shard), records))?;
    if let Some(other) = all.iter().position(|(words, ..)| *words != options.words()) {
        return Err(failed(format!("shard {other} has other options")));
    }
    let details = all.iter().map(|(_, details, _)| *details).fold(Details::default(), Details::and);
    let division =
        Division { shards: of.get(), owners, events: shard.len(), details, ..Division::default() };
    let (recording, around) = observations::read(shard, options);
    let mut survey = Survey::of(&recording, &around);
    survey.counts.polled_records = all.iter().map(|(.., records)| records).sum();
    let numbers: Vec<u32> = (0..).take(shard.len()).collect();
    let holding = Holding { division: &division, history: shard, numbers: &numbers };
    let (mut task, mut summaries) = (Some(Task::first(own.number)), Vec::<Summary>::new());
    loop {
        let summary = task.map(|task| holding.examine(&task, options));
        summaries.extend(gather(exchange, &summary)?.into_iter().flatten());
        match holding.join((&summaries, &survey), options, budget).map_err(failed)? {
            Joined::Report(report) => return Ok(*report),
            Joined::Tasks(tasks) => task = tasks.into_iter().find(|task| task.shard == own.number),
        }
    }
}
