//! Records the operations of threads or tasks on an object under test.

use crate::check::Operation;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Records operations on an object that several clients use at once.
///
/// Each operation costs two increments of a shared counter, and each client writes to its own list. The counter defines the
/// order: if an operation returned before another was invoked, on any threads, the history shows it.
#[derive(Debug)]
pub struct Recorder<I, O> {
    shared: Arc<Shared<I, O>>,
}

#[derive(Debug)]
struct Shared<I, O> {
    events: AtomicU64,
    clients: Mutex<Vec<Arc<List<I, O>>>>,
}

/// The operations of one client. What certainly did not happen leaves an empty place.
type List<I, O> = Mutex<Vec<Option<Operation<I, O>>>>;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A thread that panicked left its operation open, which is accurate: its outcome is unknown.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<I, O> Shared<I, O> {
    /// The next event's number. Sequentially consistent, so that no operation moves across it.
    fn event(&self) -> u64 {
        self.events.fetch_add(1, Ordering::SeqCst)
    }
}

impl<I, O> Default for Recorder<I, O> {
    fn default() -> Self {
        Recorder::new()
    }
}

impl<I, O> Clone for Recorder<I, O> {
    /// Another handle to the same history.
    fn clone(&self) -> Self {
        Recorder { shared: Arc::clone(&self.shared) }
    }
}

impl<I, O> Recorder<I, O> {
    /// A recorder with an empty history.
    pub fn new() -> Self {
        let shared = Shared { events: AtomicU64::new(0), clients: Mutex::default() };
        Recorder { shared: Arc::new(shared) }
    }

    /// A new client, for one thread or task.
    pub fn client(&self) -> Client<I, O> {
        let list = Arc::new(List::default());
        let mut clients = lock(&self.shared.clients);
        let number = u32::try_from(clients.len()).unwrap_or(u32::MAX);
        clients.push(Arc::clone(&list));
        Client { number, list, shared: Arc::clone(&self.shared) }
    }

    /// All operations recorded so far. Those that have not completed have an unknown outcome: they may have taken effect, or
    /// may do so later.
    pub fn operations(&self) -> Vec<Operation<I, O>>
    where
        I: Clone,
        O: Clone,
    {
        let clients = lock(&self.shared.clients);
        // Take all locks at once: a snapshot must not hold a result without the operation whose effect it shows.
        let lists: Vec<_> = clients.iter().map(|list| lock(list)).collect();
        lists.iter().flat_map(|list| list.iter().flatten().cloned()).collect()
    }
}

/// One client of an object under test.
#[derive(Debug)]
pub struct Client<I, O> {
    number: u32,
    list: Arc<List<I, O>>,
    shared: Arc<Shared<I, O>>,
}

impl<I, O> Client<I, O> {
    /// Records that an operation is invoked. Call it right before the operation begins.
    ///
    /// ```
    /// # use perjury_linear::{Recorder, models::MapInput};
    /// # enum Error { Refused, Timeout }
    /// # fn put(_key: u32, _value: u32) -> Result<(), Error> { Err(Error::Timeout) }
    /// # let recorder = Recorder::<_, Option<u32>>::new();
    /// let client = recorder.client();
    /// let pending = client.invoke(MapInput::Put(1, 10));
    /// match put(1, 10) {
    ///     Ok(()) => pending.complete(None),
    ///     // Certainly nothing happened.
    ///     Err(Error::Refused) => pending.fail(),
    ///     // It may have happened, or may happen later.
    ///     Err(Error::Timeout) => drop(pending),
    /// }
    /// ```
    pub fn invoke(&self, input: I) -> Pending<'_, I, O> {
        let mut list = lock(&self.list);
        let invoked = self.shared.event();
        list.push(Some(Operation { client: self.number, input, invoked, returned: None }));
        Pending { client: self, at: list.len() - 1 }
    }

    /// Runs and records an operation, and returns its output. If it panics, its outcome is unknown.
    pub fn call(&self, input: I, operation: impl FnOnce() -> O) -> O
    where
        O: Clone,
    {
        let pending = self.invoke(input);
        let output = operation();
        pending.complete(output.clone());
        output
    }
}

/// An operation in progress. If it is dropped, for example after a timeout, its outcome stays unknown.
#[derive(Debug)]
pub struct Pending<'c, I, O> {
    client: &'c Client<I, O>,
    at: usize,
}

impl<I, O> Pending<'_, I, O> {
    /// Records the output. Call it as soon as the operation has returned.
    pub fn complete(self, output: O) {
        let event = self.client.shared.event();
        if let Some(Some(operation)) = lock(&self.client.list).get_mut(self.at) {
            operation.returned = Some((event, output));
        }
    }

    /// Records that the operation certainly did not take effect, and never will.
    pub fn fail(self) {
        if let Some(operation) = lock(&self.client.list).get_mut(self.at) {
            *operation = None;
        }
    }
}
