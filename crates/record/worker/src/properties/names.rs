//! The names of client properties, Java's and librdkafka's.

use rdkafka::config::ClientConfig;

/// Properties of the Java client that librdkafka has no use for (Kafka's `ProducerConfig`, `ConsumerConfig`, `AdminClientConfig`,
/// `SslConfigs` and `SaslConfigs`).
const JAVA_ONLY: [&str; 67] = [
    "auto.include.jmx.reporter",
    "bootstrap.controllers",
    "bootstrap.resolve.timeout.ms",
    "buffer.memory.allocation.strategy",
    "compression.gzip.level",
    "compression.lz4.level",
    "compression.zstd.level",
    "default.api.timeout.ms",
    "exclude.internal.topics",
    "interceptor.classes",
    "internal.throw.on.fetch.stable.offset.unsupported",
    "key.deserializer",
    "key.serializer",
    "max.block.ms",
    "max.poll.records",
    "metadata.cluster.check.enable",
    "metadata.max.idle.ms",
    "metric.reporters",
    "metrics.num.samples",
    "metrics.recording.level",
    "metrics.sample.window.ms",
    "partitioner.adaptive.partitioning.enable",
    "partitioner.availability.timeout.ms",
    "partitioner.class",
    "partitioner.ignore.keys",
    "partitioner.rack.aware",
    "sasl.client.callback.handler.class",
    "sasl.kerberos.ticket.renew.jitter",
    "sasl.kerberos.ticket.renew.window.factor",
    "sasl.login.callback.handler.class",
    "sasl.login.class",
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.refresh.buffer.seconds",
    "sasl.login.refresh.min.period.seconds",
    "sasl.login.refresh.window.factor",
    "sasl.login.refresh.window.jitter",
    "sasl.login.retry.backoff.max.ms",
    "sasl.login.retry.backoff.ms",
    "sasl.oauthbearer.allow.unverified.audience",
    "sasl.oauthbearer.allow.unverified.issuer",
    "sasl.oauthbearer.assertion.template.file",
    "sasl.oauthbearer.clock.skew.seconds",
    "sasl.oauthbearer.expected.audience",
    "sasl.oauthbearer.expected.issuer",
    "sasl.oauthbearer.jwks.endpoint.refresh.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
    "sasl.oauthbearer.jwks.endpoint.url",
    "sasl.oauthbearer.jwt.retriever.class",
    "sasl.oauthbearer.jwt.validator.class",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
    "security.providers",
    "share.acknowledgement.mode",
    "share.acquire.mode",
    "socket.connection.setup.timeout.max.ms",
    "ssl.enabled.protocols",
    "ssl.engine.factory.class",
    "ssl.keymanager.algorithm",
    "ssl.protocol",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.trustmanager.algorithm",
    "transaction.two.phase.commit.enable",
    "value.deserializer",
    "value.serializer",
];

/// How the properties of serializers, schema registries and Java's configuration providers begin.
const OF_OTHERS: [&str; 10] = [
    "auto.register.schemas",
    "basic.auth.",
    "bearer.auth.",
    "config.providers",
    "default.list.",
    "key.deserializer.",
    "key.serializer.",
    "schema.registry.",
    "value.deserializer.",
    "value.serializer.",
];

/// Whether a property means something to a Java program, and nothing here.
pub(super) fn is_java_only(name: &str) -> bool {
    JAVA_ONLY.contains(&name) || OF_OTHERS.iter().any(|prefix| name.starts_with(prefix))
}

/// The name under which a property is kept.
pub(super) fn ours(name: &str) -> &str {
    RENAMED.iter().find(|(other, _)| *other == name).map_or(name, |(_, ours)| ours)
}

/// Java's name for a property that is kept under this one: the last of its other names, unless that is librdkafka's too.
pub(super) fn javas(name: &str) -> &str {
    match name {
        "acks" | "auto.offset.reset" | "linger.ms" | "max.in.flight.requests.per.connection" => {
            name
        }
        "compression.codec" => "compression.type",
        "message.send.max.retries" => "retries",
        _ => RENAMED.iter().rfind(|(_, ours)| *ours == name).map_or(name, |(other, _)| other),
    }
}

/// Java's name, or another one of librdkafka's, → librdkafka's.
const RENAMED: [(&str, &str); 20] = [
    ("metadata.broker.list", "bootstrap.servers"),
    ("max.request.size", "message.max.bytes"),
    ("send.buffer.bytes", "socket.send.buffer.bytes"),
    ("receive.buffer.bytes", "socket.receive.buffer.bytes"),
    ("buffer.memory", "queue.buffering.max.kbytes"),
    ("sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"),
    ("sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"),
    ("topic.acks", "acks"),
    ("topic.request.required.acks", "acks"),
    ("topic.message.timeout.ms", "message.timeout.ms"),
    ("topic.delivery.timeout.ms", "message.timeout.ms"),
    ("topic.auto.offset.reset", "auto.offset.reset"),
    ("queue.buffering.max.ms", "linger.ms"),
    ("max.in.flight", "max.in.flight.requests.per.connection"),
    ("fetch.max.wait.ms", "fetch.wait.max.ms"),
    ("delivery.timeout.ms", "message.timeout.ms"),
    ("ssl.truststore.certificates", "ssl.ca.pem"),
    ("ssl.keystore.certificate.chain", "ssl.certificate.pem"),
    ("ssl.keystore.key", "ssl.key.pem"),
    ("sasl.mechanism", "sasl.mechanisms"),
];

