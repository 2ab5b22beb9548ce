//! The lost and duplicated records as CSV, so that they can be sent again.

use crate::error::EvidenceError;
use crate::prepared::{EvidenceOptions, Prepared};
use crate::source::Source;
use perjury_checker::damaged_records;
use perjury_checker::ledger::DamagedRecord;
use perjury_store::StoreError;
use std::io::{self, Write};
use std::path::Path;

/// The last one is there only if a row has a note.
const COLUMNS: [&str; 6] = ["fate", "sent_to", "offset", "value", "crash_point", "note"];
/// Spreadsheets keep 15 digits.
const EXACT_BELOW: u64 = 10u64.pow(15);

/// The note beside a value that must not be sent again as it stands.
pub const MASKED_VALUE: &str =
    "a secret was removed from the value; perjury check --csv writes it whole";

/// Those of a run, redacted as its bundle would be.
///
/// # Errors
/// As [`crate::bundle()`].
pub fn records_csv(source: Source, wanted: &EvidenceOptions) -> Result<Vec<u8>, EvidenceError> {
    let Prepared { id, history, report, judged, .. } = Prepared::new(source, wanted)?;
    let mut text = Vec::new();
    write_csv(&damaged_records(&history, &judged.options(), &report), &mut text)
        .map_err(StoreError::io("write", Path::new(&id)))?;
    Ok(text)
}

/// Writes records as a table that is safe to open in a spreadsheet.
///
/// # Errors
/// Those of the writer.
pub fn write_csv(records: &[DamagedRecord], out: &mut dyn Write) -> io::Result<()> {
    // Spreadsheets also split at semicolons, unless a cell is quoted.
    let mut table =
        csv::WriterBuilder::new().quote_style(csv::QuoteStyle::NonNumeric).from_writer(out);
    let is_masked = |one: &DamagedRecord| one.value.contains(perjury_secrets::REMOVED);
    let columns = COLUMNS.len() - usize::from(!records.iter().any(is_masked));
    table.write_record(&COLUMNS[..columns])?;
    for one in records {
        let row = [
            if one.is_lost { "lost" } else { "duplicated" }.into(),
            as_text(&one.place),
            one.offset.map(|offset| offset.to_string()).unwrap_or_default(),
            as_text(&one.value),
            as_text(one.crash_point.as_deref().unwrap_or_default()),
            if is_masked(one) { MASKED_VALUE } else { "" }.into(),
        ];
        table.write_record(&row[..columns])?;
    }
    table.flush()
}

/// An apostrophe keeps a spreadsheet from taking a cell for a formula, a number or a date. A cell that begins with one gets another, so
/// that programs can undo this.
fn as_text(cell: &str) -> String {
    let text = cell.trim();
    let is_exact =
        cell.parse::<i64>().is_ok_and(|n| n.to_string() == cell && n.unsigned_abs() < EXACT_BELOW);
    let is_converted =
        text.trim_start_matches(['.', ',', '$', '(']).starts_with(|c: char| c.is_ascii_digit())
            && text.chars().all(|c| c.is_ascii_digit() || "eET.,:/+-%$() ".contains(c));
    let is_boolean = ["true", "false"].iter().any(|word| text.eq_ignore_ascii_case(word));
    let is_changed = text.starts_with(['=', '+', '-', '@', '\'']) || is_converted || is_boolean;
    if is_changed && !is_exact { format!("'{cell}") } else { cell.to_owned() }
}
