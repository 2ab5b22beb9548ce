//! Other clusters than the embedded one, the plan `raft-failover`, and the doctor.

use crate::support::{
    binary, ended, ended_if_started, latest, left_out, perjury, processes_of, run, stderr, stdout,
    turn,
};
use perjury_cluster::probe::{KafkaProbe, MetadataProbe, NewTopic};
use rdkafka::admin::{AdminClient, AdminOptions, AlterConfig, ResourceSpecifier};
use serde_json::{Value, json};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

fn goal<'a>(report: &'a Value, name: &str) -> &'a Value {
    let goals = report["goals"].as_array().unwrap();
    goals.iter().find(|goal| goal["name"] == name).unwrap()
}

#[test]
fn raft_failover_on_the_testbed_reports_its_figures_against_their_goals() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let ran = run(store.path(), &["--plan", "raft-failover", "--seed", "3"]);
    assert_eq!(ran.code, 0, "{}\n{:#}", ran.said, ran.report);
    assert_eq!(goal(&ran.report, "loss")["met"], true);
    assert_eq!(goal(&ran.report, "consumed")["met"], true);
    for name in ["formation", "election", "Raft election"] {
        let measured = goal(&ran.report, name)["measured"].as_str().unwrap();
        assert!(measured.ends_with(" ms"), "{name}: {measured}");
    }
    let acknowledged = ran.report["counts"]["acknowledged"].as_u64().unwrap();
    assert!(acknowledged > 2_000, "{acknowledged}");
    assert_eq!(ran.report["coverage"]["leader_kills"], 2);
    assert!(
        ran.said.contains("which follows broker")
            && ran.said.contains("which leads the Raft quorum too"),
        "{}",
        ran.said
    );
    // The figures follow from the history alone.
    let again = perjury(&["check", latest(store.path()).to_str().unwrap(), "--output", "json"]);
    let checked: Value = serde_json::from_slice(&again.stdout).unwrap();
    assert_eq!(checked["goals"], ran.report["goals"]);
    assert_eq!(processes_of(store.path()), Vec::<i32>::new());
}

/// A testbed node that the run under test did not start.
struct Foreign {
    child: Child,
    address: String,
    _dir: tempfile::TempDir,
}

impl Drop for Foreign {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn foreign() -> Foreign {
    let dir = tempfile::tempdir().unwrap();
    let free = || TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (kafka, raft) = (free(), free());
    let config = json!({
        "node_id": 1,
        "data_dir": dir.path().join("data"),
        "kafka_addr": kafka,
        "raft_addr": raft,
        "peers": [{ "id": 1, "kafka": kafka, "raft": raft }],
        "default_replication_factor": 1,
        "min_insync_replicas": 1,
    });
    let file = dir.path().join("config.json");
    std::fs::write(&file, config.to_string()).unwrap();
    let child = binary()
        .args(["testbed", "node", "--config", file.to_str().unwrap()])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let foreign = Foreign { child, address: kafka.to_string(), _dir: dir };
    let deadline = Instant::now() + Duration::from_secs(60);
    while std::net::TcpStream::connect(kafka).is_err() {
        assert!(Instant::now() < deadline, "the node does not listen");
        std::thread::sleep(Duration::from_millis(50));
    }
    foreign
}

/// The topics of runs that the foreign node has.
fn topics(foreign: &Foreign) -> Vec<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let asked = perjury_cluster::probe::metadata(&foreign.address, None, Duration::from_secs(20));
    let metadata = runtime.block_on(asked).unwrap();
    let topics = metadata.partitions.into_iter().map(|partition| partition.topic);
    topics.filter(|topic| topic.starts_with("perjury-")).collect()
}

/// Runs against the foreign node and returns the report with the run's history.
fn attached(store: &Path, foreign: &Foreign, args: &[&str]) -> (Value, String) {
    let load = ["--time-limit", "12s", "--rate", "100", "--concurrency", "4", "--partitions", "1"];
    let output = ended(
        binary()
            .args(["run", "--output", "json", "--store", store.to_str().unwrap()])
            .args(load)
            .args(args),
    );
    let report = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("no JSON ({error}): {}", stderr(&output)));
    assert!(std::net::TcpStream::connect(&foreign.address).is_ok(), "the node was ended");
    let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
    (report, history)
}

