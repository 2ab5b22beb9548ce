//! The errors that the fault `error-response` gives.
//!
//! Each must be true of what happened. One that says that nothing was done keeps its request from the broker; one that leaves the
//! outcome open, or answers a query, replaces the broker's response. No write is refused for good: after an attempt that was written
//! and not answered, no correct broker would call the same batch too large.

use super::rules::{Direction, FrameAction, Scope};
use crate::probe::error_name;
use kafka_protocol::ResponseError::{self, *};
use kafka_protocol::messages::ApiKey;

type Errors = &'static [ResponseError];

#[derive(Default)]
struct Allowed {
    /// Instead of the request's effect.
    instead: Errors,
    /// After it, for the whole request.
    of_request: Errors,
    /// After it, for some partitions.
    of_partitions: Errors,
}

const NO_COORDINATOR: Errors =
    &[NotCoordinator, CoordinatorNotAvailable, CoordinatorLoadInProgress];
const NO_TRANSACTION: Errors =
    &[NotCoordinator, CoordinatorNotAvailable, CoordinatorLoadInProgress, ConcurrentTransactions];
/// A coordinator may lose its partition while what it has appended is replicated.
const COORDINATOR_LOST: Errors = &[NotCoordinator, CoordinatorNotAvailable];

fn allowed(api: ApiKey) -> Allowed {
    let none = Allowed::default();
    match api {
        ApiKey::Produce => Allowed {
            instead: &[NotEnoughReplicas, NotLeaderOrFollower, UnknownTopicOrPartition],
            of_partitions: &[
                RequestTimedOut,
                NotEnoughReplicasAfterAppend,
                NotLeaderOrFollower,
                KafkaStorageError,
            ],
            ..none
        },
        ApiKey::Fetch => Allowed {
            of_request: &[FetchSessionIdNotFound, InvalidFetchSessionEpoch],
            of_partitions: &[
                NotLeaderOrFollower,
                UnknownTopicOrPartition,
                KafkaStorageError,
                UnknownLeaderEpoch,
                FencedLeaderEpoch,
            ],
            ..none
        },
        ApiKey::ListOffsets => Allowed {
            of_partitions: &[
                NotLeaderOrFollower,
                UnknownTopicOrPartition,
                LeaderNotAvailable,
                OffsetNotAvailable,
            ],
            ..none
        },
        ApiKey::Metadata => Allowed { of_partitions: &[LeaderNotAvailable], ..none },
        ApiKey::FindCoordinator => Allowed { of_request: &[CoordinatorNotAvailable], ..none },
        ApiKey::OffsetFetch => {
            Allowed { of_request: NO_COORDINATOR, of_partitions: &[UnstableOffsetCommit], ..none }
        }
        ApiKey::Heartbeat | ApiKey::SyncGroup => Allowed {
            instead: &[NotCoordinator, CoordinatorNotAvailable, RebalanceInProgress],
            ..none
        },
        ApiKey::JoinGroup | ApiKey::ConsumerGroupHeartbeat => {
            Allowed { instead: NO_COORDINATOR, ..none }
        }
        ApiKey::OffsetCommit | ApiKey::TxnOffsetCommit => Allowed {
            instead: &[
                NotCoordinator,
                CoordinatorNotAvailable,
                CoordinatorLoadInProgress,
                UnknownTopicOrPartition,
            ],
            of_request: &[NotCoordinator, CoordinatorNotAvailable, RequestTimedOut],
            ..none
        },
        ApiKey::InitProducerId => Allowed { instead: NO_TRANSACTION, ..none },
        ApiKey::AddPartitionsToTxn | ApiKey::AddOffsetsToTxn | ApiKey::EndTxn => {
            Allowed { instead: NO_TRANSACTION, of_request: COORDINATOR_LOST, ..none }
        }
        _ => none,
    }
}

