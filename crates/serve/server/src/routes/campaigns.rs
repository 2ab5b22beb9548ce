//! Submits, lists and controls campaigns.

use super::evidence::saved;
use crate::AppState;
use crate::error::ApiError;
use crate::private_text::{filter_campaign, filter_conclusion, filter_digest};
use crate::routes::params::{At, Body, InRun, QueryParams, given};
use crate::routes::plans::{PlanText, refused, resolve};
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use chrono::Utc;
use perjury_campaign::audit::{Scorecard, markdown};
use perjury_campaign::shrink::{ShrinkPlan, ShrinkResult};
use perjury_campaign::{
    Campaign, CampaignRun, CampaignState, CampaignStore, Counts, Digest, Overview, RequestedState,
    Submission, public_plan,
};
use perjury_checker::ledger::Tone;
use perjury_privacy::Audience;
use perjury_store::{Estimate, Index, Provenance};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use utoipa::IntoParams;

const LIMIT_DEFAULT: usize = 100;
const LIMIT_MAX: usize = 1000;

/// Pagination of the list.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListQuery {
    /// How many campaigns to skip.
    offset: Option<usize>,
    /// The maximum number of campaigns, up to 1,000.
    limit: Option<usize>,
    /// Only the campaign that has this run, `<name>/<time>`.
    run: Option<String>,
}

/// A campaign without its runs.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CampaignSummary {
    id: String,
    name: String,
    state: CampaignState,
    /// When it was submitted, RFC 3339.
    created: String,
    counts: Counts,
    /// The probability that one of its runs has a violation; absent if its settings differ.
    estimate: Option<Estimate>,
    /// The label that it was given for its build.
    #[serde(skip_serializing_if = "Option::is_none")]
    build: Option<String>,
    /// Whether other machines execute it, and upload their runs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    uploaded: bool,
}

impl CampaignSummary {
    pub(crate) fn of(campaign: &Campaign) -> CampaignSummary {
        CampaignSummary {
            id: campaign.id.clone(),
            name: campaign.name.clone(),
            state: campaign.state,
            created: campaign.created.to_rfc3339_opts(chrono::SecondsFormat::Millis, true),
            counts: campaign.counts(),
            estimate: campaign.estimate(),
            build: campaign.provenance.build.clone(),
            uploaded: campaign.shards.is_some(),
        }
    }
}

/// A line of the list of campaigns.
#[derive(Debug, Serialize, JsonSchema)]
struct ListedCampaign {
    #[serde(flatten)]
    summary: CampaignSummary,
    /// What its runs add up to so far, in one sentence.
    conclusion: String,
    /// How worried the reader of that sentence should be.
    tone: Tone,
    /// Whether it is an audit.
    audit: bool,
    /// The verdict of an audit so far.
    verdict: Option<String>,
    /// The verdict for a reader, such as `valid, with loss`.
    #[serde(skip_serializing_if = "Option::is_none")]
    verdict_in_words: Option<String>,
}

/// One page of the list of campaigns.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CampaignList {
    items: Vec<ListedCampaign>,
    /// How many campaigns there are.
    total: usize,
    offset: usize,
    limit: usize,
}

/// A campaign with its plan file and its runs.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CampaignDetail {
    #[serde(flatten)]
    summary: CampaignSummary,
    /// Its plan file, without private text.
    toml: String,
    overview: Overview,
    /// Its result so far, if it is an audit.
    #[serde(skip_serializing_if = "Option::is_none")]
    scorecard: Option<Scorecard>,
    /// The same if it shrinks a run.
    #[serde(skip_serializing_if = "Option::is_none")]
    shrink: Option<ShrinkResult>,
    /// What it has changed so far; absent if it only repeats earlier runs.
    #[serde(skip_serializing_if = "Option::is_none")]
    digest: Option<Digest>,
    /// The campaign that replayed earlier findings before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    replays: Option<String>,
    /// In execution order.
    runs: Vec<CampaignRun>,
}

/// A campaign that was submitted.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Created {
    id: String,
}

