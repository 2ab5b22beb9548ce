//! A history has the same report whether it is checked whole or in stages. `PERJURY_HISTORIES` sets how many random ones are tried.

use crate::generated::fewer_seeds;
use crate::shards::{assert_alike_from_segments, assert_same};
use crate::support;
use perjury_checker::stages::{
    Joined, Outline, Plan, Planner, Shards, StageError, Task, Undivided,
};
use perjury_checker::{Budgets, Contract, Limits, Options, Report, Verdict, check};
use perjury_history::{Event, History, HistoryBuilder, Kind, ReadOptions, SubVia, jsonl};
use perjury_sim::{Defect, generate};
use perjury_spec::{Omission, Plant};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeSet;

/// As it arrives on another machine.
fn sent<T: Serialize + DeserializeOwned>(value: &T) -> T {
    serde_json::from_str(&serde_json::to_string(value).expect("JSON")).expect("what was written")
}

pub(crate) fn planned(
    pieces: &[History],
    options: &Options,
    shards: Shards,
) -> Result<Plan, Undivided> {
    let mut planner = Planner::default();
    pieces.iter().try_for_each(|piece| planner.add(sent(&Outline::of(piece))))?;
    planner.plan(options, shards).map(|plan| sent(&plan))
}

pub(crate) fn split(history: &History, pieces: usize) -> Vec<History> {
    if history.header.part.is_some() {
        vec![history.clone()]
    } else {
        history.parts(history.len().div_ceil(pieces)).collect()
    }
}

fn up_to(shards: u32) -> Shards {
    Shards::UpTo(shards.try_into().expect("some"))
}

pub(crate) struct Staged {
    pub(crate) report: Report,
    /// The size of each shard, and last of the join.
    bytes: Vec<usize>,
    /// How many tasks each round had.
    rounds: Vec<usize>,
}

/// In this many pieces and shards the history has the report of the whole. Returns nothing if it is not divided.
pub(crate) fn assert_alike(
    history: &History,
    options: &Options,
    (pieces, shards): (usize, u32),
    name: &str,
) -> Option<Staged> {
    let (pieces, name) =
        (split(history, pieces), &format!("{name} in {pieces} pieces and {shards} shards"));
    let plan = planned(&pieces, options, up_to(shards)).ok()?;
    Some(in_stages(history, &pieces, &plan, options, name).expect(name))
}

/// The pieces of a history have its report by this plan, unless the join gives none.
pub(crate) fn in_stages(
    history: &History,
    pieces: &[History],
    plan: &Plan,
    options: &Options,
    name: &str,
) -> Result<Staged, StageError> {
    let projected: Vec<_> =
        pieces.iter().map(|piece| plan.project(piece, |_, slice| slice).expect(name)).collect();
    let slices = |shard: u32| projected.iter().map(move |piece| Ok(piece[shard as usize].clone()));
    let (mut tasks, mut summaries, mut rounds) =
        (Vec::from_iter((0..plan.shards()).map(Task::first)), Vec::new(), Vec::new());
    let report = loop {
        rounds.push(tasks.len());
        // Their order does not matter.
        for task in &tasks {
            summaries.insert(
                0,
                sent(&plan.examine(&sent(task), &mut slices(task.shard), options).expect(name)),
            );
        }
        let mut budget = Limits::new(options.search_steps, options.search_bytes);
        match plan.join(&summaries, &mut slices(plan.shards()), options, &mut budget)? {
            Joined::Report(report) => break *report,
            Joined::Tasks(next) => tasks = next,
        }
    };
    assert_same(&report, &support::bytes(&check(history, options)), name);
    let bytes = (0..=plan.shards() as usize)
        .map(|shard| projected.iter().map(|piece| piece[shard].len()).sum())
        .collect();
    Ok(Staged { report, bytes, rounds })
}

#[test]
fn the_corpus_has_the_same_reports() {
    let (mut all, mut divided) = (0, 0);
    for case in support::corpus() {
        all += 1;
        let staged = assert_alike(
            &support::read(&case.path),
            &case.options(),
            (1 + all % 3, 16),
            &case.name,
        );
        divided += usize::from(staged.is_some());
    }
    println!("{divided} of {all} histories were divided");
    assert!(divided * 2 > all, "only {divided} of {all} histories were divided");
}

