//! Verification of a one-file report.

use crate::data::{
    SCHEMA, data_sha256, is_whole, operation_digest, operation_name, section_sha256, tickets,
};
use crate::hash::sha256;
use crate::page::{cut, inside};
use crate::prepared::judge_summary;
use crate::proof::Proof;
use crate::shortened::shortened;
use crate::sign::{PublicKey, Signed};
use crate::verify::{NOT_ITS_OWN, Verification};
use crate::{CheckArguments, Outcome, texts};
use perjury_checker::Report;
use perjury_history::History;
use perjury_render::view::operation::{Op, OperationView};
use serde_json::{Map, Value, json};

/// The parts that a page must have; without one of them it would show less than it claims.
/// Parts that only some releases write are required by the page's own manifest.
const SECTIONS: [&str; 8] =
    ["schema", "run", "detail", "timeline", "operations", "logs", "glossary", "proof"];

/// What a bundle compares with its page.
pub(crate) struct Claims {
    pub(crate) manifest: Value,
    pub(crate) report: Value,
}

/// Whether a part of a page shows this data. Earlier releases did not shorten large values.
pub(crate) fn shows(part: &Value, data: &Value) -> bool {
    part == data || *part == shortened(data.clone())
}

/// Verifies a page and returns what it claims. `prefix` comes before the names of parts in messages.
pub(crate) fn verify_page(
    v: &mut Verification,
    file: &[u8],
    pin: Option<PublicKey>,
    prefix: &str,
) -> Option<Claims> {
    let whole = format!("{prefix}the page");
    let Ok(page) = std::str::from_utf8(file) else {
        v.breach(whole, "it is not UTF-8 text");
        return None;
    };
    let Some(parts) = cut(page) else {
        v.breach(whole, "the element with its data is missing or damaged");
        return None;
    };
    let mut data: Map<String, Value> = match serde_json::from_str(parts.data) {
        Ok(data) => data,
        Err(e) => {
            v.breach(format!("{prefix}the data"), format!("it is not a JSON object: {e}"));
            return None;
        }
    };
    if inside(&Value::Object(data.clone())) != parts.data {
        v.breach(format!("{prefix}the data"), "it is not written as perjury writes it");
    }
    if data.get("schema").is_none_or(|s| s != SCHEMA) {
        v.breach(format!("{prefix}the data"), format!("its schema is not {SCHEMA:?}"));
        return None;
    }
    let Some(manifest) = data.remove("manifest").filter(Value::is_object) else {
        v.breach(format!("{prefix}the manifest"), "it is missing");
        return None;
    };
    let signed = data.remove("signature").map(|s| {
        serde_json::from_value::<Signed>(s).map_err(|e| format!("it is not a signature: {e}"))
    });
    if !is_whole(&manifest) {
        v.breach(format!("{prefix}the manifest"), "its content does not match its own SHA-256");
    }
    about(v, &manifest);
    let outside = [parts.before.as_bytes(), parts.after.as_bytes()];
    if manifest["page_sha256"] != *sha256(&outside) {
        v.breach(whole, "the page around the data does not match the manifest's SHA-256");
    }
    sections(v, &data, &manifest, prefix);
    v.signature(signed, inside(&manifest).as_bytes(), pin, &format!("{prefix}the signature"));
    let report = data.get("detail").map(|d| d["report"].clone()).unwrap_or_default();
    if Outcome::stated(&report).is_none_or(|stated| Some(stated) != v.claimed) {
        v.breach(format!("{prefix}part detail"), "its report is not what the manifest claims");
    }
    judge(v, &data, &manifest, prefix);
    Some(Claims { manifest, report })
}

fn about(v: &mut Verification, manifest: &Value) {
    let text = |name: &str| manifest[name].as_str().unwrap_or_default().to_owned();
    v.run = text("run");
    v.made_by(&text("tool"));
    let redacted = manifest["redacted"].as_array().into_iter().flatten();
    v.redacted = redacted.filter_map(|r| r.as_str().map(str::to_owned)).collect();
    v.claimed = serde_json::from_value::<Outcome>(manifest["outcome"].clone()).ok();
}