#[test]
fn a_running_cluster_is_attached_to_and_left_as_it_was() {
    let _turn = turn();
    let (store, foreign) = (tempfile::tempdir().unwrap(), foreign());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let (limit, name) = (Duration::from_secs(20), "payroll".into());
    let theirs = NewTopic { name, partitions: 2, replication_factor: 1, configs: [].into() };
    let is_created = (0..600).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        runtime
            .block_on(KafkaProbe::new(limit).create_topic(&foreign.address, &theirs, limit))
            .is_ok()
    });
    let (report, history) = attached(store.path(), &foreign, &["-b", &foreign.address]);
    assert!(is_created && !history.contains("payroll"), "other people's topics are not recorded");
    assert_eq!(report["verdict"], "unknown", "no fault was witnessed");
    assert_eq!(report["coverage"]["final_read"], "completed", "{:#}", report["reason_details"]);
    assert!(report["counts"]["acknowledged"].as_u64().unwrap() > 50);
    assert!(history.contains("perjury-queue-"), "topics have our prefix and a name of their own");
    assert_eq!(topics(&foreign), Vec::<String>::new(), "what the run made is gone");
    assert_eq!(perjury_run::topics_left(store.path()), Vec::<String>::new());

    for (args, remedy) in [
        (["--nemesis", "kill"], "--i-own-this-cluster"),
        (["--replication-factor", "3"], "--replication-factor 1"),
        (["--like-topic", "nowhere"], "--like-topic nowhere: there is no such topic"),
    ] {
        let run = ["run", "--store", store.path().to_str().unwrap(), "-b", &foreign.address];
        let refused = ended(binary().args(run).args(args));
        assert_eq!(refused.status.code(), Some(254));
        assert!(stderr(&refused).contains(remedy), "{}", stderr(&refused));
    }
}

#[test]
fn an_attached_run_that_is_killed_keeps_its_options_and_the_next_start_names_its_topics() {
    let _turn = turn();
    let (store, foreign) = (tempfile::tempdir().unwrap(), foreign());
    let root = store.path().to_str().unwrap();
    let mut run = binary();
    run.args(["run", "--store", root, "-b", &foreign.address]);
    run.args(["--ignore", "lost-write"]).stdout(Stdio::null()).stderr(Stdio::null());
    let mut run = run.spawn().unwrap();
    let made = (0..600).find_map(|_| {
        std::thread::sleep(Duration::from_millis(100));
        // The history begins once the topics exist.
        let has_begun = store.path().join("latest/wire.pcapng").exists();
        topics(&foreign).pop().filter(|_| has_begun)
    });
    let meanwhile = perjury_run::topics_left(store.path());
    run.kill().unwrap();
    run.wait().unwrap();
    assert_eq!(meanwhile, Vec::<String>::new());
    let said = stdout(&perjury(&["doctor", "--no-start", "--store", root]));
    assert!(said.contains(&made.unwrap()) && said.contains(&foreign.address), "{said}");
    let checked = stderr(&perjury(&["check", latest(store.path()).to_str().unwrap()]));
    assert!(checked.contains("--ignore=lost-write"), "{checked}");
}

