//! Distributes work over scoped threads, with results in a fixed order.
//!
//! Results never depend on scheduling: each item is processed by one thread, and results are stored by item number. A panic
//! in a worker propagates to the caller.

use perjury_history::KeyId;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

/// Runs `here` on this thread and `beside` on another, or one after the other if there is only one thread.
pub fn join<A, B: Send>(
    threads: usize,
    here: impl FnOnce() -> A,
    beside: impl FnOnce() -> B + Send,
) -> (A, B) {
    if threads < 2 {
        return (here(), beside());
    }
    thread::scope(|scope| {
        let beside = scope.spawn(beside);
        (here(), beside.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

/// Calls `work(part, count)` on each of at most `threads` threads and interleaves what they return: item `i` of the result
/// is item `i / count` of part `i % count`. Each part must have one item for every number below `len` that it owns.
fn interleaved<T: Send>(
    len: usize,
    threads: usize,
    work: impl Fn(usize, usize) -> Vec<T> + Sync,
) -> Vec<T> {
    let count = threads.clamp(1, len.max(1));
    if count == 1 {
        return work(0, 1);
    }
    let work = &work;
    let parts: Vec<Vec<T>> = thread::scope(|scope| {
        let workers: Vec<_> =
            (0..count).map(|part| scope.spawn(move || work(part, count))).collect();
        workers.into_iter().map(|w| w.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
    });
    let mut parts: Vec<_> = parts.into_iter().map(Vec::into_iter).collect();
    (0..len).filter_map(|i| parts[i % count].next()).collect()
}

/// The keys that one thread works on.
pub(crate) struct Keys {
    ids: Vec<KeyId>,
    /// For every key its position among them.
    places: Vec<Option<u32>>,
}

impl Keys {
    pub(crate) fn ids(&self) -> impl Iterator<Item = KeyId> {
        self.ids.iter().copied()
    }

    /// The position of a key, if it is one of them.
    #[inline]
    pub(crate) fn place(&self, key: KeyId) -> Option<usize> {
        self.places[key.index()].map(|place| place as usize)
    }
}

/// Distributes the wanted keys over threads, each of which returns one item per key. The result has one item for every key.
pub(crate) fn by_key<T: Send + Default>(
    wanted: &[bool],
    threads: usize,
    work: impl Fn(&Keys) -> Vec<T> + Sync,
) -> Vec<T> {
    let all: Vec<KeyId> =
        (0..).zip(wanted).filter(|(_, is)| **is).map(|(id, _)| KeyId(id)).collect();
    let done = interleaved(all.len(), threads, |part, count| {
        let ids: Vec<KeyId> = all.iter().copied().skip(part).step_by(count).collect();
        let mut places = vec![None; wanted.len()];
        (0..).zip(&ids).for_each(|(place, id)| places[id.index()] = Some(place));
        work(&Keys { ids, places })
    });
    let mut done = done.into_iter();
    wanted.iter().map(|is| is.then(|| done.next()).flatten().unwrap_or_default()).collect()
}

/// Calls `work` for every number below `len` on at most `threads` threads; the results are in order.
pub fn map<T: Send>(len: usize, threads: usize, work: impl Fn(usize) -> T + Sync) -> Vec<T> {
    interleaved(len, threads, |part, count| (part..len).step_by(count).map(&work).collect())
}

/// Calls `work` for every item on at most `threads` threads.
pub(crate) fn for_each_mut<T: Send>(items: &mut [T], threads: usize, work: impl Fn(&mut T) + Sync) {
    let chunk = items.len().div_ceil(threads.max(1)).max(1);
    if chunk >= items.len() {
        items.iter_mut().for_each(work);
        return;
    }
    let work = &work;
    thread::scope(|scope| {
        for part in items.chunks_mut(chunk) {
            scope.spawn(move || part.iter_mut().for_each(work));
        }
    });
}

/// Runs `work`; a panic becomes its message.
pub fn attempt<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| {
        let text = panic.downcast_ref::<&str>().map(|s| (*s).to_owned());
        let text = text.or_else(|| panic.downcast_ref::<String>().cloned());
        text.unwrap_or_else(|| "no message".into())
    })
}

/// Locks a mutex that an [`attempt`] may have poisoned. An analysis that panics leaves what these guard whole.
pub fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
