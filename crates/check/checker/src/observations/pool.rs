//! The facts that one shard finds and another needs, such as that a transaction of unknown outcome took effect.
//!
//! No shard waits. It goes on with what it has heard so far, and the join has it checked again if others have told more. So tell only what is
//! rare: a history in which no shard tells anything is checked once.

use super::Recording;
use super::letters::{Letter, Message};
use super::share::locked;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// All shards and the join.
pub(crate) const EVERYONE: Range<u32> = 0..u32::MAX;

/// One such fact.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Fact {
    topic: String,
    pub(crate) letter: Letter,
    /// The shards that need it: the first, and the one after the last.
    to: (u32, u32),
}

impl Fact {
    pub(crate) fn is_for(&self, shard: u32) -> bool {
        (self.to.0..self.to.1).contains(&shard)
    }
}

/// For each subject, the least of what is said of it.
pub(crate) fn least<Q: Ord, A: Ord>(mut all: Vec<(Q, A)>) -> BTreeMap<Q, A> {
    all.sort_unstable();
    all.dedup_by(|later, first| later.0 == first.0);
    all.into_iter().collect()
}

impl Recording<'_> {
    /// These items and those of the other shards, in no particular order. Each goes to the shards that `to` names.
    pub(crate) fn pooled_for<T: Message + Clone>(
        &self,
        topic: &str,
        mut own: Vec<T>,
        to: impl Fn(&T) -> Range<u32>,
    ) -> Vec<T> {
        let Some(share) = self.share else { return own };
        for item in &own {
            let to = to(item);
            if to != (share.own..share.own + 1) {
                let (topic, letter) = (topic.to_owned(), self.seal(item.clone()));
                locked(&share.told).insert(Fact { topic, letter, to: (to.start, to.end) });
            }
        }
        let heard = share.heard.iter().filter(|fact| fact.topic == topic);
        own.extend(heard.map(|fact| self.unseal::<T>(&fact.letter)));
        own
    }

    /// The same for items that everyone needs.
    pub(crate) fn pooled<T: Message + Clone>(&self, topic: &str, own: Vec<T>) -> Vec<T> {
        self.pooled_for(topic, own, |_| EVERYONE)
    }

    /// Whether it holds in any shard.
    pub(crate) fn holds_anywhere(&self, topic: &str, holds: bool) -> bool {
        !self.pooled(topic, Vec::from_iter(holds.then_some(()))).is_empty()
    }

    /// Every shard looks up what any of them wants, as far as it can. Of several results the least counts.
    pub(crate) fn looked_up<Q: Message + Clone + Ord, A: Message + Clone + Ord>(
        &self,
        topic: &str,
        wanted: Vec<Q>,
        find: impl Fn(&Q) -> Option<A>,
    ) -> BTreeMap<Q, A> {
        let wanted = BTreeSet::from_iter(self.pooled(&format!("wanted: {topic}"), wanted));
        let found = wanted.into_iter().filter_map(|one| find(&one).map(|found| (one, found)));
        least(self.pooled(topic, found.collect()))
    }
}
