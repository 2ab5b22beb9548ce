//! Writes.

use super::{Effect, Operation, accepted, is_default, named};
use crate::answer::{Answer, Content, StoredRecord, time};
use crate::departure::{Departure, Expected, Judged, demand_within};
use crate::generator::Draw;
use crate::model::{Acknowledged, Model, Place, State, Written};
use perjury_report::catalogue::sequences::{REFUSED_REQUEST, UNEXPECTED_DATA, WRONG_ANSWER};
use perjury_report::words;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// Milliseconds from the start of the sequence. They are few, so that records tie and come out of order.
const TIMESTAMPS: [i64; 8] = [-9_000, -500, 0, 0, 100, 500, 2_000, 9_000];
/// Larger records would make the search slow.
const PADDING_MAX: i64 = 1 << 20;
/// A broker may answer with any offset, and the model adds to it.
const OFFSET_MAX: i64 = i64::MAX / 2;
/// From this version on, Produce adds its partitions to the transaction (KIP-890).
const NEW_PROTOCOL_VERSION: i16 = 12;
/// A correct producer never gets these errors from a partition that remembers it.
const OF_PRODUCER_STATE: [&str; 3] =
    ["OUT_OF_ORDER_SEQUENCE_NUMBER", "INVALID_PRODUCER_EPOCH", "PRODUCER_FENCED"];

/// The codecs, with their numbers in a batch's attributes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Codec {
    Gzip = 1,
    Snappy = 2,
    Lz4 = 3,
    Zstd = 4,
}

impl fmt::Display for Codec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// How a request relates to the earlier ones of its producer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Attempt {
    #[default]
    Next,
    /// The last batch once more.
    Retry,
    /// A sequence number is left out.
    Gap,
    /// An idempotent producer raises its epoch, and begins at sequence number 0 (KIP-360).
    RaisedEpoch,
    /// By the instance that the last InitProducerId has replaced.
    Fenced,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NewRecord {
    /// Other steps refer to it by this, since its offset changes when a sequence shrinks.
    pub id: u32,
    /// In milliseconds since T.
    #[serde(default, skip_serializing_if = "is_default")]
    pub timestamp: i64,
    #[serde(flatten)]
    pub content: Content,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Batch {
    #[serde(flatten)]
    pub place: Place,
    #[serde(default, skip_serializing_if = "is_default")]
    pub sequence: i32,
    pub records: Vec<NewRecord>,
}

/// Writes one batch to each of some partitions. In a transaction, AddPartitionsToTxn comes first where the protocol needs it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Produce {
    pub batches: Vec<Batch>,
    /// 0 or 1, unless all replicas have to acknowledge.
    #[serde(default, skip_serializing_if = "is_default")]
    pub acks: Option<i16>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub codec: Option<Codec>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub producer: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub attempt: Attempt,
}

impl NewRecord {
    fn plain(id: u32) -> Self {
        NewRecord {
            id,
            timestamp: 0,
            content: Content { value: Some(format!("r{id}")), ..Content::default() },
        }
    }

    fn generate(model: &Model<'_>, place: &Place, draw: &mut Draw) -> Self {
        let NewRecord { id, mut content, .. } = NewRecord::plain(draw.next_id());
        let needs_key = model.log(place).is_some_and(|(topic, _)| topic.may_compact);
        if needs_key || draw.option("keys") {
            content.key = draw.pick(["k1", "k1", "k2", "k3", ""]).map(str::to_owned);
        }
        if draw.option("empty values") {
            content.value = draw.pick([None, Some(String::new())]).flatten();
        } else if draw.option("large values") {
            let limit =
                model.space.limit("max.message.bytes").unwrap_or(PADDING_MAX).min(PADDING_MAX);
            let padding = if draw.one_in(10) { limit - 200 } else { draw.range(50..=5_000) };
            content.value = Some(format!("r{id}+{}", padding.max(1)));
        }
        if draw.option("headers") {
            let value = draw.pick([Some("v"), Some(""), None]).flatten();
            content.headers = vec![("h".to_owned(), value.map(str::to_owned))];
        }
        let timestamp =
            if draw.uses("timestamps") { draw.pick(TIMESTAMPS).unwrap_or(0) } else { 0 };
        NewRecord { id, timestamp, content }
    }

