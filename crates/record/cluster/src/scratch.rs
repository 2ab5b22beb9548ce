//! Scratch folders for trials on this machine.

use crate::error::about;
use crate::identity::ProcessIdentity;
use crate::journals;
use crate::undo::{UndoJournal, UndoLog, pending};
use crate::undo_action::UndoAction;
use std::fs::DirBuilder;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

/// Counts those of this process, so that each has another journal.
static MADE: AtomicU32 = AtomicU32::new(0);

/// A folder with its own undo journal, which lists the folder itself. Dropping it removes both; after a crash the next
/// start does.
#[derive(Debug)]
pub struct Scratch {
    path: PathBuf,
    journal: Arc<UndoJournal>,
    undo_log: UndoLog,
}

impl Scratch {
    /// Creates a folder for `what`, such as `trial`.
    ///
    /// # Errors
    /// If it cannot be recorded in the journal; then no folder is created.
    pub fn new(what: &str) -> io::Result<Self> {
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let path = std::env::temp_dir().join(random_name(what));
        let failed = about(path.display().to_string());
        let this = ProcessIdentity::of(std::process::id());
        let this = this
            .ok_or_else(|| failed(io::Error::other("the system does not describe this process")))?;
        let place = journals::place(this, number).map_err(&failed)?;
        let journal = Arc::new(UndoJournal::open(&place)?);
        let undo_log = UndoLog::new(Arc::clone(&journal));
        undo_log.note(UndoAction::Folder { path: path.clone() }, None)?;
        DirBuilder::new().mode(0o700).create(&path).map_err(failed)?;
        Ok(Self { path, journal, undo_log })
    }

    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// An absolute path to it that needs no quoting in a shell: its own, or else that of a link in `/tmp`, which goes with it.
    ///
    /// # Errors
    /// If the link cannot be made.
    pub fn plain_path(&self) -> io::Result<PathBuf> {
        let path = std::path::absolute(&self.path)?;
        if path.to_str().is_some_and(crate::shell::is_plain) {
            return Ok(path);
        }
        let link = Path::new("/tmp").join(random_name("link"));
        self.undo_log.note(UndoAction::File { path: link.clone() }, None)?;
        let failed =
            about("TMPDIR needs quoting in a shell, and /tmp takes no link to it".to_owned());
        std::os::unix::fs::symlink(path, &link).map_err(failed)?;
        Ok(link)
    }

    /// Its undo journal, for changes made on its behalf.
    #[must_use]
    pub fn journal(&self) -> Arc<UndoJournal> {
        Arc::clone(&self.journal)
    }
}

/// An attacker who could guess the name could create the folder first, with links to files that would then be overwritten.
fn random_name(what: &str) -> String {
    format!("perjury-{what}-{:016x}", RandomState::new().hash_one(what))
}

impl Drop for Scratch {
    fn drop(&mut self) {
        self.undo_log.undo_all();
        // What could not be undone is tried again by the next start.
        if pending(self.journal.path()).is_ok_and(|open| open.is_empty()) {
            let _ = std::fs::remove_file(self.journal.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_for_trials_goes_with_its_owner_and_stands_in_a_journal_until_then() {
        let scratch = Scratch::new("test").unwrap();
        let (path, journal) = (scratch.path().to_owned(), scratch.journal().path().to_owned());
        std::fs::write(path.join("file"), "x").unwrap();
        let open = pending(&journal).unwrap();
        assert_eq!(open[0].action, UndoAction::Folder { path: path.clone() });
        drop(scratch);
        assert!(!path.exists() && !journal.exists());
    }

    #[test]
    fn nobody_else_can_prepare_a_folder_for_trials_or_look_into_it() {
        use std::os::unix::fs::MetadataExt;
        let scratch = Scratch::new("test").unwrap();
        let name = scratch.path().file_name().unwrap().to_str().unwrap();
        assert!(!name.contains(&format!("-{}-", std::process::id())), "{name}");
        assert_eq!(scratch.path().metadata().unwrap().mode() & 0o077, 0);
    }
}
