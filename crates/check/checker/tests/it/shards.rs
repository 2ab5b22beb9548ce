//! The shards of earlier releases, which have every row and communicate, still give the report of the whole history.
#![expect(deprecated, reason = "the shards of earlier releases")]

use crate::support;

use perjury_checker::{
    Exchange, ExchangeError, Limits, Options, Report, Verdict, check, check_shard,
};
use perjury_history::{History, Parts, ReadOptions};
use perjury_sim::generate;
use std::num::NonZeroU32;
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};

/// A channel to every shard and one from each.
#[derive(Default)]
struct Channels(Vec<Sender<String>>, Vec<Mutex<Receiver<String>>>);

impl Exchange for Channels {
    fn all_gather(&self, line: String) -> Result<Vec<String>, ExchangeError> {
        self.0.iter().for_each(|to| drop(to.send(line.clone())));
        let heard = self.1.iter().map(|from| from.lock().expect("one thread").recv());
        heard.collect::<Result<_, _>>().map_err(|_| ExchangeError("one has ended".into()))
    }
}

fn together(
    shards: &[History],
    options: impl Fn(usize) -> Options,
) -> Vec<Result<Report, ExchangeError>> {
    let mut all: Vec<Channels> = shards.iter().map(|_| Channels::default()).collect();
    for from in 0..all.len() {
        for to in 0..all.len() {
            let (sender, receiver) = channel();
            all[from].0.push(sender);
            all[to].1.push(Mutex::new(receiver));
        }
    }
    std::thread::scope(|scope| {
        let begin = |(at, channels): (usize, Channels)| {
            let options = options(at);
            let mut limits = Limits::new(options.search_steps, options.search_bytes);
            scope.spawn(move || check_shard(&shards[at], &options, &mut limits, &channels))
        };
        let checks: Vec<_> = all.into_iter().enumerate().map(begin).collect();
        checks.into_iter().map(|check| check.join().expect("no panic")).collect()
    })
}

fn shards(history: &History, of: u32) -> Vec<History> {
    history.shards(NonZeroU32::new(of).expect("some"))
}

/// Reports the first difference between the two.
pub(crate) fn assert_same(report: &Report, expected: &str, name: &str) {
    let report = support::bytes(report);
    let differing = || report.lines().zip(expected.lines()).find(|(one, other)| one != other);
    assert!(report == expected, "{name}: {:#?}", differing());
}

/// Each of this many shards gives the report of the whole history.
pub(crate) fn assert_alike(history: &History, options: &Options, of: u32, name: &str) {
    let expected = support::bytes(&check(history, options));
    for report in together(&shards(history, of), |_| options.clone()) {
        let report = report.unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_same(&report, &expected, &format!("{name} in {of} shards"));
    }
}

fn stored(history: &History) -> History {
    let mut bytes = Vec::new();
    perjury_formats::parquet::write(history, &mut bytes).expect("memory takes it");
    perjury_formats::parquet::read(bytes::Bytes::from(bytes), "segment", &ReadOptions::default())
        .expect("what was written")
}

/// Segments are read, split one by one, and merged in each shard.
pub(crate) fn assert_alike_from_segments(
    history: &History,
    options: &Options,
    of: u32,
    name: &str,
) {
    let report = check(history, options);
    let expected = support::bytes(&report);
    let mut whole = Parts::default();
    let mut dealt: Vec<Parts> = (0..of).map(|_| Parts::default()).collect();
    for segment in history.parts(history.len().div_ceil(3)).map(|part| stored(&part)) {
        for (parts, shard) in dealt.iter_mut().zip(shards(&segment, of)) {
            parts.push(shard, name).expect("the next");
        }
        whole.push(segment, name).expect("the next");
    }
    assert_same(&check(&whole.finish(), options), &expected, &format!("{name} from segments"));
    let dealt: Vec<History> = dealt.into_iter().map(Parts::finish).collect();
    for report in together(&dealt, |_| options.clone()) {
        let report = report.unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_same(&report, &expected, &format!("{name} in {of} shards"));
    }
}

#[test]
fn the_corpus_has_the_same_reports_from_segments_and_in_shards() {
    // `stages` has the whole corpus in today's shards.
    let step = if std::env::var_os("PERJURY_ALL_CASES").is_some() { 1 } else { 5 };
    for case in support::corpus().into_iter().step_by(step) {
        let history = support::read(&case.path);
        if history.header.part.is_none() {
            assert_alike_from_segments(&history, &case.options(), 2, &case.name);
        }
        assert_alike(&history, &case.options(), 3, &case.name);
    }
}

fn correct() -> History {
    generate(&perjury_sim::Options {
        mops_max: 100,
        operations: 200,
        ..perjury_sim::Options::seeded(1)
    })
    .0
}

#[test]
fn a_shard_alone_accuses_nobody_and_says_what_it_is() {
    let history = correct();
    for shard in shards(&history, 4) {
        assert!(shard.records_len() < history.records_len() / 2);
        let report = support::judge(&stored(&shard));
        assert_eq!(report.verdict, Verdict::Unknown);
        assert!(report.headline.contains("one of 4 shards"), "{}", report.headline);
    }
}

#[test]
fn without_one_of_the_shards_there_is_no_report() {
    for outcome in together(&shards(&correct(), 3)[..2], |_| Options::default()) {
        assert!(outcome.expect_err("one is missing").0.contains("shard 1 of 3"));
    }
}

#[test]
fn shards_with_different_options_have_no_report() {
    for outcome in
        together(&shards(&correct(), 2), |at| Options { ww_deps: at == 0, ..Options::default() })
    {
        assert!(outcome.expect_err("other options").0.contains("has other options"));
    }
}
