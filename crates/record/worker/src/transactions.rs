//! Transactions of one client: their calls within limits, and what their errors mean.
//!
//! # The outcome of a transaction
//! Whether a transaction took effect depends on one request only, its commit:
//!
//! | how far it came | outcome | why |
//! |---|---|---|
//! | the commit was answered | ok | the coordinator has decided, and what it decided stays (KIP-98) |
//! | the commit was asked for, and no success came | info | the coordinator may have decided before the error, or may yet |
//! | it was aborted on purpose, or after an error, before any commit was asked for | fail | nobody but its producer can ask for its commit |
//! | its client was torn down before any commit was asked for | fail | the next producer with the id, or the timeout, aborts it |
//!
//! An abort without a response does not change that: the commit was never requested.
//!
//! # Errors
//! librdkafka classifies the errors of these calls (`rd_kafka_error_is_fatal`, `…_txn_requires_abort`, `…_is_retriable`). A *fatal* error
//! ends the producer. After an *abortable* one the transaction must be aborted and the producer continues. A *retriable* one calls for a
//! retry, which is done here until the limit is reached.

use crate::client::Client;
use crate::seam::{AskError, TxnCall};
pub use crate::seam::{Class, TxnError};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long one call waits before it is asked again.
pub(crate) const CALL: Duration = Duration::from_secs(4);

type Ended = Result<(), TxnError>;

/// Calls until it succeeds, an error is not retriable, or `limit` is over.
async fn call(client: &Client, limit: Duration, call: TxnCall<'_>) -> Ended {
    let deadline = Instant::now() + limit;
    loop {
        let Err(trouble) = client.pair.transact(call, CALL.min(limit)).await else { return Ok(()) };
        if trouble.class != Class::Retriable || Instant::now() >= deadline {
            return Err(trouble);
        }
        // librdkafka answers some retriable errors at once.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

impl Client {
    /// Takes the transactional id over: fences its previous owner, and ends any transaction left open.
    ///
    /// # Errors
    /// The client's error, after retrying for `limit`.
    pub async fn init_transactions(&self, limit: Duration) -> Ended {
        call(self, limit, TxnCall::Init).await
    }

    /// Begins a transaction. No request is made.
    ///
    /// # Errors
    /// The client's error.
    pub async fn begin_transaction(&self) -> Ended {
        self.pair.transact(TxnCall::Begin, CALL).await
    }

    /// Makes the commit of these offsets, by partition of the topic that is read, part of the open transaction.
    ///
    /// # Errors
    /// The client's error, after retrying for `limit`.
    pub async fn send_offsets(&self, offsets: &BTreeMap<i32, i64>, limit: Duration) -> Ended {
        call(self, limit, TxnCall::SendOffsets(offsets)).await
    }

    /// Commits the open transaction.
    ///
    /// # Errors
    /// The client's error, after retrying for `limit`. Whether the transaction is committed is then unknown.
    pub async fn commit_transaction(&self, limit: Duration) -> Ended {
        call(self, limit, TxnCall::Commit).await
    }

    /// Aborts the open transaction.
    ///
    /// # Errors
    /// The client's error, after retrying for `limit`. The producer is then unusable.
    pub async fn abort_transaction(&self, limit: Duration) -> Ended {
        call(self, limit, TxnCall::Abort).await
    }

    /// The offsets that the client's group has committed for these partitions; none where it has not.
    ///
    /// # Errors
    /// The client's error, including a timeout.
    pub async fn committed_offsets(
        &self,
        partitions: &[i32],
        limit: Duration,
    ) -> Result<BTreeMap<i32, Option<i64>>, AskError> {
        self.pair.committed(partitions, limit).await
    }

    /// The end of each partition as this client's isolation level has it: the high watermark, or the last stable offset
    /// where consumers read committed.
    ///
    /// # Errors
    /// The client's error, including a timeout.
    pub async fn ends(
        &self,
        partitions: i32,
        limit: Duration,
    ) -> Result<BTreeMap<i32, i64>, AskError> {
        let mut ends = BTreeMap::new();
        for partition in 0..partitions {
            ends.insert(partition, self.watermarks(partition, limit).await?.1);
        }
        Ok(ends)
    }
}
