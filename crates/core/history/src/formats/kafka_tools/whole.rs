//! A file as one text.

use crate::lines::Lines;
use crate::read_error::ReadError;
use encoding_rs::WINDOWS_1252;
use std::borrow::Cow;
use std::io::BufRead;

/// All bytes of a file whose lines are within the limit, with line feeds alone between them.
pub(super) fn read(
    source: &mut dyn BufRead,
    path: &str,
    limit: usize,
) -> Result<Vec<u8>, ReadError> {
    let (mut lines, mut all) = (Lines::new(source, limit), Vec::new());
    for line in 1.. {
        let at = |kind| ReadError { name: path.into(), line, column: 1, kind };
        let Some(next) = lines.next_line().map_err(at)? else { break };
        // Files that were appended to one another have a mark each.
        let bytes = next.bytes.strip_prefix(crate::formats::BYTE_ORDER_MARK).unwrap_or(next.bytes);
        all.extend_from_slice(bytes.strip_suffix(b"\r").unwrap_or(bytes));
        all.extend(next.ended.then_some(b'\n'));
    }
    if !all.trim_ascii_end().contains(&b'\n') {
        all.iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
    }
    Ok(all)
}

/// Replaces each byte that is not UTF-8 by the replacement character and its number, so that binary values stay apart.
pub(super) fn escaped(bytes: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(bytes).map(Into::into).unwrap_or_else(|_| {
        let mut text = String::new();
        for chunk in bytes.utf8_chunks() {
            text.push_str(chunk.valid());
            text.extend(chunk.invalid().iter().map(|byte| format!("\u{fffd}{byte:02x}")));
        }
        text.into()
    })
}

/// Reads what is not UTF-8 as Windows-1252. That has a character for every byte, so ids in any other code page stay apart too.
pub(super) fn decoded(bytes: &[u8]) -> Cow<'_, str> {
    std::str::from_utf8(bytes).map(Into::into).unwrap_or_else(|_| {
        let chunks = bytes.utf8_chunks();
        chunks
            .flat_map(|one| {
                [one.valid().into(), WINDOWS_1252.decode_without_bom_handling(one.invalid()).0]
            })
            .collect::<String>()
            .into()
    })
}
