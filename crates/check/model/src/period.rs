//! Times on the clock of a history.

/// The time between two instants, both included, in nanoseconds on the history's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// Its beginning.
    pub from: i64,
    /// Its end.
    pub to: i64,
}

impl Period {
    /// The whole history, for events whose times are not known.
    pub const ALWAYS: Period = Period { from: i64::MIN, to: i64::MAX };

    /// Whether the two have an instant in common.
    #[must_use]
    pub fn overlaps(self, other: Period) -> bool {
        self.from <= other.to && other.from <= self.to
    }
}
