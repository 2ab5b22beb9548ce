//! Apache Kafka in containers, the image, and the GitHub Action. `cargo xtask containers` runs the ignored tests.

mod packaged;
mod podman;

use crate::support::{alone, binary, ended, ended_within, latest, stderr, stdout};
use perjury_cluster::drivers::kafka::DEFAULT_VERSION;
use podman::{PATIENCE, Podman, repository, until};
use serde_json::Value;
use std::process::{Command, Output, Stdio};

const LOAD: &str = "--rate 100 -c 4 --seed 1";

fn compose() -> String {
    repository().join("crates/record/cluster/compose/apache-kafka.yaml").display().to_string()
}

fn command(podman: &Podman, args: &str, schedule: &[&str]) -> Command {
    let mut command = binary();
    podman
        .serving(&mut command)
        .args(args.split(' '))
        .args(schedule.iter().flat_map(|fault| ["--schedule", fault]));
    command.env("PERJURY_STORE", podman.path("store"));
    command
}

fn report(command: &mut Command) -> Value {
    let output = ended_within(command.args(["--output", "json"]), PATIENCE);
    eprintln!("{}", stderr(&output));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    eprintln!("{}\n{}", report["headline"], report["reason_details"]);
    report
}

fn causes(report: &Value) -> Vec<&str> {
    report["findings"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|finding| finding["cause"].as_str())
        .collect()
}

/// Kills a run with SIGKILL while a container is paused.
fn kill_during_a_pause(podman: &Podman, cluster: &str) {
    let mut run = command(
        podman,
        &format!("run {cluster} {LOAD} --time-limit 100s"),
        &["pause leader at 1s for 90s"],
    );
    let mut run = run.stdout(Stdio::null()).spawn().unwrap();
    until("a paused container", || {
        !podman.said("ps --all --quiet --filter status=paused").is_empty()
    });
    run.kill().unwrap();
    run.wait().unwrap();
    // The next start, whatever it is for.
    let next = ended(&mut command(podman, "doctor --no-start", &[]));
    assert!(next.status.success(), "{}{}", stdout(&next), stderr(&next));
}

#[test]
fn mistakes_about_containers_are_named() {
    let store = tempfile::tempdir().unwrap();
    let file = format!("--compose {}", compose());
    for (args, words) in [
        ("--compose none.yaml", "none.yaml cannot be used"),
        ("--cluster containers", "either --compose FILE or --container NAME"),
        ("--cluster kafka --container a", "only with --cluster containers"),
        ("--container app=", "KEY=VALUE"),
        ("--container a --cluster-set a=b", "--cluster-set does not work"),
        ("--container a", "podman.socket"),
        (&file, "podman.socket"),
    ] {
        let mut run = binary();
        run.env("DOCKER_HOST", format!("unix://{}/none", store.path().display()));
        let output: Output =
            ended(run.arg("run").args(args.split(' ')).arg("--store").arg(store.path()));
        assert_eq!(output.status.code(), Some(254), "{args}");
        assert!(stderr(&output).contains(words), "{args}: {}", stderr(&output));
    }
}

#[test]
#[ignore = "cargo xtask containers runs this first, while it has a network"]
fn kafkas_jars_are_fetched() {
    assert!(podman::libs().is_dir());
}

#[test]
#[ignore = "needs Podman: cargo xtask containers"]
fn a_compose_files_cluster_survives_a_leader_kill_and_nothing_stays_behind() {
    let (_turn, podman) = (alone(), Podman::with_kafka());
    let cluster = format!("--compose {}", compose());
    let report = report(&mut command(
        &podman,
        &format!("run {cluster} {LOAD} --time-limit 22s"),
        &["kill leader at 3s for 14s"],
    ));
    assert_eq!(
        [&report["verdict"], &report["coverage"]["leader_kills"]],
        [&Value::from("valid"), &Value::from(1)]
    );
    assert_eq!(podman.all(), [""; 0]);
    kill_during_a_pause(&podman, &cluster);
    assert_eq!(podman.all(), [""; 0]);
}

#[test]
#[ignore = "needs Podman: cargo xtask containers"]
fn brokers_may_advertise_the_names_of_their_containers_and_a_stopped_copy_may_have_these() {
    let (_turn, podman) = (alone(), Podman::with_kafka());
    let mut text = std::fs::read_to_string(compose()).unwrap();
    for (n, name) in [(1, "shop-1"), (2, "kafka-2"), (3, "shop-3")] {
        text = text
            .replace(&format!("OUTSIDE://127.0.0.1:{n}9092"), &format!("OUTSIDE://{name}:9092"));
        text = text.replace(
            &format!("  kafka-{n}:\n"),
            &format!("  kafka-{n}:\n    container_name: {name}\n"),
        );
    }
    std::fs::write(podman.path("shop.yaml"), text).unwrap();
    // Only a Compose that prints its configuration has aliases.
    let has_aliases =
        podman.done(Command::new("podman-compose").arg("--help")).contains(",config,");
    let stopped = &["kafka-2", "shop-3"][..=usize::from(has_aliases)];
    for name in stopped {
        podman.said(&format!("create --name {name} apache/kafka:{DEFAULT_VERSION}"));
    }
    let args = format!("run --compose shop.yaml {LOAD} --time-limit 22s");
    let report = report(&mut command(&podman, &args, &["kill leader at 3s for 14s"]));
    let headline = report["headline"].as_str().unwrap();
    assert!(["1 leader kill", "RF 3"].iter().all(|part| headline.contains(part)));
    assert_eq!(report["verdict"], "valid");
    assert_eq!(podman.all(), stopped);
}

