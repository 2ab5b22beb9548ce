//! The Raft state machine: applies commands to the [`Image`] and publishes it.
//!
//! The image is small, so it lives in memory and is rebuilt at start from the last snapshot and the log after it.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::commands::Outcome;
use super::image::Image;
use super::raft::{LogId, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};

/// The image with what openraft wants to know about it; also the snapshot's file form.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct State {
    applied: Option<LogId>,
    membership: StoredMembership,
    image: Image,
}

/// The state machine.
#[derive(Debug)]
pub(crate) struct Machine {
    state: State,
    path: PathBuf,
    published: watch::Sender<Arc<Image>>,
}

/// A frozen copy of the state, to be written as a snapshot.
#[derive(Debug)]
pub(crate) struct Builder {
    state: State,
    path: PathBuf,
}

impl Machine {
    /// Loads the last snapshot of a directory, if any, and a channel on which images appear.
    ///
    /// # Errors
    /// The snapshot exists and cannot be read.
    pub(crate) fn open(dir: &Path) -> io::Result<(Self, watch::Receiver<Arc<Image>>)> {
        let path = dir.join("raft.snapshot.json");
        let state: State = match fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => State::default(),
            Err(error) => return Err(error),
        };
        let (published, receiver) = watch::channel(Arc::new(state.image.clone()));
        Ok((Self { state, path, published }, receiver))
    }
}

fn snapshot_of(state: &State, json: String) -> Snapshot {
    let meta =
        SnapshotMeta { last_log_id: state.applied, last_membership: state.membership.clone() };
    Snapshot { meta, snapshot: json }
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = String;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let json = serde_json::to_string(&self.state)?;
        let (path, copy) = (self.path.clone(), json.clone());
        tokio::task::spawn_blocking(move || crate::log::replace_file(&path, copy.as_bytes()))
            .await??;
        Ok(snapshot_of(&self.state, json))
    }
}

impl RaftStateMachine<TypeConfig> for Machine {
    type SnapshotData = String;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.state.applied, self.state.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut responses = Vec::new();
        while let Some((entry, responder)) = entries.try_next().await? {
            let index = entry.log_id.index;
            self.state.applied = Some(entry.log_id);
            let outcome = match entry.payload {
                EntryPayload::Blank => Outcome::Done,
                EntryPayload::Normal(command) => self.state.image.apply(index, &command),
                EntryPayload::Membership(membership) => {
                    self.state.membership = StoredMembership::new(Some(entry.log_id), membership);
                    Outcome::Done
                }
            };
            self.state.image.applied_index = index;
            responses.extend(responder.map(|responder| (responder, outcome)));
        }
        // Published first, so that whoever proposed a command finds its effect in the image.
        self.published.send_replace(Arc::new(self.state.image.clone()));
        for (responder, outcome) in responses {
            responder.send(outcome);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder { state: self.state.clone(), path: self.path.clone() }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, json: String) -> io::Result<()> {
        let state: State = serde_json::from_str(&json)?;
        crate::log::replace_file(&self.path, json.as_bytes())?;
        self.state = State {
            applied: meta.last_log_id,
            membership: meta.last_membership.clone(),
            image: state.image,
        };
        self.published.send_replace(Arc::new(self.state.image.clone()));
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let json = match fs::read_to_string(&self.path) {
            Ok(json) => json,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let state: State = serde_json::from_str(&json)?;
        Ok(Some(snapshot_of(&state, json)))
    }
}