    fn simpler(&self) -> [NewRecord; 4] {
        let with = |content: Content| NewRecord { content, ..self.clone() };
        [
            with(Content { key: None, ..self.content.clone() }),
            with(Content { headers: Vec::new(), ..self.content.clone() }),
            with(Content {
                value: NewRecord::plain(self.id).content.value,
                ..self.content.clone()
            }),
            NewRecord { timestamp: 0, ..self.clone() },
        ]
    }
}

impl Produce {
    /// One plain record.
    pub(crate) fn plain(place: Place, id: u32, key: Option<String>) -> Self {
        let mut record = NewRecord::plain(id);
        record.content.key = key;
        let batches = vec![Batch { place, sequence: 0, records: vec![record] }];
        Produce { batches, acks: None, codec: None, producer: None, attempt: Attempt::Next }
    }

    fn records(&self) -> impl Iterator<Item = &NewRecord> {
        self.batches.iter().flat_map(|batch| &batch.records)
    }

    fn is_large(&self) -> bool {
        self.records()
            .any(|one| one.content.value.as_ref().is_some_and(|value| value.contains('+')))
    }

    /// Checks the answer to one batch, and appends it.
    fn apply_to(&self, batch: &Batch, model: &mut Model<'_>, answer: &Answer) -> Judged {
        let producer = self.producer.as_ref().and_then(|name| model.producers.get(name));
        let Some((topic, log)) = model.log(&batch.place) else { return Ok(()) };
        // A partition may forget a producer together with its records.
        let remembers = topic.keeps_all() && log.start == 0;
        let last = producer.and_then(|one| one.last_batches.get(&batch.place));
        match (self.attempt, &answer.error) {
            (Attempt::Fenced | Attempt::Gap, Some(_)) => Ok(()),
            (Attempt::Fenced, None) => {
                Err(Expected::Refusal.violated(&UNEXPECTED_DATA, "a fenced producer can write"))
            }
            (Attempt::Gap | Attempt::Retry, _) if !remembers => {
                Err(Departure::Unknown("a partition may have forgotten its producer".into()))
            }
            (Attempt::Gap, None) => Err(Expected::Refusal
                .violated(&WRONG_ANSWER, "a batch is accepted after a missing one")),
            (Attempt::Retry, Some(_)) if answer.has_error(&["DUPLICATE_SEQUENCE_NUMBER"]) => Ok(()),
            (Attempt::Retry, None) => {
                let offset = last.map_or(-1, |last| last.offset);
                demand_within(
                    ("offset", answer.offset),
                    offset..=offset,
                    &UNEXPECTED_DATA,
                    "a retry is not recognised",
                )
            }
            (_, Some(_)) if remembers && answer.has_error(&OF_PRODUCER_STATE) => {
                Err(Expected::Success.violated(&REFUSED_REQUEST, "a correct producer is refused"))
            }
            (_, Some(_)) if topic.had_settings || topic.may_compact || self.is_large() => Ok(()),
            (_, Some(_)) if self.features().is_empty() => {
                Err(Expected::Success.violated(&REFUSED_REQUEST, "a plain write is refused"))
            }
            (_, Some(_)) => accepted("Produce", answer),
            (_, None) => {
                let offset = if self.acks == Some(0) { Some(log.end) } else { answer.offset };
                let mut judged = demand_within(
                    ("offset", offset),
                    log.ends(),
                    &WRONG_ANSWER,
                    "a batch gets a wrong offset",
                );
                // The batch is acknowledged even so, and a read shows what has become of it.
                if let Err(Departure::Violation(mismatch)) = &mut judged {
                    mismatch.model_holds = self.batches.len() == 1;
                }
                let append_time = answer.timestamp.filter(|_| topic.may_use_append_time);
                self.append(
                    batch,
                    model,
                    offset.unwrap_or(0).min(OFFSET_MAX).max(log.end),
                    append_time,
                );
                judged?;
                match append_time == answer.timestamp {
                    true => Ok(()),
                    false => Err(Departure::Difference(
                        "a Produce response has an append time for a topic with CreateTime".into(),
                    )),
                }
            }
        }
    }

