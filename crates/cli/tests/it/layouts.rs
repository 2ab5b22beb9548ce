//! Layouts whose brokers Perjury starts. The embedded cluster's nodes stand in for somebody's own.

use crate::support::{
    binary, ended, kept, kept_until, latest, perjury, processes_of, run, stderr, turn,
};
use serde_json::{Value, json};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

const PERJURY: &str = env!("CARGO_BIN_EXE_perjury");
const LIGHT: [&str; 4] = ["--rate", "200", "--concurrency", "4"];

/// A command `run` for a cluster of so many nodes.
pub(super) fn broker(nodes: u32) -> String {
    let peer = |id| json!({"id": id, "kafka": format!("{{address@{id}}}"), "raft": format!("{{host@{id}}}:{{port2@{id}}}")});
    let config = json!({
        "node_id": "ID", "data_dir": "{dir}", "kafka_addr": "{address}", "raft_addr": "{host}:{port2}",
        "peers": Vec::from_iter((1..=nodes).map(peer)), "default_replication_factor": nodes, "min_insync_replicas": 1,
    });
    let config = config.to_string().replace("\"ID\"", "{node}");
    format!("echo '{config}' > {{dir}}.json; {PERJURY} testbed node --config {{dir}}.json")
}

fn save(folder: &Path, text: &str) -> String {
    let path = folder.join("layout.toml");
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

pub(super) fn foreground(folder: &Path, head: &str, run: &str, nodes: u32) -> String {
    let nodes = String::from_iter((1..=nodes).map(|id| format!("[[node]]\nid = {id}\n")));
    save(folder, &format!("{head}\n[commands]\nrun = {run:?}\n{nodes}"))
}

#[test]
fn nodes_find_each_other_and_keep_their_data_across_a_kill() {
    let folder = tempfile::tempdir().unwrap();
    let layout = foreground(folder.path(), "", &broker(3), 3);
    let args =
        ["--cluster", "command", "--layout", &layout, "--schedule", "kill all at 2s for 500ms"];
    kept(1, 5, &[&args[..], &LIGHT].concat(), |store, ran| {
        assert_eq!(ran.report["coverage"]["faults_witnessed"], 1);
        assert!(latest(store).join("nodes/3/data").read_dir().unwrap().next().is_some());
    });
}

#[test]
fn an_audit_takes_the_size_and_the_name_from_the_layout_and_masks_the_environment() {
    let (_turn, folder) = (turn(), tempfile::tempdir().unwrap());
    let layout = foreground(
        folder.path(),
        "name = 'mine 1.0'",
        &format!("echo with $BUCKET_KEY; {}", broker(1)),
        1,
    );
    let store = folder.path().join("store");
    let args = [
        "audit",
        "--cluster",
        "command",
        "--layout",
        &layout,
        "-w",
        "queue",
        "--faults",
        "kill",
        "--time-limit",
        "8s",
        "-o",
        "json",
    ];
    let output = ended(
        binary()
            .args(args)
            .args(LIGHT)
            .args(["--seed", "1", "--store"])
            .arg(&store)
            .env("BUCKET_KEY", "k3y-0f-the-bucket"),
    );
    let card: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(&output)));
    assert_eq!((&card["cluster"], &card["findings"]), (&json!("mine 1.0, 1 node"), &json!([])));
    assert!(card["effort"]["records"].as_u64() > Some(0), "{card:#}");
    let log = std::fs::read_to_string(latest(&store).join("nodes/1/stdout.log")).unwrap();
    assert!(log.contains("with ") && !log.contains("k3y"), "{log}");
    assert_eq!(processes_of(&store), [0; 0]);
}

