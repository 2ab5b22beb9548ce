//! The folders of a Kafka broker that a fault can take away: its remote storage, and one of several log directories.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// How many log directories a broker may have.
pub const LOG_DIRS_MAX: u32 = 8;
/// Below its `dir`, Kafka's `LocalTieredStorage` keeps everything in a folder of this name.
const LINK: &str = "kafka-tiered-storage";
/// The folder that the brokers share, from the folder of a node.
pub(super) const SHARED: &str = "../../remote-storage";

/// Points a node's link at the shared storage, or at a file. Then every request fails, but the broker can still start.
pub(crate) fn link_store(node_dir: &Path, is_reachable: bool) -> io::Result<()> {
    fs::create_dir_all(node_dir.join(SHARED))?;
    let draft = node_dir.join(format!("{LINK}.new"));
    std::os::unix::fs::symlink(if is_reachable { SHARED } else { "server.properties" }, &draft)?;
    fs::rename(draft, node_dir.join(LINK))
}

pub(crate) fn reaches_store(node_dir: &Path) -> bool {
    node_dir.join(LINK).is_dir()
}

/// The log directories of a broker that has so many. A single one is its data folder, and holds the cluster's metadata too.
pub(crate) fn log_dirs(data: &Path, count: u32) -> Vec<PathBuf> {
    match count {
        0 | 1 => vec![data.to_owned()],
        _ => (1..=count).map(|number| data.join(format!("logs{number}"))).collect(),
    }
}

fn numbered(data: &Path) -> impl Iterator<Item = PathBuf> {
    log_dirs(data, LOG_DIRS_MAX).into_iter()
}

/// Moves one of several log directories aside, and returns its name. The broker's open files stay valid, so no record is lost.
pub(crate) fn hide_log_dir(data: &Path, pick: u64) -> io::Result<PathBuf> {
    let mut left = Vec::from_iter(numbered(data).filter(|dir| dir.is_dir()));
    if left.len() < 2 {
        return Err(io::Error::other("it has only one log directory left"));
    }
    let dir = left.swap_remove(usize::try_from(pick % left.len() as u64).unwrap_or(0));
    fs::rename(&dir, dir.with_extension("failed"))?;
    // A broker would create a missing directory anew, and take it for an empty disk.
    fs::write(&dir, "")?;
    Ok(dir)
}

/// Brings back the log directories of a stopped broker, and returns how many.
pub(crate) fn restore_log_dirs(data: &Path) -> io::Result<usize> {
    let hidden = Vec::from_iter(numbered(data).filter(|dir| dir.with_extension("failed").is_dir()));
    for dir in &hidden {
        fs::remove_file(dir)?;
        fs::rename(dir.with_extension("failed"), dir)?;
    }
    Ok(hidden.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_hits_one_node_and_keeps_what_is_stored() {
        let run = tempfile::tempdir().unwrap();
        let [one, other] = ["nodes/1", "nodes/2"].map(|name| run.path().join(name));
        for node in [&one, &other] {
            fs::create_dir_all(node).unwrap();
            fs::write(node.join("server.properties"), "").unwrap();
            link_store(node, true).unwrap();
        }
        fs::write(one.join(LINK).join("segment"), "records").unwrap();
        link_store(&one, false).unwrap();
        assert!(one.join(LINK).exists() && !reaches_store(&one));
        assert!(fs::read(one.join(LINK).join("segment")).is_err());
        assert!(fs::read(other.join(LINK).join("segment")).is_ok());
        link_store(&one, true).unwrap();
        assert_eq!(fs::read(one.join(LINK).join("segment")).unwrap(), b"records");
    }

    #[test]
    fn the_last_log_directory_stays_and_a_failed_one_returns_whole() {
        let data = tempfile::tempdir().unwrap();
        for dir in log_dirs(data.path(), 2) {
            fs::create_dir(&dir).unwrap();
            fs::write(dir.join("segment"), "records").unwrap();
        }
        let hidden = hide_log_dir(data.path(), 1).unwrap();
        assert!(fs::create_dir_all(&hidden).is_err());
        assert!(hide_log_dir(data.path(), 0).is_err());
        assert_eq!(restore_log_dirs(data.path()).unwrap(), 1);
        assert_eq!(fs::read(hidden.join("segment")).unwrap(), b"records");
    }
}