    fn append(&self, batch: &Batch, model: &mut Model<'_>, offset: i64, append_time: Option<i64>) {
        let mut state = State::Committed;
        if let Some(name) = &self.producer
            && let Some(producer) = model.producers.get_mut(name)
        {
            let count = i32::try_from(batch.records.len()).unwrap_or(0);
            producer.sequences.insert(batch.place.clone(), batch.sequence + count);
            producer
                .last_batches
                .insert(batch.place.clone(), Acknowledged { batch: batch.clone(), offset });
            if producer.is_transactional {
                state = State::Open(name.clone());
            }
        }
        model.has_volatile_state |= self.acks.is_some();
        let Some(log) = model.log_mut(&batch.place) else { return };
        for (offset, NewRecord { id, timestamp, content }) in (offset..).zip(batch.records.clone())
        {
            let record =
                StoredRecord { offset, timestamp: append_time.unwrap_or(timestamp), content };
            log.records.push(Written { id, record, state: state.clone() });
            log.end = offset + 1;
        }
    }

    /// What happens even if the batches are refused.
    fn begin(&self, model: &mut Model<'_>) {
        let Some(name) = self.producer.as_ref().filter(|_| self.attempt != Attempt::Fenced) else {
            return;
        };
        let Some(producer) = model.producers.get_mut(name) else { return };
        if self.attempt == Attempt::RaisedEpoch {
            (producer.sequences, producer.last_batches) = Default::default();
        }
        if producer.is_transactional {
            producer.is_in_transaction = true;
            for batch in &self.batches {
                if let Some(log) = model.log_mut(&batch.place) {
                    log.has_markers = true;
                    log.open.entry(name.clone()).or_insert(log.end);
                }
            }
        }
    }
}

impl Operation for Produce {
    const WEIGHT: u32 = 20;
    const IS_ESSENTIAL: bool = true;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        let count = if draw.option("several partitions") { 3 } else { 1 };
        let places =
            std::collections::BTreeSet::from_iter((0..count).filter_map(|_| draw.place(model)));
        let batch = |place: Place| {
            let count = if draw.one_in(2) { 1 } else { draw.range(2..=5) };
            let records = (0..count).map(|_| NewRecord::generate(model, &place, draw)).collect();
            Batch { place, sequence: 0, records }
        };
        let batches = places.into_iter().map(batch).collect();
        let producer = draw.pick(model.producers.keys()).filter(|_| !draw.one_in(4)).cloned();
        let unusual =
            [Attempt::Retry, Attempt::Retry, Attempt::Gap, Attempt::RaisedEpoch, Attempt::Fenced];
        let codecs = [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];
        Some(Produce {
            batches,
            acks: draw.pick([0, 1]).filter(|_| producer.is_none() && draw.option("acks")),
            codec: draw.pick(codecs).filter(|_| draw.option("codecs")),
            attempt: draw
                .pick(unusual)
                .filter(|_| producer.is_some() && draw.one_in(3))
                .unwrap_or_default(),
            producer,
        })
    }

    fn simpler(&self) -> Vec<Self> {
        let mut all = vec![
            Self { acks: None, ..self.clone() },
            Self { codec: None, ..self.clone() },
            Self { producer: None, attempt: Attempt::Next, ..self.clone() },
            Self { attempt: Attempt::Next, ..self.clone() },
        ];
        let mut add = |change: &dyn Fn(&mut Vec<Batch>)| {
            let mut simpler = self.clone();
            change(&mut simpler.batches);
            all.push(simpler);
        };
        for (at, batch) in self.batches.iter().enumerate() {
            if self.batches.len() > 1 {
                add(&|batches| drop(batches.remove(at)));
            }
            for index in (0..batch.records.len()).filter(|_| batch.records.len() > 1) {
                add(&|batches| batches[at].records = vec![batch.records[index].clone()]);
                add(&|batches| drop(batches[at].records.remove(index)));
            }
            for respect in 0..4 {
                add(&|batches| {
                    batches[at]
                        .records
                        .iter_mut()
                        .for_each(|one| *one = one.simpler()[respect].clone())
                });
            }
        }
        all
    }
}

