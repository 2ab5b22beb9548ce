//! Tables with a header, as spreadsheets and databases export them: separated by commas, semicolons, tabs or bars.

use super::cells::Cells;
use crate::formats::reading::{Column, Field};
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use csv::{ByteRecord, ReaderBuilder};
use std::borrow::Cow;
use std::io::{BufRead, Read};

/// How many lines may stand above the header.
const TITLES_MAX: usize = 20;
/// A header is never longer, in bytes.
const HEADER_BYTES_MAX: usize = 1 << 16;
/// A cell with more words is part of a sentence, and no name of a column.
const WORDS_MAX: usize = 5;
const SEPARATORS: [u8; 4] = *b",;\t|";
/// A line that is put after the last one. It is a row of its own unless a quote is still open.
const END: &[u8] = b"\n\x04";

/// The header of a table.
#[derive(Debug)]
pub(super) struct Table {
    /// The lines and the bytes above it.
    titles: (u64, usize),
    separator: u8,
    names: Vec<String>,
    /// The column of each field, in the order of [`Field::ALL`].
    columns: [Option<usize>; Field::ALL.len()],
}

/// The name of a column without case and punctuation.
pub(super) fn normal(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

fn reader<R: Read>(separator: u8, source: R) -> csv::Reader<R> {
    let mut builder = ReaderBuilder::new();
    builder.delimiter(separator).has_headers(false).flexible(true).from_reader(source)
}

/// The names that the column of a field may have, the user's first. `offset` and `partition` are reserved words in SQL, so sinks put
/// `kafka` before them; kcat calls the value `payload`.
fn names_of(field: Field, given: &[Column]) -> Vec<String> {
    let given = given.iter().filter(|column| column.field == field);
    let mut names: Vec<String> = given.map(|column| normal(&column.name)).collect();
    if names.iter().any(String::is_empty) {
        return Vec::new();
    }
    if field != Field::Id {
        let own = normal(field.name());
        names.extend([format!("kafka{own}"), own]);
    }
    names.extend((field == Field::Value).then(|| "payload".into()));
    names
}

fn column(names: &[String], field: Field, given: &[Column]) -> Option<usize> {
    names_of(field, given).iter().find_map(|name| names.iter().position(|known| known == name))
}

impl Table {
    /// The header at the beginning of a file: the first line with a column for one of the wanted fields.
    pub(super) fn find(first: &[u8], given: &[Column], wanted: &[Field]) -> Option<Table> {
        let words: Vec<String> = wanted.iter().flat_map(|field| names_of(*field, given)).collect();
        let mut titles = (0, 0);
        for line in first.split_inclusive(|byte| *byte == b'\n').take(TITLES_MAX) {
            // Objects and messages have such words between separators too.
            let is_plain =
                line.len() <= HEADER_BYTES_MAX && !line.iter().any(|byte| b"{}=:".contains(byte));
            let letters = is_plain.then(|| normal(&String::from_utf8_lossy(line)));
            let may_be_header =
                letters.is_some_and(|all| words.iter().any(|word| all.contains(word)));
            let header = |separator: u8| {
                let cells = reader(separator, line).byte_records().next()?.ok()?;
                if cells
                    .iter()
                    .any(|name| name.trim_ascii().split(|byte| *byte == b' ').count() > WORDS_MAX)
                {
                    return None;
                }
                let names = cells.iter().map(|name| normal(&String::from_utf8_lossy(name)));
                let names: Vec<String> = names.collect();
                let columns = Field::ALL.map(|(field, _)| column(&names, field, given));
                let table = Table { titles, separator, names, columns };
                wanted.iter().any(|field| table.has(*field)).then_some(table)
            };
            // A single column has no separator, and its cells may hold commas.
            let found = SEPARATORS.into_iter().filter(|_| may_be_header).filter_map(header);
            if let Some(table) = found.max_by_key(|t| (t.names.len(), t.separator == b'\t')) {
                let is_log =
                    String::from_utf8_lossy(&first[..titles.1]).lines().any(super::is_printed);
                return (!is_log).then_some(table);
            }
            titles = (titles.0 + 1, titles.1 + line.len());
        }
        None
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.columns[field as usize].is_some()
    }

    pub(super) fn has_column(&self, name: &str) -> bool {
        self.names.contains(&normal(name))
    }

    /// Passes on each row of the file whose beginning is still in the buffer. `each` says whether it used the row. Returns how many lines
    /// were used.
    pub(super) fn read(
        &self,
        name: &str,
        source: &mut dyn BufRead,
        each: &mut dyn FnMut(&Cells<'_>) -> Result<bool, Fault>,
    ) -> Result<u64, ReadError> {
        source.consume(self.titles.1);
        let mut rows = reader(self.separator, source.chain(END));
        let (mut row, mut used) = (ByteRecord::new(), 0);
        let io = |why: csv::Error| ReadErrorKind::Io(why.into()).of_file(name);
        while rows.read_byte_record(&mut row).map_err(io)? {
            let line = self.titles.0 + row.position().map_or(1, csv::Position::line);
            let at = |fault: Fault| fault.in_line(name, line, b"");
            if row.as_slice().ends_with(END) {
                return Err(at(Fault::field(0, "a quote in this row is never closed")));
            }
            if row.as_slice() != &END[1..] && self.row(&row, each).map_err(at)? {
                used += 1 + memchr::memchr_iter(b'\n', row.as_slice()).count() as u64;
            }
        }
        Ok(used)
    }

    fn row(
        &self,
        row: &ByteRecord,
        each: &mut dyn FnMut(&Cells<'_>) -> Result<bool, Fault>,
    ) -> Result<bool, Fault> {
        let texts: Vec<Cow<'_, str>> = row.iter().map(String::from_utf8_lossy).collect();
        // Exports that were appended to one another repeat the header.
        if texts.iter().map(|text| normal(text)).eq(self.names.iter().cloned()) {
            return Ok(true);
        }
        // The shells of databases draw rules, and count the rows below the table.
        let is_rule = row.as_slice().iter().all(|byte| b"-+: ".contains(byte));
        let is_count =
            texts[0].starts_with('(') && texts[0].trim_end_matches([')', 's']).ends_with(" row");
        if is_rule
            || (texts.len() == 1 && (is_count || self.names.len() > 1 && !self.has(Field::Id)))
        {
            return Ok(false);
        }
        if texts.iter().skip(self.names.len()).any(|text| !text.trim().is_empty()) {
            let (cells, columns) = (texts.len(), self.names.len());
            let what = format!(
                "the row has {cells} cells and the header {columns}: a separator within a cell needs quotes"
            );
            return Err(Fault::field(0, what));
        }
        each(&Cells(self.columns.map(|column| Some(texts.get(column?)?.trim()))))
    }
}
