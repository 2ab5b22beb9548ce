//! A violation of any kind, planted anywhere in a real recording, is a finding that the recording does not have.

use super::items;
use super::plants::Places;
use super::{Recording, plants, recordings, rng_for, setting};
use perjury_checker::{Judgement, Report};
use rand::rngs::StdRng;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The share of each kind's plants that has to give a new finding, both during faults and in all.
const PERCENT_MIN: usize = 95;
/// Few recordings have a place for the kinds with these words, so they are planted this often in each.
const RARE: [(&str, u64); 4] = [("deletion", 10), ("lookup", 6), ("commit", 2), ("owners", 2)];
/// A bug with this cause or name does just what such a plant does, at any time, so nobody could tell the two apart.
const SAME_AS_BUG: [(&str, &str); 10] = [
    ("aborted read", "aborted-records-served"),
    ("aborted read", "marker-missing"),
    ("aborted read", "unordered-end-txn"),
    ("commit that goes back", "commits-lost-with-coordinator"),
    ("commit that goes back", "older-commit-answered"),
    ("end that goes back for one client", "deposed-leader-answers"),
    ("end that goes back for one client", "new-leader-behind"),
    ("skipped record", "fetch-begins-too-late"),
    ("skipped record", "waiting-fetch-skips"),
    ("two owners", "rebalance-did-not-wait"),
];
/// Any damage to a record can be the recording's own in these: the replicas of one lose power without syncing, and the producers of the
/// other share their sequence numbers and their markers.
const WITH_ANY_DAMAGE: [&str; 2] = ["power-loss-of-unsynced-coordinators", "fencing-ignored"];
/// How many places are drawn to find one during a fault. Most recordings have faults for only a part of their time.
const DRAWS: usize = 3;

#[derive(Debug, Default)]
struct Count {
    planted: usize,
    found: usize,
}

fn signatures(report: &Report) -> BTreeSet<&str> {
    let broken = report.findings.iter().filter(|one| one.judgement == Judgement::Violation);
    broken.map(|one| one.signature.as_str()).collect()
}

fn is_during_fault(run: &Recording, at: usize) -> bool {
    let count = |phase: &str| {
        run.0[..at]
            .iter()
            .filter(|row| row["process"] == "nemesis" && row["value"]["phase"] == phase)
            .count()
    };
    count("inject") > count("healed")
}

struct Planted {
    run: Recording,
    /// The position of the row that was changed.
    at: usize,
    is_during_fault: bool,
}

/// `spare` is an unchanged copy of the recording, if one is left over. Copying takes longer than most searches for a place.
fn planted(
    (run, places): (&Recording, &Places),
    spare: &mut Option<Recording>,
    plant: plants::Plant,
    rng: &mut StdRng,
) -> Option<Planted> {
    let mut last = None;
    for _ in 0..DRAWS {
        let Some(at) = plant(spare.get_or_insert_with(|| run.clone()), places, rng) else { break };
        let one = Planted { run: spare.take()?, at, is_during_fault: is_during_fault(run, at) };
        if last.insert(one).is_during_fault {
            break;
        }
    }
    last
}

fn has_new_finding(before: &Report, after: &Report) -> bool {
    !signatures(after).is_subset(&signatures(before))
}

#[test]
fn a_planted_violation_is_a_new_finding() {
    let (mut counts, mut missed) = (BTreeMap::<_, Count>::new(), Vec::new());
    for (name, run) in recordings().filter(|(name, _)| !WITH_ANY_DAMAGE.contains(&name.as_str())) {
        let (before, mut rng) = (run.checked(), rng_for(&name));
        let (places, mut spare) = (Places::of(&run), None);
        let bugs = items(&run.0[0]["cluster"]["bugs"]).filter_map(Value::as_str);
        let own = Vec::from_iter(signatures(&before).into_iter().chain(bugs));
        let is_same = |kind: &str| own.iter().any(|name| SAME_AS_BUG.contains(&(kind, name)));
        for (kind, plant) in plants::ALL.into_iter().filter(|(kind, _)| !is_same(kind)) {
            let times =
                RARE.iter().find(|(word, _)| kind.contains(word)).map_or(1, |(_, times)| *times);
            for _ in 0..times * setting("PERJURY_DAMAGE_ROUNDS") {
                let Some(one) = planted((&run, &places), &mut spare, plant, &mut rng) else {
                    break;
                };
                let is_found = has_new_finding(&before, &one.run.checked());
                if !is_found {
                    let file = one.run.save(&format!("{name}-{}", one.at + 1));
                    missed.push(format!("{kind} in line {} of {}", one.at + 1, file.display()));
                }
                for period in
                    ["in all"].into_iter().chain(one.is_during_fault.then_some("during faults"))
                {
                    let count = counts.entry((kind, period)).or_default();
                    count.planted += 1;
                    count.found += usize::from(is_found);
                }
            }
        }
    }
    let table = String::from_iter(counts.iter().map(|((kind, period), count)| {
        format!("{kind}, {period}: {} of {}\n", count.found, count.planted)
    }));
    println!("{table}{}", missed.join("\n"));
    for (kind, _) in plants::ALL {
        assert!(
            counts.get(&(kind, "in all")).is_some_and(|count| count.planted >= 10),
            "{kind} is hardly planted"
        );
    }
    assert!(counts.values().all(|count| 100 * count.found >= PERCENT_MIN * count.planted));
}
