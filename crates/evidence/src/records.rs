//! The lost and duplicated records as CSV, so that they can be sent again.

use crate::error::EvidenceError;
use crate::prepared::{EvidenceOptions, Prepared};
use crate::source::Source;
use perjury_checker::damaged_records;
use perjury_checker::ledger::DamagedRecord;
use perjury_store::StoreError;
use std::io::{self, Write};
use std::path::Path;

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
    table.write_record(["fate", "sent_to", "offset", "value", "crash_point"])?;
    for one in records {
        let offset = one.offset.map(|offset| offset.to_string()).unwrap_or_default();
        let fate = if one.is_lost { "lost" } else { "duplicated" };
        table.write_record(
            [fate, &one.place, &offset, &one.value, one.crash_point.as_deref().unwrap_or_default()]
                .map(no_formula),
        )?;
    }
    table.flush()
}

/// An apostrophe makes a spreadsheet take a cell for text. A cell that begins with one gets another, so that programs can undo this.
fn no_formula(cell: &str) -> String {
    let is_risky =
        cell.trim_start().starts_with(['=', '+', '-', '@', '\'']) && cell.parse::<i64>().is_err();
    if is_risky { format!("'{cell}") } else { cell.to_owned() }
}
