//! The main job on real processes: three nodes, librdkafka clients, real signals.

use crate::support;
use crate::support::rows::rows;
use crate::support::{caught, kept, latest, perjury, processes_of, run, stdout, turn};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::process::Stdio;
use std::time::Duration;

/// Enough load and faults for a verdict, little enough for two cores.
const LOAD: [&str; 6] = ["--rate", "400", "--concurrency", "12", "--nemesis-interval", "2s"];

/// For tests that do not depend on the traffic.
const LIGHT: [&str; 8] =
    ["--rate", "100", "--concurrency", "6", "--nemesis-interval", "2s", "--shape", "one-by-one"];

fn with<'a>(args: &[&'a str]) -> Vec<&'a str> {
    LOAD.iter().chain(args).copied().collect()
}

#[test]
fn a_correct_cluster_keeps_its_promises_under_kills_and_pauses_of_every_role() {
    let args = with(&["--nemesis", "kill,pause", "--target", "leader,follower,all"]);
    kept(11, 20, &args, |store, ran| {
        assert!(ran.report["coverage"]["faults_witnessed"].as_u64().unwrap() >= 2);
        assert!(ran.report["availability"]["formation_ms"].as_u64().is_some());
        let counts = &ran.report["counts"];
        assert!(counts["acknowledged"].as_u64().unwrap() > 300, "{counts}");
        let again = perjury(&["check", latest(store).to_str().unwrap(), "--output", "json"]);
        let mut checked: serde_json::Value = serde_json::from_str(&stdout(&again)).unwrap();
        let mut first = ran.report.clone();
        for report in [&mut checked, &mut first] {
            report.as_object_mut().unwrap().retain(|k, _| k != "timings" && k != "path");
        }
        assert_eq!(checked, first, "check gives the report of the run");
    });
}

#[test]
fn ack_before_replication_is_caught() {
    caught("ack-before-replication", None, 15, &with(&["--nemesis", "kill", "--target", "leader"]));
}

#[test]
#[ignore = "the suite checks a recorded run of this bug: cargo xtask slow"]
fn duplicate_on_retry_is_caught() {
    caught("duplicate-on-retry", None, 15, &with(&["--nemesis", "kill", "--target", "leader"]));
}

#[test]
#[ignore = "the suite checks a recorded run of this bug: cargo xtask slow"]
fn expose_uncommitted_is_caught() {
    caught("expose-uncommitted", None, 15, &with(&["--nemesis", "kill", "--target", "leader"]));
}

#[test]
#[ignore = "the suite checks a recorded run of this bug: cargo xtask slow"]
fn forget_unsynced_is_caught() {
    caught("forget-unsynced", None, 15, &with(&["--nemesis", "kill", "--target", "all"]));
}

/// With `flush.messages=1` the testbed promises an fsync before each acknowledgement.
const POWER_LOSS: [&str; 4] = ["--nemesis", "lose-tail", "--target", "all"];

fn can_tell_synced_data() -> bool {
    let tried = perjury_cluster::environment::check_file_system(&std::env::temp_dir());
    tried.map_err(|why| support::left_out(&why.to_string())).is_ok()
}

#[test]
fn a_power_loss_of_all_brokers_takes_nothing_from_a_cluster_that_syncs() {
    if can_tell_synced_data() {
        kept(21, 15, &with(&POWER_LOSS), |_, ran| {
            assert!(ran.report["coverage"]["faults_witnessed"].as_u64() >= Some(1));
            assert_eq!(ran.report["ledger"]["lost"], 0);
            let tested =
                format!("tested: Perjury's embedded cluster {}", env!("CARGO_PKG_VERSION"));
            assert!(ran.report["headline"].as_str().unwrap().ends_with(&tested));
        });
    }
}

