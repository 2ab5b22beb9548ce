//! The rows of one trial: written to the history as they happen, and kept for the trial's own decisions.

use perjury_app_checker::{Action, Entry, Exchange, Failure, Input, Strike, Trial};
use perjury_history::wire::{Api, Moment, Offsets, Progress, Request};
use perjury_history::{F, Kind, OpError, Payload, Process};
use perjury_worker::recorder::{Draft, Recorder, RecorderError};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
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

/// A crash point that waits for its request.
#[derive(Debug, Clone)]
pub(crate) struct Trigger {
    pub(crate) failure: Option<Failure>,
    pub(crate) moment: Moment,
    pub(crate) action: Option<Action>,
}

impl Trigger {
    pub(crate) fn kill_after(api: Api, at: u64) -> Trigger {
        Trigger { failure: None, moment: Moment { api, at }, action: Some(Action::KillAfter) }
    }
}

/// A crash point that has been reached, and waits for its fault.
#[derive(Debug, Clone)]
pub(crate) struct Hit {
    pub(crate) trigger: Trigger,
    pub(crate) process: u32,
    /// The position of its request among the exchanges.
    pub(crate) exchange: Option<usize>,
    pub(crate) time: Instant,
}

#[derive(Debug)]
pub(crate) struct TrialLog {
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
    /// The services that were called before there was input, and whether each speaks HTTP.
    pub(crate) early_calls: BTreeMap<Api, bool>,
    /// The process whose commit was accepted last.
    pub(crate) committer: Option<u32>,
    /// Which requests keep failing for every process, and how.
    pub(crate) failing: Option<(Api, Failure)>,
    /// The processes that have sent such a request.
    pub(crate) refused: BTreeSet<u32>,
    pub(crate) armed: Option<Trigger>,
    pub(crate) hit: Option<Hit>,
    /// Why the history has ended.
    pub(crate) error: Option<RecorderError>,
    /// The invocations of requests in flight, by their exchanges. Each has a process of the history to itself.
    open: BTreeMap<usize, Draft>,
    idle: BTreeMap<u32, Vec<Process>>,
}

impl TrialLog {
    pub(crate) fn new(journal: &Arc<Journal>, inputs: &[String]) -> TrialLog {
        let number = journal.trials.fetch_add(1, Ordering::Relaxed) + 1;
        TrialLog {
            journal: Arc::clone(journal),
            trial: Trial { number, ..Trial::default() },
            progress: Progress::new(inputs),
            committed: Offsets::new(),
            first_fed: None,
            last_commit: None,
            fetched: 0,
            steps: BTreeMap::new(),
            early_calls: BTreeMap::new(),
            committer: None,
            failing: None,
            refused: BTreeSet::new(),
            armed: None,
            hit: None,
            error: None,
            open: BTreeMap::new(),
            idle: BTreeMap::new(),
        }
    }

    fn record(&mut self, draft: Draft) -> (u64, i64) {
        self.journal.recorder.record(draft).unwrap_or_else(|error| {
            self.error = Some(error);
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

    /// Takes note that a process has reached a crash point, and begins its failure.
    pub(crate) fn reach(&mut self, trigger: Trigger, process: u32, exchange: Option<usize>) {
        self.note(Entry::Reached {});
        if let Some(failure) = trigger.failure {
            let strike = match failure {
                Failure::Refuse => Strike::Refuse,
                Failure::Cut => Strike::Cut,
                Failure::Fail => Strike::Fail,
                Failure::Outage | Failure::Status(_) => Strike::Outage,
                Failure::Down => Strike::Down,
            };
            self.note(Entry::Struck { process, strike });
            self.failing = failure.lasts().then(|| (trigger.moment.api.clone(), failure));
        }
        self.hit = Some(Hit { trigger, process, exchange, time: Instant::now() });
    }

    pub(crate) fn is_kafka_down(&self) -> bool {
        matches!(&self.failing, Some((api, Failure::Down)) if !matches!(api, Api::Call(_)))
    }

    pub(crate) fn is_committed(&self, input: &Input) -> bool {
        self.committed.get(&input.partition).is_some_and(|offset| *offset > input.offset)
    }

    /// Whether an offset is committed that the input has not reached. The marker of an aborted transaction is never its last entry.
    pub(crate) fn is_committed_beyond_end(&self) -> bool {
        let all = self.trial.inputs.iter().chain(&self.trial.others);
        let mut ends = Offsets::new();
        for input in all {
            let end = ends.entry(input.partition.clone()).or_default();
            *end = (*end).max(input.offset + 1);
        }
        ends.iter().any(|(key, end)| self.committed.get(key).is_some_and(|offset| offset > end))
    }

    /// Waits for no moment any longer. Returns the hit if it has come.
    pub(crate) fn disarm(&mut self) -> Option<Hit> {
        self.armed = None;
        self.hit.take()
    }

    /// Records a request, and returns its position among the exchanges.
    pub(crate) fn request(&mut self, process: u32, request: Request) -> usize {
        let fresh = || Process::Client(self.journal.processes.fetch_add(1, Ordering::Relaxed));
        let client = self.idle.get_mut(&process).and_then(Vec::pop).unwrap_or_else(fresh);
        let draft = row(
            (client, Kind::Invoke),
            json!({"trial": self.trial.number, "life": process}),
            &request,
        );
        let at = self.record(draft.clone());
        let position = self.trial.exchanges.len();
        self.trial.exchanges.push(Exchange { at, process, request, answer: None });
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
        self.idle.entry(exchange.process).or_default().push(invoked.process);
        for (key, offset) in exchange.commits().filter(|_| error.is_none()).into_iter().flatten() {
            let highest = self.committed.entry(key.clone()).or_default();
            *highest = (*highest).max(*offset);
            self.committer = Some(exchange.process);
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
