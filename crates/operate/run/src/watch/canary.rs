//! A watch without an end: one run after the other, of which those in which nothing happened are deleted.

use super::{Carried, Watch, Watched, Watcher};
use crate::{CheckConfig, Console, Finished, RunError, salvage};
use chrono::Utc;
use perjury_checker::{Report, Verdict};
use perjury_store::{Index, IndexError, Kept, RunDir, RunId, Store};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How many records of each partition the next run reads again, after a run that has accounted for all of its own and after any other.
const CARRIED: (usize, usize) = (100, 10_000);
/// How many runs are kept in which nothing happened, and how many with incidents that did no damage.
const KEPT: [usize; 2] = [3, 50];
/// The pause after a run that could not start or record.
const RETRY: Duration = Duration::from_secs(10);

/// What the next run takes over from this one; `None` if it says nothing about the topic. Damage that it has reported is not reported again.
fn carried_from(dir: &RunDir, report: Option<&Report>) -> Option<Carried> {
    if report.is_some_and(is_damaged) {
        return Some(Carried::default());
    }
    let is_valid = report.is_some_and(|report| report.verdict == Verdict::Valid);
    Carried::of(&dir.history_path(), if is_valid { CARRIED.0 } else { CARRIED.1 }).ok()
}

pub(super) fn is_damaged(report: &Report) -> bool {
    report.verdict == Verdict::Invalid
        || super::lost_offsets(report) > 0
        || report.ledger.as_ref().is_some_and(|all| all.fates.lost + all.fates.duplicated > 0)
}

/// Orders runs by how much they matter.
fn weight(report: &Report) -> (bool, bool, bool) {
    (
        report.verdict == Verdict::Invalid,
        is_damaged(report),
        report.verdict == Verdict::Unknown || !report.availability.faults.is_empty(),
    )
}

/// Leaves out the progress of each run.
struct Lines<'a>(&'a dyn Console);

impl Console for Lines<'_> {
    fn print(&self, text: &str) {
        self.0.print(text);
    }
}

/// Watches until it is stopped. Returns the last of the runs that matter most.
pub(super) async fn run(watch: &Watch<'_>) -> Result<Watched, RunError> {
    let (mut carried, mut worst) = (resume(watch)?, None::<Finished>);
    let mut unwatched = Vec::new();
    loop {
        let mut has_failed = true;
        let mut watcher = Watcher::new(watch, carried.clone());
        watcher.follows_own_run = worst.is_some();
        match watch.once(&watcher, &Lines(watch.console)).await {
            Ok(finished) => {
                let Finished { dir, report, unsaved, .. } = &finished;
                watch.console.print(&format!("ended   {}", report.headline));
                has_failed = unsaved.is_some() || report.coverage.final_read == "absent";
                unwatched = std::mem::take(&mut *watcher.unwatched.lock());
                carried = carried_from(dir, Some(report)).unwrap_or(carried);
                worst =
                    worst.filter(|worst| weight(&worst.report) > weight(report)).or(Some(finished));
            }
            Err(RunError::Unreachable(why)) if !watch.stop.early.is_cancelled() => {
                unwatched = vec!["the cluster, since no broker answered".to_owned()];
                watch.console.print(&format!("waiting {why}"));
            }
            // A mistake in the command line should not be tried for ever.
            Err(error) if worst.is_none() => {
                prune(watch);
                return Err(error);
            }
            Err(error) => tracing::warn!("cannot watch the cluster: {error}"),
        }
        prune(watch);
        if has_failed {
            watch.stop.early.run_until_cancelled(tokio::time::sleep(RETRY)).await;
        }
        if let Some(worst) = worst.take_if(|_| watch.stop.early.is_cancelled()) {
            return Ok(Watched { finished: worst, has_command_failed: false, unwatched });
        } else if watch.stop.early.is_cancelled() {
            return Err(RunError::Unreachable("it was stopped before the cluster answered".into()));
        }
    }
}

