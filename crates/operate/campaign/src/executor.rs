//! Executes runs in a child process, so that a crashing client library or a lack of memory ends them and not the
//! service.

use async_trait::async_trait;
use parking_lot::Mutex;
use perjury_run::{Access, MachineClusters, RunPlan};
use perjury_store::RunDir;
use std::collections::{BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// How long a run may take to end its cluster and check what it recorded once it was asked to stop.
const STOP_TIME_MAX: Duration = Duration::from_secs(90);
/// How many of its last lines are kept to say why it failed.
const LINES_KEPT: usize = 20;

/// What begins a line for the child that has something to install instead of runs.
pub const INSTALL: &str = "install ";
/// What begins the last line of that child. The CPU time that it and its clusters have used follows, in milliseconds.
pub const CPU_MS: &str = "cpu-ms ";

/// Executes one run in a directory that holds its `plan.json`.
#[async_trait]
pub trait Executor: Send + Sync + 'static {
    /// Executes the run and returns when nothing of it is left running. When `stop` is cancelled the run ends early. The
    /// result is in its directory; an error says why there may be none.
    ///
    /// # Errors
    /// An error message.
    async fn execute(&self, dir: &RunDir, stop: &CancellationToken) -> Result<(), String>;

    /// Executes the runs of a round side by side. Their cluster may go on running until the next round, or until [`Executor::rest`].
    ///
    /// # Errors
    /// An error message.
    async fn execute_round(&self, dirs: &[RunDir], stop: &CancellationToken) -> Result<(), String> {
        for dir in dirs {
            self.execute(dir, stop).await?;
        }
        Ok(())
    }

    /// Installs a release of Apache Kafka or of a client library. If that fails, the first run that needs it says why.
    async fn install(&self, _name: &str, _stop: &CancellationToken) {}

    /// Ends whatever the last round has left running.
    async fn rest(&self) {}
}

/// Runs `perjury run` as a child. The child exits when its standard input is closed, so that none is left when this process
/// dies, however it dies.
#[derive(Debug)]
pub struct ProcessExecutor {
    /// The program, usually this one.
    program: PathBuf,
    /// The folder that holds the runs.
    store: PathBuf,
    /// The clusters of this machine. A store may come from anywhere and hold unreviewed campaigns, so a plan that uses any
    /// other program, file, variable or address is refused.
    clusters: Arc<MachineClusters>,
    /// What the user of this machine has allowed in addition.
    agreed: BTreeSet<Access>,
    /// The child that has executed the last round, and waits for another.
    waiting: Mutex<Option<Running>>,
    cpu_ms: AtomicU64,
}

impl ProcessExecutor {
    /// One that starts `program` for the runs of `store`, and admits what `clusters` describes or the user has `agreed` to.
    #[must_use]
    pub fn new(
        program: PathBuf,
        store: PathBuf,
        clusters: Arc<MachineClusters>,
        agreed: BTreeSet<Access>,
    ) -> Self {
        let (waiting, cpu_ms) = Default::default();
        ProcessExecutor { program, store, clusters, agreed, waiting, cpu_ms }
    }

    /// The CPU time of the children that have executed its rounds and ended, with their clusters.
    pub fn cpu_ms(&self) -> u64 {
        self.cpu_ms.load(Ordering::Relaxed)
    }

    fn start(&self, arguments: &[&OsStr], output: Stdio) -> Result<Running, String> {
        let mut child = Command::new(&self.program)
            .args(["run", "--output", "json", "--store"])
            .arg(&self.store)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(output)
            .stderr(Stdio::piped())
            // The service forwards a Ctrl-C from its terminal itself.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|e| format!("cannot start {}: {e}", self.program.display()))?;
        let said =
            child.stderr.take().map(|stderr| tokio::spawn(last_lines(BufReader::new(stderr))));
        let answers = child.stdout.take().map(|stdout| BufReader::new(stdout).lines());
        // Waiting would close it, and its end tells the child that this service is gone.
        let lifeline = child.stdin.take();
        Ok(Running { child, lifeline, answers, said, cpu_ms: None })
    }

    /// Gives a line to the child that executes rounds, and waits until it is done with it.
    async fn ask(&self, line: &str, stop: &CancellationToken) -> Result<(), String> {
        let waiting = self.waiting.lock().take();
        let mut running = waiting
            .map_or_else(|| self.start(&["--rounds-from-stdin".as_ref()], Stdio::piped()), Ok)?;
        let Some(answer) = stop.run_until_cancelled(running.ask(line)).await.flatten() else {
            return running.end(&self.cpu_ms).await;
        };
        *self.waiting.lock() = Some(running);
        if answer.is_empty() { Ok(()) } else { Err(answer) }
    }

