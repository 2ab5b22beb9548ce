//! How a control does its job once.

use super::Job;
use crate::client::{Client, Transactional};
use crate::payload;
use crate::plan::Workload;
use crate::session::{Role, Session, SessionError, Shared};
use crate::transaction_ops::{Consumed, End, Ended, Request, Step};
use perjury_cluster::probe::ProbeError;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::time::Instant;

/// The controls share the numbers of the thread that reads at the end of a run, from so far on that it never reaches theirs.
const FIRST_PROCESS: u32 = 10_000;
const FIRST_VALUE: i64 = 1_000_000;
/// A failed attempt may replace its process twice.
const PROCESSES_A_CLIENT: u32 = 3;
const READ_LIMIT: Duration = Duration::from_secs(2);
const LOOKUP_LIMIT: Duration = Duration::from_secs(1);
/// How many transactional ids are tried in search of one with the right coordinator.
const IDS_MAX: u32 = 64;

pub(super) struct Attempts {
    tested: Arc<Shared>,
    job: Job,
    /// The client that wrote last. Its operations are in the history, because other clients read its records.
    writer: Option<Session>,
}

impl Attempts {
    pub(super) fn new(shared: &Arc<Shared>, job: Job) -> Self {
        Attempts { tested: shared.clone(), job, writer: None }
    }

    /// Does the job once, and says whether that succeeded in every partition.
    pub(super) async fn attempt(&mut self) -> Result<bool, SessionError> {
        match self.job.clone() {
            Job::Write { role, partitions } => self.write(role, &partitions).await,
            Job::Read { role, positions } => Ok(read(&self.tested, &role, positions).await),
        }
    }

    pub(super) async fn close(self) {
        if let Some(writer) = self.writer {
            writer.close().await;
        }
    }

    async fn write(&mut self, role: Role, partitions: &[i32]) -> Result<bool, SessionError> {
        let Some(mut writer) = self.writer(role).await? else { return Ok(false) };
        let mut is_written = true;
        if writer.role.transactional.is_some() {
            let send = |&partition: &i32| Step::Send { partition, value: self.next_value() };
            // The history names one record key for each transaction on a compacted topic.
            let is_compacted = self.tested.plan.workload == Workload::Compacted;
            for together in partitions.chunks(if is_compacted { 1 } else { usize::MAX }) {
                let request = Request {
                    topic: writer.role.topic.topic.clone(),
                    steps: together.iter().map(send).collect(),
                    end: End::Commit,
                    consumed: Consumed::default(),
                };
                is_written = is_written
                    && writer.init_transactions().await?
                    && writer.transaction(&request).await? == Ended::Committed;
            }
        } else {
            for &partition in partitions {
                if is_written {
                    writer.send(partition, self.next_value()).await?;
                    is_written = writer.last_error.is_none();
                }
            }
        }
        if is_written {
            self.writer = Some(writer);
        } else {
            writer.close().await;
        }
        Ok(is_written)
    }

    /// A client with this role. A transactional one has an id of its own with the same coordinator; there is none while no broker names
    /// that coordinator.
    async fn writer(&mut self, mut role: Role) -> Result<Option<Session>, SessionError> {
        if let Some(theirs) = &role.transactional {
            let Some(id) = id_beside(&self.tested, &theirs.id).await else { return Ok(None) };
            role.transactional = Some(Transactional { group: id.clone(), id, ..theirs.clone() });
        }
        match self.writer.take() {
            Some(writer) if writer.role.transactional == role.transactional => {
                return Ok(Some(writer));
            }
            Some(writer) => writer.close().await,
            None => {}
        }
        let Shared { plan, controls, .. } = &*self.tested;
        let number = FIRST_PROCESS + PROCESSES_A_CLIENT * controls.clients.fetch_add(1, Relaxed);
        let process = number * (plan.concurrency + 1) + plan.concurrency;
        Session::with(self.tested.untested(), process, role).map(Some)
    }

    fn next_value(&self) -> i64 {
        let Shared { plan, controls, .. } = &*self.tested;
        let last_thread = i64::from(plan.concurrency);
        let value =
            (FIRST_VALUE + controls.values.fetch_add(1, Relaxed)) * (last_thread + 1) + last_thread;
        // A shared key would supersede a record whose fate the final read is to show.
        if plan.workload == Workload::Compacted { payload::with_own_key(value) } else { value }
    }
}

/// Another transactional id that has the same coordinator as `theirs`. Taking `theirs` over would fence the stuck producer.
async fn id_beside(shared: &Shared, theirs: &str) -> Option<String> {
    for address in shared.bootstrap.split(',') {
        let deadline = Instant::now() + LOOKUP_LIMIT;
        let search = async {
            let mut broker = shared.security.connect(address, deadline).await?;
            let (wanted, _) = broker.transaction_coordinator(theirs, deadline).await?;
            for id in (0..IDS_MAX).map(|number| format!("{theirs}-control-{number}")) {
                match broker.transaction_coordinator(&id, deadline).await {
                    Ok((node, _)) if node == wanted => return Ok(Some(id)),
                    Ok(_) | Err(ProbeError::Refused { .. }) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(None)
        };
        match search.await {
            Ok(id) => return id,
            Err(error) => tracing::debug!(%error, "the control finds no coordinator"),
        }
    }
    None
}

/// Whether a new consumer with this role gets a record from every partition. Its reads are not part of the history.
async fn read(shared: &Shared, role: &Role, mut open: BTreeMap<i32, Option<i64>>) -> bool {
    let Ok(mut client) = Client::new(&shared.bootstrap, &role.topic, &role.settings) else {
        return false;
    };
    client.end_producer();
    let start = |partition| open[&partition].or(shared.progress.last_acknowledged(partition));
    let assigned = client.assign(&Vec::from_iter(open.keys().copied()), start).await;
    let deadline = Instant::now() + READ_LIMIT;
    while assigned.is_ok() && !open.is_empty() && Instant::now() < deadline {
        let polled = client.poll(READ_LIMIT / 10, role.settings.poll_records_max).await;
        open.retain(|partition, _| !polled.records.contains_key(partition));
        if polled.lost.is_some() {
            break;
        }
    }
    client.close().await;
    open.is_empty()
}
