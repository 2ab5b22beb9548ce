//! The user's text files, as editors and shells save them: in UTF-8, or in UTF-16 with a byte-order mark.

use encoding_rs_io::DecodeReaderBytesBuilder;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

/// Far more than any plan, list or sample.
const BYTES_MAX: u64 = 16 << 20;

/// A stream in UTF-8, without its byte-order mark. Without such a mark its bytes pass unchecked.
pub fn decoded(source: impl Read) -> impl Read {
    DecodeReaderBytesBuilder::new().strip_bom(true).build(source)
}

/// The whole text of a file.
///
/// # Errors
/// When it cannot be read, is too large, or is in another encoding. No error quotes it, since it may hold secrets.
pub fn read(path: &Path) -> io::Result<String> {
    let (mut bytes, mut text) = (Vec::new(), String::new());
    if File::open(path)?.take(BYTES_MAX + 1).read_to_end(&mut bytes)? as u64 > BYTES_MAX {
        return Err(io::Error::other(format!("it is larger than {} MiB", BYTES_MAX >> 20)));
    }
    let is_decoded = decoded(bytes.as_slice()).read_to_string(&mut text).is_ok();
    // The decoder replaces damage silently. UTF-16 without a mark, and UTF-32, come out with zeros.
    let is_damaged = text.contains(char::REPLACEMENT_CHARACTER) && str::from_utf8(&bytes).is_err();
    if !is_decoded || is_damaged || text.contains('\0') {
        let why = "it is neither UTF-8 nor UTF-16 with a byte-order mark; save it as UTF-8";
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    Ok(text)
}
