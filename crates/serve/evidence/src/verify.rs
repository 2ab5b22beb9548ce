//! Verification using only the file: hashes, signature, and the recomputed verdict.
//!
//! The checker is deterministic, so evidence that names this program's checker must say exactly what a new check says. Evidence of
//! another checker need not: rules are corrected and sentences rewritten. There only its hashes, its signature and the agreement of
//! its parts can show a change, and what the new check finds is reported beside what it claims.

use crate::bundle::{HISTORY, MANIFEST, Manifest, PAGE, REPORT, SCHEMA, SHRUNK, SIGNATURE};
use crate::container::{self, Member};
use crate::error::EvidenceError;
use crate::hash::sha256;
use crate::page::looks_like_one;
use crate::sign::{PublicKey, Signed};
use crate::texts;
use crate::verify_page::{shows, verify_page};
use crate::{CheckArguments, Outcome};
use perjury_checker::Report;
use perjury_history::{History, jsonl};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Seek};
use zip::ZipArchive;

/// Something that changed since the evidence was created, or that is judged differently now.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Mismatch {
    /// The file of the bundle, the part of the page, or the operation.
    pub member: String,
    /// What is wrong with it.
    pub what: String,
}

/// Which history was checked again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Rechecked {
    /// Nothing: the history is missing or damaged.
    #[default]
    Nothing,
    /// The operations that show the anomaly.
    Shrunk,
    /// All operations.
    Whole,
}

/// What a verification found.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct Verification {
    /// The run, as the evidence names it.
    pub run: String,
    /// The program that made the evidence.
    pub tool: String,
    /// What was redacted.
    pub redacted: Vec<String>,
    /// How many files or parts were checked against their hashes.
    pub checked: usize,
    /// What the evidence claims.
    pub claimed: Option<Outcome>,
    /// The result of checking the contained history.
    pub found: Option<Outcome>,
    /// What it found, in the words and figures of a ticket.
    pub headline: Option<String>,
    /// Whether another tool has packed the files again. Then only they were checked, and not the zip around them.
    pub repacked: bool,
    /// How much of the history was checked.
    pub rechecked: Rechecked,
    /// The public key of a valid signature.
    pub signed_by: Option<String>,
    /// Everything that was changed or forged; empty when the evidence is intact.
    pub breaches: Vec<Mismatch>,
    /// Whether the evidence names the checker that this program has.
    pub same_checker: bool,
    /// What this program judges differently from the other checker that made the evidence.
    pub differences: Vec<Mismatch>,
    /// Whether the differences extend to the verdict, or to the violation that the evidence is about.
    pub disputed: bool,
}

impl Verification {
    /// Whether the evidence is unchanged, and its history produces the verdict that it claims.
    pub fn is_verified(&self) -> bool {
        self.is_intact() && self.rechecked != Rechecked::Nothing && !self.disputed
    }

    /// Whether nothing shows that the evidence was changed, whatever this program makes of its history.
    pub fn is_intact(&self) -> bool {
        self.breaches.is_empty()
    }

    pub(crate) fn made_by(&mut self, tool: &str) {
        tool.clone_into(&mut self.tool);
        self.same_checker = tool == texts::tool();
    }

    /// Records that the new check contradicts the evidence, which only another checker can explain.
    fn contradicted(&mut self, member: &str, what: String) {
        let all = if self.same_checker { &mut self.breaches } else { &mut self.differences };
        all.push(Mismatch { member: member.to_owned(), what });
    }

    pub(crate) fn breach(&mut self, member: impl Into<String>, what: impl Into<String>) {
        self.breaches.push(Mismatch { member: member.into(), what: what.into() });
    }

    /// Verifies a signature, and compares it with the expected key.
    pub(crate) fn signature(
        &mut self,
        signed: Option<Result<Signed, String>>,
        manifest: &[u8],
        pin: Option<PublicKey>,
        member: &str,
    ) {
        let key = match signed {
            None => None,
            Some(signed) => match signed.and_then(|s| s.check(manifest)) {
                Ok(key) => Some(key),
                Err(why) => return self.breach(member, why),
            },
        };
        self.signed_by = key.map(|k| k.to_string());
        match (key, pin) {
            (None, Some(_)) => self.breach(member, "it is not signed, but a signature is required"),
            (Some(key), Some(pin)) if key != pin => {
                self.breach(member, format!("it is signed with {key}, not with {pin}"));
            }
            _ => {}
        }
    }

    /// Judges the history again and compares. `anomaly` is the one that the evidence is about.
    pub(crate) fn recheck(
        &mut self,
        text: &[u8],
        judged: &CheckArguments,
        anomaly: Option<&str>,
        member: &str,
    ) -> Option<(History, Report)> {
        let history = self.read(text, member)?;
        let report = judged.check(&history);
        let outcome = Outcome::of(&report);
        if let Some(claimed) = self.claimed.as_ref().filter(|c| **c != outcome) {
            let is_gone = |name: &str| claimed.is_violated(name) && !outcome.is_violated(name);
            self.disputed = claimed.verdict != outcome.verdict || anomaly.is_some_and(is_gone);
            let what = format!("it gives {outcome}, and the evidence claims {claimed}");
            self.contradicted(member, what);
        }
        self.found = Some(outcome);
        self.headline = Some(report.headline.clone());
        self.rechecked = Rechecked::Whole;
        Some((history, report))
    }

