//! A fault or an election that cannot have done the damage changes no verdict, count or cause, however weak the settings are.

use super::plants::{self, Places};
use super::unrelated::{self, Addition, Surroundings};
use super::{Recording, SECOND, files, name_of, recordings, rng_for, setting, time};
use perjury_checker::{Judgement, Report};
use perjury_history::FaultType;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;

const CORPUS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../histories");

/// These anomalies have a case for each fault around which a time was too long, so every fault bears on their counts.
const ABOUT_FAULTS: [&str; 2] = ["availability-gap", "slow-election"];

/// The settings that let a fault or an election excuse damage.
#[derive(Debug, Clone, Copy)]
enum Weak {
    LeaderAcks,
    OneInSync,
    UncleanElections,
}

const WEAKENINGS: [&[Weak]; 4] = [
    &[Weak::LeaderAcks],
    &[Weak::OneInSync],
    &[Weak::UncleanElections],
    &[Weak::LeaderAcks, Weak::OneInSync, Weak::UncleanElections],
];

impl Recording {
    /// Changes a setting in its header, and wherever the cluster describes it.
    fn weaken(&mut self, weak: Weak) {
        let (field, name, value) = match weak {
            Weak::LeaderAcks if self.0[0]["config"]["transactional"] == true => return,
            Weak::LeaderAcks => ("acks", "acks", json!("1")),
            Weak::OneInSync => ("min_insync_replicas", "min.insync.replicas", json!(1)),
            Weak::UncleanElections => {
                ("unclean_leader_election", "unclean.leader.election.enable", json!(true))
            }
        };
        for row in self.0.iter_mut().filter(|row| row["f"] == "settings") {
            if let Some(described) = row["value"]["values"].get_mut(name) {
                described["value"] = value.to_string().into();
            }
        }
        self.0[0]["config"][field] = value;
    }

    /// Plants a violation of some kind for which it has a place.
    fn damage(&mut self, rng: &mut StdRng) {
        let (places, mut kinds) = (Places::of(self), plants::ALL);
        kinds.shuffle(rng);
        kinds.iter().find_map(|(_, plant)| plant(self, &places, rng));
    }
}

/// Moves all times of a row, since a history has no room before its beginning.
fn delay(value: &mut Value, by: i64) {
    const TIMES: [&str; 11] = [
        "time",
        "times",
        "at",
        "at_ns",
        "commit_at",
        "since",
        "until",
        "sent",
        "arrived",
        "fault_ns",
        "elected_ns",
    ];
    fn add(value: &mut Value, by: i64) {
        match value {
            Value::Array(all) => all.iter_mut().for_each(|one| add(one, by)),
            other => *other = other.as_i64().map_or(other.clone(), |time| (time + by).into()),
        }
    }
    for (name, field) in value.as_object_mut().into_iter().flatten() {
        match field {
            _ if TIMES.contains(&name.as_str()) => add(field, by),
            Value::Array(runs) if name == "answered_at" => {
                runs.iter_mut().for_each(|run| add(&mut run[1], by))
            }
            Value::Array(all) => all.iter_mut().for_each(|one| delay(one, by)),
            other => delay(other, by),
        }
    }
}

/// The verdict, the violations with their counts, and the findings with their causes.
fn judged(report: &Report) -> Vec<String> {
    let counts = |name: &str| !ABOUT_FAULTS.contains(&name);
    let anomalies = report.violations().filter(|(name, _)| counts(name));
    let findings = report
        .findings
        .iter()
        .filter(|one| one.judgement == Judgement::Violation && counts(&one.anomaly));
    let anomalies = anomalies.map(|(name, one)| format!("{name}: {}", one.violations));
    std::iter::once(format!("{:?}", report.verdict))
        .chain(anomalies)
        .chain(findings.map(|one| format!("finding {}: {}", one.signature, one.count)))
        .collect()
}

/// What was tried, and what that changed.
#[derive(Default)]
struct Trials {
    count: usize,
    /// The kinds of faults that were added to a history with a violation.
    beside_violations: BTreeSet<&'static str>,
    changed: Vec<String>,
}

