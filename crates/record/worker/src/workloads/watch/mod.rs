//! The clients of `perjury watch`: a producer, a consumer that follows it, one that reads everything again, groups that commit offsets,
//! and transactional producers.
//!
//! The topic may hold earlier records, so nothing is read below the lowest offset that the history has.

mod coordinators;
mod earlier;
mod groups;
mod producer;
mod read_back;
mod transactions;

pub use coordinators::Status;
pub use earlier::Earlier;
pub use groups::Groups;
pub use producer::Producer;
pub use read_back::ReadBack;
pub use transactions::Transactions;

use crate::recorder::Draft;
use crate::session::{Role, Session, SessionError, Shared};
use perjury_cluster::probe::{Connection, ProbeError};
use perjury_history::note::Observation;
use perjury_history::recovery::{Recovery, Stall, Task};
use rdkafka::util::current_time_millis;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const PRODUCER: u32 = 0;
const FOLLOWER: u32 = 1;
const COMMITTER: u32 = 2;
/// The first thread of the transactional producers.
const TRANSACTIONAL: u32 = 3;
/// The number of threads. Reading back is one more.
pub const THREADS: u32 = 6;
/// How long the last sends may still take at the end.
const GRACE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(250);
/// How long a busy broker may take to answer.
const REQUEST: Duration = Duration::from_secs(10);

/// What happens on a partition.
#[derive(Debug, Clone, Copy)]
pub enum Traffic {
    /// A send has begun.
    Sending,
    /// It has ended.
    Sent {
        /// How many of its records were acknowledged.
        acknowledged: u64,
        /// How many were not.
        failed: u64,
        /// How long it took.
        took: Duration,
    },
    /// A record was received this long after it was sent.
    Received(Duration),
}

/// Is told of the traffic on each partition.
pub type Listener<'a> = &'a (dyn Fn(i32, Traffic) + Sync);

/// A connection to the first bootstrap address that accepts one.
///
/// # Errors
/// That of the last address.
pub async fn any_broker(shared: &Shared) -> Result<Connection, ProbeError> {
    let connect = |address| shared.security.connect(address, Instant::now() + REQUEST);
    let mut addresses = shared.bootstrap.split(',').map(str::trim);
    let mut connected = connect(addresses.next().unwrap_or_default()).await;
    for address in addresses {
        if connected.is_err() {
            connected = connect(address).await;
        }
    }
    connected
}

/// Records what did not work at the end of a watch, which may be nothing.
///
/// # Errors
/// When that cannot be recorded.
pub fn record_stalls(shared: &Shared, stalls: Vec<Stall>) -> Result<(), SessionError> {
    crate::recovery::record(shared, Recovery { stalls, ..Recovery::default() }, 0)
}

/// A task that has not succeeded from this time of the history until now.
#[must_use]
pub fn stall(shared: &Shared, task: Task, since: i64, keys: Vec<String>) -> Stall {
    let until = shared.recorder.now();
    Stall { task, keys, has_worked: true, since, until, ..Stall::default() }
}

/// Reads the records as they come, until `stop` is cancelled.
///
/// # Errors
/// When an event cannot be recorded or librdkafka refuses the settings.
pub async fn follow(
    shared: Arc<Shared>,
    hear: Listener<'_>,
    stop: &CancellationToken,
) -> Result<(), SessionError> {
    let mut session =
        Session::with(shared.clone(), FOLLOWER, Role { resumes: false, ..Role::of(&shared.plan) })?;
    session.client.end_producer();
    let (mut assigned, mut since, mut has_seen_foreign) = (0, 0, false);
    while !stop.is_cancelled() {
        let next =
            |partition| Some((partition, Some(shared.progress.last_acknowledged(partition)?)));
        let starts = BTreeMap::from_iter((0..shared.plan.topic.partitions).filter_map(next));
        if starts.len() > assigned {
            session.assign_at(&starts, false).await?;
            (assigned, since) = (starts.len(), current_time_millis());
        }
        if assigned == 0 {
            tokio::time::sleep(PAUSE).await;
            continue;
        }
        let (polled, records) = session.poll_and_keep(PAUSE, usize::MAX).await?;
        if !has_seen_foreign && records.values().flatten().any(crate::foreign::is_foreign) {
            has_seen_foreign = true;
            shared.recorder.record(Draft::note(Observation::NotWatched {
                what: "the records that another producer wrote to the topic".into(),
                why: "Perjury stores only their offsets and sizes".into(),
            }))?;
        }
        let now = current_time_millis();
        for (partition, records) in records {
            let sent = records
                .iter()
                .filter_map(|record| record.meta.as_ref()?.ts)
                .filter(|sent| *sent >= since);
            sent.for_each(|sent| {
                hear(partition, Traffic::Received(Duration::from_millis(now.abs_diff(sent))))
            });
        }
        if polled.lost.is_some() {
            assigned = 0;
            stop.run_until_cancelled(tokio::time::sleep(GRACE)).await;
        }
    }
    session.close().await;
    Ok(())
}