#[test]
fn simulated_histories_with_every_defect_have_the_same_reports() {
    let mut found = BTreeSet::new();
    for (seed, defect) in fewer_seeds().zip(Defect::ALL.into_iter().cycle()) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let base =
            if rng.random() { perjury_sim::Options::jepsen } else { perjury_sim::Options::seeded };
        let simulated = perjury_sim::Options {
            operations: rng.random_range(5..150),
            keys: rng.random_range(1..6),
            mops_max: rng.random_range(1..12),
            defects: vec![defect],
            injections: rng.random_range(1..5),
            info_rate: rng.random_range(0.0..0.3),
            fail_rate: rng.random_range(0.0..0.2),
            sub_via: if rng.random() { SubVia::Assign } else { SubVia::Subscribe },
            native: rng.random(),
            record_details: rng.random_bool(0.2),
            ..base(seed)
        };
        let options = Options {
            contract: if rng.random_bool(0.2) { Contract::Jepsen } else { Contract::Kafka },
            ww_deps: rng.random_bool(0.3),
            examples_max: rng.random_range(1..6),
            ..Options::default()
        };
        let (history, name) = (generate(&simulated).0, format!("seed {seed}"));
        let earlier_shards = rng.random_range(2..5);
        // The shards of earlier releases run on the same rounds, and cost several times as much.
        if seed % 7 == 0 {
            assert_alike_from_segments(&history, &options, earlier_shards, &name);
        }
        let report = assert_alike(
            &history,
            &options,
            (rng.random_range(1..4), rng.random_range(2..9)),
            &name,
        )
        .expect(&name)
        .report;
        found.extend(report.anomalies.into_keys());
    }
    for anomaly in Defect::ALL.iter().flat_map(|defect| defect.must().iter().chain(defect.ours())) {
        assert!(found.contains(*anomaly), "no history has {anomaly}");
    }
}

#[test]
fn the_histories_of_the_specification_have_the_same_reports() {
    let mut divided = 0;
    for (seed, (plant, omission)) in
        fewer_seeds().zip(Plant::ALL.into_iter().cycle().zip(Omission::ALL.into_iter().cycle()))
    {
        let (legal, mut rng) = (perjury_spec::generate(seed), ChaCha8Rng::seed_from_u64(seed));
        let text = match legal.plant(plant, seed) {
            Some(broken) if rng.random_bool(0.8) => broken.jsonl_with_claims(),
            _ if rng.random() => legal.jsonl(),
            _ => legal.jsonl_without(omission, seed),
        };
        let history = jsonl::read(text.as_bytes(), "generated", &ReadOptions::default()).unwrap();
        let ignored =
            rng.random_bool(0.2).then(|| "--ignore=lost-write,poll-skip,duplicate".to_owned());
        let options = Options::default().with_arguments(&ignored);
        divided += u64::from(
            assert_alike(&history, &options, (rng.random_range(1..4), 8), &format!("seed {seed}"))
                .is_some(),
        );
    }
    assert!(divided * 2 > fewer_seeds().end, "only {divided} histories were divided");
}

/// In short histories most rows go to every shard. Here they do not, and tight budgets make each measurement part of the report.
#[test]
fn long_histories_whose_clients_move_on_have_the_same_reports() {
    for (seed, defect) in fewer_seeds().step_by(25).zip(Defect::ALL.into_iter().cycle()) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let base = if rng.random_bool(0.3) {
            perjury_sim::Options::jepsen
        } else {
            perjury_sim::Options::seeded
        };
        let simulated = perjury_sim::Options {
            operations: 5_200,
            keys: rng.random_range(2..6),
            writes_per_key: rng.random_range(20..200),
            mops_max: rng.random_range(1..6),
            defects: vec![defect],
            faults: rng.random_range(1..8),
            info_rate: rng.random_range(0.0..0.3f64).powi(2),
            resubscribe_rate: rng.random_range(0.01..0.3),
            sub_via: SubVia::Assign,
            native: rng.random_bool(0.7),
            ..base(seed)
        };
        let mut ms = |most| Some(rng.random_range(0..most));
        let budgets = Budgets {
            gap_ms: ms(3),
            recovery_ms: ms(2),
            stuck_ms: ms(9),
            delivery_ms: ms(if seed % 2 == 0 { 30 } else { 600 }),
            ..Budgets::default()
        };
        let (options, name) = (Options { budgets, ..Options::default() }, format!("seed {seed}"));
        assert_alike(
            &generate(&simulated).0,
            &options,
            (rng.random_range(1..20), rng.random_range(2..9)),
            &name,
        )
        .expect(&name);
    }
}

fn long() -> History {
    generate(&perjury_sim::Options {
        writes_per_key: 32,
        keys: 4,
        info_rate: 0.0,
        lost_rate: 0.0,
        processes: 2,
        ..perjury_sim::Options::sized(20_000, 1)
    })
    .0
}

#[test]
fn each_shard_has_only_its_part_and_a_valid_history_takes_one_round() {
    let [one, eight] = [1, 8]
        .map(|shards| assert_alike(&long(), &Options::default(), (3, shards), "long").unwrap());
    assert_eq!((eight.report.verdict, eight.rounds), (Verdict::Valid, vec![8]));
    assert!(
        eight.bytes.iter().all(|bytes| bytes * 8 <= one.bytes[0] * 2),
        "{:?} of {:?}",
        eight.bytes,
        one.bytes
    );
}

#[test]
fn less_memory_takes_more_shards_until_dividing_is_of_no_use() {
    let pieces = split(&long(), 40);
    let within = |bytes| {
        planned(&pieces, &Options::default(), Shards::Within(bytes)).map(|plan| plan.shards())
    };
    assert_eq!(within(1 << 30).unwrap(), 1);
    assert!(within(3 << 20).unwrap() > 1);
    assert!(within(1 << 10).is_err());
}