/// Its runs in the store, the newest first.
fn runs(watch: &Watch<'_>) -> Vec<RunDir> {
    let entries = std::fs::read_dir(watch.store.root().join(&watch.plan.name))
        .into_iter()
        .flatten()
        .flatten();
    let own = |entry: std::fs::DirEntry| {
        let dir = watch
            .store
            .run_dir(&RunId::new(&watch.plan.name, entry.file_name().to_str()?).ok()?)
            .ok()?;
        let is_own = match dir.plan::<serde_json::Value>().ok()? {
            Some(plan) => {
                plan["watch"]["is_endless"] == true
                    && plan["topic"]["topic"] == watch.plan.worker.topic.topic
            }
            // A full disk leaves such directories.
            None => !dir.history_path().exists(),
        };
        (is_own && entry.file_type().ok()?.is_dir()).then_some(dir)
    };
    let mut all = Vec::from_iter(entries.filter_map(own));
    all.sort_by(|one, other| other.id().time().cmp(one.id().time()));
    all
}

/// Takes over from an earlier process, and checks the run in which that was killed.
fn resume(watch: &Watch<'_>) -> Result<Carried, RunError> {
    for dir in runs(watch) {
        if dir.status().ok().flatten().is_some_and(|status| status.is_running()) {
            return Err(RunError::Preflight(format!(
                "{} is still watching: give this watch another --name",
                dir.id()
            )));
        }
        let is_checked = dir.report_path().exists();
        if let Err(error) = salvage(&dir, &CheckConfig::default(), "the watch was killed") {
            tracing::warn!(%error, "cannot check {}", dir.id());
        }
        // Damage that only this check has found has reached no metric yet, so the next run has to find it again.
        let report = dir.report::<Report>().ok().flatten().filter(|_| is_checked);
        if let Some(carried) = carried_from(&dir, report.as_ref()) {
            return Ok(carried);
        }
    }
    Ok(Carried::default())
}

fn prune(watch: &Watch<'_>) {
    if let Err(error) = try_to_prune(watch) {
        tracing::warn!(%error, "cannot delete the old runs of this watch");
    }
}

fn try_to_prune(watch: &Watch<'_>) -> Result<(), IndexError> {
    let (mut seen, mut old, mut empty) = ([0; KEPT.len()], Vec::new(), Vec::new());
    for dir in runs(watch).into_iter().filter(|dir| !dir.is_pinned()) {
        // On a full disk a run can save neither its report nor its end.
        let has_no_end = dir.status().ok().flatten().is_some_and(|status| status.is_running());
        if dir.has_events() && (has_no_end || !dir.report_path().exists()) {
            let _ = salvage(&dir, &CheckConfig::default(), "its report could not be saved");
        }
        match dir.report::<Report>().ok().flatten().map(|report| weight(&report)) {
            Some((_, false, is_eventful)) => {
                let kind = usize::from(is_eventful);
                seen[kind] += 1;
                old.extend((seen[kind] > KEPT[kind]).then(|| dir.id().clone()));
            }
            None if !dir.has_events() => empty.push(dir),
            _ => {}
        }
    }
    if old.is_empty() && empty.is_empty() {
        return Ok(());
    }
    let index = Index::open(Arc::new(Store::open(watch.store.root())?))?;
    // No campaign has a watch among its runs.
    let kept = index.kept(&BTreeSet::new(), Utc::now())?;
    for dir in empty {
        match kept.get(&dir.id().to_string()) {
            // These runs are this process's, which could not record their end. They never began, so they do not count.
            None | Some(Kept::Running) => watch.store.abandon(&dir),
            // This fails unless a full disk has left the directory without any file.
            Some(_) => drop(std::fs::remove_dir(dir.path())),
        }
    }
    old.retain(|id| !kept.contains_key(&id.to_string()));
    old.reverse();
    index.delete(&old)?.failures.into_iter().next().map_or(Ok(()), |error| Err(error.into()))
}
