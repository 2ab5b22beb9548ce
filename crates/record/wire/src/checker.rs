//! Checks a broker's responses against their requests and Kafka's protocol.

use crate::acknowledged::{Acknowledged, Acknowledgement};
use crate::records::Header;
use crate::request::{Request, RequestBody};
use crate::response::{PartitionResult, Response, Undecodable};
use crate::topics::Partition;
use crate::unserved::{Demand, UnservedDemands};
use crate::{api_name, batches};
use bytes::Bytes;
use kafka_protocol::messages::ApiKey;
use perjury_history::responses::{Call, Defect, InvalidResponse, Unserved};

/// The timestamps with which ListOffsets asks for the end and for the start of a log. Every log has both.
const END_AND_START: [i64; 2] = [-1, -2];

/// A request and its response.
#[derive(Debug, Clone, Copy)]
pub struct Exchange<'e> {
    /// The id of the broker that answered.
    pub broker: i32,
    /// When it answered, in nanoseconds since any fixed moment.
    pub time: i64,
    /// The request.
    pub request: &'e Request,
    /// The response.
    pub response: Result<&'e Response, &'e Undecodable>,
}

/// Checks the responses of one cluster. It remembers which offsets they have acknowledged, and which demands they have not met.
#[derive(Debug, Default)]
pub struct ResponseChecker {
    acknowledged: Acknowledged,
    unserved: UnservedDemands,
}

impl ResponseChecker {
    /// What is wrong with a response.
    pub fn check(&self, exchange: Exchange<'_>) -> Vec<InvalidResponse> {
        let mut check = Check { exchange, found: Vec::new() };
        match exchange.response {
            Ok(response) => self.check_decoded(&mut check, response),
            Err(problem) => drop(check.report(Defect::Undecodable, None, problem.to_string())),
        }
        check.found
    }

    /// The latest responses to this demand, unless the last one met it.
    pub fn unserved(&self, demand: &Demand) -> Option<Unserved> {
        self.unserved.get(demand)
    }

    fn check_decoded(&self, check: &mut Check<'_>, response: &Response) {
        if let count @ 1.. = response.trailing_bytes {
            check.report(Defect::TrailingBytes, None, format!("has {count} bytes after its end"));
        }
        match &check.exchange.request.body {
            RequestBody::Produce { records, .. } => {
                check.compare(response);
                response.partitions.iter().for_each(|result| self.produced(check, records, result));
            }
            RequestBody::Fetch { session_epoch, offsets, .. } => {
                check.report_damage(response);
                // Within a session, a request leaves out the partitions that it has named before (KIP-227).
                if *session_epoch <= 0 {
                    check.report_unasked(response);
                    offsets
                        .iter()
                        .for_each(|(partition, offset)| self.fetched(partition, *offset, response));
                }
            }
            RequestBody::ListOffsets { timestamps, .. } => {
                check.compare(response);
                for result in
                    response.partitions.iter().filter(|one| one.error_code == 0 && one.offset < 0)
                {
                    if entry_of(timestamps, result)
                        .is_some_and(|asked| END_AND_START.contains(asked))
                    {
                        check.report_missing_offset(result);
                    }
                }
            }
            RequestBody::Commit { .. } => check.compare(response),
            RequestBody::OffsetFetch { groups } => {
                if groups
                    .iter()
                    .any(|(group, _)| !group.is_empty() && !response.groups.contains(group))
                {
                    let detail = "has no result for the group that the request asked for";
                    check.report(Defect::WrongAnswer, None, detail.into());
                } else if response.error_code == 0 {
                    check.report_missing(response);
                }
            }
            // A new topic of the same name gives out its offsets again.
            _ if check.exchange.request.api == ApiKey::DeleteTopics => self.acknowledged.forget(),
            _ => {}
        }
    }

