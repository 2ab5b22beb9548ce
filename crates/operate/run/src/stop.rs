//! Stops a run early.

use perjury_store::RunDir;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// A request to stop a run early: first gracefully, then immediately.
#[derive(Debug, Clone, Default)]
pub struct Stop {
    /// Clients and faults end, and what was acknowledged is read back.
    pub(crate) early: CancellationToken,
    /// Reading back ends, too.
    pub(crate) now: CancellationToken,
}

impl Stop {
    /// Obeys a request in the run's directory, until the result is dropped.
    pub(crate) fn on_request(&self, dir: RunDir) -> AbortOnDropHandle<()> {
        let early = self.early.clone();
        AbortOnDropHandle::new(tokio::spawn(async move {
            while !dir.is_asked_to_stop() {
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
            early.cancel();
        }))
    }

    /// One that follows this, and can be requested by itself.
    pub(crate) fn child(&self) -> Stop {
        Stop { early: self.early.child_token(), now: self.now.child_token() }
    }

    /// Whether a stop was requested.
    #[must_use]
    pub fn is_asked(&self) -> bool {
        self.early.is_cancelled()
    }

    /// Waits until a stop is requested.
    pub async fn asked(&self) {
        self.early.cancelled().await;
    }

    /// Requests a graceful stop; a second call requests an immediate one.
    pub fn ask(&self) {
        if self.early.is_cancelled() {
            self.now.cancel();
        }
        self.early.cancel();
    }
}
