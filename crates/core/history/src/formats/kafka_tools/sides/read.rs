//! Reads the files of one side. Each has one format: JSON values, a table, a program's output, or else a list.

use super::list::{List, Repetition};
use super::{Basis, Item, Side, boxed};
use crate::event::{F, Kind, Scalar};
use crate::formats::Sources;
use crate::formats::kafka_tools::cells::NO_OFFSET;
use crate::formats::kafka_tools::files::Files;
use crate::formats::kafka_tools::ids::Id;
use crate::formats::kafka_tools::line::{NO_PARTITION, UNNAMED, key};
use crate::formats::kafka_tools::seen::{Fidelity, NULL, Printer, SOME_KEY, Seen};
use crate::formats::kafka_tools::source::{NOBODY, Source};
use crate::formats::kafka_tools::table::{Table, normal};
use crate::formats::kafka_tools::{Act, Logs, dump, messages, stored, whole};
use crate::formats::reading::{Column, Field, Role};
use crate::read_error::{ReadError, ReadErrorKind};
use rustc_hash::{FxHashMap, FxHashSet};
use std::borrow::Cow;
use std::rc::Rc;

/// How many lines at either end of a table may be a title or a total.
const MARGIN: usize = 3;
/// Without any of these a file is no program's output, and need not be parsed as such. A zero byte is refused there.
const SIGNS_OF_OUTPUT: [&str; 5] = ["{", "ffset", "Dumping ", "==> ", "\0"];

struct Reader<'a, 'f> {
    files: &'a mut Files<'f>,
    id: &'a Id,
    is_sending: bool,
    side: Side,
    /// The records at offsets so far.
    known: FxHashSet<(Scalar, i64, String)>,
    /// By source, unless an offset that comes again was only read again.
    repetitions: FxHashMap<usize, Repetition>,
}

pub(super) fn side(
    files: &mut Files<'_>,
    sources: &mut Sources<'_>,
    names: &[&str],
    id: &Id,
    f: F,
) -> Result<Side, ReadError> {
    let mut reader = Reader {
        files,
        id,
        is_sending: f == F::Send,
        side: Side::default(),
        known: FxHashSet::default(),
        repetitions: FxHashMap::default(),
    };
    for ((path, source), name) in sources.iter_mut().zip(names) {
        let bytes = whole::read(&mut **source, path, reader.files.options.line_bytes_max)?;
        reader.file((path, name), &bytes)?;
    }
    let mut logs = std::mem::take(&mut reader.files.logs);
    logs.listings = dump::joined(std::mem::take(&mut logs.listings));
    let cut = logs.listings.iter().find_map(|one| {
        Some((one.source, one.batches.iter().find(|listed| listed.follows_cut)?.batch.first))
    });
    if let Some((source, offset)) = cut {
        let name = &logs.sources[source].name;
        logs.ask("dump-incomplete", format!("{name} lacks lines before offset {offset}, which may be records or abort some. Give the whole dump."));
    }
    stored::settle(&mut logs);
    reader.printed(&logs).ok_or_else(|| {
        let advice = "Dump with --print-data-log, and run a verifiable consumer with --verbose";
        let paths: Vec<&str> = sources.iter().map(|(path, _)| *path).collect();
        ReadErrorKind::open("records are counted and not shown, so they have no ids", advice)
            .of_file(&paths.join(", "))
    })?;
    let items = &mut reader.side.items;
    if !items.is_sorted_by_key(|item| (&item.key, item.offset)) {
        items.sort_by(|one, other| (&one.key, one.offset).cmp(&(&other.key, other.offset)));
    }
    for item in items.iter_mut().filter(|item| !item.is_empty && item.id.is_empty()) {
        item.details().doubt = Some("its id is empty, so nothing shows whether it arrived");
    }
    Ok(Side { open: logs.open, torn: logs.torn, ..reader.side })
}

/// How many separators all of these records of a console consumer have.
fn separators<'a>(records: impl Iterator<Item = &'a Seen>) -> usize {
    records.map(|seen| seen.keys().count()).min().unwrap_or_default()
}

/// The columns of a table that belong to its records, with their positions. Where a record is stored differs between sides.
fn content_columns(table: &Table) -> Vec<(usize, Rc<str>)> {
    let places =
        [Field::Topic, Field::Partition, Field::Offset].map(|field| table.columns[field as usize]);
    let columns = table
        .names
        .iter()
        .enumerate()
        .filter(|(at, name)| !name.is_empty() && !places.contains(&Some(*at)));
    columns.map(|(at, name)| (at, normal(name).into())).collect()
}

