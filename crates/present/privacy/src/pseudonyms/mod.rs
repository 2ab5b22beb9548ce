//! The user's data becomes pseudonyms, the same one for the same original everywhere, so that the history is judged as before.
//!
//! Records, and the fields that hold names, are replaced exactly. Of all other text only the tokens stay that are known to be public.

mod dictionary;
mod records;
mod scope;
mod text;
mod tokens;
mod vocabulary;

pub(crate) use scope::{Author, Scope};
pub(crate) use vocabulary::is_public_text;

use crate::{Redaction, errors};
use dictionary::{Dictionary, Kind, split_key};
use perjury_history::{Event, F, Header, History, HistoryBuilder, Mop, OpError, Payload, Process};
use perjury_secrets::is_among;
use records::{DERIVED, RECORD_KEY};
use serde_json::{Map, Value};
use std::borrow::Cow;
use text::Rewriter;

/// The fields that hold words of the format, which a topic or a value may equal by chance.
const KEYWORDS: &str = "\
    acks analysis anomaly code driver f how isolation_level judgement kind level model party phase promises schema source state \
    status step strike stream target task tone type verdict what";
/// The fields that hold numbers by the names of topics, even if such a name is an ordinary word.
const BY_NAME: &str = "beginnings committed offsets reached records targets topics";
/// The fields with code that is Perjury's own, or that the user has attached.
const PROGRAMS: &str = "driver_sources program script";
/// The words in the names of fields whose numbers are positions, times or counts. Under another name, a long one may be the user's.
const FIGURES: &str = "\
    after at beginning bytes count end epoch events first from generation high index last lines marker ms ns offset offsets omitted \
    operations pid producer retries rows sequence start ticks time timestamp to torn ts";

/// The pseudonyms of one run.
#[derive(Debug)]
pub(crate) struct Pseudonyms {
    dictionary: Dictionary,
    rewriter: Rewriter,
    /// Whether the clients' rows are raw requests, all of which Perjury made up and whose sizes are judged.
    has_requests: bool,
}

impl PartialEq for Pseudonyms {
    fn eq(&self, other: &Pseudonyms) -> bool {
        self.dictionary == other.dictionary
    }
}

impl Pseudonyms {
    /// The pseudonyms of the names in a header and a plan.
    pub(crate) fn new(scope: Scope, header: &Value, plan: &Value) -> Pseudonyms {
        Pseudonyms::of(Dictionary::new(scope, header, plan), false)
    }

    fn of(dictionary: Dictionary, has_requests: bool) -> Pseudonyms {
        Pseudonyms { rewriter: Rewriter::new(&dictionary), dictionary, has_requests }
    }

    /// Adds pseudonyms for the records and names in the rows of a history. `model` is what it was judged as.
    pub(crate) fn with_rows(&self, history: &History, model: &str) -> Pseudonyms {
        let (mut dictionary, author) = (self.dictionary.clone(), self.scope().author);
        dictionary.is_general = model != crate::KAFKA && author == Author::User;
        let has_requests =
            author != Author::User && history.header.workload.as_deref() == Some("protocol");
        if self.changes_clients() {
            history.events().for_each(|event| dictionary.event(event));
        }
        Pseudonyms::of(dictionary, has_requests)
    }

    pub(crate) fn scope(&self) -> Scope {
        self.dictionary.scope
    }

    /// Of which kinds there are pseudonyms.
    pub(crate) fn replaced(&self) -> Redaction {
        self.dictionary.replaced()
    }

    /// Whether the rows of clients can hold anything to replace. Those of a usual run cannot, and they are most of its history.
    fn changes_clients(&self) -> bool {
        let scope = self.scope();
        scope.hides_tokens() || !scope.asked.is_none() || !self.dictionary.names.all.is_empty()
    }

    /// Whether bytes that cannot be rewritten may hold an original. A cluster may name hosts that no row does.
    pub(crate) fn may_be_in(&self, file: &[u8]) -> bool {
        let (names, text) = (&self.dictionary.names, String::from_utf8_lossy(file));
        !self.scope().asked.is_none()
            || names.has(Kind::Host)
            || names.all.keys().any(|name| text.contains(name))
    }

