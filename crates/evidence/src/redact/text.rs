//! Removes secrets and redacted words from histories, text and JSON.

use crate::redact::dictionary::{DERIVED, Dictionary, RECORD_KEY, is_peek};
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use perjury_checker::Options;
use perjury_history::claims::CLAIMS;
use perjury_history::formats::SOURCE;
use perjury_history::printed::QUOTATION;
use perjury_history::{Event, FileFormat, Header, Mop, OpError, Payload, Process};
use perjury_secrets::Secrets;
use regex::{Captures, Regex};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::sync::LazyLock;

/// Shorter words are replaced only where they are the whole of a text: elsewhere they are part of prose.
pub(crate) const WORD_CHARS_MIN: usize = 3;

/// An absolute path of at least two components; the last one says what it is, the others whose machine it is.
static PATH: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"(^|[\s"'=(\[,:])((?:/[A-Za-z0-9._@+~-]+)+)/([A-Za-z0-9._@+~-]+)"#).ok()
});

/// Where Node.js and Python install libraries. These names are the same on every machine, and tell a library's crash from its driver's.
const LIBRARY_FOLDERS: [&str; 3] = ["node_modules", "site-packages", "dist-packages"];

/// What replaces a match of [`PATH`].
fn without_folders(found: &Captures<'_>) -> String {
    let (before, folders, file) = (&found[1], &found[2], &found[3]);
    match folders.split('/').find(|folder| LIBRARY_FOLDERS.contains(folder)) {
        Some(libraries) => format!("{before}<path>/{libraries}/<path>/{file}"),
        None => format!("{before}<path>/{file}"),
    }
}

/// Removes the lines of files that these texts quote. They were not understood, so no dictionary has their words.
fn unquote(value: &mut Value) {
    let [open, close] = QUOTATION;
    match value {
        Value::String(text) => {
            if let Some((from, to)) =
                text.find(open).zip(text.rfind(close)).filter(|(from, to)| from < to)
            {
                text.replace_range(from + open.len_utf8()..to, "…");
            }
        }
        Value::Array(all) => all.iter_mut().for_each(unquote),
        Value::Object(all) => all.values_mut().for_each(unquote),
        _ => {}
    }
}

/// Cleans whatever goes into a bundle.
#[derive(Debug)]
pub(crate) struct Cleaner {
    secrets: Secrets,
    dictionary: Dictionary,
    words: Option<AhoCorasick>,
    pseudonyms: Vec<String>,
}

impl Cleaner {
    /// A cleaner that knows these secrets and pseudonyms.
    pub(crate) fn new(secrets: Secrets, dictionary: Dictionary) -> Cleaner {
        let long = |word: &&(&str, &str)| word.0.chars().count() >= WORD_CHARS_MIN;
        let all = dictionary.words();
        let words: Vec<&(&str, &str)> = all.iter().filter(long).collect();
        let pseudonyms = words.iter().map(|(_, p)| (*p).to_owned()).collect();
        let originals = words.iter().map(|(o, _)| *o);
        let matcher = AhoCorasick::builder()
            // The other kinds take many times the size of large values.
            .kind(Some(AhoCorasickKind::NoncontiguousNFA))
            .match_kind(MatchKind::LeftmostLongest)
            .build(originals)
            .ok()
            .filter(|_| !words.is_empty());
        Cleaner { secrets, words: matcher, pseudonyms, dictionary }
    }

    /// The pseudonyms.
    pub(crate) fn dictionary(&self) -> &Dictionary {
        &self.dictionary
    }

