//! Turns the table `plan = {…}`, which plan files could have up to release 0.6.0, into settings. Its keys were fields of `plan.json`.

use super::Settings;
use serde_json::{Map, Value, json};

/// The key of the table.
pub(super) const KEY: &str = "plan";

/// The fields that a plan file may still have, since the manual of 0.6.0 knew no other way to set them.
const STILL_READ: [&str; 4] =
    ["client.poll_ms", "client.poll_records_max", "topic.configs", "transaction_timeout_ms"];

/// The fields with the settings that take the same values. Any other field of `client`, `cluster` and `topic` has the name of its
/// setting, and so has any other field at the top.
const RENAMED: [(&str, &str); 21] = [
    ("budgets", "budget"),
    ("client.poll_ms", "poll_timeout"),
    ("client.poll_records_max", "max_poll_records"),
    ("client.send_timeout_ms", "send_timeout"),
    ("cluster.bootstrap", "bootstrap_server"),
    ("cluster.driver", "cluster"),
    ("cluster.formation_limit_ms", "formation_time_limit"),
    ("cluster.own", "i_own_this_cluster"),
    ("cluster.settings", "cluster_set"),
    ("cluster.version", "cluster_version"),
    ("disarmed", "disarm"),
    ("fault_duration_ms", "fault_duration"),
    ("fault_settings", "fault_set"),
    ("final_time_limit_ms", "final_time_limit"),
    ("nemesis_interval_ms", "nemesis_interval"),
    ("recovery_limit_ms", "recovery_time_limit"),
    ("scenario", "named_plan"),
    ("targets", "target"),
    ("time_limit_ms", "time_limit"),
    ("topic.configs", "topic_set"),
    ("transaction_timeout_ms", "transaction_timeout"),
];

/// The fields whose successors mean something else, so that only their author can rewrite them.
const UNLIKE: [(&str, &str); 4] = [
    ("cluster.placement", "network, own_disk and own_clock"),
    ("name", "label"),
    ("seed", "seeds"),
    ("topic.topic", "topic_prefix"),
];

/// The fields by their paths.
fn fields(table: &Map<String, Value>) -> Vec<(String, &Value)> {
    let mut all = Vec::new();
    for (key, value) in table {
        match value.as_object().filter(|_| ["client", "cluster", "topic"].contains(&key.as_str())) {
            Some(inner) => all.extend(inner.iter().map(|(name, it)| (format!("{key}.{name}"), it))),
            None => all.push((key.clone(), value)),
        }
    }
    all
}

fn successor(path: &str) -> &str {
    match RENAMED.iter().chain(&UNLIKE).find(|(field, _)| *field == path) {
        Some((_, setting)) => setting,
        None => path.rsplit('.').next().unwrap_or(path),
    }
}

fn refusal(paths: &[String]) -> String {
    let advice = paths.iter().map(|path| format!("{} instead of plan.{path}", successor(path)));
    format!("the table plan has been removed: set {}", Vec::from_iter(advice).join("; "))
}

impl Settings {
    /// The settings that say the same as the table `plan` of an earlier release's plan file.
    ///
    /// # Errors
    /// If a value is invalid, or no setting says the same.
    pub fn of_plan_table(table: &Map<String, Value>) -> Result<Settings, String> {
        let mut settings = Map::new();
        for (path, value) in fields(table) {
            if UNLIKE.iter().any(|(field, _)| *field == path) {
                return Err(refusal(&[path]));
            }
            let is_time = path.ends_with("_ms");
            let value = if is_time { json!(format!("{value}ms")) } else { value.clone() };
            settings.insert(successor(&path).to_owned(), value);
        }
        serde_json::from_value(settings.into()).map_err(|why| format!("plan: {why}"))
    }
}

/// The table in a user's plan file.
pub(super) fn read(table: &Map<String, Value>) -> Result<Settings, String> {
    let mut paths = Vec::from_iter(fields(table).into_iter().map(|(path, _)| path));
    paths.retain(|path| !STILL_READ.contains(&path.as_str()));
    if paths.is_empty() { Settings::of_plan_table(table) } else { Err(refusal(&paths)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::{Author, Clusters};

    fn settings(text: &str) -> Result<Settings, String> {
        toml::from_str(text).map_err(|error| error.to_string())
    }

    #[test]
    fn the_settings_of_a_table_give_a_plan_with_its_fields() {
        let table = r#"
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
            [client]
            acks = "1"
            idempotence = false
            isolation_level = "read_committed"
            send_timeout_ms = 3
            poll_ms = 4
            poll_records_max = 5
            properties = { "linger.ms" = "6" }
            [topic]
            partitions = 7
            replication_factor = 5
            min_insync_replicas = 4
            unclean_leader_election = true
            configs = { "message.timestamp.type" = "LogAppendTime" }
            [cluster]
            driver = "kafka"
            version = "3.9.1"
            nodes = 5
            formation_limit_ms = 8
            settings = { "log.retention.ms" = "9" }
        "#;
        let table: Map<String, Value> = toml::from_str(table).unwrap();
        let clusters = Clusters::default();
        let settings = Settings::of_plan_table(&table).unwrap();
        let plan = json!(settings.resolve(None, 1, clusters.for_author(Author::User)).unwrap());
        let mut both = plan.clone();
        super::super::merge(&mut both, table.into());
        assert_eq!(both, plan);
    }

    #[test]
    fn a_plan_file_keeps_only_the_fields_that_had_no_setting() {
        let old = "rate = 5\nplan = { transaction_timeout_ms = 7000, client.poll_ms = 4, client.poll_records_max = 5, topic.configs.a = 'b' }";
        let new = "rate = 5\ntransaction_timeout = 7\npoll_timeout = '4ms'\nmax_poll_records = 5\ntopic_set.a = 'b'";
        assert_eq!(settings(old).unwrap(), settings(new).unwrap());

        let old = "plan = { seed = 1, time_limit_ms = 5, client = { acks = '1', poll_ms = 4 }, cluster.binary = 'x' }";
        let why = settings(old).unwrap_err();
        for advice in [
            "seeds instead of plan.seed",
            "time_limit instead of plan.time_limit_ms",
            "acks instead of plan.client.acks",
            "binary instead of plan.cluster.binary",
        ] {
            assert!(why.contains(advice), "{why}");
        }
    }
}
