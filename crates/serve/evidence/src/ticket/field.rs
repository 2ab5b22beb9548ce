//! The further fields that a Jira project requires of its issues.

use super::TicketError;
use serde_json::{Value, json};
use std::fmt;
use std::str::FromStr;

/// A field of an issue, written as `NAME=VALUE`. A value that is no JSON is text; Jira's own lists take comma-separated names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    pub(super) name: String,
    pub(super) value: Value,
}

impl FromStr for Field {
    type Err = TicketError;

    fn from_str(text: &str) -> Result<Field, TicketError> {
        let (name, text) = text.split_once('=').unwrap_or((text, ""));
        let bad = |why| TicketError::BadField { name: name.to_owned(), why };
        if name.is_empty() || text.is_empty() || name.contains(char::is_whitespace) {
            return Err(bad(
                "give its id and a value, such as components=core or customfield_10010=text",
            ));
        }
        let names = text.split(',').map(str::trim);
        let value: Value = match name {
            "summary" | "description" => return Err(bad("it holds the ticket itself")),
            "project" | "issuetype" => return Err(bad("it has an option of its own")),
            _ if text.starts_with(['[', '{', '"']) => serde_json::from_str(text).map_err(|_| {
                bad("its value is not valid JSON; put such a text in double quotes")
            })?,
            "components" | "versions" | "fixVersions" => {
                names.map(|one| json!({"name": one})).collect()
            }
            "labels" => names.collect(),
            "priority" | "security" => json!({"name": text}),
            _ => serde_json::from_str(text).unwrap_or_else(|_| json!(text)),
        };
        Ok(Field { name: name.to_owned(), value })
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_has_the_shape_that_jira_wants_and_can_be_passed_on() {
        for (text, value) in [
            ("versions=4.0, 4.1", json!([{"name": "4.0"}, {"name": "4.1"}])),
            ("labels=a,b", json!(["a", "b"])),
            ("priority=Major", json!({"name": "Major"})),
            ("environment=acks=all", json!("acks=all")),
            ("customfield_1=3", json!(3)),
            (r#"customfield_2={"value":"S1"}"#, json!({"value": "S1"})),
        ] {
            let field: Field = text.parse().unwrap();
            assert_eq!(field.value, value);
            assert_eq!(field.to_string().parse::<Field>().unwrap(), field);
        }
        for bad in ["components", "=a", "Story Points=3", "summary=a", "project=K", "a={b"] {
            assert!(bad.parse::<Field>().is_err(), "{bad}");
        }
    }
}
