//! How an answer can depart from the model.

use crate::answer::{Content, time};
use perjury_report::catalogue::Entry;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// An answer that is not simply the expected one.
#[derive(Debug, Clone)]
pub enum Departure {
    /// Data is lost, duplicated, changed or stranded, or a law is broken.
    Violation(Box<Mismatch>),
    /// A harmless difference from Apache Kafka, as a sentence without its full stop. The model is still right.
    Difference(String),
    /// The model cannot tell what the broker holds now, for this reason. The sequence ends.
    Unknown(String),
}

/// What a step's effect on the model comes to.
pub(crate) type Judged = Result<(), Departure>;

/// A violation in one step.
#[derive(Debug, Clone)]
pub struct Mismatch {
    /// Its anomaly.
    pub anomaly: &'static Entry,
    /// What was wrong, as the subject of a title: "an acknowledged record is missing".
    pub problem: &'static str,
    /// What the answer should have been.
    pub expected: Expected,
    /// The batch that it is about, if the step has several.
    pub batch: Option<usize>,
    /// Whether the model still says what the broker should hold, so that later steps can be judged.
    pub model_holds: bool,
}

/// What failures of one defect have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Rule {
    /// The request whose answer was wrong.
    pub api: String,
    /// The [`Mismatch::problem`].
    pub problem: String,
}

/// A demand on an answer. Both a report and a script can state it.
#[derive(Debug, Clone, PartialEq)]
pub enum Expected {
    /// A valid response without an internal error.
    Response,
    /// No error.
    Success,
    /// Any error.
    Refusal,
    /// A number in this range.
    Within {
        /// The field of the answer.
        field: &'static str,
        /// Its legal values.
        range: std::ops::RangeInclusive<i64>,
    },
    /// One of these values.
    OneOf {
        /// The field of the answer.
        field: &'static str,
        /// Its legal values.
        values: Vec<Value>,
    },
    /// This record, or none, at an offset.
    Record {
        /// The offset.
        offset: i64,
        /// What it holds.
        content: Option<Content>,
    },
    /// This timestamp at an offset.
    Timestamp {
        /// The offset.
        offset: i64,
        /// In milliseconds since T.
        timestamp: i64,
    },
}

impl Expected {
    /// The violation of this demand.
    pub(crate) fn violated(self, anomaly: &'static Entry, problem: &'static str) -> Departure {
        Departure::Violation(Box::new(Mismatch {
            anomaly,
            problem,
            expected: self,
            batch: None,
            model_holds: false,
        }))
    }
}

/// Demands that a field of an answer lies in a range.
pub(crate) fn demand_within(
    (field, actual): (&'static str, Option<i64>),
    range: std::ops::RangeInclusive<i64>,
    anomaly: &'static Entry,
    problem: &'static str,
) -> Judged {
    match actual.is_some_and(|actual| range.contains(&actual)) {
        true => Ok(()),
        false => Err(Expected::Within { field, range }.violated(anomaly, problem)),
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Expected::Response => f.write_str("a valid response without an internal error"),
            Expected::Success => f.write_str("no error"),
            Expected::Refusal => f.write_str("an error"),
            Expected::Within { field, range } => {
                let field = field.replace('_', " ");
                match (*range.start(), *range.end()) {
                    (low, i64::MAX) => write!(f, "{field} {low} or more"),
                    (low, high) if low == high => write!(f, "{field} {low}"),
                    (low, high) => write!(f, "{field} from {low} to {high}"),
                }
            }
            Expected::OneOf { field, values } => {
                write!(
                    f,
                    "{field} {}",
                    Vec::from_iter(values.iter().map(Value::to_string)).join(" or ")
                )
            }
            Expected::Record { offset, content: Some(content) } => {
                write!(f, "{content} at offset {offset}")
            }
            Expected::Record { offset, content: None } => write!(f, "no record at offset {offset}"),
            Expected::Timestamp { offset, timestamp } => {
                write!(f, "the timestamp {} at offset {offset}", time(*timestamp))
            }
        }
    }
}
