//! Tells the address of `--notify` that a timetable cannot start its campaign because the disk is full. That message cannot wait in
//! the outbox, which is on the same disk, so it is made anew until it has been accepted.

use super::Receiver;
use super::digests::CampaignMessage;
use crate::AppState;
use chrono::{DateTime, Utc};
use perjury_campaign::{Campaign, CampaignState, Digest, Timetable, Timetables};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the disk is looked at, and the pause after a message was not accepted.
const EVERY: Duration = Duration::from_secs(1);
const AFTER_FAILURE: Duration = Duration::from_secs(300);

/// The timetables that have had their message, each with the time at which it was due.
type Told = BTreeSet<(String, DateTime<Utc>)>;

/// It has the form of a campaign's message, which the receiver knows. The campaign has no identifier yet.
fn message(timetable: &Timetable, base: &str) -> CampaignMessage {
    let problem = "The disk of the store is full. The campaign starts when there is room again.";
    let campaign = Campaign {
        problem: Some(problem.to_owned()),
        state: CampaignState::Queued,
        ..Campaign::new(&timetable.name, &[], Utc::now())
    };
    let digest = Digest {
        headline: format!("{}: not tested.", timetable.name),
        conclusion: problem.to_owned(),
        builds: Vec::new(),
        commit: None,
        job_url: None,
        entries: Vec::from_iter(perjury_campaign::DigestEntry::of_trouble(&campaign)),
    };
    CampaignMessage::of(&campaign, digest, base)
}

/// Returns whether every message was accepted.
fn tell(state: &AppState, receiver: &Receiver, base: &str, told: &mut Told) -> bool {
    if state.store.room().is_ok() {
        return true;
    }
    Timetables::of(state.queue.campaigns()).list().iter().all(|timetable| {
        let Some(due) = timetable.next.filter(|next| *next <= Utc::now()) else { return true };
        let key = (timetable.name.clone(), due);
        told.contains(&key) || (receiver.send_now(&message(timetable, base)) && told.insert(key))
    })
}

/// Looks at the disk for ever. Links begin with `base`.
pub(crate) async fn watch(state: AppState, receiver: Receiver, base: Arc<str>) {
    let mut told = Told::new();
    loop {
        let (state, receiver, base) = (state.clone(), receiver.clone(), Arc::clone(&base));
        let looked =
            tokio::task::spawn_blocking(move || (tell(&state, &receiver, &base, &mut told), told));
        let is_accepted;
        (is_accepted, told) = looked.await.unwrap_or_default();
        tokio::time::sleep(if is_accepted { EVERY } else { AFTER_FAILURE }).await;
    }
}
