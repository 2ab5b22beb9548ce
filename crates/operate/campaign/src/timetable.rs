//! Plans that the server executes at the times of a cron expression: `<store>/.timetables/<name>.json`.

use crate::campaign::{Campaign, CampaignState};
use crate::campaign_store::{CampaignStore, CampaignStoreError};
use crate::matrix::{PlanError, parse, runs_of};
use crate::submission::Submission;
use chrono::{DateTime, Utc};
use croner::Cron;
use perjury_run::{Author, Clusters};
use perjury_store::{
    Index, IndexError, Provenance, RunId, Store, StoreError, create_private, write_json,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::path::PathBuf;

/// The most timetables in a store.
const TIMETABLES_MAX: usize = 64;
/// No cron expression is longer.
const CRON_BYTES_MAX: usize = 200;

/// Why a timetable cannot be set or executed.
#[derive(Debug, thiserror::Error)]
pub enum TimetableError {
    /// The expression is invalid, or names no time in the future.
    #[error(
        "{text:?} is no usable cron expression: {why}; \"0 2 * * *\" means every day at 02:00 UTC"
    )]
    Cron {
        /// What was given.
        text: String,
        /// What is wrong.
        why: String,
    },
    /// The plan is invalid, or uses what only the user of this machine may name.
    #[error("the plan is not valid: {}", Vec::from_iter(.0.iter().map(ToString::to_string)).join("; "))]
    Plan(Vec<PlanError>),
    /// There is no timetable of this name.
    #[error("there is no timetable {0}")]
    NoSuchTimetable(String),
    /// The store has too many.
    #[error("a store may have {TIMETABLES_MAX} timetables; remove one first")]
    TooMany,
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The queue failed.
    #[error(transparent)]
    Campaigns(#[from] CampaignStoreError),
    /// The index failed.
    #[error(transparent)]
    Index(#[from] IndexError),
}

/// A stored plan with its times.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Timetable {
    /// The name of its campaigns.
    pub name: String,
    /// The plan file.
    pub toml: String,
    /// Minute, hour, day, month and day of the week, in UTC.
    pub cron: String,
    /// Whether its times pass without an execution.
    pub paused: bool,
    /// When it is due next, RFC 3339; absent while it is paused.
    #[schemars(with = "Option<String>")]
    pub next: Option<DateTime<Utc>>,
    /// The campaign that it started last.
    pub last_campaign: Option<String>,
    /// How many times have passed since then because a campaign of its name had not ended.
    pub skipped: u32,
}

fn next_after(cron: &str, now: DateTime<Utc>) -> Result<DateTime<Utc>, TimetableError> {
    let wrong = |why: String| TimetableError::Cron {
        text: cron.chars().take(CRON_BYTES_MAX).collect(),
        why,
    };
    if cron.len() > CRON_BYTES_MAX {
        return Err(wrong("it is too long".into()));
    }
    let parsed: Cron =
        cron.parse().map_err(|why| wrong(format!("{why}").trim_end_matches('.').to_owned()))?;
    let now = DateTime::from_timestamp(now.timestamp(), 0).unwrap_or(now);
    parsed.find_next_occurrence(&now, false).map_err(|_| wrong("that time never comes".into()))
}

impl Timetable {
    /// The campaign of one execution, with new seeds. Its plan may use only what a request to the server may.
    fn submission(&self, clusters: &Clusters, store: &Store) -> Result<Submission, TimetableError> {
        let mut plan = parse(&self.toml).map_err(|error| TimetableError::Plan(vec![error]))?;
        (plan.name, plan.seeds) = (self.name.clone(), plan.seeds.renewed());
        // A label in the plan names the build of the day on which it was written.
        plan.build = None;
        let runs = runs_of(&plan, clusters.for_author(Author::Network), store)
            .map_err(TimetableError::Plan)?;
        Ok(Submission::new(plan, self.toml.clone(), runs, Provenance::default()))
    }
}

/// The timetables of a store. Several processes may change them.
#[derive(Debug, Clone)]
pub struct Timetables {
    campaigns: CampaignStore,
    folder: PathBuf,
}

impl Timetables {
    /// The timetables that submit to these campaigns.
    #[must_use]
    pub fn of(campaigns: &CampaignStore) -> Timetables {
        Timetables {
            campaigns: campaigns.clone(),
            folder: campaigns.store().root().join(".timetables"),
        }
    }

    /// All that can be read, by name.
    #[must_use]
    pub fn list(&self) -> Vec<Timetable> {
        let files =
            fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let files =
            files.filter(|path| path.extension().is_some_and(|extension| extension == "json"));
        let mut all =
            Vec::from_iter(files.filter_map(|path| {
                serde_json::from_slice::<Timetable>(&fs::read(path).ok()?).ok()
            }));
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }

