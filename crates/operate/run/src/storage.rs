//! Where the brokers of a plan keep their logs: in one or several directories, and in remote storage.

use crate::plan::{ClusterPlan, RunPlan};
use perjury_cluster::drivers::kafka::{self, REMOTE_STORAGE};
use perjury_cluster::environment::LOG_DIRS_MAX;
use perjury_cluster::{KafkaStorage, NodeCapabilities};
use perjury_history::Maintenance;
use perjury_worker::plan::Action;

impl ClusterPlan {
    /// That of the Apache Kafka that Perjury starts.
    pub(crate) fn storage(&self) -> Option<KafkaStorage> {
        self.capabilities().has_kafka_internals.then(|| KafkaStorage {
            is_tiered: kafka::is_tiered(self.settings.expose()),
            has_several_dirs: self.log_dirs > Some(1),
        })
    }

    /// Whether Perjury gives its brokers remote storage.
    #[must_use]
    pub fn is_tiered(&self) -> bool {
        self.storage().is_some_and(|storage| storage.is_tiered)
    }

    /// Whether it is Apache Kafka with the remote storage and the log directories that this action needs.
    #[must_use]
    pub fn has_storage_for(&self, action: Action) -> bool {
        self.storage().is_some_and(|storage| match action {
            Action::Fault(kind) => {
                NodeCapabilities { kafka: Some(storage), ..NodeCapabilities::default() }
                    .allow(kind)
                    .is_ok()
            }
            Action::Maintenance(what) => {
                what != Maintenance::MoveLogDir || storage.why_logs_stay_in_place().is_none()
            }
        })
    }

    pub(crate) fn validate_storage(&self) -> Result<(), String> {
        match self.log_dirs {
            Some(_) if self.capabilities().is_embedded => Err(
                "the embedded cluster has no log directories to choose from: give --cluster kafka"
                    .into(),
            ),
            Some(_) if self.storage().is_none() => {
                Err("--log-dirs works only with --cluster kafka".into())
            }
            Some(count) if !(1..=LOG_DIRS_MAX).contains(&count) => {
                Err(format!("--log-dirs must be between 1 and {LOG_DIRS_MAX}"))
            }
            // The plugin is that of one release.
            _ if self.is_tiered() && self.upgrade_to.is_some() => {
                Err("--tiered-storage does not work with --upgrade-to".into())
            }
            _ => Ok(()),
        }
    }
}

impl RunPlan {
    pub(crate) fn validate_tiers(&self) -> Result<(), String> {
        let has_store = self.cluster.settings.expose().contains_key(REMOTE_STORAGE);
        let why = match self.cluster.capabilities() {
            _ if !self.worker.topic.is_tiered() => return Ok(()),
            can if can.is_embedded => {
                "the embedded cluster has no tiered storage: give --cluster kafka"
            }
            can if can.has_kafka_internals && !has_store => {
                "a tiered topic needs brokers with remote storage: give --tiered-storage"
            }
            _ => return Ok(()),
        };
        Err(why.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use crate::{Author, Clusters, RunPlan, Settings, command_line};

    fn plan(settings: &str) -> Result<RunPlan, String> {
        let settings: Settings = toml::from_str(settings).unwrap();
        settings.resolve(None, 1, Clusters::default().for_author(Author::User))
    }

    #[test]
    fn logs_stay_in_place_under_the_plugin_that_would_lose_their_segments() {
        use perjury_history::Maintenance;
        use perjury_worker::plan::{Action, FaultType};
        for is_tiered in [false, true] {
            let settings = format!("cluster = 'kafka'\nlog_dirs = 2\ntiered_storage = {is_tiered}");
            let cluster = plan(&settings).unwrap().cluster;
            for action in [
                Action::Fault(FaultType::LogDirFailure),
                Action::Maintenance(Maintenance::MoveLogDir),
            ] {
                assert_eq!(cluster.has_storage_for(action), !is_tiered, "{action}");
            }
        }
    }

    #[test]
    fn what_a_cluster_lacks_is_refused_with_the_option_that_helps() {
        for (settings, hint) in [
            ("tiered_storage = true", "the embedded cluster has no tiered storage"),
            ("log_dirs = 2", "the embedded cluster has no log directories"),
            ("cluster = 'kafka'\nlog_dirs = 0", "between 1 and 8"),
            ("cluster = 'kafka'\nnemesis = ['move-log-dir']", "--log-dirs 2"),
            (
                "cluster = 'kafka'\nnemesis = ['move-log-dir']\nlog_dirs = 2\ntiered_storage = true",
                "LocalTieredStorage",
            ),
            (
                "cluster = 'kafka'\ntopic_set = { 'remote.storage.enable' = true }",
                "--tiered-storage",
            ),
            (
                "cluster = 'kafka'\ntiered_storage = true\nworkload = 'compacted'",
                "compacted topics",
            ),
            ("workload = 'txn'\nproducer_epoch = 32000", "give --cluster kafka"),
            ("cluster = 'kafka'\nproducer_epoch = 32000", "txn, exactly-once or fencing"),
            ("cluster = 'kafka'\nworkload = 'txn'\nproducer_epoch = 32767", "between 2 and 32766"),
            ("first_offset = 9", "give --cluster kafka"),
            ("cluster = 'kafka'\nfirst_offset = -1", "between 0 and"),
            ("cluster = 'kafka'\nfirst_offset = 9\nlog_dirs = 2", "with --log-dirs"),
            ("cluster = 'kafka'\nfirst_offset = 9\ntiered_storage = true", "with --tiered-storage"),
            ("cluster = 'kafka'\nfirst_offset = 9\nnodes = 4", "raise --replication-factor"),
            ("cluster = 'kafka'\nfirst_offset = 9\nworkload = 'admin'", "--workload admin"),
            ("destructive_admin = true", "only with --workload admin"),
            ("varied_records = true\nworkload = 'compacted'", "need their keys"),
            ("varied_records = true\nclient = 'java'", "only with librdkafka"),
        ] {
            assert!(plan(settings).unwrap_err().contains(hint), "{settings}");
        }
    }

    #[test]
    fn a_tiered_topic_keeps_the_users_settings_and_its_command_repeats_it() {
        let settings = "cluster = 'kafka'\ntiered_storage = true\nlog_dirs = 2\ntopic_set = { 'segment.ms' = 7 }";
        let plan = plan(settings).unwrap();
        assert!(plan.cluster.is_tiered() && plan.worker.topic.is_tiered());
        assert_eq!(plan.worker.topic.configs["segment.ms"], "7");
        let command = command_line(&plan, &Clusters::default()).unwrap();
        assert!(command.contains("remote.storage.enable=true") && command.contains("--log-dirs 2"));
    }
}
