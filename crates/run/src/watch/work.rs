//! One run of a watch: clients work, and after every incident their records are read again and the history so far is checked.

use super::canary::{Carried, is_damaged};
use super::command::Command;
use super::incidents::Incidents;
use super::{Metrics, Watch, WatchPlan};
use crate::RunPlan;
use crate::console::{Phase, showing};
use crate::execute::{Interruption, Means};
use perjury_checker::Report;
use perjury_cluster::Cluster;
use perjury_history::note::{ClusterNote, RunPhase};
use perjury_worker::recorder::Draft;
use perjury_worker::session::{SessionError, Shared};
use perjury_worker::workloads::FinalPhase;
use perjury_worker::workloads::watch::{Earlier, ReadBack, follow, write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How often records are read again if nothing happens. After ten minutes it is a twentieth of the run, so that the cost stays linear.
const EVERY: Duration = Duration::from_secs(30);
/// How long clients get to find new leaders and write to them.
const SETTLE: Duration = Duration::from_secs(2);
/// How long a read may take before the end.
const READ_LIMIT: Duration = Duration::from_secs(15);
/// How long partitions may take to accept their first write.
const WARM_UP: Duration = Duration::from_secs(30);

/// What a run needs to be a watch.
pub(crate) struct Watcher {
    pub(super) command: Command,
    metrics: Arc<Metrics>,
    carried: Carried,
}

/// That run, while its clients work.
struct Running<'a> {
    watcher: &'a Watcher,
    plan: WatchPlan,
    shared: &'a Shared,
    means: Means<'a>,
    calm: watch::Sender<bool>,
    /// Ends the clients.
    halt: CancellationToken,
    /// Keeps the producer from sending.
    is_held: AtomicBool,
}

impl Watcher {
    pub(super) fn new(watch: &Watch<'_>, carried: Carried) -> Watcher {
        Watcher { command: Command::new(watch.command), metrics: watch.metrics.clone(), carried }
    }

    /// The main phase and the final reads.
    pub(crate) async fn work(
        &self,
        plan: &RunPlan,
        (cluster, events): (&Cluster, mpsc::Receiver<ClusterNote>),
        shared: &Arc<Shared>,
        means: Means<'_>,
    ) -> Result<FinalPhase, Interruption> {
        let (calm, halt) = (watch::Sender::new(true), CancellationToken::new());
        let run = Running {
            watcher: self,
            plan: plan.watch.clone().unwrap_or_default(),
            shared,
            means,
            calm,
            halt,
            is_held: AtomicBool::new(false),
        };
        let incidents = Incidents {
            cluster,
            shared,
            metrics: &self.metrics,
            console: means.console,
            calm: &run.calm,
        };
        let none = Earlier::default();
        let earlier = self.carried.in_topic(run.plan.topic_id.as_deref()).unwrap_or(&none);
        // In a topic that others have used, the clock keeps the values apart.
        let first = run
            .plan
            .topic
            .as_ref()
            .map_or(0, |_| chrono::Utc::now().timestamp_millis() % 90_000_000 * 10_000);
        let hear = |partition, traffic| self.metrics.hear(partition, traffic);
        let work = async {
            shared.recorder.record(Draft::note(RunPhase::Main))?;
            let mut reader = ReadBack::new(shared.clone())?;
            let main = async {
                tokio::try_join!(
                    write(shared.clone(), (earlier, first), &hear, &run.is_held, &run.halt),
                    follow(shared.clone(), &hear, &run.halt),
                    run.keep_checking(&mut reader),
                    async {
                        run.halt.run_until_cancelled(run.until_the_end(cluster)).await.transpose()
                    },
                )
            };
            let length =
                run.plan.is_timed.then(|| Duration::from_millis(shared.plan.time_limit_ms));
            let clock = || length.map(|length| (shared.time.elapsed(), length));
            showing(main, means.console, || Phase {
                clock: clock(),
                ..Phase::of_clients("watching", shared)
            })
            .await?;
            showing(run.read_to_the_end(reader), means.console, || {
                Phase::of_clients("reading back", shared)
            })
            .await
        };
        self.metrics.begins();
        tokio::select! {
            ended = work => Ok(ended?),
            Err(error) = incidents.follow(events) => Err(error.into()),
        }
    }
}

/// How many records are lost, and how many duplicated.
fn damage(report: &Report) -> (u64, u64) {
    report.ledger.as_ref().map_or((0, 0), |ledger| (ledger.fates.lost, ledger.fates.duplicated))
}

