//! The filter that every export passes. It lets through only what is known to be public.
//!
//! Private text, such as the user's command lines, may hold a secret of any shape, so it is left out whole. The user's records and
//! names become pseudonyms, so that a history is judged as before.
#![warn(clippy::disallowed_methods)]

mod errors;
mod private_text;
mod pseudonyms;
mod redaction;
mod report;

pub use perjury_secrets::LEFT_OUT;
pub use redaction::{BadRedaction, Redaction};

use perjury_history::{Header, History};
use perjury_render::Export;
use perjury_report::report::Report;
use private_text::PrivateText;
use pseudonyms::{Author, Pseudonyms, Scope};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::sync::Arc;

/// The header field of an application's history.
const APPLICATION: &str = "application";
/// The model of histories of sends and polls.
const KAFKA: &str = "kafka";
/// The fields of a plan that hold properties by their names.
const PROPERTIES: [&str; 4] =
    ["client.properties", "client.library.properties", "cluster.settings", "topic.configs"];

/// Whether this field is set in the plan of a header or in `plan.json`.
fn is_set(plans: [&Value; 2], pointer: &str) -> bool {
    plans.iter().any(|plan| plan.pointer(pointer).is_some_and(|field| !field.is_null()))
}

/// Who reads an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Audience {
    /// Anybody: neither private text nor the user's data is there.
    #[default]
    Public,
    /// The readers of the store: they see its records and names, but no private text.
    Team,
    /// Somebody to whom the user chose to show everything.
    Trusted,
}

/// What to leave out of one run, and what to replace.
#[derive(Debug, Clone, PartialEq)]
pub struct Filter {
    private: PrivateText,
    pseudonyms: Option<Arc<Pseudonyms>>,
    /// Whether it has read the rows, and not only the header.
    knows_rows: bool,
}

impl Filter {
    /// The filter for public exports of a run with this header and this `plan.json`. Either may be null.
    pub fn of(header: &Value, plan: &Value) -> Filter {
        Filter::new(header, plan, Audience::Public, Redaction::default())
    }

    /// The filter of a run for the readers of its store.
    pub fn for_team(header: &Value, plan: &Value) -> Filter {
        Filter::new(header, plan, Audience::Team, Redaction::default())
    }

    /// The filter of a run for any audience. What is `asked` for gets pseudonyms even if the audience may see it.
    pub fn new(header: &Value, plan: &Value, audience: Audience, asked: Redaction) -> Filter {
        let hides_users = audience == Audience::Public;
        let scope = Scope { author: Author::of(header, plan), hides_users, asked };
        Filter {
            private: match audience {
                Audience::Trusted => PrivateText::included(),
                Audience::Public | Audience::Team => PrivateText::of(header, plan),
            },
            pseudonyms: (!scope.is_empty()).then(|| Pseudonyms::new(scope, header, plan).into()),
            knows_rows: false,
        }
    }

    /// This filter without its pseudonyms, unless the audience is the public.
    #[must_use]
    pub fn for_audience(&self, audience: Audience) -> Filter {
        let pseudonyms = self.pseudonyms.clone().filter(|_| audience == Audience::Public);
        Filter { pseudonyms, ..self.clone() }
    }

    /// Lets everything through: the user chose so, or it has been filtered.
    pub fn including_private() -> Filter {
        Filter { private: PrivateText::included(), pseudonyms: None, knows_rows: false }
    }

    /// Whether it lets everything through.
    pub fn is_open(&self) -> bool {
        self.private.is_included() && self.pseudonyms.is_none()
    }

    /// Whether the user's data is in the rows, where a filter that knows only the header cannot tell it from Perjury's. A report or
    /// a page of such a run is made anew from [`Filter::history`].
    pub fn needs_rows(&self) -> bool {
        self.pseudonyms.as_ref().is_some_and(|all| {
            matches!(all.scope().author, Author::User | Author::Application) || all.replaced().keys
        })
    }

    /// This filter, after reading the records and names of a history. `model` is what that was judged as.
    #[must_use]
    pub fn with_rows(&self, history: &History, model: &str) -> Filter {
        let pseudonyms = self.pseudonyms.as_ref().map(|all| all.with_rows(history, model).into());
        Filter { private: self.private.clone(), pseudonyms, knows_rows: true }
    }

