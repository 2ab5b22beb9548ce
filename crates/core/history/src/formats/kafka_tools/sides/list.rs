//! Files that hold values and nothing else: JSON in any layout, or one on each line.

use super::{Basis, Item, Side};
use crate::formats::kafka_tools::ids::{self, Id};
use crate::formats::kafka_tools::messages::Unexplained;
use crate::formats::kafka_tools::spliced::Spliced;
use crate::formats::kafka_tools::table::{self, TITLES_MAX, is_rule};
use crate::formats::kafka_tools::{exported, json, line, messages, prefix, seen, whole};
use crate::read_error::{ReadErrorKind, excerpt};
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use std::rc::Rc;

/// How many columns of a table without a header may hold the id.
const COLUMNS_MAX: usize = 8;
/// What may separate them, the most certain first.
pub(super) const SEPARATORS: [char; 4] = ['\t', '|', ',', ';'];

/// The values of a file, if it is a list.
pub(super) struct List {
    pub(super) values: Vec<String>,
    messages: Vec<String>,
    pub(super) is_json: bool,
    is_array: bool,
    /// Whether it is an export of Redpanda Console, whose objects wrap the records.
    is_export: bool,
    /// Why a file that begins with several lines of JSON is none.
    damage: Option<serde_json::Error>,
    pub(super) lines_used: u64,
}

/// What it means if a receiving file has one offset twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Repetition {
    /// A consumer read the record again.
    ReadAgain,
    /// A sink stored it again.
    StoredAgain,
    Either,
}

/// The values of a stream of JSON. The elements of arrays count if there is only one, or if a field is named.
fn stream(text: &str, id: &Id) -> serde_json::Result<Vec<String>> {
    let all: Vec<&RawValue> =
        serde_json::Deserializer::from_str(text).into_iter().collect::<Result<_, _>>()?;
    let is_opened = all.len() == 1 || matches!(id, Id::Field(_));
    let values = all.into_iter().flat_map(|value| {
        match serde_json::from_str::<Vec<&RawValue>>(value.get()) {
            Ok(elements) if is_opened => elements.into_iter().map(json::text).collect(),
            _ if value.get().contains('\n') => vec![json::compact(value.get())],
            _ => vec![value.get().to_owned()],
        }
    });
    Ok(values.collect())
}

/// The text with blank lines in place of the messages of tools, and those.
fn without_messages(bytes: &[u8]) -> (String, Vec<String>) {
    if memchr::memchr3(b' ', b'%', b'`', bytes).is_none() {
        return (whole::decoded(bytes).into_owned(), Vec::new());
    }
    let (mut spliced, mut text, mut messages, mut is_message) =
        (Spliced::new(true), String::new(), Vec::new(), false);
    for line in bytes.split(|byte| *byte == b'\n') {
        let line = whole::decoded(spliced.join(line));
        // A stack trace follows its message.
        is_message = messages::is_of_tool(&line)
            || prefix::heading(&line).is_some()
            || (is_message && messages::is_trace(&line));
        if is_message || messages::is_footer(&line) {
            messages.push(line.into_owned())
        } else {
            text += &line
        }
        text.push('\n');
    }
    (text, messages)
}

/// The cells of a line. Only CSV quotes them.
fn cells(line: &str, by: char) -> Vec<Box<str>> {
    match u8::try_from(by) {
        Ok(by @ (b',' | b';')) if line.contains('"') => {
            table::cells(line, by).into_iter().map(Into::into).collect()
        }
        _ => line.split(by).map(Into::into).collect(),
    }
}

/// A JSON field of a line, which may begin with a key.
fn field(line: &str, name: &str) -> Option<String> {
    let value = |by: char| line.split_once(by).map(|(_, value)| value);
    ids::field([line].into_iter().chain(SEPARATORS.into_iter().filter_map(value)), name)
}

