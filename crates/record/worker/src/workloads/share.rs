//! The workload `share`: a share group (KIP-932) reads what others send.
//!
//! Members accept most records, and release or reject some. A few are always released, and so reach their delivery limit. Now and then a
//! member leaves with records in hand, or holds them beyond their lock. One thread asks for the group's start offsets, below which no
//! record is delivered any more. The other threads do what those of `queue` do.

use super::group::name;
use super::{Clients, Description, InAudits, final_reads, queue, threads};
use crate::driver::{Acknowledgements, ShareConsumer};
use crate::generator::OpStream;
use crate::pacing::Pacer;
use crate::plan::{ApiKey, Trigger};
use crate::recorder::Draft;
use crate::recovery::{self, Wait};
use crate::seam::Polled;
use crate::session::{SessionError, Shared};
use perjury_cluster::probe::{Connection, ProbeError, SettingsOf};
use perjury_history::recovery::{Recovery, Stall, Task};
use perjury_history::{Kind, OpError, Operation, Payload, Process, Record};
use perjury_report::promise::Promise;
use rand::RngExt;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub(super) static DESCRIPTION: Description = Description {
    name: "share",
    what: "a share group accepts, releases and rejects what others send; members come and go, and let locks expire",
    finds: &[
        "undelivered-record",
        "redelivery-after-acknowledgement",
        "double-acquisition",
        "lost-acknowledgement",
        "nonmonotonic-share-poll",
        "lost-write",
        "duplicate",
    ],
    needs: "share groups (Apache Kafka 4.2 or newer; not the embedded cluster), and Java",
    coverage_min: &[("ok share-acknowledge", 10), ("ok share-state", 2)],
    promises: &[Promise::ShareDelivery],
    apis: |_| &[ApiKey::ShareGroupHeartbeat, ApiKey::ShareFetch, ApiKey::ShareAcknowledge],
    events: &[Trigger::Commit],
    audit: InAudits {
        first_turn: 8,
        weight: 3,
        requests: &[ApiKey::ShareAcknowledge, ApiKey::ShareFetch],
        requests_of_clients: &[],
        warm_up_ms: 3_000,
        least_ms: 9_000,
    },
    clients: Clients {
        main_phase: |shared, stop| Box::pin(main_phase(shared, stop)),
        final_phase: |run| {
            Box::pin(async move {
                let read = final_reads::final_phase(run.shared, run.stop.clone()).await?;
                drain(run.tested, &run.stop).await.map(|()| read)
            })
        },
        check,
        group: Some(|plan| name(plan).into()),
        ..Clients::PLAIN
    },
    ..Description::PLAIN
};

fn check(plan: &crate::plan::WorkerPlan) -> Result<(), &'static str> {
    if plan.client.library.is_none() {
        Err("the workload share needs a share consumer: give --client java")
    } else if plan.concurrency < 4 {
        Err("the workload share needs a --concurrency of at least 4")
    } else {
        Ok(())
    }
}

const RESET: (&str, &str) = ("share.auto.offset.reset", "earliest");
/// Kafka's number for the request ShareFetch.
const SHARE_FETCH: i16 = 78;
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
const STATE_EVERY: Duration = Duration::from_millis(500);
/// The mean time between two members of the group that leave or stall.
const CHURN: Duration = Duration::from_secs(5);
/// One offset in this many is always released.
const POISON_ONE_IN: i64 = 97;
/// How long after a lock has expired its record may take to come again.
const SLACK: Duration = Duration::from_secs(2);

/// The group's settings, as the brokers have them.
#[derive(Debug, Clone, Copy)]
struct Limits {
    lock: Duration,
    deliveries: u64,
}

/// The thread after these asks for the group's state.
fn members(shared: &Shared) -> u32 {
    (shared.plan.concurrency * 3 / 8).max(2)
}

fn draft(shared: &Shared, process: u32, operation: Operation, value: Payload) -> Draft {
    Draft::new(Process::Client(process), Kind::Invoke, operation.function(), value)
        .with("group", name(&shared.plan))
}

