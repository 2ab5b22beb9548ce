//! What earlier releases exported, in terms of what replaced it.

use crate::columns::RecordsRef;
use crate::intern::ValueId;

impl RecordsRef<'_> {
    /// The value of record `i`. Panics beyond the last record.
    #[deprecated(since = "0.2.0", note = "use `iter`")]
    pub fn value(&self, i: usize) -> ValueId {
        match self.rest(i).iter().next() {
            Some((_, value)) => value,
            None => panic!("record {i} of {}", self.len()),
        }
    }
}
