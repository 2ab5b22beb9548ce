//! The resources of this machine that settings and plans use: programs, files, environment variables and addresses.
//!
//! Choosing one of them decides what runs here. So they come from this machine's command line or its `clusters.toml`, never
//! from the network, and a plan from elsewhere is shown before it is run.

use crate::drivers::{Capabilities, NodeSettings};
use crate::plan::RunPlan;
use crate::settings::Settings;
use crate::values::Pair;
use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

/// A resource of this machine or its network that settings refer to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Access {
    /// What it is, such as `program`.
    pub kind: &'static str,
    /// Which one.
    pub what: String,
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.what)
    }
}

impl Access {
    /// What it is, without private text. A server shows its refusals to others than the plan's author.
    pub(crate) fn without_private_text(&self) -> String {
        let Access { kind, what } = self;
        match *kind {
            "program"
            | "file of commands and programs"
            | "compose file"
            | "container"
            | "file of client properties"
            | "cluster at"
            | "faults"
            | "working directory" => self.to_string(),
            "environment variable" | "setting of the nodes" | "client property" => {
                format!("{kind} {}", what.split('=').next().unwrap_or_default())
            }
            _ => (*kind).to_owned(),
        }
    }

    /// A program that is started.
    #[must_use]
    pub fn program(path: &Path) -> Access {
        Access { kind: "program", what: path.display().to_string() }
    }
}

/// Parts of names whose values are places, code or credentials, whatever they look like.
const TELLING: [&str; 22] = [
    "address",
    "callback",
    "class",
    "cmd",
    "command",
    "config",
    "dir",
    "engine",
    "file",
    "host",
    "interceptor",
    "jaas",
    "keytab",
    "library",
    "listener",
    "location",
    "log4j",
    "path",
    "plugin",
    "provider",
    "reporter",
    "url",
];

/// Whether a setting only says how much, how long or which of a few words: its value is a number or plain words, so that it
/// can name no path, no address and no class. Its name is plain, too: in a file of settings, a separator or an escape there
/// would make another setting of it.
fn is_tuning(key: &str, value: &str) -> bool {
    let plain =
        |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_' | ',');
    let is_value = value.parse::<f64>().is_ok() || (!value.is_empty() && value.chars().all(plain));
    let key = key.to_lowercase();
    let is_name = key.chars().all(|c| plain(c) || c == '.');
    is_name && is_value && !TELLING.iter().any(|part| key.contains(part))
}

/// Whether a client property is mere tuning. Security properties never are: they decide which hosts can be reached with which
/// identity.
fn is_client_tuning(key: &str, value: &str) -> bool {
    let secure = ["ssl", "sasl", "security", "https", "oauth", "bootstrap", "broker.list"];
    is_tuning(key, value) && !secure.iter().any(|part| key.contains(part))
}

impl Settings {
    /// The resources of this machine or its network that these settings use, for a cluster of this driver. Nothing is read for
    /// it.
    pub(crate) fn accesses(&self, driver: &str) -> BTreeSet<Access> {
        // A test fails for a new setting that takes text, until it is named here or listed there as harmless.
        let Settings {
            binary,
            layout,
            compose,
            containers,
            command_config,
            bootstrap_server,
            i_own_this_cluster,
            cluster_set,
            properties,
            client_command,
            ..
        } = self;
        let access = |kind, what: &dyn fmt::Display| Access { kind, what: what.to_string() };
        let path = |kind, path: &Option<PathBuf>| path.as_ref().map(|p| access(kind, &p.display()));
        let mut all = BTreeSet::new();
        all.extend(binary.as_deref().map(Access::program));
        all.extend(path("file of commands and programs", layout));
        all.extend(client_command.as_ref().map(crate::library::access));
        all.extend(path("compose file", compose));
        all.extend(containers.iter().flatten().map(|word| access("container", word)));
        all.extend(path("file of client properties", command_config));
        all.extend(bootstrap_server.as_ref().map(|servers| access("cluster at", servers)));
        if *i_own_this_cluster == Some(true) {
            all.insert(access("faults", &"in a cluster that Perjury did not start"));
        }
        for pair in cluster_set.iter().flatten() {
            let kind = match Capabilities::of(driver).node_settings {
                NodeSettings::Properties if is_tuning(&pair.key, pair.value.expose()) => continue,
                NodeSettings::Environment => "environment variable",
                _ => "setting of the nodes",
            };
            all.insert(access(kind, &pair.expose()));
        }
        let telling = |pair: &&Pair| !is_client_tuning(&pair.key, pair.value.expose());
        let telling = properties.iter().flatten().filter(telling);
        all.extend(telling.map(|pair| access("client property", &pair.expose())));
        all
    }
}

