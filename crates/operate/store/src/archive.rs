//! A run as one compressed archive, to be uploaded. It has what the run recorded, and no report: the receiver checks the history itself.

use crate::id::component;
use crate::run_dir::{RunDir, entries};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;

/// The most that the files of an archive may take together, in bytes.
const UNPACKED_BYTES_MAX: u64 = 4 << 30;
/// The most files in an archive.
const FILES_MAX: usize = 10_000;
/// How many folders deep the files of findings go.
const DEPTH_MAX: usize = 5;

/// How much of a run an archive has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    /// What its verdict needs, and the requests and segments of its findings.
    Evidence,
    /// Also its capture and the logs of its nodes. The nodes' data is never included.
    WithLogs,
}

impl Contents {
    fn has(self, path: &str) -> bool {
        let parts = Vec::from_iter(path.split('/'));
        let is_known = match parts[..] {
            [
                "history.jsonl" | "plan.json" | "status.json" | "provenance.json" | "survey.json"
                | "upload.json",
            ]
            | ["segments", _]
            | ["findings", _, _, ..] => true,
            ["wire.pcapng" | "driver.log"] | ["nodes", _, _] => self == Contents::WithLogs,
            _ => false,
        };
        is_known && parts.len() <= DEPTH_MAX && parts.iter().all(|part| component(part).is_ok())
    }
}

/// Why an archive is not a run.
#[derive(Debug, thiserror::Error)]
pub enum UnpackError {
    /// It cannot be read, or its files cannot be written.
    #[error("cannot unpack the run: {0}")]
    Io(#[from] io::Error),
    /// It has something that no run has.
    #[error("the archive has {0:?}, which is no file of a run")]
    Foreign(String),
    /// It is beyond the limits.
    #[error("the archive has more than {FILES_MAX} files or {} GiB", UNPACKED_BYTES_MAX >> 30)]
    TooLarge,
}

/// Adds the paths of the regular files below `root/prefix`. Symbolic links are not followed.
fn list(root: &Path, prefix: &str, found: &mut Vec<String>) {
    for path in entries(&root.join(prefix)).into_iter().map(|name| format!("{prefix}{name}")) {
        match fs::symlink_metadata(root.join(&path)) {
            Ok(meta) if meta.is_file() => found.push(path),
            Ok(meta) if meta.is_dir() && path.split('/').count() < DEPTH_MAX => {
                list(root, &format!("{path}/"), found);
            }
            _ => {}
        }
    }
}

impl RunDir {
    /// Writes the run as a tar archive, compressed with gzip.
    ///
    /// # Errors
    /// When a file cannot be read, or the archive cannot be written.
    pub fn pack(&self, contents: Contents, to: impl Write) -> io::Result<()> {
        let (mut archive, mut paths) =
            (tar::Builder::new(GzEncoder::new(to, Compression::fast())), Vec::new());
        list(self.path(), "", &mut paths);
        for path in paths.iter().filter(|path| contents.has(path)) {
            let file = File::open(self.path().join(path))?;
            let (mut header, bytes) = (tar::Header::new_ustar(), file.metadata()?.len());
            header.set_size(bytes);
            header.set_mode(0o644);
            // A name beyond this header's room would need an extension, which the receiver does not read into memory.
            if header.set_path(path).is_ok() {
                header.set_cksum();
                archive.append(&header, file.take(bytes))?;
            }
        }
        archive.into_inner()?.finish().map(drop)
    }

    /// Fills this directory from an archive that anybody may have made.
    ///
    /// # Errors
    /// [`UnpackError`]. The directory may then have some of the files.
    pub fn unpack(&self, from: impl Read) -> Result<(), UnpackError> {
        let (mut archive, mut bytes) = (tar::Archive::new(GzDecoder::new(from)), 0u64);
        for (count, entry) in archive.entries()?.raw(true).enumerate() {
            let mut entry = entry?;
            bytes = bytes.saturating_add(entry.size());
            if count >= FILES_MAX || bytes >= UNPACKED_BYTES_MAX {
                return Err(UnpackError::TooLarge);
            }
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            if !entry.header().entry_type().is_file() || !Contents::WithLogs.has(&name) {
                return Err(UnpackError::Foreign(name));
            }
            let path = self.path().join(name);
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            let mut file = File::create(path)?;
            io::copy(&mut entry, &mut file)?;
            file.sync_all()?;
        }
        Ok(())
    }
}
