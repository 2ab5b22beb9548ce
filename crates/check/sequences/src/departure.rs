//! How an answer can depart from the model.

use crate::answer::{Content, time};
use crate::problem::Problem;
use perjury_report::words;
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
    /// The broker has declined the request with this error, as it may. The request has had no effect, and has tested nothing.
    Refused(String),
    /// The model cannot tell what the broker holds now, for this reason. The sequence ends.
    Unknown(String),
}

/// What a step's effect on the model comes to.
pub(crate) type Judged = Result<(), Departure>;

/// A violation in one step.
#[derive(Debug, Clone)]
pub struct Mismatch {
    pub(crate) problem: &'static Problem,
    /// What the answer should have been.
    pub(crate) expected: Expected,
    /// The part of the answer that it is about, if that has several.
    pub(crate) part: Option<usize>,
    /// The request that it is about, if that is not the step's own.
    pub(crate) api: Option<&'static str>,
    /// Whether this answer alone proves it. Otherwise the broker may only be slow, and it has to show again after a long wait.
    pub is_proved: bool,
}

impl Mismatch {
    /// Whether it says nothing about what the broker holds, so that later steps are still judged by themselves.
    #[must_use]
    pub fn is_isolated(&self) -> bool {
        self.problem.is_isolated
    }
}

impl Departure {
    /// This departure, which is no proof if the broker `may_lag`.
    pub(crate) fn unless(mut self, may_lag: bool) -> Departure {
        if let Departure::Violation(mismatch) = &mut self {
            mismatch.is_proved &= !may_lag;
        }
        self
    }

    /// This departure, attributed to one part of an answer.
    pub(crate) fn in_part(mut self, part: usize) -> Departure {
        if let Departure::Violation(mismatch) = &mut self {
            mismatch.part = Some(part);
        }
        self
    }

    fn rank(&self) -> u8 {
        match self {
            Departure::Violation(one) if one.is_proved && !one.is_isolated() => 0,
            Departure::Unknown(_) => 1,
            Departure::Violation(one) if one.is_proved => 2,
            Departure::Violation(_) => 3,
            Departure::Difference(_) | Departure::Refused(_) => 4,
        }
    }
}

/// The first of the gravest departures. What lag can explain must not hide what it cannot.
pub(crate) fn worst(all: impl IntoIterator<Item = Judged>) -> Judged {
    all.into_iter().filter_map(Result::err).min_by_key(Departure::rank).map_or(Ok(()), Err)
}

/// What failures of one defect have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Rule {
    /// The request whose answer was wrong; empty for a crash.
    pub api: String,
    /// The code of what was wrong.
    #[serde(deserialize_with = "code")]
    pub problem: String,
}

impl Rule {
    /// The rule that a crash breaks.
    #[must_use]
    pub fn of_crash() -> Rule {
        Rule { api: String::new(), problem: crate::problem::CRASH.code.to_owned() }
    }
}

/// Histories of release 0.6 have the words of a problem, from which its code was made.
fn code<'de, D: serde::Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    let words = String::deserialize(from)?;
    Ok(Vec::from_iter(words.split(' ').filter(|word| !["a", "an", "the"].contains(word))).join("-"))
}

/// A demand on an answer. Both a report and a script can state it.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Expected {
    /// A valid response without an internal error.
    Response,
    /// No error.
    Success,
    /// Any error.
    Refusal,
    /// One of these errors.
    Error {
        /// Their names.
        legal: Vec<&'static str>,
        /// Whether no error is right too.
        may_succeed: bool,
    },
    /// The brokers go on running.
    Survival,
    /// Ascending offsets.
    Order,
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
    pub(crate) fn violated(self, problem: &'static Problem) -> Departure {
        let mismatch = Mismatch { problem, expected: self, part: None, api: None, is_proved: true };
        Departure::Violation(Box::new(mismatch))
    }
}

/// Demands that a field of an answer lies in a range.
pub(crate) fn demand_within(
    (field, actual): (&'static str, Option<i64>),
    range: std::ops::RangeInclusive<i64>,
    problem: &'static Problem,
) -> Judged {
    match actual.is_some_and(|actual| range.contains(&actual)) {
        true => Ok(()),
        false => Err(Expected::Within { field, range }.violated(problem)),
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Expected::Response => f.write_str("a valid response without an internal error"),
            Expected::Success => f.write_str("no error"),
            Expected::Refusal => f.write_str("an error"),
            Expected::Error { legal, may_succeed } => {
                let all =
                    may_succeed.then_some("no error").into_iter().chain(legal.iter().copied());
                f.write_str(&words::list_some(&Vec::from_iter(all), 3).replace(" and ", " or "))
            }
            Expected::Survival => f.write_str("that the broker goes on running"),
            Expected::Order => f.write_str("each record once, in the order of the offsets"),
            Expected::Within { field, range } => {
                let field = field.replace('_', " ");
                match (*range.start(), *range.end()) {
                    (low, i64::MAX) => write!(f, "{field} {low} or more"),
                    (low, high) if low == high => write!(f, "{field} {low}"),
                    (low, high) => write!(f, "{field} from {low} to {high}"),
                }
            }
            Expected::OneOf { field: "is_new", .. } => {
                f.write_str("an id and an epoch that no producer has had")
            }
            Expected::OneOf { field: "has_own_id", .. } => {
                f.write_str("one id, which no other topic has had")
            }
            Expected::OneOf { field, values } => {
                let field = field.replace('_', " ");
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
