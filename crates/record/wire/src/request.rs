//! What a request says, in one form for all its versions.

use crate::topics::{Partition, TopicIds, by_partition};
use bytes::{Buf, Bytes};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;

/// A request.
#[derive(Debug, Clone)]
pub struct Request {
    /// Its API.
    pub api: ApiKey,
    /// Its version.
    pub version: i16,
    /// What it asks for.
    pub body: RequestBody,
}

/// What a request asks for.
#[derive(Debug, Clone)]
#[expect(missing_docs, reason = "Kafka's protocol guide describes the fields")]
pub enum RequestBody {
    ApiVersions {
        /// The library and its version (KIP-511), or else the client id.
        client: String,
    },
    Produce {
        acks: i16,
        records: Vec<(Partition, Bytes)>,
    },
    /// Within a session, it leaves out the partitions that have not moved (KIP-227).
    Fetch {
        isolation_level: i8,
        session_epoch: i32,
        offsets: Vec<(Partition, i64)>,
        forgotten: Vec<Partition>,
    },
    ListOffsets {
        isolation_level: i8,
        timestamps: Vec<(Partition, i64)>,
    },
    /// OffsetCommit or TxnOffsetCommit.
    Commit {
        group: StrBytes,
        offsets: Vec<(Partition, i64)>,
    },
    /// It has no partitions if it asks for all. Before version 8 it has one group, whose name is left out here.
    OffsetFetch {
        groups: Vec<(StrBytes, Vec<Partition>)>,
    },
    InitProducerId {
        transactional_id: Option<StrBytes>,
        transaction_timeout_ms: i32,
    },
    EndTxn {
        transactional_id: StrBytes,
        producer_id: i64,
        producer_epoch: i16,
        committed: bool,
    },
    JoinGroup {
        member: Member,
        session_timeout_ms: i32,
    },
    SyncGroup {
        member: Member,
    },
    ConsumerGroupHeartbeat {
        member: Member,
        member_epoch: i32,
        owns_partitions: bool,
    },
    /// It has no group if it acknowledges nothing.
    ShareAcknowledge {
        group: Option<StrBytes>,
    },
    /// Nobody needs its fields.
    Other,
    /// It does not decode, for this reason.
    Unreadable(String),
}

/// A member of a consumer group.
#[derive(Debug, Clone)]
pub struct Member {
    /// The group.
    pub group: StrBytes,
    /// The member id; empty before the coordinator has given one.
    pub id: StrBytes,
    /// The `group.instance.id` of a static member.
    pub instance: Option<StrBytes>,
}

impl Request {
    /// Reads a message that has its header, and lacks the length of its frame. There is none if its API is unknown.
    #[must_use]
    pub fn read(message: Bytes, ids: &TopicIds) -> Option<Request> {
        let mut head = &message[..];
        let api = ApiKey::try_from(head.try_get_i16().ok()?).ok()?;
        let version = head.try_get_i16().ok()?;
        let body = crate::apis::read_request(api, version, message, ids);
        Some(Request { api, version, body: body.unwrap_or_else(RequestBody::Unreadable) })
    }

    /// The partitions whose results its response has to have, or may have if it is a Fetch.
    pub fn partitions(&self) -> Vec<&Partition> {
        match &self.body {
            RequestBody::Produce { records, .. } => records.iter().map(|one| &one.0).collect(),
            RequestBody::Fetch { offsets: all, .. }
            | RequestBody::ListOffsets { timestamps: all, .. }
            | RequestBody::Commit { offsets: all, .. } => all.iter().map(|one| &one.0).collect(),
            RequestBody::OffsetFetch { groups } => groups.iter().flat_map(|one| &one.1).collect(),
            _ => Vec::new(),
        }
    }

    /// Whether a broker answers it. Only a Produce with `acks=0` gets no response.
    #[must_use]
    pub fn has_response(&self) -> bool {
        !matches!(self.body, RequestBody::Produce { acks: 0, .. })
    }
}

pub(crate) fn api_versions(body: &ApiVersionsRequest, _: &TopicIds) -> RequestBody {
    let client = format!("{} {}", body.client_software_name, body.client_software_version);
    RequestBody::ApiVersions { client: client.trim().to_owned() }
}

pub(crate) fn produce(body: &ProduceRequest, ids: &TopicIds) -> RequestBody {
    let all =
        by_partition!(ids, body.topic_data, name name, id topic_id, each partition_data.index);
    let records = all.map(|(partition, one)| (partition, one.records.clone().unwrap_or_default()));
    RequestBody::Produce { acks: body.acks, records: records.collect() }
}