#[test]
fn a_topic_partition_that_is_too_large_may_get_a_shard_of_its_own() {
    let shards = |keys, wanted| {
        let simulated = perjury_sim::Options {
            transactional: true,
            keys,
            operations: 3_000,
            mops_max: 20,
            ..perjury_sim::Options::seeded(1)
        };
        let plan = planned(&split(&generate(&simulated).0, 3), &Options::default(), wanted);
        plan.map(|plan| plan.shards()).map_err(|why| why.to_string())
    };
    assert!(shards(4, Shards::Within(1 << 16)).unwrap_err().contains("too large by itself"));
    assert_eq!(shards(4, Shards::WithinOrAlone(1 << 16)), Ok(4));
    assert_eq!(shards(4, Shards::WithinOrAlone(1 << 30)), Ok(1));
    assert!(shards(1, Shards::WithinOrAlone(1 << 16)).unwrap_err().contains("too large by itself"));
}

#[test]
fn a_slice_has_a_record_once_however_often_it_is_polled() {
    let bytes = |final_readers| {
        let simulated = perjury_sim::Options {
            final_readers,
            mops_max: 20,
            final_records_per_poll: 1_000,
            ..perjury_sim::Options::seeded(1)
        };
        let history = generate(&simulated).0;
        let staged = assert_alike(&history, &Options::default(), (1, 2), "readers").unwrap();
        (history.records_len(), staged.bytes.iter().sum::<usize>())
    };
    let (few, many) = (bytes(1), bytes(5));
    assert!((many.1 - few.1) * 2 < many.0 - few.0, "{few:?} and {many:?}");
}

#[test]
fn a_slice_or_a_summary_that_is_missing_is_an_error_and_no_loss() {
    let (pieces, options) =
        (split(&generate(&perjury_sim::Options::seeded(1)).0, 3), Options::default());
    let plan = planned(&pieces, &options, up_to(2)).unwrap();
    let of = |shard: usize| {
        Vec::from_iter(
            pieces.iter().map(|piece| plan.project(piece, |_, slice| slice).unwrap().remove(shard)),
        )
    };
    let examine = |slices: Vec<Vec<u8>>| {
        plan.examine(&Task::first(0), &mut slices.into_iter().map(Ok), &options)
    };
    let harms: [fn(&mut Vec<Vec<u8>>); 4] = [
        |all| drop(all.remove(1)),
        |all| all.truncate(2),
        |all| all.swap(0, 1),
        |all| all[1].truncate(300),
    ];
    for harm in harms {
        let mut slices = of(0);
        harm(&mut slices);
        assert!(matches!(examine(slices), Err(StageError::Incomplete(0))));
    }
    assert!(matches!(examine(of(1)), Err(StageError::Incomplete(0))));
    let joined = plan.join(
        &[examine(of(0)).unwrap()],
        &mut of(2).into_iter().map(Ok),
        &options,
        &mut Limits::new(0, 0),
    );
    assert!(matches!(joined, Err(StageError::Incomplete(1))));
}

#[test]
fn what_is_wrong_only_across_pieces_keeps_a_history_whole() {
    let history =
        generate(&perjury_sim::Options { operations: 30, ..perjury_sim::Options::seeded(1) }).0;
    let why = |pieces: &[History]| {
        planned(pieces, &Options::default(), up_to(2))
            .err()
            .map(|why| why.to_string())
            .unwrap_or_default()
    };
    let changed = |change: &dyn Fn(&mut Event)| {
        let row = history.client_rows(|_| true, |kind| kind == Kind::Ok).next().unwrap();
        let (mut events, mut builder) =
            (Vec::from_iter(history.events()), HistoryBuilder::new(history.header.clone()));
        change(&mut events[row]);
        events.iter().for_each(|event| builder.push(event));
        why(&split(&builder.finish(), history.len()))
    };
    assert_eq!(changed(&|_| ()), "");
    assert!(changed(&|event| event.kind = Kind::Info).contains("do not alternate"));
    assert!(changed(&|event| event.kind = Kind::Invoke).contains("do not alternate"));
    assert!(changed(&|event| event.time = Some(-1)).contains("go back"));
    for missing in 0..3 {
        let mut pieces = split(&history, 3);
        pieces.remove(missing);
        assert!(why(&pieces).contains("not all the parts"), "{missing}");
    }
}

#[test]
fn an_empty_last_file_does_not_hide_that_the_segment_before_it_is_missing() {
    let history = generate(&perjury_sim::Options::seeded(1)).0;
    let (mut pieces, mut header) = (split(&history, 3), history.header.clone());
    header.part = Some(perjury_history::Part { number: 3, ..Default::default() });
    pieces.push(HistoryBuilder::new(header).finish());
    assert!(planned(&pieces, &Options::default(), up_to(2)).is_ok());
    pieces.remove(2);
    let why = planned(&pieces, &Options::default(), up_to(2)).map(drop).unwrap_err();
    assert!(why.to_string().contains("not all the parts"), "{why}");
}
