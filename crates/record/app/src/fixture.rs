//! What one trial consists of: a broker, the application's processes behind their proxies, the feed and the reader of effects.

use crate::context::Context;
use crate::feeder::Feeder;
use crate::log::TrialLog;
use crate::plan::pairs;
use crate::process::{Addresses, Process};
use crate::reader::Reader;
use crate::shell::Places;
use crate::trouble::{self, Trouble, harness};
use parking_lot::Mutex;
use perjury_app_checker::{End, Entry};
use perjury_cluster::probe::{Connection, NewTopic, Security};
use perjury_cluster::{Cluster, LogCapture, NodeId};
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// In how many waves the records before the last ones come, so that the application commits between them.
pub(crate) const WAVES: usize = 4;
/// The time between two waves.
const WAVE: Duration = Duration::from_millis(120);
/// How long a request of Perjury's own may take.
const REQUEST: Duration = Duration::from_secs(30);
const RESET: Duration = Duration::from_secs(120);

pub(crate) fn deadline() -> Instant {
    Instant::now() + REQUEST
}

/// The runs of an application that ends when it has nothing to do.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Job {
    /// When the last one began that has ended with 0.
    pub(crate) last_run: Option<Instant>,
    pub(crate) longest_run: Duration,
}

pub(crate) struct Fixture<'a> {
    pub(crate) cx: &'a Context<'a>,
    pub(crate) log: Arc<Mutex<TrialLog>>,
    pub(crate) broker: Connection,
    pub(crate) output: LogCapture,
    pub(crate) reader: Reader<'a>,
    pub(crate) processes: Vec<Process>,
    /// The transactional ids that a successor uses again, so that it fences its predecessor by itself.
    pub(crate) reused_ids: BTreeSet<String>,
    /// How long the application may idle.
    pub(crate) patience: Duration,
    /// Whether the timeouts of dead processes are skipped.
    pub(crate) shortcuts: bool,
    pub(crate) feeder: Feeder,
    /// How many records were acknowledged at the last look.
    pub(crate) fed: usize,
    /// How many records come at once; absent while the script feeds them itself.
    pub(crate) wave: Option<usize>,
    /// The longest time between two results.
    pub(crate) longest_gap: Duration,
    /// Whether a result has come since the first record.
    pub(crate) has_result: bool,
    /// What the script has to say of the trial's end.
    pub(crate) end: End,
    pub(crate) node: NodeId,
    pub(crate) places: Places,
    /// Those of each instance.
    pub(crate) addresses: Vec<Addresses>,
    pub(crate) job: Option<Job>,
    /// How many processes were started.
    pub(crate) started: u32,
    /// How much of the processor those have used that are gone.
    pub(crate) processor_time: Duration,
    /// How many have failed since the last progress, and when the first of them did.
    pub(crate) crashes: Option<(u32, Instant)>,
    /// When something last happened.
    pub(crate) last_activity: Instant,
    pub(crate) next_wave: Instant,
    /// The version of the results at the last look.
    results: usize,
    /// How far the application was in its input then, and how many records had effects.
    progress: (u64, usize),
    /// When it last got further, or was started, and how many effects there were.
    pub(crate) advanced: (Instant, usize),
}

