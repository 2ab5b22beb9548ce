//! Matches the ids that were sent with those that were received.

use perjury_history::{History, KeyId, Kind, MopRef, ValueId};
use std::collections::{BTreeMap, HashMap};

/// How many ids of each side the report shows.
pub(super) const SHOWN: usize = 3;

/// A record of either side.
#[derive(Debug, Clone, Copy)]
pub(super) struct Item {
    pub(super) row: usize,
    pub(super) key: KeyId,
    pub(super) offset: Option<i64>,
    pub(super) id: ValueId,
}

/// What became of a record that was sent.
#[derive(Debug)]
pub(super) struct Fate {
    pub(super) sent: Item,
    pub(super) arrival: Option<Item>,
    /// The first arrival too many, and how often its id was sent and received.
    pub(super) repetition: Option<(Item, usize, usize)>,
    /// The arrival of a record that it changed places with.
    pub(super) swapped_with: Option<Item>,
    /// Whether nothing arrived of what was sent to its partition from it on.
    pub(super) is_last: bool,
}

impl Fate {
    fn of(sent: Item, arrival: Option<Item>) -> Fate {
        Fate { sent, arrival, repetition: None, swapped_with: None, is_last: false }
    }
}

/// The records of both sides.
#[derive(Debug, Default)]
pub(super) struct Matching {
    pub(super) fates: Vec<Fate>,
    /// The records that arrived although they were only sent in aborted transactions.
    pub(super) aborted: Vec<Fate>,
    pub(super) received: u64,
    /// The first arrivals.
    pub(super) firsts: Vec<Item>,
    /// The arrivals of ids that nobody sent.
    pub(super) strangers: Vec<Item>,
}

/// The occurrences of one id.
#[derive(Debug, Default)]
struct Occurrences {
    sent: usize,
    /// Sends of unknown outcome.
    tried: usize,
    matched: usize,
    arrivals: Vec<Item>,
}

impl Matching {
    pub(super) fn of(history: &History) -> Matching {
        let mut ids: HashMap<ValueId, Occurrences> = HashMap::new();
        let (mut sent, mut aborted, mut matching) = (Vec::new(), Vec::new(), Matching::default());
        for (row, mop) in
            (0..history.len()).flat_map(|row| history.mops(row).map(move |mop| (row, mop)))
        {
            let MopRef::Send { key, value: id, offset, .. } = mop else { continue };
            let own = ids.entry(id).or_default();
            own.sent += usize::from(history.kind(row) == Kind::Ok);
            match history.kind(row) {
                Kind::Ok => sent.push(Item { row, key, offset, id }),
                Kind::Fail => aborted.push(Item { row, key, offset, id }),
                _ => own.tried += 1,
            }
        }
        for (row, group) in
            (0..history.len()).flat_map(|row| history.polled(row).map(move |one| (row, one)))
        {
            for (offset, id, _) in group.with_metas() {
                let list =
                    ids.get_mut(&id).map_or(&mut matching.strangers, |own| &mut own.arrivals);
                list.push(Item { row, key: group.key, offset, id });
                matching.firsts.extend(list.last().filter(|_| matching.received < SHOWN as u64));
                matching.received += 1;
            }
        }
        for sent in aborted {
            let own = ids.get_mut(&sent.id).filter(|own| own.sent + own.tried == 0);
            let arrival = own.and_then(|own| own.arrivals.pop());
            matching.aborted.extend(arrival.map(|_| Fate::of(sent, arrival)));
        }
        // The records that went from one partition to another, in the order of their sends.
        let mut routes: BTreeMap<(KeyId, KeyId), Vec<(usize, Item)>> = BTreeMap::new();
        for (at, sent) in sent.into_iter().enumerate() {
            let own = ids.entry(sent.id).or_default();
            let (arrival, allowed) = (own.arrivals.get(own.matched).copied(), own.sent + own.tried);
            let surplus = own.arrivals.get(allowed + own.matched);
            let repetition = surplus.map(|surplus| (*surplus, allowed, own.arrivals.len()));
            own.matched += 1;
            // Of an id that was sent twice, nobody knows which record arrived when.
            if let Some(arrival) = arrival.filter(|_| allowed == 1) {
                routes.entry((sent.key, arrival.key)).or_default().push((at, arrival));
            }
            matching.fates.push(Fate { repetition, ..Fate::of(sent, arrival) });
        }
        for (at, other) in routes.values().flat_map(|route| out_of_order(route)) {
            matching.fates[at].swapped_with = Some(other);
        }
        let mut is_reached: HashMap<KeyId, bool> = HashMap::new();
        for fate in matching.fates.iter_mut().rev() {
            let is_reached = is_reached.entry(fate.sent.key).or_default();
            *is_reached |= fate.arrival.is_some();
            fate.is_last = !*is_reached;
        }
        matching
    }
}

/// The records outside a longest sequence that arrived in order, each with a neighbour in that sequence that it changed places with.
fn out_of_order(route: &[(usize, Item)]) -> Vec<(usize, Item)> {
    let row = |at: usize| route[at].1.row;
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
