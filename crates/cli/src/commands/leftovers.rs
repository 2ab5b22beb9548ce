//! Cleans up what killed commands left on the machine.

use perjury_cluster::doctor::{Finding, Severity};
use perjury_cluster::undo::{self, Left, UndoOutcome};
use perjury_cluster::{LikelyCause, Program};
use perjury_run::Console;
use std::path::Path;

/// Undoes what killed runs, doctors and trials have left on the machine, whatever store they used, and lists what runs
/// of this store have left in clusters. What may still be on the machine is an error.
pub(crate) fn clean_up(store: &Path) -> Vec<Finding> {
    let finding = |severity, text: String, fix: &str| {
        Finding::new(severity, LikelyCause::known("leftover", text, fix))
    };
    // A run of an earlier release may just have been copied in, with its journal.
    perjury_store::migrate_runs(store);
    let mut all = Vec::new();
    for Left { journal, undone, doubt } in undo::replay_left(store) {
        // A run keeps its journal among its files.
        let by = journal.parent().filter(|_| journal.ends_with(undo::FILE_NAME));
        let by = by.map_or("a trial".to_owned(), |run| run.display().to_string());
        for one in undone {
            let text = |done: &str| format!("left by {by}: {}: {done}", one.entry.action);
            let cleaned = |done| finding(Severity::Warning, text(done), "nothing to do");
            all.push(match &one.outcome {
                UndoOutcome::NothingLeft | UndoOutcome::InUse => continue,
                UndoOutcome::Resumed => cleaned("resumed"),
                UndoOutcome::Killed => cleaned("killed"),
                UndoOutcome::Removed => cleaned("removed"),
                UndoOutcome::Failed(error) => {
                    let text = text(&format!("cannot be cleaned up: {error}"));
                    finding(Severity::Error, text, "remove it yourself")
                }
            });
        }
        if let Some(doubt) = doubt {
            let text = format!("cannot tell what was left by {by}: {doubt}");
            let fix = "undo any changes listed in the journal that are still in effect, and delete the journal";
            all.push(finding(Severity::Error, text, fix));
        }
    }
    all.extend(Program::kill_orphans().into_iter().map(|pid| {
        let text = format!("left by a trial: process {pid} of an application: killed");
        finding(Severity::Warning, text, "nothing to do")
    }));
    let topics = perjury_run::topics_left(store).into_iter();
    all.extend(topics.map(|text| {
        finding(Severity::Warning, text, "nothing to do, unless these topics are in the way")
    }));
    all
}

/// Does [`clean_up`], and prints what it found.
pub(crate) fn undo(store: &Path, console: &dyn Console) {
    for finding in clean_up(store) {
        console.print(&finding.what);
    }
}
