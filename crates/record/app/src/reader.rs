//! Reads the effects and the state of a trial, independently of the application.

use crate::context::Context;
use crate::ids::Ids;
use crate::plan::AppPlan;
use crate::shell::Places;
use perjury_app_checker::{Effects, Harm, Source, Stream};
use perjury_cluster::inherited;
use perjury_cluster::probe::Connection;
use perjury_secrets::Private;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaResult;
use rdkafka::message::{BorrowedMessage, Headers};
use rdkafka::{ClientConfig, Message, Offset, TopicPartitionList};
use std::borrow::Cow;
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
    pub(crate) without_id: Option<Private>,
    /// Whether that one is no text.
    pub(crate) is_binary: bool,
    /// One with several.
    pub(crate) ambiguous: Option<Private>,
    /// Why a file or a command could not be read the last time, by its source.
    pub(crate) failures: BTreeMap<usize, String>,
    /// How many effects were there before the application started.
    pub(crate) earlier: usize,
}

/// Results as text, from which a report quotes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Texts {
    /// The last effect of each id in each source, if contents are compared.
    pub(crate) effects: BTreeMap<(usize, i64), Vec<u8>>,
    /// The rows of the state by source, and in a topic by key.
    state: BTreeMap<(usize, Vec<u8>), Vec<Vec<u8>>>,
}

impl Texts {
    pub(crate) fn rows(&self) -> impl Iterator<Item = &Vec<u8>> {
        self.state.values().flatten()
    }

    /// The state as the history has it.
    pub(crate) fn checksums(&self) -> Vec<u32> {
        let mut all: Vec<u32> = self.rows().map(|row| crc32fast::hash(row)).collect();
        all.sort_unstable();
        all
    }
}

/// Sources are numbered through the effects, and on through the state.
pub(crate) struct Reader<'a> {
    cx: &'a Context<'a>,
    places: Places,
    consumer: Option<BaseConsumer>,
    /// By source and partition.
    streams: BTreeMap<(usize, i32), Stream>,
    /// What files and commands had before the application started: how often each id, by source.
    earlier: BTreeMap<usize, BTreeMap<i64, usize>>,
    /// When each file or command was read, and the checksum of what it had.
    last_read: BTreeMap<usize, (Instant, Option<u32>)>,
    state_changes: usize,
    pub(crate) texts: Texts,
    pub(crate) oddities: Oddities,
}

impl<'a> Reader<'a> {
    /// Begins to read. What is there already is no effect of this trial.
    pub(crate) async fn start(cx: &'a Context<'a>, places: Places) -> KafkaResult<Self> {
        let consumer = consumer(cx.plan, &places.bootstrap)?;
        let (streams, earlier, last_read, texts, oddities) = Default::default();
        let mut reader = Reader {
            cx,
            places,
            consumer,
            streams,
            earlier,
            last_read,
            state_changes: 0,
            texts,
            oddities,
        };
        reader.read(true).await;
        for Stream { source, ids, .. } in std::mem::take(&mut reader.streams).into_values() {
            reader.oddities.earlier += ids.len();
            for id in ids {
                *reader.earlier.entry(source).or_default().entry(id).or_default() += 1;
            }
        }
        Ok(reader)
    }

    pub(crate) fn len(&self) -> usize {
        self.streams.values().map(|stream| stream.ids.len()).sum()
    }

    /// Changes with the number of effects, and with the state.
    pub(crate) fn version(&self) -> usize {
        self.len() + self.state_changes
    }

    pub(crate) fn effects(&self) -> Effects {
        self.streams.values().cloned().collect()
    }

