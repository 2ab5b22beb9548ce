//! Deletes runs, on a full disk too. Which of them may go is decided in `keeping.rs`.

use crate::error::StoreError;
use crate::id::RunId;
use crate::index::{Index, IndexError};
use crate::layout::DELETED;
use crate::run_dir::entries;
use crate::store::Store;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

/// The files from which the record of a run is made.
const OF_THE_RECORD: [&str; 5] =
    ["plan.json", "provenance.json", "report.json", "status.json", "verification.json"];

/// What became of the runs that were to be deleted.
#[derive(Debug, Default)]
pub struct Deleted {
    /// The runs that are gone.
    pub gone: Vec<RunId>,
    /// Why each of the others is still there.
    pub failures: Vec<StoreError>,
}

fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

/// Another process may have been quicker.
fn remove(path: &Path) -> Result<(), StoreError> {
    let is_folder = path.symlink_metadata().is_ok_and(|it| it.is_dir());
    match if is_folder { fs::remove_dir_all(path) } else { fs::remove_file(path) } {
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(StoreError::io("delete", path)),
    }
}

impl Index {
    /// Deletes runs, each after its record is on disk, so that no count changes.
    ///
    /// A full disk has no room for a record. Then the runs give up all files but the few small ones that their records are made
    /// from, one run after the other, until the record fits.
    ///
    /// # Errors
    /// [`IndexError`] when the index cannot be read.
    pub fn delete(&self, runs: &[RunId]) -> Result<Deleted, IndexError> {
        let (store, mut deleted, mut emptied) = (self.store(), Deleted::default(), 0);
        store.finish_deletions();
        self.refresh()?;
        let history = self.history()?;
        let stored = history.records.iter().filter(|run| run.is_stored);
        let records = BTreeMap::from_iter(stored.map(|run| (run.id.as_str(), run)));
        for (at, id) in runs.iter().enumerate() {
            let Some(record) = records.get(id.to_string().as_str()) else { continue };
            let mut done = store.refuse_running(id).and_then(|()| store.keep_record(record));
            emptied = emptied.max(at);
            while matches!(&done, Err(StoreError::Io { source, .. }) if is_full(source))
                && let Some(next) = runs.get(emptied)
            {
                emptied += 1;
                if let Err(error) = store.empty(next) {
                    tracing::warn!(%error, "cannot make room");
                }
                done = store.keep_record(record);
            }
            match done.and_then(|()| store.remove_run(id)) {
                Ok(()) => deleted.gone.push(id.clone()),
                Err(StoreError::NoSuchRun { .. }) => {}
                Err(error) => deleted.failures.push(error),
            }
        }
        self.refresh()?;
        Ok(deleted)
    }
}

impl Store {
    fn refuse_running(&self, id: &RunId) -> Result<(), StoreError> {
        match self.run_dir(id)?.status() {
            Ok(Some(status)) if status.is_running() => {
                Err(StoreError::Running { id: id.to_string() })
            }
            _ => Ok(()),
        }
    }

    /// Deletes the files of a run that its record does not need.
    fn empty(&self, id: &RunId) -> Result<(), StoreError> {
        self.refuse_running(id)?;
        let dir = self.run_dir(id)?;
        let files = fs::read_dir(dir.path()).map_err(StoreError::io("read", dir.path()))?;
        files
            .flatten()
            .filter(|file| OF_THE_RECORD.iter().all(|name| file.file_name() != *name))
            .try_for_each(|file| remove(&file.path()))
    }

    /// Deletes what a crash has left of runs that were being deleted.
    fn finish_deletions(&self) {
        let folders = entries(self.root()).into_iter().map(|name| self.root().join(name));
        let folders = folders.filter(|folder| !folder.is_symlink());
        for entry in folders.flat_map(fs::read_dir).flatten().flatten() {
            let name = entry.file_name();
            let time = name.to_str().and_then(|name| name.strip_prefix(DELETED));
            if time.and_then(|time| RunId::new("run", time).ok()?.started()).is_some()
                && let Err(error) = remove(&entry.path())
            {
                tracing::warn!(%error, "a deleted run still takes space");
            }
        }
    }

    /// Deletes a run's directory without a record, which suits only a run that has never counted; see [`Index::delete`]. The
    /// directory is first renamed to a hidden name, so that no reader sees half of it and a crash leaves nothing that looks like a
    /// run. Links to the newest run are updated.
    ///
    /// # Errors
    /// [`StoreError::NoSuchRun`] when it is not there, [`StoreError::Running`] while its writer is alive, [`StoreError::Io`] on a
    /// file system error.
    pub fn remove_run(&self, id: &RunId) -> Result<(), StoreError> {
        self.refuse_running(id)?;
        let dir = self.run_dir(id)?;
        let doomed = dir.path().with_file_name(format!("{DELETED}{}", id.time()));
        remove(&doomed)?;
        match fs::rename(dir.path(), &doomed) {
            Ok(()) => remove(&doomed)?,
            // A new name may need a new block.
            Err(error) if is_full(&error) => remove(dir.path())?,
            Err(error) => return Err(StoreError::io("rename", dir.path())(error)),
        }
        if let Err(error) = self.point_latest_anew(id.name()) {
            tracing::warn!(%error, "the run is gone, but the link to the newest run is out of date");
        }
        Ok(())
    }
}
