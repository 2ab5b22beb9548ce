//! The settings of clients and topics: those of single operations, the defaults of libraries, and what the cluster described.

use super::field::Field;
use super::fields::level;
use super::names::normal;
use super::recorder::Recorder;
use super::recording::Recording;
use super::timeline::Described;
use super::values::to_text;
use crate::options::Options;
use perjury_history::IsolationLevel::{self, ReadCommitted, ReadUncommitted};
use perjury_history::note::Setting;
use perjury_history::{Acks, Configuration, Process};
use serde_json::Value;
use std::collections::BTreeMap;

/// librdkafka and the clients that are built on it, in their [`normal`] form.
const LIBRDKAFKA: [&str; 14] = [
    "librdkafka",
    "rdkafka",
    "rustrdkafka",
    "noderdkafka",
    "phprdkafka",
    "rdkafkaruby",
    "karafkardkafka",
    "confluentkafka",
    "confluentkafkapython",
    "confluentkafkago",
    "confluentkafkadotnet",
    "confluentkafkajavascript",
    "kcat",
    "kafkacat",
];

fn is_librdkafka(name: &str) -> bool {
    LIBRDKAFKA.contains(&&*normal(name))
}

/// The settings of the client that ran one operation. What is not known is absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Settings<'h> {
    /// Its `acks`.
    pub acks: Option<Acks>,
    /// Its `enable.idempotence`.
    pub idempotence: Option<bool>,
    /// Its `retries`.
    pub retries: Option<u64>,
    /// Its `isolation.level`.
    pub isolation: Option<IsolationLevel>,
    /// Its `transactional.id`.
    pub transactional_id: Option<&'h str>,
}

impl Settings<'_> {
    /// These settings, completed by those of all clients.
    pub(crate) fn or(self, config: &Configuration) -> Self {
        Settings {
            acks: self.acks.or(config.acks),
            idempotence: self.idempotence.or(config.idempotence),
            retries: self.retries.or(config.retries),
            isolation: self.isolation.or(config.isolation_level),
            ..self
        }
    }
}

impl Recording<'_> {
    /// The settings that the operation of a row states by itself. A producer that does not wait for all in-sync replicas is not
    /// idempotent.
    pub fn settings(&self, row: usize) -> Settings<'_> {
        let acks = self.acks(row);
        let is_weak = matches!(acks, Some(Acks::None | Acks::Leader));
        let said = || to_text(Field::Idempotence.of(self, row)?).parse().ok();
        Settings {
            acks,
            idempotence: if is_weak { Some(false) } else { said() },
            retries: Field::Retries.of(self, row).and_then(Value::as_u64),
            isolation: Field::Isolation.of(self, row).and_then(level),
            transactional_id: Field::TransactionalId.of(self, row).and_then(Value::as_str),
        }
    }

    /// Whether a release of Perjury recorded it whose major and minor version are lower than these.
    pub(super) fn is_recorded_before(&self, release: [u32; 2]) -> bool {
        let version = self.header.versions.get("perjury");
        version.is_some_and(|version| parts(&to_text(version))[..] < release[..])
    }

    /// Whether clients use Java's library, and none is built on librdkafka.
    pub(crate) fn uses_java(&self) -> bool {
        self.header.versions.contains_key("kafka-clients") && !self.uses_librdkafka()
    }

    /// Whether clients are built on librdkafka.
    pub fn uses_librdkafka(&self) -> bool {
        // Beside another library, Perjury uses librdkafka only for what observes the logs.
        if let Some(library) = self.header.plan["client_library"].as_str() {
            return library.split(' ').any(is_librdkafka);
        }
        self.recorder == Recorder::Perjury
            || self.header.versions.keys().any(|name| is_librdkafka(name))
    }

    /// Whether a client library in the header retries a send unless it is told not to: all that are known here do, except the first
    /// releases of the Java client (KIP-91) and of kafka-python.
    pub(crate) fn retries_by_default(&self) -> bool {
        self.header.versions.iter().any(|(name, version)| {
            let version = to_text(version);
            let is_early = matches!(
                (name.as_str(), &parts(&version)[..]),
                ("kafka-clients" | "kafka-python", [0 | 1, ..] | [2, 0, ..])
            );
            !is_early && defaults(name, &version).is_some()
        })
    }

    /// Applies the defaults of the client libraries in the header. Any of them may have run an operation, so the weakest producer settings
    /// apply, and an isolation level only if all agree.
    pub(crate) fn take_defaults(&self, config: &mut Configuration) {
        let known = self.header.versions.iter().filter_map(|(name, version)| {
            let version = to_text(version);
            Some((defaults(name, &version)?, format!("default of {name} {version}")))
        });
        let clients: Vec<(Defaults, String)> = known.collect();
        let weakest = clients.iter().min_by_key(|((acks, idempotence, _), _)| {
            (*acks == Acks::All, *acks == Acks::Leader, *idempotence)
        });
        let Some(((acks, idempotence, isolation), source)) = weakest else { return };
        let isolation =
            clients.iter().all(|((.., other), _)| other == isolation).then_some(*isolation);
        let is_idempotent = config.idempotence == Some(true) || config.transactional == Some(true);
        let is_open = [
            config.acks.is_none(),
            config.idempotence.is_none(),
            config.isolation_level.is_none() && isolation.is_some(),
        ];
        let fields = ["acks", "idempotence", "isolation_level"].into_iter().zip(is_open);
        config.sources.extend(
            fields.filter(|(_, is_open)| *is_open).map(|(field, _)| (field.into(), source.clone())),
        );
        config.acks.get_or_insert(if is_idempotent { Acks::All } else { *acks });
        config.idempotence.get_or_insert(is_idempotent || *idempotence);
        config.isolation_level = config.isolation_level.or(isolation);
    }
}

