//! Notifies the administrator's webhook when a run breaks a promise: once while it is in progress, and once with its verdict.
//! Runs are unaware of it. A message goes to a chat or a pager, so it has no private text.

mod delivery;
pub(crate) mod digests;
pub(crate) mod full_disk;
mod outbox;

pub(crate) use delivery::Receiver;
pub(crate) use outbox::{Outbox, Topic, Undelivered};

use crate::AppState;
use crate::live::Tail;
use crate::routes::events::under_way;
use crate::routes::params::filter_of;
use chrono::{TimeDelta, Utc};
use perjury_privacy::{Filter, LEFT_OUT};
use perjury_store::{RunAnswer, RunDir, RunFinding, RunLedger, RunQuery};
use serde::Serialize;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How often runs in progress are looked at.
const EVERY: Duration = Duration::from_secs(1);
/// A run that began and ended between two looks is found if it began no longer ago than this.
const RECENT: TimeDelta = TimeDelta::minutes(10);
/// Discord refuses a longer `content`, in UTF-16 code units.
const CONTENT_MAX: usize = 2000;

/// What is sent, as JSON. Discord shows `content`, and other chat services `text`.
#[derive(Debug, Serialize, schemars::JsonSchema)]
#[schemars(rename = "WebhookMessage")]
pub(crate) struct Message {
    /// `violation` while the run is in progress, `verdict` at its end.
    event: &'static str,
    /// `<name>/<time>`.
    run: String,
    verdict: &'static str,
    /// What was found: the cause's name, or the anomaly's.
    finding: Option<String>,
    text: String,
    content: String,
    /// Keeps Discord from notifying anyone whom the text names.
    allowed_mentions: serde_json::Value,
    /// The run's page on this server.
    path: String,
    /// What was lost or duplicated; only with the verdict.
    #[serde(skip_serializing_if = "Option::is_none")]
    answer: Option<RunAnswer>,
    /// The acknowledged records by their fate; only with the verdict.
    #[serde(skip_serializing_if = "Option::is_none")]
    ledger: Option<RunLedger>,
}

impl Message {
    fn of(event: &'static str, run: String, finding: Option<String>, what: &str) -> Message {
        let text = format!("Perjury: {run} breaks a promise: {what}");
        Message {
            event,
            verdict: "invalid",
            finding,
            content: for_discord(&text),
            allowed_mentions: serde_json::json!({"parse": []}),
            // Slack takes `<!channel>` for a mention, and `<address|words>` for a link.
            text: text.replace('<', "&lt;"),
            path: format!("/runs/{run}"),
            run,
            answer: None,
            ledger: None,
        }
    }
}

/// The text on one line, with Discord's markup escaped, and cut to the length that it accepts.
fn for_discord(text: &str) -> String {
    let (mut content, mut units) = (String::new(), 0);
    for c in text.chars() {
        let is_markup = "\\*_~`|[]<>@".contains(c);
        units += usize::from(is_markup) + c.len_utf16();
        if units >= CONTENT_MAX {
            content.push('…');
            break;
        }
        content.extend(is_markup.then_some('\\'));
        content.push(if c.is_control() { ' ' } else { c });
    }
    content
}

/// What is remembered from one look to the next.
#[derive(Default)]
struct Runs {
    /// Those in progress; without a tail once their first violation is reported.
    tails: BTreeMap<String, Option<Tail>>,
    /// Those whose verdict is yet to come. That of a run which was killed comes when somebody checks it.
    awaited: BTreeMap<String, RunDir>,
    /// The recent runs; `None` before the first poll, which does not report earlier runs.
    recent: Option<BTreeSet<String>>,
}

/// Looks at the runs in progress for ever. Nothing here waits for the address.
pub(crate) async fn watch(state: AppState, outbox: Outbox) {
    let (mut runs, mut unwritten) = (Runs::default(), Vec::new());
    loop {
        let (looking, outbox) = (state.clone(), outbox.clone());
        let looked = tokio::task::spawn_blocking(move || {
            let messages = RefCell::new(unwritten);
            let runs = look(&looking, runs, &|message| messages.borrow_mut().push(message));
            // On a full disk they wait in memory.
            let mut messages = messages.into_inner();
            messages.retain(|message: &Message| {
                let name = format!("{}-{}", message.event, message.run.replace('/', "-"));
                let put = outbox.put(&name, message);
                put.inspect_err(|error| tracing::warn!(%error, run = message.run, "cannot keep a message for the webhook")).is_err()
            });
            (runs, messages)
        });
        // After a panic it begins anew.
        (runs, unwritten) = looked.await.unwrap_or_default();
        tokio::time::sleep(EVERY).await;
    }
}

