//! Reading block by block gives the same results as the whole history in memory, and reads no more than it needs.

use super::*;
use crate::{windows, windows_so_far};
use perjury_history::{Kind, Process, jsonl};
use perjury_render::view::filter::{Ended, Filter, ProcessFilter, search};
use perjury_render::view::log::log;
use perjury_render::view::timeline::timeline;
use perjury_sim::{Defect, Options};
use perjury_store::Store;
use serde::Serialize;
use serde_json::{Value, json};
use std::fs;
use std::sync::atomic::Ordering;

const SEED: u64 = 20_261_123;

fn json(of: &impl Serialize) -> Value {
    serde_json::to_value(of).unwrap()
}

fn text_of(history: &History) -> Vec<u8> {
    let mut text = Vec::new();
    jsonl::write(history, &mut text).unwrap();
    text
}

/// A run that has this history.
fn run_of(text: &[u8]) -> (tempfile::TempDir, RunDir) {
    let root = tempfile::tempdir().unwrap();
    let run = Store::open(root.path()).unwrap().create_run("a", chrono::Utc::now()).unwrap();
    fs::write(run.history_path(), text).unwrap();
    (root, run)
}

fn made(text: &[u8], block_bytes: usize) -> Result<Paged, PagedError> {
    let (_root, run) = run_of(text);
    let (index, read) = (tempfile::tempfile().unwrap(), AtomicU64::new(0));
    Paged::make(&run, text.len() as u64, index, block_bytes, &read)
}

fn paged(text: &[u8], block_bytes: usize) -> Paged {
    made(text, block_bytes).unwrap()
}

fn whole(text: &[u8]) -> History {
    jsonl::read(text, "h", &jsonl::ReadOptions::default()).unwrap()
}

fn simulated(operations: u64, seed: u64) -> Vec<u8> {
    let defects = vec!["lose-acked".parse::<Defect>().unwrap()];
    let options = Options { defects, ..Options::sized(operations, seed) };
    text_of(&perjury_sim::generate(&options).0)
}

/// Pseudo-random numbers, the same each time.
fn drawn(state: &mut u64, below: i64) -> i64 {
    *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
    i64::try_from(*state >> 33).unwrap() % below.max(1)
}

#[test]
fn windows_are_those_of_the_whole_history() {
    let text = simulated(4000, SEED);
    let history = whole(&text);
    let mut state = SEED;
    for block_bytes in [3000, 40_000, 1 << 20] {
        let paged = paged(&text, block_bytes);
        let Ok(all) = timeline(&history, None, None, 300);
        assert_eq!(json(&timeline(&paged, None, None, 300).unwrap()), json(&all));
        let duration = json(&all)["duration"].as_i64().unwrap();
        for _ in 0..20 {
            let from = drawn(&mut state, duration);
            let to = from + drawn(&mut state, duration / 5);
            let points = usize::try_from(drawn(&mut state, 400)).unwrap();
            let Ok(wanted) = timeline(&history, Some(from), Some(to), points);
            let found = timeline(&paged, Some(from), Some(to), points).unwrap();
            assert_eq!(json(&found), json(&wanted), "{block_bytes} {from} {to} {points}");
        }
        for key in ["0", "1", "orders-0", "none"] {
            let from = drawn(&mut state, 300);
            let to = from + drawn(&mut state, 200);
            let found = paged.log(key, from, to).unwrap();
            assert_eq!(json(&found), json(&log(&history, key, from, to)), "{key} {from} {to}");
        }
        for _ in 0..60 {
            let row = usize::try_from(drawn(&mut state, 7000)).unwrap() % history.len();
            let op = paged.op(row).unwrap().unwrap();
            assert_eq!(op, Op::of(&history, row), "{block_bytes} {row}");
            let wanted = OperationView::of(&history, op, 50);
            assert_eq!(json(&paged.view(op, 50).unwrap()), json(&wanted));
        }
        assert_eq!(paged.op(history.len()).unwrap(), None);
    }
}

