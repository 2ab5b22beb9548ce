//! Kafka's protocol, for all of Perjury that speaks or reads it: requests and responses, topic ids, record batches, a client, and the
//! check of a response against its request.

mod acknowledged;
mod apis;
mod batches;
mod checker;
mod client;
pub mod records;
mod request;
mod response;
mod topics;
mod unserved;

pub use apis::{Api, decode_request};
pub use checker::{Exchange, ResponseChecker};
pub use client::{Client, ClientError, Stream};
pub use request::{Member, Request, RequestBody};
pub use response::{PartitionResult, Response, Undecodable, decode_response};
pub use topics::{Partition, TopicIds};
pub use unserved::Demand;
pub use uuid::Uuid;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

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
