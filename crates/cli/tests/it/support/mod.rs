//! Runs the real binary against real processes, in a store of its own.

mod recall;
pub(crate) mod rows;
pub(crate) mod service;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::{Condvar, Mutex};
use serde_json::Value;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

/// No call of the binary takes as long as this on any machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(600);

/// The first line of a history.
pub(crate) const HEADER: &str = "{\"perjury\":\"history\",\"format\":\"1.0\"}\n";

/// How many clusters the tests of one binary have at a time: their clients wait most of the time, on two cores.
const AT_A_TIME: usize = 4;
static TAKEN: Mutex<usize> = Mutex::new(0);
static LET_GO: Condvar = Condvar::new();

/// What a test holds while its cluster runs.
pub(crate) struct Turn(usize);

impl Drop for Turn {
    fn drop(&mut self) {
        *TAKEN.lock() -= self.0;
        LET_GO.notify_all();
    }
}

fn take(count: usize) -> Turn {
    let mut taken = TAKEN.lock();
    LET_GO.wait_while(&mut taken, |taken| *taken + count > AT_A_TIME);
    *taken += count;
    Turn(count)
}

/// A slot shared with other tests.
pub(crate) fn turn() -> Turn {
    take(1)
}

/// An exclusive slot: for clusters of Java virtual machines, and for tests that look at the whole machine.
pub(crate) fn alone() -> Turn {
    take(AT_A_TIME)
}

/// Prints a note about this test, even if it passes: the harness captures only what the macros print.
fn say(what: &str, text: &str) {
    let line = format!("{what}: {}: {text}\n", std::thread::current().name().unwrap_or("a test"));
    std::io::stderr().write_all(line.as_bytes()).unwrap();
}

/// Says that this machine cannot run this test. `cargo xtask test` does not count it as passed.
pub(crate) fn left_out(why: &str) {
    say("left out", why);
}

pub(crate) fn binary() -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_perjury"));
    command.stdin(Stdio::null()).env_remove("PERJURY_STORE").env_remove("PERJURY_LOG");
    command
}

/// The binary with these arguments, as [`ended`] waits for it.
pub(crate) fn perjury(args: &[&str]) -> Output {
    ended(binary().args(args))
}

/// The command's output once it exits. A command that hangs is killed, so that its test fails and shows the output so far.
pub(crate) fn ended(command: &mut Command) -> Output {
    ended_within(command, PATIENCE)
}

/// The same with a shorter time limit.
pub(crate) fn ended_within(command: &mut Command, limit: Duration) -> Output {
    ended_if_started(command, limit).unwrap()
}

/// The same for a program that may be missing: an error where it does not start.
pub(crate) fn ended_if_started(command: &mut Command, limit: Duration) -> std::io::Result<Output> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    let deadline = Instant::now() + limit;
    let pipes =
        [Pipe::read(child.stdout.take().unwrap()), Pipe::read(child.stderr.take().unwrap())];
    let pid = Pid::from_raw(child.id().try_into().unwrap());
    let (over, watched) = mpsc::channel::<()>();
    let watch = std::thread::spawn(move || {
        if watched.recv_timeout(limit) == Err(RecvTimeoutError::Timeout) {
            let _ = kill(pid, Signal::SIGKILL);
        }
    });
    let status = child.wait();
    drop(over);
    watch.join().unwrap();
    let [stdout, stderr] = pipes.map(|pipe| pipe.until(deadline));
    Ok(Output { status: status?, stdout, stderr })
}

/// What a command prints. A process that it has left behind may keep the pipe open for ever, so no test waits for the end of one.
struct Pipe(mpsc::Receiver<Vec<u8>>);

impl Pipe {
    fn read(mut source: impl Read + Send + 'static) -> Pipe {
        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || {
            let mut buffer = vec![0; 1 << 16];
            while let Ok(length @ 1..) = source.read(&mut buffer)
                && sender.send(buffer[..length].to_vec()).is_ok()
            {}
        });
        Pipe(receiver)
    }

    fn until(self, deadline: Instant) -> Vec<u8> {
        let next = || self.0.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok();
        Vec::from_iter(std::iter::from_fn(next)).concat()
    }
}

pub(crate) fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub(crate) fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// What a run printed as JSON, its exit code, and all its output.
pub(crate) struct Ran {
    pub(crate) code: i32,
    pub(crate) report: Value,
    pub(crate) said: String,
}

impl Ran {
    pub(crate) fn reasons(&self) -> Vec<&str> {
        self.report["reasons"].as_array().unwrap().iter().filter_map(Value::as_str).collect()
    }

    /// An error that describes how it ended, if that is not the expected way.
    pub(crate) fn ended_with(&self, code: i32) -> Result<(), String> {
        if self.code == code {
            return Ok(());
        }
        let (anomalies, reasons) = (self.anomalies(), self.reasons());
        Err(format!("exit {}, {anomalies:?}, {reasons:?}\n{}", self.code, self.said))
    }

