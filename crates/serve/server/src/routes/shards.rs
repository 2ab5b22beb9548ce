//! Receives the reports and the runs of a campaign that other machines execute.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::judge::{Scratch, Task};
use crate::requests::IncomingBody;
use crate::routes::params::{At, Body};
use crate::routes::upload::{UPLOAD_BYTES_MAX, only_run, receive};
use axum::extract::State;
use axum::{Extension, Json};
use chrono::Utc;
use perjury_campaign::shards::{Place, ShardReceipt, ShardReport, UploadError, Uploads};
use perjury_checker::{Report, Verdict};
use perjury_store::{RunDir, Store, UnpackError, WriterState};
use std::ffi::OsStr;
use std::fs::File;
use std::path::Path;

const HINT: &str = "`perjury campaign run --upload` makes these requests.";

/// What the server has of a shard.
#[derive(Debug, serde::Serialize, schemars::JsonSchema)]
#[schemars(rename = "ShardAnswer")]
pub(crate) struct Receipt(ShardReceipt);

impl From<UploadError> for ApiError {
    fn from(error: UploadError) -> ApiError {
        let message = error.to_string();
        match error {
            UploadError::Unknown => ApiError::not_found(message, HINT),
            UploadError::Differs(_) => ApiError::conflict(
                message,
                "Give every shard the same plan and options, or another --execution.",
            ),
            UploadError::Cancelled(_) => {
                ApiError::gone(message, "To start it again, give another --execution.")
            }
            UploadError::Invalid(_) => ApiError::unprocessable(message, HINT),
            UploadError::Store(error) => error.into(),
            UploadError::Campaigns(error) => error.into(),
            _ => ApiError::internal(message),
        }
    }
}

/// Whether a request to this path has the archive of a run.
pub(crate) fn takes_archive(path: &str) -> bool {
    path.strip_prefix("/api/v1/shards/").is_some_and(|rest| rest.split('/').count() == 3)
}

async fn on_uploads<T: Send + 'static>(
    state: &AppState,
    work: impl FnOnce(&Uploads, &AppState) -> Result<T, UploadError> + Send + 'static,
) -> Result<T, ApiError> {
    let (uploads, state) =
        (Uploads::new(state.queue.campaigns(), state.shard_timeout), state.clone());
    Ok(tokio::task::spawn_blocking(move || work(&uploads, &state)).await??)
}

/// Tells the server that a shard has begun, is alive, or has finished. The first report of any shard creates the campaign.
#[utoipa::path(put, path = "/shards/{key}/{shard}", tag = "campaigns",
    params(("key", description = "what all shards of the campaign share"), ("shard", description = "the number of this one, from 1")),
    request_body(content = Object, description = "the campaign's name, plan and build, and how far the shard has got"),
    responses((status = 200, description = "what has arrived of the shard", body = Receipt), (status = 409, description = "another shard has another plan"), (status = 410, description = "the campaign was cancelled")))]
pub(crate) async fn report(
    State(state): State<AppState>,
    At((key, shard)): At<(String, u32)>,
    Body(report): Body<ShardReport>,
) -> Result<Json<Receipt>, ApiError> {
    let receipt =
        on_uploads(&state, move |uploads, state| uploads.report(&key, shard, report, &state.index))
            .await?;
    state.queue.wake(&receipt.campaign);
    Ok(Json(Receipt(receipt)))
}

/// Uploads one run of a shard. The server checks its history itself. If that position has a run already, nothing changes.
#[utoipa::path(put, path = "/shards/{key}/{shard}/{position}", tag = "campaigns",
    params(("key", description = "what all shards of the campaign share"), ("shard", description = "the number of this one, from 1"), ("position", description = "the run's position in its shard, from 0")),
    request_body(content = Vec<u8>, description = "the run as a tar archive, compressed with gzip, at most 256 MB", content_type = "application/octet-stream"),
    responses((status = 200, description = "what has arrived of the shard", body = Receipt), (status = 404, description = "no shard has begun this campaign"), (status = 410, description = "the campaign was cancelled"), (status = 422, description = "no run, one of another seed or build, or one that has arrived before")))]
pub(crate) async fn upload(
    State(state): State<AppState>,
    Extension(caller): Extension<Caller>,
    At((key, shard, position)): At<(String, u32, usize)>,
    body: axum::body::Body,
) -> Result<Json<Receipt>, ApiError> {
    let (place, asked) = (Place { position, shard }, key.clone());
    let scratch = Scratch::new(state.store.root())?;
    receive(&scratch, IncomingBody::new(body, UPLOAD_BYTES_MAX, state.limits.body)).await?;
    let (folder, archive) = (scratch.path.clone(), scratch.upload());
    let dir = tokio::task::spawn_blocking(move || unpack(&archive, &folder)).await??;
    if let Some(receipt) = on_uploads(&state, move |uploads, _| uploads.find(&asked, place)).await?
    {
        return Ok(Json(Receipt(receipt)));
    }
    check(&state, &caller, &scratch, &dir).await?;
    let receipt = on_uploads(&state, move |uploads, _| {
        // The folder has to stay until the run has left it, even if the client has gone.
        let _scratch = scratch;
        uploads.add(&key, place, &dir)
    });
    let receipt = receipt.await?;
    state.queue.wake(&receipt.campaign);
    Ok(Json(Receipt(receipt)))
}

/// Makes the archive the only run of a store in this folder.
fn unpack(archive: &Path, folder: &Path) -> Result<RunDir, ApiError> {
    let dir = Store::open(folder)?.create_run("uploaded", Utc::now())?;
    match File::open(archive).map_err(UnpackError::from).and_then(|file| dir.unpack(file)) {
        Ok(()) => {}
        Err(error @ UnpackError::TooLarge) => return Err(ApiError::too_large(error.to_string())),
        Err(error) => return Err(ApiError::unprocessable(error.to_string(), HINT).or_disk_full()),
    }
    match dir.status() {
        Ok(Some(status)) if status.status != WriterState::Running => Ok(dir),
        _ => Err(ApiError::unprocessable("the archive has no run that has ended", HINT)),
    }
}

/// Writes the run's report. A run that could not start has no history, and gets none.
async fn check(
    state: &AppState,
    caller: &Caller,
    scratch: &Scratch,
    dir: &RunDir,
) -> Result<(), ApiError> {
    if dir.file("history.jsonl")?.is_none() {
        return Ok(());
    }
    let memory_mib = state.judge.memory_mib;
    let search = format!("--search-memory={}", memory_mib / 2);
    let args =
        [OsStr::new("check"), OsStr::new("--save"), OsStr::new(&search), dir.path().as_os_str()];
    let task = Task {
        caller,
        name: "the run",
        scratch: &scratch.path,
        args: &args,
        memory_mib: Some(memory_mib),
        hint: HINT,
    };
    let verdict = state.judge.perform(task).await?.verdict;
    only_run(scratch)?;
    // The history of a process that was killed does not say that it was cut short.
    let cut = dir.status()?.and_then(|status| status.reason).filter(|_| verdict == Verdict::Valid);
    if let Some(why) = cut
        && let Some(report) = dir.report::<Report>()?
    {
        dir.write_report(&perjury_run::with_reason(report, "interrupted", &why))?;
    }
    Ok(())
}
