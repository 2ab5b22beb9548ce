//! Rewrites messages in transit: addresses that would let clients bypass the proxy, and the changes that some faults
//! make.

use super::frame::{Frame, RequestHead};
use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::api_versions_response::ApiVersion;
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{
    ApiKey, ApiVersionsResponse, DescribeClusterResponse, FetchResponse, FindCoordinatorResponse,
    MetadataResponse, ProduceRequest, ProduceResponse, ResponseHeader, ShareAcknowledgeResponse,
    ShareFetchResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, StrBytes};
use perjury_wire::{decode_request, decode_response};
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// The APIs whose responses may name addresses, each with the newest version that can be read here. A newer one would lead clients past the
/// proxy.
const ADDRESSED: [(ApiKey, i16); 7] = [
    (ApiKey::Metadata, MetadataResponse::VERSIONS.max),
    (ApiKey::FindCoordinator, FindCoordinatorResponse::VERSIONS.max),
    (ApiKey::DescribeCluster, DescribeClusterResponse::VERSIONS.max),
    (ApiKey::Produce, ProduceResponse::VERSIONS.max),
    (ApiKey::Fetch, FetchResponse::VERSIONS.max),
    (ApiKey::ShareFetch, ShareFetchResponse::VERSIONS.max),
    (ApiKey::ShareAcknowledge, ShareAcknowledgeResponse::VERSIONS.max),
];

/// Where clients have to be sent instead: node number → the proxy's address for it.
pub(super) type Detours = BTreeMap<i32, SocketAddr>;

/// A message that could not be read or written.
#[derive(Debug, thiserror::Error)]
#[error("{what} version {version}: {problem}")]
pub(super) struct RewriteError {
    what: &'static str,
    version: i16,
    problem: String,
}

impl RewriteError {
    pub(super) fn of(head: RequestHead, problem: String) -> Self {
        RewriteError { what: "a request of", version: head.version, problem }
    }
}

/// The response with the proxy's addresses; nothing when there is nothing to change. No version of an API is offered that is newer
/// than `readable` says.
pub(super) fn response(
    request: RequestHead,
    response: &Frame,
    detours: &Detours,
    readable: &[(ApiKey, i16)],
) -> Result<Option<Frame>, RewriteError> {
    // Sends clients elsewhere for each node of a list in the response.
    macro_rules! listed {
        ($response:ty, $list:ident, $id:ident) => {
            edit::<$response>(stringify!($response), request, response, |body| {
                let nodes = body.$list.iter_mut();
                nodes.fold(false, |any, at| {
                    any | detour(detours, at.$id.0, &mut at.host, &mut at.port)
                })
            })
        };
    }
    match ApiKey::try_from(request.api) {
        Ok(ApiKey::Metadata) => listed!(MetadataResponse, brokers, node_id),
        Ok(ApiKey::DescribeCluster) => listed!(DescribeClusterResponse, brokers, broker_id),
        Ok(ApiKey::Produce) => {
            listed!(ProduceResponse, node_endpoints, node_id)
        }
        Ok(ApiKey::Fetch) => {
            listed!(FetchResponse, node_endpoints, node_id)
        }
        Ok(ApiKey::ShareFetch) => listed!(ShareFetchResponse, node_endpoints, node_id),
        Ok(ApiKey::ShareAcknowledge) => listed!(ShareAcknowledgeResponse, node_endpoints, node_id),
        Ok(ApiKey::FindCoordinator) => {
            edit::<FindCoordinatorResponse>("FindCoordinator", request, response, |body| {
                let mut any = detour(detours, body.node_id.0, &mut body.host, &mut body.port);
                for found in &mut body.coordinators {
                    any |= detour(detours, found.node_id.0, &mut found.host, &mut found.port);
                }
                any
            })
        }
        Ok(ApiKey::ApiVersions) => {
            edit::<ApiVersionsResponse>("ApiVersions", request, response, |body| {
                cap(body, readable)
            })
        }
        _ => Ok(None),
    }
}

fn detour(detours: &Detours, node: i32, host: &mut StrBytes, port: &mut i32) -> bool {
    // An empty host comes with an error: there is no coordinator.
    match detours.get(&node) {
        Some(address) if !host.is_empty() => {
            *host = StrBytes::from_string(address.ip().to_string());
            *port = i32::from(address.port());
            true
        }
        _ => false,
    }
}

fn cap(body: &mut ApiVersionsResponse, readable: &[(ApiKey, i16)]) -> bool {
    let mut any = false;
    body.api_keys.retain_mut(|api| {
        let known = readable.iter().chain(&ADDRESSED).find(|(key, _)| *key as i16 == api.api_key);
        if let Some((_, most)) = known.filter(|(_, most)| *most < api.max_version) {
            (api.max_version, any) = (*most, true);
        }
        known.is_none() || api.min_version <= api.max_version
    });
    any
}

