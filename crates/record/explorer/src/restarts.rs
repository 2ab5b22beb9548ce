//! Lets many sequences share one restart, and keeps all others from meeting it.

use parking_lot::Mutex;
use perjury_sequences::operations::RestartKind;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, oneshot};

/// How many sequences send requests at a time, shrinking included.
const TURNS: u32 = 48;
/// Further random sequences get no restart while so many wait, since their topics make it slow.
const WAITING_MAX: usize = 150;
pub(crate) const POLL: Duration = Duration::from_millis(100);

/// The right to send requests. No restart begins while anybody has it.
pub(crate) type Turn<'r> = Option<SemaphorePermit<'r>>;

pub(crate) struct Restarts {
    turns: Semaphore,
    /// The kinds that the cluster allows. The first is the kind of the next restart.
    kinds: Mutex<Vec<RestartKind>>,
    waiting: Mutex<Vec<oneshot::Sender<()>>>,
    /// How many sequences cannot begin, because they need the other kind.
    wanting_other: AtomicUsize,
    /// How many sequences with a restart are following up a failure.
    reservations: AtomicUsize,
    /// Whether the cluster is down or hangs, so that it needs a restart even if no sequence waits for one.
    is_needed: AtomicBool,
}

/// While one exists, restarts serve only the sequences that follow up failures. Shrinking needs many restarts in a row, and random
/// sequences would make each slower and put others in between.
pub(crate) struct Reservation<'r>(&'r Restarts);

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.0.reservations.fetch_sub(1, Relaxed);
    }
}

impl Restarts {
    pub(crate) fn new(kinds: Vec<RestartKind>) -> Self {
        Restarts {
            turns: Semaphore::new(TURNS as usize),
            kinds: Mutex::new(kinds),
            waiting: Mutex::default(),
            wanting_other: AtomicUsize::new(0),
            reservations: AtomicUsize::new(0),
            is_needed: AtomicBool::new(false),
        }
    }

    fn next_kind(&self) -> Option<RestartKind> {
        self.kinds.lock().first().copied()
    }

    /// The kind of the next restart, unless enough sequences wait for it. It stays the same while the caller has its turn.
    pub(crate) fn on_offer(&self) -> Option<RestartKind> {
        self.next_kind().filter(|_| !self.is_reserved() && self.waiting.lock().len() < WAITING_MAX)
    }

    pub(crate) fn reserve(&self) -> Reservation<'_> {
        self.reservations.fetch_add(1, Relaxed);
        Reservation(self)
    }

    fn is_reserved(&self) -> bool {
        self.reservations.load(Relaxed) > 0
    }

    /// Whether a follow-up or a hang needs the next restart soon.
    pub(crate) fn is_urgent(&self) -> bool {
        self.is_reserved() || self.is_due()
    }

    /// Waits for a turn after which the next restart is of this kind, if one is named.
    pub(crate) async fn turn(&self, kind: Option<RestartKind>) -> Turn<'_> {
        loop {
            let turn = self.turns.acquire().await.ok();
            if kind.is_none() || kind == self.next_kind() {
                return turn;
            }
            drop(turn);
            self.wanting_other.fetch_add(1, Relaxed);
            while kind != self.next_kind() {
                tokio::time::sleep(POLL).await;
            }
            self.wanting_other.fetch_sub(1, Relaxed);
        }
    }

    /// Gives a turn back, and returns a new one after the next restart.
    pub(crate) async fn await_next(&self, turn: Turn<'_>) -> Turn<'_> {
        let (sender, receiver) = oneshot::channel();
        self.waiting.lock().push(sender);
        drop(turn);
        let _ = receiver.await;
        self.turn(None).await
    }

    /// Asks for a restart of a cluster that is down or hangs.
    pub(crate) fn demand(&self) {
        self.is_needed.store(true, Relaxed);
    }

    /// Whether such a restart is to come.
    pub(crate) fn is_due(&self) -> bool {
        self.is_needed.load(Relaxed) && self.next_kind().is_some()
    }

    /// Waits until no sequence sends requests, and keeps it so.
    pub(crate) async fn all_turns(&self) -> Turn<'_> {
        self.turns.acquire_many(TURNS).await.ok()
    }

    /// Whether anybody waits for a restart, or for the other kind.
    pub(crate) fn is_wanted(&self) -> bool {
        !self.waiting.lock().is_empty()
            || self.wanting_other.load(Relaxed) > 0
            || self.is_needed.load(Relaxed)
    }

    /// Returns the kind of the restart that the caller, who holds all turns, has to carry out. The next one is of the other kind. The
    /// waiting sequences go on when they get a turn.
    pub(crate) fn take_next(&self) -> Option<RestartKind> {
        let waiting = std::mem::take(&mut *self.waiting.lock());
        let is_needed = self.is_needed.swap(false, Relaxed);
        let kind = self.next_kind().filter(|_| is_needed || !waiting.is_empty());
        self.kinds.lock().reverse();
        kind
    }

    /// Lets the waiting sequences go on without a restart, since a crash has ended them.
    pub(crate) fn dismiss(&self) {
        self.waiting.lock().clear();
        self.is_needed.store(false, Relaxed);
    }
}
