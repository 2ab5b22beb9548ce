//! The judgement: which cases are violations, which are legal, and which the history leaves open.

pub mod contract;
mod grounds;
pub mod judge;
pub mod judged;
