//! The consumers: their groups, assignments, commits and positions.

pub mod after_seeks;
pub mod assignments;
pub mod commits;
pub mod deliveries;
pub mod expiry;
pub mod keeping;
mod layer;
pub mod low_offsets;
pub mod members;
pub mod observed;
pub mod ownership;
pub mod position_commits;
pub mod positions;
pub mod seeks;
pub mod walk;

pub use layer::{Consumers, rows_in};
