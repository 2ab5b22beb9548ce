//! The topics that were deleted, and those that were created again under their names.

use super::errors::leaves_open;
use super::keys::{topic, topic_of};
use super::operation::Op;
use super::recording::Recording;
use super::timeline::{FaultTimeline, Successor};
use super::values::keys;
use perjury_history::{Kind, MopRef, OpError, Scalar};
use serde_json::Value;

/// The topics that the value of a creation or a deletion names.
fn topics_in(value: Option<&Value>) -> Vec<&str> {
    let named = |value| ["topic", "topics", "name"].iter().find_map(|f| Value::get(value, *f));
    match value.map(|value| named(value).unwrap_or(value)) {
        Some(Value::Array(names)) => names.iter().filter_map(Value::as_str).collect(),
        other => Vec::from_iter(other.and_then(Value::as_str)),
    }
}

/// The topics that this row deletes.
pub(crate) fn deleted_topics(history: &Recording<'_>, row: usize) -> Vec<String> {
    let listed = keys(history, row);
    if listed.is_empty() {
        topics_in(history.json(row)).into_iter().map(str::to_owned).collect()
    } else {
        listed
    }
}

/// The topic of a topic-partition, unless its name shows none.
fn named_topic(key: &str) -> Option<&str> {
    Some(topic(key)).filter(|topic| *topic != key)
}

impl FaultTimeline {
    /// Notes from when each topic was in use, as opposed to being prepared.
    pub(super) fn note_first_uses(&mut self, history: &Recording<'_>) {
        if !history.has_op(|op| op == Op::DeleteTopics) {
            return;
        }
        let is_work = |op: Op| {
            !matches!(
                op,
                Op::DeleteTopics
                    | Op::CreateTopics
                    | Op::DeleteGroups
                    | Op::Query
                    | Op::Inert
                    | Op::Crash
            )
        };
        let mut seen = vec![usize::MAX; history.keys_len()];
        for row in history.client_ops(is_work, |_| true) {
            let began = history.pair(row).map_or(row, |other| other.min(row));
            let sent = history.mops(row).filter_map(|mop| {
                if let MopRef::Send { key, .. } = mop { Some(key) } else { None }
            });
            let mut names = Vec::new();
            for id in sent.chain(history.polled(row).map(|records| records.key)) {
                names.extend((began < seen[id.index()]).then(|| history.key(id).to_string()));
                seen[id.index()] = began.min(seen[id.index()]);
            }
            match history.op(row) {
                Op::Send | Op::Poll | Op::Txn => {}
                Op::Assign if history.keys_of(row).is_some() => names.extend(keys(history, row)),
                _ => names.push(String::new()),
            }
            for name in names {
                let first =
                    self.first_uses.entry(named_topic(&name).map(str::to_owned)).or_insert(began);
                *first = began.min(*first);
            }
        }
    }

    fn was_used(&self, topic: &str, by: usize) -> bool {
        let is_before =
            |topic: Option<String>| self.first_uses.get(&topic).is_some_and(|first| *first <= by);
        is_before(None) || is_before(Some(topic.to_owned()))
    }

    /// Follows topics that a client deletes and recreates.
    pub(super) fn administered(
        &mut self,
        row: usize,
        op: Op,
        (kind, error): (Kind, Option<&OpError>),
        value: Option<&Value>,
    ) {
        let has_failed = kind == Kind::Fail && error.is_none_or(|error| !leaves_open(error));
        let (deletes, creates) = (op == Op::DeleteTopics, op == Op::CreateTopics);
        if !(deletes || creates) {
            return;
        }
        for name in topics_in(value) {
            if creates {
                let is_gone = self.deleted.get(name).is_some_and(Option::is_some);
                let id = value.and_then(|value| value["id_on_all_brokers"].as_str());
                if is_gone && kind == Kind::Ok && (!self.was_used(name, row) || id.is_some()) {
                    // Nobody has used the old topic, so there is only the new one.
                    self.deleted.remove(name);
                    self.recreated.remove(name);
                    self.successors.extend(
                        id.map(|id| (name.to_owned(), Successor { row, id: id.to_owned() })),
                    );
                } else if self.deleted.contains_key(name) && !has_failed {
                    self.recreated.insert(name.to_owned());
                }
            } else if !kind.is_completion() {
                self.deleted.entry(name.to_owned()).or_default();
            } else if !has_failed {
                self.deleted.insert(name.to_owned(), Some(row));
            } else if self.deleted.get(name) == Some(&None) {
                self.deleted.remove(name);
            }
        }
    }

    /// An operation that was invoked in this row wrote to a topic-partition. If its topic had been deleted, the write recreated it
    /// (Kafka broker configuration, `auto.create.topics.enable`). If it was replaced later, both topics were used.
    pub(super) fn written(&mut self, key: &Scalar, invoked: usize) {
        let deleted = self.deleted.get(topic_of(key)).copied().flatten();
        let is_early = self.is_replaced_after(topic_of(key), invoked);
        if is_early || deleted.is_some_and(|deleted| deleted < invoked) {
            self.recreated.insert(topic_of(key).to_owned());
        }
    }

    /// Whether a client deleted the topic of this topic-partition, or may have.
    pub(crate) fn is_deleted(&self, key: &Scalar) -> bool {
        !self.deleted.is_empty() && self.deleted.contains_key(topic_of(key))
    }

    /// Whether the topic of this topic-partition was deleted and recreated.
    pub fn is_recreated(&self, key: &str) -> bool {
        !self.recreated.is_empty()
            && key.rsplit_once('-').is_some_and(|(topic, _)| self.recreated.contains(topic))
    }

    /// Whether this row is still about the predecessor of a topic.
    pub(crate) fn is_replaced_after(&self, topic: &str, row: usize) -> bool {
        self.successors.get(topic).is_some_and(|one| row < one.row)
    }

    /// The cluster reports another id for a topic than before.
    pub(super) fn got_new_id(&mut self, topic: String, id: String) {
        if self.successors.get(&topic).is_none_or(|known| known.id != id) {
            self.new_ids.insert(topic.clone(), id);
            self.recreated.insert(topic);
        }
    }

    /// What a sentence about something that nobody wrote there adds, if the topic of this topic-partition has replaced another one.
    pub fn about_predecessor(&self, key: &str) -> &'static str {
        match key.rsplit_once('-') {
            Some((topic, _)) if self.successors.contains_key(topic) => {
                " A topic of the same name had been deleted just before."
            }
            _ => "",
        }
    }
}
