//! The number of a value within its topic-partition.

/// A value of one key: the position in that key's per-value arrays, dense from 0 in order of first appearance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Slot(pub u32);

impl Slot {
    /// The position in per-value arrays.
    pub fn at(self) -> usize {
        self.0 as usize
    }
}
