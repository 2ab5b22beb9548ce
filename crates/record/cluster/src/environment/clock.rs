//! A separate wall clock for a node: a file in libfaketime's format holds its offset. The monotonic clock is unaffected.
//!
//! Nodes of the embedded cluster read that file themselves, and log when their clock has jumped. For other programs the
//! library is preloaded.

use crate::identity::ProcessIdentity;
use crate::node::NodeId;
use crate::process::ProcessSpec;
use crate::tool;
use crate::undo::{UndoJournal, UndoLog};
use crate::undo_action::UndoAction;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The library for programs with threads.
const LIBRARY: &str = "libfaketimeMT.so.1";
/// Where distributions keep libraries.
const ROOTS: [&str; 4] = ["/usr/lib", "/usr/lib64", "/usr/local/lib", "/lib"];
/// How long a process may continue with what the file said before.
pub(crate) const CACHE: Duration = Duration::from_secs(1);

/// Where libfaketime is.
///
/// # Errors
/// What to install.
pub(crate) fn library() -> Result<PathBuf, String> {
    perjury_platform::require_linux("a skewed clock").map_err(|error| error.to_string())?;
    let below = |root: &Path| {
        let mut dirs = vec![root.join("faketime")];
        let entries = std::fs::read_dir(root).into_iter().flatten().flatten();
        dirs.extend(entries.map(|entry| entry.path().join("faketime")));
        dirs.into_iter().map(|dir| dir.join(LIBRARY)).find(|file| file.is_file())
    };
    ROOTS.iter().find_map(|root| below(Path::new(root))).ok_or_else(|| {
        format!("{LIBRARY} is not below {}: install Debian's package libfaketime", ROOTS.join(", "))
    })
}

/// The clock of one node.
#[derive(Debug)]
pub(crate) struct SkewedClock {
    node: NodeId,
    file: PathBuf,
    /// The library that makes the node's program follow the file; absent if it does so by itself.
    library: Option<PathBuf>,
    /// By how many milliseconds the clock is off.
    skew_ms: Mutex<i64>,
    undo_log: UndoLog,
}

impl SkewedClock {
    /// A clock that is right until it is moved, kept in the file `clock` of `dir`. `by_itself` says that the node's program
    /// reads that file.
    ///
    /// # Errors
    /// When the file cannot be written or the library is missing.
    pub(crate) fn create(
        node: NodeId,
        dir: &Path,
        by_itself: bool,
        journal: Arc<UndoJournal>,
    ) -> io::Result<Self> {
        let library = if by_itself { None } else { Some(library().map_err(io::Error::other)?) };
        std::fs::create_dir_all(dir)?;
        let file = std::path::absolute(dir.join("clock"))?;
        let (skew_ms, undo_log) = (Mutex::default(), UndoLog::new(journal));
        let clock = Self { node, file, library, skew_ms, undo_log };
        clock.set(0)?;
        Ok(clock)
    }

    /// The environment of a process that uses this clock.
    fn env(&self) -> BTreeMap<String, String> {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let mut env = BTreeMap::from([("FAKETIME_TIMESTAMP_FILE".to_owned(), text(&self.file))]);
        if let Some(library) = &self.library {
            env.extend([
                ("LD_PRELOAD".to_owned(), text(library)),
                ("FAKETIME_CACHE_DURATION".to_owned(), CACHE.as_secs().to_string()),
                ("DONT_FAKE_MONOTONIC".to_owned(), "1".to_owned()),
                // Otherwise timed waits of a Java virtual machine return at once, again and again.
                ("FAKETIME_FORCE_MONOTONIC_FIX".to_owned(), "0".to_owned()),
            ]);
        }
        env
    }

    /// How to start a process that uses this clock.
    pub(crate) fn apply_to(&self, mut spec: ProcessSpec) -> ProcessSpec {
        spec.env.extend(self.env());
        spec
    }

