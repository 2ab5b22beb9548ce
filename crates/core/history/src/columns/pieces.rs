//! Reading a history a piece at a time, so that it need not fit into memory.

use super::pairs::Pairing;
use super::{History, HistoryBuilder};
use crate::{Header, Part};
use std::mem::take;
use std::ops::ControlFlow;

/// Receives the pieces of a file in order, and may end the reading. [`History::first`] says where each begins.
pub type EachPiece<'a> = &'a mut dyn FnMut(&History) -> ControlFlow<()>;

/// The approximate memory that the rows of a piece take, in bytes.
const PIECE_BYTES: usize = 8 << 20;

impl HistoryBuilder {
    /// Whether the rows so far are enough for a piece.
    pub fn has_piece(&self) -> bool {
        let h = &self.history;
        28 * h.len() + 20 * h.mops.len() + 16 * h.groups.len() + 400 * h.extras.len() >= PIECE_BYTES
    }

    /// The header of what follows the rows so far.
    pub(crate) fn next_header(&self) -> Header {
        let h = &self.history;
        let part = Part {
            first: h.first().saturating_add(h.len() as u64),
            ..h.header.part.unwrap_or_default()
        };
        Header { part: Some(part), ..h.marked_header().into_owned() }
    }

    /// Drops the rows so far and their extras. Keys, values, functions and polled records keep their ids, since later rows of a file
    /// in columns refer to them.
    pub fn forget_rows(&mut self) {
        let next = HistoryBuilder::new(self.next_header()).history;
        let History { f_table, stretches, keys, value_table, .. } = take(&mut self.history);
        self.history = History { f_table, stretches, keys, value_table, ..next };
        self.pairing = Pairing::default();
        self.refusals.clear();
        self.begin_row();
    }
}
