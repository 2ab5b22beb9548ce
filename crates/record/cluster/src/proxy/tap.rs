//! A tap: somebody who reads the requests of a proxy's clients, and decides the fate of each.

use crate::client_id::ClientId;
use crate::node::NodeId;
use async_trait::async_trait;
use perjury_history::wire::Request;

/// What becomes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is forwarded and answered.
    Forward,
    /// A Produce or a commit is not forwarded, and is answered with a retriable error.
    Refuse,
    /// A Produce is not forwarded, and is answered with an error that no client retries.
    Fail,
    /// It is forwarded, and the connection breaks instead of its answer.
    Cut,
}

/// A tap's decision about a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Passage {
    /// What becomes of it.
    pub fate: Fate,
    /// The tap's own number for it, if it wants to hear of the answer.
    pub number: Option<usize>,
}

/// Sees the requests that [`Request`] has a variant for. All others pass.
#[async_trait]
pub trait Tap: std::fmt::Debug + Send + Sync {
    /// Decides about a request to a node. Until then it is held, with all that follows on its connection.
    async fn request(&self, node: NodeId, request: Request) -> Passage;

    /// The same for a tap that tells clients apart.
    async fn request_of(&self, _client: ClientId, node: NodeId, request: Request) -> Passage {
        self.request(node, request).await
    }

    /// Tells the first error code in the answer to a request, or 0, before the client can know it. A request that wants no answer is
    /// told of when it is forwarded.
    fn answered(&self, number: usize, error: i16);

    /// The oldest version of an API that the node serves. An older request is told of as unreadable.
    fn oldest(&self, _api: i16) -> i16 {
        0
    }
}
