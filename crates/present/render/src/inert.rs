//! Output that gives no orders to whoever shows it.

use std::fmt::Write;

/// The text without anything that a terminal or a GitHub workflow would obey: control characters other than line breaks and tabs, `::`
/// at the beginning of a line, even after white space, and `##[` anywhere.
///
/// One character of each is written as in JSON, such as `\u001b`. So JSON keeps its meaning, and readers see what was there.
pub fn inert(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut begins_line = true;
    for (at, c) in text.char_indices() {
        let is_order = match c {
            '\n' | '\t' => false,
            ':' => begins_line && text[at..].starts_with("::"),
            '#' => text[at..].starts_with("##["),
            _ => c.is_control(),
        };
        if is_order {
            let _ = write!(out, "\\u{:04x}", u32::from(c));
        } else {
            out.push(c);
        }
        begins_line = c == '\n' || (begins_line && c.is_whitespace());
    }
    out
}

#[cfg(test)]
mod tests {
    use super::inert;

    #[test]
    fn orders_are_spelled_out_and_all_else_stays() {
        assert_eq!(inert("a::b\n\t ::error::x\r"), "a::b\n\t \\u003a:error::x\\u000d");
        assert_eq!(inert("## a ###[b] \x1b[31m\u{9b}"), "## a #\\u0023#[b] \\u001b[31m\\u009b");
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!({"::a": ["\\##[b]\u{7f}\u{9b}\x1b\n::c"]});
        let text = inert(&format!("{value:#}"));
        assert_eq!(serde_json::from_str::<serde_json::Value>(&text).unwrap(), value);
    }
}
