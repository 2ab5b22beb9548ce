//! One run of a watch: clients work, and after every incident their records are read again and the history so far is checked.

use super::canary::is_damaged;
use super::command::Command;
use super::incidents::{Incidents, LOOK, Log, Ongoing};
use super::quorum::{QUORUM, Sight};
use super::{Carried, Changes, Metrics, Watch, WatchPlan, lost_offsets, quorum, risks};
use crate::RunPlan;
use crate::console::{Console, Phase, showing};
use crate::execute::{Interruption, Means};
use parking_lot::Mutex;
use perjury_checker::Report;
use perjury_cluster::Cluster;
use perjury_history::note::{ClusterNote, Observation, RunPhase};
use perjury_history::watch::TopicLoss;
use perjury_report::words::counted;
use perjury_worker::recorder::{Draft, RecorderError};
use perjury_worker::session::{SessionError, Shared};
use perjury_worker::workloads::FinalPhase;
use perjury_worker::workloads::watch::{Groups, Producer, ReadBack, Status, Transactions, follow};
use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// How often records are read again if nothing happens. After ten minutes it is a twentieth of the run, so that the cost stays linear.
const EVERY: Duration = Duration::from_secs(30);
/// How long clients get to find new leaders and write to them.
pub(super) const SETTLE: Duration = Duration::from_secs(2);
/// How long a read may take before the end.
const READ_LIMIT: Duration = Duration::from_secs(15);
/// How long partitions may take to accept their first write, and coordinators their first commit.
const WARM_UP: Duration = Duration::from_secs(30);
/// How long the run of a canary goes on for an incident. Its history must not fill the disk.
const INCIDENT_MAX: Duration = Duration::from_secs(6 * 3_600);

/// What a run needs to be a watch.
pub(crate) struct Watcher {
    pub(super) command: Command,
    metrics: Arc<Metrics>,
    pub(super) carried: Carried,
    /// Whether a setting was weakened during the run.
    pub(super) has_weakened: AtomicBool,
    /// Whether this process has written to the topic before. A record of another producer that came since does not end a canary.
    pub(super) follows_own_run: bool,
    /// See [`super::Watched::unwatched`].
    pub(super) unwatched: Mutex<Vec<String>>,
}

/// That run, while its clients work.
pub(super) struct Running<'a> {
    pub(super) watcher: &'a Watcher,
    pub(super) plan: WatchPlan,
    pub(super) shared: &'a Arc<Shared>,
    pub(super) cluster: &'a Cluster,
    pub(super) means: Means<'a>,
    pub(super) ongoing: watch::Sender<Ongoing>,
    pub(super) topic_lost: CancellationToken,
    /// The time of the history from which on the cluster has to be whole again.
    pub(super) operated: OnceLock<i64>,
    /// Set once the cluster is known to describe its quorum of controllers.
    pub(super) watches_quorum: AtomicBool,
    /// Set once it is known what can be watched.
    is_ready: AtomicBool,
    groups: Status,
    transactions: Status,
    /// Ends the clients.
    halt: CancellationToken,
    /// Keeps the producer from sending.
    is_held: AtomicBool,
}

/// The clients that outlast the main phase.
pub(super) struct Clients<'a> {
    pub(super) producer: Producer<'a>,
    pub(super) groups: Groups<'a>,
    pub(super) transactions: Transactions<'a>,
    pub(super) reader: ReadBack,
}

impl Watcher {
    pub(super) fn new(watch: &Watch<'_>, carried: Carried) -> Watcher {
        Watcher {
            command: Command::new(watch.command),
            metrics: watch.metrics.clone(),
            carried,
            has_weakened: AtomicBool::new(false),
            follows_own_run: false,
            unwatched: Mutex::default(),
        }
    }