    pub(crate) fn anomalies(&self) -> Vec<&str> {
        self.report["anomalies"].as_object().unwrap().keys().map(String::as_str).collect()
    }

    pub(crate) fn violations(&self) -> Vec<&str> {
        let anomalies = self.report["anomalies"].as_object().unwrap();
        anomalies
            .iter()
            .filter(|(_, a)| a["judgement"] == "violation")
            .map(|(name, _)| name.as_str())
            .collect()
    }
}

/// `perjury run` with the verdict as JSON, on the testbed unless the arguments name a cluster.
pub(crate) fn run(store: &Path, args: &[&str]) -> Ran {
    let mut all = vec!["run", "--output", "json", "--store", store.to_str().unwrap()];
    if !args.contains(&"--cluster") {
        all.extend(["--cluster", "testbed"]);
    }
    all.extend(args);
    let output = perjury(&all);
    let said = stderr(&output);
    let report = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|e| panic!("no JSON ({e}): {}\n{said}", stdout(&output)));
    let code = output.status.code().unwrap_or_else(|| panic!("{}\n{said}", output.status));
    Ran { code, report, said }
}

/// Makes a few attempts at something that a run shows only if the clients get enough CPU time. Each has another seed and twice the time
/// limit of the one before (up to eight times the first), so that a busy machine only costs time. An attempt itself asserts what must never
/// happen, and returns an error for what it did not achieve.
pub(crate) fn patiently(
    seed: u64,
    time_limit_s: u64,
    attempt: impl Fn(&Path, &[&str]) -> Result<(), String>,
) {
    let _turn = turn();
    let mut tries = Vec::new();
    let most = recall::tries();
    for n in 0..most {
        let store = tempfile::tempdir().unwrap();
        let (seed, limit) = ((seed + n).to_string(), format!("{}s", time_limit_s << n.min(3)));
        let outcome = attempt(store.path(), &["--seed", &seed, "--time-limit", &limit]);
        assert_eq!(processes_of(store.path()), Vec::<i32>::new(), "nothing is left running");
        match outcome {
            Ok(()) => return say("tries", &format!("{} of {most}", n + 1)),
            Err(why) => tries.push(format!("seed {seed}, {limit}: {why}")),
        }
    }
    panic!("{tries:#?}");
}

/// A correct cluster: never a violation, and sooner or later a verdict.
pub(crate) fn kept(seed: u64, time_limit_s: u64, args: &[&str], more: impl Fn(&Path, &Ran)) {
    kept_until(seed, time_limit_s, args, |store, ran| {
        more(store, ran);
        Ok(())
    });
}

/// The same, until a valid run has also achieved something.
pub(crate) fn kept_until(
    seed: u64,
    time_limit_s: u64,
    args: &[&str],
    achieved: impl Fn(&Path, &Ran) -> Result<(), String>,
) {
    patiently(seed, time_limit_s, |store, tried| {
        let ran = run(store, &[args, tried].concat());
        assert_eq!(ran.violations(), Vec::<&str>::new(), "{}\n{:#}", ran.said, ran.report);
        ran.ended_with(0)?;
        assert_eq!(ran.report["verdict"], "valid");
        assert_eq!(ran.report["coverage"]["final_read"], "completed");
        achieved(store, &ran)
    });
}

/// A cluster with this bug is caught breaking this promise, or any where none is named.
pub(crate) fn caught(bug: &str, anomaly: Option<&str>, time_limit_s: u64, args: &[&str]) {
    // The first violation may be another than the one that is named.
    let until_the_first: &[&str] = if anomaly.is_none() { &["--fail-fast"] } else { &[] };
    let attempt = |store: &Path, tried: &[&str]| {
        let ran = run(store, &[args, &["--bug", bug], until_the_first, tried].concat());
        ran.ended_with(1)?;
        let found = ran.violations();
        if found.is_empty() || anomaly.is_some_and(|name| !found.contains(&name)) {
            return Err(format!("found only {found:?}"));
        }
        let history = std::fs::read_to_string(latest(store).join("history.jsonl")).unwrap();
        assert!(history.lines().next().unwrap().contains(bug), "the header names the bug");
        Ok(())
    };
    patiently(1, time_limit_s, |store, tried| {
        let outcome = attempt(store, tried);
        recall::count(bug, &outcome);
        outcome
    });
}

/// The pids of all processes whose command line names this folder.
pub(crate) fn processes_of(store: &Path) -> Vec<i32> {
    let needle = store.to_str().unwrap().as_bytes();
    let mut pids = Vec::new();
    for entry in std::fs::read_dir("/proc").unwrap().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|n| n.parse::<i32>().ok()) else {
            continue;
        };
        let line = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        if line.windows(needle.len()).any(|w| w == needle) {
            pids.push(pid);
        }
    }
    pids
}

/// The newest run directory of a store.
pub(crate) fn latest(store: &Path) -> PathBuf {
    std::fs::canonicalize(store.join("latest")).unwrap()
}
