//! The records that every trial feeds.

use crate::ids::FIRST_ID;
use crate::plan::{AppPlan, pairs};
use crate::schemas::Schemas;
use crate::text;
use perjury_app_checker::{Input, Part};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// Kafka's default `message.max.bytes`, with room for the key and the batch.
const VALUE_BYTES_MAX: usize = 900_000;

/// Of so many early records, one is a tombstone if the plan asks for them.
const TOMBSTONE_EVERY: usize = 7;

/// What stands for the topic of records that a command feeds.
const NO_TOPIC: &str = "feed";

#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) id: i64,
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) key: String,
    /// The number of its key.
    pub(crate) number: usize,
    pub(crate) part: Part,
    is_tombstone: bool,
    /// How many ids come before its own.
    nth: usize,
}

/// The input of a trial.
#[derive(Debug)]
pub(crate) struct Feed {
    values: Vec<String>,
    values_of: BTreeMap<String, String>,
    headers: Vec<(String, String)>,
    schemas: Arc<Schemas>,
    pub(crate) records: Vec<Record>,
    /// How many come before the last ones, which wait until all faults are over and have every key.
    pub(crate) main: usize,
}

impl Feed {
    pub(crate) fn new(plan: &AppPlan, schemas: &Arc<Schemas>) -> Result<Feed, String> {
        let values = match &plan.samples {
            Some(path) => samples(&plan.path(path), plan.needs_id_in_value())
                .map_err(|why| format!("the samples {} cannot be used: {why}", path.display()))?,
            None => vec![plan.value.clone().unwrap_or_else(|| "{id}".into())],
        };
        let values_of = pairs(&plan.value_of)
            .into_iter()
            .map(|(topic, value)| (topic.into(), value.into()))
            .collect();
        let (keys, count) = (plan.keys() as usize, plan.records() as usize);
        let early = (count - keys.max(count / 5)) / keys * keys;
        let (mut records, mut last) = (Vec::new(), Vec::new());
        for nth in 0..early {
            if plan.aborted && nth == early / 2 {
                let aborted = (count..count + keys).flat_map(|nth| with_id(plan, nth));
                records.extend(aborted.map(|record| Record { part: Part::Aborted, ..record }));
            }
            let is_tombstone = plan.tombstones && nth % TOMBSTONE_EVERY == TOMBSTONE_EVERY - 1;
            records
                .extend(with_id(plan, nth).into_iter().map(|one| Record { is_tombstone, ..one }));
            // These wait for their match until the fault is over.
            if plan.joined && nth % 3 == 1 {
                last.extend(records.pop());
            }
        }
        let main = records.len();
        records.extend(last.into_iter().chain((early..count).flat_map(|nth| with_id(plan, nth))));
        let headers = plan.header.iter().filter_map(|pair| pair.split_once('='));
        let headers = headers.map(|(name, value)| (name.into(), value.into())).collect();
        let feed = Feed { values, values_of, headers, schemas: Arc::clone(schemas), records, main };
        feed.records.iter().try_for_each(|record| feed.value(record).map(drop))?;
        Ok(feed)
    }

    pub(crate) fn headers(&self, record: &Record) -> impl Iterator<Item = (&str, String)> {
        self.headers.iter().map(|(name, value)| (&**name, fill(value, record.id, record.number)))
    }

    /// Nothing for a tombstone.
    pub(crate) fn value(&self, record: &Record) -> Result<Option<Vec<u8>>, String> {
        if record.is_tombstone {
            return Ok(None);
        }
        let template = self
            .values_of
            .get(&record.topic)
            .unwrap_or(&self.values[record.nth % self.values.len()]);
        self.schemas
            .encode(&record.topic, template.replace("{id}", &record.id.to_string()))
            .map(Some)
    }

    /// Where a wave ends that follows after so many records, and makes effects due for `size` more. It has none of the last records.
    pub(crate) fn wave_end(&self, from: usize, size: usize) -> usize {
        let mut due = (from..self.main).filter(|at| self.records[*at].part == Part::Plain);
        due.nth(size.saturating_sub(1)).map_or(self.main, |at| at + 1)
    }

    /// The size that makes this many waves of the records before the last ones.
    pub(crate) fn wave_size(&self, waves: usize) -> usize {
        self.records[..self.main]
            .iter()
            .filter(|record| record.part == Part::Plain)
            .count()
            .div_ceil(waves)
    }

    /// The topic-partitions that get records.
    pub(crate) fn partitions(&self) -> BTreeSet<String> {
        self.records.iter().map(Record::place).collect()
    }
}

impl AppPlan {
    /// Reads its samples and schemas, as a test would.
    ///
    /// # Errors
    /// Why they cannot be used.
    pub fn check_files(&self) -> Result<(), String> {
        Feed::new(self, &Schemas::read(self)?.into()).map(drop)
    }
}

/// A template with the id of a record and the number of its key.
pub(crate) fn fill(template: &str, id: i64, key: usize) -> String {
    template.replace("{key}", &key.to_string()).replace("{id}", &id.to_string())
}

