//! Sends the messages of an outbox. Only a POST that is answered with 2xx delivers one.

use super::EVERY;
use super::outbox::{Failure, Outbox, Waiting};
use chrono::{DateTime, TimeDelta, Utc};
use perjury_evidence::https;
use perjury_store::StoreError;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use ureq::Agent;

/// The pause after a failed attempt doubles from the first to the longest.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// A message that has waited for longer is given up at its next failure.
const AGE_MAX: Duration = Duration::from_secs(72 * 3600);
/// An address that takes longer does not answer.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);
/// With these statuses a receiver refuses one message, and may accept the next.
const OF_THE_MESSAGE: [u16; 4] = [400, 409, 413, 422];

/// An address, and the messages for it.
#[derive(Clone)]
pub(crate) struct Receiver {
    outbox: Outbox,
    url: Arc<str>,
    agent: Agent,
    /// When any message may be sent next.
    pause: Pause,
    /// When each message that the receiver has refused may be sent again.
    refused: BTreeMap<PathBuf, Pause>,
}

impl std::fmt::Debug for Receiver {
    /// The address may be a secret by itself.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Receiver").field("outbox", &self.outbox).finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Pause {
    length: Duration,
    until: DateTime<Utc>,
}

impl Pause {
    fn lengthen(&mut self, now: DateTime<Utc>) {
        self.length = (2 * self.length).clamp(FIRST_PAUSE, PAUSE_MAX);
        self.until = now + self.length;
    }
}

/// A failure without a response.
fn failed(why: String) -> (Failure, Option<u16>) {
    (Failure { why, retry_after: None }, None)
}

impl Receiver {
    /// Fails for an address that others could read, since it usually holds a token.
    pub(crate) fn new(outbox: Outbox, url: &str) -> Result<Receiver, String> {
        let config = https::client(url).map_err(|why| why.to_string())?;
        let agent = config.timeout_global(Some(ANSWER_TIME_MAX)).build().into();
        Ok(Receiver {
            outbox,
            url: url.into(),
            agent,
            pause: Pause::default(),
            refused: BTreeMap::new(),
        })
    }

    /// Posts a message that cannot be kept on disk. Returns whether it was accepted.
    pub(super) fn send_now(&self, message: &impl serde::Serialize) -> bool {
        serde_json::to_vec(message).is_ok_and(|body| self.post(&body, &Utc::now).is_ok())
    }

    /// Writes messages with `watch` and delivers them, for ever. Of several servers on one store, one does so until it ends.
    pub(crate) async fn serve<F: Future<Output = ()>>(self, watch: impl FnOnce(Outbox) -> F) {
        let (receiver, mut told) = (self.outbox.topic.option(), None);
        let lock = loop {
            let why = match self.outbox.lock() {
                Ok(Some(lock)) => break lock,
                Ok(None) => "another server on this store sends them".to_owned(),
                Err(error) => error.to_string(),
            };
            if told.replace(why.clone()).as_ref() != Some(&why) {
                tracing::warn!(receiver, why, "this server sends no messages for now");
            }
            tokio::time::sleep(EVERY).await;
        };
        tokio::join!(watch(self.outbox.clone()), self.deliver(Arc::new(lock)));
    }

    async fn deliver(mut self, lock: Arc<File>) {
        loop {
            let (mut next, lock) = (self.clone(), Arc::clone(&lock));
            let sent = tokio::task::spawn_blocking(move || {
                // A request goes on when the server stops, and no other may repeat it meanwhile.
                let _lock = lock;
                (next.attempt(&Utc::now), next)
            });
            match sent.await {
                Ok((true, next)) => self = next,
                paused => {
                    self = paused.map_or(self, |(_, next)| next);
                    tokio::time::sleep(EVERY).await;
                }
            }
        }
    }

    /// Sends the oldest message that is due. Returns whether there was one.
    fn attempt(&mut self, clock: &dyn Fn() -> DateTime<Utc>) -> bool {
        let (now, waiting) = (clock(), self.outbox.waiting());
        self.refused.retain(|path, _| waiting.iter().any(|message| message.path == *path));
        let asked = self.outbox.last_failure().and_then(|failure| failure.retry_after);
        let is_due = |pause: &Pause| pause.until <= now;
        let next = waiting.iter().find(|one| self.refused.get(&one.path).is_none_or(is_due));
        let Some(message) = next.filter(|_| is_due(&self.pause) && asked <= Some(now)) else {
            return false;
        };
        let body =
            fs::read(&message.path).map_err(|error| failed(format!("cannot read it: {error}")));
        let outcome = body.and_then(|body| self.post(&body, clock));
        if let Err(error) = self.settle(message, outcome, clock()) {
            tracing::error!(%error, "cannot update the outbox");
            self.pause.lengthen(clock());
        }
        true
    }

    /// A failure comes with the status of its response, if there was one.
    fn post(
        &self,
        body: &[u8],
        clock: &dyn Fn() -> DateTime<Utc>,
    ) -> Result<(), (Failure, Option<u16>)> {
        let request = self.agent.post(&*self.url).header("Content-Type", "application/json");
        let response = request.send(body).map_err(|error| {
            failed(
                https::untrusted(&error)
                    .unwrap_or_else(|| error.to_string().replace(&*self.url, "it")),
            )
        })?;
        let status = response.status();
        if status.is_success() {
            return Ok(());
        }
        let hint = if status.is_redirection() {
            "; redirects are not followed, so give the final address"
        } else {
            ""
        };
        let header = response.headers().get("retry-after").and_then(|value| value.to_str().ok());
        let retry_after = header.and_then(|value| retry_after(value, clock()));
        Err((
            Failure { why: format!("it responds with {status}{hint}"), retry_after },
            Some(status.as_u16()),
        ))
    }

    fn settle(
        &mut self,
        message: &Waiting,
        outcome: Result<(), (Failure, Option<u16>)>,
        now: DateTime<Utc>,
    ) -> Result<(), StoreError> {
        let Err((failure, status)) = outcome else {
            self.outbox.delivered(message)?;
            self.pause = Pause::default();
            return Ok(());
        };
        let (receiver, path) = (self.outbox.topic.option(), message.path.display());
        tracing::warn!(receiver, why = failure.why, %path, "cannot deliver a message");
        if status.is_some_and(|status| OF_THE_MESSAGE.contains(&status)) {
            self.refused.entry(message.path.clone()).or_default().lengthen(now);
        } else {
            self.pause.lengthen(now);
        }
        // The receiver's wish holds even if a full disk keeps it from being written.
        self.pause.until = self.pause.until.max(failure.retry_after.unwrap_or_default());
        if DateTime::<Utc>::from(message.since) + AGE_MAX < now {
            self.outbox.give_up(message, &failure.why)?;
        }
        self.outbox.note(&failure)
    }
}

/// The time that a `Retry-After` header names, in seconds or as a date (RFC 9110, section 10.2.3).
fn retry_after(header: &str, now: DateTime<Utc>) -> Option<DateTime<Utc>> {
    let wait = match header.trim().parse::<f64>() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok()?,
        Err(_) => {
            let until = DateTime::parse_from_rfc2822(header.trim()).ok()?.to_utc();
            (until - now).max(TimeDelta::zero()).to_std().ok()?
        }
    };
    Some(now + wait.min(AGE_MAX))
}

#[cfg(test)]
mod tests;
