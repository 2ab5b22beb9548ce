//! The API's single error type: a status, a machine-readable code, a message, and what to do.
//!
//! Besides errors, it covers one other response: *not yet* (202), with the progress.

use crate::histories::LoadError;
use crate::long::Preparing;
use axum::Json;
use axum::extract::rejection::{PathRejection, QueryRejection};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use nix::errno::Errno;
use perjury_campaign::CampaignStoreError;
use perjury_reader::PagedError;
use perjury_store::{BadId, IndexError, StoreError};
use schemars::JsonSchema;
use serde::Serialize;
use std::any::Any;
use std::io;

/// Why a request was rejected.
#[derive(Debug, Serialize, JsonSchema)]
struct Refusal {
    /// A machine-readable code.
    code: &'static str,
    /// A human-readable message.
    message: String,
    /// What to do.
    hint: String,
}

/// The response to a rejected request.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct ErrorAnswer {
    error: Refusal,
}

/// The progress of work that must finish before the request can be answered.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "Preparing")]
struct PreparingProgress {
    /// A human-readable message.
    message: String,
    /// What to do.
    hint: String,
    /// How many bytes of the history were read.
    done_bytes: u64,
    /// The total number of bytes.
    bytes: u64,
}

/// The result is not ready yet. Repeat the request later.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct PreparingAnswer {
    preparing: PreparingProgress,
}

/// A response other than the requested one: an `ErrorAnswer`, or with status 202 a `PreparingAnswer`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiError {
    status: StatusCode,
    code: &'static str,
    message: String,
    hint: String,
    preparing: Option<Preparing>,
    /// In how many seconds the same request may succeed.
    retry_after_s: Option<u32>,
}

/// In how many seconds it is worth asking again for what is being prepared.
const ASK_AGAIN_S: &str = "1";

impl ApiError {
    fn new(
        status: StatusCode,
        code: &'static str,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> ApiError {
        ApiError {
            status,
            code,
            message: message.into(),
            hint: hint.into(),
            preparing: None,
            retry_after_s: None,
        }
    }

    /// With other advice, unless the request itself was wrong or the disk is full.
    pub(crate) fn advising(self, hint: &str) -> ApiError {
        if matches!(self.status, StatusCode::BAD_REQUEST | StatusCode::INSUFFICIENT_STORAGE) {
            self
        } else {
            ApiError::unprocessable(self.message, hint)
        }
    }

