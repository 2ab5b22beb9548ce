//! The tap of one process of the application. It acts in the moment in which a request arrives, before that moves on.

use crate::log::{TrialLog, Trigger};
use async_trait::async_trait;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use perjury_app_checker::{Action, Entry, Failure, Strike};
use perjury_cluster::proxy::{Fate, Passage, Tap};
use perjury_cluster::{ProcessSignal, Program};
use perjury_history::wire::{Api, Moment, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::{Discriminant, discriminant};
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;
use tokio::time::Instant;

/// A process that retries without a pause would fill the disk with its rows.
const FAILURES_RECORDED: usize = 2000;

/// Which requests of a process pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Gate {
    Open,
    /// All but those of one kind.
    Holds(Discriminant<Request>),
    Closed,
}

/// How far a process has come.
#[derive(Debug, Default)]
pub(crate) struct Seen {
    pub(crate) clients: BTreeSet<String>,
    pub(crate) is_connected: bool,
    pub(crate) joins: u32,
    pub(crate) syncs: u32,
    /// The topic-partitions that it has fetched.
    pub(crate) fetched: BTreeSet<String>,
    /// Those whose offsets it has asked for, and when it first did.
    pub(crate) listed: BTreeMap<String, Instant>,
    /// Those that it has fetched since its last assignment.
    resumed: BTreeSet<String>,
    /// A service that its proxy could not connect to, and why.
    pub(crate) unreachable: Option<(String, String)>,
}

/// What becomes of a request.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Decision {
    /// Its position among the exchanges, if it is recorded.
    pub(crate) exchange: Option<usize>,
    pub(crate) failure: Option<Failure>,
    /// Whether the process is killed once the request has arrived.
    pub(crate) is_last: bool,
}

#[derive(Debug)]
pub(crate) struct ProcessTap {
    pub(crate) process: u32,
    log: Arc<Mutex<TrialLog>>,
    pub(crate) program: OnceLock<Program>,
    pub(crate) gate: watch::Sender<Gate>,
    pub(crate) seen: Mutex<Seen>,
    /// The oldest and the newest version of each API that the broker serves.
    versions: BTreeMap<i16, (i16, i16)>,
}

impl ProcessTap {
    pub(crate) fn new(
        process: u32,
        log: &Arc<Mutex<TrialLog>>,
        versions: BTreeMap<i16, (i16, i16)>,
    ) -> ProcessTap {
        let (log, gate) = (Arc::clone(log), watch::Sender::new(Gate::Open));
        ProcessTap {
            process,
            log,
            program: OnceLock::new(),
            gate,
            seen: Mutex::default(),
            versions,
        }
    }

    pub(crate) fn signal(&self, signal: ProcessSignal) {
        self.program.get().inspect(|program| program.signal(signal));
    }

    /// A stopped process has no further effect, and keeps the connections on which its requests may yet arrive.
    pub(crate) fn stop(&self) {
        self.gate.send_replace(Gate::Closed);
        self.signal(ProcessSignal::Stop);
    }

    pub(crate) fn resume(&self) {
        self.gate.send_replace(Gate::Open);
        self.signal(ProcessSignal::Continue);
    }

    /// What is worth a row: a consumer fetches all the time, and every connection names its client.
    fn news(&self, mut request: Request) -> Option<Request> {
        let mut seen = self.seen.lock();
        seen.is_connected |= !matches!(request, Request::Call { .. });
        match &mut request {
            Request::ApiVersions { client } if !seen.clients.insert(client.clone()) => return None,
            Request::Fetch { offsets } => {
                offsets.retain(|key, _| seen.resumed.insert(key.clone()));
                seen.fetched.extend(offsets.keys().cloned());
                offsets.keys().next()?;
            }
            Request::ListOffsets { partitions } => {
                for key in partitions.drain(..) {
                    seen.listed.entry(key).or_insert_with(Instant::now);
                }
                return None;
            }
            Request::Join { member, .. } => seen.joins += u32::from(!member.id.is_empty()),
            Request::Sync { .. } => {
                seen.syncs += 1;
                seen.resumed.clear();
            }
            _ => {}
        }
        Some(request)
    }

