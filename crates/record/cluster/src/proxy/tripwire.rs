//! The tap of a run whose faults fire on requests.

use super::tap::{Fate, Passage, Tap};
use crate::client_id::ClientId;
use crate::node::NodeId;
use crate::trigger::Trigger;
use async_trait::async_trait;
use parking_lot::Mutex;
use perjury_history::wire::Request;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout_at};

/// How long clients are held at most: a fault that takes longer has begun by then, and no request times out.
const HOLD_MAX: Duration = Duration::from_secs(1);

/// Until when requests are held.
type Gate = watch::Sender<Option<Instant>>;
/// The error code of an answer, once there is one.
type Answer = watch::Sender<Option<i16>>;

/// Holds the requests of all clients until it is dropped.
#[derive(Debug)]
pub struct Hold {
    gate: Gate,
    until: Instant,
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.gate.send_if_modified(|gate| gate.take_if(|until| *until == self.until).is_some());
    }
}

/// A request that somebody has waited for.
#[derive(Debug, Clone)]
struct Tripped {
    node: NodeId,
    answer: Answer,
    hold: Arc<Hold>,
}

/// Somebody who waits for an event of these clients, or of any.
#[derive(Debug)]
struct Armed {
    trigger: Trigger,
    client: Option<ClientId>,
    waiter: oneshot::Sender<Tripped>,
}

/// Lets faults wait for requests and their answers.
#[derive(Debug, Default)]
pub struct Tripwire {
    armed: Mutex<Vec<Armed>>,
    /// The number of the last request that tripped it, and where its answer goes.
    last: Mutex<(usize, Answer)>,
    gate: Gate,
}

impl Tripwire {
    /// Waits for the next such event, and returns its node.
    pub(crate) async fn next(
        &self,
        trigger: Trigger,
        client: Option<ClientId>,
    ) -> (NodeId, Arc<Hold>) {
        loop {
            let (waiter, receiver) = oneshot::channel();
            self.armed.lock().push(Armed { trigger, client, waiter });
            let Ok(Tripped { node, answer, hold }) = receiver.await else { continue };
            let mut answer = answer.subscribe();
            let answered =
                async { answer.wait_for(Option::is_some).await.is_ok_and(|code| *code == Some(0)) };
            if trigger == Trigger::Rebalance || timeout_at(hold.until, answered).await == Ok(true) {
                return (node, hold);
            }
        }
    }

    /// Tells all who wait for this request. Returns how it passes, unless it has to wait.
    fn trip(&self, client: ClientId, node: NodeId, request: &Request) -> Option<Passage> {
        let mut armed = self.armed.lock();
        if self.gate.borrow().is_some_and(|until| Instant::now() < until) {
            return None;
        }
        armed.retain(|one| !one.waiter.is_closed());
        let is_awaited = |one: &mut Armed| {
            is_due(one.trigger, request) && one.client.is_none_or(|own| own == client)
        };
        let waiting: Vec<_> = armed.extract_if(.., is_awaited).collect();
        let has = |any: &[Trigger]| waiting.iter().any(|one| any.contains(&one.trigger));
        if waiting.is_empty() {
            return Some(Passage { fate: Fate::Forward, number: None });
        }
        let (until, answer) = (Instant::now() + HOLD_MAX, Answer::default());
        self.gate.send_replace(Some(until));
        let mut last = self.last.lock();
        *last = (last.0 + 1, answer.clone());
        let fate =
            if has(&[Trigger::LostAck, Trigger::LostEndTxn]) { Fate::Cut } else { Fate::Forward };
        let passage =
            (!has(&[Trigger::Rebalance])).then_some(Passage { fate, number: Some(last.0) });
        let tripped =
            Tripped { node, answer, hold: Arc::new(Hold { gate: self.gate.clone(), until }) };
        for Armed { waiter, .. } in waiting {
            // One who has given up meanwhile holds nothing.
            let _ = waiter.send(tripped.clone());
        }
        passage
    }
}

fn is_due(trigger: Trigger, request: &Request) -> bool {
    matches!(
        (trigger, request),
        (Trigger::Ack | Trigger::LostAck, Request::Produce { .. })
            | (Trigger::Commit, Request::Commit { .. })
            | (Trigger::EndTxn | Trigger::LostEndTxn, Request::EndTxn { commit: true })
            | (Trigger::Rebalance, Request::Sync { .. })
    )
}

#[async_trait]
impl Tap for Tripwire {
    async fn request(&self, node: NodeId, request: Request) -> Passage {
        self.request_of(ClientId::of(b""), node, request).await
    }

    async fn request_of(&self, client: ClientId, node: NodeId, request: Request) -> Passage {
        // Witnesses greet a node to see whether it answers, and ask where its logs end.
        if matches!(request, Request::ApiVersions { .. } | Request::ListOffsets { .. }) {
            return Passage { fate: Fate::Forward, number: None };
        }
        loop {
            if let Some(passage) = self.trip(client, node, &request) {
                return passage;
            }
            let mut gate = self.gate.subscribe();
            let until = *gate.borrow_and_update();
            if let Some(until) = until {
                let _ = timeout_at(until, gate.changed()).await;
            }
        }
    }

    fn answered(&self, number: usize, error: i16) {
        let last = self.last.lock();
        if last.0 == number {
            last.1.send_replace(Some(error));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use std::pin::pin;

    const COMMIT: Request = Request::EndTxn { commit: true };
    const ABORT: Request = Request::EndTxn { commit: false };

    #[tokio::test]
    async fn an_acknowledged_request_fires_and_others_wait_for_the_fault() {
        let wire = Tripwire::default();
        let mut next = pin!(wire.next(Trigger::LostEndTxn, None));
        assert!(poll!(&mut next).is_pending());
        assert_eq!(wire.request(NodeId(1), ABORT).await.number, None);

        let refused = wire.request(NodeId(1), COMMIT).await;
        wire.answered(refused.number.unwrap(), 16);
        assert!(poll!(&mut next).is_pending(), "an error is no acknowledgement");

        let accepted = wire.request(NodeId(2), COMMIT).await;
        assert_eq!(accepted.fate, Fate::Cut);
        wire.answered(accepted.number.unwrap(), 0);
        let (node, hold) = next.await;
        assert_eq!(node, NodeId(2));

        let mut other = pin!(wire.request(NodeId(3), COMMIT));
        assert!(poll!(&mut other).is_pending());
        drop(hold);
        assert_eq!(poll!(&mut other), Passage { fate: Fate::Forward, number: None }.into());
    }

    #[tokio::test]
    async fn a_fault_that_gave_up_trips_nothing() {
        let wire = Tripwire::default();
        assert!(poll!(pin!(wire.next(Trigger::LostEndTxn, None))).is_pending());
        assert_eq!(
            wire.request(NodeId(1), COMMIT).await,
            Passage { fate: Fate::Forward, number: None }
        );
    }
}
