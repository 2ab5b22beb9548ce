//! librdkafka, the default client library, which runs in this process.

pub(crate) mod member;
mod oauth;
pub(crate) mod pair;
mod reader;
mod sending;
mod watermarks;

use crate::plan::ClientSettings;
use crate::progress::Progress;
use crate::properties;
use crate::recorder::{Draft, Recorder};
use oauth::Tokens;
use parking_lot::Mutex;
use perjury_history::note::Observation;
use rdkafka::client::{ClientContext, OAuthToken};
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::consumer::ConsumerContext;
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::{Offset, TopicPartitionList};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Starts OpenSSL so that it is not torn down at exit. Call it before the first client is created. Clients that are still closing outlive
/// `main`, and their threads draw random numbers from OpenSSL whenever they reconnect, with or without TLS.
pub fn keep_openssl_at_exit() {
    openssl::init();
}

/// Hands librdkafka's logs and errors to `tracing`, where they are silent unless asked for.
#[derive(Debug, Default)]
pub struct LogContext {
    epochs: Option<Epochs>,
    /// Set when an EndTxn request gets no answer. librdkafka then sends it again, and the call shows nothing of that.
    has_unanswered_end: Arc<AtomicBool>,
    tokens: Tokens,
}

/// Records each new epoch of an idempotent producer. Brokers recognise retries by their sequence numbers, which restart with each
/// epoch, so a retry in a new epoch is written again.
#[derive(Debug)]
pub struct Epochs {
    recorder: Arc<Recorder>,
    progress: Arc<Progress>,
    /// The process whose producer it is.
    producer: u32,
    /// Why the next epoch is to begin, as librdkafka says it.
    reason: Mutex<Option<String>>,
}

impl Epochs {
    /// Those of this process's producer.
    pub(crate) fn new(recorder: Arc<Recorder>, progress: Arc<Progress>, producer: u32) -> Self {
        Epochs { recorder, progress, producer, reason: Mutex::default() }
    }

    fn hear(&self, message: &str) {
        if message.contains("epoch bump") {
            self.reason.lock().get_or_insert_with(|| message.to_owned());
        } else if message.contains("bumped epoch") {
            self.progress.epochs_raised.fetch_add(1, Ordering::Relaxed);
            let reason = self.reason.lock().take();
            let line = message.to_owned();
            let seen = Observation::ProducerEpoch { producer: self.producer, reason, line };
            // A failed recorder also fails its next caller.
            let _ = self.recorder.record(Draft::note(seen));
        }
    }
}

impl ClientContext for LogContext {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(
        &self,
        config: Option<&str>,
    ) -> Result<OAuthToken, Box<dyn std::error::Error>> {
        self.tokens.generate(config)
    }

    fn log(&self, level: RDKafkaLogLevel, fac: &str, message: &str) {
        tracing::debug!(target: "librdkafka", ?level, fac, "{message}");
        if let Some(epochs) = self.epochs.as_ref().filter(|_| fac == "DRAIN") {
            epochs.hear(message);
        }
        if fac == "ENDTXN" && ["_TRANSPORT", "_TIMED_OUT"].iter().any(|code| message.contains(code))
        {
            self.has_unanswered_end.store(true, Ordering::Relaxed);
        }
    }

    fn error(&self, error: KafkaError, reason: &str) {
        tracing::debug!(target: "librdkafka", %error, "{reason}");
    }
}

impl ConsumerContext for LogContext {}

impl reader::Context for LogContext {
    fn tokens(&self) -> &Tokens {
        &self.tokens
    }
}

/// Quick reconnects, since brokers restart here by design.
pub(crate) const COMMON: [(&str, &str); 10] = [
    ("socket.timeout.ms", "5000"),
    ("socket.connection.setup.timeout.ms", "2000"),
    ("reconnect.backoff.ms", "20"),
    ("reconnect.backoff.max.ms", "250"),
    ("retry.backoff.ms", "20"),
    ("retry.backoff.max.ms", "200"),
    ("topic.metadata.refresh.interval.ms", "5000"),
    ("topic.metadata.refresh.fast.interval.ms", "50"),
    ("allow.auto.create.topics", "false"),
    // Clients' own metrics (KIP-714) are histograms of some 100 KB for each broker of each client, and clients come
    // and go with every fault.
    ("enable.metrics.push", "false"),
];
pub(crate) const OF_PRODUCERS: [(&str, &str); 3] = [
    ("request.timeout.ms", "3000"),
    ("linger.ms", "0"),
    // More than a client ever has in flight, so that none is refused.
    ("queue.buffering.max.messages", "1000000"),
];
pub(crate) const OF_CONSUMERS: [(&str, &str); 4] = [
    ("enable.auto.commit", "false"),
    ("fetch.wait.max.ms", "50"),
    ("fetch.error.backoff.ms", "50"),
    ("check.crcs", "true"),
];

/// The configuration that all clients share.
pub fn base_config(bootstrap: &str, settings: &ClientSettings) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", bootstrap).set("client.id", "perjury");
    config.extend(COMMON.map(|(name, value)| (name.into(), value.into())));
    // What the properties refer to was readable when the plan was made; a client without them fails by itself.
    match properties::for_librdkafka(settings.properties.expose()) {
        Ok(all) => config.extend(all),
        Err(error) => tracing::error!(%error, "ignoring the client properties"),
    }
    config
}

/// The configuration that all consumers share.
fn consumer_config(bootstrap: &str, settings: &ClientSettings, group: &str) -> ClientConfig {
    let mut config = base_config(bootstrap, settings);
    set_default(&mut config, "group.id", group);
    set_default(&mut config, "isolation.level", settings.isolation_level.as_str());
    OF_CONSUMERS.iter().for_each(|(name, value)| set_default(&mut config, name, value));
    config
}

/// Has librdkafka log what it does about this, one of its `debug` contexts.
fn enable_debug(config: &mut ClientConfig, context: &str) {
    let debug = match config.get("debug") {
        Some(more) => format!("{more},{context}"),
        None => context.into(),
    };
    config.set("debug", debug).set_log_level(RDKafkaLogLevel::Debug);
}

fn set_default(config: &mut ClientConfig, name: &str, value: &str) {
    if config.get(name).is_none() {
        config.set(name, value);
    }
}

fn listed(topic: &str, offsets: &BTreeMap<i32, i64>) -> KafkaResult<TopicPartitionList> {
    let mut list = TopicPartitionList::new();
    for (partition, offset) in offsets {
        list.add_partition_offset(topic, *partition, Offset::Offset(*offset))?;
    }
    Ok(list)
}
