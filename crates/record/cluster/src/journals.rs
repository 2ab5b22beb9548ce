//! The registry of this machine's undo journals.
//!
//! Each journal is registered in one folder before anything is written to it. So the next start finds what a killed run in
//! another store, a doctor or a privilege check left behind. Only this user can read the folder, and other users' entries
//! are not trusted.

use crate::identity::ProcessIdentity;
use nix::unistd::geteuid;
use std::fs::{self, DirBuilder};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, symlink};
use std::path::{Path, PathBuf};

/// Where the folder is made: it outlives logins, and has the same name for each of them. Where the system is read-only, the
/// folder for temporary files has to do.
const PARENT: &str = "/var/tmp";

/// A registered journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entered {
    /// Its place in the folder: a link to it, or itself.
    place: PathBuf,
    /// The journal.
    pub(crate) journal: PathBuf,
}

/// The folder, made when missing.
fn folder() -> io::Result<PathBuf> {
    folder_in(Path::new(PARENT)).or_else(|_| folder_in(&std::env::temp_dir()))
}

fn folder_in(parent: &Path) -> io::Result<PathBuf> {
    let user = geteuid().as_raw();
    let folder = parent.join(format!("perjury-{user}"));
    match DirBuilder::new().mode(0o700).create(&folder) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    let meta = fs::symlink_metadata(&folder)?;
    if !meta.is_dir() || meta.uid() != user || meta.mode() & 0o077 != 0 {
        let what = format!("{} is accessible to other users: remove it", folder.display());
        return Err(io::Error::other(what));
    }
    Ok(folder)
}

fn name(by: ProcessIdentity, what: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    what.hash(&mut hasher);
    format!("{}-{}-{:016x}", by.pid, by.start_ticks, hasher.finish())
}

/// Registers a journal that this process writes.
pub(crate) fn enter(journal: &Path, by: ProcessIdentity) -> io::Result<()> {
    let (journal, folder) = (std::path::absolute(journal)?, folder()?);
    if journal.parent() == Some(&folder) {
        return Ok(());
    }
    match symlink(&journal, folder.join(name(by, &journal))) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
        _ => Ok(()),
    }
}

/// A place in the folder itself for a journal of this process that belongs to no run.
pub(crate) fn place(by: ProcessIdentity, number: u32) -> io::Result<PathBuf> {
    Ok(folder()?.join(name(by, &number)))
}

/// All registered journals.
pub(crate) fn entered() -> Vec<Entered> {
    let entries = folder().and_then(fs::read_dir).into_iter().flatten().flatten();
    let mut entered: Vec<Entered> = entries
        .map(|entry| entry.path())
        .map(|place| Entered { journal: fs::read_link(&place).unwrap_or(place.clone()), place })
        .collect();
    entered.sort_by(|a, b| a.place.cmp(&b.place));
    entered
}

impl Entered {
    /// Whether the process that registered it still runs, and may write into it.
    pub(crate) fn is_in_use(&self) -> bool {
        let name = self.place.file_name().unwrap_or_default().to_string_lossy();
        let mut parts = name.split('-');
        let mut number = || parts.next().and_then(|part| part.parse::<u64>().ok());
        let (Some(pid), Some(start_ticks)) = (number(), number()) else { return false };
        u32::try_from(pid).is_ok_and(|pid| ProcessIdentity { pid, start_ticks }.is_alive())
    }

    /// Unregisters it.
    pub(crate) fn forget(&self) {
        if let Err(error) = fs::remove_file(&self.place) {
            tracing::debug!(%error, place = %self.place.display(), "cannot remove an entry of the undo journal");
        }
    }
}

/// Whether a journal was written by this user: another user's entries are never replayed.
pub(crate) fn is_own(journal: &Path) -> bool {
    fs::symlink_metadata(journal).is_ok_and(|m| m.is_file() && m.uid() == geteuid().as_raw())
}
