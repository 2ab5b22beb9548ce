//! The operations. Each is one type that says how to draw it, and what it does to the model.
//!
//! Each says which errors it may get. A refusal must have no effect, which later reads check.
#![expect(missing_docs, reason = "the fields have the names of Kafka's protocol")]

mod delete_records;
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

pub use delete_records::DeleteRecords;
pub use fetch::{Fetch, LongPoll, Origin, Point};
pub use groups::{JoinGroup, LeaveGroup};
pub use list_offsets::{ListOffsets, Target};
pub use offsets::{CommitOffset, Committer, DeleteOffsets, FetchOffset};
pub use pauses::{Restart, RestartKind, Wait};
pub use produce::{Attempt, Batch, Codec, Flaw, NewRecord, Produce};
pub use settings::{AlterSetting, DescribeSetting};
pub use share::{Acknowledgement, ShareFetch};
pub use topics::{AddPartitions, CreateTopic, DeleteTopic, DescribeTopic};
pub use transactions::{EndTransaction, InitProducer};
pub(crate) use {produce::PADDING_MAX, topics::PARTITIONS_MAX};

use crate::answer::Answer;
use crate::departure::Judged;
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::Model;
use std::ops::RangeInclusive;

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
    fn features(&self) -> Vec<Feature>;

    /// Works out what depends on the state. Returns `None` if the operation makes no sense there.
    fn fit(&mut self, model: &Model<'_>) -> Option<()>;

    /// Checks the answer, and changes the model.
    fn apply(&self, model: &mut Model<'_>, answer: &Answer, version: i16) -> Judged;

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

    /// Whether no correct client sends it. A broker may then close the connection, or fail in any other way.
    fn is_malformed(&self) -> bool {
        false
    }
}

/// The features whose condition holds.
fn named<const N: usize>(all: [(bool, Feature); N]) -> Vec<Feature> {
    all.into_iter().filter(|(holds, _)| *holds).map(|(_, feature)| feature).collect()
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
