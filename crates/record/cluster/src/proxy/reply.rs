//! Sums up a response: whether it refused its request, and which partitions it had records for.

use kafka_protocol::messages::ApiKey;
use perjury_wire::Response;

/// What a response did for its client.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reply {
    /// The first error code outside the partitions of a Fetch, or 0.
    pub error_code: i16,
    /// The partitions that a Fetch asked for, including the partitions that its session remembers.
    pub fetched: Vec<FetchedPartition>,
}

/// What a Fetch response had for one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FetchedPartition {
    /// The topic-partition.
    pub key: String,
    /// Its error code, or 0.
    pub error_code: i16,
    /// Whether the response had at least a part of a batch.
    pub has_records: bool,
}

impl Reply {
    /// Sums up the response to a request of this API. `fetched` are the partitions of a Fetch.
    pub(super) fn of<'a>(
        api: ApiKey,
        response: &Response,
        fetched: impl Iterator<Item = &'a String>,
    ) -> Reply {
        if api != ApiKey::Fetch {
            return Reply { error_code: response.first_error(), fetched: Vec::new() };
        }
        let partition = |key: &String| FetchedPartition { key: key.clone(), ..Default::default() };
        let mut fetched = Vec::from_iter(fetched.map(partition));
        for result in &response.partitions {
            let key = result.partition.to_string();
            if let Some(own) = fetched.iter_mut().find(|own| own.key == key) {
                (own.error_code, own.has_records) = (result.error_code, !result.records.is_empty());
            }
        }
        Reply { error_code: response.error_code, fetched }
    }
}
