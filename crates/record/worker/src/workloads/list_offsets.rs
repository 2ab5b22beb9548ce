//! The workload `list-offsets`: several clients ask for the ends of logs while these grow.
//!
//! Half of the threads only query: some through the protocol, for high watermark, last stable offset and leader
//! epoch, and some through librdkafka, as applications do. The others send, poll and query occasionally. A thread that
//! waits for a send cannot query, and a new leader's first responses are the most revealing. Some threads look up
//! offsets by time, and the record with the largest timestamp; timestamps are not in the order of offsets.
//! After the faults, one more round of queries follows.

use super::final_reads::{self, FinalPhase};
use super::{Clients, Description, InAudits, in_each_thread, queue};
use crate::ends::{EndOffsetClient, Ends};
use crate::generator::OpStream;
use crate::pacing::Pacer;
use crate::plan::ApiKey;
use crate::session::{Session, SessionError, Shared};
use perjury_cluster::probe::MAX_TIMESTAMP;
use perjury_history::{Kind, OpError, Operation, Payload};
use perjury_report::promise::Promise;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rdkafka::util::current_time_millis;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

pub(super) static DESCRIPTION: Description = Description {
    name: "list-offsets",
    what: "several clients ask for end offset, high watermark, last stable offset and leader epoch of logs that grow",
    finds: &[
        "offset-regression",
        "wrong-offset-for-time",
        "stale-read",
        "lost-write",
        "lost-tail",
        "duplicate",
        "inconsistent-offsets",
        "truncated-log",
        "nonmonotonic-poll",
        "poll-skip",
    ],
    needs: "ListOffsets; leader epochs and the last stable offset where its version 4 is served without TLS or SASL",
    coverage_min: &[("ok list-offsets", 50), ("ok offsets-for-times", 1)],
    promises: &[Promise::Offsets],
    has_control_during_faults: true,
    audit: InAudits {
        first_turn: 2,
        requests_of_clients: &[ApiKey::ListOffsets, ApiKey::Metadata],
        ..InAudits::PLAIN
    },
    clients: Clients {
        main_phase: |shared, stop| in_each_thread(shared, stop, run_thread),
        final_phase: |run| Box::pin(final_phase(run.shared, run.stop)),
        timestamps_ahead_ms: Some(AHEAD_MS),
        ..Clients::PLAIN
    },
    ..Description::PLAIN
};

/// The share of questions among the operations of threads that do not only ask.
const ASK_SHARE: f64 = 0.1;
/// One question in this many is for the offset of a time.
const TIME_ONE_IN: u32 = 4;
/// How far back the queried times are, in milliseconds.
const BACK_MS: i64 = 5_000;
/// How far ahead the timestamps of records are at most. Earlier ones would let retention remove them sooner.
pub(super) const AHEAD_MS: u32 = 200;
/// How long librdkafka may take for one partition.
const WATERMARKS_LIMIT: Duration = Duration::from_secs(2);

/// The client that queries on behalf of a thread.
enum Asker {
    Protocol(Box<EndOffsetClient>),
    Librdkafka,
}

impl Asker {
    /// Two of three threads of each kind speak the protocol.
    fn of(shared: &Shared, thread: u32) -> Self {
        if thread / 2 % 3 != 1 {
            return Asker::Protocol(Box::new(EndOffsetClient::new(
                &shared.bootstrap,
                &shared.plan.topic,
                shared.security.clone(),
            )));
        }
        Asker::Librdkafka
    }
}

pub(super) async fn run_thread(shared: Arc<Shared>, mut turn: Pacer) -> Result<(), SessionError> {
    let mut stream = OpStream::new(&shared.plan, turn.thread);
    let mut rng = ChaCha8Rng::seed_from_u64(shared.plan.seed ^ 0x0065_6e64_7321);
    rng.set_stream(u64::from(turn.thread) + 1);
    let mut session = Session::new(shared.clone(), turn.thread)?;
    let mut asker = Asker::of(&shared, turn.thread);
    // Odd threads are those that send batches, so some of them must send.
    let only_asks = matches!(turn.thread % 4, 1 | 2);
    while turn.is_due(&shared, stream.gap()).await {
        if only_asks || rng.random_bool(ASK_SHARE) {
            let one = rng.random_range(0..shared.plan.topic.partitions);
            let all = rng.random_bool(0.5);
            // A protocol client queries without a pause, since the responses of a failover last only moments.
            if matches!(asker, Asker::Librdkafka) && rng.random_ratio(1, TIME_ONE_IN) {
                let time = match rng.random_range(0..10) {
                    0 => 0,
                    1 => current_time_millis() + BACK_MS,
                    _ => current_time_millis() - rng.random_range(0..BACK_MS),
                };
                ask_for_time(&mut session, &mut asker, one, time).await?;
                continue;
            }
            let partitions =
                if all { (0..shared.plan.topic.partitions).collect() } else { vec![one] };
            ask(&mut session, &mut asker, &partitions).await?;
            if matches!(asker, Asker::Protocol(_)) && rng.random_ratio(1, 2 * TIME_ONE_IN) {
                ask_for_time(&mut session, &mut asker, one, MAX_TIMESTAMP).await?;
            }
            continue;
        }
        queue::act(&mut session, stream.next_op()).await?;
    }
    shared.survivors.keep(session, stream);
    Ok(())
}

