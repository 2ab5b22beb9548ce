//! Downloads of a run's files.

use crate::error::ApiError;
use crate::routes::params::{At, InSharedRun};
use axum::extract::Request;
use axum::http::{HeaderValue, header};
use axum::response::{IntoResponse, Response};
use tower::ServiceExt;
use tower_http::services::ServeFile;

/// Downloads a file of the run, whole or in ranges.
#[utoipa::path(get, path = "/runs/{name}/{time}/files/{*path}", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), ("path", description = "the file, as the run lists it")),
    responses((status = 200, description = "the file", content_type = "application/octet-stream")))]
pub(crate) async fn file(
    InSharedRun { run, state, filter, is_guest, .. }: InSharedRun,
    place: At<(String, String, String)>,
    request: Request,
) -> Result<Response, ApiError> {
    let At((_, _, path)) = place;
    let Some(on_disk) = run.file(&path)? else {
        return Err(ApiError::not_found(
            format!("the run has no file {path:?} to download"),
            "The run's details list its files.",
        ));
    };
    let mut response = match (is_guest, path.as_str()) {
        (false, _) => ServeFile::new(on_disk).oneshot(request).await.into_response(),
        (true, "history.jsonl") if !state.histories.is_long(&run)? => {
            let mut text = Vec::new();
            perjury_history::jsonl::write(
                &*state.histories.filtered(&run, filter).await?,
                &mut text,
            )
            .map_err(|error| ApiError::internal(error.to_string()))?;
            text.into_response()
        }
        (true, _) => return Err(ApiError::withheld()),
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
