//! The workload `protocol` on the embedded cluster.

mod changes;
mod fields;
mod liar;
mod lies;
mod scripts;

use crate::support::{
    Ran, binary, ended, ended_within, latest, patiently, perjury, run, stderr, stdout,
};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

const PROTOCOL: [&str; 6] = ["--workload", "protocol", "--seed", "1", "--concurrency", "8"];

/// One embedded broker that runs until it is dropped.
struct Broker {
    process: Child,
    address: String,
}

impl Broker {
    fn start(more: &[&str]) -> Broker {
        let mut process = binary()
            .args(["testbed", "start", "--nodes", "1", "--port", "0"])
            .args(more)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let address =
            BufReader::new(process.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        Broker { process, address }
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        let pid = nix::unistd::Pid::from_raw(self.process.id().cast_signed());
        nix::sys::signal::kill(pid, nix::sys::signal::SIGTERM).unwrap();
        self.process.wait().unwrap();
    }
}

/// A Python that has what the scripts need.
fn python() -> PathBuf {
    static INSTALLED: LazyLock<PathBuf> = LazyLock::new(install_python);
    INSTALLED.clone()
}

fn install_python() -> PathBuf {
    let (environment, limit) =
        (Path::new(env!("CARGO_TARGET_TMPDIR")).join("reproducers"), Duration::from_secs(300));
    let created =
        ended_within(Command::new("python3").args(["-m", "venv"]).arg(&environment), limit);
    assert!(created.status.success(), "{}", stderr(&created));
    let packages = [
        "install",
        "--quiet",
        "--no-compile",
        "kafka-python==3.0.13",
        "lz4",
        "python-snappy",
        "zstandard",
    ];
    let installed = ended_within(Command::new(environment.join("bin/pip")).args(packages), limit);
    assert!(installed.status.success(), "{}", stderr(&installed));
    environment.join("bin/python")
}

#[test]
fn the_embedded_cluster_answers_as_the_model_says_also_after_restarts() {
    patiently(1, 12, |store, limits| {
        let ran = run(store, &[&["--workload", "protocol", "--concurrency", "8"], limits].concat());
        assert_eq!(ran.violations(), Vec::<&str>::new(), "{:#}", ran.report);
        ran.ended_with(0)?;
        let fetch = ran.report["conformance"]
            .as_array()
            .unwrap()
            .iter()
            .find(|one| one["api"] == "Fetch")
            .unwrap();
        assert!(fetch["right"] != json!([]) && fetch["wrong"] == json!([]), "{fetch}");
        (ran.report["coverage"]["faults_witnessed"].as_u64() > Some(0))
            .then_some(())
            .ok_or_else(|| "no restart".to_owned())
    });
}

/// A run that ends at its first finding, if it has had time to shrink that.
fn shrunk(store: &Path, args: &[&str]) -> Result<Ran, String> {
    let ran = run(
        store,
        &[
            &["--workload", "protocol", "--concurrency", "8", "--faults", "none", "--fail-fast"],
            args,
        ]
        .concat(),
    );
    let signature = ran.report["findings"][0]["signature"].as_str().unwrap_or("nothing");
    if signature.contains("-with-") { Ok(ran) } else { Err(format!("it found {signature}")) }
}

#[test]
fn a_crash_in_the_background_is_shrunk_and_quotes_the_log() {
    patiently(1, 40, |store, limits| {
        let watch = "until grep -rqs delete.retention.ms {dir}; do sleep 0.2; done; kill -9 $!; echo 'cannot use this time' >&2; exit 3";
        let layout = crate::layouts::foreground(
            store,
            "",
            &format!("{} & {watch}", crate::layouts::broker(1)),
            1,
        );
        let ran =
            shrunk(store, &[&["--cluster", "command", "--layout", &layout], limits].concat())?;
        assert_eq!(ran.report["findings"][0]["signature"], "broker-crashes-with-setting");
        let steps =
            ran.report["anomalies"]["broker-crash"]["examples"][0]["requests"].as_array().unwrap();
        assert!(
            steps.len() <= 3 && json!(steps).to_string().contains("delete.retention.ms"),
            "{steps:#?}"
        );
        let ticket = stdout(&ended(
            binary().args(["check", "-o", "markdown", "--include-private"]).arg(latest(store)),
        ));
        assert!(
            ticket.contains("exit code 3") && ticket.contains("cannot use this time"),
            "{ticket}"
        );
        Ok(())
    });
}

#[test]
fn a_kept_sequence_is_replayed_first_and_passes_after_the_fix() {
    patiently(1, 30, |store, limits| {
        let folder = store.join("kept sequences");
        let (bug, kept) = (["--bug", "aborted-visible"], ["--sequences", folder.to_str().unwrap()]);
        let signature =
            shrunk(store, &[&bug[..], &kept, limits].concat())?.report["findings"][0]["signature"]
                .clone();
        assert!(folder.join(format!("{}.json", signature.as_str().unwrap())).exists());
        let again = shrunk(store, &[&bug[..], &kept, limits].concat())?.report;
        assert!(
            again["findings"][0]["signature"] == signature
                && again["headline"].as_str().unwrap().contains(" in 0 sequences"),
            "{again:#}"
        );
        let fixed = run(store, &[&PROTOCOL[..], &kept, &["--time-limit", "5s"]].concat()).report;
        assert!(fixed["notes"].to_string().contains("These pass now: aborted-record"), "{fixed:#}");
        std::fs::write(folder.join("other.json"), "{}").unwrap();
        let refused = perjury(&[&["run"], &PROTOCOL[..], &kept].concat());
        assert!(
            refused.status.code() == Some(254)
                && stderr(&refused).contains("other.json is no sequence"),
            "{}",
            stderr(&refused)
        );
        Ok(())
    });
}

#[test]
fn a_bug_is_shrunk_and_its_ticket_has_a_script_that_fails_only_while_it_is_present() {
    patiently(1, 30, |store, limits| {
        shrunk(store, &[&["--bug", "aborted-visible"], limits].concat())
            .map(|ran| check_ticket(store, &ran))
    });
}

fn check_ticket(store: &Path, ran: &Ran) {
    assert_eq!(ran.violations(), ["unexpected-data"], "{:#}", ran.report);
    let example: &Value = &ran.report["anomalies"]["unexpected-data"]["examples"][0];
    assert!(example["requests"].as_array().unwrap().len() <= 8, "{example:#}");

    let (dir, bundle) = (latest(store), store.join("evidence.zip"));
    let ticket = stdout(&ended(binary().args(["check", "-o", "markdown"]).arg(&dir)));
    assert!(ticket.starts_with("## An aborted record is returned in Fetch"), "{ticket}");
    assert!(
        ticket.contains("Expected: no record at offset") && ticket.contains("| API | right |"),
        "{ticket}"
    );
    assert!(!ticket.contains("librdkafka") && !ticket.contains("| faults"), "{ticket}");
    let script = store.join("reproduce.py");
    std::fs::write(&script, ticket.rsplit("```").nth(1).unwrap()).unwrap();
    let line = format!("'{}' '{}' $KAFKA_BOOTSTRAP_SERVERS", python().display(), script.display());
    for (bug, code) in [(&["--bug", "aborted-visible"][..], 1), (&[], 0)] {
        let output = ended(
            binary()
                .args(["testbed", "start", "--nodes", "1"])
                .args(bug)
                .args(["--", "sh", "-c", &line]),
        );
        let said = stdout(&output) + &stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{said}");
        assert!(said.contains(["is right", "is WRONG"][usize::from(code == 1)]), "{said}");
    }

    let bundled = ended(binary().arg("evidence").arg(&dir).arg("--out").arg(&bundle));
    let verified = ended(binary().arg("verify").arg(&bundle));
    assert_eq!(verified.status.code(), Some(0), "{}{}", stderr(&bundled), stdout(&verified));
}

#[test]
fn what_the_workload_cannot_use_is_refused() {
    for (more, said) in [
        (["--faults", "pause"], "takes no other fault"),
        (["--schedule", "kill at 1s for 1s"], "chooses the times of its restarts itself"),
    ] {
        let refused = perjury(&[&["run"], &PROTOCOL[..], &more].concat());
        assert_eq!(refused.status.code(), Some(254));
        assert!(stderr(&refused).contains(said), "{}", stderr(&refused));
    }
}