    /// Judges the part of a history that is said to show the anomaly.
    pub(crate) fn recheck_part(
        &mut self,
        text: &[u8],
        judged: &CheckArguments,
        anomaly: Option<&str>,
        member: &str,
    ) {
        let Some(history) = self.read(text, member) else { return };
        let outcome = Outcome::of(&judged.check(&history));
        let missing = anomaly.filter(|a| !outcome.anomalies.contains_key(*a));
        if let Some(anomaly) = missing {
            self.contradicted(member, format!("it does not show {anomaly}"));
        }
        if self.rechecked == Rechecked::Nothing {
            self.rechecked = Rechecked::Shrunk;
            self.found = Some(outcome);
            self.disputed = missing.is_some();
        }
    }

    fn read(&mut self, text: &[u8], member: &str) -> Option<History> {
        let read = jsonl::read(text, member, &jsonl::ReadOptions::default());
        read.map_err(|e| self.contradicted(member, format!("it is not a history: {e}"))).ok()
    }
}

/// What is wrong with a text or a report that this checker would have written otherwise.
pub(crate) const NOT_ITS_OWN: &str = "it is not what the checker that it names says of the history";

/// Verifies a bundle or a one-file report; `name` is for messages and helps to tell the two formats apart. With `pin` the
/// evidence must be signed with that key.
///
/// # Errors
/// [`EvidenceError::NotEvidence`] when it is neither. Whatever is wrong with evidence is in the result.
pub fn verify(
    file: &[u8],
    name: &str,
    pin: Option<PublicKey>,
) -> Result<Verification, EvidenceError> {
    let lower = name.to_ascii_lowercase();
    let zip = file.starts_with(b"PK") || lower.ends_with(".zip");
    if zip {
        return Ok(verify_bundle(file, pin));
    }
    let page = String::from_utf8_lossy(file);
    if looks_like_one(&page) {
        let mut verification = Verification::default();
        verify_page(&mut verification, file, pin, "");
        return Ok(verification);
    }
    Err(EvidenceError::not(
        name,
        "it is neither a bundle (.zip) nor a one-file report (.html) of perjury; perjury evidence makes both",
    ))
}

/// The contents of a bundle, by name; damaged members are breaches.
type Contents = BTreeMap<String, Vec<u8>>;

/// Whether most members are packed otherwise than the manifest says. Damage hits few; another tool writes all anew.
fn is_repacked(file: &[u8], zip: &mut ZipArchive<impl Read + Seek>, found: &[Member]) -> bool {
    let text = found.iter().find(|one| one.name == MANIFEST).and_then(|one| one.content(zip).ok());
    let Ok(manifest) = serde_json::from_slice::<Manifest>(&text.unwrap_or_default()) else {
        return false;
    };
    let listed = BTreeSet::from_iter(manifest.members.iter().map(|one| &one.packed_sha256));
    let same = found.iter().filter(|one| listed.contains(&sha256(&[one.packed(file)]))).count();
    2 * same < listed.len() && !container::has_duplicates(file, zip)
}

fn verify_bundle(file: &[u8], pin: Option<PublicKey>) -> Verification {
    let mut v = Verification::default();
    let opened = container::open(file).and_then(|(mut zip, found)| {
        v.repacked = is_repacked(file, &mut zip, &found);
        if !v.repacked {
            container::check_form(file, &mut zip, &found)?;
        }
        Ok((zip, found))
    });
    let (mut zip, found) = match opened {
        Ok(opened) => opened,
        Err(flaw) => {
            v.breach(flaw.member, flaw.what);
            return v;
        }
    };
    let mut contents = Contents::new();
    for member in &found {
        match member.content(&mut zip) {
            Ok(content) => {
                contents.insert(member.name.clone(), content);
            }
            Err(flaw) => v.breach(flaw.member, flaw.what),
        }
    }
    let Some(manifest) = manifest(&mut v, &contents) else { return v };
    v.run.clone_from(&manifest.run);
    v.made_by(&manifest.tool);
    v.redacted.clone_from(&manifest.redacted);
    v.claimed = Some(manifest.outcome.clone());
    hashes(&mut v, file, &found, &contents, &manifest);
    let signed = contents.get(SIGNATURE).map(|s| {
        serde_json::from_slice::<Signed>(s).map_err(|e| format!("it is not a signature: {e}"))
    });
    let signature_listed = found.iter().any(|m| m.name == SIGNATURE);
    if signed.is_some() || !signature_listed {
        let text = contents.get(MANIFEST).map(Vec::as_slice).unwrap_or_default();
        v.signature(signed, text, pin, SIGNATURE);
    }
    let report = contents.get(REPORT).map(|text| serde_json::from_slice(text).unwrap_or_default());
    judge(&mut v, &contents, &manifest, report.as_ref());
    pages(&mut v, &contents, &manifest, report.as_ref());
    v
}

