//! Finds out which build a run tests, and which CI job has started it.

use crate::plan::{ClusterPlan, RunPlan};
use perjury_cluster::drivers::command::CommandLayout;
use perjury_cluster::drivers::foreground::Foreground;
use perjury_store::{Provenance, RunDir, Store, StoreError};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

/// How many hexadecimal digits of a hash name a build, as in the lists of Docker.
const HASH_DIGITS: usize = 12;

/// The variables of one CI system. `{NAME}` stands for the value of a variable, and a text with one that is not set is absent.
struct CiSystem {
    commit: &'static str,
    job_url: &'static str,
    /// What all jobs of one pipeline or array have in common, also when they are tried again.
    execution: &'static str,
}

const CI_SYSTEMS: [CiSystem; 6] = [
    CiSystem {
        commit: "{PERJURY_COMMIT}",
        job_url: "{PERJURY_JOB_URL}",
        execution: "{PERJURY_EXECUTION}",
    },
    CiSystem {
        commit: "{GITHUB_SHA}",
        job_url: "{GITHUB_SERVER_URL}/{GITHUB_REPOSITORY}/actions/runs/{GITHUB_RUN_ID}",
        execution: "github-{GITHUB_RUN_ID}",
    },
    CiSystem {
        commit: "{CI_COMMIT_SHA}",
        job_url: "{CI_JOB_URL}",
        execution: "gitlab-{CI_PIPELINE_ID}",
    },
    CiSystem {
        commit: "{BUILDKITE_COMMIT}",
        job_url: "{BUILDKITE_BUILD_URL}",
        execution: "buildkite-{BUILDKITE_BUILD_ID}",
    },
    CiSystem { commit: "{GIT_COMMIT}", job_url: "{BUILD_URL}", execution: "jenkins-{BUILD_TAG}" },
    CiSystem { commit: "", job_url: "", execution: "slurm-{SLURM_ARRAY_JOB_ID}" },
];

/// What the environment says about the job that runs this program.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CiJob {
    /// The commit that is checked out.
    pub commit: Option<String>,
    /// The address of the job's page.
    pub job_url: Option<String>,
    /// What identifies its pipeline.
    pub execution: Option<String>,
}

impl CiJob {
    /// The job of this process.
    #[must_use]
    pub fn of_environment() -> CiJob {
        CiJob::of(&|name| std::env::var(name).ok())
    }

    fn of(variable: &dyn Fn(&str) -> Option<String>) -> CiJob {
        let expand = |template: &str| {
            let parts = template.split(['{', '}']).enumerate().map(|(at, part)| match at % 2 {
                0 => Some(part.to_owned()),
                _ => variable(part).filter(|value| !value.is_empty()),
            });
            parts.collect::<Option<String>>().filter(|text| !text.is_empty())
        };
        let first =
            |field: fn(&CiSystem) -> &str| CI_SYSTEMS.iter().find_map(|ci| expand(field(ci)));
        // An address with a user may have a password.
        let job_url = first(|ci| ci.job_url).filter(|url| !url.contains('@'));
        CiJob { commit: first(|ci| ci.commit), job_url, execution: first(|ci| ci.execution) }
    }

    /// The provenance of a run that this job starts.
    #[must_use]
    pub fn provenance(self, build: Option<String>) -> Provenance {
        Provenance { build, commit: self.commit, job_url: self.job_url, ..Provenance::default() }
            .checked()
    }
}

impl ClusterPlan {
    /// What identifies the build of this cluster before it starts: the hash of its programs, or its version.
    #[must_use]
    pub fn identity(&self) -> Option<String> {
        let own = self.capabilities().is_embedded.then_some(env!("CARGO_PKG_VERSION"));
        let version = || self.version.as_deref().or(own).map(str::to_owned);
        let parts = hash_of(&self.programs()).or_else(version).into_iter();
        let all = Vec::from_iter(parts.chain(self.upgrade_to.clone()).chain(self.bugs.clone()));
        Provenance::label(&all.join("+")).ok()
    }

    fn programs(&self) -> BTreeSet<PathBuf> {
        let layout = self.layout.as_deref().filter(|_| self.foreground);
        let nodes = layout.and_then(|path| Foreground::of(&CommandLayout::read(path).ok()?).ok());
        let binary = self.binary.clone().or_else(|| self.capabilities().program.of_environment());
        nodes.iter().flat_map(Foreground::programs).chain(binary).collect()
    }

