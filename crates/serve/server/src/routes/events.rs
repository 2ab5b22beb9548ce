//! Server-sent events: `progress` of active runs each second, `state` when a run begins or ends, `campaign` when a
//! campaign makes progress.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::fair_semaphore::Permit;
use crate::live::{Tail, state_of};
use crate::routes::campaigns::CampaignSummary;
use crate::routes::params::InSharedRun;
use axum::Extension;
use axum::extract::State;
use axum::response::sse::{Event, KeepAlive, Sse};
use futures::stream::unfold;
use futures::{Stream, StreamExt};
use perjury_campaign::Change;
use perjury_privacy::Filter;
use perjury_store::{Index, RunDir, RunId, RunQuery, Store};
use serde::Serialize;
use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::time::Duration;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::{Interval, MissedTickBehavior, interval};

/// How often progress is sent.
const EVERY: Duration = Duration::from_secs(1);
/// How many runs in progress are reported to clients that watch everything.
const RUNS_WATCHED: usize = 8;

type Events = Sse<
    axum::response::sse::KeepAliveStream<
        std::pin::Pin<Box<dyn Stream<Item = Result<Event, Infallible>> + Send>>,
    >,
>;

fn event(name: &str, data: &impl Serialize) -> Event {
    // What is sent consists of plain maps and texts, and is always JSON.
    Event::default().event(name).json_data(data).unwrap_or_default()
}

/// Streams events as long as the client stays authorised.
fn answer(
    state: AppState,
    caller: Caller,
    stream: impl Stream<Item = Result<Event, Infallible>> + Send + 'static,
) -> Events {
    let stream = stream.take_until(async move {
        while state.still_admits(&caller) {
            tokio::time::sleep(EVERY).await;
        }
    });
    let boxed: std::pin::Pin<Box<dyn Stream<Item = _> + Send>> = Box::pin(stream);
    Sse::new(boxed).keep_alive(KeepAlive::default())
}

fn ticks() -> Interval {
    let mut ticks = interval(EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

struct Watched {
    dir: RunDir,
    tail: Tail,
}

impl Watched {
    /// Reads new events and reports the progress.
    async fn progress(mut self, filter: &Filter) -> (Watched, Option<Event>) {
        let dir = self.dir.clone();
        let looked = tokio::task::spawn_blocking(move || {
            let looked = self.tail.look();
            (self, looked)
        });
        let Ok((watched, looked)) = looked.await else {
            return (Watched { tail: Tail::of(&dir), dir }, None);
        };
        if let Err(error) = looked {
            tracing::debug!(%error, run = %dir.id(), "cannot follow the history");
            return (watched, None);
        }
        let mut update = serde_json::json!(watched.tail.progress(&watched.dir.id().to_string()));
        filter.json(&mut update);
        if filter.withholds_logs() {
            update["lines"] = serde_json::json!([]);
        }
        (watched, Some(event("progress", &update)))
    }
}

struct OneRun {
    filter: Filter,
    state: AppState,
    watched: Option<Watched>,
    ticks: Interval,
    pending: VecDeque<Event>,
    _place: Permit,
}

/// Streams the progress of one run until it ends, then its state.
#[utoipa::path(get, path = "/runs/{name}/{time}/events", tag = "campaigns", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 200, description = "events progress and state", content_type = "text/event-stream")))]
pub(crate) async fn of_run(
    Extension(caller): Extension<Caller>,
    InSharedRun { run, state, filter, .. }: InSharedRun,
) -> Result<Events, ApiError> {
    let place = state.stream(&caller)?;
    let watched = Some(Watched { tail: Tail::of(&run), dir: run });
    let first = OneRun {
        filter,
        state: state.clone(),
        watched,
        ticks: ticks(),
        pending: VecDeque::new(),
        _place: place,
    };
    let events = unfold(first, |mut one| async move {
        loop {
            if let Some(event) = one.pending.pop_front() {
                return Some((Ok(event), one));
            }
            let watched = one.watched.take()?;
            let stop = one.state.stop.clone();
            tokio::select! {
                () = stop.cancelled() => return None,
                _ = one.ticks.tick() => {}
            }
            // The state is read first, so that everything written before the end is reported too.
            let (store, dir) = (one.state.store.clone(), watched.dir.clone());
            let (update, over) =
                tokio::task::spawn_blocking(move || state_of(&store, &dir)).await.ok()?;
            let (watched, progress) = watched.progress(&one.filter).await;
            one.pending.extend(progress);
            if over {
                one.pending.push_back(event("state", &update));
            } else {
                one.watched = Some(watched);
            }
        }
    });
    Ok(answer(state, caller, events))
}

/// The runs that are in progress now, at most this many.
pub(crate) fn under_way(index: &Index, store: &Store, limit: usize) -> Vec<RunDir> {
    let query = RunQuery { status: vec!["running".into()], limit, ..RunQuery::default() };
    let listed = index.refresh().and_then(|_| index.list(&query));
    let runs = listed.map(|page| page.runs).unwrap_or_default();
    let dir = |id: &str| store.run_dir(&id.parse::<RunId>().ok()?).ok();
    runs.iter().filter_map(|r| dir(&r.id)).collect()
}

struct AllRuns {
    state: AppState,
    runs: BTreeMap<String, Watched>,
    changes: Receiver<Change>,
    ticks: Interval,
    pending: VecDeque<Event>,
    _place: Permit,
}

/// Streams the events of the whole store.
#[utoipa::path(get, path = "/events", tag = "campaigns",
    responses((status = 200, description = "events progress, state and campaign", content_type = "text/event-stream")))]
