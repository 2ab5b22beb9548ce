//! Readers whose output omits a record's position.
//!
//! A console consumer does not print its topic, prints its partition only on request, and may print headers and a key before
//! the value. These are inferred as the best match with what was acknowledged and what others read, once for all lines of a
//! reader.

use super::line::{NO_PARTITION, UNNAMED};
use super::seen::{Fidelity, Printer, Seen, first_line, named};
use super::{Act, Logs};
use crate::event::Scalar;
use crate::formats::reading::Role;
use rustc_hash::FxHashMap;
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
        Act::Poll(records) => Box::new(records.iter_mut().map(|r| &mut r.key)),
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

pub(super) fn is_unnamed(key: &Scalar) -> bool {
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

    fn value(&self, seen: &Seen) -> Scalar {
        let (Scalar::Str(_), Printer::Console) = (&seen.value, seen.by) else {
            return seen.value.clone();
        };
        let value = match self.column {
            Column::At(n) => seen.values().nth(n),
            _ => seen.values().next_back().map(|rest| {
                let first = rest.lines().next().unwrap_or_default();
                &rest[first.rfind('\t').map_or(0, |at| at + 1)..]
            }),
        };
        named(value.unwrap_or_default())
    }

    /// For each of these records whether it is what others say of its place, if they say anything. Values are not yet whole.
    fn fits(&self, records: &[Seen], known: &Known) -> Vec<Option<bool>> {
        let there = |seen: &Seen| known.get(&self.key(&seen.key))?.get(&seen.offset);
        records
            .iter()
            .map(|seen| Some(first_line(there(seen)?) == first_line(&self.value(seen))))
            .collect()
    }

    /// Fills in the names that the row lacks.
    fn complete(&self, act: &mut Act) {
        if let Act::Poll(records) = act {
            let is_console = records.iter().all(|seen| seen.by == Printer::Console);
            if is_console && matches!(self.column, Column::Missing) {
                *act =
                    Act::Count(records.drain(..).map(|r| (r.key, r.offset, r.offset, 1)).collect());
            } else {
                records.iter_mut().for_each(|record| record.value = self.value(record));
            }
        }
        keys(act).filter(|key| is_unnamed(key)).for_each(|key| *key = self.key(key));
    }
}

/// Infers the location of readers that do not print it, and drops those that fit nowhere or in several places.
pub(super) fn name_places(logs: &mut Logs) {
    // The first key that each reader printed, and some of its records.
    let mut readers: BTreeMap<u32, (Scalar, Vec<Seen>)> = BTreeMap::new();
    let dumped = logs.listings.iter().map(|listing| listing.key.clone());
    let (unnamed, mut others): (BTreeSet<Scalar>, BTreeSet<Scalar>) = dumped.partition(is_unnamed);
    for row in &mut logs.rows {
        // A record that was given up on has only its topic.
        let is_whole = !matches!(row.act, Act::Send { error: Some(_), .. });
        for key in keys(&mut row.act).filter(|_| is_whole) {
            if is_unnamed(key) {
                readers.entry(row.process).or_insert_with(|| (key.clone(), Vec::new()));
            } else if !others.contains(key) && parts(key).is_some() {
                others.insert(key.clone());
            }
        }
        if let Some((_, shown)) = readers.get_mut(&row.process) {
            shown.extend(row.records().iter().take(SHOWN_MAX - shown.len()).cloned());
        }
    }
    if readers.is_empty() && unnamed.is_empty() {
        return;
    }
    let known = known(logs);
    let home = |(process, (key, shown)): (u32, (Scalar, Vec<Seen>))| {
        (process, find(&key, &shown, &others, &known))
    };
    let mut homes: BTreeMap<u32, Option<Home>> = readers.into_iter().map(home).collect();
    homes.extend(of_several_logs(logs, &homes, &known).into_iter().map(|process| (process, None)));
    doubt_columns(logs, &homes);
    let mut lost = homes.values().filter(|home| home.is_none()).count();
    logs.rows.retain_mut(|row| match homes.get(&row.process) {
        Some(home) => home.as_ref().map(|home| home.complete(&mut row.act)).is_some(),
        None => true,
    });
    logs.listings.retain_mut(|listing| {
        if is_unnamed(&listing.key) {
            let records = listing.batches.iter().flat_map(|listed| &listed.records);
            let shown: Vec<Seen> = records.take(SHOWN_MAX).cloned().collect();
            let Some(home) = find(&listing.key, &shown, &others, &known) else {
                lost += 1;
                return false;
            };
            listing.key = home.key(&listing.key);
        }
        true
    });
    if lost > 0 {
        logs.ask("partition-not-named", format!(
            "For {lost} of the consumers, the topic and partition of the records are not printed and cannot be inferred. Give a console \
             consumer one topic and --property print.partition=true, and kafka-dump-log the whole path."));
    }
}

