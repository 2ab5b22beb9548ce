//! The history of a run directory: `history.jsonl`, and the segments that hold all earlier events.
//!
//! The recorder may still be writing: the result is what had been recorded when `history.jsonl` was opened.

use crate::IntakeError;
use perjury_history::parts::{SEGMENTS, segment_names};
use perjury_history::{History, Parts, ReadOptions, jsonl};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufReader};
use std::panic::resume_unwind;
use std::path::Path;
use std::thread;

/// The most segments that are read ahead while one is appended: appending does not keep up with more.
const AHEAD_MAX: usize = 4;

/// How many threads this process can run at once.
pub fn cores() -> usize {
    thread::available_parallelism().map_or(1, Into::into)
}

/// Reads the whole history of the run whose `history.jsonl` has this path. `name` is for messages.
///
/// # Errors
/// Reports the file and line that cannot be read.
pub fn read_run(path: &Path, name: &str) -> Result<History, IntakeError> {
    let file = File::open(path).map_err(|source| IntakeError::Io { name: name.into(), source })?;
    join_segments(lines(file, name, cores())?, path, name)
}

/// Prepends a run's segments to `last`, the content of its `history.jsonl` at this path. If the segments are missing, the
/// result remains a part.
///
/// # Errors
/// As [`read_run`].
pub fn join_segments(last: History, path: &Path, name: &str) -> Result<History, IntakeError> {
    let before = last.header.part.map_or(0, |part| part.number);
    let folder = path.parent().unwrap_or(Path::new("."));
    if before == 0 || !folder.join(SEGMENTS).is_dir() {
        return Ok(last);
    }
    let segment = |number: u64| {
        let [name, _] = segment_names(number);
        Ok((read_segment(folder, number)?, name))
    };
    let mut parts = joined(0..before, segment)?;
    parts.push(last, name)?;
    Ok(parts.finish())
}

/// Joins the parts that `read` returns with their names. Other threads read the next ones while one is appended.
pub(crate) fn joined<T: Send>(
    all: impl Iterator<Item = T>,
    read: impl Fn(T) -> Result<(History, String), IntakeError> + Sync,
) -> Result<Parts, IntakeError> {
    let ahead = cores().min(AHEAD_MAX);
    let (mut parts, read) = (Parts::default(), &read);
    thread::scope(|scope| {
        let mut unread = all.map(|one| scope.spawn(move || read(one)));
        let mut reading: VecDeque<_> = unread.by_ref().take(ahead).collect();
        while let Some(part) = reading.pop_front() {
            let (part, name) = part.join().unwrap_or_else(|panic| resume_unwind(panic))?;
            reading.extend(unread.next());
            parts.push(part, &name)?;
        }
        Ok(parts)
    })
}

/// Reads only the segment with this number.
///
/// # Errors
/// As [`read_run`].
pub fn read_segment(folder: &Path, number: u64) -> Result<History, IntakeError> {
    let [columns, rows] = segment_names(number);
    // A line file may be converted to columns between two lookups.
    for relative in [&columns, &rows, &columns] {
        let path = folder.join(relative);
        let name = path.display().to_string();
        match File::open(&path) {
            Ok(file) if relative == &rows => return lines(file, &name, 1),
            Ok(file) => return Ok(crate::parquet::read(file, &name, &ReadOptions::default())?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(source) => return Err(IntakeError::Io { name, source }),
        }
    }
    let what = format!("has no {columns}, a part of its history; copy the whole run directory");
    Err(IntakeError::NoHistory { name: folder.display().to_string(), what })
}

fn lines(file: File, name: &str, threads: usize) -> Result<History, IntakeError> {
    let mut reader = BufReader::with_capacity(1 << 20, file);
    Ok(jsonl::read_on(&mut reader, name, threads, &ReadOptions::default())?)
}
