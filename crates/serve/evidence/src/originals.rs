//! What Kafka's own tools can read of a finding: the brokers' segments, and the requests as a capture.

use crate::error::EvidenceError;
use perjury_checker::finding::Finding;
use perjury_history::witness::Testimony;
use perjury_history::{History, HistoryBuilder, Payload};
use perjury_privacy::{Filter, Redaction};
use perjury_store::RunDir;
use serde_json::json;

/// A bundle has room for this many, beside its other members.
const FILES_MAX: usize = 1_800;

/// Those of one finding.
#[derive(Debug)]
pub(crate) struct Originals {
    /// Paths in the bundle, and contents.
    pub(crate) files: Vec<(String, Vec<u8>)>,
    /// How many more the run has.
    left_out: usize,
    is_redacted: bool,
    /// Whether the run has some, and they are private.
    are_private: bool,
}

impl Originals {
    /// None under any redaction: checksums cover their bytes, so they can have no pseudonyms. For the same reason there are none
    /// if one of them holds private text.
    pub(crate) fn of(
        dir: Option<&RunDir>,
        finding: Option<&Finding>,
        redaction: Redaction,
        filter: &Filter,
    ) -> Result<Originals, EvidenceError> {
        let kept = dir
            .zip(finding)
            .filter(|_| redaction.is_none())
            .map(|(dir, one)| dir.trace_files(&one.signature));
        let mut own = kept
            .into_iter()
            .flatten()
            .filter(|(name, _)| name == "requests.pcapng" || name.starts_with("segments/"));
        let first = own.by_ref().take(FILES_MAX);
        let files = first.map(|(name, path)| Ok((name, crate::source::read(&path)?)));
        let mut files: Vec<(String, Vec<u8>)> = files.collect::<Result<_, EvidenceError>>()?;
        let are_private = files.iter().any(|(_, bytes)| filter.withholds_bytes(bytes));
        files.retain(|_| !are_private);
        Ok(Originals {
            files,
            left_out: own.count(),
            is_redacted: !redaction.is_none(),
            are_private,
        })
    }

    /// How to read them, or why they are missing.
    pub(crate) fn explanation(&self) -> String {
        if self.is_redacted {
            return "The brokers' segments and the capture of the requests are left out, because they cannot be redacted.\n".into();
        }
        if self.are_private {
            return "The brokers' segments and the capture of the requests are left out, because they may hold private text or the user's names.\n".into();
        }
        let has = |suffix: &str| {
            self.files.iter().map(|(name, _)| name).find(|name| name.ends_with(suffix))
        };
        let segments = match has(".log") {
            Some(first) => format!("segments/ has each broker's files of the partitions concerned, as they were at the end of the run:\n    kafka-dump-log.sh --print-data-log --files {first}\n"),
            None => "There are no segments. A run keeps those of its findings where Perjury has started the brokers,\nunless they hold bytes that Perjury did not generate.\n".into(),
        };
        let capture = has(".pcapng").map_or(
            "There is no capture of requests. A run keeps those of its findings with --network proxy,\nunless they hold bytes that Perjury did not generate.\n",
            |_| "requests.pcapng has the requests concerned, and no login. Its times are those of the report:
    tshark -r requests.pcapng -O kafka -P
Broker N is 10.0.0.N and client N is 10.64.0.N. A delayed request is there a second time, from
10.128.0.N, when it reached its broker. Wireshark before 4.4 does not decode all versions of Kafka's APIs.\n",
        );
        let rest = (self.left_out > 0).then(|| {
            let all = self.files.len() + self.left_out;
            format!("This bundle has only {FILES_MAX} of the {all} files that the run keeps of this finding.\n")
        });
        segments + capture + &rest.unwrap_or_default()
    }
}

/// The history with the rows that quote them emptied; `None` if it has none.
pub(crate) fn without_traces(history: &History) -> Option<History> {
    let is_trace = |row: usize| matches!(Testimony::at(history, row), Some(Testimony::Trace(_)));
    (0..history.len()).rfind(|row| is_trace(*row))?;
    let mut builder = HistoryBuilder::new(history.marked_header().into_owned());
    for (row, mut event) in history.events().enumerate() {
        if is_trace(row) {
            event.value = Payload::Json(json!({"what": "trace"}));
        }
        builder.push(&event);
    }
    Some(builder.finish())
}
