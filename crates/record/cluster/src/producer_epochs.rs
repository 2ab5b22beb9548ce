//! Lets transactional ids begin at a high producer epoch. To raise one by 32,000 requests would take minutes.
//!
//! The state of each id is written into the transaction log, as its coordinator would write it. New leaders of that log then load it.

use crate::cluster::Cluster;
use crate::operations::becomes;
use crate::probe::{NewRecord, ProbeError, until_accepted};
use bytes::BufMut;
use std::time::Duration;
use tokio::time::Instant;

const TRANSACTION_LOG: &str = "__transaction_state";
const LIMIT: Duration = Duration::from_secs(30);

impl Cluster {
    /// Makes `epoch` the one that the first producer of each of these transactional ids gets. Nothing else may move the leaders of the
    /// transaction log meanwhile.
    ///
    /// # Errors
    /// Why a coordinator did not confirm that.
    pub async fn raise_producer_epochs(&self, ids: &[String], epoch: i16) -> Result<(), String> {
        let (servers, security) = (self.driver().bootstrap_servers(), self.security());
        let address = servers.split(',').next().unwrap_or_default();
        let deadline = Instant::now() + LIMIT;
        let text = |error: ProbeError| error.to_string();
        let mut producers = Vec::new();
        for id in ids {
            producers.push(self.init_producer(address, id, deadline).await.map_err(text)?.0);
        }
        let partitions =
            || self.metadata().partitions.iter().filter(|one| one.topic == TRANSACTION_LOG).count();
        if !becomes(deadline, || partitions() > 0 && self.is_in_sync(TRANSACTION_LOG)).await {
            return Err(format!("the replicas of {TRANSACTION_LOG} are not in sync"));
        }
        for (id, producer) in ids.iter().zip(&producers) {
            // The request that confirms it takes one epoch.
            let (key, value) = (key_of(id), state_of(*producer, epoch - 2));
            let partition = partition_of(id, partitions());
            let record = NewRecord { topic: TRANSACTION_LOG, partition, key: &key, value: &value };
            let written = until_accepted(deadline, || security.produce(address, record, deadline));
            written.await.map_err(text)?;
        }
        self.rotate_leaders(TRANSACTION_LOG).await?;
        let deadline = Instant::now() + LIMIT;
        for (id, producer) in ids.iter().zip(producers) {
            let given = self.init_producer(address, id, deadline).await.map_err(text)?;
            // A request that was refused may have taken the next one.
            if given.0 != producer || given.1 < epoch - 1 {
                return Err(format!("{id} has the producer id {} with epoch {}", given.0, given.1));
            }
        }
        Ok(())
    }

    async fn init_producer(
        &self,
        address: &str,
        id: &str,
        deadline: Instant,
    ) -> Result<(i64, i16), ProbeError> {
        let security = self.security();
        let request = || async {
            let mut any = security.connect(address, deadline).await?;
            let (_, coordinator) = any.transaction_coordinator(id, deadline).await?;
            security.connect(&coordinator, deadline).await?.fence_producer(id, deadline).await
        };
        until_accepted(deadline, request).await
    }
}

/// As Kafka chooses it, by Java's hash code.
fn partition_of(id: &str, partitions: usize) -> i32 {
    let hash =
        id.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(unit.into()));
    hash.checked_abs().unwrap_or(0) % i32::try_from(partitions).unwrap_or(i32::MAX)
}

/// Kafka's `TransactionLogKey`, version 0.
fn key_of(id: &str) -> Vec<u8> {
    let mut bytes = Vec::new();
    bytes.put_i16(0);
    bytes.put_i16(i16::try_from(id.len()).unwrap_or(i16::MAX));
    bytes.put_slice(id.as_bytes());
    bytes
}

/// Kafka's `TransactionLogValue`, version 0, of a producer without a transaction.
fn state_of(producer: i64, epoch: i16) -> Vec<u8> {
    let (version, timeout_ms, empty, no_partitions, no_start) = (0, 10_000, 0, -1, -1);
    let mut bytes = Vec::new();
    bytes.put_i16(version);
    bytes.put_i64(producer);
    bytes.put_i16(epoch);
    bytes.put_i32(timeout_ms);
    bytes.put_i8(empty);
    bytes.put_i32(no_partitions);
    bytes.put_i64(chrono::Utc::now().timestamp_millis());
    bytes.put_i64(no_start);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Java's hash codes of these are 99,162,322, -862,545,276 and the smallest integer.
    #[test]
    fn an_id_has_the_partition_that_kafka_gives_it() {
        let ids = ["hello", "Hello World", "polygenelubricants"];
        assert_eq!(ids.map(|id| partition_of(id, 50)), [22, 26, 0]);
    }
}
