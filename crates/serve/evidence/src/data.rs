//! The data of a one-file report: the server's responses, whole or in windows, so that the file stays small.

use crate::error::EvidenceError;
use crate::hash::sha256;
use crate::page::{self, inside};
use crate::prepared::Prepared;
use crate::proof::Proof;
use crate::shortened::shortened;
use crate::sign::SecretKey;
use crate::texts;
use perjury_checker::glossary;
use perjury_checker::report::Example;
use perjury_history::{History, Kind};
use perjury_render::Export;
use perjury_render::view::log::log;
use perjury_render::view::operation::{Op, OperationView, rows};
use perjury_render::view::timeline::timeline;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Name and version of the data's shape.
pub(crate) const SCHEMA: &str = "perjury.evidence/1";
/// The largest one-file report. What does not fit is left out, first the operations farthest from the anomaly.
pub const PAGE_BYTES_MAX: usize = 5_000_000;

/// How many lines of the brokers' logs are shown.
const NODE_LINES_MAX: usize = 2000;
/// How many polled records of one operation are shown.
pub(crate) const RECORDS_MAX: usize = 100;

/// Which history a page carries.
enum Carried {
    Whole,
    /// The shrunk one, if there is one.
    Shrunk,
    Nothing,
}

/// How much goes in.
struct Size {
    operations: usize,
    /// Points of the timeline.
    points: usize,
    /// Lines of the brokers' logs.
    lines: usize,
    /// Topic-partitions whose logs are shown.
    keys: usize,
    /// Offsets before and after the damage in each of them.
    around: i64,
    history: Carried,
}

const FULL: Size = Size {
    operations: 5000,
    points: 4000,
    lines: NODE_LINES_MAX,
    keys: 8,
    around: 60,
    history: Carried::Whole,
};
const LEAST: Size =
    Size { operations: 40, points: 200, lines: 40, keys: 2, around: 10, history: Carried::Shrunk };

/// From the largest to the smallest; the first that fits is taken.
const SIZES: [Size; 7] = [
    FULL,
    Size { operations: 1500, ..FULL },
    Size { operations: 400, points: 2000, lines: 500, ..FULL },
    Size { operations: 2000, history: Carried::Shrunk, ..FULL },
    Size { operations: 300, points: 1000, lines: 200, history: Carried::Shrunk, ..FULL },
    LEAST,
    Size { history: Carried::Nothing, ..LEAST },
];

/// A page with its data.
pub(crate) struct Page {
    pub(crate) html: String,
    /// The SHA-256 of its data without the manifest.
    pub(crate) data_sha256: String,
}

/// The one-file report, at most [`PAGE_BYTES_MAX`] bytes where the page itself leaves room.
///
/// # Errors
/// [`EvidenceError::PageBroken`], or [`EvidenceError::TooLarge`] when not even the least fits.
pub(crate) fn page(prepared: &Prepared, key: Option<&SecretKey>) -> Result<Page, EvidenceError> {
    let parts = page::cut(perjury_pages::REPORT).ok_or(EvidenceError::PageBroken)?;
    let fits = |proof: &Proof| proof.jsonl.len() + perjury_pages::REPORT.len() < PAGE_BYTES_MAX;
    let (whole, part) = (Proof::whole(prepared).filter(fits), Proof::shrunk(prepared));
    let mut bytes = 0;
    for size in &SIZES {
        let proof = match size.history {
            Carried::Whole if whole.is_none() => continue,
            Carried::Whole => whole.as_ref(),
            Carried::Shrunk => part.as_ref(),
            Carried::Nothing => None,
        };
        let sections = sections(prepared, size, proof);
        let manifest = manifest(prepared, &sections, &[parts.before, parts.after]);
        let data_sha256 = manifest["data_sha256"].as_str().unwrap_or_default().to_owned();
        let mut data = sections;
        if let Some(key) = key {
            let signed = key.sign(inside(&manifest).as_bytes());
            data.insert("signature".into(), json!(signed));
        }
        data.insert("manifest".into(), manifest);
        let html = [parts.before, &inside(&Value::Object(data)), parts.after].concat();
        if html.len() <= PAGE_BYTES_MAX {
            return Ok(Page { html, data_sha256 });
        }
        bytes = html.len() as u64;
    }
    let what = format!("the one-file report of {}", prepared.id);
    Err(EvidenceError::TooLarge { what, bytes, max: PAGE_BYTES_MAX as u64 })
}

