//! Leaves private text out of what is sent to others: the user's command lines, the output of the programs that they named, and
//! properties that are not known to be harmless. Any of it may hold a secret of any shape, so it is left out whole. No verdict depends on it.

mod plan;
mod text;

use crate::{APPLICATION, LEFT_OUT, errors};
use perjury_history::{Event, Header, History, HistoryBuilder, OpError, Payload};
use plan::Inventory;
use serde_json::{Map, Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// What to leave out of one run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PrivateText(Option<Inventory>);

impl PrivateText {
    /// The private text of a run with this header and this `plan.json`. Either may be null. A history from another recorder has no private text.
    pub(crate) fn of(header: &Value, plan: &Value) -> PrivateText {
        let run = Inventory::of([&header["plan"], plan], !header[APPLICATION].is_null());
        PrivateText(run.map(|run| run.recorded_by(&header["versions"]["perjury"])))
    }

    /// Leaves out nothing: the user chose so, or the text has been filtered.
    pub(crate) fn included() -> PrivateText {
        PrivateText(None)
    }

    pub(crate) fn is_included(&self) -> bool {
        self.0.is_none()
    }

    /// Whether the run's files may hold private text.
    pub(crate) fn withholds_files(&self) -> bool {
        self.0
            .as_ref()
            .is_some_and(|run| run.has_private_logs || run.has_driver || !run.fields.is_empty())
    }

    /// Whether its logs and its nodes' configurations are private as a whole.
    pub(crate) fn withholds_logs(&self) -> bool {
        self.0.as_ref().is_some_and(|run| run.has_private_logs)
    }

    /// Whether a segment or a capture that the run has kept may hold private text. Nothing can be cut out of such a file.
    pub(crate) fn withholds_bytes(&self, file: &[u8]) -> bool {
        self.0.as_ref().is_some_and(|run| {
            let text = String::from_utf8_lossy(file);
            run.has_unchecked_records
                || run.repeated.iter().any(|value| text.contains(value.expose()))
        })
    }

    /// The private fields of its plan, for their owner to read before including them.
    pub(crate) fn preview(&self) -> Vec<String> {
        let fields = self
            .0
            .iter()
            .flat_map(|run| &run.fields)
            .filter(|field| field.value.expose() != LEFT_OUT);
        fields.map(|field| format!("{}={}", field.name, field.value.expose())).collect()
    }

    /// A message or a line without private text.
    pub(crate) fn text<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.0.as_ref().map_or(text.into(), |run| text::filtered(text, run))
    }

    /// A line of a broker's log. One that names a private property is left out, since it may have the value in another spelling.
    pub(crate) fn log_line<'a>(&self, line: &'a str) -> Cow<'a, str> {
        match self.0.as_ref().and_then(|run| run.private_property_in(line)) {
            Some(name) => format!("{name}={LEFT_OUT}").into(),
            None => self.text(line),
        }
    }

    /// The configuration file of a node without private properties. It may write them with escapes.
    pub(crate) fn configuration(&self, file: &str) -> String {
        let line = |line: &str| match line.split_once('=').zip(self.0.as_ref()) {
            Some(((name, _), run)) if run.is_private_property(name) => {
                format!("{name}={LEFT_OUT}\n")
            }
            _ => self.text(line).into(),
        };
        file.split_inclusive('\n').map(line).collect()
    }

    /// Filters a `plan.json`, or the plan in a header.
    pub(crate) fn plan(&self, plan: &mut Value) {
        self.0.iter().for_each(|run| run.filter_plan(plan));
    }

    /// Filters the header of a history.
    pub(crate) fn header(&self, header: &mut Header) {
        self.plan(&mut header.plan);
        self.nodes(&mut header.cluster);
        if let Some(application) = header.other.get_mut(APPLICATION).filter(|_| self.0.is_some()) {
            plan::filter_sources(application);
        }
    }

    /// The history without private text; `None` if it has none. `withheld` hears of each part of a row that has some.
    pub(crate) fn history(
        &self,
        history: &History,
        withheld: &mut dyn FnMut(String),
    ) -> Option<History> {
        self.0.as_ref()?;
        let mut header = history.marked_header().into_owned();
        self.header(&mut header);
        let (mut changed, mut errors) = (BTreeMap::new(), BTreeMap::new());
        let has_text = |row: &usize| {
            self.withholds_files() || history.process(*row).is_some_and(|by| !by.is_client())
        };
        for row in (0..history.len()).filter(has_text).filter(|row| history.extra(*row).is_some()) {
            let whole = history.event(row);
            let event = self.event(whole.clone(), &mut errors);
            if event != whole {
                withheld(match (whole.value, whole.error) {
                    (_, Some(error)) if event.error.as_ref() != Some(&error) => {
                        format!("{}: {}", error.code, error.message)
                    }
                    (Payload::Json(value), _) if whole.ext == event.ext => value.to_string(),
                    _ => Value::Object(whole.ext).to_string(),
                });
                changed.insert(row, event);
            }
        }
        if changed.is_empty() && header == *history.marked_header() {
            return None;
        }
        let mut builder = HistoryBuilder::new(header);
        (0..history.len()).for_each(|row| {
            builder.push(&changed.remove(&row).unwrap_or_else(|| history.event(row)))
        });
        Some(builder.finish())
    }

    fn event(&self, mut event: Event, errors: &mut errors::Known) -> Event {
        match &mut event.value {
            Payload::Json(value) if event.f.as_str() == "configuration" => self.nodes(value),
            Payload::Json(value) => self.within(value, errors),
            _ => {}
        }
        event.error.iter_mut().for_each(|error| self.error(error, errors));
        self.fields(&mut event.ext, errors);
        event
    }

    fn error(&self, error: &mut OpError, known: &mut errors::Known) {
        // Releases before 0.5.0 did not mark a driver's messages.
        let is_private =
            self.0.as_ref().is_some_and(|run| run.has_users_driver) && !error.message.is_empty();
        let message = if is_private { LEFT_OUT.into() } else { self.text(&error.message).into() };
        let filtered = OpError { code: self.code(&error.code).into(), message };
        *error = errors::with_meaning_of(error, filtered, known);
    }

    /// A driver of the user's may give any text as the code of an error.
    fn code<'a>(&self, code: &'a str) -> Cow<'a, str> {
        if perjury_secrets::is_error_name(code)
            || !self.0.as_ref().is_some_and(|run| run.has_users_driver)
        {
            self.text(code)
        } else {
            LEFT_OUT.into()
        }
    }

    /// Filters a cluster driver's description of its nodes.
    fn nodes(&self, description: &mut Value) {
        if self.withholds_logs() {
            plan::filter_nodes(description);
        }
        self.json(description);
    }

    /// Filters rows of a history, and whatever was made of them.
    pub(crate) fn json(&self, value: &mut Value) {
        self.within(value, &mut BTreeMap::new());
    }

    fn within(&self, value: &mut Value, errors: &mut errors::Known) {
        match value {
            Value::String(text) => {
                if let Cow::Owned(filtered) = self.text(text) {
                    *text = filtered;
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.within(item, errors)),
            Value::Object(fields) => self.fields(fields, errors),
            _ => {}
        }
    }

    fn log_lines(&self, value: &mut Value, errors: &mut errors::Known) {
        match value {
            Value::String(line) => *line = self.log_line(line).into(),
            Value::Array(lines) => lines.iter_mut().for_each(|line| self.log_lines(line, errors)),
            other => self.within(other, errors),
        }
    }

    fn fields(&self, fields: &mut Map<String, Value>, errors: &mut errors::Known) {
        let Some(run) = &self.0 else { return };
        let is_configuration = fields.get("f").is_some_and(|f| f == "configuration");
        // A producer's lines are librdkafka's.
        let has_log = run.has_private_logs && !fields.contains_key("producer");
        let is_cause = fields.contains_key("cause");
        let is_log_line = is_cause || fields.contains_key("node");
        for (name, value) in fields.iter_mut() {
            match name.as_str() {
                "value" if is_configuration => self.nodes(value),
                "error"
                    if let Ok(mut error) = serde_json::from_value::<OpError>(value.clone())
                        && value["code"].is_string() =>
                {
                    self.error(&mut error, errors);
                    *value = json!(error);
                }
                "errors" | "info_causes"
                    if let Value::Object(counts) = value
                        && counts.values().all(Value::is_u64) =>
                {
                    for (code, count) in std::mem::take(counts) {
                        let sum = counts.entry(self.code(&code)).or_insert(json!(0));
                        *sum = json!(sum.as_u64().unwrap_or(0) + count.as_u64().unwrap_or(0));
                    }
                }
                "line" | "log_tail" | "quote" if has_log => plan::leave_out(value),
                "text" if has_log && is_cause => plan::leave_out(value),
                "line" | "log_tail" | "quote" => self.log_lines(value, errors),
                "text" if is_log_line => self.log_lines(value, errors),
                _ if run.is_private_property(name) => plan::leave_out(value),
                _ => self.within(value, errors),
            }
        }
        if fields.keys().any(|name| name.contains(perjury_secrets::MARKS)) {
            *fields = std::mem::take(fields)
                .into_iter()
                .map(|(name, value)| (self.text(&name).into(), value))
                .collect();
        }
    }
}

#[cfg(test)]
mod tests;
