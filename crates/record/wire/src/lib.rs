//! Checks a broker's responses against their requests and Kafka's protocol.

mod acknowledged;
mod batches;
mod decoding;
mod partitions;
pub mod records;
mod unserved;

pub use unserved::Demand;

use acknowledged::Acknowledged;
use bytes::{Buf, Bytes};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use perjury_history::responses::{Call, Defect, InvalidResponse, Unserved};
use unserved::UnservedDemands;

/// A request and its response. Each message has its header, and lacks the length of its frame.
#[derive(Debug, Clone)]
pub struct Exchange {
    /// The id of the broker that answered.
    pub broker: i32,
    /// When it answered, in nanoseconds since any fixed moment.
    pub time: i64,
    /// The request.
    pub request: Bytes,
    /// The response.
    pub response: Bytes,
}

/// Checks the responses of one cluster. It remembers which offsets they have acknowledged, and which demands they have not met.
#[derive(Debug, Default)]
pub struct ResponseChecker {
    acknowledged: Acknowledged,
    unserved: UnservedDemands,
}

impl ResponseChecker {
    /// What is wrong with a response. One whose request cannot be read here passes.
    pub fn check(&self, exchange: &Exchange) -> Vec<InvalidResponse> {
        let Some(mut check) = Check::of(exchange) else { return Vec::new() };
        match check.api {
            ApiKey::Produce => partitions::produce(&mut check, &self.acknowledged, &self.unserved),
            ApiKey::Fetch => partitions::fetch(&mut check, &self.unserved),
            ApiKey::ListOffsets => partitions::list_offsets(&mut check),
            ApiKey::OffsetCommit => partitions::offset_commit(&mut check),
            ApiKey::TxnOffsetCommit => partitions::txn_offset_commit(&mut check),
            ApiKey::OffsetFetch => partitions::offset_fetch(&mut check),
            ApiKey::DeleteTopics => {
                // A new topic of the same name gives out its offsets again.
                self.acknowledged.forget();
                decoding::any_response(&mut check)
            }
            _ => decoding::any_response(&mut check),
        };
        check.found
    }

    /// The latest responses to this demand, unless the last one met it.
    pub fn unserved(&self, demand: &Demand) -> Option<Unserved> {
        self.unserved.get(demand)
    }
}

/// The name of an API, such as `Produce`.
#[must_use]
pub fn api_name(key: i16) -> String {
    ApiKey::try_from(key).map_or_else(|()| format!("API {key}"), |api| format!("{api:?}"))
}

/// Kafka's name of an error code, such as `NOT_COORDINATOR`.
#[must_use]
pub fn error_name(code: i16) -> String {
    let Some(error) = ResponseError::try_from_code(code) else { return "NONE".into() };
    let mut name = String::new();
    for letter in format!("{error:?}").chars() {
        name.extend((letter.is_ascii_uppercase() && !name.is_empty()).then_some('_'));
        name.push(letter.to_ascii_uppercase());
    }
    name
}

/// The check of one response. Its steps return `None` when nothing more can be checked.
struct Check<'e> {
    exchange: &'e Exchange,
    api: ApiKey,
    version: i16,
    found: Vec<InvalidResponse>,
}

impl<'e> Check<'e> {
    fn of(exchange: &'e Exchange) -> Option<Self> {
        let mut header = &exchange.request[..];
        let api = ApiKey::try_from(header.try_get_i16().ok()?).ok()?;
        let (version, known) = (header.try_get_i16().ok()?, api.valid_versions());
        (known.min..=known.max).contains(&version).then(|| Check {
            exchange,
            api,
            version,
            found: Vec::new(),
        })
    }

    /// `detail` completes the sentence "The response …".
    fn report(
        &mut self,
        defect: Defect,
        key: Option<String>,
        detail: String,
    ) -> &mut InvalidResponse {
        let Exchange { broker, time, .. } = *self.exchange;
        let call = Call { broker, api: api_name(self.api as i16), version: self.version };
        self.found.push_mut(InvalidResponse::new(defect, call, time, key, detail))
    }
}
