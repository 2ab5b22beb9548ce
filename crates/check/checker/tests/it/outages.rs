//! The longest outage, against a recount by the millisecond that shares no code with the checker.

use crate::laws::read;
use perjury_checker::{Options, Report, Verdict, check};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

const MS: i64 = 1_000_000;

/// One operation that sends two records, with its times in milliseconds.
struct Send {
    partition: usize,
    began: i64,
    /// When each record was acknowledged. The others fail at the end.
    acknowledged: [Option<i64>; 2],
    ended: i64,
}

fn report(sends: &[Send], options: &[String]) -> Report {
    let fault = |phase: &str, at: i64| {
        let value = json!({"fault": 0, "nodes": [1], "target": "leader", "key": "t-0", "phase": phase, "witnessed": true});
        json!({"time": at * MS, "process": "nemesis", "type": "info", "f": "kill", "value": value})
    };
    let mut rows = vec![fault("injected", 100), fault("healed", 200)];
    for (process, send) in sends.iter().enumerate() {
        let mop = |at: usize, is_done: bool| {
            let value = 2 * process + at;
            json!([
                "send",
                format!("t-{}", send.partition),
                if is_done { json!([null, value]) } else { json!(value) }
            ])
        };
        let row = |kind: &str, at: i64, value: [Value; 2]| json!({"time": at * MS, "process": process, "type": kind, "f": "send", "value": value});
        let times = Vec::from_iter(send.acknowledged.iter().flatten().map(|at| (1, at * MS)));
        let mut done = row(
            if times.is_empty() { "info" } else { "ok" },
            send.ended,
            [0, 1].map(|at| mop(at, send.acknowledged[at].is_some())),
        );
        done["answered_at"] = json!(times);
        rows.extend([row("invoke", send.began, [0, 1].map(|at| mop(at, false))), done]);
    }
    rows.sort_by_key(|row| row["time"].as_i64());
    rows.insert(0, json!({"perjury": "history", "format": "1.0"}));
    check(&read(&rows), &Options::default().with_arguments(options))
}

/// The most milliseconds in a row in which some record waited for a partition, and none was acknowledged there.
fn recount(sends: &[Send], partition: usize) -> u64 {
    let own = Vec::from_iter(sends.iter().filter(|send| send.partition == partition));
    let (mut longest, mut run) = (0, 0);
    for now in 0..2_000 {
        let waits = own.iter().any(|send| send.began <= now && now < send.ended);
        if !waits || own.iter().any(|send| send.acknowledged.contains(&Some(now))) {
            run = 0;
        }
        run += u64::from(waits);
        longest = longest.max(run);
    }
    longest
}

#[test]
fn figure_sentence_and_budget_have_the_longest_outage_of_any_partition() {
    for seed in 0..40 {
        let (mut rng, mut sends) = (ChaCha8Rng::seed_from_u64(seed), Vec::new());
        for partition in 0..3 {
            let from = rng.random_range(0..400);
            let (down, timeout) =
                (from..from + rng.random_range(0..500), rng.random_range(60..600));
            for _client in 0..rng.random_range(1..4) {
                let mut began = rng.random_range(0..50);
                while began < 1_000 {
                    let acknowledged = [1..20, 20..40].map(|latency| {
                        let due = began + rng.random_range(latency);
                        Some(if down.contains(&due) { down.end } else { due })
                            .filter(|at| *at < began + timeout)
                    });
                    let ended = acknowledged[1].unwrap_or(began + timeout);
                    sends.push(Send { partition, began, acknowledged, ended });
                    // After a failure it tries again at once.
                    began = ended + acknowledged[1].map_or(0, |_| rng.random_range(0..80));
                }
            }
        }
        let all = [0, 1, 2].map(|partition| recount(&sends, partition));
        let longest = *all.iter().max().unwrap();
        let [kept, broken] =
            [longest, longest - 1].map(|ms| report(&sends, &[format!("--budget=gap_ms={ms}")]));
        assert_eq!(kept.availability.longest_gap_ms, Some(longest), "seed {seed}");
        assert!(
            kept.verdict != Verdict::Invalid && broken.verdict == Verdict::Invalid,
            "seed {seed}"
        );
        let sentence = kept.answer.unwrap().availability.unwrap();
        let is_named = |at: usize| {
            all[at] == longest
                && sentence.split(", when").next().unwrap().contains(&format!("t-{at}"))
        };
        assert!((0..3).any(is_named), "seed {seed}: {sentence}");
    }
}

#[test]
fn a_partition_that_nobody_tries_has_no_outage() {
    let send = |began, ended, is_ok: bool| Send {
        partition: 1,
        began,
        acknowledged: [is_ok.then_some(ended); 2],
        ended,
    };
    let longest = |sends: &[Send]| report(sends, &[]).availability.longest_gap_ms;
    assert_eq!(
        longest(&[send(0, 5, true), send(900, 1_000, false), send(60_000, 60_005, true)]),
        Some(100)
    );
    // A client that backs off is still trying.
    assert_eq!(
        longest(&[send(0, 1, false), send(500, 501, false), send(1_000, 1_005, true)]),
        Some(1_005)
    );
}
