//! `perjury verify`: verifies evidence using only the file itself.

use crate::commands::evidence::mended;
use crate::exit::{self, usage};
use anyhow::Result;
use perjury_evidence::{BUNDLE_BYTES_MAX, PublicKey, Rechecked, Verification, verify};
use perjury_store::{EvidenceState, RunEvidence, RunId};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `perjury verify`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// An evidence bundle (.zip) or a one-file report (.html).
    file: PathBuf,
    /// Require a signature by this public key: 64 hexadecimal digits, or a file that holds them.
    #[arg(long)]
    key: Option<String>,
    /// Format of the output.
    #[arg(short, long, default_value = "text")]
    output: Output,
}

/// The output formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Output {
    /// Plain text.
    Text,
    /// A JSON object.
    Json,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode> {
    let path = args.file.display();
    let pin = args.key.as_deref().map(public_key).transpose()?;
    let meta = fs::metadata(&args.file).map_err(|e| {
        usage(format!("cannot read {path}: {e}; give a bundle (.zip) or a one-file report (.html) that perjury evidence made"))
    })?;
    if !meta.is_file() || meta.len() > BUNDLE_BYTES_MAX {
        return Err(usage(format!(
            "{path} is not evidence: evidence must be a file of at most {BUNDLE_BYTES_MAX} bytes"
        )));
    }
    let file = fs::read(&args.file).map_err(|e| usage(format!("cannot read {path}: {e}")))?;
    let found = verify(&file, &path.to_string(), pin).map_err(mended)?;
    let text = match args.output {
        Output::Text => text(&found),
        Output::Json => {
            let mut value = serde_json::to_value(&found)?;
            value["intact"] = found.is_intact().into();
            value["verified"] = found.is_verified().into();
            format!("{value:#}\n")
        }
    };
    crate::output::write(&text)?;
    Ok(ExitCode::from(conclusion(&found).1))
}

/// Verifies a file if it is a bundle.
pub(super) fn of_bundle(path: &Path) -> Result<Option<RunEvidence>> {
    let is_small =
        path.metadata().is_ok_and(|meta| meta.is_file() && meta.len() <= BUNDLE_BYTES_MAX);
    let file = is_small.then(|| fs::File::open(path)).transpose()?;
    let Some(zip) = file.and_then(|file| perjury_formats::open_zip(file).ok()) else {
        return Ok(None);
    };
    let has =
        |wanted| zip.file_names().flatten().any(|name| name.rsplit('/').next() == Some(wanted));
    if !has("history.jsonl") || !(has("manifest.json") || has("reproduce.txt")) {
        return Ok(None);
    }
    let found = verify(&fs::read(path)?, "bundle.zip", None).map_err(mended)?;
    let state = match (found.is_intact(), found.is_verified(), &found.signed_by) {
        (false, ..) => EvidenceState::Changed,
        (_, false, _) => EvidenceState::Unconfirmed,
        (.., None) => EvidenceState::Unsigned,
        (.., Some(_)) => EvidenceState::Verified,
    };
    Ok(Some(RunEvidence {
        state,
        text: text(&found),
        run: found.run.parse::<RunId>().ok().map(|id| id.to_string()),
    }))
}

/// The result in capitals, and its exit code.
fn conclusion(found: &Verification) -> (&'static str, u8) {
    if found.is_verified() && found.same_checker {
        ("VERIFIED", exit::VALID)
    } else if found.is_verified() {
        // Anybody can claim another version, and then write any text beside a true verdict.
        ("INTACT, VERDICT CONFIRMED, TEXT NOT COMPARED", exit::VALID)
    } else if found.is_intact() {
        ("INTACT, VERDICT NOT CONFIRMED", exit::UNKNOWN)
    } else {
        ("NOT VERIFIED", exit::INVALID)
    }
}

/// The key itself, or the one in a file of that name.
fn public_key(text: &str) -> Result<PublicKey> {
    let inside = perjury_platform::text::read(Path::new(text));
    inside.as_deref().unwrap_or(text).parse().map_err(mended)
}

fn text(found: &Verification) -> String {
    let mut lines = Vec::new();
    let (word, _) = conclusion(found);
    let run = if found.run.is_empty() { "the evidence" } else { found.run.as_str() };
    lines.push(format!("{word} · {} · {} hashes checked", printable(run), found.checked));
    for breach in &found.breaches {
        lines.push(format!("  {}: {}", printable(&breach.member), printable(&breach.what)));
    }
    let again = match (found.rechecked, &found.found) {
        (Rechecked::Nothing, _) if found.is_intact() && found.differences.is_empty() => {
            "The history was too large for this page, so it was not checked again. Ask for the bundle (.zip).".to_owned()
        }
        (Rechecked::Nothing, _) | (_, None) => "The history could not be checked again.".to_owned(),
        (Rechecked::Whole, Some(outcome)) => {
            let headline = printable(found.headline.as_deref().unwrap_or_default());
            format!("The whole history was checked again: {}.\n{headline}", outcome.verdict)
        }
        (Rechecked::Shrunk, Some(outcome)) => {
            format!("The shrunk history was checked again: {}.", printable(&outcome.to_string()))
        }
    };
    lines.push(again);
    if found.repacked {
        lines
            .push("Another tool has packed it again, so only the files in it were checked.".into());
    }
    if !found.same_checker && !found.tool.is_empty() {
        let tool = printable(&found.tool);
        let more =
            if found.differences.is_empty() { "." } else { ". This version judges differently:" };
        lines.push(format!("Made with another version of the checker, {tool}, so its texts may say anything; `perjury open FILE` writes them anew{more}"));
        let differences = found.differences.iter();
        lines.extend(
            differences.map(|d| format!("  {}: {}", printable(&d.member), printable(&d.what))),
        );
    }
    lines.push(match &found.signed_by {
        Some(key) => format!("Signed with {key}."),
        None => {
            "Not signed: the hashes detect damage, but do not prove who made the evidence.".into()
        }
    });
    if !found.redacted.is_empty() {
        lines.push(format!("Redacted: {}.", printable(&found.redacted.join(", "))));
    }
    lines.join("\n") + "\n"
}

/// Text from the evidence, which may try to move the cursor.
fn printable(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}
