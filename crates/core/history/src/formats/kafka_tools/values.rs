//! Decides which printed values count. A record is known by its offset: it takes the value that more trustworthy files have there, unless
//! its own demonstrably is its bytes.

use super::seen::{Fidelity, NULL, Place, Printer, Seen};
use super::source::NOBODY;
use super::{Act, Logs, Row};
use crate::event::{OpError, Scalar};
use crate::formats::reading::{Reading, Role};
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// What printed a value, and its source.
type Origin = (Printer, usize);

/// The values that count at each place, each with what printed it and how well.
type Known = FxHashMap<Place, Vec<(Scalar, Origin, Fidelity)>>;

/// More values at one offset prove nothing further.
const VALUES_MAX: usize = 8;

/// What was acknowledged at each place, and the values that are known to be at no other.
fn sends(rows: &[Row]) -> (Known, FxHashSet<Scalar>) {
    let (mut known, mut sent) = (Known::default(), FxHashSet::default());
    for row in rows {
        let Act::Send { key, value, offset, error } = &row.act else { continue };
        if let Some(offset) = offset {
            let there = known.entry((key.clone(), *offset)).or_default();
            there.truncate(VALUES_MAX);
            there.insert(0, (value.clone(), (Printer::Producer, NOBODY), Fidelity::Bytes));
        }
        if offset.is_some() || error.as_ref().is_some_and(OpError::rules_out) {
            sent.insert(value.clone());
        }
    }
    (known, sent)
}

/// Stops trusting a reader that differs from another at every offset that they share: it may encode its values, as a REST proxy does, or
/// have read another cluster.
fn doubt_strangers(logs: &mut Logs) {
    let Logs { rows, source_of, sources, .. } = logs;
    let mut known: FxHashMap<(&Scalar, i64), Vec<(Origin, &Scalar)>> = FxHashMap::default();
    // How many offsets two origins share, and whether they agree at any.
    let mut pairs: BTreeMap<[Origin; 2], (u64, bool)> = BTreeMap::new();
    // These are the same in any encoding.
    let blanks = [NULL, ""].map(Scalar::from);
    for row in rows.iter() {
        let sent = match &row.act {
            Act::Send { key, value, offset: Some(at), .. } => {
                Some(((key, *at), Printer::Producer, value))
            }
            _ => None,
        };
        let read = row.records().iter().filter(|seen| seen.fidelity == Fidelity::Bytes);
        let read = read.map(|seen| ((&seen.key, seen.offset), seen.by, &seen.value));
        for (place, by, value) in read.chain(sent).filter(|(.., value)| !blanks.contains(value)) {
            let (own, there) =
                ((by, source_of[row.process as usize]), known.entry(place).or_default());
            for (other, theirs) in there.iter().filter(|(other, _)| *other != own) {
                let (shared, agree) = pairs.entry([own.min(*other), own.max(*other)]).or_default();
                (*shared, *agree) = (*shared + 1, *agree || *theirs == value);
            }
            if there.len() < VALUES_MAX && !there.contains(&(own, value)) {
                there.push((own, value));
            }
        }
    }
    let is_sender = |(by, source): Origin| {
        by == Printer::Producer || sources[source].role == Some(Role::Producer)
    };
    let stranger = |([one, other], (shared, agree)): ([Origin; 2], (u64, bool))| {
        // Any JSON with a place and a value is taken for rpk's. The lines of Kafka's own programs cannot be mistaken.
        let guessed =
            [one, other].into_iter().find(|(by, _)| *by == Printer::Rpk && one.0 != other.0);
        let of_readers = [other, one].into_iter().find(|(by, _)| {
            shared > 1
                && !is_sender(one)
                && !is_sender(other)
                && matches!(by, Printer::Kcat | Printer::Rpk | Printer::Console)
        });
        guessed.or(of_readers).filter(|_| !agree)
    };
    let strangers = BTreeSet::from_iter(pairs.into_iter().filter_map(stranger));
    for row in rows.iter_mut().take_while(|_| !strangers.is_empty()) {
        let (Act::Poll(records), source) = (&mut row.act, source_of[row.process as usize]) else {
            continue;
        };
        for seen in records.iter_mut().filter(|seen| seen.fidelity == Fidelity::Bytes) {
            if strangers.contains(&(seen.by, source)) {
                seen.fidelity = Fidelity::Unsure;
            }
        }
    }
}

/// Whether a file was taken for the output of a tool that another one may resemble.
fn may_be_mistaken(logs: &Logs) -> bool {
    let mut printers = logs.sources.iter().flat_map(|source| &source.printers);
    printers.any(|by| matches!(by, Printer::Kcat | Printer::Rpk | Printer::Console))
}

/// The records that were read, by their fidelity and their source.
fn by_reader<'r>(
    rows: &'r mut [Row],
    source_of: &[usize],
) -> BTreeMap<(Fidelity, usize), Vec<&'r mut Seen>> {
    let mut readers: BTreeMap<(Fidelity, usize), Vec<&mut Seen>> = BTreeMap::new();
    for row in rows {
        let (Act::Poll(records), source) = (&mut row.act, source_of[row.process as usize]) else {
            continue;
        };
        records
            .iter_mut()
            .for_each(|seen| readers.entry((seen.fidelity, source)).or_default().push(seen));
    }
    readers
}

