//! The guard: a process that outlives its parent just long enough to kill what the parent started.
//!
//! A parent that is killed with SIGKILL cannot clean up. A node that reads its standard input notices when it closes,
//! but a third-party server does not read it, and a stopped process cannot notice anything. So one guard per cluster
//! holds the other end of a pipe. If the pipe closes without the word `done`, the guard sends SIGKILL to every watched
//! process that is still the same process (pid and start time). It leads its own process group, which Ctrl-C in the
//! terminal does not reach.
//!
//! Protocol, one line each on the guard's standard input: `watch <pid> <start time in ticks>`, `forget <pid>`, `done`.
//! The guard prints `ready` on its standard output once it listens.

use crate::error::about;
use crate::identity::ProcessIdentity;
use crate::process::without_forks;
use crate::signal::{self, Delivery, ProcessSignal};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{self, BufRead, Read, Write};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, Command};

/// What the guard prints when it listens.
const READY: &str = "ready";
/// The longest line that the guard accepts.
const MAX_LINE_BYTES: u64 = 256;
/// The most processes that one guard watches.
const MAX_WATCHED: usize = 10_000;
/// How long a guard may take to start or to end on a busy machine.
const HANDSHAKE: Duration = Duration::from_secs(20);
/// How often the guard looks whether a killed process is gone, and how often it repeats that.
const KILL_POLL: Duration = Duration::from_millis(20);
const KILL_POLLS: u32 = 100;

/// What a guard did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuardReport {
    /// Whether the parent sent `done`. Then nothing was killed.
    pub done: bool,
    /// The processes that were killed.
    pub killed: Vec<ProcessIdentity>,
    /// Those among them that were still there 2 s later.
    pub survived: Vec<ProcessIdentity>,
    /// How many lines of input were not understood.
    pub bad_lines: u64,
}

/// The guard's main loop: reads commands from `input` until it ends, then kills what is left.
/// This is what a hidden subcommand of the parent's own binary runs, with standard input and
/// output. It blocks, and it survives a broken `output`.
#[must_use]
pub fn run(mut input: impl BufRead, mut output: impl Write) -> GuardReport {
    let mut report = GuardReport::default();
    let mut watched = BTreeMap::new();
    // A parent that is gone already is noticed by the end of the input.
    let _ = writeln!(output, "{READY}").and_then(|()| output.flush());
    let mut line = Vec::new();
    loop {
        line.clear();
        match input.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line) {
            Ok(0) => break,
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(_) => break,
        }
        match parse(&line) {
            Some(GuardLine::Watch(process)) if watched.len() < MAX_WATCHED => {
                watched.insert(process.pid, process);
            }
            Some(GuardLine::Forget(pid)) => {
                watched.remove(&pid);
            }
            Some(GuardLine::Done) => {
                report.done = true;
                return report;
            }
            Some(GuardLine::Watch(_)) | None => report.bad_lines += 1,
        }
    }
    report.killed = watched.into_values().filter(|process| kill_all_of(*process)).collect();
    report.survived = survivors(&report.killed);
    report
}

/// Kills a process with its group, and returns whether there was anything to kill.
fn kill_all_of(process: ProcessIdentity) -> bool {
    if matches!(signal::send(process, ProcessSignal::Kill), Ok(Delivery::Sent)) {
        return true;
    }
    signal::kill_group_remnants(process)
}

fn survivors(killed: &[ProcessIdentity]) -> Vec<ProcessIdentity> {
    for _ in 0..KILL_POLLS {
        if !killed.iter().any(ProcessIdentity::is_alive) {
            return Vec::new();
        }
        std::thread::sleep(KILL_POLL);
    }
    killed.iter().copied().filter(ProcessIdentity::is_alive).collect()
}

#[derive(Debug, PartialEq, Eq)]
enum GuardLine {
    Watch(ProcessIdentity),
    Forget(u32),
    Done,
}

/// Only whole lines count: half a number at the end of a broken pipe could name another process.
fn parse(line: &[u8]) -> Option<GuardLine> {
    let text = std::str::from_utf8(line).ok()?.strip_suffix('\n')?;
    let words: Vec<&str> = text.split(' ').collect();
    match words.as_slice() {
        ["watch", pid, start] => {
            let (pid, start_ticks) = (pid.parse().ok()?, start.parse().ok()?);
            // Pids 0 and 1 are never ours.
            (pid > 1).then_some(GuardLine::Watch(ProcessIdentity { pid, start_ticks }))
        }
        ["forget", pid] => Some(GuardLine::Forget(pid.parse().ok()?)),
        ["done"] => Some(GuardLine::Done),
        _ => None,
    }
}

/// How to start a guard: a program that runs [`run`] on its standard input and output.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GuardCommand {
    /// The program, usually the running binary itself.
    pub program: PathBuf,
    /// Its arguments, such as `guard`.
    pub args: Vec<String>,
}

/// A running guard. Dropping it without [`Guard::done`] makes it kill what it watches.
#[derive(Debug)]
pub struct Guard {
    stdin: tokio::sync::Mutex<Option<ChildStdin>>,
    child: tokio::sync::Mutex<Child>,
    identity: Option<ProcessIdentity>,
}

