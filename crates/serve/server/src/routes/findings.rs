//! Findings across runs: how often each was seen, and its status.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::routes::params::{Body, InSharedRun, QueryParams, given};
use axum::extract::State;
use axum::{Extension, Json};
use chrono::Utc;
use perjury_campaign::DescribedFinding;
use perjury_checker::finding::Finding;
use perjury_store::{FindingStatus, Triage, Triages};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

/// A filter for findings.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct FindingsQuery {
    /// Only the findings of this run, `<name>/<time>`.
    run: Option<String>,
}

/// Findings, most recently seen first.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct FindingList {
    findings: Vec<DescribedFinding>,
}

/// The violations of all runs: one finding for each cluster and signature.
#[utoipa::path(get, path = "/findings", tag = "findings", params(FindingsQuery),
    responses((status = 200, description = "the findings", body = FindingList)))]
pub(crate) async fn list(
    State(state): State<AppState>,
    QueryParams(query): QueryParams<FindingsQuery>,
) -> Result<Json<FindingList>, ApiError> {
    let index = Arc::clone(&state.index);
    let found = tokio::task::spawn_blocking(move || -> Result<_, ApiError> {
        index.refresh()?;
        let known = match given(query.run) {
            Some(run) => index.findings_of(&run.parse()?)?,
            None => index.findings()?,
        };
        Ok(DescribedFinding::all(index.store(), &known))
    });
    Ok(Json(FindingList { findings: found.await?? }))
}

/// The findings of one run, with their causes.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct RunFindings {
    /// The worst first.
    #[serde(default)]
    findings: Vec<Finding>,
}

/// The findings so far of a run that is in progress and has no report yet. Each request checks the history again.
#[utoipa::path(get, path = "/runs/{name}/{time}/findings", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 200, description = "the findings", body = RunFindings), (status = 422, description = "there is no history yet")))]
pub(crate) async fn of_run(
    Extension(caller): Extension<Caller>,
    InSharedRun { run, state, filter, .. }: InSharedRun,
) -> Result<Json<RunFindings>, ApiError> {
    let report = state.judge.report(&caller, &state.store, &run).await?;
    Ok(Json(RunFindings { findings: filter.report(&report).findings.clone() }))
}

/// The triage status of a finding.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Decision {
    /// What was tested, as the list names it. A driver stands for all its clusters that show the finding, unless the list names it too.
    cluster: String,
    /// The finding's signature.
    signature: String,
    /// `open`, `reported` or `fixed`.
    status: String,
    /// The address of its ticket.
    #[serde(default)]
    ticket: Option<String>,
}

/// Sets the triage status of a finding. A fixed finding is reopened when a later run shows it.
#[utoipa::path(put, path = "/findings", tag = "findings", request_body = Decision,
    responses((status = 200, description = "all findings, with this one as it is now", body = FindingList), (status = 404, description = "no run shows such a finding")))]
pub(crate) async fn decide(
    State(state): State<AppState>,
    Body(decision): Body<Decision>,
) -> Result<Json<FindingList>, ApiError> {
    let status = match decision.status.as_str() {
        "open" => FindingStatus::Open,
        "reported" => FindingStatus::Reported,
        "fixed" => FindingStatus::Fixed,
        other => {
            let message = format!("a finding cannot be {other:?}");
            return Err(ApiError::bad_request(message, "status is open, reported or fixed."));
        }
    };
    let Decision { cluster, signature, ticket, .. } = decision;
    let (store, index) = (Arc::clone(&state.store), Arc::clone(&state.index));
    let decided = tokio::task::spawn_blocking(move || -> Result<_, ApiError> {
        index.refresh()?;
        let mut known = index.findings()?;
        known.retain(|one| one.finding.signature == signature);
        let is_listed = known.iter().any(|one| one.cluster == cluster);
        known.retain(|one| if is_listed { one.cluster == cluster } else { one.driver == cluster });
        if known.is_empty() {
            return Err(ApiError::not_found(
                format!("no run shows {signature} on {cluster}"),
                "The findings are at /api/v1/findings.",
            ));
        }
        for one in known {
            // The page of a finding shows these two runs, so a size limit must keep them.
            let runs = BTreeSet::from([one.first.run, one.last.run]);
            Triages::of(&store).decide(Triage {
                cluster: one.cluster,
                signature: signature.clone(),
                status,
                ticket: given(ticket.clone()),
                decided: Utc::now(),
                runs: runs.into_iter().collect(),
            })?;
        }
        Ok(DescribedFinding::all(&store, &index.findings()?))
    });
    Ok(Json(FindingList { findings: decided.await?? }))
}
