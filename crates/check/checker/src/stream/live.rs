//! The live check: decides when the window is checked, and reports each violation once.

use super::definite;
use super::tally::Tally;
use super::window::Window;
use crate::options::Options;
use perjury_history::{Event, Header, Scalar};
use rustc_hash::FxHashMap;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// The [weight](Event::weight) of events that the window may hold for each of its values. Empty polls bring none.
const WEIGHT_A_VALUE: usize = 1_024;
/// What any check costs, as a weight.
const CHECK_WEIGHT: usize = 16 << 10;
/// How much may be checked ahead of time before any event has paid for it. It covers a short history that is asked about at every event.
const FIRST_CREDIT: usize = 16 << 20;
/// How many checks of the whole window can be saved up besides.
const CHECKS_SAVED: usize = 4;

/// Bounds of a [`Live`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LiveOptions {
    /// How many values to remember across all topic-partitions, at a few hundred bytes each with their events. When there are more,
    /// the older half is forgotten: violations may then be missed, but none is invented.
    pub window: usize,
    /// How many violations are listed; all are counted.
    pub listed_max: usize,
}

impl Default for LiveOptions {
    fn default() -> Self {
        LiveOptions { window: 262_144, listed_max: 256 }
    }
}

/// A violation that no later event can undo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LiveViolation {
    /// The anomaly's name.
    pub anomaly: &'static str,
    /// The index of the event with which it became definite: the last of those that prove it.
    pub event: u64,
    /// The events that prove it, ascending.
    pub ops: Vec<u64>,
    /// The topic-partition.
    pub key: String,
    /// The offset, where there is one.
    pub offset: Option<i64>,
    /// The value.
    pub value: Option<Scalar>,
    /// The proof in a sentence.
    pub sentence: String,
}

/// The current state of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct Status {
    /// Events processed.
    pub events: u64,
    /// Topic-partitions seen.
    pub keys: usize,
    /// Acknowledged sends.
    pub acknowledged: u64,
    /// Acknowledged values that no ok operation has read yet.
    pub unread: u64,
    /// Unread values that ok reads of their topic-partition went past. Any that remain at the end are lost.
    pub passed_over: u64,
    /// Violations so far.
    pub violations: u64,
    /// Values remembered.
    pub remembered: usize,
}

/// A live check in bounded memory. The module's documentation lists what it can detect.
#[derive(Debug)]
pub struct Live {
    options: Options,
    bounds: LiveOptions,
    window: Window,
    tally: Tally,
    found: Found,
    /// Set once somebody has asked since the last event: what was found then, if the window was checked.
    answer: OnceLock<Option<Found>>,
    /// The weight of the events since the window was last checked, and since somebody last asked.
    unchecked: usize,
    unasked: usize,
    /// The weight that may be checked ahead of time. Each event adds its own, so the cost of an event is constant on average.
    credit: usize,
    /// How many events there were when some were last forgotten.
    forgot_at: u64,
}

/// What identifies a case in every window that shows it.
type Case = (&'static str, String, Option<i64>, Option<Scalar>, Option<u64>);

/// The violations so far.
#[derive(Debug, Clone, Default)]
struct Found {
    listed: Vec<LiveViolation>,
    counts: BTreeMap<&'static str, u64>,
    /// The cases that the window may show again, each with the number of events when it last did.
    cases: FxHashMap<Case, u64>,
}

impl LiveViolation {
    fn case(&self) -> Case {
        let (anomaly, key) = (self.anomaly, self.key.clone());
        match anomaly {
            // These gain evidence as more consumers read the records.
            "inconsistent-offsets" => (anomaly, key, self.offset, None, None),
            "duplicate" | "wrong-acknowledged-offset" | "phantom-read" | "realtime-order" => {
                (anomaly, key, None, self.value.clone(), None)
            }
            _ => (anomaly, key, self.offset, self.value.clone(), Some(self.event)),
        }
    }
}

impl Live {
    /// Starts a live check. The header's configuration and the options determine what counts as a violation.
    pub fn new(header: &Header, options: &Options, bounds: LiveOptions) -> Self {
        Live {
            options: definite::options(header, options),
            bounds: LiveOptions { window: bounds.window.max(1), ..bounds },
            window: Window::new(header),
            tally: Tally::default(),
            found: Found::default(),
            answer: OnceLock::new(),
            unchecked: 0,
            unasked: 0,
            credit: FIRST_CREDIT,
            forgot_at: 0,
        }
    }

    /// The violations so far, in the order in which they became definite, as many as the bounds allow.
    pub fn violations(&self) -> &[LiveViolation] {
        &self.found().listed
    }

    /// How many violations of each name there are so far.
    pub fn counts(&self) -> &BTreeMap<&'static str, u64> {
        &self.found().counts
    }

    /// The current state of the run.
    pub fn status(&self) -> Status {
        Status { violations: self.counts().values().sum(), ..self.tally.status() }
    }

    /// Processes the next event. Its position is its index.
    pub fn push(&mut self, event: &Event) {
        if let Some(answer) = self.answer.take() {
            if let Some(found) = answer {
                let cost = if self.is_paid_for() { 0 } else { self.cost() };
                self.credit = self.credit.saturating_sub(cost);
                self.settle(found);
            }
            self.unasked = 0;
        }
        let weight = self.window.push(event);
        self.tally.push(event);
        self.unchecked += weight;
        self.unasked += weight;
        self.credit = (self.credit + weight).min(FIRST_CREDIT + CHECKS_SAVED * self.cost());
        let weight_max = self.bounds.window.saturating_mul(WEIGHT_A_VALUE);
        if self.tally.status().remembered > self.bounds.window || self.window.weight() > weight_max
        {
            self.settle(self.checked());
            self.forget(
                self.tally.since(self.bounds.window / 2).max(self.window.since(weight_max / 2)),
            );
        }
    }

    /// What is definite by now. The window is checked first if that is due.
    fn found(&self) -> &Found {
        let is_due = || {
            let is_urgent = self.tally.is_irregular && self.credit >= self.cost();
            self.unchecked > 0 && (is_urgent || self.is_paid_for())
        };
        self.answer.get_or_init(|| is_due().then(|| self.checked())).as_ref().unwrap_or(&self.found)
    }

    fn cost(&self) -> usize {
        self.window.whole_weight() + CHECK_WEIGHT
    }

    /// Whether so much is new that a check adds only a constant to the cost of each new event.
    fn is_paid_for(&self) -> bool {
        self.unchecked.max(self.unasked) >= self.window.whole_weight() / 2
    }

    /// The violations so far, with those that the window shows now.
    fn checked(&self) -> Found {
        let mut found = self.found.clone();
        let all = definite::violations(&self.window, &self.options, &self.tally);
        let events = self.tally.status().events;
        for violation in all {
            let is_new = found.cases.insert(violation.case(), events).is_none();
            // Earlier events were checked while more was known.
            if is_new && violation.event >= self.forgot_at {
                *found.counts.entry(violation.anomaly).or_default() += 1;
                if found.listed.len() < self.bounds.listed_max {
                    found.listed.push(violation);
                }
            }
        }
        found
    }

    fn settle(&mut self, found: Found) {
        self.found = found;
        self.unchecked = 0;
        self.tally.is_irregular = false;
    }

    /// Forgets the events before this one.
    fn forget(&mut self, until: u64) {
        self.window.forget(until);
        self.tally.forget(until);
        self.found.cases.retain(|_, shown| *shown > until);
        self.forgot_at = self.tally.status().events;
    }
}
