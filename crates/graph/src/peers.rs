//! Several machines check one history, each a shard of it.
//!
//! All of them run the same check. Most rules need only the records of one topic-partition, and their cases are added up. For
//! the others, the shards exchange what they know: which operations of unknown outcome took effect, what was read of a
//! transaction, and the dependencies that could form a cycle. So every shard produces the report for the whole history.
//!
//! Whether an exchange happens must depend only on what all shards know, never on the records of one. Otherwise they get out of
//! step, which each of them detects.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{Location, resume_unwind};
use std::sync::OnceLock;

/// The channel between the checks of all shards of a history.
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

/// The other shards. An unsharded history has none, and exchanges cost it nothing.
#[derive(Default)]
pub struct Peers<'a> {
    exchange: Option<&'a dyn Exchange>,
    failure: OnceLock<ExchangeError>,
}

/// A message between shards.
pub trait Message: Serialize + DeserializeOwned {}
impl<T: Serialize + DeserializeOwned> Message for T {}

impl<'a> Peers<'a> {
    /// The shards at the other ends of this channel.
    pub fn new(exchange: &'a dyn Exchange) -> Self {
        Peers { exchange: Some(exchange), failure: OnceLock::new() }
    }

    /// Whether the history is whole.
    pub fn is_alone(&self) -> bool {
        self.exchange.is_none()
    }

    /// Why an exchange failed. Nothing that was found counts then.
    pub fn failure(self) -> Option<ExchangeError> {
        self.failure.into_inner()
    }

    /// What each shard has, in their order. A failure ends the analysis that asks, as a panic would.
    #[track_caller]
    pub fn gather<T: Message>(&self, own: T) -> Vec<T> {
        let Some(exchange) = self.exchange else { return vec![own] };
        let all = match self.failure.get() {
            Some(failure) => Err(failure.clone()),
            None => gather(exchange, &format!("{} ", Location::caller()), &own),
        };
        all.unwrap_or_else(|failure| {
            resume_unwind(Box::new(self.failure.get_or_init(|| failure).to_string()))
        })
    }

    /// The items of all shards.
    #[track_caller]
    pub fn union<T: Message>(&self, own: Vec<T>) -> impl Iterator<Item = T> + use<T> {
        self.gather(own).into_iter().flatten()
    }

    /// Whether it is true in any shard.
    #[track_caller]
    pub fn any(&self, own: bool) -> bool {
        self.gather(own).contains(&true)
    }

    /// Every shard answers the questions of all, as far as it can. Of several answers to one the least counts.
    #[track_caller]
    pub fn ask<Q: Message + Ord, A: Message + Ord>(
        &self,
        questions: Vec<Q>,
        answer: impl Fn(&Q) -> Option<A>,
    ) -> BTreeMap<Q, A> {
        let questions: BTreeSet<Q> = self.union(questions).collect();
        if questions.is_empty() {
            return BTreeMap::new();
        }
        self.least(questions.into_iter().filter_map(|q| answer(&q).map(|a| (q, a))).collect())
    }

    /// For each subject the least that any shard says of it.
    #[track_caller]
    pub fn least<Q: Message + Ord, A: Message + Ord>(&self, own: Vec<(Q, A)>) -> BTreeMap<Q, A> {
        let mut all: Vec<(Q, A)> = self.union(own).collect();
        all.sort_unstable();
        all.dedup_by(|later, first| later.0 == first.0);
        all.into_iter().collect()
    }
}

/// `step` identifies the point in the check that all shards must have reached.
fn gather<T: Message>(
    exchange: &dyn Exchange,
    step: &str,
    own: &T,
) -> Result<Vec<T>, ExchangeError> {
    let unreadable = |error: serde_json::Error| ExchangeError(error.to_string());
    let line = step.to_owned() + &serde_json::to_string(own).map_err(unreadable)?;
    let heard = |(shard, line): (usize, String)| match line.strip_prefix(step) {
        Some(said) => serde_json::from_str(said).map_err(unreadable),
        None => Err(ExchangeError(format!("shard {shard} is not at {step}with the others"))),
    };
    exchange.all_gather(line)?.into_iter().enumerate().map(heard).collect()
}
