//! Timetables: plans that the server executes at the times of a cron expression.

use crate::AppState;
use crate::error::ApiError;
use crate::routes::params::{At, Body};
use crate::routes::plans::refused;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use chrono::Utc;
use perjury_campaign::{Timetable, TimetableError, Timetables, public_plan};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use utoipa::ToSchema;

/// How often the timetables are looked at, and how long they rest after a failure.
const EVERY: Duration = Duration::from_secs(1);
const AFTER_FAILURE: Duration = Duration::from_secs(60);

/// All timetables, by name. Their plans lack private text.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct TimetableList {
    timetables: Vec<Timetable>,
}

/// What a timetable is to be.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct TimetableSetting {
    /// Minute, hour, day, month and day of the week, in UTC.
    cron: String,
    /// The plan file. A timetable that exists keeps its own if this is absent.
    #[serde(default)]
    toml: Option<String>,
    /// Whether its times pass without an execution.
    #[serde(default)]
    paused: bool,
}

impl From<TimetableError> for ApiError {
    fn from(error: TimetableError) -> ApiError {
        let message = error.to_string();
        match error {
            TimetableError::Cron { .. } => ApiError::unprocessable(
                message,
                "Give minute, hour, day, month and day of the week.",
            ),
            TimetableError::Plan(errors) => refused(errors),
            TimetableError::NoSuchTimetable(_) => {
                ApiError::not_found(message, "A new timetable needs its plan in `toml`.")
            }
            TimetableError::TooMany => {
                ApiError::conflict(message, "The list is at /api/v1/timetables.")
            }
            TimetableError::Store(error) => error.into(),
            _ => ApiError::internal(message),
        }
    }
}

async fn on_timetables<T: Send + 'static>(
    state: &AppState,
    work: impl FnOnce(&Timetables, &AppState) -> Result<T, TimetableError> + Send + 'static,
) -> Result<T, ApiError> {
    let state = state.clone();
    Ok(tokio::task::spawn_blocking(move || work(&Timetables::of(state.queue.campaigns()), &state))
        .await??)
}

fn listed(timetables: &Timetables) -> Json<TimetableList> {
    let public = |one: Timetable| Timetable { toml: public_plan(&one.toml), ..one };
    Json(TimetableList { timetables: timetables.list().into_iter().map(public).collect() })
}

/// The plans that run on a timetable.
#[utoipa::path(get, path = "/timetables", tag = "campaigns",
    responses((status = 200, description = "all timetables", body = TimetableList)))]
pub(crate) async fn list(State(state): State<AppState>) -> Result<Json<TimetableList>, ApiError> {
    on_timetables(&state, |timetables, _| Ok(listed(timetables))).await
}

/// Creates, changes or pauses a timetable. Its plan may use only what a campaign submitted here may.
#[utoipa::path(put, path = "/timetables/{name}", tag = "campaigns", params(("name", description = "the name of its campaigns")), request_body = TimetableSetting,
    responses((status = 200, description = "all timetables, with this one as it is now", body = TimetableList), (status = 422, description = "the expression or the plan is not valid")))]
pub(crate) async fn set(
    State(state): State<AppState>,
    At(name): At<String>,
    Body(TimetableSetting { cron, toml, paused }): Body<TimetableSetting>,
) -> Result<Json<TimetableList>, ApiError> {
    on_timetables(&state, move |timetables, state| {
        timetables.set(&name, toml, &cron, paused, &state.clusters.now(), Utc::now())?;
        Ok(listed(timetables))
    })
    .await
}

/// Removes a timetable. Its campaigns stay.
#[utoipa::path(delete, path = "/timetables/{name}", tag = "campaigns", params(("name", description = "the name of its campaigns")),
    responses((status = 204, description = "it is removed"), (status = 404, description = "not found")))]
pub(crate) async fn remove(
    State(state): State<AppState>,
    At(name): At<String>,
) -> Result<StatusCode, ApiError> {
    on_timetables(&state, move |timetables, _| timetables.remove(&name)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Submits the campaigns that are due, for ever.
pub(crate) async fn follow(state: AppState) {
    loop {
        let submitted = on_timetables(&state, |timetables, state| {
            timetables.submit_due(&state.clusters.now(), &state.index, Utc::now())
        });
        match submitted.await {
            Ok(ids) => ids.iter().for_each(|id| state.queue.wake(id)),
            Err(error) => {
                tracing::warn!(?error, "cannot submit the campaign of a timetable");
                tokio::time::sleep(AFTER_FAILURE).await;
            }
        }
        tokio::time::sleep(EVERY).await;
    }
}