/// Everybody is asked once more, by both kinds of clients; then the common final phase.
pub(super) async fn final_phase(
    shared: Arc<Shared>,
    stop: CancellationToken,
) -> Result<FinalPhase, SessionError> {
    let all: Vec<i32> = (0..shared.plan.topic.partitions).collect();
    let mut session = Session::new(shared.clone(), shared.plan.concurrency)?;
    for thread in [0, 2] {
        let mut asker = Asker::of(&shared, thread);
        ask(&mut session, &mut asker, &all).await?;
    }
    session.close().await;
    final_reads::final_phase(shared, stop).await
}

/// Asks where a log begins and ends, as an application does.
pub(super) async fn ask_for_bounds(
    session: &mut Session,
    partition: i32,
) -> Result<(), SessionError> {
    ask(session, &mut Asker::Librdkafka, &[partition]).await
}

/// Asks for the ends of partitions, as an operation. It is ok if any was answered.
async fn ask(
    session: &mut Session,
    asker: &mut Asker,
    partitions: &[i32],
) -> Result<(), SessionError> {
    let shared = session.shared.clone();
    let client = if matches!(asker, Asker::Protocol(_)) { "protocol" } else { "librdkafka" };
    let keys: Vec<String> = partitions.iter().map(|p| shared.plan.topic.key(*p)).collect();
    let asked =
        session.draft(Kind::Invoke, Operation::ListOffsets.function(), Payload::Json(json!(keys)));
    let asked = asked.with("client", client);
    shared.recorder.record(asked.clone())?;
    let (reply, troubles) = match asker {
        Asker::Protocol(asker) => asker.ask(partitions).await,
        Asker::Librdkafka => watermarks(session, partitions).await,
    };
    let kind = if reply.is_empty() { Kind::Fail } else { Kind::Ok };
    let value: Map<String, Value> =
        reply.iter().map(|(p, ends)| (shared.plan.topic.key(*p), named(ends))).collect();
    let mut done = asked.ended(kind).with_value(Payload::Json(Value::Object(value)));
    if kind == Kind::Fail {
        done = done.with_error(OpError { code: "no-answer".into(), message: troubles.join("; ") });
    } else if !troubles.is_empty() {
        done = done.with("notes", troubles);
    }
    shared.recorder.record(done)?;
    if session.client().is_stuck() { session.crash().await } else { Ok(()) }
}

/// Queries the first record of a partition at or after a time, as an operation. A protocol client asks for the largest timestamp.
async fn ask_for_time(
    session: &mut Session,
    asker: &mut Asker,
    partition: i32,
    time: i64,
) -> Result<(), SessionError> {
    let (recorder, key) =
        (session.shared.recorder.clone(), session.shared.plan.topic.key(partition));
    let value =
        |answer: Value| Payload::Json(Value::Object(Map::from_iter([(key.clone(), answer)])));
    let asked =
        session.draft(Kind::Invoke, Operation::OffsetsForTimes.function(), value(json!(time)));
    recorder.record(asked.clone())?;
    let answer = match asker {
        Asker::Protocol(asker) => match asker.largest_timestamp(partition).await {
            Ok(found) => Ok(json!(found.map(|(offset, ts)| json!({"offset": offset, "ts": ts})))),
            Err(message) => Err(OpError { code: "no-answer".into(), message }),
        },
        Asker::Librdkafka => {
            let offset = session.client().offset_for_time(partition, time, WATERMARKS_LIMIT).await;
            offset.map(Value::from).map_err(OpError::from)
        }
    };
    let done = match answer {
        Ok(found) => asked.ended(Kind::Ok).with_value(value(found)),
        Err(error) => asked.ended(Kind::Fail).with_value(Payload::None).with_error(error),
    };
    recorder.record(done)?;
    if session.client().is_stuck() { session.crash().await } else { Ok(()) }
}

fn named(ends: &Ends) -> Value {
    let mut value = Map::new();
    let mut say = |name: &str, figure: Option<i64>| {
        if let Some(figure) = figure {
            value.insert(name.into(), json!(figure));
        }
    };
    say("beginning", ends.beginning);
    say("high_watermark", ends.high_watermark);
    say("last_stable", ends.last_stable);
    say("leader_epoch", ends.leader_epoch.map(i64::from));
    Value::Object(value)
}

/// What librdkafka reports to an application: log start offsets and high watermarks.
async fn watermarks(
    session: &mut Session,
    partitions: &[i32],
) -> (BTreeMap<i32, Ends>, Vec<String>) {
    let (mut reply, mut troubles) = (BTreeMap::new(), Vec::new());
    for partition in partitions {
        match session.client().watermarks(*partition, WATERMARKS_LIMIT).await {
            Ok((low, high)) => {
                let (beginning, high_watermark) = (Some(low), Some(high));
                let ends = Ends { beginning, high_watermark, ..Ends::default() };
                reply.insert(*partition, ends);
            }
            Err(error) => {
                let key = session.role.topic.key(*partition);
                troubles.push(format!("{key}: {error}"));
            }
        }
    }
    (reply, troubles)
}