pub(super) async fn main_phase(
    shared: Arc<Shared>,
    stop: CancellationToken,
) -> Result<(), SessionError> {
    let limits = set_up(&shared).await?;
    threads(&shared, &stop, |mut turn| {
        let shared = shared.clone();
        async move {
            if turn.thread < members(&shared) {
                return run_member(shared, turn, limits).await;
            }
            if turn.thread > members(&shared) {
                return queue::run_thread(shared, turn).await;
            }
            while turn.is_due(&shared, STATE_EVERY).await {
                ask_state(&shared, limits).await?;
            }
            Ok(())
        }
    })
    .await
}

/// Has the group begin at the first record, and waits until every broker knows that.
async fn set_up(shared: &Shared) -> Result<Limits, SessionError> {
    let limit = Instant::now() + 4 * ANSWER_LIMIT;
    loop {
        match configure(shared, Instant::now() + ANSWER_LIMIT).await.map_err(|why| why.to_string())
        {
            Err(_) if Instant::now() < limit => {
                tokio::time::sleep(Duration::from_millis(100)).await
            }
            ended => {
                return ended.map_err(SessionError::ShareGroup)?.ok_or_else(|| {
                    SessionError::ShareGroup("the cluster has no share groups".into())
                });
            }
        }
    }
}

async fn configure(
    shared: &Shared,
    deadline: Instant,
) -> Result<Option<Limits>, Box<dyn std::error::Error + Send + Sync>> {
    let (group, mut first) = (name(&shared.plan), coordinator(shared).await?);
    if !first.versions().contains_key(&SHARE_FETCH) {
        return Ok(None);
    }
    first.set(SettingsOf::Group(group), RESET.0, RESET.1, deadline).await?;
    let (node, _) = first.group_coordinator(group, deadline).await?;
    let mut all = first.settings(SettingsOf::Broker(node), deadline).await?;
    for address in shared.bootstrap.split(',') {
        all.extend(
            shared
                .security
                .connect(address, deadline)
                .await?
                .settings(SettingsOf::Group(group), deadline)
                .await?,
        );
        all.get(RESET.0)
            .filter(|(value, _)| value == RESET.1)
            .ok_or("a broker has not taken its setting")?;
    }
    let number = |name: &str| {
        all.get(name)
            .and_then(|(value, _)| value.parse().ok())
            .ok_or(format!("the brokers do not tell {name}"))
    };
    let lock = Duration::from_millis(number("group.share.record.lock.duration.ms")?);
    Ok(Some(Limits { lock, deliveries: number("group.share.delivery.count.limit")? }))
}

async fn coordinator(shared: &Shared) -> Result<Connection, ProbeError> {
    let through = |address| {
        Box::pin(async move {
            let soon = Instant::now() + ANSWER_LIMIT / 2;
            let (_, found) = shared
                .security
                .connect(address, soon)
                .await?
                .group_coordinator(name(&shared.plan), soon)
                .await?;
            Ok::<_, ProbeError>(found)
        })
    };
    let (address, _) =
        futures::future::select_ok(Vec::from_iter(shared.bootstrap.split(',').map(through)))
            .await?;
    shared.security.connect(&address, Instant::now() + ANSWER_LIMIT / 2).await
}

async fn ask_state(shared: &Shared, limits: Limits) -> Result<(), SessionError> {
    let asked = draft(shared, members(shared), Operation::ShareState, Payload::None);
    shared.recorder.record(asked.clone())?;
    let starts = async {
        coordinator(shared)
            .await?
            .share_starts(name(&shared.plan), Instant::now() + ANSWER_LIMIT / 2)
            .await
    };
    let done = match starts.await {
        Ok(starts) => {
            let done = asked.ended(Kind::Ok).with_value(Payload::Json(json!(starts)));
            done.with("lock_ms", json!(limits.lock.as_millis()))
                .with("delivery_limit", limits.deliveries)
        }
        Err(error) => asked
            .ended(Kind::Fail)
            .with_error(OpError { code: "share-state".into(), message: error.to_string() }),
    };
    shared.recorder.record(done)?;
    Ok(())
}