fn manifest(v: &mut Verification, contents: &Contents) -> Option<Manifest> {
    let Some(text) = contents.get(MANIFEST) else {
        if v.breaches.is_empty() {
            v.breach(MANIFEST, "it is missing: without it nothing can be verified");
        }
        return None;
    };
    let manifest: Manifest = match serde_json::from_slice(text) {
        Ok(manifest) => manifest,
        Err(e) => {
            v.breach(MANIFEST, format!("it cannot be read: {e}"));
            return None;
        }
    };
    if manifest.schema != SCHEMA {
        let what =
            format!("its schema is {:?}, and this version reads {SCHEMA:?}", manifest.schema);
        v.breach(MANIFEST, what);
        return None;
    }
    if manifest.text() != *text {
        v.breach(MANIFEST, "it is not written as perjury writes it");
    }
    Some(manifest)
}

/// Checks every file against its hashes, and the list against the files.
fn hashes(
    v: &mut Verification,
    file: &[u8],
    found: &[Member],
    contents: &Contents,
    manifest: &Manifest,
) {
    let by_name: BTreeMap<&str, &Member> = found.iter().map(|m| (m.name.as_str(), m)).collect();
    for listed in &manifest.members {
        let Some(member) = by_name.get(listed.path.as_str()) else {
            v.breach(&listed.path, "it is missing from the bundle");
            continue;
        };
        v.checked += 1;
        // A member that did not unpack was named already.
        let Some(content) = contents.get(&listed.path) else { continue };
        if content.len() as u64 != listed.bytes || sha256(&[content]) != listed.sha256 {
            v.breach(&listed.path, "its content does not match the manifest's SHA-256");
        } else if !v.repacked && sha256(&[member.packed(file)]) != listed.packed_sha256 {
            v.breach(&listed.path, "its packed form does not match the manifest's SHA-256");
        }
    }
    let listed: BTreeSet<&str> = manifest.members.iter().map(|l| l.path.as_str()).collect();
    for name in
        by_name.keys().filter(|n| !listed.contains(*n) && ![MANIFEST, SIGNATURE].contains(n))
    {
        v.breach(*name, "the manifest does not name it");
    }
    for name in [HISTORY, REPORT, PAGE] {
        if !listed.contains(name) {
            v.breach(name, "a bundle has one, and this manifest does not name it");
        }
    }
}

/// Judges the histories again and compares them with manifest and report.
fn judge(v: &mut Verification, contents: &Contents, manifest: &Manifest, report: Option<&Value>) {
    let (judged, anomaly) = (&manifest.judged, manifest.anomaly.as_deref());
    let again = contents.get(HISTORY).and_then(|text| v.recheck(text, judged, anomaly, HISTORY));
    if let Some(text) = contents.get(SHRUNK) {
        v.recheck_part(text, judged, anomaly, SHRUNK);
    }
    match report.map(Outcome::stated) {
        Some(None) => v.breach(REPORT, "it is not a report"),
        Some(Some(outcome)) if outcome != manifest.outcome => {
            v.breach(REPORT, format!("it says {outcome}, and the manifest {}", manifest.outcome));
        }
        _ => {}
    }
    // A history that was changed is named already, and would contradict every text.
    let Some((history, fresh)) = again.filter(|_| v.same_checker && v.is_intact()) else { return };
    if report != Some(&json!(fresh)) {
        v.breach(REPORT, NOT_ITS_OWN);
    }
    let finding =
        contents.get(texts::FINDING).and_then(|text| str::from_utf8(text).ok()).map(str::trim_end);
    for (name, text) in texts::renderings(&manifest.run, &fresh, &history.header, finding) {
        if contents.get(&name).is_none_or(|stored| stored != text.as_bytes()) {
            v.breach(name, NOT_ITS_OWN);
        }
    }
}

/// Verifies the page inside the bundle, and that both describe the same run.
fn pages(v: &mut Verification, contents: &Contents, manifest: &Manifest, report: Option<&Value>) {
    let Some(page) = contents.get(PAGE) else { return };
    let mut inner = Verification::default();
    let page = verify_page(&mut inner, page, None, "report.html, ");
    v.breaches.append(&mut inner.breaches);
    if let Some((page, report)) = page.as_ref().zip(report)
        && !shows(&page.report, report)
    {
        v.breach(REPORT, "it differs from the report in the page");
    }
    let history = contents.get(HISTORY).map(|text| sha256(&[text]));
    let same = page.map(|page| page.manifest).is_some_and(|m| {
        m["data_sha256"] == *manifest.html_data_sha256
            && m["run"] == *manifest.run
            && m["tool"] == *manifest.tool
            && m["anomaly"].as_str() == manifest.anomaly.as_deref()
            && m["redacted"] == json!(manifest.redacted)
            && m["judged"] == json!(manifest.judged)
            && m["outcome"] == json!(manifest.outcome)
            && history.is_none_or(|h| m["history_sha256"] == h)
    });
    if !same {
        v.breach(MANIFEST, "it differs from the page inside the bundle");
    }
}
