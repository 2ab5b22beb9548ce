//! Which invalid responses a fault explains.

use super::timeline::FaultTimeline;
use crate::answer::Answer;
use crate::period::Period;
use perjury_history::responses::{Defect, InvalidResponse};

impl FaultTimeline {
    /// Sets aside the responses that a fault explains, and then the mismatches that the other responses explain.
    pub(super) fn judge_responses(&mut self) {
        let mut seen = std::mem::take(&mut self.witnessed);
        seen.invalid_responses.retain(|one| !self.explains(&one.response));
        for (row, mismatch) in std::mem::take(&mut seen.mismatches) {
            match seen.misleading(&mismatch) {
                Some(_) => seen.misled.push(mismatch),
                None => seen.mismatches.push((row, mismatch)),
            }
        }
        self.witnessed = seen;
    }

    fn explains(&self, response: &InvalidResponse) -> bool {
        let key = response.key.as_deref().unwrap_or_default();
        match response.defect {
            // Kafka sends the bytes of its segments as they are, and the checksum does not cover the base offset.
            Defect::DamagedBatch | Defect::DisorderedBatches => {
                self.cluster.faults.has_left_damage_by(response.time)
            }
            // A log that was cut gives out its offsets again. The rules about lost records judge whether it may be.
            Defect::OverlappingOffsets => {
                let topic = key.rsplit_once('-').map_or(key, |(topic, _)| topic);
                let period =
                    Period { from: response.contradicts.unwrap_or(i64::MIN), to: response.time };
                self.deleted.contains_key(topic)
                    || self.recreated.contains(topic)
                    || !matches!(self.cluster.leaders.failover(key, period), Answer::RuledOut)
            }
            _ => false,
        }
    }
}
