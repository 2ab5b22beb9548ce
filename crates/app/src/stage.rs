//! What one trial consists of: a broker, the application's processes behind their proxies, the feed and the reader of effects.

use crate::board::Board;
use crate::diagnosis::{self, Trouble, harness};
use crate::feeder::Feeder;
use crate::lives::{self, Life};
use crate::plan::pairs;
use crate::reader::Reader;
use crate::shell::Places;
use crate::sweep::Context;
use crate::watch::Gate;
use parking_lot::Mutex;
use perjury_cluster::probe::{Connection, NewTopic, Security};
use perjury_cluster::{Cluster, LogCapture, NodeId};
use perjury_effects::{End, Entry};
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const TICK: Duration = Duration::from_millis(20);
/// In how many waves the records before the last ones come, so that the application commits between them.
pub(crate) const WAVES: usize = 4;
/// The time between two waves.
const WAVE: Duration = Duration::from_millis(120);
/// How long a request of Perjury's own may take.
const REQUEST: Duration = Duration::from_secs(30);
const RESET: Duration = Duration::from_secs(120);
/// More effects than this for each record are an endless loop.
const EFFECTS_MAX: usize = 1000;
/// So are results that keep coming for this long after the last progress.
const LOOPING: Duration = Duration::from_secs(30);

pub(crate) fn deadline() -> Instant {
    Instant::now() + REQUEST
}

pub(crate) struct Stage<'a> {
    pub(crate) cx: &'a Context<'a>,
    pub(crate) board: Arc<Mutex<Board>>,
    pub(crate) broker: Connection,
    pub(crate) output: LogCapture,
    pub(crate) reader: Reader<'a>,
    pub(crate) lives: Vec<Life>,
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
    /// How many processes were started, and how many have ended since the last progress.
    pub(crate) born: u32,
    pub(crate) exits: u32,
    /// When something last happened.
    pub(crate) stirred: Instant,
    next_wave: Instant,
    /// The version of the results at the last look.
    results: usize,
    /// How far the application was in its input then, and how many records had effects.
    progress: (u64, usize),
    /// When it last got further, or was started, and how many effects there were.
    advanced: (Instant, usize),
}

