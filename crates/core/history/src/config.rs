//! The client and cluster settings that determine the contract: the guarantees to check.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::num::ParseIntError;

/// How many acknowledgements a producer asks for (Kafka's `acks`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Acks {
    /// `acks=0`: the producer does not wait.
    #[serde(rename = "0")]
    None,
    /// `acks=1`: only the leader.
    #[serde(rename = "1")]
    Leader,
    /// `acks=all`: every in-sync replica.
    #[serde(rename = "all", alias = "-1")]
    All,
}

impl std::fmt::Display for Acks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Acks::None => "0",
            Acks::Leader => "1",
            Acks::All => "all",
        })
    }
}

impl std::str::FromStr for Acks {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        match s {
            "0" => Ok(Acks::None),
            "1" => Ok(Acks::Leader),
            "all" | "-1" => Ok(Acks::All),
            other => Err(format!("acks must be 0, 1 or all, not {other:?}")),
        }
    }
}

/// Which transactional records a consumer sees (Kafka's `isolation.level`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum IsolationLevel {
    /// Everything up to the high watermark.
    #[serde(rename = "read_uncommitted")]
    ReadUncommitted,
    /// Committed records up to the last stable offset.
    #[serde(rename = "read_committed")]
    ReadCommitted,
}

impl IsolationLevel {
    /// Its name in Kafka.
    pub fn as_str(self) -> &'static str {
        match self {
            IsolationLevel::ReadUncommitted => "read_uncommitted",
            IsolationLevel::ReadCommitted => "read_committed",
        }
    }
}

impl std::str::FromStr for IsolationLevel {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        [IsolationLevel::ReadUncommitted, IsolationLevel::ReadCommitted]
            .into_iter()
            .find(|level| level.as_str() == s)
            .ok_or_else(|| {
                format!("isolation.level must be read_uncommitted or read_committed, not {s:?}")
            })
    }
}

/// How consumers get their topic-partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum SubVia {
    /// The client names its partitions.
    Assign,
    /// A consumer group assigns them.
    Subscribe,
}

impl std::str::FromStr for SubVia {
    type Err = String;
    fn from_str(s: &str) -> Result<Self, Self::Err> {
        match s {
            "assign" => Ok(SubVia::Assign),
            "subscribe" => Ok(SubVia::Subscribe),
            other => Err(format!("consumers assign or subscribe, not {other:?}")),
        }
    }
}

/// The client and cluster settings that determine the guarantees. A field is absent when it is unknown; the contract then
/// answers *unspecified* where it matters.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Configuration {
    /// The producers' `acks`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acks: Option<Acks>,
    /// The producers' `enable.idempotence`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotence: Option<bool>,
    /// Whether sends and polls run inside Kafka transactions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactional: Option<bool>,
    /// The consumers' `isolation.level`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub isolation_level: Option<IsolationLevel>,
    /// How consumers get their partitions; empty if unknown.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub sub_via: Vec<SubVia>,
    /// The topics' replication factor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication_factor: Option<u32>,
    /// The topics' `min.insync.replicas`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_insync_replicas: Option<u32>,
    /// The topics' `unclean.leader.election.enable`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unclean_leader_election: Option<bool>,
    /// Whether the brokers fsync before they acknowledge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fsync_before_ack: Option<bool>,
    /// Whether the topics are compacted, so that only the last value of each record key must be kept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compacted: Option<bool>,
    /// Whether retention deletes old records of the topics (`cleanup.policy` has `delete`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<bool>,
    /// The producers' `max.in.flight.requests.per.connection`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_in_flight: Option<u32>,
    /// How long a producer may keep retrying one record, in milliseconds (`delivery.timeout.ms`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delivery_timeout_ms: Option<u64>,
    /// How often a producer may retry one record (`retries`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<u64>,
    /// After how many milliseconds an open transaction is aborted (`transaction.timeout.ms`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transaction_timeout_ms: Option<u64>,
    /// Whether group members automatically commit the offsets of records that they received (`enable.auto.commit`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub auto_commit: Option<bool>,
    /// Whether consumers without a position start at the beginning of a log (`auto.offset.reset=earliest`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from_beginning: Option<bool>,
    /// After how many milliseconds records may be deleted (`retention.ms`); -1 for never.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_ms: Option<i64>,
    /// The log size in bytes above which the oldest records may be deleted (`retention.bytes`); -1 for no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_bytes: Option<i64>,
    /// For how many milliseconds the offsets of a group without members are kept (`offsets.retention.minutes`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offsets_retention_ms: Option<u64>,
    /// After how many milliseconds a broker forgets an idle producer (`producer.id.expiration.ms`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub producer_id_expiration_ms: Option<u64>,
    /// After how many milliseconds a coordinator forgets an unused transactional id (`transactional.id.expiration.ms`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactional_id_expiration_ms: Option<u64>,
    /// Whether brokers may redirect consumers to followers (`replica.selector.class`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follower_reads: Option<bool>,
    /// Whether leaders replace the producers' timestamps by their own (`message.timestamp.type=LogAppendTime`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub log_append_time: Option<bool>,
    /// The source of each value, by field name: an option, a file, a topic's own setting or a default.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sources: BTreeMap<String, String>,
}

