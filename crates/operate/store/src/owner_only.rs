//! A store is readable only by its owner: histories hold the user's records, and plans may hold passwords.
//!
//! Directories guard it. The files of a run keep the modes that their writers gave them, since a broker in a container may run as
//! another user, and reaches its mounted directory without passing those above it.

use crate::id::LATEST;
use crate::layout::{BOOKKEEPING, DELETED, is_run};
use nix::unistd::geteuid;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

/// The permissions of the group and of all others.
const OTHERS: u32 = 0o077;
/// The bit of folders that all users share, such as `/tmp`.
const STICKY: u32 = 0o1000;

/// Creates a folder of a store, and those above it that are missing, for the owner alone.
///
/// # Errors
/// As [`fs::create_dir_all`].
pub fn create_private(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

/// Whether this process can replace what is at this path, or below it, without locking its owner out.
#[must_use]
pub fn may_rewrite(path: &Path) -> bool {
    geteuid().is_root() || !path.metadata().is_ok_and(|it| it.uid() != geteuid().as_raw())
}

/// Gives a file that root writes to the owner of its folder. Faults need root, and the user must still be able to read the store afterwards.
pub(crate) fn hand_over(file: &File, path: &Path) {
    if geteuid().is_root()
        && let Some(Ok(folder)) = path.parent().map(fs::metadata)
        && folder.uid() != 0
        && let Err(error) = fchown(file, Some(folder.uid()), Some(folder.gid()))
    {
        tracing::debug!(%error, path = %path.display(), "the file stays root's");
    }
}

/// Closes what is Perjury's in this store to other users. A folder that also holds files of the user's keeps its permissions.
pub(crate) fn close_store(root: &Path) {
    let Ok(root) = root.canonicalize() else { return };
    let mut is_all_own = true;
    for (name, path) in listed(&root) {
        if BOOKKEEPING.contains(&&*name) {
            close(&path);
        } else if name != LATEST {
            is_all_own &= close_runs(&path);
        }
    }
    // An empty working directory, or an empty `/tmp`, is not Perjury's either.
    let is_shared = root.metadata().is_ok_and(|it| it.mode() & STICKY != 0)
        || std::env::current_dir().is_ok_and(|here| here.starts_with(&root));
    if is_all_own && !is_shared {
        close(&root);
    }
}

/// Closes the runs of one name. Returns whether the folder holds nothing else.
fn close_runs(folder: &Path) -> bool {
    let Some(meta) = folder.symlink_metadata().ok().filter(fs::Metadata::is_dir) else {
        return false;
    };
    if meta.mode() & OTHERS == 0 && folder.join(LATEST).is_symlink() {
        return true;
    }
    let mut all = listed(folder);
    all.retain(|(name, _)| name != LATEST);
    let count = all.len();
    all.retain(|(name, path)| name.starts_with(DELETED) || is_run(path));
    all.iter().for_each(|(_, run)| close(run));
    let is_all_own = count > 0 && all.len() == count;
    if is_all_own {
        close(folder);
    }
    is_all_own
}

fn listed(folder: &Path) -> Vec<(String, PathBuf)> {
    let all = fs::read_dir(folder).into_iter().flatten().flatten();
    all.map(|entry| (entry.file_name().to_string_lossy().into_owned(), entry.path())).collect()
}

/// What another user owns, or a file system without permissions, stays as it is: the store works all the same.
fn close(path: &Path) {
    let Ok(meta) = path.symlink_metadata() else { return };
    if !meta.is_symlink()
        && meta.mode() & OTHERS != 0
        && let Err(error) = fs::set_permissions(path, Permissions::from_mode(meta.mode() & !OTHERS))
    {
        tracing::debug!(%error, path = %path.display(), "cannot close it to other users");
    }
}
