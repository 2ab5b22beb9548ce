//! Which runs retention deletes and when, and the pins that keep a run.

use crate::AppState;
use crate::error::ApiError;
use crate::routes::params::InRun;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use chrono::{SecondsFormat, Utc};
use parking_lot::Mutex;
use perjury_campaign::{CampaignStore, Change, policy, prune};
use perjury_store::{Policy, Retention, RunId, disk_usage};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The first round comes soon after the start, so that a service that is restarted every night has one, and no sooner, so
/// that a user who started it with the wrong rule can still stop it.
const FIRST_AFTER: Duration = Duration::from_secs(120);
const EVERY: Duration = Duration::from_secs(3600);
/// How many runs an answer names.
const NAMED_MAX: usize = 1000;

/// The last retention pass.
#[derive(Debug, Clone, Default, Serialize, JsonSchema)]
#[schemars(rename = "RetentionRound")]
pub(crate) struct Round {
    /// When, RFC 3339.
    at: String,
    /// How many runs were deleted.
    gone: usize,
    /// Those runs, oldest first, at most a thousand.
    runs: Vec<String>,
    /// Why runs could not be deleted, or what keeps the store above its size limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
}

/// The service's retention rules, and what it deleted last.
#[derive(Debug, Default)]
pub(crate) struct RetentionState {
    rules: Retention,
    max_bytes: Option<u64>,
    last: Mutex<Option<Round>>,
}

impl RetentionState {
    pub(crate) fn new(rules: Retention, max_bytes: Option<u64>) -> RetentionState {
        RetentionState { rules, max_bytes, last: Mutex::default() }
    }

    fn policy(&self, campaigns: &CampaignStore) -> Policy {
        Policy { max_bytes: self.max_bytes, ..policy(campaigns, self.rules) }
    }
}

/// The runs that would be deleted, and the rules that apply.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "Retention")]
pub(crate) struct RetentionPreview {
    /// The server's rules.
    rules: Retention,
    /// The rules of plans, by their names.
    plans: BTreeMap<String, Retention>,
    /// The size limit of the store, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    max_bytes: Option<u64>,
    /// How many bytes it takes now, if it has a limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    /// Whether there is any rule.
    active: bool,
    /// How many runs the next pass would delete.
    total: usize,
    /// Those runs, oldest first, at most a thousand.
    would_go: Vec<String>,
    /// The interval between passes, in seconds.
    every_s: u64,
    last: Option<Round>,
}

fn named(runs: &[RunId]) -> Vec<String> {
    runs.iter().take(NAMED_MAX).map(RunId::to_string).collect()
}

/// Lists what the retention rules would delete now. Deletes nothing.
#[utoipa::path(get, path = "/retention", tag = "runs",
    responses((status = 200, description = "the rules, and the runs that they would delete", body = RetentionPreview)))]
pub(crate) async fn outlook(
    State(state): State<AppState>,
) -> Result<Json<RetentionPreview>, ApiError> {
    let outlook = tokio::task::spawn_blocking(move || -> Result<RetentionPreview, ApiError> {
        let policy = state.keeping.policy(state.queue.campaigns());
        let (going, active) = (state.index.expired(&policy, Utc::now())?.runs, policy.is_given());
        Ok(RetentionPreview {
            rules: policy.rules,
            plans: policy.of_names,
            max_bytes: policy.max_bytes,
            bytes: policy.max_bytes.map(|_| disk_usage(state.store.root())),
            active,
            total: going.len(),
            would_go: named(&going),
            every_s: EVERY.as_secs(),
            last: state.keeping.last.lock().clone(),
        })
    });
    Ok(Json(outlook.await??))
}

/// Applies the retention rules now instead of at the next pass.
#[utoipa::path(post, path = "/retention", tag = "runs",
    responses((status = 200, description = "the deleted runs", body = Round)))]
pub(crate) async fn round(State(state): State<AppState>) -> Result<Json<Round>, ApiError> {
    Ok(Json(tokio::task::spawn_blocking(move || go_round(&state)).await??))
}

fn go_round(state: &AppState) -> Result<Round, ApiError> {
    let now = Utc::now();
    let campaigns = state.queue.campaigns();
    let mut pruned = prune(&state.index, campaigns, &state.keeping.policy(campaigns), now)?;
    let (gone, problem) = (pruned.gone.len(), pruned.problem());
    if gone > 0 {
        tracing::info!(runs = gone, "retention deleted runs");
    }
    problem.iter().for_each(|problem| tracing::warn!("retention: {problem}"));
    let at = now.to_rfc3339_opts(SecondsFormat::Millis, true);
    let round = Round { at, gone, runs: named(&pruned.gone), problem };
    *state.keeping.last.lock() = Some(round.clone());
    pruned.failures.pop().map_or(Ok(round), |error| Err(error.into()))
}

/// Returns when a campaign has ended.
async fn end_of_campaign(state: &AppState) {
    let mut changes = state.queue.changes();
    loop {
        if let Ok(Change::Campaign(id)) = changes.recv().await
            && state.queue.campaigns().load(&id).is_ok_and(|campaign| campaign.state.is_over())
        {
            return;
        }
    }
}

/// Returns when the disk is full, but not at once: the last round may have been unable to change that.
async fn full_disk(state: &AppState) {
    loop {
        tokio::time::sleep(FIRST_AFTER).await;
        if state.store.room().is_err() {
            return;
        }
    }
}

/// A round now and then, on a full disk, and under a size limit also after each campaign, until the service stops.
pub(crate) async fn keep(state: AppState, stop: CancellationToken) {
    let mut wait = FIRST_AFTER;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(wait) => {}
            () = full_disk(&state) => {}
            () = end_of_campaign(&state), if state.keeping.max_bytes.is_some() => {}
        }
        wait = EVERY;
        let state = state.clone();
        let gone = tokio::task::spawn_blocking(move || go_round(&state)).await;
        if let Ok(Err(error)) = gone {
            tracing::warn!(?error, "retention failed");
        }
    }
}

/// Pins the run, so that retention never deletes it.
#[utoipa::path(put, path = "/runs/{name}/{time}/pin", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 204, description = "it is pinned")))]
pub(crate) async fn pin(InRun(run): InRun) -> Result<StatusCode, ApiError> {
    set_pin(run, true).await
}

/// Unpins the run, so that the retention rules apply to it again.
#[utoipa::path(delete, path = "/runs/{name}/{time}/pin", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 204, description = "it is unpinned")))]
pub(crate) async fn unpin(InRun(run): InRun) -> Result<StatusCode, ApiError> {
    set_pin(run, false).await
}

async fn set_pin(run: perjury_store::RunDir, pinned: bool) -> Result<StatusCode, ApiError> {
    tokio::task::spawn_blocking(move || run.pin(pinned)).await??;
    Ok(StatusCode::NO_CONTENT)
}
