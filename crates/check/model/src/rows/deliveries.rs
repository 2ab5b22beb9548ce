//! What the one share group of Perjury's workload `share` received and acknowledged. Times are in nanoseconds.

use super::operation::Op;
use super::operations::Operations;
use super::recorder::Recorder;
use perjury_history::{Kind, MopRef, Process};
use perjury_spec::share::{Acknowledged, Answer, Delivery, Limits, Reply};
use rustc_hash::FxHashMap;
use serde_json::Value;
use std::collections::BTreeMap;

const MS: i64 = 1_000_000;
/// By how much a busy client may notice a timeout late.
const LATE: i64 = 1_000 * MS;

/// What the share group received.
#[derive(Debug, Default)]
pub struct Deliveries {
    /// By the name of the topic-partition.
    pub partitions: BTreeMap<String, Partition>,
    /// The group's lock duration and delivery limit, if the cluster reported them.
    pub limits: Option<Limits>,
    /// When each member began and ended its polls.
    pub polls: BTreeMap<u32, Vec<(i64, i64)>>,
    /// The longest request timeout of a member.
    pub(crate) timeout: Option<i64>,
}

/// What the share group received from one topic-partition.
#[derive(Debug, Default)]
pub struct Partition {
    /// The deliveries of each offset, in order.
    pub records: BTreeMap<i64, Vec<Delivery>>,
    /// The group's start offsets with their rows, as far as they rose.
    pub starts: Vec<(usize, i64)>,
    /// The offsets of each poll, with its row.
    pub polls: Vec<(usize, Vec<i64>)>,
}

/// The past tense of an acknowledgement.
pub fn done(how: Acknowledged) -> &'static str {
    match how {
        Acknowledged::Accept => "accepted",
        Acknowledged::Release => "released",
        Acknowledged::Reject => "rejected",
    }
}

/// What bounds the time at which a member's records were acquired.
#[derive(Default)]
struct Bounds {
    /// When each value was first sent.
    sent: FxHashMap<i64, i64>,
    /// When the last poll of each member began that found nothing. A client may hold a response for long, but has none that is older
    /// than its request timeout after that.
    emptied: BTreeMap<u32, i64>,
    /// When the newest record was sent that a member has received from a partition. Its responses are in order.
    newest: BTreeMap<(u32, String), i64>,
}

impl Operations<'_> {
    /// Whether it is a run of the workload `share`.
    pub fn has_deliveries(&self) -> bool {
        self.recorder == Recorder::Perjury && self.has_op(Op::is_of_share_group)
    }
}

fn by_key<'h>(
    history: &'h Operations<'_>,
    row: usize,
) -> impl Iterator<Item = (&'h String, &'h Value)> {
    history.json(row).and_then(Value::as_object).into_iter().flatten()
}

fn field<'h>(history: &'h Operations<'_>, row: usize, name: &str) -> &'h Value {
    history.extra(row).and_then(|extra| extra.ext.get(name)).unwrap_or(&Value::Null)
}

impl Deliveries {
    pub(super) fn read(history: &Operations<'_>) -> Deliveries {
        let (mut all, mut bounds) = (Deliveries::default(), Bounds::default());
        if !history.has_deliveries() {
            return all;
        }
        for row in history.client_ops(|op| op == Op::Send, |kind| kind == Kind::Invoke) {
            for mop in history.mops(row) {
                if let MopRef::Send { value, .. } = mop
                    && let Some((value, time)) =
                        history.value(value).as_int().zip(history.time(row))
                {
                    bounds.sent.entry(value).or_insert(time);
                }
            }
        }
        for row in history.rows_of_ops(Op::is_of_share_group) {
            let Some(Process::Client(member)) = history.process(row) else { continue };
            match (history.op(row), history.kind(row)) {
                (Op::ShareAcknowledge, Kind::Invoke) => all.acknowledge(history, row, member),
                (Op::ShareFetch, Kind::Ok | Kind::Info) => {
                    all.fetch(history, row, member, &mut bounds)
                }
                (Op::ShareState, Kind::Ok) => all.state(history, row),
                _ => {}
            }
        }
        all
    }

