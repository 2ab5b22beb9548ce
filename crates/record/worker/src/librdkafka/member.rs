//! A consumer of librdkafka that subscribes.
//!
//! librdkafka has no call that returns the generation (classic protocol) or the member's epoch (KIP-848) without unsafe
//! code, so they are taken from its own `cgrp` debug lines, which go through the same queue as the rebalances, before them.

use super::oauth::Tokens;
use super::reader::{self, Reader};
use super::{consumer_config, enable_debug, listed, set_default};
use crate::client::Setup;
use crate::member::{INSTANCE, SESSION_TIMEOUT};
use crate::plan::ClientSettings;
use crate::seam::{AskError, CommitError, GroupEvent, Identity, Polled, Positions, Subscriber};
use async_trait::async_trait;
use parking_lot::Mutex;
use perjury_history::{Kind, OpError};
use rdkafka::client::{ClientContext, OAuthToken};
use rdkafka::config::{ClientConfig, RDKafkaLogLevel};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext, Rebalance};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::types::RDKafkaErrorCode as Code;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

#[derive(Debug, Default)]
struct MemberState {
    identity: Identity,
    events: Vec<GroupEvent>,
}

/// Listens to librdkafka on behalf of a member.
#[derive(Clone, Default)]
struct GroupContext {
    state: Arc<Mutex<MemberState>>,
    tokens: Tokens,
}

impl super::reader::Context for GroupContext {
    fn tokens(&self) -> &Tokens {
        &self.tokens
    }
}

impl ClientContext for GroupContext {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn generate_oauth_token(
        &self,
        config: Option<&str>,
    ) -> Result<OAuthToken, Box<dyn std::error::Error>> {
        self.tokens.generate(config)
    }

    fn log(&self, level: RDKafkaLogLevel, fac: &str, message: &str) {
        if let Some(identity) = identity_of(fac, message) {
            self.state.lock().identity = identity;
        }
        tracing::trace!(target: "librdkafka", ?level, fac, "{message}");
    }

    fn error(&self, error: KafkaError, reason: &str) {
        tracing::debug!(target: "librdkafka", %error, "{reason}");
    }
}

impl ConsumerContext for GroupContext {
    fn pre_rebalance(&self, consumer: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        let (what, list) = match rebalance {
            Rebalance::Assign(list) => ("assigned", list),
            Rebalance::Revoke(list) if consumer.assignment_lost() => ("lost", list),
            Rebalance::Revoke(list) => ("revoked", list),
            Rebalance::Error(error) => {
                tracing::debug!(target: "librdkafka", %error, "rebalance");
                return;
            }
        };
        let partitions: Vec<i32> = list.elements().iter().map(|e| e.partition()).collect();
        let mut state = self.state.lock();
        let generation = state.identity.generation;
        state.events.push(GroupEvent { what, partitions, generation });
    }
}

/// What a debug line of librdkafka's group client says of the member: its id, and its generation or epoch.
fn identity_of(fac: &str, message: &str) -> Option<Identity> {
    let after = |text: &str| message.split_once(text).map(|(_, rest)| rest.to_owned());
    let number = |text: &str| {
        let digits: String = text.chars().take_while(|c| c.is_ascii_digit()).collect();
        digits.parse::<i32>().ok()
    };
    match fac {
        "JOINGROUP" => {
            let generation = number(&after("JoinGroup response: GenerationId ")?)?;
            let member = after("my MemberId ")?.split(',').next()?.to_owned();
            message
                .contains("(no error)")
                .then_some(Identity { member, generation: Some(generation) })
        }
        "HEARTBEAT" => {
            let rest = after("ConsumerGroupHeartbeat response received for member id \"")?;
            let (member, rest) = rest.split_once("\" with epoch ")?;
            Some(Identity { member: member.to_owned(), generation: Some(number(rest)?) })
        }
        _ => None,
    }
}

