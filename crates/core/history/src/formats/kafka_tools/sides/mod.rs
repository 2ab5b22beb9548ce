//! Reads what was sent and what was received as two lists of ids, for a comparison that needs no offsets.
//!
//! The history has a send for each record of one side and a poll for each of the other. Its keys are partitions or, where a file does not
//! name these, files. Each has its records in their order.

mod boxed;
mod columns;
mod comparison;
mod completeness;
mod doubts;
mod grounds;
mod list;
mod read;
mod spelling;
mod unusual;
mod upserts;

use super::files::Files;
use super::ids::Id;
use super::messages::Unexplained;
use crate::columns::{History, HistoryBuilder};
use crate::event::{F, Kind, Process};
use crate::formats::accounts::short_names;
use crate::formats::reading::Reading;
use crate::formats::{OPEN, Sources};
use crate::header::Header;
use crate::intern::{Interner, ValueId};
use crate::jsonl::ReadOptions;
use crate::printed::{FILES, FileAccount, QUOTATION, SIDES, Sides};
use crate::read_error::{ReadError, ReadErrorKind, excerpt};
use comparison::Comparison;
use completeness::Completeness;
use serde_json::{Value, json};
use std::rc::Rc;

/// A record of one side.
#[derive(Debug)]
struct Item {
    /// Its partition, or else its file.
    key: Rc<str>,
    offset: Option<i64>,
    id: Box<str>,
    /// The number of its id among those of both sides, once the ids are chosen.
    number: u32,
    kind: Kind,
    /// Whether nothing but its look tells it from a tool's message: it is a line of a plain list, or near an end of a table.
    may_be_message: bool,
    /// Whether it is a tombstone or has an empty value, which a list or a table cannot hold.
    is_empty: bool,
    details: Option<Box<Details>>,
}

/// What the lines of a plain list do not have.
#[derive(Debug, Default)]
struct Details {
    /// Its id in the other ways in which its file can be read.
    others: Vec<Box<str>>,
    /// The rest of the record by the names of its columns, unless the user has named the id.
    fields: Vec<(Rc<str>, Box<str>)>,
    record_key: Option<Box<str>>,
    /// Why it may be no record, as the end of a sentence.
    doubt: Option<&'static str>,
}

impl Item {
    fn new(key: &Rc<str>, id: impl Into<Box<str>>) -> Item {
        Item {
            key: Rc::clone(key),
            offset: None,
            id: id.into(),
            number: 0,
            kind: Kind::Ok,
            may_be_message: false,
            is_empty: false,
            details: None,
        }
    }

    fn details(&mut self) -> &mut Details {
        self.details.get_or_insert_default()
    }

    fn others(&self) -> &[Box<str>] {
        self.details.as_ref().map_or(&[], |details| &details.others)
    }

    fn fields(&self) -> &[(Rc<str>, Box<str>)] {
        self.details.as_ref().map_or(&[], |details| &details.fields)
    }

    fn doubt(&self) -> Option<&'static str> {
        self.details.as_ref()?.doubt
    }
}

/// What the ids of a side are. Of several files, the latest variant counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Basis {
    /// Whole values or lines.
    #[default]
    Value,
    /// The column, field or key that the user named.
    Named,
    /// The column `id`, which nobody named.
    IdColumn,
    /// The column of a file without a header that fits the other side.
    FittingColumn,
}

#[derive(Debug, Default)]
struct Side {
    items: Vec<Item>,
    basis: Basis,
    /// What separates the columns of a file without a header.
    separator: Option<char>,
    /// Each with what is the id in each way of reading its file.
    accounts: Vec<(FileAccount, Vec<String>)>,
    /// Each with the name of its file.
    unexplained: Vec<(String, Unexplained)>,
    completeness: Completeness,
    /// Lines that were taken for titles, headers and messages.
    aside: Vec<String>,
    /// Whether a file has the column, field or key that the user named.
    has_named_id: bool,
    /// Whether it has the output of one of Kafka's tools.
    is_topic: bool,
    /// A file that shows a partition only from this offset on.
    excerpt: Option<(String, i64)>,
    open: Vec<Value>,
    warnings: Vec<String>,
    torn: u64,
}

/// A part of a file in a message. Redaction knows these marks.
fn quoted(text: &str) -> String {
    let ([open, close], escaped) = (QUOTATION, excerpt(text).to_string().replace('\n', "\\n"));
    format!("{open}{escaped}{close}")
}

