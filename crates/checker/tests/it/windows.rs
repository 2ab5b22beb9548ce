//! A topic-partition that is checked in windows of offsets has the report of the whole, or the windows refuse.

use crate::generated::fewer_seeds;
use crate::stages::{in_stages, planned, split};
use crate::support;
use perjury_checker::stages::{Shards, StageError};
use perjury_checker::{Budgets, Contract, Options, Report, Verdict};
use perjury_history::{Event, F, History, Kind, Mop, Payload, Record, Scalar};
use perjury_sim::{Defect, generate};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, BTreeSet};

/// The specification would ask for all of a topic-partition as small as these.
fn unconfirmed() -> Options {
    Options { search_bytes: 1 << 10, ..Options::default() }
}

/// The report in as many windows as this many pieces allow, or why there is none.
fn in_windows(
    history: &History,
    options: &Options,
    pieces: usize,
    name: &str,
) -> Result<Report, String> {
    let pieces = split(history, pieces);
    let plan = |bytes: u64| planned(&pieces, options, Shards::Within(bytes)).ok();
    let plan = (3..15).find_map(|step| plan(5_000 * step * step));
    let plan =
        plan.filter(|plan| plan.shards() as usize > history.keys_len()).ok_or("no windows")?;
    match in_stages(history, &pieces, &plan, options, name) {
        Ok(staged) => Ok(staged.report),
        Err(StageError::NotInWindows(why)) => Err(why),
        Err(other) => panic!("{name}: {other}"),
    }
}

fn one_partition(seed: u64) -> perjury_sim::Options {
    perjury_sim::Options {
        operations: 5_200,
        keys: 1,
        final_records_per_poll: 20,
        ..perjury_sim::Options::seeded(seed)
    }
}

#[test]
fn histories_with_every_defect_have_the_same_reports() {
    let (mut found, mut refused, mut all) = (BTreeSet::new(), BTreeMap::<String, usize>::new(), 0);
    for (seed, defect) in fewer_seeds().step_by(10).zip(Defect::ALL.into_iter().cycle()) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let simulated = perjury_sim::Options {
            keys: rng.random_range(1..3),
            processes: rng.random_range(2..8),
            mops_max: rng.random_range(1..4),
            defects: vec![defect],
            injections: rng.random_range(1..12),
            faults: rng.random_range(1..8),
            info_rate: rng.random_range(0.0..0.25f64).powi(2),
            resubscribe_rate: rng.random_range(0.0..0.1),
            final_readers: rng.random_range(0..3),
            record_details: rng.random_bool(0.1),
            ..one_partition(seed)
        };
        let mut ms = |most| rng.random_bool(0.5).then(|| rng.random_range(0..most));
        let budgets =
            Budgets { gap_ms: ms(9), stuck_ms: ms(30), delivery_ms: ms(20), ..Budgets::default() };
        let contract = if rng.random_bool(0.1) { Contract::Jepsen } else { Contract::Kafka };
        let options =
            Options { budgets, contract, examples_max: rng.random_range(1..30), ..unconfirmed() };
        let name = format!("seed {seed} with {defect}");
        all += 1;
        match in_windows(&generate(&simulated).0, &options, rng.random_range(15..30), &name) {
            Ok(report) => found.extend(report.anomalies.into_keys()),
            Err(why) => *refused.entry(why).or_default() += 1,
        }
    }
    println!("of {all} histories these refused: {refused:#?}; the others show {found:?}");
    assert!(refused.values().sum::<usize>() * 2 < all);
    for anomaly in
        ["lost-write", "duplicate", "inconsistent-offsets", "poll-skip", "G1a", "starved-partition"]
    {
        assert!(found.contains(anomaly), "no history has {anomaly}");
    }
}

#[test]
fn a_correct_log_is_valid_and_an_accusation_waits_for_the_specification() {
    let options = Options::default().with_arguments(&["--ignore=impossible-answer".to_owned()]);
    let correct = in_windows(&generate(&one_partition(1)).0, &options, 30, "correct");
    assert_eq!(correct.map(|report| report.verdict), Ok(Verdict::Valid));
    let (lossy, _) =
        generate(&perjury_sim::Options { defects: vec![Defect::LoseAcked], ..one_partition(1) });
    assert!(in_windows(&lossy, &options, 30, "lossy").unwrap_err().contains("specification"));
}

fn mops(event: &mut Event) -> &mut [Mop] {
    if let Payload::Mops(mops) = &mut event.value { mops } else { &mut [] }
}

fn records(event: &mut Event) -> Option<&mut Vec<Record>> {
    let [Mop::Poll(Some(groups)), ..] = mops(event) else { return None };
    groups.first_mut().map(|(_, records)| records)
}

/// The value and the offset of the first send.
fn sent(event: &mut Event) -> Option<(&mut Scalar, &mut Option<Option<i64>>)> {
    let [Mop::Send { value, offset, .. }, ..] = mops(event) else { return None };
    Some((value, offset))
}

/// Changes the events from the first position on so that they concern those from the second, which may be anywhere.
type Harm = fn(&mut [Event], usize, usize) -> Option<()>;

