//! Readers whose output omits a record's position or the poll that returned it.
//!
//! A console consumer does not print its topic, prints its partition only on request, and may print headers and a key before
//! the value. These are inferred as the best match with what was acknowledged and what others read, once for all lines of a
//! reader.

use super::line::{NO_PARTITION, UNNAMED, named};
use super::{Act, Logs, Row};
use crate::event::Scalar;
use rustc_hash::FxHashMap;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// How many records of a reader are used to locate it.
const SHOWN_MAX: usize = 1000;
/// Headers and a key may come before the value.
const COLUMNS_MAX: usize = 3;

/// The value at each offset, according to other clients.
type Known = FxHashMap<Scalar, FxHashMap<i64, Scalar>>;

/// Every key of these rows.
fn keys(act: &mut Act) -> Box<dyn Iterator<Item = &mut Scalar> + '_> {
    match act {
        Act::Send { key, .. } => Box::new(std::iter::once(key)),
        Act::Poll(records) => Box::new(records.iter_mut().map(|r| &mut r.0)),
        Act::Count(spans) => Box::new(spans.iter_mut().map(|s| &mut s.0)),
        Act::Subscribe(keys) => Box::new(keys.iter_mut()),
        Act::Other(..) => Box::new(std::iter::empty()),
    }
}

/// Topic and partition of a key.
fn parts(key: &Scalar) -> Option<(&str, &str)> {
    let Scalar::Str(text) = key else { return None };
    text.rsplit_once('-')
}

pub(super) fn topic(key: &Scalar) -> Option<&str> {
    Some(parts(key)?.0)
}

fn is_unnamed(key: &Scalar) -> bool {
    topic(key) == Some(UNNAMED)
}

/// What is missing in the keys of a reader: the topic, and the partition if it does not print that either.
type Name = (String, Option<String>);

/// Which of the columns is the value.
#[derive(Debug, Clone, Copy)]
enum Column {
    At(usize),
    Last,
    /// None: the values are not printed.
    Missing,
}

/// The inferred topic, partition and value column of a reader.
#[derive(Debug)]
struct Home {
    name: Name,
    column: Column,
}

impl Home {
    fn key(&self, printed: &Scalar) -> Scalar {
        let (topic, partition) = &self.name;
        let partition = partition.as_deref().or_else(|| Some(parts(printed)?.1));
        Scalar::from(format!("{topic}-{}", partition.unwrap_or_default()))
    }

    fn value(&self, columns: &Scalar) -> Scalar {
        let Scalar::Str(text) = columns else { return columns.clone() };
        let value = match self.column {
            Column::At(n) => text.splitn(n + 1, '\t').nth(n),
            _ => text.rsplit('\t').next(),
        };
        named(value.unwrap_or_default())
    }

    /// For each of these records whether it is what others say of its place, if they say anything.
    fn fits(&self, records: &[&(Scalar, i64, Scalar)], known: &Known) -> Vec<Option<bool>> {
        let there =
            |(key, offset, _): &(Scalar, i64, Scalar)| known.get(&self.key(key))?.get(offset);
        records.iter().map(|r| Some(*there(r)? == self.value(&r.2))).collect()
    }

    /// Fills in the names that the row lacks.
    fn complete(&self, act: &mut Act) {
        if let Act::Poll(records) = act {
            if matches!(self.column, Column::Missing) {
                *act = Act::Count(records.drain(..).map(|(key, at, _)| (key, at, at, 1)).collect());
            } else {
                records.iter_mut().for_each(|record| record.2 = self.value(&record.2));
            }
        }
        keys(act).for_each(|key| *key = self.key(key));
    }
}