    /// Takes secrets out, and nothing else.
    pub(crate) fn without_secrets<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.secrets.text(text)
    }

    /// Running text without secrets and with pseudonyms.
    pub(crate) fn text(&self, text: &str) -> String {
        let clean = self.secrets.text(text);
        let mut out = self.replaced(&clean);
        if self.dictionary.redaction.hosts
            && let Some(path) = PATH.as_ref()
        {
            out = path.replace_all(&out, without_folders).into_owned();
        }
        out
    }

    fn replaced(&self, text: &str) -> String {
        let Some(words) = &self.words else { return text.to_owned() };
        let mut out = String::with_capacity(text.len());
        let mut done = 0;
        for found in words.find_iter(text) {
            let joins = |c: Option<char>| c.is_some_and(char::is_alphanumeric);
            let before = text[..found.start()].chars().next_back();
            let after = text[found.end()..].chars().next();
            let word = &text[found.range()];
            let inside = joins(before) && joins(word.chars().next())
                || joins(after) && joins(word.chars().next_back());
            if inside {
                continue;
            }
            out.push_str(&text[done..found.start()]);
            out.push_str(&self.pseudonyms[found.pattern().as_usize()]);
            done = found.end();
        }
        out.push_str(&text[done..]);
        out
    }

    /// The event with pseudonyms and without secrets.
    pub(crate) fn event(&mut self, mut event: Event) -> Event {
        self.dictionary.event(&mut event);
        let is_client = event.process.is_none_or(Process::is_client);
        // What has its pseudonyms already must not be taken for running text: a pseudonym may equal another original.
        match &mut event.value {
            Payload::Json(_) if is_client && self.dictionary.is_general => {}
            Payload::Json(Value::Object(_)) if is_client && is_peek(&event.f) => {}
            Payload::Json(value) => self.json(value),
            Payload::Mops(mops) => mops.iter_mut().for_each(|mop| self.complaints(mop)),
            Payload::Keys(_) | Payload::None => {}
        }
        if let Some(OpError { code, message }) = &mut event.error {
            *code = self.text(code);
            *message = self.text(message);
        }
        let replaced =
            [DERIVED, RECORD_KEY].map(|name| (name, event.ext.get_mut(name).map(Value::take)));
        let mut ext = Value::Object(event.ext);
        self.json(&mut ext);
        event.ext = if let Value::Object(ext) = ext { ext } else { Map::new() };
        event.ext.extend(replaced.into_iter().filter_map(|(name, v)| Some((name.to_owned(), v?))));
        event
    }

    /// Cleans what a poll says about corrupt records, which may name the topic that they were sent to.
    fn complaints(&self, mop: &mut Mop) {
        let Mop::Poll(Some(groups)) = mop else { return };
        let records = groups.iter_mut().flat_map(|(_, records)| records);
        for what in records.filter_map(|record| record.meta.as_mut()?.corrupt.as_mut()) {
            *what = self.text(what);
        }
    }

    /// The header with pseudonyms and without secrets. Its format, the configuration and the claims stay, even if a record's value
    /// is `1.0`, `all` or `ended`: they hold nothing of the user's but the names of their sources.
    pub(crate) fn header(&self, header: &Header) -> Header {
        let text = |text: &String| self.text(text);
        let json = |value: &Value| {
            let mut value = value.clone();
            self.json(&mut value);
            value
        };
        let fields = |fields: &Map<String, Value>| match json(&Value::Object(fields.clone())) {
            Value::Object(fields) => fields,
            _ => Map::new(),
        };
        let mut config = header.config.clone();
        config.sources.values_mut().for_each(|source| *source = self.text(source));
        let mut other = fields(&header.other);
        if !self.dictionary.redaction.is_none() {
            other.values_mut().for_each(unquote);
        }
        if let Some(claims) = header.other.get(CLAIMS) {
            other.insert(CLAIMS.into(), claims.clone());
        }
        // The format that it was converted from implies claims.
        let source = header.other.get(SOURCE).and_then(Value::as_str);
        if let Some(format) = source.filter(|name| name.parse::<FileFormat>().is_ok()) {
            other.insert(SOURCE.into(), format.into());
        }
        let option = |word: &String| {
            let is_claim =
                word.starts_with("--assume=") && Options::default().with_argument(word).is_ok();
            if is_claim { word.clone() } else { self.text(word) }
        };
        Header {
            name: header.name.as_ref().map(text),
            workload: header.workload.as_ref().map(text),
            nemesis: header.nemesis.iter().map(text).collect(),
            check_options: header.check_options.iter().map(option).collect(),
            plan: json(&header.plan),
            cluster: json(&header.cluster),
            versions: fields(&header.versions),
            other,
            config,
            ..header.clone()
        }
    }

    /// Settings, events of the cluster, answers of the server: without secrets and with pseudonyms.
    pub(crate) fn json(&self, value: &mut Value) {
        self.secrets.json(value);
        if !self.dictionary.redaction.is_none() {
            self.pseudonymous(value);
        }
    }

    fn pseudonymous(&self, value: &mut Value) {
        match value {
            Value::String(text) => {
                let known = self.dictionary.exactly(text);
                *text = known.map_or_else(|| self.text(text), str::to_owned);
            }
            Value::Array(items) => items.iter_mut().for_each(|v| self.pseudonymous(v)),
            Value::Object(fields) => {
                let old = std::mem::take(fields);
                let renamed = old.into_iter().map(|(name, mut value)| {
                    self.pseudonymous(&mut value);
                    (self.dictionary.field(&name).map_or(name, str::to_owned), value)
                });
                *fields = renamed.collect::<Map<_, _>>();
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use perjury_history::{Claims, formats};

    #[test]
    fn claims_stay_when_topics_and_values_have_their_names() {
        let text = r#"{"perjury":"history","format":"1.0","source":"verifiable","claims":{"ended":false},"check_options":["--assume=all-polls"]}
{"type":"ok","process":0,"f":"send","value":[["send","ended",[0,"verifiable"]],["send","polls-0",[0,"all"]]]}"#;
        let history = formats::read_any(text.as_bytes(), "h", None).unwrap();
        let dictionary = Dictionary::of(&history, "kafka", "values,keys".parse().unwrap());
        let clean = Cleaner::new(Secrets::default(), dictionary).header(&history.header);
        assert_eq!(Claims::of(&clean), Claims::of(&history.header));
        assert_eq!(clean.check_options, history.header.check_options);
    }
}
