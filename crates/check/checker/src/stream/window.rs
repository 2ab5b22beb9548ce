//! The recent events of a history, as a history of their own.

use super::carried;
use perjury_history::{Claim, Event, Header, History, HistoryBuilder, Part, Payload};
use std::collections::{BTreeSet, VecDeque};

/// A few [`carried`] rows, and after them every event from one on.
#[derive(Debug)]
pub(super) struct Window {
    rows: HistoryBuilder,
    /// The part of its run that the whole history is.
    part: Part,
    /// How many rows are carried, and their weight.
    carried: usize,
    carried_weight: usize,
    /// The index of the first event after them.
    start: u64,
    /// The [weight](Event::weight) of each event from there on, and their sum.
    weights: VecDeque<usize>,
    weight: usize,
    /// The claims that the window lacks, whatever the history says.
    lost: BTreeSet<Claim>,
}

impl Window {
    pub(super) fn new(header: &Header) -> Self {
        Window {
            rows: HistoryBuilder::new(header.clone()),
            part: header.part.unwrap_or_default(),
            carried: 0,
            carried_weight: 0,
            start: 0,
            weights: VecDeque::new(),
            weight: 0,
            lost: BTreeSet::from([Claim::Ended]),
        }
    }

    /// Appends an event, and returns its weight.
    pub(super) fn push(&mut self, event: &Event) -> usize {
        let weight = event.weight();
        self.rows.push(event);
        self.weights.push_back(weight);
        self.weight += weight;
        weight
    }

    pub(super) fn history(&self) -> &History {
        self.rows.so_far()
    }

    /// The weight of the recent events.
    pub(super) fn weight(&self) -> usize {
        self.weight
    }

    /// The weight of all rows.
    pub(super) fn whole_weight(&self) -> usize {
        self.weight + self.carried_weight
    }

    pub(super) fn lost(&self) -> &BTreeSet<Claim> {
        &self.lost
    }

    /// Whether nothing was forgotten.
    pub(super) fn is_whole(&self) -> bool {
        self.start == 0
    }

    /// The index of a row's event in the whole history; `None` for a carried row, which lacks its records and its neighbours.
    pub(super) fn event(&self, row: u64) -> Option<u64> {
        Some(self.start + row.checked_sub(self.carried as u64)?)
    }

    /// The first event from which on the recent ones have at most this weight.
    pub(super) fn since(&self, weight: usize) -> u64 {
        let mut left = self.weight;
        let goes = |own: &&usize| {
            let is_over = left > weight;
            left -= **own;
            is_over
        };
        self.start + self.weights.iter().take_while(goes).count() as u64
    }

    /// Forgets the events before this one.
    pub(super) fn forget(&mut self, until: u64) {
        let gone = usize::try_from(until - self.start).unwrap_or(usize::MAX);
        let (old, cut) = (std::mem::take(&mut self.rows), self.carried + gone);
        let history = old.so_far();
        let (rows, lost) = carried::before(history, cut);
        self.carried = rows.len();
        self.lost.extend(lost.into_iter().chain([Claim::StartedEmpty]));
        self.start = until;
        self.weight -= self.weights.drain(..gone).sum::<usize>();
        // Sentences count events from the first of a part. This gives all but the carried ones their own numbers.
        let first = self.part.first + until - rows.len() as u64;
        let part = Some(Part { first, ..self.part });
        self.rows = HistoryBuilder::new(Header { part, ..history.header.clone() });
        self.carried_weight = 0;
        for row in rows {
            let mut event = history.event(row);
            if matches!(event.value, Payload::Mops(_)) && !carried::is_open(history, row, cut) {
                event.value = Payload::Mops(Vec::new());
            }
            self.carried_weight += event.weight();
            self.rows.push(&event);
        }
        (cut..history.len()).for_each(|row| self.rows.push(&history.event(row)));
    }
}
