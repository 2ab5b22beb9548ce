//! Keeps the private text of plans from every caller and out of every message. A share link leaves out more: see `routes::params`.

use crate::access::{Caller, Role};
use crate::error::ApiError;
use crate::routes::params::filter_for;
use perjury_campaign::{Campaign, Digest, DigestEntry, EntryKind};
use perjury_history::Header;
use perjury_privacy::{Audience, Filter, LEFT_OUT};
use perjury_store::{Run, Store};
use serde_json::json;

/// Whether a request gets the private text that it asks for. Those who write plans do, and a share link that was made with it.
pub(crate) fn is_included(caller: &Caller, asked: Option<bool>) -> Result<bool, ApiError> {
    match asked {
        Some(true) if caller.is_restricted => Err(ApiError::withheld()),
        Some(true) if caller.only.is_none() && caller.role < Some(Role::Run) => {
            Err(ApiError::forbidden(Role::Read.as_str(), Role::Run.as_str()))
        }
        _ => Ok(asked == Some(true)),
    }
}

/// Leaves the private text out of a run's plan and of the header of its history.
pub(crate) fn filter_for_team(run: &mut Run) {
    let filter = Filter::for_team(&json!(run.header), &json!(run.plan));
    if filter.withholds_files() {
        filter_plans(run, &filter);
    }
}

/// Filters a run's plan and the header of its history.
pub(crate) fn filter_plans(run: &mut Run, filter: &Filter) {
    run.plan.iter_mut().for_each(|plan| filter.plan(plan));
    let mut header = run.header.take().and_then(|all| serde_json::from_value::<Header>(all).ok());
    header.iter_mut().for_each(|header| filter.header(header));
    run.header = header.map(|header| json!(header));
}

/// The reason why a run has failed may quote the user's commands, their output and their properties.
fn of_run(text: &str, run: &str, store: &Store, audience: Audience) -> String {
    let filter =
        run.parse().ok().and_then(|id| filter_for(&store.run_dir(&id).ok()?, audience).ok());
    filter.map_or(LEFT_OUT.into(), |filter| filter.text(text).into_owned())
}

/// Filters the reasons why the runs of a campaign have failed, which its conclusion may repeat.
pub(crate) fn filter_campaign(campaign: &mut Campaign, store: &Store) {
    for run in &mut campaign.runs {
        if let (Some(problem), Some(id)) =
            (&mut run.problem, run.run.as_ref().or(run.earlier.last()))
        {
            *problem = of_run(problem, id, store, Audience::Team);
        }
    }
}

pub(crate) fn filter_entry(entry: &mut DigestEntry, store: &Store, audience: Audience) {
    if let Some(run) = entry.run.as_ref().filter(|_| entry.kind == EntryKind::Untested) {
        entry.text = of_run(&entry.text, run, store, audience);
    }
}

pub(crate) fn filter_digest(
    digest: &mut Digest,
    campaign: &Campaign,
    store: &Store,
    audience: Audience,
) {
    digest.entries.iter_mut().for_each(|entry| filter_entry(entry, store, audience));
    filter_conclusion(&mut digest.conclusion, campaign, audience);
}

/// The conclusion of an audit is the answer of its scorecard, which may say why no run could start.
pub(crate) fn filter_conclusion(conclusion: &mut String, campaign: &Campaign, audience: Audience) {
    if let Some(card) = perjury_campaign::audit::Scorecard::of(campaign) {
        *conclusion = card.exported(audience).answer;
    }
}
