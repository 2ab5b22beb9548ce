//! After the check of a run, adds the evidence for its causes to the history: the logs of its partitions, and then the requests and
//! segments of each finding's first case, which it also keeps as files.

mod logs;
mod stored;
mod wanted;

use crate::plan::RunPlan;
use chrono::{DateTime, Utc};
use perjury_checker::{Report, Verdict};
use perjury_cluster::Driver;
use perjury_history::trace::{Case, Replica, Request, Trace};
use perjury_history::witness::{FUNCTION, Testimony};
use perjury_history::{Event, F, History, Kind, Payload, Process, jsonl};
use perjury_reader::LONG_HISTORY_BYTES;
use perjury_report::finding::Finding;
use perjury_report::harm;
use perjury_report::report::Example;
use perjury_store::RunDir;
use perjury_worker::trace::{Traffic, Wanted, copy_segments, stored_batches};
use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// A broken cluster may have dozens of findings, and the first are the worst.
const FINDINGS_MAX: usize = 8;
/// How many further partitions of a finding are kept, and with how many segments: a bundle holds 2,000 files.
const PARTITIONS_MAX: usize = 9;
const FEW_SEGMENTS: usize = 10;

/// Where a run may look.
#[derive(Debug)]
pub(crate) struct Sources {
    /// The data of each broker, where it has Kafka's format and only Perjury's records.
    data: Vec<(i32, PathBuf)>,
    /// Whether others may write to the cluster.
    is_shared: bool,
    /// Whether the brokers run on this machine.
    shares_clock: bool,
}

impl Sources {
    pub(crate) fn of(plan: &RunPlan, driver: &dyn Driver) -> Sources {
        let is_shared = !plan.cluster.is_known();
        let data = driver
            .nodes()
            .into_iter()
            .filter(|_| !is_shared)
            .filter_map(|node| Some((node.0, driver.data_dir(node)?)));
        Sources { data: data.collect(), is_shared, shares_clock: driver.local_nodes().is_some() }
    }

    /// Adds the logs of the partitions to the history of an invalid run. Says whether the history has grown, and so has to be checked again.
    pub(crate) fn add_logs(&self, dir: &RunDir, report: &Report) -> io::Result<bool> {
        let has_proof = report.findings.iter().any(|one| one.diagram.is_some());
        let capture = dir.path().join(perjury_worker::witness::CAPTURE);
        let has_source = !self.data.is_empty() || capture.exists();
        if !has_source || report.verdict != Verdict::Invalid || !has_proof || !is_short(dir)? {
            return Ok(false);
        }
        let (history, started) = read(dir)?;
        let logs = match self.data.is_empty() {
            true => stored::of_capture(
                &history,
                &Traffic::read(&capture, self.is_shared)?,
                self.shares_clock,
            ),
            false => stored::of_segments(&history, &self.data, started.timestamp_millis()),
        };
        append(dir, &history, logs.into_iter().map(Testimony::StoredLog))
    }

    /// Adds the trace of each finding's first case. Says whether the history has grown.
    pub(crate) fn trace(&self, dir: &RunDir, report: &Report) -> io::Result<bool> {
        let capture = dir.path().join(perjury_worker::witness::CAPTURE);
        let has_proof = |one: &&Finding| one.diagram.is_some();
        let is_wanted = is_short(dir)?
            && report.findings.iter().any(|one| has_proof(&one))
            && (!self.is_shared || capture.exists());
        let traffic = if capture.exists() && (is_wanted || self.is_shared) {
            Traffic::read(&capture, self.is_shared)?
        } else {
            Traffic::default()
        };
        // Not even the run's own directory keeps the records of the others who use a cluster.
        if self.is_shared && traffic.has_foreign_bytes() {
            std::fs::remove_file(&capture)?;
        }
        if !is_wanted {
            return Ok(false);
        }
        let (history, started) = read(dir)?;
        let mut traces = Vec::new();
        for finding in report.findings.iter().filter(has_proof).take(FINDINGS_MAX) {
            let cases = harm::cases(report, finding, &finding.anomaly);
            let Some((example, folder)) = cases
                .as_ref()
                .and_then(|all| all.examples.first())
                .zip(dir.trace_path(&finding.signature))
            else {
                continue;
            };
            let mut wanted = wanted::of(&history, finding, example);
            // The totals of a ticket are about all its cases.
            let places = cases.iter().flat_map(|all| &all.places).map(|place| place.key.clone());
            wanted.other_keys.extend(places.filter(|key| self.is_small(key)).take(PARTITIONS_MAX));
            let (requests, excerpt) = traffic.look_up(&mut wanted)?;
            let is_captured = excerpt.is_some();
            if let Some(excerpt) = excerpt {
                std::fs::create_dir_all(&folder)?;
                std::fs::write(folder.join("requests.pcapng"), excerpt)?;
            }
            let replicas =
                self.replicas(&folder, &wanted, &requests, started.timestamp_millis())?;
            let Example { key, offset, value, .. } = example.clone();
            let case = Case { finding: finding.signature.clone(), key, offset, value };
            // A ticket cites only the requests that its capture shows.
            let requests = if is_captured { requests } else { Vec::new() };
            let mut trace = Trace {
                case,
                key: wanted.key,
                offsets: wanted.offsets.into_iter().collect(),
                requests,
                replicas,
                logged: Vec::new(),
            };
            trace.logged = logs::about(dir, started, finding, &trace).map_err(io::Error::other)?;
            traces.extend(
                (!trace.requests.is_empty() || !trace.replicas.is_empty()).then_some(trace),
            );
        }
        append(dir, &history, traces.into_iter().map(|trace| Testimony::Trace(Box::new(trace))))
    }