    fn admit(&self, dir: &RunDir) -> Result<(), String> {
        let plan = dir.plan().map_err(|e| e.to_string())?.unwrap_or_default();
        let plan: RunPlan = serde_json::from_value(plan)
            .map_err(|e| format!("the run's plan.json is not readable: {e}"))?;
        self.clusters.now().admit(&plan, &self.agreed)
    }
}

#[async_trait]
impl Executor for ProcessExecutor {
    async fn execute(&self, dir: &RunDir, stop: &CancellationToken) -> Result<(), String> {
        self.admit(dir)?;
        let (plan, id) = (dir.plan_path(), dir.id().to_string());
        let arguments = [
            "--until-stdin-closes".as_ref(),
            "--plan".as_ref(),
            plan.as_os_str(),
            "--into".as_ref(),
            id.as_ref(),
        ];
        let mut running = self.start(&arguments, Stdio::null())?;
        stop.run_until_cancelled(running.child.wait()).await;
        running.end(&self.cpu_ms).await
    }

    async fn execute_round(&self, dirs: &[RunDir], stop: &CancellationToken) -> Result<(), String> {
        dirs.iter().try_for_each(|dir| self.admit(dir))?;
        self.ask(&Vec::from_iter(dirs.iter().map(|dir| dir.id().to_string())).join(" "), stop).await
    }

    async fn install(&self, name: &str, stop: &CancellationToken) {
        if let Err(why) = self.ask(&format!("{INSTALL}{name}"), stop).await {
            tracing::debug!(why, name, "it is not installed in advance");
        }
    }

    async fn rest(&self) {
        let waiting = self.waiting.lock().take();
        if let Some(running) = waiting
            && let Err(why) = running.end(&self.cpu_ms).await
        {
            tracing::warn!(why, "the cluster of the last round did not end well");
        }
    }
}

/// A child and its pipes.
#[derive(Debug)]
struct Running {
    child: Child,
    lifeline: Option<ChildStdin>,
    answers: Option<Lines<BufReader<ChildStdout>>>,
    /// The last lines on its standard error.
    said: Option<JoinHandle<VecDeque<String>>>,
    /// The CPU time that it has reported on its way out.
    cpu_ms: Option<u64>,
}

impl Running {
    /// When it is done with a line it answers with one, which is empty or says what went wrong.
    async fn ask(&mut self, line: &str) -> Option<String> {
        self.lifeline.as_mut()?.write_all(format!("{line}\n").as_bytes()).await.ok()?;
        self.answer().await
    }

    /// Its next answer; none once it is ending.
    async fn answer(&mut self) -> Option<String> {
        let line = self.answers.as_mut()?.next_line().await.ok()??;
        self.cpu_ms = line.strip_prefix(CPU_MS).and_then(|ms| ms.parse().ok());
        self.cpu_ms.is_none().then_some(line)
    }

    /// Tells it to stop, waits until it has, and adds its CPU time to `cpu_ms`.
    async fn end(mut self, cpu_ms: &AtomicU64) -> Result<(), String> {
        self.lifeline = None;
        let status =
            ended(&mut self.child).await.map_err(|e| format!("cannot wait for the run: {e}"))?;
        while status.success() && self.cpu_ms.is_none() && self.answer().await.is_some() {}
        cpu_ms.fetch_add(self.cpu_ms.unwrap_or(0), Ordering::Relaxed);
        let said: Vec<String> = match self.said {
            Some(lines) => lines.await.unwrap_or_default().into(),
            None => Vec::new(),
        };
        // 0, 1 and 2 are verdicts; anything else is a run that failed.
        match status.code() {
            Some(0..=2) => Ok(()),
            Some(code) => Err(format!("perjury run ended with code {code}: {}", said.join(" | "))),
            None => Err(format!("perjury run was ended by a signal ({status})")),
        }
    }
}

/// Waits for a child whose standard input is closed; one that does not end is killed, and its guard ends its cluster.
async fn ended(child: &mut Child) -> std::io::Result<ExitStatus> {
    if let Ok(status) = tokio::time::timeout(STOP_TIME_MAX, child.wait()).await {
        return status;
    }
    child.start_kill()?;
    child.wait().await
}

async fn last_lines(reader: impl tokio::io::AsyncBufRead + Unpin) -> VecDeque<String> {
    let mut lines = reader.lines();
    let mut kept = VecDeque::new();
    while let Ok(Some(line)) = lines.next_line().await {
        if kept.len() == LINES_KEPT {
            kept.pop_front();
        }
        kept.push_back(line.chars().take(500).collect());
    }
    kept
}