impl Reader<'_, '_> {
    fn file(&mut self, (path, name): (&str, &str), bytes: &[u8]) -> Result<(), ReadError> {
        let own = self.files.source(name, &[path]);
        let mut source = self.files.logs.sources.swap_remove(own);
        source.lines = (memchr::memchr_iter(b'\n', bytes).count()
            + usize::from(bytes.last().is_some_and(|last| *last != b'\n')))
            as u64;
        if source.role == Some(Role::Unused) {
            self.account(&source, None, Vec::new());
            return Ok(());
        }
        let (rewritten, box_header) =
            if *self.id == Id::Line { (None, None) } else { self.without_frame(name, bytes) };
        let bytes = rewritten.as_ref().map_or(bytes, String::as_bytes);
        let (mut list, reading, begin) =
            (List::of(bytes, self.id), self.files.reading, self.side.items.len());
        if let Some(header) = box_header {
            list.values.retain(|line| *line != header);
        }
        let has = |sign: &&str| memchr::memmem::find(bytes, sign.as_bytes()).is_some();
        let may_be_output = !reading.patterns.is_empty()
            || (SIGNS_OF_OUTPUT.iter().any(has) && !list.is_certain(self.id));
        let named = self
            .id
            .column()
            .filter(|_| !list.is_json)
            .map(|name| Column { field: Field::Id, name: name.into() });
        let table = named.and_then(|own| {
            Table::find(
                bytes,
                &[&reading.columns[..], &[own]].concat(),
                &[Field::Id, Field::Value, Field::Offset],
            )
        });
        let (kind, ways) = if let Some(table) = table {
            (Some("a table"), self.table(table, (path, &whole::decoded(bytes)), &mut source)?)
        } else if may_be_output && self.output((path, name), bytes)? {
            if *self.id == Id::Line {
                self.side.completeness.read(name, &whole::decoded(bytes));
            }
            self.repetitions.extend((!self.is_sending).then(|| (own, list.repetition())));
            return Ok(());
        } else {
            let (is_json, lines) = (list.is_json, list.lines_used);
            let ways = list.add(name, self.id, &mut self.side).map_err(|why| why.of_file(path))?;
            source.lines_used =
                if is_json { lines } else { (self.side.items.len() - begin) as u64 };
            (Some(if is_json { "JSON" } else { "a list of ids" }), ways)
        };
        let (items, is_list) = (&mut self.side.items[begin..], source.printers.is_empty());
        if kind != Some("JSON") && *self.id != Id::Line {
            let (count, is_plain) = (items.len(), is_list && self.side.separator.is_none());
            for (at, item) in items.iter_mut().enumerate() {
                let is_last = at + MARGIN >= count && item.offset.is_none();
                item.may_be_message = is_plain || is_last || (is_list && at < MARGIN);
            }
        }
        self.account(&source, kind, ways);
        Ok(())
    }

    /// Notes a file's counts and errors. Returns its text without errors and box characters if it has any, and the header of a box.
    fn without_frame(&mut self, name: &str, bytes: &[u8]) -> (Option<String>, Option<String>) {
        let text = whole::decoded(bytes);
        let text = self.side.completeness.read(name, &text);
        match (boxed::unboxed(&text), text) {
            (Some((table, header)), _) => (Some(table), Some(header)),
            (None, Cow::Owned(text)) => (Some(text), None),
            (None, Cow::Borrowed(_)) => (None, None),
        }
    }

    /// Notes that the ids of a file are what the user named, or else this.
    fn rests_on(&mut self, unnamed: Basis) {
        let is_named = matches!(self.id, Id::Key | Id::Field(_));
        self.side.basis = self.side.basis.max(if is_named { Basis::Named } else { unnamed });
    }

    fn account(&mut self, source: &Source, kind: Option<&str>, ways: Vec<String>) {
        let mut account = source.account();
        let claim = if self.is_sending { "shows what was sent" } else { "shows what was received" };
        account.claims =
            (!ways.is_empty()).then(|| claim.into()).into_iter().chain(source.doubt()).collect();
        account.taken_for = kind.map_or(account.taken_for, Into::into);
        self.side.accounts.push((account, ways));
        self.side
            .unexplained
            .extend(source.unexplained.iter().map(|line| (source.name.clone(), line.clone())));
    }

    /// What is the id of a record that has no column for it.
    fn way(&self) -> String {
        match self.id {
            Id::Key => "the key".into(),
            Id::Field(name) => format!("the field {name}"),
            _ => "the value".into(),
        }
    }

