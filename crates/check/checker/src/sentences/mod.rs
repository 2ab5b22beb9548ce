//! What the model shows, in words.

mod events;
pub(crate) mod faults;
mod operations;
pub(crate) mod share_groups;
pub(crate) mod stalls;
