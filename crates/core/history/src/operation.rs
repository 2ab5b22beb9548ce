//! The operations that Perjury's own clients record, besides those that have a variant in [`F`].

use crate::F;
use strum::{EnumString, IntoStaticStr};

/// An operation of one of Perjury's clients. The worker writes it and the checker reads it, so neither has to interpret a name.
/// [`crate::event`] documents the rows.
///
/// The checker matches every variant, so it stops compiling when the worker gains an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumString, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
#[expect(missing_docs, reason = "they are named after Kafka's calls")]
pub enum Operation {
    AlterConfigs,
    AlterConsumerGroupOffsets,
    Commit,
    Committed,
    CreatePartitions,
    CreateTopic,
    DeleteGroups,
    DeleteRecords,
    DeleteTopic,
    InitTransactions,
    /// A member closes its consumer, and so leaves its group.
    Leave,
    ListOffsets,
    OffsetsForTimes,
    Peek,
    /// Repeats the group events of the poll before it. It does not move the consumer.
    Rebalance,
    ShareAcknowledge,
    ShareFetch,
    ShareState,
}

impl Operation {
    /// The function of its rows.
    #[must_use]
    pub fn function(self) -> F {
        F::Other(<&str>::from(self).into())
    }
}