impl Guard {
    /// Starts a guard and waits until it listens.
    ///
    /// # Errors
    /// When it cannot be started or does not print `ready` in time.
    pub async fn start(command: &GuardCommand) -> io::Result<Self> {
        let program = command.program.display().to_string();
        let mut guard = Command::new(&command.program);
        guard
            .args(&command.args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .process_group(0);
        let mut child = without_forks(|| guard.spawn())
            .map_err(about(format!("cannot start the guard process {program}")))?;
        let identity = child.id().and_then(ProcessIdentity::of);
        let stdin = child.stdin.take();
        let mut said = String::new();
        if let Some(stdout) = child.stdout.take() {
            let mut lines = BufReader::new(stdout).lines();
            if let Ok(Ok(Some(line))) = tokio::time::timeout(HANDSHAKE, lines.next_line()).await {
                said = line;
            }
        }
        if said != READY {
            let _ = child.start_kill();
            let _ = tokio::time::timeout(HANDSHAKE, child.wait()).await;
            let text = format!("the guard process {program} did not say `ready` but {said:?}");
            return Err(io::Error::other(text));
        }
        let (stdin, child) = (tokio::sync::Mutex::new(stdin), tokio::sync::Mutex::new(child));
        Ok(Self { stdin, child, identity })
    }

    /// The guard's own process.
    #[must_use]
    pub fn identity(&self) -> Option<ProcessIdentity> {
        self.identity
    }

    /// Makes the guard kill `process` if this process ends without [`Guard::done`]. Once this returns, the command is
    /// in the pipe, where it survives the end of this process.
    ///
    /// # Errors
    /// When the guard has ended.
    pub async fn watch(&self, process: ProcessIdentity) -> io::Result<()> {
        self.write(&format!("watch {} {}\n", process.pid, process.start_ticks)).await
    }

    /// Cancels [`Guard::watch`], after the process has ended.
    ///
    /// # Errors
    /// When the guard has ended.
    pub async fn forget(&self, process: ProcessIdentity) -> io::Result<()> {
        self.write(&format!("forget {}\n", process.pid)).await
    }

    /// Dismisses the guard: it ends and kills nothing. Idempotent.
    pub async fn done(&self) {
        let _ = self.write("done\n").await;
        *self.stdin.lock().await = None;
        let mut child = self.child.lock().await;
        if tokio::time::timeout(HANDSHAKE, child.wait()).await.is_err() {
            tracing::warn!("the guard process did not exit; killing it");
            let _ = child.kill().await;
        }
    }

    async fn write(&self, line: &str) -> io::Result<()> {
        let mut stdin = self.stdin.lock().await;
        let gone = about("the guard process does not accept commands");
        let Some(pipe) = stdin.as_mut() else {
            return Err(gone(io::ErrorKind::BrokenPipe.into()));
        };
        // Far less than PIPE_BUF, so the line goes into the pipe as one piece.
        pipe.write_all(line.as_bytes()).await.map_err(&gone)?;
        pipe.flush().await.map_err(&gone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_and_exact_lines_are_commands() {
        let identity = ProcessIdentity { pid: 12, start_ticks: 99 };
        assert_eq!(parse(b"watch 12 99\n"), Some(GuardLine::Watch(identity)));
        assert_eq!(parse(b"forget 12\n"), Some(GuardLine::Forget(12)));
        assert_eq!(parse(b"done\n"), Some(GuardLine::Done));
        for bad in [
            &b"watch 12 9"[..],
            b"watch 12\n",
            b"watch 1 99\n",
            b"watch 0 99\n",
            b"watch -1 99\n",
            b"watch 12 99 1\n",
            b"done",
            b"\n",
            b"\xff\n",
        ] {
            assert_eq!(parse(bad), None, "{bad:?}");
        }
    }

    #[test]
    fn done_spares_everything_and_its_absence_kills_only_matching_processes() {
        let mut sleeper = std::process::Command::new("sleep").arg("600").spawn().unwrap();
        let identity = ProcessIdentity::of(sleeper.id()).unwrap();
        let watch = format!("watch {} {}\n", identity.pid, identity.start_ticks);

        let report = run(format!("{watch}done\n").as_bytes(), Vec::new());
        assert_eq!(report, GuardReport { done: true, ..GuardReport::default() });
        let report = run(format!("{watch}forget {}\n", identity.pid).as_bytes(), Vec::new());
        assert_eq!(report, GuardReport::default());
        let recycled = format!("watch {} {}\n", identity.pid, identity.start_ticks + 1);
        let report = run(recycled.as_bytes(), Vec::new());
        assert_eq!(report.killed, []);
        assert!(identity.is_alive());

        let mut said = Vec::new();
        let report = run(watch.as_bytes(), &mut said);
        assert_eq!(said, b"ready\n");
        assert_eq!((report.done, report.killed.as_slice()), (false, &[identity][..]));
        assert_eq!(report.survived, []);
        let status = sleeper.wait().unwrap();
        assert_eq!(std::os::unix::process::ExitStatusExt::signal(&status), Some(9));
    }
}