#[test]
fn skip_fsync_is_caught() {
    if can_tell_synced_data() {
        caught("skip-fsync", None, 15, &with(&POWER_LOSS));
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_power_loss_that_cannot_be_imitated_blames_nobody_and_proves_nothing() {
    let (_turn, in_memory) = (turn(), tempfile::tempdir_in("/dev/shm").unwrap());
    let fault =
        ["--bug", "skip-fsync", "--schedule", "lose-tail all at 2s for 1s", "--time-limit", "6s"];
    let ran = run(in_memory.path(), &[&LIGHT[..4], &fault].concat());
    assert_eq!((ran.code, ran.violations()), (2, vec![]), "{}", ran.said);
    assert!(ran.said.contains("cannot tell what a broker has synced"), "{}", ran.said);
}

#[test]
fn a_version_of_kafka_is_refused_for_the_embedded_cluster() {
    let store = tempfile::tempdir().unwrap();
    let output =
        perjury(&["run", "--cluster-version", "3.9.1", "--store", store.path().to_str().unwrap()]);
    let said = support::stderr(&output);
    assert_eq!(output.status.code(), Some(254), "{said}");
    assert!(said.contains("--cluster kafka --cluster-version 3.9.1"), "{said}");
}

#[test]
fn the_first_violation_ends_a_run_that_fails_fast() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let bug = ["--bug", "duplicate-on-retry", "--fail-fast", "--time-limit", "60s", "--seed", "5"];
    let ran = run(store.path(), &with(&bug));
    assert_eq!(ran.code, 1, "{}", ran.said);
    assert!(ran.said.contains("found   duplicate: "), "{}", ran.said);
    let events = rows(store.path());
    let ended = events.iter().find(|e| e["f"] == "fail-fast").unwrap();
    assert_eq!(ended["value"]["anomaly"], "duplicate");
    let recovery = events.iter().find(|e| e["value"]["phase"] == "recovery").unwrap();
    assert!(
        recovery["time"].as_i64().unwrap() < 60_000_000_000,
        "clients did not go on to the end"
    );
    assert_eq!(
        ran.report["coverage"]["final_read"], "completed",
        "what was promised was read back"
    );
}

#[test]
fn faults_that_do_nothing_give_unknown() {
    let _turn = turn();
    for nemesis in ["noop", "none"] {
        let store = tempfile::tempdir().unwrap();
        let ran = run(
            store.path(),
            &[&LIGHT[..], &["--nemesis", nemesis, "--time-limit", "6s", "--seed", "5"]].concat(),
        );
        assert_eq!(ran.code, 2, "{nemesis}: {:#}", ran.report);
        assert!(ran.reasons().contains(&"no-fault-witnessed"), "{nemesis}: {:?}", ran.reasons());
    }
}

#[test]
fn a_run_that_read_only_to_show_its_recovery_is_unknown() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    let args =
        ["--poll-ratio", "0", "--final-time-limit", "0", "--time-limit", "8s", "--seed", "6"];
    let ran = run(store.path(), &[&LIGHT[..], &args].concat());
    assert_eq!(ran.code, 2, "{:#}", ran.report);
    assert!(ran.reasons().contains(&"final-read-incomplete"), "{:?}", ran.reasons());
}

/// Starts a run in the background, sends `signal` to it once faults were injected, and waits for its end.
fn signalled(store: &std::path::Path, signal: Signal) -> Option<i32> {
    // Tests that are started with `nohup` pass on an ignored SIGHUP, which a run correctly keeps ignoring.
    let mut command = std::process::Command::new("env");
    let path = store.to_str().unwrap();
    command
        .args(["--default-signal=HUP", env!("CARGO_BIN_EXE_perjury")])
        .args(["run", "--store", path, "--nemesis", "pause", "--time-limit", "120s", "--seed", "9"])
        .args(LOAD);
    let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let history =
        |()| std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap_or_default();
    let paused = (0..600).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        store.join("latest").exists() && history(()).contains("\"phase\":\"injected\"")
    });
    assert!(paused, "no fault within a minute");
    let pid = Pid::from_raw(i32::try_from(child.id()).unwrap());
    if signal == Signal::SIGHUP {
        // A closed laptop loses its terminal: the history records that the cluster was not observed meanwhile.
        kill(pid, Signal::SIGSTOP).unwrap();
        std::thread::sleep(Duration::from_secs(2));
        kill(pid, Signal::SIGCONT).unwrap();
        let noticed = (0..600).any(|_| {
            std::thread::sleep(Duration::from_millis(100));
            history(()).contains("\"f\":\"stalled\"")
        });
        assert!(noticed, "the recorder does not say that it stood still");
    }
    kill(pid, signal).unwrap();
    child.wait().unwrap().code()
}

