//! What became of each acknowledged record.

pub mod last_values;
mod layer;
pub mod ledger;
pub mod losses;
pub mod passed_over;
pub mod reads;
pub mod rollback;
pub mod versions;

pub use layer::Losses;
