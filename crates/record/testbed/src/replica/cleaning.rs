//! Retention and compaction of a replica.

use super::partition::Partition;
use crate::log::compact::Policy;
use std::io;

impl Partition {
    /// As leader: deletes what is decided and older than `before` (milliseconds), or has at least `bytes` after it. Followers do as
    /// their leader does.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn retain(&self, before: i64, bytes: u64) -> io::Result<()> {
        let mut state = self.lock();
        if state.leader().is_err() {
            return Ok(());
        }
        let decided = state.log.transactions.last_stable(state.watermark);
        let to = state.log.retained_from(before, bytes, decided)?;
        self.begin_at(&mut state, to)
    }

    /// Compacts what is decided, up to the first record of the time `young_from` or later. Returns whether any record was removed.
    ///
    /// # Errors
    /// The disk failed.
    pub(crate) fn compact(
        &self,
        tombstones_before: i64,
        young_from: Option<i64>,
    ) -> io::Result<bool> {
        let mut state = self.lock();
        // Its directory is being removed, and a new file there would make that fail.
        if state.is_retired() {
            return Ok(false);
        }
        let mut decided = state.log.transactions.last_stable(state.watermark);
        if let Some(time) = young_from {
            decided =
                state.log.find_timestamp(time, decided)?.map_or(decided, |(offset, _)| offset);
        }
        let keep_first = self.switches.compact_backwards();
        state.log.compact(decided, Policy { tombstones_before, keep_first })
    }
}
