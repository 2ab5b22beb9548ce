//! Operations depend on each other in a cycle.

use super::writes::own_read;
use crate::facts::Context;
use crate::facts::events::Event;
use crate::facts::excuse::Excuse;
use crate::facts::index::{KeyIndex, Slot};
use crate::facts::questions::Question;
use crate::observations::{Message, least};
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const REPEATED: &str = "A value was written several times, and the history does not show on which of its sends an operation depends.";

/// Why the edges of an operation prove nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Doubt {
    /// Its consumer is shown open transactions, unlike those that the contract assumes.
    Uncommitted,
    Repeated,
}

impl Message for Doubt {}

impl Doubt {
    fn excuse(self) -> Option<Excuse> {
        match self {
            Doubt::Uncommitted => own_read(ReadUncommitted),
            Doubt::Repeated => Some(Excuse::unspecified(REPEATED, Event::Clients)),
        }
    }
}

/// The doubts about the operations that these events complete. One without an event is about some operation, listed or not.
pub(crate) const DOUBTS: Question<Vec<u64>, Vec<(Option<u64>, Doubt)>> =
    Question::new("doubts", |ctx, events| {
        let is_repeated = |key: &KeyIndex, slot: Slot| {
            (ctx.options.ww_deps || !key.is_tombstone(slot)) && ctx.was_written_again(key, slot)
        };
        let is_mixed = ctx.promises.hides_uncommitted && ctx.promises.reads_uncommitted();
        let has_repeats =
            ctx.index.keys().any(|(_, key)| key.slots().any(|slot| is_repeated(key, slot)));
        let anywhere = [(is_mixed, Doubt::Uncommitted), (has_repeats, Doubt::Repeated)];
        let mut all: BTreeSet<_> =
            anywhere.into_iter().filter_map(|(is, doubt)| is.then_some((None, doubt))).collect();
        for (event, row) in
            events.iter().filter_map(|event| Some((*event, ctx.history.row_at(*event)?)))
        {
            let shows_open =
                is_mixed && ctx.promises.isolation(ctx.history, row) != Some(ReadCommitted);
            ctx.index.for_each_read(row, |id, slot, _| {
                all.extend(shows_open.then_some((Some(event), Doubt::Uncommitted)));
                all.extend(
                    is_repeated(ctx.index.key(id), slot).then_some((Some(event), Doubt::Repeated)),
                );
            });
            ctx.index.for_each_write(row, |id, slot, _| {
                all.extend(
                    is_repeated(ctx.index.key(id), slot).then_some((Some(event), Doubt::Repeated)),
                );
            });
        }
        all.into_iter().collect()
    });

/// The answers of all shards.
#[derive(Debug, Default)]
pub(crate) struct Doubts(BTreeMap<Option<u64>, Doubt>);

impl Doubts {
    pub(crate) fn about<'e>(ctx: &Context<'_>, events: impl Iterator<Item = &'e u64>) -> Self {
        let events = Vec::from_iter(BTreeSet::from_iter(events.copied()));
        if events.is_empty() {
            return Doubts::default();
        }
        Doubts(least(ctx.ask(ctx.history.every_shard(), &DOUBTS, events).flatten().collect()))
    }

    /// Why a cycle of these operations may be none.
    pub(crate) fn among(&self, events: &[u64]) -> Option<Excuse> {
        events.iter().filter_map(|event| self.0.get(&Some(*event))).min()?.excuse()
    }

    /// The same for a cycle of any operations.
    pub(crate) fn anywhere(&self) -> Option<Excuse> {
        self.0.get(&None)?.excuse()
    }
}