#[test]
fn the_traffic_of_a_node_witnesses_the_faults_of_its_store() {
    let (folder, store) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let head = format!("store = '{}'", store.local_addr().unwrap());
    std::thread::spawn(move || {
        store
            .incoming()
            .flatten()
            .take(5_000)
            .for_each(|one| drop(std::io::copy(&mut &one, &mut &one)))
    });
    let uses_store = "for i in $(seq 1000); do bash -c 'exec 3<>/dev/tcp/127.0.0.1/{store_port}; echo >&3; read -u 3'; sleep 0.1; done";
    let layout = foreground(folder.path(), &head, &format!("{uses_store} & {}", broker(1)), 1);
    let faults = [
        "--schedule",
        "store-stall all at 500ms for 1s",
        "--schedule",
        "store-outage all at 2s for 1s",
    ];
    kept_until(
        1,
        4,
        &[&["--cluster", "command", "--layout", &layout][..], &faults, &LIGHT].concat(),
        |_, ran| {
            (ran.report["coverage"]["faults_witnessed"] == 2)
                .then_some(())
                .ok_or_else(|| ran.report["availability"].to_string())
        },
    );
}

#[test]
fn a_node_that_the_command_start_brought_up_is_stopped_after_its_topics_are_deleted() {
    let (_turn, folder) = (turn(), tempfile::tempdir().unwrap());
    let [kafka, raft] = [(); 2]
        .map(|()| TcpListener::bind("127.0.0.1:0").unwrap())
        .map(|one| one.local_addr().unwrap());
    let dir = folder.path().join("data").display().to_string();
    let start = broker(1)
        .replace("@1", "")
        .replace("{host}:{port2}", &raft.to_string())
        .replace("{dir}", &dir);
    let start = format!("{start} > /dev/null 2>&1 & echo $! > {dir}.pid");
    let text = format!(
        "[commands]\nstart = {start:?}\nstop = 'kill $(cat {dir}.pid)'\n[[node]]\nid = 1\naddress = '{kafka}'"
    );
    let args = [
        "--cluster",
        "command",
        "--layout",
        &save(folder.path(), &text),
        "--nemesis",
        "none",
        "--time-limit",
        "1s",
    ];
    let ran = run(&folder.path().join("store"), &[&args[..], &LIGHT].concat());
    assert!(ran.report["counts"]["acknowledged"].as_u64() > Some(0), "{}", ran.said);
    assert!(!ran.said.contains("kept in the cluster"), "{}", ran.said);
    assert!(TcpStream::connect(kafka).is_err());
}

#[test]
fn a_layout_that_cannot_work_says_what_to_change() {
    let folder = tempfile::tempdir().unwrap();
    let store = folder.path().join("store");
    for (head, run, more, words) in [
        ("", "false", "--cluster command", "put {port} or {address}"),
        ("", "false {port} {store}", "--cluster command", "names none"),
        ("store = '127.0.0.1:1'", "false {port}", "--cluster command", "bypass the proxy"),
        (
            "store = 'postgres://me:hunter2@127.0.0.1:1'",
            "false {port} {store}",
            "--cluster command",
            "HOST:PORT",
        ),
        ("[[node]]\nid = 2\nkill = 'true'", "false {port}", "--cluster command", "beside `run`"),
        ("", "false {port}", "--cluster command --nodes 2", "has 1, not 2"),
        ("", "false {port}", "--cluster command --nemesis store-outage", "it has no store"),
        ("", "false {port}", "--cluster command --nemesis isolate", "only on loopback"),
        ("", "false {port}", "--seed 1", "give --cluster command"),
    ] {
        let layout = foreground(folder.path(), head, run, 1);
        let args = ["run", "--store", store.to_str().unwrap(), "--layout", &layout];
        let said = stderr(&perjury(&Vec::from_iter(args.into_iter().chain(more.split(' ')))));
        assert!(said.contains(words) && !said.contains("hunter2"), "{words}: {said}");
    }
}

#[test]
fn a_layout_resets_its_store_before_its_cluster_starts() {
    let (_turn, folder) = (turn(), tempfile::tempdir().unwrap());
    let stale = folder.path().join("stale");
    let doctor = |reset: &str| {
        let run = format!("test ! -e {} || exit 3; {}", stale.display(), broker(1));
        let layout = save(
            folder.path(),
            &format!("[commands]\nrun = {run:?}\nreset = {reset:?}\n[[node]]\nid = 1\n"),
        );
        let store = folder.path().join("store");
        let output = perjury(&[
            "doctor",
            "--cluster",
            "command",
            "--layout",
            &layout,
            "--store",
            store.to_str().unwrap(),
        ]);
        (output.status.code(), crate::support::stdout(&output))
    };
    std::fs::write(&stale, "").unwrap();
    let (code, said) = doctor("echo no such store; false");
    assert!(
        code == Some(1) && said.contains("`reset`") && said.contains("no such store"),
        "{said}"
    );
    let (code, said) = doctor(&format!("rm {}", stale.display()));
    assert_eq!(code, Some(0), "{said}");
}

