//! The source of evidence: a recorded run, or an imported history.

use crate::CheckArguments;
use crate::container::MEMBER_BYTES_MAX;
use crate::error::EvidenceError;
use perjury_history::{History, formats, jsonl};
use perjury_privacy::Filter;
use perjury_store::{RunDir, RunId, Store, StoreError, Subject};
use serde_json::{Value, json};
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// A run or history, as stored on disk.
#[derive(Debug)]
pub struct Source {
    pub(crate) id: String,
    /// The history in its native form.
    pub(crate) text: Vec<u8>,
    pub(crate) history: History,
    /// What the list of runs says of it.
    pub(crate) summary: Value,
    pub(crate) plan: Value,
    pub(crate) judged: CheckArguments,
    pub(crate) dir: Option<RunDir>,
}

impl Source {
    /// The run with this identifier.
    ///
    /// # Errors
    /// When it is not there, has no history, or one that cannot be read or is larger than a bundle may hold.
    pub fn run(store: &Store, id: &RunId) -> Result<Source, EvidenceError> {
        let run = store.load(id)?;
        let path = run.dir.file("history.jsonl")?;
        let path = path.ok_or_else(|| EvidenceError::NoHistory(id.to_string()))?;
        // A history in segments may be far larger than the file that is appended to.
        fits(&path, run.dir.history_bytes()?.unwrap_or_default())?;
        let mut text = read(&path)?;
        let name = format!("{id}/history.jsonl");
        let last = jsonl::read(text.as_slice(), &name, &jsonl::ReadOptions::default())?;
        let is_whole = last.header.part.is_none();
        let mut history = perjury_formats::join_segments(last, &path, &name)?;
        if !is_whole {
            (text, history) = native(history, &path)?;
        }
        // Evidence is for the report that the run has, which may have been made with further options.
        let judged = match run.dir.contract() {
            Some(contract) => CheckArguments::of(&contract),
            None => CheckArguments::of_header(&history.header),
        };
        Ok(Source {
            id: id.to_string(),
            text,
            history,
            summary: json!(run.summary),
            plan: run.plan.unwrap_or_default(),
            judged,
            dir: Some(run.dir),
        })
    }

    /// A history file of any format that is recognised.
    ///
    /// # Errors
    /// When it cannot be read, is not a history, or is larger than a bundle may hold.
    pub fn history(path: &Path) -> Result<Source, EvidenceError> {
        let text = read(path)?;
        let name = path.file_name().map_or_else(String::new, |n| n.to_string_lossy().into_owned());
        let history =
            perjury_formats::read_stream(text.as_slice(), &name, None, &std::env::temp_dir())?;
        let (text, history) = match formats::detect(&text[..text.len().min(4096)], &name) {
            Some(formats::FileFormat::Jsonl) if !jsonl::is_spread(&text) => (text, history),
            _ => native(history, path)?,
        };
        let summary = json!({
            "id": name, "name": name, "time": "", "status": "complete",
            "workload": history.header.workload, "nemesis": history.header.nemesis,
            "seed": history.header.seed, "cluster": null, "bugs": [],
            "started": history.header.started, "finished": null, "problem": null,
        });
        let plan = history.header.plan.clone();
        let judged = CheckArguments::of_header(&history.header);
        Ok(Source { id: name, text, history, summary, plan, judged, dir: None })
    }

    /// What evidence holds only on request, each line once.
    ///
    /// # Errors
    /// When the logs cannot be read.
    pub fn private(&self) -> Result<Vec<String>, EvidenceError> {
        let filter = self.filter();
        let mut lines = filter.preview();
        lines.extend(filter.preview_of_rows(&self.history));
        if let Some(dir) = self.dir.as_ref().filter(|_| filter.withholds_logs()) {
            let output = crate::prepared::whole_output(dir, &self.history)?;
            lines.extend(output.into_iter().map(|one| one.line.text));
        }
        let mut seen = std::collections::BTreeSet::new();
        lines.retain(|line| seen.insert(line.clone()));
        Ok(lines)
    }

    /// Whether it has logs that evidence holds only on request.
    pub fn has_private_logs(&self) -> bool {
        self.filter().withholds_logs()
            && self.dir.as_ref().is_some_and(|dir| !dir.nodes().is_empty())
    }

    pub(crate) fn filter(&self) -> Filter {
        Filter::of(&json!(self.history.header), &self.plan)
    }

    /// What a store knows its findings by.
    pub fn subject(&self) -> Subject {
        let header = &self.history.header;
        Subject::of(&serde_json::json!(header), self.dir.as_ref().map(|dir| dir.id().name()))
    }

    /// Its name in messages: `<name>/<time>`, or the name of the file.
    pub fn id(&self) -> &str {
        &self.id
    }
}

/// The history in its native form, and as it is read from that: evidence must report what its recipient will find.
pub(crate) fn native(history: History, path: &Path) -> Result<(Vec<u8>, History), EvidenceError> {
    let mut text = Vec::new();
    jsonl::write(&history, &mut text).map_err(StoreError::io("write", path))?;
    drop(history);
    let name = path.display().to_string();
    let history = jsonl::read(text.as_slice(), &name, &jsonl::ReadOptions::default())?;
    Ok((text, history))
}

/// Reads a file that may become a member of a bundle.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, EvidenceError> {
    let file = File::open(path).map_err(StoreError::io("open", path))?;
    let bytes = file.metadata().map_err(StoreError::io("read", path))?.len();
    fits(path, bytes)?;
    let mut text = Vec::with_capacity(usize::try_from(bytes).unwrap_or_default());
    // The file may grow while it is read.
    file.take(MEMBER_BYTES_MAX + 1).read_to_end(&mut text).map_err(StoreError::io("read", path))?;
    fits(path, text.len() as u64)?;
    Ok(text)
}

/// Whether this many bytes may become a member of a bundle.
fn fits(path: &Path, bytes: u64) -> Result<(), EvidenceError> {
    let (what, max) = (path.display().to_string(), MEMBER_BYTES_MAX);
    if bytes > max { Err(EvidenceError::TooLarge { what, bytes, max }) } else { Ok(()) }
}
