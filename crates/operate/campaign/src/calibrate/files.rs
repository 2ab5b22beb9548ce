//! Calibrations on disk: `<store>/.calibrations/<id>/` with `calibration.json`, the result, and `runs/`. That is a store of its own with
//! one campaign, so that its runs count in no list, trend or finding.

use super::design::{Design, DesignError};
use super::summary::Calibration;
use super::trials::Trials;
use crate::campaign::Campaign;
use crate::campaign_store::{CampaignStore, CampaignStoreError};
use crate::matrix::Resolved;
use chrono::{DateTime, Utc};
use perjury_store::{RunId, Store, StoreError, create_private, free_name, write_json};
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;

pub(super) const CALIBRATION: &str = "calibration.json";
pub(super) const RUNS: &str = "runs";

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
    /// Its campaign cannot be written.
    #[error(transparent)]
    Campaign(#[from] CampaignStoreError),
    /// There is no calibration with this identifier.
    #[error("there is no calibration {0}; create one with `perjury calibrate`")]
    NoSuchCalibration(String),
}

/// The calibrations of a store.
#[derive(Debug, Clone)]
pub struct Calibrations {
    pub(super) root: PathBuf,
}

impl Calibrations {
    /// The calibrations of this store. Nothing is written to disk before the first one is created.
    #[must_use]
    pub fn of(store: &Store) -> Self {
        Calibrations { root: store.root().join(".calibrations") }
    }

    /// Queues the runs of a new calibration and returns its identifier, which contains its start time.
    ///
    /// # Errors
    /// If the design is invalid, or on a file system error.
    pub fn create(&self, design: &Design, now: DateTime<Utc>) -> Result<String, CalibrationError> {
        let (trials, runs) = Trials::plan(design.clone(), Vec::new())?;
        create_private(&self.root).map_err(StoreError::io("create", &self.root))?;
        let many = || "of this moment: a thousand were begun".to_owned();
        let id = free_name(&self.root, "", now)
            .ok_or_else(|| CalibrationError::NoSuchCalibration(many()))?;
        let path = self.root.join(&id);
        fs::create_dir(&path).map_err(StoreError::io("create", &path))?;
        trials.submit(&path, &runs, now)?;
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
        let path = self.path(id)?.join(CALIBRATION);
        let text =
            fs::read(&path).map_err(|_| CalibrationError::NoSuchCalibration(id.to_owned()))?;
        serde_json::from_slice(&text).map_err(|source| CalibrationError::Json { path, source })
    }

    /// The campaign of a calibration and its store, with these values for [`Trials::parallel`] and [`Trials::keep`] unless another process
    /// executes it. `None` if at most the result is there.
    ///
    /// # Errors
    /// [`CalibrationError::NoSuchCalibration`] for a malformed identifier, or on a file system error.
    pub fn campaign(
        &self,
        id: &str,
        parallel: NonZeroUsize,
        keep: bool,
    ) -> Result<Option<(CampaignStore, Campaign)>, CalibrationError> {
        let folder = self.path(id)?;
        if !folder.join(RUNS).is_dir() {
            return Ok(None);
        }
        let campaigns = campaigns_in(&folder)?;
        let lock = campaigns.lock()?;
        let Some(mut campaign) = campaigns.list().pop() else { return Ok(None) };
        if let (Some(trials), Some(_)) = (&mut campaign.search.calibration, &lock) {
            (trials.parallel, trials.keep) = (parallel, keep);
            campaigns.save(&campaign)?;
        }
        Ok(Some((campaigns, campaign)))
    }

    /// Saves the summary of a calibration.
    ///
    /// # Errors
    /// [`CalibrationError::Store`] on a file system error.
    pub fn save(&self, calibration: &Calibration) -> Result<(), CalibrationError> {
        Ok(write_json(&self.path(&calibration.id)?.join(CALIBRATION), calibration)?)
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
}

impl Trials {
    /// Makes the campaign of these runs in the folder of their calibration.
    pub(super) fn submit(
        self,
        folder: &Path,
        runs: &[Resolved],
        now: DateTime<Utc>,
    ) -> Result<(), CampaignStoreError> {
        let mut campaign = Campaign::new("calibration", runs, now);
        (campaign.search.calibration, campaign.rerun_interrupted) = (Some(Box::new(self)), true);
        campaigns_in(folder)?.insert(campaign, "", runs).map(drop)
    }
}

pub(super) fn campaigns_in(folder: &Path) -> Result<CampaignStore, CampaignStoreError> {
    CampaignStore::open(Arc::new(Store::open(folder.join(RUNS))?))
}

/// Whether the text can name one: no path leads out of the folder.
fn is_id(text: &str) -> bool {
    RunId::new("calibration", text).is_ok()
}