    pub(crate) fn text<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.rewriter.text(&self.dictionary, text, true)
    }

    fn keyword(&self, text: &str) -> String {
        self.rewriter.text(&self.dictionary, text, !vocabulary::is_ordinary(text)).into()
    }

    /// The history with pseudonyms; `None` if it needs none.
    pub(crate) fn history(&self, history: &History) -> Option<History> {
        let (before, mut known) = (history.marked_header(), errors::Known::new());
        let mut header = before.clone().into_owned();
        self.header(&mut header);
        let mut event = |row: usize| {
            let is_client = history.process(row).is_none_or(Process::is_client);
            let may_change = !is_client || self.changes_clients();
            may_change.then(|| self.event(history.event(row), &mut known))
        };
        let mut differs = |row: usize| event(row).is_some_and(|new| new != history.event(row));
        if header == *before && !(0..history.len()).any(&mut differs) {
            return None;
        }
        let mut builder = HistoryBuilder::new(header);
        for row in 0..history.len() {
            builder.push(&event(row).unwrap_or_else(|| history.event(row)));
        }
        Some(builder.finish())
    }

    fn event(&self, mut event: Event, known: &mut errors::Known) -> Event {
        let is_general = self.dictionary.is_general;
        let is_client = event.process.is_none_or(Process::is_client);
        // What gets its pseudonyms as a record must not be taken for running text: a pseudonym may equal another original.
        let has_only_records = records::has_only_records(&event, is_general);
        match &mut event.value {
            Payload::Json(_) if has_only_records || is_client && self.has_requests => {}
            Payload::Json(Value::Object(fields)) if is_client => self.arguments(fields),
            // What is known of the cluster and its faults is times and positions.
            Payload::Json(value) if !is_client => self.within(event.f.as_str(), value, true),
            Payload::Json(value) => self.json(value),
            Payload::Mops(mops) => mops.iter_mut().for_each(|mop| self.complaints(mop)),
            Payload::Keys(_) | Payload::None => {}
        }
        for (name, mut value) in std::mem::take(&mut event.ext) {
            if ![DERIVED, RECORD_KEY].contains(&name.as_str()) {
                self.within(&name, &mut value, false);
            }
            event.ext.insert(self.keyword(&name), value);
        }
        records::of_event(&mut event, is_general, &mut |place, scalar| {
            if let Some(pseudonym) = self.dictionary.pseudonym(place, scalar) {
                *scalar = pseudonym;
            }
        });
        if let F::Other(name) = &mut event.f {
            *name = self.keyword(name).into();
        }
        if let Some(error) = &mut event.error {
            let (code, message) = (self.keyword(&error.code), self.text(&error.message).into());
            *error = errors::with_meaning_of(error, OpError { code, message }, known);
        }
        event
    }

    /// The value of a client's operation, whose fields may be named after topics.
    fn arguments(&self, fields: &mut Map<String, Value>) {
        let is_users = self.scope().author == Author::User;
        for (name, mut value) in std::mem::take(fields) {
            let topic = self.dictionary.names.get(&name).filter(|_| is_users);
            self.within(&name, &mut value, false);
            fields.insert(topic.unwrap_or_else(|| self.keyword(&name)), value);
        }
    }

    /// What a poll says about corrupt records, which may name the topic that they were sent to.
    fn complaints(&self, mop: &mut Mop) {
        let Mop::Poll(Some(groups)) = mop else { return };
        let records = groups.iter_mut().flat_map(|(_, records)| records);
        for what in records.filter_map(|record| record.meta.as_mut()?.corrupt.as_mut()) {
            *what = self.keyword(what);
        }
    }

    /// The configuration and the claims are words of the format, even if a record's value is `all` or `ended`.
    pub(crate) fn header(&self, header: &mut Header) {
        let texts = header.name.iter_mut().chain(&mut header.started);
        texts
            .chain(header.config.sources.values_mut())
            .for_each(|one| *one = self.text(one).into());
        let keywords = header.workload.iter_mut().chain(&mut header.nemesis);
        keywords.for_each(|word| *word = self.keyword(word));
        // An option that the checker understands has no other words than Perjury's, but may have long numbers.
        let is_option = |word: &String| is_public_text(&word.replace(char::is_numeric, ""));
        header.check_options.retain(|word| !self.scope().hides_all() || is_option(word));
        self.json(&mut header.plan);
        self.json(&mut header.cluster);
        for fields in [&mut header.versions, &mut header.other] {
            for (name, mut value) in std::mem::take(fields) {
                self.within(&name, &mut value, false);
                fields.insert(self.keyword(&name), value);
            }
        }
    }

    /// Settings, rows of the cluster, reports, and whatever was made of them.
    pub(crate) fn json(&self, value: &mut Value) {
        self.within("", value, false);
    }

    fn within(&self, field: &str, value: &mut Value, is_figure: bool) {
        let scope = self.scope();
        let is_figure = !scope.hides_all()
            || is_figure && is_public_text(field)
            || split_key(field).is_some()
            || vocabulary::is_short_number(field)
            || field.split(['_', '.', '-']).any(|word| is_among(FIGURES, word));
        // The program of a node is a path.
        let is_code = value.as_str().is_none_or(|text| text.contains('\n'));
        match value {
            _ if scope.author != Author::User && is_among(PROGRAMS, field) && is_code => {}
            Value::String(text) if is_among(KEYWORDS, field) => {
                *text = self.keyword(text);
            }
            Value::String(text) if is_figure && text.parse::<i64>().is_ok() => {}
            Value::String(text) => {
                *text = self.dictionary.names.get(text).unwrap_or_else(|| self.text(text).into());
            }
            Value::Number(n)
                if !is_figure
                    && !vocabulary::is_figure(n.to_string().trim_start_matches('-'), false) =>
            {
                *value = self.rewriter.pseudonym(Kind::Other, &n.to_string()).into();
            }
            Value::Array(items) => {
                items.iter_mut().for_each(|item| self.within(field, item, is_figure));
            }
            Value::Object(fields) => {
                let is_by_name = is_among(BY_NAME, field) && fields.values().all(Value::is_number);
                for (name, mut value) in std::mem::take(fields) {
                    self.within(&name, &mut value, is_figure);
                    let known = self.dictionary.names.get(&name).filter(|_| is_by_name);
                    fields.insert(known.unwrap_or_else(|| self.keyword(&name)), value);
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

#[cfg(test)]
mod tests;
