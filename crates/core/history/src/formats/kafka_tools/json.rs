//! JSON whose numbers stay as they are written.

use serde::de::IgnoredAny;
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;

/// Whether the text is one object or array.
pub(super) fn is_whole(text: &str) -> bool {
    text.starts_with(['{', '[']) && serde_json::from_str::<IgnoredAny>(text).is_ok()
}

/// The length of the object or array with which the text begins.
pub(super) fn length(text: &str) -> Option<usize> {
    let mut all = serde_json::Deserializer::from_str(text).into_iter::<IgnoredAny>();
    (text.starts_with(['{', '[']) && all.next()?.is_ok()).then(|| all.byte_offset())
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

/// Compact JSON with its members in order, and with one way to escape each character.
pub(super) fn canonical(json: &str) -> String {
    /// Each level parses its text again, so the depth is bounded.
    fn within(json: &str, depth: usize) -> Option<String> {
        let depth = depth.checked_sub(1)?;
        let inner =
            |value: &RawValue| within(value.get(), depth).unwrap_or_else(|| compact(value.get()));
        match json.as_bytes().first()? {
            b'"' => Some(Value::String(serde_json::from_str(json).ok()?).to_string()),
            b'[' => {
                let all: Vec<&RawValue> = serde_json::from_str(json).ok()?;
                Some(format!("[{}]", Vec::from_iter(all.into_iter().map(inner)).join(",")))
            }
            b'{' => {
                let all: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
                let all = all
                    .into_iter()
                    .map(|(name, value)| format!("{}:{}", Value::String(name), inner(value)));
                Some(format!("{{{}}}", Vec::from_iter(all).join(",")))
            }
            _ => None,
        }
    }
    within(json, 16).unwrap_or_else(|| compact(json))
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

/// The names and contents of the members of an object.
pub(super) fn members(json: &str) -> Option<BTreeMap<String, String>> {
    let all: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
    Some(all.into_iter().map(|(name, value)| (name, text(value))).collect())
}
