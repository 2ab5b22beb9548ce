//! The report as Markdown of GitHub and Gitea: at most 60 lines, a diagram and folded parts, readable without attachments.

use super::library::{Sources, source_line};
use super::origin::Origin;
use super::plain;
use super::sequence::sequence;
use super::setup::{Rows, Setup};
use super::ticket::{Block, OTHER_SETTINGS, fit};
use perjury_report::catalogue::published;
use perjury_report::conformance::COLUMNS;
use perjury_report::report::Report;

/// The report as Markdown, ending with a newline.
pub(crate) fn markdown(
    report: &Report,
    origin: &Origin,
    setup: &Setup,
    driver: &Sources,
) -> String {
    fit(report, origin, setup, driver, block)
}

fn block(block: &Block) -> Vec<String> {
    let mut lines = vec![String::new()];
    match block {
        Block::Title(title) => return vec![format!("## {}", escape(title))],
        Block::Answer(text) => lines.push(format!("> {}", escape(text))),
        Block::Points(all) => {
            lines.extend(all.iter().map(|(word, text)| format!("- **{word}:** {}", escape(text))))
        }
        Block::Remark(text) => lines.push((*text).to_owned()),
        Block::Story(sentences) => {
            let numbered = sentences.iter().enumerate();
            lines.extend(numbered.map(|(i, text)| format!("{}. {}", i + 1, escape(text))));
        }
        Block::Diagram(finding) => {
            lines.push("```mermaid".to_owned());
            lines.extend(sequence(finding));
            lines.push("```".to_owned());
        }
        Block::Table(rows) => lines.extend(table(rows)),
        Block::Conformance(rows) => {
            lines.extend([
                format!("| {} |", COLUMNS.join(" | ")),
                "|---|---|---|---|---|".to_owned(),
            ]);
            lines.extend(
                rows.iter().map(|row| {
                    format!("| {} |", row.each_ref().map(|cell| escape(cell)).join(" | "))
                }),
            );
        }
        Block::OtherSettings(rows) => {
            lines.extend([format!("<details><summary>{OTHER_SETTINGS}</summary>"), String::new()]);
            lines.extend(table(rows));
            lines.push("</details>".to_owned());
        }
        Block::Literally(sentence, literal) => {
            lines.extend([(*sentence).to_owned(), "```".to_owned()]);
            // Nothing ends a fence but a line of backticks.
            lines.extend(literal.iter().map(|line| plain(line).replace("```", "'''")));
            lines.push("```".to_owned());
        }
        Block::Source { name, text } => {
            let summary = format!("<details><summary>The driver's {}</summary>", escape(name));
            lines.extend([summary, String::new(), "```".to_owned()]);
            lines.extend(text.lines().map(|line| source_line(line).replace("```", "'''")));
            lines.extend(["```".to_owned(), "</details>".to_owned()]);
        }
        Block::Evidence(file, sha256, contents) => {
            let hash =
                sha256.as_ref().map_or_else(String::new, |hash| format!(" (SHA-256 `{hash}`)"));
            lines.push(format!(
                "**Evidence:** `{file}`{hash} holds {contents}. Check it with `perjury verify {file}`."
            ));
        }
    }
    lines
}

fn table(rows: &Rows) -> impl Iterator<Item = String> {
    let rows = rows.iter().map(|(name, value)| format!("| {name} | {} |", escape(value)));
    ["| | |".to_owned(), "|---|---|".to_owned()].into_iter().chain(rows)
}

/// Escapes what Markdown or HTML would read as markup. What a tracker would turn into a link or a mention goes into a code span, since
/// trackers look for these after escapes and entities are resolved.
fn escape(text: &str) -> String {
    // A backtick would end a code span, and a bar the cell of a table.
    let divides = |c: char| c.is_whitespace() || matches!(c, '`' | '|');
    let mut out = String::with_capacity(text.len());
    for piece in plain(text).split_inclusive(divides) {
        let word = piece.trim_end_matches(|c: char| divides(c) || ".,;:)".contains(c));
        let rest = if links(word) {
            out.extend(["`", word, "`"]);
            &piece[word.len()..]
        } else {
            piece
        };
        for c in rest.chars() {
            match c {
                '<' => out.push_str("&lt;"),
                '>' => out.push_str("&gt;"),
                '&' => out.push_str("&amp;"),
                '|' | '`' | '*' | '_' | '[' | ']' | '\\' | '#' | '~' => out.extend(['\\', c]),
                other => out.push(other),
            }
        }
    }
    out
}

/// Whether the word may name a person, an issue, a pull request or an address.
fn links(word: &str) -> bool {
    // The catalogue's own addresses stay links, except where GitHub would tell the other issue of every such ticket.
    if published::all().any(|bug| bug.link == word && !word.contains("github.com")) {
        return false;
    }
    let word = word.to_ascii_lowercase();
    let numbers = |sign: &str| {
        word.split(sign).skip(1).any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
    };
    ["@", "://", "www."].iter().any(|sign| word.contains(sign))
        || ["#", "!", "gh-"].into_iter().any(numbers)
}

#[cfg(test)]
mod tests {
    use super::escape;

    #[test]
    fn text_from_outside_is_no_markup() {
        assert_eq!(escape("<b>|x_y\n"), "&lt;b&gt;\\|x\\_y ");
    }

    #[test]
    fn text_from_outside_links_nothing() {
        assert_eq!(escape("@all #1, a/b#2 GH-3."), "`@all` `#1`, `a/b#2` `GH-3`.");
        assert_eq!(escape("https://a.example/x_y #x"), "`https://a.example/x_y` \\#x");
        assert_eq!(escape("`@a`|@b"), "\\``@a`\\`\\|`@b`");
    }
}
