//! Whether every transaction of the main phase has ended. A producer's next marker would end one that hangs, and so hide it from the
//! final phase.

use super::PAUSE;
use crate::client::Client;
use crate::plan::{ClientSettings, TopicSettings};
use crate::session::Shared;
use crate::workloads::stable_offsets;
use perjury_history::IsolationLevel::{ReadCommitted, ReadUncommitted};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// How long markers may take once every producer has taken its id over.
const MARKERS: Duration = Duration::from_secs(5);
const ANSWER: Duration = Duration::from_secs(2);

/// False only if brokers say that one is open. A cluster that does not answer is what the clients are to show.
pub(super) async fn have_ended(shared: &Shared, stop: &CancellationToken) -> bool {
    if !shared.plan.has_transactions() {
        return true;
    }
    let (began, mut open_since) = (Instant::now(), None);
    while !stop.is_cancelled() {
        match is_any_open(shared).await {
            Some(false) => return true,
            Some(true) if open_since.get_or_insert_with(Instant::now).elapsed() >= MARKERS => {
                return false;
            }
            None if began.elapsed() >= 2 * MARKERS => break,
            _ => tokio::time::sleep(2 * PAUSE).await,
        }
    }
    open_since.is_none()
}

async fn is_any_open(shared: &Shared) -> Option<bool> {
    for topic in shared.plan.workload.topics(&shared.plan) {
        if is_open_in(shared, &topic).await? {
            return Some(true);
        }
    }
    stable_offsets::is_any_unstable(shared).await
}

async fn is_open_in(shared: &Shared, topic: &TopicSettings) -> Option<bool> {
    let ends = |isolation_level| async move {
        let settings = ClientSettings { isolation_level, ..shared.plan.client.clone() };
        let client = Client::new(&shared.bootstrap, topic, &settings).ok()?;
        let ends = client.ends(topic.partitions, ANSWER).await.ok();
        client.close().await;
        ends
    };
    let (stable, high) = tokio::join!(ends(ReadCommitted), ends(ReadUncommitted));
    Some(stable? != high?)
}
