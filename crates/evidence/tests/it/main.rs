//! Evidence: made, verified, and tampered with.

mod evidence;
mod forgery;
mod histories;
mod support;
mod tampering;
