//! The named clusters of this machine: `clusters.toml`, written by its administrator.
//!
//! ```toml
//! [staging]
//! cluster = "attach"
//! bootstrap_server = "broker-1:9092,broker-2:9092"
//! command_config = "staging.properties"
//!
//! [chronik]
//! cluster = "chronik"
//! binary = "/opt/chronik/chronik-server"
//! ```

use crate::access::Access;
use crate::drivers::DRIVERS;
use crate::plan::RunPlan;
use crate::settings::Settings;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

/// The environment variable that overrides the file's path.
const VARIABLE: &str = "PERJURY_CLUSTERS";

/// Why the clusters of this machine cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("cannot read this machine's clusters from {}: {why}", path.display())]
pub struct ClustersError {
    /// The file.
    pub path: PathBuf,
    /// The reason.
    pub why: String,
}

/// The clusters that this machine describes.
#[derive(Debug, Clone, Default)]
pub struct Clusters {
    path: PathBuf,
    described: BTreeMap<String, Settings>,
}

/// Who wrote the settings of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Author {
    /// The user of this machine, who may start any program anyway.
    User,
    /// A client of the server: programs, files, environment variables and addresses come only from [`Clusters`].
    Network,
}

/// Where settings are resolved, and for whom.
#[derive(Debug, Clone, Copy)]
pub struct ResolveContext<'a> {
    /// The clusters of this machine.
    pub clusters: &'a Clusters,
    /// Who wrote the settings.
    pub author: Author,
}

impl Clusters {
    /// The clusters of this machine: the file in `PERJURY_CLUSTERS`, or `perjury/clusters.toml` in the user's
    /// configuration folder. Without such a file there are none.
    ///
    /// # Errors
    /// [`ClustersError`] when the file exists but is invalid, or when the variable points to no file.
    pub fn of_this_machine() -> Result<Clusters, ClustersError> {
        let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        if let Some(path) = variable(VARIABLE) {
            return Clusters::read(Path::new(&path));
        }
        let home = || variable("HOME").map(|home| Path::new(&home).join(".config"));
        let Some(folder) = variable("XDG_CONFIG_HOME").map(PathBuf::from).or_else(home) else {
            return Ok(Clusters::default());
        };
        let path = folder.join("perjury").join("clusters.toml");
        if path.exists() { Clusters::read(&path) } else { Ok(Clusters::none_in(path)) }
    }

    /// None yet, in a file that is not there.
    pub(crate) fn none_in(path: PathBuf) -> Clusters {
        Clusters { path, ..Clusters::default() }
    }

    /// Reads such a file. Paths in it are relative to its folder.
    ///
    /// # Errors
    /// [`ClustersError`], which names what is wrong.
    pub fn read(path: &Path) -> Result<Clusters, ClustersError> {
        let failed = |why: String| ClustersError { path: path.to_owned(), why };
        let to_error = |error: io::Error| failed(error.to_string());
        let text = perjury_platform::text::read(path).map_err(to_error)?;
        let mut described: BTreeMap<String, Settings> =
            toml::from_str(&text).map_err(|error| failed(error.to_string()))?;
        let folder = std::path::absolute(path).map_err(to_error)?;
        let folder = folder.parent().unwrap_or(Path::new("/"));
        for (name, settings) in &mut described {
            if DRIVERS.contains(&name.as_str()) && settings.cluster.as_ref() != Some(name) {
                return Err(failed(format!(
                    "{name} is the name of a kind of cluster: choose another"
                )));
            }
            let driver = settings.cluster_meant().to_owned();
            if !DRIVERS.contains(&driver.as_str()) {
                let all = DRIVERS.join(", ");
                return Err(failed(format!(
                    "{name}: cluster must be one of {all}, not {driver:?}"
                )));
            }
            settings.cluster = Some(driver);
            for named in [
                &mut settings.binary,
                &mut settings.layout,
                &mut settings.compose,
                &mut settings.command_config,
            ] {
                *named = named.take().map(|file| folder.join(file));
            }
        }
        Ok(Clusters { path: path.to_owned(), described })
    }

