//! Opens histories in all common forms: a plain or compressed file, a run directory or an archive of one, or the logs of several
//! clients.
//!
//! [`read`] opens any of them. Compressed (gzip, zstd) and archived (zip, tar) data is unpacked into anonymous temporary files; no
//! name in an archive becomes a path here. Declared sizes are not trusted: the output is counted and limited.

mod archive;
pub mod parquet;
mod segments;
mod unpack;

pub use archive::{MEMBERS_MAX, open_zip};
pub use segments::{cores, join_segments, read_run, read_segment};

use perjury_history::formats::{self, FileFormat, Id, Reading};
use perjury_history::parts::SEGMENTS;
use perjury_history::printed::Sides;
use perjury_history::{History, ReadError, ReadOptions};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

/// Nothing larger comes out of a packed file or an archive, in bytes.
const UNPACKED_BYTES_MAX: u64 = 4 << 30;

/// How many bytes of a file are used to detect its format: logs begin with long lists of settings.
const FIRST_BYTES: usize = 1 << 20;

/// Why a history cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum IntakeError {
    /// A file cannot be opened, or its unpacked content cannot be stored.
    #[error("cannot read {name}: {source}")]
    Io {
        /// The file.
        name: String,
        /// What the system said.
        source: io::Error,
    },
    /// The compressed file or archive is damaged.
    #[error("cannot unpack {name}: {why}. Unpack it yourself, or use the original")]
    Damaged {
        /// The file, or the archive and its member.
        name: String,
        /// What is wrong.
        why: String,
    },
    /// It unpacks to far more than a history can hold.
    #[error(
        "{name} unpacks to far more than a history should: over {} times its size, {} GiB, or {} MiB of white space in a row. If it \
         is one, unpack it yourself",
        unpack::RATIO_MAX,
        UNPACKED_BYTES_MAX >> 30,
        unpack::BLANK_BYTES_MAX >> 20
    )]
    TooLarge {
        /// The file, or the archive and its member.
        name: String,
    },
    /// An archive or a folder holds no history, or several.
    #[error("{name} {what}")]
    NoHistory {
        /// The archive or the folder.
        name: String,
        /// What is there, and what to do.
        what: String,
    },
    /// The content is not a history.
    #[error(transparent)]
    Read(#[from] ReadError),
}

/// A file with its name for messages.
#[derive(Debug)]
pub struct InputFile {
    /// The name: a path, or that of an archive and its member.
    pub name: String,
    /// The file, at its beginning.
    pub file: File,
}

/// Reads the history of these files. Several are the parts of a history, or the logs of clients of one run. Also returns the path of
/// the file that holds the history, if it is in a folder.
///
/// # Errors
/// Says which file is wrong, and what to do.
pub fn read(
    paths: &[PathBuf],
    reading: impl Into<Reading>,
    scratch: &Path,
) -> Result<(History, PathBuf), IntakeError> {
    let (files, first) = open(paths, scratch)?;
    let mut history = read_files(files, reading)?;
    if let [folder] = paths
        && folder.is_dir()
    {
        history = segments::join_segments(history, &first, &first.display().to_string())?;
    }
    Ok((history, first))
}

/// Opens the plain files that these paths refer to. Also returns the path of the first, if it is in a folder.
///
/// # Errors
/// As [`read`].
pub fn open(paths: &[PathBuf], scratch: &Path) -> Result<(Vec<InputFile>, PathBuf), IntakeError> {
    let mut files = Vec::new();
    let mut first = None;
    for path in paths {
        for path in in_folder(path)? {
            let name = path.display().to_string();
            let file = File::open(&path)
                .map_err(|source| IntakeError::Io { name: name.clone(), source })?;
            files.extend(unpack::plain(InputFile { name, file }, scratch)?);
            first.get_or_insert(path);
        }
    }
    Ok((files, first.unwrap_or_default()))
}

