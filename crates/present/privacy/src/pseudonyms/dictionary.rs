//! Learns the originals in a run, and gives each a pseudonym in the order of first appearance, which reveals nothing about it.

use super::records::{self, Place};
use super::scope::{Author, Scope};
use super::tokens::tokens;
use super::vocabulary;
use crate::{PROPERTIES, Redaction};
use perjury_history::printed::FILES;
use perjury_history::{Event, PROCESSES, Payload, Process, Scalar};
use perjury_secrets::is_among;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The fields whose texts are hosts or addresses, possibly several separated by commas.
const HOSTS: &str = "\
    address addresses advertised.listeners advertised_listeners bootstrap bootstrap.servers bootstrap_servers host hostname listen \
    listeners machine pod";
/// The fields that name topics.
const TOPICS: &str = "topic topics topic_prefix like input inputs";
/// The fields that name topic-partitions.
const KEYS: &str = "key keys partition partitions";
/// The fields that name groups, members, producers and places.
const NAMES: &str = "\
    group groupid group_id group.id member instance group.instance.id client_id transactional_id transactional.id service \
    broker.rack client.rack";
/// The labels under which the user has Perjury report a run and what it tests.
const LABELS: [&str; 9] = [
    "/name",
    "/versions",
    "/cluster/version",
    "/cluster/described_as",
    "/cluster/profile",
    "/cluster/upgrade_to",
    "/client/library/java",
    "/client/library/package",
    "/application/described_as",
];

/// Kafka refuses a longer name. The limit also bounds the work on a text that consists of dashes and digits.
const TOPIC_BYTES_MAX: usize = 249;

/// Keys below this number are positions, such as those of partitions.
const LARGE: i64 = 1_000_000;

/// Topic and partition of a key such as `orders-2`.
pub(super) fn split_key(key: &str) -> Option<(&str, &str)> {
    let (topic, partition) = key.rsplit_once('-')?;
    let is_topic = (1..=TOPIC_BYTES_MAX).contains(&topic.len());
    (is_topic && vocabulary::is_short_number(partition)).then_some((topic, partition))
}

/// `a`, …, `z`, `aa`, `ab`, ….
fn letters(n: usize) -> String {
    let last = char::from(b'a' + u8::try_from(n % 26).unwrap_or_default());
    if n < 26 { last.into() } else { format!("{}{last}", letters(n / 26 - 1)) }
}

/// The kinds of names, each of which is numbered by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Topic,
    Host,
    File,
    Other,
}

/// Names and their pseudonyms.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Names {
    pub(super) all: BTreeMap<String, String>,
    counts: BTreeMap<Kind, usize>,
}

impl Names {
    pub(super) fn add(&mut self, kind: Kind, name: &str) -> String {
        if let Some(known) = self.get(name) {
            return known;
        }
        let count = self.counts.entry(kind).or_default();
        *count += 1;
        let pseudonym = match kind {
            Kind::Topic => format!("topic-{}", letters(*count - 1)),
            Kind::Host => format!("node-{count}"),
            Kind::File => format!("file-{count}"),
            Kind::Other => format!("name-{count}"),
        };
        self.all.insert(name.into(), pseudonym.clone());
        pseudonym
    }

    /// `orders-1` may name both a topic and a partition of another topic, so it gets one pseudonym that can be read both ways.
    pub(super) fn get(&self, name: &str) -> Option<String> {
        let partition = split_key(name)
            .and_then(|(topic, number)| Some(format!("{}-{number}", self.get(topic)?)));
        partition.or_else(|| self.all.get(name).cloned())
    }

    pub(super) fn has(&self, kind: Kind) -> bool {
        self.counts.contains_key(&kind)
    }
}

/// Originals and their pseudonyms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Dictionary {
    pub(super) scope: Scope,
    /// Whether the history is another system's, whose operations hold nothing but keys and values.
    pub(super) is_general: bool,
    pub(super) names: Names,
    /// The tokens of the run's labels.
    pub(super) labels: BTreeSet<String>,
    pub(super) record_keys: BTreeMap<String, String>,
    pub(super) texts: BTreeMap<String, String>,
    integers: BTreeMap<i64, i64>,
    large_keys: BTreeMap<i64, i64>,
}

