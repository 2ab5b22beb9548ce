//! The rows of a table. All are read in one way: quoted as in CSV, or bare or aligned as the shells of databases print them.

use super::cells::Cells;
use super::messages::{self, Unexplained};
use super::table::{Table, is_rule, reader};
use crate::formats::reading::Field;
use crate::read_error::{Fault, ReadError};
use unicode_width::UnicodeWidthStr;

/// A row with its text.
pub(super) struct Row<'a> {
    pub(super) text: &'a str,
    pub(super) cells: Vec<String>,
    /// Whether quotation marks may have joined its lines.
    is_quoted: bool,
    /// Whether it may as well be the rest of a cell above it, or a remark.
    pub(super) is_doubtful: bool,
}

type Rows<'a> = Box<dyn Iterator<Item = Result<Row<'a>, Fault>> + 'a>;

/// What became of the lines of a table.
#[derive(Debug, Default)]
pub(super) struct Tally {
    pub(super) used: u64,
    pub(super) unexplained: Vec<Unexplained>,
    /// What would be ids if headers, rules and the lines within quotes were rows.
    pub(super) aside: Vec<String>,
}

fn quoted(text: &str, separator: u8) -> Rows<'_> {
    let (mut rows, mut from) = (reader(separator, text.as_bytes()), 0);
    Box::new(std::iter::from_fn(move || {
        let cells = rows.records().next()?.ok()?.iter().map(str::to_owned).collect();
        let to = usize::try_from(rows.position().byte()).ok()?;
        let own = text.get(std::mem::replace(&mut from, to)..to)?;
        // Another line is a row of its own unless a quote is still open.
        if to == text.len()
            && reader(separator, format!("{own}\n.").as_bytes()).records().count() < 2
        {
            return Some(Err(Fault::field(0, "a quote in this row is never closed")));
        }
        Some(Ok(Row { text: own, cells, is_quoted: true, is_doubtful: false }))
    }))
}

fn bare(text: &str, separator: char) -> Rows<'_> {
    let mut is_quoted = false;
    Box::new(text.split_inclusive('\n').map(move |text| {
        let cells = text.trim_end_matches('\n').split(separator).map(str::to_owned).collect();
        let is_odd = text.matches('"').count() % 2 == 1;
        is_quoted ^= is_odd;
        Ok(Row { text, cells, is_quoted: false, is_doubtful: is_odd && !is_quoted })
    }))
}

/// The bars of a line: their bytes, and their columns on a screen.
fn bars(line: &str) -> impl Iterator<Item = (usize, usize)> {
    line.match_indices('|').scan((0, 0), |(from, column), (at, _)| {
        *column += line[std::mem::replace(from, at)..at].width();
        Some((at, *column))
    })
}

/// The cells of an aligned line. If it has too many bars, only those below the header's count.
fn drawn_cells<'a>(line: &'a str, columns: &[usize]) -> Vec<&'a str> {
    let ends = Vec::from_iter(
        bars(line).filter(|(_, column)| columns.binary_search(column).is_ok()).map(|(at, _)| at),
    );
    if ends.len() < columns.len() {
        return line.split('|').collect();
    }
    let starts = [0].into_iter().chain(ends.iter().map(|at| at + 1));
    starts.zip(ends.iter().copied().chain([line.len()])).map(|(from, to)| &line[from..to]).collect()
}

/// psql ends a cell with a plus sign in its margin if the next line continues it.
fn aligned<'a>(mut rest: &'a str, header: &str, rule: &'a str) -> Rows<'a> {
    let columns = Vec::from_iter(bars(header).map(|(_, column)| column));
    let has_margins = header.starts_with(' ') && rule.starts_with('-');
    Box::new(std::iter::from_fn(move || {
        let (mut cells, mut length) = (Vec::<String>::new(), 0);
        for line in rest.split_inclusive('\n') {
            length += line.len();
            let (line, mut continues) = (line.trim_end_matches('\n'), false);
            for (at, cell) in drawn_cells(line, &columns).into_iter().enumerate() {
                let begun = cell
                    .strip_suffix('+')
                    .filter(|_| has_margins && (at < columns.len() || line.width() == rule.len()));
                cells.resize(cells.len().max(at + 1), String::new());
                cells[at].extend([begun.unwrap_or(cell).trim(), begun.map_or("", |_| "\n")]);
                continues |= begun.is_some();
            }
            if !continues {
                break;
            }
        }
        let text;
        (text, rest) = rest.split_at(length);
        (length > 0).then_some(Ok(Row { text, cells, is_quoted: false, is_doubtful: false }))
    }))
}

impl Table {
    /// Whether shells use its separator. They quote nothing.
    fn may_be_bare(&self) -> bool {
        b"\t|".contains(&self.separator)
    }

    fn width(&self, line: &str) -> usize {
        line.split(char::from(self.separator)).count()
    }

