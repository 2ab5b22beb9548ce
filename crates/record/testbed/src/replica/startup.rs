//! The start of a node under [`Bug::RecoverySkipped`](crate::Bug::RecoverySkipped).

use std::fs;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use crate::control::plane::ControlPlane;

/// The file that exists while a node starts.
const STARTING_FILE: &str = "starting";

/// How often the lease is looked at.
const LEASE_POLL: Duration = Duration::from_millis(10);

/// Notes on disk that the node is starting, until `time` after its first lease. Returns whether the start before was cut short.
///
/// # Errors
/// The file cannot be written.
pub(super) fn begin(plane: &Arc<ControlPlane>, time: Duration) -> io::Result<bool> {
    let path = plane.config.data_dir.join(STARTING_FILE);
    let was_interrupted = path.exists();
    fs::write(&path, [])?;
    let plane = Arc::clone(plane);
    tokio::spawn(async move {
        while !plane.lease.is_valid() {
            tokio::time::sleep(LEASE_POLL).await;
        }
        tokio::time::sleep(time).await;
        if let Err(error) = fs::remove_file(&path) {
            tracing::error!(%error, "the end of the start cannot be noted");
        }
    });
    Ok(was_interrupted)
}
