//! `perjury convert`: converts a history to another format.

use crate::commands::check;
use crate::exit::usage;
use crate::out_file::OutFile;
use crate::progress;
use crate::reading::ReadingArgs;
use anyhow::Result;
use perjury_checker::Options;
use perjury_history::parts::{SEGMENTS, segment_names};
use perjury_history::{History, edn, jsonl};
use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `perjury convert`.
#[derive(clap::Args)]
pub(crate) struct Args {
    /// The history: a file, a run directory, a Jepsen store directory, or - for stdin.
    from: PathBuf,
    /// File to write, or - for stdout.
    into: PathBuf,
    /// Format of the output [default: chosen by the file's extension].
    #[arg(long)]
    to: Option<Form>,
    /// Write a directory of Parquet segments with this many events each, as long runs do.
    #[arg(long, value_name = "EVENTS", conflicts_with = "to")]
    segments: Option<NonZeroUsize>,
    #[command(flatten)]
    reading: ReadingArgs,
}

/// The formats in which histories can be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Form {
    /// Perjury's own JSONL. Lossless.
    Jsonl,
    /// Jepsen's history.edn, with the header in a comment.
    JepsenEdn,
    /// The same columns as Parquet. Lossless.
    Parquet,
    /// Parquet in which every row is self-contained, so that other programs can filter the rows.
    #[value(skip)]
    WholeRows,
}

impl Form {
    /// The form that a file of this name has.
    fn of(path: &Path) -> Option<Form> {
        match path.extension()?.to_str()? {
            "jsonl" | "ndjson" => Some(Form::Jsonl),
            "edn" => Some(Form::JepsenEdn),
            "parquet" => Some(Form::Parquet),
            _ => None,
        }
    }

    /// Writes a history in this form.
    pub(crate) fn write(self, history: &History, mut out: impl Write + Send) -> io::Result<()> {
        match self {
            Form::Jsonl => jsonl::write(history, &mut out)?,
            Form::JepsenEdn => edn::write_edn(history, &mut out)?,
            Form::Parquet => perjury_formats::parquet::write(history, &mut out)?,
            Form::WholeRows => perjury_formats::parquet::write_whole_rows(history, &mut out)?,
        }
        out.flush()
    }

    /// Writes it into a file.
    pub(crate) fn save(self, history: &History, into: &OutFile) -> Result<()> {
        into.write_with(|to| self.write(history, to))
    }
}

/// Where a history is written.
pub(crate) enum Destination<'a> {
    File(OutFile),
    /// A directory, for segments of this many events.
    Segments(&'a Path, NonZeroUsize),
}

impl Destination<'_> {
    /// The file at this path, or the directory if segments are wanted.
    pub(crate) fn new<'a>(
        path: &'a Path,
        segments: Option<NonZeroUsize>,
        inputs: &[PathBuf],
    ) -> Result<Destination<'a>> {
        match segments {
            Some(events) => refuse_taken(path).map(|()| Destination::Segments(path, events)),
            None => OutFile::new(path, inputs).map(Destination::File),
        }
    }

    /// Writes the history. Segments are always Parquet.
    pub(crate) fn save(&self, history: &History, form: Form) -> Result<()> {
        match self {
            Destination::File(file) => form.save(history, file),
            Destination::Segments(folder, events) => save_segments(history, *events, folder),
        }
    }
}

/// Refuses a segment folder that already exists: another history's segments would be mistaken for the new one's.
fn refuse_taken(folder: &Path) -> Result<()> {
    let is_empty = || folder.read_dir().is_ok_and(|mut all| all.next().is_none());
    if folder == Path::new("-") || (folder.exists() && !is_empty()) {
        return Err(usage(format!(
            "--segments: name a new or empty directory, not {}",
            folder.display()
        )));
    }
    Ok(())
}

/// Writes a history into a directory, in segments of this many events.
fn save_segments(history: &History, events: NonZeroUsize, folder: &Path) -> Result<()> {
    if history.header.part.is_some() {
        return Err(usage(
            "--segments: the input is only a part of a history; give its run directory",
        ));
    }
    std::fs::create_dir_all(folder.join(SEGMENTS))
        .map_err(|e| usage(format!("cannot write {}: {e}", folder.display())))?;
    history.parts(events.get()).try_for_each(|part| {
        let segment =
            part.header.part.filter(|place| place.goes_on).map(|place| segment_names(place.number));
        let name = segment.map_or_else(|| "history.parquet".into(), |[columns, _]| columns);
        Form::Parquet.save(&part, &OutFile::new(&folder.join(name), &[])?)
    })
}

pub(crate) fn run(args: &Args, quiet: bool) -> Result<ExitCode> {
    let to = args.segments.map(|_| Form::Parquet);
    let to = to.or(args.to).or_else(|| Form::of(&args.into)).ok_or_else(|| {
        usage(format!(
            "cannot tell the format from the name {}: give --to jsonl, jepsen-edn or parquet",
            args.into.display()
        ))
    })?;
    let inputs = std::slice::from_ref(&args.from);
    let into = Destination::new(&args.into, args.segments, inputs)?;
    let read = || check::read(inputs, args.reading.reading(&Options::default()));
    let (history, _) = progress::during("reading", quiet, read)?;
    let form = if to == Form::Parquet { Form::WholeRows } else { to };
    progress::during("writing", quiet, || into.save(&history, form))?;
    Ok(ExitCode::SUCCESS)
}
