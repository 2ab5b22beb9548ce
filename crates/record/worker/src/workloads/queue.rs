//! The workload `queue`: unique values are sent to the partitions of one topic and polled with assigned partitions.
//!
//! Every thread follows its stream of operations; the final phase is the common one.

use super::{Description, InAudits};
use crate::client::StartAt;
use crate::generator::{OpStream, Planned};
use crate::pacing::Pacer;
use crate::plan::{WorkerPlan, Workload};
use crate::session::{Session, SessionError, Shared};
use std::sync::Arc;
use std::time::Duration;

pub(super) static DESCRIPTION: Description = Description {
    name: "queue",
    what: "clients send unique values to the partitions of one topic, and consumers with assigned partitions poll them",
    finds: &[
        "lost-write",
        "lost-tail",
        "duplicate",
        "inconsistent-offsets",
        "nonmonotonic-poll",
        "poll-skip",
        "early-read",
        "stale-read",
        "resurrected-write",
        "truncated-log",
        "corrupt-record",
        "availability-gap",
        "never-recovered",
    ],
    needs: "any Kafka-compatible cluster",
    coverage_min: &[],
    has_control_during_faults: true,
    audit: InAudits { first_turn: 1, weight: 4, ..InAudits::PLAIN },
    ..Description::PLAIN
};

/// In a tiered topic one poll in this many restarts its consumer at the beginning, so that faults meet reads of remote segments.
const START_OVER_ONE_IN: u32 = 60;

/// Whether the topic is tiered, and its logs keep offset 0.
fn starts_over(plan: &WorkerPlan) -> bool {
    let expires = plan.topic.configs.keys().any(|name| name.starts_with("retention."));
    plan.topic.is_tiered() && plan.workload == Workload::Queue && !expires
}

/// One thread: it follows its stream of operations until its time is over or `stop` is cancelled.
pub(super) async fn run_thread(shared: Arc<Shared>, mut turn: Pacer) -> Result<(), SessionError> {
    let mut stream = OpStream::new(&shared.plan, turn.thread);
    let mut session = Session::new(shared.clone(), turn.thread)?;
    while turn.is_due(&shared, stream.gap()).await {
        match stream.next_op() {
            Planned::Poll if starts_over(&shared.plan) && stream.once_in(START_OVER_ONE_IN) => {
                // A consumer of the same client would continue at its position.
                let assigned = session.assigned.clone();
                session.crash().await?;
                session.assign_whole(&assigned).await?;
            }
            planned => act(&mut session, planned).await?,
        }
    }
    shared.survivors.keep(session, stream);
    Ok(())
}

/// Does one operation of the stream.
pub(super) async fn act(session: &mut Session, planned: Planned) -> Result<(), SessionError> {
    match planned {
        Planned::Assign(partitions) => session.assign(&partitions, StartAt::Recent).await?,
        Planned::Send { partition, values } => session.send_on(partition, &values).await?,
        Planned::Poll => {
            let client = &session.shared.plan.client;
            let (wait, most) = (Duration::from_millis(client.poll_ms), client.poll_records_max);
            session.poll(wait, most).await?;
        }
    }
    Ok(())
}