/// Infers the location of readers that do not print it, and drops those that fit nowhere or in several places.
pub(super) fn name_places(rows: &mut Vec<Row>, open: &mut Vec<Value>) {
    let mut readers: BTreeMap<u32, Option<Home>> = BTreeMap::new();
    let mut others: BTreeSet<Scalar> = BTreeSet::new();
    for row in rows.iter_mut() {
        let process = row.process;
        // A record that was given up on has only its topic.
        let is_whole = !matches!(row.act, Act::Send { error: Some(_), .. });
        for key in keys(&mut row.act).filter(|_| is_whole) {
            if is_unnamed(key) {
                readers.entry(process).or_default();
            } else if !others.contains(key) && parts(key).is_some() {
                others.insert(key.clone());
            }
        }
    }
    if readers.is_empty() {
        return;
    }
    let known = known(rows);
    for (process, home) in &mut readers {
        *home = find(*process, rows, &others, &known);
    }
    let lost = readers.values().filter(|home| home.is_none()).count();
    rows.retain(|row| readers.get(&row.process).is_none_or(Option::is_some));
    for row in rows.iter_mut() {
        if let Some(Some(home)) = readers.get(&row.process) {
            home.complete(&mut row.act);
        }
    }
    if lost > 0 {
        open.push(json!({"code": "partition-not-named", "message": format!(
            "{lost} of the consumers do not print the topic and partition of their records, and these cannot be inferred. Give a console \
             consumer --property print.partition=true, and kafka-dump-log the whole path.")}));
    }
}

fn known(rows: &[Row]) -> Known {
    let mut known = Known::default();
    let mut add = |key: &Scalar, offset: i64, value: &Scalar| {
        if !is_unnamed(key) {
            let places = known.entry(key.clone()).or_default();
            places.entry(offset).or_insert_with(|| value.clone());
        }
    };
    for row in rows {
        match &row.act {
            Act::Send { key, value, offset: Some(offset), .. } => add(key, *offset, value),
            Act::Poll(records) => records.iter().for_each(|r| add(&r.0, r.1, &r.2)),
            _ => {}
        }
    }
    known
}

/// Infers this reader's location from those of others; `None` if that is impossible.
fn find(process: u32, rows: &[Row], others: &BTreeSet<Scalar>, known: &Known) -> Option<Home> {
    let acts = || rows.iter().filter(|row| row.process == process).map(|row| &row.act);
    let printed = acts().find_map(|act| match act {
        Act::Count(spans) => spans.first().map(|span| &span.0),
        Act::Poll(records) => records.first().map(|record| &record.0),
        _ => None,
    });
    let is_placed = parts(printed?)?.1 != NO_PARTITION.to_string();
    let records = acts().flat_map(|act| match act {
        Act::Poll(records) => records.as_slice(),
        _ => &[],
    });
    let records: Vec<_> = records.take(SHOWN_MAX).collect();
    let name = |(topic, partition): (&str, &str)| {
        (topic.to_owned(), (!is_placed).then(|| partition.to_owned()))
    };
    let mut names: BTreeSet<Name> = others.iter().filter_map(parts).map(name).collect();
    if names.is_empty() {
        names.insert(name(("topic", "0")));
    }
    let mut homes: Vec<(usize, Home)> = Vec::new();
    let (mut stated, mut explained) = (false, vec![false; records.len()]);
    for name in names {
        for column in (0..COLUMNS_MAX).map(Column::At) {
            let home = Home { name: name.clone(), column };
            let fits = home.fits(&records, known);
            stated |= fits.iter().any(Option::is_some);
            let fitting = || fits.iter().map(|fits| *fits == Some(true));
            explained.iter_mut().zip(fitting()).for_each(|(any, fits)| *any |= fits);
            homes.push((fitting().filter(|fits| *fits).count(), home));
        }
    }
    let most = homes.iter().map(|(fits, _)| *fits).max()?;
    homes.retain(|(fits, _)| *fits == most);
    let (_, home) = homes.swap_remove(0);
    let column = match most {
        0 if stated => Column::Missing,
        0 => Column::Last,
        _ => home.column,
    };
    // It reads several partitions if one alone does not explain what several do.
    let is_one = explained.into_iter().filter(|fits| *fits).count() == most;
    let is_alone = is_one && homes.iter().all(|(_, other)| other.name == home.name);
    is_alone.then_some(Home { column, ..home })
}

