//! The workload `protocol`. It needs no client library, and the crate `perjury-explorer` records it in place of the usual phases.

use super::{Clients, Description};
use crate::plan::{Action, FaultType, WorkerPlan};
use perjury_report::promise::Promise;

pub(super) static DESCRIPTION: Description = Description {
    name: "protocol",
    what: "many short random sequences of raw requests, with restarts, are compared with a model of Kafka",
    finds: &[
        "missing-data",
        "unexpected-data",
        "changed-data",
        "wrong-answer",
        "refused-request",
        "internal-error",
    ],
    promises: &[Promise::CorrectAnswers],
    mixes_polls: false,
    sends_raw_requests: true,
    clients: Clients { check, ..Clients::PLAIN },
    ..Description::PLAIN
};

fn check(plan: &WorkerPlan) -> Result<(), &'static str> {
    let is_restart =
        |action: &Action| [FaultType::Kill, FaultType::Stop].map(Action::from).contains(action);
    if !plan.nemesis.iter().all(is_restart) {
        Err(
            "the workload protocol restarts brokers as one of its steps, and takes no other fault: use --faults kill, stop or none",
        )
    } else if plan.client.library.is_some() {
        Err("the workload protocol sends raw requests, so it takes no --client")
    } else {
        Ok(())
    }
}