    /// The requested resource does not exist.
    pub(crate) fn not_found(message: impl Into<String>, hint: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::NOT_FOUND, "not-found", message, hint)
    }

    /// The request is invalid.
    pub(crate) fn bad_request(message: impl Into<String>, hint: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::BAD_REQUEST, "bad-request", message, hint)
    }

    /// The path is known, the method is not.
    pub(crate) fn method_not_allowed() -> ApiError {
        ApiError::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "method-not-allowed",
            "this path does not support that method",
            "The description of the API at /docs names the methods of each path.",
        )
    }

    /// The content is understood and cannot be used.
    pub(crate) fn unprocessable(message: impl Into<String>, hint: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "unprocessable", message, hint)
    }

    /// It cannot be done as things stand.
    pub(crate) fn conflict(message: impl Into<String>, hint: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::CONFLICT, "conflict", message, hint)
    }

    /// The body, or what it unpacks to, is beyond the bound.
    pub(crate) fn too_large(message: impl Into<String>) -> ApiError {
        ApiError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            "too-large",
            message,
            "Send less; a history of any size can be checked with `perjury check`.",
        )
    }

    /// The client is not authenticated.
    pub(crate) fn unauthorized() -> ApiError {
        ApiError::new(
            StatusCode::UNAUTHORIZED,
            "unauthorized",
            "a token is needed",
            "Open the link that `perjury serve` printed, or make a token with `perjury token create NAME`: sign in with it at /login, or send Authorization: Bearer TOKEN.",
        )
    }

    /// The given token is invalid.
    pub(crate) fn wrong_token() -> ApiError {
        ApiError::new(
            StatusCode::UNAUTHORIZED,
            "wrong-token",
            "this token is not valid on this server",
            "Copy the whole token, or make a new one with `perjury token create`.",
        )
    }

    /// The client is not allowed to do that.
    pub(crate) fn forbidden(role: &str, needed: &str) -> ApiError {
        ApiError::new(
            StatusCode::FORBIDDEN,
            "forbidden",
            format!("this needs the role {needed}, and yours is {role}"),
            "Sign in with a token of that role.",
        )
    }

    /// A share link shows one run and nothing else.
    pub(crate) fn only_shared() -> ApiError {
        ApiError::new(
            StatusCode::FORBIDDEN,
            "only-shared",
            "the link that you opened shows one run",
            "Sign in with a token to see more.",
        )
    }

    /// A share link that was made without private text.
    pub(crate) fn withheld() -> ApiError {
        ApiError::new(
            StatusCode::FORBIDDEN,
            "only-shared",
            "the link that you opened shows neither the user's data nor command lines, the output of programs or private properties",
            "Ask for a link that includes them, or sign in with a token.",
        )
    }

    /// A file from which the private text of its plan cannot be left out.
    pub(crate) fn private_file() -> ApiError {
        ApiError::new(
            StatusCode::FORBIDDEN,
            "forbidden",
            "this file holds command lines or private properties of the run's plan",
            "With the role run, add ?include_private=true to the address.",
        )
    }

    /// It was cancelled, which is final.
    pub(crate) fn gone(message: impl Into<String>, hint: impl Into<String>) -> ApiError {
        ApiError::new(StatusCode::GONE, "gone", message, hint)
    }

    /// A share link that has ended, or that this server did not make.
    pub(crate) fn bad_share() -> ApiError {
        ApiError::new(
            StatusCode::FORBIDDEN,
            "bad-link",
            "this link has expired or is incomplete",
            "Ask for a new one.",
        )
    }

    /// A request of a browser that may have been made by another page.
    pub(crate) fn forged() -> ApiError {
        ApiError::new(
            StatusCode::FORBIDDEN,
            "csrf",
            "the request has no valid CSRF token",
            "Send the token of GET /api/v1/session as X-CSRF-Token, or use Authorization: Bearer TOKEN.",
        )
    }

    /// More requests than one client may make; the next is admitted after this many seconds.
    pub(crate) fn too_many(wait_s: u32) -> ApiError {
        let refused = ApiError::new(
            StatusCode::TOO_MANY_REQUESTS,
            "too-many-requests",
            "too many requests from this address",
            format!("Wait {wait_s} s and try again."),
        );
        ApiError { retry_after_s: Some(wait_s), ..refused }
    }

    /// The body did not arrive in time.
    pub(crate) fn too_slow() -> ApiError {
        ApiError::new(
            StatusCode::REQUEST_TIMEOUT,
            "too-slow",
            "the request body did not arrive in time",
            "Send it again over a faster connection.",
        )
    }

    /// The response was not ready in time.
    pub(crate) fn given_up() -> ApiError {
        ApiError::new(
            StatusCode::GATEWAY_TIMEOUT,
            "given-up",
            "the request timed out",
            "Ask for less, or use the command line: `perjury check`, `perjury evidence`.",
        )
    }

    /// No more can be done at the same time.
    pub(crate) fn busy(message: impl Into<String>) -> ApiError {
        ApiError::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "busy",
            message,
            "Close other pages and try again.",
        )
    }

    /// The request names a host that this server does not answer for.
    pub(crate) fn wrong_host(host: &str) -> ApiError {
        ApiError::new(
            StatusCode::FORBIDDEN,
            "wrong-host",
            format!("this server listens on loopback and does not answer for {host:?}"),
            "Open it as http://127.0.0.1 or http://localhost, or bind it to the address that you want to use.",
        )
    }

    /// The data for the response is still being prepared.
    fn preparing(preparing: Preparing) -> ApiError {
        let message = "the index of the history is being built";
        let hint = "Try again in a second.";
        let waits = ApiError::new(StatusCode::ACCEPTED, "preparing", message, hint);
        ApiError { preparing: Some(preparing), ..waits }
    }

    /// Something broke in here; the log has the details.
    pub(crate) fn internal(message: impl Into<String>) -> ApiError {
        ApiError::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            "internal",
            message,
            "See the server's log.",
        )
        .or_disk_full()
    }

    fn disk_full(message: String) -> ApiError {
        let hint = "Ask again when there is room.";
        ApiError::new(StatusCode::INSUFFICIENT_STORAGE, "disk-full", message, hint)
    }

    /// Status 507 in its place, if the operating system gave a lack of space as the cause. The message is all that is known of an
    /// error in a child process, and the space may be free again once the failed request has cleaned up.
    pub(crate) fn or_disk_full(self) -> ApiError {
        let is_cause = |cause: Errno| self.message.contains(&io::Error::from(cause).to_string());
        if is_cause(Errno::ENOSPC) || is_cause(Errno::EDQUOT) {
            ApiError::disk_full(self.message)
        } else {
            self
        }
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        if let Some(Preparing { done, bytes }) = self.preparing {
            let (message, hint) = (self.message, self.hint);
            let preparing = PreparingProgress { message, hint, done_bytes: done, bytes };
            let body = PreparingAnswer { preparing };
            return (self.status, [(header::RETRY_AFTER, ASK_AGAIN_S)], Json(body)).into_response();
        }
        if self.status.is_server_error() {
            tracing::error!(code = self.code, message = %self.message, "request failed");
        }
        let error = Refusal { code: self.code, message: self.message, hint: self.hint };
        let retry = self.retry_after_s.map(|s| [(header::RETRY_AFTER, s.to_string())]);
        (self.status, retry, Json(ErrorAnswer { error })).into_response()
    }
}

