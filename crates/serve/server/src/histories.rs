//! The cache of histories: short ones fully parsed, long ones as an index and a few blocks.

use crate::long::{LongHistories, Preparing};
use parking_lot::Mutex;
use perjury_formats::IntakeError;
use perjury_history::History;
use perjury_privacy::Filter;
use perjury_reader::{Paged, PagedError};
use perjury_store::{RunDir, RunId, StoreError};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::sync::OnceCell;

/// How many histories are kept, and of how many bytes together: parsed, one takes about as much memory as on disk.
const KEPT_MAX: usize = 4;
const KEPT_BYTES_MAX: u64 = 256 << 20;

/// Why a run's history cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
pub(crate) enum LoadError {
    /// There is none.
    #[error("the run has no history.jsonl")]
    Missing,
    /// It is not a history; the message has line and column.
    #[error("{0}")]
    Unreadable(String),
    /// The index of a long history is being built.
    #[error("the index of the history is being built")]
    Preparing(Preparing),
    /// The file system or a thread failed.
    #[error("{0}")]
    Broken(String),
}

/// When a history changed last, and its bytes: a changed one is read again.
pub(crate) type Stamp = (SystemTime, u64);

type Cell = Arc<OnceCell<Arc<History>>>;

#[derive(Debug)]
struct Slot {
    id: RunId,
    stamp: Stamp,
    cell: Cell,
}

/// Where windows of a history come from.
#[derive(Debug, Clone)]
pub(crate) enum Windows {
    /// A history in memory.
    Whole(Arc<History>),
    /// One on disk.
    Paged(Arc<Paged>),
}

/// The most recently requested histories.
#[derive(Debug)]
pub(crate) struct Histories {
    whole: Mutex<VecDeque<Slot>>,
    long: LongHistories,
    /// One history is parsed at a time: two large ones at once would double the peak.
    parsing: Arc<tokio::sync::Mutex<()>>,
    /// The size from which a history is read a block at a time.
    long_bytes: u64,
    patience: Duration,
}

impl Histories {
    /// Histories of at least this many bytes are not loaded into memory for a window. A request waits up to `patience` for
    /// the index of one, and then gets the progress.
    pub(crate) fn new(long_bytes: u64, patience: Duration) -> Histories {
        let parsing = Arc::default();
        let long = LongHistories::new(Arc::clone(&parsing), patience);
        Histories { whole: Mutex::default(), long, parsing, long_bytes, patience }
    }

    /// Another cache with the same limits, for another store.
    pub(crate) fn emptied(&self) -> Histories {
        Histories::new(self.long_bytes, self.patience)
    }

    /// Where windows of the run's history come from. The index of a long one is made at the first request.
    pub(crate) async fn windows(&self, run: &RunDir) -> Result<Windows, LoadError> {
        let (_, stamp) = self.at(run)?;
        // The check of a short history leaves an index if the history is large in memory.
        if stamp.1 < self.long_bytes && !run.windows_path().is_file() {
            return self.get(run).await.map(Windows::Whole);
        }
        self.long.windows(run, stamp).await.map(Windows::Paged)
    }

    /// Whether a history is too long to be loaded whole.
    pub(crate) fn is_long(&self, run: &RunDir) -> Result<bool, LoadError> {
        self.at(run).map(|(_, (_, bytes))| bytes >= self.long_bytes)
    }

    /// The filtered history of a run that Perjury recorded.
    pub(crate) async fn filtered(
        &self,
        run: &RunDir,
        filter: Filter,
    ) -> Result<Arc<History>, LoadError> {
        let whole = self.get(run).await?;
        let without =
            tokio::task::spawn_blocking(move || filter.history(&whole).map_or(whole, Arc::new));
        without.await.map_err(|error| LoadError::Broken(error.to_string()))
    }

    /// Where the history of a run is, and its stamp.
    pub(crate) fn at(&self, run: &RunDir) -> Result<(PathBuf, Stamp), LoadError> {
        let broken = |e: StoreError| LoadError::Broken(e.to_string());
        let path = run.file("history.jsonl").map_err(broken)?.ok_or(LoadError::Missing)?;
        let bytes = run.history_bytes().map_err(broken)?.ok_or(LoadError::Missing)?;
        let changed = std::fs::metadata(&path).and_then(|meta| meta.modified());
        Ok((path, (changed.map_err(|e| LoadError::Broken(e.to_string()))?, bytes)))
    }

    /// The history of the run, parsed if it is not kept or if the file changed. Requests for the same file wait for one
    /// parse.
    pub(crate) async fn get(&self, run: &RunDir) -> Result<Arc<History>, LoadError> {
        let (path, stamp) = self.at(run)?;
        let cell = self.cell(run.id(), stamp);
        let parsed = cell.get_or_try_init(|| async {
            let _turn = self.parsing.lock().await;
            let id = run.id().to_string();
            tokio::task::spawn_blocking(move || parse(&path, &id))
                .await
                .map_err(|e| LoadError::Broken(format!("parsing the history failed: {e}")))?
        });
        parsed.await.cloned()
    }

    /// The cache slot of a run's history, new if the file changed. The oldest slots are evicted while there are too many.
    fn cell(&self, id: &RunId, stamp: Stamp) -> Cell {
        // What it guards is a cache: after a panic elsewhere it is still a valid one.
        let mut slots = self.whole.lock();
        let found = slots.iter().position(|s| s.id == *id).and_then(|at| slots.remove(at));
        let slot = match found {
            Some(slot) if slot.stamp == stamp => slot,
            _ => Slot { id: id.clone(), stamp, cell: Arc::default() },
        };
        let cell = Arc::clone(&slot.cell);
        slots.push_front(slot);
        let too_many = |kept: &VecDeque<Slot>| {
            let bytes: u64 = kept.iter().map(|s| s.stamp.1).sum();
            kept.len() > KEPT_MAX || bytes > KEPT_BYTES_MAX && kept.len() > 1
        };
        while too_many(&slots) {
            slots.pop_back();
        }
        cell
    }
}

impl From<PagedError> for LoadError {
    fn from(error: PagedError) -> LoadError {
        match error {
            PagedError::History(error) => LoadError::Unreadable(error.to_string()),
            other => LoadError::Broken(other.to_string()),
        }
    }
}

fn parse(path: &Path, id: &str) -> Result<Arc<History>, LoadError> {
    match perjury_formats::read_run(path, &format!("{id}/history.jsonl")) {
        Ok(history) => Ok(Arc::new(history)),
        Err(e @ IntakeError::Io { .. }) => Err(LoadError::Broken(e.to_string())),
        Err(e) => Err(LoadError::Unreadable(e.to_string())),
    }
}
