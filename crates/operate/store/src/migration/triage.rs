//! Migrates triage decisions. Up to release 0.6.0, one decision could hold for many findings. Each of those that the store knows gets a
//! decision of its own.

use crate::error::StoreError;
use crate::store::Store;
use crate::subject::{ALLOWED, APPLICATION, Subject};
use crate::summary::{Look, RunSummary};
use crate::triage::{Triage, Triages};
use chrono::{DateTime, Utc};
use perjury_report::harm::signature_without_error;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// The signature under which a ticket is recorded if its run lost or duplicated records without breaking a promise.
const ALLOWED_DAMAGE: &str = "records-lost-or-duplicated";

/// What the `cluster` of a stored decision names. Of two decisions that hold for a finding, the later kind counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    /// A driver, for all its clusters: the only key up to 0.3.0.
    Driver,
    /// A cluster, for all client libraries and applications, as in 0.4.0.
    Cluster,
    /// A subject, as today.
    Subject,
}

struct Stored {
    triage: Triage,
    key: Key,
}

/// Today's decisions have `runs`, and neither `exact` nor `by_client`.
fn is_current(entry: &Value) -> bool {
    entry.get("runs").is_some() && entry.get("by_client").is_none()
}

impl Stored {
    fn of(entry: &Value) -> Option<Stored> {
        let key = match (entry["exact"] == true, entry["by_client"] == true) {
            _ if is_current(entry) => Key::Subject,
            (false, _) => Key::Driver,
            (true, false) => Key::Cluster,
            (true, true) => Key::Subject,
        };
        Some(Stored { triage: Triage::deserialize(entry).ok()?, key })
    }

    /// How closely it names this finding, if it holds for it.
    fn fit(&self, subject: &Subject, signature: &str) -> Option<(bool, bool, Key)> {
        let Triage { cluster, signature: own, runs, .. } = &self.triage;
        let is_named = self.key != Key::Driver && *cluster == subject.name;
        let holds = match self.key {
            Key::Driver => *cluster == subject.driver,
            Key::Cluster => is_named || *cluster == cluster_of(subject),
            Key::Subject => is_named,
        };
        // Up to 0.5.0, which recorded no runs, the signature of a crash or a stall did not name the error that its broker had logged.
        let lacks_error = runs.is_empty() && signature_without_error(signature) == Some(&**own);
        (holds && (own == signature || lacks_error)).then_some((!lacks_error, is_named, self.key))
    }
}

/// The name of a subject in release 0.4.0.
fn cluster_of(subject: &Subject) -> String {
    let name = subject.name.trim_end_matches(ALLOWED);
    let allowed = &subject.name[name.len()..];
    let cluster = name.split('+').next().unwrap_or(name);
    format!("{}{allowed}", if name.starts_with(APPLICATION) { &*subject.driver } else { cluster })
}

/// All that a decision or a ticket may have been about in this run.
fn findings_of(run: &RunSummary) -> Vec<(Subject, &str)> {
    let is_damaged = run.ledger.is_some_and(|all| all.lost > 0 || all.duplicated > 0);
    let found = run.findings.iter().map(|one| (one.signature.as_str(), one.is_tracked()));
    let mut all = Vec::new();
    for (signature, is_tracked) in found.chain(is_damaged.then_some((ALLOWED_DAMAGE, false))) {
        all.push((run.subject(), signature));
        all.extend((!is_tracked).then(|| (run.subject().allowing(), signature)));
    }
    all
}

/// One decision for each subject and signature.
fn migrated(store: &Store, mut stored: Vec<Stored>) -> Vec<Triage> {
    let mut all = BTreeMap::<(String, String), Triage>::new();
    // Each stays under its own name, even if no run shows its finding any more.
    stored.sort_by_key(|one| one.key);
    for Stored { triage, .. } in &stored {
        let (key, mut triage) =
            ((triage.cluster.clone(), triage.signature.clone()), triage.clone());
        triage.runs.extend(all.remove(&key).into_iter().flat_map(|weaker| weaker.runs));
        all.insert(key, triage);
    }
    let mut take_over = |subject: Subject, signature: &str, run: Option<&RunSummary>| {
        let fitting = stored.iter().filter_map(|one| Some((one.fit(&subject, signature)?, one)));
        let Some((_, Stored { triage, .. })) = fitting.max_by_key(|(fit, _)| *fit) else { return };
        let (cluster, signature) = (subject.name, signature.to_owned());
        let own = all.entry((cluster.clone(), signature.clone())).or_insert_with(|| Triage {
            cluster,
            signature,
            ..triage.clone()
        });
        // A decision that names no runs may refer to any earlier one, so retention has to keep them all.
        let meant = run.filter(|run| {
            let started = run.started.as_deref().and_then(|at| at.parse::<DateTime<Utc>>().ok());
            triage.runs.is_empty() && started.is_none_or(|at| at <= triage.decided)
        });
        own.runs.extend(meant.map(|run| run.id.clone()));
    };
    for dir in super::run_dirs(store.root()) {
        let run = Look::at(&dir).summary(dir.id());
        for (subject, signature) in findings_of(&run) {
            take_over(subject, signature, Some(&run));
        }
    }
    for run in store.deleted_records() {
        run.findings.iter().for_each(|one| take_over(run.subject(), &one.signature, None));
    }
    all.into_values().collect()
}

impl Store {
    /// Rewrites the triage decisions of earlier releases. A damaged file stays as it is.
    ///
    /// # Errors
    /// [`StoreError::Io`] when the file cannot be read or written.
    pub fn migrate_triages(&self) -> Result<(), StoreError> {
        let triages = Triages::of(self);
        let entries: Vec<Value> = match triages.read() {
            Err(StoreError::Json { .. }) => return Ok(()),
            entries => entries?,
        };
        let stored: Option<Vec<Stored>> = entries.iter().map(Stored::of).collect();
        match stored.filter(|_| !entries.iter().all(is_current)) {
            Some(stored) => triages.write(&migrated(self, stored)),
            None => Ok(()),
        }
    }
}
