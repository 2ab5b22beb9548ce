//! Renders a counterexample as one HTML page: operations as bars over time, and the linearization of the prefix.

use crate::counterexample::{Counterexample, Part, Shown};
use std::fmt::Write;

/// Pixels from one event to the next, at least.
const STEP: f64 = 30.0;
/// Pixels for a character, and the widest bar that a text gets.
const CHARACTER: f64 = 7.2;
const TEXT_MAX: f64 = 260.0;
/// Pixels from one row to the next, and those of a bar.
const ROW: f64 = 44.0;
const BAR: f64 = 26.0;
/// Pixels for the names of clients.
const NAMES: f64 = 76.0;

const STYLE: &str = "
:root { color-scheme: light dark; --ink: #1d2433; --paper: #fff; --faint: #d5dae3; --bar: #dbe7fb; --edge: #5b84c4;
  --bad: #ffd9d4; --bad-edge: #c0311f; --against: #ffebc2; --against-edge: #a86d00; }
@media (prefers-color-scheme: dark) { :root { --ink: #e4e8f0; --paper: #14181f; --faint: #38404d; --bar: #23395c;
  --edge: #7fa6e3; --bad: #5a1f18; --bad-edge: #ff8b7b; --against: #4d3a10; --against-edge: #f0b849; } }
body { font: 15px/1.5 system-ui, sans-serif; color: var(--ink); background: var(--paper); margin: 2rem; }
h1 { font-size: 1.35rem; } h2 { font-size: 1.05rem; margin-top: 2rem; } p { max-width: 60rem; }
.scroll { overflow-x: auto; } .drawing { display: flex; } .drawing > svg { flex: none; }
.scroll > svg { direction: ltr; display: block; margin-right: auto; }
svg text { fill: var(--ink); font: 12px system-ui, sans-serif; }
.row { stroke: var(--faint); } .bar { fill: var(--bar); stroke: var(--edge); }
.culprit .bar { fill: var(--bad); stroke: var(--bad-edge); stroke-width: 3; }
.contradicts .bar { fill: var(--against); stroke: var(--against-edge); stroke-width: 2; }
.open .bar { stroke-dasharray: 5 4; } .point { fill: var(--ink); } svg .order { font-size: 11px; text-anchor: middle; }
table { border-collapse: collapse; } th, td { text-align: left; padding: .2rem 1rem .2rem 0; vertical-align: top; }
td { border-top: 1px solid var(--faint); overflow-wrap: anywhere; } td:nth-child(-n+3) { white-space: nowrap; }
tr.culprit td { background: var(--bad); } tr.contradicts td { background: var(--against); }
";

/// The page.
pub(crate) fn html(of: &Counterexample) -> String {
    let mut page = String::from("<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n");
    push(&mut page, format_args!("<title>Not linearizable</title>\n<style>{STYLE}</style>\n"));
    push(&mut page, format_args!("<h1>Not linearizable</h1>\n<p>{}</p>\n", escape(&of.sentence)));
    page.push_str(
        "<p>Each bar is an operation with its number, from its invocation to its return; a dashed one never returned. \
         The red one cannot be placed, and yellow ones contradict it. The points are moments at which the others can have \
         taken effect, one after the other.</p>\n",
    );
    let layout = Layout::of(&of.shown);
    // From right to left: a wide drawing shows its end first, where the violation is.
    push(
        &mut page,
        format_args!(
            "<div class=\"drawing\">\n{}<div class=\"scroll\" dir=\"rtl\">\n{}</div></div>\n",
            names(&layout),
            bars(of, &layout)
        ),
    );
    table(&mut page, of);
    page.push_str("</html>\n");
    page
}

fn push(page: &mut String, text: std::fmt::Arguments<'_>) {
    // Writing to a string cannot fail.
    let _ = page.write_fmt(text);
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

fn class(part: Part) -> &'static str {
    match part {
        Part::Culprit => "culprit",
        Part::Contradicts => "contradicts",
        Part::Other => "other",
    }
}

/// Where everything is drawn: times as places among the events that are shown.
struct Layout {
    events: Vec<u64>,
    /// By place: pixels from the left. There is one more place, for the end.
    columns: Vec<f64>,
    /// By operation: its row. Operations of one client that overlap have rows of their own.
    rows: Vec<usize>,
    /// The client of each row.
    clients: Vec<u32>,
}

impl Layout {
    fn of(shown: &[Shown]) -> Layout {
        let mut events: Vec<u64> =
            shown.iter().flat_map(|s| [Some(s.id.invoke), s.id.ret]).flatten().collect();
        events.sort_unstable();
        let mut order: Vec<usize> = (0..shown.len()).collect();
        order.sort_unstable_by_key(|i| (shown[*i].client, shown[*i].id.invoke));
        let (mut rows, mut ends) = (vec![0; shown.len()], Vec::<(u32, Option<u64>)>::new());
        for i in order {
            let Shown { client, id, .. } = &shown[i];
            let free =
                |(of, end): &(u32, Option<u64>)| of == client && end.is_some_and(|e| e < id.invoke);
            let row = ends.iter().position(free).unwrap_or_else(|| {
                ends.push((*client, None));
                ends.len() - 1
            });
            ends[row].1 = id.ret;
            rows[i] = row;
        }
        let clients = ends.into_iter().map(|(client, _)| client).collect();
        let mut layout = Layout { events, columns: Vec::new(), rows, clients };
        layout.columns = layout.columns(shown);
        layout
    }

    /// Moves events apart until every bar has room for its text.
    fn columns(&self, shown: &[Shown]) -> Vec<f64> {
        let mut columns: Vec<f64> =
            (0..=self.events.len()).map(|at| STEP * (number(at) + 0.5)).collect();
        let mut spans: Vec<(usize, usize, f64)> = shown
            .iter()
            .map(|s| {
                let text = CHARACTER * number(label(s).chars().count()) + 14.0;
                (self.end(s), self.place(s.id.invoke), text.min(TEXT_MAX))
            })
            .collect();
        spans.sort_unstable_by_key(|(end, start, _)| (*end, *start));
        for (end, start, text) in spans {
            let missing = (text - (columns[end] - columns[start])).max(0.0);
            columns[end..].iter_mut().for_each(|x| *x += missing);
        }
        columns
    }

    fn place(&self, event: u64) -> usize {
        self.events.partition_point(|e| *e < event)
    }

    /// Where an operation ends: those that never return go on to the end.
    fn end(&self, shown: &Shown) -> usize {
        shown.id.ret.map_or(self.events.len(), |ret| self.place(ret))
    }
}

/// The text in a bar.
fn label(shown: &Shown) -> String {
    format!("{}: {}", shown.id.shown(), shown.text)
}

fn number(n: usize) -> f64 {
    u32::try_from(n).map_or(f64::MAX, f64::from)
}

/// Where the row of a client has its line.
fn middle(row: usize) -> f64 {
    ROW * number(row) + BAR / 2.0 + 4.0
}

/// The clients, each next to the first of its rows.
fn names(layout: &Layout) -> String {
    let height = ROW * number(layout.clients.len()) + 8.0;
    let mut svg = format!("<svg width=\"{NAMES}\" height=\"{height}\" aria-hidden=\"true\">\n");
    let mut last = None;
    for (row, client) in layout.clients.iter().enumerate() {
        if last.replace(client) != Some(client) {
            let y = middle(row) + 4.0;
            push(&mut svg, format_args!("<text x=\"0\" y=\"{y}\">client {client}</text>\n"));
        }
    }
    svg.push_str("</svg>\n");
    svg
}

/// The operations, as bars in the rows of their clients.
fn bars(of: &Counterexample, layout: &Layout) -> String {
    let width = layout.columns.last().copied().unwrap_or_default() + STEP;
    let height = ROW * number(layout.clients.len()) + 8.0;
    let mut svg = format!(
        "<svg width=\"{width}\" height=\"{height}\" role=\"img\" aria-label=\"Operations of each client over time\">\n"
    );
    for y in (0..layout.clients.len()).map(middle) {
        push(
            &mut svg,
            format_args!("<line class=\"row\" x1=\"0\" x2=\"{width}\" y1=\"{y}\" y2=\"{y}\"/>\n"),
        );
    }
    for (shown, row) in of.shown.iter().zip(&layout.rows) {
        let from = layout.columns[layout.place(shown.id.invoke)];
        let length = layout.columns[layout.end(shown)] - from;
        let (y, text) = (ROW * number(*row) + 4.0, escape(&label(shown)));
        let open = if shown.id.ret.is_none() { " open" } else { "" };
        push(
            &mut svg,
            format_args!(
                "<g class=\"{}{open}\"><title>{}</title><rect class=\"bar\" x=\"{from}\" y=\"{y}\" width=\"{length}\" \
                 height=\"{BAR}\" rx=\"4\"/><svg x=\"{from}\" y=\"{y}\" width=\"{length}\" height=\"{BAR}\">\
                 <text x=\"6\" y=\"17\">{text}</text></svg></g>\n",
                class(shown.part),
                escape(&shown.to_string()),
            ),
        );
    }
    points(&mut svg, of, layout);
    svg.push_str("</svg>\n");
    svg
}

/// Marks a moment for each operation of the prefix, in order: as early as possible, evenly between two events.
fn points(svg: &mut String, of: &Counterexample, layout: &Layout) {
    let mut latest = 0;
    let moments: Vec<usize> = of
        .steps
        .iter()
        .map(|(at, _)| {
            latest = latest.max(layout.place(of.shown[*at].id.invoke));
            latest
        })
        .collect();
    let mut order = of.prefix.len() - of.steps.len();
    let mut steps = of.steps.iter();
    for group in moments.chunk_by(|a, b| a == b) {
        let (from, to) = (layout.columns[group[0]], layout.columns[group[0] + 1]);
        for (i, (at, _)) in steps.by_ref().take(group.len()).enumerate() {
            order += 1;
            let x = from + (to - from) * number(i + 1) / number(group.len() + 1);
            let y = ROW * number(layout.rows[*at]) + 4.0 + BAR;
            push(
                svg,
                format_args!(
                    "<circle class=\"point\" cx=\"{x:.1}\" cy=\"{y}\" r=\"3\"/><text class=\"order\" x=\"{x:.1}\" y=\"{}\">{order}</text>\n",
                    y + 13.0
                ),
            );
        }
    }
}

fn table(page: &mut String, of: &Counterexample) {
    let left_out = of.prefix.len() - of.steps.len();
    page.push_str("<h2>The longest prefix that is linearizable, in order</h2>\n");
    if left_out > 0 {
        push(page, format_args!("<p>The first {left_out} operations are left out.</p>\n"));
    }
    page.push_str("<div class=\"scroll\"><table>\n<tr><th>point<th>operation<th>client<th>call<th>state after it\n");
    let mut row = |number: &str, shown: &Shown, state: &str| {
        let (part, id, client) = (class(shown.part), shown.id.shown(), shown.client);
        let (text, state) = (escape(&shown.text), escape(state));
        push(
            page,
            format_args!(
                "<tr class=\"{part}\"><td>{number}<td>{id}<td>{client}<td>{text}<td>{state}\n"
            ),
        );
    };
    for (i, (at, state)) in of.steps.iter().enumerate() {
        row(&(left_out + i + 1).to_string(), &of.shown[*at], state);
    }
    for shown in of.shown.iter().filter(|s| s.part == Part::Culprit) {
        row("✗", shown, "cannot be placed");
    }
    page.push_str("</table></div>\n");
}
