//! A request takes a shared slot only once it has fully arrived, so none holds a slot while waiting for its client.

use crate::AppState;
use crate::access::{Caller, Requirement, need};
use crate::connections::ConnectionHandle;
use crate::error::ApiError;
use crate::routes::{shards, upload};
use axum::body::{Body, BodyDataStream, Bytes};
use axum::extract::{Request, State};
use axum::http::header;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::StreamExt;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// No body but that of an upload is larger: a plan file in JSON.
const BODY_BYTES_MAX: usize = 600 * 1024;
/// A client without a token sends nothing but a token. Each of its connections holds its body in memory.
const LOGIN_BYTES_MAX: usize = 4 << 10;
/// A path with its query is never longer: a filter of the list is some hundred bytes.
pub(crate) const ADDRESS_BYTES_MAX: usize = 8 << 10;
/// Once its time is over, a body may continue as long as it has come as fast as this, in bytes a second.
const BODY_PACE: u64 = 32 << 10;
/// A request that takes longer is given up. Parsing ten million operations for evidence takes some tens of seconds.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(180);

/// A body as it comes.
pub(crate) struct IncomingBody {
    parts: BodyDataStream,
    began: Instant,
    patience: Duration,
    taken: usize,
    most: usize,
}

impl IncomingBody {
    /// A body of at most this many bytes, whose client may be slow for up to `patience`.
    pub(crate) fn new(body: Body, most: usize, patience: Duration) -> IncomingBody {
        let (parts, began) = (body.into_data_stream(), Instant::now());
        IncomingBody { parts, began, patience, taken: 0, most }
    }

    /// The next part; none at the end.
    ///
    /// # Errors
    /// When it is too large, comes too slowly, or breaks off.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, ApiError> {
        let earned = Duration::from_secs(self.taken as u64 / BODY_PACE);
        let next = timeout_at(self.began + self.patience + earned, self.parts.next()).await;
        let Some(part) = next.map_err(|_| ApiError::too_slow())? else { return Ok(None) };
        let part = part.map_err(|e| {
            ApiError::bad_request(format!("the request body is incomplete: {e}"), "Send it again.")
        })?;
        self.taken += part.len();
        if self.taken > self.most { Err(too_large(self.most)) } else { Ok(Some(part)) }
    }
}

fn too_large(most: usize) -> ApiError {
    ApiError::too_large(format!("the body has more than {most} bytes"))
}

/// Awaits the body, then a place among the requests that are answered at the same time, and then the answer. An upload is
/// passed on as it comes, and takes a place among uploads alone. The connection of a request that has no place yet may have to
/// make room for another.
pub(crate) async fn complete(
    State(state): State<AppState>,
    request: Request,
    next: Next,
) -> Response {
    let path = request.uri().path();
    let is_upload = path == upload::PATH || shards::takes_archive(path);
    let shares = need(request.method(), path) != Requirement::Nothing;
    let most = match (is_upload, shares) {
        (true, _) => upload::UPLOAD_BYTES_MAX,
        (false, true) => BODY_BYTES_MAX,
        (false, false) => LOGIN_BYTES_MAX,
    };
    let announced = request.headers().get(header::CONTENT_LENGTH);
    let announced = announced.and_then(|v| v.to_str().ok()?.parse::<usize>().ok());
    if announced.is_some_and(|bytes| bytes > most) {
        return too_large(most).into_response();
    }
    let client_key =
        request.extensions().get::<Caller>().filter(|_| shares).map(Caller::client_key);
    let handle = request.extensions().get::<ConnectionHandle>().cloned();
    if is_upload {
        let _place = match &client_key {
            Some(client_key) => state.uploads.next(client_key).await,
            None => None,
        };
        let _work = handle.as_ref().map(ConnectionHandle::busy);
        return next.run(request).await;
    }
    let (parts, body) = request.into_parts();
    let mut coming = IncomingBody::new(body, most, state.limits.body);
    let mut body = Vec::new();
    loop {
        match coming.next().await {
            Ok(Some(part)) => body.extend_from_slice(&part),
            Ok(None) => break,
            Err(error) => return error.into_response(),
        }
    }
    let answered = timeout(REQUEST_TIME_MAX, async {
        let _place = match &client_key {
            Some(client_key) => state.places.next(client_key).await,
            None => None,
        };
        let _work = handle.as_ref().map(ConnectionHandle::busy);
        next.run(Request::from_parts(parts, Body::from(body))).await
    });
    answered.await.unwrap_or_else(|_| ApiError::given_up().into_response())
}
