//! The user's description of a line: the placeholders of `kcat -f` and `rpk topic consume -f`, or a regular expression with named groups.

use super::cells::Cells;
use super::seen::Fidelity;
use crate::formats::reading::{BadOption, Field};
use regex::Regex;
use std::str::FromStr;
use std::sync::LazyLock;

/// The characters that Kafka allows in the name of a topic.
const TOPIC: &str = "[A-Za-z0-9._-]+";
const NUMBER: &str = r"-?[0-9]+(?:\.00?)?";
const TEXT: &str = ".*?";

/// The layout of the lines that show records.
#[derive(Debug, Clone)]
pub struct Pattern {
    pub(super) text: String,
    /// What placeholders match as a whole line.
    whole: Option<Regex>,
    /// What matches within a line.
    part: Regex,
    /// That of a value in a whole line. Where a key or headers end is not certain if they hold the separator.
    pub(super) fidelity: Fidelity,
}

impl FromStr for Pattern {
    type Err = BadOption;

    fn from_str(text: &str) -> Result<Self, BadOption> {
        let compiled = |regex: &str| Regex::new(regex).map_err(|why| BadOption(why.to_string()));
        let mut fidelity = Fidelity::Unsure;
        let (whole, part) = if text.contains("(?<") || text.contains("(?P<") {
            (None, compiled(text)?)
        } else {
            let regex = translated(text)?;
            if regex.matches(TEXT).count() == 1 {
                fidelity = Fidelity::Likely;
            }
            let end = if regex.contains(TEXT) { "$" } else { "" };
            let part = format!("(?:^|[^A-Za-z0-9._-]){regex}{end}");
            (Some(compiled(&format!("^{regex}$"))?), compiled(&part)?)
        };
        let fields = part.capture_names().flatten().map(Field::named);
        if fields.collect::<Result<Vec<_>, _>>()?.is_empty() {
            return Err(BadOption(
                "it names no field; use placeholders such as '%t %p %o %s', or groups such as (?<offset>\\d+)".into(),
            ));
        }
        Ok(Pattern { text: text.into(), whole, part, fidelity })
    }
}

/// The regular expression that placeholders stand for.
fn translated(text: &str) -> Result<String, BadOption> {
    let text = text.replace("\\t", "\t").replace("\\r", "\r").replace("\\n", "\n");
    let (mut regex, mut chars) = (String::new(), text.trim_matches(['\r', '\n']).chars());
    while let Some(c) = chars.next() {
        let letter = if c == '%' { chars.next() } else { Some('%') };
        // rpk takes modifiers in braces, such as %v{hex} or %d{go[15:04]}. What they encode is skipped.
        let is_modified =
            letter.is_some_and(char::is_alphabetic) && chars.as_str().starts_with('{');
        let mut depth = 0;
        let mut is_inside = |c: &char| {
            depth += i32::from(*c == '{') - i32::from(*c == '}');
            depth > 0
        };
        let is_encoded = is_modified
            && chars.by_ref().take_while(&mut is_inside).collect::<String>() != "{ascii";
        let (field, matched) = match (c, letter) {
            _ if is_encoded => (None, TEXT),
            (_, Some(brace @ ('{' | '}'))) => (None, &*format!(r"\{brace}")),
            ('\n', _) => return Err(BadOption("a record must be on one line".into())),
            // Editors and log collectors drop the space before an empty value.
            (' ' | '\t', _) => (None, &*format!("(?:{c}|$)")),
            (_, Some('%')) => (None, &*regex::escape(c.encode_utf8(&mut [0; 4]))),
            (_, Some('t')) => (Some(Field::Topic), TOPIC),
            (_, Some('p')) => (Some(Field::Partition), NUMBER),
            (_, Some('o')) => (Some(Field::Offset), NUMBER),
            (_, Some('k')) => (Some(Field::Key), TEXT),
            (_, Some('s' | 'v')) => (Some(Field::Value), TEXT),
            (_, Some('S' | 'V')) => (Some(Field::Size), NUMBER),
            (_, Some('K' | 'T' | 'd' | 'e' | 'i' | 'x' | 'y' | 'H' | '[' | '|' | ']')) => {
                (None, NUMBER)
            }
            (_, Some('h')) => (None, TEXT),
            (_, other) => {
                return Err(BadOption(format!(
                    "%{} is not a placeholder; there are %t topic, %p partition, %o offset, %k key, %s value, %S its size, %K, %T and %h",
                    other.map(String::from).unwrap_or_default()
                )));
            }
        };
        regex += &field.map_or_else(|| matched.into(), |f| format!("(?<{}>{matched})", f.name()));
    }
    Ok(regex)
}