/// Reads the history of a folder that is not on this machine. `names` are those of all its files, relative to it and in order; `open`
/// fetches the one at a position. Only those that hold the history are fetched, and segments only a few at a time.
///
/// # Errors
/// As [`read`].
pub fn read_members(
    folder: &str,
    names: &[String],
    open: impl Fn(usize) -> Result<InputFile, IntakeError> + Sync,
    reading: impl Into<Reading>,
    scratch: &Path,
) -> Result<History, IntakeError> {
    let (chosen, reading) = (archive::choose(folder, names)?, &reading.into());
    let plain = |at| unpack::plain(open(at)?, scratch);
    let is_segment = |at: &usize| names[*at].rsplit('/').nth(1) == Some(SEGMENTS);
    if matches!(&chosen[..], [first, .., last] if is_segment(first) && !is_segment(last)) {
        let read = |at: usize| Ok((read_files(plain(at)?, reading)?, names[at].clone()));
        return Ok(segments::joined(chosen.into_iter(), read)?.finish());
    }
    let files: Result<Vec<_>, _> = chosen.into_iter().map(plain).collect();
    read_files(files?.into_iter().flatten().collect(), reading)
}

/// Reads a history from a stream, such as standard input.
///
/// # Errors
/// As [`read`].
pub fn read_stream(
    mut source: impl BufRead,
    name: &str,
    reading: impl Into<Reading>,
    scratch: &Path,
) -> Result<History, IntakeError> {
    let io = |source| IntakeError::Io { name: name.into(), source };
    let (mut first, reading) = (Vec::new(), &reading.into());
    source.by_ref().take(FIRST_BYTES as u64).read_to_end(&mut first).map_err(io)?;
    // Archives and Parquet have their tables of contents at the end.
    let needs_file = unpack::is_packed(&first)
        || reading.format.or_else(|| formats::detect(&first, name)) == Some(FileFormat::Parquet);
    let mut source = first.as_slice().chain(source);
    if !needs_file {
        return Ok(formats::read_files(
            &mut [(name, &mut source)],
            reading,
            &ReadOptions::default(),
        )?);
    }
    let mut file = tempfile::tempfile_in(scratch).map_err(io)?;
    let copied = io::copy(&mut io::Read::take(&mut source, UNPACKED_BYTES_MAX + 1), &mut file);
    if copied.map_err(io)? > UNPACKED_BYTES_MAX {
        return Err(IntakeError::TooLarge { name: name.into() });
    }
    read_files(unpack::plain(InputFile { name: name.into(), file }, scratch)?, reading)
}

/// Reads the history of plain files, such as [`open`] returns. Several are the parts of a history in their order, or the logs of
/// clients of one run.
///
/// # Errors
/// As [`read`].
pub fn read_files(
    files: Vec<InputFile>,
    reading: impl Into<Reading>,
) -> Result<History, IntakeError> {
    let (mut readers, reading) = (buffered(files), reading.into());
    if readers.len() == 1
        && let Some((name, reader)) = readers.pop()
    {
        return read_one(&name, reader, &reading);
    }
    let begins = readers
        .first_mut()
        .map(|(_, reader)| formats::detect(reader.fill_buf().unwrap_or_default(), ""));
    if let Some(Some(FileFormat::Jsonl | FileFormat::Parquet)) = begins {
        let read = |(name, reader): (String, _)| Ok((read_one(&name, reader, &reading)?, name));
        return Ok(segments::joined(readers.into_iter(), read)?.finish());
    }
    Ok(formats::read_files(&mut sources(&mut readers), &reading, &ReadOptions::default())?)
}

