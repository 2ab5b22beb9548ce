//! Tables with a header, as spreadsheets and databases export them: separated by commas, semicolons, tabs or bars.

use super::whole::decoded;
use crate::formats::reading::{Column, Field};
use csv::ReaderBuilder;

/// How many lines may stand above the header.
pub(super) const TITLES_MAX: usize = 20;
/// A header is never longer, in bytes.
const HEADER_BYTES_MAX: usize = 1 << 16;
const SEPARATORS: [u8; 4] = *b",;\t|";

/// The header of a table.
#[derive(Debug, Clone)]
pub(super) struct Table {
    /// How many lines are above it.
    pub(super) titles: usize,
    pub(super) separator: u8,
    pub(super) names: Vec<String>,
    /// The column of each field, in the order of [`Field::ALL`].
    pub(super) columns: [Option<usize>; Field::ALL.len()],
    /// The field by whose column it was found.
    pub(super) wanted: Field,
}

/// The name of a column without case and punctuation.
pub(super) fn normal(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

pub(super) fn reader(separator: u8, source: &[u8]) -> csv::Reader<&[u8]> {
    let mut builder = ReaderBuilder::new();
    builder.delimiter(separator).has_headers(false).flexible(true).from_reader(source)
}

/// The names that the column of a field may have, the user's first. `offset` and `partition` are reserved words in SQL, so sinks put
/// `kafka` before them; kcat calls the value `payload`, and Redpanda Console the partition `partitionID`.
fn names_of(field: Field, given: &[Column]) -> Vec<String> {
    let given = given.iter().filter(|column| column.field == field);
    let mut names: Vec<String> = given.map(|column| column.name.clone()).collect();
    if names.iter().any(String::is_empty) {
        return Vec::new();
    }
    if field != Field::Id {
        let own = normal(field.name());
        names.extend([format!("kafka{own}"), own]);
    }
    names.extend((field == Field::Value).then(|| "payload".into()));
    names.extend((field == Field::Partition).then(|| "partitionid".into()));
    names
}

fn column(names: &[String], field: Field, given: &[Column]) -> Option<usize> {
    names_of(field, given).iter().find_map(|name| {
        // Objects and messages have such words between separators too.
        let is_like = |own: &String| {
            normal(own) == normal(name) && !own.is_empty() && !own.contains(['{', '}', '=', ':'])
        };
        names.iter().position(|own| own == name).or_else(|| names.iter().position(is_like))
    })
}

pub(super) fn cells(line: &str, separator: u8) -> Vec<String> {
    let row = reader(separator, line.as_bytes()).records().next().and_then(Result::ok);
    row.iter().flatten().map(|cell| cell.trim_start_matches('\u{feff}').trim().to_owned()).collect()
}

/// Whether a shell drew this line between the rows of a table.
pub(super) fn is_rule(line: &str) -> bool {
    line.contains("--") && line.chars().all(|c| "-+:| ".contains(c))
}

impl Table {
    /// The header at the beginning of a file: the first line with a column for one of the wanted fields, unless rows are above it.
    pub(super) fn find(first: &[u8], given: &[Column], wanted: &[Field]) -> Option<Table> {
        let words = Vec::from_iter(
            wanted.iter().flat_map(|field| names_of(*field, given)).map(|name| normal(&name)),
        );
        let lines = first.split(|byte| *byte == b'\n').take(TITLES_MAX + 1);
        let lines =
            Vec::from_iter(lines.map(|line| decoded(&line[..line.len().min(HEADER_BYTES_MAX)])));
        let line = |at: usize| {
            lines.get(at).map(|line| line.trim_end_matches('\r')).filter(|line| {
                !line.trim().is_empty() && !is_rule(line) && !super::messages::is_of_tool(line)
            })
        };
        (0..TITLES_MAX).take_while(|at| !line(*at).is_some_and(super::is_printed)).find_map(
            |titles| {
                let (text, letters) = line(titles).map(|text| (text, normal(text)))?;
                let header = |separator: u8| {
                    let names = cells(text, separator);
                    let columns = Field::ALL.map(|(field, _)| column(&names, field, given));
                    let wanted =
                        *wanted.iter().find(|field| columns[**field as usize].is_some())?;
                    Some(Table { titles, separator, names, columns, wanted })
                };
                let may_be_header =
                    words.iter().any(|word| letters.contains(word)) && !text.contains("{\"");
                // A single column has no separator, and its cells may hold commas.
                let found = SEPARATORS.into_iter().filter(|_| may_be_header).filter_map(header);
                let table = found.max_by_key(|t| (t.names.len(), t.separator == b'\t'))?;
                let filled = |line: &str| {
                    cells(line, table.separator).iter().filter(|cell| !cell.is_empty()).count()
                };
                let is_drawn = lines.get(titles + 1).is_some_and(|next| is_rule(next.trim_end()));
                let is_named = given
                    .iter()
                    .any(|one| one.field == table.wanted && Field::named(&one.name).is_err());
                let follows_row = titles
                    .checked_sub(1)
                    .and_then(line)
                    .is_some_and(|above| filled(above) == filled(text));
                // A sentence has commas too, but not as many as the lines below it.
                let fits = |at: usize| {
                    line(at)
                        .is_none_or(|row| cells(row, table.separator).len() == table.names.len())
                };
                let is_sentence = table.names.iter().any(|name| name.contains(' '))
                    && !(titles + 1..titles + 3).any(fits);
                // `value` is a common word in data, so by itself it counts only in a first line that has nothing but names.
                let is_name =
                    |name: &String| name.chars().all(|c| c.is_alphabetic() || "_- ".contains(c));
                let is_weak =
                    table.wanted == Field::Value && !table.has(Field::Offset) && !is_named;
                let is_data = is_weak
                    && !((0..titles).all(|at| line(at).is_none())
                        && table.names.iter().all(is_name));
                (is_drawn || !(is_data || is_sentence || (follows_row && !is_named && titles > 1)))
                    .then_some(table)
            },
        )
    }

    /// The name of a field's column.
    pub(super) fn name(&self, field: Field) -> Option<&str> {
        Some(&self.names[self.columns[field as usize]?])
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.columns[field as usize].is_some()
    }

    pub(super) fn has_column(&self, name: &str) -> bool {
        self.names.iter().any(|own| normal(own) == normal(name))
    }
}
