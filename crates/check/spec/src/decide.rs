//! Decides a trace: each partition alone, with one outcome for each transaction in all of them.

use crate::known::{Fates, Known};
use crate::model::Impossible;
use crate::moves::{Move, UNCLEAN_ELECTION};
use crate::search::{Searched, search};
use crate::trace::{Offset, Outcome, Partition, Request, Row, Topic, Trace};
use perjury_history::{Claim, IsolationLevel};
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// Whether Kafka can have given the answers of a trace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// It can, with these moves.
    Legal(Vec<&'static Move>),
    /// It can only if the history is incomplete: some of these moves stand for what was left out, the first for the lack of this claim.
    Open(Claim, Vec<&'static Move>),
    /// No execution gives them.
    Illegal(Refutation),
    /// The budget ran out.
    Undecided,
}

/// Where every execution ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refutation {
    /// The partition, by its place in the trace.
    pub partition: usize,
    /// The first completion that no execution gets past.
    pub row: Row,
    /// What stops the last one that gets there.
    pub why: &'static str,
    /// The offset that this is about.
    pub offset: Option<Offset>,
}

/// Something that a trace permits, and that an explanation should not use without need.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Permit {
    Lack(Claim),
    Loss,
}

/// Decides a trace within about `budget` steps. A legal trace with unique values takes a few for each record that was sent or received.
pub fn decide(trace: &Trace, mut budget: u64) -> Decision {
    let mut denied = BTreeSet::new();
    let mut best = joined(trace, &denied, &mut budget);
    let mut needed = BTreeSet::new();
    while let Decision::Legal(moves) = &best {
        let permit = |one: &&Move| match one.unless() {
            Some(claim) => Some(Permit::Lack(claim)),
            None => (**one == UNCLEAN_ELECTION).then_some(Permit::Loss),
        };
        let Some(next) = moves.iter().filter_map(permit).filter(|p| !needed.contains(p)).min()
        else {
            let lacking = moves.iter().find_map(|one| one.unless());
            return lacking.map(|claim| Decision::Open(claim, moves.clone())).unwrap_or(best);
        };
        denied.insert(next);
        match joined(trace, &denied, &mut budget) {
            without @ Decision::Legal(_) => best = without,
            _ => {
                denied.remove(&next);
                needed.insert(next);
            }
        }
    }
    best
}

/// Decides a trace within `budget` steps, with any execution that it has. The row of a refutation
/// is that of the answer which the earlier ones rule out: [`decide`] looks
/// ahead, and so may fail sooner. Finding it takes the budget once more for each halving of the trace.
pub fn refute(trace: &Trace, budget: u64) -> Decision {
    let decided = |trace: &Trace| joined(trace, &BTreeSet::new(), &mut { budget });
    let whole = decided(trace);
    let Decision::Illegal(mut first) = whole else { return whole };
    let operations = trace.partitions.iter().flat_map(|partition| &partition.operations);
    let rows: Vec<Row> =
        Vec::from_iter(BTreeSet::from_iter(operations.filter_map(|one| one.completed)));
    // Some execution gets as far as the row of the refutation, and mostly that row is the one.
    let (mut low, mut high) = (rows.partition_point(|row| *row < first.row), rows.len());
    let mut middle = low;
    while low < high {
        match decided(&trace.until(rows[middle])) {
            Decision::Illegal(sooner) => {
                (first, high) = (Refutation { row: rows[middle], ..sooner }, middle)
            }
            _ => low = middle + 1,
        }
        middle = low.midpoint(high);
    }
    Decision::Illegal(first)
}

/// Searches each partition. Where one needs a transaction to commit, all are searched again with either outcome as a fact.
fn joined(trace: &Trace, denied: &BTreeSet<Permit>, budget: &mut u64) -> Decision {
    let lacks = |partition: &Partition| -> BTreeSet<Claim> {
        let all = partition.lacks.iter().copied();
        all.filter(|claim| !denied.contains(&Permit::Lack(*claim))).collect()
    };
    let topic = |partition: &Partition| Topic {
        lossy_from: partition.topic.lossy_from.filter(|_| !denied.contains(&Permit::Loss)),
        ..partition.topic
    };
    let certain = trace.partitions.iter().filter(|one| topic(one).lossy_from.is_none());
    let shown = certain.flat_map(|one| read_committed(one, &lacks(one)));

    let mut open = vec![shown.collect::<Fates>()];
    let mut furthest: Option<Refutation> = None;
    'fates: while let Some(fates) = open.pop() {
        let (mut moves, mut tried) = (BTreeSet::new(), None);
        for (place, partition) in trace.partitions.iter().enumerate() {
            *budget = budget.saturating_sub(partition.operations.len() as u64);
            match search(
                &Known::new(partition, topic(partition), &lacks(partition), &fates),
                budget,
            ) {
                Searched::OverBudget => return Decision::Undecided,
                Searched::Exhausted(row, Impossible { why, offset }) => {
                    let here = Refutation { partition: place, row, why, offset };
                    furthest = furthest.filter(|other| other.row >= row).or(Some(here));
                    continue 'fates;
                }
                Searched::Found(made, forced) => {
                    moves.extend(made);
                    let mut committed = forced.into_iter().filter(|(_, fate)| *fate == Outcome::Ok);
                    tried = tried.or(committed.next().map(|(id, _)| id));
                }
            }
        }
        let Some(id) = tried else { return Decision::Legal(moves.into_iter().collect()) };
        for fate in [Outcome::Fail, Outcome::Ok] {
            open.push(fates.iter().map(|(id, fate)| (*id, *fate)).chain([(id, fate)]).collect());
        }
    }
    furthest.map_or(Decision::Undecided, Decision::Illegal)
}