impl Running<'_> {
    /// Halts the clients when the command has ended, the time is over, or the user asks.
    async fn until_the_end(&self, cluster: &Cluster) -> Result<(), SessionError> {
        let stop = self.means.stop;
        stop.early.run_until_cancelled(self.as_planned(cluster)).await.transpose()?;
        // What has happened in the last moment shows only in the next writes.
        if !self.plan.is_endless || stop.early.is_cancelled() {
            stop.now.run_until_cancelled(sleep(SETTLE)).await;
        }
        self.halt.cancel();
        Ok(())
    }

    async fn as_planned(&self, cluster: &Cluster) -> Result<(), SessionError> {
        let (shared, command) = (self.shared, &self.watcher.command);
        let warm = async {
            while (0..shared.plan.topic.partitions)
                .any(|one| shared.progress.last_acknowledged(one).is_none())
            {
                sleep(Duration::from_millis(50)).await;
            }
        };
        let round =
            Duration::from_secs_f64(f64::from(shared.plan.topic.partitions) / shared.plan.rate);
        if timeout(WARM_UP + round, warm).await.is_err() && command.is_given() {
            return Ok(());
        }
        shared.time.begin();
        shared.recorder.record(Draft::note(RunPhase::UnderWay))?;
        let known = cluster.metadata();
        for node in known
            .broker_ids()
            .into_iter()
            .filter(|node| known.partitions.iter().all(|one| one.leader != Some(*node)))
        {
            self.means.console.print(&format!(
                "note    broker {node} leads no partition of {}",
                shared.plan.topic.topic
            ));
        }
        let length = Duration::from_millis(shared.plan.time_limit_ms);
        let patience = tokio::select! {
            // A script may end before its last broker is back.
            () = command.run(&shared.bootstrap) => {
                sleep(SETTLE / 2).await;
                Duration::from_millis(shared.plan.recovery_limit_ms)
            }
            // An incident should be in one run.
            () = sleep(length), if self.plan.is_timed => length * u32::from(self.plan.is_endless),
        };
        let _ = timeout(patience, self.calm.subscribe().wait_for(|is_calm| *is_calm)).await;
        Ok(())
    }

    async fn keep_checking(&self, reader: &mut ReadBack) -> Result<(), SessionError> {
        let (mut changes, mut said, mut took) = (self.calm.subscribe(), (0, 0), Duration::ZERO);
        loop {
            let due = async {
                let _ =
                    timeout(EVERY.max(self.shared.time.elapsed() / 20), changes.changed()).await;
                // A cluster that keeps changing must not keep this process busy.
                sleep(SETTLE.max(took * 10)).await;
                changes.mark_unchanged();
            };
            if self.halt.run_until_cancelled(due).await.is_none() {
                return Ok(());
            }
            let Some(mut report) = self.check(reader, &mut took).await? else { continue };
            // In a log that was cut, a record that is written during the read may look lost. So new damage is counted again without writes.
            if damage(&report) != said {
                self.is_held.store(true, Ordering::Relaxed);
                sleep(SETTLE / 4).await;
                let again = self.check(reader, &mut took).await?;
                self.is_held.store(false, Ordering::Relaxed);
                let Some(again) = again else { continue };
                report = again;
            }
            self.watcher.metrics.checked(&report);
            if let Some(answer) = report
                .answer
                .as_ref()
                .filter(|_| std::mem::replace(&mut said, damage(&report)) != said)
            {
                self.means.console.print(&format!("found   {}", answer.records));
            }
            // Its report is due now, and not at the end of its time.
            if self.plan.is_endless && is_damaged(&report) {
                self.halt.cancel();
            }
        }
    }

    /// Reads all records again and checks the history so far, unless the run ends meanwhile. `took` is the time of the check.
    async fn check(
        &self,
        reader: &mut ReadBack,
        took: &mut Duration,
    ) -> Result<Option<Report>, SessionError> {
        reader.read(Instant::now() + READ_LIMIT, &self.halt).await?;
        if self.halt.is_cancelled() {
            return Ok(None);
        }
        let (path, config, began) = (
            self.shared.recorder.path().to_owned(),
            self.means.check_config.clone(),
            Instant::now(),
        );
        let checked =
            tokio::task::spawn_blocking(move || config.check_file(&path).map(|(_, report)| report))
                .await;
        *took = began.elapsed();
        Ok(checked.ok().and_then(|checked| {
            checked
                .inspect_err(|error| tracing::warn!(%error, "cannot check the history so far"))
                .ok()
        }))
    }

    async fn read_to_the_end(&self, mut reader: ReadBack) -> Result<FinalPhase, SessionError> {
        let (plan, stop, began) = (&self.shared.plan, &self.means.stop.now, Instant::now());
        // Nothing is written meanwhile, and the next run tries again anyway.
        let patience = if self.plan.is_endless {
            SETTLE
        } else {
            Duration::from_millis(plan.recovery_limit_ms)
        };
        self.shared.recorder.record(Draft::note(RunPhase::Final))?;
        loop {
            let read = reader
                .read(began + patience + Duration::from_millis(plan.final_time_limit_ms), stop)
                .await?;
            if read.completed
                || began.elapsed() >= patience
                || stop.run_until_cancelled(sleep(SETTLE)).await.is_none()
            {
                reader.close().await;
                return Ok(read);
            }
        }
    }
}
