//! Cleans up what killed commands left on the machine.

use perjury_cluster::undo::{self, UndoOutcome};
use perjury_run::Console;
use std::path::Path;

/// Undoes what killed runs, doctors and trials have left on the machine, whatever store they used, and lists what runs
/// of this store have left in clusters.
pub(crate) fn undo(store: &Path, console: &dyn Console) {
    for (journal, undone) in undo::replay_left(store) {
        for one in undone {
            let done = match one.outcome {
                UndoOutcome::NothingLeft | UndoOutcome::InUse => continue,
                UndoOutcome::Resumed => "goes on".to_owned(),
                UndoOutcome::Killed => "killed".to_owned(),
                UndoOutcome::Removed => "removed".to_owned(),
                UndoOutcome::Failed(error) => format!("cannot be cleaned up: {error}"),
            };
            // A run keeps its journal among its files.
            let by = journal.parent().filter(|_| journal.ends_with(undo::FILE_NAME));
            let by = by.map_or("a trial".to_owned(), |run| run.display().to_string());
            console.print(&format!("left by {by}: {}: {done}", one.entry.action));
        }
    }
    for line in perjury_run::topics_left(store) {
        console.print(&line);
    }
}
