//! The proxy in front of a secured cluster that Perjury did not start.

use super::broker::{Broker, STORES, key_store, tool};
use super::{alices_file, allow, saved, secrets_are_kept};
use crate::support::{alone, binary};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// The report of a run under these faults. `meanwhile` gets the address of its proxy.
fn proxied(store: &Path, args: &str, faults: &[&str], meanwhile: impl FnOnce(&str)) -> Value {
    let mut run = binary();
    run.args(
        format!("run --output json --rate 100 --partitions 2 -c 4 --seed 1 {args}").split(' '),
    )
    .arg("--store")
    .arg(store);
    run.args(faults.iter().flat_map(|fault| ["--schedule", fault]));
    let mut run = run.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(run.stderr.take().unwrap())
        .lines()
        .map(Result::unwrap)
        .inspect(|line| eprintln!("{line}"));
    let address =
        lines.find_map(|line| Some(line.strip_prefix("proxy")?.trim().to_owned())).unwrap();
    let output = std::thread::scope(|scope| {
        scope.spawn(|| lines.count());
        let ended = scope.spawn(|| run.wait_with_output().unwrap());
        meanwhile(&address);
        ended.join().unwrap()
    });
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(
        report["verdict"], "valid",
        "{args}: {:#}{:#}",
        report["reason_details"], report["anomalies"]
    );
    assert_eq!(report["coverage"]["faults_witnessed"], faults.len());
    report
}

#[test]
#[ignore = "takes minutes: cargo xtask secured"]
fn every_workload_reaches_a_verdict_under_the_faults_of_the_proxy() {
    let _turn = alone();
    let (store, broker) = (tempfile::tempdir().unwrap(), Broker::start());
    let (store, alice) =
        (store.path(), format!("--command-config {} --topic-prefix team.a", alices_file(&broker)));
    allow(&broker, store, &alice);
    let faults = ["drop-response leader at 4s for 2s", "hold-request leader at 9s for 1s"];
    for workload in perjury_run::Workload::embedded().map(perjury_run::Workload::as_str) {
        proxied(store, &format!("{alice} -w {workload} --time-limit 14s"), &faults, |_| ());
    }
    secrets_are_kept(store, &broker);
}

#[test]
#[ignore = "takes minutes: cargo xtask secured"]
fn the_proxy_carries_javas_transactions_and_lends_its_certificate_to_no_other_user() {
    let _turn = alone();
    let (store, broker) = (tempfile::tempdir().unwrap(), Broker::start());
    key_store(broker.dir.path(), "client");
    let text = format!(
        "security.protocol=SSL\nssl.ca.location={}\nssl.keystore.location={}\nssl.keystore.password={STORES}\n",
        broker.path("authority.pem"),
        broker.path("client.p12")
    );
    let file = saved(&broker, "mutual.properties", &text);
    tool(
        "TopicCommand",
        &format!("--bootstrap-server {} --create --topic java", broker.address("INNER")),
    );
    let args = format!(
        "-b {} --command-config {file} --idempotence false --time-limit 25s",
        broker.address("MUTUAL")
    );
    let report = proxied(store.path(), &args, &["drop-response leader at 20s for 2s"], |proxy| {
        let load = "--topic java --num-records 50 --record-size 10 --throughput 50 --transaction-duration-ms 200";
        let said = tool(
            "ProducerPerformance",
            &format!("--bootstrap-server {proxy} {load} --transactional-id java"),
        );
        assert!(said.contains("50 records sent"), "{said}");
        // ApiVersions 0, and the first bytes of its answer.
        let ask = format!(
            r"exec 3<>/dev/tcp/{}; printf '\0\0\0\12\0\22\0\0\0\0\0\1\0\0' >&3; head -c 4 <&3",
            proxy.replace(':', "/")
        );
        let answer = |user: u32| {
            std::os::unix::process::CommandExt::uid(Command::new("bash").args(["-c", &ask]), user)
                .current_dir("/")
                .output()
                .unwrap()
                .stdout
        };
        if nix::unistd::geteuid().is_root() {
            assert_eq!([answer(0).len(), answer(65_534).len()], [4, 0]);
        }
    });
    assert!(
        report["anomalies"]["duplicate"].is_object(),
        "a lost answer makes a producer without idempotence write twice"
    );
}
