//! Checks a priority queue, which returns the greatest value first.
//!
//! A value never blocks a greater one. So values are placed from the greatest to the least: each leaves at the first instant
//! of its pop at which no greater one must be in the queue, which determines how long it must be in the queue itself.

use super::patterns::{Fault, Moment, Rule, Stay};
use crate::op::NEVER;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// Stretches of time that do not overlap, by their beginning. Their ends do not belong to them.
#[derive(Default)]
struct Stretches(BTreeMap<u64, u64>);

impl Stretches {
    /// The stretch that covers an instant.
    fn around(&self, instant: u64) -> Option<(u64, u64)> {
        let (from, to) = self.0.range(..instant).next_back()?;
        (*to > instant).then_some((*from, *to))
    }

    fn add(&mut self, mut from: u64, mut to: u64) {
        while let Some((f, t)) = self.0.range(..to).next_back().map(|(f, t)| (*f, *t))
            && t > from
        {
            self.0.remove(&f);
            (from, to) = (from.min(f), to.max(t));
        }
        self.0.insert(from, to);
    }
}

/// Moves the earliest moment of each pop to the first at which no greater value must be inside.
pub(super) fn delay(stays: &mut [Stay]) -> Result<(), Fault> {
    stays.sort_unstable_by_key(|s| Reverse(s.value));
    let mut greater = Stretches::default();
    for at in 0..stays.len() {
        let stay = stays[at];
        if stay.dequeue.is_some()
            && let Some((from, to)) = greater.around(stay.deq.0)
        {
            if to > stay.deq.1 {
                let before = &stays[..at];
                let first = before.iter().find(|s| s.enq.1 == from).map(|s| s.enqueue);
                let last = before.iter().find(|s| s.deq.0 == to);
                let last = last.map(|s| s.dequeue.unwrap_or(s.enqueue));
                let ops = [stay.dequeue, first, last].into_iter().flatten().collect();
                return Err(Fault { rule: Rule::Outranked(stay.value), ops });
            }
            stays[at].deq.0 = to;
        }
        if stay.enq.1 < stays[at].deq.0 {
            greater.add(stay.enq.1, stays[at].deq.0);
        }
    }
    Ok(())
}

/// Moments for the pushes and pops of values that [`delay`] has ordered.
pub(super) fn moments(stays: &[Stay]) -> Vec<Moment> {
    let mut moments = Vec::with_capacity(2 * stays.len());
    // What would come and go at the end of time, both of unknown outcome, need not take effect.
    let real = |(_, stay): &(i64, &Stay)| stay.enq.1.min(stay.deq.0) != NEVER;
    for (rank, stay) in (0i64..).zip(stays).filter(real) {
        if stay.enq.1 >= stay.deq.0 {
            moments.extend(stay.at_once());
            continue;
        }
        moments.push((stay.enq.1, 2, rank, stay.enqueue.invoke));
        let pop = stay.dequeue.filter(|_| stay.deq.0 != NEVER);
        moments.extend(pop.map(|pop| (stay.deq.0, 0, rank, pop.invoke)));
    }
    moments
}
