//! Reading records, and deleting them.

use super::{Effect, Operation, accepted, is_default, named};
use crate::answer::{Answer, StoredRecord};
use crate::departure::{Departure, Expected, Judged, demand_within};
use crate::generator::Draw;
use crate::model::{Log, Model, Place, State, Topic, Written};
use perjury_report::catalogue::sequences::{
    CHANGED_DATA, MISSING_DATA, UNEXPECTED_DATA, WRONG_ANSWER,
};
use serde::{Deserialize, Serialize};
use std::fmt;

/// No log of a sequence has so many markers.
const FAR: i64 = 1_000;

/// An offset in terms that stay true when a sequence shrinks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Origin {
    BelowStart,
    Start,
    /// That of the record with this id.
    Record(u32),
    End,
    BeyondEnd,
}

impl Origin {
    fn generate(log: &Log, draw: &mut Draw) -> Option<Origin> {
        match draw.pick(&log.records).filter(|_| !draw.one_in(3)) {
            Some(written) => Some(Origin::Record(written.id)),
            None => draw.pick([Origin::BelowStart, Origin::Start, Origin::End, Origin::BeyondEnd]),
        }
    }

    fn offset(self, log: &Log) -> Option<i64> {
        match self {
            Origin::BelowStart => (log.lowest_start() > 0).then_some(log.start - 1),
            Origin::Start => Some(log.start),
            Origin::Record(id) => Some(log.records.iter().find(|one| one.id == id)?.record.offset),
            Origin::End => Some(log.end),
            Origin::BeyondEnd => Some(log.end + if log.has_markers { FAR } else { 1 }),
        }
    }
}

/// Reads a partition from an offset to its end, with as many requests as that takes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Fetch {
    #[serde(flatten)]
    pub place: Place,
    pub origin: Origin,
    pub offset: i64,
    #[serde(default, skip_serializing_if = "is_default")]
    pub read_committed: bool,
    /// The limit of each response, if it is to be small. The first batch has to come even if it is larger (KIP-74).
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_bytes: Option<i32>,
}

impl Fetch {
    pub(crate) fn whole(place: Place, read_committed: bool) -> Self {
        Fetch { place, origin: Origin::Start, offset: 0, read_committed, max_bytes: None }
    }

    fn check_missing(&self, topic: &Topic, log: &Log, answer: &Answer) -> Judged {
        let first = if topic.may_expire {
            answer.records.first().map_or(i64::MAX, |one| one.offset)
        } else {
            self.offset
        };
        let is_due = |one: &&Written| {
            let is_visible = match self.read_committed {
                true => {
                    one.state == State::Committed && one.record.offset < *log.stable_ends().start()
                }
                false => true,
            };
            one.record.offset >= first
                && is_visible
                && !(topic.may_compact && log.is_compactable(one))
        };
        let is_missing =
            |one: &&Written| answer.records.iter().all(|got| got.offset != one.record.offset);
        match log.records.iter().filter(is_due).find(is_missing) {
            Some(Written { record: StoredRecord { offset, content, .. }, .. }) => {
                let expected = Expected::Record { offset: *offset, content: Some(content.clone()) };
                Err(expected.violated(&MISSING_DATA, "an acknowledged record is missing"))
            }
            None => Ok(()),
        }
    }

    pub(super) fn check_record(&self, log: &Log, got: &StoredRecord) -> Judged {
        let (offset, written) = (got.offset, log.at(got.offset));
        let unexpected = |problem| {
            Err(Expected::Record { offset, content: None }.violated(&UNEXPECTED_DATA, problem))
        };
        match written {
            None => unexpected("a record is returned that should not be in the log"),
            Some(one) if self.read_committed && one.state == State::Aborted => {
                unexpected("an aborted record is returned")
            }
            Some(one) if self.read_committed && one.state != State::Committed => {
                unexpected("a record of an open transaction is returned")
            }
            Some(one) if one.record.content != got.content => {
                let expected =
                    Expected::Record { offset, content: Some(one.record.content.clone()) };
                Err(expected
                    .violated(&CHANGED_DATA, "a record differs from the one that was written"))
            }
            Some(_) => Ok(()),
        }
    }

    fn check_timestamp(log: &Log, got: &StoredRecord) -> Judged {
        match log.at(got.offset).filter(|one| one.record.timestamp != got.timestamp) {
            Some(one) => {
                let expected =
                    Expected::Timestamp { offset: got.offset, timestamp: one.record.timestamp };
                Err(expected.violated(&CHANGED_DATA, "the timestamp of a record has changed"))
            }
            None => Ok(()),
        }
    }
}

impl Operation for Fetch {
    const WEIGHT: u32 = 8;
    const IS_ESSENTIAL: bool = true;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        if let Some(topic) = draw.pick(&model.deleted).filter(|_| draw.one_in(3)) {
            return Some(Fetch::whole(Place { topic: topic.clone(), partition: 0 }, false));
        }
        let place = draw.place(model)?;
        Some(Fetch {
            origin: Origin::generate(model.log(&place)?.1, draw)?,
            max_bytes: draw.pick([1, 100, 1_000]).filter(|_| draw.option("small fetches")),
            ..Fetch::whole(place, draw.one_in(2))
        })
    }

    fn simpler(&self) -> Vec<Self> {
        vec![
            Self { origin: Origin::Start, ..self.clone() },
            Self { read_committed: false, ..self.clone() },
            Self { max_bytes: None, ..self.clone() },
        ]
    }
}