#[test]
fn searches_find_what_a_search_in_memory_finds() {
    let text = simulated(3000, SEED + 1);
    let history = whole(&text);
    let paged = paged(&text, 20_000);
    let key = history.key(perjury_history::KeyId(0)).to_string();
    let sent = (0..history.len()).find_map(|i| {
        let Ok(event) = serde_json::to_value(history.event(i)) else { return None };
        (event["f"] == "send" && event["type"] == "ok").then(|| event["value"][0][2].clone())
    });
    let sent = sent.unwrap();
    let filters = [
        Filter::default(),
        Filter { who: ProcessFilter::All, ..Filter::default() },
        Filter { who: ProcessFilter::One(Process::Client(1)), ..Filter::default() },
        Filter { f: Some("poll".into()), since: Some(1_000_000), ..Filter::default() },
        Filter { ended: Some(Ended::Open), ..Filter::default() },
        Filter { ended: Some(Ended::As(Kind::Info)), ..Filter::default() },
        Filter { key: Some(key.clone()), ..Filter::default() },
        Filter { key: Some(key.clone()), offset: Some(17), ..Filter::default() },
        Filter { offset: sent[0].as_i64(), ..Filter::default() },
        Filter { value: Some(sent[1].to_string()), ..Filter::default() },
        Filter { value: Some("never sent".into()), ..Filter::default() },
        Filter { error: Some("TIME".into()), ..Filter::default() },
        Filter { key: Some("no such key".into()), ..Filter::default() },
        Filter { until: Some(5_000_000), f: Some("send".into()), ..Filter::default() },
    ];
    let mut found_any = 0;
    for filter in filters {
        for (from, limit) in [(0, 10), (2000, 50)] {
            let Ok(wanted) = search(&history, &filter, from, limit);
            let found = search(&paged, &filter, from, limit).unwrap();
            assert_eq!(found, wanted, "{filter:?} {from}");
            found_any += usize::from(wanted.total > 0);
        }
    }
    assert!(found_any >= 16, "{found_any}");
}

#[test]
fn a_window_reads_its_own_blocks_and_operations_alone() {
    let text = simulated(20_000, SEED + 2);
    let paged = paged(&text, 32 << 10);
    assert!(paged.head.blocks.len() > 60, "{}", paged.head.blocks.len());
    let parsed = || paged.kept.lock().len();
    let all = json(&timeline(&paged, None, None, 10).unwrap());
    assert_eq!(parsed(), 0, "a timeline comes from the index alone");

    // The final reads take most of the time, so the window is widened until something happens in it.
    let from = json(&paged.view(paged.op(12_345).unwrap().unwrap(), 1).unwrap());
    assert!(parsed() <= 2);
    let from = from["invoke"]["time"].as_i64().unwrap();
    let counted = |to: i64| {
        let mut looked = 0;
        let mut count = |_: &OpSummary| {
            looked += 1;
            Ok(())
        };
        paged.visit(Some(from), Some(to), &mut count).unwrap();
        let window = json(&timeline(&paged, Some(from), Some(to), 5000).unwrap());
        (window["operations"].as_u64().unwrap(), looked)
    };
    let mut to = from + all["duration"].as_i64().unwrap() / 100_000 + 1;
    let (mut operations, mut looked) = counted(to);
    for _ in 0..30 {
        if operations > 50 {
            break;
        }
        to += to - from;
        (operations, looked) = counted(to);
    }
    assert!((51..2000).contains(&operations), "{operations}");
    assert!(looked < 5_000, "{looked} looked at for {operations} operations, of 20,000");

    let since = Filter { since: Some(from), until: Some(to), ..Filter::default() };
    for op in search(&paged, &since, 0, 50).unwrap().operations {
        paged.view(op, 100).unwrap();
    }
    let before = parsed();
    assert!(before < KEPT_BLOCKS, "{before} blocks for a page of operations");
    let nowhere = Filter { value: Some("123456789123".into()), ..Filter::default() };
    assert_eq!(search(&paged, &nowhere, 0, 10).unwrap().total, 0);
    assert!(parsed() <= before + 2, "blocks that do not show a value are not parsed");
}

#[test]
fn an_index_of_another_history_or_half_an_index_is_none() {
    let text = simulated(200, SEED + 3);
    let (_root, run) = run_of(&text);
    windows(&run, &AtomicU64::new(0)).unwrap();
    let index = fs::read(run.windows_path()).unwrap();
    let open = |text: &[u8], index: &[u8]| {
        fs::write(run.history_path(), text).unwrap();
        fs::write(run.windows_path(), index).unwrap();
        Paged::open(&run, File::open(run.windows_path()).unwrap()).unwrap().is_some()
    };
    assert!(open(&text, &index));
    let mut longer = text.clone();
    longer.extend(b"\n");
    assert!(!open(&longer, &index));
    let mut other = text.clone();
    *other.last_mut().unwrap() = b' ';
    assert!(!open(&other, &index));
    assert!(!open(&text, &index[..index.len() - 1]));
    assert!(!open(&text, b""));
    let mut bent = index.clone();
    let at = bent.len() - 60;
    bent[at] ^= 1;
    assert!(!open(&text, &bent));
}

