//! The brokers: their processes, their faults, and which of them led each partition with which log.

pub mod builder;
pub mod cluster;
pub mod data_loss;
pub mod exposure;
pub mod faults;
pub mod leader_changes;
pub mod leaders;
pub mod processes;
pub mod replicas;
pub mod stack_traces;
pub mod stored;