    /// Records what the library leaves on the machine when such a process is killed.
    ///
    /// # Errors
    /// When the undo journal cannot be written.
    pub(crate) fn started(&self, process: ProcessIdentity) -> io::Result<()> {
        if self.library.is_none() {
            return Ok(());
        }
        ["faketime_shm_", "sem.faketime_sem_"].into_iter().try_for_each(|name| {
            let path = PathBuf::from(format!("/dev/shm/{name}{}", process.pid));
            self.undo_log.note(UndoAction::File { path }, Some(self.node))
        })
    }

    /// Removes that. No such process may run any more.
    pub(crate) fn remove(&self) {
        self.undo_log.undo_all();
    }

    /// Sets the clock's offset in milliseconds, and returns by how much that moves it.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(crate) fn set(&self, skew_ms: i64) -> io::Result<i64> {
        let mut now = self.skew_ms.lock();
        let sign = if skew_ms < 0 { '-' } else { '+' };
        let (seconds, rest) = (skew_ms.unsigned_abs() / 1000, skew_ms.unsigned_abs() % 1000);
        // Renamed into place, since the process reads it at any moment.
        let draft = self.file.with_extension("draft");
        std::fs::write(&draft, format!("{sign}{seconds}.{rest:03}\n"))?;
        std::fs::rename(draft, &self.file)?;
        Ok(skew_ms.saturating_sub(std::mem::replace(&mut *now, skew_ms)))
    }

    /// Whether the node's program follows the file without the library.
    pub(crate) fn is_read_by_node(&self) -> bool {
        self.library.is_none()
    }

    /// By how many milliseconds the clock of another process with the same clock is off. Blocks.
    ///
    /// # Errors
    /// Why that is not known.
    pub(crate) fn twin_skew_ms(&self) -> Result<i64, String> {
        let env = self.env();
        let settings: Vec<String> = env.iter().map(|(name, to)| format!("{name}={to}")).collect();
        let mut args: Vec<&str> = settings.iter().map(String::as_str).collect();
        args.extend(["date", "+%s%3N"]);
        let said = tool::run("env", &args, "").map_err(|error| error.to_string())?;
        let there: i64 = said.trim().parse().map_err(|_| format!("date said {said:?}"))?;
        let here = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
        Ok(there.saturating_sub(i64::try_from(here).unwrap_or(i64::MAX)))
    }

    /// Whether a process has the library loaded.
    pub(crate) fn is_worn_by(process: ProcessIdentity) -> bool {
        perjury_platform::processes::has_loaded(process.pid, LIBRARY)
    }
}

impl Drop for SkewedClock {
    fn drop(&mut self) {
        self.remove();
    }
}

/// The line of a node of the embedded cluster that says by how many milliseconds its clock jumped.
pub(crate) fn jump(line: &str) -> Option<i64> {
    let (_, fields) = line.split_once(": wall clock jumped ")?;
    fields.split(' ').find_map(|field| field.strip_prefix("by_ms="))?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_s_word_of_its_clock_is_understood() {
        let line =
            |message: &str| format!("2026-11-01T10:00:00Z  WARN perjury_testbed::clock: {message}");
        assert_eq!(jump(&line("wall clock jumped by_ms=-60001")), Some(-60_001));
        assert_eq!(jump(&line("lease lost node=1")), None);
    }

    #[test]
    fn what_the_library_leaves_behind_stands_in_the_journal_and_goes_with_the_clock() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("undo.jsonl");
        let journal = Arc::new(UndoJournal::open(&path).unwrap());
        let (file, library) = (dir.path().join("clock"), Some("library".into()));
        let undo_log = UndoLog::new(journal);
        let clock =
            SkewedClock { node: NodeId(1), file, library, skew_ms: Mutex::default(), undo_log };
        // No process has this number.
        let process = ProcessIdentity { pid: u32::MAX, start_ticks: 1 };
        clock.started(process).unwrap();
        let left = Path::new("/dev/shm").join(format!("faketime_shm_{}", process.pid));
        std::fs::write(&left, "").unwrap();
        assert_eq!(crate::undo::pending(&path).unwrap().len(), 2);
        drop(clock);
        assert!(!left.exists() && crate::undo::pending(&path).unwrap().is_empty());
    }
}
