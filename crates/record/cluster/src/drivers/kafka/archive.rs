//! A class data archive, from which a broker starts much faster.
//!
//! The brokers of a version's first run list the classes that they load, and the next run makes the archive from that. A JVM ignores an
//! archive that it cannot use, so nothing here can fail a run.

use super::{cache_dir, java, libs_dir};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};
use tokio::process::Command;

const DUMP_LIMIT: Duration = Duration::from_secs(120);
/// Only the list of a broker that has served a producer has this class.
const SERVED: &str = "org/apache/kafka/common/requests/ProduceResponse";

/// An archive fits only the Java that made it.
fn path(java: &Path, libs: &Path) -> io::Result<PathBuf> {
    let installed = java.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    Ok(libs.join(format!("{}.jsa", installed.as_secs())))
}

/// Whether this machine has Java, but no archive of this version for it.
#[must_use]
pub fn lacks_archive(version: &str) -> bool {
    java()
        .and_then(|java| path(&java, &libs_dir(&cache_dir(), version)))
        .is_ok_and(|file| !file.exists())
}

/// Makes the archive of a version whose brokers have run here.
///
/// # Errors
/// When Java fails, or the cache cannot be written.
pub async fn make_archive(version: &str) -> io::Result<()> {
    Archive::of(&java()?, &libs_dir(&cache_dir(), version)).await.map(drop)
}

/// What the JVMs of a run do about the archive.
#[derive(Debug)]
pub(super) enum Archive {
    Use(PathBuf),
    /// Brokers list their classes in this folder.
    Prepare(PathBuf),
}

impl Archive {
    /// The archive of these jars for this Java, made now if an earlier run has prepared it.
    pub(super) async fn of(java: &Path, libs: &Path) -> io::Result<Self> {
        let (archive, lists) = (path(java, libs)?, libs.join("classes"));
        if archive.exists() {
            return Ok(Archive::Use(archive));
        }
        fs::create_dir_all(&lists)?;
        let texts =
            fs::read_dir(&lists)?.filter_map(|entry| fs::read_to_string(entry.ok()?.path()).ok());
        let Some(text) = texts.filter(|text| text.contains(SERVED)).max_by_key(String::len) else {
            return Ok(Archive::Prepare(lists));
        };
        let [list, draft] =
            ["list", "jsa"].map(|kind| lists.join(format!("{}.{kind}", std::process::id())));
        // The last line of a broker that was killed may be torn.
        fs::write(&list, text.rsplit_once('\n').unwrap_or_default().0)?;
        let dump = Command::new(java)
            .args(["-Xshare:dump", "-XX:+UseSerialGC", "-Xmx384m"])
            .arg(format!("-XX:SharedClassListFile={}", list.display()))
            .arg(format!("-XX:SharedArchiveFile={}", draft.display()))
            .args(["-cp", &format!("{}/*", libs.display())])
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output();
        let status = tokio::time::timeout(DUMP_LIMIT, dump).await??.status;
        let made = if status.success() {
            fs::rename(draft, &archive)
        } else {
            Err(io::Error::other(status.to_string()))
        };
        fs::remove_dir_all(lists)?;
        made.map(|()| Archive::Use(archive))
    }

    /// The JVM's flag.
    pub(super) fn flag(&self) -> String {
        match self {
            Archive::Use(file) => format!("-XX:SharedArchiveFile={}", file.display()),
            Archive::Prepare(lists) => format!("-XX:DumpLoadedClassList={}/%p", lists.display()),
        }
    }
}