async fn run_member(
    shared: Arc<Shared>,
    mut turn: Pacer,
    limits: Limits,
) -> Result<(), SessionError> {
    let (mut stream, life) = (OpStream::new(&shared.plan, turn.thread), CHURN * members(&shared));
    let mut member = Member::join(&shared, turn.thread).await?;
    let mut upset = CHURN * turn.thread + stream.about(CHURN);
    while turn.is_due(&shared, stream.gap()).await {
        let polled = member.fetch().await?;
        if !polled.is_empty() && shared.time.elapsed() >= upset {
            upset = shared.time.elapsed() + stream.about(life);
            if !stream.once_in(3) {
                member.rejoin().await?;
                continue;
            }
            turn.stop.run_until_cancelled(tokio::time::sleep(limits.lock.mul_f32(1.2))).await;
        }
        let choose = |offset| match stream.rng.random_range(0..20) {
            _ if offset % POISON_ONE_IN == 1 => "release",
            0 | 1 => "release",
            2 => "reject",
            _ => "accept",
        };
        member.acknowledge(&polled, choose).await?;
    }
    member.consumer.close().await;
    Ok(())
}

/// A new member accepts everything. It is done when it has the last record of each partition, which is newer than the healing, and
/// every lock has expired.
pub(super) async fn drain(
    shared: Arc<Shared>,
    stop: &CancellationToken,
) -> Result<(), SessionError> {
    let (limits, plan) = (set_up(&shared).await?, &shared.plan);
    let mut member = Member::join(&shared, members(&shared) + plan.concurrency + 1).await?;
    let mut recovery = Recovery::default();
    recovery.stalls.extend(
        recovery::with_reader(&shared, recovery::ReadAt::Start, member.drain(limits, stop)).await?,
    );
    member.consumer.close().await;
    if !stop.is_cancelled() {
        recovery::record(&shared, recovery, recovery::timeouts_ms(&shared.plan))?;
    }
    ask_state(&shared, limits).await?;
    // The brokers would keep the setting for ever, even without the group.
    let deleting = async {
        let group = SettingsOf::Group(name(plan));
        coordinator(&shared).await?.unset(group, RESET.0, Instant::now() + ANSWER_LIMIT).await
    };
    if let Err(error) = deleting.await {
        tracing::warn!(%error, "the group {} keeps its setting {}", name(plan), RESET.0);
    }
    Ok(())
}

/// One process of a thread that is a member.
struct Member<'s> {
    shared: &'s Shared,
    process: u32,
    consumer: ShareConsumer,
}

impl<'s> Member<'s> {
    async fn join(shared: &'s Shared, process: u32) -> Result<Self, SessionError> {
        let driver = shared.driver.as_ref().ok_or_else(|| {
            SessionError::ShareGroup("librdkafka is not used for share groups".into())
        })?;
        let consumer = driver.share_consumer(shared.setup(), name(&shared.plan))?;
        let subscribed = consumer.subscribe().await;
        driver.health()?;
        subscribed?;
        Ok(Member { shared, process, consumer })
    }

    /// Leaves without a word about the records in hand. The thread goes on as a new member.
    async fn rejoin(&mut self) -> Result<(), SessionError> {
        let next =
            Member::join(self.shared, self.process + self.shared.plan.concurrency + 1).await?;
        std::mem::replace(self, next).consumer.close().await;
        Ok(())
    }

    async fn drain(
        &mut self,
        limits: Limits,
        stop: &CancellationToken,
    ) -> Result<Option<Stall>, SessionError> {
        let (shared, plan) = (self.shared, &self.shared.plan);
        let end = |partition| Some((partition, shared.progress.last_acknowledged(partition)?));
        let mut open = BTreeMap::from_iter((0..plan.topic.partitions).filter_map(end));
        let mut wait = Wait::new(shared, Task::Group, stop);
        self.receive(&mut open, &mut wait, limits, stop).await?;
        if open.is_empty() || stop.is_cancelled() {
            return Ok(None);
        }
        let mut stall = wait.stall(open.keys().map(|partition| plan.topic.key(*partition)));
        stall.has_worked = shared.survivors.group.lock().has_worked;
        self.rejoin().await?;
        let mut wait = Wait::new(shared, Task::Group, stop).for_new_client();
        self.receive(&mut open, &mut wait, limits, stop).await?;
        stall.new_client_works = Some(open.is_empty());
        Ok(Some(stall))
    }

