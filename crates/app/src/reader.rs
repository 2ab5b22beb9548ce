//! Reads the effects of a trial, independently of the application.

use crate::ids::Ids;
use crate::plan::AppPlan;
use crate::shell::{self, Places};
use perjury_cluster::inherited;
use perjury_cluster::probe::Connection;
use perjury_effects::{Effects, Source, Stream};
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaResult;
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};
use std::collections::BTreeMap;
use std::io::{ErrorKind, Read};
use std::path::Path;
use std::time::Duration;
use tokio::time::Instant;

/// How often a file is read, and a command run. The application may have to wait for the command's locks.
const FILE_EVERY: Duration = Duration::from_millis(50);
const COMMAND_EVERY: Duration = Duration::from_millis(250);
const COMMAND_LIMIT: Duration = Duration::from_secs(30);
const FILE_BYTES_MAX: u64 = 64 << 20;
/// How many records are taken at once, so that an endless output cannot hold up everything else.
const RECORDS_AT_ONCE: usize = 10_000;

/// Effects that do not name their input.
#[derive(Debug, Default)]
pub(crate) struct Oddities {
    /// One without any id.
    pub(crate) without_id: Option<String>,
    /// One with several.
    pub(crate) ambiguous: Option<String>,
    /// Why a file or a command could not be read the last time, by its source.
    pub(crate) failures: BTreeMap<usize, String>,
    /// How many effects were there before the application started.
    pub(crate) earlier: usize,
}

pub(crate) struct Reader<'a> {
    plan: &'a AppPlan,
    ids: &'a Ids,
    places: Places,
    consumer: Option<BaseConsumer>,
    /// The ids by source and partition.
    streams: BTreeMap<(usize, i32), Vec<i64>>,
    /// What files and commands had before the application started: how often each id, by source.
    earlier: BTreeMap<usize, BTreeMap<i64, usize>>,
    read_at: BTreeMap<usize, Instant>,
    pub(crate) oddities: Oddities,
}

impl<'a> Reader<'a> {
    /// Begins to read. What is there already is no effect of this trial.
    pub(crate) async fn start(
        plan: &'a AppPlan,
        ids: &'a Ids,
        places: Places,
    ) -> KafkaResult<Self> {
        let consumer = consumer(plan, &places.bootstrap)?;
        let (streams, earlier, read_at, oddities) = Default::default();
        let mut reader =
            Reader { plan, ids, places, consumer, streams, earlier, read_at, oddities };
        reader.read(true).await;
        for ((source, _), ids) in std::mem::take(&mut reader.streams) {
            reader.oddities.earlier += ids.len();
            for id in ids {
                *reader.earlier.entry(source).or_default().entry(id).or_default() += 1;
            }
        }
        Ok(reader)
    }

    pub(crate) fn len(&self) -> usize {
        self.streams.values().map(Vec::len).sum()
    }

    pub(crate) fn effects(&self) -> Effects {
        let stream = |((source, _), ids): (&(usize, i32), &Vec<i64>)| Stream {
            source: *source,
            ids: ids.clone(),
        };
        self.streams.iter().map(stream).collect()
    }

    /// Reads what is new in topics, and files and commands if it is their turn or `now`.
    pub(crate) async fn read(&mut self, now: bool) {
        self.read_topics();
        for (at, source) in self.plan.effects.iter().enumerate() {
            let is_due =
                |every| now || self.read_at.get(&at).is_none_or(|last| last.elapsed() >= every);
            let read = match source {
                Source::File(path) if is_due(FILE_EVERY) => {
                    file(&shell::path(self.plan, Path::new(&self.places.fill(path))))
                }
                Source::Command(command) if is_due(COMMAND_EVERY) => {
                    self.places.output(self.plan, command, COMMAND_LIMIT).await
                }
                _ => continue,
            };
            self.read_at.insert(at, Instant::now());
            match read {
                Ok(text) => self.take_lines(at, &text),
                Err(why) => {
                    let source = inherited().mask(&source.to_string());
                    self.oddities.failures.insert(at, format!("{source} cannot be read: {why}"));
                }
            }
        }
    }

