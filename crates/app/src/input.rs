//! The records that every trial feeds.

use crate::ids::FIRST_ID;
use crate::plan::AppPlan;
use crate::shell;
use perjury_effects::Input;
use rdkafka::ClientConfig;
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::producer::{FutureProducer, FutureRecord};
use std::io::Read;
use std::path::Path;

/// In how many waves the records before the last ones come, so that the application commits between them.
const WAVES: usize = 4;
const SAMPLES_BYTES_MAX: u64 = 16 << 20;
/// Kafka's default `message.max.bytes`, with room for the key and the batch.
const VALUE_BYTES_MAX: usize = 900_000;

#[derive(Debug)]
pub(crate) struct Record {
    id: i64,
    topic: String,
    partition: i32,
    key: String,
    /// Its position among the templates.
    value: usize,
}

/// The input of a trial.
#[derive(Debug)]
pub(crate) struct Feed {
    values: Vec<String>,
    records: Vec<Record>,
    /// How many come before the last ones, which wait until all faults are over and have every key.
    pub(crate) main: usize,
}

impl Feed {
    pub(crate) fn new(plan: &AppPlan) -> Result<Feed, String> {
        let values = match &plan.samples {
            Some(path) => samples(&shell::path(plan, path))
                .map_err(|why| format!("the samples {} cannot be used: {why}", path.display()))?,
            None => vec![plan.value.clone().unwrap_or_else(|| "{id}".into())],
        };
        let (keys, count) = (plan.keys() as usize, plan.records() as usize);
        let record = |(n, id): (usize, i64)| {
            // Each block of records has every key, shifted by one: a filter such as "even ids" must not empty a partition.
            let key = (n + n / keys) % keys;
            let partition = key / plan.input.len() % plan.partitions() as usize;
            let template = plan.key.as_deref().unwrap_or("key-{key}");
            Record {
                id,
                topic: plan.input[key % plan.input.len()].clone(),
                partition: i32::try_from(partition).unwrap_or_default(),
                key: template.replace("{key}", &key.to_string()).replace("{id}", &id.to_string()),
                value: n % values.len(),
            }
        };
        let records = (0..count).zip(FIRST_ID..).map(record).collect();
        Ok(Feed { values, records, main: (count - keys.max(count / 5)) / keys * keys })
    }

    /// The records that follow after so many.
    pub(crate) fn wave(&self, fed: usize) -> &[Record] {
        let end = if fed < self.main {
            self.main.min(fed + self.main.div_ceil(WAVES))
        } else {
            self.records.len()
        };
        &self.records[fed..end]
    }

    /// The topic-partitions that get records.
    pub(crate) fn partitions(&self) -> std::collections::BTreeSet<String> {
        self.records.iter().map(Record::place).collect()
    }

    /// Writes records, and returns them with their offsets.
    pub(crate) async fn send(
        &self,
        producer: &FutureProducer,
        records: &[Record],
    ) -> KafkaResult<Vec<Input>> {
        let queue = |record: &Record| {
            let value = self.values[record.value].replace("{id}", &record.id.to_string());
            let whole = FutureRecord::to(&record.topic)
                .partition(record.partition)
                .key(&record.key)
                .payload(&value);
            producer.send_result(whole).map_err(|(error, _)| error)
        };
        let queued: Vec<_> = records.iter().map(queue).collect::<KafkaResult<_>>()?;
        let mut inputs = Vec::new();
        for (record, delivery) in records.iter().zip(queued) {
            let delivered = delivery.await.map_err(|_| KafkaError::Canceled)?;
            let offset = delivered.map_err(|(error, _)| error)?.offset;
            inputs.push(Input {
                id: record.id,
                partition: record.place(),
                offset,
                key: perjury_cluster::inherited().mask(&record.key),
            });
        }
        Ok(inputs)
    }
}

impl Record {
    fn place(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }
}

/// The producer that feeds a trial.
pub(crate) fn producer(address: &str) -> KafkaResult<FutureProducer> {
    let mut config = ClientConfig::new();
    // One request at a time and no retry keep the order, without the wait for a producer id.
    config.set("bootstrap.servers", address).set("max.in.flight", "1").set("retries", "0");
    config.set("message.timeout.ms", "30000").create()
}

/// The lines of a text file that are not blank, with their numbers.
pub(crate) fn lines(path: &Path) -> Result<Vec<(u32, String)>, String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path)
        .and_then(|file| file.take(SAMPLES_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > SAMPLES_BYTES_MAX {
        return Err(format!("the file has more than {} MiB", SAMPLES_BYTES_MAX >> 20));
    }
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or("it is not UTF-8; save it as that")?.replace("\r\n", "\n");
    let lines = (1..).zip(text.trim_start_matches('\u{feff}').split(['\n', '\r']));
    Ok(lines
        .filter(|(_, line)| !line.trim().is_empty())
        .map(|(n, line)| (n, line.to_owned()))
        .collect())
}

fn samples(path: &Path) -> Result<Vec<String>, String> {
    let value = |(n, line): (u32, String)| match line {
        _ if !line.contains("{id}") => {
            Err(format!("line {n} has no {{id}}, by which effects are matched to their input"))
        }
        _ if line.len() > VALUE_BYTES_MAX => {
            Err(format!("line {n} has more than {VALUE_BYTES_MAX} bytes"))
        }
        _ => Ok(line),
    };
    let values: Vec<String> = lines(path)?.into_iter().map(value).collect::<Result<_, _>>()?;
    if values.is_empty() { Err("the file is empty".into()) } else { Ok(values) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_last_records_have_every_key_and_a_key_has_one_partition() {
        for (records, partitions) in [(None, None), (Some(13), Some(3)), (Some(999), Some(20))] {
            let plan = AppPlan {
                input: vec!["a".into(), "b".into()],
                records,
                partitions,
                ..AppPlan::default()
            };
            let feed = Feed::new(&plan).unwrap();
            let homes = |all: &[Record]| {
                all.iter().map(|r| (r.key.clone(), r.place())).collect::<BTreeSet<_>>()
            };
            assert_eq!(homes(feed.wave(feed.main)), homes(&feed.records));
            assert_eq!(homes(&feed.records).len(), plan.keys() as usize);
            assert!(feed.main > 0 && feed.partitions().len() == 2 * plan.partitions() as usize);
        }
    }

    #[test]
    fn samples_are_read_as_people_save_them() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read =
            |bytes: &[u8]| std::fs::write(&file, bytes).map(|()| samples(file.path())).unwrap();
        assert_eq!(read("\u{feff}a {id}\r\n\r\nb {id}".as_bytes()).unwrap(), ["a {id}", "b {id}"]);
        assert!(read(b"{id}\r\n7\r\n").unwrap_err().contains("line 2"));
        assert!(read(b"\xff\xfe{\0i\0").unwrap_err().contains("UTF-8"));
    }
}