/// Checks every part against its hash, and reports the operation that was changed.
fn sections(v: &mut Verification, data: &Map<String, Value>, manifest: &Value, prefix: &str) {
    let empty = Map::new();
    let listed = manifest["sections"].as_object().unwrap_or(&empty);
    for (name, value) in data {
        v.checked += 1;
        match listed.get(name) {
            Some(hash) if *hash == section_sha256(value) => {}
            Some(_) if name == "operations" => operations(v, value, manifest, prefix),
            Some(_) => v.breach(
                format!("{prefix}part {name}"),
                "its content does not match the manifest's SHA-256",
            ),
            None => v.breach(format!("{prefix}part {name}"), "the manifest does not name it"),
        }
    }
    let needed = SECTIONS.iter().copied().chain(listed.keys().map(String::as_str));
    let missing: std::collections::BTreeSet<&str> =
        needed.filter(|n| !data.contains_key(*n)).collect();
    for name in missing {
        v.breach(format!("{prefix}part {name}"), "it is missing");
    }
    if manifest["data_sha256"] != data_sha256(data) && v.breaches.is_empty() {
        v.breach(format!("{prefix}the data"), "its parts do not match the manifest's SHA-256");
    }
}

fn operations(v: &mut Verification, value: &Value, manifest: &Value, prefix: &str) {
    let items = value["items"].as_array().map(Vec::as_slice).unwrap_or_default();
    let digests = manifest["operations"].as_array().map(Vec::as_slice).unwrap_or_default();
    let before = v.breaches.len();
    for (item, digest) in items.iter().zip(digests) {
        if *digest != operation_digest(item) {
            let name = format!("{prefix}{}", operation_name(item));
            v.breach(name, "it is not the operation that was recorded");
        }
    }
    if v.breaches.len() == before {
        let what = format!("{} operations; the manifest names {}", items.len(), digests.len());
        v.breach(format!("{prefix}part operations"), what);
    }
}

/// Checks the contained history again, and compares the page with it.
fn judge(v: &mut Verification, data: &Map<String, Value>, manifest: &Value, prefix: &str) {
    let member = format!("{prefix}part proof");
    let proof = data.get("proof").cloned().unwrap_or_default();
    // A large history does not fit into a page.
    if proof.is_null() {
        return;
    }
    let proof: Proof = match serde_json::from_value(proof) {
        Ok(proof) => proof,
        Err(e) => return v.breach(member, format!("it cannot be read: {e}")),
    };
    let text = match proof.text() {
        Ok(text) => text,
        Err(why) => return v.breach(member, why),
    };
    let judged: CheckArguments = match serde_json::from_value(manifest["judged"].clone()) {
        Ok(judged) => judged,
        Err(e) => return v.breach(format!("{prefix}the manifest"), format!("judged: {e}")),
    };
    let anomaly = manifest["anomaly"].as_str();
    if proof.history != "whole" {
        return v.recheck_part(&text, &judged, anomaly, &member);
    }
    if manifest["history_sha256"] != proof.sha256 {
        v.breach(&member, "it is not the history that the manifest names");
    }
    let Some((history, report)) = v.recheck(&text, &judged, anomaly, &member) else { return };
    shown(v, data, &history, prefix);
    if v.same_checker && v.is_intact() {
        told(v, data, (&history, &report), prefix);
    }
}

/// All that the page says about its history must be what the new check says.
fn told(
    v: &mut Verification,
    data: &Map<String, Value>,
    (history, report): (&History, &Report),
    prefix: &str,
) {
    let part = |name: &str| data.get(name).unwrap_or(&Value::Null);
    let (run, detail) = (part("run"), part("detail"));
    let export = texts::export(&v.run, report, &history.header);
    for (name, agrees) in [
        ("detail", shows(&detail["report"], &json!(report)) && detail["summary"] == *run),
        ("run", shows(run, &judge_summary(run, report))),
        ("ticket", part("ticket").is_null() || *part("ticket") == tickets(&export)),
    ] {
        if !agrees {
            v.breach(format!("{prefix}part {name}"), NOT_ITS_OWN);
        }
    }
}

/// Every operation that the page shows must be in the history that it carries.
fn shown(v: &mut Verification, data: &Map<String, Value>, history: &History, prefix: &str) {
    let items = data.get("operations").and_then(|o| o["items"].as_array());
    for item in items.into_iter().flatten() {
        let event = if item["invoke"].is_null() { &item["complete"] } else { &item["invoke"] };
        let row = event["index"].as_u64().and_then(|i| usize::try_from(i).ok());
        let row = row.filter(|row| *row < history.len());
        let recorded = row.and_then(|row| {
            let view = OperationView::of(history, Op::of(history, row), crate::data::RECORDS_MAX);
            serde_json::to_value(view).ok()
        });
        if recorded.is_none_or(|recorded| !shows(item, &recorded)) {
            let name = format!("{prefix}{}", operation_name(item));
            if !v.breaches.iter().any(|b| b.member == name) {
                v.breach(name, "it differs from the page's history");
            }
        }
    }
}