#[test]
fn a_broker_with_another_id_than_its_layout_is_not_waited_for() {
    let (_turn, folder) = (turn(), tempfile::tempdir().unwrap());
    let run_as_1 = broker(1).replace("{node}", "1").replace("@1}", "}");
    let layout =
        save(folder.path(), &format!("[commands]\nrun = {run_as_1:?}\n[[node]]\nid = 7\n"));
    let ran = run(
        &folder.path().join("store"),
        &["--cluster", "command", "--layout", &layout, "--formation-time-limit", "10m"],
    );
    assert_eq!(ran.code, 2);
    assert!(
        ran.said.contains("calls it broker 1, not 7") && ran.said.contains("write id = 1"),
        "{}",
        ran.said
    );
}

#[test]
fn the_capture_proves_a_cause_without_the_logs_of_the_broker() {
    let folder = tempfile::tempdir().unwrap();
    let run_with_bug = broker(1)
        .replace("\"peers\"", "\"bugs\":[\"duplicate-on-retry\"],\"peers\"")
        + " > /dev/null 2>&1";
    let layout = foreground(folder.path(), "", &run_with_bug, 1);
    let (_turn, store) = (turn(), folder.path().join("store"));
    let faults =
        ["--time-limit", "4s", "--schedule", "drop-response all at 1s for 2s with api=Produce"];
    let ran = run(
        &store,
        &[&["--cluster", "command", "--layout", &layout], &LIGHT[..], &faults].concat(),
    );
    assert_eq!(ran.report["findings"][0]["cause"], "retry-appended-again", "{:#}", ran.report);
    let harm = &ran.report["anomalies"]["duplicate"]["examples"][0]["harm"];
    assert_eq!(harm["at_fault"]["party"], "broker", "{harm:#}");
}

/// Runs kills at an interval of 400 ms on one node. Returns the phase and the time of each of their rows.
fn faults_on(run_command: &str) -> Vec<(String, u64)> {
    let (_turn, folder) = (turn(), tempfile::tempdir().unwrap());
    let (layout, store) = (foreground(folder.path(), "", run_command, 1), folder.path().join("s"));
    let faults = "--nemesis kill --nemesis-interval 400ms --fault-duration 300ms --time-limit 6s --seed 1 \
                  --send-timeout 1s --recovery-time-limit 1s --final-time-limit 1s --cluster command --layout";
    run(&store, &Vec::from_iter(faults.split_whitespace().chain([&*layout]).chain(LIGHT)));
    let kills = crate::support::rows::rows(&store).into_iter().filter(|row| row["f"] == "kill");
    let step = |row: Value| {
        (row["value"]["phase"].as_str().unwrap().to_owned(), row["time"].as_u64().unwrap())
    };
    kills.map(step).collect()
}

#[test]
fn the_interval_counts_from_the_end_of_a_slow_restart() {
    let steps = faults_on(&format!("sleep 1; {}", broker(1)));
    let pauses = steps.windows(2).filter(|pair| pair[0].0 == "healed");
    let pauses_ms = Vec::from_iter(pauses.map(|pair| (pair[1].1 - pair[0].1) / 1_000_000));
    assert!(!pauses_ms.is_empty() && pauses_ms.iter().all(|ms| *ms >= 200), "{steps:?}");
}

#[test]
fn a_broker_that_does_not_start_again_gets_no_further_faults() {
    let steps = faults_on(&format!("mkdir {{dir}}.once || exit 1; {}", broker(1)));
    assert_eq!(steps.iter().filter(|(phase, _)| phase == "inject").count(), 1, "{steps:?}");
}