/// The answer to an ApiVersions whose response could not be read here, and so not be capped: the one of an older broker, after which the client
/// asks again (KIP-511).
pub(super) fn older_greeting(head: RequestHead) -> Option<Result<Frame, RewriteError>> {
    let (api, most) = (ApiKey::ApiVersions as i16, ApiVersionsResponse::VERSIONS.max);
    (head.api == api && head.version > most).then(|| {
        let served = ApiVersion::default().with_api_key(api).with_max_version(most);
        let error = ResponseError::UnsupportedVersion.code();
        let answer =
            ApiVersionsResponse::default().with_error_code(error).with_api_keys(vec![served]);
        let header = ResponseHeader::default().with_correlation_id(head.correlation);
        let failed = |problem| RewriteError { what: "ApiVersions", version: 0, problem };
        encode(0, &header, &answer, &Bytes::new()).map_err(failed)
    })
}

/// Decodes a response, and encodes it again when `change` says that it changed it.
pub(super) fn edit<R: Decodable + Encodable + HeaderVersion>(
    what: &'static str,
    request: RequestHead,
    response: &Frame,
    change: impl FnOnce(&mut R) -> bool,
) -> Result<Option<Frame>, RewriteError> {
    let version = request.version;
    let failed = |problem: String| RewriteError { what, version, problem };
    let (header, mut body, rest) = decode_response::<R>(response.message(), version)
        .map_err(|error| failed(error.to_string()))?;
    if !change(&mut body) {
        return Ok(None);
    }
    // Whatever followed the message keeps following it.
    encode(version, &header, &body, &rest).map(Some).map_err(failed)
}

pub(super) fn encode<R: Encodable + HeaderVersion>(
    version: i16,
    header: &ResponseHeader,
    body: &R,
    rest: &Bytes,
) -> Result<Frame, String> {
    let mut message = BytesMut::new();
    header
        .encode(&mut message, R::header_version(version))
        .and_then(|()| body.encode(&mut message, version))
        .map_err(|error| error.to_string())?;
    message.extend_from_slice(rest);
    Ok(Frame::around(&message))
}

/// A Fetch response without any record.
pub(super) fn cut_fetch(request: RequestHead, response: &Frame) -> Result<Frame, RewriteError> {
    let cut = edit::<FetchResponse>("Fetch", request, response, |body| {
        let partitions = body.responses.iter_mut().flat_map(|topic| &mut topic.partitions);
        let mut any = false;
        for partition in partitions {
            any |= partition.records.as_ref().is_some_and(|records| !records.is_empty());
            partition.records = Some(Bytes::new());
        }
        any
    })?;
    Ok(cut.unwrap_or_else(|| response.clone()))
}

