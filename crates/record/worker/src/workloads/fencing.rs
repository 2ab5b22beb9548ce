//! The workload `fencing`: two threads with one transactional id take it from each other.
//!
//! A thread that was fenced first continues as if it did not know: it must be refused. Transactions are interrupted by
//! pauses in which the other thread takes over. Then it takes the id back with a new client.

use super::stream::{Planned, Stream};
use super::{Clients, Description, InAudits, observers, transactional};
use crate::pacing::Pacer;
use crate::plan::{ApiKey, Trigger, WorkerPlan};
use crate::session::{Session, SessionError, Shared};
use crate::transaction_ops::{End, Step};
use perjury_report::promise::Promise;
use std::sync::Arc;
use std::time::Duration;

pub(super) static DESCRIPTION: Description = Description {
    name: "fencing",
    what: "pairs of producers take one transactional id from each other; the fenced one keeps writing, sometimes from within a paused \
           transaction",
    finds: &[
        "zombie-write",
        "G1a",
        "torn-transaction",
        "early-read",
        "lost-write",
        "lost-tail",
        "hanging-transaction",
        "duplicate",
        "inconsistent-offsets",
        "corrupt-record",
    ],
    needs: "transactions (KIP-98)",
    coverage_min: &[
        ("ok txn", 20),
        ("fail txn", 5),
        ("ok init-transactions", 6),
        ("ok peek", 1),
        ("ok list-offsets", 1),
    ],
    promises: &[Promise::AtomicTransactions, Promise::Isolation, Promise::Fencing],
    apis: |_| &[ApiKey::InitProducerId, ApiKey::AddPartitionsToTxn, ApiKey::EndTxn],
    options: &["producer_epoch"],
    events: &[Trigger::EndTxn, Trigger::LostEndTxn],
    mixes_polls: false,
    sends_raw_requests: false,
    has_control_during_faults: false,
    audit: InAudits {
        first_turn: 9,
        requests: &[ApiKey::InitProducerId, ApiKey::Produce],
        requests_of_clients: &[ApiKey::FindCoordinator],
        ..InAudits::PLAIN
    },
    clients: Clients {
        main_phase: |shared, stop| {
            Box::pin(async move { observers::with_observers(shared, &stop, run_thread).await })
        },
        transactional_id: Some(|plan, thread| thread.is_multiple_of(2).then(|| id(plan, thread))),
        ..transactional::CLIENTS
    },
};

/// One operation in this many takes the id over, if this thread does not know that it lost it.
const TAKE_OVER_ONE_IN: u32 = 16;

/// One transaction in this many is paused.
const PAUSE_ONE_IN: u32 = 6;

/// The mean length of a pause.
const PAUSE: Duration = Duration::from_millis(600);

/// A thread's transactional id. The last of an odd number of threads has its id alone, and is never fenced.
pub(super) fn id(plan: &WorkerPlan, thread: u32) -> String {
    format!("{}-{}", plan.topic.topic, thread / 2)
}

pub(super) async fn run_thread(shared: Arc<Shared>, mut turn: Pacer) -> Result<(), SessionError> {
    let topic = &shared.plan.topic;
    let id = id(&shared.plan, turn.thread);
    let role = transactional::writer(&shared.plan, topic, &id, &id);
    let mut stream = Stream::new(&shared.plan, turn.thread);
    let mut session = Session::with(shared.clone(), turn.thread, role)?;
    while turn.is_due(&shared, stream.ops.gap()).await {
        let planned = stream.sends(&topic.topic, 3);
        let take_over = stream.ops.once_in(TAKE_OVER_ONE_IN);
        let pause = stream.ops.once_in(PAUSE_ONE_IN).then(|| stream.ops.about(PAUSE));
        let rest = stream.ops.about(PAUSE);
        if take_over || planned == Planned::Crash {
            session.crash().await?;
        }
        let Planned::Txn(mut request) = planned else { continue };
        if let Some(pause) = pause {
            request.steps.insert(1, Step::Sleep(pause));
        }
        if !session.init_transactions().await? {
            continue;
        }
        let process = session.process;
        session.transaction(&request).await?;
        if session.process != process && request.end != End::Crash {
            // Fenced, most likely: the other one works for a while before the id is taken back.
            tokio::select! {
                () = tokio::time::sleep(rest) => {}
                () = turn.stop.cancelled() => {}
            }
        }
    }
    // One of each pair has the id in the end. Its new client aborts what the other has left open.
    if turn.thread.is_multiple_of(2) {
        session.crash().await?;
        shared.survivors.keep(session, stream.ops);
    } else {
        session.close().await;
    }
    Ok(())
}