    fn table(
        &mut self,
        table: Table,
        (path, text): (&str, &str),
        source: &mut Source,
    ) -> Result<Vec<String>, ReadError> {
        self.files.apply_columns(&table);
        // A column `id` that nobody has named may number the rows.
        let is_open = *self.id == Id::Usual
            && self.files.reading.columns.iter().all(|one| one.field != Field::Id);
        let ways = match table.name(Field::Id) {
            Some(id) => [id]
                .into_iter()
                .chain(table.name(Field::Value).filter(|_| is_open))
                .map(|name| format!("the column {name}"))
                .collect(),
            None => vec![self.way()],
        };
        let has_id = table.has(Field::Id);
        self.rests_on(if is_open && has_id { Basis::IdColumn } else { Basis::Value });
        let (mut header, mut columns) = (Vec::new(), Vec::new());
        // Each row of a sink counts.
        let repetition =
            if self.is_sending { Repetition::ReadAgain } else { Repetition::StoredAgain };
        let tally = table.read(path, text, &mut |table, cells, row| {
            let mut seen = cells.record(Printer::Table, Fidelity::Unsure)?;
            seen.is_empty =
                *self.id == Id::Key && table.has(Field::Value) && cells.get(Field::Value).is_none();
            seen.value = match cells.get(Field::Id) {
                Some(id) => id.into(),
                None if has_id => return Ok(false),
                None => self.id.of(&seen)?,
            };
            self.side.completeness.shown += 1;
            if is_open && header != table.names {
                (header, columns) = (table.names.clone(), content_columns(table));
            }
            if let Some(details) = self.add(&seen, &source.name, repetition).map(Item::details) {
                details.others.extend(
                    (ways.len() > 1).then(|| cells.get(Field::Value).unwrap_or_default().into()),
                );
                let field = |(at, name): &(usize, Rc<str>)| {
                    Some((Rc::clone(name), row.cells.get(*at)?.as_str().into()))
                };
                details.fields = columns.iter().filter_map(field).collect();
                details.doubt =
                    details.doubt.or(row.is_doubtful.then_some("its line does not fit the table"));
            }
            Ok(true)
        })?;
        source.printers.insert(Printer::Table);
        self.side.completeness.shown += tally.unexplained.len() as u64;
        (source.lines_used, source.unexplained, self.side.has_named_id) =
            (tally.used, tally.unexplained, true);
        self.side.aside.extend(tally.aside);
        Ok(ways)
    }

    /// Reads a file as what programs printed. Returns whether it has records of theirs.
    fn output(&mut self, file: (&str, &str), mut bytes: &[u8]) -> Result<bool, ReadError> {
        let (own, begin) = (self.files.logs.sources.len(), self.files.logs.rows.len());
        self.files.read(file, &mut bytes)?;
        let mut logs = std::mem::take(&mut self.files.logs);
        let records = || logs.rows[begin..].iter().flat_map(|row| row.records());
        let ways = match (self.id, separators(records())) {
            (Id::Field(_), _) | (_, 0) => vec![self.way()],
            (Id::Key, n) => (1..=n).map(|n| format!("column {n} after the offset")).collect(),
            (_, n) => (1..=n)
                .rev()
                .map(|n| format!("all but {n} of the columns after the offset"))
                .chain(["everything after the offset".into()])
                .collect(),
        };
        let has_offsets = records().any(|seen| seen.offset > NO_OFFSET);
        self.side.completeness.shown += records().count() as u64;
        let is_output = logs.sources[own..].iter().any(|source| !source.printers.is_empty());
        for source in logs.sources[own..]
            .iter_mut()
            .filter(|one| is_output && (one.lines > 0 || !one.has_headings))
        {
            let is_tool = source
                .printers
                .iter()
                .any(|by| *by <= Printer::Dump || (*by == Printer::Formatted && has_offsets));
            if !is_tool {
                // The user's pattern says which lines count. Without one, a line of a list may have looked like a record.
                let has_pattern = !self.files.reading.patterns.is_empty();
                self.side.completeness.shown += source.unexplained.len() as u64;
                source.unexplained.retain(|line| {
                    messages::is_ellipsis(&line.text)
                        || (!has_pattern && (self.is_sending || line.text.starts_with('{')))
                });
            } else if (source.titles as u64) < source.lines_used {
                self.side
                    .aside
                    .extend(source.unexplained.drain(..source.titles).map(|line| line.text));
            }
            self.side.is_topic |= is_tool;
            self.rests_on(Basis::Value);
            self.account(
                source,
                None,
                if source.printers.is_empty() { Vec::new() } else { ways.clone() },
            );
        }
        self.side.has_named_id |= is_output;
        self.files.logs = logs;
        Ok(is_output)
    }

