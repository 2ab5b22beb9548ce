//! Triage decisions on findings: `<store>/.findings.json`. They are not part of the index, which can be rebuilt.

use crate::atomic;
use crate::error::StoreError;
use crate::store::Store;
use crate::subject::Subject;
use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::path::PathBuf;

/// No address of a ticket is longer.
const TICKET_CHARS_MAX: usize = 2000;

/// The triage status of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "FindingStatus")]
pub enum Status {
    /// It has not been triaged yet.
    Open,
    /// There is a ticket.
    Reported,
    /// It was marked as fixed, and no run has shown it since.
    Fixed,
    /// It was marked as fixed, but a later run shows it.
    Reopened,
}

/// The triage decision on one finding.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Triage {
    /// The name of what was tested.
    pub cluster: String,
    /// The finding's signature.
    pub signature: String,
    /// What was decided: open, reported or fixed.
    pub status: Status,
    /// The address of its ticket.
    pub ticket: Option<String>,
    /// When it was decided.
    pub decided: DateTime<Utc>,
    /// The runs that this decision, the earlier ones and their tickets were about.
    #[serde(default)]
    pub runs: Vec<String>,
}

impl Triage {
    /// The one among `all` that holds for a finding.
    #[must_use]
    pub fn on<'a>(all: &'a [Triage], subject: &Subject, signature: &str) -> Option<&'a Triage> {
        all.iter().find(|one| one.is_of(&subject.name, signature))
    }

    fn is_of(&self, cluster: &str, signature: &str) -> bool {
        self.cluster == cluster && self.signature == signature
    }

    /// The status of a finding that a run of this start, in milliseconds since 1970, shows.
    pub(crate) fn status(triage: Option<&Triage>, last_ms: i64) -> Status {
        match triage {
            None => Status::Open,
            Some(t) if t.status == Status::Fixed && last_ms > t.decided.timestamp_millis() => {
                Status::Reopened
            }
            Some(t) => t.status,
        }
    }
}

/// The decisions of one store. Several processes may write them.
#[derive(Debug)]
pub struct Triages {
    path: PathBuf,
}

impl Triages {
    /// The decisions of this store.
    pub fn of(store: &Store) -> Triages {
        Triages { path: store.root().join(".findings.json") }
    }

    /// All of them.
    ///
    /// # Errors
    /// [`StoreError::Io`] when the file cannot be read, [`StoreError::Json`] when it holds something else.
    pub fn all(&self) -> Result<Vec<Triage>, StoreError> {
        self.read()
    }

    pub(crate) fn read<T: DeserializeOwned>(&self) -> Result<Vec<T>, StoreError> {
        match fs::read(&self.path) {
            Ok(bytes) => serde_json::from_slice(&bytes)
                .map_err(|source| StoreError::Json { path: self.path.clone(), source }),
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(e) => Err(StoreError::io("read", &self.path)(e)),
        }
    }

    /// The address of the ticket of a finding. There is none once somebody has set the finding back to open.
    ///
    /// # Errors
    /// As [`Triages::all`].
    pub fn ticket(&self, subject: &Subject, signature: &str) -> Result<Option<String>, StoreError> {
        let triage = Triage::on(&self.all()?, subject, signature).cloned();
        Ok(triage.filter(|triage| triage.status != Status::Open).and_then(|triage| triage.ticket))
    }

    /// Marks a finding as reported in the ticket at this address, which was made from this run.
    ///
    /// # Errors
    /// As [`Triages::decide`].
    pub fn mark_reported(
        &self,
        subject: &Subject,
        signature: &str,
        ticket: &str,
        run: Option<String>,
    ) -> Result<(), StoreError> {
        self.decide(Triage {
            cluster: subject.name.clone(),
            signature: signature.to_owned(),
            status: Status::Reported,
            ticket: Some(ticket.to_owned()),
            decided: Utc::now(),
            runs: Vec::from_iter(run),
        })
    }

    /// Saves a decision, replacing any earlier one about the same finding.
    ///
    /// # Errors
    /// [`StoreError::BadTicket`] when its ticket is not a web address, [`StoreError::Io`] when the file cannot be written.
    pub fn decide(&self, mut triage: Triage) -> Result<(), StoreError> {
        if let Some(ticket) = &triage.ticket {
            let is_web = ["https://", "http://"].iter().any(|scheme| ticket.starts_with(scheme));
            let odd = |c: char| c.is_whitespace() || c.is_control();
            if !is_web || ticket.len() > TICKET_CHARS_MAX || ticket.contains(odd) {
                return Err(StoreError::BadTicket { ticket: ticket.clone() });
            }
        }
        let lock = self.path.with_extension("lock");
        let held = File::create(&lock).and_then(|file| file.lock().map(|()| file));
        let _held = held.map_err(StoreError::io("lock", &lock))?;
        let mut all = self.all()?;
        let is_replaced = |other: &Triage| other.is_of(&triage.cluster, &triage.signature);
        if let Some(earlier) = all.iter().position(is_replaced).map(|at| all.remove(at)) {
            triage.runs.retain(|run| !earlier.runs.contains(run));
            triage.runs.extend(earlier.runs);
        }
        all.push(triage);
        self.write(&all)
    }

    pub(crate) fn write(&self, all: &[Triage]) -> Result<(), StoreError> {
        let json = |source| StoreError::Json { path: self.path.clone(), source };
        let text = serde_json::to_vec_pretty(all).map_err(json)?;
        atomic::write(&self.path, &text)
    }
}
