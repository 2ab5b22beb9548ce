//! Reads what was sent and what was received as two lists of ids, for a comparison that needs no offsets.
//!
//! The history has a send for each record of one side and a poll for each of the other. Its keys are partitions or, where a file does not
//! name these, files. Each has its records in their order.

mod columns;
mod doubts;
mod list;
mod read;
mod spelling;

use super::files::Files;
use super::ids::Id;
use super::messages::Unexplained;
use crate::columns::{History, HistoryBuilder};
use crate::event::{Event, F, Kind, Mop, Payload, Process, Record, Scalar};
use crate::formats::accounts::short_names;
use crate::formats::reading::Reading;
use crate::formats::{OPEN, Sources};
use crate::header::Header;
use crate::jsonl::ReadOptions;
use crate::printed::{FILES, FileAccount, SIDES, Sides};
use crate::read_error::{ReadError, ReadErrorKind};
use serde_json::{Map, Value, json};

/// A record of one side.
#[derive(Debug)]
struct Item {
    key: Scalar,
    offset: Option<i64>,
    id: String,
    /// Its id in the other ways in which its file can be read.
    others: Vec<String>,
    kind: Kind,
    /// Why it may be no record, as the end of a sentence.
    doubt: Option<&'static str>,
    /// Whether it is a line at either end of a list, or one of the last rows of a table.
    is_marginal: bool,
    /// Whether it is a tombstone or has an empty value, which a list or a table cannot hold.
    is_empty: bool,
}

impl Item {
    fn new(key: Scalar, id: String) -> Item {
        Item {
            key,
            offset: None,
            id,
            others: Vec::new(),
            kind: Kind::Ok,
            doubt: None,
            is_marginal: false,
            is_empty: false,
        }
    }
}

#[derive(Debug, Default)]
struct Side {
    items: Vec<Item>,
    /// Each with what is the id in each way of reading its file.
    accounts: Vec<(FileAccount, Vec<String>)>,
    /// Each with the name of its file.
    unexplained: Vec<(String, Unexplained)>,
    /// Lines that were taken for titles, headers and messages.
    aside: Vec<String>,
    /// Whether a file has the column, field or key that the user named.
    has_named_id: bool,
    /// Whether it has the output of one of Kafka's tools.
    is_topic: bool,
    /// A file that shows a partition only from this offset on.
    excerpt: Option<(String, i64)>,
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
    let mut one = read::side(&mut first, sent, &names, sent_id, F::Send)?;
    let mut second = Files::new(reading, options, Some(received_id));
    second.applied = first.applied;
    let mut other = read::side(&mut second, received, &names[sent.len()..], received_id, F::Poll)?;
    second.check_applied(&all)?;
    check_named([(&one, sent_id), (&other, received_id)]).map_err(|why| why.of_file(&all))?;
    let has_offsets = one
        .items
        .iter()
        .chain(&other.items)
        .all(|item| item.offset.is_some() || item.kind != Kind::Ok);
    let usual = Sides { at_least_once: true, at_most_once: true, order: has_offsets };
    let promised = promised.unwrap_or(usual);
    let question = columns::choose([&mut one, &mut other], promised)
        .and_then(|()| doubts::settle(&mut one, &mut other, promised, reading.whole_values));
    one.open.extend(question.map_err(|why| why.of_file(&all))?);
    let accounts = one.accounts.iter().chain(&other.accounts).map(|(account, _)| account);
    let mut header = Header::default();
    header.other.insert(SIDES.into(), json!(promised));
    header.other.insert(FILES.into(), json!(Vec::from_iter(accounts)));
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

/// Refuses a column, field or key that no file has for which it was named.
fn check_named(sides: [(&Side, &Id); 2]) -> Result<(), ReadErrorKind> {
    for (_, id) in sides.iter().filter(|(_, id)| matches!(id, Id::Key | Id::Field(_))) {
        if !sides
            .iter()
            .any(|(side, own)| own == id && (side.has_named_id || side.items.is_empty()))
        {
            let what = format!(
                "the id is said to be {:?}, but there is no such column or JSON field",
                id.column().unwrap_or_default()
            );
            return Err(ReadErrorKind::open(what, "Correct the name; a plain list needs none"));
        }
    }
    Ok(())
}
