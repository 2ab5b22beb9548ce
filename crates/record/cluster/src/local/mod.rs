//! Nodes as child processes of this one: what drivers of local clusters have in common.

mod complaints;
mod context;
mod disks;
mod inject;
mod network;
mod placed;
mod signals;

pub use context::RunContext;
pub(crate) use disks::Writes;
pub(crate) use inject::{NodeFiles, blocking};
pub(crate) use network::{COUNTING, Seen};

use crate::driver_error::DriverError;
use crate::environment::{FaultEnvironment, power_loss};
use crate::error::about;
use crate::events::Observation;
use crate::fault::FaultType;
use crate::guard::Guard;
use crate::identity::ProcessIdentity;
use crate::logs::LogCapture;
use crate::node::NodeId;
use crate::process::{ManagedProcess, OnExit, ProcessSpec, Spawned};
use crate::undo::{self, UndoAction, UndoJournal};
use crate::witness::FaultWitness;
use parking_lot::Mutex;
use perjury_history::note::Exit;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How long nodes get to stop at the end of a run. Nothing is judged by then, and the last brokers may wait for a quorum that is gone.
const LAST_STOP: Duration = Duration::from_secs(5);

/// What outlives a crash of this process: the journal on disk and the guard.
#[derive(Debug)]
struct Safety {
    journal: Arc<UndoJournal>,
    guard: Option<Guard>,
    environment: Arc<FaultEnvironment>,
}

#[derive(Debug)]
struct Slot {
    capture: LogCapture,
    /// Held through an action, so that the actions on one node queue up.
    turn: tokio::sync::Mutex<()>,
    process: Mutex<Option<Arc<ManagedProcess>>>,
    /// The journal's number of the pause that is in force.
    paused: Mutex<Option<u64>>,
    address: Mutex<Option<String>>,
}

impl Slot {
    fn process(&self) -> Option<Arc<ManagedProcess>> {
        self.process.lock().clone()
    }

    fn running(&self) -> Option<Arc<ManagedProcess>> {
        self.process().filter(|process| process.exit().is_none())
    }

    fn address(&self) -> Option<String> {
        self.address.lock().clone()
    }
}

/// The processes of one local cluster. Dropping it kills what still runs.
#[derive(Debug)]
pub struct LocalProcesses {
    context: RunContext,
    slots: BTreeMap<NodeId, Slot>,
    safety: tokio::sync::Mutex<Option<Arc<Safety>>>,
    /// The same as in `safety`, at hand without waiting.
    environment: Mutex<Option<Arc<FaultEnvironment>>>,
    closed: AtomicBool,
}

impl LocalProcesses {
    /// Creates the process table for `nodes`. Starts nothing.
    #[must_use]
    pub fn new(context: RunContext, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        let slot = |node| {
            let (dir, events) = (context.node_dir(node), context.events.clone());
            let capture = LogCapture::new(node, dir, events).with_reader(context.line_reader);
            let slot = Slot {
                capture: if context.masks_environment {
                    capture.masking_environment()
                } else {
                    capture
                },
                turn: tokio::sync::Mutex::default(),
                process: Mutex::default(),
                paused: Mutex::default(),
                address: Mutex::default(),
            };
            (node, slot)
        };
        let slots = nodes.into_iter().map(slot).collect();
        let (safety, environment) = (tokio::sync::Mutex::default(), Mutex::default());
        Self { context, slots, safety, environment, closed: false.into() }
    }

    /// The run that these processes belong to.
    #[must_use]
    pub fn context(&self) -> &RunContext {
        &self.context
    }

    /// The nodes, ascending.
    #[must_use]
    pub fn nodes(&self) -> Vec<NodeId> {
        self.slots.keys().copied().collect()
    }

    /// Opens the undo journal and starts the guard, unless that was done. Must come before the first
    /// start.
    ///
    /// # Errors
    /// [`DriverError::System`] and [`DriverError::Closed`].
    pub async fn arm(&self) -> Result<(), DriverError> {
        if self.closed.load(Ordering::SeqCst) {
            return Err(DriverError::Closed);
        }
        let mut safety = self.safety.lock().await;
        if safety.is_none() {
            let run_dir = &self.context.run_dir;
            let written = about(format!("cannot write {}", run_dir.display()));
            std::fs::create_dir_all(run_dir).map_err(written)?;
            let journal = Arc::new(UndoJournal::open(&run_dir.join(undo::FILE_NAME))?);
            let guard = match &self.context.guard {
                Some(command) => Some(Guard::start(command).await?),
                None => None,
            };
            let environment = self.set_up(&journal).await?;
            *self.environment.lock() = Some(Arc::clone(&environment));
            *safety = Some(Arc::new(Safety { journal, guard, environment }));
        }
        Ok(())
    }

