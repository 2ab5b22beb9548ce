//! The workload convicts each lie that a proxy tells about a correct broker, and names it.

use super::Broker;
use super::liar::{Change, Liar};
use crate::support::{patiently, run};
use bytes::{Buf, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::records::{Compression, RecordBatchEncoder, RecordEncodeOptions};
use perjury_wire::records::Batches;
use std::sync::atomic::Ordering::Relaxed;

const ALWAYS: fn(u32) -> bool = |_| true;
const ONCE: fn(u32) -> bool = |occasion| occasion == 5;

/// A finding has a signature that begins so. One lie may break several rules.
fn convicts(signature: &str, change: Change, is_due: fn(u32) -> bool) {
    patiently(1, 30, |store, limits| {
        let broker = Broker::start(&[]);
        let liar = Liar::start(&broker.address, change, is_due);
        let own = [
            "--cluster",
            "attach",
            "-b",
            &liar.address(),
            "--i-own-this-cluster",
            "--faults",
            "none",
        ];
        let ran = run(
            store,
            &[&own[..], &["--workload", "protocol", "--concurrency", "8", "--fail-fast"], limits]
                .concat(),
        );
        liar.stop();
        if liar.told.load(Relaxed) == 0 {
            return Err(format!("the lie had no occasion: {}", ran.report["headline"]));
        }
        let found = ran.report["findings"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|one| one["signature"].as_str());
        let found = Vec::from_iter(found);
        assert!(
            ran.code == 1 && found.iter().any(|one| one.starts_with(signature)),
            "{found:?}\n{:#}",
            ran.report
        );
        Ok(())
    });
}

fn set<T: PartialEq>(field: &mut T, value: T) -> bool {
    *field != value && std::mem::replace(field, value) != *field
}

fn batches(partition: &PartitionData) -> Batches {
    Batches::read(partition.records.clone().unwrap_or_default()).unwrap()
}

/// The loss of any other batch may be legal, since the consumer skips it or the cleaner may have removed it.
fn without_first_batch(partition: &mut PartitionData) -> bool {
    let Batches { headers, records, .. } = batches(partition);
    let is_plain = records.iter().all(|one| !one.transactional && one.key.is_none());
    let Some(bytes) = partition.records.as_mut().filter(|_| headers.len() > 1 && is_plain) else {
        return false;
    };
    bytes.advance(12 + (&bytes[8..]).get_u32() as usize);
    true
}

#[test]
fn a_batch_is_left_out_of_one_fetch_in_five() {
    convicts(
        "acknowledged-record-is-missing-in-fetch",
        Change::Partition(without_first_batch),
        |occasion| occasion % 5 == 0,
    );
}

#[test]
fn a_batch_is_left_out_once() {
    convicts(
        "acknowledged-record-is-missing-in-fetch",
        Change::Partition(without_first_batch),
        ONCE,
    );
}

#[test]
fn one_write_in_twenty_gets_the_next_offset() {
    let change = Change::Produce(|response| {
        let partition = &mut response.responses[0].partition_responses[0];
        partition.base_offset += 1;
        partition.error_code == 0
    });
    convicts("batch-gets-wrong-offset-in-produce", change, |occasion| occasion % 20 == 0);
}

#[test]
fn the_last_stable_offset_is_the_high_watermark() {
    let change = Change::Partition(|one| set(&mut one.last_stable_offset, one.high_watermark));
    convicts("last-stable-offset-is-wrong-in-fetch", change, ALWAYS);
}

#[test]
fn the_last_stable_offset_is_beyond_the_end() {
    let change =
        Change::Partition(|one| set(&mut one.last_stable_offset, one.high_watermark + 100));
    convicts("last-stable-offset-is-wrong-in-fetch", change, ONCE);
}

#[test]
fn every_log_starts_at_zero() {
    let change =
        Change::Partition(|one| one.log_start_offset > 0 && set(&mut one.log_start_offset, 0));
    convicts("start-of-log-is-wrong-in-fetch", change, ALWAYS);
}

#[test]
fn the_start_is_beyond_the_end() {
    let change = Change::Partition(|one| {
        one.log_start_offset >= 0 && set(&mut one.log_start_offset, one.high_watermark + 100)
    });
    convicts("start-of-log-is-wrong-in-fetch", change, ONCE);
}

#[test]
fn a_fenced_producer_is_told_that_it_has_committed() {
    let change = Change::EndTxn(|response| {
        let fencing = [ResponseError::ProducerFenced, ResponseError::InvalidProducerEpoch]
            .map(|error| error.code());
        fencing.contains(&response.error_code) && set(&mut response.error_code, 0)
    });
    convicts("fenced-producer-can-end-transaction-in-endtxn", change, ALWAYS);
}

#[test]
fn a_partition_is_missing_from_a_response_for_several() {
    let change = Change::Fetch(|response| {
        response
            .responses
            .iter_mut()
            .any(|topic| topic.partitions.len() > 1 && topic.partitions.pop().is_some())
    });
    convicts("response-breaks-protocol-in-fetch", change, ALWAYS);
}

#[test]
fn the_leader_epoch_of_a_commit_is_lost() {
    let change = Change::OffsetFetch(|response| {
        let old = response
            .topics
            .iter_mut()
            .flat_map(|topic| &mut topic.partitions)
            .map(|one| &mut one.committed_leader_epoch);
        let new = response
            .groups
            .iter_mut()
            .flat_map(|group| &mut group.topics)
            .flat_map(|topic| &mut topic.partitions);
        old.chain(new.map(|one| &mut one.committed_leader_epoch)).any(|epoch| set(epoch, -1))
    });
    convicts("leader-epoch-of-commit-has-changed-in-offsetfetch", change, ALWAYS);
}

#[test]
fn headers_come_in_reverse_order() {
    let change = Change::Partition(|partition| {
        let (mut records, mut bytes) = (batches(partition).records, BytesMut::new());
        records.iter_mut().for_each(|one| one.headers.reverse());
        let options = RecordEncodeOptions { version: 2, compression: Compression::None };
        records
            .chunks(1)
            .for_each(|one| RecordBatchEncoder::encode(&mut bytes, one, &options).unwrap());
        partition.records = Some(bytes.freeze());
        records.iter().any(|one| one.headers.len() > 1)
    });
    convicts("record-differs-from-one-that-was-written-in-fetch", change, ALWAYS);
}

#[test]
fn nothing_can_be_read() {
    let change = Change::Partition(|one| {
        one.records = Some(bytes::Bytes::new());
        set(&mut one.error_code, ResponseError::UnsupportedCompressionType.code())
    });
    convicts("log-cannot-be-read-in-fetch", change, ALWAYS);
}

#[test]
fn a_lookup_has_a_wrong_timestamp() {
    let change = Change::ListOffsets(|response| {
        let partition = &mut response.topics[0].partitions[0];
        partition.timestamp > 0 && set(&mut partition.timestamp, 1)
    });
    convicts("lookup-returns-wrong-timestamp-in-listoffsets", change, ALWAYS);
}

#[test]
fn an_offset_out_of_range_gets_another_error() {
    let change = Change::Fetch(|response| {
        let all = response.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
        all.filter(|one| one.error_code == ResponseError::OffsetOutOfRange.code())
            .any(|one| set(&mut one.error_code, ResponseError::CorruptMessage.code()))
    });
    convicts("request-gets-error-that-does-not-apply-in-fetch", change, ALWAYS);
}

#[test]
fn anybody_may_commit() {
    let change = Change::OffsetCommit(|response| {
        let code = &mut response.topics[0].partitions[0].error_code;
        *code == ResponseError::UnknownMemberId.code() && set(code, 0)
    });
    convicts("outsider-can-overwrite-offsets-of-active-group", change, ALWAYS);
}

#[test]
fn a_group_with_a_member_can_be_deleted() {
    let change = Change::DeleteGroups(|response| {
        let code = &mut response.results[0].error_code;
        *code == ResponseError::NonEmptyGroup.code() && set(code, 0)
    });
    convicts("offsets-of-active-group-can-be-deleted-in-deletegroups", change, ALWAYS);
}
