//! Faults by signals, and their observed effects.

use super::{LocalProcesses, Slot, mark_undone};
use crate::driver_error::{DriverError, unsupported};
use crate::fault::FaultType;
use crate::identity::ProcessIdentity;
use crate::node::NodeId;
use crate::probe::answer_state;
use crate::process::ProcessSpec;
use crate::signal::{self, ProcessSignal};
use crate::undo::UndoAction;
use crate::witness::{FaultWitness, PeerView, PortObservation, PortState, connect_state};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;

/// How long SIGKILL, SIGSTOP and SIGCONT are given to show an effect. They show it at once unless the
/// machine is busy.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(20);
/// How often the kernel is asked whether the effect is there.
const EFFECT_POLL: Duration = Duration::from_millis(1);
/// How long a port may take to refuse connections after its process is gone, and how long a
/// connection is tried.
const PORT_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a paused node is given to answer a request that it must not answer.
const SILENCE: Duration = Duration::from_millis(250);

impl LocalProcesses {
    /// Starts, stops, kills, pauses, resumes or restarts a node's process. `spec` is what is started.
    ///
    /// # Errors
    /// [`DriverError`]; [`DriverError::Unsupported`] for a pause without a guard, since a stopped process
    /// that nobody watches would outlive a crash of this one.
    pub async fn control(
        &self,
        fault: FaultType,
        node: NodeId,
        spec: Option<&ProcessSpec>,
    ) -> Result<FaultWitness, DriverError> {
        let slot = self.slot(node)?;
        self.may_signal(fault).map_err(|why| unsupported(fault, why))?;
        let _turn = slot.turn.lock().await;
        let mut witness = FaultWitness::new(fault, node, self.now_ns());
        match fault {
            FaultType::Start => {
                if let Some(process) = slot.running() {
                    let process = process.identity();
                    return Err(DriverError::AlreadyRunning { node, process });
                }
                self.launch(slot, spec, &mut witness).await?;
            }
            FaultType::Restart => {
                self.end(slot, &mut witness, self.context.stop_timeout).await?;
                let before = witness.before;
                self.launch(slot, spec, &mut witness).await?;
                witness.before = before;
                // What was seen of the port belongs to the old process.
                witness.port = None;
            }
            FaultType::Stop | FaultType::Kill => {
                self.end(slot, &mut witness, self.context.stop_timeout).await?;
                self.ask_peers(&mut witness).await;
            }
            FaultType::Pause => {
                self.pause(slot, &mut witness).await?;
                self.ask_peers(&mut witness).await;
            }
            FaultType::Resume => {
                let process = slot.running().ok_or(DriverError::NotRunning(node))?.identity();
                self.signal_and_watch(&mut witness, process, ProcessSignal::Continue).await?;
                self.mark_resumed(slot).await;
            }
            other => return Err(unsupported(other, "it is not a process fault".to_owned())),
        }
        Ok(witness.judge())
    }

    /// Ends the process by SIGKILL if that is the fault, else by SIGTERM, followed by SIGKILL if any of its group
    /// is left after `patience`, and watches it vanish.
    pub(super) async fn end(
        &self,
        slot: &Slot,
        witness: &mut FaultWitness,
        patience: Duration,
    ) -> Result<(), DriverError> {
        let node = witness.node;
        let process = slot.running().ok_or(DriverError::NotRunning(node))?;
        let identity = process.identity();
        witness.before = Some(identity);
        witness.state_before = identity.stat().map(|stat| stat.state);
        witness.signal_ns = Some(self.now_ns());
        if witness.fault == FaultType::Kill {
            process.kill()?;
        } else {
            process.terminate()?;
            if process.wait(patience).await.is_none() {
                witness.was_killed = true;
                process.kill()?;
            }
        }
        if becomes(EFFECT_TIMEOUT, || !identity.is_alive()).await {
            witness.gone_ns = Some(self.now_ns());
        }
        witness.exit = process.wait(EFFECT_TIMEOUT).await;
        self.mark_resumed(slot).await;
        if let Some(address) = slot.address() {
            witness.port = Some(self.closed_port(address).await);
        }
        Ok(())
    }

