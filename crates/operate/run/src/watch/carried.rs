//! What a run of a watch takes over from an earlier one.

use chrono::DateTime;
use perjury_history::note::{ClusterNote, Observation, Setting};
use perjury_history::watch::Ids;
use perjury_history::{History, Note};
use perjury_worker::workloads::watch::Earlier;
use std::collections::BTreeMap;
use std::path::Path;

/// Records and commits, where they belong, and the settings under which they were kept.
#[derive(Debug, Clone, Default)]
pub struct Carried {
    pub(super) topic: String,
    pub(super) records: Earlier,
    pub(super) ids: Ids,
    pub(super) settings: BTreeMap<String, Setting>,
}

impl Carried {
    /// All records of the watch with this history.
    ///
    /// # Errors
    /// A message, if that cannot be read or is of no use.
    pub fn all_of(history: &Path) -> Result<Carried, String> {
        Carried::of(history, usize::MAX)
    }

    /// The last `most` of each partition.
    pub(super) fn of(path: &Path, most: usize) -> Result<Carried, String> {
        let name = path.display().to_string();
        let history = perjury_formats::read_run(path, &name).map_err(|error| error.to_string())?;
        let plan = &history.header.plan;
        let began = history
            .header
            .started
            .as_deref()
            .and_then(|time| DateTime::parse_from_rfc3339(time).ok());
        let (began, topic) = (began.zip(plan["topic"]["topic"].as_str()))
            .filter(|_| plan["watch"].is_object())
            .ok_or_else(|| format!("{name} is not the history of a watch"))?;
        let records = Earlier::of(&history, began.timestamp_millis(), most);
        if records.is_empty() {
            return Err(format!("{name} has no acknowledged record"));
        }
        let settings = last_settings(&history, topic).unwrap_or_default();
        Ok(Carried { topic: topic.to_owned(), records, ids: ids(&history), settings })
    }
}

fn ids(history: &History) -> Ids {
    let recorded = (0..history.len()).rev().find_map(|row| match history.note(row)? {
        Note::Cluster(ClusterNote { seen: Observation::Ids(ids), .. }) => Some(ids),
        _ => None,
    });
    let Ids { cluster_id, topic_id } = recorded.unwrap_or_default();
    let planned = history.header.plan["watch"]["topic_id"].as_str().filter(|id| !id.is_empty());
    Ids { cluster_id, topic_id: topic_id.or(planned.map(str::to_owned)) }
}

fn last_settings(history: &History, name: &str) -> Option<BTreeMap<String, Setting>> {
    (0..history.len()).rev().find_map(|row| {
        let Note::Cluster(note) = history.note(row)? else { return None };
        let Observation::Settings { topic, values } = note.seen else { return None };
        (topic? == name).then_some(values)
    })
}
