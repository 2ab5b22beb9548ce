//! The plan of an application: from the command line, or from this machine's `applications.toml` beside its `clusters.toml`.
//!
//! ```toml
//! [invoicing]
//! run = "python consumer.py"
//! input = ["orders"]
//! effects = ["topic:invoices"]
//! ```

use crate::access::Access;
use crate::clusters::{Clusters, ResolveContext};
use crate::plan::RunPlan;
use crate::settings::Settings;
use crate::values::Pair;
use perjury_app::{AppPlan, Source};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The settings that have a meaning beside an application.
const BESIDE: [&str; 7] = [
    "app",
    "label",
    "cluster",
    "cluster_version",
    "cluster_set",
    "formation_time_limit",
    "fail_fast",
];

/// How a broker is set for an application. Topics are created on demand, as in Apache Kafka.
pub(crate) fn broker_settings(app: &AppPlan) -> BTreeMap<String, String> {
    let all = [
        ("auto.create.topics.enable", "true".to_owned()),
        ("num.partitions", app.partitions().to_string()),
    ];
    all.map(|(key, value)| (key.to_owned(), value)).into()
}

/// What an application's plan starts and reads on this machine.
pub(crate) fn accesses(app: &AppPlan) -> BTreeSet<Access> {
    let access = |kind, what: &str| Access { kind, what: what.to_owned() };
    let path = |kind, path: &Path| access(kind, &path.display().to_string());
    let effects = app.effects.iter().chain(&app.state).filter_map(|source| match source {
        Source::Topic(_) => None,
        Source::File(file) => Some(access("file", file.expose())),
        Source::Command(command) => Some(access("command", command.expose())),
    });
    let commands = [&app.run]
        .into_iter()
        .chain(&app.reset)
        .chain(&app.feed)
        .map(|command| access("command", command.expose()));
    let samples = app.samples.iter().chain(&app.attach).map(|file| path("file", file));
    let directory = app.directory.iter().map(|directory| path("working directory", directory));
    let schemas = app.schema.iter().map(|schema| access("file", schema));
    let services = app.downstream.iter().map(|service| access("address", service));
    commands.chain(schemas).chain(services).chain(effects).chain(samples).chain(directory).collect()
}

impl Clusters {
    fn applications_path(&self) -> PathBuf {
        self.path().with_file_name("applications.toml")
    }

    fn applications(&self) -> Result<BTreeMap<String, AppPlan>, String> {
        if self.path().as_os_str().is_empty() {
            return Err("it has no configuration".into());
        }
        let text = perjury_platform::text::read(&self.applications_path())
            .map_err(|error| error.to_string())?;
        // The parser's own message quotes the line, and a command may hold a password.
        toml::from_str(&text).map_err(|error| error.message().to_owned())
    }

    /// The names of the applications that this machine describes.
    #[must_use]
    pub fn application_names(&self) -> Vec<String> {
        self.applications().unwrap_or_default().into_keys().collect()
    }

    /// The application that this machine describes under a name.
    pub(crate) fn application(&self, name: &str) -> Result<AppPlan, String> {
        let path = self.applications_path();
        let failed = |why: &dyn std::fmt::Display| {
            format!(
                "there is no application {name:?} in {} on the machine that executes the runs: {why}",
                path.display()
            )
        };
        let mut all = self.applications().map_err(|why| failed(&why))?;
        let known = format!("it describes {}", all.keys().cloned().collect::<Vec<_>>().join(", "));
        let app = all.remove(name).ok_or_else(|| failed(&known))?;
        let file = std::path::absolute(&path).map_err(|error| failed(&error))?;
        let folder = file.parent().unwrap_or(&file);
        let directory =
            app.directory.as_ref().map_or_else(|| folder.to_owned(), |own| folder.join(own));
        Ok(AppPlan { directory: Some(directory), described_as: Some(name.to_owned()), ..app })
    }
}

impl Settings {
    /// The plan that tests an application on the cluster of these settings.
    ///
    /// # Errors
    /// A message with the invalid setting and its allowed values.
    pub fn resolve_for(
        &self,
        app: AppPlan,
        name: Option<&str>,
        seed: u64,
        asked: ResolveContext<'_>,
    ) -> Result<RunPlan, String> {
        if let Some(other) = self.names().iter().find(|name| !BESIDE.contains(&name.as_str())) {
            return Err(format!(
                "{other} has no meaning for an application; only the cluster, its version and its settings have"
            ));
        }
        app.validate()?;
        if !crate::Capabilities::of(self.cluster_meant()).is_known {
            return Err("each trial of an application needs a cluster of its own: give --cluster testbed or kafka".into());
        }
        let own = self.cluster_set.iter().flatten().cloned();
        let settings = Settings {
            app: None,
            nodes: Some(1),
            // Each trial puts a proxy of its own in front of its cluster.
            network: Some(crate::Network::Direct),
            nemesis: Some(vec!["none".into()]),
            cluster_set: Some(Pair::all(&broker_settings(&app)).into_iter().chain(own).collect()),
            ..self.clone()
        };
        let usual = app.described_as.clone().unwrap_or_else(|| "application".into());
        let plan = settings.resolve(Some(name.unwrap_or(&usual)), seed, asked)?;
        Ok(RunPlan { application: Some(app), ..plan })
    }
}