impl RunPlan {
    /// The resources of this machine or its network that the plan uses.
    #[must_use]
    pub fn accesses(&self) -> BTreeSet<Access> {
        let mut all = self.settings().accesses(&self.cluster.driver);
        all.extend(self.application.iter().flat_map(crate::described_app::accesses));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(driver: &str, toml: &str) -> Vec<String> {
        let settings: Settings = toml::from_str(toml).unwrap();
        settings.accesses(driver).iter().map(Access::to_string).collect()
    }

    #[test]
    fn whatever_names_a_program_a_file_a_variable_or_an_address_is_an_access() {
        let cases = [
            ("chronik", "binary = \"/bin/bash\"", "program /bin/bash"),
            ("chronik", "layout = \"evil.toml\"", "evil.toml"),
            ("chronik", "cluster_set = { BASH_ENV = \"x\" }", "environment variable BASH_ENV=x"),
            ("chronik", "cluster_set = { LD_PRELOAD = \"x\" }", "LD_PRELOAD"),
            ("tansu", "cluster_set = { storage = \"memory\" }", "storage"),
            ("kafka", "cluster_set = { \"log.dirs\" = \"x\" }", "log.dirs"),
            ("kafka", "cluster_set = { \"a\" = \"1\\nb=2\" }", "setting"),
            ("kafka", "cluster_set = { \"authorizer.class.name\" = \"x\" }", "authorizer"),
            ("attach", "bootstrap_server = \"10.0.0.1:22\"", "10.0.0.1:22"),
            ("attach", "i_own_this_cluster = true", "faults"),
            ("containers", "compose = \"/tmp/any.yaml\"", "/tmp/any.yaml"),
            ("containers", "containers = [\"database\"]", "database"),
            ("testbed", "command_config = \"/etc/shadow\"", "/etc/shadow"),
            ("testbed", "properties = { \"client.id\" = \"env:HOME\" }", "env:HOME"),
            ("testbed", "properties = { \"plugin.library.paths\" = \"x\" }", "plugin"),
            ("testbed", "properties = { \"sasl.kerberos.kinit.cmd\" = \"id\" }", "kinit"),
            ("testbed", "properties = { \"enable.ssl.certificate.verification\" = false }", "ssl"),
        ];
        for (driver, toml, expected) in cases {
            let found = named(driver, toml);
            assert!(found.len() == 1 && found[0].contains(expected), "{toml}: {found:?}");
        }
    }

    #[test]
    fn every_setting_that_takes_text_is_an_access_also_in_a_plan_or_is_known_to_be_harmless() {
        use crate::{Author, Clusters};
        use clap::Args as _;
        // These are names and choices, which `resolve` checks, and properties of the topic.
        let harmless = "app budget bugs client client_version cluster cluster_version fault_set like_topic nemesis schedule \
                        topic_prefix topic_set transaction_mix upgrade_to";
        let command = Settings::augment_args(clap::Command::new("run"));
        let mut accesses = 0;
        for option in command.get_arguments() {
            let name = option.get_long().map_or("-X".to_owned(), |long| format!("--{long}"));
            let Ok(given) = command.clone().try_get_matches_from(["run", &name, "a=/b"]) else {
                continue;
            };
            let settings: Settings = clap::FromArgMatches::from_arg_matches(&given).unwrap();
            let is_harmless = harmless.split(' ').any(|one| option.get_id() == one);
            assert_eq!(settings.accesses("kafka").is_empty(), is_harmless, "{name}");
            accesses += usize::from(!is_harmless);
        }
        let mut plan = Settings::default()
            .resolve(None, 1, Clusters::default().for_author(Author::User))
            .unwrap();
        let (path, table) = (
            Some(PathBuf::from("/b")),
            std::collections::BTreeMap::from([("a".to_owned(), "/b".to_owned())]),
        );
        let (cluster, client) = (&mut plan.cluster, &mut plan.worker.client);
        (cluster.binary, cluster.layout, cluster.compose) =
            (path.clone(), path.clone(), path.clone());
        (cluster.containers, cluster.bootstrap) = (vec!["a".into()], Some("a".into()));
        (cluster.settings, client.properties) = (table.clone().into(), table.into());
        let start = perjury_worker::driver::Start::Command("a".into());
        client.library = Some(perjury_worker::driver::Library {
            start,
            file: path,
            properties: Default::default(),
        });
        assert_eq!(plan.accesses().len(), accesses);
    }

    #[test]
    fn what_only_tunes_is_no_access() {
        let tuned = "nodes = 5\nbugs = [\"ack-before-replication\"]\nacks = \"1\"\nown_disk = 64\n\
                     cluster_set = { \"log.retention.ms\" = 4000, \"log.cleanup.policy\" = \"compact,delete\" }\n\
                     properties = { \"linger.ms\" = 5, \"compression.type\" = \"zstd\" }";
        assert_eq!(named("kafka", tuned), Vec::<String>::new());
    }

    #[test]
    fn the_name_of_a_setting_hides_no_other_setting() {
        for key in ["a\rlog.d\\u0069rs:/etc\rb", "log.d\\irs", "a:/etc/b", "a\t/etc/b"] {
            assert!(!is_tuning(key, "1"), "{key:?}");
        }
    }
}
