//! The workload `txn`: transactions that send to and poll from the partitions of one topic.
//!
//! Every thread has a transactional id, which each of its processes takes over in turn. Its transactions hold up to four
//! sends and polls; they commit what they polled as consumed. Some are aborted on purpose, and some lose their client
//! before the commit. Observers watch, with and without isolation.

use super::stream::{Planned, Stream};
use super::{Clients, Description, InAudits, observers, transactional};
use crate::client::StartAt;
use crate::pacing::Pacer;
use crate::plan::{ApiKey, Trigger, WorkerPlan};
use crate::session::{Session, SessionError, Shared};
use perjury_report::promise::Promise;
use std::sync::Arc;

pub(super) static DESCRIPTION: Description = Description {
    name: "txn",
    what: "transactions send to and poll from the partitions of one topic, some are aborted or torn down on purpose, \
           and observers read committed and uncommitted",
    finds: &[
        "G1a",
        "torn-transaction",
        "early-read",
        "precommitted-read",
        "hanging-transaction",
        "lost-write",
        "lost-tail",
        "duplicate",
        "inconsistent-offsets",
        "G1c",
        "nonmonotonic-poll",
        "poll-skip",
        "int-nonmonotonic-poll",
        "int-poll-skip",
        "resurrected-write",
        "truncated-log",
        "offset-regression",
        "corrupt-record",
        "zombie-write",
    ],
    needs: "transactions (KIP-98)",
    coverage_min: &[
        ("ok txn", 50),
        ("fail txn", 5),
        ("ok peek", 1),
        ("ok list-offsets", 1),
        ("info crash", 3),
    ],
    promises: &[Promise::AtomicTransactions, Promise::Isolation],
    apis: |_| &[ApiKey::InitProducerId, ApiKey::AddPartitionsToTxn, ApiKey::EndTxn],
    options: &["producer_epoch"],
    events: &[Trigger::EndTxn, Trigger::LostEndTxn],
    has_control_during_faults: true,
    audit: InAudits {
        first_turn: 4,
        weight: 3,
        requests: &[
            ApiKey::EndTxn,
            ApiKey::Produce,
            ApiKey::TxnOffsetCommit,
            ApiKey::AddPartitionsToTxn,
            ApiKey::AddOffsetsToTxn,
        ],
        requests_of_clients: &[ApiKey::Fetch, ApiKey::FindCoordinator, ApiKey::InitProducerId],
        ..InAudits::PLAIN
    },
    clients: Clients {
        main_phase: |shared, stop| {
            Box::pin(async move { observers::with_observers(shared, &stop, run_thread).await })
        },
        transactional_id: Some(|plan, thread| Some(id(plan, thread))),
        ..transactional::CLIENTS
    },
    ..Description::PLAIN
};

/// A thread's transactional id, which also names its group.
pub(super) fn id(plan: &WorkerPlan, thread: u32) -> String {
    format!("{}-{thread}", plan.topic.topic)
}

pub(super) async fn run_thread(shared: Arc<Shared>, mut turn: Pacer) -> Result<(), SessionError> {
    let topic = &shared.plan.topic;
    let id = id(&shared.plan, turn.thread);
    let role = transactional::writer(&shared.plan, topic, &id, &id);
    let mut stream = Stream::new(&shared.plan, turn.thread);
    let mut session = Session::with(shared.clone(), turn.thread, role)?;
    while turn.is_due(&shared, stream.ops.gap()).await {
        match stream.mixed(&topic.topic) {
            Planned::Assign(partitions) => session.assign(&partitions, StartAt::Recent).await?,
            Planned::Crash => session.crash().await?,
            Planned::Txn(request) => {
                if session.init_transactions().await? {
                    session.transaction(&request).await?;
                }
            }
        }
    }
    shared.survivors.keep(session, stream.ops);
    Ok(())
}
