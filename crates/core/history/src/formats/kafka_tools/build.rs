//! Writes the rows of printed files as the events of a history.

use super::records::Strangers;
use super::seen::{Printer, Seen};
use super::source::NOBODY;
use super::{Act, Logs, Row};
use crate::columns::{History, HistoryBuilder};
use crate::config::SubVia;
use crate::event::{Event, F, Kind, Mop, OpError, Payload, Process, Record, RecordMeta, Scalar};
use crate::formats::{FileFormat, OPEN, Reading, SOURCE};
use crate::header::Header;
use crate::printed::FILES;
use rustc_hash::FxHashSet;
use serde_json::{Map, json};
use std::collections::BTreeSet;

fn header(logs: &Logs, reading: &Reading) -> Header {
    let mut header = Header::default();
    let is_stated = !reading.sub_via.is_empty();
    header.config.sub_via =
        if is_stated { reading.sub_via.clone() } else { vec![SubVia::Subscribe] };
    header.other.insert(SOURCE.into(), FileFormat::Verifiable.as_str().into());
    if !logs.open.is_empty() {
        header.other.insert(OPEN.into(), json!(logs.open));
    }
    if !reading.named.is_empty() {
        header.other.insert(FILES.into(), json!(logs.accounts(NOBODY + 1)));
    }
    header
}

/// Adds the sends of the records that no producer's log has, before all other rows.
fn add_strangers(logs: &mut Logs, strangers: Strangers) {
    // A record that was acknowledged without an offset may be any of them.
    let is_unplaced = |row: &Row| matches!(row.act, Act::Send { offset: None, error: None, .. });
    let may_be_logged = !logs.stored.is_empty() && logs.rows.iter().any(is_unplaced);
    let is_dumped = |seen: &&Seen| seen.by == Printer::Dump && !may_be_logged;
    let dumped = logs.rows.iter().flat_map(Row::records).filter(is_dumped);
    let dumped: FxHashSet<(&Scalar, &Scalar)> =
        dumped.map(|seen| (&seen.key, &seen.value)).collect();
    let (mut stored, others): (Vec<_>, Vec<_>) =
        strangers.into_iter().partition(|((key, value), _)| dumped.contains(&(key, value)));
    stored.sort_by_key(|(_, offset)| *offset);
    let mut rows = Vec::new();
    // In which order they were sent is not known, nor by how many.
    for ((key, value), _) in others {
        let error = Some(OpError {
            code: "not-in-the-logs".into(),
            message: "a producer whose log is missing sent this record".into(),
        });
        let act = Act::Send { key, value, offset: None, error };
        rows.push(Row { time: None, process: logs.process(NOBODY), act });
    }
    let process = logs.process(NOBODY);
    for ((key, value), offset) in stored {
        let act = Act::Send { key, value, offset: Some(offset), error: None };
        rows.push(Row { time: None, process, act });
    }
    logs.rows.splice(..0, rows);
}

pub(super) fn build(mut logs: Logs, strangers: Strangers, reading: &Reading) -> History {
    add_strangers(&mut logs, strangers);
    let remarker = logs.process(NOBODY);
    let mut builder = HistoryBuilder::new(header(&logs, reading));
    let begin = logs.began.unwrap_or_default();
    let mut push = |time: Option<i64>, process, kind, f, value, error, ext| {
        let time = time.map(|t| t.saturating_sub(begin).saturating_mul(1_000_000));
        let process = Some(Process::Client(process));
        builder.push(&Event { index: 0, time, process, kind, f, value, error, ext });
    };
    for Row { time, process, act } in logs.rows {
        match act {
            Act::Send { key, value, offset, error } => {
                let (kind, offset) = match &error {
                    // A program prints the error, and leaves the outcome to its reader.
                    Some(error) if error.rules_out() => (Kind::Fail, None),
                    Some(_) => (Kind::Info, None),
                    None => (Kind::Ok, Some(offset)),
                };
                let place = offset.flatten().map(|offset| (key.clone(), offset));
                let record_key = place.and_then(|place| logs.keyed.get(&place));
                let ext = record_key.map(|name| ("record_key".into(), name.as_str().into()));
                let mops = Payload::Mops(vec![Mop::Send { key, value, offset }]);
                push(time, process, kind, F::Send, mops, error, ext.into_iter().collect());
            }
            Act::Poll(records) => {
                let mut ext = Map::new();
                if logs.sharing.contains(&process) {
                    // A member of a share group has no position: each poll returns any records that nobody has.
                    let keys: BTreeSet<String> =
                        records.iter().map(|r| r.key.to_string()).collect();
                    ext.insert("rebalance_log".into(), json!([{"keys": keys}]));
                    ext.insert("share".into(), true.into());
                }
                let mops = Payload::Mops(vec![poll(records, &logs.corrupt)]);
                push(time, process, Kind::Ok, F::Poll, mops, None, ext);
            }
            Act::Subscribe(keys) => {
                push(time, process, Kind::Ok, F::Subscribe, Payload::Keys(keys), None, Map::new());
            }
            Act::Other(f, value) => {
                push(time, process, Kind::Ok, F::parse(f), Payload::Json(value), None, Map::new());
            }
            Act::Count(_) => {}
        }
    }
    logs.remarks.sort_by_key(|(time, _)| *time);
    for (f, value) in logs.remarks.into_iter().filter_map(|(_, remark)| remark.row()) {
        push(None, remarker, Kind::Ok, f, value, None, Map::new());
    }
    if logs.torn > 0 {
        builder.mark_torn(logs.torn);
    }
    builder.finish()
}

fn poll(records: Vec<Seen>, corrupt: &BTreeSet<(Scalar, i64)>) -> Mop {
    let mut groups: Vec<(Scalar, Vec<Record>)> = Vec::new();
    for Seen { key, offset, value, by, .. } in records {
        let is_corrupt = by == Printer::Dump && corrupt.contains(&(key.clone(), offset));
        let meta = is_corrupt.then(|| {
            Box::new(RecordMeta { corrupt: Some("checksum".into()), ..RecordMeta::default() })
        });
        let record = Record { offset: Some(offset), value, meta };
        match groups.last_mut().filter(|(k, _)| *k == key) {
            Some((_, records)) => records.push(record),
            None => groups.push((key, vec![record])),
        }
    }
    Mop::Poll(Some(groups))
}