/// All of the data but the manifest.
fn sections(prepared: &Prepared, size: &Size, proof: Option<&Proof>) -> Map<String, Value> {
    let report = &prepared.report;
    let Ok(timeline) = timeline(&prepared.history, None, None, size.points);
    let summary = shortened(prepared.summary.clone());
    let export = texts::export(&prepared.id, report, &prepared.history.header);
    let parts = [
        ("schema", SCHEMA.into()),
        ("run", summary.clone()),
        (
            "detail",
            json!({
                "summary": summary,
                "report": shortened(json!(report)),
                "plan": prepared.plan,
                "header": prepared.header,
                "files": [],
                "nodes": prepared.nodes,
                "pinned": false,
                "path": prepared.id,
            }),
        ),
        ("timeline", json!(timeline)),
        ("operations", shortened(operations(prepared, size.operations))),
        ("logs", shortened(logs(prepared, size))),
        ("glossary", entries(prepared)),
        ("ticket", if prepared.withholds_tickets { Value::Null } else { tickets(&export) }),
        ("proof", json!(proof)),
    ];
    parts.into_iter().map(|(name, part)| (name.to_owned(), part)).collect()
}

/// The tickets as the server gives them.
pub(crate) fn tickets(export: &Export<'_>) -> Value {
    let ticket = |text: String| json!({"title": export.title(), "text": text, "attachment": ""});
    json!({
        "github": ticket(export.markdown()),
        "jira": ticket(export.jira()),
    })
}

/// Operations as the server lists them: all, or those nearest to the anomalies.
fn operations(prepared: &Prepared, max: usize) -> Value {
    let h = &prepared.history;
    let firsts: Vec<usize> = rows(h).map(|(op, _)| op.first()).collect();
    let (name, shown) = if firsts.len() <= max {
        ("whole", firsts)
    } else {
        let mut centres = centres(prepared);
        centres.retain(|row| *row < h.len());
        ("window", nearest(h, &firsts, &centres, max))
    };
    let view = |row: usize| OperationView::of(h, Op::of(h, row), RECORDS_MAX);
    json!({"history": name, "items": shown.into_iter().map(view).collect::<Vec<_>>()})
}

/// The examples of the report: those of the focus, then the others, the worst first.
fn examples(prepared: &Prepared) -> impl Iterator<Item = &Example> {
    let mut all = prepared.report.by_severity();
    all.sort_by_key(|(name, _)| prepared.focus.as_ref().is_none_or(|focus| focus.anomaly != *name));
    all.into_iter().flat_map(|(_, anomaly)| &anomaly.examples)
}

/// The events that the report mentions, those of the focus first.
fn centres(prepared: &Prepared) -> Vec<usize> {
    let story = prepared.report.story.iter().flat_map(|s| &s.ops);
    let kept = prepared.shrunk.iter().flat_map(|s| s.rows.iter().copied());
    let events = examples(prepared).flat_map(|e| &e.ops).chain(story);
    kept.chain(events.filter_map(|i| usize::try_from(*i).ok())).collect()
}

/// At most `max` operations: the centres and those nearest to them, in the order of the history.
fn nearest(h: &History, firsts: &[usize], centres: &[usize], max: usize) -> Vec<usize> {
    let position = |row: &usize| firsts.partition_point(|f| *f < Op::of(h, *row).first());
    let centres: BTreeSet<usize> = centres.iter().map(position).take(max).collect();
    let distance = |place: &usize| {
        let before = centres.range(..=place).next_back().map_or(usize::MAX, |c| place - c);
        before.min(centres.range(place..).next().map_or(usize::MAX, |c| c - place))
    };
    let mut places: Vec<usize> = (0..firsts.len()).collect();
    places.sort_by_cached_key(distance);
    places.truncate(max);
    places.sort_unstable();
    places.into_iter().map(|place| firsts[place]).collect()
}