pub(crate) async fn of_all(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
) -> Result<Events, ApiError> {
    let place = state.stream(&caller)?;
    let first = AllRuns {
        changes: state.queue.changes(),
        state: state.clone(),
        runs: BTreeMap::new(),
        ticks: ticks(),
        pending: VecDeque::new(),
        _place: place,
    };
    let events = unfold(first, |mut all| async move {
        loop {
            if let Some(event) = all.pending.pop_front() {
                return Some((Ok(event), all));
            }
            let stop = all.state.stop.clone();
            tokio::select! {
                () = stop.cancelled() => return None,
                change = all.changes.recv() => match change {
                    Ok(change) => all.changed(change).await,
                    // A client that fell behind sees the newest state with the next tick.
                    Err(RecvError::Lagged(_)) => {}
                    Err(RecvError::Closed) => return None,
                },
                _ = all.ticks.tick() => all.tick().await,
            }
        }
    });
    Ok(answer(state, caller, events))
}

impl AllRuns {
    async fn changed(&mut self, change: Change) {
        let (campaigns, store) = (self.state.queue.campaigns().clone(), self.state.store.clone());
        let update = tokio::task::spawn_blocking(move || match change {
            Change::Campaign(id) => {
                Some(event("campaign", &CampaignSummary::of(&campaigns.load(&id).ok()?)))
            }
            Change::Run(id) => {
                let dir = store.run_dir(&id.parse::<RunId>().ok()?).ok()?;
                Some(event("state", &state_of(&store, &dir).0))
            }
        });
        self.pending.extend(update.await.ok().flatten());
    }

    async fn tick(&mut self) {
        let (index, store) = (self.state.index.clone(), self.state.store.clone());
        let running = tokio::task::spawn_blocking(move || under_way(&index, &store, RUNS_WATCHED));
        let running = running.await.unwrap_or_default();
        let mut before = std::mem::take(&mut self.runs);
        for dir in running {
            let id = dir.id().to_string();
            let watched =
                before.remove(&id).unwrap_or_else(|| Watched { tail: Tail::of(&dir), dir });
            let (watched, update) = watched.progress(&Filter::including_private()).await;
            self.pending.extend(update);
            self.runs.insert(id, watched);
        }
        for over in before.into_values() {
            self.changed(Change::Run(over.dir.id().to_string())).await;
        }
    }
}
