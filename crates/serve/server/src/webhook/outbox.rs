//! Messages wait in `<store>/.outbox/NAME/` until their receiver has accepted them, so they survive a restart. Those that are given up move
//! to `failed/` there. The address is never written.

use chrono::{DateTime, Utc};
use perjury_store::{StoreError, write_json};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// The most messages that wait for an unresponsive address; the oldest give way.
const WAITING_MAX: usize = 256;
const FAILED: &str = "failed";
const LAST_FAILURE: &str = "last-failure";

/// What the messages of an outbox are about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Topic {
    Runs,
    Campaigns,
}

impl Topic {
    pub(crate) const ALL: [Topic; 2] = [Topic::Runs, Topic::Campaigns];

    /// The option of `perjury serve` that names their receiver.
    pub(crate) fn option(self) -> &'static str {
        match self {
            Topic::Runs => "webhook",
            Topic::Campaigns => "notify",
        }
    }
}

/// The messages for one address.
#[derive(Debug, Clone)]
pub(crate) struct Outbox {
    folder: PathBuf,
    pub(super) topic: Topic,
}

/// A message on disk.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Waiting {
    pub(super) since: SystemTime,
    pub(super) path: PathBuf,
}

/// Why the last attempt has failed. It is on disk, so that it holds after a restart and for every server of the store.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Failure {
    pub(super) why: String,
    /// The time that the receiver has asked to wait for.
    pub(super) retry_after: Option<DateTime<Utc>>,
}

/// The messages that a receiver has not accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub(crate) struct Undelivered {
    /// The option of `perjury serve` that names the receiver: `webhook` or `notify`.
    pub(crate) receiver: &'static str,
    /// How many will be sent again.
    pub(crate) waiting: usize,
    /// How many were given up.
    pub(crate) failed: usize,
    /// The folder with those, below the store.
    pub(crate) failed_in: String,
    /// Why the last attempt has failed; absent while none waits after a failure.
    pub(crate) problem: Option<String>,
}

impl Outbox {
    /// The outbox of a store for this topic.
    pub(crate) fn of(store: &Path, topic: Topic) -> Outbox {
        let name = match topic {
            Topic::Runs => "runs",
            Topic::Campaigns => "campaigns",
        };
        Outbox { folder: store.join(".outbox").join(name), topic }
    }

    /// The lock of the one server that writes and sends these messages; `None` while another holds it.
    pub(super) fn lock(&self) -> std::io::Result<Option<File>> {
        perjury_store::create_private(&self.folder)?;
        let file = File::create(self.folder.join("lock"))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(fs::TryLockError::WouldBlock) => Ok(None),
            Err(fs::TryLockError::Error(error)) => Err(error),
        }
    }

    /// Adds a message. It replaces one of the same name that is still waiting.
    pub(super) fn put(&self, name: &str, message: &impl Serialize) -> Result<(), StoreError> {
        perjury_store::create_private(&self.folder)
            .map_err(StoreError::io("create", &self.folder))?;
        write_json(&self.folder.join(format!("{name}.json")), message)?;
        let waiting = self.waiting();
        let mut oldest = waiting.iter().rev().skip(WAITING_MAX);
        oldest.try_for_each(|message| self.give_up(message, "too many messages wait"))
    }

    /// Oldest first.
    pub(super) fn waiting(&self) -> Vec<Waiting> {
        messages_in(&self.folder)
    }

    /// Stops trying a message, and keeps it.
    pub(super) fn give_up(&self, message: &Waiting, why: &str) -> Result<(), StoreError> {
        let failed = self.folder.join(FAILED);
        let kept = failed.join(message.path.file_name().unwrap_or_default());
        let moved =
            perjury_store::create_private(&failed).and_then(|()| fs::rename(&message.path, &kept));
        moved.map_err(StoreError::io("move", &message.path))?;
        tracing::error!(receiver = self.topic.option(), why, kept = %kept.display(), "giving up on a message");
        Ok(())
    }

    pub(super) fn last_failure(&self) -> Option<Failure> {
        serde_json::from_slice(&fs::read(self.folder.join(LAST_FAILURE)).ok()?).ok()
    }

    pub(super) fn note(&self, failure: &Failure) -> Result<(), StoreError> {
        write_json(&self.folder.join(LAST_FAILURE), failure)
    }

    /// Removes a message that its receiver has accepted.
    pub(super) fn delivered(&self, message: &Waiting) -> Result<(), StoreError> {
        fs::remove_file(&message.path).map_err(StoreError::io("delete", &message.path))?;
        if self.waiting().is_empty() {
            // There is none unless an attempt has failed.
            let _ = fs::remove_file(self.folder.join(LAST_FAILURE));
        }
        Ok(())
    }

    pub(crate) fn undelivered(&self) -> Undelivered {
        let waiting = self.waiting().len();
        let name = self.folder.file_name().unwrap_or_default().display();
        Undelivered {
            receiver: self.topic.option(),
            waiting,
            failed: messages_in(&self.folder.join(FAILED)).len(),
            failed_in: format!(".outbox/{name}/{FAILED}"),
            problem: self.last_failure().filter(|_| waiting > 0).map(|failure| failure.why),
        }
    }
}

fn messages_in(folder: &Path) -> Vec<Waiting> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let messages =
        files.filter(|file| file.path().extension().is_some_and(|extension| extension == "json"));
    let dated = messages.filter_map(|file| {
        Some(Waiting { since: file.metadata().ok()?.modified().ok()?, path: file.path() })
    });
    let mut all = Vec::from_iter(dated);
    all.sort();
    all
}