    fn sources(&self) -> impl Iterator<Item = (usize, &'a Source)> + use<'a> {
        self.cx.plan.effects.iter().chain(&self.cx.plan.state).enumerate()
    }

    /// Reads what is new in topics, and files and commands if it is their turn or `now`.
    pub(crate) async fn read(&mut self, now: bool) {
        self.read_topics();
        for (at, source) in self.sources() {
            let (plan, last) = (self.cx.plan, self.last_read.get(&at).copied());
            let is_due = |every| now || last.is_none_or(|(time, _)| time.elapsed() >= every);
            let read = match source {
                Source::File(path) if is_due(FILE_EVERY) => {
                    file(&plan.path(Path::new(&self.places.fill(path.expose()))))
                }
                Source::Command(command) if is_due(COMMAND_EVERY) => {
                    self.places.output(plan, command, COMMAND_LIMIT).await
                }
                _ => continue,
            };
            let checksum = read.as_deref().ok().map(crc32fast::hash);
            self.last_read.insert(at, (Instant::now(), checksum));
            match read {
                Ok(_) if last.is_some_and(|(_, known)| known == checksum) => {}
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
        let lines = text.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        if source >= self.cx.plan.effects.len() {
            return self.set_rows((source, Vec::new()), lines.map(<[u8]>::to_vec).collect());
        }
        let mut earlier = self.earlier.get(&source).cloned().unwrap_or_default();
        self.streams.remove(&(source, 0));
        for line in lines {
            let mut ids = self.cx.ids.in_text(line);
            self.oddities.note(&self.cx.ids, &ids, line);
            ids.retain(|id| {
                earlier.get_mut(id).filter(|left| **left > 0).map(|left| *left -= 1).is_none()
            });
            self.add_effect((source, 0), ids, line);
        }
    }

    fn set_rows(&mut self, place: (usize, Vec<u8>), mut rows: Vec<Vec<u8>>) {
        rows.sort_unstable();
        let known = self.texts.state.entry(place).or_default();
        self.state_changes += usize::from(*known != rows);
        *known = rows;
    }

    fn add_effect(&mut self, place @ (source, _): (usize, i32), ids: Vec<i64>, text: &[u8]) {
        let stream = self.streams.entry(place).or_insert(Stream {
            source,
            ids: Vec::new(),
            checksums: Vec::new(),
        });
        // An effect of several records depends on how they were batched.
        let text = if ids.len() == 1 { text } else { &[] };
        for id in ids {
            stream.ids.push(id);
            if Harm::Altered.breaks(&self.cx.application) {
                stream.checksums.push(crc32fast::hash(text));
                self.texts.effects.insert((source, id), text.to_vec());
            }
        }
    }

    fn read_topics(&mut self) {
        let Some(consumer) = self.consumer.take() else { return };
        let polled = std::iter::from_fn(|| consumer.poll(Duration::ZERO)).take(RECORDS_AT_ONCE);
        // librdkafka recovers from errors by itself. If it does not, it never catches up.
        polled.flatten().for_each(|record| self.take_record(&record));
        self.consumer = Some(consumer);
    }

    fn take_record(&mut self, record: &BorrowedMessage<'_>) {
        let Context { schemas, ids, plan, .. } = self.cx;
        let header =
            |name: &str| record.headers()?.iter().filter(|one| one.key == name).last()?.value;
        let value = record
            .payload()
            .map(|value| schemas.decode(Some(record.topic()), header("__value_schema_id"), value));
        let key = record
            .key()
            .map_or(Cow::default(), |key| schemas.decode(None, header("__key_schema_id"), key));
        for (source, _) in self
            .sources()
            .filter(|(_, source)| matches!(source, Source::Topic(name) if name == record.topic()))
        {
            if source >= plan.effects.len() {
                let row = value.iter().map(|value| [&key, &b"="[..], value].concat());
                self.set_rows((source, key.to_vec()), row.collect());
                continue;
            }
            let text = value.as_deref().unwrap_or_default();
            let headers = record
                .headers()
                .into_iter()
                .flat_map(Headers::iter)
                .filter_map(|header| header.value);
            let mut found =
                [text, &key].into_iter().chain(headers).map(|field| ids.in_field(field));
            let found = found.find(|found| !found.is_empty()).unwrap_or_default();
            self.oddities.note(ids, &found, text);
            self.add_effect((source, record.partition()), found, text);
        }
    }

    /// Whether the topics are read up to their high watermarks. They cannot be while a transaction is open in them.
    pub(crate) async fn has_caught_up(
        &self,
        broker: &mut Connection,
        deadline: Instant,
    ) -> Result<bool, String> {
        let (Some(consumer), plan) = (&self.consumer, self.cx.plan) else { return Ok(true) };
        let positions = consumer.position().map_err(|error| error.to_string())?;
        let partitions = (0..plan.partitions().cast_signed()).map(|n| (n, -1)).collect();
        for topic in self.cx.application.outputs() {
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
        let example = || {
            inherited()
                .mask(&String::from_utf8_lossy(effect))
                .chars()
                .take(200)
                .collect::<String>()
                .into()
        };
        if ids.is_empty() && self.without_id.is_none() {
            self.is_binary = effect.contains(&0) || std::str::from_utf8(effect).is_err();
            self.without_id = Some(example());
        } else if !finder.are_clear(ids) {
            self.ambiguous.get_or_insert_with(example);
        }
    }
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
        .set("group.id", "perjury-app-checker")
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
