//! Ids that differ and may still be one. Only [`plain`] makes them equal; every other likeness leads to a question.

use crate::formats::kafka_tools::cells::without_decimals;
use crate::formats::kafka_tools::json;
use rustc_hash::{FxHashMap, FxHashSet};
use std::borrow::Cow;
use std::hash::Hash;
use unicode_normalization::UnicodeNormalization;

/// An id without what its printer has put around it: spaces, quotes, the layout of JSON, and the `.0` of a spreadsheet.
pub(super) fn plain(id: &str) -> Cow<'_, str> {
    let id = id.trim();
    let inner = id.strip_prefix('"').and_then(|id| id.strip_suffix('"'));
    // Each level of quotes doubles those within it, so there are few.
    let of_csv = |inner: &str| {
        (!inner.replace("\"\"", "").contains('"')).then(|| inner.replace("\"\"", "\""))
    };
    match inner.and_then(|inner| serde_json::from_str::<String>(id).ok().or_else(|| of_csv(inner)))
    {
        Some(text) => plain(&text).into_owned().into(),
        None if json::is_whole(id) => json::compact(id).into(),
        None => without_decimals(id).into(),
    }
}

fn number(id: &str) -> Option<f64> {
    plain(id).replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite())
}

/// What ids share that differ in letter case, in how accents are composed, or in how a number is written.
pub(super) fn readings(id: &str) -> Vec<String> {
    let text = String::from_iter(plain(id).nfc().flat_map(char::to_lowercase));
    let grouped = text.strip_suffix(".00").or(text.strip_suffix(",00")).unwrap_or(&text);
    let groups = Vec::from_iter(grouped.split(|c: char| ",.'’".contains(c) || c.is_whitespace()));
    let digits = groups[1..].iter().all(|group| group.len() == 3).then(|| groups.concat());
    let whole = digits.and_then(|digits| digits.parse::<i128>().ok()).map(|n| n.to_string());
    // A float cannot tell longer numbers apart.
    let float = number(id).filter(|number| number.abs() < 1e15).map(|n| n.to_string());
    [text].into_iter().chain(whole).chain(float).collect()
}

/// The first of `others` that shares a key with one of `ids`, after that one.
pub(super) fn pair<'a, K: Hash + Eq, I: IntoIterator<Item = K>>(
    ids: &[&'a str],
    others: &[&'a str],
    keys: impl Fn(&'a str) -> I,
) -> Option<[&'a str; 2]> {
    others.first()?;
    let known = FxHashMap::from_iter(
        ids.iter().rev().flat_map(|id| keys(id).into_iter().map(|key| (key, *id))),
    );
    others
        .iter()
        .find_map(|other| keys(other).into_iter().find_map(|key| Some([*known.get(&key)?, *other])))
}

/// What is left of an id with any quotes and escapes, and `in_any_encoding`.
fn letters(id: &str, in_any_encoding: bool) -> String {
    let id = plain(id);
    let parts = id
        .split('\\')
        .enumerate()
        .map(|(at, part)| part.strip_prefix(['n', 't', 'r']).filter(|_| at > 0).unwrap_or(part));
    String::from_iter(parts)
        .nfc()
        .filter(|c| c.is_alphanumeric() && (c.is_ascii() || !in_any_encoding))
        .collect()
}

/// The parts of a line that could be an id.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && !"-_.@".contains(c))
        .filter(|word| !word.is_empty())
}

/// An id that is missing and one that nobody sent, if they may be the same record.
pub(super) fn alike<'a>(
    missing: &[&'a str],
    strangers: &[&'a str],
    matched: &[&'a str],
) -> Option<[&'a str; 2]> {
    missing.first().zip(strangers.first())?;
    // Spreadsheets and jq round long numbers.
    let has_exponents =
        missing.iter().chain(strangers).any(|id| id.contains('+') && number(id).is_some());
    let (least, digits) = if has_exponents { (1e10, 1) } else { (1e15, 12) };
    let rounded = |id| {
        number(id)
            .filter(|number| number.abs() >= least)
            .map(|number| format!("{number:.digits$e}"))
    };
    // A wrong encoding leaves only Latin letters on its side.
    let is_latin = |id: &&str| id.chars().all(|c| c < '\u{300}' || !c.is_alphabetic());
    let may_be_garbled = missing.iter().chain(strangers).any(is_latin);
    pair(missing, strangers, readings)
        .or_else(|| pair(missing, strangers, |id| [letters(id, may_be_garbled)]))
        .or_else(|| pair(missing, strangers, rounded))
        .or_else(|| sharing(missing, strangers, matched))
}

/// Two that share a word which no matched id has: a line was split, joined with another, or compared with its other cells.
pub(super) fn sharing<'a>(
    missing: &[&'a str],
    strangers: &[&'a str],
    matched: &[&'a str],
) -> Option<[&'a str; 2]> {
    missing.first().and(strangers.first()).and(matched.first())?;
    let common = FxHashSet::from_iter(matched.iter().flat_map(|id| words(id)));
    pair(missing, strangers, |id| {
        Vec::from_iter(words(&plain(id)).filter(|word| !common.contains(word)).map(str::to_owned))
    })
}
