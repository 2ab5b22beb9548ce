//! One message for each campaign that has ended. A file beside the campaign says that it has had its message, so a campaign that ends while
//! no server runs gets one later.

use super::{CONTENT_MAX, EVERY, Outbox, for_discord};
use crate::AppState;
use crate::error::ApiError;
use crate::private_text;
use perjury_campaign::{Campaign, CampaignState, CampaignStore, CampaignStoreError, Digest};
use perjury_privacy::Audience;
use perjury_store::{StoreError, write_whole};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

/// How many entries the text of a message has.
const ENTRIES_MAX: usize = 15;

/// What is sent when a campaign has ended, as JSON. Discord shows `content`, and other chat services `text`.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct CampaignMessage {
    /// Always `campaign`.
    event: &'static str,
    /// The campaign's identifier. After a crash of the server, a message may come twice.
    campaign: String,
    state: CampaignState,
    /// The address of the campaign's page. The `path` of each entry is on the same server.
    url: String,
    #[serde(flatten)]
    digest: Digest,
    text: String,
    content: String,
    /// Keeps Discord from notifying anyone whom the text names.
    allowed_mentions: serde_json::Value,
}

/// A paragraph of a message, and the address with its details.
struct Line {
    text: String,
    url: String,
}

impl CampaignMessage {
    pub(super) fn of(campaign: &Campaign, digest: Digest, base: &str) -> CampaignMessage {
        let url = format!("{base}/campaigns/{}", campaign.id);
        let mut lines = vec![Line {
            text: format!("Perjury: {} {}", digest.headline, digest.conclusion),
            url: url.clone(),
        }];
        lines.extend(digest.entries.iter().take(ENTRIES_MAX).map(|entry| Line {
            text: format!("{}: {}", entry.kind.label(), entry.paragraph()),
            url: format!("{base}{}", entry.path),
        }));
        let further = digest.entries.len().saturating_sub(ENTRIES_MAX);
        lines.extend(
            (further > 0)
                .then(|| Line { text: format!("There are {further} more."), url: url.clone() }),
        );
        lines
            .extend(digest.job_url.clone().map(|url| Line { text: "The CI job:".to_owned(), url }));
        // Slack takes `<!channel>` for a mention, and `<address|words>` for a link.
        let for_slack = |line: &Line| {
            format!("{} {}", line.text, line.url)
                .replace('<', "&lt;")
                .replace(char::is_control, " ")
        };
        CampaignMessage {
            event: "campaign",
            campaign: campaign.id.clone(),
            state: campaign.state,
            url,
            digest,
            text: Vec::from_iter(lines.iter().map(for_slack)).join("\n"),
            content: content_of(&lines),
            allowed_mentions: serde_json::json!({"parse": []}),
        }
    }
}

/// As many lines as Discord accepts. Its escapes would break an address, so the addresses get none.
fn content_of(lines: &[Line]) -> String {
    let mut content = String::new();
    for Line { text, url } in lines {
        let longer = format!("{content}{} <{}>\n", for_discord(text), url.replace('>', "%3E"));
        if longer.encode_utf16().count() > CONTENT_MAX {
            break;
        }
        content = longer;
    }
    if content.is_empty() {
        lines.first().map(|line| for_discord(&line.text)).unwrap_or_default()
    } else {
        content
    }
}

/// Exists once a campaign has had its message. An incomplete one gets another if its missing shards arrive.
fn marker(campaigns: &CampaignStore, campaign: &Campaign) -> Result<PathBuf, CampaignStoreError> {
    let name = if campaign.state == CampaignState::Incomplete {
        "notified-incomplete"
    } else {
        "notified"
    };
    Ok(campaigns.plan_file(&campaign.id)?.with_file_name(name))
}

/// Marks the campaigns that had ended before this store sent its first message, so that they get none.
pub(crate) fn skip_the_past(campaigns: &CampaignStore) -> Result<(), CampaignStoreError> {
    let begun = campaigns.store().root().join(".campaigns").join(".notifying");
    if !begun.exists() {
        for campaign in campaigns.list().iter().filter(|one| one.state.is_over()) {
            let path = marker(campaigns, campaign)?;
            std::fs::write(&path, "").map_err(StoreError::io("write", &path))?;
        }
        write_whole(&begun, b"")?;
    }
    Ok(())
}

/// Puts the message of each campaign that has ended into the outbox. Campaigns in `settled` are not read again.
fn look(
    state: &AppState,
    outbox: &Outbox,
    base: &str,
    settled: &mut BTreeSet<String>,
) -> Result<(), ApiError> {
    let campaigns = state.queue.campaigns();
    let unsettled = campaigns.list_where(|id| !settled.contains(id));
    for campaign in unsettled.into_iter().rev().filter(|one| one.state.is_over()) {
        let marker = marker(campaigns, &campaign)?;
        if !campaign.is_repetition() && !marker.exists() {
            let mut digest = Digest::read(&campaign, &state.index)?;
            private_text::filter_digest(&mut digest, &campaign, &state.store, Audience::Public);
            outbox.put(&campaign.id, &CampaignMessage::of(&campaign, digest, base))?;
            write_whole(&marker, b"")?;
        }
        settled.extend((campaign.state != CampaignState::Incomplete).then_some(campaign.id));
    }
    Ok(())
}

/// Looks at the campaigns for ever. Links begin with `base`.
pub(crate) async fn watch(state: AppState, outbox: Outbox, base: Arc<str>) {
    let mut settled = BTreeSet::new();
    loop {
        let (state, outbox, base) = (state.clone(), outbox.clone(), Arc::clone(&base));
        let looked = tokio::task::spawn_blocking(move || {
            if let Err(error) = look(&state, &outbox, &base, &mut settled) {
                tracing::warn!(?error, "cannot write the message of a campaign");
            }
            settled
        });
        settled = looked.await.unwrap_or_default();
        tokio::time::sleep(EVERY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_mentions_nobody_and_links_stay_whole() {
        let campaign =
            Campaign { id: "a_b-1".into(), ..Campaign::new("a_b", &[], chrono::Utc::now()) };
        let digest = Digest {
            headline: "a_b, build <!channel> @everyone: no findings.".into(),
            conclusion: String::new(),
            builds: Vec::new(),
            commit: None,
            job_url: None,
            entries: Vec::new(),
        };
        let message = CampaignMessage::of(&campaign, digest, "https://perjury.example");
        assert!(
            message.text.contains("&lt;!channel>")
                && message.text.ends_with(" https://perjury.example/campaigns/a_b-1")
        );
        assert!(
            message.content.contains(r"\@everyone")
                && message.content.contains("<https://perjury.example/campaigns/a_b-1>")
        );
    }
}
