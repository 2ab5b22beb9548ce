//! `--upload`: sends the runs of a shard to a server as they end.

use super::archive::archive_of;
use crate::exit::usage;
use crate::output;
use anyhow::{Result, anyhow};
use parking_lot::Mutex;
use perjury_campaign::CampaignStore;
use perjury_campaign::shards::{LocalShard, RunEntry, ShardReceipt, ShardReport};
use perjury_campaign::{Campaign, CampaignState, RequestedState};
use perjury_evidence::https;
use serde_json::Value;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;
use ureq::{Agent, AsSendBody};

const TOKEN_VARIABLE: &str = "PERJURY_TOKEN";
/// How often the campaign is looked at for runs that have ended, and how often the server hears that this shard is alive.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const REPORT_EVERY: Duration = Duration::from_secs(60);
/// The pause after a failure.
const RETRY_EVERY: Duration = Duration::from_secs(3);
/// For how long the server may be unreachable before the first run, and after the last. In between, runs go on without it.
const START_PATIENCE: Duration = Duration::from_secs(60);
const END_PATIENCE: Duration = Duration::from_secs(600);
/// The server checks a run before it answers, and may have the runs of other shards to check first.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(1200);
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

/// Why a request failed.
enum Failure {
    /// The same request may succeed later.
    Passing(String),
    /// It would be refused again.
    Final(String),
    /// The campaign was cancelled on the server.
    Cancelled(String),
}

/// The connection of one shard to its server.
#[derive(Clone)]
pub(crate) struct Uploader(Arc<Link>);

struct Link {
    agent: Agent,
    server: String,
    /// The address of this shard on that server.
    url: String,
    token: String,
    report: ShardReport,
    campaigns: CampaignStore,
    /// Held during each exchange, so that there is one at a time.
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    receipt: ShardReceipt,
    reported: Option<Instant>,
    /// The last failure that the user was told of.
    told: Option<String>,
}

impl Uploader {
    /// Tells the server that this shard begins.
    pub(crate) fn begin(
        server: &str,
        shard: &LocalShard,
        report: ShardReport,
        campaigns: &CampaignStore,
    ) -> Result<Uploader> {
        let token = std::env::var(TOKEN_VARIABLE).ok().filter(|token| !token.trim().is_empty()).ok_or_else(|| {
            usage(format!("--upload needs a token in {TOKEN_VARIABLE}; `perjury token create ci --role run` creates one in the server's store"))
        })?;
        let config = https::client(server).map_err(|why| usage(format!("--upload: {why}")))?;
        let config =
            config.timeout_connect(Some(CONNECT_TIME_MAX)).timeout_global(Some(ANSWER_TIME_MAX));
        let server = server.trim_end_matches('/').to_owned();
        let url = format!("{server}/api/v1/shards/{}/{}", shard.key, shard.shard.number);
        let (token, campaigns) = (token.trim().to_owned(), campaigns.clone());
        let link = Link {
            agent: config.build().into(),
            server,
            url,
            token,
            report,
            campaigns,
            progress: Mutex::default(),
        };
        link.persist(START_PATIENCE, &|| false, |progress| link.report(progress, None))?;
        Ok(Uploader(Arc::new(link)))
    }

    /// What the server had of this shard at the last exchange.
    pub(crate) fn receipt(&self) -> ShardReceipt {
        self.0.progress.lock().receipt.clone()
    }

    /// The address of the campaign's page.
    pub(crate) fn page(&self) -> String {
        format!("{}/campaigns/{}", self.0.server, self.receipt().campaign)
    }

    /// Uploads the runs of a campaign as they end, for ever. A failure is tried again, at the latest by [`Uploader::finish`]. If the server
    /// has cancelled the campaign, this machine's part is cancelled too.
    pub(crate) async fn follow(&self, id: &str) {
        loop {
            let (link, id) = (Arc::clone(&self.0), id.to_owned());
            let sent = tokio::task::spawn_blocking(move || {
                let outcome = link.attempt(|progress| link.catch_up(progress, &id).map(drop));
                if let Err(Failure::Cancelled(_)) = outcome
                    && let Err(error) = link.campaigns.request(&id, RequestedState::Cancel)
                {
                    tracing::warn!(%error, "cannot cancel the campaign");
                }
                outcome.is_ok()
            });
            tokio::time::sleep(if sent.await.unwrap_or(false) { LOOK_EVERY } else { RETRY_EVERY })
                .await;
        }
    }

    /// Uploads what is left, and tells the server if the shard has finished. After a signal it tries only once.
    pub(crate) async fn finish(&self, id: &str, stop: &CancellationToken) -> Result<()> {
        let (link, id, stop) = (Arc::clone(&self.0), id.to_owned(), stop.clone());
        let sent = tokio::task::spawn_blocking(move || {
            link.persist(END_PATIENCE, &|| stop.is_cancelled(), |progress| {
                let campaign = link.catch_up(progress, &id)?;
                let has_finished =
                    matches!(campaign.state, CampaignState::Done | CampaignState::Interrupted);
                let skipped = campaign.shard.map_or(0, |shard| shard.skipped.len());
                link.report(progress, has_finished.then_some(skipped + campaign.runs.len()))
            })
        });
        sent.await?
    }

