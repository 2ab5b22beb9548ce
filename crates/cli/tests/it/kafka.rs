//! Apache Kafka: what it keeps, and what it loses and writes twice where its configuration allows that. The ignored runs take about a
//! minute and a half each.

use crate::support::{alone, binary, ended, latest, processes_of, stderr};
use serde_json::Value;

/// Sends outlast an election, so that their retries reach the new leader.
const PATIENT: [&str; 2] = ["--send-timeout", "60s"];

/// The report of a run that read every log to its end.
fn run(args: &[&str]) -> Value {
    let report = report_of(args);
    assert_eq!(report["coverage"]["final_read"], "completed", "{report:#}");
    report
}

fn report_of(args: &[&str]) -> Value {
    let _turn = alone();
    let store = tempfile::tempdir().unwrap();
    let output = ended(
        binary()
            .args(["run", "--cluster", "kafka", "--seed", "1", "--output", "json"])
            .args(["--store", store.path().to_str().unwrap()])
            .args(args),
    );
    let said = stderr(&output);
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("no JSON ({error}): {said}"));
    let history = std::fs::read_to_string(latest(store.path()).join("history.jsonl")).unwrap();
    // The proxy accepts connections before its broker listens, so the first step can be over before it is printed.
    let step = if history.contains(r#""proxy":true"#) { "" } else { "listen on its Kafka port" };
    assert!(said.contains(&format!("has yet to {step}")), "{said}");
    for seen in ["\"milestone\"", "\"raft-state\"", "Kafka Server started"] {
        assert!(history.contains(seen), "the history has no {seen}");
    }
    assert_eq!(processes_of(store.path()), Vec::<i32>::new());
    report
}

fn count(report: &Value, anomaly: &str) -> u64 {
    report["anomalies"][anomaly]["count"].as_u64().unwrap_or(0)
}