    /// Creates or changes a timetable. Without a plan file it keeps the one that it has.
    ///
    /// # Errors
    /// [`TimetableError`] when the expression or the plan is invalid, or the file cannot be written.
    pub fn set(
        &self,
        name: &str,
        toml: Option<String>,
        cron: &str,
        paused: bool,
        clusters: &Clusters,
        now: DateTime<Utc>,
    ) -> Result<Timetable, TimetableError> {
        let (next, _lock, all) = (next_after(cron.trim(), now)?, self.lock()?, self.list());
        let earlier = all.iter().find(|one| one.name == name);
        if earlier.is_none() && all.len() >= TIMETABLES_MAX {
            return Err(TimetableError::TooMany);
        }
        let has_new_plan = toml.is_some();
        let toml = toml.or(earlier.map(|one| one.toml.clone()));
        let timetable = Timetable {
            name: name.to_owned(),
            toml: toml.ok_or_else(|| TimetableError::NoSuchTimetable(name.to_owned()))?,
            cron: cron.trim().to_owned(),
            paused,
            next: (!paused).then_some(next),
            last_campaign: earlier.and_then(|one| one.last_campaign.clone()),
            skipped: 0,
        };
        // A timetable whose plan has become invalid can still be paused.
        if has_new_plan {
            timetable.submission(clusters, self.campaigns.store())?;
        }
        write_json(&self.path(name)?, &timetable)?;
        Ok(timetable)
    }

    /// Removes a timetable. Its campaigns stay.
    ///
    /// # Errors
    /// [`TimetableError::NoSuchTimetable`], or [`TimetableError::Store`] when the file cannot be deleted.
    pub fn remove(&self, name: &str) -> Result<(), TimetableError> {
        let (path, _lock) = (self.path(name)?, self.lock()?);
        if !path.exists() {
            return Err(TimetableError::NoSuchTimetable(name.to_owned()));
        }
        Ok(fs::remove_file(&path).map_err(StoreError::io("delete", &path))?)
    }

    /// Submits a campaign for each timetable that is due, and returns their identifiers. Times that have passed while no server ran count
    /// as one.
    ///
    /// # Errors
    /// [`TimetableError`] when the store or its index fails, or the disk is full. What was due stays due.
    pub fn submit_due(
        &self,
        clusters: &Clusters,
        index: &Index,
        now: DateTime<Utc>,
    ) -> Result<Vec<String>, TimetableError> {
        let (is_due, mut submitted) =
            (|one: &Timetable| one.next.is_some_and(|next| next <= now), Vec::new());
        if !self.list().iter().any(is_due) {
            return Ok(submitted);
        }
        // A campaign that just fits would wait in the queue, and nobody would hear of it.
        self.campaigns.store().room()?;
        let _lock = self.lock()?;
        for mut timetable in self.list().into_iter().filter(is_due) {
            // This also covers a crash between the submission and the write below.
            if self.campaigns.named(&timetable.name).iter().any(|one| !one.state.is_over()) {
                timetable.skipped += 1;
            } else {
                let id = self.execute(&timetable, clusters, index, now)?.id;
                (timetable.last_campaign, timetable.skipped) = (Some(id.clone()), 0);
                submitted.push(id);
            }
            timetable.next = next_after(&timetable.cron, now).ok();
            write_json(&self.path(&timetable.name)?, &timetable)?;
        }
        Ok(submitted)
    }

    /// A plan that no longer resolves becomes a campaign without runs, so that its message says why.
    fn execute(
        &self,
        timetable: &Timetable,
        clusters: &Clusters,
        index: &Index,
        now: DateTime<Utc>,
    ) -> Result<Campaign, TimetableError> {
        match timetable.submission(clusters, self.campaigns.store()) {
            Ok(submission) => Ok(self.campaigns.submit(&submission.with_replays(index)?, now)?),
            Err(why) => {
                let problem =
                    Some(format!("{}.", perjury_report::words::capital(&why.to_string())));
                let failed = Campaign {
                    problem,
                    state: CampaignState::Interrupted,
                    ..Campaign::new(&timetable.name, &[], now)
                };
                Ok(self.campaigns.insert(failed, &timetable.toml, &[])?)
            }
        }
    }

    fn path(&self, name: &str) -> Result<PathBuf, StoreError> {
        RunId::new(name, "time")?;
        Ok(self.folder.join(format!("{name}.json")))
    }

    fn lock(&self) -> Result<File, StoreError> {
        let locked =
            create_private(&self.folder).and_then(|()| File::create(self.folder.join("lock")));
        locked
            .and_then(|file| file.lock().map(|()| file))
            .map_err(StoreError::io("lock", &self.folder))
    }
}