    fn take_lines(&mut self, source: usize, text: &[u8]) {
        self.oddities.failures.remove(&source);
        let mut earlier = self.earlier.get(&source).cloned().unwrap_or_default();
        let mut all = Vec::new();
        for line in text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
            let ids = self.ids.in_text(line);
            self.oddities.note(self.ids, &ids, line);
            all.extend(ids);
        }
        all.retain(|id| {
            earlier.get_mut(id).filter(|left| **left > 0).map(|left| *left -= 1).is_none()
        });
        self.streams.insert((source, 0), all);
    }

    fn read_topics(&mut self) {
        let Some(consumer) = &self.consumer else { return };
        let polled = std::iter::from_fn(|| consumer.poll(Duration::ZERO)).take(RECORDS_AT_ONCE);
        // librdkafka recovers from errors by itself. If it does not, it never catches up.
        for record in polled.flatten() {
            let is_own =
                |source: &Source| matches!(source, Source::Topic(name) if name == record.topic());
            let Some(source) = self.plan.effects.iter().position(is_own) else { continue };
            let ids = ids_of(self.ids, &record);
            self.oddities.note(self.ids, &ids, record.payload().unwrap_or_default());
            self.streams.entry((source, record.partition())).or_default().extend(ids);
        }
    }

    /// Whether the topics are read up to their high watermarks. They cannot be while a transaction is open in them.
    pub(crate) async fn has_caught_up(
        &self,
        broker: &mut Connection,
        deadline: Instant,
    ) -> Result<bool, String> {
        let Some(consumer) = &self.consumer else { return Ok(true) };
        let positions = consumer.position().map_err(|error| error.to_string())?;
        let partitions = (0..self.plan.partitions().cast_signed()).map(|n| (n, -1)).collect();
        for topic in self.plan.application().outputs() {
            let ends = broker.list_ends(topic, &partitions, false, deadline).await;
            for (partition, end) in ends.map_err(|error| error.to_string())? {
                let position =
                    positions.find_partition(topic, partition).and_then(|p| p.offset().to_raw());
                if !end.is_ok_and(|end| position.unwrap_or(0).max(0) >= end.offset) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Closing a consumer blocks.
    pub(crate) async fn close(self) {
        let consumer = self.consumer;
        let _ = tokio::task::spawn_blocking(move || drop(consumer)).await;
    }
}

impl Oddities {
    fn note(&mut self, finder: &Ids, ids: &[i64], effect: &[u8]) {
        let example =
            || inherited().mask(&String::from_utf8_lossy(effect)).chars().take(200).collect();
        if ids.is_empty() {
            self.without_id.get_or_insert_with(example);
        } else if !finder.are_clear(ids) {
            self.ambiguous.get_or_insert_with(example);
        }
    }
}

/// The ids in the value of a record, or else in its key, or else in a header.
fn ids_of(ids: &Ids, record: &BorrowedMessage<'_>) -> Vec<i64> {
    let headers = record.headers().into_iter().flat_map(Headers::iter).map(|header| header.value);
    let fields = [record.payload(), record.key()].into_iter().chain(headers).flatten();
    fields.map(|field| ids.in_field(field)).find(|found| !found.is_empty()).unwrap_or_default()
}

fn consumer(plan: &AppPlan, address: &str) -> KafkaResult<Option<BaseConsumer>> {
    let mut partitions = TopicPartitionList::new();
    for topic in plan.application().outputs() {
        for partition in 0..plan.partitions().cast_signed() {
            partitions.add_partition_offset(topic, partition, Offset::Offset(0))?;
        }
    }
    if partitions.count() == 0 {
        return Ok(None);
    }
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", address)
        .set("group.id", "perjury-effects")
        .set("enable.auto.commit", "false")
        .set("isolation.level", "read_committed")
        .set("auto.offset.reset", "earliest")
        .set("fetch.wait.max.ms", "100")
        .create()?;
    consumer.assign(&partitions)?;
    Ok(Some(consumer))
}

/// A file that does not exist has no effects yet.
fn file(path: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    match std::fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(bytes),
        Ok(meta) if !meta.is_file() => return Err("it is no regular file".into()),
        _ => {}
    }
    let read = std::fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    match read.map_err(|error| error.to_string())? as u64 {
        ..=FILE_BYTES_MAX => Ok(bytes),
        _ => Err(format!("it has more than {} MiB", FILE_BYTES_MAX >> 20)),
    }
}