/// A library's `acks`, `enable.idempotence` and `isolation.level`.
type Defaults = (Acks, bool, IsolationLevel);

/// The numbers of a version.
fn parts(version: &str) -> Vec<u32> {
    let parts = version.trim_start_matches('v').split(['.', '-']);
    parts.map_while(|part| part.parse().ok()).collect()
}

/// The defaults of a client library, from its documentation or source (for Java, KIP-679).
fn defaults(name: &str, version: &str) -> Option<Defaults> {
    Some(match (name, &parts(version)[..]) {
        _ if is_librdkafka(name) => (Acks::All, false, ReadCommitted),
        ("kafkajs", _) => (Acks::All, false, ReadCommitted),
        // A `Writer` literal defaults to acks=0 and `NewWriter` to acks=all. Only the weaker one is safe to assume.
        ("kafka-go", _) => (Acks::None, false, ReadUncommitted),
        // Two releases left idempotence off by mistake (KAFKA-13598).
        ("kafka-clients", [3, 0 | 1, 0]) => (Acks::All, false, ReadUncommitted),
        ("kafka-clients" | "kafka-python", [0..=2, ..]) | ("sarama" | "aiokafka", _) => {
            (Acks::Leader, false, ReadUncommitted)
        }
        ("kafka-clients", [_, ..]) | ("franz-go", [1, ..]) => (Acks::All, true, ReadUncommitted),
        _ => return None,
    })
}

/// The `isolation.level` of each process that records it on its operations, with the rows from which it applies: a process may have
/// several consumers.
#[derive(Debug)]
pub(crate) struct Levels(BTreeMap<Process, Vec<(usize, IsolationLevel)>>);

impl Levels {
    /// Reads the rows that state a level.
    pub(crate) fn of(history: &Recording<'_>) -> Self {
        let stated = |row: usize| {
            Some((history.process(row)?, row, level(Field::Isolation.in_row(history, row)?)?))
        };
        let mut all: BTreeMap<Process, Vec<(usize, IsolationLevel)>> = BTreeMap::new();
        for (process, row, level) in
            history.rows_that_may_have(Field::Isolation.names()).filter_map(stated)
        {
            let own = all.entry(process).or_default();
            if own.last().is_none_or(|(_, last)| *last != level) {
                own.push((row, level));
            }
        }
        Levels(all)
    }

    /// Whether any consumer has this level.
    pub(crate) fn has(&self, level: IsolationLevel) -> bool {
        self.0.values().flatten().any(|(_, one)| *one == level)
    }

    /// The latest level that this row's process had stated by then, or else its first one.
    pub(crate) fn at(&self, history: &Recording<'_>, row: usize) -> Option<IsolationLevel> {
        let own = self.0.get(&history.process(row)?)?;
        let last = own.partition_point(|(from, _)| *from <= row).saturating_sub(1);
        own.get(last).map(|(_, level)| *level)
    }
}

/// A configuration with what the cluster described last of brokers and of a topic, and with what was said by options.
pub(crate) fn configuration(
    stated: &Configuration,
    described: [Option<&Described>; 2],
    options: &Options,
) -> Configuration {
    let mut config = stated.clone();
    for Described { topic, values, .. } in described.into_iter().flatten() {
        // Topics that clients create have the replication factor that they requested.
        let settings = values.iter().filter(|(name, _)| *name != "default.replication.factor");
        let of = topic.as_ref().map_or("brokers".into(), |topic| format!("topic {topic}"));
        for (name, Setting { value, source }) in settings {
            // Most settings decide nothing here, and a value that Kafka does not have is as good as none.
            let _ = config.set(name, value, &format!("{of}, {source}"));
        }
    }
    for (name, value) in &options.config {
        // Options from users are validated earlier (`Options::with_setting`).
        let _ = config.set(name, value, "option");
    }
    config
}
