//! Finds the ids of inputs in effects.

use crate::plan::AppPlan;
use regex::bytes::Regex;
use std::ops::Range;

/// The id of the first record. It fits 32 bits, and is unlike the counts, amounts and times that effects hold beside it.
pub(crate) const FIRST_ID: i64 = 7_310_001;

/// The ids of a trial, and how they are found.
#[derive(Debug)]
pub(crate) struct Ids {
    range: Range<i64>,
    pattern: Option<Regex>,
}

impl Ids {
    pub(crate) fn new(plan: &AppPlan) -> Result<Ids, String> {
        let pattern = plan.id_pattern()?;
        let aborted = if plan.aborted { plan.keys() } else { 0 };
        Ok(Ids { range: FIRST_ID..FIRST_ID + i64::from(plan.records() + aborted), pattern })
    }

    /// Whether it is clear which input an effect with these ids belongs to. Of several, one may only be mentioned.
    pub(crate) fn are_clear(&self, ids: &[i64]) -> bool {
        self.pattern.is_some() || ids.len() < 2
    }

    /// The ids in a text, each once.
    pub(crate) fn in_text(&self, text: &[u8]) -> Vec<i64> {
        let mut ids: Vec<i64> = match &self.pattern {
            Some(pattern) => {
                let found = pattern.captures_iter(text).filter_map(|all| all.get(1).or(all.get(0)));
                found.flat_map(|part| numbers(part.as_bytes())).collect()
            }
            None => numbers(text).collect(),
        };
        let mut seen = std::collections::BTreeSet::new();
        ids.retain(|id| self.range.contains(id) && seen.insert(*id));
        ids
    }

    /// The same for the value or the key of a record, which may also be what Kafka's IntegerSerializer and LongSerializer write.
    pub(crate) fn in_field(&self, bytes: &[u8]) -> Vec<i64> {
        let short = bytes.try_into().map(|four| i64::from(i32::from_be_bytes(four)));
        let binary = short.or_else(|_| bytes.try_into().map(i64::from_be_bytes));
        match binary.ok().filter(|id| self.range.contains(id)) {
            Some(id) => vec![id],
            None => self.in_text(bytes),
        }
    }
}

/// The whole numbers in a text. Digits that are part of a hexadecimal word, as in a UUID, or of a fraction are random.
fn numbers(text: &[u8]) -> impl Iterator<Item = i64> {
    let mut before: &[u8] = &[];
    let words = text.chunk_by(|a, b| a.is_ascii_alphanumeric() == b.is_ascii_alphanumeric());
    let mut is_fraction = false;
    let plain = words.filter(move |word| {
        let is_number = word.iter().all(u8::is_ascii_digit);
        let is_hexadecimal = !is_number && word.iter().all(u8::is_ascii_hexdigit);
        let is_random = is_hexadecimal || is_number && is_fraction;
        is_fraction = *word == b"." && !before.is_empty() && before.iter().all(u8::is_ascii_digit);
        before = word;
        !is_random
    });
    let runs = plain.flat_map(|word| word.split(|byte| !byte.is_ascii_digit()));
    runs.filter_map(|digits| std::str::from_utf8(digits).ok()?.parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_told_from_the_other_numbers_of_an_effect() {
        let ids = Ids::new(&AppPlan::default()).unwrap();
        for text in [
            "7310005",
            r#"{"order":7310005,"of":"id7310005","at":1767310005000,"n":3}"#,
            "7310005.0|x",
        ] {
            assert_eq!(ids.in_field(text.as_bytes()), [7_310_005], "{text}");
        }
        for text in ["0.7310005", "7310005a-0000", "73100050", "7310201", ""] {
            assert_eq!(ids.in_field(text.as_bytes()), [0; 0], "{text}");
        }
        assert_eq!(ids.in_field(&7_310_005_i64.to_be_bytes()), [7_310_005]);
        let two = b"id=7310002 previous=7310001";
        assert!(!ids.are_clear(&ids.in_text(two)));
        let plan = AppPlan { pattern: Some(r"\bid=(\d+)".into()), ..AppPlan::default() };
        assert_eq!(Ids::new(&plan).unwrap().in_text(two), [7_310_002]);
    }
}
