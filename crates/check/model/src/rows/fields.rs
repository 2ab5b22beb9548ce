//! The further fields of an operation: on its completion, or else on its invocation.

use super::field::Field;
use super::names::normal;
use super::operation::Op;
use super::recording::Recording;
use super::values::{extension, offset_in, to_text};
use perjury_history::{Acks, IsolationLevel, Scalar};
use serde::Deserialize;
use serde_json::Value;

impl Field {
    /// The field in this row alone.
    #[inline]
    pub(super) fn in_row<'h>(self, history: &'h Recording<'_>, row: usize) -> Option<&'h Value> {
        let fields = &history.says(self).then(|| history.extra(row))??.ext;
        self.names().iter().find_map(|name| fields.get(*name))
    }

    /// The field of the operation of this row.
    #[inline]
    pub(super) fn of<'h>(self, history: &'h Recording<'_>, row: usize) -> Option<&'h Value> {
        let find =
            || self.in_row(history, row).or_else(|| self.in_row(history, history.pair(row)?));
        history.says(self).then(find)?
    }

    /// Whether the operation of this row has it, and it is true.
    pub(super) fn is_set(self, history: &Recording<'_>, row: usize) -> bool {
        self.of(history, row).is_some_and(|said| said == true)
    }
}

/// An `isolation.level`.
pub(super) fn level(said: &Value) -> Option<IsolationLevel> {
    match &*normal(said.as_str()?) {
        "readcommitted" => Some(IsolationLevel::ReadCommitted),
        "readuncommitted" => Some(IsolationLevel::ReadUncommitted),
        _ => None,
    }
}

/// The record key with which an operation sent.
#[derive(Debug, PartialEq, Eq)]
pub enum RecordKey {
    /// A string or a number, as polls show it.
    Plain(String),
    /// Another datum, as its text.
    Encoded(String),
    /// One for each record.
    Each(Vec<String>),
}

/// A record by the name of its topic-partition and its value.
type Named = (String, Scalar);

/// The names of fields by which a subscription says that its group is a share group, in their [`normal`] form.
const SHARE_FIELDS: [&str; 5] = ["share", "shared", "sharegroup", "sharegroupid", "shareconsumer"];
/// The values by which any field of a subscription says so.
const SHARE_VALUES: [&str; 4] = [
    "share",
    "shareconsumer",
    "kafkashareconsumer",
    "org.apache.kafka.clients.consumer.kafkashareconsumer",
];

impl Recording<'_> {
    /// Whether the operation of this row has this field.
    #[inline]
    pub fn says_at(&self, row: usize, field: Field) -> bool {
        field.of(self, row).is_some()
    }

    /// Rows among which are all that have this field. There are none if no row has it.
    pub fn rows_that_may_say(&self, field: Field) -> impl Iterator<Item = usize> {
        self.rows_that_may_have(field.names())
    }

    /// The acks that the operation asks for by itself.
    pub fn acks(&self, row: usize) -> Option<Acks> {
        to_text(Field::Acks.of(self, row)?).parse().ok()
    }

    /// The process whose producer the operation used, if it says so.
    pub fn producer(&self, row: usize) -> Option<u64> {
        Field::Producer.of(self, row)?.as_u64()
    }

    /// When the commit of the operation's transaction was invoked, in nanoseconds since the start of the run.
    pub fn commit_at(&self, row: usize) -> Option<i64> {
        Field::CommitAt.of(self, row)?.as_i64()
    }

    /// Whether a request to end the operation's transaction got no answer, and so may still be on its way.
    pub(crate) fn has_unanswered_end(&self, row: usize) -> bool {
        Field::UnansweredEnd.is_set(self, row)
    }

    /// The timestamp that the producer gave the operation's records, in milliseconds.
    pub(crate) fn record_ts(&self, row: usize) -> Option<i64> {
        Field::RecordTs.of(self, row)?.as_i64()
    }

    /// The record key with which the operation sent.
    pub fn record_key(&self, row: usize) -> Option<RecordKey> {
        Some(match Field::RecordKey.of(self, row)? {
            Value::Array(all) => RecordKey::Each(all.iter().map(to_text).collect()),
            key @ (Value::String(_) | Value::Number(_)) => RecordKey::Plain(to_text(key)),
            other => RecordKey::Encoded(other.to_string()),
        })
    }

    /// Whether the operation says that one of its records is a tombstone.
    pub(crate) fn sends_tombstone(&self, row: usize) -> bool {
        Field::Tombstone.of(self, row).is_some_and(|is| {
            is == true || is.as_array().is_some_and(|all| all.iter().any(|is| is == true))
        })
    }

    /// The inputs from which the operation derived something, each with its output.
    pub fn derived(&self, row: usize) -> impl Iterator<Item = (Named, Option<Named>)> {
        let named =
            |key: &Value, value: &Value| Some((to_text(key), Scalar::deserialize(value).ok()?));
        let all = Field::Derived.of(self, row).and_then(Value::as_array).into_iter().flatten();
        all.filter_map(move |one| Some((named(&one[0], &one[1])?, named(&one[2], &one[3]))))
    }

    /// The group that the operation names, by a string or a number.
    pub fn group(&self, row: usize) -> Option<String> {
        let group = Field::Group.of(self, row)?;
        (group.is_string() || group.is_number()).then(|| to_text(group))
    }

    /// The member that this row names by itself.
    pub(crate) fn member_in(&self, row: usize) -> Option<String> {
        Field::Member.in_row(self, row).map(to_text)
    }

    /// The generation, or the epoch of its member, that the operation names.
    pub fn generation(&self, row: usize) -> Option<i64> {
        Field::Generation.of(self, row)?.as_i64()
    }

    /// The offset from which an assign or a poll asked to read.
    pub fn start(&self, row: usize) -> Option<i64> {
        offset_in(Field::Start.of(self, row)?)
    }

    /// Whether two operations name different groups or consumers.
    pub fn are_of_two_consumers(&self, one: usize, other: usize) -> bool {
        Field::Group.names().iter().chain(Field::Consumer.names()).any(|name| {
            let both = extension(self, one, name).zip(extension(self, other, name));
            both.is_some_and(|(one, other)| one != other)
        })
    }

    /// Whether a client shows that it is a member of a share group whose deliveries are not followed.
    pub(crate) fn has_share_groups(&self) -> bool {
        let shares = |(name, value): (&String, &Value)| {
            (SHARE_FIELDS.contains(&&*normal(name)) && value != false)
                || value.as_str().is_some_and(|text| SHARE_VALUES.contains(&&*normal(text)))
        };
        let mut rows =
            self.client_ops(|op| matches!(op, Op::Subscribe | Op::Acknowledge), |_| true);
        self.has_op(Op::is_of_share_group) && !self.has_deliveries()
            || rows.any(|row| {
                self.op(row) == Op::Acknowledge
                    || self.extra(row).is_some_and(|extra| extra.ext.iter().any(shares))
            })
    }
}
