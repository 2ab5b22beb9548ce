//! The cached first screen of a long history's report page: the timeline and the operations that the report mentions. With it the
//! page opens without reading the history.

use super::windows::windows;
use perjury_checker::Report;
use perjury_history::History;
use perjury_store::RunDir;
use perjury_view::operation::{Op, OperationView};
use perjury_view::timeline::timeline;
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

/// Caches the first screen and the window index of a history that has at least this many bytes, or is large once parsed. If caching
/// fails, the page is only slower.
pub fn keep_first_screen(dir: &RunDir, history: &History, report: &Report, bytes_min: u64) {
    let Ok(Some(bytes)) = dir.history_bytes() else { return };
    if bytes < bytes_min && (history.extras_weight() as u64) < bytes_min.max(LONG_HISTORY_BYTES) {
        return;
    }
    if let Err(error) = dir.write_first_screen(&first_screen(history, report, bytes)) {
        tracing::warn!(%error, run = %dir.id(), "cannot cache the first screen of the report");
    }
    if let Err(error) = windows(dir, &AtomicU64::new(0)) {
        tracing::warn!(%error, run = %dir.id(), "cannot cache the index of the history");
    }
}

fn first_screen(history: &History, report: &Report, bytes: u64) -> Value {
    let mut operations: BTreeMap<usize, OperationView> = BTreeMap::new();
    let mut weight = 0;
    let listed = report.story.iter().flat_map(|s| &s.ops);
    let shown = report.anomalies.values().flat_map(|a| &a.examples).flat_map(|e| &e.ops);
    let named = listed.chain(shown);
    for index in named.filter_map(|i| usize::try_from(*i).ok()).filter(|i| *i < history.len()) {
        if operations.len() >= OPERATIONS_MAX || weight > perjury_view::WINDOW_BYTES_MAX {
            break;
        }
        let op = Op::of(history, index);
        operations.entry(op.first()).or_insert_with(|| {
            let view = OperationView::of(history, op, RECORDS_MAX);
            weight += view.weight();
            view
        });
    }
    let Ok(timeline) = timeline(history, None, None, POINTS);
    json!({
        "schema": RunDir::FIRST_SCREEN,
        "history_bytes": bytes,
        "timeline": timeline,
        "operations": operations.into_values().collect::<Vec<_>>(),
    })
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
        keep_first_screen(&dir, &history, &report, text.len() as u64 + 1);
        assert_eq!(dir.first_screen().unwrap(), None);
        keep_first_screen(&dir, &history, &report, 0);
        let kept = dir.first_screen().unwrap().unwrap();
        assert_eq!(kept["history_bytes"], text.len());
        assert!(dir.windows_path().is_file());
        assert_eq!(kept["timeline"]["operations"].as_u64(), Some(report.operations));
        assert!(!kept["operations"].as_array().unwrap().is_empty());
    }
}
