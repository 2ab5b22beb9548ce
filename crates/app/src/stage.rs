//! What one trial consists of: a broker, the application's processes behind their proxies, the feed and the reader of effects.

use crate::board::Board;
use crate::diagnosis::{self, Trouble, harness};
use crate::input;
use crate::reader::Reader;
use crate::shell::Places;
use crate::sweep::Context;
use crate::watch::{Gate, Watch};
use parking_lot::Mutex;
use perjury_cluster::probe::{Connection, NewTopic, Security};
use perjury_cluster::proxy::Proxy;
use perjury_cluster::{Cluster, LogCapture, NodeId, Program};
use perjury_effects::{Entry, Strike};
use perjury_history::wire::{Member, Request};
use rdkafka::producer::FutureProducer;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const TICK: Duration = Duration::from_millis(20);
/// The time between two waves of input.
const WAVE: Duration = Duration::from_millis(120);
/// How long a request of Perjury's own may take.
const REQUEST: Duration = Duration::from_secs(30);
const RESET: Duration = Duration::from_secs(120);
/// A process that uses this much of the processor between two looks is still starting, for a minute at most.
const STARTING: (Duration, Duration, Duration) =
    (Duration::from_millis(40), Duration::from_secs(1), Duration::from_secs(60));
/// How often processes may end by themselves without any progress in between.
const EXITS_MAX: u32 = 4;
/// More effects than this for each record are an endless loop.
const EFFECTS_MAX: usize = 1000;

pub(crate) fn deadline() -> Instant {
    Instant::now() + REQUEST
}

/// One process of the application. Dropping it ends its connections, and the requests that were held back.
pub(crate) struct Life {
    pub(crate) instance: u32,
    pub(crate) watch: Arc<Watch>,
    _proxy: Proxy,
    born: Instant,
    /// When its processor time was looked at, and what it was.
    looked: (Instant, Duration),
    /// Whether the trial is ending it, so that it is not started again by itself.
    pub(crate) is_ending: bool,
}

impl Life {
    pub(crate) fn has_ended(&self) -> bool {
        self.watch.program.get().is_none_or(|program| program.exit().is_some())
    }