    /// Tells the server that the shard has finished, when it has no run left to make.
    pub(crate) fn finish_without_runs(&self) -> Result<()> {
        let link = &self.0;
        link.persist(END_PATIENCE, &|| false, |progress| {
            link.report(progress, Some(progress.receipt.positions.len()))
        })
    }
}

impl Link {
    /// Makes one exchange, and tells the user of a failure that is new.
    fn attempt(
        &self,
        exchange: impl Fn(&mut Progress) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut progress = self.progress.lock();
        let outcome = exchange(&mut progress);
        match &outcome {
            Err(Failure::Passing(why))
                if progress.told.replace(why.clone()).as_ref() != Some(why) =>
            {
                output::to_stderr(&format!(
                    "note    cannot upload to {} now, and will try again: {why}",
                    self.server
                ));
            }
            Err(_) => {}
            Ok(()) => progress.told = None,
        }
        outcome
    }

    /// Repeats an exchange until it succeeds or is refused for good.
    fn persist(
        &self,
        patience: Duration,
        is_stopped: &dyn Fn() -> bool,
        exchange: impl Fn(&mut Progress) -> Result<(), Failure>,
    ) -> Result<()> {
        let began = Instant::now();
        loop {
            match self.attempt(&exchange) {
                Ok(()) => return Ok(()),
                Err(Failure::Final(why) | Failure::Cancelled(why)) => {
                    return Err(usage(format!("{} refuses the upload: {why}", self.server)));
                }
                Err(Failure::Passing(why)) if began.elapsed() > patience || is_stopped() => {
                    return Err(anyhow!(
                        "cannot upload to {}: {why}. Run the same command again to continue from where it stopped",
                        self.server
                    ));
                }
                Err(Failure::Passing(_)) => std::thread::sleep(RETRY_EVERY),
            }
        }
    }

    /// Uploads the runs that have ended and that the server lacks.
    fn catch_up(&self, progress: &mut Progress, id: &str) -> Result<Campaign, Failure> {
        let campaign = self.campaigns.load(id).map_err(local)?;
        let positions = campaign.shard.iter().flat_map(LocalShard::positions);
        for (run, position) in campaign.runs.iter().zip(positions) {
            let is_due = !progress.receipt.positions.contains(&position);
            if let (true, Some(id)) = (is_due, &run.run)
                && let Some(entry) = RunEntry::of(&campaign, run.index)
            {
                let dir =
                    self.campaigns.store().run_dir(&id.parse().map_err(local)?).map_err(local)?;
                let archive = archive_of(&dir, &entry).map_err(local)?;
                progress.receipt = self.put(
                    &format!("{}/{position}", self.url),
                    "application/octet-stream",
                    archive,
                )?;
            }
        }
        if progress.reported.is_none_or(|at| at.elapsed() >= REPORT_EVERY) {
            self.report(progress, None)?;
        }
        Ok(campaign)
    }

    fn report(&self, progress: &mut Progress, finished_with: Option<usize>) -> Result<(), Failure> {
        let body = serde_json::to_string(&ShardReport { finished_with, ..self.report.clone() })
            .map_err(local)?;
        progress.receipt = self.put(&self.url, "application/json", body)?;
        progress.reported = Some(Instant::now());
        Ok(())
    }

    fn put(
        &self,
        url: &str,
        content_type: &str,
        body: impl AsSendBody,
    ) -> Result<ShardReceipt, Failure> {
        let request = self.agent.put(url).header("Authorization", format!("Bearer {}", self.token));
        let mut response =
            request.header("Content-Type", content_type).send(body).map_err(|error| {
                https::untrusted(&error)
                    .map_or_else(|| Failure::Passing(error.to_string()), Failure::Final)
            })?;
        let text = response
            .body_mut()
            .read_to_string()
            .map_err(|error| Failure::Passing(error.to_string()))?;
        let (status, answer) =
            (response.status(), serde_json::from_str::<Value>(&text).unwrap_or_default());
        let why = match ["message", "hint"].map(|field| answer["error"][field].as_str()) {
            [Some(message), hint] => {
                crate::style::printable(&format!("{message}. {}", hint.unwrap_or_default()))
            }
            _ if status.is_redirection() => {
                format!(
                    "it responds with {status}; redirects are not followed, so give the final address"
                )
            }
            _ => format!("it responds with {status}, and does not seem to be a Perjury server"),
        };
        match status.as_u16() {
            200 => serde_json::from_value(answer).map_err(|_| Failure::Final(why)),
            401 => Err(Failure::Final(format!("{TOKEN_VARIABLE}: {why}"))),
            410 => Err(Failure::Cancelled(why)),
            408 | 429 | 500.. => Err(Failure::Passing(why)),
            _ => Err(Failure::Final(why)),
        }
    }
}

/// A failure of this machine.
fn local(error: impl std::fmt::Display) -> Failure {
    Failure::Final(format!("the upload cannot be prepared on this machine: {error}"))
}
