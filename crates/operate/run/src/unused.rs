//! Settings that were given, and that the plan has no use for.
//!
//! One that describes another cluster than the one that would run is refused, since the verdict would be about the wrong system. The
//! others get a warning.

use crate::drivers::NodeSettings;
use crate::plan::{ClusterPlan, RunPlan};
use crate::settings::Settings;
use perjury_cluster::faults::describe;
use perjury_worker::plan::{FaultType, Shape, WorkerPlan};

impl Settings {
    /// Refuses a setting that asks for another cluster than this one.
    pub(crate) fn refuse_other_cluster(&self, cluster: &ClusterPlan) -> Result<(), String> {
        let can = cluster.capabilities();
        let tested = if can.is_embedded {
            "the embedded cluster".to_owned()
        } else if can.takes_addresses {
            "the running cluster as it is".to_owned()
        } else {
            format!("--cluster {}", cluster.driver)
        };
        let refused = |option: String, remedy: &str| {
            Err(format!("{option} would have no effect, since this tests {tested}: {remedy}"))
        };
        if let Some(version) = self.cluster_version.as_ref().filter(|_| !can.has_releases) {
            let kafka = format!(
                "give --cluster kafka --cluster-version {version} to start that release of Apache Kafka"
            );
            let remedy = if can.is_embedded { kafka } else { format!("leave it out, or {kafka}") };
            return refused(format!("--cluster-version {version}"), &remedy);
        }
        if let Some(layout) = &self.layout
            && !can.takes_layout
        {
            return refused(
                format!("--layout {}", layout.display()),
                "give --cluster command to start the layout's brokers",
            );
        }
        if self.profile.is_some() && !can.has_profiles {
            return refused("--profile".into(), "give --cluster chronik, and no --layout");
        }
        let reaches_brokers = |name: &str| match can.node_settings {
            NodeSettings::Properties | NodeSettings::Environment => true,
            NodeSettings::Only(names) => names.contains(&name),
        };
        let mut names = self.cluster_set.iter().flatten().map(|pair| pair.key.as_str());
        match names.find(|name| !reaches_brokers(name) && !self.passes_to_topic(name)) {
            Some(name) => refused(
                format!("--cluster-set {name}"),
                "set it on the brokers yourself, or give --topic-set for a setting of the topic",
            ),
            None => Ok(()),
        }
    }

    /// A sentence for each other setting without an effect on this plan.
    pub(crate) fn without_effect(&self, plan: &RunPlan) -> Vec<String> {
        let given = self.names();
        let all = of_cluster(&plan.cluster)
            .into_iter()
            .chain(of_clients(&plan.worker))
            .chain(of_raw_requests(&plan.worker));
        // An audit begins with an empty schedule, and adds its faults later.
        let has_all_faults = self.schedule.as_ref().is_none_or(|faults| !faults.is_empty());
        let unused = all
            .chain(self.of_faults(&plan.worker).into_iter().filter(|_| has_all_faults))
            .filter(|one| one.applies && given.iter().any(|name| name == one.setting))
            .map(|one| format!("--{} has no effect: {}", one.setting.replace('_', "-"), one.why));
        let keys = self.fault_set.iter().flatten().map(|pair| pair.key.replace('_', "-"));
        let kinds = plan.worker.fault_kinds();
        let unread = keys
            .filter(|key| has_all_faults && !kinds.iter().any(|kind| reads(*kind, key)))
            .map(|key| format!("--fault-set {key} has no effect: no fault of this run uses it"));
        unused.chain(unread).collect()
    }

    fn of_faults(&self, worker: &WorkerPlan) -> Vec<Unused> {
        let timing = ["nemesis_interval", "fault_duration"];
        if worker.nemesis.is_empty() && worker.schedule.is_empty() {
            let why = "this run injects no faults; name some with --faults";
            let settings = timing.into_iter().chain(["target", "disarm"]);
            return settings.map(|setting| unused(setting, true, why)).collect();
        }
        let why = "--schedule gives each fault its own times";
        timing.map(|setting| unused(setting, self.schedule.is_some(), why)).into()
    }
}

/// A setting that has no effect if the condition applies.
struct Unused {
    setting: &'static str,
    applies: bool,
    why: &'static str,
}

fn unused(setting: &'static str, applies: bool, why: &'static str) -> Unused {
    Unused { setting, applies, why }
}

