//! One child process: started in its own process group, its output captured, its end noticed.

use crate::clock::Clock;
use crate::events::Observation;
use crate::identity::{ProcessIdentity, group_members};
use crate::logs::{LogCapture, LogStream};
use crate::signal::{self, Delivery, ProcessSignal};
use parking_lot::Mutex;
use perjury_history::note::Exit;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::future::Future;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How long the rest of an ended process's output is waited for. Only a process that left its group
/// can hold the pipes longer.
const DRAIN: Duration = Duration::from_millis(200);

/// How often the group of an ended process is searched for members.
const GROUP_POLL: Duration = Duration::from_millis(10);

/// Held while a child is made, and while ports are tried out. Between fork and exec a child has a copy
/// of every descriptor of this process, so a port that was bound here at that moment stays taken until
/// that child runs its program, which on a busy machine can be later than another node's own bind.
static FORKING: Mutex<()> = Mutex::new(());

/// Runs `f` while this crate makes no child process.
pub(crate) fn without_forks<T>(f: impl FnOnce() -> T) -> T {
    let _turn = FORKING.lock();
    f()
}

/// What to start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessSpec {
    /// The program. Without a slash it is looked for in `PATH`.
    pub program: PathBuf,
    /// Its arguments.
    pub args: Vec<String>,
    /// Environment variables to set in addition to the inherited ones.
    pub env: BTreeMap<String, String>,
    /// Working directory; this process's own when absent.
    pub current_dir: Option<PathBuf>,
}

/// A process could not be started.
#[derive(Debug, thiserror::Error)]
#[error("cannot start {}: {source}", program.display())]
pub struct SpawnError {
    /// The program.
    pub program: PathBuf,
    /// The error of the kernel or the file system.
    #[source]
    pub source: std::io::Error,
}

/// What runs once a process has ended, before its end is made known.
pub(crate) type OnExit = Box<dyn FnOnce(Exit) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;

/// A process that was started and is not supervised yet. Dropping it kills the process.
#[derive(Debug)]
pub(crate) struct Spawned {
    identity: ProcessIdentity,
    child: Child,
    stdin: Option<ChildStdin>,
    stdout: Option<(ChildStdout, File)>,
    stderr: Option<(ChildStderr, File)>,
}

impl Spawned {
    /// Starts a process that inherits this one's environment without the variables `withheld`.
    pub(crate) fn start(
        spec: &ProcessSpec,
        withheld: &BTreeSet<String>,
        capture: &LogCapture,
    ) -> Result<Self, SpawnError> {
        let failed = |source| SpawnError { program: spec.program.clone(), source };
        let stdout_file = capture.open(LogStream::Stdout).map_err(failed)?;
        let stderr_file = capture.open(LogStream::Stderr).map_err(failed)?;
        let mut command = Command::new(&spec.program);
        for name in withheld {
            command.env_remove(name);
        }
        command
            .args(&spec.args)
            .envs(&spec.env)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .process_group(0)
            .kill_on_drop(true);
        if let Some(dir) = &spec.current_dir {
            command.current_dir(dir);
        }
        // Spawning returns once the child runs its program.
        let mut child = without_forks(|| command.spawn()).map_err(failed)?;
        // The child is not reaped before it is waited for, so its pid cannot be another's yet.
        let identity = child.id().and_then(ProcessIdentity::of_child).ok_or_else(|| {
            failed(std::io::Error::other(
                "the system does not describe the process that was just started",
            ))
        })?;
        let stdin = child.stdin.take();
        let stdout = child.stdout.take().map(|pipe| (pipe, stdout_file));
        let stderr = child.stderr.take().map(|pipe| (pipe, stderr_file));
        Ok(Self { identity, child, stdin, stdout, stderr })
    }

    pub(crate) fn identity(&self) -> ProcessIdentity {
        self.identity
    }

