//! Raft's messages over TCP, and the proof that a quorum still follows this leader.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
};
use openraft::{BasicNode, OptionalSend};

use super::raft::{NodeId, Snapshot, TypeConfig, Vote};
use super::rpc::{Client, Reply, Request};
use crate::config::NodeConfig;

/// How long a vote request may take.
const CONNECT_PATIENCE: Duration = Duration::from_millis(500);

/// Pause before a peer that could not be reached is tried again.
const BACKOFF: Duration = Duration::from_millis(100);

/// For each peer, when the last append request that it accepted was sent, and in which term.
///
/// A follower that accepted an append grants no vote for the leader's lease after it, so as long as
/// a majority did so recently no other leader can exist. Taking the time of sending is the careful
/// choice.
#[derive(Debug, Default)]
pub(crate) struct QuorumProof {
    accepted: Mutex<BTreeMap<NodeId, (u64, Instant)>>,
}

impl QuorumProof {
    fn record(&self, peer: NodeId, term: u64, sent: Instant) {
        let mut accepted = self.accepted.lock();
        accepted.insert(peer, (term, sent));
    }

    /// Whether a majority of `members` nodes, this one included, accepted this leader's term within
    /// `lease`.
    pub(crate) fn holds(&self, members: usize, term: u64, lease: Duration) -> bool {
        let accepted = self.accepted.lock();
        let recent =
            accepted.values().filter(|(at, sent)| *at == term && sent.elapsed() < lease).count();
        recent >= members / 2
    }
}

/// Makes one connection for each peer.
#[derive(Debug, Clone)]
pub(crate) struct Network {
    config: Arc<NodeConfig>,
    proof: Arc<QuorumProof>,
}

impl Network {
    pub(crate) fn new(config: Arc<NodeConfig>, proof: Arc<QuorumProof>) -> Self {
        Self { config, proof }
    }
}

/// The connection to one peer.
#[derive(Debug)]
pub(crate) struct Connection {
    target: NodeId,
    client: Option<Client>,
    proof: Arc<QuorumProof>,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    /// Uses the configured address, not the one in the membership: a restarted cluster may have
    /// other ports.
    async fn new_client(&mut self, target: NodeId, _node: &BasicNode) -> Connection {
        let peer = self.config.peers.iter().find(|peer| NodeId::from(peer.id) == target);
        let client = peer.map(|peer| {
            Client::new(&self.config.cluster_id, self.config.node_id, peer.raft.clone())
        });
        Connection { target, client, proof: Arc::clone(&self.proof) }
    }
}

type Failure = RPCError<TypeConfig>;

#[derive(Debug, thiserror::Error)]
#[error("peer answered: {0}")]
struct PeerError(String);

impl Connection {
    async fn call(&mut self, request: Request, timeout: Duration) -> Result<Reply, Failure> {
        let Some(client) = &mut self.client else {
            let error = io::Error::other(format!("node {} is not configured", self.target));
            return Err(RPCError::Unreachable(Unreachable::new(&error)));
        };
        client.call(request, timeout).await.map_err(|error| {
            if error.kind() == io::ErrorKind::ConnectionRefused {
                RPCError::Unreachable(Unreachable::new(&error))
            } else {
                RPCError::Network(NetworkError::new(&error))
            }
        })
    }
}

fn peer_error(error: impl fmt::Display) -> Failure {
    RPCError::Network(NetworkError::new(&PeerError(error.to_string())))
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = String;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Failure> {
        let (sent, term) = (Instant::now(), rpc.vote.leader_id().term);
        match self.call(Request::Append(rpc), option.hard_ttl()).await? {
            Reply::Append(Ok(appended)) => {
                let result = AppendResult::from(appended);
                if !matches!(result, Err(AppendError::HigherVote(_))) {
                    self.proof.record(self.target, term, sent);
                }
                Ok(result)
            }
            Reply::Append(Err(error)) => Err(peer_error(error)),
            _ => Err(peer_error("a response of an unexpected type")),
        }
    }

    /// The metadata is small, so a snapshot is one request, which its timeout ends soon enough.
    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        _cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let request = Request::Snapshot { vote, meta: snapshot.meta, json: snapshot.snapshot };
        match self.call(request, option.hard_ttl()).await? {
            Reply::Snapshot(Ok(vote)) => Ok(SnapshotResponse::new(vote)),
            Reply::Snapshot(Err(error)) => Err(peer_error(error).into()),
            _ => Err(peer_error("a response of an unexpected type").into()),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Failure> {
        let timeout = option.hard_ttl().min(CONNECT_PATIENCE);
        match self.call(Request::Vote(rpc), timeout).await? {
            Reply::Vote(Ok(answer)) => Ok(answer),
            Reply::Vote(Err(error)) => Err(peer_error(error)),
            _ => Err(peer_error("a response of an unexpected type")),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(BACKOFF)))
    }
}
