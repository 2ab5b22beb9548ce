//! Observations of a cluster while it forms, runs and breaks, as a stream of notes for its history.

use crate::clock::Clock;
use crate::node::NodeId;
use crate::own_topics::OwnTopics;
use parking_lot::Mutex;
pub use perjury_history::note::{ClusterNote, Observation};
use std::sync::{Arc, OnceLock};
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

/// How many events a subscriber may lag behind before further ones are counted instead of kept.
/// A cluster emits some hundred events a second at worst, so this is minutes of silence.
const SUBSCRIBER_CAPACITY: usize = 65_536;

#[derive(Debug)]
struct Subscriber {
    sender: mpsc::Sender<ClusterNote>,
    dropped: u64,
}

#[derive(Debug)]
struct Shared {
    clock: Clock,
    subscribers: Mutex<Vec<Subscriber>>,
    own_topics: OnceLock<OwnTopics>,
}

/// Carries events from the observers to every subscriber. Clones share the subscribers.
#[derive(Clone, Debug)]
pub struct EventBus {
    shared: Arc<Shared>,
}

impl EventBus {
    /// A bus without subscribers that stamps events with `clock`.
    #[must_use]
    pub fn new(clock: Clock) -> Self {
        Self {
            shared: Arc::new(Shared {
                clock,
                subscribers: Mutex::new(Vec::new()),
                own_topics: OnceLock::new(),
            }),
        }
    }

    /// From now on, only Kafka's internal topics and those with this prefix are observed or named. Only the first call counts.
    pub fn keep_to_topics(&self, prefix: &str) {
        self.shared.own_topics.get_or_init(|| OwnTopics::new(prefix));
    }

    pub(crate) fn own_topics(&self) -> Option<&OwnTopics> {
        self.shared.own_topics.get()
    }

    /// A receiver of all events from now on. When it lags 65,536 events behind, later ones are
    /// counted and announced by [`Observation::EventsDropped`].
    #[must_use]
    pub fn subscribe(&self) -> mpsc::Receiver<ClusterNote> {
        let (sender, receiver) = mpsc::channel(SUBSCRIBER_CAPACITY);
        self.shared.subscribers.lock().push(Subscriber { sender, dropped: 0 });
        receiver
    }

    /// Emits an event that is observed now.
    pub fn emit(&self, node: Option<NodeId>, seen: Observation) {
        if self.own_topics().is_some_and(|own| !own.admits(&seen)) {
            return;
        }
        let mut subscribers = self.shared.subscribers.lock();
        // The time is read under the lock, so that every subscriber sees it ascend.
        let at = Some(self.shared.clock.now_ns());
        deliver(&mut subscribers, &ClusterNote { at, node: node.map(|node| node.0), seen });
    }

    /// The clock that stamps the events.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.shared.clock
    }
}

fn deliver(subscribers: &mut Vec<Subscriber>, event: &ClusterNote) {
    subscribers.retain_mut(|subscriber| {
        if subscriber.dropped > 0 {
            let seen = Observation::EventsDropped { count: subscriber.dropped };
            let notice = ClusterNote { at: event.at, node: None, seen };
            if subscriber.sender.try_send(notice).is_ok() {
                subscriber.dropped = 0;
            }
        }
        match subscriber.sender.try_send(event.clone()) {
            Ok(()) => true,
            Err(TrySendError::Full(_)) => {
                subscriber.dropped += 1;
                true
            }
            Err(TrySendError::Closed(_)) => false,
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Instant;

    #[test]
    fn a_lagging_subscriber_is_told_how_many_events_it_missed() {
        let bus = EventBus::new(Clock::starting_at(Instant::now()));
        let mut receiver = bus.subscribe();
        for _ in 0..SUBSCRIBER_CAPACITY + 3 {
            bus.emit(Some(NodeId(1)), Observation::NodeUp {});
        }
        for _ in 0..2 {
            assert_eq!(receiver.try_recv().unwrap().seen, Observation::NodeUp {});
        }
        bus.emit(Some(NodeId(2)), Observation::NodeUp {});
        let mut rest = Vec::new();
        while let Ok(event) = receiver.try_recv() {
            rest.push(event);
        }
        assert_eq!(rest.len(), SUBSCRIBER_CAPACITY);
        assert!(rest.windows(2).all(|pair| pair[0].at <= pair[1].at));
        assert_eq!(rest[rest.len() - 2].seen, Observation::EventsDropped { count: 3 });
        assert_eq!(rest[rest.len() - 1].node, Some(2));
    }
}
