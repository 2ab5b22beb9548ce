//! The deprecated plan key `plan = {…}`: fields of a run's `plan.json`, which override the settings.
//!
//! Plans also come from the network, so a field is accepted only if it is listed here.

use crate::access::is_tuning;
use crate::plan::RunPlan;
use crate::settings::Settings;
use perjury_cluster::Placement;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use std::borrow::Cow;

/// The successor of the fields that have no setting.
const WHOLE_PLAN: &str = "a plan.json with `perjury run --plan`";

/// The fields that are accepted, each with its successor.
const ACCEPTED: [(&str, &str); 41] = [
    ("budgets", "budget"),
    ("client.acks", "acks"),
    ("client.idempotence", "idempotence"),
    ("client.isolation_level", "isolation_level"),
    ("client.poll_ms", WHOLE_PLAN),
    ("client.poll_records_max", WHOLE_PLAN),
    (PROPERTIES, "properties"),
    ("client.send_timeout_ms", "send_timeout"),
    ("cluster.bugs", "bugs"),
    (DRIVER, "cluster"),
    ("cluster.formation_limit_ms", "formation_time_limit"),
    ("cluster.nodes", "nodes"),
    (PLACEMENT, "network, own_disk and own_clock"),
    ("cluster.profile", "profile"),
    (NODE_SETTINGS, "cluster_set"),
    ("cluster.version", "cluster_version"),
    ("concurrency", "concurrency"),
    ("disarmed", "disarm"),
    ("fail_fast", "fail_fast"),
    ("fault_duration_ms", "fault_duration"),
    ("fault_settings", "fault_set"),
    ("final_time_limit_ms", "final_time_limit"),
    ("name", "name or label"),
    ("nemesis", "nemesis"),
    ("nemesis_interval_ms", "nemesis_interval"),
    ("poll_ratio", "poll_ratio"),
    ("rate", "rate"),
    ("recovery_limit_ms", "recovery_time_limit"),
    ("scenario", "named_plan"),
    (SCHEDULE, "schedule"),
    ("seed", "seeds"),
    ("targets", "target"),
    ("time_limit_ms", "time_limit"),
    (TOPIC_CONFIGS, WHOLE_PLAN),
    ("topic.min_insync_replicas", "min_insync_replicas"),
    ("topic.partitions", "partitions"),
    ("topic.replication_factor", "replication_factor"),
    (TOPIC_NAME, "topic_prefix"),
    ("topic.unclean_leader_election", "unclean_leader_election"),
    ("transaction_timeout_ms", WHOLE_PLAN),
    ("workload", "workload"),
];

/// The fields that name a program, a file or an address, or allow faults in a foreign cluster, each with the setting to use.
const CLOSED: [(&str, &str); 4] = [
    ("cluster.binary", "binary"),
    ("cluster.bootstrap", "bootstrap_server"),
    ("cluster.layout", "layout"),
    ("cluster.own", "i_own_this_cluster"),
];

const DRIVER: &str = "cluster.driver";
const NODE_SETTINGS: &str = "cluster.settings";
const PLACEMENT: &str = "cluster.placement";
const PROPERTIES: &str = "client.properties";
const SCHEDULE: &str = "schedule";
const TOPIC_CONFIGS: &str = "topic.configs";
const TOPIC_NAME: &str = "topic.topic";

/// The tables of `plan.json` whose fields are listed one by one.
const TABLES: [&str; 3] = ["client", "cluster", "topic"];
/// Limits of a poll, without which a client would not stop with its run.
const POLL_MS_MAX: u64 = 60_000;
const POLL_RECORDS_MAX: usize = 1_000_000;

/// Fields of a run's `plan.json`, in its shape.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Overrides(Map<String, Value>);

impl Overrides {
    /// One line for each field, which names its successor.
    pub fn deprecations(&self) -> impl Iterator<Item = String> {
        let given = ACCEPTED.into_iter().filter(|(path, _)| self.get(path).is_some());
        given.map(|(path, successor)| format!("plan.{path} is deprecated; use {successor}"))
    }

    /// The kind of cluster, if it is given.
    pub(crate) fn driver(&self) -> Option<&str> {
        self.get(DRIVER)?.as_str()
    }

