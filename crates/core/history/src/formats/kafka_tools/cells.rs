//! The fields that a pattern finds in a line, or a header in a row.

use super::line::{NO_PARTITION, UNNAMED, key};
use super::seen::{Fidelity, NULL, Printer, Seen};
use crate::formats::reading::Field;
use crate::read_error::{Fault, excerpt};

/// The offset of a record that has only an id.
pub(super) const NO_OFFSET: i64 = -1;

/// The text of each field, in the order of [`Field::ALL`].
#[derive(Debug, Default)]
pub(super) struct Cells<'a>(pub(super) [Option<&'a str>; Field::ALL.len()]);

/// The digits of a whole number that a spreadsheet wrote as `7.0` or `7,00`. Three zeros may be thousands.
pub(super) fn without_decimals(text: &str) -> &str {
    let is_whole = |(digits, zeros): &(&str, &str)| {
        matches!(*zeros, "0" | "00") && digits.parse::<i64>().is_ok()
    };
    text.split_once(['.', ',']).filter(is_whole).map_or(text, |(digits, _)| digits)
}

impl<'a> Cells<'a> {
    /// The text of a field, unless it is empty or says that there is none, as databases and `kcat -Z` do.
    pub(super) fn get(&self, field: Field) -> Option<&'a str> {
        self.0[field as usize].filter(|text| !["", "NULL", NULL, "\\N"].contains(&text.trim()))
    }

    fn number(&self, field: Field) -> Result<Option<i64>, Fault> {
        let parse = |text: &str| {
            without_decimals(text.trim()).parse().map_err(|_| {
                let (name, text) = (field.name(), excerpt(text).to_string());
                Fault::field(
                    0,
                    format!("the {name} must be a whole number in plain digits, not {text:?}"),
                )
            })
        };
        self.get(field).map(parse).transpose()
    }

    /// The record, whose value has this fidelity unless its size says more.
    pub(super) fn record(&self, by: Printer, fidelity: Fidelity) -> Result<Seen, Fault> {
        let topic = self.get(Field::Topic).map_or(UNNAMED, str::trim);
        let key = match self.number(Field::Partition)? {
            Some(partition) => key(topic, partition),
            None => key(UNNAMED, NO_PARTITION),
        };
        let mut seen = Seen::at(key, self.number(Field::Offset)?.unwrap_or(NO_OFFSET), by);
        seen.record_key = self.get(Field::Key).map(Into::into);
        seen.size = self.number(Field::Size)?.and_then(|size| usize::try_from(size).ok());
        let Some(value) = self.get(Field::Value) else { return Ok(seen) };
        let fidelity = match seen.size {
            // Exports may replace separators within a value.
            Some(size) if size == value.len() && by == Printer::Table => fidelity,
            Some(size) if size == value.len() => Fidelity::Likely,
            Some(_) => Fidelity::Rendered,
            None => fidelity,
        };
        Ok(seen.showing(value, fidelity))
    }
}