    /// Adds a record whose value is its id. One that was read twice is in its topic once.
    fn add(&mut self, seen: &Seen, file: &str, repetition: Repetition) -> Option<&mut Item> {
        let (id, is_placed) = (seen.value.to_string(), seen.key != key(UNNAMED, NO_PARTITION));
        let is_again = repetition != Repetition::StoredAgain
            && seen.offset > NO_OFFSET
            && !self.known.insert((seen.key.clone(), seen.offset, id.clone()));
        if is_again && is_placed && repetition == Repetition::ReadAgain {
            return None;
        }
        let key = if is_placed {
            seen.key.to_string().replacen(UNNAMED, "topic", 1).into()
        } else {
            file.into()
        };
        let mut item = Item {
            offset: (is_placed && seen.offset > NO_OFFSET).then_some(seen.offset),
            is_empty: seen.is_empty,
            ..Item::new(&key, id)
        };
        if is_again {
            item.details().doubt = Some(match is_placed {
                true => {
                    "its offset comes twice, and the file may be a sink's rows or a consumer's output"
                }
                false => "its offset comes twice in a file that names no partitions",
            });
        }
        let printed_key = seen.keys().last().filter(|_| !matches!(self.id, Id::Field(_)));
        if let Some(record_key) = seen
            .record_key
            .as_deref()
            .or(printed_key)
            .filter(|key| !["", NULL, SOME_KEY].contains(key))
        {
            item.details().record_key = Some(record_key.into());
            item.details()
                .fields
                .extend((*self.id == Id::Usual).then(|| ("key".into(), record_key.into())));
        }
        self.side.items.push(item);
        self.side.items.last_mut()
    }

    /// Adds the records that programs printed; nothing if some have no id.
    fn printed(&mut self, logs: &Logs) -> Option<()> {
        let (id, mut widths, mut firsts) =
            (self.id, FxHashMap::default(), std::collections::BTreeMap::new());
        for row in logs.rows.iter().filter(|row| !row.records().is_empty()) {
            let least = widths.entry(logs.source_of[row.process as usize]).or_insert(usize::MAX);
            *least = separators(row.records().iter()).min(*least);
        }
        for row in &logs.rows {
            let (at, source) = (logs.source_of[row.process as usize], logs.source(row.process));
            let repetition = self.repetitions.get(&at).copied().unwrap_or(Repetition::ReadAgain);
            match &row.act {
                Act::Send { key, value, offset, error } if error.is_none() || self.is_sending => {
                    let seen = Seen {
                        value: value.clone(),
                        is_empty: *value == NULL.into(),
                        ..Seen::at(key.clone(), offset.unwrap_or(NO_OFFSET), Printer::Producer)
                    };
                    self.add(&seen, &source.name, Repetition::ReadAgain)
                        .into_iter()
                        .filter(|_| error.is_some())
                        .for_each(|item| item.kind = Kind::Info);
                }
                Act::Count(_) => return None,
                _ => {}
            }
            for seen in row.records() {
                if seen.fidelity == Fidelity::Missing && seen.value == "".into() {
                    return None;
                }
                let first = firsts.entry(&seen.key).or_insert((seen.offset, &source.name));
                *first = (seen.offset, &source.name).min(*first);
                let Some(item) =
                    self.add(seen, if at == NOBODY { "topic" } else { &source.name }, repetition)
                else {
                    continue;
                };
                item.details().others = match (id, widths[&at]) {
                    (Id::Field(_), _) | (_, 0) => continue,
                    (Id::Key, n) => seen.keys().take(n).map(Into::into).collect(),
                    (_, n) => Vec::from_iter(seen.values().take(n + 1))
                        .into_iter()
                        .rev()
                        .map(Into::into)
                        .collect(),
                };
                item.id = item.details().others.remove(0);
            }
            if row.records().last().is_some_and(|seen| seen.may_be_aborted) && self.is_sending {
                self.side.items.last_mut()?.details().doubt =
                    Some("the dump lacks the lines that say whether it was committed");
            }
        }
        let is_vouched = logs
            .sources
            .iter()
            .any(|source| matches!(source.role, Some(Role::Topic | Role::Alone | Role::Group(_))));
        if !is_vouched {
            self.side.completeness.compare_ends(logs);
        }
        self.side.excerpt = firsts
            .into_values()
            .find(|(offset, _)| *offset > 0 && !is_vouched)
            .map(|(offset, file)| (file.clone(), offset));
        for (seen, kind) in if self.is_sending { &logs.uncommitted[..] } else { &[] } {
            self.add(seen, "topic", Repetition::StoredAgain)?.kind = *kind;
        }
        Some(())
    }
}