    fn is_small(&self, key: &str) -> bool {
        self.data
            .iter()
            .all(|(_, data)| perjury_cluster::stored::segments(data, key).len() <= FEW_SEGMENTS)
    }

    fn replicas(
        &self,
        folder: &Path,
        wanted: &Wanted,
        requests: &[Request],
        started_ms: i64,
    ) -> io::Result<Vec<Replica>> {
        let batches = || requests.iter().filter_map(Request::produce);
        let others = BTreeSet::from_iter(
            batches()
                .map(|one| &one.key)
                .chain(&wanted.other_keys)
                .filter(|key| **key != wanted.key),
        );
        let mut offsets = wanted.offsets.clone();
        offsets.extend(
            batches().filter(|one| one.key == wanted.key).filter_map(|one| one.base_offset),
        );
        let mut all = Vec::new();
        for (broker, data) in &self.data {
            let to = folder.join(format!("segments/broker-{broker}"));
            others.iter().try_for_each(|key| copy_segments(data, key, &to).map(drop))?;
            if copy_segments(data, &wanted.key, &to)? {
                match stored_batches(&to, wanted, &offsets, started_ms) {
                    Ok(batches) => all.push(Replica { broker: *broker, batches }),
                    Err(error) => tracing::debug!(%error, "the proof will lack a replica"),
                }
            }
        }
        Ok(all)
    }
}

/// A capture is several times as large as its history, and most runs have nothing to look up in it.
pub(crate) fn discard_capture_unless_needed(dir: &RunDir, report: &Report) {
    if report.verdict == Verdict::Valid && report.findings.is_empty() {
        // Only runs behind the proxy have one.
        let _ = std::fs::remove_file(dir.path().join(perjury_worker::witness::CAPTURE));
    }
}

fn is_short(dir: &RunDir) -> io::Result<bool> {
    Ok(dir.history_bytes().map_err(io::Error::other)? < Some(LONG_HISTORY_BYTES))
}

/// The history of a run, and when it began.
pub(crate) fn read(dir: &RunDir) -> io::Result<(History, DateTime<Utc>)> {
    let history = perjury_formats::read_run(&dir.history_path(), &dir.id().to_string())
        .map_err(io::Error::other)?;
    let started = history.header.started.as_deref().unwrap_or_default();
    let started = DateTime::parse_from_rfc3339(started).map_err(io::Error::other)?.to_utc();
    Ok((history, started))
}

/// The rows have the time of the last one, so that nothing seems to have lasted longer.
pub(crate) fn append(
    dir: &RunDir,
    history: &History,
    testimonies: impl Iterator<Item = Testimony>,
) -> io::Result<bool> {
    let (time, mut rows) = ((0..history.len()).rev().find_map(|row| history.time(row)), Vec::new());
    for (index, testimony) in
        (history.first() + history.len() as u64..).zip(testimonies).filter(|_| !history.torn)
    {
        let value = Payload::Json(perjury_secrets::clean(serde_json::to_value(testimony)?));
        let (process, f) = (Some(Process::Cluster), F::parse(FUNCTION));
        jsonl::write_event(
            &mut rows,
            &Event {
                index,
                time,
                process,
                kind: Kind::Info,
                f,
                value,
                error: None,
                ext: serde_json::Map::new(),
            },
        )?;
    }
    let mut file = std::fs::File::options().append(true).open(dir.history_path())?;
    let length = file.metadata()?.len();
    // Half a row would make the whole history look torn.
    file.write_all(&rows)
        .and_then(|()| file.sync_data())
        .or_else(|error| file.set_len(length).and(Err(error)))?;
    Ok(!rows.is_empty())
}
