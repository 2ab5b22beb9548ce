//! The report before anything is known.

use crate::promise::Results;
use crate::report::{Availability, ContractReport, Counts, Coverage, Report, SCHEMA, Verdict};
use std::collections::BTreeMap;

impl Report {
    /// An empty report on a history of this model and size, whose verdict is unknown.
    pub fn blank(model: &str, operations: u64, events: u64) -> Report {
        Report {
            schema: SCHEMA.into(),
            verdict: Verdict::Unknown,
            files: Vec::new(),
            promises: Results::default(),
            reasons: Vec::new(),
            reason_details: Vec::new(),
            notes: Vec::new(),
            model: model.into(),
            operations,
            events,
            headline: String::new(),
            conformance: Vec::new(),
            answer: None,
            ledger: None,
            story: Vec::new(),
            anomalies: BTreeMap::new(),
            findings: Vec::new(),
            analyses: BTreeMap::new(),
            counts: Counts::default(),
            coverage: Coverage::default(),
            availability: Availability::default(),
            contract: ContractReport::default(),
            claims: Vec::new(),
            confidence: None,
            calibration: None,
            worst_realtime_lag: None,
            goals: Vec::new(),
            worst_first: Vec::new(),
        }
    }
}
