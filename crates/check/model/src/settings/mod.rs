//! The settings of topics and clients, and what they promise.

pub mod in_force;
pub mod producers;
pub mod promises;
pub mod risks;
pub mod sends;
