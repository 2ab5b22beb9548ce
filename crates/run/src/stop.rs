//! Stops a run early.

use tokio_util::sync::CancellationToken;

/// A request to stop a run early: first gracefully, then immediately.
#[derive(Debug, Clone, Default)]
pub struct Stop {
    /// Clients and faults end, and what was acknowledged is read back.
    pub(crate) early: CancellationToken,
    /// Reading back ends, too.
    pub(crate) now: CancellationToken,
}

impl Stop {
    /// Requests a graceful stop; a second call requests an immediate one.
    pub fn ask(&self) {
        if self.early.is_cancelled() {
            self.now.cancel();
        }
        self.early.cancel();
    }
}
