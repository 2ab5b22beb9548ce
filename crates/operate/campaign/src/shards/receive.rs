//! The server's side: collects the runs of all shards as one campaign.
//!
//! As in the queue, a run's identifier is written into `campaign.json` before its directory exists. So an upload that is repeated after
//! a crash finds either no directory, or exactly one that counts.

use super::claims::{Claims, Seeding};
use super::{BadShard, ENTRY_FILE, Place, RunEntry, Shard, ShardReceipt, ShardReport, Shards};
use crate::campaign::{Campaign, CampaignRun, CampaignState, RequestedState, RunState};
use crate::campaign_store::{CampaignStore, CampaignStoreError};
use crate::digest::Digest;
use crate::matrix::RUNS_MAX;
use crate::public_plan::public_plan;
use chrono::{TimeDelta, Utc};
use perjury_checker::Verdict;
use perjury_store::{
    Index, IndexError, Provenance, Purpose, ReportView, RunDir, RunId, StoreError, WriterState,
    write_whole,
};
use std::fs::{self, File};
use std::io::Read;
use std::path::PathBuf;

/// No entry of a run is larger.
const ENTRY_BYTES_MAX: u64 = 256 << 10;

/// Why an upload is not accepted.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// No shard has reported under this key.
    #[error("no shard has begun this campaign")]
    Unknown,
    /// The request contradicts what other shards have said.
    #[error("another shard of this execution has {0}")]
    Differs(&'static str),
    /// Somebody has cancelled the campaign on the server.
    #[error("the campaign {0} was cancelled")]
    Cancelled(String),
    /// The request makes no sense.
    #[error("{0}")]
    Invalid(String),
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The campaign cannot be read or written.
    #[error(transparent)]
    Campaigns(#[from] CampaignStoreError),
    /// The index failed.
    #[error(transparent)]
    Index(#[from] IndexError),
}

fn invalid(why: impl ToString) -> UploadError {
    UploadError::Invalid(why.to_string())
}

/// The uploaded campaigns of a store.
#[derive(Debug, Clone)]
pub struct Uploads {
    campaigns: CampaignStore,
    /// For how long a campaign waits for the next word from any of its shards.
    patience: TimeDelta,
}

impl Uploads {
    /// The uploads to these campaigns.
    #[must_use]
    pub fn new(campaigns: &CampaignStore, patience: std::time::Duration) -> Uploads {
        let year = TimeDelta::days(365);
        Uploads {
            campaigns: campaigns.clone(),
            patience: TimeDelta::from_std(patience).unwrap_or(year).min(year),
        }
    }

    /// Takes in the report of a shard. The first one creates the campaign.
    ///
    /// # Errors
    /// [`UploadError`] when it contradicts other shards, or claims runs that have not arrived.
    pub fn report(
        &self,
        key: &str,
        number: u32,
        report: ShardReport,
        index: &Index,
    ) -> Result<ShardReceipt, UploadError> {
        let shard = Shard { number, count: report.shards }.checked().map_err(invalid)?;
        let lock = self.lock()?;
        let mut campaign = match self.load(key) {
            Err(UploadError::Unknown) => self.create(key, &report)?,
            found => found?,
        };
        let mut receipt = receipt(&campaign, number);
        let toml = self.campaigns.toml(&campaign.id)?;
        let shards = campaign.shards.as_mut().ok_or(UploadError::Unknown)?;
        for (differs, what) in [
            (shards.count != report.shards, "another number of shards"),
            (
                campaign.provenance.build != report.provenance.clone().checked().build,
                "another --build",
            ),
            // The plans of an audit's shards differ in their seeds.
            (
                shards.total_runs != report.total_runs
                    || (report.audit.is_none() && public_plan(&toml) != public_plan(&report.toml)),
                "another plan",
            ),
        ] {
            if differs {
                return Err(UploadError::Differs(what));
            }
        }
        if let Some(claimed) = report.finished_with {
            let due = shards.total_runs.map_or(claimed, |total| shard.share_of(total));
            if let Some(lacking) = (0..due).find(|position| !receipt.positions.contains(position)) {
                return Err(invalid(format!(
                    "shard {shard} cannot finish: its run {} has not arrived",
                    lacking + 1
                )));
            }
            shards.finished.insert(number);
            receipt.is_finished = true;
        }
        self.save(&mut campaign)?;
        drop(lock);
        if receipt.is_finished {
            receipt.verdict_of_new = Some(verdict_of_new(&campaign, number, index)?);
        }
        Ok(receipt)
    }

    /// The receipt of a shard, if the run at this place has already arrived.
    ///
    /// # Errors
    /// [`UploadError`] when the campaign has no such place.
    pub fn find(&self, key: &str, place: Place) -> Result<Option<ShardReceipt>, UploadError> {
        let campaign = self.load(key)?;
        let shards = campaign.shards.as_ref().ok_or(UploadError::Unknown)?;
        let shard = Shard { number: place.shard, count: shards.count }
            .checked()
            .map_err(|_: BadShard| invalid("the campaign has no such shard"))?;
        let receipt = receipt(&campaign, place.shard);
        if receipt.positions.contains(&place.position) {
            return Ok(Some(receipt));
        }
        let share = shards.total_runs.map_or(RUNS_MAX, |total| shard.share_of(total));
        if place.position >= share || receipt.is_finished || campaign.runs.len() > RUNS_MAX {
            return Err(invalid(format!(
                "shard {shard} has no run {}",
                place.position.saturating_add(1)
            )));
        }
        Ok(None)
    }

    /// Moves a run that has been unpacked and checked into the store, unless one has arrived at its place before.
    ///
    /// # Errors
    /// [`UploadError`] when the directory is no finished run of this campaign, or the store fails.
    pub fn add(&self, key: &str, place: Place, dir: &RunDir) -> Result<ShardReceipt, UploadError> {
        let (claims, _lock) = (Claims::of(take_entry(dir)?, dir)?, self.lock()?);
        if let Some(receipt) = self.find(key, place)? {
            return Ok(receipt);
        }
        let (mut campaign, store) = (self.load(key)?, self.campaigns.store());
        self.compare(&claims, &campaign, place)?;
        let Claims { entry, provenance: own, hash, .. } = claims;
        // A crash may have left this place reserved, with or without a directory. The new upload replaces both.
        let reserved = campaign.runs.iter().position(|run| run.place == Some(place));
        let reserved = reserved.and_then(|at| campaign.runs.remove(at).run?.parse::<RunId>().ok());
        let stray = reserved.filter(|id| {
            store.run_dir(id).is_ok()
                && campaign.runs.iter().all(|run| run.run != Some(id.to_string()))
        });
        stray.map_or(Ok(()), |id| store.remove_run(&id))?;
        let status = dir.status()?.ok_or_else(|| invalid("the run has no status.json"))?;
        let purpose = if entry.turn.as_ref().is_some_and(|turn| turn.is_repetition()) {
            Purpose::Replay
        } else {
            Purpose::Test
        };
        dir.write_provenance(&Provenance {
            campaign: Some(campaign.id.clone()),
            purpose,
            replay_of: None,
            ..own
        })?;
        let id = store.free_id(&entry.name, status.started.min(Utc::now()))?;
        let mut run = CampaignRun {
            index: campaign.runs.len(),
            state: RunState::Running,
            run: Some(id.to_string()),
            verdict: None,
            seed: entry.seed,
            summary: entry.summary.chars().take(300).collect(),
            name: entry.name,
            expected_ms: entry.expected_ms,
            earlier: Vec::new(),
            problem: status.reason.map(|why| why.chars().take(2000).collect()),
            replay_of: None,
            sought: Vec::new(),
            place: Some(place),
        };
        let mut reserving = campaign.clone();
        reserving.runs.push(run.clone());
        self.save(&mut reserving)?;
        let dir = store.adopt_as(dir, id)?;
        run.verdict = dir.report::<ReportView>()?.map(|report| report.verdict);
        run.state = if status.status == WriterState::Complete {
            RunState::Done
        } else {
            RunState::Interrupted
        };
        if let (Some(audit), Some(turn), Some(shards)) =
            (&mut campaign.search.audit, entry.turn, &campaign.shards)
        {
            audit.receive(
                turn,
                Shard { number: place.shard, count: shards.count },
                &dir,
                run.problem.as_deref(),
            );
        }
        campaign.runs.push(run);
        if let Some(shards) = &mut campaign.shards {
            shards.hashes.extend(hash);
        }
        self.save(&mut campaign)?;
        Ok(receipt(&campaign, place.shard))
    }

    /// Refuses a run that does not belong at this place, or that counts in any campaign already.
    fn compare(
        &self,
        claims: &Claims,
        campaign: &Campaign,
        place: Place,
    ) -> Result<(), UploadError> {
        if claims.entry.turn.is_some() != campaign.search.audit.is_some() {
            return Err(UploadError::Differs("another plan"));
        }
        if let Some(why) = claims.mismatch(campaign, &self.campaigns.toml(&campaign.id)?, place) {
            return Err(invalid(why));
        }
        let Some(hash) = &claims.hash else { return Ok(()) };
        let has_it =
            |other: &Campaign| other.shards.iter().any(|shards| shards.hashes.contains(hash));
        match self.campaigns.list().into_iter().find(has_it) {
            Some(other) => Err(invalid(format!("the campaign {} has this run already", other.id))),
            None => Ok(()),
        }
    }

    fn create(&self, key: &str, report: &ShardReport) -> Result<Campaign, UploadError> {
        if report.total_runs.is_some() == report.audit.is_some()
            || report.total_runs > Some(RUNS_MAX)
        {
            return Err(invalid(format!("a campaign is an audit, or has up to {RUNS_MAX} runs")));
        }
        if let Some(runs) = report.total_runs
            && Seeding::of(&report.toml, runs).is_none()
        {
            return Err(invalid(format!(
                "the seeds and repeats of the plan do not make {runs} runs"
            )));
        }
        let Provenance { build, commit, job_url, .. } = report.provenance.clone().checked();
        let (count, total_runs, now) = (report.shards, report.total_runs, Utc::now());
        let mut campaign = Campaign {
            id: self.campaigns.free_id(&report.name, now)?,
            provenance: Provenance { build, commit, job_url, ..Provenance::default() },
            shards: Some(Shards {
                count,
                total_runs,
                finished: [].into(),
                deadline: now + self.patience,
                hashes: [].into(),
            }),
            ..Campaign::new(&report.name, &[], now)
        };
        campaign.search.audit = report.audit.as_ref().map(|one| Box::new(one.for_shards(count)));
        campaign.update_state(RequestedState::Run);
        // A key without its campaign is as good as none, so the key is written first.
        write_whole(&self.pointer(key)?, campaign.id.as_bytes())?;
        Ok(self.campaigns.insert(campaign, &public_plan(&report.toml), &[])?)
    }

    fn load(&self, key: &str) -> Result<Campaign, UploadError> {
        let id = fs::read_to_string(self.pointer(key)?).map_err(|_| UploadError::Unknown)?;
        match self.campaigns.load(&id) {
            Err(CampaignStoreError::NoSuchCampaign { .. }) => Err(UploadError::Unknown),
            Ok(one) if one.state == CampaignState::Cancelled => Err(UploadError::Cancelled(one.id)),
            loaded => Ok(loaded?),
        }
    }

    /// Saves the runs in the order of the undivided campaign. Those of an audit stay in the order of its turns.
    fn save(&self, campaign: &mut Campaign) -> Result<(), CampaignStoreError> {
        let is_audit = campaign.search.audit.is_some();
        campaign.runs.sort_by_key(|run| {
            (is_audit && run.state == RunState::Running, run.place.filter(|_| !is_audit))
        });
        campaign.runs.iter_mut().enumerate().for_each(|(index, run)| run.index = index);
        campaign.shards.iter_mut().for_each(|shards| shards.deadline = Utc::now() + self.patience);
        campaign.update_state(self.campaigns.requested_state(&campaign.id));
        self.campaigns.save(campaign)
    }

    fn folder(&self) -> PathBuf {
        self.campaigns.root().join(".uploaded")
    }

    /// The file with the identifier of the campaign of this key.
    fn pointer(&self, key: &str) -> Result<PathBuf, StoreError> {
        RunId::new(key, "time")?;
        Ok(self.folder().join(key))
    }

    fn lock(&self) -> Result<File, StoreError> {
        let locked = perjury_store::create_private(&self.folder())
            .and_then(|()| File::create(self.folder().join(".lock")));
        locked
            .and_then(|file| file.lock().map(|()| file))
            .map_err(StoreError::io("lock", self.folder()))
    }
}

fn take_entry(dir: &RunDir) -> Result<RunEntry, UploadError> {
    let path = dir.path().join(ENTRY_FILE);
    let file =
        File::open(&path).map_err(|_| invalid(format!("the archive has no {ENTRY_FILE}")))?;
    let entry = serde_json::from_reader(std::io::BufReader::new(file).take(ENTRY_BYTES_MAX));
    fs::remove_file(&path).map_err(StoreError::io("delete", &path))?;
    entry.map_err(|why| invalid(format!("{ENTRY_FILE} is not readable: {why}")))
}

/// The runs of a shard that have arrived.
fn arrived(campaign: &Campaign, shard: u32) -> impl Iterator<Item = &CampaignRun> + Clone {
    let is_own = move |run: &&CampaignRun| run.place.is_some_and(|place| place.shard == shard);
    campaign.runs.iter().filter(|run| run.state != RunState::Running).filter(is_own)
}

fn verdict_of(campaign: &Campaign, run: &CampaignRun) -> Verdict {
    let audit = campaign.search.audit.as_deref();
    match run.verdict.as_deref() {
        Some("valid") => Verdict::Valid,
        Some("invalid") if audit.is_none_or(|it| !it.only_stand_in_failed(run.index)) => {
            Verdict::Invalid
        }
        _ => Verdict::Unknown,
    }
}

/// An audit makes up for an inconclusive run with others, so one conclusive run will do there.
fn worst(campaign: &Campaign, verdicts: impl Iterator<Item = Verdict> + Clone) -> Verdict {
    let makes_up =
        campaign.search.audit.is_some() && verdicts.clone().any(|one| one != Verdict::Unknown);
    verdicts.filter(|one| !makes_up || *one != Verdict::Unknown).fold(Verdict::Valid, Verdict::and)
}

fn receipt(campaign: &Campaign, shard: u32) -> ShardReceipt {
    let runs = arrived(campaign, shard);
    let turns = runs.clone().filter_map(|run| campaign.search.audit.as_ref()?.turn(run.index));
    ShardReceipt {
        campaign: campaign.id.clone(),
        positions: runs.clone().filter_map(|run| Some(run.place?.position)).collect(),
        spent_ms: turns.map(|turn| turn.took_ms).sum(),
        is_finished: campaign
            .shards
            .as_ref()
            .is_some_and(|shards| shards.finished.contains(&shard)),
        verdict: worst(campaign, runs.map(|run| verdict_of(campaign, run))),
        verdict_of_new: None,
    }
}

fn verdict_of_new(campaign: &Campaign, shard: u32, index: &Index) -> Result<Verdict, IndexError> {
    let digest = Digest::read(campaign, index)?;
    let ids = Vec::from_iter(arrived(campaign, shard).filter_map(|run| run.run.as_deref()));
    let verdicts = Vec::from_iter(index.of_ids(&ids)?.iter().map(|run| digest.verdict_of_new(run)));
    Ok(worst(campaign, verdicts.into_iter()))
}
