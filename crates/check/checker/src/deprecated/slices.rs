//! Slices of a history, merged in any grouping. A [`Summary`] only keeps track of its rows: [`Summary::finish`] does the whole
//! check.

use crate::check::check;
use crate::options::Options;
use crate::report::Report;
use perjury_history::History;
use std::ops::Range;

/// Why slices do not fit together.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SliceError {
    /// The second slice does not begin where the first ends.
    #[error("rows {0:?} do not begin where rows {1:?} end; merge neighbours in order")]
    Apart(Range<usize>, Range<usize>),
    /// The summary is not that of the whole history.
    #[error("rows {0:?} of {1} are summarised; merge the summaries of all rows first")]
    Incomplete(Range<usize>, usize),
}

/// One slice of a history.
#[derive(Debug)]
pub struct Summary {
    rows: Range<usize>,
}

impl Summary {
    /// These rows of a history, as far as it has them.
    pub fn of(history: &History, rows: Range<usize>) -> Self {
        let end = rows.end.min(history.len());
        Summary { rows: rows.start.min(end)..end }
    }

    /// The rows of the slice.
    pub fn rows(&self) -> Range<usize> {
        self.rows.clone()
    }

    /// Both slices as one. Associative; both must come from one history.
    ///
    /// # Errors
    /// If `next` does not begin where this slice ends.
    pub fn merge(self, next: Summary) -> Result<Summary, SliceError> {
        if next.rows.start != self.rows.end {
            return Err(SliceError::Apart(next.rows, self.rows));
        }
        Ok(Summary { rows: self.rows.start..next.rows.end })
    }

    /// The report of [`check`] on the history.
    ///
    /// # Errors
    /// If this is not the summary of all rows.
    pub fn finish(self, history: &History, options: &Options) -> Result<Report, SliceError> {
        if self.rows != (0..history.len()) {
            return Err(SliceError::Incomplete(self.rows, history.len()));
        }
        Ok(check(history, options))
    }
}
