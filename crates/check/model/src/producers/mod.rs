//! The producers: their transactions and transactional ids, and when they could write.

pub mod excuses;
pub mod inits;
mod layer;
pub mod outages;
pub mod progress;
pub mod transactions;

pub use layer::Producers;