    /// Accepts records until it has had the last one of each `open` partition and no lock is left, or until the wait is over.
    async fn receive(
        &mut self,
        open: &mut BTreeMap<i32, i64>,
        wait: &mut Wait<'_>,
        limits: Limits,
        stop: &CancellationToken,
    ) -> Result<(), SessionError> {
        let (plan, mut furthest, mut last) = (&self.shared.plan, BTreeMap::new(), Instant::now());
        let limit = last + limits.lock + Duration::from_millis(plan.final_time_limit_ms);
        let has_locks = |last: Instant| {
            last.elapsed() < limits.lock + SLACK && Instant::now() < limit && !stop.is_cancelled()
        };
        while if open.is_empty() { has_locks(last) } else { !wait.is_over() } {
            let polled = self.fetch().await?;
            self.acknowledge(&polled, |_| "accept").await?;
            wait.tried(None);
            for (partition, next) in polled.next_offsets() {
                last = Instant::now();
                if open.contains_key(&partition) && furthest.get(&partition) < Some(&next) {
                    furthest.insert(partition, next);
                    open.retain(|other, end| *other != partition || *end >= next);
                    wait.progressed();
                }
            }
        }
        Ok(())
    }

    fn by_key<'p>(&self, all: impl Iterator<Item = (&'p i32, Value)>) -> Value {
        all.map(|(partition, value)| (self.shared.plan.topic.key(*partition), value)).collect()
    }

    async fn fetch(&mut self) -> Result<Polled, SessionError> {
        let (recorder, asked) = (
            &self.shared.recorder,
            draft(self.shared, self.process, Operation::ShareFetch, Payload::None),
        );
        recorder.record(asked.clone())?;
        let (polled, counts) = match self
            .consumer
            .poll(Duration::from_millis(self.shared.plan.client.poll_ms))
            .await
        {
            Ok(both) => both,
            Err(error) => {
                recorder.record(asked.ended(Kind::Info).with_error(error))?;
                return self.rejoin().await.map(|()| Polled::default());
            }
        };
        self.shared.survivors.received(&polled.records);
        let mut done = asked.ended(Kind::Ok);
        if !polled.is_empty() {
            let pairs = |records: &Vec<Record>| {
                records.iter().map(|record| json!([record.offset, record.value])).collect()
            };
            done = done.with_value(Payload::Json(self.by_key(
                polled.records.iter().map(|(partition, records)| (partition, pairs(records))),
            )));
            done = done.with(
                "deliveries",
                self.by_key(counts.iter().map(|(partition, counts)| (partition, json!(counts)))),
            );
            done = done.with("request_timeout_ms", self.consumer.request_timeout_ms());
        }
        recorder.record(done)?;
        Ok(polled)
    }

    /// The completion lists the partitions whose acknowledgements were confirmed. Those of the others may have taken effect too.
    async fn acknowledge(
        &mut self,
        polled: &Polled,
        mut choose: impl FnMut(i64) -> &'static str,
    ) -> Result<(), SessionError> {
        let mut all = Acknowledgements::new();
        for (partition, records) in &polled.records {
            for offset in BTreeSet::from_iter(records.iter().filter_map(|record| record.offset)) {
                all.entry(*partition).or_default().entry(choose(offset)).or_default().push(offset);
            }
        }
        if all.is_empty() {
            return Ok(());
        }
        let value = |all: &Acknowledgements| {
            Payload::Json(self.by_key(all.iter().map(|(partition, own)| (partition, json!(own)))))
        };
        let (recorder, asked) = (
            &self.shared.recorder,
            draft(self.shared, self.process, Operation::ShareAcknowledge, value(&all)),
        );
        recorder.record(asked.clone())?;
        match self.consumer.acknowledge(&all, ANSWER_LIMIT).await {
            Ok(errors) => {
                let unreported = all.keys().filter(|partition| !errors.contains_key(partition));
                let unreported = Vec::from_iter(
                    unreported.map(|partition| self.shared.plan.topic.key(*partition)),
                );
                all.retain(|partition, _| errors.get(partition) == Some(&None));
                let mut done = asked.ended(Kind::Ok).with_value(value(&all));
                if !unreported.is_empty() {
                    done = done.with("unreported", unreported);
                }
                done.error = errors.into_values().flatten().next();
                recorder.record(done)?;
                Ok(())
            }
            Err(error) => {
                recorder.record(asked.ended(Kind::Info).with_error(error))?;
                self.rejoin().await
            }
        }
    }
}
