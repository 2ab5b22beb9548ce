//! What the join asks the shards. A history that is whole answers by itself.
//!
//! The join does not wait either: it notes a question that a shard has yet to answer, goes on without, and runs again in the next round.

use super::Context;
use crate::observations::{Asked, Letter, Message, give_up, locked};
use std::collections::BTreeSet;

/// Something that each shard can work out from its own topic-partitions. `stages/rounds.rs` lists all.
pub(crate) struct Question<Q, A> {
    name: &'static str,
    answer: fn(&Context<'_>, &Q) -> A,
}

impl<Q, A> Question<Q, A> {
    pub(crate) const fn new(name: &'static str, answer: fn(&Context<'_>, &Q) -> A) -> Self {
        Question { name, answer }
    }
}

/// A question, whatever its types.
pub(crate) trait Answerable: Sync {
    fn name(&self) -> &'static str;
    fn reply(&self, ctx: &Context<'_>, about: &Letter) -> Letter;
}

impl<Q: Message, A: Message> Answerable for Question<Q, A> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn reply(&self, ctx: &Context<'_>, about: &Letter) -> Letter {
        ctx.history.seal((self.answer)(ctx, &ctx.history.unseal(about)))
    }
}

impl Context<'_> {
    /// The answers of all shards.
    pub(crate) fn gather<A: Message>(&self, question: &Question<(), A>) -> std::vec::IntoIter<A> {
        self.ask(self.history.every_shard(), question, ())
    }

    /// The join's own answer, and those of these shards.
    pub(crate) fn ask<Q: Message, A: Message>(
        &self,
        shards: impl IntoIterator<Item = u32>,
        question: &Question<Q, A>,
        about: Q,
    ) -> std::vec::IntoIter<A> {
        let mut all = vec![(question.answer)(self, &about)];
        let Some(share) = self.history.share else { return all.into_iter() };
        let asked = self.asked(question.name, about);
        for shard in BTreeSet::from_iter(shards).into_iter().filter(|shard| *shard != share.own) {
            match share.replies[shard as usize].get(&asked) {
                Some(Ok(letter)) => all.push(self.history.unseal(letter)),
                Some(Err(panic)) => give_up(panic),
                None => drop(locked(&share.pending).insert((shard, asked.clone()))),
            }
        }
        all.into_iter()
    }

    /// A question as it is sent.
    pub(crate) fn asked(&self, name: &str, about: impl Message) -> Asked {
        Asked { name: name.to_owned(), about: self.history.seal(about) }
    }

    /// Whether an answer is missing, so that this round gives no report. A question that builds on it would be asked in vain.
    pub(crate) fn is_waiting(&self) -> bool {
        self.history.share.is_some_and(|share| !locked(&share.pending).is_empty())
    }
}
