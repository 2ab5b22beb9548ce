//! System errors with context.

use std::fmt::Display;
use std::io;

/// Adds context to an error: `<what>: <error>`. Its kind is preserved.
pub(crate) fn about(what: impl Display) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{what}: {error}"))
}
