//! Once the model has read the rows of a history, a check sees only types: it reads no JSON and no header, and compares nothing with a literal text.

use crate::layers::AFTER_THE_MODEL;
use std::path::Path;

/// The folders of the checker and of the model that this applies to, besides the rules and the causes.
const TYPED: [&str; 10] = [
    "crates/check/checker/src/verdict",
    "crates/check/model/src/consumers",
    "crates/check/model/src/excuses",
    "crates/check/model/src/executions",
    "crates/check/model/src/fates",
    "crates/check/model/src/logs",
    "crates/check/model/src/producers",
    "crates/check/model/src/records",
    "crates/check/model/src/recovery",
    "crates/check/model/src/settings",
];

/// The files among them that give texts their meaning: the names of anomalies, and the errors of consumers.
const READERS: [&str; 2] = ["rules/src/names.rs", "model/src/consumers/observed.rs"];

/// The ways to what a history has as text or JSON, in code without spaces.
const UNTYPED: [&str; 11] = [
    "F::Other",
    "F::parse",
    ".json(",
    ".extra(",
    "history.event(",
    ".header.",
    ".has_field(",
    ".rows_that_may_have(",
    "serde_json::from_",
    ".more.get(",
    ".more[",
];

/// The ways to match on a text, in code without spaces whose strings are empty.
const MATCHES: [&str; 16] = [
    "==\"",
    "\"==",
    "!=\"",
    "\"!=",
    "==Some(\"",
    "!=Some(\"",
    "\"=>",
    "\")=>",
    "\"|",
    "\"if",
    ".contains(\"",
    ".contains(&\"",
    "_with(\"",
    ".strip_prefix(\"",
    ".strip_suffix(\"",
    ".eq_ignore_ascii_case(",
];

/// The lines of this file that break the rule. The tests at its end are left out.
pub(crate) fn breaches(file: &Path, text: &str) -> Vec<String> {
    if !AFTER_THE_MODEL.iter().chain(&TYPED).any(|folder| file.starts_with(folder))
        || READERS.iter().any(|reader| file.ends_with(reader))
    {
        return Vec::new();
    }
    let code = bare(text.split("#[cfg(test)]").next().unwrap_or_default());
    let macros = code.match_indices("matches!(").filter(|(at, _)| has_string(&code[*at..]));
    let macros: Vec<usize> = macros.map(|(at, _)| code[..at].matches('\n').count()).collect();
    let breach = |(at, line): (usize, &str)| {
        let tight: String = line.split_whitespace().collect();
        let has = |all: &[&str]| all.iter().any(|one| tight.contains(one));
        let mut words = line.split(|c: char| !c.is_alphanumeric() && c != '_');
        let what = if has(&UNTYPED) || words.any(|word| word == "Value") {
            "reads JSON, a header or the name of a function"
        } else if has(&MATCHES) || macros.contains(&at) {
            "matches on text"
        } else {
            return None;
        };
        Some(format!(
            "{}:{}: this {what}, which only the model's `rows` may do",
            file.display(),
            at + 1
        ))
    };
    code.lines().enumerate().filter_map(breach).collect()
}

/// The code with its lines, but without comments and with empty strings.
fn bare(text: &str) -> String {
    let (mut code, mut chars) = (String::new(), text.chars().peekable());
    while let Some(c) = chars.next() {
        match c {
            '/' if chars.peek() == Some(&'/') => while chars.next_if(|c| *c != '\n').is_some() {},
            '"' if !code.ends_with('\'') => {
                code.push('"');
                let mut is_escaped = false;
                for c in chars.by_ref() {
                    if c == '"' && !is_escaped {
                        break;
                    }
                    is_escaped = c == '\\' && !is_escaped;
                    code.extend((c == '\n').then_some(c));
                }
                code.push('"');
            }
            _ => code.push(c),
        }
    }
    code
}

/// Whether there is a string between the first parenthesis of this code and the one that closes it.
fn has_string(code: &str) -> bool {
    let mut depth = 0;
    for c in code.chars() {
        match c {
            '"' => return true,
            '(' => depth += 1,
            ')' if depth == 1 => break,
            ')' => depth -= 1,
            _ => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(file: &str, text: &str) -> Vec<String> {
        breaches(Path::new(file), text)
    }

    #[test]
    fn json_and_matches_on_text_are_breaches_only_after_the_rows() {
        for code in [
            "use serde_json::{Map, Value};",
            "history.json(row).is_some()",
            "history.header.workload.is_some()",
            "matches!(f, F::Other(_))",
            "f.as_str() == \"commit\"",
            "target != Some(\"all\")",
            "\"peek\" => 1,",
            "matches!(\n    name(row),\n    \"pause\",\n)",
            "name.contains(\"unclean\")",
            "name.starts_with(\"delete\")",
        ] {
            for layer in AFTER_THE_MODEL.iter().chain(&TYPED) {
                assert_eq!(of(&format!("{layer}/one.rs"), code).len(), 1, "{code}");
            }
            assert_eq!(of("crates/check/model/src/rows/one.rs", code).len(), 0, "{code}");
        }
    }

    #[test]
    fn sentences_comments_and_tests_are_none_and_a_breach_names_its_line() {
        let text = "// f == \"kill\"\nlet text = \"Value \\\"a\\\" => \\\n    b\";\nmore.insert(\"ms\".into(), json!(ms));\n\
                    matches!(op, Op::Peek).then_some(\"peek\");\nif f == \"kill\" {}\n#[cfg(test)]\nuse serde_json::Value;\n";
        let found = of("crates/check/rules/src/one.rs", text);
        assert!(
            found.len() == 1 && found[0].contains("one.rs:6: this matches on text"),
            "{found:?}"
        );
    }
}