#[test]
fn the_engine_is_that_of_dockers_context() {
    let home = tempfile::tempdir().unwrap();
    let socket = format!("unix://{}/chosen", home.path().display());
    let docker = |args: &[&str]| {
        Command::new("docker").env("DOCKER_CONFIG", home.path()).arg("context").args(args).output()
    };
    if docker(&["create", "mine", "--docker", &format!("host={socket}")]).is_err() {
        return crate::support::left_out("Docker's client is not installed");
    }
    let mut run = binary();
    run.env("DOCKER_CONFIG", home.path()).env("DOCKER_CONTEXT", "mine").env_remove("DOCKER_HOST");
    let output =
        ended(run.args(["run", "--container", "a", "--store"]).arg(home.path().join("store")));
    assert!(stderr(&output).contains(&socket), "{}", stderr(&output));
}

#[test]
#[ignore = "needs Podman: cargo xtask containers"]
fn an_unclean_election_is_explained_from_the_containers_logs_and_from_their_files() {
    let (_turn, podman) = (alone(), Podman::with_kafka());
    let args = format!(
        "run --compose {} {LOAD} --time-limit 55s --partitions 1 --replication-factor 2 --min-insync-replicas 1",
        compose()
    );
    let mut run =
        command(&podman, &args, &["pause follower at 3s for 22s", "kill leader at 24s for 25s"]);
    let live = report(run.env("UNCLEAN", "true"));
    assert_eq!(live["contract"]["config"]["unclean_leader_election"], true);
    assert!(live["ledger"]["lost"].as_u64().unwrap() > 0, "{:#}", live["ledger"]);
    assert!(causes(&live).contains(&"unclean-election"), "{:#}", live["findings"]);
    let lanes = live["findings"][0]["nodes"].to_string();
    assert!(
        lanes.contains(r#""down":true"#),
        "the diagram shows when the killed leader was away: {lanes}"
    );

    let run = latest(&podman.path("store"));
    let history = std::fs::read_to_string(run.join("history.jsonl")).unwrap();
    let renamed = history.replace(r#""f":"replica""#, r#""f":"milestone""#);
    std::fs::write(podman.path("bare.jsonl"), renamed).unwrap();
    let bare = report(&mut command(&podman, "check bare.jsonl", &[]));
    assert!(!causes(&bare).contains(&"unclean-election"));
    let partition = format!("{} ", live["ledger"]["partitions"][0]["key"].as_str().unwrap());
    let logs = [1, 2, 3].map(|node| run.join(format!("nodes/{node}/stdout.log")));
    let logs = logs.iter().filter(|log| std::fs::read_to_string(log).unwrap().contains(&partition));
    let logs: String = logs.map(|log| [" --broker-log ", log.to_str().unwrap()].concat()).collect();
    let later = report(&mut command(&podman, &format!("check bare.jsonl{logs}"), &[]));
    assert_eq!(causes(&later), causes(&live));
}

#[test]
#[ignore = "needs Podman: cargo xtask containers"]
fn running_containers_are_broken_only_with_consent_and_are_left_as_they_were() {
    let (_turn, podman) = (alone(), Podman::with_kafka());
    podman.done(Command::new("podman-compose").args([
        "-p",
        "theirs",
        "-f",
        &compose(),
        "up",
        "-d",
    ]));
    podman.said("run --detach --name bystander apache/kafka:4.4.0 sleep 600");
    let (before, cluster) = (podman.all(), "--container com.docker.compose.project=theirs");
    let bystander = || podman.said("inspect --format {{.State.Pid}} bystander");
    let pid = bystander();
    let refused = stderr(&ended(&mut command(&podman, &format!("run {cluster}"), &[])));
    assert!(
        refused.contains("theirs_kafka-2_1")
            && refused.contains("--i-own-this-cluster")
            && !refused.contains("bystander"),
        "{refused}"
    );
    until("three brokers", || {
        let doctor = ended(&mut command(&podman, &format!("doctor --no-start {cluster}"), &[]));
        stdout(&doctor).matches("9092").count() >= 3
    });
    let cluster = format!("{cluster} --i-own-this-cluster");
    // Responses are dropped first: after the isolation, clients may wait on dead connections for half a minute and send nothing.
    let faults = [
        "drop-response leader at 2s for 3s",
        "isolate leader at 8s for 12s",
        "stop follower at 42s for 5s",
    ];
    let report =
        report(&mut command(&podman, &format!("run {cluster} {LOAD} --time-limit 56s"), &faults));
    assert_eq!(
        [&report["verdict"], &report["coverage"]["faults_witnessed"]],
        [&Value::from("valid"), &Value::from(3)]
    );
    kill_during_a_pause(&podman, &cluster);
    assert_eq!((podman.all(), bystander()), (before, pid));
}