/// A replay of a run.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct ReplayStarted {
    /// The campaign that holds the new run.
    campaign: String,
}

/// Campaigns, newest first.
#[utoipa::path(get, path = "/campaigns", tag = "campaigns", params(ListQuery),
    responses((status = 200, description = "one page of the list", body = CampaignList)))]
pub(crate) async fn list(
    State(state): State<AppState>,
    QueryParams(query): QueryParams<ListQuery>,
) -> Result<Json<CampaignList>, ApiError> {
    let offset = query.offset.unwrap_or(0);
    let limit = query.limit.unwrap_or(LIMIT_DEFAULT).min(LIMIT_MAX);
    let index = Arc::clone(&state.index);
    on_campaigns(&state, move |campaigns| {
        let mut all = campaigns.list();
        all.retain(|one| query.run.is_none() || one.runs.iter().any(|own| own.run == query.run));
        index.refresh()?;
        let line = |campaign: &mut Campaign| -> Result<ListedCampaign, ApiError> {
            filter_campaign(campaign, campaigns.store());
            let (mut conclusion, tone) = Overview::conclude(campaign, &index)?;
            filter_conclusion(&mut conclusion, campaign, Audience::Team);
            let card = Scorecard::of(campaign);
            Ok(ListedCampaign {
                summary: CampaignSummary::of(campaign),
                conclusion,
                tone,
                audit: campaign.search.audit.is_some(),
                verdict: card.as_ref().map(|card| card.verdict.to_string()),
                verdict_in_words: card.map(|card| card.verdict_in_words),
            })
        };
        let items = all.iter_mut().skip(offset).take(limit).map(line).collect::<Result<_, _>>()?;
        Ok(Json(CampaignList { items, total: all.len(), offset, limit }))
    })
    .await
}

/// Submits a campaign to the queue.
#[utoipa::path(post, path = "/campaigns", tag = "campaigns", request_body = PlanText,
    responses((status = 201, description = "its id", body = Created), (status = 422, description = "the plan is not valid"), (status = 409, description = "the queue is full")))]
pub(crate) async fn create(
    State(state): State<AppState>,
    Body(plan): Body<PlanText>,
) -> Result<(StatusCode, Json<Created>), ApiError> {
    let campaign = submit(&state, plan).await?;
    Ok((StatusCode::CREATED, Json(Created { id: campaign.id })))
}

async fn submit(state: &AppState, text: PlanText) -> Result<Campaign, ApiError> {
    let resolver = state.clone();
    let campaign = on_campaigns(state, move |campaigns| {
        let (plan, runs) = resolve(&resolver, &text).map_err(refused)?;
        let submission = Submission::new(plan, text.toml, runs, Provenance::default());
        Ok(campaigns.submit(&submission.with_replays(&resolver.index)?, Utc::now())?)
    });
    let campaign = campaign.await?;
    state.queue.wake(&campaign.id);
    Ok(campaign)
}

/// One campaign with its runs.
#[utoipa::path(get, path = "/campaigns/{id}", tag = "campaigns", params(("id", description = "the campaign")),
    responses((status = 200, description = "the campaign", body = CampaignDetail), (status = 404, description = "not found")))]
pub(crate) async fn show(
    State(state): State<AppState>,
    At(id): At<String>,
) -> Result<Json<CampaignDetail>, ApiError> {
    let index = Arc::clone(&state.index);
    on_campaigns(&state, move |campaigns| {
        let (campaign, overview) = with_overview(campaigns, &id, &index)?;
        let mut digest =
            (!campaign.is_repetition()).then(|| Digest::read(&campaign, &index)).transpose()?;
        digest
            .iter_mut()
            .for_each(|digest| filter_digest(digest, &campaign, campaigns.store(), Audience::Team));
        Ok(Json(CampaignDetail {
            summary: CampaignSummary::of(&campaign),
            toml: public_plan(&campaigns.toml(&id)?),
            overview,
            scorecard: Scorecard::of(&campaign).map(|card| card.exported(Audience::Team)),
            shrink: ShrinkResult::of(&campaign),
            digest,
            replays: campaign.replays,
            runs: campaign.runs,
        }))
    })
    .await
}