#[test]
fn a_topic_that_is_purged_by_a_retention_of_seconds_has_lost_nothing() {
    let _turn = turn();
    let (store, foreign) = (tempfile::tempdir().unwrap(), foreign());
    let path = store.path().join("latest/history.jsonl");
    let recorded = |words: &str| {
        let is_there = (0..600).any(|_| {
            std::thread::sleep(Duration::from_millis(100));
            std::fs::read_to_string(&path).is_ok_and(|history| history.contains(words))
        });
        assert!(is_there, "the history has no {words}");
    };
    let keep_for = |ms: &str| {
        let mut config = rdkafka::ClientConfig::new();
        let admin: AdminClient<_> =
            config.set("bootstrap.servers", &foreign.address).create().unwrap();
        let topic = &topics(&foreign)[0];
        let change = AlterConfig::new(ResourceSpecifier::Topic(topic)).set("retention.ms", ms);
        let asked = admin.alter_configs([&change], &AdminOptions::new());
        let told = tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(asked);
        assert!(told.unwrap()[0].is_ok());
    };
    let (report, _) = std::thread::scope(|scope| {
        let run = scope.spawn(|| attached(store.path(), &foreign, &["-b", &foreign.address]));
        recorded(r#""type":"ok","f":"send""#);
        keep_for("1");
        recorded(r#""f":"beginnings""#);
        keep_for("-1");
        run.join().unwrap()
    });
    assert_ne!(report["verdict"], "invalid", "{report:#}");
    assert_eq!(report["anomalies"]["lost-head"]["judgement"], "allowed", "{report:#}");
}

#[test]
fn each_run_of_a_campaign_has_a_topic_of_its_own_on_a_cluster_that_stays() {
    let _turn = turn();
    let (store, foreign) = (tempfile::tempdir().unwrap(), foreign());
    let plan = store.path().join("plan.toml");
    let text = format!(
        "name = \"twice\"\nseeds = [1]\nrepeats = 2\n[run]\ncluster = \"attach\"\nbootstrap_server = \"{}\"\n\
         nodes = 1\nreplication_factor = 1\npartitions = 1\nnemesis = [\"none\"]\ntime_limit = \"4s\"\nrate = 100\n",
        foreign.address
    );
    std::fs::write(&plan, text).unwrap();
    let at = ["campaign", "--store", store.path().to_str().unwrap()];
    let ran = ended(binary().args(at).args(["run", "--yes", plan.to_str().unwrap()]));
    let id = stdout(&ran).trim().to_owned();
    let shown = stdout(&ended(binary().args(at).args(["show", &id])));
    let shown: Value = serde_json::from_str(&shown).unwrap();
    let runs = shown["runs"].as_array().unwrap();
    assert_eq!(runs.len(), 2, "{shown:#}");
    for run in runs {
        assert_eq!(run["state"], "done", "{}{run:#}", stderr(&ran));
        let dir = store.path().join(run["run"].as_str().unwrap());
        let report = std::fs::read(dir.join("report.json")).unwrap();
        let report: Value = serde_json::from_slice(&report).unwrap();
        assert!(report["counts"]["acknowledged"].as_u64().unwrap() > 0, "{:#}", report["reasons"]);
    }
}

#[test]
fn commands_of_the_users_own_break_a_cluster_and_their_effect_is_witnessed() {
    let _turn = turn();
    let (store, foreign) = (tempfile::tempdir().unwrap(), foreign());
    let layout: PathBuf = store.path().join("layout.toml");
    let (pid, address) = (foreign.child.id(), &foreign.address);
    let text = format!(
        "[commands]\npause = 'kill -STOP {pid}'\nresume = 'kill -CONT {pid}'\n[[node]]\nid = 1\naddress = '{address}'\n"
    );
    std::fs::write(&layout, text).unwrap();
    let faults = ["--nemesis", "pause", "--target", "all", "--nemesis-interval", "3s"];
    let mut args = vec!["--cluster", "command", "--layout", layout.to_str().unwrap()];
    args.extend(faults.into_iter().chain(["--fault-duration", "2s", "--replication-factor", "1"]));
    let (report, _) = attached(store.path(), &foreign, &args);
    assert!(report["coverage"]["faults_witnessed"].as_u64().unwrap() >= 1, "{report:#}");
    let why = report["availability"]["faults"][0]["why"].as_str().unwrap();
    assert!(why.contains("no longer does"), "{why}");
}

#[test]
fn the_doctor_forms_the_testbed_and_names_what_is_missing_elsewhere() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let at = ["--store", store.path().to_str().unwrap()];
    let output = ended(binary().args(["doctor", "--output=json"]).args(at));
    let found: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(0), "{found:#}");
    assert!(found["formation_ms"].as_u64().is_some(), "{found:#}");
    assert!(found["faults"].as_array().unwrap().iter().any(|fault| fault["fault"] == "kill"));

    let output = ended(
        binary()
            .args(["doctor", "--cluster", "chronik", "--binary", "/nowhere/chronik-server"])
            .args(at),
    );
    assert_eq!(output.status.code(), Some(1));
    assert!(stdout(&output).contains("/nowhere/chronik-server does not exist"));

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let said = stderr(&perjury(&["doctor", "--cluster", "attach", "-b", &address]));
    assert!(said.contains(&address), "{said}");
}

/// Imitates the parts of chronik-server that the doctor examines.
const SERVER: &str = "#!/bin/sh
case \"$*\" in
  *--help*) printf 'Commands:\\n  start  Start\\n\\nOptions:\\n  -c, --config <CONFIG>\\n  --bind <BIND>\\n';;
  --version) echo 'chronik-server 2.10.4';;
esac
";

