//! Tables that are drawn with box characters, as `sqlite3 -box`, ClickHouse and DuckDB print them.

use crate::formats::kafka_tools::messages;
use crate::formats::kafka_tools::table::TITLES_MAX;

const BARS: [char; 2] = ['│', '┃'];
const CORNERS: [char; 2] = ['┌', '┏'];

fn is_drawn(c: char) -> bool {
    ('─'..='╿').contains(&c)
}

/// Cells between tabs, quoted as in CSV.
fn row<'a>(cells: impl Iterator<Item = &'a str>) -> String {
    let cell = |text: &str| match text.contains(['"', '\t']) {
        true => format!("\"{}\"", text.replace('"', "\"\"")),
        false => text.to_owned(),
    };
    Vec::from_iter(cells.map(str::trim).map(cell)).join("\t")
}

/// The same table without its frame and with the same line numbers, and its header; nothing if the text has no such table.
pub(super) fn unboxed(text: &str) -> Option<(String, String)> {
    text.lines().take(TITLES_MAX).find(|line| line.trim_start().starts_with(CORNERS))?;
    let (mut all, mut header) = (String::new(), String::new());
    // How many lines the header has had, while it lasts. DuckDB's second one has the types.
    let mut header_lines = None;
    for line in text.lines() {
        // ClickHouse numbers its rows.
        let drawn =
            line.trim().trim_start_matches(|c: char| c.is_ascii_digit() || ". ".contains(c));
        if let Some(inner) = drawn.strip_prefix(BARS).and_then(|rest| rest.strip_suffix(BARS)) {
            let cells = row(inner.split(BARS));
            match header_lines.as_mut().map(|lines| std::mem::replace(lines, 1)) {
                Some(0) => {
                    all += &cells;
                    header = cells;
                }
                None if cells.chars().all(|c| "·\t".contains(c)) => {}
                None if messages::count(line).is_none() && !cells.ends_with(" shown)") => {
                    all += &cells
                }
                _ => {}
            }
        } else if drawn.starts_with(CORNERS) {
            // ClickHouse writes the names into the top of the frame.
            header = row(drawn.split(is_drawn).filter(|name| !name.is_empty()));
            header_lines = header.is_empty().then_some(0);
            all += &header;
        } else if drawn.starts_with(is_drawn) {
            header_lines = None;
        } else if messages::count(line).is_none() {
            all += line;
        }
        all.push('\n');
    }
    Some((all, header))
}