pub(crate) fn fetch(body: &FetchRequest, ids: &TopicIds) -> RequestBody {
    let all = by_partition!(ids, body.topics, name topic, id topic_id, each partitions.partition);
    let forgotten =
        by_partition!(ids, body.forgotten_topics_data, name topic, id topic_id, each partitions);
    RequestBody::Fetch {
        isolation_level: body.isolation_level,
        session_epoch: body.session_epoch,
        offsets: all.map(|(partition, one)| (partition, one.fetch_offset)).collect(),
        forgotten: forgotten.map(|(partition, _)| partition).collect(),
    }
}

pub(crate) fn list_offsets(body: &ListOffsetsRequest, ids: &TopicIds) -> RequestBody {
    let all = by_partition!(ids, body.topics, name name, each partitions.partition_index);
    let timestamps = all.map(|(partition, one)| (partition, one.timestamp)).collect();
    RequestBody::ListOffsets { isolation_level: body.isolation_level, timestamps }
}

/// The two requests have the same fields.
macro_rules! commit {
    ($name:ident, $request:ty) => {
        pub(crate) fn $name(body: &$request, ids: &TopicIds) -> RequestBody {
            let all = by_partition!(ids, body.topics, name name, id topic_id, each partitions.partition_index);
            let offsets = all.map(|(partition, one)| (partition, one.committed_offset)).collect();
            RequestBody::Commit { group: body.group_id.0.clone(), offsets }
        }
    };
}

commit!(offset_commit, OffsetCommitRequest);
commit!(txn_offset_commit, TxnOffsetCommitRequest);

pub(crate) fn offset_fetch(body: &OffsetFetchRequest, ids: &TopicIds) -> RequestBody {
    let of_group = |group: &offset_fetch_request::OffsetFetchRequestGroup| {
        let topics = group.topics.as_deref().unwrap_or_default();
        let all = by_partition!(ids, topics, name name, id topic_id, each partition_indexes);
        (group.group_id.0.clone(), all.map(|(partition, _)| partition).collect())
    };
    let mut groups = Vec::from_iter(body.groups.iter().map(of_group));
    if groups.is_empty() {
        let topics = body.topics.as_deref().unwrap_or_default();
        let all = by_partition!(ids, topics, name name, each partition_indexes);
        groups.push((StrBytes::default(), all.map(|(partition, _)| partition).collect()));
    }
    RequestBody::OffsetFetch { groups }
}

pub(crate) fn init_producer_id(body: &InitProducerIdRequest, _: &TopicIds) -> RequestBody {
    RequestBody::InitProducerId {
        transactional_id: body.transactional_id.clone().map(|id| id.0),
        transaction_timeout_ms: body.transaction_timeout_ms,
    }
}

pub(crate) fn end_txn(body: &EndTxnRequest, _: &TopicIds) -> RequestBody {
    RequestBody::EndTxn {
        transactional_id: body.transactional_id.0.clone(),
        producer_id: body.producer_id.0,
        producer_epoch: body.producer_epoch,
        committed: body.committed,
    }
}

fn member(group: &GroupId, id: &StrBytes, instance: Option<&StrBytes>) -> Member {
    Member { group: group.0.clone(), id: id.clone(), instance: instance.cloned() }
}

pub(crate) fn join_group(body: &JoinGroupRequest, _: &TopicIds) -> RequestBody {
    RequestBody::JoinGroup {
        member: member(&body.group_id, &body.member_id, body.group_instance_id.as_ref()),
        session_timeout_ms: body.session_timeout_ms,
    }
}

pub(crate) fn sync_group(body: &SyncGroupRequest, _: &TopicIds) -> RequestBody {
    let member = member(&body.group_id, &body.member_id, body.group_instance_id.as_ref());
    RequestBody::SyncGroup { member }
}

pub(crate) fn heartbeat(body: &ConsumerGroupHeartbeatRequest, _: &TopicIds) -> RequestBody {
    RequestBody::ConsumerGroupHeartbeat {
        member: member(&body.group_id, &body.member_id, body.instance_id.as_ref()),
        member_epoch: body.member_epoch,
        owns_partitions: body.topic_partitions.as_ref().is_some_and(|owned| !owned.is_empty()),
    }
}

pub(crate) fn share_acknowledge(body: &ShareAcknowledgeRequest, _: &TopicIds) -> RequestBody {
    let group = body.group_id.clone().filter(|_| !body.topics.is_empty());
    RequestBody::ShareAcknowledge { group: group.map(|id| id.0) }
}