    /// A context that resolves this author's settings against these clusters.
    #[must_use]
    pub fn for_author(&self, author: Author) -> ResolveContext<'_> {
        ResolveContext { clusters: self, author }
    }

    /// Their names, each with its kind.
    pub fn kinds(&self) -> impl Iterator<Item = (&str, &str)> {
        self.described.iter().map(|(name, settings)| (name.as_str(), settings.cluster_meant()))
    }

    /// The file that describes them, whether it exists or not; empty if no path is known.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The settings that describe a cluster.
    pub fn described(&self, name: &str) -> Option<&Settings> {
        self.described.get(name)
    }

    /// Refuses a plan that uses a resource of this machine, unless the user has `agreed` to it or the machine's own
    /// description of the cluster lists it.
    ///
    /// # Errors
    /// A message that identifies the resource and says what to do.
    pub fn admit(&self, plan: &RunPlan, agreed: &BTreeSet<Access>) -> Result<(), String> {
        let driver = plan.cluster.driver.as_str();
        let mut allowed = agreed.clone();
        if let Some(path) = plan.cluster.capabilities().program.of_environment() {
            allowed.insert(Access::program(&path));
        }
        if let Some(settings) = plan.cluster.described_as.as_deref().and_then(|n| self.described(n))
            && settings.cluster.as_deref() == Some(driver)
        {
            allowed.extend(settings.resolve(None, 0, self.for_author(Author::User))?.accesses());
        }
        allowed.extend(self.clients().unwrap_or_default().values().map(crate::library::access));
        if let Some(name) = plan.application.as_ref().and_then(|app| app.described_as.as_ref()) {
            // Its commands are allowed only together: each could do harm in the role of another.
            let at = plan.application.as_ref().map(|app| app.at.clone()).unwrap_or_default();
            let described =
                self.application(name).map(|app| perjury_app::AppPlan { at, ..app }).ok();
            let same = described.filter(|app| plan.application.as_ref() == Some(app));
            allowed.extend(same.iter().flat_map(crate::described_app::accesses));
        }
        self.refuse(plan.accesses().difference(&allowed))
    }

    /// Refuses accesses that only the machine's own configuration may name, if there are any.
    pub(crate) fn refuse<'a>(
        &self,
        accesses: impl Iterator<Item = &'a Access>,
    ) -> Result<(), String> {
        let named: Vec<String> = accesses.map(Access::without_private_text).collect();
        if named.is_empty() {
            return Ok(());
        }
        let is_client =
            named.iter().all(|one| one.starts_with(crate::library::access(&"".into()).kind));
        let (what, key) = if is_client {
            ("client in clients.toml beside", "client")
        } else {
            ("cluster in", "cluster")
        };
        let file = if self.path.as_os_str().is_empty() {
            format!("the file that {VARIABLE} names")
        } else {
            self.path.display().to_string()
        };
        Err(format!(
            "only the configuration of the machine that executes the runs may set this: {}. Describe the {what} {file} there, and \
             refer to it here with {key} = \"NAME\"",
            named.join("; ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clusters(text: &str) -> Result<Clusters, ClustersError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("clusters.toml");
        std::fs::write(&path, text).unwrap();
        Clusters::read(&path)
    }

    fn asked(clusters: &Clusters, toml: &str) -> Result<RunPlan, String> {
        let settings: Settings = toml::from_str(toml).unwrap();
        settings.resolve(Some("a"), 1, clusters.for_author(Author::Network))
    }

    #[test]
    fn from_the_network_only_described_clusters_start_programs() {
        let clusters =
            clusters("[server]\ncluster = \"chronik\"\nbinary = \"bin/server\"\nnodes = 1")
                .unwrap();
        let refused =
            asked(&clusters, "cluster = \"chronik\"\nbinary = \"/bin/bash\"").unwrap_err();
        assert!(refused.contains("/bin/bash") && refused.contains("clusters.toml"), "{refused}");
        let over = asked(&clusters, "cluster = \"server\"\ncluster_set = { BASH_ENV = \"x\" }");
        assert!(over.unwrap_err().contains("BASH_ENV"));
        let plan = asked(&clusters, "cluster = \"server\"\ntime_limit = 5").unwrap();
        assert!(plan.cluster.binary.as_ref().unwrap().ends_with("bin/server"));
        assert_eq!((plan.cluster.nodes, plan.worker.time_limit_ms), (1, 5_000));
        let none = BTreeSet::new();
        assert_eq!(clusters.admit(&plan, &none), Ok(()));
        let mut changed = plan.clone();
        changed.cluster.binary = Some("/bin/bash".into());
        assert!(clusters.admit(&changed, &none).unwrap_err().contains("/bin/bash"));
        changed = plan;
        changed.cluster.described_as = None;
        assert!(
            clusters.admit(&changed, &none).is_err(),
            "nothing says any more whose program it is"
        );
    }

    #[test]
    fn a_description_that_makes_no_sense_is_named() {
        let wrong = |text: &str| clusters(text).unwrap_err().to_string();
        assert!(wrong("[kafka]\ncluster = \"attach\"").contains("choose another"));
        assert!(wrong("[a]\ncluster = \"b\"").contains("testbed, kafka"));
        assert!(wrong("[a]\ncolour = 1").contains("colour"));
        assert!(Clusters::read(Path::new("/nowhere/clusters.toml")).is_err());
    }
}
