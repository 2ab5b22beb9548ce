//! Takes from a stopped node's files what a power loss would take: the ends that have not reached the disk.
//!
//! The file system is asked, so this holds for a broker in any language. It sees whole blocks, and neither overwritten blocks nor
//! directory entries. All of those count as synced, so a broker never loses a byte that it has synced.
//!
//! The file system does not tell whether a file's length was synced: a file that was sized and then filled looks like one that was appended
//! to. So every file keeps its length, and its lost blocks read as zeros. A real power loss can leave both kinds of file like that.

use super::files::{Damage, copy_path};
use perjury_platform::OnDisk;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// Disks lose whole blocks.
const BLOCK_BYTES: u64 = 4096;
/// How much of a file is read or written at once. It is a multiple of every block size.
const CHUNK_BYTES: usize = 1 << 16;
/// How often a file system is tried, since another process may sync all of it at any moment.
const TRIES: u32 = 3;

/// This machine cannot tell what a broker has synced.
#[derive(Debug, thiserror::Error)]
#[error(
    "this machine cannot tell what a broker has synced ({reason}), so lose-tail only kills it: on Linux, give a --store on ext4 or XFS, \
     or --own-disk as root"
)]
pub struct UnknownSyncs {
    reason: String,
}

/// Tries whether the file system of a folder tells synced data from unsynced data. Blocks.
///
/// # Errors
/// If it does not.
pub fn check_file_system(folder: &Path) -> Result<(), UnknownSyncs> {
    let unknown = |reason: String| UnknownSyncs { reason };
    for _ in 0..TRIES {
        if shows_unsynced_data(folder).map_err(|error| unknown(error.to_string()))? {
            return Ok(());
        }
    }
    Err(unknown("the file system does not mark unsynced blocks".to_owned()))
}

/// Overwriting synced data must not make it look unsynced, as it may on a file system that copies on write.
fn shows_unsynced_data(folder: &Path) -> io::Result<bool> {
    let (mut file, chunk) = (tempfile::tempfile_in(folder)?, vec![1; CHUNK_BYTES]);
    file.write_all(&chunk)?;
    file.sync_data()?;
    file.write_all_at(&chunk, 0)?;
    file.write_all(&chunk)?;
    let before = OnDisk::of(&file)?.end;
    file.sync_data()?;
    Ok([before, OnDisk::of(&file)?.end] == [CHUNK_BYTES as u64, 2 * CHUNK_BYTES as u64])
}

/// What a power loss did to a node's data.
#[derive(Debug, Default)]
pub(crate) struct PowerLoss {
    /// How many files with data it has.
    pub(crate) files: usize,
    /// The files that lost their ends, by their paths within the data folder.
    pub(crate) damaged: Vec<Damage>,
}

/// Zeroes the unsynced end of each file under `data`, but not much more than `percent` of the file. The originals are copied first.
pub(crate) fn lose_unsynced(data: &Path, percent: u8, originals: &Path) -> io::Result<PowerLoss> {
    let mut loss = PowerLoss::default();
    for path in files_with_data(data)? {
        loss.files += 1;
        let file = File::open(&path)?;
        let (length, on_disk) = (file.metadata()?.len(), OnDisk::of(&file)?);
        let used = end_of_data(&file, on_disk.end)?;
        if used <= on_disk.end {
            continue;
        }
        // The data itself may end in zeros.
        let used = used.next_multiple_of(BLOCK_BYTES).min(length);
        let spared = used * u64::from(100 - percent.min(100)) / 100;
        let kept = on_disk.end.max(spared / BLOCK_BYTES * BLOCK_BYTES);
        if percent > 0 {
            let mut copy = File::create(copy_path(&path, data, originals)?)?;
            io::copy(&mut (&file).take(used), &mut copy)?;
            let writable = File::options().write(true).open(&path)?;
            writable.set_len(kept)?;
            writable.set_len(length)?;
            let file = path.strip_prefix(data).unwrap_or(&path).to_owned();
            loss.damaged.push(Damage { file, before: used, after: Some(kept), flipped: 0 });
        }
        // What a broker finds after a power loss is on its disk, and the next one cannot take it.
        file.sync_all()?;
    }
    Ok(loss)
}

/// Syncs the files that were put into a node's data folder before its first start. The node is not to blame for them.
pub(crate) fn sync_initial_files(data: &Path) -> io::Result<()> {
    files_with_data(data)?.iter().try_for_each(|path| File::open(path)?.sync_all())
}

fn files_with_data(data: &Path) -> io::Result<Vec<PathBuf>> {
    let (mut files, mut folders) = (Vec::new(), Vec::from_iter(data.is_dir().then(|| data.into())));
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir::<PathBuf>(folder)? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            if metadata.is_dir() {
                folders.push(entry.path());
            } else if metadata.is_file() && metadata.len() > 0 {
                files.push(entry.path());
            }
        }
    }
    files.sort();
    Ok(files)
}

