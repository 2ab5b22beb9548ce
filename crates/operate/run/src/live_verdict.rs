//! The live check of a run: reports the first definite violation of each kind, and ends the run if requested.

use crate::console::Console;
use perjury_checker::LiveViolation;
use perjury_history::note::RunNote;
use perjury_reader::Follower;
use perjury_worker::recorder::{Draft, Recorder};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often the history is looked at.
const EVERY: Duration = Duration::from_millis(250);

/// The first definite violation of a run.
#[derive(Debug, Clone, Default)]
pub(crate) struct First {
    /// Whether it ends clients and faults.
    pub(crate) ends_the_run: bool,
    /// Cancelled when there is one.
    pub(crate) seen: CancellationToken,
}

impl First {
    /// Waits for the first violation, for ever if it is not to end the run.
    pub(crate) async fn ends(&self) {
        if self.ends_the_run {
            self.seen.cancelled().await;
        } else {
            std::future::pending::<()>().await;
        }
    }
}

/// Follows the history until it is dropped; never ends by itself.
pub(crate) async fn follow(
    path: &Path,
    recorder: &Arc<Recorder>,
    first: &First,
    console: &dyn Console,
) {
    let mut follower = Follower::new(path);
    let (mut seen, mut printed) = (0, BTreeSet::new());
    loop {
        tokio::time::sleep(EVERY).await;
        let looked = tokio::task::spawn_blocking(move || {
            let outcome = follower.look(|_| ());
            (follower, outcome)
        });
        let Ok((again, outcome)) = looked.await else {
            tracing::error!("the live verdict panicked; the run continues without it");
            return std::future::pending().await;
        };
        follower = again;
        if let Err(error) = outcome {
            tracing::warn!(%error, "cannot follow the history");
            continue;
        }
        let violations = follower.live().map_or(&[][..], |live| live.violations());
        if let Some(violation) = violations.first().filter(|_| !first.seen.is_cancelled()) {
            if first.ends_the_run {
                note(recorder, violation);
            }
            first.seen.cancel();
        }
        for violation in violations.iter().skip(seen).filter(|v| printed.insert(v.anomaly)) {
            console.print(&format!("found   {}: {}", violation.anomaly, violation.sentence));
        }
        seen = violations.len();
    }
}

fn note(recorder: &Recorder, violation: &LiveViolation) {
    let note = RunNote::FailFast { anomaly: violation.anomaly.to_owned(), event: violation.event };
    if let Err(error) = recorder.record(Draft::note(note)) {
        tracing::warn!(%error, "cannot record that the first violation ended the run");
    }
}