    /// Of which kinds it has pseudonyms.
    pub fn replaced(&self) -> Redaction {
        self.pseudonyms.as_ref().map(|all| all.replaced()).unwrap_or_default()
    }

    /// Whether the run's files may hold private text.
    pub fn withholds_files(&self) -> bool {
        self.private.withholds_files()
    }

    /// Whether its logs and its nodes' configurations are private as a whole.
    pub fn withholds_logs(&self) -> bool {
        self.private.withholds_logs()
    }

    /// Whether a segment or a capture that the run has kept may hold anything that is not public. Nothing can be cut out of such a file.
    pub fn withholds_bytes(&self, file: &[u8]) -> bool {
        self.private.withholds_bytes(file)
            || self.pseudonyms.as_ref().is_some_and(|all| all.may_be_in(file))
    }

    /// The private fields of its plan, for their owner to read before including them.
    pub fn preview(&self) -> Vec<String> {
        self.private.preview()
    }

    /// The parts of rows that have private text, for their owner to read before including them.
    pub fn preview_of_rows(&self, history: &History) -> Vec<String> {
        let mut lines = Vec::new();
        self.private.history(history, &mut |line| lines.push(line));
        lines
    }

    /// Whether the name of a file, or of a run that was made of the user's files, may be shown. Those are often named after hosts.
    pub fn shows_name(&self, name: &str, is_of_file: bool) -> bool {
        let scope = self.pseudonyms.as_ref().map(|all| all.scope());
        let is_label = |scope: &Scope| scope.author != Author::User && !is_of_file;
        scope.is_none_or(|scope| is_label(&scope)) || pseudonyms::is_public_text(name)
    }

    fn renamed<'a>(&self, text: Cow<'a, str>) -> Cow<'a, str> {
        match self.pseudonyms.as_ref().map(|all| all.text(&text)) {
            Some(Cow::Owned(renamed)) => Cow::Owned(renamed),
            _ => text,
        }
    }

    /// Filters a message.
    pub fn text<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.renamed(self.private.text(text))
    }

    /// Filters a line of a broker's log.
    pub fn log_line<'a>(&self, line: &'a str) -> Cow<'a, str> {
        self.renamed(self.private.log_line(line))
    }

    /// Filters the configuration file of a node.
    pub fn configuration(&self, file: &str) -> String {
        self.renamed(self.private.configuration(file).into()).into()
    }

    /// Filters a `plan.json`, or the plan in a header.
    pub fn plan(&self, plan: &mut Value) {
        self.private.plan(plan);
        self.pseudonyms.iter().for_each(|all| all.json(plan));
    }

    /// Filters the header of a history.
    pub fn header(&self, header: &mut Header) {
        self.private.header(header);
        self.pseudonyms.iter().for_each(|all| all.header(header));
    }

    /// Filters rows of a history that Perjury recorded, and whatever was made of them.
    pub fn json(&self, value: &mut Value) {
        self.private.json(value);
        self.pseudonyms.iter().for_each(|all| all.json(value));
    }

    /// The filtered history; `None` if it is the same. Unless [`Filter::with_rows`] has read it, it is taken for one of Kafka.
    pub fn history(&self, history: &History) -> Option<History> {
        if !self.knows_rows {
            return self.with_rows(history, KAFKA).history(history);
        }
        let plain = self.private.history(history, &mut drop);
        let renamed = |all: &Arc<Pseudonyms>| all.history(plain.as_ref().unwrap_or(history));
        self.pseudonyms.as_ref().and_then(renamed).or(plain)
    }

    /// The filtered report. Sentences about the user's records cannot be filtered, so of such a report only the result remains.
    pub fn report<'a>(&self, report: &'a Report) -> Cow<'a, Report> {
        if self.is_open() {
            return Cow::Borrowed(report);
        }
        if self.pseudonyms.as_ref().is_some_and(|all| all.scope().hides_all()) {
            return Cow::Owned(report::result_only(report));
        }
        let mut filtered = json!(report);
        self.json(&mut filtered);
        // Only text has changed. If it does not parse all the same, less is safer than the whole.
        Cow::Owned(serde_json::from_value(filtered).unwrap_or_else(|_| report::result_only(report)))
    }

    /// The forms of a report that are made to be passed on.
    pub fn export(&self, report: &Report, header: &Header) -> Export<'static> {
        let mut header = header.clone();
        self.header(&mut header);
        Export::unfiltered(&self.report(report), &header).into_owned()
    }
}
