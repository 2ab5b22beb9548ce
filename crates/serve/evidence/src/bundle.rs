//! Bundles: everything that a recipient needs to trust a report, in one zip file.

use crate::container::{extend, members, pack};
use crate::data::{self, Page};
use crate::error::EvidenceError;
use crate::hash::sha256;
use crate::prepared::{EvidenceOptions, Prepared, worst};
use crate::sign::SecretKey;
use crate::source::Source;
use crate::texts::{self, pretty, texts};
use crate::{CheckArguments, Outcome};
use perjury_checker::Report;
use perjury_history::Header;
use perjury_render::inert;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Name and version of a bundle's shape.
pub(crate) const SCHEMA: &str = "perjury.bundle/1";
/// The members that prove the others.
pub(crate) const MANIFEST: &str = "manifest.json";
pub(crate) const SIGNATURE: &str = "manifest.sig.json";
/// The members that are judged again.
pub(crate) const HISTORY: &str = "history.jsonl";
pub(crate) const SHRUNK: &str = "shrunk.jsonl";
pub(crate) const REPORT: &str = "report.json";
pub(crate) const PAGE: &str = "report.html";

/// The manifest entry of one file in a bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ManifestEntry {
    /// Its name inside the bundle.
    pub path: String,
    /// Its size in bytes.
    pub bytes: u64,
    /// The SHA-256 of its content.
    pub sha256: String,
    /// The SHA-256 of its header and compressed content as stored in the zip file.
    pub packed_sha256: String,
}

/// `manifest.json` of a bundle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// Name and version of the bundle's schema.
    pub schema: String,
    /// The program that made it.
    pub tool: String,
    /// The run.
    pub run: String,
    /// The anomaly that it is about.
    pub anomaly: Option<String>,
    /// What was redacted.
    pub redacted: Vec<String>,
    /// How the history was judged.
    pub judged: CheckArguments,
    /// The result of the check.
    pub outcome: Outcome,
    /// The SHA-256 of the data inside `report.html`.
    pub html_data_sha256: String,
    /// All files but this one and its signature, in the order of the zip file.
    pub members: Vec<ManifestEntry>,
}

/// A finished bundle.
#[derive(Debug, Clone)]
pub struct Bundle {
    /// The zip file.
    pub bytes: Vec<u8>,
    /// Its manifest.
    pub manifest: Manifest,
    /// The report inside, made from the redacted history.
    pub report: Report,
    /// The signature of the finding that it is about.
    pub finding: Option<String>,
    /// The signature by which the store knows the finding that its ticket tells; `None` if the run has nothing to report.
    pub signature: Option<String>,
    /// The header of the history inside.
    pub header: Header,
    /// A file name that says what it is: `<name>-<time>-<anomaly>.zip`.
    pub file_name: String,
}

/// Creates the evidence bundle of a run or history. The same files always produce the same bytes.
///
/// Secrets are always removed. The pseudonyms must preserve the verdict and the anomalies; otherwise
/// no bundle is created.
///
/// # Errors
/// When the anomaly is not there, redaction would change the verdict, a part is too large, or a file cannot be read.
pub fn bundle(
    source: Source,
    wanted: &EvidenceOptions,
    key: Option<&SecretKey>,
) -> Result<Bundle, EvidenceError> {
    let mut prepared = Prepared::new(source, wanted)?;
    let Page { html, data_sha256 } = data::page(&prepared, key)?;
    let mut files = texts(&prepared);
    files.insert(1, (PAGE.into(), html.into_bytes()));
    files.insert(2, (REPORT.into(), inert(&pretty(&json!(prepared.report))).into_bytes()));
    if let Some(shrunk) = &prepared.shrunk {
        files.push((SHRUNK.into(), shrunk.text.clone()));
    }
    files.extend(prepared.configs.iter().cloned());
    files.append(&mut prepared.originals.files);
    let mut manifest = Manifest {
        schema: SCHEMA.into(),
        tool: texts::tool(),
        run: prepared.id.clone(),
        anomaly: prepared.focus.as_ref().map(|f| f.anomaly.clone()),
        redacted: prepared.redaction.names().into_iter().map(str::to_owned).collect(),
        judged: prepared.judged.clone(),
        outcome: Outcome::of(&prepared.report),
        html_data_sha256: data_sha256,
        members: Vec::new(),
    };
    files.push((HISTORY.into(), prepared.text));
    let packed = pack(&files)?;
    let found = members(&packed).map_err(|flaw| flaw.of(&manifest.run))?;
    for (member, (path, content)) in found.iter().zip(&files) {
        manifest.members.push(ManifestEntry {
            path: path.clone(),
            bytes: content.len() as u64,
            sha256: sha256(&[content]),
            packed_sha256: sha256(&[member.packed(&packed)]),
        });
    }
    let text = manifest.text();
    let mut last = vec![(MANIFEST.to_owned(), text.clone())];
    if let Some(key) = key {
        last.push((SIGNATURE.to_owned(), pretty(&json!(key.sign(&text))).into_bytes()));
    }
    let file_name = named(&manifest.run, manifest.anomaly.as_deref(), "zip");
    let bytes = extend(packed, &last)?;
    Ok(Bundle {
        bytes,
        manifest,
        finding: prepared
            .focus
            .as_ref()
            .and_then(|focus| focus.finding(&prepared.report))
            .map(|one| one.signature.clone()),
        signature: prepared.signature,
        report: prepared.report,
        header: prepared.history.header,
        file_name,
    })
}

/// Creates only the one-file report of a run or history, at most five megabytes, and a name for it.
///
/// # Errors
/// As [`bundle`].
pub fn report_page(
    source: Source,
    wanted: &EvidenceOptions,
    key: Option<&SecretKey>,
) -> Result<(String, String), EvidenceError> {
    let prepared = Prepared::new(source, wanted)?;
    let page = data::page(&prepared, key)?;
    let anomaly = prepared.focus.as_ref().map(|f| f.anomaly.as_str());
    Ok((page.html, named(&prepared.id, anomaly, "html")))
}

impl Manifest {
    /// The manifest as it is in a bundle.
    pub(crate) fn text(&self) -> Vec<u8> {
        pretty(&json!(self)).into_bytes()
    }
}

/// The file name of this run's bundle with default options.
pub fn bundle_name(run: &str, report: &Report) -> String {
    named(run, worst(report), "zip")
}

/// A file name of plain characters.
fn named(run: &str, anomaly: Option<&str>, extension: &str) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() || matches!(c, '.' | '_') { c } else { '-' };
    let what = [run, anomaly.unwrap_or("evidence")].join("-");
    let name: String = what.chars().map(plain).collect();
    format!("{}.{extension}", name.trim_matches(['.', '-']))
}
