//! Migrates run directories. One may be copied into a store at any time, so this does not depend on the store's version. A history,
//! a report and a plan are evidence, and stay as they are.

use crate::atomic;
use crate::error::StoreError;
use crate::owner_only::may_rewrite;
use crate::provenance::{Provenance, Purpose};
use crate::run_dir::RunDir;
use nix::unistd::geteuid;
use serde_json::Value;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Migrates the run directories of the store with this root. One that cannot be written stays as it is, with a warning.
pub fn migrate_runs(root: &Path) {
    super::run_dirs(root).iter().for_each(RunDir::migrate);
}

impl RunDir {
    pub(crate) fn migrate(&self) {
        // The runs of 0.6.0 and later have this file, and need nothing.
        if self.path().join("provenance.json").exists() {
            return;
        }
        let Ok(Some(status)) = self.read_json::<Value>("status.json") else { return };
        let is_running = || self.status().ok().flatten().is_some_and(|it| it.is_running());
        if status.get("format").is_some() || is_running() {
            return;
        }
        if let Err(error) = self.migrate_journal().and_then(|()| self.mark_shrinking_trial()) {
            tracing::warn!(%error, run = %self.id(), "cannot migrate a run of an earlier release");
        }
    }

    /// Release 0.1.0 called the `action` of an entry in the undo journal its `deed`.
    fn migrate_journal(&self) -> Result<(), StoreError> {
        const OLD: &str = r#","deed":""#;
        let path = self.path().join("undo.jsonl");
        // Only its owner replays a journal, and another user's must not become ours.
        let is_own =
            path.symlink_metadata().is_ok_and(|it| it.is_file() && it.uid() == geteuid().as_raw());
        let text = is_own.then(|| fs::read_to_string(&path).ok()).flatten().unwrap_or_default();
        if !text.contains(OLD) {
            return Ok(());
        }
        atomic::write(&path, text.replace(OLD, r#","action":""#).as_bytes())
    }

    /// Up to release 0.5.0, only its name told a shrinking trial from a test.
    fn mark_shrinking_trial(&self) -> Result<(), StoreError> {
        if !self.id().name().ends_with("-shrink") || !may_rewrite(self.path()) {
            return Ok(());
        }
        self.write_provenance(&Provenance { purpose: Purpose::Shrink, ..Provenance::default() })
    }
}
