//! A correct cluster gets no violation, whatever its settings and those of its clients allow.

use crate::support::{Ran, latest, run, turn};
use std::path::Path;

/// Clients that work, and a leader that is paused and one that is killed meanwhile.
const LOAD: [&str; 12] = [
    "--rate",
    "150",
    "--concurrency",
    "8",
    "--partitions",
    "3",
    "--time-limit",
    "8s",
    "--schedule",
    "pause leader at 1s for 2200ms",
    "--schedule",
    "kill leader at 5s for 2200ms",
];

/// What shows that a setting had its effect.
#[derive(Debug)]
enum Sign {
    /// The report lists this anomaly, by a rule with these words.
    Allowed(&'static str, &'static str),
    /// A file of the run has these words.
    Written(&'static str, &'static str),
}

use Sign::{Allowed, Written};

const HISTORY: &str = "history.jsonl";
const REBALANCED: Sign = Written(HISTORY, r#""type":"ok","f":"rebalance""#);

impl Sign {
    fn is_in(&self, store: &Path, ran: &Ran) -> bool {
        match self {
            Allowed(anomaly, words) => {
                let found = &ran.report["anomalies"][anomaly];
                found["judgement"] == "allowed" && found["rule"].to_string().contains(words)
            }
            Written(file, words) => {
                std::fs::read_to_string(latest(store).join(file)).is_ok_and(|t| t.contains(words))
            }
        }
    }
}

/// Up to three seeds of each setting, and at least `PERJURY_SETTINGS_SEEDS`. None may have a violation, and one must be read back and show
/// the sign.
fn never_accused(settings: &[(&str, Sign)]) {
    let _turn = turn();
    let tried = |(words, sign): &(&str, Sign), seed: &str| {
        let store = tempfile::tempdir().unwrap();
        let args: Vec<&str> = words.split(' ').chain(LOAD).chain(["--seed", seed]).collect();
        let ran = run(store.path(), &args);
        assert_eq!(ran.violations(), [""; 0], "{words}: {}\n{:#}", ran.said, ran.report);
        ran.report["coverage"]["final_read"] == "completed" && sign.is_in(store.path(), &ran)
    };
    let least = std::env::var("PERJURY_SETTINGS_SEEDS").map_or(1, |n| n.parse().unwrap());
    for setting in settings {
        let mut shown = Vec::new();
        for seed in ["1", "2", "3"] {
            if shown.len() < least || !shown.contains(&true) {
                shown.push(tried(setting, seed));
            }
        }
        assert!(shown.contains(&true), "no run shows {setting:?}");
    }
}

#[test]
fn what_retention_and_compaction_take_is_not_lost() {
    never_accused(&[
        ("--cluster-set log.retention.ms=2000", Allowed("lost-head", "retention.ms=2000")),
        ("--cluster-set log.retention.bytes=4000", Written(HISTORY, r#""f":"beginnings""#)),
        (
            "--workload compacted --cluster-set log.cleanup.policy=compact,delete --cluster-set log.retention.ms=3000",
            Allowed("lost-head", "retention.ms=3000"),
        ),
    ]);
}

#[test]
fn groups_of_every_kind_get_every_record() {
    never_accused(&[
        (
            "--workload group -X enable.auto.commit=true -X auto.commit.interval.ms=500",
            Written(HISTORY, r#""auto_commit":true"#),
        ),
        ("--workload group -X partition.assignment.strategy=cooperative-sticky", REBALANCED),
        ("--workload group -X group.instance.id=static", REBALANCED),
        ("--workload group -X group.protocol=consumer", REBALANCED),
    ]);
}

#[test]
fn consumers_may_read_from_followers_and_what_is_not_committed() {
    never_accused(&[
        (
            "-X client.rack=r2 --cluster-set replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
            Written("nodes/2/stderr.log", perjury_testbed::events::FOLLOWER_SERVES),
        ),
        ("--workload txn -X isolation.level=read_uncommitted", Allowed("G1a", "isolation.level")),
    ]);
}

#[test]
fn acks_count_alike_by_option_and_by_properties_file() {
    let folder = tempfile::tempdir().unwrap();
    for (acks, said) in [("0", r#""acks":"0""#), ("1", r#""acks":"1""#), ("all", r#""acks":"all""#)]
    {
        let file = folder.path().join("client.properties");
        std::fs::write(&file, format!("acks={acks}\n")).unwrap();
        never_accused(&[
            (&format!("--acks {acks}"), Written(HISTORY, said)),
            (&format!("--command-config {}", file.display()), Written(HISTORY, said)),
        ]);
    }
}
