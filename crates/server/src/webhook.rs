//! Tells an address that the administrator chose when a run breaks a promise: once while it is under way, and once with its
//! verdict. Runs know nothing of it.

use crate::AppState;
use crate::live::Tail;
use crate::routes::events::under_way;
use perjury_store::{RunDir, RunFinding};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{self, Receiver, Sender};
use ureq::Agent;

/// How often runs under way are looked at.
const EVERY: Duration = Duration::from_secs(1);
/// So many messages wait for an address that does not answer; more are left out.
const WAITING_MAX: usize = 256;
/// How often a message is sent at most, and how long the first pause is. Each pause is twice as long as the one before.
const ATTEMPTS: u32 = 5;
const FIRST_PAUSE: Duration = Duration::from_secs(1);
/// An address that takes longer does not answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// What is sent, as JSON. Chat services show `text`.
#[derive(Debug, Serialize)]
struct Message {
    /// `violation` while the run is under way, `verdict` at its end.
    event: &'static str,
    /// `<name>/<time>`.
    run: String,
    verdict: &'static str,
    /// What was found: the cause's name, or the anomaly's.
    finding: Option<String>,
    text: String,
    /// The run's page on this server.
    path: String,
}

impl Message {
    fn of(event: &'static str, run: String, finding: Option<String>, what: &str) -> Message {
        let text = format!("Perjury: {run} breaks a promise: {what}");
        let path = format!("/runs/{run}");
        Message { event, run, verdict: "invalid", finding, text, path }
    }
}

/// A run under way.
struct Watched {
    dir: RunDir,
    tail: Tail,
    is_told: bool,
}

/// Looks at the runs under way for ever. Nothing here waits for the address.
pub(crate) async fn watch(state: AppState, url: Arc<str>) {
    let (told, waiting) = mpsc::channel(WAITING_MAX);
    // Ends by itself when this does: nothing comes any more.
    tokio::spawn(deliver(url, waiting, FIRST_PAUSE));
    let mut runs = BTreeMap::new();
    loop {
        let (looking, told) = (state.clone(), told.clone());
        // After a panic it begins anew.
        let looked = tokio::task::spawn_blocking(move || look(&looking, runs, &told));
        runs = looked.await.unwrap_or_default();
        tokio::time::sleep(EVERY).await;
    }
}

type Runs = BTreeMap<String, Watched>;

fn look(state: &AppState, mut before: Runs, told: &Sender<Message>) -> Runs {
    let tell = |message| {
        if told.try_send(message).is_err() {
            tracing::warn!("the webhook does not answer; dropping a message");
        }
    };
    let mut runs = Runs::new();
    for dir in under_way(&state.index, &state.store) {
        let id = dir.id().to_string();
        let new = || Watched { tail: Tail::of(&dir), dir: dir.clone(), is_told: false };
        let mut run = before.remove(&id).unwrap_or_else(new);
        if !run.is_told
            && run.tail.look().is_ok()
            && let Some((anomaly, sentence)) = run.tail.first_violation()
        {
            tell(Message::of("violation", id.clone(), Some(anomaly.to_owned()), sentence));
            run.is_told = true;
        }
        runs.insert(id, run);
    }
    for over in before.into_values() {
        let Ok(run) = state.store.load(over.dir.id()) else { continue };
        let run = run.summary;
        if run.verdict.as_deref() == Some("invalid") {
            let finding = run.findings.into_iter().find(RunFinding::is_violation);
            let what = run.headline.unwrap_or_default();
            tell(Message::of("verdict", run.id, finding.map(|f| f.signature), &what));
        }
    }
    runs
}

/// Sends one message after the other. One that is refused for good, or too often, is given up.
async fn deliver(url: Arc<str>, mut waiting: Receiver<Message>, first_pause: Duration) {
    let config = Agent::config_builder().timeout_global(Some(ANSWER_TIME_MAX));
    let agent: Agent =
        config.user_agent(concat!("perjury/", env!("CARGO_PKG_VERSION"))).build().into();
    while let Some(message) = waiting.recv().await {
        // It consists of texts.
        let body = serde_json::to_string(&message).unwrap_or_default();
        let mut pause = first_pause;
        for attempt in 1..=ATTEMPTS {
            let (agent, to, body) = (agent.clone(), Arc::clone(&url), body.clone());
            let sent = tokio::task::spawn_blocking(move || {
                agent.post(&*to).header("Content-Type", "application/json").send(body.as_bytes())
            });
            let error = match sent.await {
                Ok(Ok(_)) => break,
                Ok(Err(error)) => error,
                Err(_) => break,
            };
            // The address may be a secret by itself.
            let why = error.to_string().replace(&*url, "it");
            if attempt == ATTEMPTS || is_final(&error) {
                tracing::warn!(%why, run = %message.run, "cannot deliver a message to the webhook");
                break;
            }
            tokio::time::sleep(pause).await;
            pause *= 2;
        }
    }
}

