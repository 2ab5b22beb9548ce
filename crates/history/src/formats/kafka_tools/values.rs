//! Decides which printed values count. A record is known by its offset: it takes the value that more trustworthy files have there, unless
//! its own demonstrably is its bytes.

use super::seen::{Fidelity, Place, Printer, Seen};
use super::{Act, Logs, Row};
use crate::event::{OpError, Scalar};
use crate::formats::reading::Role;
use rustc_hash::{FxHashMap, FxHashSet};
use std::collections::{BTreeMap, BTreeSet};

/// The values that count at each place, each with what printed it and how well.
type Known = FxHashMap<Place, Vec<(Scalar, Printer, Fidelity)>>;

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
            there.insert(0, (value.clone(), Printer::Producer, Fidelity::Bytes));
        }
        if offset.is_some() || error.as_ref().is_some_and(OpError::rules_out) {
            sent.insert(value.clone());
        }
    }
    (known, sent)
}

/// Gives each record the value that counts. With `whole_values` the user vouches for those of which nothing tells.
pub(super) fn resolve(logs: &mut Logs, whole_values: bool) {
    let Logs { rows, source_of, .. } = logs;
    if rows.iter().flat_map(Row::records).all(|seen| seen.fidelity == Fidelity::Bytes) {
        return;
    }
    let (mut known, sent) = sends(rows);
    let mut readers: BTreeMap<(Fidelity, usize), Vec<&mut Seen>> = BTreeMap::new();
    for row in rows {
        let (Act::Poll(records), source) = (&mut row.act, source_of[row.process as usize]) else {
            continue;
        };
        records
            .iter_mut()
            .for_each(|seen| readers.entry((seen.fidelity, source)).or_default().push(seen));
    }
    let (mut doubts, mut compared) = (BTreeMap::new(), BTreeSet::new());
    for ((fidelity, source), records) in readers {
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
                Some((_, by, Fidelity::Binary))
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
                seen.by,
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
            "For {records} of the records in {name}, the first at offset {offset} of {key}, other files have another value: it was converted \
             when it was printed, or the record was replaced. If the values are the records' bytes, say so with --assume whole-values."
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
