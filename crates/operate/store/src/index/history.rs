//! The history of builds, kept until a run changes.

use crate::builds::BuildHistory;
use crate::index::{Index, IndexError};
use crate::record::RunRecord;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// Differs whenever the records may differ.
#[derive(Debug, PartialEq, Eq)]
struct Generation {
    /// SQLite counts the writes of other connections and of this one separately.
    of_others: i64,
    own: u64,
    /// The connection in memory counts from the beginning.
    is_in_memory: bool,
    deleted_bytes: u64,
}

#[derive(Debug)]
pub(super) struct Cached {
    generation: Generation,
    history: Arc<BuildHistory>,
}

impl Index {
    /// All runs in the index and all that retention has deleted, by subject and build. Does not refresh.
    ///
    /// # Errors
    /// [`IndexError::Sqlite`] or [`IndexError::Row`].
    pub fn history(&self) -> Result<Arc<BuildHistory>, IndexError> {
        let (mut cached, db) = (self.history.lock(), self.db.lock());
        let generation = Generation {
            of_others: db.query_row("PRAGMA data_version", [], |row| row.get(0))?,
            own: db.total_changes(),
            is_in_memory: self.is_in_memory.load(Ordering::Relaxed),
            deleted_bytes: self.store.deleted_bytes(),
        };
        if let Some(known) = cached.as_ref().filter(|known| known.generation == generation) {
            return Ok(Arc::clone(&known.history));
        }
        let rows: Vec<String> = db
            .prepare_cached("SELECT record FROM runs")?
            .query_map([], |row| row.get(0))?
            .collect::<Result<_, _>>()?;
        drop(db);
        // After a crash, a run may be on record although it was not deleted. Its directory takes precedence.
        let deleted = self.store.deleted_records().into_iter();
        let mut by_id = BTreeMap::from_iter(deleted.map(|run| (run.id.clone(), run)));
        for row in rows {
            let run = RunRecord { is_stored: true, ..serde_json::from_str(&row)? };
            by_id.insert(run.id.clone(), run);
        }
        let history = Arc::new(BuildHistory::of(by_id.into_values().map(Arc::new).collect()));
        *cached = Some(Cached { generation, history: Arc::clone(&history) });
        Ok(history)
    }
}
