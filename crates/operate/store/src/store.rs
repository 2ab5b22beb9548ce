//! The store: all run directories under one root.

use crate::atomic;
use crate::error::StoreError;
use crate::id::{LATEST, RunId, component, free_name};
use crate::layout::{BOOKKEEPING, is_run};
use crate::owner_only::{close_store, create_private};
use crate::run_dir::{RunDir, entries};
use crate::summary::{Look, RunSummary};
use chrono::{DateTime, Utc};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Once;
use std::time::{Duration, SystemTime};

/// Runs of one name that start within the same millisecond move on by one each; more than this many never do.
const NAME_ATTEMPTS_MAX: u32 = 1000;
/// With less free space than this, the index cannot even create its journal and take one change.
const ROOM_BYTES_MIN: u64 = 256 << 10;

/// All run directories under one root.
#[derive(Debug)]
pub struct Store {
    root: PathBuf,
    closed: Once,
}

/// One run, read for its page.
#[derive(Debug, Clone)]
pub struct Run {
    /// Its directory.
    pub dir: RunDir,
    /// Its entry in the list of runs.
    pub summary: RunSummary,
    /// The report, as [`RunDir::report`] reads it.
    pub report: Option<Value>,
    /// The plan, as stored on disk.
    pub plan: Option<Value>,
    /// The first line of the history.
    pub header: Option<Value>,
}

/// What tells whether a run directory changed: time of change and size of its small files, and whether it has a history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stamp {
    files: [Option<(SystemTime, u64)>; 2],
    history: bool,
}

impl Stamp {
    pub(crate) fn of(path: &Path) -> Stamp {
        let stamp = |name: &str| {
            let meta = fs::symlink_metadata(path.join(name)).ok()?;
            Some((meta.modified().ok()?, meta.len()))
        };
        let history = stamp("history.jsonl").is_some_and(|(_, len)| len > 0);
        Stamp { files: [stamp("report.json"), stamp("status.json")], history }
    }

    /// Whether one of its files changed within this span before now, or is dated in the future.
    pub(crate) fn is_fresh(&self, span: Duration) -> bool {
        let now = SystemTime::now();
        let fresh = |at: SystemTime| now.duration_since(at).map_or(true, |age| age <= span);
        self.files.iter().flatten().any(|(at, _)| fresh(*at))
    }

    /// Whether there is a report.
    pub(crate) fn has_report(&self) -> bool {
        self.files[0].is_some()
    }

    /// A text that is equal when the stamps are.
    pub(crate) fn text(&self) -> String {
        let ns = |at: &SystemTime| {
            at.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_nanos())
        };
        let file = |f: &Option<(SystemTime, u64)>| {
            f.as_ref().map_or_else(|| "-".to_owned(), |(at, len)| format!("{}.{len}", ns(at)))
        };
        format!("{} {} {}", file(&self.files[0]), file(&self.files[1]), self.history)
    }
}

impl Store {
    /// Opens the store, creating its root if need be.
    ///
    /// # Errors
    /// [`StoreError::Io`] when the root is neither a directory nor can become one.
    pub fn open(root: impl Into<PathBuf>) -> Result<Store, StoreError> {
        let root = root.into();
        // Absolute, so that the paths in messages work wherever they are pasted.
        let root = std::path::absolute(&root).map_err(StoreError::io("find", &root))?;
        // The folders above it are the user's.
        let created = root.parent().map_or(Ok(()), fs::create_dir_all);
        created.and_then(|()| create_private(&root)).map_err(StoreError::io("create", &root))?;
        fs::read_dir(&root).map_err(StoreError::io("read", &root))?;
        Ok(Store { root, closed: Once::new() })
    }

    /// Makes the store readable only by its owner. Whatever writes to it calls this first; reading changes no permission.
    pub fn make_private(&self) {
        self.closed.call_once(|| close_store(&self.root));
    }

    /// The directory that holds everything.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// Whether it has any of Perjury's files besides runs. A folder that only happens to be two levels above a run has none.
    pub fn has_bookkeeping(&self) -> bool {
        BOOKKEEPING.iter().any(|name| self.root.join(name).exists())
    }

    /// Checks that its disk has room for more.
    ///
    /// # Errors
    /// [`StoreError::Full`] when it has run out of blocks or inodes.
    pub fn room(&self) -> Result<(), StoreError> {
        let Ok(disk) = nix::sys::statvfs::statvfs(&self.root) else { return Ok(()) };
        let free = u128::from(disk.blocks_available()) * u128::from(disk.fragment_size());
        // A file system that does not count blocks or inodes reports a total of 0.
        let is_full = (disk.blocks() > 0 && free < ROOM_BYTES_MIN.into())
            || (disk.files() > 0 && disk.files_available() == 0);
        if is_full { Err(StoreError::Full { root: self.root.clone() }) } else { Ok(()) }
    }

