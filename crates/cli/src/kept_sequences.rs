//! The folder in which a user keeps the sequences of findings: a run replays them first, and adds those of its new findings.

use crate::exit::usage;
use anyhow::{Context, Result};
use perjury_report::Report;
use perjury_report::catalogue::sequences::{KEPT, is_other_form};
use perjury_report::harm::first_example;
use perjury_run::KeptSequence;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

/// More would not be replayed in seconds.
const FILES_MAX: usize = 1_000;
/// File systems take no longer name.
const NAME_BYTES_MAX: usize = 240;

/// The files of a folder, in the order of their names. A folder that does not exist has none yet.
fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        other => other.and_then(Iterator::collect::<Result<Vec<_>, _>>),
    };
    let entries = entries.map_err(|error| {
        usage(format!("--sequences: cannot read the folder {}: {error}", folder.display()))
    })?;
    // Editors and macOS leave hidden files beside others.
    let visible =
        entries.iter().filter(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
    let mut all = Vec::from_iter(
        visible
            .map(|entry| entry.path())
            .filter(|path| path.extension().is_some_and(|ending| ending == "json")),
    );
    if all.len() > FILES_MAX {
        return Err(usage(format!(
            "--sequences: {} has more than {FILES_MAX} sequences",
            folder.display()
        )));
    }
    all.sort();
    Ok(all)
}

/// The sequences in a folder.
pub(crate) fn read(folder: &Path) -> Result<Vec<KeptSequence>> {
    let read_one = |path: &Path| {
        let text = perjury_platform::text::read(path).map_err(|error| error.to_string())?;
        let kept: KeptSequence = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        kept.validate().map(|()| kept)
    };
    let named = |path: PathBuf| {
        read_one(&path)
            .map_err(|why| usage(format!("--sequences: {} is no sequence: {why}", path.display())))
    };
    files(folder)?.into_iter().map(named).collect()
}

/// Adds the sequences of the findings that the folder lacks. No file is changed.
pub(crate) fn add(folder: &Path, before: &[KeptSequence], report: &Report) -> Result<()> {
    for finding in &report.findings {
        let Some(kept) = first_example(report, finding).and_then(|one| one.more.get(KEPT)) else {
            continue;
        };
        let name = &finding.signature[..finding.signature.floor_char_boundary(NAME_BYTES_MAX)];
        let path = folder.join(format!("{name}.json"));
        let is_it = |one: &KeptSequence| {
            one.finding == finding.signature
                || (one.is_shrunk
                    && is_other_form(&finding.signature, &finding.features, &one.finding))
        };
        if !path.exists() && !before.iter().any(is_it) {
            std::fs::create_dir_all(folder)
                .and_then(|()| std::fs::write(&path, format!("{kept:#}\n")))
                .with_context(|| format!("--sequences: cannot write {}", path.display()))?;
            crate::output::to_stderr(&format!("kept    {}", path.display()));
        }
    }
    Ok(())
}
