//! Scorecards for a terminal.

use crate::stores;
use crate::style::{
    self, AMBER, BOLD, COLUMNS, CYAN, GREEN, PLAIN, RED, capital, printable, wrapped,
};
use anstyle::Style;
use perjury_campaign::audit::{Effort, Repetition, Row, Scorecard, Standing};
use perjury_report::recorded_driver::with_product_name;
use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

/// The widths of the columns of promises and of standings.
const NAME: usize = 21;
const STANDING: usize = 15;
/// That of the labels below the table.
const LABEL: usize = 9;

fn colour(standing: Standing) -> Style {
    match standing {
        Standing::Kept => GREEN,
        Standing::Broken => RED.bold(),
        Standing::NotPromised => AMBER,
        Standing::NotSupported => PLAIN,
        Standing::NotTested => CYAN,
    }
}

/// The verdict and what was tested. `number` tells the scorecard from others beside it.
fn headline(card: &Scorecard, number: &str) -> String {
    let (style, verdict) = (style::of(card.tone).bold(), card.verdict_in_words.to_uppercase());
    let cluster = with_product_name(&card.cluster);
    let lines = wrapped(&format!("{number}{verdict} · {cluster} · {}", card.settings), COLUMNS);
    format!("{style}{}{style:#}", lines.join("\n"))
}

/// One scorecard with its remarks, or several side by side.
pub(crate) fn text(cards: &[Scorecard], store: &Path) -> String {
    let mut lines = Vec::new();
    for (at, card) in cards.iter().enumerate() {
        let number = if cards.len() > 1 { format!("({}) ", at + 1) } else { String::new() };
        lines.push(headline(card, &number));
        lines.extend(wrapped(&card.answer, COLUMNS));
        lines.push(String::new());
    }
    let standing =
        |row: &Row| format!("{0}{1:STANDING$}{0:#}", colour(row.standing), row.standing.as_str());
    let [card] = cards else {
        let numbers: String =
            (1..=cards.len()).map(|n| format!("{:STANDING$}", format!("({n})"))).collect();
        for (name, found) in Scorecard::findings_side_by_side(cards) {
            lines.push(format!("{BOLD}Finding{BOLD:#}  {}", printable(&name)));
            for (number, one) in (1..).zip(found) {
                let text = format!(
                    "({number}) {}",
                    one.map_or_else(|| "Not seen".into(), |one| one.heading())
                );
                lines.extend(
                    wrapped(&text, COLUMNS - LABEL)
                        .iter()
                        .map(|line| format!("{:LABEL$}{line}", "")),
                );
            }
        }
        lines.push(format!("{BOLD}{:NAME$}{}{BOLD:#}", "", numbers.trim_end()));
        for (name, rows) in Scorecard::side_by_side(cards) {
            let cells: String = rows
                .into_iter()
                .map(|row| row.map_or_else(|| format!("{:STANDING$}", "–"), standing))
                .collect();
            lines.push(format!("{:NAME$}{cells}", capital(name)));
        }
        return lines.join("\n");
    };
    if card.problem.is_some() {
        return lines.join("\n");
    }
    lines.extend(findings(card, store));
    lines.extend((!card.findings.is_empty()).then(String::new));
    for row in &card.rows {
        // With the aimed faults it would not fit on the line; the total has them.
        let effort =
            (row.standing == Standing::Kept).then(|| Effort { aimed: 0, ..row.effort }.to_string());
        let occasions = row.occasions.as_ref().map(|occasions| format!("{occasions}."));
        let told = effort
            .iter()
            .chain(&occasions)
            .chain(&row.remark)
            .flat_map(|text| wrapped(text, COLUMNS - NAME - STANDING));
        let told = told.collect::<Vec<_>>().join(&format!("\n{:1$}", "", NAME + STANDING));
        lines.push(format!("{:NAME$}{}{told}", capital(&row.name), standing(row)));
    }
    lines.push(String::new());
    let spent = style::span(Duration::from_millis(card.spent_ms));
    lines.push(format!("{BOLD}Tried{BOLD:#}    {} in {spent}", card.effort));
    if let Some(search) = &card.search {
        let text = wrapped(&search.summary, COLUMNS - LABEL).join(&format!("\n{:LABEL$}", ""));
        lines.push(format!("{BOLD}Search{BOLD:#}   {text}"));
    }
    lines.push(format!(
        "{BOLD}Page{BOLD:#}     perjury audit --show {} --store {} -o html > scorecard.html",
        card.id,
        stores::typed(store)
    ));
    lines.join("\n")
}

fn findings(card: &Scorecard, store: &Path) -> Vec<String> {
    let (mut lines, mut told) = (Vec::new(), BTreeSet::new());
    for breach in &card.findings {
        let run = stores::typed(&store.join(&breach.run));
        lines.push(format!("{BOLD}Finding{BOLD:#}  perjury open {}", printable(&run)));
        let published = breach.published.as_deref().map(|bug| {
            if told.insert(bug) { bug } else { "This is another form of the published bug above." }
        });
        let heading = format!("{}.", breach.short_heading());
        let logged = breach.logged.as_ref().map(|error| format!("Brokers logged {error}."));
        let sentences = [
            Some(heading.as_str()),
            logged.as_deref(),
            published.or(breach.cause.as_deref()),
            breach.repetition.and_then(Repetition::sentence),
        ];
        let text = Vec::from_iter(sentences.into_iter().flatten()).join(" ");
        lines.extend(
            wrapped(&text, COLUMNS - LABEL).iter().map(|line| format!("{:LABEL$}{line}", "")),
        );
        for (at, line) in breach
            .at_fault
            .iter()
            .flat_map(|who| wrapped(&who.replace(&breach.run, &run), COLUMNS - LABEL))
            .enumerate()
        {
            lines.push(format!(
                "{BOLD}{:LABEL$}{BOLD:#}{line}",
                if at == 0 { "At fault" } else { "" }
            ));
        }
        if let Some(repetition) = breach.repetition.filter(|_| breach.published.is_none()) {
            lines.push(format!("{:LABEL$}{} {}", "", repetition.command(), printable(&run)));
        }
    }
    lines
}