/// The runs that began a short while ago. An upload has no plan, and is no run of this store.
fn recent(state: &AppState) -> Option<BTreeMap<String, RunDir>> {
    let since_ms = Some((Utc::now() - RECENT).timestamp_millis());
    let query = RunQuery { since_ms, limit: usize::MAX, ..RunQuery::default() };
    let made = |id: String| {
        let dir = state.store.run_dir(&id.parse().ok()?).ok()?;
        dir.plan_path().exists().then_some((id, dir))
    };
    Some(state.index.list(&query).ok()?.runs.into_iter().filter_map(|run| made(run.id)).collect())
}

fn look(state: &AppState, mut runs: Runs, notify: &dyn Fn(Message)) -> Runs {
    let mut before = std::mem::take(&mut runs.tails);
    for dir in under_way(&state.index, &state.store, usize::MAX) {
        let id = dir.id().to_string();
        let mut tail = before.remove(&id).unwrap_or_else(|| Some(Tail::of(&dir)));
        if let Some(open) = &mut tail
            && open.look().is_ok()
            && let Some((anomaly, sentence)) = open.first_violation()
        {
            let sentence = filter_of(&dir).map_or(LEFT_OUT.into(), |filter| filter.text(sentence));
            notify(Message::of("violation", id.clone(), Some(anomaly.to_owned()), &sentence));
            tail = None;
        }
        runs.awaited.insert(id.clone(), dir);
        runs.tails.insert(id, tail);
    }
    if let Some(recent) = recent(state)
        && let Some(known) = runs.recent.replace(recent.keys().cloned().collect())
    {
        runs.awaited.extend(recent.into_iter().filter(|(id, _)| !known.contains(id)));
    }
    let is_over = |id: &String, dir: &mut RunDir| {
        !runs.tails.contains_key(id) && (dir.report_path().exists() || !dir.path().exists())
    };
    for (_, over) in runs.awaited.extract_if(.., is_over) {
        let Ok(run) = state.store.load(over.id()) else { continue };
        let filter = Filter::of(&run.header.unwrap_or_default(), &run.plan.unwrap_or_default());
        let run = run.summary;
        if run.verdict.as_deref() == Some("invalid") {
            let finding = run.findings.into_iter().find(RunFinding::is_violation);
            let what = run.headline.unwrap_or_default();
            let finding = finding.map(|one| filter.text(&one.signature).into());
            let message = Message::of("verdict", run.id, finding, &filter.text(&what));
            let mut answer = serde_json::json!(run.answer);
            filter.json(&mut answer);
            notify(Message {
                answer: serde_json::from_value(answer).ok(),
                ledger: run.ledger,
                ..message
            });
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{Arc, mpsc};

    #[test]
    fn a_value_mentions_nobody_on_slack() {
        let message = Message::of("verdict", "a/b".into(), None, "value <!channel> was lost");
        assert!(message.text.ends_with("value &lt;!channel> was lost"), "{}", message.text);
    }

    struct Idle;

    #[async_trait::async_trait]
    impl perjury_campaign::Executor for Idle {
        async fn execute(
            &self,
            _: &RunDir,
            _: &tokio_util::sync::CancellationToken,
        ) -> Result<(), String> {
            Ok(())
        }
    }

    #[test]
    fn a_run_is_told_of_with_its_first_violation_and_with_its_verdict() {
        let root = tempfile::tempdir().unwrap();
        let store = perjury_store::Store::open(root.path()).unwrap();
        let dir = store.create_run("a", chrono::Utc::now()).unwrap();
        let state = AppState::open(store, Arc::new(Idle)).unwrap();
        let (sender, waiting) = mpsc::channel();
        let sender = move |message| sender.send(message).unwrap();
        let mut history = "{\"perjury\":\"history\",\"format\":\"1.0\"}\n".to_owned();
        std::fs::write(dir.history_path(), &history).unwrap();
        let mut runs = look(&state, Runs::default(), &sender);
        assert!(runs.tails.len() == 1 && waiting.try_recv().is_err());
        // Two values at one offset.
        for n in [1, 2] {
            history.push_str(&format!("{{\"index\":{n},\"time\":{n},\"process\":{n},\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"t-0\",[7,{n}]]]}}\n"));
        }
        std::fs::write(dir.history_path(), history).unwrap();
        for _ in 0..2 {
            runs = look(&state, runs, &sender);
        }
        let message = waiting.try_recv().unwrap();
        assert_eq!(
            (message.event, message.finding.as_deref()),
            ("violation", Some("inconsistent-offsets"))
        );
        assert!(waiting.try_recv().is_err(), "it is told once");
        let report = serde_json::json!({"schema": "perjury.report/1", "verdict": "invalid", "ledger": {"lost": 7}});
        dir.write_report(&report).unwrap();
        dir.mark_complete(chrono::Utc::now()).unwrap();
        assert!(look(&state, runs, &sender).awaited.is_empty());
        let message = waiting.try_recv().unwrap();
        assert_eq!(message.ledger.map(|ledger| ledger.lost), Some(7));
        assert_eq!((message.event, message.path), ("verdict", format!("/runs/{}", dir.id())));
    }

    #[test]
    fn every_verdict_is_told_once_however_many_runs_there_are_and_however_they_end() {
        let root = tempfile::tempdir().unwrap();
        let store = perjury_store::Store::open(root.path()).unwrap();
        let state = AppState::open(store, Arc::new(Idle)).unwrap();
        let (sender, waiting) = mpsc::channel();
        let sender = move |message| sender.send(message).unwrap();
        let begin = |name: &str| {
            let dir = state.store.create_run(name, Utc::now()).unwrap();
            dir.write_plan(&serde_json::json!({})).unwrap();
            dir
        };
        let end = |dir: &RunDir| {
            let report = serde_json::json!({"schema": "perjury.report/1", "verdict": "invalid"});
            dir.write_report(&report).unwrap();
            dir.mark_complete(Utc::now()).unwrap();
        };
        end(&begin("past"));
        let mut all: Vec<RunDir> = (0..10).map(|n| begin(&format!("run-{n}"))).collect();
        let mut runs = look(&state, Runs::default(), &sender);
        all[9].mark_interrupted(Utc::now(), "killed").unwrap();
        runs = look(&state, runs, &sender);
        all.push(begin("short"));
        all.iter().for_each(end);
        end(&state.store.create_run("uploaded", Utc::now()).unwrap());
        for _ in 0..2 {
            runs = look(&state, runs, &sender);
        }
        let sent: Vec<String> = std::iter::from_fn(|| Some(waiting.try_recv().ok()?.run)).collect();
        assert_eq!(sent, all.iter().map(|dir| dir.id().to_string()).collect::<Vec<_>>());
    }

    #[test]
    fn a_message_has_no_private_text() {
        let root = tempfile::tempdir().unwrap();
        let store = perjury_store::Store::open(root.path()).unwrap();
        let state = AppState::open(store, Arc::new(Idle)).unwrap();
        let (sender, waiting) = mpsc::channel();
        let sender = move |message| sender.send(message).unwrap();
        let runs = look(&state, Runs::default(), &sender);
        let dir = state.store.create_run("a", Utc::now()).unwrap();
        dir.write_plan(&serde_json::json!({"client": {"properties": {"client.id": "billing"}}}))
            .unwrap();
        let text = "the driver of billing last printed ‹token=abc›";
        let answer = serde_json::json!({"tone": "bad", "records": text});
        dir.write_report(&serde_json::json!({"schema": "perjury.report/1", "verdict": "invalid", "headline": text, "answer": answer}))
            .unwrap();
        dir.mark_complete(Utc::now()).unwrap();
        look(&state, runs, &sender);
        let sent = serde_json::to_string(&waiting.try_recv().unwrap()).unwrap();
        assert_eq!(sent.matches("last printed").count(), 3, "{sent}");
        assert!(!sent.contains("billing") && !sent.contains("token=abc"), "{sent}");
    }

    #[test]
    fn discord_gets_plain_text_within_its_length_and_notifies_nobody() {
        let sent = |what: &str| serde_json::json!(Message::of("verdict", "a/1".into(), None, what));
        let short = sent("@everyone\n[a](b)");
        assert_eq!(short["text"], "Perjury: a/1 breaks a promise: @everyone\n[a](b)");
        assert_eq!(short["content"], r"Perjury: a/1 breaks a promise: \@everyone \[a\](b)");
        assert_eq!(short["allowed_mentions"], serde_json::json!({"parse": []}));
        for c in ["x", "*", "😀"] {
            let units = sent(&c.repeat(2000))["content"].as_str().unwrap().encode_utf16().count();
            assert!((1999..=2000).contains(&units), "{c}: {units}");
        }
    }
}
