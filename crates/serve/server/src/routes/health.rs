//! Liveness and readiness checks.

use crate::AppState;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use schemars::JsonSchema;
use serde::Serialize;

/// Whether the server can answer.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Health {
    /// `ok` or `not-ready`.
    status: &'static str,
    /// Always `built`: every build has the pages.
    pages: &'static str,
    /// Why it is not ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<String>,
}

impl Health {
    fn new(problem: Option<String>) -> Health {
        Health {
            status: if problem.is_none() { "ok" } else { "not-ready" },
            pages: "built",
            problem,
        }
    }
}

/// Liveness check: the server is running.
#[utoipa::path(get, path = "/healthz", tag = "service",
    responses((status = 200, description = "it is running", body = Health)))]
pub(crate) async fn healthz() -> Json<Health> {
    Json(Health::new(None))
}

/// Readiness check: the store can be read, and its disk has room. Also reports whether the pages are built in.
#[utoipa::path(get, path = "/readyz", tag = "service",
    responses((status = 200, description = "the store can be read", body = Health), (status = 503, description = "the store cannot be read, or its disk is full", body = Health)))]
pub(crate) async fn readyz(State(state): State<AppState>) -> (StatusCode, Json<Health>) {
    let root = state.store.root();
    let problem = match std::fs::read_dir(root) {
        Ok(_) => state.store.room().err().map(|full| full.to_string()),
        Err(e) => Some(format!("cannot read the store {}: {e}", root.display())),
    };
    let status = if problem.is_none() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, Json(Health::new(problem)))
}