/// Why a Kafka setting cannot be applied to the contract.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// No guarantee depends on a setting with this name.
    #[error("no promise depends on {name:?}; the contract depends on these settings: {}", Configuration::SETTINGS.join(", "))]
    Unknown {
        /// Its name.
        name: String,
    },
    /// The value is not valid for this setting.
    #[error("{name} cannot be {value:?}: {why}")]
    Value {
        /// The setting.
        name: String,
        /// The value.
        value: String,
        /// What it may be.
        why: String,
    },
}

impl Configuration {
    /// The Kafka names of the producer, consumer, topic and broker settings that guarantees depend on.
    pub const SETTINGS: [&'static str; 22] = [
        "acks",
        "enable.idempotence",
        "isolation.level",
        "max.in.flight.requests.per.connection",
        "delivery.timeout.ms",
        "retries",
        "transaction.timeout.ms",
        "enable.auto.commit",
        "replication.factor",
        "min.insync.replicas",
        "unclean.leader.election.enable",
        "cleanup.policy",
        "retention.ms",
        "retention.bytes",
        "flush.messages",
        "offsets.retention.minutes",
        "producer.id.expiration.ms",
        "transactional",
        "auto.offset.reset",
        "transactional.id.expiration.ms",
        "replica.selector.class",
        "message.timestamp.type",
    ];

    /// Applies a setting by its Kafka name, and records its source. Also accepts the broker's names for topic settings and
    /// librdkafka's names for client settings.
    ///
    /// # Errors
    /// [`SettingError`] if no guarantee depends on this setting, or if the value is invalid.
    pub fn set(&mut self, name: &str, value: &str, source: &str) -> Result<(), SettingError> {
        let refused = |why| SettingError::Value { name: name.into(), value: value.into(), why };
        let (known, value) = canonical(name, value).map_err(refused)?;
        // Whatever its rack, a consumer may be sent to any replica; and -1 replicas are as many as the brokers choose.
        if known == "client.rack" || (known == "replication.factor" && value == "-1") {
            return Ok(());
        }
        let field = self.take(known, &value);
        let field = field.ok_or_else(|| SettingError::Unknown { name: name.to_owned() })?;
        self.sources.insert(field.map_err(refused)?.to_owned(), source.to_owned());
        Ok(())
    }