/// The doctor's result for each fault when run by an unprivileged user; `None` if no such user is available.
fn faults_without_rights(args: &[&str]) -> Option<Value> {
    let perjury = env!("CARGO_BIN_EXE_perjury");
    let mut command = std::process::Command::new(perjury);
    if nix::unistd::geteuid().is_root() {
        command = std::process::Command::new("setpriv");
        command.args(["--reuid", "65534", "--regid", "65534", "--clear-groups", perjury]);
    }
    command.args(["doctor", "--no-start", "--output=json", "--store", "/nowhere"]).args(args);
    let output = ended_if_started(&mut command, Duration::from_secs(60)).ok()?;
    // The exit codes of setpriv when it cannot become that user or start the program. A failing doctor is no reason to skip the test.
    if matches!(output.status.code(), Some(126 | 127)) {
        return None;
    }
    let found: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|e| panic!("no JSON ({e}): {}", stderr(&output)));
    Some(found["faults"].clone())
}

#[test]
fn without_root_the_doctor_says_which_nodes_cannot_be_split_and_why() {
    let dir = tempfile::tempdir().unwrap();
    let server = dir.path().join("chronik-server");
    std::fs::write(&server, SERVER).unwrap();
    for path in [dir.path(), &server] {
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let chronik = ["--cluster", "chronik", "--binary", server.to_str().unwrap()];
    let asked = [faults_without_rights(&[]), faults_without_rights(&chronik)];
    let [Some(testbed), Some(chronik)] = asked else {
        return left_out("setpriv is missing, or this program cannot be run by others");
    };
    let of = |faults: &Value, name: &str| {
        let fault = faults.as_array().unwrap().iter().find(|fault| fault["fault"] == name).unwrap();
        (fault["possible"] == true, fault["why"].as_str().unwrap_or_default().to_owned())
    };
    for name in ["partition", "isolate", "one-way-in", "halves", "ring"] {
        assert!(of(&testbed, name).0, "{name}: the proxy is between the testbed's nodes");
        let (possible, why) = of(&chronik, name);
        assert!(!possible, "{name}");
        assert!(why.contains("bypass the proxy") && why.contains("root"), "{name}: {why}");
    }
    for name in ["loss", "disk-full", "disk-slow", "disk-error"] {
        let (possible, why) = of(&chronik, name);
        assert!(!possible && why.contains("root"), "{name}: {why}");
    }
    for name in ["kill", "pause", "lose-tail", "delay", "drop-response", "cut-fetch"] {
        assert!(of(&chronik, name).0, "{name}");
    }
}

#[test]
fn nodes_do_not_inherit_the_secrets_of_clients() {
    let _turn = turn();
    let dir = tempfile::tempdir().unwrap();
    let node = dir.path().join("node");
    // Each node records what it inherited, then continues as a node of the testbed.
    let script = format!("#!/bin/sh\nenv > $0.$$\nexec {} \"$@\"\n", env!("CARGO_BIN_EXE_perjury"));
    std::fs::write(&node, script).unwrap();
    std::fs::set_permissions(&node, std::fs::Permissions::from_mode(0o755)).unwrap();
    let output = ended(
        binary()
            .args([
                "doctor",
                "--output=json",
                "--store",
                dir.path().join("store").to_str().unwrap(),
            ])
            .args(["--binary", node.to_str().unwrap(), "-X", "sasl.password=env:THE_PASSWORD"])
            .envs([("THE_PASSWORD", "hunter2"), ("NO_SECRET", "inherited")]),
    );
    assert_eq!(output.status.code(), Some(0), "{}{}", stdout(&output), stderr(&output));
    let files = std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path());
    let inherited: Vec<String> = files
        .filter(|path| path.file_stem().is_some_and(|stem| stem == "node") && *path != node)
        .map(|path| std::fs::read_to_string(path).unwrap())
        .collect();
    assert_eq!(inherited.len(), 3, "one file a node");
    for environment in inherited {
        assert!(environment.contains("NO_SECRET=inherited"), "{environment}");
        assert!(!environment.contains("hunter2"), "{environment}");
    }
}

#[test]
fn client_properties_are_translated_or_refused_with_a_hint() {
    let refused = |args: &[&str]| {
        let mut all = vec!["run", "--dry-run"];
        all.extend(args);
        let output = perjury(&all);
        assert_eq!(output.status.code(), Some(254), "{args:?}");
        stderr(&output)
    };
    assert!(refused(&["-X", "lingr.ms=5"]).contains("linger.ms"));
    let open = refused(&["-X", "sasl.password=hunter2"]);
    assert!(open.contains("env:NAME") && !open.contains("hunter2"), "{open}");
    assert!(refused(&["--plan", "no-such-plan"]).contains("raft-failover"));
    let fine = perjury(&["run", "--dry-run", "-X", "fetch.max.wait.ms=7"]);
    assert!(stdout(&fine).contains("\"fetch.wait.max.ms\": \"7\""), "{}", stdout(&fine));
}
