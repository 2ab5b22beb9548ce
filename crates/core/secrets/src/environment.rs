//! The values of environment variables in text. Any of them may be a secret, whatever its name.

use crate::{REMEMBERED_CHARS_MIN, REMOVED, is_secret_name};
use aho_corasick::{AhoCorasick, MatchKind};

/// Shorter values, such as `true` and `8080`, are in most output by chance. They are masked only under the name of a secret.
const CHARS_MIN: usize = 6;
/// What precedes the name of a variable in place of its value.
const OPENING: &str = "[removed: $";

/// Replaces the value of each variable by `[removed: $NAME]`.
pub struct Environment {
    /// `None` if there are too many to search for.
    values: Option<AhoCorasick>,
    masks: Vec<String>,
}

impl std::fmt::Debug for Environment {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(&self.masks).finish()
    }
}

impl Environment {
    /// From the names and values of variables.
    pub fn new(variables: impl IntoIterator<Item = (String, String)>) -> Environment {
        let (mut values, mut masks) = (Vec::new(), Vec::new());
        for (name, value) in variables {
            let least = if is_secret_name(&name) { REMEMBERED_CHARS_MIN } else { CHARS_MIN };
            // Output is masked line by line, and a program that logs JSON escapes what it prints.
            let json = serde_json::Value::from(value.as_str()).to_string();
            let parts = value.lines().map(str::trim).chain([&json[1..json.len() - 1]]);
            let parts = parts.filter(|part| *part != value).map(|part| (part, REMOVED.to_owned()));
            for (text, mask) in parts.chain([(value.as_str(), format!("{OPENING}{name}]"))]) {
                if text.chars().count() >= least {
                    values.push(text.to_owned());
                    masks.push(mask);
                }
            }
        }
        let values = AhoCorasick::builder().match_kind(MatchKind::LeftmostLongest).build(values);
        Environment { values: values.ok(), masks }
    }

    /// The text without the values.
    pub fn mask(&self, text: &str) -> String {
        let masked = self.values.as_ref().map(|values| values.replace_all(text, &self.masks));
        masked.unwrap_or_else(|| REMOVED.to_owned())
    }
}

/// The text with a value for each variable that [`Environment::mask`] has named in it.
///
/// # Errors
/// The first error of `value_of`.
pub fn unmask<E>(
    mut text: &str,
    mut value_of: impl FnMut(&str) -> Result<String, E>,
) -> Result<String, E> {
    let mut whole = String::new();
    while let Some((before, rest)) = text.split_once(OPENING)
        && let Some((name, after)) = rest.split_once(']')
    {
        whole.extend([before, &value_of(name)?]);
        text = after;
    }
    Ok(whole + text)
}
