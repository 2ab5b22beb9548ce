//! Writes the rows of a generated history.

use super::features::ROW_MS;
use super::load::KeyNames;
use super::producers::TOMBSTONE;
use super::{Call, Completion, Generated, Note, topic};
use crate::trace::{Ack, Datum, Destination, Operation, Outcome, Record, Request, Reset, Row};
use perjury_history::claims::CLAIMS;
use perjury_history::{
    Claim, Extra, ExtraCache, ExtraId, F, Header, HistoryBuilder, KeyId, Kind, OpError, Payload,
    Process, RecordMeta, Scalar, ValueId,
};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::convert::Infallible;

/// The requests of one operation, each with its partition.
type Shares = [(usize, Request)];

impl Generated {
    /// The history as JSON Lines.
    pub fn jsonl(&self) -> String {
        lines(&self.header(), self.rows(), 0)
    }

    /// The same with a header that states that it is complete. A claim that only follows from the format gives way to a sign against it,
    /// such as a generation of the group that no member reports.
    pub fn jsonl_with_claims(&self) -> String {
        use Claim::{
            AllCommits, AllFaults, AllPolls, AllProducers, AllSeeks, OneClock, StartedEmpty,
        };
        let mut header = self.header();
        for claim in
            [AllProducers, AllPolls, AllCommits, AllSeeks, AllFaults, StartedEmpty, OneClock]
        {
            header[CLAIMS][claim.as_str()] = json!(true);
        }
        lines(&header, self.rows(), 0)
    }

    pub(super) fn header(&self) -> Value {
        let features = &self.features;
        let mut header = json!({"perjury": "history", "format": "1.0", "config": {
            "acks": "all",
            "enable.idempotence": true,
            "isolation.level": features.isolation,
            "auto.offset.reset": if features.reset == Reset::Latest { "latest" } else { "earliest" },
            "enable.auto.commit": features.auto_commit,
            "replication.factor": 3,
            "min.insync.replicas": 2,
            "unclean.leader.election.enable": features.unclean,
            "cleanup.policy": if features.compacted { "compact,delete" } else { "delete" },
            "retention.ms": features.retention.map_or(json!(-1), |rows| json!(rows * ROW_MS)),
            "retention.bytes": if features.tiny { 1 } else { -1 },
        }});
        if features.rare.forgetful {
            header["config"]["producer.id.expiration.ms"] = json!(1);
        }
        header
    }

    pub(super) fn rows(&self) -> Vec<Value> {
        let mut operations: BTreeMap<Row, (&Operation, Vec<_>)> = BTreeMap::new();
        for (at, partition) in self.trace.partitions.iter().enumerate() {
            for share in
                partition.operations.iter().filter(|it| self.calls.contains_key(&it.invoked))
            {
                let (_, all) = operations.entry(share.invoked).or_insert((share, Vec::new()));
                all.push((at, share.request.clone()));
            }
        }
        let completion = |(first, _): &(&Operation, _)| Some((first.completed?, first.invoked));
        let invocations: BTreeMap<Row, Row> = operations.values().filter_map(completion).collect();
        let mut writer = Writer::new(Header::default(), topic(), false);
        for row in 0..2 * operations.len() + self.notes.len() {
            writer.time += i64::try_from(ROW_MS * 1_000_000).unwrap_or(i64::MAX);
            if let Some(note) = self.notes.get(&row) {
                writer.note(note.clone());
                continue;
            }
            let invoked = invocations.get(&row).unwrap_or(&row);
            let (first, shares) = &operations[invoked];
            let outcome = (*invoked != row).then_some(first.outcome);
            writer.operation(first.process, outcome, &self.calls[invoked], shares);
        }
        writer.builder.finish().events().map(|event| json!(event)).collect()
    }
}

/// A header and its rows, which are numbered from `first`.
pub(super) fn lines(header: &Value, rows: Vec<Value>, first: usize) -> String {
    let line = |(index, mut row): (usize, Value)| {
        row["index"] = json!(index);
        format!("{row}\n")
    };
    std::iter::once(format!("{header}\n")).chain((first..).zip(rows).map(line)).collect()
}

/// Appends rows to a history.
pub(super) struct Writer {
    pub(super) builder: HistoryBuilder,
    /// The time of the next row, in nanoseconds.
    pub(super) time: i64,
    names: KeyNames,
    /// Whether polled records carry timestamp and key.
    details: bool,
    /// The key of each partition, once a row has used it.
    keys: Vec<Option<KeyId>>,
    /// Many rows have the same error or the same assignment, and share its memory.
    extras: ExtraCache,
}

impl Writer {
    pub(super) fn new(header: Header, names: KeyNames, details: bool) -> Self {
        let (builder, extras) = (HistoryBuilder::new(header), ExtraCache::default());
        Writer { builder, time: 0, names, details, keys: Vec::new(), extras }
    }

    pub(super) fn note(&mut self, (process, f, value): Note) {
        let extra = self.builder.share(Extra { payload: Payload::Json(value), ..Extra::default() });
        self.builder.finish_row_shared(
            Some(self.time),
            Some(process),
            Kind::Info,
            F::parse(&f),
            Some(extra),
        );
    }

    /// The invocation of an operation, or its completion.
    pub(super) fn operation(
        &mut self,
        process: u32,
        outcome: Option<Outcome>,
        call: &Call,
        shares: &Shares,
    ) {
        let kind = match outcome {
            None => Kind::Invoke,
            Some(_) if call.completion == Completion::Missing => return,
            Some(Outcome::Ok) => Kind::Ok,
            Some(Outcome::Fail) => Kind::Fail,
            Some(Outcome::Unknown) => Kind::Info,
        };
        self.mops(shares, outcome.map_or(Completion::Bare, |_| call.completion));
        let extra = self.extra(call, shares, outcome.is_some());
        let process = Some(Process::Client(process));
        self.builder.finish_row_shared(Some(self.time), process, kind, F::parse(call.f), extra);
    }

