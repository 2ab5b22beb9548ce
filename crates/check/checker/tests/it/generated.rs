//! The checker against the specification, on histories that the specification generates.
//!
//! `PERJURY_HISTORIES` sets how many; `cargo xtask specification` runs 100,000. A failure names seeds, and
//! `cargo run -p perjury-spec --example show SEED` prints the legal history of one.

use crate::invariance::{contradiction, traffic};
use perjury_checker::{Options, Report, Verdict, check};
use perjury_history::{Acks, ReadOptions, jsonl};
use perjury_report::promise::{NOTHING_TESTED, Promise, PromiseResult};
use perjury_spec::moves::{self, FORMER_LEADER};
use perjury_spec::trace::{Partition, Request};
use perjury_spec::{
    Decision, Features, Generated, Omission, Plant, Rare, decide, generate, generate_with,
};
use std::collections::BTreeMap;

fn seeds() -> std::ops::Range<u64> {
    seeds_or(1_000)
}

/// The same for a test that checks each history many times.
pub(crate) fn fewer_seeds() -> std::ops::Range<u64> {
    seeds_or(250)
}

fn seeds_or(usual: u64) -> std::ops::Range<u64> {
    0..std::env::var("PERJURY_HISTORIES").map_or(usual, |count| count.parse().expect("a number"))
}

/// Seeds beyond those of CI whose histories have a copy that compaction removed, a value that an earlier part sent too, a transaction that
/// an earlier part aborted, or an automatic commit that only a slow look-up or one after a reset shows.
const KEPT: [u64; 13] = [
    1_107, 4_647, 4_833, 7_947, 17_325, 18_909, 28_836, 30_722, 57_111, 68_701, 79_613, 89_036,
    90_072,
];

fn legal_histories() -> impl Iterator<Item = (u64, Generated)> {
    let kept = KEPT.map(|seed| (seed, generate_with(seed, Rare::default())));
    seeds().map(|seed| (seed, generate(seed))).chain(kept)
}

fn judge(text: &str) -> Report {
    let history = jsonl::read(text.as_bytes(), "generated", &ReadOptions::default());
    check(&history.expect("a history"), &Options::default())
}

/// The report on a history inside one of 30,000 events. To save time the suite pads only some of them, and all that only the search convicts.
/// `PERJURY_PAD_EVERY=1` pads every one.
fn at_real_size(text: &str, seed: u64) -> Report {
    let every =
        std::env::var("PERJURY_PAD_EVERY").map_or(199, |count| count.parse().expect("a number"));
    let small = judge(text);
    if !seed.is_multiple_of(every) && !small.anomalies.contains_key("impossible-answer") {
        return small;
    }
    let last = serde_json::from_str(text.lines().last().expect("a row")).expect("JSON");
    judge(&(text.to_owned() + &traffic(&last, "u-0", 0..15_000)))
}

/// Wrong verdicts by kind. The first history of each kind is saved.
#[derive(Default)]
struct Wrong(BTreeMap<String, Vec<u64>>);

impl Wrong {
    fn add(&mut self, what: &str, seed: u64, text: &str, report: &Report) {
        let violations: Vec<&str> = report.violations().map(|(name, _)| name).collect();
        let why =
            if violations.is_empty() { report.reasons.join(",") } else { violations.join(",") };
        let seeds = self.0.entry(format!("{what}: {} {why}", report.verdict)).or_default();
        if seeds.is_empty() {
            let path = format!("{}/{what}-{seed}.jsonl", env!("CARGO_TARGET_TMPDIR"));
            std::fs::write(path, text).expect("a temporary file");
        }
        seeds.push(seed);
    }

