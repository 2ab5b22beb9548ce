//! Tells apart the clients of workloads that share a cluster, and those of one workload.

use bytes::{Buf, Bytes};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

/// What stands between the `client.id` of a workload and the number of one of its clients.
pub(crate) const NUMBERED: &str = ".client-";

/// A `client.id` without such a number, as a digest that is cheap to copy and to compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientId(u64);

impl ClientId {
    /// That of the clients with this id.
    #[must_use]
    pub fn of(name: &[u8]) -> Self {
        ClientId::split(name).0
    }

    fn split(name: &[u8]) -> (Self, Option<u64>) {
        let parts = str::from_utf8(name).ok().and_then(|name| name.rsplit_once(NUMBERED));
        let (name, number) =
            parts.map_or((name, None), |(name, number)| (name.as_bytes(), number.parse().ok()));
        (ClientId(BuildHasherDefault::<DefaultHasher>::default().hash_one(name)), number)
    }

    /// Reads the string that follows the correlation id, and the number in it. One that is null or cut off counts as empty.
    pub(crate) fn read(mut rest: Bytes) -> (Self, Option<u64>) {
        let length = rest.try_get_i16().ok().and_then(|length| usize::try_from(length).ok());
        ClientId::split(length.and_then(|length| rest.get(..length)).unwrap_or_default())
    }
}