impl<'a> Fixture<'a> {
    /// Creates the topics, clears the application's state, and looks at the effects that are there already.
    pub(crate) async fn set(
        cx: &'a Context<'a>,
        cluster: &Cluster,
        dir: &Path,
        log: &Arc<Mutex<TrialLog>>,
    ) -> Result<Fixture<'a>, Trouble> {
        let (driver, plan) = (cluster.driver(), cx.plan);
        for name in plan.topics() {
            let partitions = plan.partitions().cast_signed();
            let topic = NewTopic { name, partitions, replication_factor: 1, configs: [].into() };
            cluster.create_topic(&topic, REQUEST).await.map_err(harness)?;
        }
        let services = pairs(&plan.downstream)
            .into_iter()
            .chain(cx.registry.iter().map(|server| ("registry", &*server.url)));
        let places = Places {
            bootstrap: driver.bootstrap_servers(),
            dir: dir.join("application"),
            instance: 0,
            services: services
                .map(|(name, address)| (name.to_owned(), address.to_owned()))
                .collect(),
        };
        let security = Security::default();
        // A coordinator that is still loading would be a fault that no trial has asked for.
        security.wait_for_coordinator(&places.bootstrap, deadline()).await.map_err(harness)?;
        let broker = security.connect(&places.bootstrap, deadline()).await.map_err(harness)?;
        std::fs::create_dir(&places.dir).map_err(harness)?;
        if let Some(reset) = &plan.reset {
            places.output(plan, reset, RESET).await.map_err(|why| trouble::reset_failed(&why))?;
        }
        let node =
            driver.nodes().first().copied().ok_or_else(|| harness("the cluster has no node"))?;
        let logs = cx.logs.join(format!("trial-{}", log.lock().trial.number));
        let addresses = (0..plan.instances()).map(|_| Addresses::reserve(plan));
        Ok(Fixture {
            cx,
            log: Arc::clone(log),
            broker,
            output: LogCapture::new(node, logs, driver.events().clone()).masking_environment(),
            feeder: Feeder::start(plan, &cx.feed, &places, log).await.map_err(harness)?,
            reader: Reader::start(cx, places.clone()).await.map_err(harness)?,
            processes: Vec::new(),
            reused_ids: BTreeSet::new(),
            patience: cx.patience.get(),
            fed: 0,
            shortcuts: log.lock().trial.shortcuts,
            wave: Some(cx.feed.wave_size(WAVES)),
            has_result: false,
            end: End::default(),
            longest_gap: Duration::ZERO,
            node,
            places,
            addresses: addresses.collect::<Result<_, _>>().map_err(harness)?,
            job: None,
            started: 0,
            processor_time: Duration::ZERO,
            next_wave: Instant::now(),
            last_activity: Instant::now(),
            results: 0,
            progress: (0, 0),
            advanced: (Instant::now(), 0),
            crashes: None,
        })
    }

    pub(crate) fn note(&self, entry: Entry) {
        self.log.lock().note(entry);
    }

    /// For how long nothing has happened. That says nothing of a job until a whole run has changed nothing, or is overdue.
    pub(crate) fn quiet(&self) -> Duration {
        let quiet = self.last_activity.elapsed();
        let is_due = |job: Job| {
            job.last_run.is_some_and(|began| began < self.last_activity)
                && quiet < self.patience + 2 * job.longest_run
        };
        if self.job.is_some_and(is_due) { Duration::ZERO } else { quiet }
    }

    /// Whether the application reads topics.
    pub(crate) fn reads(&self) -> bool {
        !self.cx.partitions.is_empty()
    }

    pub(crate) fn process(&mut self, number: u32) -> Option<&mut Process> {
        self.processes.iter_mut().find(|one| one.number() == number)
    }

    pub(crate) fn is_gone(&self, number: u32) -> bool {
        self.processes.iter().all(|one| one.number() != number || one.has_ended())
    }

    /// The partitions of the input that no process has asked for.
    pub(crate) fn unread(&self) -> Vec<&String> {
        let is_read = |key: &String| self.processes.iter().any(|one| one.reads(key));
        self.cx.partitions.iter().filter(|key| !is_read(key)).collect()
    }

    fn has_job_run(&self) -> bool {
        self.job.is_some_and(|job| job.last_run.is_some())
    }

    /// Whether every process has its assignment, and every partition a position. Only then does `auto.offset.reset=latest` miss nothing.
    pub(crate) fn is_ready(&self) -> bool {
        self.has_job_run()
            || self.unread().is_empty()
                && self.processes.iter().all(|one| one.has_begun(self.reads()))
    }

    pub(crate) fn note_activity(&mut self) {
        self.last_activity = Instant::now();
        self.advanced = (self.last_activity, self.reader.len());
    }

    /// Feeds the records up to `end`, evenly within a time.
    pub(crate) fn feed_within(&mut self, end: usize, time: Range<Instant>) {
        self.log.lock().first_fed.get_or_insert(time.start);
        self.next_wave = time.end + WAVE;
        self.feeder.order(end, time);
        self.note_activity();
    }

    /// Feeds so many records at once, but none of the last ones.
    pub(crate) fn feed(&mut self, size: usize) {
        let now = Instant::now();
        self.feed_within(self.cx.feed.wave_end(self.feeder.ordered, size), now..now);
    }

    pub(crate) fn is_committed(&self) -> bool {
        let log = self.log.lock();
        self.cx.partitions.is_empty()
            || log.trial.inputs.iter().all(|input| log.is_committed(input))
    }

    pub(crate) fn is_hit(&self) -> bool {
        self.log.lock().hit.is_some()
    }

    /// Takes note of how long Perjury was kept waiting while it aimed the fault, if that is too long for the trial to count.
    pub(crate) fn was_late(&mut self, by: Duration, tolerated: Duration) {
        let ms = u64::try_from(by.as_millis()).ok().filter(|_| by > tolerated);
        self.end.stalled_ms = self.end.stalled_ms.max(ms);
    }

    /// How the trial would end now.
    pub(crate) fn ending(&self) -> End {
        let committed = self.log.lock().committed.clone();
        End {
            effects: self.reader.effects(),
            state: self.reader.texts.checksums(),
            committed,
            ..self.end.clone()
        }
    }

    /// Takes note of what the application has done since the last look.
    pub(crate) fn look(&mut self) {
        let (results, fed) = (self.reader.version(), self.feeder.status().fed);
        let mut progress = (self.log.lock().progress.of_input(), self.progress.1);
        if results != self.results {
            if self.has_result {
                self.longest_gap = self.longest_gap.max(self.quiet());
            }
            self.has_result = self.feeder.ordered > 0;
            (self.results, self.last_activity) = (results, Instant::now());
            progress.1 = self
                .reader
                .effects()
                .iter()
                .map(|stream| BTreeSet::from_iter(&stream.ids).len())
                .sum();
        }
        if (progress, fed) != (self.progress, self.fed) {
            (self.progress, self.fed, self.crashes) = (progress, fed, None);
            self.note_activity();
        }
        // The runs of a job are looked at too, for what they cost.
        let (reads, is_job) = (self.reads(), self.has_job_run());
        let mut starting = self.processes.iter_mut().filter(|one| is_job || !one.is_working(reads));
        if starting.any(Process::is_busy) && !is_job {
            self.note_activity();
        }
    }

    /// Ends the application and Perjury's own clients.
    pub(crate) async fn clear(self) {
        for process in self.processes {
            process.end().await;
        }
        self.reader.close().await;
        self.feeder.close().await;
    }
}