    fn count(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    fn list(&self) -> String {
        let line = |(kind, seeds): (&String, &Vec<u64>)| {
            format!("{kind}: {} seeds, {:?}\n", seeds.len(), &seeds[..seeds.len().min(5)])
        };
        self.0.iter().map(line).collect::<String>() + "The first of each kind is in target/tmp."
    }
}

/// A move by which the report explains a case, although a cluster with these features never makes it.
fn impossible_move(report: &Report, features: &Features) -> Option<&'static str> {
    let is_weak = features.producers.iter().any(|(producer, _)| producer.acks != Acks::All);
    let possible = [
        (&moves::COMPACTION, features.compacted),
        (&moves::DELETION, features.deletions),
        (&moves::RETENTION_BY_AGE, features.retention.is_some()),
        (&moves::RETENTION_BY_SIZE, features.tiny),
        (&moves::LEADER_LOST, is_weak),
        (&moves::UNCLEAN_ELECTION, features.unclean),
        (&moves::PRODUCER_EXPIRY, features.rare.forgetful),
    ];
    let mut impossible = possible.into_iter().filter(|(_, is)| !is).map(|(one, _)| one);
    let cited =
        impossible.find(|one| report.anomalies.values().any(|found| found.rule.contains(one.what)));
    cited.map(|one| one.name)
}

#[test]
fn a_complete_legal_history_is_valid_by_moves_that_its_cluster_can_make() {
    let (mut wrong, mut untested) = (Wrong::default(), 0);
    for (seed, legal) in legal_histories() {
        let text = if seed % 2 == 0 { legal.jsonl_with_claims() } else { legal.jsonl() };
        let report = at_real_size(&text, seed);
        // The weakest settings may withdraw every promise that a history tests. Stronger ones leave durability or order.
        let is_withdrawn = report.reasons == [NOTHING_TESTED]
            && matches!(report.promises[Promise::Durability], PromiseResult::NotPromised { .. });
        untested += u64::from(is_withdrawn);
        if report.verdict != Verdict::Valid && !is_withdrawn {
            wrong.add("legal", seed, &text, &report);
        } else if let Some(name) =
            impossible_move(&report, &legal.features).or(contradiction(&report))
        {
            wrong.add(name, seed, &text, &report);
        }
    }
    assert_eq!(wrong.count(), 0, "\n{}", wrong.list());
    assert!(untested <= 1 + seeds().end / 100, "{untested} histories keep no promise");
}

#[test]
fn what_the_specification_explains_is_no_loss_in_the_ledger() {
    for legal in [16_026, 24_095, 30_242].map(generate) {
        for report in [judge(&legal.jsonl()), judge(&legal.jsonl_with_claims())] {
            assert_eq!((report.verdict, contradiction(&report)), (Verdict::Valid, None));
        }
    }
}

/// The search gives up on this history, so it cannot correct the ledger.
#[test]
fn a_record_with_a_repeated_value_and_no_offset_may_have_expired() {
    let report = judge(&generate(43_034).jsonl_with_claims());
    assert_eq!((report.verdict, contradiction(&report)), (Verdict::Valid, None));
}

/// The search gives up on this one too. Three sends of a value have left two records, and one of them had acks=0.
#[test]
fn of_equal_records_without_offsets_the_one_that_may_be_lost_is_the_missing_one() {
    let report = judge(&generate(67_153).jsonl_without(Omission::Offsets, 67_153));
    assert_ne!(report.verdict, Verdict::Invalid);
}

/// A record from an earlier part is read and deleted. Later, a send with acks=0 repeats its value.
#[test]
fn a_deletion_covers_a_record_that_was_read_before_its_value_was_sent_again() {
    let report = judge(&generate(36_468).jsonl_without(Omission::Beginning, 36_468));
    assert_ne!(report.verdict, Verdict::Invalid);
}

#[test]
fn knowing_less_never_accuses() {
    let mut wrong = Wrong::default();
    for (seed, legal) in legal_histories() {
        let omission = Omission::ALL[usize::try_from(seed).unwrap() % Omission::ALL.len()];
        let text = legal.jsonl_without(omission, seed);
        let report = judge(&text);
        if report.verdict == Verdict::Invalid {
            wrong.add(&format!("{omission:?}"), seed, &text, &report);
        }
    }
    assert_eq!(wrong.count(), 0, "\n{}", wrong.list());
}