    fn mops(&mut self, shares: &Shares, told: Completion) {
        // One poll lists its partitions in ascending order.
        let is_same_poll = |one: &(usize, Request), next: &(usize, Request)| {
            one.0 < next.0 && matches!((&one.1, &next.1), (Request::Poll(..), Request::Poll(..)))
        };
        let sends_or_polls =
            |one: &&(usize, Request)| matches!(one.1, Request::Send(..) | Request::Poll(..));
        let mut all = shares.iter().filter(sends_or_polls).peekable();
        while let Some(mut share) = all.next() {
            if let (at, Request::Send(_, writes)) = share {
                for write in writes {
                    let (key, value) = (self.key(*at), self.value(write.value));
                    match if told == Completion::Bare { Ack::None } else { write.ack } {
                        Ack::None => self.builder.mop_send_open(key, value),
                        Ack::Somewhere => self.builder.mop_send_done(key, value, None),
                        Ack::At(offset) => self.builder.mop_send_done(key, value, Some(offset)),
                    }
                }
            } else if told == Completion::Bare {
                while let Some(next) = all.next_if(|next| is_same_poll(share, next)) {
                    share = next;
                }
                self.builder.mop_poll_open();
            } else {
                self.builder.begin_poll();
                self.group(share, told);
                while let Some(next) = all.next_if(|next| is_same_poll(share, next)) {
                    share = next;
                    self.group(share, told);
                }
                self.builder.end_poll();
            }
        }
    }

    /// The records of one partition in a poll.
    fn group(&mut self, (at, request): &(usize, Request), told: Completion) {
        let Request::Poll(_, _, records) = request else { return };
        if !records.is_empty() {
            let key = self.key(*at);
            self.builder.begin_group(key);
        }
        let is_corrupt = told == Completion::Corrupt;
        for Record { offset, value } in records {
            let id = self.value(*value);
            if !self.details && !is_corrupt {
                self.builder.plain_record(*offset, id.0);
                continue;
            }
            let meta = RecordMeta {
                ts: self.details.then_some(self.time / 1_000_000),
                key: self.details.then(|| format!("k{}", value % 16)),
                epoch: None,
                corrupt: is_corrupt.then(|| "checksum".into()),
            };
            self.builder.record(Some(*offset), id, Some(&meta));
        }
    }

    fn key(&mut self, at: usize) -> KeyId {
        self.keys.resize(self.keys.len().max(at + 1), None);
        *self.keys[at].get_or_insert_with(|| self.builder.key(&self.names.name(at)))
    }

    fn value(&mut self, value: Datum) -> ValueId {
        if value == TOMBSTONE {
            self.builder.str_value(Scalar::TOMBSTONE)
        } else {
            self.builder.int_value(value)
        }
    }

    /// What a row has besides its sends and polls.
    fn extra(&mut self, call: &Call, shares: &Shares, is_completion: bool) -> Option<ExtraId> {
        let (payload, error) =
            (self.payload(call, shares, is_completion), call.error.filter(|_| is_completion));
        let key = match shares.first() {
            Some((_, Request::Send(_, writes))) => writes[0].key,
            _ => None,
        };
        let has_fields = !call.fields.is_empty() || (is_completion && !call.answer.is_empty());
        if matches!(payload, Payload::None) && error.is_none() && key.is_none() && !has_fields {
            return None;
        }
        let mut ext = call.fields.clone();
        ext.extend(call.answer.clone().into_iter().filter(|_| is_completion));
        ext.extend(key.map(|key| ("record_key".to_owned(), json!(format!("k{key}")))));
        let text = format!("{payload:?}{error:?}{ext:?}");
        let Ok(id) = self.extras.get([text.as_bytes()].into_iter(), &mut self.builder, || {
            let error = error.map(|code| OpError { code: code.into(), message: String::new() });
            Ok::<_, Infallible>(Extra { payload, error, ext })
        });
        id
    }

    /// The value of an operation that neither sends nor polls.
    fn payload(&self, call: &Call, shares: &Shares, is_completion: bool) -> Payload {
        let Some((at, first)) = shares.first() else { return Payload::None };
        let key = || self.names.name(*at).to_string();
        Payload::Json(match first {
            Request::Send(..) | Request::Poll(..) | Request::Place(_, Destination::Anywhere) => {
                return Payload::None;
            }
            Request::Commit(..) if call.f == "txn" => json!([]),
            Request::Place(_, Destination::Offset(offset)) | Request::Commit(_, offset) => {
                json!({key(): offset})
            }
            Request::Place(..) => {
                let named = shares
                    .iter()
                    .filter(|(_, one)| !matches!(one, Request::Place(_, Destination::Elsewhere)));
                return Payload::Keys(named.map(|(at, _)| self.names.name(*at)).collect());
            }
            Request::Delete(below) => json!({key(): below}),
            _ if !is_completion => json!([key()]),
            Request::Committed(_, _, offset) => json!({key(): offset}),
            _ => {
                let bound = |(_, request): &(usize, Request)| match request {
                    Request::Beginning(offset) => Some(("beginning".to_owned(), json!(offset))),
                    Request::End(_, _, offset) => Some(("end".to_owned(), json!(offset))),
                    _ => None,
                };
                json!({key(): Map::from_iter(shares.iter().filter_map(bound))})
            }
        })
    }
}