/// Splits the records of readers whose lines show no polls. If one skipped a record that another received, a group may have
/// revoked the partition and reassigned it. From then on it counts as another reader, since a third one may have had the
/// partition meanwhile. But readers that received the same records may also have read independently.
pub(super) fn split_polls(logs: &mut Logs, open: &mut Vec<Value>) {
    let stated = logs.rows.iter().filter(|row| matches!(row.act, Act::Subscribe(_)));
    let stated: BTreeSet<u32> =
        stated.map(|row| row.process).chain(logs.sharing.iter().copied()).collect();
    let is_silent = |row: &Row| matches!(row.act, Act::Poll(_)) && !stated.contains(&row.process);
    if !logs.rows.iter().any(is_silent) {
        return;
    }
    let mut given: FxHashMap<Scalar, Vec<i64>> = FxHashMap::default();
    for row in &logs.rows {
        let Act::Poll(records) = &row.act else { continue };
        for (key, offset, _) in records {
            match given.get_mut(key) {
                Some(offsets) => offsets.push(*offset),
                None => drop(given.insert(key.clone(), vec![*offset])),
            }
        }
    }
    given.values_mut().for_each(|offsets| offsets.sort_unstable());
    let mut now: FxHashMap<u32, u32> = FxHashMap::default();
    let mut missed = 0u64;
    let rows = std::mem::take(&mut logs.rows);
    for row in rows {
        match row.act {
            Act::Poll(records) if !stated.contains(&row.process) => {
                let mut process = *now.get(&row.process).unwrap_or(&row.process);
                let polls = split(records, &given);
                let ends = polls.windows(2).map(|pair| (pair[0].last(), pair[1].first()));
                let are_shared = |(one, other)| is_shared(one, &given) && is_shared(other, &given);
                missed += ends.filter(|ends| are_shared(*ends)).count() as u64;
                for (n, records) in polls.into_iter().enumerate() {
                    if n > 0 {
                        process = logs.processes;
                        logs.processes += 1;
                        now.insert(row.process, process);
                    }
                    logs.rows.push(Row { act: Act::Poll(records), process, ..row });
                }
            }
            act => logs.rows.push(Row { act, ..row }),
        }
    }
    if missed > 0 {
        let places = if missed == 1 { "one place".into() } else { format!("{missed} places") };
        open.push(json!({"code": "missed-by-one-reader", "message": format!(
            "In {places} a reader skipped records that another one received, although both received the surrounding ones. If they are \
             members of one group, it may have moved the partition; if each read alone, records were missing.")}));
    }
}

/// Whether several readers received this record.
fn is_shared(record: Option<&(Scalar, i64, Scalar)>, given: &FxHashMap<Scalar, Vec<i64>>) -> bool {
    record.is_some_and(|(key, offset, _)| {
        let offsets = given.get(key).map(Vec::as_slice).unwrap_or_default();
        let first = offsets.partition_point(|at| at < offset);
        offsets.get(first + 1) == Some(offset)
    })
}

type Records = Vec<(Scalar, i64, Scalar)>;

fn split(records: Records, given: &FxHashMap<Scalar, Vec<i64>>) -> Vec<Records> {
    let mut polls = vec![Records::new()];
    let mut last: FxHashMap<Scalar, i64> = FxHashMap::default();
    for record in records {
        let (key, offset, _) = &record;
        let before = match last.get_mut(key) {
            Some(before) => std::mem::replace(before, *offset),
            None => last.insert(key.clone(), *offset).unwrap_or(i64::MAX),
        };
        if before < offset.saturating_sub(1)
            && let Some(given) = given.get(key)
            && given.get(given.partition_point(|at| *at <= before)).is_some_and(|at| at < offset)
        {
            polls.push(Records::new());
        }
        if let Some(poll) = polls.last_mut() {
            poll.push(record);
        }
    }
    polls
}