fn of_cluster(cluster: &ClusterPlan) -> [Unused; 5] {
    const ONLY_STARTED: &str = "it serves only brokers whose processes Perjury starts";
    let is_external = cluster.outlives_runs() || cluster.is_found();
    [
        unused(
            "nodes",
            cluster.capabilities().has_own_size,
            "the cluster has the brokers that it has",
        ),
        unused("own_disk", is_external, ONLY_STARTED),
        unused("own_clock", is_external, ONLY_STARTED),
        unused(
            "i_own_this_cluster",
            !is_external,
            "Perjury starts this cluster itself; -b names a running one",
        ),
        unused(
            "topic_prefix",
            cluster.topic_prefix.is_none(),
            "Perjury starts an empty cluster; -b names a running one",
        ),
    ]
}

fn of_raw_requests(worker: &WorkerPlan) -> impl Iterator<Item = Unused> {
    const DRAWN: &str = "acks burst disarm fault_duration first_offset idempotence isolation_level key_dist nemesis_interval partitions rate \
                         record_size send_timeout shape target tiered_storage topic_set transaction_timeout varied_records";
    let applies = worker.workload.sends_raw_requests();
    DRAWN.split(' ').map(move |setting| {
        unused(
            setting,
            applies,
            "the workload protocol chooses its requests, topics and restarts itself",
        )
    })
}

fn of_clients(worker: &WorkerPlan) -> [Unused; 3] {
    let only_sends = !worker.workload.describe().mixes_polls;
    [
        unused("poll_ratio", only_sends, "this workload does not mix polls with its sends"),
        unused("burst", worker.shape == Shape::OneByOne, "clients send their records one by one"),
        unused(
            "transaction_mix",
            !worker.has_transactions(),
            "this run has no transactions; give --workload txn",
        ),
    ]
}

/// Whether a fault reads this key of `--fault-set`.
fn reads(kind: FaultType, key: &str) -> bool {
    let is_read_by = |kind: FaultType| describe(kind).settings.contains(&key);
    // The other keys, such as `recover-ms`, are about the whole schedule.
    is_read_by(kind) || !FaultType::injectable().any(is_read_by)
}

#[cfg(test)]
mod tests {
    use crate::{Author, Clusters, RunPlan, Settings, warnings};

    const RUNNING: &str = "bootstrap_server = '127.0.0.1:1'\n";

    fn plan(settings: &str) -> Result<RunPlan, String> {
        let settings: Settings = toml::from_str(settings).unwrap();
        settings.resolve(None, 1, Clusters::default().for_author(Author::User))
    }

    #[test]
    fn a_setting_of_another_cluster_is_refused_with_the_right_command() {
        for (settings, remedy) in [
            ("cluster_version = '3.9.1'", "give --cluster kafka --cluster-version 3.9.1"),
            (&format!("{RUNNING}cluster_version = '3.9.1'"), "leave it out"),
            ("layout = 'brokers.toml'", "give --cluster command"),
            ("cluster = 'kafka'\nlayout = 'brokers.toml'", "give --cluster command"),
            ("profile = 'files'", "give --cluster chronik"),
            (&format!("{RUNNING}cluster_set = {{ 'num.io.threads' = 4 }}"), "--topic-set"),
        ] {
            let refusal = plan(settings).unwrap_err();
            assert!(refusal.contains(remedy), "{settings}: {refusal}");
        }
        let of_topic = plan(&format!("{RUNNING}cluster_set = {{ 'min.insync.replicas' = 1 }}"));
        assert_eq!(of_topic.unwrap().worker.topic.min_insync_replicas, 1);
    }

    #[test]
    fn any_other_setting_without_an_effect_gets_a_warning() {
        for (settings, option) in [
            (&*format!("{RUNNING}nodes = 5"), "--nodes"),
            (&format!("{RUNNING}own_clock = true"), "--own-clock"),
            (&format!("{RUNNING}target = ['leader']"), "--target"),
            ("topic_prefix = 'mine'", "--topic-prefix"),
            ("i_own_this_cluster = true", "--i-own-this-cluster"),
            ("schedule = ['kill at 1s for 1s']\nfault_duration = '5s'", "--fault-duration"),
            ("fault_set = { loss-percent = 5 }", "--fault-set loss-percent"),
            ("transaction_mix = { steps_max = 2 }", "--transaction-mix"),
            ("shape = 'one-by-one'\nburst = 9", "--burst"),
        ] {
            let said = warnings(&plan(settings).unwrap());
            assert!(
                said.len() == 1 && said[0].starts_with(&format!("{option} has no effect: ")),
                "{said:?}"
            );
        }
        let used = "nemesis = ['delay']\nfault_set = { delay-ms = 5 }\ntarget = ['leader']\nnodes = 5\nburst = 9";
        assert_eq!(warnings(&plan(used).unwrap()), [""; 0]);
    }
}
