//! Reports a crash of librdkafka, which runs in the process of its run.
//!
//! The crashed process leaves a note in the run's directory. Whoever salvages the run moves the note into the history: the parent of a
//! campaign's run, or else `perjury run` itself, which starts again for that.

use crate::trace;
use perjury_history::witness::Testimony;
use perjury_platform::crash::{Crash, CrashNotes, restart_after_crash};
use perjury_store::RunDir;
use perjury_worker::witness::LastResponse;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

const NOTE: &str = "crash.txt";
/// The variable that names the crashed run, as NAME/TIME, to the program that starts again.
pub const CRASHED_RUN: &str = "PERJURY_CRASHED_RUN";

static STARTS_AGAIN: AtomicBool = AtomicBool::new(false);

/// From now on, a crash during a run starts this program again with [`CRASHED_RUN`]. Only for a program that makes one run.
pub fn start_again_after_a_crash() {
    STARTS_AGAIN.store(true, Ordering::Relaxed);
}

/// Has a crash noted in the directories of these runs, until the result is dropped.
pub(crate) fn note_in(runs: &[&RunDir]) -> io::Result<CrashNotes> {
    if let Some(run) = runs.first().filter(|_| STARTS_AGAIN.load(Ordering::Relaxed)) {
        restart_after_crash(CRASHED_RUN, &run.id().to_string())?;
    }
    CrashNotes::arm(runs.iter().map(|run| run.path().join(NOTE)).collect())
}

/// Moves the note of a crash into the run's history, if there is one. Returns why the run has ended.
pub(crate) fn record(dir: &RunDir) -> Option<String> {
    let note = dir.path().join(NOTE);
    let crash = Crash::read(&note);
    // An empty note is left by a process that was killed.
    let _ = std::fs::remove_file(note);
    let Crash { signal, thread, last_event } = crash?;
    let why = format!("its process crashed with {signal} in the thread {thread}");
    let rows = LastResponse(last_event).testimony().into_iter();
    let rows = rows.chain([Testimony::LibraryCrashed { signal, thread }]);
    if let Err(error) = trace::read(dir).and_then(|(history, _)| trace::append(dir, &history, rows))
    {
        tracing::warn!(%error, "the history will lack the crash");
    }
    Some(why)
}
