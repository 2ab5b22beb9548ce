//! Client libraries other than librdkafka.

use crate::support::{
    alone, binary, caught, ended, kept, latest, left_out, perjury, run, stderr, stdout, turn,
};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::process::Command;

const GREETING: &str = r#"echo '{"protocol":1,"name":"mine","version":"1"}'"#;
const JAVA: [&str; 6] = ["--client", "java", "--rate", "200", "--concurrency", "8"];

#[test]
fn the_java_driver_follows_the_protocol() {
    if ["java", "mvn"].iter().any(|tool| {
        Command::new("which").arg(tool).output().is_ok_and(|found| !found.status.success())
    }) {
        return left_out("the Java client needs java and mvn");
    }
    let _turn = turn();
    let tried = perjury(&["doctor", "--nodes", "1", "--client", "java"]);
    assert!(
        stdout(&tried).contains(
            "follows the protocol for sends, polls, offset queries, groups and transactions"
        ),
        "{}{}",
        stdout(&tried),
        stderr(&tried)
    );
}

#[test]
fn a_driver_that_freezes_is_a_finding_and_one_that_dies_or_prints_nonsense_is_not() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    for (then, words) in [
        ("echo out of memory >&2", "has ended, and last printed: ‹out of memory›"),
        ("cat > /dev/null", "hangs"),
        ("echo INFO sent; cat > /dev/null", "broke the protocol with the line"),
    ] {
        // It answers everything until the first send.
        let answer = r#"sed -uE -e '/"op":"send"/Q' -e 's/,"client".*/,"records":[]}/'"#;
        let driver = format!("{GREETING}; {answer}; {then}");
        let ran = run(
            store.path(),
            &[
                "--nodes",
                "1",
                "--concurrency",
                "1",
                "--nemesis",
                "none",
                "--client-command",
                &driver,
            ],
        );
        let is_frozen = words == "hangs";
        assert_eq!(ran.report["anomalies"]["client-freeze"].is_object(), is_frozen, "{words}");
        assert!(
            ran.code == if is_frozen { 1 } else { 2 }
                && ran.reasons().contains(&"client-error")
                && ran.said.contains(words),
            "{}{:#}",
            ran.said,
            ran.report
        );
        let history = std::fs::read_to_string(latest(store.path()).join("history.jsonl")).unwrap();
        let rows = history.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        assert_eq!(
            Vec::from_iter(rows.filter(|row| row["f"] == "send").map(|row| row["type"].clone())),
            ["invoke", "info"]
        );
    }
}

#[test]
fn a_driver_that_answers_only_pings_is_named_and_its_name_is_cut() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let greeting = r#"printf '{"protocol":1,"name":"%01000000d","version":"1"}\n' 0"#;
    let driver = format!(r#"{greeting}; sed -unE 's/,"client".*"ping".*/}}/p'"#);
    let short = "--nodes 1 --partitions 1 --concurrency 1 --nemesis none --time-limit 1s --send-timeout 1s --recovery-time-limit 1s \
                 --final-time-limit 1s --client-command";
    let ran = run(store.path(), &Vec::from_iter(short.split(' ').chain([&*driver])));
    assert!(
        ran.report["headline"].as_str().unwrap().contains("pings, and no other request"),
        "{}",
        ran.report["headline"]
    );
    let ticket =
        stdout(&perjury(&["check", latest(store.path()).to_str().unwrap(), "-o", "markdown"]));
    assert!((100..10_000).contains(&ticket.len()), "{}", ticket.len());
}

#[test]
fn a_client_that_cannot_do_the_run_is_refused() {
    let store = tempfile::tempdir().unwrap();
    for (args, words) in [
        (&["--client", "jav"][..], "the clients are: librdkafka, java"),
        (&["--client", "java", "--client-version", "../4"], "not a version"),
        (&["-w", "share"], "has no share groups"),
        (&["-w", "share", "--cluster", "kafka", "--client", "librdkafka"], "--client java"),
        (&["--client", "kafkajs", "--client-version", "file:../x"], "not a version"),
        (&["--client", "librdkafka", "--client-version", "2.0.0"], "does not install"),
        (
            &["--nemesis", "error-response", "--fault-set", "error=NOT_COORDINATOR"],
            "NOT_ENOUGH_REPLICAS",
        ),
        (&["--client-command", "./no-such-driver"], "no-such-driver"),
    ] {
        let refused = ended(binary().arg("run").args(args).arg("--store").arg(store.path()));
        assert!(
            refused.status.code() == Some(254) && stderr(&refused).contains(words),
            "{args:?}: {}",
            stderr(&refused)
        );
    }
}

#[test]
fn a_plan_from_the_network_names_only_configured_clients() {
    use perjury_run::{Author, Clusters, Settings};
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("clusters.toml"), "").unwrap();
    std::fs::write(dir.path().join("clients.toml"), "mine = \"/opt/mine\"").unwrap();
    let clusters = Clusters::read(&dir.path().join("clusters.toml")).unwrap();
    let plan = |settings: Value, author| {
        serde_json::from_value::<Settings>(settings).unwrap().resolve(
            None,
            1,
            clusters.for_author(author),
        )
    };
    let named = plan(json!({"client": "mine"}), Author::Network).unwrap();
    assert_eq!(clusters.admit(&named, &BTreeSet::new()), Ok(()));
    let other = json!({"client_command": "/opt/other"});
    assert!(plan(other.clone(), Author::Network).unwrap_err().contains("clients.toml"));
    assert!(clusters.admit(&plan(other, Author::User).unwrap(), &BTreeSet::new()).is_err());
}

#[test]
#[ignore = "needs Java: cargo xtask slow"]
fn the_java_client_finds_a_bug_and_accuses_no_correct_cluster() {
    caught(
        "duplicate-on-retry",
        None,
        15,
        &[&JAVA[..], &["--nemesis", "drop-response", "--target", "all"]].concat(),
    );
    kept(1, 15, &[&JAVA[..], &["-w", "group"]].concat(), |_, _| {});
}

#[test]
#[ignore = "needs Go: cargo xtask slow"]
fn the_example_driver_follows_the_protocol() {
    let _turn = alone();
    let driver =
        format!("go run -C '{}/../record/worker/drivers/go' .", env!("CARGO_MANIFEST_DIR"));
    let tried = perjury(&["doctor", "--nodes", "1", "--client-command", &driver]);
    assert!(stdout(&tried).contains("follows the protocol for sends"), "{}", stdout(&tried));
}

#[test]
#[ignore = "needs Apache Kafka: cargo xtask slow"]
fn a_late_end_of_a_transaction_does_no_harm_under_the_new_protocol() {
    let (_turn, store) = (alone(), tempfile::tempdir().unwrap());
    let late = "late-request at 1s for 2s with api=EndTxn,frames=30";
    let ran = run(
        store.path(),
        &[
            "--cluster",
            "kafka",
            "--nodes",
            "1",
            "-w",
            "txn",
            "--time-limit",
            "6s",
            "--schedule",
            late,
        ],
    );
    assert_eq!(ran.code, 1, "{}", ran.said);
    let again =
        ended(binary().args(["replay", "latest", "--client", "java", "--store"]).arg(store.path()));
    assert!(
        stdout(&again).starts_with("NOT SEEN AGAIN · late-end-of-transaction\n")
            && stdout(&again)
                .lines()
                .any(|row| row.starts_with("kafka-clients") && row.contains("0 of 1 run")),
        "{}",
        stdout(&again)
    );
}
