//! The user's text files: samples, schemas and sources.

use std::path::Path;

/// A text file, however its lines end.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    let text = perjury_platform::text::read(path).map_err(|error| error.to_string())?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

/// Its lines that are not blank, with their numbers.
pub(crate) fn lines(path: &Path) -> Result<Vec<(u32, String)>, String> {
    Ok((1..)
        .zip(read(path)?.lines())
        .filter(|(_, line)| !line.trim().is_empty())
        .map(|(n, line)| (n, line.to_owned()))
        .collect())
}
