//! Opens the stores given on the command line, with advice when one cannot be used.

use crate::audits::StoredAudit;
use crate::exit::usage;
use anyhow::Result;
use perjury_store::{RunDir, RunId, Store};
use std::path::{Path, PathBuf};

/// The store for something that writes into it; its folder is made if need be.
///
/// # Errors
/// When the folder can neither be used nor made, or the store cannot be migrated.
pub(crate) fn made(path: &Path) -> Result<Store> {
    opened(path).and_then(migrated).inspect(Store::make_private)
}

fn migrated(store: Store) -> Result<Store> {
    perjury_campaign::migrate(&store).map_err(|e| usage(e.to_string()))?;
    Ok(store)
}

fn opened(path: &Path) -> Result<Store> {
    Store::open(path)
        .map_err(|e| usage(format!("{e}; choose a directory that you can write to with --store")))
}

/// Opens an existing store for reading. A missing folder is an error, and none is created.
///
/// # Errors
/// When there is no such folder, or it cannot be used or migrated.
pub(crate) fn there(path: &Path) -> Result<Store> {
    let store = of_runs(path)?;
    if store.has_bookkeeping() { migrated(store) } else { Ok(store) }
}

/// As [`there`], to read only its run directories. That needs no migration, so it works in any store that can be read.
pub(crate) fn of_runs(path: &Path) -> Result<Store> {
    if path.is_dir() {
        return opened(path);
    }
    let shown = path.display();
    Err(usage(format!(
        "there is no directory named {shown}: use --store to name the directory that holds the runs, or create it with `perjury run --store {shown}`"
    )))
}

/// The run whose directory this is, with its store.
pub(crate) fn run_at(path: &Path) -> Option<(Store, RunDir)> {
    let dir = path.canonicalize().ok()?;
    let named = dir.parent()?;
    let id = RunId::new(named.file_name()?.to_str()?, dir.file_name()?.to_str()?).ok()?;
    let store = Store::open(named.parent()?).ok()?;
    let run = store.run_dir(&id).ok()?;
    run.history_path().is_file().then_some((store, run))
}

/// The checked run whose history this file is.
pub(crate) fn run_with(history: &Path) -> Option<RunDir> {
    let history = history.canonicalize().ok()?;
    let (_, run) = run_at(history.parent()?)?;
    let is_stored = run.report_path().is_file() && perjury_store::is_stored_file(&history);
    (is_stored && history == run.history_path()).then_some(run)
}

/// A path as a word of a command that is typed in the current directory.
pub(crate) fn typed(path: &Path) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    let below = path.strip_prefix(here).ok().filter(|rest| !rest.as_os_str().is_empty());
    let text = below.unwrap_or(path).display().to_string();
    perjury_run::quoted(&if text.starts_with('-') { format!("./{text}") } else { text })
}

/// What the user means by a run: a path, or in the store `latest`, NAME/TIME, or NAME for the latest of that name. An
/// audit's name or identifier means its run with the worst finding.
pub(crate) fn located(run: &Path, store: &Path) -> PathBuf {
    located_with(run, store, None)
}

/// The same, but an audit means its run with this finding or anomaly, if it has one.
pub(crate) fn located_with(run: &Path, store: &Path, finding: Option<&str>) -> PathBuf {
    let of_audit = |audit: StoredAudit| audit.worst_run(finding).or_else(|| audit.worst_run(None));
    let stored = [store.join(run).join("latest"), store.join(run)];
    stored
        .into_iter()
        .find(|place| !run.exists() && place.is_dir())
        .or_else(|| Some(of_audit(StoredAudit::named(run, store)?)?.path().to_owned()))
        .unwrap_or_else(|| run.to_owned())
}
