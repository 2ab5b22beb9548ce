//! Whether the cluster and its clients worked again after faults.

pub mod control;
pub mod elections;
pub mod stalls;
pub mod starvation;