#[test]
fn it_keeps_every_acknowledged_record_when_a_leader_is_killed() {
    // The schedule's one kill comes early, so that the broker is back before the time is up.
    let fault = ["--schedule", "kill leader at 3s for 2s"];
    let load = ["--rate", "100", "--concurrency", "4", "--partitions", "3"];
    // On a busy machine, three virtual machines may not answer enough for a verdict in a short run.
    let mut reports = ["15s", "45s", "90s"].into_iter().map(|limit| {
        let report = run(&[&fault[..], &load, &PATIENT, &["--time-limit", limit]].concat());
        assert_ne!(report["verdict"], "invalid", "{report:#}");
        assert_eq!(report["ledger"]["lost"], 0, "{report:#}");
        report
    });
    let report = reports.find(|report| report["verdict"] == "valid").expect("a verdict");
    assert_eq!(report["coverage"]["leader_kills"], 1, "{report:#}");
    let ledger = &report["ledger"];
    assert!(ledger["acknowledged"].as_u64() > Some(100), "{ledger}");
    assert_eq!((&ledger["present"], &ledger["duplicated"]), (&ledger["acknowledged"], &0.into()));
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn it_keeps_its_promises_when_a_killed_leader_stays_away_beyond_its_session() {
    let load = ["--time-limit", "30s", "--rate", "150", "--concurrency", "6", "--partitions", "1"];
    let faults = ["--nemesis", "kill", "--target", "leader", "--nemesis-interval", "5s"];
    let report = run(&[&load[..], &faults, &PATIENT, &["--fault-duration", "12s"]].concat());
    assert_ne!(report["verdict"], "invalid", "{report:#}");
    assert!(report["coverage"]["leader_kills"].as_u64() > Some(0), "{report:#}");
    assert!(report["counts"]["acknowledged"].as_u64() > Some(0), "{report:#}");
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn a_lost_acknowledgement_makes_a_duplicate_unless_the_producer_is_idempotent() {
    let lossy =
        ["--nemesis", "drop-response", "--fault-set", "api=Produce", "--fault-set", "frames=3"];
    let pace = ["--target", "leader", "--time-limit", "25s", "--nemesis-interval", "4s"];
    let load =
        ["--fault-duration", "3s", "--rate", "200", "--concurrency", "8", "--partitions", "2"];
    let all = [&lossy[..], &pace, &load].concat();
    let plain = run(&[&all[..], &["--idempotence", "false"]].concat());
    assert!(count(&plain, "duplicate") > 0, "{plain:#}");
    assert_eq!(plain["anomalies"]["duplicate"]["judgement"], "allowed");
    let idempotent = run(&[&all[..], &["--idempotence", "true"]].concat());
    assert_eq!(count(&idempotent, "duplicate"), 0, "{idempotent:#}");
    assert_eq!(idempotent["verdict"], "valid", "{idempotent:#}");
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn the_named_sequences_lose_what_was_acknowledged() {
    for (plan, anomaly, judgement) in [
        ("acks1-lost-leader", "lost-write", "allowed"),
        ("unclean-election", "lost-write", "allowed"),
        ("power-loss", "lost-write", "unspecified"),
        ("retry-duplicates", "duplicate", "allowed"),
    ] {
        let report = run(&["--plan", plan]);
        assert!(count(&report, anomaly) > 0, "{plan}: {report:#}");
        assert_eq!(report["anomalies"][anomaly]["judgement"], judgement, "{plan}: {report:#}");
    }
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn, and libfaketime"]
fn a_node_whose_clock_jumps_loses_nothing() {
    let report = run(&["--nemesis", "clock-skew", "--time-limit", "30s", "--rate", "100"]);
    assert!(report["coverage"]["faults_witnessed"].as_u64() > Some(0), "{report:#}");
    let violations = report["anomalies"].as_object().unwrap().values();
    let violations: Vec<_> = violations.filter(|a| a["judgement"] == "violation").collect();
    assert!(violations.is_empty(), "{violations:#?}");
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn it_keeps_its_promises_through_reassignments_and_a_transfer_of_leadership() {
    let schedule = [
        "reassign leader at 2s for 4s",
        "transfer-leadership at 12s for 2s",
        "reassign follower at 16s for 3s",
        "kill leader at 16s on isr-grow for 5s",
    ];
    let mut args = vec!["--rate", "200", "--concurrency", "8", "--time-limit", "35s"];
    args.extend(schedule.iter().flat_map(|fault| ["--schedule", fault]));
    let report = run(&args);
    assert_eq!(
        (&report["verdict"], &report["coverage"]["faults_witnessed"]),
        (&"valid".into(), &4.into()),
        "{report:#}"
    );
}

#[test]
#[ignore = "starts two versions of Apache Kafka: needs java and mvn"]
fn it_keeps_its_promises_through_a_rolling_upgrade() {
    let report = run(&[
        "--cluster-version",
        "3.9.2",
        "--upgrade-to",
        "4.4.0",
        // The kill hits the first node while it starts with the new version.
        "--schedule",
        "upgrade at 3s for 85s",
        "--schedule",
        "kill node:1 at 9s for 5s",
        "--rate",
        "200",
    ]);
    assert_eq!(report["verdict"], "valid", "{report:#}");
    let why = report["availability"]["faults"][0]["why"].as_str().unwrap();
    assert_eq!(why.matches("runs 4.4.0").count(), 3, "{why}");
}

/// These were recorded on Apache Kafka: those that are fixed on an older release, the others on 4.4.0.
#[test]
fn published_bugs_are_named_by_their_causes() {
    for (cause, link) in [
        ("late-end-of-transaction", "KAFKA-17754"),
        ("last-replica-lost-tail", "eligible-leader-replicas"),
        ("largest-timestamp-misplaced", "KAFKA-16310"),
        ("late-write-accepted", "KAFKA-14561"),
        ("expired-batch-overwritten", "KAFKA-19012"),
        ("acknowledgement-dropped", "KAFKA-20330"),
        ("replica-missed-tombstone", "log-compaction-bug"),
    ] {
        let report = recorded(cause);
        let findings = report["findings"].as_array().unwrap().iter();
        assert_eq!(Vec::from_iter(findings.map(|one| &one["cause"])), [cause]);
        assert!(
            report["answer"]["remedy"].as_str().unwrap().contains(link),
            "{}",
            report["answer"]
        );
    }
}

#[test]
fn a_ticket_names_the_transaction_version_that_the_history_records() {
    let file =
        format!("{}/tests/recordings/late-end-of-transaction.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
    let recorded = flate2::read::GzDecoder::new(std::fs::File::open(file).unwrap());
    let without = std::io::read_to_string(recorded).unwrap();
    let of_brokers = r#""f":"settings","value":{"values":{"#;
    let feature = r#""transaction.version":{"value":"2","source":"the cluster does not say"},"#;
    let with = without.replace(of_brokers, &format!("{of_brokers}{feature}"));
    let ticket = |history: &str| {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("history.jsonl"), history).unwrap();
        let args = ["check", "history.jsonl", "-o", "markdown"];
        String::from_utf8(ended(binary().current_dir(dir.path()).args(args)).stdout).unwrap()
    };
    let (with, without) = (ticket(&with), ticket(&without));
    assert!(with.contains("| features | transaction.version=2 |"), "{with}");
    assert!(without.contains("EndTxn") && !without.contains("| features |"), "{without}");
}

#[test]
fn a_diagram_shows_what_became_of_the_request() {
    for (cause, step) in [
        ("late-write-accepted", "late Produce arrives"),
        ("expired-batch-overwritten", "gave up on a batch"),
        ("acknowledgement-dropped", "was told no outcome"),
    ] {
        let events = recorded(cause)["findings"][0]["diagram"]["events"].to_string();
        assert!(events.contains(step), "{events}");
    }
}

/// A late commit made the outputs and the offsets of a failed transaction visible together, as the brokers' segments showed.
#[test]
fn an_input_whose_output_was_read_is_not_skipped() {
    let found = &recorded("late-end-with-outputs")["anomalies"];
    assert!(found["G1a"].is_object() && found["phantom-commit"].is_object());
    let inputs = found["exactly-once-violation"]["examples"].to_string();
    assert!(inputs.contains("was processed twice") && !inputs.contains("was skipped"), "{inputs}");
}

/// Each was recorded on Apache Kafka, and one cause in it once hid the other or was taken for a third.
#[test]
fn bugs_in_one_run_keep_their_own_causes() {
    for (name, causes) in [
        ("late-end-after-a-crash", &["late-end-of-transaction", "late-offset-commit"][..]),
        ("late-end-of-most-aborts", &["late-end-of-transaction"]),
        ("late-end-with-purged-sends", &["late-end-of-transaction"]),
        ("late-end-with-offsets", &["late-end-of-transaction", "late-offsets-overwrote"]),
        ("late-offset-commit", &["late-end-of-transaction", "late-offset-commit"]),
        ("coordinator-behind", &["new-coordinator-behind"]),
        ("read-after-its-power-loss", &["last-replica-lost-tail"]),
        ("power-loss-of-a-former-follower", &["last-replica-lost-tail"]),
        ("power-loss-and-a-resumed-epoch", &["last-replica-lost-tail"]),
        ("power-loss-before-a-late-answer", &["last-replica-lost-tail"]),
        ("power-loss-before-a-deletion", &["last-replica-lost-tail"]),
        ("power-loss-two-elections-before-a-read", &["last-replica-lost-tail"]),
        ("power-loss-after-lookups", &["largest-timestamp-misplaced", "last-replica-lost-tail"]),
        (
            "power-loss-of-unseen-records",
            &["largest-timestamp-misplaced", "last-replica-lost-tail"],
        ),
        ("aborted-record-committed", &["replica-missed-marker", "replica-missed-tombstone"]),
        ("aborted-tombstone-committed", &["replica-missed-marker", "replica-missed-tombstone"]),
    ] {
        let report = recorded(name);
        let mut found = Vec::from_iter(
            report["findings"]
                .as_array()
                .unwrap()
                .iter()
                .map(|one| one["signature"].as_str().unwrap()),
        );
        found.sort_unstable();
        assert_eq!(found, causes, "{name}");
    }
}

/// Recorded on 4.4.0. `flush.messages=1` on the topic leaves the logs of offsets and transactions unsynced.
#[test]
fn a_power_loss_of_unsynced_coordinators_convicts_nobody() {
    let report = recorded("permitted/power-loss-of-unsynced-coordinators");
    assert!(count(&report, "commit-regression") > 0, "{}", report["headline"]);
    assert_ne!(report["verdict"], "invalid", "{}", report["headline"]);
}

/// Recorded on 4.4.0, which does not start with a torn file in its cache of remote indexes.
#[test]
fn a_crash_names_the_last_error_of_its_broker_and_lost_indexes_do_not_excuse_it() {
    let report = recorded("unexplained/torn-index-cache");
    let crash = &report["anomalies"]["broker-crash"];
    assert_eq!((&crash["judgement"], &crash["count"]), (&"violation".into(), &1.into()));
    let sentence = crash["examples"][0]["sentence"].as_str().unwrap();
    assert!(sentence.ends_with("CorruptIndexException in OffsetIndex.sanityCheck."), "{sentence}");
}

/// Recorded on 3.6.0 with a tiered topic. One consumer received aborted records, and the others rightly passed over them.
#[test]
fn an_aborted_record_that_was_read_once_is_not_taken_for_a_truncated_log() {
    let report = recorded("unexplained/aborted-records-read-once");
    assert_eq!(report["findings"][0]["signature"], "G1a");
    assert_eq!(count(&report, "truncated-log"), 0);
}

/// Recorded on 4.4.0 with `--mixed-protocols`. The broker logged that it converted the empty group, whose generations began again.
#[test]
fn a_group_that_changes_its_protocol_while_it_is_empty_begins_its_generations_again() {
    let report = recorded("unexplained/converted-group");
    assert_eq!((count(&report, "double-ownership"), count(&report, "zombie-commit")), (0, 0));
}

/// Recorded on 3.6.0 with `producer.id.expiration.ms=90000`.
#[test]
fn a_producer_of_records_with_old_timestamps_may_be_forgotten_and_write_them_twice() {
    let duplicates = &recorded("unexplained/old-timestamps")["anomalies"]["duplicate"];
    assert_eq!(duplicates["judgement"], "allowed", "{duplicates:#}");
    assert!(duplicates["rule"].as_str().unwrap().contains("producer.id.expiration.ms"));
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn producers_are_fenced_beyond_their_last_epoch() {
    let options = "-w fencing --producer-epoch 32764 --rate 100 -c 6 --time-limit 25s";
    let mut args = Vec::from_iter(options.split_whitespace());
    args.extend(["--schedule", "kill coordinator at 8s for 3s"]);
    let report = run(&args);
    assert_eq!(report["verdict"], "valid", "{report:#}");
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn a_power_loss_of_all_brokers_takes_records_only_without_flush_messages() {
    let [synced, unsynced] = [&["--topic-set", "flush.messages=1"][..], &[]].map(|flush| {
        let load = ["--rate", "60", "-c", "4", "--time-limit", "40s"];
        run(&[flush, &load, &PATIENT, &["--schedule", "lose-tail all at 10s for 2s"]].concat())
    });
    assert_eq!((&synced["verdict"], &synced["ledger"]["lost"]), (&"valid".into(), &0.into()));
    assert!(unsynced["ledger"]["lost"].as_u64() > Some(0), "{unsynced:#}");
    assert_ne!(unsynced["verdict"], "invalid", "Kafka promises no fsync by default");
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn offsets_outgrow_32_bits_around_a_failover() {
    let options = "--first-offset 4294967196 --partitions 2 --rate 60 -c 4 --time-limit 25s";
    let mut args = Vec::from_iter(options.split_whitespace());
    args.extend(["--send-timeout", "60s", "--schedule", "kill leader at 5s for 3s"]);
    let report = run(&args);
    assert_eq!(report["verdict"], "valid", "{report:#}");
    assert!(report["ledger"]["acknowledged"].as_u64() > Some(200), "{report:#}");
    assert!(!report["notes"].to_string().contains("AutoOffsetReset"), "{report:#}");
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn varied_records_are_read_back_from_remote_storage() {
    let schedule = [
        // One of the three brokers leads no partition, and so never notices the outage.
        "store-outage all at 8s for 3s",
        "alter-topic at 14s for 1s",
        "alter-broker at 15s for 1s",
    ];
    varied_records_survive(&["--tiered-storage"], &schedule);
}

#[test]
#[ignore = "starts Apache Kafka: needs java and mvn"]
fn varied_records_survive_a_move_and_the_failure_of_a_log_directory() {
    let schedule = ["move-log-dir at 12s for 1s", "log-dir-failure leader at 17s for 7s"];
    varied_records_survive(&["--log-dirs", "2"], &schedule);
}

fn varied_records_survive(storage: &[&str], schedule: &[&str]) {
    let mut args = [storage, &["--varied-records", "--partitions", "2"]].concat();
    args.extend(["--rate", "60", "-c", "4", "--time-limit", "45s", "--send-timeout", "30s"]);
    args.extend(schedule.iter().flat_map(|fault| ["--schedule", fault]));
    let report = run(&args);
    assert_eq!(
        (&report["verdict"], &report["coverage"]["faults_witnessed"]),
        (&"valid".into(), &schedule.len().into()),
        "{report:#}"
    );
}

#[test]
#[ignore = "starts two versions of Apache Kafka: needs java and mvn"]
fn a_large_group_that_changes_its_protocol_is_stuck_only_on_the_release_with_that_bug() {
    let options = "-w group --mixed-protocols --member-size 30000 --rate 40 -c 6 --time-limit 30s --send-timeout 30s \
        --cluster-set message.max.bytes=20000 --cluster-set offsets.topic.compression.codec=1 \
        --cluster-set group.consumer.heartbeat.interval.ms=500 --cluster-set group.consumer.min.heartbeat.interval.ms=500";
    let stuck = ["4.2.0", "4.4.0"].map(|version| {
        let mut args = Vec::from_iter(options.split_whitespace());
        args.extend(["--cluster-version", version, "--schedule", "kill coordinator at 18s for 8s"]);
        count(&run(&args), "stuck-group")
    });
    assert_eq!(stuck, [1, 0]);
}

#[test]
#[ignore = "starts two versions of Apache Kafka: needs java and mvn"]
fn a_short_read_leaves_a_remote_segment_unreadable_only_on_the_release_with_that_bug() {
    let options = "--nodes 1 --tiered-storage --rate 60 -c 3 --partitions 2 --poll-ratio 0.6 --time-limit 45s";
    let shown = ["3.6.0", "4.4.0"].map(|version| {
        let mut args = Vec::from_iter(options.split_whitespace());
        args.extend(["--cluster-version", version, "--schedule", "store-short-read at 36s for 2s"]);
        let report = report_of(&args);
        assert_eq!(report["coverage"]["faults_witnessed"], 1, "{report:#}");
        (report["coverage"]["final_read"].clone(), count(&report, "unreadable-log"))
    });
    assert_eq!(shown, [("incomplete".into(), 1), ("completed".into(), 0)]);
}

fn recorded(name: &str) -> Value {
    let file = format!("{}/tests/recordings/{name}.jsonl.gz", env!("CARGO_MANIFEST_DIR"));
    serde_json::from_slice(&ended(binary().args(["check", &file, "-o", "json"])).stdout).unwrap()
}
