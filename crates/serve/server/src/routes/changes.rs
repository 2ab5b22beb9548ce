//! What the first page shows: the latest changes, and the promises of each subject by its builds.

use crate::AppState;
use crate::error::ApiError;
use crate::private_text::filter_entry;
use crate::webhook::{Outbox, Topic, Undelivered};
use axum::Json;
use axum::extract::State;
use chrono::SecondsFormat;
use perjury_campaign::{BuildGrid, DigestEntry};
use perjury_privacy::Audience;
use schemars::JsonSchema;
use serde::Serialize;

/// How many changes are listed, and how many of the newest campaigns are looked at for their troubles.
const CHANGES_MAX: usize = 50;
const CAMPAIGNS_READ: usize = 20;

/// One change.
#[derive(Debug, Serialize, JsonSchema)]
struct ListedChange {
    /// An identifier that stays the same while the change is listed, so that a page can remember what its reader has seen.
    id: String,
    /// When it happened, RFC 3339.
    at: String,
    #[serde(flatten)]
    entry: DigestEntry,
}

/// What has changed from build to build.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Changes {
    /// The newest fifty, newest first.
    changes: Vec<ListedChange>,
    /// One for each subject, the one with the newest run first.
    grids: Vec<BuildGrid>,
    /// The receivers that have not accepted their messages.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    undelivered: Vec<Undelivered>,
}

/// New and returned findings, verified fixes, and builds that could not be tested, with a grid of promises by builds.
#[utoipa::path(get, path = "/changes", tag = "findings",
    responses((status = 200, description = "the changes and the grids", body = Changes)))]
pub(crate) async fn list(State(state): State<AppState>) -> Result<Json<Changes>, ApiError> {
    tokio::task::spawn_blocking(move || {
        state.index.refresh()?;
        let history = state.index.history()?;
        let of_builds = history.changes.iter().take(CHANGES_MAX).map(|change| ListedChange {
            id: format!(
                "{:?} {} {}",
                change.kind,
                change.run,
                change.signature.as_deref().unwrap_or_default()
            ),
            at: change.at.clone(),
            entry: change.into(),
        });
        let troubles =
            state.queue.campaigns().newest(CAMPAIGNS_READ).into_iter().filter_map(|campaign| {
                let at = campaign.created.to_rfc3339_opts(SecondsFormat::Millis, true);
                Some(ListedChange {
                    entry: DigestEntry::of_trouble(&campaign)?,
                    id: campaign.id,
                    at,
                })
            });
        let mut changes = Vec::from_iter(of_builds.chain(troubles));
        changes.sort_by(|a, b| b.at.cmp(&a.at));
        changes.truncate(CHANGES_MAX);
        changes
            .iter_mut()
            .for_each(|change| filter_entry(&mut change.entry, &state.store, Audience::Team));
        let outboxes = Topic::ALL.map(|topic| Outbox::of(state.store.root(), topic).undelivered());
        let undelivered =
            outboxes.into_iter().filter(|one| one.failed > 0 || one.problem.is_some());
        Ok(Json(Changes {
            changes,
            grids: BuildGrid::all(&history),
            undelivered: undelivered.collect(),
        }))
    })
    .await?
}