/// What makes the verdict unknown.
fn question(code: &str, message: &str) -> Value {
    json!({"code": code, "message": message})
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
    let refused = |why: ReadErrorKind| why.of_file(&all);
    let unnamed = check_named([(&one, sent_id), (&other, received_id)]).map_err(refused)?;
    let has_offsets = one
        .items
        .iter()
        .chain(&other.items)
        .all(|item| item.offset.is_some() || item.kind != Kind::Ok);
    let usual = Sides { at_least_once: true, at_most_once: true, order: has_offsets };
    let promised = promised.unwrap_or(usual);
    columns::fall_back_to_id_field([(&mut one, sent_id), (&mut other, received_id)]);
    columns::choose([&mut one, &mut other], promised).map_err(refused)?;
    let ids = comparison::number(&mut one, &mut other);
    let replaced = upserts::release(&mut one, &other, ids.len(), promised);
    let both = Comparison::of(&one, &other, ids.len(), promised);
    let doubts = doubts::settle(&both, reading.whole_values).map_err(refused)?;
    let open = doubts.question.or(replaced.filter(|_| !both.is_broken()));
    let open = Vec::from_iter(one.open.iter().chain(&open).chain(&other.open));
    let warnings = doubts.warnings.iter().chain(&unnamed).chain(&one.warnings);
    let mut stated = json!(promised);
    stated["warnings"] = json!(Vec::from_iter(warnings.chain(&other.warnings)));
    let accounts = one.accounts.iter().chain(&other.accounts).map(|(account, _)| account);
    let mut header = Header::default();
    header.other.insert(SIDES.into(), stated);
    header.other.insert(FILES.into(), json!(Vec::from_iter(accounts)));
    header.other.insert(OPEN.into(), json!(open));
    Ok(history(header, ids, [one, other]))
}

fn history(header: Header, ids: Interner, [sent, received]: [Side; 2]) -> History {
    let mut builder = HistoryBuilder::with_values(header, ids);
    builder.reserve(sent.items.len() + received.items.len());
    for (process, f, items) in [(0, F::Send, sent.items), (1, F::Poll, received.items)] {
        for of_key in items.chunk_by(|one, next| Rc::ptr_eq(&one.key, &next.key)) {
            let key = builder.str_key(&of_key[0].key);
            for item in of_key {
                let value = ValueId::numbered(item.number);
                match (&f, item.kind) {
                    (F::Send, Kind::Ok) => builder.mop_send_done(key, value, item.offset),
                    (F::Send, _) => builder.mop_send_open(key, value),
                    _ => {
                        builder.begin_poll();
                        builder.begin_group(key);
                        builder.record(item.offset, value, None);
                        builder.end_poll();
                    }
                }
                builder.finish_row_shared(
                    None,
                    Some(Process::Client(process)),
                    item.kind,
                    &f,
                    None,
                );
            }
        }
    }
    if sent.torn + received.torn > 0 {
        builder.mark_torn(sent.torn + received.torn);
    }
    builder.finish()
}

/// Refuses a column, field or key that no file has for which it was named. Plain lists have only one thing to compare, and get a warning.
fn check_named(sides: [(&Side, &Id); 2]) -> Result<Option<String>, ReadErrorKind> {
    let mut warning = None;
    for (_, id) in sides.iter().filter(|(_, id)| matches!(id, Id::Key | Id::Field(_))) {
        let meant = || sides.iter().filter(|(_, own)| own == id).map(|(side, _)| side);
        if meant().any(|side| side.has_named_id || side.items.is_empty()) {
            continue;
        }
        let name = id.column().unwrap_or_default();
        let has_parts = |item: &&Item| item.id.contains(list::SEPARATORS) || item.id.contains('{');
        if meant().any(|side| 2 * side.items.iter().filter(has_parts).count() > side.items.len()) {
            return Err(ReadErrorKind::open(
                format!("the id is said to be {name:?}, but there is no such column or JSON field"),
                "Correct the name, give the number of a column that has no header, or describe the lines with --pattern and a group (?<id>…)",
            ));
        }
        warning = Some(format!(
            "A plain list has no column or field {name:?}, so its whole lines were compared."
        ));
    }
    Ok(warning)
}
