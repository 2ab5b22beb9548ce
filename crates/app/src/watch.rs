//! The tap of one process of the application. It acts in the moment in which a request arrives, before that moves on.

use crate::board::Board;
use async_trait::async_trait;
use kafka_protocol::ResponseError;
use parking_lot::Mutex;
use perjury_cluster::proxy::{Fate, Passage, Tap};
use perjury_cluster::{ProcessSignal, Program};
use perjury_effects::{Action, Entry, Strike};
use perjury_history::wire::{Api, Moment, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::{Discriminant, discriminant};
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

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
    pub(crate) action: Option<Action>,
}

#[derive(Debug)]
pub(crate) struct Watch {
    pub(crate) life: u32,
    board: Arc<Mutex<Board>>,
    pub(crate) program: OnceLock<Program>,
    pub(crate) gate: watch::Sender<Gate>,
    pub(crate) seen: Mutex<Seen>,
    /// Which of its requests keep failing, and how.
    pub(crate) failing: Mutex<Option<(Api, Action)>>,
    /// The oldest and the newest version of each API that the broker serves.
    versions: BTreeMap<i16, (i16, i16)>,
}

impl Watch {
    pub(crate) fn new(
        life: u32,
        board: &Arc<Mutex<Board>>,
        versions: BTreeMap<i16, (i16, i16)>,
    ) -> Watch {
        let (board, gate) = (Arc::clone(board), watch::Sender::new(Gate::Open));
        Watch {
            life,
            board,
            program: OnceLock::new(),
            gate,
            seen: Mutex::default(),
            failing: Mutex::default(),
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
        let (mut board, life, kind) = (self.board.lock(), self.life, discriminant(&request));
        let is_call = matches!(request, Request::Call { .. });
        // Calls are counted from the first record on: how many a start takes varies.
        if is_call && board.first_fed.is_none() {
            return Decision::default();
        }
        let made = board.count(&request);
        let failure =
            self.failing.lock().clone().filter(|(api, _)| made.iter().any(|one| one.api == *api));
        let news = self
            .news(request)
            .filter(|_| failure.is_none() || board.trial.exchanges.len() < FAILURES_RECORDED);
        let exchange = news.map(|request| board.request(life, request));
        let is_running = *self.gate.borrow() != Gate::Closed;
        let reached = board.armed.take_if(|(_, moment)| is_running && moment.is_among(&made));
        let Some((action, Moment { api, .. })) = reached else {
            return Decision { exchange, action: failure.map(|(_, action)| action) };
        };
        board.reach(action, life, exchange);
        let (gate, strike) = match action {
            // The rest of a call may still have to be sent.
            Action::KillAfter if is_call => (Gate::Open, None),
            Action::KillBefore | Action::KillAfter | Action::KillTwice => (Gate::Closed, None),
            Action::Zombie => (Gate::Closed, Some(Strike::Pause)),
            Action::Hold => (Gate::Holds(kind), Some(Strike::Hold)),
            Action::Delay | Action::Rebalance => (Gate::Holds(kind), Some(Strike::Delay)),
            // A fetch may come between two batches, so the signal waits for the work.
            Action::Term => (Gate::Open, (api != Api::Fetch).then_some(Strike::Term)),
            Action::Refuse => (Gate::Open, Some(Strike::Refuse)),
            Action::Cut => (Gate::Open, Some(Strike::Cut)),
            Action::Fail => (Gate::Open, Some(Strike::Fail)),
            Action::Outage => (Gate::Open, Some(Strike::Outage)),
            Action::Down => (Gate::Open, Some(Strike::Down)),
            Action::Pause => (Gate::Open, None),
        };
        self.gate.send_replace(gate);
        match strike {
            _ if gate == Gate::Closed => self.stop(),
            Some(Strike::Term) => self.signal(ProcessSignal::Terminate),
            Some(Strike::Fail | Strike::Outage | Strike::Down) => {
                *self.failing.lock() = Some((api, action))
            }
            _ => {}
        }
        strike.inspect(|strike| board.note(Entry::Struck { life, strike: *strike }));
        Decision { exchange, action: Some(action) }
    }

    /// Holds a request until it may move. If its client hangs up meanwhile, the request has failed.
    pub(crate) async fn decide(
        &self,
        request: Request,
        hung_up: impl Future<Output = ()>,
    ) -> Decision {
        let kind = discriminant(&request);
        let decision = self.take(request);
        if decision.action != Some(Action::KillAfter) {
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
        exchange.inspect(|position| self.board.lock().answer(*position, error));
    }
}

#[async_trait]
impl Tap for Watch {
    async fn request(&self, _node: perjury_cluster::NodeId, request: Request) -> Passage {
        let Decision { exchange, action } = self.decide(request, std::future::pending()).await;
        let fate = match action {
            Some(Action::Refuse | Action::Outage) => Fate::Refuse,
            Some(Action::Fail) => Fate::Fail,
            Some(Action::Cut) => Fate::Cut,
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
