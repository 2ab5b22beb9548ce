//! Files that hold values and nothing else: JSON in any layout, or one on each line.

use super::{Item, Side};
use crate::formats::kafka_tools::ids::{self, Id};
use crate::formats::kafka_tools::spliced::Spliced;
use crate::formats::kafka_tools::table::is_rule;
use crate::formats::kafka_tools::{exported, json, line, messages, prefix, seen, whole};
use crate::read_error::{ReadErrorKind, excerpt};
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

/// How many columns of a table without a header may hold the id.
const COLUMNS_MAX: usize = 8;

/// The values of a file, if it is a list.
pub(super) struct List {
    values: Vec<String>,
    messages: Vec<String>,
    pub(super) is_json: bool,
    /// Whether it is an export of Redpanda Console, whose objects wrap the records.
    is_export: bool,
    /// Why a file that begins with several lines of JSON is none.
    damage: Option<serde_json::Error>,
    pub(super) lines_used: u64,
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

impl List {
    pub(super) fn of(bytes: &[u8], id: &Id) -> List {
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
        let (is_json, lines_used) = (values.is_some(), lines().count() as u64);
        List {
            values: values.unwrap_or_else(|| lines().map(str::to_owned).collect()),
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

    /// Adds its records to a side. Returns what is the id in each way of reading it.
    pub(super) fn add(
        self,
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
        if self.values.is_empty() && self.messages.is_empty() && !self.is_json {
            return Err(ReadErrorKind::open(
                "it has no records",
                "Leave it out, or check the command that wrote it",
            ));
        }
        // The shells of databases print no header unless they are told to, and the console consumer never does.
        let width = |by: char| {
            self.values
                .iter()
                .map(|line| line.split(by).take(COLUMNS_MAX).count())
                .min()
                .filter(|n| *n > 1)
                .map(|n| (by, n))
        };
        let columns =
            ['\t', '|'].into_iter().find_map(width).filter(|_| !self.is_json && *id != Id::Line);
        let (by, width) = columns.unwrap_or(('\n', 0));
        let field = |line: &str, name: &str| {
            ids::field([line].into_iter().chain(line.split_once(by).map(|(_, rest)| rest)), name)
        };
        let named = match id {
            Id::Field(name) => Some(name).filter(|name| {
                self.values.iter().any(|line| {
                    line.trim_start().starts_with('{')
                        || (line != seen::NULL && field(line, name).is_some())
                })
            }),
            _ => None,
        };
        let is_key = *id == Id::Key && by == '\t';
        side.has_named_id |= named.is_some() || is_key;
        side.aside.extend(self.messages);
        for line in self.values {
            let mut cells = line.split(by).take(width).map(str::to_owned);
            side.items.push(match named {
                Some(named) => {
                    let what =
                        || format!("{:?} has no JSON field {named:?}", excerpt(&line).to_string());
                    let advice =
                        "Name the field with --id, or for one side with --sent-id or --received-id";
                    let id =
                        field(&line, named).ok_or_else(|| ReadErrorKind::open(what(), advice))?;
                    Item { is_empty: id == seen::NULL, ..Item::new(name.into(), id) }
                }
                None if is_key => Item::new(name.into(), cells.next().unwrap_or_default()),
                None => Item {
                    others: cells.collect(),
                    is_empty: self.is_json && line == seen::NULL,
                    ..Item::new(name.into(), line)
                },
            });
        }
        Ok(match named {
            Some(name) => vec![format!("the field {name}")],
            None if is_key => vec!["column 1".into()],
            None if self.is_json => vec!["the value".into()],
            None => ["the line".into()]
                .into_iter()
                .chain((1..=width).map(|n| format!("column {n}")))
                .collect(),
        })
    }
}
