//! Lookups of offsets.

use super::{ANY_VERSION, Effect, Operation};
use crate::answer::{Answer, time};
use crate::departure::{Departure, Expected, Judged, demand_within};
use crate::generator::Draw;
use crate::model::{Log, Model, Place, State, Written};
use perjury_report::catalogue::sequences::{MISSING_DATA, WRONG_ANSWER};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// The offset that says that there is no such record.
const NONE: i64 = -1;

/// What is looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    Start,
    End,
    /// The end for `read_committed` consumers.
    StableEnd,
    LargestTimestamp,
    /// The first record at or after so many milliseconds since T.
    #[serde(untagged)]
    Time(i64),
}

/// Looks up an offset of a partition.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ListOffsets {
    #[serde(flatten)]
    pub place: Place,
    pub target: Target,
}

/// Checks that a lookup has found one of these records. A marker has a timestamp too, so it may be found up to the offset `last_marker`.
fn check_found(
    log: &Log,
    right: &[i64],
    last_marker: i64,
    answer: &Answer,
    problem: &'static str,
) -> Judged {
    let offset = answer.offset.unwrap_or(NONE);
    let is_marker =
        log.has_markers && log.at(offset).is_none() && (log.start..=last_marker).contains(&offset);
    if right.contains(&offset) || is_marker {
        Ok(())
    } else if right == [NONE] && offset == log.end {
        Err(Departure::Difference(
            "a lookup that finds no record returns the end of the log instead of -1".into(),
        ))
    } else {
        let values = right.iter().map(|offset| (*offset).into()).collect();
        Err(Expected::OneOf { field: "offset", values }.violated(&WRONG_ANSWER, problem))
    }
}

fn check_time(log: &Log, ms: i64, answer: &Answer) -> Judged {
    // Kafka finds aborted records too, but a consumer loses nothing if a broker passes over them.
    let first = |is_candidate: fn(&Written) -> bool| {
        let found = log.records.iter().find(|one| one.record.timestamp >= ms && is_candidate(one));
        found.map_or(NONE, |one| one.record.offset)
    };
    let mut right = vec![first(|_| true), first(|one| one.state != State::Aborted)];
    right.dedup();
    let last_marker = right.last().copied().filter(|offset| *offset != NONE).unwrap_or(i64::MAX);
    check_found(log, &right, last_marker, answer, "a lookup by time returns a wrong offset")
}

fn check_largest(log: &Log, answer: &Answer) -> Judged {
    let largest = log.records.iter().map(|one| one.record.timestamp).max();
    let right = log.records.iter().filter(|one| Some(one.record.timestamp) == largest);
    let right =
        Vec::from_iter(right.map(|one| one.record.offset).chain(largest.is_none().then_some(NONE)));
    check_found(log, &right, i64::MAX, answer, "the largest timestamp comes with a wrong offset")
}

impl Operation for ListOffsets {
    const WEIGHT: u32 = 6;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let place = draw.place(model)?;
        let near = draw.pick(&model.log(&place)?.1.records).map_or(0, |one| one.record.timestamp);
        let time = Target::Time(near + draw.range(-1..=1));
        let targets =
            [Target::Start, Target::End, Target::StableEnd, Target::LargestTimestamp, time, time];
        Some(ListOffsets { place, target: draw.pick(targets)? })
    }
}

impl Effect for ListOffsets {
    fn api(&self) -> Option<&'static str> {
        Some("ListOffsets")
    }

    fn features(&self) -> Vec<String> {
        let name = match self.target {
            Target::Start => "of the start",
            Target::End => "of the end",
            Target::StableEnd => "of the last stable offset",
            Target::LargestTimestamp => "of the largest timestamp",
            Target::Time(_) => "by time",
        };
        vec![format!("{}{name}", super::LOOKUP_PREFIX)]
    }

    fn is_read(&self) -> bool {
        true
    }

    fn versions(&self, _: &Model<'_>) -> RangeInclusive<i16> {
        match self.target {
            Target::StableEnd => 2..=i16::MAX,
            Target::LargestTimestamp => 7..=i16::MAX,
            _ => ANY_VERSION,
        }
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        model.log(&self.place).map(drop)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let Some((topic, log)) = model.log(&self.place) else { return Ok(()) };
        // A lookup by time decodes records, and a setting may forbid that for large ones. They can still be fetched.
        let is_by_time = matches!(self.target, Target::Time(_) | Target::LargestTimestamp);
        if is_by_time && topic.had_settings && answer.has_error(&["INVALID_RECORD"]) {
            return Ok(());
        }
        if answer.error.is_some() {
            return Err(Expected::Success.violated(&MISSING_DATA, "a log cannot be read"));
        }
        let demand = |range, problem| {
            demand_within(("offset", answer.offset), range, &WRONG_ANSWER, problem)
        };
        match self.target {
            Target::Start => {
                let highest = if topic.keeps_all() { log.start } else { *log.ends().end() };
                demand(log.lowest_start()..=highest, "the start of the log is wrong")
            }
            Target::End => demand(log.ends(), "the end of the log is wrong"),
            // The model does not know which records are left.
            _ if !topic.keeps_all() || log.may_start_earlier => Ok(()),
            Target::StableEnd => demand(log.stable_ends(), "the last stable offset is wrong"),
            Target::LargestTimestamp => check_largest(log, answer),
            Target::Time(ms) => check_time(log, ms, answer),
        }
    }
}

impl fmt::Display for ListOffsets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.target {
            Target::Start => "the start".to_owned(),
            Target::End => "the end".to_owned(),
            Target::StableEnd => "the last stable offset".to_owned(),
            Target::LargestTimestamp => "the record with the largest timestamp".to_owned(),
            Target::Time(ms) => format!("the first record at or after {}", time(ms)),
        };
        write!(f, "look up {what} in {}", self.place)
    }
}
