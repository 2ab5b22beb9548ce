//! Files that do not say which column is the id. The ways of reading them that fit the other side must agree on the verdict.

use super::spelling::plain;
use super::{Item, Side};
use crate::event::Kind;
use crate::printed::Sides;
use crate::read_error::ReadErrorKind;
use rustc_hash::{FxHashMap, FxHashSet};
use std::borrow::Cow;
use std::cmp::Reverse;

/// How many received records show whether a way fits.
const SAMPLE: usize = 10_000;

/// A way for each side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    /// How many received records were sent.
    matched: usize,
    /// How many different ids were sent.
    distinct: usize,
    ways: Reverse<[usize; 2]>,
}

impl Item {
    fn id_in(&self, way: usize) -> &str {
        self.others[..way.min(self.others.len())].last().unwrap_or(&self.id)
    }
}

impl Side {
    fn ways(&self) -> &[String] {
        self.accounts
            .iter()
            .map(|(_, ways)| &ways[..])
            .max_by_key(|ways| ways.len())
            .unwrap_or_default()
    }

    fn ids(&self, way: usize, step: usize) -> impl Iterator<Item = Cow<'_, str>> {
        self.items
            .iter()
            .step_by(step)
            .filter(|item| item.kind == Kind::Ok && !item.is_empty)
            .map(move |item| plain(item.id_in(way)))
    }
}

fn fitting(sent: &Side, received: &Side) -> Vec<Fit> {
    let mut all = Vec::new();
    for one in 0..sent.ways().len() {
        let ids = FxHashSet::from_iter(sent.ids(one, 1));
        for other in 0..received.ways().len() {
            let matched = received
                .ids(other, 1 + received.items.len() / SAMPLE)
                .filter(|id| ids.contains(id))
                .count();
            all.push(Fit { matched, distinct: ids.len(), ways: Reverse([one, other]) });
        }
    }
    all.retain(|fit| fit.matched > 0);
    // A state or an amount matches well, and tells few records apart.
    for measure in [|fit: &Fit| fit.distinct, |fit: &Fit| fit.matched] {
        let most = all.iter().map(measure).max().unwrap_or_default();
        all.retain(|fit| 2 * measure(fit) > most);
    }
    all.sort_by_key(|fit| Reverse((fit.distinct, *fit)));
    all
}

fn is_kept(sent: &Side, received: &Side, [one, other]: [usize; 2], promised: Sides) -> bool {
    let mut owed = FxHashMap::<_, i64>::default();
    sent.ids(one, 1).for_each(|id| *owed.entry(id).or_default() += 1);
    received.ids(other, 1).for_each(|id| drop(owed.entry(id).and_modify(|n| *n -= 1)));
    !owed.values().any(|n| (promised.at_least_once && *n > 0) || (promised.at_most_once && *n < 0))
}

/// Gives each record its id, and says in the accounts which.
pub(super) fn choose(
    [sent, received]: [&mut Side; 2],
    promised: Sides,
) -> Result<(), ReadErrorKind> {
    let all = if sent.ways().len().max(received.ways().len()) > 1 {
        fitting(sent, received)
    } else {
        Vec::new()
    };
    let best = all.first().map_or([0; 2], |fit| fit.ways.0);
    let verdict = (all.len() > 1).then(|| is_kept(sent, received, best, promised));
    if let Some(rival) = all
        .iter()
        .skip(1)
        .find(|fit| Some(is_kept(sent, received, fit.ways.0, promised)) != verdict)
    {
        let [best, rival] = [best, rival.ways.0]
            .map(|[one, other]| format!("{} with {}", sent.ways()[one], received.ways()[other]));
        let advice = "Say which is the id, with --id NAME, --id key or --id line, or with a group (?<id>…) in --pattern";
        return Err(ReadErrorKind::open(
            format!("comparing {best} gives another verdict than comparing {rival}"),
            advice,
        ));
    }
    for (side, way) in [sent, received].into_iter().zip(best) {
        for item in &mut side.items {
            let own = way.min(item.others.len());
            item.others[..own]
                .last_mut()
                .into_iter()
                .for_each(|id| std::mem::swap(id, &mut item.id));
        }
        for (account, ways) in &mut side.accounts {
            account
                .taken_for
                .extend(ways.get(way).or(ways.last()).map(|way| format!(", compared by {way}")));
        }
    }
    Ok(())
}
