//! What differs between Linux and macOS.

/// Returns this value on Linux, unless the portable means were asked for. The code after it is the portable one.
macro_rules! on_linux {
    ($value:expr) => {
        #[cfg(target_os = "linux")]
        if !$crate::is_portable() {
            return $value;
        }
    };
}

pub mod crash;
mod extents;
pub mod files;
pub mod memory;
pub mod namespaces;
pub mod processes;
pub mod sockets;
pub mod spill;
pub mod text;
mod write_trap;

pub use extents::OnDisk;
pub use write_trap::WriteTrap;

use std::io;
use std::sync::LazyLock;

/// The variable that makes Linux use only the means that macOS has too.
pub const PORTABLE: &str = "PERJURY_PORTABLE";

/// Whether only the portable means are used.
#[must_use]
pub fn is_portable() -> bool {
    static IS_ASKED: LazyLock<bool> =
        LazyLock::new(|| std::env::var_os(PORTABLE).is_some_and(|value| value == "1"));
    !cfg!(target_os = "linux") || *IS_ASKED
}

/// Something for which there are no portable means.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{0} needs Linux")]
pub struct NeedsLinux(pub &'static str);

impl From<NeedsLinux> for io::Error {
    fn from(error: NeedsLinux) -> io::Error {
        io::Error::new(io::ErrorKind::Unsupported, error)
    }
}

/// Checks that Linux's own means can be used for `what`.
///
/// # Errors
/// The sentence for the user, if they cannot.
pub fn require_linux(what: &'static str) -> Result<(), NeedsLinux> {
    if is_portable() { Err(NeedsLinux(what)) } else { Ok(()) }
}
