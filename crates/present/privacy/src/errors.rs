//! Whether a record may have been written can follow from the words of an error. So a private error keeps those, and no others.

use perjury_history::OpError;
use perjury_secrets::LEFT_OUT;
use std::collections::BTreeMap;

/// How many words of a message are tried.
const WORDS_MAX: usize = 200;
/// The checker proves a cause by these words of Java's producer.
const BATCH_EXPIRED: &str = "ms has passed since batch creation";

/// The words that decide, by the code and all words of their error. Most errors of a run differ only in numbers.
pub(crate) type Known = BTreeMap<(String, String), String>;

/// All that a check asks of an error.
fn meaning(error: &OpError) -> impl PartialEq + use<> {
    let scope = [error.is_of_a_partition(), error.ends_producer(), error.says_transaction_ended()];
    (error.meaning(), scope, error.message.contains(BATCH_EXPIRED))
}

/// The filtered error, with the words of the whole one that its meaning depends on.
pub(crate) fn with_meaning_of(whole: &OpError, filtered: OpError, known: &mut Known) -> OpError {
    if filtered == *whole || meaning(&filtered) == meaning(whole) {
        return filtered;
    }
    let is_code_private = filtered.code != whole.code;
    let with = |words: &str| match is_code_private {
        true => OpError { code: words.into(), message: LEFT_OUT.into() },
        false => OpError { code: whole.code.clone(), message: format!("{words} {LEFT_OUT}") },
    };
    let texts = is_code_private.then_some(&whole.code).into_iter().chain([&whole.message]);
    let words = texts.flat_map(|text| text.split(|c: char| !c.is_ascii_alphanumeric()));
    let mut words = Vec::from_iter(
        words
            .filter(|word| {
                word.starts_with(char::is_alphabetic) && !word.contains(char::is_numeric)
            })
            .take(WORDS_MAX),
    );
    let deciding = known.entry((whole.code.clone(), words.join(" "))).or_insert_with(|| {
        let wanted = meaning(whole);
        for at in (0..words.len()).rev() {
            let was_right = meaning(&with(&words.join(" "))) == wanted;
            let word = words.remove(at);
            if was_right && meaning(&with(&words.join(" "))) != wanted {
                words.insert(at, word);
            }
        }
        words.join(" ")
    });
    with(deciding)
}
