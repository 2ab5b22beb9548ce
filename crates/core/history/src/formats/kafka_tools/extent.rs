//! Where values end. JSON, CSV and a stated size delimit a value. In plain text it may go on in the following lines, which may as well be
//! anything else that was printed. Such a value is confirmed by one that is delimited, or by the same lines in another file. Where only the
//! first lines agree, the verdict is unknown.

use super::seen::{Fidelity, Place, Seen, first_line, named};
use super::{Act, Logs};
use crate::event::Scalar;
use rustc_hash::FxHashMap;

/// More values with the same first line at one offset prove nothing further.
const VALUES_MAX: usize = 8;

/// What the lines after a record probably are.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Likely {
    /// The rest of its value.
    #[default]
    Value,
    /// What followed the last record in a file whose other values are single lines.
    Ending,
    /// Messages and commands.
    Other,
}

/// The lines between a record in plain text and the next one.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Rest {
    pub(super) lines: Vec<String>,
    pub(super) likely: Likely,
}

/// A value that some file has at a place.
struct Value {
    name: Scalar,
    /// The size of a value that is delimited and exact.
    size: Option<usize>,
    /// The lines after it that were not counted as a part of it.
    aside: Option<Rest>,
}

/// The records of readers and dumps, each with its place and its source.
fn records(logs: &mut Logs) -> impl Iterator<Item = (Place, usize, &mut Seen)> {
    let Logs { rows, listings, source_of, .. } = logs;
    let read = rows.iter_mut().flat_map(|row| {
        let source = source_of[row.process as usize];
        let records =
            if let Act::Poll(records) = &mut row.act { &mut records[..] } else { &mut [] };
        records.iter_mut().map(move |seen| (seen.place(), source, seen))
    });
    let dumped = listings.iter_mut().flat_map(|listing| {
        let (key, source) = (&listing.key, listing.source);
        let records = listing.batches.iter_mut().flat_map(|listed| &mut listed.records);
        records.map(move |seen| ((key.clone(), seen.offset), source, seen))
    });
    dumped.chain(read).filter(|(.., seen)| seen.fidelity < Fidelity::Missing)
}

/// Gives each record its whole value, and asks where that is not known. With `whole_values` the user vouches for the lines.
pub(super) fn complete(logs: &mut Logs, whole_values: bool) {
    let has_lines = |value: &Scalar| matches!(value, Scalar::Str(text) if text.contains('\n'));
    let is_plain = |seen: &Seen| {
        !has_lines(&seen.value)
            && !seen.ends_in_space
            && seen.rest.as_ref().is_none_or(|rest| rest.lines.is_empty())
    };
    let mut known: FxHashMap<Place, Vec<Value>> = FxHashMap::default();
    let odd = records(logs).filter(|(.., seen)| !is_plain(seen));
    known.extend(odd.map(|(place, ..)| (place, Vec::new())));
    for row in &logs.rows {
        let Act::Send { key, value, offset: Some(offset), .. } = &row.act else { continue };
        let place = (key.clone(), *offset);
        if has_lines(value) || known.contains_key(&place) {
            known.entry(place).or_default().push(Value {
                name: value.clone(),
                size: None,
                aside: None,
            });
        }
    }
    if known.is_empty() {
        return;
    }
    let is_delimited = |seen: &Seen| seen.rest.is_none() && seen.fidelity < Fidelity::Rendered;
    for (place, _, seen) in records(logs).filter(|(.., seen)| is_delimited(seen)) {
        known.get_mut(&place).into_iter().for_each(|there| add_delimited(there, seen));
    }
    let mut doubts = Vec::new();
    for (place, source, seen) in records(logs) {
        let (Some(there), Some(rest)) = (known.get_mut(&place), seen.rest.take()) else { continue };
        if !add_undelimited(there, seen, *rest, whole_values) {
            doubts.push((source, place));
        }
    }
    if let Some((source, (key, offset))) = doubts.iter().min() {
        let message = format!(
            "{} does not show where its values end, and for {} of its records, the first at offset {offset} of {key}, only the first line of \
             the value agrees with what was seen there before. Print the records as JSON, as kcat -J does. If the lines after each record are \
             the rest of its value, say so with --assume whole-values.",
            logs.sources[*source].name,
            doubts.iter().filter(|(own, _)| own == source).count()
        );
        logs.ask("values-not-delimited", message);
    }
}

/// Names lack trailing white space, which plain text loses. Exact values that differ only in that get names of their own.
fn add_delimited(there: &mut Vec<Value>, seen: &mut Seen) {
    let size = seen.size.filter(|_| seen.is_exact);
    let other = there.iter().find(|one| one.name == seen.value && one.size.is_some());
    if let Some((size, _)) = size.zip(other).filter(|(size, other)| other.size != Some(*size)) {
        seen.value = format!("{} ({size} bytes)", seen.value).into();
    }
    if there.len() < VALUES_MAX {
        there.push(Value { name: seen.value.clone(), size, aside: None });
    }
}

/// Gives the record the value that its lines confirm, or else its own. Returns false if it only begins like another value.
fn add_undelimited(
    there: &mut Vec<Value>,
    seen: &mut Seen,
    rest: Rest,
    whole_values: bool,
) -> bool {
    let first = seen.value.to_string();
    let joined = |lines: usize| {
        let all = [&first].into_iter().chain(rest.lines.iter().take(lines));
        named(&Vec::from_iter(all.map(String::as_str)).join("\n"))
    };
    let (all, is_part) = (joined(usize::MAX), rest.likely == Likely::Value);
    let is_confirmed = |one: &&Value| {
        let is_beginning =
            !is_part && one.name == joined(one.name.to_string().matches('\n').count());
        // Two files that end in different lines may end in different values.
        let is_contradicted = one.aside.as_ref().is_some_and(|aside| {
            [aside.likely, rest.likely] == [Likely::Ending; 2] && aside.lines != rest.lines
        });
        let has_same_lines = one.name == seen.value
            && one.aside.as_ref().is_some_and(|aside| aside.lines == rest.lines);
        has_same_lines || ((one.name == all || is_beginning) && !is_contradicted)
    };
    if let Some(one) = there.iter().find(is_confirmed) {
        seen.value = one.name.clone();
        return true;
    }
    let alike = there.iter().find(|one| first_line(&one.name) == first_line(&seen.value));
    if let Some(one) = alike.filter(|_| !whole_values) {
        seen.value = one.name.clone();
        return false;
    }
    if is_part || (alike.is_some() && rest.likely == Likely::Ending) {
        seen.value = all;
    }
    if there.len() < VALUES_MAX && seen.fidelity < Fidelity::Rendered {
        let aside = (!is_part).then_some(rest);
        there.push(Value { name: seen.value.clone(), size: None, aside });
    }
    true
}
