//! Fits labelled texts into a number of rows.

use crate::style::{COLUMNS, wrapped};
use anstyle::Style;
use textwrap::core::display_width;

/// The width of the labels' column.
pub(super) const INDENT: usize = 11;
/// How many rows an entry that comes first gets before the others get their second.
const FIRST_ROWS: usize = 3;
/// The same for one that is of little use without its end.
const WHOLE_ROWS: usize = 6;
/// What stands between the parts of a headline.
const SEPARATOR: &str = " · ";

/// A text under a label. If rows are short it loses its end, so the most important part comes first.
pub(super) struct Entry {
    label: &'static str,
    style: Style,
    first_rows: usize,
    /// Whether its first rows are dealt before the first rows of other entries.
    is_whole: bool,
    is_optional: bool,
    /// The text before it was wrapped, if it is a headline.
    headline: Option<String>,
    rows: Vec<(String, Style)>,
}

impl Entry {
    /// An entry without text. Without a label it has the whole width.
    pub(super) fn new(label: &'static str, style: Style) -> Entry {
        Entry {
            label,
            style,
            first_rows: 0,
            is_whole: false,
            is_optional: false,
            headline: None,
            rows: Vec::new(),
        }
    }

    /// The first entry of a summary. If rows are short it loses parts in its middle, because its end names the tested system.
    pub(super) fn headline(text: &str, style: Style) -> Entry {
        let entry = Entry::new("", Style::new()).with(text, style).first();
        Entry { headline: Some(text.to_owned()), is_whole: true, ..entry }
    }

    /// Adds a text that begins in a row of its own.
    pub(super) fn with(mut self, text: &str, style: Style) -> Entry {
        self.rows.extend(wrapped(text, self.width()).into_iter().map(|row| (row, style)));
        self
    }

    /// Gives it the first claim on rows.
    pub(super) fn first(self) -> Entry {
        Entry { first_rows: FIRST_ROWS, ..self }
    }

    /// Gives it the first claim on enough rows for a few sentences.
    pub(super) fn whole(self) -> Entry {
        Entry { first_rows: WHOLE_ROWS, is_whole: true, ..self }
    }

    /// Gives the texts that it has so far the first claim on rows, and not the texts that follow.
    pub(super) fn whole_so_far(self) -> Entry {
        Entry { first_rows: self.rows.len().min(WHOLE_ROWS), is_whole: true, ..self }
    }

    /// Leaves it out if the entries with a first claim would otherwise be cut.
    pub(super) fn optional_if(self, is_optional: bool) -> Entry {
        Entry { is_optional, ..self }
    }

    fn claimed_rows(&self) -> usize {
        self.first_rows.min(self.rows.len()).max(1)
    }

    fn width(&self) -> usize {
        if self.label.is_empty() { COLUMNS } else { COLUMNS - INDENT }
    }

    /// A headline in at most this many rows that keeps the verdict, the finding and its last part, if these fit.
    fn without_middle(&self, most: usize) -> Option<Vec<(String, Style)>> {
        let parts = Vec::from_iter(self.headline.as_deref()?.split(SEPARATOR));
        let (last, others) = parts.split_last()?;
        let keeping = |count: usize| {
            wrapped(&[&others[..count], &["…", last]].concat().join(SEPARATOR), self.width())
        };
        let rows = (2..others.len()).rev().map(keeping).find(|rows| rows.len() <= most)?;
        let (_, style) = self.rows.first()?;
        Some(rows.into_iter().map(|row| (row, *style)).collect())
    }

    /// Keeps at most this many rows, and marks the cut unless the mark would displace the end of a complete sentence.
    fn cut_end(&mut self, most: usize) {
        let width = self.width();
        self.rows.truncate(most);
        let Some((last, _)) = self.rows.last_mut() else { return };
        if last.ends_with('.') && display_width(last) + 2 > width {
            return;
        }
        // Whole words go, since a part of a number would be another number.
        while display_width(last) + 2 > width {
            let end = last.rfind(' ').or(last.char_indices().last().map(|(at, _)| at));
            last.truncate(end.unwrap_or_default());
        }
        // A sentence that only begins in this row would leave the reader guessing.
        if let Some(stop) = last.rfind(". ").filter(|_| !last.ends_with('.')) {
            last.truncate(stop + 1);
        }
        last.push_str(" …");
    }

    fn lines(mut self, most: usize) -> Vec<String> {
        if self.rows.len() > most {
            match self.without_middle(most) {
                Some(rows) => self.rows = rows,
                None => self.cut_end(most),
            }
        }
        let (indent, heading) = (COLUMNS - self.width(), self.style.bold());
        let line = |(at, (text, style)): (usize, &(String, Style))| {
            let label = if at == 0 { self.label } else { "" };
            format!("{heading}{label:indent$}{heading:#}{style}{text}{style:#}")
        };
        self.rows.iter().enumerate().map(line).collect()
    }
}

/// The lines of each entry that is kept. Each gets at least one, and together no more than `rows` if that allows it.
pub(super) fn fit(mut entries: Vec<Entry>, rows: usize) -> Vec<Vec<String>> {
    while entries.iter().map(Entry::claimed_rows).sum::<usize>() > rows
        && let Some(last) = entries.iter().rposition(|entry| entry.is_optional)
    {
        entries.remove(last);
    }
    // Every further row of every entry, by the round in which it is dealt.
    let mut claims: Vec<(usize, usize)> = Vec::new();
    for (at, entry) in entries.iter().enumerate() {
        let first_round = usize::from(!entry.is_whole);
        let round = |row: usize| if row < entry.first_rows { first_round } else { row + 1 };
        claims.extend((1..entry.rows.len().min(rows)).map(|row| (round(row), at)));
    }
    claims.sort_unstable();
    let mut given = vec![1; entries.len()];
    for (_, at) in claims.into_iter().take(rows.saturating_sub(entries.len())) {
        given[at] += 1;
    }
    entries.into_iter().zip(given).map(|(entry, rows)| entry.lines(rows)).collect()
}