/// Where the data that follows `start` ends: before the first chunk of zeros, since a preallocated file may be huge.
fn end_of_data(file: &File, start: u64) -> io::Result<u64> {
    let (mut end, mut chunk) = (start, vec![0; CHUNK_BYTES]);
    loop {
        let read = file.read_at(&mut chunk, end)?;
        match chunk[..read].iter().rposition(|byte| *byte != 0) {
            Some(last) => end += last as u64 + 1,
            None => return Ok(end),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOCK: usize = 4096;

    /// A data folder beside the test program, since the folder for temporary files is often in memory.
    struct Node(tempfile::TempDir);

    impl Node {
        fn new() -> Node {
            let folder = tempfile::tempdir_in(std::env::current_exe().unwrap().parent().unwrap());
            let node = Node(folder.unwrap());
            fs::create_dir_all(node.path("data/t-0")).unwrap();
            check_file_system(&node.path("data")).unwrap();
            node
        }

        fn path(&self, name: &str) -> PathBuf {
            self.0.path().join(name)
        }

        /// Writes a file of which only the first part is synced.
        fn write(&self, name: &str, preallocated: u64, synced: usize, unsynced: usize) {
            let mut file = File::create_new(self.path(name)).unwrap();
            if preallocated > 0 {
                file.set_len(preallocated).unwrap();
            }
            file.write_all(&vec![1; synced]).unwrap();
            file.sync_all().unwrap();
            file.write_all(&vec![2; unsynced]).unwrap();
        }

        fn lose_power(&self, percent: u8) -> PowerLoss {
            lose_unsynced(&self.path("data"), percent, &self.path("originals")).unwrap()
        }

        fn read(&self, name: &str) -> Vec<u8> {
            fs::read(self.path(name)).unwrap()
        }
    }

    #[test]
    fn every_file_loses_its_unsynced_blocks_and_no_synced_byte() {
        let node = Node::new();
        node.write("data/t-0/synced.log", 0, 9 * BLOCK + 7, 0);
        node.write("data/t-0/partly.wal", 0, 2 * BLOCK + 7, 5 * BLOCK);
        node.write("data/never", 0, 0, 100);
        let loss = node.lose_power(100);
        assert_eq!((loss.files, loss.damaged.len()), (3, 2));
        assert_eq!(node.read("data/t-0/synced.log"), vec![1; 9 * BLOCK + 7]);
        let partly = [vec![1; 2 * BLOCK + 7], vec![2; BLOCK - 7], vec![0; 4 * BLOCK + 7]].concat();
        assert_eq!(node.read("data/t-0/partly.wal"), partly);
        assert_eq!(node.read("data/never"), [0; 100]);
        assert_eq!(node.read("originals/t-0/partly.wal").len(), 7 * BLOCK + 7);
    }

    #[test]
    fn what_one_power_loss_spares_survives_the_next() {
        let node = Node::new();
        node.write("data/t-0/a.log", 0, 0, 10 * BLOCK);
        assert_eq!(node.lose_power(40).damaged[0].after, Some(6 * BLOCK_BYTES));
        assert_eq!(node.lose_power(100).damaged, []);
        assert_eq!(node.read("data/t-0/a.log"), [vec![2; 6 * BLOCK], vec![0; 4 * BLOCK]].concat());
    }

    #[test]
    fn a_preallocated_file_keeps_its_length_and_gets_zeros() {
        let node = Node::new();
        node.write("data/t-0/a.log", 100 * BLOCK_BYTES, 3 * BLOCK, 2 * BLOCK);
        assert_eq!(node.lose_power(100).damaged[0].before, 5 * BLOCK_BYTES);
        assert_eq!(node.read("data/t-0/a.log"), [vec![1; 3 * BLOCK], vec![0; 97 * BLOCK]].concat());
    }

    #[test]
    fn a_synced_length_is_kept_when_the_file_was_filled_to_its_end() {
        for length in [16 * BLOCK, 16 * BLOCK + 7] {
            let node = Node::new();
            node.write("data/t-0/a.log", length as u64, 0, length);
            assert_eq!(node.lose_power(100).damaged.len(), 1);
            assert_eq!(node.read("data/t-0/a.log"), vec![0; length]);
        }
    }

    #[test]
    fn the_files_of_the_set_up_are_not_lost() {
        let node = Node::new();
        node.write("data/meta.properties", 0, 0, 100);
        sync_initial_files(&node.path("data")).unwrap();
        assert_eq!(node.lose_power(100).damaged, []);
    }
}