#[test]
fn a_process_that_polls_on_after_a_lost_answer_is_not_accused() {
    let mut wrong = Wrong::default();
    let rare = Rare { lost_answers: true, ..Rare::default() };
    for seed in seeds().step_by(5) {
        let text = generate_with(seed, rare).jsonl();
        let report = judge(&text);
        if report.verdict == Verdict::Invalid {
            wrong.add("unanswered", seed, &text, &report);
        }
    }
    assert_eq!(wrong.count(), 0, "\n{}", wrong.list());
}

/// Seeds beyond those of CI whose planted answer is a hole after an election (also just after a deletion), a missing record without an offset
/// beside a transaction, or a repeated value at an offset that a later send got after an unclean election.
const KEPT_PLANTED: [u64; 8] = [9_244, 2_392, 26_898, 4_603, 18_473, 31_089, 62_979, 77_923];

/// Whether the final read skips an offset, although the log has no transaction markers and is not compacted.
fn has_hole(partition: &Partition) -> bool {
    let reader = partition.operations.last().expect("the final read").process;
    let own = partition.operations.iter().filter(|one| one.process == reader);
    let read = Vec::from_iter(own.flat_map(|one| match &one.request {
        Request::Poll(_, _, records) => &records[..],
        _ => &[],
    }));
    let deleted_below = partition.operations.iter().filter_map(|one| match one.request {
        Request::Delete(below) => Some(below.unwrap_or(i64::MAX)),
        _ => None,
    });
    let latest_start = deleted_below.max().unwrap_or(0);
    let has_retention = partition.topic.ages || partition.topic.keeps.is_some();
    let lacks_head =
        !has_retention && read.first().is_some_and(|first| first.offset > latest_start);
    !partition.topic.compacted
        && partition.writes().all(|(send, _)| send.transaction.is_none())
        && (lacks_head || read.windows(2).any(|pair| pair[0].offset + 1 < pair[1].offset))
}

#[test]
fn a_wrong_answer_is_convicted_only_if_no_execution_gives_it_and_then_nearly_always() {
    let (mut missed, mut accused, mut illegal) = (Wrong::default(), Wrong::default(), 0);
    for seed in seeds().chain(KEPT_PLANTED.into_iter().filter(|seed| !seeds().contains(seed))) {
        let plant = Plant::ALL[usize::try_from(seed).unwrap() % Plant::ALL.len()];
        let Some(broken) = generate(seed).plant(plant, seed) else { continue };
        let text = broken.jsonl_with_claims();
        let (what, report) = (format!("{plant:?}"), at_real_size(&text, seed));
        match (decide(&broken.trace, 100_000), report.verdict) {
            (Decision::Illegal(_), Verdict::Invalid) => illegal += 1,
            (Decision::Illegal(_), _) => missed.add(&what, seed, &text, &report),
            // The specification lets a copy that nobody saw supersede a record, and does not ask where that copy stayed.
            (Decision::Legal(_), _)
                if report.violations().any(|(name, _)| name == "lost-last-value") => {}
            // The generator's trace lets a former leader answer at any time after a fault. The history shows when there was one.
            (Decision::Legal(moves), _) if moves.contains(&&FORMER_LEADER) => {}
            // The specification demands no more of a log after an unclean election, and lets a control record take the offset of what a
            // leader lost. But in Kafka no election leaves a hole.
            (Decision::Legal(moves), _)
                if [&moves::UNCLEAN_ELECTION, &moves::LEADER_LOST]
                    .iter()
                    .any(|one| moves.contains(one))
                    && broken.trace.partitions.iter().any(has_hole) => {}
            (Decision::Legal(_), Verdict::Invalid) => accused.add(&what, seed, &text, &report),
            _ => {}
        }
    }
    let all = illegal + missed.count();
    let lists = format!("\nmissed:\n{}\naccused:\n{}", missed.list(), accused.list());
    println!(
        "{illegal} of {all} violations convicted; {} legal histories accused{lists}",
        accused.count()
    );
    assert!(all as u64 * 4 > seeds().end, "only {all} violations");
    assert!(missed.count() * 200 <= all && accused.count() == 0);
}
