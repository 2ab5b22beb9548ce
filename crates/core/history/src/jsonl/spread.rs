//! A native history that a JSON tool has laid out again: with its values spread over several lines, as `jq .` prints them, or in
//! one array, as `jq -s .` does.

use super::row::RowReader;
use super::{Order, ReadOptions, parse_header};
use crate::columns::{History, HistoryBuilder};
use crate::forms::Forms;
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use serde_json::Value;
use std::io::BufRead;

/// Whether JSON that begins with these bytes is in an array or spread over lines, rather than one value to a line.
/// [`read_any`](crate::formats::read_any) reads such a history; the readers of this module need lines.
pub fn is_spread(first: &[u8]) -> bool {
    match first.strip_prefix("\u{feff}".as_bytes()).unwrap_or(first).trim_ascii_start() {
        [b'[', ..] => true,
        [b'{', rest @ ..] => {
            rest.iter().take_while(|b| b.is_ascii_whitespace()).any(|b| *b == b'\n')
        }
        _ => false,
    }
}

/// Whether this text begins with a header, whose fields may have been sorted.
pub(crate) fn begins_with_header(text: &str) -> bool {
    let first = || serde_json::Deserializer::from_str(text).into_iter::<Value>().next()?.ok();
    // A long header may end beyond the text.
    text.strip_prefix('{').is_some_and(|fields| fields.trim_start().starts_with("\"perjury\""))
        || first().is_some_and(|header| header["perjury"] == "history")
}

/// Reads such a history.
pub(crate) fn read(
    source: &mut dyn BufRead,
    name: &str,
    options: &ReadOptions,
) -> Result<History, ReadError> {
    let mut forms = Forms::new(source, name, options.line_bytes_max);
    let header = match forms.next_form()? {
        Some(text) => parse_header(text.as_bytes()),
        None => Err(Fault { at: 0, kind: ReadErrorKind::BadHeader("it is incomplete".into()) }),
    };
    let mut builder = HistoryBuilder::new(header.map_err(|fault| forms.error(fault))?);
    let (mut reader, mut order) =
        (RowReader::default(), Order { first: 0, last_time: i64::MIN, salvages: false });
    while let Some(text) = forms.next_form()? {
        reader
            .read(text, &mut builder)
            .and_then(|parsed| order.append(&parsed, &mut builder, options))
            .map_err(|fault| forms.error(fault))?;
    }
    forms.torn().into_iter().for_each(|bytes| builder.mark_torn(bytes));
    Ok(builder.finish())
}
