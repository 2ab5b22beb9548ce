//! How [`Quirks`] change a broker's responses.

use super::Reply;
use super::dispatch::Answer;
use crate::quirks::{Quirk, Quirks};
use bytes::{BufMut, Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion};
use perjury_wire::records::Header;

/// A defect begins at this offset, so that a first contact does not meet it.
const FROM_OFFSET: i64 = 20;

impl Quirks {
    /// The refusal of a CreateTopics request, which must not take effect.
    pub(super) fn refusal(&self, api: ApiKey, body: &Bytes, answer: Answer) -> Option<Reply> {
        use crate::settings::{MIN_INSYNC_REPLICAS, UNCLEAN_ELECTION};
        if api != ApiKey::CreateTopics || !self.has(Quirk::RefusesTopicSettings) {
            return None;
        }
        let request = CreateTopicsRequest::decode(&mut body.clone(), answer.version).ok()?;
        let topic = request.topics.first()?;
        topic
            .configs
            .iter()
            .find(|one| [MIN_INSYNC_REPLICAS, UNCLEAN_ELECTION].contains(&&*one.name))?;
        let result = create_topics_response::CreatableTopicResult::default()
            .with_name(topic.name.clone())
            .with_error_code(ResponseError::InvalidConfig.code())
            .with_error_message(None);
        Some(answer.with(&CreateTopicsResponse::default().with_topics(vec![result])))
    }

    /// The reply as the quirks leave it.
    pub(super) fn apply(&self, api: ApiKey, answer: Answer, reply: Reply) -> Reply {
        let mut has_newer_tag = self.has(Quirk::NewerTag);
        let reply = match api {
            ApiKey::ApiVersions => edit(reply, answer, |body| self.api_versions(body)),
            ApiKey::Metadata if self.has(Quirk::WrongAdvertisedPort) => {
                edit(reply, answer, |body: &mut MetadataResponse| {
                    body.brokers.iter_mut().for_each(|broker| broker.port = 1);
                })
            }
            ApiKey::Produce => edit(reply, answer, |body| {
                has_newer_tag |= self.produce(body) && self.has(Quirk::NewerTagLater);
            }),
            ApiKey::Fetch => edit(reply, answer, |body| self.fetch(body)),
            _ => reply,
        };
        let Reply::Send(frame) = reply else { return reply };
        let mut message = frame[4..].to_vec();
        if has_newer_tag && api == ApiKey::Produce && answer.version == 9 {
            // In place of "no tagged fields": one with tag 0 and one byte, which is an empty list of node endpoints.
            message.pop();
            message.extend([1, 0, 1, 1]);
        }
        if self.has(Quirk::TrailingBytes) {
            message.extend([0; 4]);
        }
        let mut frame = BytesMut::new();
        frame.put_u32(message.len().try_into().unwrap_or(u32::MAX));
        frame.put_slice(&message);
        Reply::Send(frame.freeze())
    }

    fn api_versions(&self, body: &mut ApiVersionsResponse) {
        let is = |api: &api_versions_response::ApiVersion, key: ApiKey| api.api_key == key as i16;
        body.api_keys
            .retain(|api| !(self.has(Quirk::NoProducerIds) && is(api, ApiKey::InitProducerId)));
        for api in body.api_keys.iter_mut().filter(|api| is(api, ApiKey::FindCoordinator)) {
            if self.has(Quirk::OnlyNewFindCoordinator) {
                api.min_version = api.max_version;
            }
        }
    }

    /// Returns whether it is a later response.
    fn produce(&self, body: &mut ProduceResponse) -> bool {
        let mut is_later = false;
        for results in body.responses.iter_mut().map(|topic| &mut topic.partition_responses) {
            // The other batches are left alone, so that the run gets on.
            let is_hit = |one: &produce_response::PartitionProduceResponse| {
                one.base_offset >= FROM_OFFSET && one.base_offset % 10 == 0
            };
            is_later |= results.iter().any(is_hit);
            results.retain(|one| !(is_hit(one) && self.has(Quirk::MissingPartition)));
            for result in results.iter_mut().filter(|one| is_hit(one)) {
                if self.has(Quirk::MissingOffset) {
                    result.base_offset = -1;
                } else if self.has(Quirk::OverlappingOffsets) {
                    result.base_offset -= 1;
                }
            }
        }
        is_later
    }

    fn fetch(&self, body: &mut FetchResponse) {
        let partitions = body.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
        for records in partitions.filter_map(|one| one.records.as_mut()) {
            let (mut rest, mut batches) = (&records[..], Vec::new());
            while let Some(header) = Header::read(rest).filter(|one| one.size <= rest.len()) {
                let mut batch = rest[..header.size].to_vec();
                if self.has(Quirk::DamagedBatch)
                    && (header.base_offset..=header.last_offset).contains(&FROM_OFFSET)
                {
                    batch[header.size - 1] ^= 1;
                }
                batches.push(batch);
                rest = &rest[header.size..];
            }
            if self.has(Quirk::DisorderedBatches) && batches.len() > 2 {
                batches.swap(1, 2);
            }
            *records = batches.concat().into();
        }
    }
}

/// Decodes a reply, changes it and encodes it again.
fn edit<R: Decodable + Encodable + HeaderVersion>(
    reply: Reply,
    answer: Answer,
    change: impl FnOnce(&mut R),
) -> Reply {
    let Reply::Send(frame) = &reply else { return reply };
    let mut rest = frame.slice(4..);
    let header = ResponseHeader::decode(&mut rest, R::header_version(answer.version));
    let Ok(mut body) = header.and_then(|_| R::decode(&mut rest, answer.version)) else {
        return reply;
    };
    change(&mut body);
    answer.with(&body)
}
