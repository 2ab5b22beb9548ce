//! Lets the remote storage that the brokers share return indexes without their last byte, as a download does that ends early.
//!
//! Offset and time indexes only speed a search up, so a broker that does not notice the damage still returns the right records. The
//! index of aborted transactions is spared, since it decides what a consumer sees.

use super::folders::SHARED;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The folder that keeps the whole indexes meanwhile, from the folder of a node. Their names have the ids of their segments.
const WHOLE: &str = "../../remote-storage-whole";
const INDEXES: [&str; 2] = ["index", "timeindex"];

/// Shortens the indexes that are still whole.
pub(crate) fn shorten(node_dir: &Path) -> io::Result<()> {
    fs::create_dir_all(node_dir.join(WHOLE))?;
    let draft = node_dir.join(WHOLE).join("draft");
    each_index(node_dir, |index, whole| {
        if whole.exists() {
            return Ok(());
        }
        let bytes = fs::read(index)?;
        let Some((_, rest)) = bytes.split_last() else { return Ok(()) };
        fs::write(&draft, rest)?;
        // A broker that is still writing the index writes on into this link.
        fs::hard_link(index, whole)?;
        fs::rename(&draft, index)
    })
}

/// Makes them whole again, and returns how many there were.
pub(crate) fn restore(node_dir: &Path) -> io::Result<usize> {
    let mut count = 0;
    each_index(node_dir, |index, whole| fs::rename(whole, index).map(|()| count += 1))?;
    unless_gone(fs::remove_dir_all(node_dir.join(WHOLE)))?;
    Ok(count)
}

/// Calls `act` with each stored index and the place of its whole copy.
fn each_index(
    node_dir: &Path,
    mut act: impl FnMut(&Path, &Path) -> io::Result<()>,
) -> io::Result<()> {
    let entries = |dir: &Path| -> io::Result<Vec<PathBuf>> {
        fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect()
    };
    for partition in entries(&node_dir.join(SHARED))? {
        for file in unless_gone(entries(&partition))? {
            let is_index =
                file.extension().is_some_and(|own| INDEXES.iter().any(|one| own == *one));
            if let Some(name) = file.file_name().filter(|_| is_index) {
                unless_gone(act(&file, &node_dir.join(WHOLE).join(name)))?;
            }
        }
    }
    Ok(())
}

/// Retention may delete a segment or a partition's folder at any moment.
fn unless_gone<T: Default>(done: io::Result<T>) -> io::Result<T> {
    match done {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(T::default()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_indexes_for_searches_lose_one_byte_and_what_retention_deleted_stays_away() {
        let run = tempfile::tempdir().unwrap();
        let (node, stored) = (run.path().join("nodes/1"), run.path().join("remote-storage/t-0"));
        let names = ["0-a.index", "0-a.timeindex", "0-a.txnindex", "0-a.log", "7-b.index"];
        for dir in [&node, &stored] {
            fs::create_dir_all(dir).unwrap();
        }
        for name in names {
            fs::write(stored.join(name), [1; 24]).unwrap();
        }
        let lengths = || names.map(|name| fs::read(stored.join(name)).ok().map(|all| all.len()));
        shorten(&node).unwrap();
        shorten(&node).unwrap();
        assert_eq!(lengths(), [23, 23, 24, 24, 23].map(Some));
        fs::remove_file(stored.join("7-b.index")).unwrap();
        assert_eq!(restore(&node).unwrap(), 2);
        assert_eq!(lengths(), [Some(24), Some(24), Some(24), Some(24), None]);
        assert!(!node.join(WHOLE).exists());
    }
}
