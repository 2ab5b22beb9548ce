//! Waiting for too long.

pub(crate) mod availability_gap;
pub(crate) mod durations;
pub(crate) mod missed_failover;
pub(crate) mod never_recovered;
pub(crate) mod slow_election;
pub(crate) mod starved_partition;
pub(crate) mod stuck;
pub(crate) mod stuck_broker;
pub(crate) mod stuck_client;
