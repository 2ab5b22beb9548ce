//! Matches the ids that were sent with those that were received.

use perjury_history::{History, KeyId, Kind, MopRef, ValueId};
use std::collections::{BTreeMap, HashMap};

/// A record of either side.
#[derive(Debug, Clone, Copy)]
pub(super) struct Item {
    pub(super) row: usize,
    pub(super) key: KeyId,
    pub(super) offset: Option<i64>,
    pub(super) id: ValueId,
}

/// The records of both sides, in the order of their rows.
#[derive(Debug, Default)]
pub(super) struct Records {
    sent: Vec<Item>,
    pub(super) received: Vec<Item>,
}

impl Records {
    pub(super) fn of(history: &History) -> Records {
        let half = || Vec::with_capacity(history.len() / 2);
        let mut all = Records { sent: half(), received: half() };
        for row in 0..history.len() {
            for mop in history.mops(row) {
                if let MopRef::Send { key, value: id, offset, .. } = mop {
                    all.sent.push(Item { row, key, offset, id });
                }
            }
            for group in history.polled(row) {
                for (offset, id, _) in group.with_metas() {
                    all.received.push(Item { row, key: group.key, offset, id });
                }
            }
        }
        all
    }
}

/// What became of a record that was sent.
#[derive(Debug)]
pub(super) struct Fate<'r> {
    pub(super) sent: &'r Item,
    pub(super) arrival: Option<&'r Item>,
    /// The first arrival too many, and how often its id was sent and received.
    pub(super) repetition: Option<(&'r Item, u32, u32)>,
    /// The arrival of a record that it changed places with.
    pub(super) swapped_with: Option<&'r Item>,
    /// Whether nothing arrived of what was sent to its partition from it on.
    pub(super) is_last: bool,
}

impl<'r> Fate<'r> {
    fn of(sent: &'r Item, arrival: Option<&'r Item>) -> Self {
        Fate { sent, arrival, repetition: None, swapped_with: None, is_last: false }
    }
}

/// The fates of all records.
#[derive(Debug, Default)]
pub(super) struct Matching<'r> {
    pub(super) fates: Vec<Fate<'r>>,
    /// The records that arrived although they were only sent in aborted transactions.
    pub(super) aborted: Vec<Fate<'r>>,
    /// The arrivals of ids that nobody sent.
    pub(super) strangers: Vec<&'r Item>,
}

/// The occurrences of one id.
#[derive(Debug, Default, Clone, Copy)]
struct Occurrences {
    is_sent: bool,
    /// Sends that succeeded or may have.
    allowed: u32,
    matched: u32,
    arrivals: u32,
    /// The position of its first arrival among the received records.
    first: usize,
}

/// The occurrences of all ids. Those that are text have consecutive codes, and need no hashing.
#[derive(Debug, Default)]
struct Ids {
    texts: Vec<Occurrences>,
    others: HashMap<ValueId, Occurrences>,
}

impl Ids {
    fn get(&mut self, id: ValueId) -> &mut Occurrences {
        let at = usize::try_from(id.0.abs_diff(i64::MIN)).unwrap_or(usize::MAX);
        self.texts.get_mut(at).unwrap_or_else(|| self.others.entry(id).or_default())
    }
}

impl<'r> Matching<'r> {
    pub(super) fn of(history: &History, Records { sent, received }: &'r Records) -> Self {
        let mut ids = Ids { texts: vec![Occurrences::default(); sent.len()], ..Ids::default() };
        let mut matching =
            Matching { fates: Vec::with_capacity(sent.len()), ..Matching::default() };
        for item in sent {
            let own = ids.get(item.id);
            own.is_sent = true;
            own.allowed += u32::from(history.kind(item.row) != Kind::Fail);
        }
        let mut later: HashMap<(ValueId, u32), usize> = HashMap::new();
        for (at, item) in received.iter().enumerate() {
            let own = ids.get(item.id);
            match own.arrivals {
                _ if !own.is_sent => matching.strangers.push(item),
                0 => own.first = at,
                nth => drop(later.insert((item.id, nth), at)),
            }
            own.arrivals += 1;
        }
        // The records that went from one partition to another, in the order of their sends, each with the position of its arrival.
        let mut routes: BTreeMap<(KeyId, KeyId), Vec<(usize, usize)>> = BTreeMap::new();
        for sent in sent {
            let own = ids.get(sent.id);
            let Occurrences { allowed, matched, arrivals, first, .. } = *own;
            let nth = |n: u32| {
                (n < arrivals).then(|| &received[if n == 0 { first } else { later[&(sent.id, n)] }])
            };
            match (history.kind(sent.row), nth(matched)) {
                (Kind::Ok, arrival) => {
                    // Of an id that was sent twice, nobody knows which record arrived when.
                    if let Some(arrival) = arrival.filter(|_| allowed == 1) {
                        routes
                            .entry((sent.key, arrival.key))
                            .or_default()
                            .push((matching.fates.len(), first));
                    }
                    let repetition =
                        nth(allowed + matched).map(|surplus| (surplus, allowed, arrivals));
                    matching.fates.push(Fate { repetition, ..Fate::of(sent, arrival) });
                }
                (Kind::Fail, arrival @ Some(_)) if allowed == 0 => {
                    matching.aborted.push(Fate::of(sent, arrival))
                }
                _ => continue,
            }
            own.matched += 1;
        }
        for (at, other) in routes.values().flat_map(|route| out_of_order(route)) {
            matching.fates[at].swapped_with = Some(&received[other]);
        }
        let mut is_reached: BTreeMap<KeyId, bool> = BTreeMap::new();
        for fate in matching.fates.iter_mut().rev() {
            let is_reached = is_reached.entry(fate.sent.key).or_default();
            *is_reached |= fate.arrival.is_some();
            fate.is_last = !*is_reached;
        }
        matching
    }
}

/// The records outside a longest sequence that arrived in order, each with a neighbour in that sequence that it changed places with.
fn out_of_order(route: &[(usize, usize)]) -> Vec<(usize, usize)> {
    if route.is_sorted_by_key(|(_, arrival)| arrival) {
        return Vec::new();
    }
    let row = |at: usize| route[at].1;
    let (mut ends, mut before): (Vec<usize>, Vec<Option<usize>>) = (Vec::new(), Vec::new());
    for at in 0..route.len() {
        let length = ends.partition_point(|end| row(*end) <= row(at));
        before.push(length.checked_sub(1).map(|shorter| ends[shorter]));
        ends.resize(ends.len().max(length + 1), at);
        ends[length] = at;
    }
    let mut kept: Vec<usize> =
        std::iter::successors(ends.last().copied(), |at| before[*at]).collect();
    kept.reverse();
    let swapped = |at: usize| {
        let next = kept.binary_search(&at).err()?;
        let overtook = kept.get(next).filter(|later| row(**later) < row(at));
        Some((route[at].0, route[*overtook.or(kept[..next].last())?].1))
    };
    (0..route.len()).filter_map(swapped).collect()
}
