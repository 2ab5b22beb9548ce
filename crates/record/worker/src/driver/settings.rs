//! The properties of a driver's clients, by Java's names: Perjury's defaults, and over them the user's.

use crate::client::Setup;
use crate::member::{INSTANCE, SESSION_TIMEOUT};
use crate::properties;
use crate::transactions::CALL;
use std::collections::BTreeMap;

pub(super) type Properties = BTreeMap<String, String>;

/// Quick reconnects, since brokers restart here by design.
const COMMON: [(&str, &str); 10] = [
    ("request.timeout.ms", "3000"),
    ("socket.connection.setup.timeout.ms", "2000"),
    ("reconnect.backoff.ms", "20"),
    ("reconnect.backoff.max.ms", "250"),
    ("retry.backoff.ms", "20"),
    ("retry.backoff.max.ms", "200"),
    ("metadata.max.age.ms", "5000"),
    ("allow.auto.create.topics", "false"),
    ("enable.metrics.push", "false"),
    ("metric.reporters", ""),
];

fn with(setup: Setup<'_>, own: &[(&str, &str)]) -> Result<Properties, String> {
    let mut all: Properties =
        COMMON.iter().chain(own).map(|&(name, value)| (name.into(), value.into())).collect();
    all.extend(properties::for_java(setup.settings)?);
    all.insert("bootstrap.servers".into(), setup.bootstrap.into());
    all.remove(INSTANCE);
    Ok(all)
}

fn number(all: &Properties, name: &str) -> u64 {
    all.get(name).and_then(|value| value.parse().ok()).unwrap_or(0)
}

pub(super) fn producer(setup: Setup<'_>) -> Result<Properties, String> {
    let own = [
        ("acks", &*setup.settings.acks.to_string()),
        ("enable.idempotence", &setup.settings.idempotence.to_string()),
        ("delivery.timeout.ms", &setup.send_timeout_ms().to_string()),
        ("max.block.ms", &CALL.as_millis().to_string()),
        ("linger.ms", "0"),
    ];
    let mut all = with(setup, &own)?;
    // Java refuses a request that may take longer than its delivery.
    let room = number(&all, "delivery.timeout.ms").saturating_sub(number(&all, "linger.ms"));
    all.insert(
        "request.timeout.ms".into(),
        room.min(number(&all, "request.timeout.ms")).to_string(),
    );
    if let Some(transactional) = setup.transactional {
        all.insert("transactional.id".into(), transactional.id.clone());
        all.insert("transaction.timeout.ms".into(), transactional.timeout_ms.to_string());
    }
    Ok(all)
}

fn reading(setup: Setup<'_>, group: &str, reset: &str) -> Result<Properties, String> {
    let own = [
        ("group.id", group),
        ("auto.offset.reset", reset),
        ("enable.auto.commit", "false"),
        ("isolation.level", setup.settings.isolation_level.as_str()),
        ("max.poll.records", &setup.settings.poll_records_max.to_string()),
        ("fetch.max.wait.ms", "50"),
    ];
    with(setup, &own)
}

/// Those of producers and consumers together, without their names and addresses.
pub(crate) fn of_both(setup: Setup<'_>, is_member: bool) -> Properties {
    let reading = if is_member { member(setup, "", None) } else { consumer(setup) };
    let mut all = Properties::from_iter([producer(setup), reading].into_iter().flatten().flatten());
    all.retain(|name, _| !["bootstrap.servers", "group.id"].contains(&name.as_str()));
    all
}

pub(super) fn consumer(setup: Setup<'_>) -> Result<Properties, String> {
    reading(setup, &setup.group(), "none")
}

pub(super) fn member(
    setup: Setup<'_>,
    group: &str,
    instance: Option<&str>,
) -> Result<Properties, String> {
    let (mut all, limit) =
        (reading(setup, group, "earliest")?, SESSION_TIMEOUT.as_millis().to_string());
    all.extend(instance.map(|instance| (INSTANCE.into(), instance.into())));
    all.entry("max.poll.interval.ms".into()).or_insert(limit.clone());
    // With the protocol of KIP-848 session and heartbeats are the broker's to set.
    if all.get("group.protocol").is_none_or(|protocol| !protocol.eq_ignore_ascii_case("consumer")) {
        all.entry("session.timeout.ms".into()).or_insert(limit);
        all.entry("heartbeat.interval.ms".into()).or_insert("500".into());
    }
    Ok(all)
}

pub(super) fn share_consumer(setup: Setup<'_>, group: &str) -> Result<Properties, String> {
    /// Those of other consumers that `ShareConsumerConfig` refuses. A file for all clients may have them.
    const REFUSED: [&str; 9] = [
        "auto.offset.reset",
        "enable.auto.commit",
        "group.protocol",
        "group.remote.assignor",
        "heartbeat.interval.ms",
        "interceptor.classes",
        "isolation.level",
        "partition.assignment.strategy",
        "session.timeout.ms",
    ];
    let mut all = with(setup, &[("fetch.max.wait.ms", "50")])?;
    all.retain(|name, _| !REFUSED.contains(&name.as_str()));
    all.extend(
        [("group.id", group), ("share.acknowledgement.mode", "explicit")]
            .map(|(name, value)| (name.into(), value.into())),
    );
    Ok(all)
}

/// For how many milliseconds a producer's settings may keep it from a new leader or coordinator: a request has to time out, and the
/// metadata has to grow old.
pub(crate) fn failover_ms(setup: Setup<'_>) -> u64 {
    let all = producer(setup).unwrap_or_default();
    let pause = all.keys().filter(|name| name.contains("backoff")).map(|name| number(&all, name));
    let waits = number(&all, "request.timeout.ms").max(pause.max().unwrap_or(0));
    waits.saturating_add(number(&all, "metadata.max.age.ms"))
}
