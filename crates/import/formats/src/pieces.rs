//! Reads a native history a piece at a time, as often as needed.

use crate::{FIRST_BYTES, IntakeError, in_folder};
use perjury_history::formats::{self, Reading};
use perjury_history::parts::segment_names;
use perjury_history::{Format, History, jsonl};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{BufReader, Read};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

/// How many results of a later file may wait for those of the earlier ones.
const WAITING_MAX: usize = 64;

/// The plain JSONL and Parquet files of one history, in order.
#[derive(Debug)]
pub struct Pieces {
    files: Vec<(PathBuf, Format)>,
    /// The file that reports name.
    pub path: PathBuf,
    /// The size of all files.
    pub bytes: u64,
}

/// The format and the size of a file that can be read in pieces.
fn native(path: &Path, reading: &Reading) -> Option<(Format, u64)> {
    // A pipe would lose what is read here.
    let (size, mut first) = (path.metadata().ok().filter(|is| is.is_file())?.len(), Vec::new());
    File::open(path).ok()?.take(1 << 16).read_to_end(&mut first).ok()?;
    let format = formats::detect(&first, "")
        .filter(|own| reading.format.is_none_or(|given| given == *own))?;
    let is_native =
        format == Format::Parquet || (format == Format::Jsonl && !jsonl::is_spread(&first));
    (is_native && reading.time_unit.is_none() && reading.fits(format, "").is_ok())
        .then_some((format, size))
}

impl Pieces {
    /// Those of a file or a run directory. Nothing if it has to be [read](crate::read) whole, which also says what is wrong with it.
    pub fn at(given: &Path, reading: &Reading) -> Option<Self> {
        let [path] = <[PathBuf; 1]>::try_from(in_folder(given).ok()?).ok()?;
        let folder = path.parent().filter(|_| given.is_dir());
        let segment = |number: u64| {
            let folder = folder?;
            segment_names(number)
                .into_iter()
                .map(|name| folder.join(name))
                .find(|file| file.is_file())
        };
        let (mut files, mut bytes) = (Vec::new(), 0);
        for file in (0..).map_while(segment).chain([path.clone()]) {
            let (format, size) = native(&file, reading)?;
            files.push((file, format));
            bytes += size;
        }
        Some(Pieces { files, path, bytes })
    }

    /// Hands what `work` makes of each piece to `take`, in order. This many files are read at a time.
    ///
    /// # Errors
    /// The first of the reading or of `take`.
    pub fn each<T: Send, E: From<IntakeError>>(
        &self,
        threads: usize,
        work: impl Fn(&History) -> T + Sync,
        mut take: impl FnMut(T) -> Result<(), E>,
    ) -> Result<(), E> {
        let (work, parsers) = (&work, threads.div_ceil(self.files.len()));
        thread::scope(|scope| {
            let mut unread = self.files.iter().map(|(path, format)| {
                let (results, taken) = sync_channel(WAITING_MAX);
                scope.spawn(move || {
                    results
                        .send(
                            read((path, *format), parsers, work, &results).map(|last| work(&last)),
                        )
                        .is_ok()
                });
                taken
            });
            let mut reading: VecDeque<_> = unread.by_ref().take(threads.max(1)).collect();
            while let Some(results) = reading.pop_front() {
                results.into_iter().try_for_each(|result| take(result?))?;
                reading.extend(unread.next());
            }
            Ok(())
        })
    }
}

/// Works on the pieces of a file until nobody takes the results. Returns the last piece.
fn read<T>(
    (path, format): (&Path, Format),
    threads: usize,
    work: impl Fn(&History) -> T,
    results: &SyncSender<Result<T, IntakeError>>,
) -> Result<History, IntakeError> {
    let name = path.display().to_string();
    let file = File::open(path).map_err(|source| IntakeError::Io { name: name.clone(), source })?;
    let mut each = |piece: &History| {
        results.send(Ok(work(piece))).map_or(ControlFlow::Break(()), ControlFlow::Continue)
    };
    Ok(match format {
        Format::Parquet => crate::parquet::read_pieces(file, &name, &mut each)?,
        _ => jsonl::read_pieces(
            &mut BufReader::with_capacity(FIRST_BYTES, file),
            &name,
            threads,
            &mut each,
        )?,
    })
}
