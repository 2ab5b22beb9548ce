//! Downloads of a run's files.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::private_text::is_included;
use crate::routes::params::{At, InSharedRun, QueryParams, filter_for};
use axum::extract::Request;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use perjury_privacy::{Audience, Filter};
use perjury_store::RunDir;
use serde_json::Value;
use tower::ServiceExt;
use tower_http::services::ServeFile;

/// How much of a file is wanted.
#[derive(Debug, serde::Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct FileQuery {
    /// Whether to include the command lines and the private properties of the run's plan. This needs the role `run`.
    include_private: Option<bool>,
}

/// Downloads a file of the run, whole or in ranges.
#[utoipa::path(get, path = "/runs/{name}/{time}/files/{*path}", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), ("path", description = "the file, as the run lists it"), FileQuery),
    responses((status = 200, description = "the file", content_type = "application/octet-stream")))]
pub(crate) async fn file(
    Extension(caller): Extension<Caller>,
    InSharedRun { run, state, filter, is_guest, .. }: InSharedRun,
    place: At<(String, String, String)>,
    QueryParams(query): QueryParams<FileQuery>,
    request: Request,
) -> Result<Response, ApiError> {
    let At((_, _, path)) = place;
    let Some(on_disk) = run.file(&path)? else {
        return Err(ApiError::not_found(
            format!("the run has no file {path:?} to download"),
            "The run's details list its files.",
        ));
    };
    // A share link has its own filter, or was made to include everything.
    let hides_plan = !is_included(&caller, query.include_private)? && caller.only.is_none();
    let own =
        filter_for(&run, Audience::Team).ok().filter(|own| hides_plan && !own.preview().is_empty());
    let mut response = match (own, is_guest, path.as_str()) {
        (Some(own), _, _) if repeats_the_plan(&path) => {
            without_plan(&state, &run, &path, own).await?
        }
        (_, false, _) => ServeFile::new(on_disk).oneshot(request).await.into_response(),
        (_, true, "history.jsonl") if !state.histories.is_long(&run)? => {
            history(&state, &run, filter).await?
        }
        (_, true, _) => return Err(ApiError::withheld()),
    };
    let name = path.rsplit('/').next().unwrap_or("file");
    // Nothing that a broker wrote may be opened as a page of this server.
    let mime = match name.rsplit('.').next() {
        Some("json") => "application/json",
        Some("jsonl") => "application/x-ndjson",
        Some("parquet") => "application/vnd.apache.parquet",
        _ => "text/plain; charset=utf-8",
    };
    let saved_as =
        format!("attachment; filename=\"{}-{}-{name}\"", run.id().name(), run.id().time());
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(mime));
    if let Ok(value) = HeaderValue::from_str(&saved_as) {
        headers.insert(header::CONTENT_DISPOSITION, value);
    }
    Ok(response)
}

/// Whether Perjury copies a run's plan, or settings from it, into this file.
fn repeats_the_plan(path: &str) -> bool {
    matches!(path, "plan.json" | "history.jsonl")
        || path.starts_with("segments/")
        || (path.starts_with("nodes/") && !path.ends_with(".log"))
}

/// Such a file without private text.
async fn without_plan(
    state: &AppState,
    run: &RunDir,
    path: &str,
    filter: Filter,
) -> Result<Response, ApiError> {
    match path {
        "plan.json" => {
            let mut plan = run.plan::<Value>()?.unwrap_or_default();
            filter.plan(&mut plan);
            Ok(Json(plan).into_response())
        }
        "history.jsonl" if !state.histories.is_long(run)? => history(state, run, filter).await,
        _ if path.starts_with("nodes/") && !filter.withholds_logs() => {
            let file = tokio::fs::read(run.path().join(path)).await;
            let file = file.map_err(|error| ApiError::internal(error.to_string()))?;
            Ok(filter.configuration(&String::from_utf8_lossy(&file)).into_response())
        }
        _ => Err(ApiError::private_file()),
    }
}

async fn history(state: &AppState, run: &RunDir, filter: Filter) -> Result<Response, ApiError> {
    let mut text = Vec::new();
    perjury_history::jsonl::write(&*state.histories.filtered(run, filter).await?, &mut text)
        .map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(text.into_response())
}
