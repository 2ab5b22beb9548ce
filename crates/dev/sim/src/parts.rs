//! Histories in parts, as long runs leave them.

use perjury_history::{History, Part, jsonl};
use std::io;

/// Splits a history into JSONL parts, each with its own header. Every part but the first starts at one of these rows, which must
/// ascend.
///
/// # Errors
/// None in practice, since it writes to memory.
pub fn in_parts(history: &History, begins: &[usize]) -> io::Result<Vec<Vec<u8>>> {
    let ends = begins.iter().copied().chain([history.len()]);
    let (mut from, mut bytes) = (0, 0);
    let mut parts = Vec::new();
    for (number, to) in (0..).zip(ends) {
        let mut header = history.header.clone();
        header.part = (number > 0).then(|| Part { number, bytes, ..Part::default() });
        let mut text = Vec::new();
        jsonl::write_header(&mut text, &header)?;
        (from..to).try_for_each(|row| jsonl::write_row(&mut text, history, row))?;
        from = to;
        bytes += text.len() as u64;
        parts.push(text);
    }
    Ok(parts)
}
