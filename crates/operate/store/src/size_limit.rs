//! What takes the space of a store, and which runs it gives up for a size limit.

use crate::id::RunId;
use crate::keeping::Kept;
use crate::store::Store;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// One part in this many of the limit stays free, for the records of deleted runs and the index.
const SPARE_ONE_IN: u64 = 20;
/// The unit in which Unix counts the blocks of a file.
const BLOCK_BYTES: u64 = 512;
/// How many of the things that take the space a message names.
const NAMED_MAX: usize = 4;
/// Anything smaller would read as 0.0 MB.
const NAMED_BYTES_MIN: u64 = 50_000;

/// Counts each file and folder once. The runs of an audit share their logs as hard links.
#[derive(Default)]
struct Meter(BTreeSet<(u64, u64)>);

impl Meter {
    /// The bytes below this path that have not been counted yet. Symbolic links are not followed.
    fn add(&mut self, path: PathBuf) -> u64 {
        let (mut bytes, mut open) = (0, vec![path]);
        while let Some(path) = open.pop() {
            let Ok(meta) = fs::symlink_metadata(&path) else { continue };
            if (meta.is_dir() || meta.nlink() > 1) && !self.0.insert((meta.dev(), meta.ino())) {
                continue;
            }
            bytes += meta.blocks() * BLOCK_BYTES;
            if meta.is_dir() {
                open.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|it| it.path()));
            }
        }
        bytes
    }
}

/// The bytes that a folder takes on its disk, as `du` counts them. Symbolic links are not followed.
#[must_use]
pub fn disk_usage(path: &Path) -> u64 {
    Meter::default().add(path.join("."))
}

/// What does not fit into a size limit, and may not be deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Excess {
    /// The limit in bytes.
    pub limit: u64,
    /// The bytes of each kind of run that stays and of each other file or folder, the largest first.
    pub parts: Vec<(u64, String)>,
}

impl std::fmt::Display for Excess {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let size = |bytes: u64| format!("{:.1} MB", bytes as f64 / 1e6);
        let named =
            self.parts.iter().take(NAMED_MAX).filter(|(bytes, _)| *bytes >= NAMED_BYTES_MIN);
        let named = Vec::from_iter(named.map(|(bytes, what)| format!("{what} ({})", size(*bytes))));
        write!(
            f,
            "the store cannot fit into {}, because what Perjury may not delete takes {}, above all: {}",
            size(self.limit),
            size(self.parts.iter().map(|(bytes, _)| bytes).sum()),
            named.join(", ")
        )
    }
}

impl Store {
    /// Which of the `free` runs, given newest first, have to go for this limit, besides those that are `going` anyway.
    ///
    /// If the rest alone exceeds the limit, deleting all free runs would gain nothing. The limit then applies to them alone, so that
    /// the store still cannot grow without bound.
    pub(crate) fn beyond(
        &self,
        limit: u64,
        kept: &BTreeMap<String, Kept>,
        free: &[RunId],
        going: &[RunId],
    ) -> (Vec<RunId>, Option<Excess>) {
        let (mut meter, mut parts) = (Meter::default(), BTreeMap::<String, u64>::new());
        let mut of_run = |id: &RunId| meter.add(self.root().join(id.name()).join(id.time()));
        for (id, why) in kept.iter().filter(|(_, why)| **why != Kept::NoRun) {
            let bytes = id.parse().map_or(0, |id| of_run(&id));
            *parts.entry(why.runs().to_owned()).or_default() += bytes;
        }
        // A file that runs share is freed with the last of them, which is the newest.
        let sizes = Vec::from_iter(free.iter().map(&mut of_run));
        for id in going {
            of_run(id);
        }
        for entry in fs::read_dir(self.root()).into_iter().flatten().flatten() {
            parts.insert(entry.path().display().to_string(), meter.add(entry.path()));
        }
        let (fixed, target) = (parts.values().sum::<u64>(), limit - limit / SPARE_ONE_IN);
        let room = target.checked_sub(fixed).or(limit.checked_sub(fixed)).unwrap_or(target);
        let totals = sizes.iter().scan(0, |total, bytes| {
            *total += bytes;
            Some(*total)
        });
        let staying = totals.take_while(|total| *total <= room).count();
        let mut parts = Vec::from_iter(parts.into_iter().map(|(what, bytes)| (bytes, what)));
        parts.sort_by(|a, b| b.cmp(a));
        (free[staying..].to_vec(), (fixed > limit).then_some(Excess { limit, parts }))
    }
}
