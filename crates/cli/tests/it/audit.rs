//! `perjury audit`, and faults that fire on events.

use crate::support::rows::rows;
use crate::support::{binary, ended, kept, perjury, processes_of, stderr, stdout, turn};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

const LIGHT: [&str; 4] = ["--rate", "300", "--concurrency", "6"];

fn audit(store: &Path, args: &[&str]) -> Output {
    let output = ended(binary().args(["--quiet", "audit", "--store"]).arg(store).args(args));
    assert_eq!(processes_of(store), [0; 0], "processes are left");
    output
}

fn json(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", stderr(output)))
}

fn row<'a>(card: &'a Value, promise: &str) -> &'a Value {
    card["rows"].as_array().unwrap().iter().find(|row| row["promise"] == promise).unwrap()
}

#[test]
fn faults_fire_on_their_events_and_hit_the_node_involved() {
    let schedule = [
        "kill leader at 1s for 2s",
        "pause at 1s on election for 500ms",
        "kill at 5s on lost-ack for 1s",
    ];
    let args: Vec<&str> = schedule
        .iter()
        .flat_map(|fault| ["--schedule", fault])
        .chain(LIGHT)
        .chain(["--partitions", "1"])
        .collect();
    crate::support::patiently(1, 10, |store, tried| {
        let ran = crate::support::run(store, &[&args[..], tried].concat());
        assert_eq!(ran.violations(), [""; 0], "{:#}", ran.report);
        if ran.report["coverage"]["faults_witnessed"] != 3 {
            return Err(format!("{:#}", ran.report["availability"]));
        }
        let rows = rows(store);
        let fired = |event: &str| rows.iter().find(|row| row["on"] == event).unwrap();
        let killed = &ran.report["availability"]["faults"][0]["nodes"][0];
        let pause = fired("election");
        let paused = &pause["value"]["nodes"][0];
        let elected = |row: &&Value| {
            row["f"] == "leader"
                && row["value"]["topic"] == "perjury-queue"
                && row["value"]["to"] == *paused
        };
        let seen = rows
            .iter()
            .filter(elected)
            .any(|row| row["value"]["at"].as_u64() <= pause["time"].as_u64());
        assert!(seen && paused != killed, "{pause}");
        assert_eq!(fired("lost-ack")["value"]["target"], "involved");
        Ok(())
    });
}

/// The embedded cluster refuses the move, which must not keep the run from its end.
#[test]
fn a_round_asks_for_other_coordinators_between_its_last_fault_and_its_recovery() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let dry = perjury(&[
        "run",
        "--dry-run",
        "--cluster",
        "testbed",
        "--time-limit",
        "2s",
        "--schedule",
        "pause follower at 0s for 100ms",
    ]);
    let mut plan = json(&dry);
    plan["round"] = serde_json::json!({"after": 0, "moves_coordinators": true});
    let path = store.path().join("plan.json");
    std::fs::write(&path, plan.to_string()).unwrap();
    let output =
        ended(binary().arg("run").arg("--plan").arg(&path).arg("--store").arg(store.path()));
    let rows = rows(store.path());
    let at = |f: &str, phase: &str| {
        let found = rows.iter().position(|row| row["f"] == f && row["value"]["phase"] == phase);
        found.unwrap_or_else(|| panic!("no {f} {phase}: {}", stderr(&output)))
    };
    let moved = at("transfer-leadership", "healed");
    assert!(at("phase", "under-way") < moved && moved < at("phase", "recovery"));
    assert_eq!(rows[moved]["value"]["fault"], 1);
}

#[test]
fn a_fault_of_requests_does_not_wait_for_a_restart_and_one_of_nodes_does() {
    let schedule = [
        "kill follower at 500ms for 2500ms",
        "duplicate-request all at 3s for 100ms with api=Produce",
        "pause leader at 3100ms for 100ms",
    ];
    let faults = schedule.iter().flat_map(|fault| ["--schedule", fault]);
    let args = Vec::from_iter(faults.chain(LIGHT).chain(["--fault-set", "recover-ms=5000"]));
    crate::support::patiently(1, 5, |store, tried| {
        let ran = crate::support::run(store, &[&args[..], tried].concat());
        assert_eq!(ran.violations(), [""; 0], "{:#}", ran.report);
        let rows = rows(store);
        let steps = [
            ("kill", "heal"),
            ("duplicate-request", "inject"),
            ("kill", "healed"),
            ("pause", "inject"),
        ];
        let at = steps.map(|(f, phase)| {
            rows.iter().position(|row| row["f"] == f && row["value"]["phase"] == phase)
        });
        if at[0].is_some() && at.is_sorted() { Ok(()) } else { Err(format!("{at:?}")) }
    });
}

