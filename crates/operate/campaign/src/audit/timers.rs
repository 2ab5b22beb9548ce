//! What an audit sets on the Apache Kafka that it starts, so that its time goes into faults and not into timeouts.

use perjury_run::{Capabilities, Clients, Pair, Settings, Span};

/// They decide how soon something happens, not whether it can.
const SHORTENED: [(&str, &str); 8] = [
    ("broker.heartbeat.interval.ms", "250"),
    ("broker.session.timeout.ms", "1500"),
    ("controller.quorum.election.backoff.max.ms", "250"),
    ("controller.quorum.election.timeout.ms", "500"),
    ("controller.quorum.fetch.timeout.ms", "1200"),
    ("log.cleaner.backoff.ms", "300"),
    ("replica.fetch.backoff.ms", "100"),
    ("transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"),
];

/// A member of a group under KIP-848 gets its timeouts from the broker, whose default would outlast a round.
const OF_GROUPS: [(&str, &str); 4] = [
    ("group.consumer.heartbeat.interval.ms", "500"),
    ("group.consumer.min.heartbeat.interval.ms", "500"),
    ("group.consumer.min.session.timeout.ms", "6000"),
    ("group.consumer.session.timeout.ms", "6000"),
];

/// Whether these settings ask for the Apache Kafka that Perjury starts.
pub(super) fn names_kafka(settings: &Settings) -> bool {
    settings.cluster.as_deref().is_some_and(|name| Capabilities::of(name).has_kafka_internals)
}

/// These settings, completed for an audit. An upgrade keeps the usual ones, since its time goes into restarts.
pub(super) fn shortened(settings: &Settings) -> Settings {
    let is_ours = |pair: &Pair| SHORTENED.iter().chain(&OF_GROUPS).any(|(key, _)| *key == pair.key);
    // The timers have to fit each other, so whoever sets one decides on all.
    if !names_kafka(settings)
        || settings.upgrade_to.is_some()
        || settings.cluster_set.iter().flatten().any(is_ours)
    {
        return settings.clone();
    }
    let ours = Settings {
        cluster_set: Some(
            SHORTENED
                .into_iter()
                .chain(OF_GROUPS)
                .map(|(key, value)| Pair { key: key.into(), value: value.into() })
                .collect(),
        ),
        fault_duration: Some(Span::of_millis(2_500)),
        nemesis_interval: Some(Span::of_millis(9_000)),
        // More load would take the processors that a broker needs to restart.
        rate: Some(200.0),
        concurrency: Some(Clients::Number(10)),
        ..Settings::default()
    };
    ours.with(settings)
}

/// Whether a cluster with these settings has them.
pub(super) fn are_short(settings: &std::collections::BTreeMap<String, String>) -> bool {
    SHORTENED.iter().all(|(key, value)| settings.get(*key).is_some_and(|set| set == value))
}
