//! The archive of a run that is uploaded. If the run's plan has private text, the archive has only what a bundle would have.

use anyhow::Result;
use chrono::Utc;
use perjury_campaign::shards::{ENTRY_FILE, RunEntry};
use perjury_privacy::Filter;
use perjury_store::{Contents, RunDir, Store, write_json};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::{BufWriter, Seek, Write};
use std::path::Path;

/// The largest archive that a server takes.
const ARCHIVE_BYTES_MAX: u64 = 256 << 20;

/// The run as a temporary file. It lacks the logs and the capture if it would be too large with them.
pub(super) fn archive_of(dir: &RunDir, entry: &RunEntry) -> Result<File> {
    write_json(&dir.path().join(ENTRY_FILE), entry)?;
    let filter = Filter::for_team(&json!(dir.header()?), &json!(dir.plan::<Value>()?));
    if filter.preview().is_empty() {
        return within_limit(dir);
    }
    let scratch = tempfile::tempdir_in(dir.path())?;
    let copy = Store::open(scratch.path())?.create_run("upload", Utc::now())?;
    copy.unpack(packed(dir, Contents::WithLogs)?)?;
    if copy.history_path().exists() {
        let whole = perjury_formats::read_run(&dir.history_path(), "history.jsonl")?;
        let mut file = BufWriter::new(File::create(copy.history_path())?);
        perjury_history::jsonl::write(&filter.history(&whole).unwrap_or(whole), &mut file)?;
        file.flush()?;
    }
    filter_files(copy.path(), "", &filter)?;
    within_limit(&copy)
}

/// Filters or deletes each file below `root/prefix`, except the history.
fn filter_files(root: &Path, prefix: &str, filter: &Filter) -> Result<()> {
    for entry in fs::read_dir(root.join(prefix))?.collect::<Result<Vec<_>, _>>()? {
        let name = format!("{prefix}{}", entry.file_name().display());
        if entry.file_type()?.is_dir() {
            filter_files(root, &format!("{name}/"), filter)?;
        } else if !["history.jsonl", "provenance.json", ENTRY_FILE].contains(&name.as_str()) {
            match filtered(&name, fs::read(entry.path())?, filter)? {
                Some(content) => fs::write(entry.path(), content)?,
                None => fs::remove_file(entry.path())?,
            }
        }
    }
    Ok(())
}

fn filtered(name: &str, content: Vec<u8>, filter: &Filter) -> Result<Option<Vec<u8>>> {
    let text = || String::from_utf8_lossy(&content);
    Ok(match name.split('/').next().unwrap_or_default() {
        "plan.json" => {
            let mut plan = serde_json::from_slice(&content)?;
            filter.plan(&mut plan);
            Some(serde_json::to_vec(&plan)?)
        }
        "status.json" | "survey.json" => {
            let mut value = serde_json::from_slice(&content)?;
            filter.json(&mut value);
            Some(serde_json::to_vec(&value)?)
        }
        "nodes" if filter.withholds_logs() => None,
        "nodes" if name.ends_with(".log") => Some(
            String::from_iter(text().lines().map(|line| format!("{}\n", filter.log_line(line))))
                .into(),
        ),
        "nodes" => Some(filter.configuration(&text()).into()),
        "findings" | "wire.pcapng" if !filter.withholds_bytes(&content) => Some(content),
        // Among them are the segments, whose events are in the filtered history.
        _ => None,
    })
}

fn within_limit(dir: &RunDir) -> Result<File> {
    let whole = packed(dir, Contents::WithLogs)?;
    if whole.metadata()?.len() <= ARCHIVE_BYTES_MAX {
        Ok(whole)
    } else {
        packed(dir, Contents::Evidence)
    }
}

fn packed(dir: &RunDir, contents: Contents) -> Result<File> {
    let mut file = tempfile::tempfile_in(dir.path())?;
    dir.pack(contents, &mut file)?;
    file.rewind()?;
    Ok(file)
}
