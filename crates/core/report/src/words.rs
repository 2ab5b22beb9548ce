//! Formats numbers and lists as text.

use crate::ledger::{OffsetRanges, Spans};

/// A word as a POSIX shell takes it literally.
///
/// Stored commands are in this form, which the privacy filter and tickets rely on. `shlex` would use double quotes, and quote `a=b` and `a,b`.
pub fn quoted(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "_.:,/=@%+-".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', "'\\''"))
}

/// Formats nanoseconds: `0.4 s`, `12 ms`, `3 min 20 s`.
pub fn duration(ns: i64) -> String {
    let ns = ns.unsigned_abs();
    let ms = ns / 1_000_000;
    match ms {
        0 => format!("{} µs", ns / 1_000),
        1..100 => format!("{ms} ms"),
        100..60_000 => {
            let tenths = (ms + 50) / 100;
            format!("{}.{} s", tenths / 10, tenths % 10)
        }
        _ => {
            let s = (ms + 500) / 1_000;
            format!("{} min {} s", s / 60, s % 60)
        }
    }
}

/// A time with milliseconds, so that events can be told apart: `0.150 s`.
pub fn seconds(ns: i64) -> String {
    let ms = ns / 1_000_000;
    format!("{}.{:03} s", ms / 1_000, (ms % 1_000).abs())
}

/// A count with separators: `24,113`.
pub fn count(n: u64) -> String {
    let digits = n.to_string();
    let mut out = String::with_capacity(digits.len() + digits.len() / 3);
    for (i, c) in digits.chars().enumerate() {
        if i > 0 && (digits.len() - i).is_multiple_of(3) {
            out.push(',');
        }
        out.push(c);
    }
    out
}

/// `1 record`, `3 records`. If `many` says where the number goes with `{n}`, both are whole clauses.
pub fn counted(n: u64, one: &str, many: &str) -> String {
    if many.contains("{n}") {
        let many = if n == 2 { many.replace("{n} times", "twice") } else { many.to_owned() };
        return if n == 1 { one.to_owned() } else { many.replace("{n}", &count(n)) };
    }
    format!("{} {}", count(n), if n == 1 { one } else { many })
}

/// `none was`, `1 was`, `3 were`.
pub fn counted_or_none(n: u64, one: &str, many: &str) -> String {
    if n == 0 { format!("none {one}") } else { counted(n, one, many) }
}

/// `a`, `a and b`, `a, b and c`.
pub fn list<T: std::fmt::Display>(items: &[T]) -> String {
    match items {
        [] => "nothing".into(),
        [one] => one.to_string(),
        [init @ .., last] => {
            let init: Vec<String> = init.iter().map(ToString::to_string).collect();
            format!("{} and {last}", init.join(", "))
        }
    }
}

/// A list with at most `max` items shown.
pub fn list_some<T: std::fmt::Display>(items: &[T], max: usize) -> String {
    if items.len() <= max {
        return list(items);
    }
    let named: Vec<String> = items[..max].iter().map(ToString::to_string).collect();
    format!("{} and {} more", named.join(", "), count((items.len() - max) as u64))
}

/// Phrases that may have commas of their own, at most `max` of them: `a; b; and 3 more`.
pub fn clauses(items: &[String], max: usize) -> String {
    let more = items.len().saturating_sub(max) as u64;
    let more = (more > 0).then(|| format!("and {} more", count(more)));
    items.iter().take(max).cloned().chain(more).collect::<Vec<_>>().join("; ")
}

/// `offset 118` or `offsets 118–120, 131`. At most `max` ranges are named.
pub fn offset_ranges(offsets: &OffsetRanges, max: usize) -> String {
    let named = offsets.ranges.iter().take(max).map(|[first, last]| {
        if first == last { first.to_string() } else { format!("{first}–{last}") }
    });
    let more = if offsets.ranges.len() > max || offsets.more > 0 { ", …" } else { "" };
    let is_one = matches!(offsets.ranges[..], [[first, last]] if first == last);
    let word = if is_one { "offset" } else { "offsets" };
    format!("{word} {}{more}", named.collect::<Vec<_>>().join(", "))
}

