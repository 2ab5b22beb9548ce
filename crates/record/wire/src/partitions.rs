//! The responses that have a result for each partition of their request.

use crate::acknowledged::{Acknowledged, Acknowledgement};
use crate::unserved::{Demand, UnservedDemands};
use crate::{Check, batches};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use perjury_history::responses::Defect;

/// The timestamps with which ListOffsets asks for the end and for the start of a log. Every log has both.
const END_AND_START: [i64; 2] = [-1, -2];

/// A topic-partition. The newest versions of some APIs name a topic by its id, and then its name is empty.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Partition<'m> {
    name: &'m StrBytes,
    id: u128,
    index: i32,
}

impl std::fmt::Display for Partition<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.name.as_str() {
            "" => write!(f, "{:032x}-{}", self.id, self.index),
            name => write!(f, "{name}-{}", self.index),
        }
    }
}

/// What a message says of one partition.
struct Entry<'m, Fields> {
    partition: Partition<'m>,
    fields: &'m Fields,
}

/// The entries of a list of topics.
macro_rules! entries {
    ($topics:expr, $name:ident $(or $id:ident)?, $partitions:ident, $index:ident) => {
        Vec::from_iter($topics.iter().flat_map(|topic| {
            let id = 0 $(| topic.$id.as_u128())?;
            topic.$partitions.iter().map(move |fields| Entry {
                partition: Partition { name: &topic.$name.0, id, index: fields.$index },
                fields,
            })
        }))
    };
}

fn entry_of<'a, 'm, F>(
    all: &'a [Entry<'m, F>],
    wanted: &Partition<'_>,
) -> Option<&'a Entry<'m, F>> {
    all.iter().find(|one| one.partition == *wanted)
}

impl Check<'_> {
    fn report_missing<Q, R>(&mut self, asked: &[Entry<'_, Q>], answered: &[Entry<'_, R>]) {
        for Entry { partition, .. } in asked {
            if entry_of(answered, partition).is_none() {
                let detail = format!("has no result for {partition}, which the request asked for");
                self.report(Defect::WrongAnswer, Some(partition.to_string()), detail);
            }
        }
    }

    fn report_unasked<Q, R>(&mut self, asked: &[Entry<'_, Q>], answered: &[Entry<'_, R>]) {
        for Entry { partition, .. } in answered {
            if entry_of(asked, partition).is_none() {
                let detail =
                    format!("has a result for {partition}, which the request did not ask for");
                self.report(Defect::WrongAnswer, Some(partition.to_string()), detail);
            }
        }
    }

    fn compare<Q, R>(&mut self, asked: &[Entry<'_, Q>], answered: &[Entry<'_, R>]) {
        self.report_missing(asked, answered);
        self.report_unasked(asked, answered);
    }

    fn report_missing_offset(&mut self, partition: &Partition<'_>, offset: i64) {
        let detail = format!("reports no error for {partition}, but the offset {offset}");
        self.report(Defect::MissingOffset, Some(partition.to_string()), detail);
    }
}

pub(crate) fn produce(
    check: &mut Check<'_>,
    acknowledged: &Acknowledged,
    unserved: &UnservedDemands,
) -> Option<()> {
    let (response, request): (ProduceResponse, ProduceRequest) =
        (check.response()?, check.request()?);
    let asked = entries!(request.topic_data, name or topic_id, partition_data, index);
    let answered = entries!(response.responses, name or topic_id, partition_responses, index);
    check.compare(&asked, &answered);
    for Entry { partition, fields } in &answered {
        unserved.add(
            Demand::Write { key: partition.to_string() },
            fields.error_code == 0,
            fields.error_code,
        );
    }
    for Entry { partition, fields } in answered.iter().filter(|one| one.fields.error_code == 0) {
        let sent = entry_of(&asked, partition).and_then(|one| one.fields.records.as_deref());
        let Some(header) = sent.and_then(crate::records::Header::read) else { continue };
        let (first, time) = (fields.base_offset, check.exchange.time);
        if first < 0 {
            check.report_missing_offset(partition, first);
            continue;
        }
        let last = first.saturating_add(i64::from(header.count.max(1) - 1));
        let new = Acknowledgement { first, last, time, header };
        if let Some(old) = acknowledged.add(partition.to_string(), new) {
            let detail = format!(
                "acknowledges offsets {first} to {last} of {partition}, after another batch was acknowledged at offsets {} to {}",
                old.first, old.last
            );
            let found =
                check.report(Defect::OverlappingOffsets, Some(partition.to_string()), detail);
            found.offsets.push([first.min(old.first), last.max(old.last)]);
            found.contradicts = Some(old.time);
        }
    }
    Some(())
}

