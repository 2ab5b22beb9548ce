//! Histories whose invocations name their processes and whose completions do not.

use crate::columns::{History, HistoryBuilder, is_answer};
use crate::event::{Kind, Process};
use rustc_hash::FxHashMap;

/// The most open invocations that are searched for a match.
const OPEN_MAX: usize = 256;

/// Gives each completion without a process that of the only open invocation which it can answer.
pub(super) fn attribute(history: History) -> History {
    let has_unnamed = |kind: Kind| {
        (0..history.len()).any(|i| history.kind(i) == kind && history.process(i).is_none())
    };
    if !history.has_invocations() || !has_unnamed(Kind::Ok) || has_unnamed(Kind::Invoke) {
        return history;
    }
    let mut builder = HistoryBuilder::new(history.marked_header().into_owned());
    let mut open: FxHashMap<Process, usize> = FxHashMap::default();
    for (i, mut event) in history.events().enumerate() {
        if event.process.is_none() && open.len() <= OPEN_MAX {
            event.process = asker(&history, &open, i);
        }
        if let Some(process) = event.process.filter(|process| process.is_client()) {
            if event.kind == Kind::Invoke {
                open.insert(process, i);
            } else {
                open.remove(&process);
            }
        }
        builder.push(&event);
    }
    builder.finish()
}

/// The process that this completion belongs to: the only one that invoked its function, or else the only one whose
/// value it fits.
fn asker(history: &History, open: &FxHashMap<Process, usize>, end: usize) -> Option<Process> {
    let mut rows: Vec<usize> =
        open.values().copied().filter(|i| history.f(*i) == history.f(end)).collect();
    if rows.len() > 1
        && let Some(answer) = history.json(end)
    {
        rows.retain(|i| history.json(*i).is_none_or(|asked| is_answer(asked, answer)));
    }
    let [row] = rows[..] else { return None };
    history.process(row)
}