    pub(crate) fn note_address(&self, node: NodeId, address: String) {
        if let Some(slot) = self.slots.get(&node) {
            *slot.address.lock() = Some(address);
        }
    }

    /// Where a node itself listens for clients, bypassing any proxy.
    #[must_use]
    pub fn direct_address(&self, node: NodeId) -> Option<String> {
        self.slots.get(&node)?.address()
    }

    pub(crate) fn current_environment(&self) -> Option<Arc<FaultEnvironment>> {
        self.environment.lock().clone()
    }

    pub(crate) fn now_ns(&self) -> u64 {
        self.context.clock().now_ns()
    }

    /// The node's process, also after its end; `None` before the first start.
    #[must_use]
    pub fn process_of(&self, node: NodeId) -> Option<ProcessIdentity> {
        Some(self.slots.get(&node)?.process()?.identity())
    }

    /// How the node's last process ended; `None` while it runs and before the first start.
    #[must_use]
    pub fn exit_of(&self, node: NodeId) -> Option<Exit> {
        self.slots.get(&node)?.process()?.exit()
    }

    /// The last lines that the node logged, oldest first.
    #[must_use]
    pub fn log_tail(&self, node: NodeId, lines: usize) -> Vec<String> {
        self.slots.get(&node).map(|slot| slot.capture.ring().tail(lines)).unwrap_or_default()
    }

    /// Starts the process, and records that it has to be ended.
    async fn launch(
        &self,
        slot: &Slot,
        spec: Option<&ProcessSpec>,
        witness: &mut FaultWitness,
    ) -> Result<(), DriverError> {
        let safety = self.safety.lock().await.clone().ok_or(DriverError::NotPrepared)?;
        // Shutting down sets this before it takes its turn at the slot.
        if self.closed.load(Ordering::SeqCst) {
            return Err(DriverError::Closed);
        }
        let node = witness.node;
        witness.before = slot.process().map(|process| process.identity());
        if witness.before.is_none() {
            let data = self.data_dir(node);
            let synced = inject::blocking(move || power_loss::sync_initial_files(&data)).await;
            synced.map_err(about("a node's data folder"))?;
        }
        slot.capture.ring().clear();
        let spec = safety.environment.place(node, spec.cloned().ok_or(DriverError::NotPrepared)?);
        let spawned = Spawned::start(&spec, &self.context.withheld, &slot.capture)?;
        let identity = spawned.identity();
        if let Some(guard) = &safety.guard {
            guard.watch(identity).await?;
        }
        let seq = safety.journal.record(UndoAction::Started { process: identity }, Some(node))?;
        safety.environment.started(node, identity)?;
        slot.capture.announce(Observation::NodeStarted { process: Some(identity.into()) });
        let on_exit: OnExit = Box::new(move |_| {
            Box::pin(async move {
                mark_undone(&safety.journal, seq);
                if let Some(guard) = &safety.guard {
                    // After the guard was dismissed it needs to forget nothing.
                    let _ = guard.forget(identity).await;
                }
            })
        });
        let process = spawned.supervise(&slot.capture, self.context.clock(), on_exit);
        *slot.process.lock() = Some(Arc::new(process));
        witness.after = Some(identity);
        witness.state_after = identity.stat().map(|stat| stat.state);
        witness.after_ns = Some(self.now_ns());
        Ok(())
    }

    /// Resumes paused nodes, stops all at the same time and dismisses the guard. Every later
    /// start is refused.
    pub async fn shutdown(&self) {
        self.closed.store(true, Ordering::SeqCst);
        let stops = self.slots.iter().map(|(node, slot)| async move {
            let _turn = slot.turn.lock().await;
            let mut witness = FaultWitness::new(FaultType::Stop, *node, self.now_ns());
            match self.end(slot, &mut witness, self.context.stop_timeout.min(LAST_STOP)).await {
                Ok(()) | Err(DriverError::NotRunning(_)) => {}
                Err(error) => tracing::error!(%node, %error, "a node cannot be stopped"),
            }
        });
        futures::future::join_all(stops).await;
        let Some(safety) = self.safety.lock().await.take() else {
            return;
        };
        let alive = self.slots.values().any(|slot| slot.running().is_some());
        if let Some(guard) = &safety.guard
            && !alive
        {
            guard.done().await;
        }
        *self.environment.lock() = None;
        let environment = Arc::clone(&safety.environment);
        drop(safety);
        // Removed once nobody uses it, which is here unless a process outlives its end.
        let _ = tokio::task::spawn_blocking(move || environment.tear_down()).await;
    }

    fn slot(&self, node: NodeId) -> Result<&Slot, DriverError> {
        self.slots.get(&node).ok_or(DriverError::UnknownNode(node))
    }
}

fn mark_undone(journal: &UndoJournal, seq: u64) {
    if let Err(error) = journal.undone(seq) {
        tracing::error!(%error, "cannot mark an undo journal entry as undone");
    }
}
