//! Somebody else's program, with all the processes that it starts.

use crate::clock::Clock;
use crate::guard::Guard;
use crate::identity::{ProcessIdentity, group_members, with_variable};
use crate::logs::LogCapture;
use crate::process::{ManagedProcess, ProcessSpec, SpawnError, Spawned, without_forks};
use crate::signal::{self, ProcessSignal};
use perjury_history::note::Exit;
use std::collections::BTreeSet;
use std::io;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::process::Child;

/// The variable that marks the processes of one program: they inherit it even if they leave its process group.
const MARK: &str = "PERJURY_PROGRAM";
/// How long killed processes may take to end.
const DYING: Duration = Duration::from_secs(5);

static STARTED: AtomicU64 = AtomicU64::new(0);

/// The processes of a program. Dropping it kills them.
#[derive(Debug)]
pub struct Program {
    process: ManagedProcess,
    mark: String,
}

impl Program {
    /// Starts a program, which the guard kills if this process is killed. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// [`SpawnError`].
    pub async fn start(
        mut spec: ProcessSpec,
        capture: &LogCapture,
        guard: &Arc<Guard>,
    ) -> Result<Program, SpawnError> {
        let value = new_mark();
        let mark = format!("{MARK}={value}");
        spec.env.insert(MARK.into(), value);
        let spawned = Spawned::start(&spec, &BTreeSet::new(), capture)?;
        let (identity, guard) = (spawned.identity(), Arc::clone(guard));
        guard
            .watch(identity)
            .await
            .map_err(|source| SpawnError { program: spec.program, source })?;
        // A guard that has ended has nothing to forget.
        let forget = move |_| Box::pin(async move { drop(guard.forget(identity).await) }) as _;
        let process =
            spawned.supervise(capture, Clock::starting_at(Instant::now()), Box::new(forget));
        Ok(Program { process, mark })
    }

    /// How its first process ended; `None` while that runs.
    #[must_use]
    pub fn exit(&self) -> Option<Exit> {
        self.process.exit()
    }

    /// The process group of its first process.
    #[must_use]
    pub fn group(&self) -> u32 {
        self.process.identity().pid
    }

    fn marked(&self) -> Vec<ProcessIdentity> {
        with_variable(|one| one == self.mark.as_bytes())
    }

    /// Kills the processes of programs whose starter is gone, and returns their pids. A guard misses those that have left their group.
    #[must_use]
    pub fn kill_orphans() -> Vec<u32> {
        let starter = |variable: &[u8]| {
            let value = variable.strip_prefix(MARK.as_bytes())?.strip_prefix(b"=")?;
            let mut parts = std::str::from_utf8(value).ok()?.split('-');
            let (pid, start_ticks) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
            Some(ProcessIdentity { pid, start_ticks })
        };
        let mut orphans =
            with_variable(|one| starter(one).is_some_and(|starter| !starter.is_alive()));
        // In a container, the starter's pid names another process than it does here.
        orphans.retain(|one| perjury_platform::processes::shares_pids_with(one.pid));
        orphans.retain(|one| signal::send(*one, ProcessSignal::Kill).is_ok());
        orphans.iter().map(|one| one.pid).collect()
    }

    /// Sends a signal to each of its processes, once.
    pub fn signal(&self, signal: ProcessSignal) {
        let leader = self.process.identity();
        let send = |process| {
            if let Err(error) = signal::send(process, signal) {
                tracing::warn!(%error, "a process got no signal");
            }
        };
        // The group comes first: looking for the others takes a moment.
        send(leader);
        let strays = self.marked();
        // One that leads a group takes the signal for all of it.
        let is_led = |group: u32| group == leader.pid || strays.iter().any(|s| s.pid == group);
        for stray in strays.iter().filter(|stray| **stray != leader) {
            if stray.stat().is_some_and(|stat| stat.group == stray.pid || !is_led(stat.group)) {
                send(*stray);
            }
        }
    }

    /// Kills its processes, and waits until they are gone and their output is captured.
    pub async fn kill(&self) {
        let began = Instant::now();
        self.signal(ProcessSignal::Kill);
        self.process.wait(DYING).await;
        while self.processes().iter().any(ProcessIdentity::is_alive) && began.elapsed() < DYING {
            self.signal(ProcessSignal::Kill);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// The processor time that its processes have used.
    #[must_use]
    pub fn processor_time(&self) -> Duration {
        self.processes().into_iter().filter_map(|one| Some(one.stat()?.processor_time)).sum()
    }

    fn processes(&self) -> BTreeSet<ProcessIdentity> {
        let group = self.exit().is_none().then(|| group_members(self.process.identity().pid));
        group.into_iter().flatten().chain(self.marked()).collect()
    }

    /// Runs a short command to its end, and returns its output.
    ///
    /// # Errors
    /// If it cannot be started, or does not end within `limit`. Then it is killed with its process group.
    pub async fn output(spec: &ProcessSpec, limit: Duration) -> io::Result<Output> {
        let (child, mut unfinished) = piped(spec, Stdio::null())?;
        let late = |_| io::Error::other(format!("it did not end within {} s", limit.as_secs()));
        let output = tokio::time::timeout(limit, child.wait_with_output()).await.map_err(late)?;
        unfinished.0 = None;
        output
    }

    /// Starts a program that is spoken to through its standard streams, and that is to end with its input.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn converse(mut spec: ProcessSpec) -> io::Result<(Child, Unfinished)> {
        spec.env.insert(MARK.into(), new_mark());
        piped(&spec, Stdio::piped())
    }
}

fn new_mark() -> String {
    let own = ProcessIdentity::of(std::process::id()).map_or(0, |own| own.start_ticks);
    let number = STARTED.fetch_add(1, Ordering::Relaxed);
    format!("{}-{own}-{number}", std::process::id())
}

/// Dropping it kills a process group.
#[derive(Debug)]
pub struct Unfinished(Option<ProcessIdentity>);

impl Drop for Unfinished {
    fn drop(&mut self) {
        self.0.map(signal::kill_group_remnants);
    }
}

fn piped(spec: &ProcessSpec, stdin: Stdio) -> io::Result<(Child, Unfinished)> {
    let mut command = tokio::process::Command::new(&spec.program);
    command.args(&spec.args).envs(&spec.env).process_group(0).kill_on_drop(true);
    command.stdin(stdin).stdout(Stdio::piped()).stderr(Stdio::piped());
    if let Some(dir) = &spec.current_dir {
        command.current_dir(dir);
    }
    let child = without_forks(|| command.spawn())?;
    let unfinished = Unfinished(child.id().and_then(ProcessIdentity::of_child));
    Ok((child, unfinished))
}

impl Drop for Program {
    fn drop(&mut self) {
        self.signal(ProcessSignal::Kill);
    }
}