/// The record with the nth id, or in a join one for each topic.
fn with_id(plan: &AppPlan, nth: usize) -> Vec<Record> {
    let (keys, id) = (plan.keys() as usize, FIRST_ID + i64::try_from(nth).unwrap_or_default());
    // Each block of records has every key, shifted by one: a filter such as "even ids" must not empty a partition.
    let number = (nth + nth / keys) % keys;
    let (topics, spread) = match plan.input.len() {
        0 => (&[NO_TOPIC.to_owned()][..], 0),
        _ if plan.joined => (&plan.input[..], number),
        all => (&plan.input[number % all..=number % all], number / all),
    };
    let template = plan.key.as_deref().unwrap_or("key-{key}");
    let record = |topic: &String| Record {
        id,
        topic: topic.clone(),
        partition: i32::try_from(spread % plan.partitions() as usize).unwrap_or_default(),
        key: fill(template, id, number),
        is_tombstone: false,
        number,
        part: if topics.last() == Some(topic) { Part::Plain } else { Part::Waiting },
        nth,
    };
    topics.iter().map(record).collect()
}

impl Record {
    fn place(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    /// As the history has it.
    pub(crate) fn at(&self, offset: i64) -> Input {
        Input {
            id: self.id,
            partition: self.place(),
            offset,
            key: perjury_cluster::inherited().mask(&self.key),
            part: self.part,
        }
    }
}

fn samples(path: &Path, needs_id: bool) -> Result<Vec<String>, String> {
    let value = |(n, line): (u32, String)| match line {
        _ if needs_id && !line.contains("{id}") => {
            Err(format!("line {n} has no {{id}}, by which effects are matched to their input"))
        }
        _ if line.len() > VALUE_BYTES_MAX => {
            Err(format!("line {n} has more than {VALUE_BYTES_MAX} bytes"))
        }
        _ => Ok(line),
    };
    let values: Vec<String> =
        text::lines(path)?.into_iter().map(value).collect::<Result<_, _>>()?;
    if values.is_empty() { Err("the file is empty".into()) } else { Ok(values) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_records_have_every_key_and_a_key_has_one_partition() {
        for (records, partitions) in [(None, None), (Some(13), Some(3)), (Some(999), Some(20))] {
            let plan = AppPlan {
                input: vec!["a".into(), "b".into()],
                records,
                partitions,
                ..AppPlan::default()
            };
            let feed = Feed::new(&plan, &Arc::default()).unwrap();
            let homes = |all: &[Record]| {
                all.iter().map(|r| (r.key.clone(), r.place())).collect::<BTreeSet<_>>()
            };
            assert_eq!(homes(&feed.records[feed.main..]), homes(&feed.records));
            assert_eq!(homes(&feed.records).len(), plan.keys() as usize);
            assert!(feed.main > 0 && feed.partitions().len() == 2 * plan.partitions() as usize);
        }
    }

    #[test]
    fn a_join_has_each_id_in_both_topics_and_some_matches_come_last() {
        let plan = AppPlan {
            input: vec!["a".into(), "b".into()],
            joined: true,
            aborted: true,
            ..AppPlan::default()
        };
        let feed = Feed::new(&plan, &Arc::default()).unwrap();
        let of = |all: &[Record], topic: &str, part| {
            let own = all.iter().filter(|r| r.topic == topic && r.part == part);
            own.map(|r| (r.id, r.key.clone(), r.partition)).collect::<BTreeSet<_>>()
        };
        let (all, main) = (&feed.records[..], &feed.records[..feed.main]);
        assert_eq!(of(all, "a", Part::Waiting), of(all, "b", Part::Plain));
        let sizes = [
            of(all, "b", Part::Plain),
            of(main, "a", Part::Waiting),
            of(main, "b", Part::Plain),
            of(main, "b", Part::Aborted),
        ];
        assert_eq!(sizes.map(|ids| ids.len()), [200, 160, 107, 8]);
    }

    #[test]
    fn tombstones_are_among_the_early_records_and_have_headers_like_all() {
        let header = vec!["order={id}".into(), "trace=a=b".into()];
        let plan =
            AppPlan { input: vec!["a".into()], tombstones: true, header, ..AppPlan::default() };
        let feed = Feed::new(&plan, &Arc::default()).unwrap();
        let without = |all: &[Record]| all.iter().filter(|r| feed.value(r) == Ok(None)).count();
        assert_eq!(
            [without(&feed.records[..feed.main]), without(&feed.records[feed.main..])],
            [22, 0]
        );
        let headers = Vec::from_iter(feed.headers(&feed.records[6]));
        assert_eq!(headers, [("order", "7310007".into()), ("trace", "a=b".into())]);
    }

    #[test]
    fn samples_are_read_as_people_save_them() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |bytes: &[u8]| {
            std::fs::write(&file, bytes).map(|()| samples(file.path(), true)).unwrap()
        };
        assert_eq!(read("\u{feff}a {id}\r\n\r\nb {id}".as_bytes()).unwrap(), ["a {id}", "b {id}"]);
        assert!(read(b"{id}\r\n7\r\n").unwrap_err().contains("line 2"));
        assert_eq!(read(b"\xff\xfea\0 \0{\0i\0d\0}\0").unwrap(), ["a {id}"]);
        assert!(read(b"caf\xe9 {id}").unwrap_err().contains("UTF-8"));
    }
}