    /// Applies the settings that a header's configuration gives by their Kafka names, with dots or underscores. Ignoring them would
    /// judge the history by defaults that were not in force.
    pub(crate) fn set_named(&mut self, said: &Value) -> Result<(), SettingError> {
        let fields = serde_json::to_value(&*self).unwrap_or_default();
        let others = said.as_object().into_iter().flatten();
        for (name, value) in others.filter(|(name, v)| fields.get(name).is_none() && !v.is_null()) {
            let value =
                value.as_str().map_or_else(|| value.to_string().replace('"', ""), str::to_owned);
            match self.set(&name.replace('_', "."), &value, "header") {
                Ok(()) | Err(SettingError::Unknown { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Applies a setting, and returns the name of its field; `None` if no promise depends on it.
    fn take(&mut self, name: &str, value: &str) -> Option<Result<&'static str, String>> {
        Some(match name {
            "acks" => put(&mut self.acks, "acks", value),
            "enable.idempotence" => put_flag(&mut self.idempotence, "idempotence", value),
            "isolation.level" => put(&mut self.isolation_level, "isolation_level", value),
            "max.in.flight.requests.per.connection" => {
                put(&mut self.max_in_flight, "max_in_flight", value)
            }
            "delivery.timeout.ms" => {
                put(&mut self.delivery_timeout_ms, "delivery_timeout_ms", value)
            }
            "retries" => put(&mut self.retries, "retries", value),
            "transaction.timeout.ms" => {
                put(&mut self.transaction_timeout_ms, "transaction_timeout_ms", value)
            }
            "enable.auto.commit" => put_flag(&mut self.auto_commit, "auto_commit", value),
            "replication.factor" => put(&mut self.replication_factor, "replication_factor", value),
            "min.insync.replicas" => {
                put(&mut self.min_insync_replicas, "min_insync_replicas", value)
            }
            "unclean.leader.election.enable" => {
                put_flag(&mut self.unclean_leader_election, "unclean_leader_election", value)
            }
            "cleanup.policy" => policies(value).map(|(compacted, expires)| {
                (self.compacted, self.expires) = (Some(compacted), Some(expires));
                "compacted"
            }),
            "retention.ms" => put(&mut self.retention_ms, "retention_ms", value),
            "retention.bytes" => put(&mut self.retention_bytes, "retention_bytes", value),
            "flush.messages" => {
                let mut messages: Option<u64> = None;
                let put = put(&mut messages, "fsync_before_ack", value);
                self.fsync_before_ack = messages.map(|n| n == 1).or(self.fsync_before_ack);
                put
            }
            "offsets.retention.minutes" => {
                let mut minutes: Option<u64> = None;
                let put = put(&mut minutes, "offsets_retention_ms", value);
                self.offsets_retention_ms =
                    minutes.map(|m| m.saturating_mul(60_000)).or(self.offsets_retention_ms);
                put
            }
            "producer.id.expiration.ms" => {
                put(&mut self.producer_id_expiration_ms, "producer_id_expiration_ms", value)
            }
            "transactional" => put_flag(&mut self.transactional, "transactional", value),
            "auto.offset.reset" => {
                let earliest = ["earliest", "smallest", "beginning"];
                self.from_beginning = Some(earliest.contains(&value.to_lowercase().as_str()));
                Ok("from_beginning")
            }
            "transactional.id.expiration.ms" => put(
                &mut self.transactional_id_expiration_ms,
                "transactional_id_expiration_ms",
                value,
            ),
            "replica.selector.class" => put(&mut self.follower_reads, "follower_reads", value),
            "message.timestamp.type" => put(&mut self.log_append_time, "log_append_time", value),
            _ => return None,
        })
    }
}

impl Configuration {
    /// Merges settings that were reported later. Where they differ, the weaker guarantee applies, since it was in force for some
    /// time.
    pub fn change(&mut self, later: &Configuration) {
        // A negative value means unlimited, which exceeds any time or size.
        let shorter = |a: i64, b: i64| if a < 0 || b < 0 { a.max(b) } else { a.min(b) };
        let either = |a: bool, b: bool| a || b;
        weaker(&mut self.min_insync_replicas, later.min_insync_replicas, u32::min);
        weaker(&mut self.unclean_leader_election, later.unclean_leader_election, either);
        weaker(&mut self.compacted, later.compacted, either);
        weaker(&mut self.expires, later.expires, either);
        weaker(&mut self.retention_ms, later.retention_ms, shorter);
        weaker(&mut self.retention_bytes, later.retention_bytes, shorter);
        weaker(&mut self.fsync_before_ack, later.fsync_before_ack, |a, b| a && b);
        weaker(&mut self.offsets_retention_ms, later.offsets_retention_ms, u64::min);
        weaker(&mut self.producer_id_expiration_ms, later.producer_id_expiration_ms, u64::min);
        weaker(
            &mut self.transactional_id_expiration_ms,
            later.transactional_id_expiration_ms,
            u64::min,
        );
        weaker(&mut self.follower_reads, later.follower_reads, either);
        weaker(&mut self.log_append_time, later.log_append_time, either);
        self.sources.extend(later.sources.clone());
    }
}

/// Rewrites the values of a header's configuration that other tools write in another JSON type: `"acks": 1`,
/// `"idempotence": "true"`, `"sub_via": "assign"`, and -1 for a number that is left to the default. Returns whether there were any.
pub(crate) fn retype(config: &mut Value) -> bool {
    let mut has_changed = false;
    for (name, value) in config.as_object_mut().into_iter().flatten() {
        let fits = |value: &Value| Configuration::deserialize(json!({name: value})).is_ok();
        if fits(value) {
            continue;
        }
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        let text = text.trim().trim_end_matches(".0").to_lowercase();
        let special = match text.as_str() {
            "-1" => Some(Value::Null),
            "0" | "1" => Some(json!(text == "1")),
            _ => None,
        };
        let forms = [Some(json!(text)), text.parse().ok(), Some(json!([text])), special];
        if let Some(form) = forms.into_iter().flatten().find(fits) {
            (*value, has_changed) = (form, true);
        }
    }
    has_changed
}

fn weaker<T: Copy>(field: &mut Option<T>, later: Option<T>, choose: impl Fn(T, T) -> T) {
    *field = match (*field, later) {
        (Some(before), Some(later)) => Some(choose(before, later)),
        (before, later) => later.or(before),
    };
}

/// A setting by the name that topics and Java's clients give it, with its value in that one's unit.
fn canonical<'a>(name: &'a str, value: &'a str) -> Result<(&'a str, Cow<'a, str>), String> {
    let value = value.trim();
    let ms = |name, unit: i64| {
        let count: i64 = value.parse().map_err(|why: ParseIntError| why.to_string())?;
        let ms = if count < 0 { -1 } else { count.saturating_mul(unit) };
        Ok((name, ms.to_string().into()))
    };
    let name = match name {
        "request.required.acks" => "acks",
        "max.in.flight" => "max.in.flight.requests.per.connection",
        "message.timeout.ms" => "delivery.timeout.ms",
        "message.send.max.retries" => "retries",
        "replica.selector" | "replica.selector.class" => {
            let is_leader = ["", "null"].contains(&value) || value.ends_with("LeaderSelector");
            return Ok(("replica.selector.class", (!is_leader).to_string().into()));
        }
        "transactional.id.timeout" => "transactional.id.expiration.ms",
        "message.timestamp.type" | "log.message.timestamp.type" => {
            return match value {
                "CreateTime" => Ok(("message.timestamp.type", "false".into())),
                "LogAppendTime" => Ok(("message.timestamp.type", "true".into())),
                _ => Err("it is CreateTime or LogAppendTime".into()),
            };
        }
        "default.replication.factor" => "replication.factor",
        "log.cleanup.policy" => "cleanup.policy",
        "log.retention.ms" => "retention.ms",
        "log.retention.minutes" => return ms("retention.ms", 60_000),
        "log.retention.hours" => return ms("retention.ms", 3_600_000),
        "log.retention.bytes" => "retention.bytes",
        "log.flush.interval.messages" => "flush.messages",
        "transactional.id" => {
            return Ok(("transactional", (!value.is_empty()).to_string().into()));
        }
        other => other,
    };
    Ok((name, value.into()))
}

/// Whether a `cleanup.policy` compacts, and whether it deletes. Lists may be in brackets, as `kafka-configs` takes them.
fn policies(value: &str) -> Result<(bool, bool), String> {
    let list = value.trim_start_matches('[').trim_end_matches(']');
    let policies: Vec<&str> = list.split(',').map(str::trim).filter(|p| !p.is_empty()).collect();
    match policies.iter().find(|policy| !["compact", "delete"].contains(policy)) {
        Some(other) => Err(format!("the policy must be compact or delete, not {other:?}")),
        None => Ok((policies.contains(&"compact"), policies.contains(&"delete"))),
    }
}

/// Reads a boolean, ignoring case.
fn put_flag(
    field: &mut Option<bool>,
    name: &'static str,
    value: &str,
) -> Result<&'static str, String> {
    put(field, name, &value.to_lowercase())
}

/// Reads a value into a field, and returns the field's name.
fn put<T: std::str::FromStr>(
    field: &mut Option<T>,
    name: &'static str,
    value: &str,
) -> Result<&'static str, String>
where
    T::Err: std::fmt::Display,
{
    *field = Some(value.trim().parse().map_err(|why: T::Err| why.to_string())?);
    Ok(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafkas_names_become_what_the_contract_asks() {
        let mut config = Configuration::default();
        let values = [
            "1",
            "false",
            "read_committed",
            "5",
            "30000",
            "0",
            "60000",
            "true",
            "3",
            "2",
            "true",
            "compact",
            "-1",
            "9",
            "1",
            "10",
            "7",
            "True",
            "earliest",
            "60000",
            "RackAwareReplicaSelector",
            "CreateTime",
        ];
        for (name, value) in Configuration::SETTINGS.into_iter().zip(values) {
            config.set(name, value, "a test").unwrap();
        }
        assert_eq!(config.offsets_retention_ms, Some(600_000));
        assert_eq!((config.compacted, config.expires), (Some(true), Some(false)));
        assert_eq!(config.fsync_before_ack, Some(true));
        assert_eq!(config.sources.len(), Configuration::SETTINGS.len());
        let error = config.set("acks", "some", "a test").unwrap_err().to_string();
        assert!(error.contains("acks must be 0, 1 or all"), "{error}");
        let error = config.set("retention.hours", "1", "a test").unwrap_err().to_string();
        assert!(error.contains("retention.ms"), "{error}");
    }

    #[test]
    fn every_name_and_spelling_of_a_setting_is_known() {
        let of = |name: &str, value: &str| {
            let mut config = Configuration::default();
            config.set(name, value, "a test").map(|()| config)
        };
        let hours = of("log.retention.hours", "2").unwrap();
        assert_eq!(hours.retention_ms, Some(7_200_000));
        assert_eq!(of("log.retention.minutes", "-1").unwrap().retention_ms, Some(-1));
        assert_eq!(of("transactional.id", "payments").unwrap().transactional, Some(true));
        assert_eq!(of("max.in.flight", "1").unwrap().max_in_flight, Some(1));
        assert_eq!(
            of("log.message.timestamp.type", "LogAppendTime").unwrap().log_append_time,
            Some(true)
        );
        assert!(of("message.timestamp.type", "Now").is_err());
        assert_eq!(of("replica.selector", "").unwrap().follower_reads, Some(false));
        assert_eq!(
            of("transactional.id.timeout", "9").unwrap().transactional_id_expiration_ms,
            Some(9)
        );
        assert_eq!(of("auto.offset.reset", "latest").unwrap().from_beginning, Some(false));
        let both = of("cleanup.policy", "[compact, delete]").unwrap();
        assert_eq!((both.compacted, both.expires), (Some(true), Some(true)));
        let error = of("cleanup.policy", "Compact").unwrap_err().to_string();
        assert!(error.contains("compact or delete"), "{error}");
    }

    #[test]
    fn a_header_may_write_its_values_in_any_json_type() {
        let read = |config: &str| {
            let line = format!(r#"{{"perjury":"history","format":"1.0","config":{{{config}}}}}"#);
            crate::jsonl::parse_header(line.as_bytes()).ok().map(|header| header.config)
        };
        for (other, usual) in [
            (r#""acks":1"#, r#""acks":"1""#),
            (r#""acks":-1,"replication_factor":-1,"replication.factor":-1"#, r#""acks":"all""#),
            (r#""acks":"ALL","sub_via":"assign""#, r#""acks":"all","sub_via":["assign"]"#),
            (r#""idempotence":"False","compacted":1"#, r#""idempotence":false,"compacted":true"#),
            (r#""retention_ms":"-1","retries":10.0"#, r#""retention_ms":-1,"retries":10"#),
        ] {
            assert_eq!(read(other).unwrap(), read(usual).unwrap(), "{other}");
        }
        for wrong in [r#""acks":2"#, r#""acks":true"#, r#""acks":1,"retries":"many""#] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn of_settings_that_change_the_weaker_one_counts() {
        let of = |ms: &str, replicas: &str| {
            let mut config = Configuration::default();
            config.set("retention.ms", ms, "").unwrap();
            config.set("min.insync.replicas", replicas, "").unwrap();
            config
        };
        let mut config = of("-1", "1");
        config.change(&of("5000", "2"));
        assert_eq!((config.retention_ms, config.min_insync_replicas), (Some(5000), Some(1)));
        config.change(&of("-1", "2"));
        assert_eq!(config.retention_ms, Some(5000));
    }
}
