//! Checks every response that passes the proxy to a run's clients, and records the invalid ones.

use super::record;
use crate::recorder::{Recorder, RecorderError};
use parking_lot::Mutex;
use perjury_cluster::proxy::wire::{Delivery, Inspector};
use perjury_history::recovery::{Stall, Task};
use perjury_history::responses::{Call, Defect, InvalidResponse, Unserved};
use perjury_history::witness::Testimony;
use perjury_wire::{Demand, Exchange, Request, Response, ResponseChecker, Undecodable, api_name};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// How many invalid responses of one kind get a row of their own. The rest share one.
const ROWS_MAX: u32 = 3;
/// The same for overlapping offsets, of which failovers may explain many.
const OVERLAPS_MAX: u32 = 50;
/// How many ranges of offsets the shared row has.
const RANGES_MAX: usize = 1_000;
/// A broker may answer with any number of partitions that do not exist.
const KINDS_MAX: usize = 200;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    defect: Defect,
    api: String,
    key: Option<String>,
}

#[derive(Debug, Default)]
struct Found {
    rows: u32,
    rest: Option<InvalidResponse>,
}

#[derive(Debug)]
pub(super) struct Responses {
    recorder: Arc<Recorder>,
    checker: ResponseChecker,
    checked: AtomicU64,
    found: Mutex<BTreeMap<Kind, Found>>,
}

impl Responses {
    pub(super) fn new(recorder: Arc<Recorder>) -> Self {
        let (checker, checked, found) = Default::default();
        Responses { recorder, checker, checked, found }
    }

    /// The first of a kind are recorded at once, since the client that gets them may crash.
    fn note(&self, new: InvalidResponse) {
        let kind = Kind { defect: new.defect, api: new.call.api.clone(), key: new.key.clone() };
        let mut all = self.found.lock();
        if all.len() >= KINDS_MAX && !all.contains_key(&kind) {
            return;
        }
        let Found { rows, rest } = all.entry(kind).or_default();
        let is_overlap = new.defect == Defect::OverlappingOffsets;
        if *rows < if is_overlap { OVERLAPS_MAX } else { ROWS_MAX } {
            *rows += 1;
            // A failed recorder also fails its next caller.
            let _ = record(&self.recorder, &Testimony::InvalidResponse(new));
        } else if let Some(rest) = rest {
            rest.count += 1;
            rest.offsets.extend(new.offsets);
            super::merge_ranges(&mut rest.offsets);
            rest.offsets.truncate(RANGES_MAX);
        } else if !is_overlap {
            *rest = Some(new);
        }
    }

    /// The fewest responses that have not met a demand of this stall, if all its demands were unmet.
    pub(super) fn unserved(&self, stall: &Stall) -> Option<Unserved> {
        let of_key = |key: &String| {
            let (offset, key) = (stall.offsets.get(key), key.clone());
            self.checker.unserved(&match stall.task {
                Task::Write => Demand::Write { key },
                _ => Demand::Read { key, offset: *offset? },
            })
        };
        let all: Option<Vec<Unserved>> = stall.keys.iter().map(of_key).collect();
        all?.into_iter().min_by_key(|one| one.responses)
    }

    /// Records the responses that got no row of their own, and how many were checked.
    pub(super) fn testify(&self) -> Result<(), RecorderError> {
        let mut all = self.found.lock();
        let mut rest = all.values_mut().filter_map(|found| found.rest.take());
        rest.try_for_each(|one| record(&self.recorder, &Testimony::InvalidResponse(one)))?;
        record(
            &self.recorder,
            &Testimony::ResponsesChecked { responses: self.checked.load(Relaxed) },
        )
    }
}

impl Inspector for Responses {
    fn inspect(
        &self,
        broker: i32,
        request: &Request,
        response: Result<&Response, &Undecodable>,
    ) -> Delivery {
        self.checked.fetch_add(1, Relaxed);
        let found =
            self.checker.check(Exchange { broker, time: self.recorder.now(), request, response });
        // Libraries in C read beyond the end of such a response.
        let is_undecodable = found.iter().any(|one| one.defect == Defect::Undecodable);
        found.into_iter().for_each(|one| self.note(one));
        if is_undecodable { Delivery::Withhold } else { Delivery::Forward }
    }

    fn out_of_turn(&self, broker: i32, api: i16, version: i16, detail: &str) {
        let (call, now) = (Call { broker, api: api_name(api), version }, self.recorder.now());
        self.note(InvalidResponse::new(Defect::WrongAnswer, call, now, None, detail.to_owned()));
    }
}

/// The last response that a client received, in a form that the handler of a crash can keep: one number that is not zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastResponse(pub u64);

impl LastResponse {
    pub(super) fn new(process: u32, broker: i32, api: i16, version: i16) -> Self {
        // Kafka's numbers of APIs and versions have seven bits. A process has 23 here, and a broker's id 26.
        let bits = |value: u32, width: u32| u64::from(value) & ((1 << width) - 1);
        let (api, version) = (api.unsigned_abs().into(), version.unsigned_abs().into());
        LastResponse(
            1 << 63
                | bits(process, 23) << 40
                | bits(broker.cast_unsigned(), 26) << 14
                | bits(api, 7) << 7
                | bits(version, 7),
        )
    }

    /// Its row, unless there was no response.
    #[must_use]
    pub fn testimony(self) -> Option<Testimony> {
        let bits = |from: u32, width: u32| (self.0 >> from) & ((1 << width) - 1);
        let call = Call {
            broker: bits(14, 26).try_into().ok()?,
            api: api_name(bits(7, 7).try_into().ok()?),
            version: bits(0, 7).try_into().ok()?,
        };
        let process = bits(40, 23).try_into().ok()?;
        (self.0 != 0).then_some(Testimony::LastResponse { process, call })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_response_is_read_back_from_its_number() {
        let call = Call { broker: 1_001, api: "Produce".into(), version: 9 };
        let expected = Testimony::LastResponse { process: 70_000, call };
        assert_eq!(LastResponse::new(70_000, 1_001, 0, 9).testimony(), Some(expected));
        assert!(LastResponse::new(0, 0, 0, 0).testimony().is_some());
        assert_eq!(LastResponse(0).testimony(), None);
    }
}
