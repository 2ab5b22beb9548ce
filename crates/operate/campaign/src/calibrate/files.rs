//! Calibrations on disk: `<store>/.calibrations/<id>/` with `design.json` (the request), `outcomes.jsonl` (a line for each
//! run that ended), `calibration.json` (their summary) and `runs/` (runs whose outcome was not as expected).

use super::design::{Design, DesignError};
use super::outcome::Outcome;
use super::summary::Calibration;
use chrono::{DateTime, Utc};
use perjury_store::{RunId, Store, StoreError, create_private, free_name, write_json, write_whole};
use serde::de::DeserializeOwned;
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;

const DESIGN: &str = "design.json";
const OUTCOMES: &str = "outcomes.jsonl";
const CALIBRATION: &str = "calibration.json";

/// Why a calibration cannot be made or read.
#[derive(Debug, thiserror::Error)]
pub enum CalibrationError {
    /// The design is invalid.
    #[error(transparent)]
    Design(#[from] DesignError),
    /// A file system error.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A file has invalid content.
    #[error("{path} is not readable: {source}; delete the calibration's directory")]
    Json {
        /// The file.
        path: PathBuf,
        /// Why.
        source: serde_json::Error,
    },
    /// Judging a run panicked.
    #[error("a part of the calibration panicked: {0}")]
    Panic(tokio::task::JoinError),
    /// There is no calibration with this identifier.
    #[error("there is no calibration {0}; create one with `perjury calibrate`")]
    NoSuchCalibration(String),
}

/// The calibrations of a store.
#[derive(Debug, Clone)]
pub struct Calibrations {
    root: PathBuf,
}

impl Calibrations {
    /// The calibrations of this store. Nothing is written to disk before the first one is created.
    #[must_use]
    pub fn of(store: &Store) -> Self {
        Calibrations { root: store.root().join(".calibrations") }
    }

    /// Creates the folder of a new calibration and returns its identifier, which contains its start time.
    ///
    /// # Errors
    /// [`CalibrationError::Store`] on a file system error.
    pub fn create(&self, design: &Design, now: DateTime<Utc>) -> Result<String, CalibrationError> {
        create_private(&self.root).map_err(StoreError::io("create", &self.root))?;
        let many = || "of this moment: a thousand were begun".to_owned();
        let id = free_name(&self.root, "", now)
            .ok_or_else(|| CalibrationError::NoSuchCalibration(many()))?;
        let path = self.root.join(&id);
        fs::create_dir(&path).map_err(StoreError::io("create", &path))?;
        write_json(&path.join(DESIGN), design)?;
        Ok(id)
    }

    /// The identifiers, newest first.
    #[must_use]
    pub fn ids(&self) -> Vec<String> {
        let Ok(read) = fs::read_dir(&self.root) else { return Vec::new() };
        let names = read.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let mut ids: Vec<String> = names.filter(|name| is_id(name)).collect();
        ids.sort_by(|a, b| b.cmp(a));
        ids
    }

    /// All that have a result, newest first; one that cannot be read is left out.
    #[must_use]
    pub fn list(&self) -> Vec<Calibration> {
        self.ids().iter().filter_map(|id| self.load(id).ok()).collect()
    }

    /// The newest complete calibration.
    #[must_use]
    pub fn latest(&self) -> Option<Calibration> {
        self.ids().iter().filter_map(|id| self.load(id).ok()).find(|c| c.complete)
    }

    /// Loads the summary of a calibration.
    ///
    /// # Errors
    /// [`CalibrationError::NoSuchCalibration`], or [`CalibrationError::Json`] for a file that is damaged.
    pub fn load(&self, id: &str) -> Result<Calibration, CalibrationError> {
        let stored: Calibration = self.read(id, CALIBRATION)?;
        // Release 0.1.0 stored only `pace`, and 0.2.0 only `time_scale`.
        let time_scale = stored.time_scale.max(stored.pace);
        Ok(Calibration { time_scale, pace: time_scale, ..stored })
    }

    /// Loads the design of a calibration.
    ///
    /// # Errors
    /// As [`Calibrations::load`].
    pub fn design(&self, id: &str) -> Result<Design, CalibrationError> {
        self.read(id, DESIGN)
    }

    /// Saves the summary of a calibration.
    ///
    /// # Errors
    /// [`CalibrationError::Store`] on a file system error.
    pub fn save(&self, calibration: &Calibration) -> Result<(), CalibrationError> {
        Ok(write_json(&self.path(&calibration.id)?.join(CALIBRATION), calibration)?)
    }

    /// The outcomes so far. A last line that was cut short by a crash is left out.
    ///
    /// # Errors
    /// [`CalibrationError::NoSuchCalibration`], or [`CalibrationError::Json`] for another line that is damaged.
    pub fn outcomes(&self, id: &str) -> Result<Vec<Outcome>, CalibrationError> {
        let path = self.path(id)?.join(OUTCOMES);
        // Without the file no run ended yet.
        let text = fs::read_to_string(&path).unwrap_or_default();
        let whole = text.rfind('\n').map_or("", |end| &text[..end]);
        let parse = |line: &str| {
            serde_json::from_str(line)
                .map_err(|source| CalibrationError::Json { path: path.clone(), source })
        };
        whole.lines().map(parse).collect()
    }

    /// Appends an outcome.
    ///
    /// # Errors
    /// [`CalibrationError::Store`] when the file system refuses.
    pub(super) fn append(&self, id: &str, outcome: &Outcome) -> Result<(), CalibrationError> {
        let path = self.path(id)?.join(OUTCOMES);
        let append = || {
            let mut file = File::options().create(true).append(true).open(&path)?;
            file.write_all(format!("{}\n", serde_json::to_string(outcome)?).as_bytes())
        };
        append().map_err(|e| StoreError::io("append to", &path)(e).into())
    }

    /// Removes a line that a crash cut short, so that the next one does not continue it.
    pub(super) fn mend(&self, id: &str) -> Result<(), CalibrationError> {
        let path = self.path(id)?.join(OUTCOMES);
        let Ok(text) = fs::read_to_string(&path) else { return Ok(()) };
        let whole = text.rfind('\n').map_or(0, |end| end + 1);
        if whole < text.len() {
            write_whole(&path, &text.as_bytes()[..whole])?;
        }
        Ok(())
    }

    /// The folder of a calibration.
    ///
    /// # Errors
    /// [`CalibrationError::NoSuchCalibration`] for a malformed identifier.
    pub fn path(&self, id: &str) -> Result<PathBuf, CalibrationError> {
        if is_id(id) {
            Ok(self.root.join(id))
        } else {
            let listed = id.chars().take(120).collect();
            Err(CalibrationError::NoSuchCalibration(listed))
        }
    }

    fn read<T: DeserializeOwned>(&self, id: &str, file: &str) -> Result<T, CalibrationError> {
        let path = self.path(id)?.join(file);
        let text =
            fs::read(&path).map_err(|_| CalibrationError::NoSuchCalibration(id.to_owned()))?;
        serde_json::from_slice(&text).map_err(|source| CalibrationError::Json { path, source })
    }
}

/// Whether the text can name one: no path leads out of the folder.
fn is_id(text: &str) -> bool {
    RunId::new("calibration", text).is_ok()
}
