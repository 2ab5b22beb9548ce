//! Scorecards as Markdown, side by side.

use super::row::{Row, Standing};
use super::scorecard::Scorecard;

/// The findings and the promises, with a column for each scorecard, and below them the first case of each finding.
#[must_use]
pub fn markdown(cards: &[Scorecard]) -> String {
    let cards =
        &Vec::from_iter(cards.iter().map(|card| card.exported(perjury_privacy::Audience::Public)))
            [..];
    if let [card @ Scorecard { problem: Some(_), .. }] = cards {
        return format!("**{}.** {}", text(&card.cluster), text(&card.answer));
    }
    let line = |cells: Vec<String>| format!("| {} |", cells.join(" | "));
    let heads = cards.iter().map(|card| text(&format!("{} ({})", card.cluster, card.settings)));
    let head = |first: &str| {
        [
            line([first.to_owned()].into_iter().chain(heads.clone()).collect()),
            format!("|{}", "---|".repeat(cards.len() + 1)),
        ]
    };
    let (findings, mut lines) = (Scorecard::findings_side_by_side(cards), Vec::new());
    if !findings.is_empty() {
        lines.extend(head("finding"));
        for (name, found) in findings {
            let cells = found
                .into_iter()
                .map(|one| one.map_or_else(|| "not seen".into(), |one| text(&one.heading())));
            lines.push(line([text(&name)].into_iter().chain(cells).collect()));
        }
        lines.push(String::new());
    }
    lines.extend(head("promise"));
    for (name, rows) in Scorecard::side_by_side(cards) {
        let cells = rows.into_iter().map(|row| row.map_or_else(|| "–".into(), cell));
        lines.push(line([name.to_owned()].into_iter().chain(cells).collect()));
    }
    for card in cards {
        let (seconds, seed) = (card.spent_ms / 1000, card.seed);
        lines.push(format!(
            "\n**{}.** {} {} in {seconds} s, seed {seed}.",
            text(&card.cluster),
            text(&card.answer),
            card.effort
        ));
        lines.extend(card.search.iter().map(|search| text(&search.summary)));
        for (at, breach) in card.findings.iter().enumerate() {
            let at_fault = breach.at_fault.as_ref().map(|who| format!("At fault: {who}."));
            let told: Vec<&str> = breach
                .example
                .iter()
                .chain(&breach.cause)
                .chain(&at_fault)
                .chain(&breach.published)
                .map(String::as_str)
                .chain(breach.repetition.and_then(super::Repetition::sentence))
                .collect();
            let gap = if at == 0 { "\n" } else { "" };
            lines.push(format!(
                "{gap}- {}, `{}` in the run `{}`: {}",
                text(&breach.short_heading()),
                breach.anomaly,
                breach.run,
                text(&told.join(" "))
            ));
        }
    }
    lines.join("\n")
}

fn cell(row: &Row) -> String {
    let standing =
        if row.standing == Standing::Broken { "**broken**" } else { row.standing.as_str() };
    let effort = (row.effort.runs > 0).then(|| format!("{}.", row.effort));
    let occasions = row.occasions.iter().map(|occasions| format!("{occasions}."));
    let said = occasions.chain(row.remark.clone()).map(|said| text(&said));
    let told: Vec<String> = said.chain(effort).collect();
    if told.is_empty() { standing.to_owned() } else { format!("{standing}: {}", told.join(" ")) }
}

/// Text that stays text in a cell: it may quote a cluster's errors and a user's names.
pub(crate) fn text(raw: &str) -> String {
    let mut safe = String::new();
    for c in raw.chars() {
        match c {
            '@' => safe.push_str("@\u{2060}"),
            c if c.is_control() => safe.push(' '),
            c if "\\`*_[]<>|~&#$".contains(c) => safe.extend(['\\', c]),
            c => safe.push(c),
        }
    }
    safe
}
