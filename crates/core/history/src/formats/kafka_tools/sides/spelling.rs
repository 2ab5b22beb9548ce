//! Ids that differ and may still be one. Only [`plain`] makes them equal; every other likeness leads to a question or a warning.

use super::Item;
use crate::formats::kafka_tools::cells::without_decimals;
use crate::formats::kafka_tools::json;
use rustc_hash::{FxHashMap, FxHashSet};
use std::borrow::Cow;
use std::hash::Hash;
use unicode_normalization::UnicodeNormalization;

/// How many matched ids show what all of them are like.
const SAMPLE: usize = 10_000;

/// An id without what its printer has put around it: spaces, quotes, the layout and escapes of JSON, and the `.0` of a spreadsheet.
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
        None if json::is_whole(id) => json::canonical(id).into(),
        None => without_decimals(id).into(),
    }
}

fn number(id: &str) -> Option<f64> {
    plain(id).replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite())
}

/// What ids share that differ in letter case, in how accents are composed, or in how a number is written.
fn readings(id: &str) -> Vec<String> {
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
    ids.first().and(others.first())?;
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
    let unescaped =
        id.contains("\\u").then(|| serde_json::from_str::<String>(&format!("\"{id}\"")).ok());
    let id = unescaped.flatten().map_or(id, Cow::Owned);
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

/// The words of a text, each in one spelling.
fn vocabulary(text: &str) -> FxHashSet<String> {
    words(&plain(text)).filter_map(|word| readings(word).pop()).collect()
}

/// Whether two texts may say the same, one of them perhaps with more around it.
pub(super) fn agree(one: &str, other: &str) -> bool {
    let [own, others] = [one, other].map(vocabulary);
    own.is_subset(&others) || others.is_subset(&own) || pair(&[one], &[other], readings).is_some()
}

/// An id that arrived, and one that nobody sent which may be its copy.
pub(super) fn respelled<'a>(matched: &[&'a Item], strangers: &[&'a Item]) -> Option<[&'a str; 2]> {
    let spellings = strangers
        .iter()
        .flat_map(|item| readings(&item.id).into_iter().map(|text| (text, &*item.id)));
    let spellings = FxHashMap::from_iter(spellings);
    // Most ids have no other reading than their lower case, which is much quicker to tell.
    let is_simple = |id: &str| {
        id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_:".contains(&byte))
            && (id.parse::<f64>().is_err()
                || (!id.starts_with('0') && id.bytes().all(|byte| byte.is_ascii_digit())))
    };
    matched.iter().take_while(|_| !spellings.is_empty()).find_map(|item| {
        let found = match is_simple(&item.id) {
            true => spellings.get(&item.id.to_ascii_lowercase()),
            false => readings(&item.id).iter().find_map(|text| spellings.get(text)),
        };
        Some([&*item.id, *found?])
    })
}