    /// This cluster with the build of another: its programs, its version and its addresses.
    #[must_use]
    pub fn with_build_of(self, other: &ClusterPlan) -> ClusterPlan {
        let ClusterPlan { nodes, separate_controller, log_dirs, settings, placement, .. } = self;
        ClusterPlan { nodes, separate_controller, log_dirs, settings, placement, ..other.clone() }
    }
}

fn hash_of(programs: &BTreeSet<PathBuf>) -> Option<String> {
    let mut hash = Sha256::new();
    let mut buffer = vec![0; 64 * 1024];
    for path in programs {
        let mut file = File::open(path).ok()?;
        while let length @ 1.. = file.read(&mut buffer).ok()? {
            hash.update(&buffer[..length]);
        }
    }
    (!programs.is_empty()).then(|| hex::encode(&hash.finalize()[..HASH_DIGITS / 2]))
}

/// Records where a run comes from before its cluster starts, since that may fail. A campaign has already left its part in the directory.
pub(crate) fn record(plan: &mut RunPlan, dir: &RunDir) -> Result<(), StoreError> {
    let given = dir.provenance()?.unwrap_or_else(|| plan.provenance.clone());
    let identity = plan.application.is_none().then(|| plan.cluster.identity()).flatten();
    plan.provenance = Provenance { identity, ..given };
    write(&plan.provenance, dir)
}

/// Adds what only the header of the history knows: the images of containers, and the version of a client library.
pub(crate) fn complete(
    plan: &RunPlan,
    dir: &RunDir,
    cluster: &Value,
    client: Option<&str>,
) -> Result<(), StoreError> {
    let containers = cluster["containers"].as_array().into_iter().flatten();
    let digests =
        containers.filter_map(|one| one["digest"].as_str()?.rsplit(':').next()?.get(..HASH_DIGITS));
    let images = Vec::from_iter(BTreeSet::from_iter(digests)).join("+");
    let of_cluster =
        Some(images).filter(|all| !all.is_empty()).or(plan.provenance.identity.clone());
    let identity = Vec::from_iter(of_cluster.as_deref().into_iter().chain(client)).join(" with ");
    let identity = Provenance::label(&identity).ok();
    if identity == plan.provenance.identity {
        return Ok(());
    }
    write(&Provenance { identity, ..plan.provenance.clone() }, dir)
}

fn write(provenance: &Provenance, dir: &RunDir) -> Result<(), StoreError> {
    let original = provenance.replay_of.as_ref().and_then(|id| {
        let store = Store::open(dir.path().parent()?.parent()?).ok()?;
        store.run_dir(&id.parse().ok()?).ok()?.provenance().ok()?
    });
    // A replay on the same program is no new build.
    let same = original
        .filter(|earlier| earlier.identity.is_some() && earlier.identity == provenance.identity);
    let build = provenance
        .build
        .clone()
        .or(same.and_then(|earlier| earlier.build))
        .or(provenance.identity.clone());
    dir.write_provenance(&Provenance { build, ..provenance.clone() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_is_known_by_the_variables_of_its_system() {
        let job = |variables: &[[&str; 2]]| {
            CiJob::of(&|name| {
                variables.iter().find(|[own, _]| *own == name).map(|[_, value]| (*value).to_owned())
            })
        };
        let github = job(&[
            ["GITHUB_SHA", "c0ffee"],
            ["GITHUB_SERVER_URL", "https://git.example"],
            ["GITHUB_REPOSITORY", "team/broker"],
            ["GITHUB_RUN_ID", "7"],
        ]);
        assert_eq!(github.commit.as_deref(), Some("c0ffee"));
        assert_eq!(
            github.job_url.as_deref(),
            Some("https://git.example/team/broker/actions/runs/7")
        );
        assert_eq!(github.execution.as_deref(), Some("github-7"));
        assert_eq!(
            job(&[["BUILD_URL", "https://me:secret@ci.example/1"], ["GITHUB_SHA", ""]]),
            CiJob::default()
        );
    }

    #[test]
    fn a_program_names_its_build_by_its_contents() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("broker");
        let cluster = ClusterPlan { binary: Some(path.clone()), ..ClusterPlan::new("chronik", 1) };
        assert_eq!(cluster.identity(), None);
        std::fs::write(&path, "abc").unwrap();
        assert_eq!(cluster.identity().as_deref(), Some("ba7816bf8f01"));
        let kafka = ClusterPlan { version: Some("4.0.0".into()), ..ClusterPlan::new("kafka", 3) };
        assert_eq!(kafka.identity().as_deref(), Some("4.0.0"));
    }
}
