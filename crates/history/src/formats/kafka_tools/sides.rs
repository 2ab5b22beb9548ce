//! Reads what was sent and what was received as two lists of ids, for a comparison that needs no offsets.
//!
//! The history has a send for each record of one side and a poll for each of the other. Its keys are partitions or, where a file does not
//! name these, files. Each has its records in their order.

use super::cells::{NO_OFFSET, without_decimals};
use super::files::Files;
use super::ids::Id;
use super::line::{NO_PARTITION, UNNAMED, key};
use super::seen::{Fidelity, Printer};
use super::source::NOBODY;
use super::{Act, Logs, dump, stored};
use crate::columns::{History, HistoryBuilder};
use crate::event::{Event, F, Kind, Mop, Payload, Process, Record, Scalar};
use crate::formats::accounts::short_names;
use crate::formats::reading::Reading;
use crate::formats::{OPEN, Sources};
use crate::header::Header;
use crate::jsonl::ReadOptions;
use crate::printed::{FILES, FileAccount, SIDES, Sides};
use crate::read_error::{ReadError, ReadErrorKind, excerpt};
use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::{Map, Value, json};

/// How many lines at either end of a list may be a title or a total.
const MARGIN: usize = 3;

/// A record of one side.
#[derive(Debug)]
struct Item {
    key: Scalar,
    offset: Option<i64>,
    id: String,
    kind: Kind,
    /// Whether it is a line at either end of a list, or one of the last rows of a table.
    is_marginal: bool,
}

#[derive(Debug, Default)]
struct Side {
    items: Vec<Item>,
    accounts: Vec<FileAccount>,
    open: Vec<Value>,
    torn: u64,
}

