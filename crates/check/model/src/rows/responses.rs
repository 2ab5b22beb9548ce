//! Which invalid responses a fault explains.

use super::timeline::FaultTimeline;
use crate::answer::Answer;
use crate::brokers::exposure::{Exposure, Risk};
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
                let has_damaged = |one: &Exposure| {
                    let fault = one.event.row().and_then(|row| self.cluster.faults.begun_in(row));
                    fault.is_some_and(|own| {
                        own.nature.leaves_damage && own.start <= Some(response.time)
                    })
                };
                self.cluster.exposures.of(key).all(Risk::Storage).any(has_damaged)
            }
            // A log that was cut gives out its offsets again. The rules about lost records judge whether it may be.
            Defect::OverlappingOffsets => {
                let topic = key.rsplit_once('-').map_or(key, |(topic, _)| topic);
                let period =
                    Period { from: response.contradicts.unwrap_or(i64::MIN), to: response.time };
                self.deleted.contains_key(topic)
                    || self.recreated.contains(topic)
                    || self.cluster.exposures.of(key).failover(period) != Answer::RuledOut
            }
            _ => false,
        }
    }
}
