//! The operation indices of imported histories.

use crate::read_error::{Fault, ReadErrorKind};

/// Tracks the indices of an imported history. They may be absent, and parts of a history keep the numbers of the whole,
/// so gaps are allowed. But every analysis relies on the order of operations, so an index that is not above the previous
/// one is an error.
#[derive(Debug, Default)]
pub(crate) struct Numbering {
    last: Option<i64>,
}

impl Numbering {
    /// Whether any operation had an index.
    pub(crate) fn is_used(&self) -> bool {
        self.last.is_some()
    }

    /// Takes the next index, which is at this byte.
    pub(crate) fn next(&mut self, index: i64, at: usize) -> Result<(), Fault> {
        // -1 is how Jepsen marks an operation that it has not numbered yet.
        if index < 0 {
            return Ok(());
        }
        match self.last.replace(index) {
            Some(before) if index <= before => {
                Err(Fault { at, kind: ReadErrorKind::ReversedIndex { index, before } })
            }
            _ => Ok(()),
        }
    }
}