fn cells<'a>(regex: &Regex, line: &'a str) -> Option<(usize, Cells<'a>)> {
    let found = regex.captures(line.trim_end_matches('\r'))?;
    let cells = Field::ALL.map(|(_, name)| Some(found.name(name)?.as_str()));
    Some((found.get(0)?.start(), Cells(cells)))
}

impl Pattern {
    pub(super) fn has(&self, field: Field) -> bool {
        self.part.capture_names().any(|name| name == Some(field.name()))
    }

    /// The fields of a line that its placeholders describe from the first character to the last.
    pub(super) fn in_whole<'a>(&self, line: &'a str) -> Option<Cells<'a>> {
        Some(cells(self.whole.as_ref()?, line)?.1)
    }

    /// The fields of a line that has other text too, and where they begin.
    pub(super) fn in_part<'a>(&self, line: &'a str) -> Option<(usize, Cells<'a>)> {
        cells(&self.part, line)
    }
}

/// Patterns that are worth a try, the more specific ones first.
static CANDIDATES: LazyLock<Vec<Pattern>> = LazyLock::new(|| {
    let (t, p, o) = (
        r"topic\W+(?<topic>[\w.-]+)",
        r"partition\W+(?<partition>\d+)",
        r"offset\W+(?<offset>\d+)",
    );
    let joined = r"(?<topic>[\w.-]+)(?:-| ?\[|/|:)(?<partition>\d+)\]?";
    let orders: [&[&str]; 8] =
        [&[t, p, o], &[t, o, p], &[p, o, t], &[o, p, t], &[o, t, p], &[p, t, o], &[p, o], &[o, p]];
    let labelled = orders.map(|order| format!("(?i){}", order.join(".*?")));
    let places = [format!(r"{joined} ?@ ?(?<offset>\d+)"), format!(r"{joined}\W+(?:at )?{o}")];
    let columns = ["%t %p %o %s", "%t %p %o", "%p %o %s", "%p %o"].into_iter();
    let columns =
        columns.flat_map(|all| [" ", "\\t", ",", ";", "|", ":"].map(|by| all.replace(' ', by)));
    let all = labelled.into_iter().chain(places).chain(columns).chain([format!("(?i){o}")]);
    all.filter_map(|text| text.parse().ok()).collect()
});

/// The time of day with which the line of a log begins, perhaps after a date. Its numbers are no columns.
static TIME: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r"^([^\s:]+\s+){0,3}[^\s:]*[0-9]:[0-5][0-9]:[0-5][0-9]([.,:][0-9]{3}|[\sZ\]]|$)")
        .ok()
});

/// The pattern that finds records in most of these lines, and in how many. It is only ever shown to the user.
pub(super) fn suggested(lines: &[String]) -> Option<(&'static Pattern, usize)> {
    // Most lines are ruled out without a search.
    let names_place = |line: &&String| line.contains('@') || line.to_lowercase().contains("offset");
    let is_timed = |line: &&String| TIME.as_ref().is_some_and(|time| time.is_match(line));
    let (all, placed): (Vec<_>, Vec<_>) = (
        lines.iter().filter(|line| !is_timed(line)).collect(),
        lines.iter().filter(names_place).collect(),
    );
    let matches = |pattern: &'static Pattern| {
        let (regex, lines) =
            pattern.whole.as_ref().map_or((&pattern.part, &placed), |whole| (whole, &all));
        (pattern, lines.iter().filter(|line| regex.is_match(line)).count())
    };
    let all: Vec<(&Pattern, usize)> = CANDIDATES.iter().map(matches).collect();
    let most = all.iter().map(|(_, lines)| *lines).max()?;
    all.into_iter().find(|(_, lines)| 2 * lines > most)
}
