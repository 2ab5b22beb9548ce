//! Plan files: their schema, their validation, and the bundled examples.

use crate::AppState;
use crate::error::ApiError;
use crate::routes::params::Body;
use axum::Json;
use axum::extract::State;
use perjury_campaign::{
    CampaignPlan, EXAMPLE_PLANS, ExamplePlan, PlanError, Resolved, plan_schema, resolve_plan,
};
use perjury_run::Author;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// How many resolved runs an answer names.
const RUNS_NAMED: usize = 1000;

/// A plan file.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlanText {
    /// The file's content.
    pub(crate) toml: String,
    /// The campaign's name, instead of the one in the file.
    #[serde(default)]
    pub(crate) name: Option<String>,
}

/// The built-in example plans.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct ExamplePlans(&'static [ExamplePlan]);

/// A run that a plan file resolves to.
#[derive(Debug, Serialize, JsonSchema)]
struct PlannedRun {
    name: String,
    /// A description of its cell of the matrix.
    summary: String,
    seed: u64,
}

/// What a plan file would do.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "PlanCheck")]
pub(crate) struct Checked {
    ok: bool,
    errors: Vec<PlanError>,
    /// At most a thousand.
    runs: Vec<PlannedRun>,
    /// The total number of runs, including those that are not listed.
    total: usize,
    /// The expected duration of all runs, one after the other, if nothing goes wrong.
    expected_ms: u64,
    /// Whether it is an audit, of which only the first run is known in advance.
    audit: bool,
}

/// The JSON Schema of a plan file.
#[utoipa::path(get, path = "/plans/schema", tag = "campaigns",
    responses((status = 200, description = "a JSON Schema", body = Value)))]
pub(crate) async fn schema() -> Json<Value> {
    Json(plan_schema())
}

/// The built-in example plans, each ready to start.
#[utoipa::path(get, path = "/plans/named", tag = "campaigns",
    responses((status = 200, description = "the full list", body = ExamplePlans)))]
pub(crate) async fn named() -> Json<ExamplePlans> {
    Json(ExamplePlans(&EXAMPLE_PLANS))
}

/// Validates a plan and lists the runs that it resolves to.
#[utoipa::path(post, path = "/plans/validate", tag = "campaigns", request_body = PlanText,
    responses((status = 200, description = "whether it is valid, its errors, and its runs", body = Checked)))]
pub(crate) async fn validate(
    State(state): State<AppState>,
    Body(plan): Body<PlanText>,
) -> Result<Json<Checked>, ApiError> {
    let checked = tokio::task::spawn_blocking(move || match resolve(&state, &plan) {
        Ok((plan, runs)) => {
            let total = runs.len();
            let of_audit = runs.iter().find_map(|r| Some(r.search.audit.as_ref()?.time_limit_ms()));
            let expected_ms =
                of_audit.unwrap_or_else(|| runs.iter().map(|r| r.plan.expected_ms()).sum());
            let line = |r: Resolved| PlannedRun { name: r.name, summary: r.summary, seed: r.seed };
            let runs = runs.into_iter().take(RUNS_NAMED).map(line).collect();
            Checked {
                ok: true,
                errors: Vec::new(),
                total,
                runs,
                expected_ms,
                audit: plan.audit.is_some(),
            }
        }
        Err(errors) => {
            Checked { ok: false, errors, runs: Vec::new(), total: 0, expected_ms: 0, audit: false }
        }
    });
    Ok(Json(checked.await?))
}

/// Reads a plan file and expands it, as far as the network may have runs made.
pub(crate) fn resolve(
    state: &AppState,
    text: &PlanText,
) -> Result<(CampaignPlan, Vec<Resolved>), Vec<PlanError>> {
    let clusters = state.clusters.now();
    let asked = clusters.for_author(Author::Network);
    resolve_plan(&text.toml, text.name.as_deref(), asked, &state.store)
}

/// The answer to a plan that is invalid.
pub(crate) fn refused(errors: Vec<PlanError>) -> ApiError {
    let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
    ApiError::unprocessable(
        texts.join("; "),
        "POST it to /api/v1/plans/validate for each error with its line.",
    )
}