/// The transactions of unknown outcome that alone can have written a record that a `read_committed` consumer received.
fn read_committed(partition: &Partition, lacks: &BTreeSet<Claim>) -> Fates {
    let has_others = lacks.contains(&Claim::AllProducers) || lacks.contains(&Claim::StartedEmpty);
    if has_others && lacks.contains(&Claim::UniqueValues) {
        return Fates::new();
    }
    let mut writers = FxHashMap::default();
    for operation in &partition.operations {
        let Request::Send(_, writes) = &operation.request else { continue };
        let open = operation.transaction.filter(|_| operation.outcome == Outcome::Unknown);
        for write in writes {
            writers.entry(write.value).and_modify(|only| *only = None).or_insert(open);
        }
    }
    let answered = partition.operations.iter().filter(|operation| operation.completed.is_some());
    let received = answered.flat_map(|operation| match &operation.request {
        Request::Poll(by, _, records) if by.isolation == IsolationLevel::ReadCommitted => {
            &records[..]
        }
        _ => &[],
    });
    received.filter_map(|record| Some(((*writers.get(&record.value)?)?, Outcome::Ok))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::moves::{self, Ground};
    use crate::{Plant, Rare, generate, generate_with};

    const BUDGET: u64 = 2_000_000;

    #[test]
    fn what_the_cluster_does_is_legal_and_needs_every_kind_of_move() {
        let mut used = BTreeSet::new();
        let mut wrong = Vec::new();
        for seed in 0..2_500 {
            let rare = Rare { lost_answers: seed % 7 == 0, ..generate(seed).features.rare };
            match decide(&generate_with(seed, rare).trace, BUDGET) {
                Decision::Legal(moves) => used.extend(moves),
                other => wrong.push(format!("seed {seed}: {other:?}")),
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
        let is_unused =
            |one: &&&Move| matches!(one.ground, Ground::Source(_)) && !used.contains(**one);
        let unused: Vec<&str> = moves::ALL.iter().filter(is_unused).map(|one| one.name).collect();
        // The cluster has no time for offsets to expire. The tests of `Slice` have that. The others are outside the model.
        let outside = [
            "deletion-undone",
            "follower-behind",
            "transactional-id-expiry",
            "acquisition",
            "lock-expiry",
            "unseen-delivery",
            "lock-lost",
        ];
        assert_eq!(unused, [&["offsets-expire"][..], &outside].concat());
    }

    #[test]
    fn every_kind_of_wrong_answer_is_refuted() {
        for plant in Plant::ALL {
            let planted =
                (0..300).filter_map(|seed| Some((seed, generate(seed).plant(plant, seed)?)));
            let mut refuted = 0;
            for (seed, broken) in planted {
                match decide(&broken.trace, BUDGET / 20) {
                    Decision::Illegal(_) => refuted += 1,
                    Decision::Legal(_) if plant != Plant::Phantom => {}
                    // There are exponentially many ways to match sends to equal records, or to offsets that nobody saw.
                    Decision::Undecided
                        if broken.features.repeated_values || broken.features.blind => {}
                    other => panic!("{plant:?}, seed {seed}: {other:?}"),
                }
            }
            assert!(refuted >= 3, "{plant:?}: {refuted}");
        }
    }

    #[test]
    fn a_missing_claim_leaves_open_what_is_illegal_with_it() {
        let mut broken = generate(7).plant(Plant::Phantom, 7).unwrap().trace;
        for partition in &mut broken.partitions {
            partition.lacks = Claim::ALL.iter().copied().collect();
        }
        let Decision::Open(_, moves) = decide(&broken, BUDGET) else { panic!("not open") };
        let claims: Vec<Claim> = moves.iter().filter_map(|one| one.unless()).collect();
        assert_eq!(claims, [Claim::AllProducers]);
    }

    #[test]
    fn a_refutation_names_the_poll_that_is_wrong() {
        let mut tried = 0;
        for seed in 0..100 {
            let legal = generate(seed);
            assert!(matches!(refute(&legal.trace, BUDGET), Decision::Legal(_)), "seed {seed}");
            let Some(broken) = legal.plant(Plant::Phantom, seed) else { continue };
            let Decision::Illegal(refutation) = refute(&broken.trace, BUDGET / 20) else {
                continue;
            };
            let [was, is] =
                [&legal, &broken].map(|one| &one.trace.partitions[refutation.partition].operations);
            let changed = was.iter().zip(is).find(|(was, is)| was != is);
            assert_eq!(changed.unwrap().1.completed, Some(refutation.row), "seed {seed}");
            tried += 1;
        }
        assert!(tried > 50, "{tried}");
    }

    #[test]
    fn a_small_budget_decides_nothing() {
        assert_eq!(decide(&generate(1).trace, 3), Decision::Undecided);
    }
}