/// A campaign and its overview, without private text.
fn with_overview(
    campaigns: &CampaignStore,
    id: &str,
    index: &Index,
) -> Result<(Campaign, Overview), ApiError> {
    let mut campaign = campaigns.load(id)?;
    filter_campaign(&mut campaign, campaigns.store());
    let mut overview = Overview::read(&campaign, campaigns, index)?;
    filter_conclusion(&mut overview.conclusion, &campaign, Audience::Team);
    Ok((campaign, overview))
}

/// The form of a scorecard.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ScorecardQuery {
    /// Whether it is Markdown, and not a page that needs no server.
    markdown: Option<bool>,
}

/// The scorecard of an audit, as a file to be saved.
#[utoipa::path(get, path = "/campaigns/{id}/scorecard", tag = "campaigns", params(("id", description = "the campaign"), ScorecardQuery),
    responses((status = 200, description = "the file", content(("text/html"), ("text/markdown"))), (status = 404, description = "there is no such audit")))]
pub(crate) async fn scorecard(
    State(state): State<AppState>,
    At(id): At<String>,
    QueryParams(query): QueryParams<ScorecardQuery>,
) -> Result<Response, ApiError> {
    on_campaigns(&state, move |campaigns| {
        let no_audit =
            || ApiError::not_found(format!("{id} is not an audit"), "Only audits have scorecards.");
        let cards = [Scorecard::of(&campaigns.load(&id)?).ok_or_else(no_audit)?];
        if query.markdown == Some(true) {
            return Ok(saved(
                markdown(&cards).into(),
                "text/markdown; charset=utf-8",
                &format!("{id}.md"),
            ));
        }
        let page = perjury_evidence::page_with(&Scorecard::page_data(&cards));
        let page =
            page.ok_or_else(|| ApiError::internal("the one-file page has no place for data"))?;
        Ok(saved(page.into(), "text/html; charset=utf-8", &format!("{id}.html")))
    })
    .await
}

/// The results of a campaign as Markdown, in a file to be saved.
#[utoipa::path(get, path = "/campaigns/{id}/markdown", tag = "campaigns", params(("id", description = "the campaign")),
    responses((status = 200, description = "the file", content_type = "text/markdown"), (status = 404, description = "not found")))]
pub(crate) async fn markdown_of(
    State(state): State<AppState>,
    At(id): At<String>,
) -> Result<Response, ApiError> {
    let index = Arc::clone(&state.index);
    on_campaigns(&state, move |campaigns| {
        let (campaign, overview) = with_overview(campaigns, &id, &index)?;
        let text = overview.markdown(&campaign);
        Ok(saved(text.into(), "text/markdown; charset=utf-8", &format!("{id}.md")))
    })
    .await
}

/// Ends a run early. What it has written is read back and checked, and its campaign goes on.
#[utoipa::path(post, path = "/runs/{name}/{time}/stop", tag = "runs", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 204, description = "it was asked to stop"), (status = 409, description = "it is not in progress")))]
pub(crate) async fn stop(InRun(run): InRun) -> Result<StatusCode, ApiError> {
    tokio::task::spawn_blocking(move || {
        if !run.status()?.is_some_and(|status| status.is_running()) {
            return Err(ApiError::conflict(
                format!("{} is not in progress", run.id()),
                "Reload the page to see its report.",
            ));
        }
        run.ask_to_stop()?;
        Ok(StatusCode::NO_CONTENT)
    })
    .await?
}

/// Pauses a campaign: no further run starts until it is resumed. The run in progress finishes.
#[utoipa::path(post, path = "/campaigns/{id}/pause", tag = "campaigns", params(("id", description = "the campaign")),
    responses((status = 200, description = "the campaign", body = CampaignSummary)))]
pub(crate) async fn pause(
    State(state): State<AppState>,
    At(id): At<String>,
) -> Result<Json<CampaignSummary>, ApiError> {
    steer(&state, id, RequestedState::Pause).await
}