    async fn pause(&self, slot: &Slot, witness: &mut FaultWitness) -> Result<(), DriverError> {
        let safety = self.safety.lock().await.clone().ok_or(DriverError::NotPrepared)?;
        if self.closed.load(Ordering::SeqCst) {
            return Err(DriverError::Closed);
        }
        let process = slot.running().ok_or(DriverError::NotRunning(witness.node))?.identity();
        if slot.paused.lock().is_none() {
            let seq = safety.journal.record(UndoAction::Stopped { process }, Some(witness.node))?;
            *slot.paused.lock() = Some(seq);
        }
        self.signal_and_watch(witness, process, ProcessSignal::Stop).await?;
        if let Some(address) = slot.address() {
            let (state, answered) = answer_state(&address, SILENCE).await;
            let (at_ns, answered) = (self.now_ns(), Some(answered));
            witness.port = Some(PortObservation { address, at_ns, state, answered });
        }
        Ok(())
    }

    /// Sends SIGSTOP or SIGCONT and waits until the kernel shows the effect.
    async fn signal_and_watch(
        &self,
        witness: &mut FaultWitness,
        process: ProcessIdentity,
        signal: ProcessSignal,
    ) -> Result<(), DriverError> {
        let stopped = signal == ProcessSignal::Stop;
        witness.before = Some(process);
        witness.state_before = process.stat().map(|stat| stat.state);
        witness.signal_ns = Some(self.now_ns());
        signal::send(process, signal)?;
        let shown = || !process.is_alive() || process.is_stopped() == stopped;
        let effective = becomes(EFFECT_TIMEOUT, shown).await;
        let state = process.stat().map(|stat| stat.state);
        witness.after = state.is_some().then_some(process);
        // A main thread in state T while other threads still run does not count as stopped.
        witness.state_after =
            if stopped && !effective { state.filter(|s| *s != 'T') } else { state };
        witness.after_ns = Some(self.now_ns());
        Ok(())
    }

    async fn mark_resumed(&self, slot: &Slot) {
        let pause = slot.paused.lock().take();
        if let (Some(seq), Some(safety)) = (pause, &*self.safety.lock().await) {
            mark_undone(&safety.journal, seq);
        }
    }

    /// Waits a little for the port to refuse connections.
    async fn closed_port(&self, address: String) -> PortObservation {
        let deadline = tokio::time::Instant::now() + PORT_TIMEOUT;
        let mut state = connect_state(&address, PORT_TIMEOUT).await;
        while state != PortState::Refused && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(EFFECT_POLL * 10).await;
            state = connect_state(&address, PORT_TIMEOUT).await;
        }
        let at_ns = self.now_ns();
        PortObservation { address, at_ns, state, answered: None }
    }

    /// Queries every other running node concurrently.
    async fn ask_peers(&self, witness: &mut FaultWitness) {
        let mut questions = JoinSet::new();
        for (peer, slot) in &self.slots {
            let asked =
                *peer != witness.node && slot.running().is_some() && slot.paused.lock().is_none();
            if let (true, Some(address)) = (asked, slot.address()) {
                let probe = Arc::clone(&self.context.probe);
                let (peer, node, clock) = (*peer, witness.node, self.context.clock());
                questions.spawn(async move {
                    let answer = probe.metadata(&address).await;
                    let at_ns = clock.now_ns();
                    let metadata = answer.as_ref().ok();
                    PeerView {
                        peer,
                        at_ns,
                        lists_node: metadata.map(|m| m.broker_ids().contains(&node)),
                        leads: metadata.map(|m| {
                            m.partitions.iter().filter(|p| p.leader == Some(node)).count()
                        }),
                        controller: metadata.and_then(|m| m.controller),
                        error: answer.as_ref().err().map(ToString::to_string),
                    }
                });
            }
        }
        while let Some(Ok(view)) = questions.join_next().await {
            witness.peers.push(view);
        }
        witness.peers.sort_by_key(|view| view.peer);
    }
}

/// Polls until `condition` holds, at most `bound`; returns whether it holds.
async fn becomes(bound: Duration, condition: impl Fn() -> bool) -> bool {
    let deadline = tokio::time::Instant::now() + bound;
    while !condition() {
        if tokio::time::Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(EFFECT_POLL).await;
    }
    true
}
