//! A semaphore shared by all clients, of which no client gets more than half.

use crate::access::rate::ClientKey;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A number of permits, of which one client holds at most half.
#[derive(Debug)]
pub(crate) struct FairSemaphore {
    all: Arc<Semaphore>,
    half: usize,
    /// The half-size semaphores of the clients that hold or await a permit.
    halves: Mutex<BTreeMap<ClientKey, Weak<Semaphore>>>,
}

/// A permit, held until it is dropped.
#[derive(Debug)]
pub(crate) struct Permit {
    _of_all: OwnedSemaphorePermit,
    _of_half: OwnedSemaphorePermit,
}

impl FairSemaphore {
    pub(crate) fn new(all: usize) -> FairSemaphore {
        let half = all.div_ceil(2);
        FairSemaphore { all: Arc::new(Semaphore::new(all)), half, halves: Mutex::default() }
    }

    /// Waits for a permit. A client that already holds its half waits for its own permits, and keeps no other client
    /// waiting.
    pub(crate) async fn next(&self, client_key: &ClientKey) -> Option<Permit> {
        // They are never closed.
        let of_half = self.half_of(client_key).acquire_owned().await.ok()?;
        let of_all = Arc::clone(&self.all).acquire_owned().await.ok()?;
        Some(Permit { _of_all: of_all, _of_half: of_half })
    }

    /// A permit, if one is free for this client.
    pub(crate) fn free(&self, client_key: &ClientKey) -> Option<Permit> {
        let of_half = self.half_of(client_key).try_acquire_owned().ok()?;
        let of_all = Arc::clone(&self.all).try_acquire_owned().ok()?;
        Some(Permit { _of_all: of_all, _of_half: of_half })
    }

    fn half_of(&self, client_key: &ClientKey) -> Arc<Semaphore> {
        let mut halves = self.halves.lock();
        halves.retain(|_, half| half.strong_count() > 0);
        if let Some(half) = halves.get(client_key).and_then(Weak::upgrade) {
            return half;
        }
        let half = Arc::new(Semaphore::new(self.half));
        halves.insert(client_key.clone(), Arc::downgrade(&half));
        half
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn one_asker_waits_for_himself_while_others_get_a_place() {
        let places = FairSemaphore::new(4);
        let [one, two, three] = ["1", "2", "3"].map(|id| ClientKey::Token(id.into()));
        let mut taken: Vec<_> = (0..2).map(|_| places.free(&one).unwrap()).collect();
        assert!(places.free(&one).is_none() && places.next(&one).now_or_never().is_none());
        taken.extend((0..2).map(|_| places.free(&two).unwrap()));
        assert!(places.free(&three).is_none());
        drop(taken.remove(0));
        assert!(places.free(&three).is_some());
    }
}