/// Resumes a paused campaign.
#[utoipa::path(post, path = "/campaigns/{id}/resume", tag = "campaigns", params(("id", description = "the campaign")),
    responses((status = 200, description = "the campaign", body = CampaignSummary)))]
pub(crate) async fn resume(
    State(state): State<AppState>,
    At(id): At<String>,
) -> Result<Json<CampaignSummary>, ApiError> {
    steer(&state, id, RequestedState::Run).await
}

/// Cancels a campaign. The run in progress is stopped early and checked; the others never start. Of an uploaded campaign, no further run is accepted.
#[utoipa::path(post, path = "/campaigns/{id}/cancel", tag = "campaigns", params(("id", description = "the campaign")),
    responses((status = 200, description = "the campaign", body = CampaignSummary)))]
pub(crate) async fn cancel(
    State(state): State<AppState>,
    At(id): At<String>,
) -> Result<Json<CampaignSummary>, ApiError> {
    steer(&state, id, RequestedState::Cancel).await
}

async fn steer(
    state: &AppState,
    id: String,
    wanted: RequestedState,
) -> Result<Json<CampaignSummary>, ApiError> {
    let campaign =
        on_campaigns(state, move |campaigns| Ok(campaigns.request(&id, wanted)?)).await?;
    state.queue.wake(&campaign.id);
    Ok(Json(CampaignSummary::of(&campaign)))
}

/// Repeats a run with exactly the same plan.
#[utoipa::path(post, path = "/runs/{name}/{time}/replay", tag = "campaigns", params(("name", description = "the run's name"), ("time", description = "the run's time")),
    responses((status = 202, description = "the campaign that holds the new run", body = ReplayStarted), (status = 422, description = "the run has no readable plan.json")))]
pub(crate) async fn replay(
    State(state): State<AppState>,
    InRun(run): InRun,
) -> Result<(StatusCode, Json<ReplayStarted>), ApiError> {
    // Both consist of letters, digits, dots, underscores and dashes.
    let toml = format!("name = \"{}\"\nreplay = \"{}\"\n", run.id().name(), run.id());
    let hint = "To repeat it with what only you may allow, use `perjury replay`.";
    let campaign = submit(&state, PlanText { toml, name: None })
        .await
        .map_err(|error| error.advising(hint))?;
    Ok((StatusCode::ACCEPTED, Json(ReplayStarted { campaign: campaign.id })))
}

/// The finding to keep.
#[derive(Debug, Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct ShrinkQuery {
    /// Its signature, or an anomaly that it explains. The worst one when absent.
    finding: Option<String>,
}

/// Repeats a run with fewer faults, settings, clients, brokers and seconds, for up to ten minutes.
#[utoipa::path(post, path = "/runs/{name}/{time}/shrink", tag = "campaigns", params(("name", description = "the run's name"), ("time", description = "the run's time"), ShrinkQuery),
    responses((status = 202, description = "the campaign that holds the new runs", body = ReplayStarted), (status = 422, description = "the run has no such finding, or cannot be repeated")))]
pub(crate) async fn shrink(
    State(state): State<AppState>,
    InRun(run): InRun,
    QueryParams(query): QueryParams<ShrinkQuery>,
) -> Result<(StatusCode, Json<ReplayStarted>), ApiError> {
    let toml = ShrinkPlan { finding: given(query.finding), time_limit: None }.file(run.id());
    let hint = "To shrink it with what only you may allow, use `perjury shrink --rerun`.";
    let campaign = submit(&state, PlanText { toml, name: None })
        .await
        .map_err(|error| error.advising(hint))?;
    Ok((StatusCode::ACCEPTED, Json(ReplayStarted { campaign: campaign.id })))
}

/// Files are read and written on a thread that may block.
async fn on_campaigns<T: Send + 'static>(
    state: &AppState,
    ask: impl FnOnce(&CampaignStore) -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let campaigns = state.queue.campaigns().clone();
    tokio::task::spawn_blocking(move || ask(&campaigns)).await?
}