impl Effect for Fetch {
    fn api(&self) -> Option<&'static str> {
        Some("Fetch")
    }

    fn features(&self) -> Vec<String> {
        named([
            (self.read_committed, "read_committed"),
            (self.max_bytes.is_some(), "a small fetch limit"),
            (self.origin == Origin::BelowStart, "a fetch below the start"),
            (matches!(self.origin, Origin::Record(_)), "a fetch from the middle"),
            (self.origin == Origin::End, "a fetch at the end"),
            (self.origin == Origin::BeyondEnd, "a fetch beyond the end"),
        ])
    }

    fn is_read(&self) -> bool {
        true
    }

    fn is_about_missing_topic(&self, model: &Model<'_>) -> bool {
        model.log(&self.place).is_none()
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.offset = match model.log(&self.place) {
            Some((_, log)) => self.origin.offset(log)?,
            None => model.deleted.contains(&self.place.topic).then_some(0)?,
        };
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let Some((topic, log)) = model.log(&self.place) else {
            return answer
                .records
                .iter()
                .try_for_each(|got| self.check_record(&Log::default(), got));
        };
        let is_out_of_range = matches!(self.origin, Origin::BelowStart | Origin::BeyondEnd);
        if answer.error.is_some() {
            // Versions before 10 cannot carry zstd.
            let is_legal = is_out_of_range
                || answer.has_error(&["UNSUPPORTED_COMPRESSION_TYPE"])
                || (topic.may_expire && answer.has_error(&["OFFSET_OUT_OF_RANGE"]));
            return if is_legal {
                Ok(())
            } else {
                Err(Expected::Success.violated(&MISSING_DATA, "a log cannot be read"))
            };
        }
        self.check_missing(topic, log, answer)?;
        answer.records.iter().try_for_each(|got| self.check_record(log, got))?;
        if self.origin == Origin::BeyondEnd {
            return Err(
                Expected::Refusal.violated(&WRONG_ANSWER, "an offset beyond the end gets no error")
            );
        }
        demand_within(
            ("high_watermark", answer.high_watermark),
            log.ends(),
            &WRONG_ANSWER,
            "the high watermark is wrong",
        )?;
        answer.records.iter().try_for_each(|got| Fetch::check_timestamp(log, got))?;
        match is_out_of_range {
            true => {
                Err(Departure::Difference("a fetch below the start of a log gets no error".into()))
            }
            false => Ok(()),
        }
    }
}

impl fmt::Display for Fetch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "read {} from offset {}", self.place, self.offset)?;
        if self.read_committed {
            f.write_str(", with read_committed")?;
        }
        self.max_bytes.map_or(Ok(()), |bytes| write!(f, ", with max_bytes={bytes}"))
    }
}

/// Deletes the records of a partition below an offset.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DeleteRecords {
    #[serde(flatten)]
    pub place: Place,
    pub origin: Origin,
    pub offset: i64,
}

impl Operation for DeleteRecords {
    const WEIGHT: u32 = 4;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let place = draw.place(model)?;
        Some(DeleteRecords {
            origin: Origin::generate(model.log(&place)?.1, draw)?,
            place,
            offset: 0,
        })
    }
}

impl Effect for DeleteRecords {
    fn api(&self) -> Option<&'static str> {
        Some("DeleteRecords")
    }

    fn features(&self) -> Vec<String> {
        named([
            (true, "DeleteRecords"),
            (self.origin == Origin::BeyondEnd, "a deletion beyond the end"),
        ])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.offset = self.origin.offset(model.log(&self.place)?.1)?;
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let Some((topic, log)) = model.log(&self.place) else { return Ok(()) };
        match (self.origin, &answer.error) {
            (Origin::BeyondEnd, None) => {
                return Err(Expected::Refusal
                    .violated(&WRONG_ANSWER, "an offset beyond the end gets no error"));
            }
            (Origin::BeyondEnd | Origin::BelowStart, Some(_)) => return Ok(()),
            (_, Some(_)) if !topic.keeps_all() => return Ok(()),
            _ => accepted("DeleteRecords", answer)?,
        }
        let start = log.start.max(self.offset);
        let legal =
            log.lowest_start().max(self.offset)..=if topic.keeps_all() { start } else { i64::MAX };
        demand_within(
            ("offset", answer.offset),
            legal,
            &WRONG_ANSWER,
            "the new start of the log is wrong",
        )?;
        if let Some(log) = model.log_mut(&self.place) {
            log.may_start_earlier &= self.offset < start;
            log.start = start;
            log.records.retain(|one| one.record.offset >= start);
        }
        Ok(())
    }
}

impl fmt::Display for DeleteRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "delete the records of {} below offset {}", self.place, self.offset)
    }
}