/// Reads the files of the sending and of the receiving side, each with where its records have their ids. Without `promised`, every record
/// must arrive exactly once, and in order if both sides have offsets.
///
/// # Errors
/// Names the file that cannot be read or has no ids, and the option that would help.
pub fn read_sides(
    sides: [(&mut Sources<'_>, &Id); 2],
    promised: Option<Sides>,
    reading: &Reading,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let paths: Vec<&str> = sides.iter().flat_map(|(files, _)| files.iter().map(|f| f.0)).collect();
    let (names, all) = (short_names(&paths), paths.join(", "));
    let [(sent, sent_id), (received, received_id)] = sides;
    let mut first = Files::new(reading, options, Some(sent_id));
    let one = side(&mut first, sent, &names, sent_id, F::Send)?;
    let mut second = Files::new(reading, options, Some(received_id));
    second.applied = first.applied;
    let mut other = side(&mut second, received, &names[sent.len()..], received_id, F::Poll)?;
    second.check_applied(&all)?;
    respell(&one.items, &mut other.items).map_err(|why| why.of_file(&all))?;
    refuse_titles(&one.items, &other.items)?;
    let has_offsets = one
        .items
        .iter()
        .chain(&other.items)
        .all(|item| item.offset.is_some() || item.kind != Kind::Ok);
    let usual = Sides { at_least_once: true, at_most_once: true, order: has_offsets };
    let mut header = Header::default();
    header.other.insert(SIDES.into(), json!(promised.unwrap_or(usual)));
    header.other.insert(FILES.into(), json!([one.accounts, other.accounts].concat()));
    header.other.insert(OPEN.into(), json!([one.open, other.open].concat()));
    let mut builder = HistoryBuilder::new(header);
    for (process, f, items) in [(0, F::Send, one.items), (1, F::Poll, other.items)] {
        for Item { key, offset, id, kind, .. } in items {
            let value = Scalar::from(id);
            let mop = match f {
                F::Send => Mop::Send { key, value, offset: (kind == Kind::Ok).then_some(offset) },
                _ => Mop::Poll(Some(vec![(key, vec![Record { offset, value, meta: None }])])),
            };
            let (process, f, value) =
                (Some(Process::Client(process)), f.clone(), Payload::Mops(vec![mop]));
            builder.push(&Event {
                index: 0,
                time: None,
                process,
                kind,
                f,
                value,
                error: None,
                ext: Map::new(),
            });
        }
    }
    if one.torn + other.torn > 0 {
        builder.mark_torn(one.torn + other.torn);
    }
    Ok(builder.finish())
}

fn side(
    files: &mut Files<'_>,
    sources: &mut Sources<'_>,
    names: &[&str],
    id: &Id,
    f: F,
) -> Result<Side, ReadError> {
    let mut side = Side::default();
    let claim = if f == F::Send { "shows what was sent" } else { "shows what was received" };
    for ((path, source), name) in sources.iter_mut().zip(names) {
        let own = files.logs.sources.len();
        let is_used = files.read((path, name), &mut **source)?;
        let mut accounts = files.logs.accounts(own);
        // Without a pattern, `kcat -e` prints values and its messages.
        let is_list = files.logs.sources[own..].iter().all(|source| source.printers.is_empty());
        let others: Vec<&String> =
            files.logs.sources[own..].iter().flat_map(|source| &source.others).collect();
        if is_list && !others.is_empty() {
            let lines = others.len();
            for (at, line) in others.iter().enumerate() {
                let is_marginal = *id != Id::Line && (at < MARGIN || lines - at <= MARGIN);
                let id = id.in_line(line).map_err(|why| why.of_file(path))?.to_string();
                side.items.push(Item {
                    key: (*name).into(),
                    offset: None,
                    id,
                    kind: Kind::Ok,
                    is_marginal,
                });
            }
            accounts[0].taken_for = "a list of ids".into();
            accounts[0].lines_used += lines as u64;
        } else if !is_used {
            return Err(files.logs.sources[own].complaint().of_file(path));
        }
        accounts.iter_mut().for_each(|one| {
            one.claims = Vec::from_iter((one.lines_used > 0).then(|| claim.into()))
        });
        side.accounts.extend(accounts);
    }
    let logs = &mut files.logs;
    logs.listings = dump::joined(std::mem::take(&mut logs.listings));
    stored::settle(logs);
    let records = records(logs, &f).ok_or_else(|| {
        let advice = "Dump with --print-data-log, and run a verifiable consumer with --verbose";
        let paths: Vec<&str> = sources.iter().map(|(path, _)| *path).collect();
        ReadErrorKind::open("records are counted and not shown, so they have no ids", advice)
            .of_file(&paths.join(", "))
    })?;
    // Whoever names the column has looked at it.
    side.items.extend(
        records
            .into_iter()
            .map(|item| Item { is_marginal: item.is_marginal && *id == Id::Usual, ..item }),
    );
    Ok(Side { open: std::mem::take(&mut logs.open), torn: logs.torn, ..side })
}

/// The records of a side in the order of their partitions; nothing if some have no id.
fn records(logs: &Logs, f: &F) -> Option<Vec<Item>> {
    let nowhere = key(UNNAMED, NO_PARTITION);
    let (mut items, mut known) = (Vec::new(), FxHashSet::default());
    for row in &logs.rows {
        let source = logs.source(row.process);
        let mut add = |key: &Scalar, offset: i64, id: &Scalar, kind: Kind, is_effect: bool| {
            // A record that is read twice is in its topic once, but each row of a sink counts.
            if offset <= NO_OFFSET || is_effect || known.insert((key.clone(), offset, id.clone())) {
                let offset = (offset > NO_OFFSET && *key != nowhere).then_some(offset);
                let key = match key.to_string().replacen(UNNAMED, "topic", 1) {
                    _ if *key == nowhere && logs.source_of[row.process as usize] == NOBODY => {
                        "topic".into()
                    }
                    _ if *key == nowhere => source.name.as_str().into(),
                    named => named.into(),
                };
                items.push(Item { key, offset, id: id.to_string(), kind, is_marginal: false });
            }
        };
        match &row.act {
            Act::Send { key, value, offset, error: None } => {
                add(key, offset.unwrap_or(NO_OFFSET), value, Kind::Ok, false)
            }
            Act::Send { key, value, .. } if *f == F::Send => {
                add(key, NO_OFFSET, value, Kind::Info, false)
            }
            Act::Count(_) => return None,
            _ => {}
        }
        for seen in row.records() {
            if seen.fidelity == Fidelity::Missing && seen.value == "".into() {
                return None;
            }
            let is_effect = *f == F::Poll && seen.by == Printer::Table;
            add(&seen.key, seen.offset, &seen.value, Kind::Ok, is_effect);
        }
    }
    // A table may end in a total.
    let is_table = |name: &Scalar| {
        logs.sources
            .iter()
            .any(|one| one.printers.contains(&Printer::Table) && *name == one.name.as_str().into())
    };
    items.iter_mut().rev().take(MARGIN).for_each(|item| item.is_marginal = is_table(&item.key));
    items.sort_by(|one, other| (&one.key, one.offset).cmp(&(&other.key, other.offset)));
    Some(items)
}

fn ids(items: &[Item]) -> FxHashSet<String> {
    items.iter().map(|item| item.id.clone()).collect()
}

/// Matches `7.0` and `"7"` with `7`, and refuses ids that would match only as numbers or in another letter case.
fn respell(sent: &[Item], received: &mut [Item]) -> Result<(), ReadErrorKind> {
    let plain = |id: &str| {
        let id = id.strip_prefix('"').and_then(|id| id.strip_suffix('"')).unwrap_or(id);
        without_decimals(id).to_owned()
    };
    let loose = |id: &str| match id.replace(',', ".").parse::<f64>() {
        // A float cannot tell longer numbers apart.
        Ok(number) if number.abs() < 1e15 => number.to_string(),
        _ => id.to_lowercase(),
    };
    let (sent_ids, received_ids) = (ids(sent), ids(received));
    let missing = sent.iter().filter(|item| !received_ids.contains(&item.id));
    let missing: FxHashMap<String, &str> =
        missing.map(|item| (loose(&plain(&item.id)), &*item.id)).collect();
    for item in received.iter_mut().filter(|item| !sent_ids.contains(&item.id)) {
        let Some(id) = missing.get(&loose(&plain(&item.id))) else { continue };
        if plain(id) != plain(&item.id) {
            let what = format!(
                "the id {:?} was sent and {:?} received, which may be the same in another spelling",
                excerpt(id).to_string(),
                excerpt(&item.id).to_string()
            );
            return Err(ReadErrorKind::open(
                what,
                "Export the ids of both sides as text, in one spelling",
            ));
        }
        item.id = (*id).to_owned();
    }
    Ok(())
}

/// Refuses a line at an end of a list that was not received and looks unlike all that were: as a title, it would be a missing record.
fn refuse_titles(sent: &[Item], received: &[Item]) -> Result<(), ReadError> {
    let shape = |id: &str| {
        [char::is_numeric, char::is_alphabetic, char::is_whitespace].map(|is| id.contains(is))
    };
    let received = ids(received);
    let (found, missing): (Vec<&Item>, Vec<&Item>) =
        sent.iter().partition(|item| received.contains(&item.id));
    let shapes: FxHashSet<[bool; 3]> = found.iter().map(|item| shape(&item.id)).collect();
    let is_odd =
        |item: &&Item| item.is_marginal && !shapes.is_empty() && !shapes.contains(&shape(&item.id));
    let Some(odd) = missing.into_iter().find(is_odd) else { return Ok(()) };
    let what = format!(
        "{:?} looks unlike the other ids, and may be a title, a header or a total",
        excerpt(&odd.id).to_string()
    );
    let advice = "Remove the line, name the column with --sent-id NAME, or say with --sent-id line that every line is an id";
    Err(ReadErrorKind::open(what, advice).of_file(&odd.key.to_string()))
}