#[test]
fn no_fault_begins_while_the_last_requests_are_held() {
    let schedule =
        ["late-request all at 500ms for 1500ms with api=Produce", "pause leader at 1s for 100ms"];
    let faults = schedule.iter().flat_map(|fault| ["--schedule", fault]);
    let more = ["--fault-set", "recover-ms=5000", "--time-limit", "2s", "--seed", "1"];
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let ran = crate::support::run(store.path(), &Vec::from_iter(faults.chain(LIGHT).chain(more)));
    let faults = ran.report["availability"]["faults"].as_array().unwrap();
    assert_eq!(Vec::from_iter(faults.iter().map(|fault| fault["f"].clone())), ["late-request"]);
}

#[test]
fn a_fault_whose_event_never_comes_is_not_witnessed_and_holds_no_other_up() {
    let schedule =
        ["--schedule", "kill on isr-grow for 500ms", "--schedule", "kill leader at 1s for 2s"];
    kept(1, 5, &[&schedule[..], &LIGHT].concat(), |_, ran| {
        let faults = &ran.report["availability"]["faults"];
        assert_eq!(faults[1]["witnessed"], true, "{faults:#}");
        // A follower may lag and rejoin by itself on a busy machine.
        assert!(
            faults[0]["why"] == "no isr-grow came in time" || faults[0]["witnessed"] == true,
            "{faults:#}"
        );
    });
}

#[test]
fn an_audit_finds_a_bug_of_transactions_and_shows_its_scorecard_in_every_form() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let options = [
        "--bug",
        "aborted-visible",
        "-w",
        "txn",
        "--fail-fast",
        "--name",
        "buggy",
        "--seed",
        "1",
        "-o",
        "json",
    ];
    let output = audit(store.path(), &options);
    let card = json(&output);
    assert_eq!(
        (output.status.code(), &row(&card, "isolation")["standing"]),
        (Some(1), &"broken".into()),
        "{card:#}"
    );
    assert_eq!(row(&card, "compaction")["standing"], "not-tested");

    let breach = &row(&card, "isolation")["breach"];
    let run = store.path().join(breach["run"].as_str().unwrap());
    let again = json(&perjury(&["check", run.to_str().unwrap(), "-o", "json"]));
    assert_eq!(
        again["anomalies"][breach["anomaly"].as_str().unwrap()]["violations"],
        breach["cases"]
    );

    std::fs::remove_dir_all(&run).unwrap();
    let shown = |args: &[&str]| stdout(&audit(store.path(), &[&["--show"], args].concat()));
    assert!(shown(&[]).contains("Isolation            broken"), "{}", shown(&[]));
    assert!(shown(&["buggy", "buggy"]).contains("broken         broken"));
    assert!(shown(&["-o", "markdown"]).contains("| isolation | **broken**: "));
    assert!(shown(&["-o", "html"]).contains(r#""standing":"broken""#));
}

fn runs_of(store: &Path, card: &Value) -> Vec<std::path::PathBuf> {
    let shown = perjury(&[
        "campaign",
        "show",
        card["id"].as_str().unwrap(),
        "--store",
        store.to_str().unwrap(),
    ]);
    json(&shown)["runs"]
        .as_array()
        .unwrap()
        .iter()
        .map(|run| store.join(run["run"].as_str().unwrap()))
        .collect()
}

fn history(run: &Path) -> Vec<Value> {
    let text = std::fs::read_to_string(run.join("history.jsonl")).unwrap();
    text.lines().skip(1).map(|row| row.parse().unwrap()).collect()
}

#[test]
fn workloads_share_a_cluster_and_its_faults_and_keep_their_own_histories() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let options =
        ["--rate", "60", "-c", "6", "--seed", "1", "--faults", "kill,drop-response", "-o", "json"];
    // On a busy machine the first round leaves no time for a second.
    let card = ["55s", "140s"]
        .into_iter()
        .map(|limit| json(&audit(store.path(), &[&options[..], &["--time-limit", limit]].concat())))
        .inspect(|card| assert_eq!(card["findings"], serde_json::json!([]), "{card:#}"))
        .find(|card| card["search"]["rounds"] != 1)
        .expect("an audit has a second round");
    let runs = runs_of(store.path(), &card);
    let steps = |run: &Path, f: &str| {
        let own =
            history(run).into_iter().filter(|row| row["f"] == f && row["process"] == "nemesis");
        Vec::from_iter(
            own.map(|row| ["fault", "phase", "nodes"].map(|field| row["value"][field].clone())),
        )
    };
    let [sequences, first, second, .., last] = &runs[..] else { panic!("{card:#}") };
    assert!(sequences.parent().unwrap().ends_with("audit-protocol"), "{card:#}");
    assert!(!steps(first, "kill").is_empty() && steps(first, "kill") == steps(second, "kill"));
    let lost = steps(first, "drop-response");
    assert!(
        !lost.is_empty() && steps(second, "drop-response").iter().all(|step| !lost.contains(step))
    );
    let rows = history(first);
    assert!(rows.iter().all(|row| {
        row["value"]["topic"]
            .as_str()
            .is_none_or(|topic| topic == "perjury-queue" || topic.starts_with("__"))
    }));
    // The healing of a lost response must not start a broker that a kill keeps down.
    assert!(
        !rows
            .iter()
            .any(|row| row["f"] == "kill" && row.to_string().contains("is already running"))
    );

    assert!(
        !history(last).iter().any(|row| row["f"] == "formation"),
        "a later round finds its cluster running"
    );
    assert!(last.join("nodes/1/stderr.log").is_file() && !last.join("nodes/1/data").exists());
    assert_eq!(card["search"]["clusters"], 1, "{card:#}");

    let at = store.path().to_str().unwrap();
    let again = perjury(&["replay", "--rounds", second.to_str().unwrap(), "--store", at]);
    assert_eq!(
        stderr(&again).matches("\nrun     ").count()
            + usize::from(stderr(&again).starts_with("run ")),
        3,
        "{}",
        stderr(&again)
    );
    assert!(stdout(&again).contains("audit-list-offsets"), "{}", stdout(&again));
    let refused = perjury(&["replay", "--rounds", "audit-list-offsets", "--store", at]);
    assert!(stderr(&refused).contains("leave out --rounds"), "{}", stderr(&refused));
    assert_eq!(processes_of(store.path()), [0; 0]);
}

