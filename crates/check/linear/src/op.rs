//! Low-level operations: an interval of events, with a request and its result.

use rustc_hash::FxHashSet;

/// The return event of an operation that never returns.
pub(crate) const NEVER: u64 = u64::MAX;

/// One operation on one object.
///
/// Events are numbers below 2^63 that increase with time: positions in a history, or nanoseconds from one clock. An operation happens
/// before another only if it returned strictly before the other was invoked; intervals that touch overlap. `call` holds the request
/// together with its result. Failed operations did not happen, so they never become an `Op`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Op<C> {
    /// The client, if the history records it.
    pub process: Option<u32>,
    /// The event at which it was invoked.
    pub invoke: u64,
    /// The event at which it returned, not before its invocation. `None`: its outcome is unknown, so it may take effect at any later time, or
    /// never.
    pub ret: Option<u64>,
    /// The request and its result.
    pub call: C,
}

impl<C> Op<C> {
    /// The event at which it returned, or a position after every event.
    pub(crate) fn returned(&self) -> u64 {
        self.ret.unwrap_or(NEVER)
    }

    /// A reference that identifies this operation.
    pub fn id(&self) -> OpRef {
        OpRef { invoke: self.invoke, ret: self.ret }
    }
}

/// Identifies an operation by its events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct OpRef {
    /// The event at which it was invoked.
    pub invoke: u64,
    /// The event at which it returned, if it did.
    pub ret: Option<u64>,
}

impl OpRef {
    /// The event number that reports use for it: its completion, or its invocation if it has none.
    pub fn shown(self) -> u64 {
        self.ret.unwrap_or(self.invoke)
    }
}

impl std::fmt::Display for OpRef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "operation {}", self.shown())
    }
}

/// The events of all returns, those of operations that failed included, ascending.
pub(crate) fn returns<C>(ops: &[Op<C>], aborted: &[(u32, OpRef)]) -> Vec<u64> {
    let mut returns: Vec<u64> = ops.iter().filter_map(|o| o.ret).collect();
    returns.extend(aborted.iter().map(|(_, id)| id.shown()));
    returns.sort_unstable();
    returns.dedup();
    returns
}

/// The failed writes as of event `before`. Those that fail later are still open at that point, so `write` turns their values into
/// operations of unknown outcome. A failing write is dropped if another write has the same value (see `written`), because the monitors need
/// unique values.
pub(crate) fn aborted_before<C>(
    aborted: &[(u32, OpRef)],
    before: u64,
    ops: &mut Vec<Op<C>>,
    written: impl Iterator<Item = u32>,
    write: impl Fn(u32) -> C,
) -> Vec<(u32, OpRef)> {
    if aborted.is_empty() {
        return Vec::new();
    }
    let mut written: FxHashSet<u32> = written.collect();
    let mut failed = Vec::new();
    for (value, id) in aborted.iter().filter(|(_, id)| id.invoke < before) {
        if id.shown() < before {
            failed.push((*value, *id));
        } else if written.insert(*value) {
            ops.push(Op { process: None, invoke: id.invoke, ret: None, call: write(*value) });
        }
    }
    failed
}

/// The first event (a return) whose prefix is broken.
///
/// `guess` is where to look first, ideally an event soon after it. `returns` are the events of all returns in ascending order.
/// `holds(before)` returns whether the events before `before` are linearizable; it must be false for the whole history. Linearizability is
/// prefix-closed, so this gallops from the guess and then bisects.
pub(crate) fn first_broken(guess: u64, returns: &[u64], mut holds: impl FnMut(u64) -> bool) -> u64 {
    let Some(last) = returns.len().checked_sub(1) else { return guess };
    let mut at = returns.partition_point(|r| *r < guess).min(last);
    let mut stride = 1;
    // The answer is in low..=high.
    let (mut low, mut high) = (0, last);
    if at < last && holds(returns[at] + 1) {
        low = at + 1;
        while low + stride <= high && holds(returns[low + stride - 1] + 1) {
            low += stride;
            stride *= 4;
        }
        high = high.min(low + stride - 1);
    } else {
        high = at;
        while at > 0 {
            at = at.saturating_sub(stride);
            stride *= 4;
            if holds(returns[at] + 1) {
                low = at + 1;
                break;
            }
            high = at;
        }
    }
    while low < high {
        let middle = low + (high - low) / 2;
        if holds(returns[middle] + 1) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    returns[low]
}

#[cfg(test)]
mod tests {
    use super::first_broken;

    #[test]
    fn the_first_broken_return_is_found_from_every_guess() {
        let returns: Vec<u64> = (0..100).map(|i| 3 * i + 1).collect();
        for broken in 0..100 {
            for guess in [0, 1, 50, 148, 149, 297, 298, 900, u64::MAX] {
                let at = first_broken(guess, &returns, |before| before <= returns[broken]);
                assert_eq!(at, returns[broken], "guess {guess}");
            }
        }
    }
}