/// Names that people misspell, besides those of this module; which names exist is asked of librdkafka itself.
const COMMON: [&str; 40] = [
    "acks",
    "api.version.request",
    "auto.offset.reset",
    "batch.num.messages",
    "batch.size",
    "broker.address.family",
    "check.crcs",
    "client.dns.lookup",
    "client.id",
    "client.rack",
    "compression.codec",
    "compression.type",
    "connections.max.idle.ms",
    "enable.idempotence",
    "fetch.max.bytes",
    "fetch.min.bytes",
    "group.id",
    "isolation.level",
    "linger.ms",
    "max.in.flight.requests.per.connection",
    "message.max.bytes",
    "message.send.max.retries",
    "message.timeout.ms",
    "metadata.max.age.ms",
    "queue.buffering.max.messages",
    "receive.message.max.bytes",
    "reconnect.backoff.ms",
    "request.timeout.ms",
    "retries",
    "retry.backoff.ms",
    "sasl.mechanism",
    "sasl.password",
    "sasl.username",
    "security.protocol",
    "session.timeout.ms",
    "socket.timeout.ms",
    "ssl.ca.location",
    "ssl.certificate.location",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.location",
];

/// A value in one spelling, where clients take several: the contract must read it as they do.
pub(super) fn spelled(name: &str, value: &str) -> String {
    let lower = value.to_lowercase();
    match (name, lower.as_str()) {
        _ if perjury_secrets::is_reference(value) => value.into(),
        ("enable.auto.commit" | "enable.idempotence", "1" | "t" | "true") => "true".into(),
        ("enable.auto.commit" | "enable.idempotence", "0" | "f" | "false") => "false".into(),
        ("ssl.endpoint.identification.algorithm", "") => "none".into(),
        ("socket.send.buffer.bytes" | "socket.receive.buffer.bytes", "-1") => "0".into(),
        ("auto.offset.reset", "none") => "error".into(),
        ("acks" | "isolation.level" | "auto.offset.reset" | "group.protocol", _) => lower,
        ("partition.assignment.strategy", _) => value
            .replace("org.apache.kafka.clients.consumer.", "")
            .replace("CooperativeStickyAssignor", "cooperative-sticky")
            .replace("RoundRobinAssignor", "roundrobin")
            .replace("RangeAssignor", "range"),
        _ => value.into(),
    }
}

/// Asks librdkafka whether it has a property.
pub(super) fn known(name: &str) -> Result<(), String> {
    // Setting tells names apart that asking does not: a property without a default cannot be asked for.
    let tried = ClientConfig::new().set(name, "1").create_native_config();
    let unknown =
        tried.is_err_and(|error| error.to_string().contains("No such configuration property"));
    if !unknown || COMMON.contains(&name) || SECURITY.contains(&name) {
        return Ok(());
    }
    let distance = |known: &&str| strsim::damerau_levenshtein(known, name);
    let java = RENAMED.iter().map(|(java, _)| *java);
    let near = COMMON.into_iter().chain(SECURITY).chain(JAVA_ONLY).chain(java).min_by_key(distance);
    let near = near.filter(|near| strsim::damerau_levenshtein(near, name) * 3 <= name.len());
    let hint = near.map(|near| format!("; did you mean {near}?")).unwrap_or_default();
    Err(format!("there is no client property {name:?}{hint}"))
}

/// Properties of TLS and SASL, some of which Perjury reads instead of librdkafka.
const SECURITY: [&str; 23] = [
    "bootstrap.servers",
    "sasl.jaas.config",
    "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret",
    "sasl.oauthbearer.extensions",
    "sasl.oauthbearer.header.urlencode",
    "sasl.oauthbearer.scope",
    "sasl.oauthbearer.token.command",
    "sasl.oauthbearer.token.endpoint.url",
    "ssl.keystore.type",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
    "ssl.ca.pem",
    "ssl.certificate.pem",
    "ssl.cipher.suites",
    "ssl.curves.list",
    "ssl.key.password",
    "ssl.key.pem",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.sigalgs.list",
    "enable.ssl.certificate.verification",
];

#[cfg(test)]
mod tests {
    use super::*;

    /// The file has what `configNames()` of Kafka's producer, consumer and admin client return.
    #[test]
    fn every_property_of_javas_clients_is_known() {
        for name in include_str!("java-4.4.txt").lines().filter(|name| !is_java_only(name)) {
            assert_eq!(known(ours(name)), Ok(()));
        }
    }
}