    /// Creates the directory of a new run, records this process as its writer, and points both `latest` links at it. Two
    /// runs never share a directory: a second run in the same millisecond is dated one later.
    ///
    /// # Errors
    /// [`StoreError::BadId`] for an invalid name, [`StoreError::Io`] on a file system error,
    /// [`StoreError::NoFreeDirectory`] when a thousand names were taken.
    pub fn create_run(&self, name: &str, started: DateTime<Utc>) -> Result<RunDir, StoreError> {
        for _ in 0..NAME_ATTEMPTS_MAX {
            match self.create_exactly(&self.free_id(name, started)?, started) {
                // Another process was quicker.
                Err(StoreError::Taken { .. }) => {}
                made => return made,
            }
        }
        Err(self.no_free_directory(name))
    }

    /// An identifier for a run of this name, dated from `started` on, that no directory has yet.
    ///
    /// # Errors
    /// [`StoreError::BadId`] for an invalid name, [`StoreError::NoFreeDirectory`] when a thousand were taken.
    pub fn free_id(&self, name: &str, started: DateTime<Utc>) -> Result<RunId, StoreError> {
        component(name)?;
        let time = free_name(&self.root.join(name), "", started);
        Ok(RunId::new(name, &time.ok_or_else(|| self.no_free_directory(name))?)?)
    }

    fn no_free_directory(&self, name: &str) -> StoreError {
        let (name, root) = (name.to_owned(), self.root.clone());
        StoreError::NoFreeDirectory { name, root, attempts: NAME_ATTEMPTS_MAX }
    }

    /// Creates the directory of a run with a given identifier, and records this process as its writer.
    ///
    /// # Errors
    /// [`StoreError::Taken`] when it is there already, [`StoreError::Io`] on a file system error.
    pub fn create_exactly(&self, id: &RunId, started: DateTime<Utc>) -> Result<RunDir, StoreError> {
        self.make_private();
        let parent = self.root.join(id.name());
        create_private(&parent).map_err(StoreError::io("create", &parent))?;
        let path = parent.join(id.time());
        match fs::DirBuilder::new().mode(0o700).create(&path) {
            Ok(()) => {}
            Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => {
                return Err(StoreError::Taken { id: id.to_string() });
            }
            Err(source) => return Err(StoreError::Io { action: "create", path, source }),
        }
        let run = RunDir::new(id.clone(), path);
        let begun = run.mark_running(started).and_then(|()| self.point_latest(run.id()));
        begun.inspect_err(|_| self.abandon(&run))?;
        Ok(run)
    }

    /// Removes a run that this process created and could not write. It would be listed as one that was cut short.
    pub fn abandon(&self, run: &RunDir) {
        // The caller has the error that matters.
        let _ = fs::remove_dir_all(run.path());
        let _ = self.point_latest_anew(run.id().name());
        let _ = fs::remove_dir(self.root.join(run.id().name()));
    }

    /// Takes over a directory that was made for this run and holds no history yet.
    ///
    /// # Errors
    /// [`StoreError::NoSuchRun`] when it is not there, [`StoreError::Taken`] when it holds a history.
    pub fn claim(&self, id: &RunId, started: DateTime<Utc>) -> Result<RunDir, StoreError> {
        self.make_private();
        let dir = self.run_dir(id)?;
        if fs::symlink_metadata(dir.history_path()).is_ok() {
            return Err(StoreError::Taken { id: id.to_string() });
        }
        dir.mark_running(started)?;
        Ok(dir)
    }

    /// Atomically moves a run from another store on this file system into this one, and points both `latest` links at it.
    ///
    /// # Errors
    /// [`StoreError::Io`] on a file system error, [`StoreError::NoFreeDirectory`] when a thousand names were taken.
    pub fn adopt(&self, run: &RunDir) -> Result<RunDir, StoreError> {
        let name = run.id().name();
        let began = run.id().started().unwrap_or_else(Utc::now);
        for _ in 0..NAME_ATTEMPTS_MAX {
            let id = self.free_id(name, began)?;
            match self.adopt_as(run, id) {
                Err(StoreError::Taken { .. }) => {}
                moved => return moved,
            }
        }
        Err(self.no_free_directory(name))
    }