    fn produced(
        &self,
        check: &mut Check<'_>,
        records: &[(Partition, Bytes)],
        result: &PartitionResult,
    ) {
        let PartitionResult { partition, error_code, offset: first, .. } = result;
        let key = partition.to_string();
        self.unserved.add(Demand::Write { key: key.clone() }, *error_code == 0, *error_code);
        let sent = entry_of(records, result).filter(|_| *error_code == 0);
        let Some(header) = sent.and_then(|bytes| Header::read(bytes)) else { return };
        if *first < 0 {
            return check.report_missing_offset(result);
        }
        let (first, last) = (*first, first.saturating_add(i64::from(header.count.max(1) - 1)));
        let new = Acknowledgement { first, last, time: check.exchange.time, header };
        if let Some(old) = self.acknowledged.add(key, new) {
            let detail = format!(
                "acknowledges offsets {first} to {last} of {partition}, after another batch was acknowledged at offsets {} to {}",
                old.first, old.last
            );
            let found = check.report(Defect::OverlappingOffsets, Some(partition), detail);
            found.offsets.push([first.min(old.first), last.max(old.last)]);
            found.contradicts = Some(old.time);
        }
    }

    fn fetched(&self, partition: &Partition, offset: i64, response: &Response) {
        let result = response.partitions.iter().find(|one| one.partition == *partition);
        let records = result.map_or(&[][..], |one| &one.records);
        let is_served = batches::whole_batches(records).any(|one| one.header.last_offset >= offset);
        let error_code = result.map_or(response.error_code, |one| one.error_code);
        self.unserved.add(
            Demand::Read { key: partition.to_string(), offset },
            is_served,
            error_code,
        );
    }
}

/// What a request said of the partition of a result.
fn entry_of<'r, T>(asked: &'r [(Partition, T)], result: &PartitionResult) -> Option<&'r T> {
    asked.iter().find(|(partition, _)| *partition == result.partition).map(|(_, entry)| entry)
}

/// The check of one response.
struct Check<'e> {
    exchange: Exchange<'e>,
    found: Vec<InvalidResponse>,
}

impl Check<'_> {
    /// `detail` completes the sentence "The response …".
    fn report(
        &mut self,
        defect: Defect,
        partition: Option<&Partition>,
        detail: String,
    ) -> &mut InvalidResponse {
        let Exchange { broker, time, request, .. } = self.exchange;
        let call = Call { broker, api: api_name(request.api as i16), version: request.version };
        let key = partition.map(ToString::to_string);
        self.found.push_mut(InvalidResponse::new(defect, call, time, key, detail))
    }

    fn compare(&mut self, response: &Response) {
        self.report_missing(response);
        self.report_unasked(response);
    }

    fn report_missing(&mut self, response: &Response) {
        for partition in self.exchange.request.partitions() {
            if response.partitions.iter().all(|one| one.partition != *partition) {
                let detail = format!("has no result for {partition}, which the request asked for");
                self.report(Defect::WrongAnswer, Some(partition), detail);
            }
        }
    }

    fn report_unasked(&mut self, response: &Response) {
        let asked = self.exchange.request.partitions();
        for PartitionResult { partition, .. } in &response.partitions {
            if !asked.contains(&partition) {
                let detail =
                    format!("has a result for {partition}, which the request did not ask for");
                self.report(Defect::WrongAnswer, Some(partition), detail);
            }
        }
    }

    fn report_missing_offset(
        &mut self,
        PartitionResult { partition, offset, .. }: &PartitionResult,
    ) {
        let detail = format!("reports no error for {partition}, but the offset {offset}");
        self.report(Defect::MissingOffset, Some(partition), detail);
    }

    fn report_damage(&mut self, response: &Response) {
        for result in response.partitions.iter().filter(|one| one.error_code == 0) {
            if let Some(problem) = batches::problem(&result.records) {
                let detail = format!("has, for {}, {}", result.partition, problem.detail);
                self.report(problem.defect, Some(&result.partition), detail)
                    .offsets
                    .extend(problem.offsets);
            }
        }
    }
}
