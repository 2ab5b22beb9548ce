//! Tests of the router without a socket, and of the server where sockets matter.
#![expect(clippy::unwrap_used, reason = "the helpers of a test fail it by panicking")]

mod access;
mod api;
mod campaigns;
mod crowd;
mod described;
mod evidence;
mod paged;
mod private_plans;
mod security;
mod support;
mod table;
mod uploads;