fn next(events: &mut [Event], from: usize, is_it: fn(&mut Event) -> bool) -> Option<usize> {
    (from..events.len()).find(|at| events[*at].kind != Kind::Invoke && is_it(&mut events[*at]))
}

fn is_poll(event: &mut Event) -> bool {
    records(event).is_some_and(|records| !records.is_empty())
}

fn is_send(event: &mut Event) -> bool {
    sent(event).is_some()
}

/// Gives a value another name wherever it is, or only where it is polled.
fn rename(events: &mut [Event], (old, new): (&Scalar, &Scalar), in_sends: bool) {
    for event in events {
        let polled = records(event).into_iter().flatten().map(|record| &mut record.value);
        polled.filter(|value| *value == old).for_each(|value| *value = new.clone());
        sent(event)
            .filter(|(value, _)| in_sends && *value == old)
            .into_iter()
            .for_each(|(value, _)| *value = new.clone());
    }
}

fn values(events: &mut [Event], here: usize, there: usize) -> Option<[Scalar; 2]> {
    let [here, there] = [next(events, here, is_send)?, next(events, there, is_send)?];
    Some([sent(&mut events[here])?.0.clone(), sent(&mut events[there])?.0.clone()])
}

const HARMS: [(&str, Harm); 9] = [
    ("two sends of one value", |events, here, there| {
        values(events, here, there).map(|[old, new]| rename(events, (&old, &new), true))
    }),
    ("a value at another's offset", |events, here, there| {
        values(events, here, there).map(|[old, new]| rename(events, (&old, &new), false))
    }),
    ("a poll of other records", |events, here, there| {
        let [here, there] = [next(events, here, is_poll)?, next(events, there, is_poll)?];
        events[here].value = events[there].value.clone();
        Some(())
    }),
    ("a poll with further records", |events, here, there| {
        let [here, there] = [next(events, here, is_poll)?, next(events, there, is_poll)?];
        let more = records(&mut events[there])?.clone();
        records(&mut events[here]).map(|own| own.extend(more))
    }),
    ("another send's offset", |events, here, there| {
        let [here, there] = [next(events, here, is_send)?, next(events, there, is_send)?];
        let offset = *sent(&mut events[there])?.1;
        sent(&mut events[here]).map(|(_, own)| *own = offset)
    }),
    ("a consumer that receives nothing for a time", |events, here, there| {
        let process = events[next(events, here, is_poll)?].process;
        let own = events[here.min(there)..=here.max(there)]
            .iter_mut()
            .filter(|event| event.process == process);
        own.filter_map(records).for_each(Vec::clear);
        Some(())
    }),
    ("records that nobody reads", |events, here, there| {
        let [here, there] = [next(events, here, is_poll)?, next(events, there, is_poll)?];
        let mut ends =
            [records(&mut events[here])?[0].offset, records(&mut events[there])?[0].offset];
        ends.sort_unstable();
        let stays = |record: &Record| !(ends[0]..ends[1]).contains(&record.offset);
        events.iter_mut().filter_map(records).for_each(|records| records.retain(stays));
        Some(())
    }),
    ("an assign that rewinds", |events, here, _| {
        let at = next(events, here, |event| event.f == F::Assign)?;
        events[at].ext.insert("seek_to_beginning".into(), true.into());
        Some(())
    }),
    ("an assign of something else", |events, here, _| {
        let at = next(events, here, |event| event.f == F::Assign)?;
        events[at].value = Payload::Keys(vec!["orders-9".into()]);
        Some(())
    }),
];

#[test]
fn damage_at_any_distance_is_reported_alike_or_refused() {
    let mut outcomes = BTreeMap::<(&str, Option<String>), usize>::new();
    for (seed, (what, harm)) in fewer_seeds().step_by(8).zip(HARMS.into_iter().cycle()) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let rate = if rng.random() { 0.0 } else { 0.01 };
        let simulated = perjury_sim::Options {
            info_rate: rate,
            lost_rate: rate / 10.0,
            final_readers: rng.random_range(0..3),
            ..one_partition(seed)
        };
        let history = generate(&simulated).0;
        let mut events = Vec::from_iter(history.events());
        let here = rng.random_range(0..events.len());
        let distance = [30, 400, 1_200, 6_000][rng.random_range(0..4)];
        let there =
            rng.random_range(here.saturating_sub(distance)..events.len().min(here + distance));
        harm(&mut events, here, there);
        let delivery_ms = rng.random_bool(0.5).then(|| rng.random_range(1..200));
        let options =
            Options { budgets: Budgets { delivery_ms, ..Budgets::default() }, ..unconfirmed() };
        let name = format!("seed {seed} with {what} from {here} to {there}");
        let outcome = in_windows(&support::rebuild(&history, &events), &options, 30, &name);
        *outcomes.entry((what, outcome.err())).or_default() += 1;
    }
    outcomes.iter().for_each(|outcome| println!("{outcome:?}"));
    let count = |is_refused| {
        outcomes
            .iter()
            .filter(|((_, why), _)| why.is_some() == is_refused)
            .map(|(_, n)| n)
            .sum::<usize>()
    };
    assert!(count(true) >= HARMS.len() && count(false) >= HARMS.len());
}
