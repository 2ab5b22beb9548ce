//! The order of sends and of polls.

pub(crate) mod aborted_skips;
pub(crate) mod int_nonmonotonic_poll;
pub(crate) mod int_nonmonotonic_send;
pub(crate) mod int_poll_skip;
pub(crate) mod int_send_skip;
pub(crate) mod jumps;
pub(crate) mod nonmonotonic_poll;
pub(crate) mod nonmonotonic_send;
pub(crate) mod poll_skip;
pub(crate) mod seeks;
