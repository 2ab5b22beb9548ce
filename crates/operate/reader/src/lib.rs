//! Reads the history of a run without holding it in memory: by an index if it is long, and row by row while it grows.

mod follow;
mod page_cache;

pub use follow::Follower;
pub use page_cache::first_screen::{LONG_HISTORY_BYTES, keep_first_screen};
pub use page_cache::paged::{Paged, PagedError};
pub use page_cache::windows::{windows, windows_so_far};