/// The errors after which a client may rightly give up. They come only by name, since its end would be no finding.
fn permanent(api: ApiKey) -> Allowed {
    use ApiKey::*;
    let none = Allowed::default();
    match api {
        Produce => Allowed { of_partitions: &[UnknownServerError], ..none },
        Fetch => Allowed {
            of_partitions: &[UnknownServerError, TopicAuthorizationFailed, CorruptMessage],
            ..none
        },
        ListOffsets => {
            Allowed { of_partitions: &[UnknownServerError, TopicAuthorizationFailed], ..none }
        }
        OffsetFetch => {
            Allowed { of_request: &[UnknownServerError, GroupAuthorizationFailed], ..none }
        }
        JoinGroup | SyncGroup | Heartbeat | ConsumerGroupHeartbeat => {
            Allowed { instead: &[UnknownServerError, GroupAuthorizationFailed], ..none }
        }
        FindCoordinator | InitProducerId | OffsetCommit | TxnOffsetCommit | AddPartitionsToTxn
        | AddOffsetsToTxn | EndTxn => Allowed { of_request: &[UnknownServerError], ..none },
        _ => none,
    }
}

fn ways_of(
    Allowed { instead, of_request, of_partitions }: Allowed,
) -> Vec<(i16, Direction, FrameAction)> {
    let codes = |all: Errors| all.iter().map(ResponseError::code);
    let mut ways =
        Vec::from_iter(codes(instead).map(|code| (code, Direction::Up, FrameAction::Refuse(code))));
    for (all, scope) in [
        (of_request, Scope::Request),
        (of_partitions, Scope::Partitions),
        (of_partitions, Scope::OnePartition),
    ] {
        ways.extend(codes(all).map(|code| (code, Direction::Down, FrameAction::Fail(code, scope))));
    }
    ways
}

/// One of the ways to give this API the `wanted` error, or any that passes. `pick` says which.
pub(crate) fn choose(
    api: i16,
    wanted: Option<&str>,
    pick: u64,
) -> Result<(Direction, FrameAction), String> {
    let api = ApiKey::try_from(api).ok();
    let mut ways = Vec::from_iter(
        [api.map(allowed), wanted.and(api).map(permanent)].into_iter().flatten().flat_map(ways_of),
    );
    let names =
        std::collections::BTreeSet::from_iter(ways.iter().map(|(code, ..)| error_name(*code)));
    ways.retain(|(code, ..)| {
        wanted.is_none_or(|name| name.eq_ignore_ascii_case(&error_name(*code)))
    });
    match pick.checked_rem(ways.len() as u64).and_then(|at| ways.get(usize::try_from(at).ok()?)) {
        Some(&(_, direction, action)) => Ok((direction, action)),
        None if names.is_empty() => Err("error-response has no errors for this API".into()),
        None => Err(format!(
            "the errors that this API can get are: {}",
            Vec::from_iter(names).join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_permanent_error_comes_only_by_name() {
        let is_permanent = |wanted, pick| {
            matches!(choose(0, wanted, pick), Ok((Direction::Down, FrameAction::Fail(-1, _))))
        };
        assert!(
            (0..40).all(|pick| is_permanent(Some("UNKNOWN_SERVER_ERROR"), pick)
                && !is_permanent(None, pick))
        );
    }

    #[test]
    fn everyday_errors_are_accepted() {
        for (api, error) in [
            (ApiKey::InitProducerId, "CONCURRENT_TRANSACTIONS"),
            (ApiKey::Heartbeat, "REBALANCE_IN_PROGRESS"),
            (ApiKey::Fetch, "FENCED_LEADER_EPOCH"),
        ] {
            assert!(choose(api as i16, Some(error), 0).is_ok(), "{error}");
        }
    }

    #[test]
    fn an_error_that_denies_a_write_keeps_it_from_the_broker() {
        for pick in 0..20 {
            assert_eq!(
                choose(0, Some("not_enough_replicas"), pick),
                Ok((Direction::Up, FrameAction::Refuse(19)))
            );
            assert_eq!(
                choose(0, Some("NOT_ENOUGH_REPLICAS_AFTER_APPEND"), pick).unwrap().0,
                Direction::Down
            );
        }
        assert!(choose(0, Some("NOT_COORDINATOR"), 0).unwrap_err().contains("REQUEST_TIMED_OUT"));
    }
}
