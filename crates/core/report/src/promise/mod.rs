//! The promises of a cluster as its users ask about them, and the result that a check gives each.

mod breaches;
mod conclusion;
mod result;
mod results;
mod table;

pub use conclusion::NOTHING_TESTED;
pub use result::{Breach, Damage, Lack, Occasions, PromiseResult};
pub use results::Results;
pub use table::Promise;