/// Looks for a missing id and one that nobody sent which may be the same record.
pub(super) struct Likeness<'a> {
    /// The ids that are missing, those that nobody sent, and a sample of the others.
    ids: [Vec<&'a str>; 3],
    /// The same with the cells beside each id, into which a separator may have moved it.
    cells: [Vec<&'a str>; 3],
}

impl<'a> Likeness<'a> {
    pub(super) fn of(
        missing: &[&'a Item],
        strangers: &[&'a Item],
        matched: &[&'a Item],
    ) -> Option<Self> {
        missing.first().and(strangers.first())?;
        let sample = Vec::from_iter(matched.iter().copied().step_by(1 + matched.len() / SAMPLE));
        let all = [missing, strangers, &sample];
        let cells =
            |item: &&'a Item| [&item.id].into_iter().chain(item.others()).map(|text| &**text);
        Some(Likeness {
            ids: all.map(|items| items.iter().map(|item| &*item.id).collect()),
            cells: all.map(|items| items.iter().flat_map(cells).collect()),
        })
    }

    /// Two of which printing, splitting or an update can have made one from the other.
    pub(super) fn strong(&self) -> Option<[&'a str; 2]> {
        let [missing, strangers, matched] = &self.ids;
        // A wrong encoding leaves only Latin letters on its side.
        let is_latin = |id: &&str| id.chars().all(|c| c < '\u{300}' || !c.is_alphabetic());
        let may_be_garbled = missing.iter().chain(strangers).any(is_latin);
        // `1-12` is not `11-2`: printing adds or removes signs, and moves none.
        let is_reprinted = |[one, other]: &[&str; 2]| {
            one.len() != other.len()
                || one
                    .bytes()
                    .zip(other.bytes())
                    .all(|(a, b)| a.is_ascii_digit() == b.is_ascii_digit())
        };
        let is_rounded = |both: &[&str; 2]| {
            both.iter().any(|id| id.contains('+'))
                || (both.iter().any(|id| survives_rounding(id))
                    && matched.iter().all(|id| survives_rounding(id)))
        };
        let is_part = |[one, other]: &[&str; 2]| agree(one, other);
        pair(missing, strangers, readings)
            .or_else(|| {
                pair(missing, strangers, |id| [letters(id, may_be_garbled)]).filter(is_reprinted)
            })
            .or_else(|| self.near_numbers().filter(is_rounded))
            .or_else(|| sharing(&self.ids).find(is_part))
            .or_else(|| sharing(&self.cells).find(is_part))
            .or_else(|| self.with_one_identifying_word())
    }

    /// Two that only resemble each other, as a missing record and a newer one often do.
    pub(super) fn weak(&self) -> Option<[&'a str; 2]> {
        self.near_numbers().or_else(|| sharing(&self.cells).next())
    }

    /// Spreadsheets and jq round long numbers.
    fn near_numbers(&self) -> Option<[&'a str; 2]> {
        let [missing, strangers, _] = &self.ids;
        let has_exponents =
            missing.iter().chain(strangers).any(|id| id.contains('+') && number(id).is_some());
        let (least, digits) = if has_exponents { (1e10, 1) } else { (1e15, 12) };
        pair(missing, strangers, |id| {
            number(id)
                .filter(|number| number.abs() >= least)
                .map(|number| format!("{number:.digits$e}"))
        })
    }

    /// Two that agree in the first word which tells all records apart, as a row does after an update.
    fn with_one_identifying_word(&self) -> Option<[&'a str; 2]> {
        const WORDS_MAX: usize = 32;
        let [missing, strangers, matched] = &self.ids;
        matched.first()?;
        let sent = FxHashSet::from_iter(matched.iter().chain(missing.iter().take(SAMPLE)));
        let at = (0..WORDS_MAX).find(|at| {
            let mut seen = FxHashSet::default();
            sent.iter().all(|id| seen.insert(words(id).nth(*at)))
        })?;
        pair(missing, strangers, |id| words(id).nth(at))
    }
}

/// Whether an id could have passed through a floating-point number.
fn survives_rounding(id: &str) -> bool {
    let text = plain(id);
    number(id).is_none_or(|number| {
        number.abs() < 1e15
            || [number.to_string(), format!("{number:.0}")].iter().any(|own| *own == text)
    })
}

/// Pairs that share a word which no matched id has.
fn sharing<'a, 'l>(
    [missing, strangers, matched]: &'l [Vec<&'a str>; 3],
) -> impl Iterator<Item = [&'a str; 2]> + 'l {
    let common = FxHashSet::from_iter(matched.iter().flat_map(|id| words(id)));
    let rare = move |id: &str| {
        Vec::from_iter(words(&plain(id)).filter(|word| !common.contains(word)).map(str::to_owned))
    };
    let known = missing.iter().rev().flat_map(|id| rare(id).into_iter().map(|word| (word, *id)));
    let known = FxHashMap::from_iter(known.take_while(|_| !matched.is_empty()));
    strangers
        .iter()
        .filter_map(move |other| {
            Some([*rare(other).iter().find_map(|word| known.get(word))?, *other])
        })
        .take(SAMPLE)
}
