//! Colours and wording that all output for people shares.

use anstyle::{AnsiColor, Style};
use indicatif::HumanCount;
use perjury_checker::ledger::Tone;
use perjury_render::inert;
use std::time::Duration;

/// The width of the terminal that texts are made for.
pub(crate) const COLUMNS: usize = 80;

pub(crate) const PLAIN: Style = Style::new();
pub(crate) const BOLD: Style = Style::new().bold();
pub(crate) const GREEN: Style = AnsiColor::Green.on_default();
pub(crate) const AMBER: Style = AnsiColor::Yellow.on_default();
pub(crate) const RED: Style = AnsiColor::Red.on_default();
pub(crate) const CYAN: Style = AnsiColor::Cyan.on_default();

/// The colour of a tone.
pub(crate) fn of(tone: Tone) -> Style {
    match tone {
        Tone::Good => GREEN,
        Tone::Warning => AMBER,
        Tone::Bad => RED,
        Tone::Unknown => CYAN,
    }
}

/// The text as one row, so that nothing from a history can move the cursor, break a line or command a workflow.
pub(crate) fn printable(text: &str) -> String {
    inert(&text.replace(char::is_control, " "))
}

/// The text broken into printable rows of this width. Names such as lost-write stay whole.
pub(crate) fn wrapped(text: &str, width: usize) -> Vec<String> {
    let options =
        textwrap::Options::new(width).word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::wrap(&printable(text), options).iter().map(|row| inert(row)).collect()
}

/// The text with a capital first letter.
pub(crate) fn capital(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// `1 record`, `3,512 records`.
pub(crate) fn counted(n: u64, noun: &str) -> String {
    format!("{} {noun}{}", HumanCount(n), if n == 1 { "" } else { "s" })
}

/// A duration in its two largest units: `21 s`, `3 min 20 s`, `2 d 5 h`.
pub(crate) fn span(time: Duration) -> String {
    match time.as_secs() {
        s @ 0..60 => format!("{s} s"),
        s @ 60..3_600 => format!("{} min {} s", s / 60, s % 60),
        s @ 3_600..86_400 => format!("{} h {} min", s / 3_600, s / 60 % 60),
        s => format!("{} d {} h", s / 86_400, s / 3_600 % 24),
    }
}

/// Rows of cells as lines with aligned columns, under a heading.
pub(crate) fn table<const N: usize>(heading: [&str; N], rows: Vec<[(String, Style); N]>) -> String {
    let rows = rows.into_iter().map(|row| row.map(|(text, style)| (printable(&text), style)));
    let rows: Vec<_> =
        [heading.map(|text| (text.to_owned(), BOLD))].into_iter().chain(rows).collect();
    let widths: [usize; N] = std::array::from_fn(|at| {
        rows.iter().map(|row| row[at].0.chars().count()).max().unwrap_or_default()
    });
    let line = |row: &[(String, Style); N]| {
        let cells = row.iter().zip(widths).map(|((text, style), width)| {
            format!("{style}{text}{style:#}{}", " ".repeat(width + 2 - text.chars().count()))
        });
        cells.collect::<String>().trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}