    fn fetch(&mut self, history: &Operations<'_>, row: usize, member: u32, bounds: &mut Bounds) {
        let (emptied, received) =
            (bounds.emptied.entry(member).or_insert(0), history.time(row).unwrap_or(0));
        let began = history.pair(row).and_then(|invoked| history.time(invoked)).unwrap_or(0);
        let polls = self.polls.entry(member).or_default();
        polls.push((began, received));
        let timeout = field(history, row, "request_timeout_ms")
            .as_i64()
            .unwrap_or(i64::MAX)
            .saturating_mul(MS);
        let not_before = polls[0].0.max(emptied.saturating_sub(timeout).saturating_sub(LATE));
        if by_key(history, row).next().is_none() {
            *emptied = began;
        }
        for (key, records) in by_key(history, row) {
            self.timeout = self.timeout.max(Some(timeout));
            let newest = bounds.newest.entry((member, key.clone())).or_insert(0);
            let sent = records
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(|record| bounds.sent.get(&record[1].as_i64()?));
            *newest = sent.copied().fold(*newest, i64::max);
            let not_before = not_before.max(*newest);
            let partition = self.partitions.entry(key.clone()).or_default();
            let offsets = Vec::from_iter(
                records.as_array().into_iter().flatten().filter_map(|record| record[0].as_i64()),
            );
            for (at, offset) in offsets.iter().enumerate() {
                let count = field(history, row, "deliveries")[key][at].as_u64().unwrap_or(0);
                partition.records.entry(*offset).or_default().push(Delivery {
                    row,
                    received,
                    member,
                    count,
                    not_before,
                    timeout,
                    answer: None,
                });
            }
            partition.polls.push((row, offsets));
        }
    }

    fn acknowledge(&mut self, history: &Operations<'_>, asked: usize, member: u32) {
        let ended = history.pair(asked);
        let answered = ended.filter(|row| history.kind(*row) == Kind::Ok);
        // The error is that of one partition.
        let is_one_refused = answered.is_some_and(|row| {
            let error = history.extra(row).and_then(|extra| extra.error.as_ref());
            error.is_some_and(|error| error.code == "InvalidRecordStateException")
                && by_key(history, row).count() + 1 == by_key(history, asked).count()
        });
        for (key, lists) in by_key(history, asked) {
            let Some(partition) = self.partitions.get_mut(key) else { continue };
            let is_confirmed = answered.and_then(|row| history.json(row)?.get(key)).is_some();
            let unreported = answered.and_then(|row| field(history, row, "unreported").as_array());
            let is_unreported = unreported.is_some_and(|all| all.iter().any(|one| one == key));
            let reply = match () {
                () if is_confirmed => Reply::Confirmed,
                () if is_unreported => Reply::Unreported,
                () if is_one_refused => Reply::Refused,
                () => Reply::Unknown,
            };
            let ended = ended.map(|row| (row, history.time(row).unwrap_or(0)));
            for (name, how) in [
                ("accept", Acknowledged::Accept),
                ("release", Acknowledged::Release),
                ("reject", Acknowledged::Reject),
            ] {
                for offset in lists[name].as_array().into_iter().flatten().filter_map(Value::as_i64)
                {
                    if let Some(own) = partition
                        .records
                        .get_mut(&offset)
                        .and_then(|all| all.iter_mut().rfind(|one| one.member == member))
                    {
                        own.answer = Some(Answer { how, asked, ended, reply });
                    }
                }
            }
        }
    }

    fn state(&mut self, history: &Operations<'_>, row: usize) {
        let lock = field(history, row, "lock_ms").as_i64().map(|ms| ms.saturating_mul(MS));
        self.limits = lock
            .zip(field(history, row, "delivery_limit").as_u64())
            .map(|(lock, deliveries)| Limits { lock, deliveries });
        for (key, start) in by_key(history, row) {
            let starts = &mut self.partitions.entry(key.clone()).or_default().starts;
            let higher =
                start.as_i64().filter(|start| starts.last().is_none_or(|(_, last)| last < start));
            starts.extend(higher.map(|start| (row, start)));
        }
    }
}