/// The logs of the keys that the anomalies touch, and what the nodes printed meanwhile.
fn logs(prepared: &Prepared, size: &Size) -> Value {
    let mut views = Vec::new();
    let mut keys = BTreeSet::new();
    for example in examples(prepared) {
        let Some(key) = example.key.as_ref().filter(|k| !keys.contains(k)) else { continue };
        if keys.len() == size.keys {
            break;
        }
        keys.insert(key);
        let offset = example.offset.unwrap_or(0);
        let from = offset.saturating_sub(size.around).max(0);
        let view = log(&prepared.history, key, from, offset.saturating_add(size.around));
        let view = view.filter(|view| !view.is_too_large);
        views.extend(view.map(|view| json!(view)));
    }
    let telling =
        crate::prepared::windows(&prepared.history, &prepared.report, prepared.focus.as_ref());
    let is_whole = prepared.lines.len() <= size.lines || prepared.report.is_of_application();
    let is_shown = |t: i64| is_whole || telling.iter().any(|(from, to)| (*from..=*to).contains(&t));
    let lines = Vec::from_iter(
        prepared.lines.iter().filter(|line| line.t.is_none_or(is_shown)).take(size.lines),
    );
    views.push(json!({"lines": lines, "more": prepared.lines.len() > lines.len()}));
    Value::Array(views)
}

/// What the glossary says of the anomalies of this run.
fn entries(prepared: &Prepared) -> Value {
    let known = glossary().into_iter().filter(|e| prepared.report.anomalies.contains_key(e.name));
    json!({"anomalies": known.collect::<Vec<_>>()})
}

/// The page's manifest: hashes of every part, and the result.
fn manifest(prepared: &Prepared, sections: &Map<String, Value>, page: &[&str]) -> Value {
    let page: Vec<&[u8]> = page.iter().map(|part| part.as_bytes()).collect();
    let hashes = sections.iter().map(|(name, value)| (name.clone(), section_sha256(value).into()));
    let items = sections["operations"]["items"].as_array().into_iter().flatten();
    let mut manifest = json!({
        "schema": "perjury.page/1",
        "tool": texts::tool(),
        "run": prepared.id,
        "redacted": prepared.redaction.names(),
        "anomaly": prepared.focus.as_ref().map(|f| &f.anomaly),
        "judged": prepared.judged,
        "outcome": crate::judged::Outcome::of(&prepared.report),
        "history_sha256": sha256(&[&prepared.text]),
        "page_sha256": sha256(&page),
        "data_sha256": data_sha256(sections),
        "sections": hashes.collect::<Map<_, _>>(),
        "operations": items.map(operation_digest).collect::<Vec<_>>(),
    });
    manifest["sha256"] = section_sha256(&manifest).into();
    manifest
}

/// Whether a manifest is what it was when its hash was taken.
pub(crate) fn is_whole(manifest: &Value) -> bool {
    let mut rest = manifest.clone();
    let hash = rest.as_object_mut().and_then(|fields| fields.shift_remove("sha256"));
    hash.is_some_and(|hash| hash == section_sha256(&rest))
}

/// The hash of one part of the data.
pub(crate) fn section_sha256(value: &Value) -> String {
    sha256(&[inside(value).as_bytes()])
}

/// The hash of all parts but the manifest and its signature.
pub(crate) fn data_sha256(sections: &Map<String, Value>) -> String {
    let kept =
        sections.iter().filter(|(name, _)| !matches!(name.as_str(), "manifest" | "signature"));
    let kept: Map<String, Value> = kept.map(|(n, v)| (n.clone(), v.clone())).collect();
    section_sha256(&Value::Object(kept))
}

/// A short hash of one operation, to name the one that was changed. What proves is the hash of the whole.
pub(crate) fn operation_digest(item: &Value) -> String {
    section_sha256(item)[..16].to_owned()
}

/// The event that names an operation in messages: its completion, or its invocation.
pub(crate) fn operation_name(item: &Value) -> String {
    let event = if item["complete"].is_null() { &item["invoke"] } else { &item["complete"] };
    let kind = event["type"].as_str().unwrap_or(Kind::Invoke.as_str());
    format!("operation {} ({} {kind})", event["index"], event["f"].as_str().unwrap_or("?"))
}
