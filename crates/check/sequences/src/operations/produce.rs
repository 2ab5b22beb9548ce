//! Writes.

use super::{Effect, Operation, is_default, named};
use crate::answer::{Answer, Content, StoredRecord, time};
use crate::departure::{Departure, Expected, Judged, demand_within, worst};
use crate::errors::{DENIED, FENCING, accepted, refused};
use crate::feature::Feature;
use crate::generator::Draw;
use crate::model::{Acknowledged, MARKERS_MAX, Model, Place, State, Written};
use crate::problem::*;
use perjury_report::words;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::ops::RangeInclusive;

/// Milliseconds from the start of the sequence. They are few, so that records tie and come out of order.
const TIMESTAMPS: [i64; 8] = [-9_000, -500, 0, 0, 100, 500, 2_000, 9_000];
/// Larger records would make the search slow.
pub(crate) const PADDING_MAX: i64 = 1 << 20;
/// From this version on, Produce adds its partitions to the transaction (KIP-890).
const NEW_PROTOCOL_VERSION: i16 = 12;
const OUT_OF_ORDER: &str = "OUT_OF_ORDER_SEQUENCE_NUMBER";
const DUPLICATE: &str = "DUPLICATE_SEQUENCE_NUMBER";
/// By these errors a broker refuses the contents of a batch, as the settings of its topic may demand.
const OF_CONTENTS: [&str; 6] = [
    "INVALID_RECORD",
    "CORRUPT_MESSAGE",
    "MESSAGE_TOO_LARGE",
    "RECORD_LIST_TOO_LARGE",
    "INVALID_TIMESTAMP",
    "UNSUPPORTED_COMPRESSION_TYPE",
];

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
    /// It begins with the last sequence number of the batch before it, and goes beyond that.
    Overlap,
    /// An idempotent producer raises its epoch, and begins at sequence number 0 (KIP-360).
    RaisedEpoch,
    /// By the instance that the last InitProducerId has replaced.
    Fenced,
}

/// What makes a write malformed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Flaw {
    Checksum,
    /// The batch claims one more record than it has.
    Count,
    /// The batch is marked as a control batch, which only brokers write.
    Control,
    /// The request has `acks=2`.
    Acks,
    /// The topic has no partition with its number.
    Partition,
}

impl Flaw {
    fn feature(self) -> Feature {
        match self {
            Flaw::Checksum => Feature::WrongChecksum,
            Flaw::Count => Feature::WrongCount,
            Flaw::Control => Feature::ControlBatch,
            Flaw::Acks => Feature::InvalidAcks,
            Flaw::Partition => Feature::UnknownPartition,
        }
    }