    /// The rows of a text that begins with this header.
    fn rows<'a>(&self, text: &'a str) -> Rows<'a> {
        let (mut lines, separator) = (text.lines(), char::from(self.separator));
        if let Some((header, rule)) = lines.next().zip(lines.next())
            && is_rule(rule)
            && (separator == '|' || self.names.len() == 1)
        {
            return aligned(text, header, rule);
        }
        let is_stray = |rest: &str| {
            rest.strip_suffix('"').is_none_or(|inner| inner.replace("\"\"", "").contains('"'))
        };
        let has_stray = |line: &str| {
            line.split(separator).filter_map(|cell| cell.strip_prefix('"')).any(is_stray)
        };
        let with_quotes = || text.lines().filter(|line| line.contains('"'));
        if self.may_be_bare()
            && with_quotes().any(has_stray)
            && with_quotes().all(|line| self.width(line) == self.names.len())
        {
            return bare(text, separator);
        }
        quoted(text, self.separator)
    }

    /// Exports that were appended to one another repeat the header, perhaps with other columns.
    fn headed_by(&self, row: &Row<'_>) -> Option<Table> {
        let at = |name: &str| row.cells.iter().position(|cell| cell.trim() == name);
        at(self.name(self.wanted)?)?;
        let names = Vec::from_iter(row.cells.iter().map(|cell| cell.trim().to_owned()));
        Some(Table { columns: Field::ALL.map(|(field, _)| at(self.name(field)?)), names, ..*self })
    }

    /// Passes on each row of the file's text. `each` says whether the row is a record.
    pub(super) fn read(
        mut self,
        path: &str,
        text: &str,
        each: &mut dyn FnMut(&Table, &Cells<'_>, &Row<'_>) -> Result<bool, Fault>,
    ) -> Result<Tally, ReadError> {
        let (above, text) =
            text.split_at(text.split_inclusive('\n').take(self.titles).map(str::len).sum());
        let mut tally =
            Tally { aside: above.lines().map(str::to_owned).collect(), ..Tally::default() };
        let mut next = self.titles as u64 + 1;
        for row in self.rows(text) {
            let mut row = row.map_err(|fault| fault.in_line(path, next, b""))?;
            let line = next + row.text.bytes().take_while(|byte| *byte == b'\n').count() as u64;
            next += row.text.matches('\n').count() as u64;
            row.text = row.text.trim_matches('\n');
            if !self
                .take(&mut row, &mut tally, each)
                .map_err(|fault| fault.in_line(path, line, b""))?
            {
                tally.unexplained.push(Unexplained { line, text: row.text.into() });
            }
        }
        Ok(tally)
    }

    /// Returns whether the row is explained.
    fn take(
        &mut self,
        row: &mut Row<'_>,
        tally: &mut Tally,
        each: &mut dyn FnMut(&Table, &Cells<'_>, &Row<'_>) -> Result<bool, Fault>,
    ) -> Result<bool, Fault> {
        let (cells, columns, is_blank) =
            (row.cells.len(), self.names.len(), |cell: &String| cell.trim().is_empty());
        let is_remark =
            cells == 1 && (messages::is_footer(row.text) || messages::is_of_tool(row.text));
        if is_remark || is_rule(row.text) || row.cells.iter().all(is_blank) {
            tally.aside.push(row.text.trim().into());
            return Ok(true);
        }
        let mut is_sure = true;
        if let Some(next) = self.headed_by(row) {
            let known = std::collections::BTreeSet::from_iter(
                self.names.iter().filter(|name| !name.is_empty()),
            );
            // A single cell may hold the name of a column by chance.
            is_sure =
                known.intersection(&next.names.iter().collect()).count() >= known.len().min(2);
            if is_sure {
                tally.aside.extend(self.name(self.wanted).map(str::to_owned));
                (*self, tally.used) = (next, tally.used + 1);
                return Ok(true);
            }
        }
        let own = self.columns[self.wanted as usize].unwrap_or_default();
        // Bars in later cells do not move the first.
        let is_first = self.separator == b'|' && own == 0 && !self.has(Field::Offset);
        if !is_first && !row.cells.iter().skip(columns).all(is_blank) {
            let what = format!(
                "the row has {cells} cells and the header {columns}: a separator within a cell needs quotes"
            );
            return Err(Fault::field(0, what));
        }
        row.is_doubtful |= cells != columns;
        if cells < columns && (self.separator == b'|' || (cells == 1 && self.has(Field::Offset))) {
            return Ok(false);
        }
        // A stray quotation mark swallows the rows up to the next one.
        for inner in
            row.text.lines().skip(1).filter(|line| row.is_quoted && self.width(line) >= columns)
        {
            tally.aside.extend(inner.split(char::from(self.separator)).nth(own).map(str::to_owned));
            is_sure &= !self.may_be_bare();
        }
        let is_record = each(
            self,
            &Cells(self.columns.map(|column| Some(row.cells.get(column?)?.as_str()))),
            row,
        )?;
        tally.used += if is_record { row.text.lines().count() as u64 } else { 0 };
        Ok(is_record && is_sure)
    }
}
