//! Which records of two sides are missing or repeated, by the ids as they were read.

use super::spelling::plain;
use super::{Item, Side};
use crate::event::Kind;
use crate::intern::Interner;
use crate::printed::Sides;
use rustc_hash::FxHashMap;

/// How often an id occurs.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Count {
    pub(super) is_sent: bool,
    pub(super) owed: u32,
    pub(super) allowed: u32,
    pub(super) received: u32,
}

pub(super) struct Comparison<'a> {
    pub(super) sent: &'a Side,
    pub(super) received: &'a Side,
    pub(super) promised: Sides,
    counts: Vec<Count>,
    pub(super) missing: Vec<&'a Item>,
    pub(super) repeated: Vec<&'a Item>,
    /// What nobody sent.
    pub(super) strangers: Vec<&'a Item>,
    pub(super) matched: Vec<&'a Item>,
}

/// Numbers the ids of both sides. A received one gets the spelling in which it was sent, if only one fits.
pub(super) fn number(sent: &mut Side, received: &mut Side) -> Interner {
    let mut ids = Interner::for_texts(sent.items.len());
    sent.items.iter_mut().for_each(|item| item.number = ids.intern_str(&item.id));
    let mut unmatched = Vec::new();
    for item in &mut received.items {
        match ids.get_str(&item.id) {
            Some(number) => item.number = number,
            None => unmatched.push(item),
        }
    }
    let spellings = unmatched.iter().map(|item| (plain(&item.id).into_owned(), Vec::new()));
    let mut spellings: FxHashMap<String, Vec<&Item>> = spellings.collect();
    for item in sent.items.iter().take_while(|_| !unmatched.is_empty()) {
        if let Some(fitting) = spellings.get_mut(&*plain(&item.id))
            && fitting.first().is_none_or(|first| first.number != item.number)
        {
            fitting.push(item);
        }
    }
    for item in unmatched {
        if let [only] = spellings[&*plain(&item.id)][..] {
            item.id.clone_from(&only.id);
        }
        item.number = ids.intern_str(&item.id);
    }
    ids
}

/// The occurrences of this many ids, by their numbers.
pub(super) fn counts(sent: &Side, received: &Side, ids: usize) -> Vec<Count> {
    let mut counts = vec![Count::default(); ids];
    for item in &sent.items {
        let count = &mut counts[item.number as usize];
        count.is_sent = true;
        count.owed += u32::from(item.kind == Kind::Ok);
        count.allowed += u32::from(item.kind != Kind::Fail);
    }
    received.items.iter().for_each(|item| counts[item.number as usize].received += 1);
    counts
}

impl<'a> Comparison<'a> {
    pub(super) fn of(sent: &'a Side, received: &'a Side, ids: usize, promised: Sides) -> Self {
        let counts = counts(sent, received, ids);
        let count = |item: &Item| counts[item.number as usize];
        let missing =
            sent.items.iter().filter(|item| count(item).received < count(item).owed).collect();
        let (mut matched, mut strangers, mut repeated) = (Vec::new(), Vec::new(), Vec::new());
        for item in &received.items {
            let Count { is_sent, allowed, received, .. } = count(item);
            if is_sent { &mut matched } else { &mut strangers }.push(item);
            repeated.extend((is_sent && received > allowed).then_some(item));
        }
        Comparison { sent, received, promised, counts, missing, repeated, strangers, matched }
    }

    pub(super) fn count(&self, item: &Item) -> Count {
        self.counts[item.number as usize]
    }

    /// Whether a record is missing that had to arrive.
    pub(super) fn has_loss(&self) -> bool {
        self.promised.at_least_once && !self.missing.is_empty()
    }

    /// Whether one arrived more often than it may.
    pub(super) fn has_copy(&self) -> bool {
        self.promised.at_most_once && !self.repeated.is_empty()
    }

    pub(super) fn is_broken(&self) -> bool {
        self.has_loss() || self.has_copy()
    }
}
