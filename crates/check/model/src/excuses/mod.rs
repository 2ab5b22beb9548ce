//! Why a case may be no violation: moves of the specification, each with its event.

pub mod event;
pub mod excuse;
pub mod jumps;
pub mod slices;
pub mod writes;