    /// The fields that are resolved as their successors are, since those are checked for secrets and known names.
    ///
    /// # Errors
    /// If any field is not accepted; the message says what to use.
    pub(crate) fn as_settings(&self, driver: &str) -> Result<Settings, String> {
        self.check_fields()?;
        let mut settings = Settings::default();
        for (path, name) in
            [(DRIVER, "cluster"), (NODE_SETTINGS, "cluster_set"), (PROPERTIES, "properties")]
        {
            let one: Settings = serde_json::from_value(json!({ name: self.get(path) }))
                .map_err(|why| format!("plan.{path}: {why}"))?;
            if let Some(access) = one.accesses(driver).first() {
                // The value may be a secret.
                let key = access.what.split('=').next().unwrap_or_default();
                return Err(closed(&format!("{path} with the {} {key}", access.kind), name));
            }
            settings = settings.with(&one);
        }
        Ok(Settings { cluster: None, ..settings })
    }

    /// Writes the other fields into a plan, except those whose successor `is_decided` by a predefined run. If the schedule of
    /// faults `is_drawn` from the seed, it is drawn again.
    ///
    /// # Errors
    /// A message with the invalid field.
    pub(crate) fn apply(
        &self,
        plan: &mut RunPlan,
        is_drawn: bool,
        is_decided: impl Fn(&str) -> bool,
    ) -> Result<(), String> {
        let followed = std::mem::take(&mut plan.worker.schedule);
        for (path, successor) in ACCEPTED {
            let Some(value) = self.get(path) else { continue };
            let is_moot = is_decided(successor) || (path == SCHEDULE && !is_drawn);
            if is_moot || [DRIVER, NODE_SETTINGS, PROPERTIES].contains(&path) {
                continue;
            }
            let mut fields = json!(plan);
            merge(path.split('.').fold(&mut fields, |table, key| &mut table[key]), value.clone());
            *plan = serde_json::from_value(fields).map_err(|why| format!("plan.{path}: {why}"))?;
        }
        if !is_drawn {
            plan.worker.follow(followed);
        } else if self.get(SCHEDULE).is_none() {
            plan.worker.schedule_faults();
        }
        self.check_values(plan)
    }

    /// Whether the fields say where the nodes run.
    pub(crate) fn has_placement(&self) -> bool {
        self.get(PLACEMENT).is_some()
    }

    /// Whether they set this field of the topic.
    pub(crate) fn sets_of_topic(&self, field: &str) -> bool {
        self.get(&format!("topic.{field}")).is_some()
    }

    fn get(&self, path: &str) -> Option<&Value> {
        match path.split_once('.') {
            Some((table, field)) => self.0.get(table)?.get(field),
            None => self.0.get(path),
        }
    }

    fn check_fields(&self) -> Result<(), String> {
        for (key, value) in &self.0 {
            match value.as_object().filter(|_| TABLES.contains(&key.as_str())) {
                Some(table) => {
                    table.keys().try_for_each(|field| accept(&format!("{key}.{field}")))?
                }
                // A quoted key with a dot is no path.
                None if key.contains('.') => accept(&format!("{key:?}"))?,
                None => accept(key)?,
            }
        }
        // A placement ignores the fields that it does not have.
        let known = json!(Placement { disk_mib: Some(0), ..Placement::default() });
        let given = self.get(PLACEMENT).and_then(Value::as_object).into_iter().flat_map(Map::keys);
        let mut unknown = given.filter(|field| known.get(field).is_none());
        unknown.try_for_each(|field| accept(&format!("{PLACEMENT}.{field}")))
    }

