//! The recordings of real runs, as rows that a test can change. The tests of the command line use this file too.

use super::CRATES;
use perjury_checker::{Options, Report, check};
use serde_json::Value;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

pub(super) const OF_KAFKA: &str = "cli/tests/recordings";
pub(super) const OF_EMBEDDED_CLUSTER: &str = "operate/campaign/tests/recorded";

/// The header and the rows of a history.
#[derive(Clone)]
pub(super) struct Recording(pub(super) Vec<Value>);

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// A record as its topic-partition and its value.
pub(super) type Record = (String, i64);

pub(super) fn sent(row: &Value) -> Vec<Record> {
    let sends = items(&row["value"]).filter(|step| step[0] == "send");
    sends
        .map(|step| {
            (step[1].as_str().unwrap().into(), step[2].as_i64().or(step[2][1].as_i64()).unwrap())
        })
        .collect()
}

/// A send that completes with an error may have been acknowledged in part.
pub(super) fn acknowledged(row: &Value) -> Vec<Record> {
    let sends = items(&row["value"]).filter(|step| step[0] == "send").zip(sent(row));
    sends
        .filter(|(step, _)| row["type"] == "ok" && step[2].is_array())
        .map(|(_, record)| record)
        .collect()
}

pub(super) fn polled(row: &Value) -> Vec<Record> {
    let polls = items(&row["value"]).filter(|step| step[0] == "poll" && row["type"] == "ok");
    let partitions = polls.filter_map(|step| step[1].as_object()).flatten();
    partitions
        .flat_map(|(key, records)| {
            items(records).filter_map(|one| Some((key.clone(), one[1].as_i64()?)))
        })
        .collect()
}

impl Recording {
    pub(super) fn of(history: &str) -> Recording {
        Recording(history.lines().map(|row| row.parse().unwrap()).collect())
    }

    /// Each completion with its invocation, by their positions. Only the invocation names a record's key.
    pub(super) fn operations(&self) -> Vec<(usize, usize)> {
        let (mut open, mut all) = (std::collections::BTreeMap::new(), Vec::new());
        for (at, row) in self.0.iter().enumerate().filter(|(_, row)| row["process"].is_u64()) {
            if row["type"] == "invoke" {
                open.insert(row["process"].as_u64(), at);
            } else {
                all.extend(open.remove(&row["process"].as_u64()).map(|invoked| (invoked, at)));
            }
        }
        all
    }

    /// The position of the row with which the final read begins.
    pub(super) fn final_read(&self) -> usize {
        self.0
            .iter()
            .rposition(|row| row["f"] == "final-reads" && row["value"]["phase"] == "begin")
            .unwrap()
    }

    /// What the final read returned, in its order.
    pub(super) fn at_the_end(&self) -> Vec<Record> {
        self.0[self.final_read()..].iter().flat_map(polled).collect()
    }

    /// Its JSONL, with the rows numbered anew.
    pub(super) fn text(&self) -> String {
        let mut text = format!("{}\n", self.0[0]);
        for (index, row) in self.0[1..].iter().enumerate() {
            write!(text, "{{\"index\":{index}").unwrap();
            for (name, value) in
                row.as_object().unwrap().iter().filter(|(name, _)| *name != "index")
            {
                write!(text, ",\"{name}\":{value}").unwrap();
            }
            text.push_str("}\n");
        }
        text
    }

    /// The report, checked in this process.
    pub(super) fn checked(&self) -> Report {
        self.checked_with(&Options { threads: 1, ..Options::default() })
    }

    pub(super) fn checked_with(&self, options: &Options) -> Report {
        let history =
            perjury_history::formats::read_any(self.text().as_bytes(), "h.jsonl", None).unwrap();
        check(&history, options)
    }
}

pub(super) fn setting(name: &str) -> u64 {
    std::env::var(name).map_or(1, |number| number.parse().unwrap())
}

/// The files with this ending in a folder and below it.
pub(super) fn files(folder: &Path, ending: &str) -> Vec<PathBuf> {
    let mut all = Vec::new();
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            all.extend(files(&path, ending));
        } else if path.to_str().unwrap().ends_with(ending) {
            all.push(path);
        }
    }
    all.sort();
    all
}

pub(super) fn name_of(path: &Path) -> String {
    path.file_name().unwrap().to_str().unwrap().split('.').next().unwrap().to_owned()
}

/// The recordings of Apache Kafka and of the embedded cluster, with their names.
pub(super) fn recordings() -> impl Iterator<Item = (String, Recording)> {
    let of_kafka = files(&Path::new(CRATES).join(OF_KAFKA), ".jsonl.gz").into_iter().map(|path| {
        let text =
            std::io::read_to_string(flate2::read::GzDecoder::new(fs::File::open(&path).unwrap()));
        (name_of(&path), Recording::of(&text.unwrap()))
    });
    let of_embedded =
        files(&Path::new(CRATES).join(OF_EMBEDDED_CLUSTER), ".jsonl.zst").into_iter().map(|path| {
            let file =
                ruzstd::decoding::StreamingDecoder::new(fs::File::open(&path).unwrap()).unwrap();
            (name_of(&path), Recording::of(&std::io::read_to_string(file).unwrap()))
        });
    of_kafka.chain(of_embedded)
}
