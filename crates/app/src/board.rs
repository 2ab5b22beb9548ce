//! The rows of one trial: written to the history as they happen, and kept for the trial's own decisions.

use perjury_effects::{Action, Entry, Exchange, Input, Trial};
use perjury_history::wire::{Api, Moment, Offsets, Progress, Request};
use perjury_history::{F, Kind, OpError, Payload, Process};
use perjury_worker::recorder::{Draft, Recorder, RecorderError};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::time::Instant;

/// The history that all trials share.
#[derive(Debug)]
pub(crate) struct Journal {
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) trials: AtomicU32,
    pub(crate) processes: AtomicU32,
}

/// A crash point that has been reached, and waits for its fault.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Hit {
    pub(crate) action: Action,
    pub(crate) life: u32,
    /// The position of its request among the exchanges.
    pub(crate) exchange: Option<usize>,
    pub(crate) time: Instant,
}

#[derive(Debug)]
pub(crate) struct Board {
    journal: Arc<Journal>,
    pub(crate) trial: Trial,
    pub(crate) progress: Progress,
    /// The highest offsets whose commits were accepted.
    pub(crate) committed: Offsets,
    /// When the first records were due.
    pub(crate) first_fed: Option<Instant>,
    /// The furthest progress of a commit, and when that arrived.
    pub(crate) last_commit: Option<(u64, Instant)>,
    /// The furthest progress of a fetch.
    pub(crate) fetched: u64,
    /// How many calls each service has got, and how many writes to files were seen.
    pub(crate) steps: BTreeMap<Api, u64>,
    pub(crate) armed: Option<(Action, Moment)>,
    pub(crate) hit: Option<Hit>,
    /// Why the history has ended.
    pub(crate) failure: Option<RecorderError>,
    /// The invocations of requests in flight, by their exchanges. Each has a process of the history to itself.
    open: BTreeMap<usize, Draft>,
    idle: BTreeMap<u32, Vec<Process>>,
}

impl Board {
    pub(crate) fn new(journal: &Arc<Journal>, inputs: &[String]) -> Board {
        let number = journal.trials.fetch_add(1, Ordering::Relaxed) + 1;
        Board {
            journal: Arc::clone(journal),
            trial: Trial { number, ..Trial::default() },
            progress: Progress::new(inputs),
            committed: Offsets::new(),
            first_fed: None,
            last_commit: None,
            fetched: 0,
            steps: BTreeMap::new(),
            armed: None,
            hit: None,
            failure: None,
            open: BTreeMap::new(),
            idle: BTreeMap::new(),
        }
    }

    fn record(&mut self, draft: Draft) -> (u64, i64) {
        self.journal.recorder.record(draft).unwrap_or_else(|error| {
            self.failure = Some(error);
            (0, 0)
        })
    }

    pub(crate) fn note(&mut self, entry: Entry) {
        let at = self.record(entry_row(self.trial.number, &entry));
        self.trial.push(at, entry);
    }

    /// Counts a request, and returns where it stands.
    pub(crate) fn count(&mut self, request: &Request) -> Vec<Moment> {
        let made = self.progress.count(request);
        for Moment { api, at } in &made {
            match api {
                Api::Commit if *at > self.last_commit.map_or(0, |(most, _)| most) => {
                    self.last_commit = Some((*at, Instant::now()))
                }
                Api::Fetch => self.fetched = *at,
                Api::Call(_) => self.steps.extend([(api.clone(), *at)]),
                _ => {}
            }
        }
        made
    }

    pub(crate) fn reach(&mut self, action: Action, life: u32, exchange: Option<usize>) {
        self.note(Entry::Reached {});
        self.hit = Some(Hit { action, life, exchange, time: Instant::now() });
    }

    pub(crate) fn is_committed(&self, input: &Input) -> bool {
        self.committed.get(&input.partition).is_some_and(|offset| *offset > input.offset)
    }

    /// Waits for no moment any longer. Returns the hit if it has come.
    pub(crate) fn disarm(&mut self) -> Option<Hit> {
        self.armed = None;
        self.hit.take()
    }

    /// Records a request, and returns its position among the exchanges.
    pub(crate) fn request(&mut self, life: u32, request: Request) -> usize {
        let fresh = || Process::Client(self.journal.processes.fetch_add(1, Ordering::Relaxed));
        let process = self.idle.get_mut(&life).and_then(Vec::pop).unwrap_or_else(fresh);
        let draft = row(
            (process, Kind::Invoke),
            json!({"trial": self.trial.number, "life": life}),
            &request,
        );
        let at = self.record(draft.clone());
        let position = self.trial.exchanges.len();
        self.trial.exchanges.push(Exchange { at, life, request, answer: None });
        self.open.insert(position, draft);
        position
    }

    pub(crate) fn answer(&mut self, position: usize, error: Option<&str>) {
        let Some(invoked) = self.open.remove(&position) else { return };
        let at = self.record(match error {
            None => invoked.ended(Kind::Ok),
            Some(code) => invoked
                .ended(Kind::Fail)
                .with_error(OpError { code: code.into(), message: String::new() }),
        });
        let exchange = &mut self.trial.exchanges[position];
        exchange.answer = Some((at, error.is_none()));
        self.idle.entry(exchange.life).or_default().push(invoked.process);
        for (key, offset) in exchange.commits().filter(|_| error.is_none()).into_iter().flatten() {
            let highest = self.committed.entry(key.clone()).or_default();
            *highest = (*highest).max(*offset);
        }
    }
}

pub(crate) fn entry_row(trial: u32, entry: &Entry) -> Draft {
    let process = match entry {
        Entry::Exited { .. } | Entry::Fed { .. } | Entry::Settled { .. } | Entry::Ended(_) => {
            Process::Cluster
        }
        _ => Process::Nemesis,
    };
    row((process, Kind::Info), json!({ "trial": trial }), entry)
}

/// The row of a variant: its name is the function, and its fields follow those of `value`.
fn row((process, kind): (Process, Kind), mut value: Value, variant: &impl Serialize) -> Draft {
    let tagged = json!(variant);
    let (name, fields) = tagged.as_object().and_then(|all| all.iter().next()).unzip();
    for (field, own) in fields.and_then(Value::as_object).into_iter().flatten() {
        value[field] = own.clone();
    }
    Draft::new(process, kind, F::parse(name.map_or("", String::as_str)), Payload::Json(value))
}