    /// Captures the output and waits for the end in the background.
    pub(crate) fn supervise(
        mut self,
        capture: &LogCapture,
        clock: Clock,
        on_exit: OnExit,
    ) -> ManagedProcess {
        let mut pumps = JoinSet::new();
        if let Some((pipe, file)) = self.stdout.take() {
            pumps.spawn(capture.clone().pump(LogStream::Stdout, pipe, file));
        }
        if let Some((pipe, file)) = self.stderr.take() {
            pumps.spawn(capture.clone().pump(LogStream::Stderr, pipe, file));
        }
        let (sender, exit) = watch::channel(None);
        let (identity, mut child, capture) = (self.identity, self.child, capture.clone());
        let is_stopping = Arc::<AtomicBool>::default();
        let spares_group = Arc::clone(&is_stopping);
        tokio::spawn(async move {
            let status = child.wait().await;
            // SIGTERM ends a shell at once, while the server that it started is still shutting down.
            while spares_group.load(Ordering::SeqCst) && !group_members(identity.pid).is_empty() {
                tokio::time::sleep(GROUP_POLL).await;
            }
            let at_ns = clock.now_ns();
            // A killed process may still write to its files until it is gone.
            while signal::kill_group_remnants(identity) {
                tokio::time::sleep(GROUP_POLL).await;
            }
            let drained = async { while pumps.join_next().await.is_some() {} };
            let _ = tokio::time::timeout(DRAIN, drained).await;
            let info = match status {
                Ok(status) => Exit { code: status.code(), signal: status.signal(), at_ns },
                Err(error) => {
                    tracing::error!(process = %identity, %error, "cannot wait for a process");
                    Exit { code: None, signal: None, at_ns }
                }
            };
            on_exit(info).await;
            // Under the lock of the value, so that a reader that sees one of the two finds the other.
            sender.send_modify(|exit| {
                *exit = Some(info);
                let (process, exit) = (Some(identity.into()), Some(info));
                capture.announce(Observation::NodeDown { process, exit });
            });
        });
        ManagedProcess { identity, exit, is_stopping, _stdin: self.stdin }
    }
}

/// A supervised child process. Its standard input stays open until this is dropped, and dropping it
/// kills the process with its group.
#[derive(Debug)]
pub struct ManagedProcess {
    identity: ProcessIdentity,
    exit: watch::Receiver<Option<Exit>>,
    /// While this is set, the rest of its group may outlive it, and it counts as running until that has ended too.
    is_stopping: Arc<AtomicBool>,
    _stdin: Option<ChildStdin>,
}

impl ManagedProcess {
    /// Sends SIGTERM to its group, all of which may then take its time.
    pub(crate) fn terminate(&self) -> std::io::Result<()> {
        self.is_stopping.store(true, Ordering::SeqCst);
        signal::send(self.identity, ProcessSignal::Terminate)?;
        // A stopped process acts on SIGTERM only once it resumes.
        signal::send(self.identity, ProcessSignal::Continue).map(drop)
    }

    /// Sends SIGKILL to its group, also if only the rest of that is left.
    pub(crate) fn kill(&self) -> std::io::Result<()> {
        self.is_stopping.store(false, Ordering::SeqCst);
        if signal::send(self.identity, ProcessSignal::Kill)? == Delivery::Gone {
            signal::kill_group_remnants(self.identity);
        }
        Ok(())
    }

    /// Which process this is.
    #[must_use]
    pub fn identity(&self) -> ProcessIdentity {
        self.identity
    }

    /// How it ended; `None` while it runs.
    #[must_use]
    pub fn exit(&self) -> Option<Exit> {
        *self.exit.borrow()
    }

    /// Waits for its end, at most `bound`; `None` when it still runs then. Once this returns, all of
    /// its output has been captured.
    pub async fn wait(&self, bound: Duration) -> Option<Exit> {
        let mut exit = self.exit.clone();
        let ended = exit.wait_for(Option::is_some);
        match tokio::time::timeout(bound, ended).await {
            Ok(Ok(info)) => *info,
            Ok(Err(_)) | Err(_) => self.exit(),
        }
    }
}

impl Drop for ManagedProcess {
    fn drop(&mut self) {
        if self.exit().is_none()
            && let Err(error) = self.kill()
        {
            tracing::error!(%error, "a process may be left over");
        }
    }
}
