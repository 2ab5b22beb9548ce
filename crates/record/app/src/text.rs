//! The user's text files: samples, schemas and sources.

use std::io::Read;
use std::path::Path;

const BYTES_MAX: u64 = 16 << 20;

/// A text file, however its lines end.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read =
        std::fs::File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > BYTES_MAX {
        return Err(format!("the file has more than {} MiB", BYTES_MAX >> 20));
    }
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or("it is not UTF-8; save it as that")?.replace("\r\n", "\n");
    Ok(text.trim_start_matches('\u{feff}').replace('\r', "\n"))
}

/// Its lines that are not blank, with their numbers.
pub(crate) fn lines(path: &Path) -> Result<Vec<(u32, String)>, String> {
    Ok((1..)
        .zip(read(path)?.lines())
        .filter(|(_, line)| !line.trim().is_empty())
        .map(|(n, line)| (n, line.to_owned()))
        .collect())
}