    pub(crate) fn processor_time(&self) -> Duration {
        self.watch.program.get().map(Program::processor_time).unwrap_or_default()
    }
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
    /// How many records are fed, and when the first were.
    pub(crate) fed: usize,
    pub(crate) first_fed: Option<Instant>,
    /// The longest time between two effects.
    pub(crate) longest_gap: Duration,
    node: NodeId,
    places: Places,
    producer: FutureProducer,
    born: u32,
    next_wave: Instant,
    /// The effects and the progress in the input at the last look, and when each last changed.
    effects: (usize, Option<Instant>),
    progress: (u64, Instant),
    exits: u32,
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
        let places = Places {
            bootstrap: driver.bootstrap_servers(),
            dir: dir.join("application"),
            instance: 0,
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
            producer: input::producer(&places.bootstrap).map_err(harness)?,
            reader: Reader::start(plan, &cx.ids, places.clone()).await.map_err(harness)?,
            lives: Vec::new(),
            reused_ids: BTreeSet::new(),
            patience: cx.patience(),
            fed: 0,
            first_fed: None,
            longest_gap: Duration::ZERO,
            node,
            places,
            born: 0,
            next_wave: Instant::now(),
            effects: (0, None),
            progress: (0, Instant::now()),
            exits: 0,
        })
    }

    pub(crate) fn note(&self, entry: Entry) {
        self.board.lock().note(entry);
    }

    /// Starts a process behind a proxy of its own, which tells whose requests these are.
    pub(crate) async fn start(&mut self, instance: u32) -> Result<(), Trouble> {
        self.born += 1;
        self.note(Entry::Started { life: self.born });
        let watch = Arc::new(Watch::new(self.born, &self.board));
        let proxy = Proxy::tapped(Arc::clone(&watch) as _);
        let address =
            proxy.remote_link(self.node, &self.places.bootstrap, None).map_err(harness)?;
        let places = Places { bootstrap: address.to_string(), instance, ..self.places.clone() };
        let spec = places.spec(self.cx.plan, &self.cx.plan.run);
        let program = Program::start(spec, &self.output, &self.cx.guard).await.map_err(harness)?;
        watch.program.get_or_init(|| program);
        let born = Instant::now();
        self.lives.push(Life {
            instance,
            watch,
            _proxy: proxy,
            born,
            looked: (born, Duration::ZERO),
            is_ending: false,
        });
        self.stir();
        Ok(())
    }

    pub(crate) fn life(&mut self, life: u32) -> Option<&mut Life> {
        self.lives.iter_mut().find(|one| one.watch.life == life)
    }

    /// Starts a successor of a process, as a supervisor would. The process is killed if it still runs.
    pub(crate) async fn replace(&mut self, life: u32) -> Result<(), Trouble> {
        let Some(at) = self.lives.iter().position(|one| one.watch.life == life) else {
            return Ok(());
        };
        let old = self.lives.remove(at);
        if !old.has_ended() {
            self.note(Entry::Struck { life, strike: Strike::Kill });
        }
        let instance = end(old).await;
        self.end_sessions(life).await?;
        let own: BTreeSet<String> = {
            let trial = &self.board.lock().trial;
            trial
                .transactional_ids(Some(life))
                .filter(|_| trial.shortcuts)
                .map(str::to_owned)
                .collect()
        };
        for id in own.difference(&self.reused_ids) {
            self.board.lock().note(Entry::Struck { life, strike: Strike::FenceProducer });
            self.broker.fence_producer(id, deadline()).await.map_err(harness)?;
        }
        self.start(instance).await
    }

    /// Removes a process from its groups, unless the trial waits for the real timeouts.
    pub(crate) async fn end_sessions(&mut self, life: u32) -> Result<(), Trouble> {
        let members: BTreeSet<Member> = {
            let trial = &self.board.lock().trial;
            let own = trial.exchanges.iter().filter(|one| one.life == life && trial.shortcuts);
            let members = own.filter_map(|one| match &one.request {
                Request::Join { member, .. } | Request::Sync { member } => Some(member.clone()),
                _ => None,
            });
            members.filter(|member| !member.id.is_empty()).collect()
        };
        for member in members {
            if self.broker.remove_member(&member, deadline()).await.map_err(harness)? {
                self.note(Entry::Struck { life, strike: Strike::RemoveMember });
            }
        }
        Ok(())
    }

    /// The partitions of the input that no process has asked for.
    pub(crate) fn unread(&self) -> Vec<&String> {
        let is_read =
            |key: &String| self.lives.iter().any(|one| one.watch.seen.lock().fetched.contains(key));
        self.cx.partitions.iter().filter(|key| !is_read(key)).collect()
    }

    /// Whether every process has its assignment, and every partition a position. Only then does `auto.offset.reset=latest` miss nothing.
    pub(crate) fn is_ready(&self) -> bool {
        let has_begun = |life: &Life| {
            let seen = life.watch.seen.lock();
            seen.syncs > 0 || !seen.fetched.is_empty()
        };
        self.unread().is_empty() && self.lives.iter().all(has_begun)
    }

    /// For how long nothing has happened.
    pub(crate) fn quiet(&self) -> Duration {
        self.progress.1.elapsed()
    }

    pub(crate) fn stir(&mut self) {
        self.progress.1 = Instant::now();
    }

    pub(crate) async fn feed(&mut self) -> Result<(), Trouble> {
        let (feed, last) = (&self.cx.feed, self.fed >= self.cx.feed.main);
        let records = feed.send(&self.producer, feed.wave(self.fed)).await.map_err(harness)?;
        self.fed += records.len();
        self.note(Entry::Fed { records, last });
        self.first_fed.get_or_insert_with(Instant::now);
        self.next_wave = Instant::now() + WAVE;
        self.stir();
        Ok(())
    }

    /// Lets a moment pass, and does what goes on throughout a trial.
    pub(crate) async fn tick(&mut self) -> Result<(), Trouble> {
        tokio::time::sleep(TICK).await;
        self.cx.go_on(&self.board.lock())?;
        self.restart_ended().await?;
        let may_feed = self.fed > 0 || self.is_ready();
        if may_feed && self.fed < self.cx.feed.main && Instant::now() >= self.next_wave {
            self.feed().await?;
        }
        // A stopped process may hold the lock that a command would wait for.
        if self.lives.iter().all(|life| *life.watch.gate.borrow() != Gate::Closed) {
            self.reader.read(false).await;
        }
        self.look();
        if self.reader.len() > EFFECTS_MAX * self.fed.max(1) {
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
        let (effects, input) = (self.reader.len(), self.board.lock().progress.of_input());
        if effects != self.effects.0 {
            self.longest_gap =
                self.longest_gap.max(self.effects.1.map_or(Duration::ZERO, |_| self.quiet()));
            self.effects = (effects, Some(Instant::now()));
        }
        if effects as u64 + input != self.progress.0 {
            (self.progress, self.exits) = ((effects as u64 + input, Instant::now()), 0);
        }
        let (least, every, at_most) = STARTING;
        let is_starting = |life: &&mut Life| {
            life.watch.seen.lock().fetched.is_empty() && life.born.elapsed() < at_most
        };
        for life in self
            .lives
            .iter_mut()
            .filter(is_starting)
            .filter(|life| life.looked.0.elapsed() >= every)
        {
            let now = (Instant::now(), life.processor_time());
            if now.1 >= std::mem::replace(&mut life.looked, now).1 + least {
                self.progress.1 = now.0;
            }
        }
    }

    async fn restart_ended(&mut self) -> Result<(), Trouble> {
        let Some(ended) = self.lives.iter().find(|life| !life.is_ending && life.has_ended()) else {
            return Ok(());
        };
        let (life, exit) = (ended.watch.life, ended.watch.program.get().and_then(Program::exit));
        let how = exit.map(|exit| exit.to_string()).unwrap_or_default();
        // Some programs end when they have nothing to do.
        let is_done = exit.is_some_and(|exit| exit.code == Some(0))
            && !ended.watch.seen.lock().fetched.is_empty();
        self.note(Entry::Exited { life, how: how.clone() });
        self.exits += u32::from(!is_done);
        let is_rehearsal = self.board.lock().trial.point.is_none();
        if self.exits > if is_rehearsal { 0 } else { EXITS_MAX } {
            return Err(diagnosis::exited(self, &how));
        }
        let since = self.progress.1;
        self.replace(life).await?;
        if is_done {
            self.progress.1 = since;
        }
        Ok(())
    }

    /// Ends the application and Perjury's own clients.
    pub(crate) async fn clear(self) {
        for life in self.lives {
            end(life).await;
        }
        self.reader.close().await;
        let producer = self.producer;
        let _ = tokio::task::spawn_blocking(move || drop(producer)).await;
    }
}

/// Kills what is left of a process, and returns its instance.
async fn end(life: Life) -> u32 {
    life.watch.gate.send_replace(Gate::Closed);
    if let Some(program) = life.watch.program.get() {
        program.kill().await;
    }
    life.instance
}
