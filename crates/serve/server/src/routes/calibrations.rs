//! Calibrations: how many known bugs runs find, and how often they report a violation on a correct cluster.

use crate::AppState;
use crate::error::ApiError;
use crate::routes::params::At;
use axum::Json;
use axum::extract::State;
use chrono::{DateTime, Utc};
use perjury_campaign::calibrate::{Calibration, CalibrationError, Calibrations, Scope};
use schemars::JsonSchema;
use serde::Serialize;

/// No more are listed; the newest come first.
const LISTED_MAX: usize = 100;

/// A calibration without its cells.
#[derive(Debug, Serialize, JsonSchema)]
struct CalibrationLine {
    id: String,
    #[schemars(with = "String")]
    made: DateTime<Utc>,
    /// The version of the program.
    perjury: String,
    scope: Scope,
    /// Whether all runs were executed.
    complete: bool,
    runs: u64,
    took_ms: u64,
    statement: String,
}

/// Calibrations, newest first.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CalibrationList {
    /// At most a hundred.
    items: Vec<CalibrationLine>,
    total: usize,
}

/// The schema `perjury.calibration/1`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CalibrationAnswer(Calibration);

/// Calibrations, newest first, without their cells.
#[utoipa::path(get, path = "/calibrations", tag = "calibrations",
    responses((status = 200, description = "the newest hundred", body = CalibrationList)))]
pub(crate) async fn list(State(state): State<AppState>) -> Result<Json<CalibrationList>, ApiError> {
    let store = state.store.clone();
    let all = tokio::task::spawn_blocking(move || Calibrations::of(&store).list()).await?;
    let total = all.len();
    let line = |c: Calibration| CalibrationLine {
        id: c.id,
        made: c.made,
        perjury: c.perjury,
        scope: c.scope,
        complete: c.complete,
        runs: c.runs,
        took_ms: c.took_ms,
        statement: c.statement,
    };
    let items = all.into_iter().take(LISTED_MAX).map(line).collect();
    Ok(Json(CalibrationList { items, total }))
}

/// One calibration: recall by bug, workload and fault, anomalies found, false positives. `latest` is the newest.
#[utoipa::path(get, path = "/calibrations/{id}", tag = "calibrations", params(("id", description = "the calibration, or latest")),
    responses((status = 200, description = "the calibration", body = CalibrationAnswer), (status = 404, description = "not found")))]
pub(crate) async fn show(
    State(state): State<AppState>,
    At(id): At<String>,
) -> Result<Json<CalibrationAnswer>, ApiError> {
    let store = state.store.clone();
    let found = tokio::task::spawn_blocking(move || {
        let calibrations = Calibrations::of(&store);
        match &*id {
            "latest" => calibrations
                .list()
                .into_iter()
                .next()
                .ok_or_else(|| CalibrationError::NoSuchCalibration("in this store".into())),
            id => calibrations.load(id),
        }
    });
    let calibration = found.await?.map_err(|error| match error {
        CalibrationError::NoSuchCalibration(_) => ApiError::not_found(
            error.to_string(),
            "`perjury calibrate --quick --store STORE` makes one.",
        ),
        CalibrationError::Store(error) => error.into(),
        other => ApiError::unprocessable(other.to_string(), "Make another calibration."),
    })?;
    Ok(Json(CalibrationAnswer(calibration)))
}
