//! The operation indices of imported histories.

use crate::read_error::{Fault, ReadErrorKind};

/// Follows the indices of a foreign history. They may be absent, and parts of a history keep the numbers of the whole, so
/// gaps say nothing; but every analysis goes by the order of operations, so an index that is not above the one before is
/// a flaw.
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
