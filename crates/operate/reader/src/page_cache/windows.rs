//! The index file of a long history: `windows.idx` in the run directory, rebuilt if it is missing or belongs to another history.

use super::paged::{Paged, PagedError};
use perjury_store::RunDir;
use std::fs::{File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::sync::atomic::AtomicU64;

/// The approximate size of a block in bytes, which takes a few milliseconds to parse.
const BLOCK_BYTES: usize = 1 << 20;

/// Opens the windows of a run's history. A missing index is built, which takes about as long as reading the history once and one
/// block of memory. In a read-only directory it is built in an anonymous temporary file. `read` counts how much of the history has
/// been read meanwhile.
///
/// # Errors
/// [`PagedError::History`] with line and column when the history is malformed, [`PagedError::Io`] when it or the index cannot be read
/// or written.
pub fn windows(run: &RunDir, read: &AtomicU64) -> Result<Paged, PagedError> {
    if let Ok(index) = File::open(run.windows_path())
        && let Some(paged) = Paged::open(run, index)?
    {
        return Ok(paged);
    }
    tracing::info!(run = %run.id(), "building the index of the history");
    match placed(run, read) {
        Err(PagedError::Io(error)) => {
            tracing::debug!(%error, "cannot write the index into the run directory");
            Paged::make(run, u64::MAX, tempfile::tempfile()?, BLOCK_BYTES, read)
        }
        made => made,
    }
}

/// Builds the index in a temporary file and moves it into place when it is complete.
fn placed(run: &RunDir, read: &AtomicU64) -> Result<Paged, PagedError> {
    // Anyone who may read the history may read its index.
    let mode = Permissions::from_mode(0o666);
    let index =
        tempfile::Builder::new().prefix(".windows-").permissions(mode).tempfile_in(run.path())?;
    let paged = Paged::make(run, u64::MAX, index.as_file().try_clone()?, BLOCK_BYTES, read)?;
    index.persist(run.windows_path()).map_err(|e| e.error)?;
    Ok(paged)
}

/// The windows of a prefix of a history that is still growing. Its index is thrown away with them, since the run
/// writes one of the whole when it is over.
///
/// # Errors
/// As [`windows`].
pub fn windows_so_far(run: &RunDir, bytes: u64, read: &AtomicU64) -> Result<Paged, PagedError> {
    let scratch = tempfile::tempfile_in(run.path()).or_else(|_| tempfile::tempfile())?;
    Paged::make(run, bytes, scratch, BLOCK_BYTES, read)
}
