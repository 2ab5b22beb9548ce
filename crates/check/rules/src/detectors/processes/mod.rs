//! What brokers and clients did to their processes and to the protocol.

pub(crate) mod broker_crash;
pub mod broker_exception;
pub(crate) mod client_crash;
pub(crate) mod client_freeze;
pub(crate) mod invalid_response;
