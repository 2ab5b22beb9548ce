//! Runs that last days: their plans, what a recorder leaves when it is killed at random moments, and what pages show.
//!
//! The recorder is this test binary, started again as a child. It prints each recorded event on its standard output.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on panics")]

use perjury_history::{
    Event, F, Header, History, KeyId, Kind, Mop, Payload, Process, ReadOptions, Scalar, jsonl,
};
use perjury_reader::{Follower, windows};
use perjury_render::view::filter::{Filter, search};
use perjury_render::view::log::log;
use perjury_render::view::operation::{Op, OperationView};
use perjury_render::view::timeline::timeline;
use perjury_run::{Author, Clusters, Settings};
use perjury_sim::in_parts;
use perjury_store::Store;
use perjury_worker::recorder::{Draft, Recorder};
use serde::Serialize;
use serde_json::Value;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Instant;

const FOLDER: &str = "PERJURY_TEST_FOLDER";
const KILLS: u64 = 20;
const SEED: u64 = 20_261_223;
const SEGMENT_BYTES: u64 = 20_000;

fn sent(process: u32, kind: Kind, value: i64) -> Draft {
    let offset = (kind == Kind::Ok).then_some(Some(value));
    let mop = Mop::Send { key: "t-0".into(), value: Scalar::Int(value), offset };
    Draft::new(Process::Client(process), kind, F::Send, Payload::Mops(vec![mop]))
}

/// The recorder, when this binary was started as one: three clients record for ever, and the history is flushed all the time.
#[test]
#[ignore = "another test starts it as a process"]
fn recorder() {
    let folder = std::env::var_os(FOLDER).expect("the folder of the test that starts this");
    let path = Path::new(&folder).join("history.jsonl");
    let recorder = Recorder::create(&path, &Header::default(), Instant::now()).unwrap();
    let recorder = Arc::new(recorder.with_segments(SEGMENT_BYTES));
    std::thread::scope(|scope| {
        for process in 0..3 {
            let recorder = &recorder;
            scope.spawn(move || {
                for round in 0..i64::from(i32::MAX) {
                    let value = i64::from(process) + 3 * round;
                    for kind in [Kind::Invoke, Kind::Ok] {
                        let (index, _) = recorder.record(sent(process, kind, value)).unwrap();
                        // One write, so that lines of clients do not mix.
                        let line = format!("\nrecorded {index} {value}\n");
                        std::io::stdout().write_all(line.as_bytes()).unwrap();
                    }
                }
            });
        }
        loop {
            recorder.sync().unwrap();
        }
    });
}

/// Index and value of an event that the recorder says it recorded.
fn told(line: &str) -> Option<(usize, i64)> {
    let (index, value) = line.strip_prefix("recorded ")?.split_once(' ')?;
    Some((index.parse().ok()?, value.parse().ok()?))
}

fn value(event: &Event) -> i64 {
    let Payload::Mops(mops) = &event.value else { panic!("{event:?}") };
    let [Mop::Send { value, .. }] = mops.as_slice() else { panic!("{event:?}") };
    value.as_int().unwrap()
}

#[test]
fn killed_at_twenty_random_moments_a_recorder_has_lost_nothing_that_it_acknowledged() {
    let (mut state, mut columns) = (SEED, 0);
    println!("seed {SEED}");
    for kill in 0..KILLS {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let moment = usize::try_from(state >> 33).unwrap() % 12_000;
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("history.jsonl");
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "segments::recorder", "--ignored", "--nocapture"])
            .env(FOLDER, folder.path())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines().map_while(Result::ok);
        let mut follower = Follower::new(&path);
        let mut followed = Vec::new();
        let mut recorded: Vec<(usize, i64)> = Vec::new();
        while recorded.len() <= moment {
            let before = recorded.len();
            recorded.extend(lines.by_ref().filter_map(|line| told(&line)).take(500));
            assert!(recorded.len() > before, "kill {kill}: the recorder ended by itself");
            follower.look(|event| followed.push(value(event))).unwrap();
        }
        child.kill().unwrap();
        child.wait().unwrap();
        recorded.extend(lines.filter_map(|line| told(&line)));
        while !follower.look(|event| followed.push(value(event))).unwrap() {}

        let history = perjury_formats::read_run(&path, "history").unwrap();
        assert!(history.header.part.is_none(), "kill {kill}: it is whole");
        let values: Vec<i64> = history.events().map(|event| value(&event)).collect();
        let missing = recorded.iter().find(|(index, value)| values.get(*index) != Some(value));
        assert_eq!(missing, None, "kill {kill} after {} events", recorded.len());
        assert_eq!(followed, values, "kill {kill}: who followed saw the same");
        assert_eq!(follower.unreadable(), 0);
        let left = fs::read_dir(folder.path().join("segments")).into_iter().flatten();
        let names = left.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        columns += names.filter(|name| name.ends_with(".parquet")).count();
    }
    assert!(columns > 0, "no segment ever became columns");
}

#[test]
fn a_run_of_a_week_needs_no_other_settings() {
    let settings: Settings = toml::from_str("time_limit = \"7d\"").unwrap();
    let plan = settings.resolve(None, SEED, Clusters::default().for_author(Author::User)).unwrap();
    assert_eq!(plan.worker.time_limit_ms, 7 * 24 * 3_600_000);
    let faults = plan.worker.schedule.len();
    assert!((5_000..20_000).contains(&faults), "{faults} faults");
}

fn json(of: &impl Serialize) -> Value {
    serde_json::to_value(of).unwrap()
}

fn read(text: &[u8]) -> History {
    jsonl::read(text, "part", &ReadOptions::default()).unwrap()
}

/// One segment is stored as columns, one still as lines.
#[test]
fn windows_of_a_history_in_segments_are_those_of_the_whole() {
    let (history, _) = perjury_sim::generate(&perjury_sim::Options::sized(3000, SEED));
    let parts = in_parts(&history, &[1500, 4000]).unwrap();
    let root = tempfile::tempdir().unwrap();
    let run = Store::open(root.path()).unwrap().create_run("a", chrono::Utc::now()).unwrap();
    fs::create_dir(run.path().join("segments")).unwrap();
    let columns = fs::File::create(run.path().join("segments/000000.parquet")).unwrap();
    perjury_formats::parquet::write(&read(&parts[0]), columns).unwrap();
    fs::write(run.path().join("segments/000001.jsonl"), &parts[1]).unwrap();
    fs::write(run.history_path(), &parts[2]).unwrap();
    let bytes: usize = parts.iter().map(Vec::len).sum();
    assert_eq!(run.history_bytes().unwrap(), Some(bytes as u64));

    let paged = windows(&run, &AtomicU64::new(0)).unwrap();
    let Ok(all) = timeline(&history, None, None, 300);
    assert_eq!(json(&timeline(&paged, None, None, 300).unwrap()), json(&all));
    for row in (0..history.len()).step_by(97) {
        let op = paged.op(row).unwrap().unwrap();
        assert_eq!(op, Op::of(&history, row));
        let wanted = OperationView::of(&history, op, 50);
        assert_eq!(json(&paged.view(op, 50).unwrap()), json(&wanted));
    }
    let key = history.key(KeyId(0)).to_string();
    assert_eq!(json(&paged.log(&key, 0, 500).unwrap()), json(&log(&history, &key, 0, 500)));
    let filter = Filter { value: Some("17".into()), ..Filter::default() };
    let Ok(wanted) = search(&history, &filter, 0, 50);
    assert_eq!(search(&paged, &filter, 0, 50).unwrap(), wanted);
}