impl Dictionary {
    /// What the header and the plan of a run name.
    pub(super) fn new(scope: Scope, header: &Value, plan: &Value) -> Dictionary {
        let mut dictionary = Dictionary {
            scope,
            is_general: false,
            names: Names::default(),
            labels: BTreeSet::new(),
            record_keys: BTreeMap::new(),
            texts: BTreeMap::new(),
            integers: BTreeMap::new(),
            large_keys: BTreeMap::new(),
        };
        if scope.author != Author::User {
            [header, &header["plan"], plan].into_iter().for_each(|one| dictionary.labels(one));
        }
        for file in header[FILES].as_array().into_iter().flatten() {
            dictionary.json("file", &file["name"]);
        }
        for name in header[PROCESSES].as_object().into_iter().flat_map(|names| names.values()) {
            dictionary.json("member", name);
        }
        [&header["plan"], plan, &header["cluster"], &header[crate::APPLICATION]]
            .into_iter()
            .for_each(|settings| dictionary.json("", settings));
        dictionary
    }

    fn labels(&mut self, settings: &Value) {
        let at = |pointer: &str| settings.pointer(pointer);
        let mut labels = Vec::from_iter(LABELS.into_iter().filter_map(at).map(Value::to_string));
        let properties = PROPERTIES
            .into_iter()
            .filter_map(|path| path.split('.').try_fold(settings, Value::get)?.as_object());
        labels.extend(properties.flat_map(|all| all.keys().cloned()));
        // What comes before the last slash names a registry.
        let containers = settings["cluster"]["containers"].as_array().into_iter().flatten();
        let images = containers.filter_map(|one| one["image"].as_str()?.rsplit('/').next());
        labels.extend(images.map(str::to_owned));
        for label in labels {
            self.labels.extend(tokens(&label).map(|range| label[range].to_owned()));
        }
    }

    /// Learns the records and the names of a row.
    pub(super) fn event(&mut self, mut event: Event) {
        let is_client = event.process.is_none_or(Process::is_client);
        // Perjury's clients use no other names than those of the plan and of the keys.
        let has_names = matches!(self.scope.author, Author::User | Author::Application);
        match &event.value {
            Payload::Json(_) if records::has_only_records(&event, self.is_general) => {}
            Payload::Json(value) if !is_client => self.json("", value),
            Payload::Json(value) if has_names => self.json("keys", value),
            _ => {}
        }
        for (field, value) in event.ext.iter().filter(|_| has_names) {
            self.json(field, value);
        }
        let is_general = self.is_general;
        records::of_event(&mut event, is_general, &mut |place, scalar| self.scalar(place, scalar));
    }

    fn json(&mut self, field: &str, value: &Value) {
        match value {
            Value::Array(items) => items.iter().for_each(|item| self.json(field, item)),
            Value::Object(fields) => {
                for (name, value) in fields {
                    if split_key(name).is_some() && !vocabulary::has(name) {
                        self.key(name);
                    }
                    self.json(name, value);
                }
            }
            Value::String(text) if text.contains(crate::LEFT_OUT) => {}
            Value::String(text) if is_among(HOSTS, field) => {
                text.split(',').for_each(|address| self.host(address));
            }
            Value::String(text) if is_among(TOPICS, field) => self.name(Kind::Topic, text),
            Value::String(text) if is_among(KEYS, field) => self.key(text),
            Value::String(text) if is_among(NAMES, field) => self.name(Kind::Other, text),
            Value::String(text) if field == "file" && self.scope.author == Author::User => {
                // A dump is called `FOLDER in FILE`, which reads best with the pseudonym of that file.
                let file = text.rsplit_once(" in ").and_then(|(_, file)| self.names.get(file));
                if file.is_none() {
                    self.name(Kind::File, text);
                }
            }
            // Where an application's effects are.
            Value::String(text) if let Some(topic) = text.strip_prefix("topic:") => {
                self.name(Kind::Topic, topic);
            }
            _ => {}
        }
    }

    /// A short number is in most rows by chance. The prefix of Perjury's own topics is in its commands too.
    fn name(&mut self, kind: Kind, name: &str) {
        let is_name = !["", "perjury"].contains(&name) && !vocabulary::is_short_number(name);
        if is_name && self.scope.hides_name(name) {
            self.names.add(kind, name);
        }
    }

    fn key(&mut self, key: &str) {
        if self.scope.author != Author::User && key.starts_with("key-") {
            return;
        }
        if self.names.get(key).is_none() {
            self.name(Kind::Topic, split_key(key).map_or(key, |(topic, _)| topic));
        }
    }

