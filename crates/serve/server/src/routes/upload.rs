//! Histories and bundles from elsewhere, submitted to be checked.
//!
//! An untrusted file is read by a separate process with memory and time limits, so it can crash only that process. The result is
//! a run in a separate folder, which then moves into the store.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::judge::{Done, Scratch, Task};
use crate::requests::IncomingBody;
use crate::routes::params::{QueryParams, commas, given};
use axum::body::Body;
use axum::extract::State;
use axum::http::StatusCode;
use axum::{Extension, Json};
use perjury_checker::{Options, Verdict};
use perjury_store::{RunDir, Store};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::io;
use tokio::io::AsyncWriteExt;
use utoipa::IntoParams;

/// Where histories are submitted.
pub(crate) const PATH: &str = "/api/v1/histories";
/// No larger body is taken, in bytes.
pub(crate) const UPLOAD_BYTES_MAX: usize = 256 << 20;

/// A report is taken into memory for each request, and a line of the list of runs for each list. Those of real runs are some ten
/// times smaller than these, in bytes.
const REPORT_BYTES_MAX: u64 = 4 << 20;
const SUMMARY_BYTES_MAX: usize = 64 << 10;

/// The name of the history, and facts that the history itself does not state.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct UploadQuery {
    /// The run's name: letters, digits, dots, underscores and dashes.
    name: Option<String>,
    /// What transactions over lists or registers must satisfy, separated by commas: snapshot-isolation, serializable, …;
    /// strict-serializable when absent.
    consistency_model: Option<String>,
    /// Settings that were in force, by Kafka's names and separated by commas: acks=1,retention.ms=4000.
    config: Option<String>,
    /// Times that the cluster must not exceed, separated by commas: delivery_ms=5000,gap_ms=10000.
    budget: Option<String>,
    /// How consumers got their partitions, separated by commas: assign, subscribe.
    sub_via: Option<String>,
    /// What the recorder guarantees, separated by commas; no-CLAIM withdraws a claim: all-producers,no-one-clock.
    assume: Option<String>,
    /// Who wrote the files of an archive, separated by commas: app.log=alone,sent.log=producer. A role alone is that of all readers.
    role: Option<String>,
    /// The layout of lines that show records: kcat's placeholders, or a regular expression.
    pattern: Option<String>,
    /// If files have the role `sent`, what identifies a record: value, key, line, or a column or JSON field.
    id: Option<String>,
    /// And what is promised, separated by commas: at-least-once, at-most-once, exactly-once, order.
    promise: Option<String>,
}

/// A run whose history was checked.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct JudgedRun {
    /// `<name>/<time>`.
    pub(crate) id: String,
    pub(crate) verdict: Verdict,
}

fn broken(error: io::Error) -> ApiError {
    ApiError::internal(format!("cannot keep the upload: {error}"))
}

/// Uploads a history in any known format, or a bundle that holds one, checks it and stores it as a run.
#[utoipa::path(post, path = "/histories", tag = "runs", params(UploadQuery), request_body(content = Vec<u8>, description = "the file, at most 256 MB", content_type = "application/octet-stream"),
    responses((status = 201, description = "the new run", body = JudgedRun), (status = 413, description = "too large, or it takes too much memory or time to check"), (status = 422, description = "no history")))]
pub(crate) async fn upload(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    QueryParams(query): QueryParams<UploadQuery>,
    body: Body,
) -> Result<(StatusCode, Json<JudgedRun>), ApiError> {
    let facts = facts(&query)?;
    let name = query.name.filter(|n| !n.trim().is_empty()).unwrap_or_else(|| "uploaded".into());
    perjury_store::RunId::new(&name, "t").map_err(|_| {
        ApiError::bad_request(
            format!("{name:?} cannot name a run"),
            "Give letters, digits, dots, underscores and dashes: ?name=my-history.",
        )
    })?;
    let scratch = Scratch::new(state.store.root())?;
    receive(&scratch, IncomingBody::new(body, UPLOAD_BYTES_MAX, state.limits.body)).await?;
    let verdict = judged(&state, &caller, &scratch, &name, &facts).await?;
    let run = state.store.adopt(&only_run(&scratch)?)?;
    Ok((StatusCode::CREATED, Json(JudgedRun { id: run.id().to_string(), verdict })))
}