    fn check(self, answer: &Answer) -> Judged {
        let own = match self {
            Flaw::Acks => &["INVALID_REQUIRED_ACKS"][..],
            Flaw::Partition => {
                &["UNKNOWN_TOPIC_OR_PARTITION", "NOT_LEADER_OR_FOLLOWER", "UNKNOWN_TOPIC_ID"]
            }
            Flaw::Checksum | Flaw::Count | Flaw::Control => &OF_CONTENTS,
        };
        refused(answer, &[own, &["UNKNOWN_SERVER_ERROR"]].concat(), &MALFORMED_ACCEPTED)
    }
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
    #[serde(default, skip_serializing_if = "is_default")]
    pub flaw: Option<Flaw>,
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
        } else if draw.option("large values") && !draw.is_throttled {
            let limit =
                model.space.limit("max.message.bytes").unwrap_or(PADDING_MAX).min(PADDING_MAX);
            let padding = if draw.one_in(10) { limit - 200 } else { draw.range(50..=5_000) };
            content.value = Some(format!("r{id}+{}", padding.max(1)));
        }
        if draw.option("headers") {
            // Their order is not that of their names.
            let names = &["h", "a", "z"][..if draw.one_in(2) { 1 } else { 3 }];
            let mut value = || draw.pick([Some("v"), Some(""), None]).flatten().map(str::to_owned);
            content.headers = names.iter().map(|name| ((*name).to_owned(), value())).collect();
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
        Produce {
            batches,
            acks: None,
            codec: None,
            producer: None,
            attempt: Attempt::Next,
            flaw: None,
        }
    }

    /// The last batch of each producer in each partition, once more.
    pub(crate) fn retries(model: &Model<'_>) -> impl Iterator<Item = Self> {
        let last = model
            .producers
            .iter()
            .flat_map(|(name, one)| one.last_batches.values().map(move |last| (name, last)));
        last.filter(|(_, last)| remembers(model, &last.batch.place)).map(|(name, last)| Produce {
            batches: vec![last.batch.clone()],
            acks: None,
            codec: None,
            producer: Some(name.clone()),
            attempt: Attempt::Retry,
            flaw: None,
        })
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &NewRecord> {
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
        let may_be_unfit = topic.had_settings || topic.may_compact || self.is_large();
        let with_contents =
            |own: &[&'static str]| [own, if may_be_unfit { &OF_CONTENTS } else { &[] }].concat();
        let is_misnumbered =
            matches!(self.attempt, Attempt::Gap | Attempt::Overlap | Attempt::Retry);
        match (self.attempt, &answer.error) {
            (Attempt::Fenced, _) => refused(
                answer,
                &with_contents(&[&FENCING[..], &[OUT_OF_ORDER]].concat()),
                &FENCED_WRITES,
            ),
            _ if producer.is_some_and(|one| one.has_met_kill) && answer.has_error(&FENCING) => {
                Err(super::transactions::aborted_by_kill())
            }
            _ if is_misnumbered && !remembers(model, &batch.place) => {
                Err(Departure::Unknown("a partition may have forgotten its producer".into()))
            }
            (Attempt::Gap, _) => refused(answer, &with_contents(&[OUT_OF_ORDER]), &GAP_ACCEPTED),
            (Attempt::Overlap, _) => {
                refused(answer, &with_contents(&[OUT_OF_ORDER, DUPLICATE]), &OVERLAP_ACCEPTED)
            }
            (Attempt::Retry, Some(_)) if answer.has_error(&[DUPLICATE]) => Ok(()),
            (Attempt::Retry, None) => {
                let offset = producer
                    .and_then(|one| one.last_batches.get(&batch.place))
                    .map_or(-1, |last| last.offset);
                demand_within(("offset", answer.offset), offset..=offset, &RETRY_WRITTEN)
            }
            (_, Some(_))
                if producer.is_some()
                    && (answer.has_error(&FENCING) || answer.has_error(&[OUT_OF_ORDER])) =>
            {
                match remembers(model, &batch.place) {
                    true => Err(Expected::Success.violated(&PRODUCER_REFUSED)),
                    false => Ok(()),
                }
            }
            (_, Some(_)) if may_be_unfit || answer.has_error(&DENIED) => {
                accepted(answer, &OF_CONTENTS).map(drop)
            }
            (_, Some(_)) if self.features().is_empty() => {
                Err(Expected::Success.violated(&WRITE_REFUSED))
            }
            // A broker may have limits of its own, such as on codecs.
            (_, Some(error)) if answer.has_error(&OF_CONTENTS) => {
                Err(Departure::Refused(error.clone()))
            }
            (_, Some(_)) => accepted(answer, &[]).map(drop),
            (_, None) => {
                let offset = if self.acks == Some(0) { Some(log.end) } else { answer.offset };
                demand_within(("offset", offset), log.ends(), &BATCH_OFFSET)?;
                let append_time = answer.timestamp.filter(|_| topic.may_use_append_time);
                let start = answer.log_start_offset.map_or(Ok(()), |stated| {
                    // Retention may have removed this batch already.
                    let (lowest, highest) = log.starts(topic).into_inner();
                    let own = i64::try_from(batch.records.len()).unwrap_or(0);
                    let legal = lowest..=if topic.may_expire { highest + own } else { highest };
                    demand_within(("log_start_offset", Some(stated)), legal, &LOG_START)
                });
                self.append(batch, model, offset.unwrap_or(0), append_time);
                if append_time != answer.timestamp {
                    return Err(Expected::OneOf { field: "timestamp", values: vec![().into()] }
                        .violated(&APPEND_TIME));
                }
                start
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
        if let Some(topic) = model.topics.get_mut(&batch.place.topic) {
            topic.may_have_zstd |= self.codec == Some(Codec::Zstd);
        }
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
            model.begin_transaction(name);
            for batch in &self.batches {
                if let Some(log) =
                    model.log_mut(&batch.place).filter(|log| !log.open.contains_key(name))
                {
                    log.markers_max += MARKERS_MAX;
                    log.open.insert(name.clone(), log.end);
                }
            }
        }
    }
}

/// Whether a partition has to remember its producers. It may forget one together with its records.
fn remembers(model: &Model<'_>, place: &Place) -> bool {
    model.log(place).is_some_and(|(topic, log)| topic.keeps_all() && log.start == 0)
}

impl Operation for Produce {
    const WEIGHT: u32 = 20;
    const IS_ESSENTIAL: bool = true;

    fn generate(model: &Model<'_>, draw: &mut Draw) -> Option<Self> {
        if draw.uses("malformed requests") && draw.one_in(10) {
            let flaw = draw.pick([
                Flaw::Checksum,
                Flaw::Count,
                Flaw::Control,
                Flaw::Acks,
                Flaw::Partition,
            ]);
            return Some(Produce {
                flaw,
                ..Produce::plain(draw.place(model)?, draw.next_id(), None)
            });
        }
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
        let unusual = [
            Attempt::Retry,
            Attempt::Retry,
            Attempt::Gap,
            Attempt::Overlap,
            Attempt::RaisedEpoch,
            Attempt::Fenced,
        ];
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
            flaw: None,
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

    fn features(&self) -> Vec<Feature> {
        let has = |is_it: fn(&Content) -> bool| self.records().any(|one| is_it(&one.content));
        named([
            (self.batches.len() > 1, Feature::SeveralPartitions),
            (self.producer.is_some(), Feature::ProducerId),
            (self.attempt == Attempt::Retry, Feature::Retry),
            (self.attempt == Attempt::Gap, Feature::Gap),
            (self.attempt == Attempt::RaisedEpoch, Feature::RaisedEpoch),
            (self.attempt == Attempt::Fenced, Feature::Fenced),
            (self.is_large(), Feature::LargeRecord),
            (has(|one| one.key.as_deref() == Some("")), Feature::EmptyKey),
            (has(|one| one.value.is_none()), Feature::NullValue),
            (has(|one| one.value.as_deref() == Some("")), Feature::EmptyValue),
            (has(|one| !one.headers.is_empty()), Feature::Headers),
            (self.attempt == Attempt::Overlap, Feature::Overlap),
            (self.acks == Some(0), Feature::NoAcks),
            (self.acks == Some(1), Feature::LeaderAcks),
            (self.codec == Some(Codec::Gzip), Feature::Gzip),
            (self.codec == Some(Codec::Snappy), Feature::Snappy),
            (self.codec == Some(Codec::Lz4), Feature::Lz4),
            (self.codec == Some(Codec::Zstd), Feature::Zstd),
        ])
        .into_iter()
        .chain(self.flaw.map(Flaw::feature))
        .collect()
    }

    fn is_malformed(&self) -> bool {
        self.flaw.is_some()
    }

    fn is_about_missing_topic(&self, _: &Model<'_>) -> bool {
        self.flaw == Some(Flaw::Partition)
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
        (self.flaw.is_none() || model.space.takes_malformed).then_some(())?;
        // Without a response, the model has to be sure that the batch is accepted, and at which offset.
        let is_predictable = !topic.had_settings
            && !topic.may_compact
            && !log.has_markers()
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
                // With one record, it might be taken for a retry.
                Attempt::Overlap => batch.sequence = next.filter(|_| batch.records.len() > 1)? - 1,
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

    fn apply(&self, model: &mut Model<'_>, answer: &Answer, _: i16) -> Judged {
        let part = |at: usize| answer.batches.get(at).unwrap_or(answer);
        if let Some(flaw) = self.flaw {
            return flaw.check(part(0)).map_err(|one| one.in_part(0));
        }
        self.begin(model);
        let batches = self.batches.iter().enumerate();
        worst(batches.map(|(at, batch)| {
            self.apply_to(batch, model, part(at)).map_err(|one| one.in_part(at))
        }))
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
        if let Some(flaw) = self.flaw {
            write!(f, ", but with {}", flaw.feature().words())?;
        }
        let Some(producer) = &self.producer else { return Ok(()) };
        let how = match self.attempt {
            Attempt::Next => "",
            Attempt::Retry => ", as a retry",
            Attempt::Gap => ", leaving out a sequence number",
            Attempt::Overlap => ", using a sequence number again",
            Attempt::RaisedEpoch => " in its next epoch",
            Attempt::Fenced => " in its fenced epoch",
        };
        write!(f, ", as producer {producer}{how}")
    }
}
