//! Transactions, and the cycles of dependencies between operations.

pub mod cycles;
pub mod dependencies;
pub(crate) mod exactly_once_violation;
pub(crate) mod g1a;
pub(crate) mod hanging_transaction;
pub(crate) mod hidden_reads;
pub(crate) mod missing_outputs;
pub(crate) mod precommitted_read;
pub(crate) mod torn_transaction;
pub mod zombie_write;
