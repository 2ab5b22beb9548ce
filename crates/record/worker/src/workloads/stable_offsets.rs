//! Asks at the end for the offsets that transactions have committed. One that hangs in the coordinator's own log shows nowhere else.

use super::{Workload, observers, txn};
use crate::plan::WorkerPlan;
use crate::session::{Session, SessionError, Shared};
use perjury_cluster::probe::{Connection, ProbeError, StableOffsets};
use perjury_history::{Kind, OpError, Operation, Payload};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const REQUEST: Duration = Duration::from_secs(3);
/// How long a group may be without a coordinator that answers.
const UNANSWERED: Duration = Duration::from_secs(10);

fn groups(plan: &WorkerPlan) -> Vec<String> {
    let workers = plan.concurrency - observers::observers(plan.concurrency);
    match plan.workload {
        Workload::Txn => (0..workers).map(|thread| txn::id(plan, thread)).collect(),
        other => other.group(plan).into_iter().collect(),
    }
}

/// Asks every group until it answers with offsets, for as long as `patience`.
pub(super) async fn fetch_all(
    session: &Session,
    patience: Duration,
    stop: &CancellationToken,
) -> Result<(), SessionError> {
    let (mut open, began) = (groups(&session.shared.plan), Instant::now());
    for address in session.shared.bootstrap.split(',').cycle() {
        for group in std::mem::take(&mut open) {
            if stop.is_cancelled() || began.elapsed() >= patience {
                return Ok(());
            }
            let is_open =
                match fetch(session, &group, ask(&session.shared, address, &group)).await? {
                    Ok(answer) => !answer.unstable.is_empty(),
                    Err(ProbeError::Version { .. }) => return Ok(()),
                    Err(_) => began.elapsed() < UNANSWERED,
                };
            open.extend(is_open.then_some(group));
        }
        if open.is_empty() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}

/// Whether a transaction that commits offsets is open, as far as the coordinators answer. Nothing is recorded.
pub(crate) async fn is_any_unstable(shared: &Shared) -> Option<bool> {
    let address = shared.bootstrap.split(',').next()?;
    for group in groups(&shared.plan) {
        match ask(shared, address, &group).await {
            Ok(answer) if !answer.unstable.is_empty() => return Some(true),
            Ok(_) | Err(ProbeError::Version { .. }) => {}
            Err(_) => return None,
        }
    }
    Some(false)
}

/// One question, as an operation.
pub(super) async fn fetch(
    session: &Session,
    group: &str,
    request: impl Future<Output = Result<StableOffsets, ProbeError>>,
) -> Result<Result<StableOffsets, ProbeError>, SessionError> {
    let (shared, topic) = (&session.shared, &session.shared.plan.topic);
    let asked = session
        .draft(Kind::Invoke, Operation::Committed.function(), Payload::None)
        .with("group", group);
    shared.recorder.record(asked.clone())?;
    let answer = request.await;
    let failed = |code: &str, message| {
        asked.clone().ended(Kind::Fail).with_error(OpError { code: code.into(), message })
    };
    shared.recorder.record(match &answer {
        Ok(StableOffsets { committed, unstable }) if unstable.is_empty() => {
            let offsets =
                committed.iter().map(|(partition, at)| (topic.key(*partition), json!(at)));
            asked.ended(Kind::Ok).with_value(Payload::Json(offsets.collect()))
        }
        Ok(StableOffsets { unstable, .. }) => {
            let keys = unstable.iter().map(|partition| (topic.key(*partition), Value::Null));
            failed("UNSTABLE_OFFSET_COMMIT", "a transaction that commits them is open".into())
                .with_value(Payload::Json(keys.collect()))
        }
        Err(error) => failed("no-answer", error.to_string()),
    })?;
    Ok(answer)
}

async fn ask(shared: &Shared, address: &str, group: &str) -> Result<StableOffsets, ProbeError> {
    let (soon, topic) = (Instant::now() + REQUEST, &shared.plan.topic);
    let mut connection = coordinator(shared, address, group, soon).await?;
    connection.stable_offsets(group, &topic.topic, topic.partitions, soon).await
}

/// Connects to the coordinator of a group, as the broker at `address` names it.
pub(super) async fn coordinator(
    shared: &Shared,
    address: &str,
    group: &str,
    deadline: Instant,
) -> Result<Connection, ProbeError> {
    let mut any = shared.security.connect(address, deadline).await?;
    let (_, coordinator) = any.group_coordinator(group, deadline).await?;
    shared.security.connect(&coordinator, deadline).await
}
