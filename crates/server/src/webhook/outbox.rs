//! Messages wait in `<store>/.outbox/` until their receiver has taken them, so they survive a restart. The address is never written.

use perjury_evidence::https;
use perjury_store::{StoreError, write_json};
use serde::Serialize;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use ureq::Agent;

/// The most messages that wait for an unresponsive address; the oldest give way.
const WAITING_MAX: usize = 256;
/// The pause after a failed attempt doubles from the first to the longest.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// A message that has waited for longer is given up at its next failure.
const AGE_MAX: Duration = Duration::from_secs(72 * 3600);
/// An address that takes longer does not answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// The messages for one address.
#[derive(Debug, Clone)]
pub(crate) struct Outbox {
    folder: PathBuf,
    url: Arc<str>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Waiting {
    since: SystemTime,
    path: PathBuf,
}

impl Outbox {
    /// The outbox of this name in a store.
    pub(crate) fn new(store: &Path, name: &str, url: Arc<str>) -> Outbox {
        Outbox { folder: store.join(".outbox").join(name), url }
    }

    /// Adds a message. It replaces one of the same name that is still waiting.
    pub(super) fn put(&self, name: &str, message: &impl Serialize) -> Result<(), StoreError> {
        perjury_store::create_private(&self.folder)
            .map_err(StoreError::io("create", &self.folder))?;
        for oldest in self.waiting().iter().rev().skip(WAITING_MAX - 1) {
            tracing::warn!(message = %oldest.path.display(), "the webhook does not answer; dropping a message");
            fs::remove_file(&oldest.path).map_err(StoreError::io("delete", &oldest.path))?;
        }
        write_json(&self.folder.join(format!("{name}.json")), message)
    }

    /// Posts a message that cannot be kept on disk. Returns whether it was accepted.
    pub(super) fn send_now(&self, message: &impl Serialize) -> bool {
        let config = Agent::config_builder()
            .timeout_global(Some(ANSWER_TIME_MAX))
            .tls_config(https::trust())
            .max_redirects(0);
        let request = Agent::from(config.build()).post(&*self.url);
        let request = request.header("Content-Type", "application/json");
        let answer = serde_json::to_vec(message).ok().and_then(|body| request.send(&body).ok());
        answer.is_some_and(|answer| answer.status().is_success())
    }

    /// Oldest first.
    fn waiting(&self) -> Vec<Waiting> {
        let files = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let messages = files
            .filter(|file| file.path().extension().is_some_and(|extension| extension == "json"));
        let dated = messages.filter_map(|file| {
            Some(Waiting { since: file.metadata().ok()?.modified().ok()?, path: file.path() })
        });
        let mut all = Vec::from_iter(dated);
        all.sort();
        all
    }

    /// Delivers messages for ever.
    pub(crate) async fn deliver(self) {
        let config = Agent::config_builder()
            .timeout_global(Some(ANSWER_TIME_MAX))
            .tls_config(https::trust());
        let agent: Agent =
            config.user_agent(concat!("perjury/", env!("CARGO_PKG_VERSION"))).build().into();
        let mut pause = FIRST_PAUSE;
        loop {
            let (outbox, agent) = (self.clone(), agent.clone());
            let is_empty =
                tokio::task::spawn_blocking(move || outbox.send_all(&agent)).await.unwrap_or(false);
            tokio::time::sleep(if is_empty { FIRST_PAUSE } else { pause }).await;
            pause = if is_empty { FIRST_PAUSE } else { PAUSE_MAX.min(2 * pause) };
        }
    }

    /// Sends messages in order until one has to be tried again. Returns whether none is left.
    fn send_all(&self, agent: &Agent) -> bool {
        for Waiting { since, path } in self.waiting() {
            let Ok(body) = fs::read(&path) else { continue };
            if let Err(error) =
                agent.post(&*self.url).header("Content-Type", "application/json").send(&body)
            {
                // The address may be a secret by itself.
                let why = https::untrusted(&error)
                    .unwrap_or_else(|| error.to_string().replace(&*self.url, "it"));
                let is_given_up =
                    is_final(&error) || since.elapsed().is_ok_and(|age| age > AGE_MAX);
                tracing::warn!(%why, is_given_up, message = %path.display(), "cannot deliver a message to the webhook");
                if !is_given_up {
                    return false;
                }
            }
            if let Err(error) = fs::remove_file(&path) {
                tracing::warn!(%error, message = %path.display(), "cannot remove a message from the outbox");
                return false;
            }
        }
        true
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

    /// Answers one request after the other with these statuses, and returns their bodies.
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

    #[test]
    fn a_message_waits_on_disk_until_it_is_taken_or_refused_for_good() {
        let (url, bodies) = answering(&["503 Busy", "200 OK", "404 Not Found", "200 OK"]);
        let (store, agent) = (tempfile::tempdir().unwrap(), Agent::new_with_defaults());
        let open = || Outbox::new(store.path(), "runs", url.as_str().into());
        for number in 1..=3 {
            open().put(&number.to_string(), &number).unwrap();
        }
        assert!(!open().send_all(&agent));
        assert_eq!(open().waiting().len(), 3);
        assert!(open().send_all(&agent) && open().waiting().is_empty());
        assert_eq!(bodies.join().unwrap(), ["1", "1", "2", "3"]);
    }
}
