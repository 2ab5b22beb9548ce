//! The replay and its windows against the search, on generated histories and on changed copies of them.

use super::Replay;
use crate::trace::{
    Ack, Change, Destination, Leader, Offset, Operation, Outcome, Partition, Request, Reset, Topic,
    Trace,
};
use crate::{Decision, Plant, Window, decide, generate};
use perjury_history::Claim;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const BUDGET: u64 = 20_000;

fn replay(partition: &Partition) -> Result<(), Vec<Window>> {
    let mut replay = Replay::new(0, 100, partition.lacks.clone());
    partition.operations.iter().for_each(|operation| replay.add(operation));
    replay.finish()
}

fn search(partition: &Partition) -> Decision {
    decide(&Trace { partitions: vec![partition.clone()] }, BUDGET)
}

fn near(random: &mut ChaCha8Rng, offset: &mut Offset) {
    *offset = (*offset + random.random_range(-3..=3)).max(0);
}

/// Changes one detail of a request or its answer.
fn change(random: &mut ChaCha8Rng, request: &mut Request) {
    match (request, random.random_range(0..4)) {
        (Request::Send(_, writes), way) => {
            let at = random.random_range(0..writes.len());
            match (&mut writes[at].ack, way) {
                (Ack::At(offset), 0) => near(random, offset),
                (_, 0 | 1) => writes[at].ack = Ack::Somewhere,
                (_, 2) => writes.swap(0, at),
                _ => writes[at].value += 1,
            }
        }
        (Request::Poll(_, _, records), 0) if !records.is_empty() => {
            records.remove(random.random_range(0..records.len()));
        }
        (Request::Poll(_, changes, _), 1) => {
            let all = [Change::Assigned, Change::Revoked, Change::Assigned];
            *changes = all[random.random_range(0..=1)..random.random_range(1..=3)].to_vec();
        }
        (Request::Poll(by, ..), 2) => {
            by.isolation = [ReadCommitted, ReadUncommitted][random.random_range(0..2)];
        }
        (Request::Poll(by, ..), _) => {
            by.reset = [Reset::Earliest, Reset::Latest, Reset::Either][random.random_range(0..3)];
        }
        (Request::Place(_, to), way) => {
            let offset = Destination::Offset(random.random_range(0..9));
            *to = [Destination::Elsewhere, Destination::Earlier, Destination::Later, offset][way];
        }
        (Request::End(_, leader, offset), _) => {
            *leader = Leader::Current;
            near(random, offset);
        }
        (Request::Committed(_, _, offset), 0) => *offset = None,
        (Request::Committed(_, _, offset), _) => near(random, offset.get_or_insert(0)),
        (Request::Position(_, at) | Request::Commit(_, at) | Request::Beginning(at), _) => {
            near(random, at)
        }
        (Request::Delete(_), _) => {}
    }
}

/// Changes one operation: what it says, how it ends, when it begins, or whether it is there.
fn mutate(random: &mut ChaCha8Rng, operations: &mut Vec<Operation>) {
    let at = random.random_range(0..operations.len());
    let one = &mut operations[at];
    match random.random_range(0..8) {
        0 => {
            one.outcome = [Outcome::Ok, Outcome::Fail, Outcome::Unknown][random.random_range(0..3)]
        }
        1 => one.invoked = one.completed.unwrap_or(one.invoked),
        2 => drop(operations.remove(at)),
        _ => change(random, &mut one.request),
    }
}

/// The partitions of a seed: as they are, with a planted answer, and with random changes. A topic that permits nothing leaves the
/// search the fewest executions.
fn variants(seed: u64) -> Vec<Partition> {
    let (legal, random) = (generate(seed), &mut ChaCha8Rng::seed_from_u64(seed));
    let plant = Plant::ALL[random.random_range(0..Plant::ALL.len())];
    let mut all = legal.plant(plant, seed).map_or_else(Vec::new, |broken| broken.trace.partitions);
    for partition in legal.trace.partitions {
        for _ in 0..if replay(&partition).is_ok() { 12 } else { 2 } {
            let mut changed = partition.clone();
            mutate(random, &mut changed.operations);
            if random.random_bool(0.5) {
                changed.topic = Topic::default();
            }
            changed.lacks.extend(Claim::ALL.iter().filter(|_| random.random_bool(0.05)));
            all.push(changed);
        }
        all.push(partition);
    }
    all
}

#[expect(clippy::disallowed_methods, reason = "`cargo xtask test --full` asks for more histories")]
fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("PERJURY_HISTORIES").map_or(600, |count| count.parse().expect("a number"))
}

#[test]
fn the_replay_passes_only_what_the_search_explains() {
    let (mut passed, mut refuted) = (0, 0);
    for seed in seeds() {
        for (at, partition) in variants(seed).iter().enumerate() {
            let is_passed = replay(partition).is_ok();
            match search(partition) {
                Decision::Illegal(why) => {
                    assert!(!is_passed, "seed {seed}, variant {at}: {why:?}");
                    refuted += 1;
                }
                Decision::Undecided => {}
                _ => passed += u64::from(is_passed),
            }
        }
    }
    assert!(passed > seeds().end && refuted > seeds().end, "{passed} passed, {refuted} refuted");
}

#[test]
fn a_window_is_refuted_only_if_its_partition_is() {
    let mut refuted = 0;
    for seed in seeds() {
        let random = &mut ChaCha8Rng::seed_from_u64(!seed);
        for (at, partition) in variants(seed).iter().enumerate() {
            // These logs are shorter than the windows of a replay, so each gets a narrow one too.
            let from = random.random_range(0..12);
            let offsets = from..from + random.random_range(2..12);
            let told = partition.writes().filter_map(|(_, write)| match write.ack {
                Ack::At(offset) => Some((offset, write.value)),
                _ => None,
            });
            let shown = partition.records().map(|record| (record.offset, record.value)).chain(told);
            let values =
                shown.filter(|(offset, _)| offsets.contains(offset)).map(|one| one.1).collect();
            let narrow = Window::new(offsets, 0..=random.random_range(0..300), values);
            for mut window in replay(partition).err().into_iter().flatten().take(1).chain([narrow])
            {
                partition.operations.iter().for_each(|operation| window.add(operation));
                (window.partition.topic, window.partition.lacks) =
                    (partition.topic, partition.lacks.clone());
                let Some(why) = window.refute(|_| BUDGET) else { continue };
                let whole = search(partition);
                let is_sound = matches!(whole, Decision::Illegal(_) | Decision::Undecided);
                assert!(is_sound, "seed {seed}, variant {at}: {why:?}, but {whole:?}");
                refuted += 1;
            }
        }
    }
    assert!(refuted > seeds().end, "{refuted}");
}
