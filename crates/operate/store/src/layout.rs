//! Tells the files of a store from the user's. A store may be a folder that holds both, such as `.` or `/tmp`.

use crate::id::{LATEST, RunId};
use crate::status::StatusFile;
use std::fs;
use std::path::Path;

/// The file with the version of a store.
pub const VERSION_FILE: &str = ".perjury-version";
/// The file that a process keeps locked while it migrates a store.
pub const MIGRATION_LOCK: &str = ".migration.lock";
/// What Perjury keeps at the top of a store, besides the runs.
pub(crate) const BOOKKEEPING: [&str; 12] = [
    ".access",
    ".blind",
    ".calibrations",
    ".campaigns",
    ".findings.json",
    ".findings.lock",
    ".index",
    ".outbox",
    ".timetables",
    ".uploads",
    MIGRATION_LOCK,
    VERSION_FILE,
];
/// A deleted run has a name with this prefix until its last file is gone.
pub(crate) const DELETED: &str = ".deleted-";
/// No `status.json` is larger.
const STATUS_BYTES_MAX: u64 = 1 << 20;

/// Whether Perjury has recorded a run in this directory, wherever that is now.
pub(crate) fn is_recorded(dir: &Path) -> bool {
    let path = dir.join("status.json");
    path.metadata().is_ok_and(|file| file.is_file() && file.len() <= STATUS_BYTES_MAX)
        && fs::read(path).is_ok_and(|text| serde_json::from_slice::<StatusFile>(&text).is_ok())
}

/// Whether a directory of a store is a run: one that Perjury has recorded, or a history that was copied in.
pub(crate) fn is_run(dir: &Path) -> bool {
    dir.symlink_metadata().is_ok_and(|it| it.is_dir())
        && (dir.join("history.jsonl").is_file() || is_recorded(dir))
}

fn is_store(dir: &Path) -> bool {
    [".index", ".campaigns", ".access"].iter().any(|name| dir.join(name).is_dir())
        || dir.join(LATEST).is_symlink()
}

/// Whether the file at this canonical path belongs to a run, or to the bookkeeping of a store. An export that the user has put
/// into a run's directory does not.
#[must_use]
pub fn is_stored_file(file: &Path) -> bool {
    let name = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let is_export = file
        .extension()
        .is_some_and(|ending| ["zip", "html", "csv"].iter().any(|it| ending == *it));
    file.ancestors().zip(file.ancestors().skip(1)).any(|(entry, dir)| {
        let is_dated = RunId::new("run", &name(dir)).is_ok_and(|id| id.started().is_some());
        let is_of_copied_run =
            matches!(&*name(entry), "history.jsonl" | "report.json" | "segments")
                && (is_dated || dir.ancestors().nth(2).is_some_and(is_store));
        (BOOKKEEPING.contains(&&*name(entry)) && is_store(dir))
            || is_of_copied_run
            || (is_recorded(dir) && !(is_export && entry == file))
    })
}
