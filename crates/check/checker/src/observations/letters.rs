//! What the tasks of a check in stages say to one another.
//!
//! Each task counts only its own rows. So a message names rows as the whole history does, and the operations that it cites travel with it.

use super::Recording;
use crate::finding::{Finding, Link};
use crate::report::Example;
use perjury_history::{KeyId, Scalar};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::panic::resume_unwind;

/// Gives a row another number.
pub(crate) type Renumber<'a> = &'a mut dyn FnMut(usize) -> usize;

/// Something that one task can tell another.
pub(crate) trait Message: Serialize + DeserializeOwned {
    /// Replaces each row that it refers to.
    fn renumber(&mut self, _with: Renumber<'_>) {}
}

/// A row in a message. A bare `usize` is no [`Message`], so that none is forgotten.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Row(pub(crate) usize);

/// A message on its way.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Letter {
    text: String,
    /// The rows of the whole history that it refers to.
    pub(crate) cited: BTreeSet<usize>,
}

/// Ends the analysis as a panic would, which makes it unknown.
pub(crate) fn give_up(why: impl ToString) -> ! {
    resume_unwind(Box::new(why.to_string()))
}

impl Recording<'_> {
    /// Makes a message ready for another task.
    pub(crate) fn seal(&self, mut message: impl Message) -> Letter {
        let mut cited = BTreeSet::new();
        message.renumber(&mut |row| {
            cited.insert(self.number(row));
            self.number(row)
        });
        Letter { text: serde_json::to_string(&message).unwrap_or_else(|why| give_up(why)), cited }
    }

    /// The message of another task.
    pub(crate) fn unseal<T: Message>(&self, letter: &Letter) -> T {
        let mut message: T = serde_json::from_str(&letter.text).unwrap_or_else(|why| give_up(why));
        let lacking = |number: usize| give_up(format!("a message came without event {number}"));
        message.renumber(&mut |number| self.row_of(number).unwrap_or_else(|| lacking(number)));
        message
    }
}

impl Message for () {}
impl Message for bool {}
impl Message for u32 {}
impl Message for u64 {}
impl Message for i64 {}
impl Message for String {}
impl Message for KeyId {}
impl Message for Scalar {}

impl Message for Row {
    fn renumber(&mut self, with: Renumber<'_>) {
        self.0 = with(self.0);
    }
}

fn renumber_op(op: &mut u64, with: Renumber<'_>) {
    *op = usize::try_from(*op).map_or(*op, |row| with(row) as u64);
}

impl Message for Example {
    fn renumber(&mut self, with: Renumber<'_>) {
        self.ops.iter_mut().for_each(|op| renumber_op(op, with));
    }
}

impl Message for Link {
    fn renumber(&mut self, with: Renumber<'_>) {
        self.op.iter_mut().for_each(|op| renumber_op(op, with));
    }
}

impl Message for Finding {
    fn renumber(&mut self, with: Renumber<'_>) {
        self.chain.renumber(with);
    }
}

macro_rules! containers {
    ($($container:ty),*) => {$(
        impl<T: Message> Message for $container {
            fn renumber(&mut self, with: Renumber<'_>) {
                self.iter_mut().for_each(|one| one.renumber(with));
            }
        }
    )*};
}

containers!(Vec<T>, Option<T>, Result<T, String>);

macro_rules! tuple {
    ($($part:ident $at:tt),*) => {
        impl<$($part: Message),*> Message for ($($part),*) {
            fn renumber(&mut self, with: Renumber<'_>) {
                $(self.$at.renumber(with);)*
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);
tuple!(A 0, B 1, C 2, D 3);
