//! Lookups of offsets.

use super::{ANY_VERSION, Effect, Operation};
use crate::answer::{Answer, time};
use crate::departure::{Departure, Expected, Judged, demand_within};
use crate::errors::{DENIED, accepted};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::{Log, Model, Place, State, Written};
use crate::problem::*;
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

impl Target {
    /// The offsets that a lookup by time may find among these records, and up to which offset it may find a marker, which has a
    /// timestamp too.
    fn found_in(self, records: &[Written]) -> (Vec<i64>, i64) {
        let Target::Time(ms) = self else {
            let largest = records.iter().map(|one| one.record.timestamp).max();
            let right = records.iter().filter(|one| Some(one.record.timestamp) == largest);
            return (
                right
                    .map(|one| one.record.offset)
                    .chain(largest.is_none().then_some(NONE))
                    .collect(),
                i64::MAX,
            );
        };
        // Kafka finds aborted records too, but a consumer loses nothing if a broker passes over them.
        let first = |is_candidate: fn(&Written) -> bool| {
            let found = records.iter().find(|one| one.record.timestamp >= ms && is_candidate(one));
            found.map_or(NONE, |one| one.record.offset)
        };
        let mut right = vec![first(|_| true), first(|one| one.state != State::Aborted)];
        right.dedup();
        let last_marker =
            right.last().copied().filter(|offset| *offset != NONE).unwrap_or(i64::MAX);
        (right, last_marker)
    }

    fn check_found(self, log: &Log, answer: &Answer) -> Judged {
        let offset = answer.offset.unwrap_or(NONE);
        let is_right = |records: &[Written]| {
            let (right, last_marker) = self.found_in(records);
            let markers = log.start..=last_marker.min(*log.ends().end());
            right.contains(&offset)
                || (log.has_markers() && log.at(offset).is_none() && markers.contains(&offset))
        };
        let (right, _) = self.found_in(&log.records);
        if is_right(&log.records) {
            return Ok(());
        } else if right == [NONE] && offset == log.end {
            return Err(Departure::Difference(
                "a lookup that finds no record returns the end of the log instead of -1".into(),
            ));
        }
        let seen = log.records.partition_point(|one| one.record.offset < log.seen_end);
        let may_lag = (seen..log.records.len()).any(|count| is_right(&log.records[..count]));
        let problem =
            if self == Target::LargestTimestamp { &LARGEST_TIMESTAMP } else { &LOOKUP_BY_TIME };
        let values = right.into_iter().map(Into::into).collect();
        Err(Expected::OneOf { field: "offset", values }.violated(problem).unless(may_lag))
    }

    /// What is demanded of a lookup by time even if the model does not know which records are left.
    fn check_possible(self, log: &Log, answer: &Answer) -> Judged {
        let problem =
            if self == Target::LargestTimestamp { &LARGEST_TIMESTAMP } else { &LOOKUP_BY_TIME };
        demand_within(("offset", answer.offset), NONE..=*log.ends().end(), problem)?;
        let found =
            answer.offset.and_then(|offset| log.at(offset)).filter(|_| answer.timestamp.is_some());
        found.map_or(Ok(()), |Written { record, .. }| {
            demand_within(
                ("timestamp", answer.timestamp),
                record.timestamp..=record.timestamp,
                &LOOKUP_TIMESTAMP,
            )
        })
    }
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

    fn features(&self) -> Vec<Feature> {
        vec![match self.target {
            Target::Start => Feature::LookupOfStart,
            Target::End => Feature::LookupOfEnd,
            Target::StableEnd => Feature::LookupOfStableEnd,
            Target::LargestTimestamp => Feature::LookupOfLargest,
            Target::Time(_) => Feature::LookupByTime,
        }]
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

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        let Some((topic, log)) = model.log(&self.place) else { return Ok(()) };
        // A lookup by time decodes records, and a setting may forbid that for large ones. They can still be fetched.
        let is_by_time = matches!(self.target, Target::Time(_) | Target::LargestTimestamp);
        if is_by_time && topic.had_settings && answer.has_error(&["INVALID_RECORD"]) {
            return Ok(());
        }
        if answer.has_error(&DENIED) {
            return accepted(answer, &[]).map(drop);
        } else if answer.error.is_some() {
            return Err(Expected::Success.violated(&LOG_UNREADABLE));
        }
        let offset = answer.offset.unwrap_or(NONE);
        let demand = |range, problem| demand_within(("offset", answer.offset), range, problem);
        // Not even a new leader states an earlier end than its predecessor (KIP-207).
        let is_short = (log.seen_end..log.end).contains(&offset);
        match self.target {
            Target::Start => demand(log.starts(topic), &LOG_START),
            Target::End => {
                demand(log.ends(), &LOG_END).map_err(|one| one.unless(is_short))?;
                model.log_mut(&self.place).into_iter().for_each(|log| log.see_end(answer.offset));
                Ok(())
            }
            Target::StableEnd => {
                let legal = log.stable_ends(topic);
                let awaits_marker = log.has_markers() && (0..*legal.start()).contains(&offset);
                demand(legal, &STABLE_END)
                    .map_err(|one| one.unless(awaits_marker || (is_short && !log.has_markers())))
            }
            _ if !topic.keeps_all() || log.may_start_earlier => {
                self.target.check_possible(log, answer)
            }
            _ => self
                .target
                .check_found(log, answer)
                .and_then(|()| self.target.check_possible(log, answer)),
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
