//! Windows of a history as pages need them: pure functions over a history.
//!
//! The server answers requests from them, and an evidence bundle carries the same data types inside its one-file report, so
//! that the same page shows both. A [`source::Source`] is a history in memory or anything else that provides its operations. No
//! I/O, no clock.

pub mod cluster_timeline;
pub mod filter;
pub mod log;
pub mod operation;
pub mod sample;
pub mod source;
pub mod stalls;
pub mod timeline;

/// The most memory, in bytes, for one window of operations or of a log. A history's values can be arbitrarily long.
pub const WINDOW_BYTES_MAX: usize = 32 << 20;
