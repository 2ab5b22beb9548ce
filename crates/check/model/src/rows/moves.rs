//! What moves a consumer: rebalances and seeks.

use super::field::Field;
use super::keys::topic;
use super::names::normal;
use super::operation::Op;
use super::recording::Recording;
use super::values::{covers, keys, names, object, offset_in, to_text};
use perjury_history::ErrorMeaning;
use serde_json::Value;

fn rebalance_log<'h>(history: &'h Recording<'_>, row: usize) -> Option<&'h Vec<Value>> {
    Field::RebalanceLog.in_row(history, row)?.as_array()
}

/// Whether the operation has a rebalance log, even an empty one.
pub fn has_rebalance_log(history: &Recording<'_>, row: usize) -> bool {
    rebalance_log(history, row).is_some()
}

/// A change to a member's assignment.
#[derive(Debug)]
pub struct Move {
    /// Whether the member has them from now on.
    pub assigned: bool,
    /// Whether it found that its group had removed it.
    pub(crate) is_lost: bool,
    /// The topic-partitions, if they are listed.
    pub keys: Vec<String>,
    /// The same, sorted. `None` if they are not listed: then it may have been any.
    sorted: Option<Vec<String>>,
    /// The generation, or the epoch of the group, if that was said.
    pub generation: Option<i64>,
}

impl Move {
    fn new(assigned: bool, keys: Vec<String>, names_keys: bool, generation: Option<i64>) -> Self {
        let mut sorted = names_keys.then(|| keys.clone());
        sorted.iter_mut().for_each(|keys| keys.sort_unstable());
        Move { assigned, is_lost: false, keys, sorted, generation }
    }

    /// Whether it lists its topic-partitions.
    pub fn names_keys(&self) -> bool {
        self.sorted.is_some()
    }

    /// Whether it was about this topic-partition, as far as it says.
    pub fn is_about(&self, key: &str) -> bool {
        let Some(keys) = &self.sorted else { return true };
        [key, topic(key)]
            .iter()
            .any(|name| keys.binary_search_by(|one| one.as_str().cmp(name)).is_ok())
    }
}

/// Whether a consumer may continue elsewhere after such an operation, in all its topic-partitions: it forgot its positions, or
/// received a record that the history does not list.
pub fn unsettles(op: Op, error: Option<ErrorMeaning>) -> bool {
    match op {
        Op::Close => true,
        Op::Poll | Op::Txn => error == Some(ErrorMeaning::TakesRecord),
        _ => false,
    }
}

/// Whether the operation moves its consumer of this topic-partition on purpose, and the offset to which it does if it names one.
pub fn sought(history: &Recording<'_>, row: usize, key: &str) -> Option<Option<i64>> {
    if !history.op(row).is_seek() {
        return None;
    }
    match value(history, row) {
        Some(Value::Object(offsets)) => offsets.get(key).map(offset_in).or_else(|| {
            offsets.keys().any(|name| is_field(name) || covers(name, key)).then_some(None)
        }),
        // An empty list means all partitions (Java's consumer, `seekToBeginning`).
        other => {
            let named = other.and_then(names).filter(|named| !named.is_empty());
            named.is_none_or(|named| named.iter().any(|one| covers(one, key))).then_some(None)
        }
    }
}

/// The topic-partitions and topics that a seek names; `None` if it may be about any.
pub fn sought_names(history: &Recording<'_>, row: usize) -> Option<Vec<String>> {
    match value(history, row)? {
        Value::Object(offsets) => {
            let are_names = !offsets.keys().any(|name| is_field(name));
            are_names.then(|| offsets.keys().cloned().collect())
        }
        other => names(other).filter(|named| !named.is_empty()),
    }
}

fn value<'h>(history: &'h Recording<'_>, row: usize) -> Option<&'h Value> {
    history.json(row).or_else(|| history.pair(row).and_then(|row| history.json(row)))
}

/// Whether this is a field of a seek in another form than `{key: offset}`.
fn is_field(name: &str) -> bool {
    matches!(name, "topic" | "partition" | "key" | "keys")
}

/// What the operation's rebalance log says, in order; or the row itself, where it is about a rebalance.
pub fn moves(history: &Recording<'_>, row: usize) -> Vec<Move> {
    let op = history.op(row);
    // Clients report -1 for an unknown generation.
    let known = |generation: &Value| generation.as_i64().filter(|generation| *generation >= 0);
    if op.is_rebalance() {
        let generation = Field::Generation.of(history, row).and_then(known);
        let listed = history.json(row).and_then(|value| names(value.get("keys").unwrap_or(value)));
        let names_keys = listed.is_some() || history.keys_of(row).is_some();
        let (assigned, keys) = (op == Op::Assigned, keys(history, row));
        return vec![Move::new(assigned, keys, names_keys, generation)];
    }
    let entry = |entry: &Value| {
        let what = ["type", "event"].iter().find_map(|n| entry.get(*n)).and_then(Value::as_str);
        let keys = entry.get("keys").and_then(Value::as_array);
        let one = Move::new(
            what.is_some_and(|what| normal(what) == "assigned"),
            keys.into_iter().flatten().map(to_text).collect(),
            entry.get("keys").and_then(names).is_some(),
            entry.get("generation").and_then(known),
        );
        Move { is_lost: what.is_some_and(|what| normal(what) == "lost"), ..one }
    };
    rebalance_log(history, row).into_iter().flatten().map(entry).collect()
}

/// Whether an assign also moves the consumer to the beginning.
pub fn seeks(history: &Recording<'_>, row: usize) -> bool {
    Field::Rewinds.is_set(history, row)
}

/// The names in a seek of the form `{key: offset}`.
pub fn sought_keys<'h>(history: &'h Recording<'_>, row: usize) -> impl Iterator<Item = &'h String> {
    object(history, row).into_iter().flat_map(|offsets| offsets.keys())
}
