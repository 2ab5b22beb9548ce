//! The processes of the application in one trial: started behind their proxies, and replaced as by a supervisor.

use crate::diagnosis::{self, Trouble, harness};
use crate::downstream::Downstream;
use crate::plan::pairs;
use crate::shell::Places;
use crate::stage::{Stage, deadline};
use crate::watch::{Gate, Watch};
use perjury_cluster::Program;
use perjury_cluster::proxy::Proxy;
use perjury_effects::{Entry, Strike};
use perjury_history::wire::{Member, Request};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long a fixed port may stay in use after its last proxy has ended.
const RELEASE: Duration = Duration::from_secs(2);
/// A producer may not connect until it has something to send. After this long, it is fed all the same.
const LAZY: Duration = Duration::from_secs(2);
/// A process that uses this much of the processor between two looks is still starting, for a minute at most.
const STARTING: (Duration, Duration, Duration) =
    (Duration::from_millis(40), Duration::from_secs(1), Duration::from_secs(60));
/// How often processes may end by themselves without any progress in between.
const EXITS_MAX: u32 = 4;

/// One process of the application. Dropping it ends its connections, and the requests that were held back.
pub(crate) struct Life {
    pub(crate) instance: u32,
    pub(crate) watch: Arc<Watch>,
    _proxies: (Proxy, Vec<Downstream>),
    /// Whether it is to read topics.
    reads: bool,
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

    fn is_working(&self) -> bool {
        let seen = self.watch.seen.lock();
        if self.reads { !seen.fetched.is_empty() } else { seen.is_connected }
    }

    /// Whether it has been busy starting since the last look.
    pub(crate) fn is_starting(&mut self) -> bool {
        let (least, every, at_most) = STARTING;
        if self.is_working() || self.born.elapsed() >= at_most || self.looked.0.elapsed() < every {
            return false;
        }
        let now = (Instant::now(), self.processor_time());
        now.1 >= std::mem::replace(&mut self.looked, now).1 + least
    }

    pub(crate) fn processor_time(&self) -> Duration {
        self.watch.program.get().map(Program::processor_time).unwrap_or_default()
    }
}

impl Stage<'_> {
    /// Starts a process behind a proxy of its own, which tells whose requests these are.
    pub(crate) async fn start(&mut self, instance: u32) -> Result<(), Trouble> {
        self.born += 1;
        self.note(Entry::Started { life: self.born });
        let watch = Arc::new(Watch::new(self.born, &self.board, self.broker.versions().clone()));
        let proxy = Proxy::tapped(Arc::clone(&watch) as _).on_port(self.cx.plan.port.unwrap_or(0));
        let mut places = Places {
            bootstrap: self.link(&proxy).await?.to_string(),
            instance,
            ..self.places.clone()
        };
        let mut services = Vec::new();
        for (name, upstream) in pairs(&self.cx.plan.downstream) {
            let service = Downstream::open(name, upstream, &watch).await.map_err(harness)?;
            places.services.insert(name.to_owned(), service.address.to_string());
            services.push(service);
        }
        let spec = places.spec(self.cx.plan, &self.cx.plan.run);
        let program = Program::start(spec, &self.output, &self.cx.guard).await.map_err(harness)?;
        watch.program.get_or_init(|| program);
        let born = Instant::now();
        self.lives.push(Life {
            instance,
            watch,
            _proxies: (proxy, services),
            reads: !self.cx.partitions.is_empty(),
            born,
            looked: (born, Duration::ZERO),
            is_ending: false,
        });
        self.stir();
        Ok(())
    }

    async fn link(&self, proxy: &Proxy) -> Result<SocketAddr, Trouble> {
        let began = Instant::now();
        loop {
            match (proxy.remote_link(self.node, &self.places.bootstrap, None), self.cx.plan.port) {
                (Err(_), Some(_)) if began.elapsed() < RELEASE => {
                    tokio::time::sleep(Duration::from_millis(10)).await
                }
                (Err(error), Some(port)) => {
                    return Err(harness(format!("--port {port} is not free: {error}")));
                }
                (linked, _) => return linked.map_err(harness),
            }
        }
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
                .filter(|_| self.shortcuts)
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
            let own = trial.exchanges.iter().filter(|one| one.life == life && self.shortcuts);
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
            life.is_working()
                || life.watch.seen.lock().syncs > 0
                || !life.reads && life.born.elapsed() >= LAZY
        };
        self.unread().is_empty() && self.lives.iter().all(has_begun)
    }

    pub(crate) async fn restart_ended(&mut self) -> Result<(), Trouble> {
        let Some(ended) = self.lives.iter().find(|life| !life.is_ending && life.has_ended()) else {
            return Ok(());
        };
        let (life, exit) = (ended.watch.life, ended.watch.program.get().and_then(Program::exit));
        let how = exit.map(|exit| exit.to_string()).unwrap_or_default();
        // Some programs end when they have nothing to do.
        let is_done = exit.is_some_and(|exit| exit.code == Some(0)) && ended.is_working();
        self.note(Entry::Exited { life, how: how.clone() });
        self.exits += u32::from(!is_done);
        let is_rehearsal = self.board.lock().trial.point.is_none();
        if self.exits > if is_rehearsal { 0 } else { EXITS_MAX } {
            return Err(diagnosis::exited(self, &how));
        }
        let since = self.stirred;
        self.replace(life).await?;
        if is_done {
            self.stirred = since;
        }
        Ok(())
    }
}

/// Kills what is left of a process, and returns its instance.
pub(crate) async fn end(life: Life) -> u32 {
    life.watch.gate.send_replace(Gate::Closed);
    if let Some(program) = life.watch.program.get() {
        program.kill().await;
    }
    life.instance
}
