//! Records the source of each setting that promises depend on. A plan is the same whether a setting came from an option, a
//! property or a file.

use crate::settings::Settings;
use perjury_history::Configuration;
use perjury_worker::properties;
use std::collections::BTreeMap;

/// The settings of ours that are fields of a [`Configuration`], with the names of those.
const FIELDS: [(&str, &str); 7] = [
    ("acks", "acks"),
    ("idempotence", "idempotence"),
    ("isolation_level", "isolation_level"),
    ("send_timeout", "delivery_timeout_ms"),
    ("replication_factor", "replication_factor"),
    ("min_insync_replicas", "min_insync_replicas"),
    ("unclean_leader_election", "unclean_leader_election"),
];

/// The settings of a topic that decide the contract, and so have fields of their own.
pub(crate) const OF_CONTRACT: [&str; 2] = ["min.insync.replicas", "unclean.leader.election.enable"];

impl Settings {
    /// By which option each field of the configuration is given, if it is.
    pub(crate) fn sources(&self) -> BTreeMap<String, String> {
        let pairs =
            self.properties.iter().flatten().map(|p| (p.key.clone(), p.value.expose().clone()));
        let of_file =
            self.command_config.as_deref().and_then(|path| properties::of_file(path).ok());
        let given = properties::of_options(&pairs.collect::<Vec<_>>()).ok();
        let mut config = Configuration::default();
        // Resolving the plan refuses what is wrong with them; most of the others decide nothing.
        for (all, option) in [(of_file, "--command-config"), (given, "-X")] {
            for (name, value) in all.unwrap_or_default().properties {
                let value = properties::resolve(&name, &value).unwrap_or(value);
                let _ = config.set(&name, &value, &format!("{name} by {option}"));
            }
        }
        // As in Kafka, a topic's own setting overrides that of the brokers.
        for (all, option) in
            [(&self.cluster_set, "--cluster-set"), (&self.topic_set, "--topic-set")]
        {
            for pair in all.iter().flatten().filter(|pair| OF_CONTRACT.contains(&&*pair.key)) {
                let source = format!("{} by {option}", pair.key);
                let _ = config.set(&pair.key, pair.value.expose(), &source);
            }
        }
        let names = self.names();
        for (name, field) in FIELDS.into_iter().filter(|(name, _)| names.iter().any(|n| n == name))
        {
            config.sources.insert(field.into(), format!("option --{}", name.replace('_', "-")));
        }
        config.sources
    }
}

#[cfg(test)]
mod tests {
    use crate::clusters::{Author, Clusters};
    use crate::settings::Settings;

    #[test]
    fn the_header_tells_an_option_from_a_property_from_a_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("client.properties");
        std::fs::write(&file, "acks=1\nretries=3\ndelivery.timeout.ms=9000\n").unwrap();
        let toml = format!(
            "command_config = {file:?}\nisolation_level = 'read_uncommitted'\nproperties = {{ retries = 0 }}\n\
             cluster_set = {{ 'min.insync.replicas' = 1, 'unclean.leader.election.enable' = false }}\n\
             topic_set = {{ 'unclean.leader.election.enable' = true }}"
        );
        let settings: Settings = toml::from_str(&toml).unwrap();
        let plan = settings.resolve(None, 1, Clusters::default().for_author(Author::User)).unwrap();
        let sources = plan.configuration().sources;
        for (field, source) in [
            ("acks", "acks by --command-config"),
            ("delivery_timeout_ms", "message.timeout.ms by --command-config"),
            ("retries", "retries by -X"),
            ("isolation_level", "option --isolation-level"),
            ("min_insync_replicas", "min.insync.replicas by --cluster-set"),
            ("unclean_leader_election", "unclean.leader.election.enable by --topic-set"),
            ("auto_commit", "Perjury's default"),
        ] {
            assert_eq!(sources[field], source);
        }
    }
}