pub(crate) fn fetch(check: &mut Check<'_>, unserved: &UnservedDemands) -> Option<()> {
    let response: FetchResponse = check.response()?;
    let answered = entries!(response.responses, topic or topic_id, partitions, partition_index);
    for Entry { partition, fields } in answered.iter().filter(|one| one.fields.error_code == 0) {
        if let Some(problem) = fields.records.as_deref().and_then(batches::problem) {
            let detail = format!("has, for {partition}, {}", problem.detail);
            let found = check.report(problem.defect, Some(partition.to_string()), detail);
            found.offsets.extend(problem.offsets);
        }
    }
    // Within a session, a request leaves out the partitions that it has named before (KIP-227). A response may always leave some out.
    let request = check.request::<FetchRequest>().filter(|one| one.session_epoch <= 0)?;
    let asked = entries!(request.topics, topic or topic_id, partitions, partition);
    check.report_unasked(&asked, &answered);
    for Entry { partition, fields } in &asked {
        let (offset, answer) = (fields.fetch_offset, entry_of(&answered, partition));
        let records = answer.and_then(|one| one.fields.records.as_deref()).unwrap_or_default();
        let is_served = batches::whole_batches(records).any(|one| one.header.last_offset >= offset);
        let error_code = answer.map_or(response.error_code, |one| one.fields.error_code);
        unserved.add(Demand::Read { key: partition.to_string(), offset }, is_served, error_code);
    }
    Some(())
}

pub(crate) fn list_offsets(check: &mut Check<'_>) -> Option<()> {
    let (response, request): (ListOffsetsResponse, ListOffsetsRequest) =
        (check.response()?, check.request()?);
    let asked = entries!(request.topics, name, partitions, partition_index);
    let answered = entries!(response.topics, name, partitions, partition_index);
    check.compare(&asked, &answered);
    for Entry { partition, fields } in &answered {
        let timestamp = entry_of(&asked, partition).map(|one| one.fields.timestamp);
        let has_answer = timestamp.is_some_and(|timestamp| END_AND_START.contains(&timestamp));
        if has_answer && fields.error_code == 0 && fields.offset < 0 {
            check.report_missing_offset(partition, fields.offset);
        }
    }
    Some(())
}

pub(crate) fn offset_commit(check: &mut Check<'_>) -> Option<()> {
    let (response, request): (OffsetCommitResponse, OffsetCommitRequest) =
        (check.response()?, check.request()?);
    check.compare(
        &entries!(request.topics, name or topic_id, partitions, partition_index),
        &entries!(response.topics, name or topic_id, partitions, partition_index),
    );
    Some(())
}

pub(crate) fn txn_offset_commit(check: &mut Check<'_>) -> Option<()> {
    let (response, request): (TxnOffsetCommitResponse, TxnOffsetCommitRequest) =
        (check.response()?, check.request()?);
    check.compare(
        &entries!(request.topics, name, partitions, partition_index),
        &entries!(response.topics, name, partitions, partition_index),
    );
    Some(())
}

/// A request without topics asks for all. From version 8 on, requests and responses list groups.
pub(crate) fn offset_fetch(check: &mut Check<'_>) -> Option<()> {
    let (response, request): (OffsetFetchResponse, OffsetFetchRequest) =
        (check.response()?, check.request()?);
    macro_rules! compare {
        ($asked:expr, $answered:expr $(, $id:ident)?) => {
            if let Some(topics) = $asked.topics.as_ref().filter(|_| $answered.error_code == 0) {
                let asked = Vec::from_iter(topics.iter().flat_map(|topic| {
                    let id = 0 $(| topic.$id.as_u128())?;
                    topic.partition_indexes.iter().map(move |index| Entry {
                        partition: Partition { name: &topic.name.0, id, index: *index },
                        fields: index,
                    })
                }));
                let answered = entries!($answered.topics, name $(or $id)?, partitions, partition_index);
                check.report_missing(&asked, &answered);
            }
        };
    }
    compare!(request, response);
    for asked in &request.groups {
        match response.groups.iter().find(|one| one.group_id == asked.group_id) {
            Some(answered) => compare!(asked, answered, topic_id),
            None => {
                let detail = "has no result for the group that the request asked for";
                check.report(Defect::WrongAnswer, None, detail.into());
            }
        }
    }
    Some(())
}
