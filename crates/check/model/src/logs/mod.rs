//! The logs: where they begin and end, and what elections, faults, retention and compaction may have taken from them.

pub mod absence;
pub mod elections;
pub mod ends;
mod layer;
pub mod removals;
pub mod scope;
pub mod short_logs;
pub mod sightings;
pub mod starts;
pub mod terms;
pub mod undone_deletions;

pub use layer::Logs;
