//! Private text within a message.

use super::plan::Inventory;
use perjury_secrets::{LEFT_OUT, MARKS};
use std::borrow::Cow;

/// Where releases before 0.5.0 began to quote a driver, a layout's command, a node or an application. They wrote no marks, so the
/// rest of the message is private.
const UNMARKED_AFTER: [&str; 17] = [
    "has ended, and last printed: ",
    "broke the protocol with the line ",
    "refuses the client settings: ",
    "the command failed (",
    "its last words: ",
    "the node refuses its configuration: ",
    "the data folder is not usable: ",
    "Its last output: ",
    "It ended with ",
    "conduct a trial. The reason: ",
    "Check its address in --downstream: ",
    "The effects cannot be read. ",
    "which is its own: ",
    ", but one is ",
    "For example: ",
    "does not answer (",
    "the end offsets could not be fetched: ",
];

pub(crate) fn filtered<'a>(text: &'a str, run: &Inventory) -> Cow<'a, str> {
    let mut text = Cow::Borrowed(text);
    if text.contains(MARKS[0]) {
        text = without_quotations(&text).into();
    } else if (run.has_driver || run.has_private_logs)
        && !text.contains(LEFT_OUT)
        && let Some(end) = UNMARKED_AFTER
            .iter()
            .filter_map(|words| Some(text.find(words)? + words.trim_end_matches('(').len()))
            .min()
    {
        text = format!("{}{LEFT_OUT}", &text[..end]).into();
    }
    // The names of phases, faults and anomalies stay, even if a user is called `leader`.
    if !text.bytes().all(|byte| byte.is_ascii_lowercase() || b"-_".contains(&byte)) {
        for value in run.repeated.iter().map(|value| value.expose().as_str()) {
            if text.contains(value) {
                text = without_word(&text, value).into();
            }
        }
    }
    text
}

/// A quotation whose end was cut off lasts to the end of the text.
fn without_quotations(text: &str) -> String {
    let mut parts = text.split(MARKS[0]);
    let first = parts.next();
    let rest =
        parts.flat_map(|part| [LEFT_OUT, part.split_once(MARKS[1]).map_or("", |(_, after)| after)]);
    first.into_iter().chain(rest).collect()
}

fn without_word(text: &str, word: &str) -> String {
    let (mut kept, mut from) = (String::new(), 0);
    for (at, _) in text.match_indices(word) {
        let end = at + word.len();
        if !text[..at].ends_with(char::is_alphanumeric)
            && !text[end..].starts_with(char::is_alphanumeric)
        {
            kept.extend([&text[from..at], LEFT_OUT]);
            from = end;
        }
    }
    kept + &text[from..]
}
