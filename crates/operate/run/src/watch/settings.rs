//! Tells which settings of the topic and of the brokers have changed, and which of them now remove more records, promise less or
//! refuse more.

use super::incidents::Log;
use perjury_cluster::NodeId;
use perjury_cluster::probe::Origin;
use perjury_history::note::{FaultNote, Observation};
use perjury_report::watched::SETTING;
use perjury_report::words;
use perjury_secrets::{Private, is_harmless};
use perjury_worker::recorder::RecorderError;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

/// The settings in which a lower number is weaker, besides the limits. A negative one means that there is no limit.
const LOWER_IS_WEAKER: [&str; 6] = [
    "min.insync.replicas",
    "offsets.retention.minutes",
    "producer.id.expiration.ms",
    "retention.bytes",
    "retention.ms",
    "transactional.id.expiration.ms",
];

/// Whether brokers refuse what exceeds this setting. Kafka names such limits alike: `message.max.bytes`, `max.connections`,
/// `group.max.size`, `transaction.max.timeout.ms`.
fn is_limit(name: &str) -> bool {
    let has = |word: &str| name.split('.').any(|own| own == word);
    has("max") && ["bytes", "connections", "size", "timeout"].into_iter().any(has)
}

fn is_weaker(name: &str, before: &str, now: &str) -> bool {
    let number =
        |text: &str| text.parse::<i64>().ok().map(|n| u64::try_from(n).unwrap_or(u64::MAX));
    let numbers = number(before).zip(number(now));
    match name {
        "unclean.leader.election.enable" => (before, now) == ("false", "true"),
        "cleanup.policy" => now.split(',').map(str::trim).any(|policy| !before.contains(policy)),
        "flush.messages" => numbers.is_some_and(|(before, now)| now > before),
        _ => {
            (LOWER_IS_WEAKER.contains(&name) || is_limit(name))
                && numbers.is_some_and(|(before, now)| now < before)
        }
    }
}

/// Settings by their names, each with its origin.
pub(crate) type Values = BTreeMap<String, (String, Origin)>;

/// Whose settings a broker has described.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    /// The topic's, by any broker.
    Topic,
    /// The topic's, as this broker applies them. A topic inherits from each broker's own properties.
    TopicOn(NodeId),
    Broker(NodeId),
}

/// One setting whose value differs from the first that was seen.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Change {
    name: String,
    before: Option<String>,
    now: Option<String>,
}

impl Change {
    fn is_weaker(&self) -> bool {
        let values = self.before.as_ref().zip(self.now.as_ref());
        values.is_some_and(|(before, now)| is_weaker(&self.name, before, now))
    }

    /// The change as a clause. A broker's settings may name its hosts, users and files, so such values are private.
    fn clause(&self) -> String {
        let name = &self.name;
        let shown = |value: &String| match value.as_str() {
            "" => "\"\"".to_owned(),
            value if is_harmless(name, value) => value.to_owned(),
            value => Private::quote(value),
        };
        match (self.before.as_ref().map(shown), self.now.as_ref().map(shown)) {
            (Some(before), Some(now)) => format!("{name} was changed from {before} to {now}"),
            (Some(before), None) => format!("{name} was {before}, and is no longer set"),
            (None, now) => format!("{name} was set to {}", now.unwrap_or_default()),
        }
    }
}

/// The first and the last description of each scope.
#[derive(Debug, Default)]
struct Descriptions {
    first: BTreeMap<Scope, Values>,
    last: BTreeMap<Scope, Values>,
}

impl Descriptions {
    fn add(&mut self, scope: Scope, values: Values) {
        self.first.entry(scope).or_insert_with(|| values.clone());
        self.last.insert(scope, values);
    }

    /// Each change with the scopes that show it. A default that only one release has is no change.
    fn changes(&self) -> BTreeMap<Change, Vec<Scope>> {
        let mut all = BTreeMap::<Change, Vec<Scope>>::new();
        for (scope, last) in &self.last {
            let first = &self.first[scope];
            let added = last.keys().filter(|name| !first.contains_key(*name));
            for name in first.keys().chain(added) {
                let (before, now) = (first.get(name), last.get(name));
                let is_change = match (before, now) {
                    (Some((before, _)), Some((now, _))) => before != now,
                    _ => before.or(now).is_some_and(|(_, origin)| *origin != Origin::Default),
                };
                if is_change {
                    let [before, now] =
                        [before, now].map(|one| one.map(|(value, _)| value.clone()));
                    all.entry(Change { name: name.clone(), before, now }).or_default().push(*scope);
                }
            }
        }
        all
    }
}

/// Follows the settings of the topic and of the brokers.
pub(crate) struct Changes<'a> {
    log: Log<'a>,
    /// Set when the first one is weakened.
    has_weakened: &'a AtomicBool,
    described: Descriptions,
    /// The settings that are weaker now, each with its incident.
    weakened: BTreeMap<Change, FaultNote>,
}