impl Effect for Produce {
    fn api(&self) -> Option<&'static str> {
        Some("Produce")
    }

    fn features(&self) -> Vec<String> {
        let has = |is_it: fn(&Content) -> bool| self.records().any(|one| is_it(&one.content));
        let mut all = named([
            (self.batches.len() > 1, "several partitions in one request"),
            (self.producer.is_some(), super::PRODUCER_ID),
            (self.attempt == Attempt::Retry, "a retry"),
            (self.attempt == Attempt::Gap, "a sequence gap"),
            (self.attempt == Attempt::RaisedEpoch, "a raised epoch"),
            (self.attempt == Attempt::Fenced, "a fenced producer"),
            (self.is_large(), "a large record"),
            (has(|one| one.key.as_deref() == Some("")), "an empty key"),
            (has(|one| one.value.is_none()), "a null value"),
            (has(|one| one.value.as_deref() == Some("")), "an empty value"),
            (has(|one| !one.headers.is_empty()), "headers"),
        ]);
        all.extend(
            self.acks
                .map(|acks| format!("acks={acks}"))
                .into_iter()
                .chain(self.codec.map(|one| one.to_string())),
        );
        all
    }

    fn versions(&self, model: &Model<'_>) -> RangeInclusive<i16> {
        let oldest = if self.codec == Some(Codec::Zstd) { 7 } else { 0 };
        match self.producer.as_ref().and_then(|name| model.producers.get(name)) {
            Some(producer) if producer.has_new_protocol => NEW_PROTOCOL_VERSION..=i16::MAX,
            Some(producer) if producer.is_transactional => oldest..=NEW_PROTOCOL_VERSION - 1,
            _ => oldest..=i16::MAX,
        }
    }

    fn fit(&mut self, model: &Model<'_>) -> Option<()> {
        self.batches.retain(|batch| model.log(&batch.place).is_some());
        let (topic, log) = model.log(&self.batches.first()?.place)?;
        // Without a response, the model has to be sure that the batch is accepted, and at which offset.
        let is_predictable = !topic.had_settings
            && !topic.may_compact
            && !log.has_markers
            && !self.is_large()
            && !topic.may_use_append_time;
        if self.acks == Some(0) && !(is_predictable && self.batches.len() == 1) {
            return None;
        }
        let Some(name) = &self.producer else {
            self.batches.iter_mut().for_each(|batch| batch.sequence = 0);
            return Some(());
        };
        let producer = model.producers.get(name)?;
        for batch in &mut self.batches {
            let next = producer.sequences.get(&batch.place).copied();
            match self.attempt {
                Attempt::Next => batch.sequence = next.unwrap_or(0),
                Attempt::Retry => *batch = producer.last_batches.get(&batch.place)?.batch.clone(),
                Attempt::Gap => batch.sequence = next? + 1,
                Attempt::RaisedEpoch => {
                    batch.sequence = (!producer.is_transactional).then_some(0)?
                }
                Attempt::Fenced => {
                    batch.sequence =
                        producer.fenced_sequences.as_ref()?.get(&batch.place).copied().unwrap_or(0)
                }
            }
        }
        Some(())
    }

    fn apply(&self, model: &mut Model<'_>, answer: &Answer) -> Judged {
        self.begin(model);
        let mut outcome = Ok(());
        for (at, batch) in self.batches.iter().enumerate() {
            match self.apply_to(batch, model, answer.batches.get(at).unwrap_or(answer)) {
                Ok(()) => {}
                Err(Departure::Violation(mut mismatch)) => {
                    mismatch.batch = Some(at);
                    return Err(Departure::Violation(mismatch));
                }
                unknown @ Err(Departure::Unknown(_)) => return unknown,
                difference => outcome = difference,
            }
        }
        outcome
    }
}

impl fmt::Display for Produce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_times = self.records().any(|one| one.timestamp != 0);
        let record = |one: &NewRecord| match has_times {
            true => format!("{} at {}", one.content, time(one.timestamp)),
            false => one.content.to_string(),
        };
        let batch = |one: &Batch| {
            let sequence =
                self.producer.as_ref().map(|_| format!(" with sequence number {}", one.sequence));
            format!(
                "{} to {}{}",
                words::list(&Vec::from_iter(one.records.iter().map(record))),
                one.place,
                sequence.unwrap_or_default()
            )
        };
        write!(f, "write {}", Vec::from_iter(self.batches.iter().map(batch)).join(", and "))?;
        if let Some(codec) = self.codec {
            write!(f, ", compressed with {codec}")?;
        }
        if let Some(acks) = self.acks {
            write!(f, ", with acks={acks}")?;
        }
        let Some(producer) = &self.producer else { return Ok(()) };
        let how = match self.attempt {
            Attempt::Next => "",
            Attempt::Retry => ", as a retry",
            Attempt::Gap => ", leaving out a sequence number",
            Attempt::RaisedEpoch => " in its next epoch",
            Attempt::Fenced => " in its fenced epoch",
        };
        write!(f, ", as producer {producer}{how}")
    }
}
