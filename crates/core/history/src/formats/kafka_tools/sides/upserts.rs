//! Records that a table need not hold: tombstones, what they deleted, and what a later record of the same id replaced.

use super::comparison::{Count, counts};
use super::{Basis, Item, Side, question, quoted};
use crate::event::Kind;
use crate::formats::kafka_tools::seen::NULL;
use crate::printed::Sides;
use rustc_hash::FxHashMap;
use serde_json::Value;

/// Stops counting them as owed. Returns a question if only the user can say whether that is right.
pub(super) fn release(
    sent: &mut Side,
    received: &Side,
    ids: usize,
    promised: Sides,
) -> Option<Value> {
    if received.is_topic {
        return None;
    }
    let deleted = deleted(&sent.items);
    sent.items.iter_mut().filter(|item| item.is_empty).for_each(|item| item.kind = Kind::Info);
    let mut counts = counts(sent, received, ids);
    let (mut warning, mut open) = (None, doubtful_tombstone(sent, &counts, promised));
    for at in deleted {
        let item = &mut sent.items[at];
        if release_one(item, &mut counts) && open.is_none() {
            let what = format!(
                "The id {} is absent, and a later tombstone deleted its key.",
                quoted(&item.id)
            );
            if record_key(item) != Some(&item.id) && promised.at_least_once {
                open = Some(format!(
                    "{what} If the receiving side follows deletions, compare with --sent-id key."
                ));
            }
            warning.get_or_insert(format!("{what} Such records do not count as missing."));
        }
    }
    sent.warnings.extend(warning);
    let has_one_row_each = ids > 1 && counts.iter().all(|count| count.received <= 1);
    let may_upsert = match sent.basis {
        Basis::Value => !promised.at_most_once,
        Basis::Named | Basis::IdColumn => promised.at_least_once,
        Basis::FittingColumn => false,
    };
    let mut replaced = None;
    for item in sent.items.iter_mut().take_while(|_| has_one_row_each && may_upsert) {
        if counts[item.number as usize].received == 1 && release_one(item, &mut counts) {
            replaced.get_or_insert_with(|| quoted(&item.id));
        }
    }
    if let Some(id) = replaced {
        let what = format!(
            "The id {id} was sent more than once, and the receiving side has each id once, as a table with upserts does."
        );
        let advice = "If it is one, give --promise at-least-once; otherwise name an id that no two records share.";
        open = open.or(promised.at_most_once.then(|| format!("{what} {advice}")));
        sent.warnings.push(format!("{what} Only the last record of each id counts."));
    }
    open.map(|message| question("replaced-or-missing", &message))
}

/// A console consumer prints a key and a tombstone just as it prints a value whose last column is `null`.
fn doubtful_tombstone(sent: &Side, counts: &[Count], promised: Sides) -> Option<String> {
    let is_doubtful = |item: &&Item| {
        item.is_empty
            && counts[item.number as usize].received == 0
            && !["", NULL].contains(&item.id.trim())
    };
    let is_compared_whole = sent.basis == Basis::Value && promised.at_least_once;
    let item = sent.items.iter().find(is_doubtful).filter(|_| is_compared_whole)?;
    Some(format!(
        "{} is absent. It is either a key with a tombstone, or a value that ends in null. If it is a tombstone, compare with --id key; \
         otherwise export the topic with kcat -J.",
        quoted(&item.id)
    ))
}

/// Releases a record if its id arrived too seldom, and returns whether it did.
fn release_one(item: &mut Item, counts: &mut [Count]) -> bool {
    let count = &mut counts[item.number as usize];
    let is_absent = item.kind == Kind::Ok && count.received < count.owed;
    if is_absent {
        (item.kind, count.owed) = (Kind::Info, count.owed - 1);
    }
    is_absent
}

fn record_key(item: &Item) -> Option<&str> {
    item.details.as_ref()?.record_key.as_deref()
}

/// The positions of the records that precede a tombstone of their key.
fn deleted(items: &[Item]) -> Vec<usize> {
    let committed = items.iter().enumerate().filter(|(_, item)| item.kind == Kind::Ok);
    let keyed = committed.filter_map(|(at, item)| Some(((&item.key, record_key(item)?), at)));
    let tombstones = FxHashMap::from_iter(keyed.clone().filter(|(_, at)| items[*at].is_empty));
    keyed.filter(|(key, at)| tombstones.get(key) > Some(at)).map(|(_, at)| at).collect()
}