impl List {
    pub(super) fn of(bytes: &[u8], id: &Id) -> List {
        let (mut text, mut messages) = without_messages(bytes);
        let mut records = text.lines().filter(|line| !line.trim().is_empty()).peekable();
        if *id == Id::Line && !(records.peek().is_some() && records.all(line::is_printed)) {
            (text, messages) = (whole::decoded(bytes).into_owned(), Vec::new());
        }
        // psql underlines its header, whatever the columns are called. Cells of several lines need the reader of tables.
        let is_drawn = text.starts_with(' ')
            && text.lines().nth(1).is_some_and(is_rule)
            && !text.contains("+\n")
            && !text.contains("+|");
        let lines = || {
            text.lines()
                .skip(if is_drawn && *id != Id::Line { 2 } else { 0 })
                .filter(|line| !line.trim().is_empty())
        };
        let first = lines()
            .find(|line| *line != seen::NULL)
            .map(str::trim)
            .filter(|line| line.starts_with(['{', '[']) && *id != Id::Line);
        let is_open = first.is_some_and(|line| {
            serde_json::from_str::<IgnoredAny>(line).is_err_and(|error| error.is_eof())
        });
        let (values, damage) = match first.map(|_| stream(&text, id)) {
            Some(Ok(values)) => (Some(values), None),
            other => (None, other.and_then(Result::err).filter(|_| is_open)),
        };
        let is_json = values.is_some();
        let values = values.unwrap_or_else(|| lines().map(str::to_owned).collect());
        let lines_used = if is_json { lines().count() } else { values.len() } as u64;
        List {
            values,
            is_array: is_json && first.is_some_and(|line| line.starts_with('[')),
            messages,
            is_json,
            is_export: exported::is_export(&text),
            damage,
            lines_used,
        }
    }

    /// Whether the file is a list whatever else it may look like.
    pub(super) fn is_certain(&self, id: &Id) -> bool {
        let mut values = self.values.iter();
        match id {
            Id::Line => !values.all(|value| line::is_printed(value)),
            Id::Field(name)
                if self.is_json
                    && values
                        .clone()
                        .all(|value| ids::field([value.as_str()].into_iter(), name).is_some()) =>
            {
                true
            }
            _ => self.is_json && !self.is_export && !values.any(|value| line::is_printed(value)),
        }
    }

    /// Consumers print a time or a name with each record, and no array. Databases print rows in either layout.
    pub(super) fn repetition(&self) -> Repetition {
        let Some(first) = self.values.first().filter(|_| self.is_json && !self.is_export) else {
            return Repetition::ReadAgain;
        };
        let has = |name: &str| json::field(first, name).is_some();
        if has("tstype") || messages::is_logged(first) {
            Repetition::ReadAgain
        } else if self.is_array {
            Repetition::StoredAgain
        } else if ["timestamp", "ts", "time_ms"].into_iter().any(has) {
            Repetition::ReadAgain
        } else {
            Repetition::Either
        }
    }

    /// Takes out the sentences above the first line that has what the user named.
    fn take_titles(&mut self, id: &Id) -> Vec<String> {
        let is_record = |line: &String| match id {
            Id::Field(name) => field(line, name).is_some(),
            _ => *id == Id::Key && line.contains('\t'),
        };
        let first = self.values.iter().take(TITLES_MAX).position(is_record).unwrap_or_default();
        let (above, rest) = self.values.split_at(first);
        let is_title = |line: &String| {
            !line.contains(['\t', '{'])
                && (line.contains(' ') || !line.contains(char::is_alphanumeric))
        };
        let are_titles = first > 0 && above.iter().all(is_title) && rest.iter().all(is_record);
        self.values.drain(..if are_titles { first } else { 0 }).collect()
    }

    /// What separates the columns that all lines have, and how many those are.
    fn columns(&self) -> Option<(char, usize)> {
        let width = |by: char| {
            let narrower = |least: usize, line: &String| {
                Some(line.split(by).take(least).count()).filter(|n| *n > 1)
            };
            Some((by, self.values.iter().try_fold(COLUMNS_MAX, narrower)?))
        };
        let first = self.values.first().filter(|_| !self.is_json)?;
        SEPARATORS.into_iter().filter(|by| *by != ',' || !first.starts_with('{')).find_map(width)
    }

