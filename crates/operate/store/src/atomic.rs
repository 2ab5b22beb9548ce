//! Atomic writes.

use crate::error::StoreError;
use serde::Serialize;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use tempfile::{Builder, NamedTempFile};

/// Makes a temporary entry in the directory of `path`, and renames it to `path`. Its name begins with a dot, and it is removed on failure.
fn replace<F>(
    path: &Path,
    action: &'static str,
    make: impl FnOnce(&Path) -> io::Result<NamedTempFile<F>>,
) -> Result<(), StoreError> {
    let made = make(path.parent().unwrap_or(path)).and_then(|draft| Ok(draft.persist(path)?));
    made.map_err(StoreError::io(action, path))?;
    sync_parent(path)
}

/// Writes the file so that a reader, also after a crash, sees the old content or the new, never a part: temporary file,
/// fsync, rename, fsync of the directory. Only its owner may read it.
///
/// # Errors
/// [`StoreError::Io`] on a file system error; the old content stays.
pub fn write(path: &Path, bytes: &[u8]) -> Result<(), StoreError> {
    replace(path, "write", |folder| {
        let mut draft = NamedTempFile::new_in(folder)?;
        crate::owner_only::hand_over(draft.as_file(), path);
        draft.as_file_mut().write_all(bytes)?;
        draft.as_file().sync_all().map(|()| draft)
    })
}

/// Writes a value as JSON on one line, as [`write()`] does.
///
/// # Errors
/// [`StoreError::Json`] when it cannot be serialised, [`StoreError::Io`] on a file system error.
pub fn write_json(path: &Path, value: &impl Serialize) -> Result<(), StoreError> {
    let json = |source| StoreError::Json { path: path.into(), source };
    write(path, &serde_json::to_vec(value).map_err(json)?)
}

/// Points the symbolic link at `target`, replacing an older link in one step.
pub(crate) fn symlink(target: &Path, link: &Path) -> Result<(), StoreError> {
    replace(link, "link", |folder| {
        Builder::new().make_in(folder, |draft| std::os::unix::fs::symlink(target, draft))
    })
}

/// Makes a rename or a new entry in the directory of `path` durable.
pub(crate) fn sync_parent(path: &Path) -> Result<(), StoreError> {
    let Some(parent) = path.parent() else { return Ok(()) };
    File::open(parent).and_then(|d| d.sync_all()).map_err(StoreError::io("sync", parent))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_write_replaces_and_leaves_no_temporary_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("report.json");
        write(&path, b"one").unwrap();
        write(&path, b"two").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"two");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_failed_write_leaves_the_old_content() {
        let dir = tempfile::tempdir().unwrap();
        // A directory cannot be replaced by a file.
        let path = dir.path().join("taken");
        fs::create_dir(&path).unwrap();
        assert!(write(&path, b"x").is_err());
        assert!(path.is_dir());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_link_moves_in_one_step() {
        let dir = tempfile::tempdir().unwrap();
        let link = dir.path().join("latest");
        symlink(Path::new("a"), &link).unwrap();
        symlink(Path::new("b"), &link).unwrap();
        assert_eq!(fs::read_link(&link).unwrap(), Path::new("b"));
    }
}