pub(crate) fn config(
    bootstrap: &str,
    group: &str,
    instance: Option<&str>,
    settings: &ClientSettings,
) -> ClientConfig {
    let mut config = consumer_config(bootstrap, settings, group);
    if let Some(instance) = instance {
        config.set(INSTANCE, instance);
    }
    // A client that commits by itself commits what it handed out.
    set_default(&mut config, "enable.auto.offset.store", &settings.commits_by_itself().to_string());
    set_default(&mut config, "enable.partition.eof", "false");
    set_default(&mut config, "auto.offset.reset", "earliest");
    let limit = SESSION_TIMEOUT.as_millis().to_string();
    // librdkafka refuses one that is shorter than the session.
    let longer = config
        .get("session.timeout.ms")
        .filter(|ms| ms.parse().is_ok_and(|ms: u128| ms > SESSION_TIMEOUT.as_millis()));
    let interval = longer.unwrap_or(&limit).to_owned();
    set_default(&mut config, "max.poll.interval.ms", &interval);
    // With the protocol of KIP-848 session and heartbeats are the broker's to set.
    if config.get("group.protocol") != Some("consumer") {
        set_default(&mut config, "session.timeout.ms", &limit);
        set_default(&mut config, "heartbeat.interval.ms", "500");
    }
    enable_debug(&mut config, "cgrp");
    config
}

pub(crate) struct LocalMember {
    topic: String,
    consumer: Reader<GroupContext>,
    context: GroupContext,
    /// A record that came after a rebalance within one poll.
    held: Option<Polled>,
}

impl LocalMember {
    /// It is static if it is given an instance. No connection is made yet.
    pub(crate) fn new(setup: Setup<'_>, group: &str, instance: Option<&str>) -> KafkaResult<Self> {
        let context = GroupContext::default();
        let consumer = Reader::new(
            &config(setup.bootstrap, group, instance, setup.settings),
            context.clone(),
        )?;
        Ok(LocalMember { topic: setup.topic.topic.clone(), consumer, context, held: None })
    }
}

#[async_trait]
impl Subscriber for LocalMember {
    async fn subscribe(&self) -> Result<(), AskError> {
        let topic = self.topic.clone();
        let ask = move |consumer: &BaseConsumer<_>| consumer.subscribe(&[&topic]);
        Ok(self.consumer.ask(Duration::ZERO, ask).await??)
    }

    async fn poll(&mut self, wait: Duration, most: usize) -> (Polled, Vec<GroupEvent>) {
        let (topic, context) = (self.topic.clone(), self.context.clone());
        let mut polled = self.held.take().unwrap_or_default();
        let asked = self.consumer.ask(wait, move |consumer| {
            let moved = || !context.state.lock().events.is_empty();
            let held = reader::poll(consumer, &topic, &mut polled, (wait, most), moved);
            (polled, held)
        });
        let polled = match asked.await {
            Ok((polled, held)) => {
                self.held = held;
                polled
            }
            Err(error) => Polled::lost_by(error),
        };
        (polled, std::mem::take(&mut self.context.state.lock().events))
    }

    fn holds_records(&self) -> bool {
        self.held.as_ref().is_some_and(|held| !held.is_empty())
    }

    fn identity(&self) -> Identity {
        self.context.state.lock().identity.clone()
    }

    async fn commit(
        &self,
        offsets: &BTreeMap<i32, i64>,
        limit: Duration,
    ) -> Result<(), CommitError> {
        let list = listed(&self.topic, offsets).map_err(|error| CommitError {
            kind: Kind::Fail,
            error: OpError { code: "commit".into(), message: error.to_string() },
        })?;
        match self
            .consumer
            .ask(limit, move |consumer| consumer.commit(&list, CommitMode::Sync))
            .await
        {
            Ok(ended) => ended.map_err(|error| of_commit(&error)),
            Err(error) => Err(CommitError { kind: Kind::Info, error: error.into() }),
        }
    }

    async fn committed(&self, partitions: &[i32], limit: Duration) -> Result<Positions, AskError> {
        self.consumer.committed(&self.topic, partitions, limit).await
    }

    fn abandon(self: Box<Self>, silent: Duration) {
        self.consumer.abandon(silent);
    }

    async fn close(self: Box<Self>) {
        self.consumer.close().await;
    }
}