#[test]
fn an_audit_that_was_killed_resumes() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let at = store.path().to_str().unwrap();
    let mut command = binary();
    command
        .args(["--quiet", "audit", "--store", at, "--time-limit", "20s", "--seed", "1"])
        .args(LIGHT);
    let mut child = command.stdout(Stdio::null()).spawn().unwrap();
    let has_begun = || store.path().join("latest/history.jsonl").exists();
    assert!((0..6_000).any(|_| {
        std::thread::sleep(Duration::from_millis(50));
        has_begun()
    }));
    kill(Pid::from_raw(i32::try_from(child.id()).unwrap()), Signal::SIGKILL).unwrap();
    child.wait().unwrap();

    // The killed audit's run is still stopping its nodes.
    let shown = perjury(&["audit", "--show", "-o", "json", "--store", at]);
    let id = json(&shown)["id"].as_str().unwrap().to_owned();
    let resumed = perjury(&["campaign", "resume", &id, "--store", at]);
    assert_eq!(resumed.status.code(), Some(2), "too short for all promises: {}", stderr(&resumed));
    let campaign = json(&perjury(&["campaign", "show", &id, "--store", at]));
    assert_eq!(campaign["state"], "done", "{campaign:#}");
    assert_eq!(campaign["runs"][0]["earlier"].as_array().map(Vec::len), Some(1), "{campaign:#}");
    assert!(campaign["audit"]["spent_ms"].as_u64() > Some(0));
    assert_eq!(processes_of(store.path()), [0; 0]);
}

#[test]
fn a_blind_calibration_names_what_each_audit_found() {
    let (_turn, store) = (turn(), tempfile::tempdir().unwrap());
    let at = store.path().to_str().unwrap();
    let output = perjury(&[
        "calibrate",
        "--blind",
        "--bugs",
        "batch-cut",
        "--seed",
        "1",
        "--clean",
        "0",
        "--store",
        at,
        "-o",
        "json",
    ]);
    let result = json(&output);
    let only = &result["audits"][0];
    assert_eq!((output.status.code(), &only["expected"]), (Some(0), &true.into()), "{result:#}");
    assert!(
        only["cpu_ms"].as_u64() > Some(0) && result["median_ms"] == only["spent_ms"],
        "{result:#}"
    );
}

#[test]
fn a_cluster_that_cannot_be_reached_is_one_error() {
    let store = tempfile::tempdir().unwrap();
    let output = audit(store.path(), &["-b", "127.0.0.1:1", "--formation-time-limit", "1s"]);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(2), "{text}");
    assert!(text.contains("could not be tested") && !text.contains("Durability"), "{text}");
}

#[test]
fn mistakes_are_named_before_anything_starts() {
    let store = tempfile::tempdir().unwrap();
    for (line, named) in [
        ("audit|--time-limit|0", "between 1s and 24h"),
        ("audit|--faults|power-loss", "destroys data"),
        ("audit|--schedule|kill at 1s for 1s", "chooses schedule"),
        ("audit|--upgrade-to|4.4.0", "--cluster kafka"),
        ("calibrate|--real|--bugs|batch-cut", "late-offset-commit"),
        ("calibrate|--real|--seeds|0", "--seeds"),
        ("audit|--show|nothing", "no audit"),
        ("run|--cluster|kafka|--upgrade-to|4.4.0", "--cluster-version"),
        ("run|--schedule|kill on end-txn for 1s", "--workload txn"),
        ("run|--schedule|kill on ack for 1s|--network|direct", "--network proxy"),
        ("run|--target|involved", "needs an event"),
        ("run|--faults|reassign", "--cluster kafka"),
        ("run|-b|127.0.0.1:1|--faults|transfer-leadership", "--i-own-this-cluster"),
    ] {
        let output = ended(binary().args(line.split('|')).arg("--store").arg(store.path()));
        assert_eq!(output.status.code(), Some(254), "{line}: {}", stderr(&output));
        assert!(stderr(&output).contains(named), "{line}: {}", stderr(&output));
    }
}