impl From<BadId> for ApiError {
    fn from(e: BadId) -> ApiError {
        ApiError::new(
            StatusCode::BAD_REQUEST,
            "bad-id",
            e.to_string(),
            "Take the id from the list of runs at /api/v1/runs.",
        )
    }
}

impl From<StoreError> for ApiError {
    fn from(e: StoreError) -> ApiError {
        match e {
            StoreError::BadId(e) => e.into(),
            StoreError::NoSuchRun { id, .. } => ApiError::not_found(
                format!("there is no run {id}"),
                "The list of runs is at /api/v1/runs. A run directory that is copied into the store appears there.",
            ),
            StoreError::Running { .. } | StoreError::Taken { .. } => {
                ApiError::conflict(e.to_string(), "Wait until it is over, or cancel its campaign.")
            }
            StoreError::Full { .. } => ApiError::disk_full(e.to_string()),
            StoreError::BadTicket { .. } => {
                ApiError::bad_request(e.to_string(), "Copy the address from the tracker's page.")
            }
            other => ApiError::internal(other.to_string()),
        }
    }
}

impl From<IndexError> for ApiError {
    fn from(e: IndexError) -> ApiError {
        match e {
            IndexError::Store(e) => e.into(),
            other => ApiError::internal(other.to_string()),
        }
    }
}

impl From<CampaignStoreError> for ApiError {
    fn from(e: CampaignStoreError) -> ApiError {
        match e {
            CampaignStoreError::Store(e) => e.into(),
            CampaignStoreError::NoSuchCampaign { .. } => {
                ApiError::not_found(e.to_string(), "The list of campaigns is at /api/v1/campaigns.")
            }
            CampaignStoreError::Remote { .. } => {
                ApiError::conflict(e.to_string(), "Cancel it, or stop the jobs of its shards.")
            }
            CampaignStoreError::Full(_) => {
                ApiError::conflict(e.to_string(), "Cancel a campaign, or wait.")
            }
            other => ApiError::internal(other.to_string()),
        }
    }
}

impl From<LoadError> for ApiError {
    fn from(e: LoadError) -> ApiError {
        match e {
            LoadError::Missing => ApiError::new(
                StatusCode::NOT_FOUND,
                "no-history",
                "the run has no history.jsonl",
                "Copy the file into the run directory.",
            ),
            LoadError::Unreadable(why) => ApiError::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                "unreadable-history",
                why,
                "Run `perjury check` on the file: it names line and column.",
            ),
            LoadError::Preparing(preparing) => ApiError::preparing(preparing),
            LoadError::Broken(why) => ApiError::internal(why),
        }
    }
}

impl From<PagedError> for ApiError {
    fn from(e: PagedError) -> ApiError {
        LoadError::from(e).into()
    }
}

impl From<QueryRejection> for ApiError {
    fn from(e: QueryRejection) -> ApiError {
        ApiError::bad_request(e.body_text(), "Check the names and types of the parameters.")
    }
}

impl From<PathRejection> for ApiError {
    fn from(e: PathRejection) -> ApiError {
        ApiError::bad_request(e.body_text(), "Take the id from the list of runs at /api/v1/runs.")
    }
}

impl From<tokio::task::JoinError> for ApiError {
    fn from(e: tokio::task::JoinError) -> ApiError {
        ApiError::internal(format!("a worker thread failed: {e}"))
    }
}

/// A handler that panics answers like any other failure.
pub(crate) fn on_panic(panic: Box<dyn Any + Send + 'static>) -> Response {
    let why = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied())
        .unwrap_or("no message");
    tracing::error!(why, "a handler panicked");
    ApiError::internal("the server failed to answer this request").into_response()
}