/// Gives each record the value that counts. With `whole_values` the user vouches for those of which nothing tells.
pub(super) fn resolve(logs: &mut Logs, Reading { whole_values, patterns, .. }: &Reading) {
    let whole_values = *whole_values;
    if !whole_values && may_be_mistaken(logs) {
        doubt_strangers(logs);
    }
    let Logs { rows, source_of, sources, .. } = logs;
    if rows.iter().flat_map(Row::records).all(|seen| seen.fidelity == Fidelity::Bytes) {
        return;
    }
    let (mut known, sent) = sends(rows);
    let (mut doubts, mut compared) = (BTreeMap::new(), BTreeSet::new());
    for ((fidelity, source), records) in by_reader(rows, source_of) {
        let agrees = |seen: &&mut Seen| {
            Some(known.get(&seen.place())?.iter().any(|(value, ..)| *value == seen.value))
        };
        let (same, other): (Vec<bool>, Vec<bool>) =
            records.iter().filter_map(agrees).partition(|is| *is);
        let is_proof = match fidelity {
            Fidelity::Bytes => true,
            Fidelity::Likely => whole_values || same.len() >= other.len().max(1),
            Fidelity::Unsure => whole_values,
            _ => false,
        };
        compared.extend((is_proof || !same.is_empty()).then_some(source));
        // However a tool converts values, it prints one record alike each time.
        let is_uniform = patterns.len() == 1
            && fidelity < Fidelity::Rendered
            && !sources[source].is_application(Printer::Formatted);
        for seen in records {
            let there = known.entry(seen.place()).or_default();
            match there.first() {
                _ if fidelity < Fidelity::Missing
                    && there.iter().any(|(value, ..)| *value == seen.value) =>
                {
                    continue;
                }
                Some((.., Fidelity::Bytes)) if is_proof => {}
                Some((.., Fidelity::Likely | Fidelity::Unsure)) if is_proof && whole_values => {}
                Some((_, (Printer::Formatted, own), _))
                    if is_uniform && *own == source && seen.by == Printer::Formatted => {}
                Some((_, (by, _), Fidelity::Binary))
                    if *by == seen.by && fidelity == Fidelity::Binary => {}
                Some((value, _, known)) => {
                    if matches!(fidelity, Fidelity::Likely | Fidelity::Unsure)
                        && *known != Fidelity::Binary
                    {
                        doubts.entry(source).or_insert((seen.place(), 0u64)).1 += 1;
                    }
                    seen.value = value.clone();
                    continue;
                }
                // A text that only looks like a record that was sent must not count as its copy.
                None if fidelity == Fidelity::Missing
                    || (!is_proof && sent.contains(&seen.value)) =>
                {
                    seen.value = format!("{}@{}", seen.value, seen.offset).into();
                }
                None => {}
            }
            there.truncate(VALUES_MAX);
            there.push((
                seen.value.clone(),
                (seen.by, source),
                if is_proof { Fidelity::Bytes } else { fidelity },
            ));
        }
    }
    for (at, source) in logs.sources.iter_mut().enumerate() {
        source.is_by_offset = !compared.contains(&at);
    }
    ask(logs, doubts);
}

/// Leaves open the values that differ and may have been converted: by source the first place, and their number.
fn ask(logs: &mut Logs, mut doubts: BTreeMap<usize, (Place, u64)>) {
    if let Some((source, ((key, offset), records))) = doubts.pop_first() {
        let name = &logs.sources[source].name;
        let message = format!(
            "For {records} of the records in {name}, the first at offset {offset} of {key}, another value was seen at the same offset: it was \
             converted or encoded when it was printed, it is of another cluster, or the record was replaced. If the values are the bytes of one \
             topic's records, say so with --assume whole-values."
        );
        logs.ask("values-differ", message);
    }
}

/// Turns the records of the files that list acknowledgements into sends. Callbacks log in any order, so they are sorted.
pub(super) fn turn_into_sends(logs: &mut Logs) {
    let mut sent: BTreeSet<(usize, Place, Scalar)> = BTreeSet::new();
    let Logs { rows, sources, source_of, keyed, .. } = logs;
    rows.retain(|row| {
        let source = source_of[row.process as usize];
        let is_sent = sources[source].role == Some(Role::Producer) && !row.records().is_empty();
        for seen in row.records().iter().filter(|_| is_sent) {
            keyed.extend(seen.record_key.as_ref().map(|name| (seen.place(), name.to_string())));
            sent.insert((source, seen.place(), seen.value.clone()));
        }
        !is_sent
    });
    let mut producers: BTreeMap<usize, u32> = BTreeMap::new();
    let send = |(source, (key, offset), value): (usize, Place, Scalar)| {
        let process = *producers.entry(source).or_insert_with(|| logs.process(source));
        Row {
            time: None,
            process,
            act: Act::Send { key, value, offset: Some(offset), error: None },
        }
    };
    let sends: Vec<Row> = sent.into_iter().map(send).collect();
    logs.rows.splice(..0, sends);
}