#[test]
fn sigkill_of_perjury_leaves_no_process_and_a_history_that_can_be_checked() {
    let _turn = turn();
    let store = tempfile::tempdir().unwrap();
    assert_eq!(signalled(store.path(), Signal::SIGKILL), None);
    let gone = (0..200).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        processes_of(store.path()).is_empty()
    });
    assert!(gone, "still running: {:?}", processes_of(store.path()));
    let checked = perjury(&["check", latest(store.path()).to_str().unwrap(), "--output", "json"]);
    let report: serde_json::Value = serde_json::from_str(&stdout(&checked)).unwrap();
    assert_eq!(checked.status.code(), Some(2), "{report:#}");
    let reasons = report["reasons"].to_string();
    assert!(reasons.contains("no-final-read"), "{reasons}");
}

#[test]
fn whatever_asks_a_run_to_end_has_it_read_back_what_was_acknowledged_and_judged() {
    let _turn = turn();
    // Ctrl-C, a service manager or container, a lost terminal, Ctrl-\\.
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT] {
        let store = tempfile::tempdir().unwrap();
        assert_eq!(signalled(store.path(), signal), Some(2), "{signal}");
        assert_eq!(processes_of(store.path()), Vec::<i32>::new(), "{signal}");
        let run = latest(store.path());
        let read = |name: &str| {
            let text = std::fs::read_to_string(run.join(name)).unwrap();
            serde_json::from_str::<serde_json::Value>(&text).unwrap()
        };
        let report = read("report.json");
        assert!(report["reasons"].to_string().contains("interrupted"), "{signal}: {report}");
        assert_eq!(report["coverage"]["final_read"], "completed", "{signal}: {report}");
        assert_eq!(read("status.json")["status"], "interrupted", "{signal}");
    }
}

/// A small disk of its own, which is gone when this is dropped.
struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    /// `None` if this user may not mount anything.
    fn new(mib: u32) -> Option<SmallDisk> {
        let disk = SmallDisk(tempfile::tempdir().unwrap());
        let mut mount = std::process::Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &format!("size={mib}m"), "tmpfs"]).arg(disk.0.path());
        mount.stderr(Stdio::null()).status().is_ok_and(|status| status.success()).then_some(disk)
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = std::process::Command::new("umount").arg(self.0.path()).status();
    }
}

#[test]
fn a_disk_that_fills_up_ends_a_run_and_not_its_verdict() {
    let _turn = turn();
    let Some(disk) = SmallDisk::new(300) else { return support::left_out("mounting needs root") };
    let store = disk.0.path().join("store");
    let mut command = support::binary();
    command.args(["run", "--time-limit", "120s", "--store", store.to_str().unwrap()]).args(LIGHT);
    let full = disk.0.path().join("ballast");
    let filling = std::thread::spawn(move || {
        let history = store.join("latest/history.jsonl");
        let is_under_way = |()| {
            std::fs::read_to_string(&history).is_ok_and(|text| text.contains("\"type\":\"ok\""))
        };
        let begun = (0..600).any(|_| {
            std::thread::sleep(Duration::from_millis(100));
            is_under_way(())
        });
        assert!(begun, "no operation within a minute");
        // It ends with the last byte that fits.
        let mut ballast = std::fs::File::create(full).unwrap();
        let _ = std::io::copy(&mut std::io::repeat(1), &mut ballast);
    });
    let output = support::ended(&mut command);
    filling.join().unwrap();
    let (said, report) = (support::stderr(&output), stdout(&output));
    assert_eq!(output.status.code(), Some(2), "{said}\n{report}");
    assert!(report.contains("UNKNOWN") && said.contains("is the disk full?"), "{said}\n{report}");
    assert!(said.contains("No space left on device"), "{said}");
}

