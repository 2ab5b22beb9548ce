//! The rules whose violations are definite at once.

use super::live::Live;
use super::places::Place;
use crate::catalogue;
use crate::facts::faults::FaultTimeline;
use crate::facts::promises::{Promises, is_printed};
use crate::judgement::Judge;
use crate::options::Options;
use crate::report::Judgement;
use crate::words;
use perjury_history::{
    Acks, Event, F, Header, HistoryBuilder, IsolationLevel, Mop, OpError, Record, Scalar, SubVia,
};
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;
use std::collections::BTreeSet;

/// What counts as a violation.
#[derive(Debug)]
pub(super) struct Rules {
    promises: Promises,
    /// Whether consumers may see records of aborted transactions. In imported histories each consumer may have its own isolation
    /// level.
    pub(super) shows_aborted: bool,
    violations: BTreeSet<&'static str>,
    /// Whether the header says that consumers are assigned their topic-partitions and never subscribe.
    pub(super) assigned: bool,
}

impl Rules {
    pub(super) fn new(header: &Header, around: &FaultTimeline, options: &Options) -> Self {
        let empty = HistoryBuilder::new(header.clone()).finish();
        let promises = Promises::new(&empty, around, options);
        let judge = Judge { promises: &promises, options };
        let level = promises.config.isolation_level;
        let shows_committed = level == Some(IsolationLevel::ReadCommitted);
        // Whether a skipped record may be gone, or was aborted and the consumer one that reads committed, is known only at the end.
        let may_skip = promises.removes_records()
            || !promises.durable(None)
            || (promises.has_transactions && !shows_committed);
        let mut open = if may_skip { vec!["poll-skip", "int-poll-skip"] } else { Vec::new() };
        // How long a producer kept sending is also known only at the end.
        open.extend(promises.forgets_producers().map(|_| "duplicate"));
        // So is whether one of Kafka's tools stopped before it logged a send.
        open.extend(is_printed(&empty).then_some("duplicate"));
        // So is whether a record of a producer without idempotence is read at its acknowledged offset, and only there.
        let is_sure = promises.durable(None) && promises.is_idempotent();
        open.extend((!is_sure).then_some("int-nonmonotonic-send"));
        // So is whether another recorder knows all producers, and whether its clients shared a clock.
        if header.workload.is_none() {
            open.extend(["phantom-read", "realtime-order"]);
        }
        let broken = |e: &&catalogue::Entry| {
            options.rules.looks_for(e.name)
                && !open.contains(&e.name)
                && judge.rule(e).judgement == Judgement::Violation
        };
        let violations = catalogue::all().filter(broken).map(|e| e.name).collect();
        let via = &promises.config.sub_via;
        let assigned = !via.is_empty() && !via.contains(&SubVia::Subscribe);
        let shows_aborted = header.workload.is_none() || !shows_committed;
        Rules { violations, assigned, promises, shows_aborted }
    }

    pub(super) fn is_violation(&self, anomaly: &str) -> bool {
        self.violations.contains(anomaly)
    }

    /// Whether nobody says how topics are configured.
    pub(super) fn says_nothing_of_topics(&self) -> bool {
        self.promises.says_nothing_of_topics()
    }

    /// Whether a record may have been written although its send failed with this error.
    pub(super) fn leaves_open(&self, error: &OpError) -> bool {
        self.promises.leaves_open(error)
    }

    /// Whether such an operation takes effect as a whole or not at all.
    pub(super) fn atomic(&self, f: &F) -> bool {
        self.promises.atomic(f)
    }

    /// Whether the acknowledgement of this operation promises that the record stays.
    pub(super) fn is_durable(&self, event: &Event) -> bool {
        let acks = event.ext.get("acks").and_then(|acks| match acks.as_i64() {
            Some(n) => n.to_string().parse::<Acks>().ok(),
            None => acks.as_str()?.parse().ok(),
        });
        self.promises.durable(acks)
    }
}

