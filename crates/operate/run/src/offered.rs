//! The clusters of this machine while a service runs: what is added to their file is offered without a restart.

use crate::clusters::{Clusters, ClustersError};
use parking_lot::Mutex;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::SystemTime;

/// Detects changes of the file; `None` while there is no file.
type Stamp = Option<(SystemTime, u64)>;

/// The clusters of this machine, kept up to date with their file. The file's path never changes.
#[derive(Debug, Default)]
pub struct MachineClusters(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    clusters: Arc<Clusters>,
    problem: Option<String>,
    stamp: Stamp,
}

impl MachineClusters {
    /// Starts with these clusters, until their file changes.
    pub fn new(clusters: Clusters) -> MachineClusters {
        let stamp = stamp(clusters.path());
        MachineClusters(Mutex::new(Known { clusters: Arc::new(clusters), problem: None, stamp }))
    }

    /// The current clusters. An invalid file changes nothing.
    pub fn now(&self) -> Arc<Clusters> {
        self.look().0
    }

    /// As [`MachineClusters::now`], and why the file as it is now cannot be read.
    pub fn look(&self) -> (Arc<Clusters>, Option<String>) {
        let mut known = self.0.lock();
        let path = known.clusters.path().to_owned();
        let stamp = stamp(&path);
        if stamp != known.stamp {
            known.stamp = stamp;
            let read =
                if stamp.is_some() { Clusters::read(&path) } else { Ok(Clusters::none_in(path)) };
            known.problem = read.as_ref().err().map(ClustersError::to_string);
            if let Ok(clusters) = read {
                known.clusters = Arc::new(clusters);
            }
        }
        (Arc::clone(&known.clusters), known.problem.clone())
    }
}

fn stamp(path: &Path) -> Stamp {
    let file = fs::metadata(path).ok()?;
    Some((file.modified().ok()?, file.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_added_to_the_file_is_offered_at_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("clusters.toml");
        let offered = MachineClusters::new(Clusters::none_in(path.clone()));
        let names = || {
            let (clusters, problem) = offered.look();
            let names: Vec<String> = clusters.kinds().map(|(name, _)| name.to_owned()).collect();
            (names, problem.is_some())
        };
        assert_eq!(names(), (vec![], false));
        fs::write(&path, "[a]\ncluster = \"testbed\"").unwrap();
        assert_eq!(names(), (vec!["a".into()], false));
        fs::write(&path, "[a]\ncluster = \"testbed\"\n[b").unwrap();
        assert_eq!(names(), (vec!["a".into()], true), "what was there stays");
        fs::write(&path, "[a]\ncluster = \"testbed\"\n[b]\nnodes = 1").unwrap();
        assert_eq!(names(), (vec!["a".into(), "b".into()], false));
        fs::remove_file(&path).unwrap();
        assert_eq!(names(), (vec![], false));
    }
}