#[test]
fn torn_flawed_and_empty_histories_are_told_apart() {
    let header = json!({"perjury": "history", "format": "1.0"});
    let good = format!("{header}\n{}\n{}", row(0), row(1));
    let torn = paged(format!("{good}{{\"index\":2,\"ti").as_bytes(), 64);
    assert_eq!(search(&torn, &Filter::default(), 0, 9).unwrap().total, 2);
    let none = paged(format!("{header}\n").as_bytes(), 64);
    assert_eq!(none.op(0).unwrap(), None);
    let flawed = made(format!("{good}{}", row(7)).as_bytes(), 64).unwrap_err();
    assert!(flawed.to_string().contains("line 5"), "{flawed}");
    assert!(flawed.to_string().contains("index 7"), "{flawed}");
    let headless = made(row(0).as_bytes(), 64).unwrap_err();
    assert!(headless.to_string().contains("line 1"), "{headless}");
}

fn row(i: u64) -> String {
    format!(
        "{{\"index\":{i},\"time\":{i},\"process\":{i},\"type\":\"invoke\",\"f\":\"poll\",\"value\":[[\"poll\"]]}}\n"
    )
}

#[test]
fn an_index_is_made_once_and_anew_for_a_changed_history() {
    let (_root, run) = run_of(b"");
    let open = || windows(&run, &AtomicU64::new(0));
    let total = || search(&open().unwrap(), &Filter::default(), 0, 9).unwrap().total;
    assert!(open().is_err(), "there is no history");
    let head = "{\"perjury\":\"history\",\"format\":\"1.0\"}\n".to_owned();
    fs::write(run.history_path(), head.clone() + &row(0)).unwrap();
    assert_eq!(total(), 1);
    let made = fs::metadata(run.windows_path()).unwrap().modified().unwrap();
    assert_eq!(total(), 1);
    assert_eq!(fs::metadata(run.windows_path()).unwrap().modified().unwrap(), made);
    fs::write(run.history_path(), head.clone() + &row(0) + &row(1)).unwrap();
    assert_eq!(total(), 2);
    fs::write(run.windows_path(), "half an index").unwrap();
    assert_eq!(total(), 2);
    fs::write(run.history_path(), head + &row(0) + "{\"index\":1}\n").unwrap();
    assert!(open().unwrap_err().to_string().contains("line 3"));
    let names = fs::read_dir(run.path()).unwrap().map(|e| e.unwrap().file_name());
    let left: Vec<String> = names.map(|n| n.into_string().unwrap()).collect();
    assert!(!left.iter().any(|n| n.starts_with(".windows")), "no temporary file stays: {left:?}");
}

/// A run in progress appends to its history while windows of what was there are read.
#[test]
fn windows_of_a_growing_history_are_those_of_its_beginning() {
    let (_root, run) = run_of(b"");
    let mut text = "{\"perjury\":\"history\",\"format\":\"1.0\"}\n".to_owned() + &row(0) + &row(1);
    text.push_str("{\"index\":2,\"time\":2,\"proc");
    fs::write(run.history_path(), &text).unwrap();
    let read = AtomicU64::new(0);
    let so_far = windows_so_far(&run, text.len() as u64, &read).unwrap();
    assert_eq!(read.load(Ordering::Relaxed), text.len() as u64);
    fs::write(
        run.history_path(),
        text + "ess\":2,\"type\":\"invoke\",\"f\":\"poll\",\"value\":[[\"poll\"]]}\n",
    )
    .unwrap();
    assert_eq!(search(&so_far, &Filter::default(), 0, 9).unwrap().total, 2);
    let whole = windows(&run, &AtomicU64::new(0)).unwrap();
    assert_eq!(search(&whole, &Filter::default(), 0, 9).unwrap().total, 3);
    let names: Vec<_> = fs::read_dir(run.path()).unwrap().map(|e| e.unwrap().file_name()).collect();
    assert!(!names.iter().any(|n| n.to_string_lossy().starts_with(".tmp")), "{names:?}");
}
