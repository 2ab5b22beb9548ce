//! Operations depend on each other in a cycle.

use super::key::KeyIndex;
use super::layer::Records;
use super::slot::Slot;
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::excuses::writes::own_read;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use std::collections::BTreeMap;

const REPEATED: &str = "A value was written several times, and the history does not show on which of its sends an operation depends.";

/// Why the edges of an operation prove nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Doubt {
    /// Its consumer is shown open transactions, unlike those that the contract assumes.
    Uncommitted,
    Repeated,
}

impl Doubt {
    /// The first of those that apply.
    fn first(is_uncommitted: bool, is_repeated: bool) -> Option<Doubt> {
        is_uncommitted.then_some(Doubt::Uncommitted).or(is_repeated.then_some(Doubt::Repeated))
    }

    fn excuse(self) -> Option<Excuse> {
        match self {
            Doubt::Uncommitted => own_read(ReadUncommitted),
            Doubt::Repeated => Some(Excuse::unspecified(REPEATED, Event::Clients)),
        }
    }
}

/// The doubts about the operations of cycles.
#[derive(Debug, Default)]
pub struct Doubts {
    /// By the event that completes the operation.
    by_event: BTreeMap<u64, Doubt>,
    /// About some operation, listed or not.
    anywhere: Option<Doubt>,
}

impl Doubts {
    /// The doubts about the operations that these events complete.
    pub fn about<'e>(ctx: &Records<'_>, events: impl Iterator<Item = &'e u64>) -> Self {
        let mut events = events.copied().peekable();
        if events.peek().is_none() {
            return Doubts::default();
        }
        let is_repeated = |key: &KeyIndex, slot: Slot| {
            (ctx.options.ww_deps || !key.is_tombstone(slot)) && ctx.was_written_again(key, slot)
        };
        let is_mixed = ctx.promises.hides_uncommitted && ctx.promises.reads_uncommitted();
        let of_event = |event: u64| {
            let row = ctx.history.row_at(event)?;
            let (mut has_read, mut repeats) = (false, false);
            ctx.index.for_each_read(row, |id, slot, _| {
                has_read = true;
                repeats |= is_repeated(ctx.index.key(id), slot);
            });
            ctx.index
                .for_each_write(row, |id, slot, _| repeats |= is_repeated(ctx.index.key(id), slot));
            let shows_open =
                is_mixed && ctx.promises.isolation(ctx.history, row) != Some(ReadCommitted);
            Some((event, Doubt::first(has_read && shows_open, repeats)?))
        };
        let has_repeats =
            ctx.index.keys().any(|(_, key)| key.slots().any(|slot| is_repeated(key, slot)));
        Doubts {
            by_event: events.filter_map(of_event).collect(),
            anywhere: Doubt::first(is_mixed, has_repeats),
        }
    }

    /// Why a cycle of these operations may be none.
    pub fn among(&self, events: &[u64]) -> Option<Excuse> {
        events.iter().filter_map(|event| self.by_event.get(event)).min()?.excuse()
    }

    /// The same for a cycle of any operations.
    pub fn anywhere(&self) -> Option<Excuse> {
        self.anywhere?.excuse()
    }
}