#[test]
fn a_server_says_that_its_disk_is_full_and_is_not_ready_until_there_is_room() {
    let Some(disk) = SmallDisk::new(8) else { return support::left_out("mounting needs root") };
    let (store, other) = (disk.0.path().join("store"), disk.0.path().join("other"));
    let service = support::service::Service::start(&store, &[]);
    std::fs::create_dir(&other).unwrap();
    let ballast = disk.0.path().join("ballast");
    let _ = std::io::copy(&mut std::io::repeat(1), &mut std::fs::File::create(&ballast).unwrap());
    let (status, health) = service.get("/readyz");
    assert!(status == 503 && health.to_string().contains("is full"), "{health}");
    let refused =
        support::perjury(&["serve", "--bind", "127.0.0.1:0", "--store", other.to_str().unwrap()]);
    let said = support::stderr(&refused);
    assert!(said.contains("is full") && !said.contains("reindex"), "{said}");
    std::fs::remove_file(ballast).unwrap();
    assert_eq!(service.get("/readyz").0, 200);
}

#[test]
fn on_a_full_disk_a_server_answers_507_and_still_lists_its_runs() {
    let Some(disk) = SmallDisk::new(8) else { return support::left_out("mounting needs root") };
    let store = disk.0.path().join("store");
    let service = support::service::Service::start(&store, &[]);
    let history = include_bytes!("../../../../histories/duplicate/retried-batch.jsonl");
    let upload = || service.post("/api/v1/histories?name=kept", history);
    let run = upload().1["id"].as_str().unwrap().to_owned();
    assert_eq!(service.get("/api/v1/runs").1["total"], 1);
    // This run is one that the index has yet to learn of.
    let copy = store.join("copy").join(run.rsplit('/').next().unwrap());
    std::fs::create_dir_all(&copy).unwrap();
    std::fs::write(copy.join("history.jsonl"), history).unwrap();
    let mut ballast = std::fs::File::create(disk.0.path().join("ballast")).unwrap();
    let _ = std::io::copy(&mut std::io::repeat(1), &mut ballast);

    let campaign = service.post("/api/v1/campaigns", br#"{"toml":"name = 'c'"}"#);
    for (status, answer) in
        [upload(), campaign, service.get(&format!("/api/v1/runs/{run}/evidence"))]
    {
        assert_eq!((status, &answer["error"]["code"]), (507, &"disk-full".into()), "{answer}");
    }
    assert_eq!([service.get("/api/v1/runs").0, service.get("/metrics").0], [200, 200]);
}

#[test]
fn a_check_that_cannot_be_kept_gives_its_verdict_and_leaves_no_run() {
    let Some(disk) = SmallDisk::new(8) else { return support::left_out("mounting needs root") };
    let store = disk.0.path().join("store");
    let history =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../histories/duplicate/retried-batch.jsonl");
    let mut ballast = std::fs::File::create(disk.0.path().join("ballast")).unwrap();
    let _ = std::io::copy(&mut std::io::repeat(1), &mut ballast);
    // With each further page, a later file is the first that does not fit.
    let failures = (0..100).position(|_| {
        let output = support::perjury(&[
            "check",
            history,
            "--keep",
            "kept",
            "--store",
            store.to_str().unwrap(),
        ]);
        assert!(stdout(&output).starts_with("INVALID"), "{}", support::stderr(&output));
        let is_kept = output.status.code() == Some(1);
        assert_eq!([store.join("kept").exists(), store.join("latest").is_symlink()], [is_kept; 2]);
        assert!(is_kept || support::stderr(&output).contains("nothing was kept"));
        ballast.set_len(ballast.metadata().unwrap().len() - 4096).unwrap();
        is_kept
    });
    assert!(failures > Some(1), "{failures:?}");
}
