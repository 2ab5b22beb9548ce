//! Parses paths and queries; the response says what is malformed.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::shared_copies::SharedCopy;
use axum::Json;
use axum::body::Bytes;
use axum::extract::{FromRequest, FromRequestParts, Path, Query, Request};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use perjury_privacy::{Audience, Filter, Redaction};
use perjury_store::{RunDir, RunId};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::sync::Arc;

/// The run that the first two parts of the path name; refused before any handler when it could lead elsewhere or is not
/// there, or when a part of it is withheld from the caller. A handler that can leave that part out takes [`InSharedRun`].
pub(crate) struct InRun(pub(crate) RunDir);

impl FromRequestParts<AppState> for InRun {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &AppState) -> Result<InRun, ApiError> {
        let run = named_run(parts, state).await?;
        let caller = parts.extensions.get::<Caller>().filter(|caller| !caller.is_restricted);
        caller.map(|_| InRun(run)).ok_or_else(ApiError::withheld)
    }
}

async fn named_run(parts: &mut Parts, state: &AppState) -> Result<RunDir, ApiError> {
    let params = axum::extract::RawPathParams::from_request_parts(parts, state)
        .await
        .map_err(|e| ApiError::bad_request(e.body_text(), "Take the id from the list of runs."))?;
    let of = |wanted: &str| {
        params.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value).unwrap_or_default()
    };
    let id = RunId::new(of("name"), of("time"))?;
    Ok(state.store.run_dir(&id)?)
}

/// The same for any caller who may see the run.
pub(crate) struct InSharedRun {
    /// The run, or its copy with pseudonyms.
    pub(crate) run: RunDir,
    /// The state with the store and the histories that have `run`.
    pub(crate) state: AppState,
    /// What the answer must leave out.
    pub(crate) filter: Filter,
    /// Whether the caller may see only what is public.
    pub(crate) is_guest: bool,
    _copy: Option<Arc<SharedCopy>>,
}

/// The filter for public exports of a run.
pub(crate) fn filter_of(run: &RunDir) -> Result<Filter, ApiError> {
    filter_for(run, Audience::Public)
}

/// An upload has no plan, and a run that has not begun has no history. Without either, nothing says what is private.
pub(crate) fn filter_for(run: &RunDir, audience: Audience) -> Result<Filter, ApiError> {
    match (run.header(), run.plan::<Value>()) {
        (Ok(header), Ok(plan)) if header.is_some() || plan.is_some() => {
            let (header, plan) = (header.unwrap_or_default(), plan.unwrap_or_default());
            Ok(Filter::new(&header, &plan, audience, Redaction::default()))
        }
        _ => Err(ApiError::withheld()),
    }
}

/// An answer that was made of a run's history, report or logs, without what the caller may not see.
pub(crate) fn filtered(filter: &Filter, answer: impl Serialize) -> Response {
    if filter.is_open() {
        return Json(answer).into_response();
    }
    let mut answer = json!(answer);
    filter.json(&mut answer);
    Json(answer).into_response()
}

impl FromRequestParts<AppState> for InSharedRun {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &AppState) -> Result<Self, ApiError> {
        let run = named_run(parts, state).await?;
        let caller = parts.extensions.get::<Caller>().ok_or_else(ApiError::withheld)?;
        let (is_guest, mut state) = (caller.is_restricted, state.clone());
        let filter = if is_guest { filter_of(&run)? } else { Filter::including_private() };
        if !filter.needs_rows() {
            return Ok(InSharedRun { run, state, filter, is_guest, _copy: None });
        }
        let copy = state.shared_copies.of(&state, caller, &run).await?;
        (state.store, state.histories) = (Arc::clone(&copy.store), Arc::clone(&copy.histories));
        let (run, filter) = (copy.run.clone(), Filter::including_private());
        Ok(InSharedRun { run, state, filter, is_guest, _copy: Some(copy) })
    }
}

/// A query whose errors are answered as ours.
pub(crate) struct QueryParams<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for QueryParams<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<QueryParams<T>, ApiError> {
        Ok(QueryParams(Query::from_request_parts(parts, state).await?.0))
    }
}

/// A path whose errors are answered as ours.
pub(crate) struct At<T>(pub(crate) T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for At<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<At<T>, ApiError> {
        Ok(At(Path::from_request_parts(parts, state).await?.0))
    }
}

/// A body of JSON whose errors are answered as ours. An empty one is an empty object.
pub(crate) struct Body<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Body<T>, ApiError> {
        let bytes = Bytes::from_request(request, state).await.map_err(|e| {
            if e.status() == axum::http::StatusCode::PAYLOAD_TOO_LARGE {
                ApiError::too_large("the body is too large")
            } else {
                ApiError::bad_request(e.body_text(), "Send the body again.")
            }
        })?;
        let text: &[u8] = if bytes.is_empty() { b"{}" } else { &bytes };
        serde_json::from_slice(text).map(Body).map_err(|e| {
            ApiError::bad_request(
                format!("the body is not the JSON that is expected here: {e}"),
                "The description of the API is at /docs.",
            )
        })
    }
}

/// A list separated by commas; empty parts are left out.
pub(crate) fn commas(text: Option<&str>) -> impl Iterator<Item = &str> {
    text.unwrap_or_default().split(',').map(str::trim).filter(|p| !p.is_empty())
}

/// An empty parameter, as forms send it, asks for nothing.
pub(crate) fn given(text: Option<String>) -> Option<String> {
    text.map(|t| t.trim().to_owned()).filter(|t| !t.is_empty())
}