    /// Checks the fields that no setting reaches, and that a plan's validation therefore takes on trust.
    fn check_values(&self, plan: &RunPlan) -> Result<(), String> {
        let (client, topic) = (&plan.worker.client, &plan.worker.topic);
        if self.get(TOPIC_NAME).is_some() {
            if plan.cluster.outlives_runs() {
                return Err(format!(
                    "plan.{TOPIC_NAME} is refused for a cluster that Perjury did not start, where the topic may be in use; use topic_prefix"
                ));
            }
            if !is_topic_name(&topic.topic) {
                return Err(format!(
                    "plan.{TOPIC_NAME} must be 1 to 249 letters, digits, dots, underscores and dashes"
                ));
            }
        }
        // Kafka writes some values with capitals, such as LogAppendTime.
        let mut configs = topic.configs.iter().filter(|_| self.get(TOPIC_CONFIGS).is_some());
        if let Some((key, _)) = configs.find(|(key, value)| !is_tuning(key, &value.to_lowercase()))
        {
            return Err(format!(
                "plan.{TOPIC_CONFIGS} is refused with {key:?}, which may name a path, an address or a class; use {WHOLE_PLAN}"
            ));
        }
        if client.poll_ms > POLL_MS_MAX {
            return Err(format!("plan.client.poll_ms must be at most {POLL_MS_MAX}"));
        }
        if !(1..=POLL_RECORDS_MAX).contains(&client.poll_records_max) {
            return Err(format!(
                "plan.client.poll_records_max must be between 1 and {POLL_RECORDS_MAX}"
            ));
        }
        Ok(())
    }
}

fn accept(path: &str) -> Result<(), String> {
    if ACCEPTED.iter().any(|(accepted, _)| *accepted == path) {
        return Ok(());
    }
    Err(match CLOSED.iter().find(|(name, _)| *name == path) {
        Some((_, setting)) => closed(path, setting),
        None => format!(
            "plan.{path} is not a key of the deprecated table plan; `perjury campaign schema` prints the settings to use"
        ),
    })
}

fn closed(what: &str, setting: &str) -> String {
    format!(
        "plan.{what} is refused for safety; use the setting {setting}, which for a server belongs in its clusters.toml"
    )
}

/// Kafka's rule. A broker makes the name a part of a path.
fn is_topic_name(name: &str) -> bool {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    (1..=249).contains(&name.len()) && name.chars().all(is_legal) && ![".", ".."].contains(&name)
}