    /// Adds its records to a side. Returns what is the id in each way of reading it.
    pub(super) fn add(
        mut self,
        name: &str,
        id: &Id,
        side: &mut Side,
    ) -> Result<Vec<String>, ReadErrorKind> {
        if let Some(error) = self.damage {
            return Err(ReadErrorKind::open(
                format!("its JSON is damaged: {error}"),
                "Give the whole file, or say with --id line that every line is an id",
            ));
        }
        if self.values.is_empty()
            && self.messages.is_empty()
            && !self.is_json
            && !side.completeness.has_failed()
        {
            return Err(ReadErrorKind::open(
                "it has no records",
                "Leave it out, or check the command that wrote it",
            ));
        }
        let titles = self.take_titles(id);
        side.warnings.extend(titles.first().map(|text| {
            let first = Unexplained { line: 1, text: text.clone() }.quoted();
            format!("What precedes the first record of {name} was taken for a title: {first}.")
        }));
        side.aside.extend(titles.into_iter().chain(std::mem::take(&mut self.messages)));
        side.completeness.shown += self.values.len() as u64;
        // The shells of databases print no header unless they are told to, and the console consumer never does.
        let (columns, file) = (self.columns().filter(|_| *id != Id::Line), Rc::from(name));
        if let Some(way) = self.add_named(&file, id, columns.map(|(by, _)| by), side)? {
            (side.has_named_id, side.basis) = (true, side.basis.max(Basis::Named));
            return Ok(vec![way]);
        }
        side.separator = side.separator.or(columns.map(|(by, _)| by));
        side.items.extend(self.values.into_iter().map(|line| {
            let mut item =
                Item { is_empty: self.is_json && line == seen::NULL, ..Item::new(&file, line) };
            if let Some((by, width)) = columns {
                item.details().others = cells(&item.id, by).into_iter().take(width).collect();
            }
            item
        }));
        let whole = if self.is_json { "the value" } else { "the line" };
        let numbers = 1..=columns.map_or(0, |(_, width)| width);
        Ok([whole.into()].into_iter().chain(numbers.map(|n| format!("column {n}"))).collect())
    }

    /// Adds its records by the field or column that the user named, and says which that is; nothing if it has no such.
    fn add_named(
        &self,
        file: &Rc<str>,
        id: &Id,
        separator: Option<char>,
        side: &mut Side,
    ) -> Result<Option<String>, ReadErrorKind> {
        let column = match (id, separator) {
            (Id::Key, Some('\t')) => Some(1),
            (Id::Field(name), Some(_)) => name.parse::<usize>().ok().filter(|number| *number > 0),
            _ => None,
        };
        let name = id.column().unwrap_or_default();
        let has_field = |line: &String| {
            line.trim_start().starts_with('{')
                || (line.contains('{') && field(line, name).is_some())
        };
        if column.is_none() && !(matches!(id, Id::Field(_)) && self.values.iter().any(has_field)) {
            return Ok(None);
        }
        for line in &self.values {
            let own = match column.zip(separator) {
                Some((number, by)) => cells(line, by).into_iter().nth(number - 1),
                None => field(line, name).map(Into::into),
            };
            let own = own.ok_or_else(|| {
                let kind = if column.is_some() { "column" } else { "JSON field" };
                ReadErrorKind::open(
                    format!("{:?} has no {kind} {name:?}", excerpt(line).to_string()),
                    "Name the id with --id, or for one side with --sent-id or --received-id",
                )
            })?;
            let keyed = separator
                .and_then(|by| line.split_once(by))
                .filter(|_| column.is_none() || *id == Id::Key);
            let value = keyed.map_or(line.as_str(), |(_, value)| value);
            let mut item = Item { is_empty: value.trim() == seen::NULL, ..Item::new(file, own) };
            if let Some((key, _)) = keyed.filter(|(key, _)| *key != seen::NULL) {
                item.details().record_key = Some(key.into());
            }
            side.items.push(item);
        }
        Ok(Some(
            column.map_or_else(|| format!("the field {name}"), |number| format!("column {number}")),
        ))
    }
}
