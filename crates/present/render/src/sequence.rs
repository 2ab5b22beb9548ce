//! A finding as a sequence diagram in Mermaid, which GitHub, GitLab and Gitea draw in tickets.

use perjury_report::finding::Finding;
use perjury_report::finding::diagram::{Diagram, Event, Excerpt, Mark, Period, State};
use perjury_report::words;
use std::borrow::Cow;

/// The lines of the diagram: a participant for each lane, a message or a note for each event, and a note for each log.
pub(crate) fn sequence(finding: &Finding) -> Vec<String> {
    let stored = finding.diagram.as_deref().map(Cow::Borrowed);
    let diagram = stored.unwrap_or_else(|| Cow::Owned(Diagram::of_chain(&finding.chain)));
    let mut lines = vec!["sequenceDiagram".to_owned()];
    let lanes = diagram.lanes.iter().enumerate();
    lines.extend(lanes.map(|(n, lane)| format!("  participant L{n} as {}", label(&lane.name))));
    for (index, one) in diagram.events.iter().enumerate() {
        let position = 2 * index + 1;
        // A bar on a client's line outlines a transaction or the ownership of a partition.
        let bars = |is_edge: &dyn Fn(&Period) -> bool, verb: &str| {
            let clients = diagram.lanes.iter().enumerate().filter(|(_, lane)| lane.client);
            let periods =
                clients.flat_map(|(n, lane)| lane.periods.iter().map(move |one| (n, one)));
            let edges = periods.filter(|(_, one)| {
                one.state == State::Active
                    && (one.from..=one.to).contains(&position)
                    && is_edge(one)
            });
            Vec::from_iter(edges.map(|(n, _)| format!("  {verb} L{n}")))
        };
        lines.extend(bars(&|period| period.from + 1 >= position, "activate"));
        lines.push(event(one));
        lines.extend(bars(&|period| period.to <= position + 1, "deactivate"));
    }
    let last = diagram.lanes.len().saturating_sub(1);
    lines.extend(diagram.logs.iter().map(|log| note(0, last, &excerpt(log))));
    lines
}

fn event(event: &Event) -> String {
    let at = event.time.map_or_else(String::new, |time| format!("{}: ", words::seconds(time)));
    let sign = match event.mark {
        Mark::Fault => "⚡ ",
        Mark::Damage => "❌ ",
        _ => "",
    };
    let inferred = if event.inferred { " (inferred)" } else { "" };
    let text = format!("{sign}{at}{}{inferred}", event.label);
    let line = if event.inferred { "--" } else { "-" };
    let head = if event.lost { "x" } else { ">>" };
    let own = event.lane;
    match event.from.map(|from| (from, own)).or(event.to.map(|to| (own, to))) {
        Some((from, to)) => format!("  L{from}{line}{head}L{to}: {}", label(&text)),
        None => {
            let lanes = event.also.iter().copied();
            note(lanes.clone().fold(own, usize::min), lanes.fold(own, usize::max), &text)
        }
    }
}

fn note(first: usize, last: usize, text: &str) -> String {
    let over = if first == last { format!("L{first}") } else { format!("L{first},L{last}") };
    format!("  Note over {over}: {}", label(text))
}

fn excerpt(log: &Excerpt) -> String {
    let cells = log.cells.iter().map(|cell| format!("{} ({})", cell.offsets(), cell.label));
    format!("{}: {}", log.key, Vec::from_iter(cells).join(", "))
}

/// Text that ends neither a statement nor the diagram.
fn label(text: &str) -> String {
    let kept = |c: char| match c {
        ';' => ',',
        _ if c.is_control() || "#`<>".contains(c) => ' ',
        _ => c,
    };
    text.chars().map(kept).collect()
}