    /// As [`Store::adopt`], under this identifier.
    ///
    /// # Errors
    /// [`StoreError::Taken`] when it is in use, [`StoreError::Io`] on a file system error.
    pub fn adopt_as(&self, run: &RunDir, id: RunId) -> Result<RunDir, StoreError> {
        self.make_private();
        let parent = self.root.join(id.name());
        create_private(&parent).map_err(StoreError::io("create", &parent))?;
        let path = parent.join(id.time());
        // A directory never takes the place of one that holds something.
        match fs::rename(run.path(), &path) {
            Ok(()) => {
                atomic::sync_parent(&path)?;
                self.point_latest(&id)?;
                Ok(RunDir::new(id, path))
            }
            Err(e) if e.kind() == std::io::ErrorKind::DirectoryNotEmpty => {
                Err(StoreError::Taken { id: id.to_string() })
            }
            Err(source) => Err(StoreError::Io { action: "move", path, source }),
        }
    }

    /// Sets the links to the newest run of this name and of all after one was removed.
    pub(crate) fn point_latest_anew(&self, name: &str) -> Result<(), StoreError> {
        let newest_of = |name: &str| {
            let folder = self.root.join(name);
            let newest = entries(&folder).into_iter().rfind(|time| is_run(&folder.join(time)));
            RunId::new(name, &newest?).ok()
        };
        match newest_of(name) {
            Some(id) => {
                atomic::symlink(Path::new(id.time()), &self.root.join(name).join(LATEST))?;
            }
            None => {
                // What cannot be removed is an empty folder at worst.
                let _ = fs::remove_file(self.root.join(name).join(LATEST));
                let _ = fs::remove_dir(self.root.join(name));
            }
        }
        let newest = entries(&self.root)
            .iter()
            .filter_map(|n| newest_of(n))
            .max_by(|a, b| a.time().cmp(b.time()));
        let link = self.root.join(LATEST);
        match newest {
            Some(id) => atomic::symlink(&Path::new(id.name()).join(id.time()), &link),
            None => {
                let _ = fs::remove_file(&link);
                Ok(())
            }
        }
    }

    fn point_latest(&self, id: &RunId) -> Result<(), StoreError> {
        atomic::symlink(Path::new(id.time()), &self.root.join(id.name()).join(LATEST))?;
        atomic::symlink(&Path::new(id.name()).join(id.time()), &self.root.join(LATEST))
    }

    /// The newest run, of this name or of all: what `latest` points at.
    ///
    /// # Errors
    /// [`StoreError::NoSuchRun`] when there is none, [`StoreError::BadId`] for an impossible name or link.
    pub fn latest(&self, name: Option<&str>) -> Result<RunDir, StoreError> {
        let none = || StoreError::NoSuchRun {
            id: name.map_or(LATEST.into(), |n| format!("{n}/{LATEST}")),
            root: self.root.clone(),
        };
        let folder = match name {
            Some(name) => {
                component(name)?;
                self.root.join(name)
            }
            None => self.root.clone(),
        };
        let target = fs::read_link(folder.join(LATEST)).map_err(|_| none())?;
        let target = target.to_str().ok_or_else(none)?;
        self.run_dir(&name.map_or_else(|| target.parse(), |name| RunId::new(name, target))?)
    }

    /// The directory of a run.
    ///
    /// # Errors
    /// [`StoreError::NoSuchRun`] when it is not there or is a symbolic link.
    pub fn run_dir(&self, id: &RunId) -> Result<RunDir, StoreError> {
        let mut path = self.root.clone();
        for part in [id.name(), id.time()] {
            path.push(part);
            // Links are not followed: a run that was copied in must not show files from elsewhere.
            if !fs::symlink_metadata(&path).is_ok_and(|m| m.is_dir()) {
                let root = self.root.clone();
                return Err(StoreError::NoSuchRun { id: id.to_string(), root });
            }
        }
        Ok(RunDir::new(id.clone(), path))
    }

    /// One run with its report, plan and header. What is broken is absent, and the summary's problem says why.
    ///
    /// # Errors
    /// [`StoreError::NoSuchRun`] when it is not there.
    pub fn load(&self, id: &RunId) -> Result<Run, StoreError> {
        let dir = self.run_dir(id)?;
        let summary = Look::at(&dir).summary(id);
        // The same reasons that make these fail are in the summary's problem.
        let report = dir.report().unwrap_or_default();
        let plan = dir.plan().unwrap_or_default();
        let header = dir.header().unwrap_or_default();
        Ok(Run { dir, summary, report, plan, header })
    }
}
