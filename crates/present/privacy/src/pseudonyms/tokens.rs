//! Splits text into tokens, such as `min.insync.replicas`, and tokens into their parts. The build script uses this too.

use std::ops::Range;

/// Whether a character belongs to a token.
pub(crate) fn joins(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '.' | '-')
}

/// Where the tokens of a text are. Dots and dashes at their ends are punctuation.
pub(crate) fn tokens(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut from = 0;
    std::iter::from_fn(move || {
        let start = from + text[from..].find(char::is_alphanumeric)?;
        from = text[start..].find(|c| !joins(c)).map_or(text.len(), |length| start + length);
        Some(start..start + text[start..from].trim_end_matches(['_', '.', '-']).len())
    })
}

/// The words of a token. They end at punctuation, and at the humps of `KafkaJSError`.
pub(crate) fn parts(token: &str) -> impl Iterator<Item = &str> {
    token.split(['_', '.', '-']).flat_map(|mut rest| {
        std::iter::from_fn(move || {
            let bytes = rest.as_bytes();
            let is_hump = |at: &usize| {
                bytes[*at].is_ascii_uppercase()
                    && (!bytes[at - 1].is_ascii_uppercase()
                        || bytes.get(at + 1).is_some_and(u8::is_ascii_lowercase))
            };
            let (part, after) =
                rest.split_at((1..bytes.len()).find(is_hump).unwrap_or(bytes.len()));
            rest = after;
            (!part.is_empty()).then_some(part)
        })
    })
}

/// A token as the vocabulary lists it.
pub(crate) fn canonical(token: &str) -> String {
    token.to_lowercase().replace('_', "-")
}