    fn log<'a>(&'a self, shared: &'a Shared, console: &'a dyn Console) -> Log<'a> {
        Log { shared, metrics: &self.metrics, console, unwatched: &self.unwatched }
    }

    /// Follows the settings, beginning with those of the earlier run.
    pub(crate) fn settings<'a>(
        &'a self,
        shared: &'a Shared,
        console: &'a dyn Console,
    ) -> Result<Changes<'a>, RecorderError> {
        let mut changes = Changes::new(self.log(shared, console), &self.has_weakened);
        let Carried { topic, settings, .. } = &self.carried;
        if !settings.is_empty() {
            let seen =
                Observation::Settings { topic: Some(topic.clone()), values: settings.clone() };
            shared.recorder.record(Draft::note(seen))?;
            changes.begin_with(settings.iter().map(crate::in_force::described).collect());
        }
        Ok(changes)
    }

    /// The main phase and the final reads.
    pub(crate) async fn work(
        &self,
        plan: &RunPlan,
        (cluster, events): (&Cluster, mpsc::Receiver<ClusterNote>),
        shared: &Arc<Shared>,
        means: Means<'_>,
    ) -> Result<FinalPhase, Interruption> {
        let run = Running {
            watcher: self,
            plan: plan.watch.clone().unwrap_or_default(),
            shared,
            cluster,
            means,
            ongoing: watch::Sender::default(),
            topic_lost: CancellationToken::new(),
            operated: OnceLock::new(),
            watches_quorum: AtomicBool::new(false),
            is_ready: AtomicBool::new(false),
            groups: Status::default(),
            transactions: Status::default(),
            halt: CancellationToken::new(),
            is_held: AtomicBool::new(false),
        };
        let incidents = Incidents {
            cluster,
            log: run.log(),
            ongoing: &run.ongoing,
            topic_lost: &run.topic_lost,
        };
        self.metrics.begins();
        // Without ids, this is all that shows it.
        if run.plan.is_new_topic && run.plan.has_earlier_records {
            incidents.lose_topic(TopicLoss::Vanished)?;
        }
        tokio::select! {
            ended = run.work() => Ok(ended?),
            Err(error) = incidents.follow(events, self.carried.ids.clone()) => Err(error.into()),
            never = run.measure_commits() => match never {},
        }
    }
}

/// How many records are lost, how many duplicated, and how many committed offsets are lost.
fn damage(report: &Report) -> [u64; 3] {
    let fates = report.ledger.as_ref().map(|ledger| ledger.fates).unwrap_or_default();
    [fates.lost, fates.duplicated, lost_offsets(report)]
}

