//! Copies of runs with pseudonyms, which share links show if the rows hold the user's data.
//!
//! A copy is made of the run's evidence, so a link and a bundle show the same, and no search or window can reach an original.

use crate::AppState;
use crate::access::Caller;
use crate::error::ApiError;
use crate::histories::{Histories, Stamp};
use crate::judge::Scratch;
use crate::routes::evidence::{EvidenceQuery, made};
use chrono::Utc;
use parking_lot::Mutex;
use perjury_evidence::OpenedBundle;
use perjury_store::{RunDir, RunId, Store};
use std::collections::VecDeque;
use std::error::Error;
use std::sync::Arc;
use std::time::SystemTime;
use tokio::sync::OnceCell;

/// How many copies are kept. Each may have a history in memory.
const KEPT_MAX: usize = 4;

/// A run in a store of its own, which is deleted when this is dropped.
pub(crate) struct SharedCopy {
    pub(crate) store: Arc<Store>,
    pub(crate) histories: Arc<Histories>,
    pub(crate) run: RunDir,
    _folder: Scratch,
}

/// A run as it is now: its history, and when its report was written.
type Version = (RunId, Stamp, Option<SystemTime>);

type Cell = Arc<OnceCell<Arc<SharedCopy>>>;

/// The most recently requested copies.
#[derive(Default)]
pub(crate) struct SharedCopies(Mutex<VecDeque<(Version, Cell)>>);

impl std::fmt::Debug for SharedCopies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharedCopies").finish_non_exhaustive()
    }
}

impl SharedCopies {
    /// The copy of a run. Requests for the same run wait for one.
    pub(crate) async fn of(
        &self,
        state: &AppState,
        caller: &Caller,
        run: &RunDir,
    ) -> Result<Arc<SharedCopy>, ApiError> {
        let reported = run.report_path().metadata().and_then(|meta| meta.modified()).ok();
        let cell = self.cell((run.id().clone(), state.histories.at(run)?.1, reported));
        let copy = cell.get_or_try_init(|| async {
            // The reason may quote the history.
            let refused = |_| ApiError::withheld();
            let (name, zip) =
                made(state, caller, run, EvidenceQuery::default(), None).await.map_err(refused)?;
            let (folder, original) = (Scratch::new(state.store.root())?, run.clone());
            let histories = Arc::new(state.histories.emptied());
            let unpack =
                move || unpacked(OpenedBundle::open(zip, &name)?, &original, folder, histories);
            let copy = tokio::task::spawn_blocking(unpack).await?;
            copy.map(Arc::new).map_err(|error| ApiError::internal(error.to_string()))
        });
        copy.await.cloned()
    }

    fn cell(&self, version: Version) -> Cell {
        let mut kept = self.0.lock();
        let old =
            kept.iter().position(|(one, _)| one.0 == version.0).and_then(|at| kept.remove(at));
        let cell = old.filter(|(one, _)| *one == version).map(|(_, cell)| cell).unwrap_or_default();
        kept.push_front((version, Arc::clone(&cell)));
        kept.truncate(KEPT_MAX);
        cell
    }
}

fn unpacked(
    bundle: OpenedBundle,
    original: &RunDir,
    folder: Scratch,
    histories: Arc<Histories>,
) -> Result<SharedCopy, Box<dyn Error + Send + Sync>> {
    let store = Arc::new(Store::open(&folder.path)?);
    let (status, now) = (original.status()?, Utc::now());
    let run = store.create_exactly(original.id(), status.as_ref().map_or(now, |it| it.started))?;
    std::fs::write(run.history_path(), bundle.history()?)?;
    std::fs::write(run.report_path(), bundle.content("report.json")?)?;
    run.mark_complete(status.and_then(|it| it.finished).unwrap_or(now))?;
    Ok(SharedCopy { store, histories, run, _folder: folder })
}