impl Live {
    /// A value was seen at an offset: polled, or acknowledged there. `lasts` says whether it must stay.
    pub(super) fn place(
        &mut self,
        n: usize,
        offset: i64,
        value: &Scalar,
        (polled, lasts): (bool, bool),
    ) {
        let event = self.at();
        let key = self.keys.get_mut(n);
        if key.is_forgotten(offset) {
            return;
        }
        let place = key.places.get_or_insert(offset, || Place {
            value: value.clone(),
            event,
            polled,
            lasts,
            torn: false,
        });
        if place.value == *value {
            place.polled |= polled;
            place.lasts |= lasts;
        } else if place.value.to_string() == value.to_string() {
            self.is_deferred = true;
        } else if !place.torn && place.lasts && lasts {
            place.torn = true;
            let (before, seen) = (place.event, place.value.clone());
            let how = |polled| if polled { "polled" } else { "acknowledged" };
            let text = format!(
                "Offset {offset} of {} held value {seen} ({} by operation {before}) and then value {value} ({} by \
                 operation {event}).",
                self.keys.name(n),
                how(self.keys.get(n).places.get(offset).is_some_and(|p| p.polled)),
                how(polled),
                value = words::value(value),
                seen = words::value(&seen)
            );
            self.keys.get_mut(n).is_odd = true;
            let about = (n, Some(offset), Some(value));
            self.violate("inconsistent-offsets", vec![before, event], about, text);
        } else if !place.polled && polled {
            *place = Place { value: value.clone(), event, polled, lasts, torn: place.torn };
        }
        self.stand(n, offset, value);
    }

    /// A value is at an offset: is it elsewhere as well?
    fn stand(&mut self, n: usize, offset: i64, value: &Scalar) {
        let event = self.at();
        if self.may_be_older(n, offset) {
            return;
        }
        let known = self.keys.value(n, value);
        let Some(other) = known.offset.filter(|other| *other != offset) else {
            known.offset = Some(offset);
            return;
        };
        if known.twice || known.again || known.sent.is_none() {
            return;
        }
        known.twice = true;
        let sender = known.sent;
        let text = format!(
            "Value {value} of {} is at offset {other} and, as operation {event} shows, at offset {offset}.",
            self.keys.name(n),
            value = words::value(value)
        );
        self.keys.get_mut(n).is_odd = true;
        let ops = sender.into_iter().chain([event]).collect();
        self.violate("duplicate", ops, (n, Some(offset), Some(value)), text);
    }

    /// A value was read although its send failed.
    pub(super) fn aborted(&mut self, n: usize, value: &Scalar, read: u64, failed: u64) {
        let text = format!(
            "Operation {read} returned value {value} of {}, although operation {failed} had failed to send it.",
            self.keys.name(n),
            value = words::value(value)
        );
        self.violate("G1a", vec![read, failed], (n, None, Some(value)), text);
    }

    /// An acknowledged send comes before one that was acknowledged before it was invoked.
    pub(super) fn real_time(
        &mut self,
        n: usize,
        value: &Scalar,
        offset: i64,
        (above, acknowledged): (i64, u64),
        again: bool,
    ) {
        if offset >= above || again || self.keys.get(n).is_odd {
            return;
        }
        let text = format!(
            "Operation {acknowledged} was acknowledged at offset {above} of {} before value {value} was sent, which comes before it, at \
             offset {offset}.",
            self.keys.name(n),
            value = words::value(value)
        );
        let ops = vec![acknowledged, self.at()];
        self.violate("realtime-order", ops, (n, Some(offset), Some(value)), text);
    }

    /// A send is at or before the one that its process made before it.
    pub(super) fn sends_back(
        &mut self,
        anomaly: &'static str,
        n: usize,
        (event, before): (u64, i64),
        (value, offset): (&Scalar, i64),
    ) {
        if self.keys.get(n).is_odd {
            return;
        }
        let text = format!(
            "Operation {event} sent to offset {before} of {}, and the next send of that client, value {value} in operation {}, is at \
             offset {offset}.",
            self.keys.name(n),
            self.at(),
            value = words::value(value)
        );
        self.violate(anomaly, vec![event, self.at()], (n, Some(offset), Some(value)), text);
    }