    /// Records a request. If it is the crash point, shuts the gate as its action needs.
    fn take(&self, request: Request) -> Decision {
        let (mut log, process, kind) = (self.log.lock(), self.process, discriminant(&request));
        let (made, is_early) = match &request {
            // Calls are counted from the first record on: how many a start takes varies.
            Request::Call { service, http } if log.first_fed.is_none() => {
                let api = Api::Call(service.clone());
                *log.early_calls.entry(api.clone()).or_default() |= http;
                (vec![Moment { api, at: 0 }], true)
            }
            _ => (log.count(&request), false),
        };
        let failing =
            log.failing.as_ref().filter(|(api, _)| made.iter().any(|one| one.api == *api));
        let failure = failing.map(|(_, failure)| *failure);
        log.refused.extend(failure.map(|_| process));
        let is_running = *self.gate.borrow() != Gate::Closed;
        let reached = log.armed.take_if(|trigger| is_running && trigger.moment.is_among(&made));
        let is_recorded = match failure {
            Some(_) => log.trial.exchanges.len() < FAILURES_RECORDED,
            None => !is_early || reached.is_some(),
        };
        let news = self.news(request).filter(|_| is_recorded);
        let exchange = news.map(|request| log.request(process, request));
        let Some(trigger) = reached else { return Decision { exchange, failure, is_last: false } };
        log.reach(trigger.clone(), process, exchange);
        let Trigger { failure, moment: Moment { api, .. }, action } = trigger;
        let action = action.filter(|_| failure.is_none());
        let (gate, strike) = match action {
            // It waits for the trial to close its connections.
            None if log.is_kafka_down() => (Gate::Holds(kind), None),
            None | Some(Action::Pause) => (Gate::Open, None),
            // The rest of a call may still have to be sent.
            Some(Action::KillAfter) if matches!(api, Api::Call(_)) => (Gate::Open, None),
            Some(Action::Kill | Action::KillBefore | Action::KillAfter | Action::KillTwice) => {
                (Gate::Closed, None)
            }
            Some(Action::Zombie) => (Gate::Closed, Some(Strike::Pause)),
            Some(Action::Hold) => (Gate::Holds(kind), Some(Strike::Hold)),
            Some(Action::Delay | Action::Rebalance) => (Gate::Holds(kind), Some(Strike::Delay)),
            // A fetch may come between two batches, so the signal waits for the work.
            Some(Action::Term) => (Gate::Open, (api != Api::Fetch).then_some(Strike::Term)),
        };
        self.gate.send_replace(gate);
        match strike {
            _ if gate == Gate::Closed => self.stop(),
            Some(Strike::Term) => self.signal(ProcessSignal::Terminate),
            _ => {}
        }
        strike.inspect(|strike| log.note(Entry::Struck { process, strike: *strike }));
        Decision { exchange, failure, is_last: action == Some(Action::KillAfter) }
    }

    /// Holds a request until it may move. If its client hangs up meanwhile, the request has failed.
    pub(crate) async fn decide(
        &self,
        request: Request,
        hung_up: impl Future<Output = ()>,
    ) -> Decision {
        let kind = discriminant(&request);
        let decision = self.take(request);
        if !decision.is_last {
            let passes = |gate: &Gate| *gate != Gate::Closed && *gate != Gate::Holds(kind);
            // The sender is this one's own, so waiting cannot fail.
            let opened = || async { drop(self.gate.subscribe().wait_for(passes).await) };
            tokio::select! {
                biased;
                () = opened() => return decision,
                () = hung_up => {}
            }
            // A kill closes connections too.
            if *self.gate.borrow() != Gate::Closed {
                self.answer(decision.exchange, Some("ClientHungUp"));
            }
            opened().await;
        }
        decision
    }

    pub(crate) fn answer(&self, exchange: Option<usize>, error: Option<&str>) {
        exchange.inspect(|position| self.log.lock().answer(*position, error));
    }
}

#[async_trait]
impl Tap for ProcessTap {
    async fn request(&self, _node: perjury_cluster::NodeId, request: Request) -> Passage {
        let Decision { exchange, failure, .. } = self.decide(request, std::future::pending()).await;
        let fate = match failure {
            Some(Failure::Refuse | Failure::Outage) => Fate::Refuse,
            Some(Failure::Fail) => Fate::Fail,
            Some(Failure::Cut) => Fate::Cut,
            _ => Fate::Forward,
        };
        Passage { fate, number: exchange }
    }

    fn answered(&self, number: usize, error: i16) {
        let name = ResponseError::try_from_code(error).map(|error| format!("{error:?}"));
        self.answer(Some(number), name.as_deref());
    }

    fn oldest(&self, api: i16) -> i16 {
        self.versions.get(&api).map_or(0, |(oldest, _)| *oldest)
    }
}
