//! The report in Jira's wiki markup: at most 60 lines, readable without attachments.

use super::library::{Sources, source_line};
use super::origin::Origin;
use super::plain;
use super::setup::Setup;
use super::ticket::{Block, OTHER_SETTINGS, fit};
use perjury_report::conformance::COLUMNS;
use perjury_report::report::Report;

/// The report in Jira's wiki markup, at most 60 lines, ending with a newline.
pub(crate) fn jira(report: &Report, origin: &Origin, setup: &Setup, driver: &Sources) -> String {
    fit(report, origin, setup, driver, block)
}

fn block(block: &Block) -> Vec<String> {
    let mut lines = vec![String::new()];
    match block {
        Block::Title(title) => return vec![format!("h2. {}", escape(title))],
        Block::Answer(text) => lines.push(format!("bq. {}", escape(text))),
        Block::Points(all) => {
            lines.extend(all.iter().map(|(word, text)| format!("*{word}:* {}", escape(text))))
        }
        Block::Remark(text) => lines.push((*text).to_owned()),
        Block::Story(sentences) => {
            lines.extend(sentences.iter().map(|text| format!("# {}", escape(text))));
        }
        // Jira draws none.
        Block::Diagram(_) => return Vec::new(),
        Block::Table(rows) | Block::OtherSettings(rows) => {
            // Jira cannot fold.
            lines.extend(
                matches!(block, Block::OtherSettings(_)).then(|| format!("{OTHER_SETTINGS}:")),
            );
            // An empty cell would be read as the start of a heading cell.
            let shown = |value: &str| if value.is_empty() { " ".to_owned() } else { escape(value) };
            lines.extend(rows.iter().map(|(name, value)| format!("||{name}|{}|", shown(value))));
        }
        Block::Conformance(rows) => {
            lines.push(format!("||{}||", COLUMNS.join("||")));
            lines.extend(
                rows.iter().map(|row| {
                    format!("| {} |", row.each_ref().map(|cell| escape(cell)).join(" | "))
                }),
            );
        }
        Block::Literally(sentence, literal) => {
            lines.extend([(*sentence).to_owned(), "{noformat}".to_owned()]);
            lines.extend(literal.iter().map(|l| plain(l).replace("{noformat}", "(noformat)")));
            lines.push("{noformat}".to_owned());
        }
        Block::Source { name, text } => {
            lines.extend([format!("The driver's {}:", escape(name)), "{noformat}".to_owned()]);
            lines.extend(
                text.lines().map(|line| source_line(line).replace("{noformat}", "(noformat)")),
            );
            lines.push("{noformat}".to_owned());
        }
        Block::Evidence(file, sha256, contents) => {
            let hash =
                sha256.as_ref().map_or_else(String::new, |hash| format!(" (SHA-256 {hash})"));
            let file = escape(file);
            lines.push(format!(
                "*Evidence:* {file}{hash} holds {contents}. Check it with {{{{perjury verify {file}}}}}."
            ));
        }
    }
    lines
}

/// Escapes what Jira would read as markup, a mention or a link.
fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in plain(text).chars() {
        if matches!(
            c,
            '*' | '_' | '{' | '}' | '[' | ']' | '|' | '!' | '^' | '~' | '+' | '#' | '\\' | '@'
        ) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

#[cfg(test)]
mod tests {
    use super::escape;

    #[test]
    fn text_from_outside_is_no_markup() {
        assert_eq!(escape("{code}[~admin]|x_y\n"), "\\{code\\}\\[\\~admin\\]\\|x\\_y ");
    }
}
