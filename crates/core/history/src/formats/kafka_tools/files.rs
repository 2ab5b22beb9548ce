//! Reads files into [`Logs`], line by line or row by row, and refuses what would otherwise be dropped without a word.

use super::cells::{Cells, NO_OFFSET};
use super::extent::Likely;
use super::ids::Id;
use super::line::{self, Entry, Printed};
use super::messages::{self, Unexplained};
use super::pattern::Pattern;
use super::rows::Tally;
use super::seen::{Fidelity, Place, Printer, Seen, named};
use super::source::Source;
use super::spliced::Spliced;
use super::spread::Spread;
use super::stream::Streams;
use super::table::Table;
use super::tail::{Tail, open_record};
use super::{Logs, Row, dump, exported, prefix, whole};
use crate::formats::accounts::Counted;
use crate::formats::reading::{Field, Reading, Role};
use crate::formats::{BYTE_ORDER_MARK, text_log};
use crate::jsonl::ReadOptions;
use crate::lines::{Lines, plain};
use crate::read_error::{Fault, ReadError, ReadErrorKind, excerpt};
use std::collections::BTreeSet;
use std::io::BufRead;

/// How many lines that were not understood are kept for a suggestion, and how many characters of each.
pub(super) const SAMPLE_MAX: usize = 2000;
/// How many records the dumps may count in their batches without listing them.
const UNLISTED_MAX: u64 = 5_000_000;

/// The reader of the files of one run, or of one side.
pub(super) struct Files<'a> {
    pub(super) logs: Logs,
    pub(super) reading: &'a Reading,
    pub(super) options: &'a ReadOptions,
    /// What identifies a record of a side. It takes the place of the value.
    id: Option<&'a Id>,
    /// The positions of the patterns, columns and roles that applied to something.
    pub(super) applied: [BTreeSet<usize>; 3],
    unlisted: u64,
    /// The last record with the number of its line, if its value may go on.
    tail: Option<(u64, Tail)>,
    /// Whether an earlier value had several lines.
    has_tails: bool,
}

impl<'a> Files<'a> {
    pub(super) fn new(reading: &'a Reading, options: &'a ReadOptions, id: Option<&'a Id>) -> Self {
        let logs = Logs {
            sources: vec![Source { name: "the dumps".into(), ..Source::default() }],
            ..Logs::default()
        };
        Files {
            logs,
            reading,
            options,
            id,
            applied: Default::default(),
            unlisted: 0,
            tail: None,
            has_tails: false,
        }
    }

    pub(super) fn source(&mut self, name: &str, paths: &[&str]) -> usize {
        let roles = self.reading.roles.iter().enumerate();
        let own = roles.filter(|(_, one)| one.file.is_none() || paths.iter().any(|p| one.names(p)));
        self.applied[2].extend(own.map(|(at, _)| at));
        self.logs.sources.push(Source::new(name, paths, self.reading));
        self.logs.sources.len() - 1
    }

    /// Reads the file at `path`, which reports call `name`. Returns whether it contributed anything, or was not meant to.
    pub(super) fn read(
        &mut self,
        (path, name): (&str, &str),
        source: &mut dyn BufRead,
    ) -> Result<bool, ReadError> {
        let io = |why| ReadErrorKind::Io(why).of_file(path);
        let (own, begin, listings) =
            (self.source(name, &[path]), self.logs.rows.len(), self.logs.listings.len());
        if source.fill_buf().map_err(io)?.starts_with(BYTE_ORDER_MARK) {
            source.consume(BYTE_ORDER_MARK.len());
        }
        let mut counted = Counted::new(source);
        if self.logs.sources[own].role == Some(Role::Unused) {
            std::io::copy(&mut counted, &mut std::io::sink()).map_err(io)?;
            self.logs.sources[own].lines = counted.count();
            return Ok(true);
        }
        let mut streams = Streams::new(own);
        self.has_tails = false;
        let first = counted.fill_buf().map_err(io)?;
        let is_export = exported::is_export(&String::from_utf8_lossy(first));
        let table = (self.id.is_none() && !is_export)
            .then(|| Table::find(first, &self.reading.columns, &[Field::Offset]))
            .flatten();
        if is_export || table.is_some() {
            let bytes = whole::read(&mut counted, path, self.options.line_bytes_max)?;
            let (records, tally) = match table {
                Some(table) => self.table(table, path, &bytes)?,
                None => self.export(path, &bytes)?,
            };
            self.add_rows(records, &tally, &mut streams);
            self.logs.sources[own].lines = counted.count();
            return Ok(self.logs.rows.len() > begin);
        }
        let first = counted.fill_buf().map_err(io)?.trim_ascii_end();
        if !first.contains(&b'\n') && first.contains(&b'\r') {
            let what = "its lines end in carriage returns alone";
            return Err(ReadErrorKind::open(what, "Save it with line feeds").of_file(path));
        }
        let remarks = self.logs.remarks.len();
        self.lines(path, &mut counted, &mut streams)?;
        if is_newest_first(&self.logs.rows[begin..]) {
            self.logs.rows[begin..].reverse();
            self.logs.remarks[remarks..].reverse();
        }
        let batches = self.logs.listings[listings..].iter().flat_map(|listing| &listing.batches);
        self.unlisted = batches.fold(self.unlisted, |sum, one| sum.saturating_add(one.unlisted()));
        if self.unlisted > UNLISTED_MAX {
            let what =
                format!("the dumps count more than {UNLISTED_MAX} records that they do not list");
            return Err(ReadErrorKind::open(what, "Give fewer segments at a time").of_file(path));
        }
        Ok(self.logs.sources[own..].iter().any(|source| source.lines_used > 0))
    }

