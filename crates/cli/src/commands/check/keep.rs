//! `perjury check --keep`: files from elsewhere become a run of the store.

use super::{Args, completed, from_bucket};
use crate::commands::verify;
use crate::exit::usage;
use crate::{output, stores};
use anyhow::Result;
use chrono::Utc;
use perjury_history::formats::{self, FileFormat, Reading};
use perjury_history::{History, jsonl};
use perjury_store::{RunDir, RunId, StoreError};
use std::fs::File;
use std::io::{BufWriter, Read, Seek, Write};
use std::path::{Path, PathBuf};

/// What became of a history.
pub(super) enum Kept {
    /// It is in the run of this directory.
    In(PathBuf),
    /// It could not be written, and still deserves its verdict.
    Not(Box<History>, anyhow::Error),
}

/// Why a run was not kept.
pub(super) fn not_kept(why: &dyn std::fmt::Display) -> anyhow::Error {
    usage(format!("--keep: nothing was kept: {why}. Make room, or check without --keep"))
}

/// Stores a history as a run without a report. A native history is kept byte for byte, unless
/// options have to go into its header; any other is converted to the native format. An unreadable history creates no run.
pub(super) fn keep(args: &Args, name: &str, reading: &Reading, options: &[String]) -> Result<Kept> {
    RunId::new(name, "time").map_err(|error| usage(error.to_string()))?;
    let sides = args.sides.read(&args.paths, reading)?;
    let (history, same) = match sides.or(from_bucket(&args.paths, reading)?) {
        Some(history) => (history, None),
        None => with_original(args, reading)?,
    };
    let same = same.filter(|_| {
        options.is_empty() && args.broker_log.is_empty() && reading.time_unit.is_none()
    });
    let mut history = completed(history, args, reading)?;
    history.header.check_options.extend_from_slice(options);
    fits_pages(&history)?;
    let evidence = if let [path] = &args.paths[..] { verify::of_bundle(path)? } else { None };
    let fill = |run: &RunDir| {
        let path = run.history_path();
        write(&path, &history, same).map_err(StoreError::io("write", &path))?;
        if let Some(evidence) = evidence {
            output::to_stderr(evidence.text.trim_end());
            perjury_store::write_json(&run.evidence_path(), &evidence)?;
        }
        run.mark_complete(Utc::now())
    };
    let stored = stores::made(&args.store).and_then(|store| {
        let run = store.create_run(name, Utc::now())?;
        fill(&run).inspect_err(|_| store.abandon(&run))?;
        Ok(run.path().to_owned())
    });
    Ok(stored.map_or_else(|why| Kept::Not(Box::new(history), not_kept(&why)), Kept::In))
}

fn write(path: &Path, history: &History, same: Option<File>) -> std::io::Result<()> {
    let mut file = BufWriter::new(File::create_new(path)?);
    match same {
        Some(mut same) => {
            same.rewind()?;
            std::io::copy(&mut same, &mut file)?;
        }
        None => jsonl::write(history, &mut file)?,
    }
    file.flush()
}

/// Reads a history on this machine, and opens its file again if that is all of it and in the native format.
fn with_original(args: &Args, reading: &Reading) -> Result<(History, Option<File>)> {
    let to_usage = |e: perjury_formats::IntakeError| usage(e.to_string());
    let (files, first) =
        perjury_formats::open(&args.paths, &std::env::temp_dir()).map_err(to_usage)?;
    let same = match files.as_slice() {
        [one] => native(&one.file)?,
        _ => None,
    };
    let history = perjury_formats::read_files(files, reading).map_err(to_usage)?;
    let same = same.filter(|_| history.header.part.is_none());
    let history = perjury_formats::join_segments(history, &first, &first.display().to_string());
    Ok((history.map_err(to_usage)?, same))
}

/// Refuses a history of which the least that a page needs, its header or one event, would take too much of a server's memory.
fn fits_pages(history: &History) -> Result<()> {
    const BYTES_MAX: usize = 32 << 20;
    let what = match (0..history.len()).find(|row| history.event(*row).weight() > BYTES_MAX) {
        Some(row) => format!("event {row}"),
        None if history.header.weight() > BYTES_MAX => "the header".to_owned(),
        None => return Ok(()),
    };
    Err(usage(format!(
        "{what} takes more than {} MiB in memory, too much for the pages; `perjury check FILE` checks the history without them",
        BYTES_MAX >> 20
    )))
}

/// The same file, if it is a native history with one event to a line.
fn native(file: &File) -> std::io::Result<Option<File>> {
    let mut again = file.try_clone()?;
    let mut first = Vec::new();
    again.rewind()?;
    Read::by_ref(&mut again).take(4096).read_to_end(&mut first)?;
    again.rewind()?;
    let is_native = formats::detect(&first, "the history") == Some(FileFormat::Jsonl);
    Ok((is_native && !jsonl::is_spread(&first)).then_some(again))
}