impl<'a> Changes<'a> {
    pub(super) fn new(log: Log<'a>, has_weakened: &'a AtomicBool) -> Self {
        Changes { log, has_weakened, described: Descriptions::default(), weakened: BTreeMap::new() }
    }

    /// Takes the topic's settings in an earlier run for the first ones, as far as its history has them.
    pub(super) fn begin_with(&mut self, earlier: Values) {
        self.described.last.insert(Scope::Topic, earlier.clone());
        self.described.first.insert(Scope::Topic, earlier);
    }

    /// The cluster has described these. A weaker setting is an incident until it is changed back.
    pub(crate) fn see(&mut self, scope: Scope, values: Values) -> Result<(), RecorderError> {
        // The history of an earlier run lacks most defaults, so these count from now on.
        if let Some(first) = self.described.first.get_mut(&scope).filter(|_| scope == Scope::Topic)
        {
            let defaults = values.iter().filter(|(_, (_, origin))| *origin == Origin::Default);
            defaults.for_each(|(name, value)| {
                first.entry(name.clone()).or_insert_with(|| value.clone());
            });
        }
        self.described.add(scope, values);
        let mut weaker = self.described.changes();
        weaker.retain(|change, _| change.is_weaker());
        for (_, fault) in self.weakened.extract_if(.., |change, _| !weaker.contains_key(change)) {
            self.log.end(&fault)?;
        }
        for change in weaker.into_keys() {
            if !self.weakened.contains_key(&change) {
                self.has_weakened.store(true, Ordering::Relaxed);
                let fault = self.log.begin(SETTING, None, change.clause(), None)?;
                self.weakened.insert(change, fault);
            }
        }
        Ok(())
    }

    /// Records the other settings that differ from those at the start.
    pub(crate) fn report(&self) -> Result<(), RecorderError> {
        if self.described.last.is_empty() {
            self.log.misses("the settings", "the cluster does not describe them to this user")?;
        }
        for (change, scopes) in self.described.changes().iter().filter(|(one, _)| !one.is_weaker())
        {
            let text = format!("{} {}", change.clause(), place(scopes));
            self.log.console.print(&format!("seen    {text}"));
            self.log.note(Observation::SettingChanged { name: change.name.clone(), text })?;
        }
        Ok(())
    }
}

/// "on brokers 1 and 2", or "for the topic".
fn place(scopes: &[Scope]) -> String {
    let broker = |scope: &Scope| if let Scope::Broker(node) = scope { Some(node.0) } else { None };
    match &Vec::from_iter(scopes.iter().filter_map(broker))[..] {
        [] => "for the topic".to_owned(),
        [only] => format!("on broker {only}"),
        several => format!("on brokers {}", words::list(several)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_in_one_direction_weakens() {
        for (name, strong, weak) in [
            ("retention.ms", "604800000", "168"),
            ("retention.bytes", "-1", "1000000000000"),
            ("min.insync.replicas", "2", "1"),
            ("unclean.leader.election.enable", "false", "true"),
            ("cleanup.policy", "delete", "compact,delete"),
            ("flush.messages", "1", "9223372036854775807"),
            ("message.max.bytes", "10000000", "1048588"),
            ("max.message.bytes", "10000000", "1048588"),
            ("transaction.max.timeout.ms", "3600000", "900000"),
        ] {
            assert!(is_weaker(name, strong, weak), "{name}");
            assert!(!is_weaker(name, weak, strong) && !is_weaker(name, weak, weak), "{name}");
        }
        assert!(!is_weaker("segment.ms", "1000", "1"));
    }

    #[test]
    fn every_difference_is_a_change_except_the_defaults_of_another_release() {
        let values = |all: &[(&str, &str, Origin)]| {
            Values::from_iter(
                all.iter().map(|(name, value, by)| ((*name).into(), ((*value).into(), *by))),
            )
        };
        let mut described = Descriptions::default();
        for broker in [1, 2].map(|id| Scope::Broker(NodeId(id))) {
            let before = [
                ("num.io.threads", "16", Origin::Static),
                ("authorizer.class.name", "com.example.Acls", Origin::Static),
                ("zookeeper.session.timeout.ms", "18000", Origin::Default),
                ("num.partitions", "1", Origin::Default),
            ];
            let after = [
                ("num.io.threads", "8", Origin::Default),
                ("group.share.enable", "true", Origin::Default),
                ("num.partitions", "1", Origin::Static),
            ];
            described.add(broker, values(&before));
            described.add(broker, values(&after));
        }
        let changes = described.changes();
        let said =
            changes.iter().map(|(one, scopes)| format!("{} {}", one.clause(), place(scopes)));
        assert_eq!(
            Vec::from_iter(said),
            [
                "authorizer.class.name was ‹com.example.Acls›, and is no longer set on brokers 1 and 2",
                "num.io.threads was changed from 16 to 8 on brokers 1 and 2"
            ]
        );
    }
}