    /// The next record that an operation or a process read of a topic-partition.
    pub(super) fn step(
        &mut self,
        [skip, back]: [&'static str; 2],
        n: usize,
        (event, before): (u64, i64),
        (value, offset): (&Scalar, i64),
    ) {
        if self.keys.get(n).is_odd || self.keys.get(n).is_forgotten(before) {
            return;
        }
        let name = self.keys.name(n);
        let at = self.at();
        let about = (n, Some(offset), Some(value));
        if offset <= before {
            let text = format!(
                "After offset {before} of {name} (operation {event}), operation {at} read value {value} at offset \
                 {offset}.",
                value = words::value(value)
            );
            return self.violate(back, vec![event, at], about, text);
        }
        let Some((missed, place)) = self.keys.get(n).between(before, offset) else { return };
        let text = format!(
            "From offset {before} of {name} (operation {event}) operation {at} continued at offset {offset}; value {} is at offset \
             {missed}, as operation {} showed.",
            words::value(&place.value),
            place.event,
        );
        let ops = vec![event, place.event, at];
        self.violate(skip, ops, about, text);
    }

    /// One polled record.
    pub(super) fn record(&mut self, n: usize, ok: bool, record: &Record) {
        let (at, value) = (self.at(), &record.value);
        let is_new = !self.keys.get(n).values.contains_key(value);
        let is_older = record.offset.is_some_and(|offset| self.may_be_older(n, offset));
        let known = self.keys.value(n, value);
        if let Some(failed) = known.failed.filter(|_| ok && !known.again && !is_older) {
            self.aborted(n, value, at, failed);
        }
        let known = self.keys.value(n, value);
        if ok && known.read.is_none() {
            known.read = Some(at);
            let (acked, passed) = (known.acknowledged.is_some(), known.passed);
            let status = self.status_mut();
            status.unread -= u64::from(acked && status.unread > 0);
            status.passed_over -= u64::from(passed && status.passed_over > 0);
        }
        if let Some(offset) = record.offset {
            self.place(n, offset, value, (true, true));
            if ok {
                self.reach(n, offset);
            }
        }
        let unsent = is_new && !self.keys.get(n).is_hazy && self.has_invocations;
        if unsent {
            let text = format!(
                "Operation {at} returned value {value} of {}, which no operation had sent.",
                self.keys.name(n),
                value = words::value(value)
            );
            self.violate("phantom-read", vec![at], (n, record.offset, Some(value)), text);
        }
        if let Some(what) = record.meta.as_ref().and_then(|m| m.corrupt.as_deref()) {
            let text = format!(
                "Operation {at} returned value {value} of {}; its {what} is not what was sent.",
                self.keys.name(n),
                value = words::value(value)
            );
            self.violate("corrupt-record", vec![at], (n, record.offset, Some(value)), text);
        }
    }

    /// Ok reads reached this offset: counts the acknowledged values below it that nobody has read.
    fn reach(&mut self, n: usize, offset: i64) {
        let key = self.keys.get_mut(n);
        let from = match key.reached {
            Some(reached) if reached >= offset => return,
            Some(reached) => reached.saturating_add(1),
            None => i64::MIN,
        };
        key.reached = Some(offset);
        let mut passed = 0;
        for place in key.places.range(from, offset).map(|(_, place)| &place.value) {
            if let Some(known) = key.values.get_mut(place)
                && known.acknowledged.is_some()
                && known.read.is_none()
                && !known.passed
            {
                known.passed = true;
                passed += 1;
            }
        }
        self.status_mut().passed_over += passed;
    }

    /// A transaction must not read what it sent itself. One case at most for each.
    pub(super) fn own_reads(
        &mut self,
        mops: &[Mop],
        own: &FxHashMap<(usize, &Scalar), Option<i64>>,
    ) {
        let groups = mops.iter().filter_map(|mop| match mop {
            Mop::Poll(Some(groups)) => Some(groups),
            _ => None,
        });
        for (key, records) in groups.flatten() {
            let n = self.keys.number(key);
            // An application may put a record back into its topic.
            let is_own = |record: &&Record| {
                own.get(&(n, &record.value)).is_some_and(|sent| match sent.zip(record.offset) {
                    Some((sent, polled)) => sent == polled,
                    None if is_tombstone(&record.value) => false,
                    None => self.keys.get(n).values.get(&record.value).is_none_or(|v| !v.again),
                })
            };
            if let Some(record) = records.iter().find(is_own) {
                let at = self.at();
                let text = format!(
                    "Operation {at} polled value {} of {key}, which it sent itself.",
                    words::value(&record.value)
                );
                let about = (n, record.offset, Some(&record.value));
                return self.violate("precommitted-read", vec![at], about, text);
            }
        }
    }
}

/// The topic-partitions that the operation's rebalance log names.
pub(super) fn rebalanced(event: &Event) -> FxHashSet<String> {
    let log = ["rebalance_log", "rebalance-log"].iter().find_map(|name| event.ext.get(*name));
    let entries = log.and_then(Value::as_array).into_iter().flatten();
    let keys = entries.filter_map(|entry| entry.get("keys")?.as_array()).flatten();
    keys.map(crate::facts::observed::to_text).collect()
}

/// Whether this is the value of a tombstone, which does not identify its record.
pub(super) fn is_tombstone(value: &Scalar) -> bool {
    matches!(value, Scalar::Str(text) if &**text == Scalar::TOMBSTONE)
}