    /// Refuses an option that applied to none of these files.
    pub(super) fn check_applied(&self, files: &str) -> Result<(), ReadError> {
        fn idle<'t, T>(all: &'t [T], applied: &BTreeSet<usize>) -> Option<&'t T> {
            all.iter().enumerate().find(|(at, _)| !applied.contains(at)).map(|(_, one)| one)
        }
        let Reading { patterns, columns, roles, .. } = self.reading;
        let what = if let Some(pattern) = idle(patterns, &self.applied[0]) {
            format!(
                "--pattern {:?} matches no line that Perjury does not read without it",
                pattern.text
            )
        } else if let Some(column) = idle(columns, &self.applied[1]) {
            format!("--column names {:?}, which no table has", column.name)
        } else if let Some(file) = idle(roles, &self.applied[2]).and_then(|one| one.file.as_ref()) {
            format!("--role names {file:?}, which is not among the files")
        } else {
            return Ok(());
        };
        Err(ReadErrorKind::open(what, "Correct the option, or leave it out").of_file(files))
    }

    /// Notes which of the user's columns a table has.
    pub(super) fn apply_columns(&mut self, table: &Table) {
        let columns = self.reading.columns.iter().enumerate();
        let found = columns.filter(|(_, one)| one.name.is_empty() || table.has_column(&one.name));
        self.applied[1].extend(found.map(|(at, _)| at));
    }

    fn table(
        &mut self,
        table: Table,
        path: &str,
        bytes: &[u8],
    ) -> Result<(Vec<Seen>, Tally), ReadError> {
        self.apply_columns(&table);
        let mut records = Vec::new();
        let tally = table.read(path, &String::from_utf8_lossy(bytes), &mut |_, cells, _| {
            let cells = Cells(cells.0.map(|cell| cell.map(str::trim)));
            let record = self.record(&cells, Printer::Table, Fidelity::Unsure)?;
            Ok(record.map(|record| records.push(record)).is_some())
        })?;
        Ok((records, tally))
    }

    fn export(&self, path: &str, bytes: &[u8]) -> Result<(Vec<Seen>, Tally), ReadError> {
        let mut records = exported::records(bytes).map_err(|error| {
            let what = format!("this export of Redpanda Console is damaged: {error}");
            ReadErrorKind::open(what, "Give the whole file, as it was saved").of_file(path)
        })?;
        for record in &mut records {
            self.name(record).map_err(|fault| fault.kind.of_file(path))?;
        }
        let used = bytes.split_inclusive(|byte| *byte == b'\n').count() as u64;
        Ok((records, Tally { used, ..Tally::default() }))
    }

    fn add_rows(&mut self, mut records: Vec<Seen>, tally: &Tally, streams: &mut Streams) {
        // The order of a table's rows is whatever its query or its user chose.
        records.sort_by(|one, other| (&one.key, one.offset).cmp(&(&other.key, other.offset)));
        let source = &mut self.logs.sources[streams.source];
        source.lines_used = tally.used;
        source.printers.insert(Printer::Table);
        let mut last: Option<Place> = None;
        for record in records {
            // An unexplained row may belong in any gap.
            let is_gap = last
                .replace(record.place())
                .is_some_and(|(key, at)| key == record.key && record.offset - 1 > at);
            let source = &mut self.logs.sources[streams.source];
            let line =
                tally.unexplained.first().filter(|_| is_gap || source.unexplained.is_empty());
            source.unexplained.extend(
                line.map(|one| Unexplained { text: excerpt(&one.text).to_string(), ..*one }),
            );
            self.logs.add(streams, Printed::by(String::new(), Entry::Read(record)), false);
        }
    }

    /// The record in these cells, with its name unless its value may go on; nothing if they lack what identifies it.
    fn record(
        &self,
        cells: &Cells<'_>,
        by: Printer,
        fidelity: Fidelity,
    ) -> Result<Option<Seen>, Fault> {
        let mut seen = cells.record(by, fidelity)?;
        match (self.id, cells.0[Field::Id as usize]) {
            (None, _) if seen.offset <= NO_OFFSET => return Ok(None),
            (Some(_), Some(_)) => {
                let named = |id: &str| Seen { value: id.into(), fidelity, ..seen };
                return Ok(cells.get(Field::Id).map(named));
            }
            _ if by != Printer::Table
                && seen.fidelity != Fidelity::Missing
                && seen.size.is_none_or(|size| size > seen.value.to_string().len()) =>
            {
                seen = seen.undelimited();
            }
            _ => self.name(&mut seen)?,
        }
        Ok(Some(seen))
    }

    /// Replaces the text of a record by its name.
    fn name(&self, seen: &mut Seen) -> Result<(), Fault> {
        seen.value = match self.id {
            Some(id) => {
                seen.is_empty = seen.shows_no_value();
                id.of(seen)?
            }
            None => named(&seen.value.to_string()),
        };
        Ok(())
    }

    fn lines(
        &mut self,
        path: &str,
        source: &mut dyn BufRead,
        streams: &mut Streams,
    ) -> Result<(), ReadError> {
        let limit = self.options.line_bytes_max;
        let mut lines = Lines::new(source, limit);
        let mut spliced = Spliced::new(self.id.is_some() || !self.reading.patterns.is_empty());
        let (mut spread, mut waiting) = (Spread::default(), 0);
        loop {
            let number = lines.number + 1;
            let at = |kind| ReadError { name: path.into(), line: number, column: 1, kind };
            let Some(line) = lines.next_line().map_err(at)? else { break };
            if spliced.waiting() > limit {
                return Err(at(ReadErrorKind::LineTooLong { limit }));
            }
            let is_cut = spliced.waiting() > 0;
            let bytes = spliced.join(line.bytes);
            // Messages and values may be in any encoding.
            let text =
                if self.id.is_some() { whole::decoded(bytes) } else { whole::escaped(bytes) };
            if let Some(name) = prefix::heading(&text) {
                self.end_tail(path, streams, true)?;
                self.logs.sources[streams.source].has_headings = true;
                streams.turn_to(name, || self.source(name, &[path, name]));
                continue;
            }
            let own = &mut self.logs.sources[streams.source];
            own.lines += 1;
            waiting += 1;
            if own.role == Some(Role::Unused) {
                continue;
            }
            let whole = if self.tail.is_some() && text.starts_with([' ', '\t']) {
                Some(&*text)
            } else {
                spread.join(&text)
            };
            let parsed = whole.map(|text| {
                self.parse(text).map(|all| (all.is_empty().then(|| text.to_owned()), all))
            });
            if let Some(cut) = spread.cut.take() {
                self.pass(streams, number + 1 - std::mem::replace(&mut waiting, 1), &cut);
            }
            let Some(parsed) = parsed else { continue };
            let joined = std::mem::take(&mut waiting);
            match parsed {
                Ok((Some(text), _)) => {
                    if messages::is_of_tool(&text) {
                        self.end_tail(path, streams, false)?;
                    }
                    self.pass(streams, number, &text);
                }
                Ok((None, all)) => {
                    self.logs.sources[streams.source].lines_used += joined;
                    for printed in all {
                        self.end_tail(path, streams, false)?;
                        self.add(streams, (number, printed), is_cut);
                    }
                }
                Err(_) if !line.ended && (!self.logs.rows.is_empty() || self.tail.is_some()) => {
                    self.logs.torn += bytes.len() as u64;
                }
                Err(fault) => return Err(fault.in_line(path, number, bytes)),
            }
            if self.logs.rows.len() as u64 > self.options.events_max {
                return Err(at(ReadErrorKind::TooMany { limit: self.options.events_max }));
            }
        }
        self.logs.torn += spliced.waiting() as u64;
        spread.unfinished().inspect(|cut| self.pass(streams, lines.number, cut));
        self.end_tail(path, streams, true)
    }

    /// Adds what the line of this number says. A record whose value may go on waits for the next lines.
    fn add(&mut self, streams: &mut Streams, (line, mut printed): (u64, Printed), is_cut: bool) {
        match open_record(&mut printed.said) {
            Some(_) => self.tail = Some((line, Tail { printed, is_cut, lines: Vec::new() })),
            None => self.logs.add(streams, printed, is_cut),
        }
    }

    /// Notes a line that says nothing by itself.
    fn pass(&mut self, streams: &Streams, line: u64, text: &str) {
        match &mut self.tail {
            Some((_, tail)) => {
                tail.lines.push(Unexplained { line, text: text.trim_end_matches('\r').into() })
            }
            None => self.logs.sources[streams.source].pass(line, text, self.id.is_some()),
        }
    }

    /// Adds the record that was waiting. On a side its value takes the lines after it, since an id that took too much matches nothing, and
    /// is asked about. What ends a file is more often a prompt.
    fn end_tail(
        &mut self,
        path: &str,
        streams: &mut Streams,
        is_last: bool,
    ) -> Result<(), ReadError> {
        let Some((line, mut tail)) = self.tail.take() else { return Ok(()) };
        let is_ending = is_last && !self.has_tails;
        let anyway = self.id.is_some_and(|id| !matches!(id, Id::Field(_))) && !is_ending;
        let joined = tail.join(anyway, is_ending);
        let rest = open_record(&mut tail.printed.said).and_then(|seen| seen.rest.as_ref());
        self.has_tails |= joined > 0
            || rest.is_some_and(|rest| rest.likely == Likely::Value && !rest.lines.is_empty());
        self.logs.sources[streams.source].lines_used += joined as u64;
        self.name_all(&mut tail.printed.said).map_err(|fault| fault.in_line(path, line, b""))?;
        self.logs.add(streams, tail.printed, tail.is_cut);
        tail.lines.iter().for_each(|one| self.pass(streams, one.line, &one.text));
        Ok(())
    }

    /// What a line says. Placeholders that fit all of it come before the known tools, and any other pattern after them.
    fn parse(&mut self, line: &str) -> Result<Vec<Printed>, Fault> {
        let text = plain(line);
        let is_message = super::spliced::is_message(text.as_bytes()) || text.trim().is_empty();
        let patterns = self.reading.patterns.iter().enumerate().filter(|_| !is_message);
        let whole = |(at, one): (usize, &Pattern)| {
            Some((at, 0, one.in_whole(&text)?, Printer::Formatted, one.fidelity))
        };
        let part = |(at, one): (usize, &Pattern)| {
            let (from, cells) = one.in_part(&text)?;
            Some((at, from, cells, prefix::logger(&text[..from]), Fidelity::Unsure))
        };
        let mut all = Vec::new();
        let mut matched = patterns.clone().find_map(whole);
        if matched.is_none() {
            line::parse(line, &mut |printed| all.push(printed))?;
            for Printed { said, .. } in &mut all {
                if open_record(said).is_none() {
                    self.name_all(said)?;
                }
            }
            matched = patterns.filter(|_| all.is_empty()).find_map(part);
        }
        if let Some((at, from, cells, by, fidelity)) = matched {
            self.applied[0].insert(at);
            let read = self.record(&cells, by, fidelity)?.map(Entry::Read);
            all.extend(read.map(|said| Printed::by(prefix::process(&text[..from]), said)));
        }
        // Zero bytes are what a crash leaves of lines, unless they are in a value.
        let is_binary = |printed: &Printed| match &printed.said {
            Entry::Read(seen) => seen.fidelity != Fidelity::Bytes,
            said => matches!(said, Entry::Dump(_)),
        };
        match text_log::hole(line.as_bytes()) {
            Some(at) if at == 0 || !all.iter().any(is_binary) => {
                Err(Fault { at, kind: ReadErrorKind::NotText("it contains a zero byte".into()) })
            }
            _ => Ok(all),
        }
    }

    fn name_all(&self, said: &mut Entry) -> Result<(), Fault> {
        match said {
            Entry::Read(seen) | Entry::Acknowledged(seen) | Entry::GivenUp(seen, _) => {
                self.name(seen)
            }
            Entry::Dump(line) => match &mut **line {
                dump::Line::Record(listed) => {
                    listed.records.iter_mut().try_for_each(|seen| self.name(seen))
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }
}

/// Whether these are the rows of a file whose newest line comes first, as in exports from log collectors.
fn is_newest_first(rows: &[Row]) -> bool {
    let times: Vec<i64> = rows.iter().filter_map(|row| row.time).collect();
    let steps = |is_step: fn(&[i64]) -> bool| times.windows(2).filter(|pair| is_step(pair)).count();
    times.first() > times.last()
        && steps(|pair| pair[0] > pair[1]) > steps(|pair| pair[0] < pair[1])
}
