//! The operations. Each is one type that says how to draw it, and what it does to the model.
//!
//! A refusal is legal wherever an operation does not say otherwise. It must have no effect, which later reads check.
#![expect(missing_docs, reason = "the fields have the names of Kafka's protocol")]

mod fetch;
mod groups;
mod list_offsets;
mod offsets;
mod pauses;
mod produce;
mod settings;
mod share;
mod topics;
mod transactions;

pub use fetch::{DeleteRecords, Fetch, Origin};
pub use groups::{JoinGroup, LeaveGroup};
pub use list_offsets::{ListOffsets, Target};
pub use offsets::{CommitOffset, Committer, DeleteOffsets, FetchOffset};
pub use pauses::{Restart, RestartKind, Wait};
pub use produce::{Attempt, Batch, Codec, NewRecord, Produce};
pub(crate) use settings::general;
pub use settings::{AlterSetting, DescribeSetting};
pub use share::{Acknowledgement, ShareFetch};
pub use topics::{AddPartitions, CreateTopic, DeleteTopic, DescribeTopic};
pub use transactions::{EndTransaction, InitProducer};

use crate::answer::Answer;
use crate::departure::{Departure, Judged};
use crate::generator::Draw;
use crate::model::Model;
use std::ops::RangeInclusive;

/// The features that others imply, or that a title would repeat.
pub(crate) const PRODUCER_ID: &str = "a producer id";
pub(crate) const TRANSACTION: &str = "a transaction";
pub(crate) const LOOKUP_PREFIX: &str = "a lookup ";

const ANY_VERSION: RangeInclusive<i16> = 0..=i16::MAX;

/// How an operation is drawn and shrunk.
pub(crate) trait Operation: Effect + Sized {
    /// How often it is drawn, relative to the others.
    const WEIGHT: u32;
    /// Whether every sequence may have it.
    const IS_ESSENTIAL: bool = false;

    /// A random one. [`Effect::fit`] decides whether it makes sense.
    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self>;

    /// The operations that differ from it by being simpler in one respect.
    fn simpler(&self) -> Vec<Self> {
        Vec::new()
    }
}

/// What an operation does.
pub(crate) trait Effect: std::fmt::Display {
    /// The name of its request.
    fn api(&self) -> Option<&'static str>;

    /// See [`crate::Step::features`].
    fn features(&self) -> Vec<String>;

    /// Works out what depends on the state. Returns `None` if the operation makes no sense there.
    fn fit(&mut self, model: &Model<'_>) -> Option<()>;

    /// Checks the answer, and changes the model.
    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged;

    fn is_read(&self) -> bool {
        false
    }

    /// The versions of its request that can express it.
    fn versions(&self, _model: &Model<'_>) -> RangeInclusive<i16> {
        ANY_VERSION
    }

    fn is_about_missing_topic(&self, _model: &Model<'_>) -> bool {
        false
    }
}

/// Ends an operation that was refused although Kafka accepts it.
fn accepted(api: &str, answer: &Answer) -> Judged {
    match &answer.error {
        Some(error) => {
            Err(Departure::Difference(format!("a legal {api} request is refused with {error}")))
        }
        None => Ok(()),
    }
}

/// The features whose condition holds.
fn named<const N: usize>(all: [(bool, &str); N]) -> Vec<String> {
    all.into_iter().filter(|(holds, _)| *holds).map(|(_, name)| name.to_owned()).collect()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