/// What an error of a commit says of it. Errors that librdkafka raises before it asks are failures; a broker's refusal
/// may answer the second attempt after a first one that was taken, so it leaves the commit unknown.
fn of_commit(error: &KafkaError) -> CommitError {
    let kind = match error.rdkafka_error_code() {
        Some(Code::NoOffset | Code::InvalidArgument | Code::State | Code::AssignmentLost) => {
            Kind::Fail
        }
        _ => Kind::Info,
    };
    CommitError { kind, error: AskError::Kafka(error.clone()).into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::Member;
    use crate::plan::TopicSettings;
    use crate::seam::STUCK;
    use rdkafka::mocking::MockCluster;
    use rdkafka::producer::{BaseProducer, BaseRecord, Producer};
    use std::time::Instant;

    #[test]
    fn debug_lines_of_both_protocols_name_member_and_generation() {
        let classic = "[thrd:main]: JoinGroup response: GenerationId 12, Protocol range, LeaderId perjury-1 (me), my \
                       MemberId perjury-1, member metadata count 2: (no error)";
        let known = |member: &str, generation| {
            Some(Identity { member: member.into(), generation: Some(generation) })
        };
        assert_eq!(identity_of("JOINGROUP", classic), known("perjury-1", 12));
        let refused = classic.replace("(no error)", "Broker: Unknown member");
        assert_eq!(identity_of("JOINGROUP", &refused), None);
        let epoch = "[thrd:main]: ConsumerGroupHeartbeat response received for member id \"Ab-3\" with epoch 4";
        assert_eq!(identity_of("HEARTBEAT", epoch), known("Ab-3", 4));
        assert_eq!(identity_of("HEARTBEAT", "Heartbeat for group \"g\" generation id 3"), None);
    }

    #[tokio::test]
    async fn a_member_that_commits_by_itself_commits_only_what_it_was_given() {
        let cluster = MockCluster::new(1).unwrap();
        let topic = TopicSettings { topic: "t".into(), partitions: 1, ..TopicSettings::default() };
        cluster.create_topic("t", 1, 1).unwrap();
        let bootstrap = cluster.bootstrap_servers();
        let producer: BaseProducer =
            ClientConfig::new().set("bootstrap.servers", &bootstrap).create().unwrap();
        for value in ["a", "b", "c"] {
            producer.send(BaseRecord::<str, str>::to("t").payload(value)).unwrap();
        }
        producer.flush(STUCK).unwrap();
        let properties =
            BTreeMap::from([("enable.auto.commit".to_owned(), "true".to_owned())]).into();
        let settings = ClientSettings { properties, ..ClientSettings::default() };
        let setup = Setup {
            bootstrap: &bootstrap,
            topic: &topic,
            settings: &settings,
            transactional: None,
        };
        let member = || Member::new(Box::new(LocalMember::new(setup, "g", None).unwrap()));
        let mut first = member();
        first.subscribe().await.unwrap();
        let limit = Instant::now() + 3 * STUCK;
        while first.poll(Duration::from_millis(100), 1).await.0.is_empty() {
            assert!(Instant::now() < limit, "it was given nothing");
        }
        // The others are fetched already.
        first.close().await;
        let state = member().committed(&[0]).await.unwrap();
        assert_eq!(state, BTreeMap::from([(0, Some(1))]));
    }

    #[tokio::test]
    async fn a_member_of_kip_848_ends_after_it_was_silent_for_too_long() {
        let cluster = MockCluster::new(1).unwrap();
        let topic = TopicSettings { topic: "t".into(), partitions: 1, ..TopicSettings::default() };
        cluster.create_topic("t", 1, 1).unwrap();
        let properties = [("group.protocol", "consumer"), ("max.poll.interval.ms", "1000")];
        let properties =
            BTreeMap::from(properties.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let settings =
            ClientSettings { properties: properties.into(), ..ClientSettings::default() };
        let bootstrap = &cluster.bootstrap_servers();
        let setup = Setup { bootstrap, topic: &topic, settings: &settings, transactional: None };
        let LocalMember { consumer, context, .. } = LocalMember::new(setup, "g", None).unwrap();
        consumer.ask(STUCK, |consumer| consumer.subscribe(&["t"])).await.unwrap().unwrap();
        let limit = Instant::now() + 6 * STUCK;
        while context.state.lock().events.is_empty() {
            assert!(Instant::now() < limit, "it was given nothing");
            consumer
                .ask(STUCK, |consumer| drop(consumer.poll(Duration::from_millis(100))))
                .await
                .unwrap();
        }
        consumer.abandon(Duration::from_secs(3));
        // The consumer holds the context until it has ended.
        while Arc::strong_count(&context.state) > 1 {
            assert!(Instant::now() < limit + 6 * STUCK, "it does not end");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    #[test]
    fn only_what_was_never_asked_is_a_failed_commit() {
        let kind = |code| of_commit(&KafkaError::ConsumerCommit(code)).kind;
        assert_eq!(kind(Code::NoOffset), Kind::Fail);
        assert_eq!(kind(Code::IllegalGeneration), Kind::Info);
        assert_eq!(kind(Code::RequestTimedOut), Kind::Info);
    }
}