/// The same for single offsets.
pub fn offsets(offsets: &[i64], max: usize) -> String {
    let mut spans = Spans::default();
    offsets.iter().for_each(|offset| spans.add(*offset));
    offset_ranges(&spans.into(), max)
}

/// Sorts `orders-2` before `orders-10`.
pub fn natural(key: &str) -> (String, i64) {
    let digits = key.len() - key.trim_end_matches(|c: char| c.is_ascii_digit()).len();
    let (name, number) = key.split_at(key.len() - digits);
    (name.to_owned(), number.parse().unwrap_or(-1))
}

/// A record's value for a sentence: of a long one, the beginning and the size.
pub fn value(value: &impl std::fmt::Display) -> String {
    const WHOLE_MAX: usize = 64;
    const BEGINNING: usize = 40;
    let text = value.to_string();
    if text.chars().nth(WHOLE_MAX).is_none() {
        return text;
    }
    let beginning: String = text.chars().take(BEGINNING).collect();
    format!("{beginning}… ({} bytes)", count(text.len() as u64))
}

/// A sentence that may quote anything from a history: its overlong words are shortened as values are, and then its middle is left out.
pub fn abridged(text: &str) -> String {
    const WORD_MAX: usize = 512;
    const END_MAX: usize = 1_500;
    let word = |word: &str| if word.len() > WORD_MAX { value(&word) } else { word.to_owned() };
    let text = text.split(' ').map(word).collect::<Vec<_>>().join(" ");
    if text.len() <= 2 * END_MAX {
        return text;
    }
    let (head, tail) =
        (text.floor_char_boundary(END_MAX), text.ceil_char_boundary(text.len() - END_MAX));
    format!("{} … ({} bytes) … {}", &text[..head], count((tail - head) as u64), &text[tail..])
}

/// The text with a capital first letter.
pub fn capital(text: &str) -> String {
    let mut chars = text.chars();
    chars.next().map_or_else(String::new, |c| c.to_uppercase().chain(chars).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_read_as_people_write_them() {
        assert_eq!(count(24_113), "24,113");
        assert_eq!(count(999), "999");
        assert_eq!(counted(1, "record", "records"), "1 record");
        assert_eq!(counted(1_200, "it broke", "it broke, {n} times"), "it broke, 1,200 times");
        assert_eq!(value(&"ä".repeat(5_000)), format!("{}… (10,000 bytes)", "ä".repeat(40)));
        assert_eq!(counted_or_none(0, "was", "were"), "none was");
        assert_eq!(counted_or_none(2, "was", "were"), "2 were");
        assert_eq!(duration(400_000_000), "0.4 s");
        assert_eq!(duration(12_000_000), "12 ms");
        assert_eq!(duration(200_000_000_000), "3 min 20 s");
        assert_eq!(duration(1_500), "1 µs");
    }

    #[test]
    fn a_sentence_keeps_both_ends_whatever_it_quotes() {
        let sentence = |value: String| abridged(&format!("It read {value} too late."));
        assert_eq!(
            sentence("x".repeat(600)),
            format!("It read {}… (600 bytes) too late.", "x".repeat(40))
        );
        let short = sentence("ä ".repeat(50_000));
        assert!(
            short.len() < 3_100 && short.starts_with("It read ä") && short.ends_with("too late.")
        );
    }

    #[test]
    fn runs_of_offsets_become_ranges() {
        assert_eq!(offsets(&[131, 118, 120, 119], 8), "offsets 118–120, 131");
        assert_eq!(offsets(&[1, 3, 5], 2), "offsets 1, 3, …");
        assert_eq!(offsets(&[7], 3), "offset 7");
        assert_eq!(list(&["a", "b", "c"]), "a, b and c");
        assert_eq!(list_some(&[1, 2, 3], 2), "1, 2 and 1 more");
    }
}
