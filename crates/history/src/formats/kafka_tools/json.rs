//! JSON whose numbers stay as they are written.

use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Whether the text is one object or array.
pub(super) fn is_whole(text: &str) -> bool {
    text.starts_with(['{', '[']) && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// JSON without the white space between its tokens.
pub(super) fn compact(json: &str) -> String {
    let (mut is_quoted, mut is_escaped) = (false, false);
    let stays = |c: &char| {
        is_quoted ^= *c == '"' && !is_escaped;
        is_escaped = *c == '\\' && !is_escaped;
        is_quoted || !c.is_ascii_whitespace()
    };
    json.chars().filter(stays).collect()
}

/// The content of a string, and any other value in compact form.
pub(super) fn text(value: &RawValue) -> String {
    serde_json::from_str(value.get()).unwrap_or_else(|_| compact(value.get()))
}

/// The field of this name, or at this path of names with dots.
pub(super) fn field(json: &str, path: &str) -> Option<String> {
    fn member<'a>(object: &'a RawValue, name: &str) -> Option<&'a RawValue> {
        serde_json::from_str::<BTreeMap<String, &RawValue>>(object.get()).ok()?.remove(name)
    }
    let object = serde_json::from_str(json).ok()?;
    let found = member(object, path).or_else(|| path.split('.').try_fold(object, member));
    found.filter(|value| value.get() != "null").map(text)
}
