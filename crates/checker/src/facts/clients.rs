//! Client settings that the configuration omits: library defaults, and isolation levels recorded on operations.

use super::observed::to_text;
use super::promises::is_librdkafka;
use perjury_history::IsolationLevel::{self, ReadCommitted, ReadUncommitted};
use perjury_history::{Acks, Configuration, History, Process};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// A library's `acks`, `enable.idempotence` and `isolation.level`.
type Defaults = (Acks, bool, IsolationLevel);

/// The defaults of a client library, from its documentation or source (for Java, KIP-679).
fn defaults(name: &str, version: &str) -> Option<Defaults> {
    let parts = version.trim_start_matches('v').split(['.', '-']);
    let parts: Vec<u32> = parts.map_while(|part| part.parse().ok()).collect();
    Some(match (name, &parts[..]) {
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

/// Applies the defaults of the client libraries in the header. Any of them may have run an operation, so the weakest producer settings
/// apply, and an isolation level only if all agree.
pub(super) fn take_defaults(config: &mut Configuration, versions: &Map<String, Value>) {
    let known = versions.iter().filter_map(|(name, version)| {
        let version = to_text(version);
        Some((defaults(name, &version)?, format!("default of {name} {version}")))
    });
    let clients: Vec<(Defaults, String)> = known.collect();
    let weakest = clients.iter().min_by_key(|((acks, idempotence, _), _)| {
        (*acks == Acks::All, *acks == Acks::Leader, *idempotence)
    });
    let Some(((acks, idempotence, isolation), source)) = weakest else { return };
    let isolation = clients.iter().all(|((.., other), _)| other == isolation).then_some(*isolation);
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

/// The fields in which an operation states the `isolation.level` of its consumer.
pub(crate) const LEVELS: [&str; 4] =
    ["isolation_level", "isolation-level", "isolation.level", "isolationLevel"];

/// The `isolation.level` of each process that records it on its operations, with the rows from which it applies: a process may have
/// several consumers.
#[derive(Debug)]
pub(crate) struct Levels(BTreeMap<Process, Vec<(usize, IsolationLevel)>>);

impl Levels {
    /// Reads the rows that state a level.
    pub(crate) fn of(history: &History) -> Self {
        let stated = |row: usize| {
            let fields = &history.extra(row)?.ext;
            let level = LEVELS.iter().find_map(|name| fields.get(*name))?.as_str()?;
            let level = level.trim_start_matches(':').to_lowercase().replace('-', "_");
            Some((history.process(row)?, row, level.parse::<IsolationLevel>().ok()?))
        };
        let mut all: BTreeMap<Process, Vec<(usize, IsolationLevel)>> = BTreeMap::new();
        for (process, row, level) in history.rows_that_may_have(&LEVELS).filter_map(stated) {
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
    pub(super) fn at(&self, history: &History, row: usize) -> Option<IsolationLevel> {
        let own = self.0.get(&history.process(row)?)?;
        let last = own.partition_point(|(from, _)| *from <= row).saturating_sub(1);
        own.get(last).map(|(_, level)| *level)
    }
}
