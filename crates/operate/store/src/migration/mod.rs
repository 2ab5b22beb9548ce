//! This crate's steps in the migration of a store, which `perjury_campaign::migrate` directs.

mod runs;
mod triage;

pub use runs::migrate_runs;

use crate::id::RunId;
use crate::run_dir::{RunDir, entries};
use std::path::Path;

/// The directories below `root` that are where a run would be. Links are not followed.
fn run_dirs(root: &Path) -> Vec<RunDir> {
    let is_folder = |path: &Path| path.symlink_metadata().is_ok_and(|it| it.is_dir());
    let mut all = Vec::new();
    for name in entries(root).iter().filter(|name| is_folder(&root.join(name))) {
        for time in entries(&root.join(name)) {
            let path = root.join(name).join(&time);
            let id = RunId::new(name, &time).ok().filter(|_| is_folder(&path));
            all.extend(id.map(|id| RunDir::new(id, path)));
        }
    }
    all
}