/// Whether the same message would be refused again.
fn is_final(error: &ureq::Error) -> bool {
    matches!(error, ureq::Error::StatusCode(code) if (400..500).contains(code) && ![408, 429].contains(code))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;

    /// Answers one request after the other with these statuses, and gives their bodies.
    fn answering(statuses: &[&str]) -> (String, std::thread::JoinHandle<Vec<String>>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/secret", listener.local_addr().unwrap());
        let statuses: Vec<String> = statuses.iter().map(|s| (*s).to_owned()).collect();
        let bodies = std::thread::spawn(move || {
            let answer = |status: String| {
                let (stream, _) = listener.accept().unwrap();
                let mut reader = BufReader::new(stream);
                let (mut length, mut line) = (0, String::new());
                while reader.read_line(&mut line).unwrap() > 2 {
                    let lower = line.to_lowercase();
                    if let Some(n) = lower.strip_prefix("content-length:") {
                        length = n.trim().parse().unwrap();
                    }
                    line.clear();
                }
                let mut body = vec![0; length];
                reader.read_exact(&mut body).unwrap();
                let close = "content-length: 0\r\nconnection: close";
                write!(reader.get_mut(), "HTTP/1.1 {status}\r\n{close}\r\n\r\n").unwrap();
                String::from_utf8(body).unwrap()
            };
            statuses.into_iter().map(answer).collect()
        });
        (url, bodies)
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
        let (told, mut waiting) = mpsc::channel(8);
        let mut history = "{\"perjury\":\"history\",\"format\":\"1.0\"}\n".to_owned();
        std::fs::write(dir.history_path(), &history).unwrap();
        let mut runs = look(&state, Runs::new(), &told);
        assert!(runs.len() == 1 && waiting.try_recv().is_err());
        // Two values at one offset.
        for n in [1, 2] {
            history.push_str(&format!("{{\"index\":{n},\"time\":{n},\"process\":{n},\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"t-0\",[7,{n}]]]}}\n"));
        }
        std::fs::write(dir.history_path(), history).unwrap();
        for _ in 0..2 {
            runs = look(&state, runs, &told);
        }
        let message = waiting.try_recv().unwrap();
        assert_eq!(
            (message.event, message.finding.as_deref()),
            ("violation", Some("inconsistent-offsets"))
        );
        assert!(waiting.try_recv().is_err(), "it is told once");
        let report = serde_json::json!({"schema": "perjury.report/1", "verdict": "invalid", "headline": "INVALID"});
        dir.write_report(&report).unwrap();
        dir.mark_complete(chrono::Utc::now()).unwrap();
        assert!(look(&state, runs, &told).is_empty());
        let message = waiting.try_recv().unwrap();
        assert_eq!((message.event, message.path), ("verdict", format!("/runs/{}", dir.id())));
    }

    #[tokio::test]
    async fn a_message_is_sent_until_it_is_taken_or_refused_for_good() {
        let (url, bodies) = answering(&["503 Busy", "200 OK", "404 Not Found", "200 OK"]);
        let (told, waiting) = mpsc::channel(8);
        for run in ["a/1", "a/2", "a/3"] {
            told.send(Message::of("verdict", run.into(), None, "lost")).await.unwrap();
        }
        drop(told);
        deliver(url.into(), waiting, Duration::from_millis(1)).await;
        let bodies = bodies.join().unwrap();
        let run =
            |body: &String| serde_json::from_str::<serde_json::Value>(body).unwrap()["run"].clone();
        assert_eq!(bodies.iter().map(run).collect::<Vec<_>>(), ["a/1", "a/1", "a/2", "a/3"]);
        assert!(bodies[0].contains("\"path\":\"/runs/a/1\"") && !bodies[0].contains("secret"));
    }
}
