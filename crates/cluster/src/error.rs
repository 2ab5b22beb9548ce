//! System errors with context.

use std::fmt::Display;
use std::io;

/// Puts what an error is about before it: `<what>: <error>`. Its kind stays.
pub(crate) fn about(what: impl Display) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{what}: {error}"))
}
