//! Tells Perjury's own records from those of other producers, whose bytes must not be kept.

use crate::client::Client;
use crate::payload::{self, HEADER};
use crate::plan::{ClientSettings, WorkerPlan};
use crate::seam::AskError;
use perjury_history::{IsolationLevel, Record};
use rdkafka::error::KafkaError;
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// How many offsets are read at each end of a partition. A canary's topic may hold millions of its own records.
const OFFSETS_AT_EACH_END: i64 = 50_000;
/// How long the search may go without an answer.
const ANSWER_LIMIT: Duration = Duration::from_secs(20);
const POLL_WAIT: Duration = Duration::from_millis(250);
const POLL_RECORDS_MAX: usize = 1_000;

/// Where a record of another producer is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Found {
    /// Its partition.
    pub partition: i32,
    /// Its offset.
    pub offset: i64,
}

/// Why a topic could not be searched.
#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    /// librdkafka refused a property.
    #[error(transparent)]
    Client(#[from] KafkaError),
    /// A call of the consumer failed.
    #[error(transparent)]
    Call(#[from] AskError),
    /// The consumer got no further.
    #[error("partition {0} could not be read")]
    Unread(i32),
}

/// Whether a polled record has no payload of Perjury's.
pub(crate) fn is_foreign(record: &Record) -> bool {
    record.meta.as_ref().is_some_and(|meta| meta.corrupt.as_deref() == Some(payload::UNREADABLE))
}

/// Whether a record on the wire or in a segment has a part that Perjury did not generate, such as a header that a tracing library added.
/// A flipped bit in a payload is not such a part, since it is the evidence of a finding.
pub(crate) fn has_foreign_bytes(record: &perjury_wire::records::Record, key: &str) -> bool {
    if record.control {
        return false;
    }
    if let Some((_, flaw)) = crate::witness::whole(record).read(key) {
        return flaw.is_some_and(|part| part != "timestamp");
    }
    let header = record.headers.values().next().and_then(Option::as_ref);
    let text = record.value.as_ref().or(header).and_then(|bytes| std::str::from_utf8(bytes).ok());
    let has_own_key = record.key.as_deref().is_none_or(payload::is_record_key);
    let has_own_headers = record.headers.keys().all(|name| name.as_str() == HEADER);
    !(text.is_some_and(payload::has_form_of_payload) && has_own_key && has_own_headers)
}

/// Looks for a record of another producer in the topic of a plan, among the oldest and the newest records of each partition. It writes
/// and commits nothing.
///
/// # Errors
/// When a partition cannot be read.
pub async fn search(bootstrap: &str, plan: &WorkerPlan) -> Result<Option<Found>, SearchError> {
    let settings =
        ClientSettings { isolation_level: IsolationLevel::ReadUncommitted, ..plan.client.clone() };
    let mut client = Client::new(bootstrap, &plan.topic, &settings)?;
    client.end_producer();
    let found = search_partitions(&mut client, plan.topic.partitions).await;
    client.close().await;
    found
}

async fn search_partitions(client: &mut Client, count: i32) -> Result<Option<Found>, SearchError> {
    for partition in 0..count {
        let (start, end) = client.watermarks(partition, ANSWER_LIMIT).await?;
        let newest = (end - OFFSETS_AT_EACH_END).max(start);
        for from in BTreeSet::from([start, newest]).into_iter().filter(|from| *from < end) {
            let until = (from + OFFSETS_AT_EACH_END).min(end);
            if let Some(offset) = search_offsets(client, partition, from..until).await? {
                return Ok(Some(Found { partition, offset }));
            }
        }
    }
    Ok(None)
}

async fn search_offsets(
    client: &mut Client,
    partition: i32,
    offsets: std::ops::Range<i64>,
) -> Result<Option<i64>, SearchError> {
    // A partition that stays assigned would keep its position.
    client.assign(&[], |_| None).await?;
    client.assign(&[partition], |_| Some(offsets.start)).await?;
    let mut deadline = Instant::now() + ANSWER_LIMIT;
    while client.position(partition) < Some(offsets.end) {
        let polled = client.poll(POLL_WAIT, POLL_RECORDS_MAX).await;
        if let Some(record) = polled.records.values().flatten().find(|record| is_foreign(record)) {
            return Ok(record.offset);
        } else if polled.ends.contains(&partition) {
            break;
        } else if !polled.is_empty() {
            deadline = Instant::now() + ANSWER_LIMIT;
        } else if polled.lost.is_some() || Instant::now() >= deadline {
            return Err(SearchError::Unread(partition));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::payload::Payload;
    use perjury_wire::records::TimestampType;

    fn own() -> perjury_wire::records::Record {
        let mut text = String::new();
        Payload { value: 17, process: 3, sequence: 5, key: "t-0" }.encode(300, &mut text);
        perjury_wire::records::Record {
            transactional: false,
            control: false,
            delete_horizon: false,
            partition_leader_epoch: 0,
            producer_id: -1,
            producer_epoch: -1,
            timestamp_type: TimestampType::Creation,
            offset: 0,
            sequence: -1,
            timestamp: 0,
            key: Some(payload::record_key(17).into_owned().into()),
            value: Some(text.into()),
            headers: Default::default(),
        }
    }

    fn is_foreign_after(change: impl Fn(&mut perjury_wire::records::Record)) -> bool {
        let mut record = own();
        change(&mut record);
        has_foreign_bytes(&record, "t-0")
    }

    #[test]
    fn a_value_a_key_or_a_header_of_somebody_else_is_foreign() {
        assert!(!is_foreign_after(|_| ()));
        assert!(is_foreign_after(|record| record.value = Some("her salary".into())));
        assert!(is_foreign_after(|record| record.key = Some("ann".into())));
        assert!(is_foreign_after(|record| {
            record.headers.insert("authorization".into(), Some("Bearer x".into()));
        }));
        let wrapped = "v=17 p=3 s=5 k=t-0 token=abc c=00000000";
        assert!(is_foreign_after(|record| record.value = Some(wrapped.into())));
    }

    #[test]
    fn a_tombstone_and_a_flipped_bit_are_not_foreign() {
        assert!(!is_foreign_after(|record| {
            record.headers.insert(HEADER.into(), record.value.take());
        }));
        let flipped = "v=97 p=3 s=5 k=t-0 c=00000000";
        assert!(!is_foreign_after(|record| record.value = Some(flipped.into())));
    }
}