impl<'a> Stage<'a> {
    /// Creates the topics, clears the application's state, and looks at the effects that are there already.
    pub(crate) async fn set(
        cx: &'a Context<'a>,
        cluster: &Cluster,
        dir: &Path,
        board: &Arc<Mutex<Board>>,
    ) -> Result<Stage<'a>, Trouble> {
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
        std::fs::create_dir(&places.dir).map_err(harness)?;
        if let Some(reset) = &plan.reset {
            places.output(plan, reset, RESET).await.map_err(|why| diagnosis::reset_failed(&why))?;
        }
        let node =
            driver.nodes().first().copied().ok_or_else(|| harness("the cluster has no node"))?;
        let logs = cx.logs.join(format!("trial-{}", board.lock().trial.number));
        Ok(Stage {
            cx,
            board: Arc::clone(board),
            broker: Security::default()
                .connect(&places.bootstrap, deadline())
                .await
                .map_err(harness)?,
            output: LogCapture::new(node, logs, driver.events().clone()).masking_environment(),
            feeder: Feeder::start(plan, &cx.feed, &places, board).await.map_err(harness)?,
            reader: Reader::start(cx, places.clone()).await.map_err(harness)?,
            lives: Vec::new(),
            reused_ids: BTreeSet::new(),
            patience: cx.patience(),
            fed: 0,
            shortcuts: board.lock().trial.shortcuts,
            wave: Some(cx.feed.wave_size(WAVES)),
            has_result: false,
            end: End::default(),
            longest_gap: Duration::ZERO,
            node,
            places,
            born: 0,
            next_wave: Instant::now(),
            stirred: Instant::now(),
            results: 0,
            progress: (0, 0),
            advanced: (Instant::now(), 0),
            exits: 0,
        })
    }

    pub(crate) fn note(&self, entry: Entry) {
        self.board.lock().note(entry);
    }

    /// For how long nothing has happened.
    pub(crate) fn quiet(&self) -> Duration {
        self.stirred.elapsed()
    }

    pub(crate) fn stir(&mut self) {
        self.stirred = Instant::now();
        self.advanced = (self.stirred, self.reader.len());
    }

    /// Feeds the records up to `end`, evenly within a time.
    pub(crate) fn feed_within(&mut self, end: usize, time: Range<Instant>) {
        self.board.lock().first_fed.get_or_insert(time.start);
        self.next_wave = time.end + WAVE;
        self.feeder.order(end, time);
        self.stir();
    }

    /// Feeds so many records at once, but none of the last ones.
    pub(crate) fn feed(&mut self, size: usize) {
        let now = Instant::now();
        self.feed_within(self.cx.feed.wave_end(self.feeder.ordered, size), now..now);
    }

    pub(crate) fn is_committed(&self) -> bool {
        let board = self.board.lock();
        self.cx.partitions.is_empty()
            || board.trial.inputs.iter().all(|input| board.is_committed(input))
    }

    pub(crate) fn is_hit(&self) -> bool {
        self.board.lock().hit.is_some()
    }

    /// Takes note of how long Perjury was kept waiting while it aimed the fault, if that is too long for the trial to count.
    pub(crate) fn was_late(&mut self, by: Duration, tolerated: Duration) {
        let ms = u64::try_from(by.as_millis()).ok().filter(|_| by > tolerated);
        self.end.stalled_ms = self.end.stalled_ms.max(ms);
    }

    /// How the trial would end now.
    pub(crate) fn ending(&self) -> End {
        let committed = self.board.lock().committed.clone();
        End {
            effects: self.reader.effects(),
            state: self.reader.texts.checksums(),
            committed,
            ..self.end.clone()
        }
    }

    /// Lets a moment pass, and does what goes on throughout a trial.
    pub(crate) async fn tick(&mut self) -> Result<(), Trouble> {
        tokio::time::sleep((self.quiet() / 20).clamp(TICK, 20 * TICK)).await;
        self.cx.go_on(&self.board.lock())?;
        diagnosis::of_connections(self).map_or(Ok(()), Err)?;
        self.restart_ended().await?;
        let may_feed = (self.fed > 0 || self.is_ready())
            && self.fed == self.feeder.ordered
            && self.fed < self.cx.feed.main;
        if let Some(size) = self.wave.filter(|_| may_feed && Instant::now() >= self.next_wave) {
            self.feed(size);
        }
        // A stopped process may hold the lock that a command would wait for.
        if self.lives.iter().all(|life| *life.watch.gate.borrow() != Gate::Closed) {
            self.reader.read(false).await;
        }
        self.look();
        if self.is_looping() {
            return Err(diagnosis::endless(self));
        }
        diagnosis::of_start(self).map_or(Ok(()), Err)
    }

    /// Ticks until the condition holds, or nothing has happened for `limit`. Returns whether it holds.
    pub(crate) async fn until(
        &mut self,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Result<bool, Trouble> {
        while !holds(self) {
            if self.quiet() >= limit {
                return Ok(false);
            }
            self.tick().await?;
        }
        Ok(true)
    }

    /// Ticks until the condition holds, for `limit` at most.
    pub(crate) async fn within(
        &mut self,
        limit: Duration,
        holds: impl Fn(&Self) -> bool,
    ) -> Result<(), Trouble> {
        let began = Instant::now();
        self.until(Duration::MAX, |stage| holds(stage) || began.elapsed() >= limit).await.map(drop)
    }

    fn look(&mut self) {
        let (results, fed) = (self.reader.version(), self.feeder.status().fed);
        let mut progress = (self.board.lock().progress.of_input(), self.progress.1);
        if results != self.results {
            if self.has_result {
                self.longest_gap = self.longest_gap.max(self.quiet());
            }
            self.has_result = self.feeder.ordered > 0;
            (self.results, self.stirred, self.exits) = (results, Instant::now(), 0);
            progress.1 = self
                .reader
                .effects()
                .iter()
                .map(|stream| BTreeSet::from_iter(&stream.ids).len())
                .sum();
        }
        if (progress, fed) != (self.progress, self.fed) {
            (self.progress, self.fed, self.exits) = (progress, fed, 0);
            self.stir();
        }
        if self.lives.iter_mut().any(Life::is_starting) {
            self.stir();
        }
    }

    /// Whether results keep coming although the application gets no further. One that reads its input again repeats each effect only once.
    fn is_looping(&self) -> bool {
        let (effects, (since, before)) = (self.reader.len(), self.advanced);
        let is_plain = effects > 2 * before || self.is_committed();
        let limit = LOOPING.max(self.patience) * if is_plain { 1 } else { 10 };
        effects > EFFECTS_MAX * self.feeder.ordered.max(1)
            || self.stirred > since + limit && self.longest_gap < limit / 3
    }

    /// Ends the application and Perjury's own clients.
    pub(crate) async fn clear(self) {
        for life in self.lives {
            lives::end(life).await;
        }
        self.reader.close().await;
        self.feeder.close().await;
    }
}