/// An answer to a Produce request with this error code, at unknown offsets; nothing when the
/// request wants no answer (`acks=0`).
pub(super) fn forge_produce(
    head: RequestHead,
    request: &Frame,
    error: i16,
) -> Result<Option<Frame>, RewriteError> {
    let version = head.version;
    let failed = |problem: String| RewriteError { what: "Produce", version, problem };
    let (_, body) = decode_request::<ProduceRequest>(request.message(), version).map_err(failed)?;
    if body.acks == 0 {
        return Ok(None);
    }
    let responses = body.topic_data.into_iter().map(|topic| {
        let partitions = topic.partition_data.into_iter().map(|partition| {
            PartitionProduceResponse::default()
                .with_index(partition.index)
                .with_error_code(error)
                .with_base_offset(-1)
                .with_log_append_time_ms(-1)
        });
        TopicProduceResponse::default()
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
            .with_partition_responses(partitions.collect())
    });
    let answer = ProduceResponse::default().with_responses(responses.collect());
    let header = ResponseHeader::default().with_correlation_id(head.correlation);
    encode(version, &header, &answer, &Bytes::new()).map(Some).map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::BrokerId;
    use kafka_protocol::messages::metadata_response::MetadataResponseBroker;

    fn head(api: ApiKey, version: i16) -> RequestHead {
        RequestHead {
            number: None,
            api: api as i16,
            version,
            correlation: 7,
            client: crate::proxy::ClientId::of(b""),
        }
    }

    fn framed<R: Encodable + HeaderVersion>(version: i16, body: &R) -> Frame {
        let header = ResponseHeader::default().with_correlation_id(7);
        encode(version, &header, body, &Bytes::new()).unwrap()
    }

    fn body<R: Decodable + HeaderVersion>(version: i16, frame: &Frame) -> R {
        decode_response(frame.message(), version).unwrap().1
    }

    #[test]
    fn known_brokers_get_the_proxy_s_address_in_every_version() {
        let detours = Detours::from([(1, "127.0.0.1:7001".parse().unwrap())]);
        for version in 0..=13 {
            let broker = |id: i32| {
                MetadataResponseBroker::default()
                    .with_node_id(BrokerId(id))
                    .with_host(StrBytes::from_static_str("broker"))
                    .with_port(9092)
            };
            let sent = framed(
                version,
                &MetadataResponse::default().with_brokers(vec![broker(1), broker(2)]),
            );
            let rewritten =
                response(head(ApiKey::Metadata, version), &sent, &detours, &[]).unwrap().unwrap();
            let got: MetadataResponse = body(version, &rewritten);
            let at = |i: usize| (got.brokers[i].host.to_string(), got.brokers[i].port);
            assert_eq!(at(0), ("127.0.0.1".to_owned(), 7001));
            assert_eq!(at(1), ("broker".to_owned(), 9092));
            assert_eq!(rewritten.correlation(), Some(7));
        }
    }

    #[test]
    fn a_new_leader_that_a_response_names_is_behind_the_proxy() {
        use kafka_protocol::messages::{fetch_response, produce_response};
        let detours = Detours::from([(1, "127.0.0.1:7001".parse().unwrap())]);
        let host = || StrBytes::from_static_str("broker");
        let leader =
            produce_response::NodeEndpoint::default().with_node_id(BrokerId(1)).with_host(host());
        let sent = framed(12, &ProduceResponse::default().with_node_endpoints(vec![leader]));
        let got = response(head(ApiKey::Produce, 12), &sent, &detours, &[]).unwrap().unwrap();
        assert_eq!(body::<ProduceResponse>(12, &got).node_endpoints[0].port, 7001);
        let leader =
            fetch_response::NodeEndpoint::default().with_node_id(BrokerId(1)).with_host(host());
        let sent = framed(17, &FetchResponse::default().with_node_endpoints(vec![leader]));
        let got = response(head(ApiKey::Fetch, 17), &sent, &detours, &[]).unwrap().unwrap();
        assert_eq!(body::<FetchResponse>(17, &got).node_endpoints[0].port, 7001);
    }

    #[test]
    fn coordinators_are_found_behind_the_proxy_and_missing_ones_stay_missing() {
        let detours = Detours::from([(1, "127.0.0.1:7001".parse().unwrap())]);
        let host = StrBytes::from_static_str("broker");
        let found = FindCoordinatorResponse::default().with_node_id(BrokerId(1)).with_host(host);
        let sent = framed(2, &found);
        let request = head(ApiKey::FindCoordinator, 2);
        let got: FindCoordinatorResponse =
            body(2, &response(request, &sent, &detours, &[]).unwrap().unwrap());
        assert_eq!(got.port, 7001);
        let none = FindCoordinatorResponse::default().with_node_id(BrokerId(-1));
        assert_eq!(response(request, &framed(2, &none), &detours, &[]).unwrap(), None);
    }

    #[test]
    fn a_client_that_is_newer_than_the_proxy_is_asked_to_greet_again() {
        let most = ApiVersionsResponse::VERSIONS.max;
        assert!(older_greeting(head(ApiKey::ApiVersions, most)).is_none());
        let answer = older_greeting(head(ApiKey::ApiVersions, most + 1)).unwrap().unwrap();
        let got: ApiVersionsResponse = body(0, &answer);
        assert_eq!((got.error_code, got.api_keys[0].max_version), (35, most));
    }

    #[test]
    fn only_versions_whose_addresses_cannot_be_read_are_withheld() {
        let api = |key: i16, max| ApiVersion::default().with_api_key(key).with_max_version(max);
        let offered = vec![api(0, 12), api(1, 99), api(8, 99), api(78, 1)];
        let sent = framed(3, &ApiVersionsResponse::default().with_api_keys(offered));
        let request = head(ApiKey::ApiVersions, 3);
        let rewritten = response(request, &sent, &Detours::new(), &[]).unwrap().unwrap();
        let got: ApiVersionsResponse = body(3, &rewritten);
        let most: Vec<_> = got.api_keys.iter().map(|a| (a.api_key, a.max_version)).collect();
        assert_eq!(most, [(0, 12), (1, FetchResponse::VERSIONS.max), (8, 99), (78, 1)]);
        // What needs no change is not even encoded again.
        assert_eq!(response(request, &rewritten, &Detours::new(), &[]).unwrap(), None);
    }
}
