//! Checks the history of a long run in memory if it fits, and from disk otherwise.

use crate::console::Console;
use bytesize::ByteSize;
use perjury_cluster::doctor;

/// How many bytes to allow for an event. That is generous: `web/manual/benchmarks.md` has what an operation, two events, takes.
const BYTES_AN_EVENT: u64 = 150;

/// Leaves half of the free memory to others when a history of this many events would take more: from now on, data beyond that
/// limit spills to disk.
pub(crate) fn limit(events: u64, console: &dyn Console) {
    let Some(free) = doctor::free_memory() else { return };
    let (needed, most) = (events.saturating_mul(BYTES_AN_EVENT), free / 2);
    if needed <= most {
        return;
    }
    let folder = perjury_spill::folder();
    console.print(&format!(
        "the check takes about {} and may use {} of memory: the rest is kept in {}",
        ByteSize::b(needed),
        ByteSize::b(most),
        folder.display()
    ));
    if let Err(error) = perjury_spill::start(usize::try_from(most).unwrap_or(usize::MAX), &folder) {
        tracing::warn!(%error, "the history is checked in memory");
    }
}
