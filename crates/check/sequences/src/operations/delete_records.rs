//! Deleting records.

use super::fetch::{OUT_OF_RANGE, Origin, Point};
use super::{Effect, Operation, named};
use crate::answer::Answer;
use crate::departure::{Judged, demand_within};
use crate::errors::{accepted, refused};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::Model;
use crate::problem::{BEYOND_END_ACCEPTED, NEW_START};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Deletes the records of a partition below an offset.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct DeleteRecords {
    #[serde(flatten)]
    pub below: Point,
}

impl Operation for DeleteRecords {
    const WEIGHT: u32 = 4;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        Some(DeleteRecords { below: Point::generate(model, draw.place(model)?, draw)? })
    }
}

impl Effect for DeleteRecords {
    fn api(&self) -> Option<&'static str> {
        Some("DeleteRecords")
    }

    fn features(&self) -> Vec<Feature> {
        named([
            (true, Feature::DeleteRecords),
            (self.below.origin == Origin::BeyondEnd, Feature::DeletionBeyondEnd),
        ])
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.below.fit(model)
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        let Point { place, origin, offset } = &self.below;
        let Some((topic, log)) = model.log(place) else { return Ok(()) };
        let mut legal = Vec::from_iter(
            (!topic.keeps_all() || topic.had_settings).then_some("POLICY_VIOLATION"),
        );
        legal.extend(
            (topic.may_expire || matches!(origin, Origin::BelowStart | Origin::BeyondEnd))
                .then_some(OUT_OF_RANGE),
        );
        if *origin == Origin::BeyondEnd {
            return refused(answer, &legal, &BEYOND_END_ACCEPTED);
        }
        // Only what is below the high watermark can be deleted.
        let is_short = answer.has_error(&[OUT_OF_RANGE]) && *offset > log.seen_end;
        if !accepted(answer, &legal).map_err(|one| one.unless(is_short))? {
            return Ok(());
        }
        let start = log.start.max(*offset);
        let starts = log.lowest_start().max(*offset)..=start.max(*log.starts(topic).end());
        demand_within(("offset", answer.offset), starts, &NEW_START)?;
        if let Some(log) = model.log_mut(place) {
            log.may_start_earlier &= *offset < start;
            log.start = start;
            log.records.retain(|one| one.record.offset >= start);
        }
        Ok(())
    }
}

impl fmt::Display for DeleteRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "delete the records of {} below offset {}", self.below.place, self.below.offset)
    }
}
