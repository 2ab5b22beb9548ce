//! Suggests the nearest valid name. An unknown name is usually a typo, so the suggestion is all that the message needs.

use strsim::levenshtein;

/// What comes before the names that exist.
const LISTS: [&str; 3] = [", expected one of ", ", expected ", "; the faults are: "];

/// The message without its list of all names where one of them is close to what was written.
pub(crate) fn shortened(message: String) -> String {
    let Some((text, names)) = LISTS.iter().find_map(|list| message.split_once(list)) else {
        return message;
    };
    let Some(written) = text.split(['`', '"']).nth(1) else { return message };
    let names = names.split(|c: char| !(c.is_alphanumeric() || "-_".contains(c)));
    let near =
        names.filter(|name| !name.is_empty()).map(|name| (levenshtein(written, name), name)).min();
    match near {
        Some((away, name)) if away <= 1 + written.len() / 5 => {
            format!("{text}; did you mean `{name}`?")
        }
        _ => message,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_name_is_answered_with_the_one_that_is_meant() {
        let said = |message: &str| shortened(message.to_owned());
        assert_eq!(
            said("unknown field `nemisis`, expected one of `nodes`, `nemesis`, `nemesis_interval`"),
            "unknown field `nemisis`; did you mean `nemesis`?"
        );
        assert_eq!(
            said("nemesis: there is no fault \"kil\"; the faults are: stop, kill, kill-all"),
            "nemesis: there is no fault \"kil\"; did you mean `kill`?"
        );
        for whole in ["unknown field `colour`, expected one of `nodes`, `acks`", "no name here"] {
            assert_eq!(said(whole), whole);
        }
    }
}
