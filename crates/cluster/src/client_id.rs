//! Tells apart the clients of workloads that share a cluster.

use bytes::{Buf, Bytes};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// A `client.id`, as a digest that is cheap to copy and to compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientId(u64);

impl ClientId {
    /// That of the clients with this id.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        ClientId(BuildHasherDefault::<DefaultHasher>::default().hash_one(name))
    }

    /// Reads the string that follows the correlation id. One that is null or cut off counts as empty.
    pub(crate) fn read(mut rest: Bytes) -> Self {
        let length = rest.try_get_i16().ok().and_then(|length| usize::try_from(length).ok());
        ClientId::of(length.and_then(|length| rest.get(..length)).unwrap_or_default())
    }
}
