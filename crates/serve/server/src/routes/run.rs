//! One run: its report, and its history over time.

use crate::AppState;
use crate::access::Caller;
use crate::error::{ApiError, PreparingAnswer};
use crate::histories::Windows;
use crate::private_text;
use crate::routes::params::{InRun, InSharedRun, QueryParams, filtered};
use crate::routes::upload::JudgedRun;
use axum::extract::State;
use axum::response::Response;
use axum::{Extension, Json};
use perjury_checker::Report;
use perjury_privacy::Filter;
use perjury_render::view::timeline::{Timeline, timeline as build};
use perjury_store::{FileEntry, RunDir, RunStatus, RunSummary};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::sync::Arc;

const POINTS_DEFAULT: usize = 5000;
const POINTS_MAX: usize = 20_000;

/// Everything that a report page needs except the history.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "RunDetail")]
pub(crate) struct Detail {
    #[schemars(with = "RunSummary")]
    summary: Value,
    /// Absent when there is no report, or it is from another version.
    report: Option<Report>,
    /// `plan.json`, without private text.
    plan: Option<Map<String, Value>>,
    /// The first line of the history, without private text.
    header: Option<Map<String, Value>>,
    files: Vec<FileEntry>,
    /// The nodes that left logs.
    nodes: Vec<String>,
    /// Whether it is exempt from retention.
    pinned: bool,
    /// The path of the run directory on the server, for use in commands.
    path: String,
    /// The names of the fields of its plan that exports leave out by default. Absent if the run has no private text, or the caller may not see it.
    #[serde(skip_serializing_if = "Option::is_none")]
    private: Option<Vec<String>>,
}

/// Summary, report, plan, header and files of a run.
#[utoipa::path(get, path = "/runs/{name}/{time}", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 200, description = "the run", body = Detail)))]
pub(crate) async fn detail(
    Extension(caller): Extension<Caller>,
    InSharedRun { run, state, filter, is_guest, .. }: InSharedRun,
) -> Result<Json<Detail>, ApiError> {
    let store = Arc::clone(&state.store);
    let mut loaded = tokio::task::spawn_blocking(move || store.load(run.id())).await??;
    let own = Filter::for_team(&json!(loaded.header), &json!(loaded.plan));
    // A share link has its own filter, or was made to include everything.
    if caller.only.is_none() {
        private_text::filter_for_team(&mut loaded);
    }
    if is_guest {
        private_text::filter_plans(&mut loaded, &filter);
    }
    let mut summary = loaded.summary;
    let report = loaded.report.and_then(|report| match serde_json::from_value(report) {
        Ok(report) => Some(report),
        Err(why) => {
            summary.problem.get_or_insert_with(|| another_version(&loaded.dir, &why));
            None
        }
    });
    let name = |field: String| field.split('=').next().unwrap_or_default().to_owned();
    let offers_private =
        own.withholds_files() && private_text::is_included(&caller, Some(true)).is_ok();
    let detail = Detail {
        private: offers_private.then(|| own.preview().into_iter().map(name).collect()),
        files: loaded.dir.files(),
        nodes: loaded.dir.nodes(),
        pinned: loaded.dir.is_pinned(),
        path: loaded.dir.path().display().to_string(),
        summary: json!(summary),
        report,
        plan: loaded.plan.and_then(object),
        header: loaded.header.and_then(object),
    };
    Ok(Json(if is_guest { detail.through(&filter) } else { detail }))
}

impl Detail {
    /// As a share link shows it. Its plan and its header are filtered already.
    fn through(mut self, filter: &Filter) -> Detail {
        self.files.retain(|file| file.path == "history.jsonl");
        self.nodes.retain(|_| !filter.withholds_logs());
        // The address names a host of the team.
        self.summary.as_object_mut().map(|fields| fields.shift_remove("job_url"));
        filter.json(&mut self.summary);
        Detail {
            report: self.report.map(|report| filter.report(&report).into_owned()),
            private: None,
            path: self.summary["id"].as_str().unwrap_or_default().to_owned(),
            ..self
        }
    }
}

fn object(value: Value) -> Option<Map<String, Value>> {
    if let Value::Object(fields) = value { Some(fields) } else { None }
}

fn another_version(run: &RunDir, why: &serde_json::Error) -> String {
    let path = run.path().display();
    format!(
        "report.json was written by another version of perjury ({why}); `perjury check {path} --save` writes a new one"
    )
}

/// Checks the history of a run that has no report, or a report from another version. Saves the new report in the run.
#[utoipa::path(post, path = "/runs/{name}/{time}/report", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 200, description = "the verdict", body = JudgedRun), (status = 409, description = "it is in progress and writes its own report"), (status = 422, description = "it has no history that can be read")))]
pub(crate) async fn judge(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    InRun(run): InRun,
) -> Result<Json<JudgedRun>, ApiError> {
    let id = run.id().to_string();
    let (store, dir) = (Arc::clone(&state.store), run.id().clone());
    let summary = tokio::task::spawn_blocking(move || store.load(&dir)).await??.summary;
    if summary.status == RunStatus::Running {
        let message = format!("{id} is in progress and writes its own report");
        return Err(ApiError::conflict(message, "Wait until it has finished."));
    }
    let hint = "Copy its history.jsonl into the run directory.";
    let done = state.judge.check(&caller, &state.store, &run, &["--save"], hint).await?;
    Ok(Json(JudgedRun { id, verdict: done.verdict }))
}

/// A time window.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct TimelineQuery {
    points: Option<usize>,
    /// Nanoseconds since the start of the run.
    from: Option<i64>,
    to: Option<i64>,
}

/// The timeline of a run: computed on request, or cached for the first screen of a long history.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct TimelineAnswer(#[schemars(with = "Timeline")] Value);

/// Latency points, rates, fault bands and leader changes.
#[utoipa::path(get, path = "/runs/{name}/{time}/timeline", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time"), TimelineQuery),
    responses((status = 200, description = "latency points, rates, fault bands, leader changes", body = TimelineAnswer),
        (status = 202, description = "the index of a long history is being built; try again", body = PreparingAnswer)))]
pub(crate) async fn timeline(
    InSharedRun { run, state, filter, .. }: InSharedRun,
    QueryParams(query): QueryParams<TimelineQuery>,
) -> Result<Response, ApiError> {
    let points = query.points.unwrap_or(POINTS_DEFAULT).min(POINTS_MAX);
    // The whole run at the usual density is what a page asks first.
    if query.from.is_none() && query.to.is_none() && points <= POINTS_DEFAULT {
        let dir = run.clone();
        let kept = tokio::task::spawn_blocking(move || dir.first_screen()).await??;
        if let Some(mut kept) = kept {
            return Ok(filtered(&filter, TimelineAnswer(kept["timeline"].take())));
        }
    }
    let windows = state.histories.windows(&run).await?;
    let built = tokio::task::spawn_blocking(move || -> Result<_, ApiError> {
        Ok(match windows {
            Windows::Whole(history) => {
                let Ok(built) = build(&*history, query.from, query.to, points);
                built
            }
            Windows::Paged(paged) => build(&*paged, query.from, query.to, points)?,
        })
    });
    let built = serde_json::to_value(built.await??);
    Ok(filtered(&filter, TimelineAnswer(built.map_err(|e| ApiError::internal(e.to_string()))?)))
}
