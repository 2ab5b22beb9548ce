//! What the model shows, in words.

mod events;
pub mod faults;
mod operations;
pub mod share_groups;
pub mod stalls;