/// Reads what was sent and what was received, each with where its records have their ids, as the history of their comparison.
///
/// # Errors
/// As [`read`].
pub fn read_sides(
    [(sent, sent_id), (received, received_id)]: [(&[PathBuf], &Id); 2],
    promised: Option<Sides>,
    reading: &Reading,
    scratch: &Path,
) -> Result<History, IntakeError> {
    let (mut sent, mut received) =
        (buffered(open(sent, scratch)?.0), buffered(open(received, scratch)?.0));
    sent.extend(received.extract_if(.., |(name, _)| reading.is_sent(name)));
    if sent.is_empty() || received.is_empty() {
        let what =
            "must name some of the files, and not all: the others are what was received".into();
        return Err(IntakeError::NoHistory { name: "the role sent".into(), what });
    }
    let real = |name: &String| Path::new(name).canonicalize().unwrap_or_else(|_| name.into());
    let sending = BTreeSet::from_iter(sent.iter().map(|(name, _)| real(name)));
    if let Some((name, _)) = received.iter().find(|(name, _)| sending.contains(&real(name))) {
        let what = "is on both sides, and would only be compared with itself".into();
        return Err(IntakeError::NoHistory { name: name.clone(), what });
    }
    let (mut sent, mut received) = (sources(&mut sent), sources(&mut received));
    let sides = [(&mut sent[..], sent_id), (&mut received[..], received_id)];
    Ok(formats::read_sides(sides, promised, reading, &ReadOptions::default())?)
}

fn buffered(files: Vec<InputFile>) -> Vec<(String, BufReader<File>)> {
    files
        .into_iter()
        .map(|plain| (plain.name, BufReader::with_capacity(FIRST_BYTES, plain.file)))
        .collect()
}

fn sources(readers: &mut [(String, BufReader<File>)]) -> Vec<(&str, &mut dyn BufRead)> {
    readers.iter_mut().map(|(name, reader)| (name.as_str(), reader as _)).collect()
}

fn read_one(
    name: &str,
    mut reader: BufReader<File>,
    reading: &Reading,
) -> Result<History, IntakeError> {
    let options = ReadOptions::default();
    let begins = reader.fill_buf().unwrap_or_default();
    if reading.format.or_else(|| formats::detect(begins, name)) != Some(FileFormat::Parquet) {
        return Ok(formats::read_files(&mut [(name, &mut reader)], reading, &options)?);
    }
    reading.fits(FileFormat::Parquet, name)?;
    // A file is read by random access, not loaded whole.
    let history = crate::parquet::read(reader.into_inner(), name, &options)?;
    Ok(formats::times::in_nanoseconds(history, name)?)
}

/// The file itself, or those of a folder that hold the history: the one of a run, else the logs of clients, as in an archive.
fn in_folder(path: &Path) -> Result<Vec<PathBuf>, IntakeError> {
    let name = path.display().to_string();
    let io = |source| IntakeError::Io { name: name.clone(), source };
    if !std::fs::metadata(path).map_err(io)?.is_dir() {
        return Ok(vec![path.into()]);
    }
    let there = formats::candidates().iter().flat_map(|candidate| {
        ["", ".gz", ".zst"].map(|packed| path.join(format!("{candidate}{packed}")))
    });
    if let Some(history) = there.into_iter().find(|file| file.is_file()) {
        let log = archive::log_beside(&history.to_string_lossy()).map(PathBuf::from);
        return Ok([history].into_iter().chain(log.filter(|log| log.is_file())).collect());
    }
    let mut names = Vec::new();
    let mut folders = vec![path.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).map_err(io)? {
            let entry = entry.map_err(io)?;
            // No link is followed: it may lead back, or to another run.
            let kind = entry.file_type().map_err(io)?;
            if kind.is_dir() {
                folders.push(entry.path());
            } else if let Ok(inside) = entry.path().strip_prefix(path)
                && kind.is_file()
            {
                names.push(inside.to_string_lossy().replace('\\', "/"));
            }
        }
        if names.len() > archive::MEMBERS_MAX {
            break;
        }
    }
    names.sort_unstable();
    let chosen = archive::choose(&name, &names)?;
    Ok(chosen.into_iter().map(|at| path.join(&names[at])).collect())
}
