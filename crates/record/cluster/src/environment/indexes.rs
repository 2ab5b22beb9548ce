//! Removes or tears those files of a stopped Kafka broker that it has to rebuild. The originals are copied first.
//!
//! A file is torn only if Kafka had not synced it, and removed only if all that it says is still in the local log. So
//! `leader-epoch-checkpoint` and `log-start-offset-checkpoint` stay, and the indexes of a segment go together: a broker rebuilds them all
//! if the offset index is missing (`LogSegment.sanityCheck`).

use super::files::{Damage, choose, keep};
use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};

/// A broker replaces these atomically, so they are never torn.
const CHECKPOINTS: [&str; 3] = [
    "cleaner-offset-checkpoint",
    "recovery-point-offset-checkpoint",
    "replication-offset-checkpoint",
];
const INDEXES: [&str; 3] = ["index", "timeindex", "txnindex"];
/// The copies of remote segments' indexes, which are written without a sync.
const CACHE: &str = "remote-log-index-cache";
/// The log of the cluster's metadata is no partition of the broker's.
const METADATA: &str = "__cluster_metadata-0";
/// One in this many of the possible files is hit.
const ONE_IN: u64 = 3;
/// A larger file is not copied before it is damaged.
const KEPT_BYTES_MAX: u64 = 1 << 20;

/// Damages files under `data`, which holds one or several log directories. `pick` chooses them.
pub(crate) fn lose(data: &Path, pick: u64, originals: &Path) -> io::Result<Vec<Damage>> {
    let mut losses = Losses { data, originals, drawn: pick, done: Vec::new() };
    losses.visit(data)?;
    Ok(losses.done)
}

struct Losses<'a> {
    data: &'a Path,
    originals: &'a Path,
    drawn: u64,
    done: Vec<Damage>,
}

fn has_extension(file: &Path, extension: &str) -> bool {
    file.extension().is_some_and(|own| own == extension)
}

impl Losses<'_> {
    fn is_hit(&mut self) -> bool {
        choose(&mut self.drawn, ONE_IN) == Some(0)
    }

    fn visit(&mut self, dir: &Path) -> io::Result<()> {
        let entries = fs::read_dir(dir)?.map(|entry| Ok(entry?.path()));
        let mut all = entries.collect::<io::Result<Vec<PathBuf>>>()?;
        all.sort();
        let logs = Vec::from_iter(all.iter().filter(|file| has_extension(file, "log")));
        // Producers whose batches have left the local log are known only from a snapshot.
        let is_whole = logs.first().is_some_and(|first| first.ends_with(format!("{:020}.log", 0)));
        for path in all.iter().filter(|path| !path.ends_with(METADATA)) {
            let is_newest = logs.last().is_some_and(|last| *last == path);
            if path.is_dir() {
                self.visit(path)?;
            } else if !self.is_hit() {
                continue;
            } else if dir.ends_with(CACHE) || (is_whole && has_extension(path, "snapshot")) {
                self.tear(path)?;
            } else if CHECKPOINTS.iter().any(|name| path.ends_with(name)) {
                self.cut(path, None)?;
            } else if has_extension(path, "log") {
                for index in INDEXES.map(|extension| path.with_extension(extension)) {
                    if is_newest { self.tear(&index)? } else { self.cut(&index, None)? }
                }
            }
        }
        Ok(())
    }

    /// Removes the file, empties it, or keeps some of it.
    fn tear(&mut self, file: &Path) -> io::Result<()> {
        let length = fs::metadata(file).map_or(0, |meta| meta.len());
        let rest = match choose(&mut self.drawn, 4) {
            Some(0) => None,
            Some(1) => (length > 0).then_some(0),
            _ => choose(&mut self.drawn, length),
        };
        self.cut(file, rest)
    }

    /// Keeps the first `rest` bytes of a file that exists, or removes it.
    fn cut(&mut self, file: &Path, rest: Option<u64>) -> io::Result<()> {
        let Ok(before) = fs::metadata(file).map(|meta| meta.len()) else { return Ok(()) };
        // The index of an active segment is a hole of 10 MB.
        if before <= KEPT_BYTES_MAX {
            keep(file, self.data, self.originals)?;
        }
        match rest {
            Some(rest) => OpenOptions::new().write(true).open(file)?.set_len(rest)?,
            None => fs::remove_file(file)?,
        }
        let after = fs::metadata(file).ok().map(|meta| meta.len());
        self.done.push(Damage { file: file.to_owned(), before, after, flipped: 0 });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    const FILES: [&str; 16] = [
        "1/log-start-offset-checkpoint",
        "1/meta.properties",
        "1/remote-log-index-cache/0_a.index",
        "1/replication-offset-checkpoint",
        "1/t-0/00000000000000000000.index",
        "1/t-0/00000000000000000000.log",
        "1/t-0/00000000000000000000.timeindex",
        "1/t-0/00000000000000000007.index",
        "1/t-0/00000000000000000007.log",
        "1/t-0/00000000000000000007.snapshot",
        "1/t-0/leader-epoch-checkpoint",
        "2/shortened-0/00000000000000000007.log",
        "2/shortened-0/00000000000000000007.snapshot",
        "metadata/__cluster_metadata-0/00000000000000000000.index",
        "metadata/__cluster_metadata-0/00000000000000000000.log",
        "metadata/__cluster_metadata-0/00000000000000000007.snapshot",
    ];

    #[test]
    fn only_what_can_be_rebuilt_is_hit_and_synced_indexes_go_together() {
        let mut ever = BTreeSet::new();
        for pick in 0..40 {
            let dir = tempfile::tempdir().unwrap();
            let (data, originals) = (dir.path().join("data"), dir.path().join("originals"));
            for file in FILES.map(|name| data.join(name)) {
                fs::create_dir_all(file.parent().unwrap()).unwrap();
                fs::write(file, [1; 24]).unwrap();
            }
            let told = lose(&data, pick, &originals).unwrap();
            let length = |at: usize| fs::metadata(data.join(FILES[at])).ok().map(|meta| meta.len());
            let hit = Vec::from_iter((0..FILES.len()).filter(|at| length(*at) != Some(24)));
            assert_eq!(told.len(), hit.len(), "pick {pick}");
            assert!(hit.iter().all(|at| fs::read(originals.join(FILES[*at])).unwrap() == [1; 24]));
            assert!(length(4) == length(6) && matches!(length(4), None | Some(24)), "pick {pick}");
            ever.extend(hit);
        }
        assert_eq!(Vec::from_iter(ever), [2, 3, 4, 6, 7, 9]);
    }
}
