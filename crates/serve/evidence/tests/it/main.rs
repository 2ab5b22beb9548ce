//! Evidence: made, verified, and tampered with.

mod evidence;
mod filtered;
mod forgery;
mod histories;
mod support;
mod tampering;