impl Running<'_> {
    pub(super) fn log(&self) -> Log<'_> {
        self.watcher.log(self.shared, self.means.console)
    }

    async fn work(&self) -> Result<FinalPhase, SessionError> {
        let (shared, earlier, now_ms) =
            (self.shared, &self.watcher.carried.records, chrono::Utc::now().timestamp_millis());
        // In a topic that others have used, the clock keeps the values apart. If they may be using it now, it also does so for names.
        let values =
            AtomicI64::new(self.plan.topic.as_ref().map_or(0, |_| now_ms % 90_000_000 * 10_000));
        let prefix = match &self.plan.topic {
            Some(topic) if !self.plan.is_endless => format!("{topic}-{now_ms:x}"),
            _ => shared.plan.topic.topic.clone(),
        };
        let hear = |partition, traffic| self.watcher.metrics.hear(partition, traffic);
        shared.recorder.record(Draft::note(RunPhase::Main))?;
        let mut clients = Clients {
            producer: Producer::new(shared, earlier, &values, &hear).await?,
            groups: Groups::new(shared, &self.groups, earlier.groups()),
            transactions: Transactions::new(shared, &self.transactions, &values),
            reader: ReadBack::new(shared.clone())?,
        };
        let main = async {
            tokio::try_join!(
                clients.producer.write(&self.is_held, &self.halt),
                clients.groups.commit(&prefix, &self.halt),
                clients.transactions.commit(&prefix, &self.halt),
                follow(shared.clone(), &hear, &self.halt),
                self.keep_checking(&mut clients.reader),
                async { self.halt.run_until_cancelled(self.until_the_end()).await.transpose() },
            )
        };
        let length = self.plan.is_timed.then(|| Duration::from_millis(shared.plan.time_limit_ms));
        let clock = || length.map(|length| (shared.time.elapsed(), length));
        showing(main, self.means.console, || Phase {
            clock: clock(),
            ..Phase::of_clients("watching", shared)
        })
        .await?;
        showing(self.finish(clients), self.means.console, || {
            Phase::of_clients("reading back", shared)
        })
        .await
    }

    async fn measure_commits(&self) -> Infallible {
        loop {
            self.watcher.metrics.commit_waits("offsets", self.groups.longest_wait());
            self.watcher.metrics.commit_waits("transactions", self.transactions.longest_wait());
            sleep(2 * LOOK).await;
        }
    }

    /// Halts the clients when the command has ended, the time is over or the user asks, and the cluster is whole again.
    async fn until_the_end(&self) -> Result<(), SessionError> {
        let stop = self.means.stop;
        stop.early.run_until_cancelled(self.as_planned()).await.transpose()?;
        self.operated.get_or_init(|| self.shared.recorder.now());
        if self.plan.is_endless {
            // An incident should be in one history.
            stop.early.run_until_cancelled(self.until_whole(Instant::now() + INCIDENT_MAX)).await;
        } else {
            if !self.is_ready.load(Ordering::Relaxed) {
                self.log().misses("committed offsets", "the watch ended before it was ready")?;
            }
            // A script may end before its last broker is back, or before that is seen to be away.
            stop.now.run_until_cancelled(sleep(SETTLE)).await;
            self.until_whole(self.recovery_deadline()).await;
        }
        self.halt.cancel();
        Ok(())
    }

    async fn as_planned(&self) -> Result<(), SessionError> {
        let (shared, command) = (self.shared, &self.watcher.command);
        let partitions = shared.plan.topic.partitions;
        let has_written =
            || (0..partitions).all(|one| shared.progress.last_acknowledged(one).is_some());
        let warm = async {
            while !(has_written() && self.groups.is_settled() && self.transactions.is_settled()) {
                sleep(Duration::from_millis(50)).await;
            }
            // The internal topics may have only just been created.
            sleep(2 * LOOK).await;
        };
        let round = Duration::from_secs_f64(f64::from(partitions) / shared.plan.rate);
        self.topic_lost.run_until_cancelled(timeout(WARM_UP + round, warm)).await;
        if self.topic_lost.is_cancelled() || (!has_written() && command.is_given()) {
            return Ok(());
        }
        self.warn().await?;
        self.is_ready.store(true, Ordering::Relaxed);
        shared.time.begin();
        shared.recorder.record(Draft::note(RunPhase::UnderWay))?;
        tokio::select! {
            () = command.run(&shared.bootstrap) => {}
            () = sleep(Duration::from_millis(shared.plan.time_limit_ms)), if self.plan.is_timed => {}
        }
        Ok(())
    }

    /// Says what is not watched, and what a restart would put at risk.
    async fn warn(&self) -> Result<(), RecorderError> {
        let (known, ongoing, console) =
            (self.cluster.metadata(), self.ongoing.borrow().clone(), self.means.console);
        let topic = &self.shared.plan.topic.topic;
        let leads = |node| {
            known.partitions.iter().any(|one| one.topic == *topic && one.leader == Some(node))
        };
        for node in known.broker_ids().into_iter().filter(|node| !leads(*node)) {
            console.print(&format!("note    broker {node} leads no partition of {topic}"));
        }
        let has_internal = known.partitions.iter().any(|one| one.topic != *topic);
        let quorum = quorum::sight(self.shared).await;
        self.watches_quorum.store(quorum == Sight::Described, Ordering::Relaxed);
        let log = self.log();
        match quorum {
            Sight::Described => {}
            Sight::Absent => log.skips(QUORUM, "the cluster does not serve DescribeQuorum")?,
            Sight::Hidden(why) => log.misses(QUORUM, &why)?,
        }
        if let Some(why) = self.groups.why_not() {
            log.misses("committed offsets", &why)?;
        }
        match (Transactions::ruled_out(&self.shared.plan), self.transactions.why_not()) {
            (Some(why), _) => log.skips("transactions", why)?,
            (None, Some(why)) => log.misses("transactions", &why)?,
            (None, None) => {}
        }
        if !has_internal {
            let why = "the cluster does not describe them to this user";
            log.misses("the replicas of internal topics", why)?;
        }
        for risk in risks::find(self.shared, &known, &ongoing).await {
            if let Observation::Risk { text, .. } = &risk {
                console.print(&format!("warning {text}"));
            }
            self.log().note(risk)?;
        }
        Ok(())
    }

    async fn keep_checking(&self, reader: &mut ReadBack) -> Result<(), SessionError> {
        let (mut changes, mut said, mut took) = (self.ongoing.subscribe(), [0; 3], Duration::ZERO);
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
            let before = std::mem::replace(&mut said, damage(&report));
            if let Some(answer) = report.answer.as_ref().filter(|_| before[..2] != said[..2]) {
                self.means.console.print(&format!("found   {}", answer.records));
            }
            if said[2] > before[2] {
                let lost = counted(said[2], "committed offset was", "committed offsets were");
                self.means.console.print(&format!("found   {lost} lost."));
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
        let is_lost = self.topic_lost.is_cancelled();
        if is_lost {
            reader.renew().await?;
        }
        reader.read(is_lost, Instant::now() + READ_LIMIT, &self.halt).await?;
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
}