/// Overrides a value. Tables are merged, at any depth.
pub(crate) fn merge(base: &mut Value, over: Value) {
    match (base, over) {
        (Value::Object(base), Value::Object(over)) => {
            for (key, value) in over {
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, over) => *base = over,
    }
}

impl JsonSchema for Overrides {
    fn schema_name() -> Cow<'static, str> {
        "Overrides".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let table =
            |fields| json!({"type": "object", "properties": fields, "additionalProperties": false});
        let mut fields = json!({});
        for (path, successor) in ACCEPTED {
            let field = json!({"description": format!("Deprecated: use {successor}.")});
            let one = match path.split_once('.') {
                Some((name, key)) => json!({ name: table(json!({ key: field })) }),
                None => json!({ path: field }),
            };
            merge(&mut fields, one);
        }
        json_schema!({"type": "object", "properties": fields, "additionalProperties": false})
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::{Author, Clusters};

    fn resolved(toml: &str, author: Author) -> Result<RunPlan, String> {
        let settings: Settings = toml::from_str(toml).unwrap();
        settings.resolve(Some("a"), 1, Clusters::default().for_author(author))
    }

    fn plan(toml: &str) -> Value {
        json!(resolved(toml, Author::Network).unwrap())
    }

    #[test]
    fn every_accepted_field_reaches_the_plan() {
        let fields = r#"
            name = "b"
            seed = 9
            scenario = "raft-failover"
            workload = "group"
            concurrency = 3
            rate = 5.0
            poll_ratio = 0.5
            time_limit_ms = 9000
            recovery_limit_ms = 1
            final_time_limit_ms = 2
            transaction_timeout_ms = 7000
            nemesis = ["pause"]
            targets = ["random"]
            nemesis_interval_ms = 300
            fault_duration_ms = 400
            fault_settings = { delay-ms = 7 }
            disarmed = true
            fail_fast = true
            budgets = { gap_ms = 5 }
            schedule = [{ fault = 0, at_ms = 1, duration_ms = 2, f = "kill", target = "all", partition = 0, pick = 0 }]
            [plan.client]
            acks = "1"
            idempotence = false
            isolation_level = "read_committed"
            send_timeout_ms = 3
            poll_ms = 4
            poll_records_max = 5
            properties = { "linger.ms" = "6" }
            [plan.topic]
            topic = "orders"
            partitions = 7
            replication_factor = 5
            min_insync_replicas = 4
            unclean_leader_election = true
            configs = { "message.timestamp.type" = "LogAppendTime" }
            [plan.cluster]
            driver = "kafka"
            version = "3.9.1"
            nodes = 5
            profile = "files"
            formation_limit_ms = 8
            settings = { "log.retention.ms" = "9" }
            placement = { proxy = true, disk-mib = 64 }
        "#;
        let mut reached = Vec::new();
        for fields in [fields, "cluster.bugs = ['ack-before-replication']"] {
            let toml = format!("time_limit = 60\n[plan]\n{fields}");
            let given = toml::from_str::<Settings>(&toml).unwrap().plan.unwrap();
            let (made, mut both) = (plan(&toml), plan(&toml));
            merge(&mut both, json!(given));
            assert_eq!(both, made);
            reached.extend(given.deprecations());
        }
        assert_eq!(reached.len(), ACCEPTED.len());
    }

    #[test]
    fn faults_and_placement_follow_from_the_fields() {
        let old = "plan = { nemesis = ['drop-response'], time_limit_ms = 90000 }";
        let new = plan("nemesis = ['drop-response']\ntime_limit = 90");
        assert_eq!(plan(old), new);
        assert_eq!(new["cluster"]["placement"]["proxy"], true);
    }

    #[test]
    fn a_schedule_and_a_predefined_run_keep_what_they_decide() {
        for decided in ["schedule = ['pause at 1s for 2s']", "named_plan = 'power-loss'"] {
            let fields = "plan = { nemesis = ['kill'], schedule = [] }";
            assert_eq!(plan(&format!("{decided}\n{fields}")), plan(decided));
        }
        let made =
            plan("named_plan = 'power-loss'\nplan = { topic.partitions = 9, budgets.gap_ms = 5 }");
        assert_eq!(json!([made["topic"]["partitions"], made["budgets"]["gap_ms"]]), json!([1, 5]));
    }

    #[test]
    fn what_is_not_harmless_is_refused_for_everybody_with_what_to_use() {
        for (fields, words) in [
            ("cluster.binary = 'server'", "use the setting binary"),
            ("cluster.layout = 'nodes.toml'", "use the setting layout"),
            ("cluster.bootstrap = '127.0.0.1:1'", "use the setting bootstrap_server"),
            ("cluster.own = true", "use the setting i_own_this_cluster"),
            ("cluster.settings = { 'log.dirs' = 'x' }", "use the setting cluster_set"),
            ("cluster = { driver = 'chronik', settings = { a = '1' } }", "environment variable a"),
            ("client.properties = { 'plugin.library.paths' = 'x' }", "use the setting properties"),
            ("client.properties = { 'client.id' = 'env:HOME' }", "use the setting properties"),
            ("client.properties = { 'sasl.password' = 'x' }", "sasl.password is refused"),
            ("topic.configs = { 'a.class' = 'b.C' }", "perjury run --plan"),
            ("topic.topic = '../x'", "letters, digits"),
            ("cluster.described_as = 'staging'", "plan.cluster.described_as is not a key"),
            ("check_options = ['--ignore=lost-write']", "plan.check_options is not a key"),
            ("cluster = ['testbed', 3, 'server']", "plan.cluster is not a key"),
            ("'cluster.nodes' = 1", "is not a key"),
            ("cluster.placement.colour = 1", "plan.cluster.placement.colour is not a key"),
            ("cluster.driver = 1", "plan.cluster.driver: invalid type"),
            ("rate = 'high'", "plan.rate: invalid type"),
            ("client.poll_ms = 999999999", "at most 60000"),
            ("client.poll_records_max = 0", "between 1 and"),
            ("cluster.nodes = 99", "1 to 9 nodes"),
        ] {
            for author in [Author::User, Author::Network] {
                let why = resolved(&format!("[plan]\n{fields}"), author).unwrap_err();
                assert!(why.contains(words), "{fields}: {why}");
            }
        }
        let foreign = "bootstrap_server = '127.0.0.1:1'\nplan.topic.topic = 'orders'";
        assert!(resolved(foreign, Author::User).unwrap_err().contains("use topic_prefix"));
    }
}