impl Trials {
    /// Tries each kind of addition on a history, with as many kinds of faults as `draws` says.
    fn try_on(
        &mut self,
        (name, run): (&str, &Recording),
        weak: &[Weak],
        draws: usize,
        rng: &mut StdRng,
    ) {
        let mut run = run.clone();
        run.0[1..].iter_mut().for_each(|row| delay(row, 60 * SECOND));
        weak.iter().for_each(|one| run.weaken(*one));
        let report = run.checked();
        let is_violated = report.violations().next().is_some();
        let around = Surroundings::of(&run, is_violated).filter(|_| report.model == "kafka");
        let Some(around) = around else { return };
        let before = judged(&report);
        for addition in Addition::ALL {
            for (kind, rows) in unrelated::draw(&around, addition, draws, rng) {
                let (mut with_event, first) = (run.clone(), rows[0].clone());
                with_event.insert(rows);
                let after = judged(&with_event.checked());
                if before != after {
                    let file = with_event.save(&format!("{name}-{}", self.count));
                    let what = format!("{}, {weak:?}, {addition:?} {first}", file.display());
                    self.changed.push(format!("{what}:\n  {before:?}\n  {after:?}"));
                }
                self.count += 1;
                self.beside_violations.extend(is_violated.then_some(kind));
            }
        }
    }

    fn assert_unchanged(&self, count_min: usize) {
        let Trials { count, changed, .. } = self;
        assert!(changed.is_empty() && *count > count_min, "of {count}:\n{}", changed.join("\n"));
    }
}

/// Half of the recordings are checked as they are, and the others with a planted violation and weaker settings.
#[test]
fn an_irrelevant_fault_or_election_changes_nothing_in_a_recording() {
    let mut trials = Trials::default();
    for (at, (name, run)) in (setting("PERJURY_SEED")..).zip(recordings()) {
        let mut rng = rng_for(&name);
        for round in 0..setting("PERJURY_DAMAGE_ROUNDS") {
            if (at + round).is_multiple_of(2) {
                trials.try_on((&name, &run), &[], 1, &mut rng);
            } else {
                let mut damaged = run.clone();
                damaged.damage(&mut rng);
                trials.try_on((&name, &damaged), WEAKENINGS.choose(&mut rng).unwrap(), 1, &mut rng);
            }
        }
    }
    trials.assert_unchanged(500);
}

#[test]
fn an_irrelevant_fault_or_election_changes_nothing_in_the_corpus() {
    let paths = files(Path::new(CORPUS), ".jsonl")
        .into_iter()
        .filter(|path| !path.to_str().unwrap().contains("malformed"));
    let histories = paths.filter_map(|path| {
        let text = std::fs::read_to_string(&path).unwrap();
        let rows: Vec<Value> = text.lines().map(str::parse).collect::<Result<_, _>>().ok()?;
        // Without times that ascend, nothing is before or after anything else.
        let is_timed = rows.get(1..)?.iter().all(|row| row["time"].is_i64())
            && rows[1..].is_sorted_by_key(time);
        (rows[0]["perjury"] == "history" && is_timed).then(|| (name_of(&path), Recording(rows)))
    });
    let mut trials = Trials::default();
    for (name, run) in histories {
        let mut rng = rng_for(&name);
        for _ in 0..setting("PERJURY_DAMAGE_ROUNDS") {
            // Few histories show their replicas, and only in those can a fault miss them.
            let has_replicas = run.0.iter().any(|row| row["f"] == "isr");
            let weak = if rng.random() { *WEAKENINGS.choose(&mut rng).unwrap() } else { &[] };
            trials.try_on((&name, &run), weak, if has_replicas { 4 } else { 1 }, &mut rng);
        }
    }
    trials.assert_unchanged(2_000);
}

#[test]
fn no_kind_of_irrelevant_fault_excuses_damage_under_the_weakest_settings() {
    let (mut trials, weak) = (Trials::default(), WEAKENINGS[3]);
    for name in [
        "lost-write/long-after-a-bit-flip-on-a-follower",
        "commit-regression/while-another-broker-loses-power",
    ] {
        let text = std::fs::read_to_string(format!("{CORPUS}/{name}.jsonl")).unwrap();
        let file = name.replace('/', "-");
        trials.try_on((&file, &Recording::of(&text)), weak, usize::MAX, &mut rng_for(name));
    }
    trials.assert_unchanged(250);
    for (kind, _) in FaultType::described() {
        assert!(trials.beside_violations.contains(kind), "{kind} met no violation");
    }
}