    /// Learns a host from `name`, `name:port` or `SCHEME://name:port`.
    fn host(&mut self, address: &str) {
        let address = address.trim().rsplit("//").next().unwrap_or_default();
        let host = match address.strip_prefix('[') {
            Some(six) => six.split(']').next().unwrap_or_default(),
            None => address.rsplit_once(':').map_or(address, |(host, _)| host),
        };
        let is_name = !host.is_empty() && !vocabulary::is_short_number(host);
        if is_name && self.scope.hides_host(host) {
            self.names.add(Kind::Host, host);
        }
    }

    fn scalar(&mut self, place: Place, scalar: &Scalar) {
        match (place, scalar) {
            (Place::Key, Scalar::Str(key)) => self.key(key),
            (Place::Key, Scalar::Int(n)) if *n >= LARGE && self.scope.hides_name("") => {
                let next = LARGE.saturating_add_unsigned(self.large_keys.len() as u64);
                self.large_keys.entry(*n).or_insert(next);
            }
            (Place::RecordKey, Scalar::Str(key)) if self.scope.hides_name(key) => {
                let next = self.record_keys.len() + 1;
                self.record_keys.entry(key.to_string()).or_insert_with(|| format!("key-{next}"));
            }
            (Place::Value, Scalar::Int(n)) if self.scope.hides_value(None) => {
                self.integer(*n);
            }
            // A keyword of EDN such as `:empty` says what happened.
            (Place::Value, Scalar::Str(text))
                if text.starts_with(':') && vocabulary::is_ordinary(text) => {}
            // A tombstone holds no data, and is judged by what it is.
            (Place::Value, Scalar::Str(text))
                if &**text != Scalar::TOMBSTONE
                    && self.scope.hides_value(Some(text))
                    && !self.texts.contains_key(&**text) =>
            {
                let pseudonym = self.text(text);
                self.texts.insert(text.to_string(), pseudonym);
            }
            _ => {}
        }
    }

    /// Zero stays, since registers may begin with it.
    fn integer(&mut self, n: i64) -> i64 {
        let next = i64::try_from(self.integers.len()).unwrap_or(i64::MAX).saturating_add(1);
        if n == 0 { 0 } else { *self.integers.entry(n).or_insert(next) }
    }

    /// A new pseudonym for a text. It keeps what the checker recognises: that the text is a number which the history may also hold
    /// as one, or that a reader renamed it to `7#2` because a second producer sent it too.
    fn text(&mut self, text: &str) -> String {
        if let Some(n) = text.parse::<i64>().ok().filter(|n| n.to_string() == text) {
            return self.integer(n).to_string();
        }
        let is_renamed = text.rsplit_once('#').is_some_and(|(_, n)| n.parse::<u32>().is_ok());
        format!("value-{}{}", self.texts.len() + 1, if is_renamed { "#2" } else { "" })
    }

    /// The pseudonym of a key or a value, if it has one.
    pub(super) fn pseudonym(&self, place: Place, scalar: &Scalar) -> Option<Scalar> {
        match (place, scalar) {
            (Place::Key, Scalar::Str(key)) => self.names.get(key).map(Scalar::from),
            (Place::Key, Scalar::Int(n)) => self.large_keys.get(n).copied().map(Scalar::Int),
            (Place::RecordKey, key) => {
                self.record_keys.get(&key.to_string()).cloned().map(Scalar::from)
            }
            (Place::Value, Scalar::Int(n)) => self.integers.get(n).copied().map(Scalar::Int),
            (Place::Value, Scalar::Str(text)) => self.texts.get(&**text).cloned().map(Scalar::from),
        }
    }

    /// Of which kinds it has pseudonyms.
    pub(super) fn replaced(&self) -> Redaction {
        let asked = self.scope.asked;
        Redaction {
            values: asked.values || !self.texts.is_empty() || !self.integers.is_empty(),
            hosts: asked.hosts || self.names.has(Kind::Host),
            keys: asked.keys || !self.record_keys.is_empty() || self.names.has(Kind::Topic),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::letters;

    #[test]
    fn letters_go_on_after_z() {
        assert_eq!([0, 25, 26, 27, 701, 702].map(letters), ["a", "z", "aa", "ab", "zz", "aaa"]);
    }
}
