//! The plans that settings resolve to, and histories in segments.

mod plans;
mod segments;