/// The readers that contradict themselves or one another at more offsets than they agree on: they printed several logs.
fn of_several_logs(logs: &Logs, homes: &BTreeMap<u32, Option<Home>>, known: &Known) -> Vec<u32> {
    let (mut values, mut balances) = (FxHashMap::default(), BTreeMap::<u32, i64>::new());
    for row in logs.rows.iter().filter(|row| logs.source(row.process).role != Some(Role::Topic)) {
        let Some(Some(home)) = homes.get(&row.process) else { continue };
        for seen in row.records().iter().filter(|seen| seen.fidelity <= Fidelity::Likely) {
            let (key, value) = (home.key(&seen.key), first_line(&home.value(seen)));
            // Where other files name the log, each reader was matched with those.
            let own = known.contains_key(&key).then_some(row.process);
            if let Some(before) = values.insert((own, key, seen.offset), value.clone()) {
                *balances.entry(row.process).or_default() += if before == value { 1 } else { -1 };
            }
        }
    }
    balances.into_iter().filter(|(_, balance)| *balance < 0).map(|(process, _)| process).collect()
}

/// Asks where readers agree only in the last of equally many columns. Nothing shows that the others are headers and a key.
fn doubt_columns(logs: &mut Logs, homes: &BTreeMap<u32, Option<Home>>) {
    let mut texts = FxHashMap::default();
    let place = logs.rows.iter().find_map(|row| {
        let home =
            homes.get(&row.process)?.as_ref().filter(|home| matches!(home.column, Column::Last))?;
        row.records().iter().filter(|seen| seen.by == Printer::Console).find_map(|seen| {
            let (place, text) =
                ((home.key(&seen.key), seen.offset), first_line(&seen.value).to_string());
            let last = (
                place.clone(),
                text.matches('\t').count(),
                seen.keys().count(),
                first_line(&home.value(seen)),
            );
            (*texts.entry(last).or_insert_with(|| text.clone()) != text).then_some(place)
        })
    });
    if let Some((key, offset)) = place {
        logs.ask("values-not-delimited", format!(
            "At offset {offset} of {key}, the lines of console consumers agree only in their last column, and they do not show where a value \
             begins. Print the records as JSON, as kcat -J does."));
    }
}

/// Asks about dumps whose folders name different partitions although they share a batch: segments were copied to folders such as `broker-1`.
pub(super) fn doubt_folders(logs: &mut Logs) {
    let mut batches = FxHashMap::default();
    // A producer may write the same batch to several partitions. Then a client names them, or the user vouches for them.
    let named: BTreeSet<Scalar> =
        logs.rows.iter_mut().flat_map(|row| keys(&mut row.act)).map(|key| key.clone()).collect();
    let mut listings = logs.listings.iter().filter(|one| {
        !named.contains(&one.key)
            && !is_unnamed(&one.key)
            && logs.sources[one.source].role.is_none()
    });
    // Partitions are numbered from 0. Without that one, batches of the same producer, sequence number and time count whatever they hold.
    let may_be_brokers = !logs.listings.iter().any(|one| one.key.to_string().ends_with("-0"));
    let copy = listings.find_map(|listing| {
        let mut own = listing.batches.iter().filter(|listed| !listed.batch.control);
        own.find_map(|listed| {
            let batch = &listed.batch;
            let content = if may_be_brokers && batch.timestamp.is_some() {
                (batch.producer, batch.sequence)
            } else {
                (None, Some(listed.crc?))
            };
            let other = batches.insert((batch.first, batch.timestamp, content), &listing.key)?;
            (*other != listing.key).then(|| format!("{other} and {}", listing.key))
        })
    });
    if let Some(both) = copy {
        logs.ask("partition-not-named", format!(
            "The folders {both} hold the same batch, so they may be replicas of one partition. Dump segments in folders that are named \
             TOPIC-PARTITION; if these are, say --role FILE=topic."));
    }
}

fn known(logs: &Logs) -> Known {
    let mut known = Known::default();
    let mut add = |key: &Scalar, offset: i64, value: &Scalar| {
        if !is_unnamed(key) {
            let places = known.entry(key.clone()).or_default();
            places.entry(offset).or_insert_with(|| value.clone());
        }
    };
    let is_shown =
        |seen: &&Seen| seen.fidelity < Fidelity::Rendered && seen.fidelity != Fidelity::Binary;
    for row in &logs.rows {
        if let Act::Send { key, value, offset: Some(offset), .. } = &row.act {
            add(key, *offset, value);
        }
        row.records().iter().filter(is_shown).for_each(|r| add(&r.key, r.offset, &r.value));
    }
    for listing in &logs.listings {
        let records = listing.batches.iter().flat_map(|listed| &listed.records);
        records.filter(is_shown).for_each(|r| add(&listing.key, r.offset, &r.value));
    }
    known
}

/// Infers the location of a reader that printed this key and these records from those of others; `None` if that is impossible.
fn find(
    printed: &Scalar,
    records: &[Seen],
    others: &BTreeSet<Scalar>,
    known: &Known,
) -> Option<Home> {
    let is_placed = parts(printed)?.1 != NO_PARTITION.to_string();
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
            let fits = home.fits(records, known);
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
