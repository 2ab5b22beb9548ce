//! Restarts the brokers for the sequences that wait for that, and notices when one has crashed.

use crate::Explorer;
use crate::restarts::POLL;
use perjury_sequences::operations::{Restart, RestartKind};
use perjury_sequences::{Op, Step};
use perjury_worker::nemesis;
use perjury_worker::plan::{FaultType, PlannedFault, Target};
use perjury_worker::recorder::RecorderError;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The least time between two restarts.
const REST: Duration = Duration::from_millis(500);
/// After a restart, random sequences get this many times as long as it took.
const REST_FACTOR: u32 = 2;

impl Explorer<'_> {
    /// Returns when the search `is_finished` or its time is over, and every crash is in the history.
    pub(crate) async fn supervise(
        &self,
        is_finished: &CancellationToken,
    ) -> Result<(), RecorderError> {
        let (mut last_ended, mut took) = (Instant::now(), Duration::ZERO);
        loop {
            let is_last = is_finished.run_until_cancelled(tokio::time::sleep(POLL)).await.is_none();
            // Once the time is over, only sequences that wait for a restart are left.
            let is_urgent = self.restarts.is_urgent() || self.is_over.is_cancelled();
            let rest = if is_urgent { REST } else { 2 * REST + REST_FACTOR * took };
            let has_time = Instant::now() + took < self.deadline && !self.is_overdue.is_cancelled();
            let is_due = last_ended.elapsed() >= rest && has_time && self.restarts.is_wanted();
            if is_due || self.ended_node().is_some() {
                let (_all, began) = (self.restarts.all_turns().await, Instant::now());
                let mut restart = None;
                if self.ended_node().is_none()
                    && !self.is_overdue.is_cancelled()
                    && let Some(how) = self.restarts.take_next()
                {
                    self.restart(how).await?;
                    (restart, took) = (
                        Some(Step { op: Op::Restart(Restart { how }), version: None }),
                        began.elapsed(),
                    );
                }
                if self.ended_node().is_some() {
                    self.deal_with_crash(restart).await?;
                    self.restarts.dismiss();
                    if self.is_overdue.is_cancelled() {
                        return Ok(());
                    }
                }
                last_ended = Instant::now();
            }
            if is_last {
                return Ok(());
            }
        }
    }

    /// Ends all brokers at once, and starts them again. Nobody else sends requests meanwhile.
    pub(crate) async fn restart(&self, kind: RestartKind) -> Result<(), RecorderError> {
        let mut plan = self.shared.plan.clone();
        plan.schedule = vec![PlannedFault {
            fault: self.faults.fetch_add(1, Relaxed),
            at_ms: 0,
            duration_ms: 0,
            on: None,
            f: if kind == RestartKind::Kill { FaultType::Kill } else { FaultType::Stop }.into(),
            target: Target::All,
            partition: 0,
            pick: 0,
            with: BTreeMap::new(),
        }];
        let shared = self.shared.with_plan(plan, self.shared.progress.clone());
        nemesis::run(self.cluster, &shared, self.current, self.stop).await?;
        let is_ready = self.is_overdue.run_until_cancelled(self.scout.await_readiness()).await;
        if is_ready == Some(false) {
            self.restarts.demand();
        }
        Ok(())
    }
}