/// What is known of the history, as `perjury check` takes it.
fn facts(query: &UploadQuery) -> Result<Vec<String>, ApiError> {
    let list = |text: &Option<String>| {
        let list = commas(text.as_deref()).collect::<Vec<_>>().join(",");
        Vec::from_iter((!list.is_empty()).then_some(list))
    };
    let mut facts = Vec::new();
    for (option, values, hint) in [
        (
            "--consistency-model",
            list(&query.consistency_model),
            "Give names: ?consistency_model=snapshot-isolation.",
        ),
        ("--config", pairs(query.config.as_deref()), "Give NAME=VALUE: ?config=acks=1."),
        ("--budget", pairs(query.budget.as_deref()), "Give NAME=MS: ?budget=delivery_ms=5000."),
        ("--sub-via", list(&query.sub_via), "Give one or both: ?sub_via=assign,subscribe."),
        ("--assume", list(&query.assume), "Give names: ?assume=all-producers,no-one-clock."),
    ] {
        for value in values {
            let word = format!("{option}={value}");
            Options::default()
                .with_argument(&word)
                .map_err(|why| ApiError::bad_request(why, hint))?;
            facts.push(word);
        }
    }
    facts.extend(commas(query.role.as_deref()).map(|role| format!("--role={role}")));
    for (option, value) in
        [("pattern", &query.pattern), ("id", &query.id), ("promise", &query.promise)]
    {
        facts.extend(given(value.clone()).map(|value| format!("--{option}={value}")));
    }
    Ok(facts)
}

/// `NAME=VALUE` separated by commas, where a value may be a list itself: `cleanup.policy=compact,delete`.
fn pairs(text: Option<&str>) -> Vec<String> {
    let mut all: Vec<String> = Vec::new();
    for part in commas(text) {
        match all.last_mut().filter(|_| !part.contains('=')) {
            Some(last) => *last = format!("{last},{part}"),
            None => all.push(part.to_owned()),
        }
    }
    all
}

/// Writes the body to a file.
pub(super) async fn receive(scratch: &Scratch, mut coming: IncomingBody) -> Result<(), ApiError> {
    let mut file = tokio::fs::File::create_new(scratch.upload()).await.map_err(broken)?;
    let mut is_empty = true;
    while let Some(part) = coming.next().await? {
        is_empty &= part.is_empty();
        file.write_all(&part).await.map_err(broken)?;
    }
    if is_empty {
        return Err(ApiError::unprocessable("the upload is empty", "Send the file as the body."));
    }
    file.flush().await.map_err(broken)
}

/// Has the upload judged: it becomes a run of this name in the folder of the upload.
async fn judged(
    state: &AppState,
    caller: &Caller,
    scratch: &Scratch,
    name: &str,
    facts: &[String],
) -> Result<Verdict, ApiError> {
    let (file, memory) = (scratch.upload(), state.judge.memory_mib);
    // What a search may take is a part of it.
    let search = format!("--search-memory={}", memory / 2);
    let keep = format!("--keep={name}");
    let mut args: Vec<&OsStr> = ["check", &keep, "--store"].map(OsStr::new).to_vec();
    args.extend([scratch.path.as_os_str(), file.as_os_str()]);
    args.push(OsStr::new(&search));
    args.extend(facts.iter().map(OsStr::new));
    let hint = "Upload a history that `perjury check` reads, or an archive that holds one.";
    let memory_mib = Some(memory);
    let (name, scratch) = ("the upload", &scratch.path);
    let task = Task { caller, name, scratch, args: &args, memory_mib, hint };
    let Done { verdict, .. } = state.judge.perform(task).await?;
    Ok(verdict)
}

/// The one run in the folder of an upload, unless showing it would take too much of this server's memory.
pub(super) fn only_run(scratch: &Scratch) -> Result<RunDir, ApiError> {
    let store = Store::open(&scratch.path)?;
    let run = store.latest(None)?;
    if run.report_path().metadata().map_err(broken)?.len() <= REPORT_BYTES_MAX {
        let summary = serde_json::to_vec(&store.load(run.id())?.summary);
        if summary.is_ok_and(|text| text.len() <= SUMMARY_BYTES_MAX) {
            return Ok(run);
        }
    }
    Err(ApiError::unprocessable(
        "the upload has names or values that are too long for the pages",
        "`perjury check FILE` checks the history without them.",
    ))
}
