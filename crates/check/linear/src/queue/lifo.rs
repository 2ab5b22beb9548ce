//! Checks a stack by finding the value at the bottom.
//!
//! A value that can be pushed and popped at one instant constrains nothing. The others must be on the stack from the return of
//! their push to the invocation of their pop. Where such intervals overlap, the stack is never empty, so one value must lie at the
//! bottom throughout: one that could be pushed before the first of them and popped after the last. Any such value will do, so it
//! is removed and the rest is checked in the same way. If there is none, there is no linearization.

use super::patterns::{Fault, Moment, Rule, Stay};
use super::tree::{HIDDEN, Row};
use crate::op::NEVER;

/// Values that must be inside for a while, and time as a row of instants with the gaps between them.
struct Nesting<'s> {
    held: Vec<&'s Stay>,
    /// All ends of stretches, ascending. Instant `i` has place `2 i`, the gap after it `2 i + 1`.
    instants: Vec<u64>,
    /// By place: how many stretches cover it.
    cover: Row,
    /// By value: the invocation of its push, until that was early enough.
    early: Row,
    /// By value whose push was early enough: the return of its pop, negated.
    late: Row,
    /// All other times as numbers, ascending.
    times: Vec<u64>,
}

/// Moments for the pushes and pops of all values, or what shows that there are none.
pub(super) fn nest(stays: &[Stay]) -> Result<Vec<Moment>, Fault> {
    let mut moments = Vec::with_capacity(2 * stays.len());
    for stay in stays.iter().filter(|s| s.enq.1 >= s.deq.0) {
        moments.extend(stay.at_once());
    }
    let mut nesting = Nesting::of(stays.iter().filter(|s| s.enq.1 < s.deq.0).collect());
    let mut open = Vec::new();
    nesting.split(0, (2 * nesting.instants.len()).saturating_sub(1), &mut open);
    let mut number = 0;
    while let Some((from, to)) = open.pop() {
        let (start, end) = (nesting.instants[(from - 1) / 2], nesting.instants[to / 2]);
        let Some(at) = nesting.bottom(start, end) else { return Err(nesting.fault(start, end)) };
        let stay = nesting.held[at];
        number += 1;
        moments.push((start, 2, number, stay.enqueue.invoke));
        let pop = stay.dequeue.filter(|_| end != NEVER);
        moments.extend(pop.map(|pop| (end, 0, -number, pop.invoke)));
        let [first, last] = [stay.enq.1, stay.deq.0].map(|t| nesting.place(t));
        nesting.cover.add(first + 1..last, -1);
        nesting.split(from, to, &mut open);
    }
    Ok(moments)
}

impl<'s> Nesting<'s> {
    fn of(mut held: Vec<&'s Stay>) -> Self {
        held.sort_unstable_by_key(|s| s.enq.1);
        let sorted = |mut times: Vec<u64>| {
            times.sort_unstable();
            times.dedup();
            times
        };
        let instants = sorted(held.iter().flat_map(|s| [s.enq.1, s.deq.0]).collect());
        let times =
            sorted(held.iter().flat_map(|s| [s.enq.0, s.enq.1, s.deq.0, s.deq.1]).collect());
        let early: Vec<i64> = held.iter().map(|s| rank(&times, s.enq.0)).collect();
        let late: Vec<i64> = held.iter().map(|s| HIDDEN - rank(&times, s.deq.1)).collect();
        let cover = Row::new(&vec![0; 2 * instants.len()]);
        let (early, late) = (Row::new(&early), Row::new(&late));
        let mut nesting = Nesting { held, instants, cover, early, late, times };
        for stay in nesting.held.clone() {
            let [first, last] = [stay.enq.1, stay.deq.0].map(|t| nesting.place(t));
            nesting.cover.add(first + 1..last, 1);
        }
        nesting
    }

    fn place(&self, instant: u64) -> usize {
        2 * self.instants.partition_point(|i| *i < instant)
    }

    /// Finds the runs of places from `from` to before `to` that are covered, each as its first place and the one after its last.
    fn split(&mut self, mut from: usize, to: usize, runs: &mut Vec<(usize, usize)>) {
        while from < to {
            let end = self.cover.find(from..to, 0).unwrap_or(to);
            if from < end {
                runs.push((from, end));
            }
            if end < to {
                self.cover.add(end..end + 1, HIDDEN);
            }
            from = end + 1;
        }
    }

    /// Takes away a value that can be inside from `start` to `end`, among those that must be within that time.
    fn bottom(&mut self, start: u64, end: u64) -> Option<usize> {
        let first = self.held.partition_point(|s| s.enq.1 < start);
        let last = self.held.partition_point(|s| s.enq.1 < end);
        let (start, end) = (rank(&self.times, start), rank(&self.times, end));
        while let Some(at) = self.early.find(first..last, start) {
            self.early.add(at..at + 1, HIDDEN);
            self.late.add(at..at + 1, -HIDDEN);
        }
        let at = self.late.find(first..last, -end)?;
        self.late.add(at..at + 1, 2 * HIDDEN);
        Some(at)
    }

    fn fault(&self, start: u64, end: u64) -> Fault {
        let first = self.held.iter().find(|s| s.enq.1 == start);
        let last = self.held.iter().find(|s| s.deq.0 == end);
        let (Some(a), Some(b)) = (first, last) else {
            return Fault { rule: Rule::NoBottom, ops: Vec::new() };
        };
        let on_top = a.enq.1 < b.enq.0 && b.enq.1 < a.deq.0 && a.deq.1 < b.deq.0;
        let rule = if on_top { Rule::Buried(a.value, b.value) } else { Rule::NoBottom };
        let ops = match rule {
            Rule::NoBottom => [Some(a.enqueue), b.dequeue, None, None],
            _ => [Some(a.enqueue), Some(b.enqueue), a.dequeue, b.dequeue],
        };
        Fault { rule, ops: ops.into_iter().flatten().collect() }
    }
}

fn rank(times: &[u64], time: u64) -> i64 {
    if time == NEVER {
        return HIDDEN / 2;
    }
    i64::try_from(times.partition_point(|t| *t < time)).unwrap_or(HIDDEN / 2)
}
