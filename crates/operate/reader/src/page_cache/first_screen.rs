//! The cached first screen of a long history's report page: the timeline and the operations that the report mentions. With it the
//! page opens without reading the history.

use super::paged::{Paged, PagedError};
use super::windows::windows;
use perjury_checker::Report;
use perjury_render::view::operation::{Op, OperationView};
use perjury_render::view::source::{OpSummary, Source};
use perjury_render::view::timeline::timeline;
use perjury_store::RunDir;
use rustc_hash::FxHashMap;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;

/// The size in bytes below which a history is read without noticeable delay.
pub const LONG_HISTORY_BYTES: u64 = 32 << 20;
/// How many points of the timeline are kept. A page asks for no more at first.
const POINTS: usize = 5000;
/// How many operations are kept, and how many records of each.
const OPERATIONS_MAX: usize = 3000;
const RECORDS_MAX: usize = 200;

/// Caches the first screen and the window index of a history that has at least this many bytes, or whose `extras` take many once they are
/// parsed. If caching fails, the page is only slower.
pub fn keep_first_screen(dir: &RunDir, extras: usize, report: &Report, bytes_min: u64) {
    let Ok(Some(bytes)) = dir.history_bytes() else { return };
    if bytes < bytes_min && (extras as u64) < bytes_min.max(LONG_HISTORY_BYTES) {
        return;
    }
    let made =
        windows(dir, &AtomicU64::new(0)).and_then(|paged| first_screen(&paged, report, bytes));
    match made.map(|screen| dir.write_first_screen(&screen)) {
        Ok(Ok(())) => {}
        Ok(Err(error)) => {
            tracing::warn!(%error, run = %dir.id(), "cannot cache the first screen of the report")
        }
        Err(error) => {
            tracing::warn!(%error, run = %dir.id(), "cannot cache the index of the history")
        }
    }
}

/// The operations that a report names: first those of its story, then those of its examples. Each list ascends, so that it needs
/// every block of the history once at most.
fn named(history: &Paged, report: &Report) -> Result<Vec<Op>, PagedError> {
    let told = report.story.iter().flat_map(|s| &s.ops).map(|row| (*row, false));
    let examples = report.anomalies.values().flat_map(|a| &a.examples);
    let mut is_later: FxHashMap<u64, bool> = FxHashMap::default();
    for (row, later) in told.chain(examples.flat_map(|e| &e.ops).map(|row| (*row, true))) {
        if is_later.len() < OPERATIONS_MAX {
            is_later.entry(row).or_insert(later);
        }
    }
    let mut lists = [Vec::new(), Vec::new()];
    if !is_later.is_empty() {
        history.visit(None, None, &mut |&OpSummary { op, .. }| {
            let rows = op.invoke.into_iter().chain(op.complete);
            if let Some(later) = rows.filter_map(|row| is_later.get(&(row as u64))).min() {
                lists[usize::from(*later)].push(op);
            }
            Ok(())
        })?;
    }
    Ok(lists.concat())
}

fn first_screen(history: &Paged, report: &Report, bytes: u64) -> Result<Value, PagedError> {
    let mut operations: BTreeMap<usize, OperationView> = BTreeMap::new();
    let mut weight = 0;
    for op in named(history, report)? {
        if weight > perjury_render::view::WINDOW_BYTES_MAX {
            break;
        }
        let view = history.view(op, RECORDS_MAX)?;
        weight += view.weight();
        operations.insert(op.first(), view);
    }
    Ok(json!({
        "schema": RunDir::FIRST_SCREEN,
        "history_bytes": bytes,
        "timeline": timeline(history, None, None, POINTS)?,
        "operations": operations.into_values().collect::<Vec<_>>(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use perjury_checker::{Options, check};
    use perjury_sim::Defect;
    use perjury_store::Store;

    #[test]
    fn only_a_long_history_leaves_its_first_screen_and_the_operations_that_the_report_names() {
        let root = tempfile::tempdir().unwrap();
        let store = Store::open(root.path()).unwrap();
        let dir = store.create_run("a", chrono::Utc::now()).unwrap();
        let defects = vec!["lose-acked".parse::<Defect>().unwrap()];
        let options = perjury_sim::Options { defects, ..perjury_sim::Options::sized(2000, 3) };
        let (history, _) = perjury_sim::generate(&options);
        let mut text = Vec::new();
        perjury_history::jsonl::write(&history, &mut text).unwrap();
        std::fs::write(dir.history_path(), &text).unwrap();
        let report = check(&history, &Options::default());
        keep_first_screen(&dir, 0, &report, text.len() as u64 + 1);
        assert_eq!(dir.first_screen().unwrap(), None);
        keep_first_screen(&dir, 0, &report, 0);
        let kept = dir.first_screen().unwrap().unwrap();
        assert_eq!(kept["history_bytes"], text.len());
        assert!(dir.windows_path().is_file());
        assert_eq!(kept["timeline"]["operations"].as_u64(), Some(report.operations));
        let examples = report.anomalies.values().flat_map(|a| &a.examples).flat_map(|e| &e.ops);
        let rows = report.story.iter().flat_map(|s| &s.ops).chain(examples);
        let ops = rows.map(|row| Op::of(&history, usize::try_from(*row).unwrap()));
        let views = BTreeMap::from_iter(
            ops.map(|op| (op.first(), OperationView::of(&history, op, RECORDS_MAX))),
        );
        assert!(views.len() > 1);
        assert_eq!(kept["operations"], json!(Vec::from_iter(views.values())));
    }
}
