//! Takes an application's command line and output out of what is sent to others. Either may hold a secret of any shape, so they are
//! left out whole. No verdict depends on them.

use crate::entry::Application;
use perjury_history::{Header, History, HistoryBuilder, Payload};
use perjury_report::report::Report;
use serde_json::Value;

/// What stands for a part of the command line.
pub const LEFT_OUT: &str = "[left out]";

/// What follows the name of a crash point, before the reason why it has no verdict.
pub(crate) const UNDECIDED: &str = " is undecided. ";
/// How the note begins that quotes a result.
pub(crate) const QUOTE: &str = "For example: ";
const REST: &str = "The details are left out, since they may quote the application.";
/// The reasons of several sentences that the check finds by itself, and that quote nothing.
const OWN_REASONS: [&str; 4] =
    ["no-commit-reached", "never-commits", "rehearsals-differ", "effects-without-order"];

/// Whether this is the header of an application's history.
pub fn applies(header: &Header) -> bool {
    header.other.contains_key(Application::FIELD)
}

/// Keeps the first sentence of a recorder's message, which is in its own words.
fn shorten(message: &mut String, from: usize) {
    if let Some(end) = message[from..].find(". ") {
        message.replace_range(from + end + 2.., REST);
    }
}

/// Leaves them out of the report of an application.
pub fn report(report: &mut Report) {
    if !report.is_of_application() {
        return;
    }
    report.notes.retain(|note| !note.starts_with(QUOTE));
    for reason in &mut report.reason_details {
        let first = reason.message.split_inclusive(". ").next().unwrap_or_default();
        let from = if first.ends_with(UNDECIDED) { first.len() } else { 0 };
        if !OWN_REASONS.contains(&reason.code.as_str()) {
            shorten(&mut reason.message, from);
        }
    }
    for why in report.availability.faults.iter_mut().filter_map(|point| point.why.as_mut()) {
        shorten(why, 0);
    }
}

/// Leaves them out of a `plan.json`. Any text is taken for private, so an option that is added later is too.
pub fn plan(plan: &mut Value) {
    let options = plan.get_mut(Application::FIELD).and_then(Value::as_object_mut);
    for (name, value) in options.into_iter().flatten() {
        match name.as_str() {
            "input" | "topic" | "promise" | "at" | "patience" | "described_as" => {}
            "effects" | "state" => sources(value),
            _ => texts(value),
        }
    }
}

fn texts(value: &mut Value) {
    match value {
        Value::String(text) => LEFT_OUT.clone_into(text),
        Value::Array(items) => items.iter_mut().for_each(texts),
        Value::Object(fields) => fields.values_mut().for_each(texts),
        _ => {}
    }
}

fn sources(effects: &mut Value) {
    for source in effects.as_array_mut().into_iter().flatten() {
        let kind = source.as_str().and_then(|text| text.split(':').next()).unwrap_or_default();
        if kind != "topic" {
            *source = format!("{kind}:{LEFT_OUT}").into();
        }
    }
}

/// Leaves them out of the header of an application's history.
pub fn header(header: &mut Header) {
    let Some(application) = header.other.get_mut(Application::FIELD) else { return };
    for field in ["effects", "state"] {
        application.get_mut(field).into_iter().for_each(sources);
    }
    if let Some(plan) = header.plan.as_object_mut() {
        plan.shift_remove("command");
    }
}

/// The history of an application without them.
pub fn history(history: &History) -> History {
    let mut first = history.header.clone();
    header(&mut first);
    let mut builder = HistoryBuilder::new(first);
    for mut event in history.events() {
        if let Some(message) = message(&mut event.value) {
            shorten(message, 0);
        }
        take_quote(&mut event.value);
        builder.push(&event);
    }
    let mut without = builder.finish();
    without.torn = history.torn;
    without
}

/// What [`history`] leaves out or shortens: the command line, and the messages that may quote output.
pub fn quoted(history: &History) -> Vec<String> {
    let command = history.header.plan["command"].as_str().map(str::to_owned);
    let messages = history.events().filter_map(|mut event| message(&mut event.value).cloned());
    let quotes = history.events().filter_map(|mut event| take_quote(&mut event.value));
    command.into_iter().chain(messages).chain(quotes).collect()
}

fn take_quote(value: &mut Payload) -> Option<String> {
    let Payload::Json(Value::Object(fields)) = value else { return None };
    fields.shift_remove("quote")?.as_str().map(str::to_owned)
}

fn message(value: &mut Payload) -> Option<&mut String> {
    let Payload::Json(value) = value else { return None };
    match value.pointer_mut("/trouble/message")? {
        Value::String(message) => Some(message),
        _ => None,
    }
}
