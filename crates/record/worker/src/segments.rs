//! Splits long histories into segments.
//!
//! A file that has grown large gets a second name, `segments/000000.jsonl`, and then a new file atomically takes over its first name.
//! After any crash, each event is in a file that readers look for, and readers read none twice ([`perjury_history::parts`]). A
//! background thread converts closed segments to columns.

use perjury_history::parts::{SEGMENTS, segment_names};
use perjury_history::{Part, ReadOptions, jsonl};
use serde_json::{Value, json};
use std::error::Error;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Sender};
use std::thread::JoinHandle;

/// At this size, the history continues in a new file.
pub const SEGMENT_BYTES: u64 = 256 << 20;

/// The segments of one history, seen from its recorder.
#[derive(Debug)]
pub(crate) struct Segments {
    /// `history.jsonl`.
    path: PathBuf,
    /// The first line of each file, but for the part.
    header: Value,
    /// From how many bytes on the open file is closed.
    pub(crate) limit: u64,
    /// How many segments are closed, and about how many bytes they had.
    closed: (u64, u64),
    packer: Option<(Sender<u64>, JoinHandle<()>)>,
}

/// The file that continues the history; after the switch, the previous one.
pub(crate) struct Next {
    path: PathBuf,
    pub(crate) file: File,
    pub(crate) bytes: u64,
}

impl Segments {
    pub(crate) fn new(path: &Path, header: Value) -> Self {
        Segments { path: path.into(), header, limit: SEGMENT_BYTES, closed: (0, 0), packer: None }
    }

    fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new("."))
    }

    /// Makes the next file, which has no event yet, and gives the open one, of this many bytes, its name as a segment. Clients continue
    /// recording meanwhile.
    pub(crate) fn prepare(&mut self, bytes: u64) -> io::Result<Next> {
        let (number, before) = self.closed;
        let folder = self.folder().join(SEGMENTS);
        match fs::create_dir(&folder) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        let path = folder.join("next.tmp");
        match fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        self.header["part"] = json!({"number": number + 1, "bytes": before + bytes});
        let mut line = serde_json::to_vec(&self.header)?;
        line.push(b'\n');
        let mut file = OpenOptions::new().append(true).create_new(true).open(&path)?;
        file.write_all(&line)?;
        file.sync_data()?;
        let [_, segment] = segment_names(number);
        match fs::hard_link(&self.path, self.folder().join(segment)) {
            // An attempt before this one came as far.
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            _ => {}
        }
        Ok(Next { path, file, bytes: line.len() as u64 })
    }

    /// Puts the next file in the place of the open one. Nobody may append meanwhile.
    pub(crate) fn exchange(&self, next: &Next) -> io::Result<()> {
        fs::rename(&next.path, &self.path)
    }

    /// This file became a segment. All of it is to reach the disk before anything that follows.
    pub(crate) fn close(&mut self, closed: &Next) -> io::Result<()> {
        let (number, before) = self.closed;
        self.closed = (number + 1, before + closed.bytes);
        closed.file.sync_data()?;
        sync_folder(&self.folder().join(SEGMENTS))?;
        sync_folder(self.folder())?;
        if self.packer.is_none() {
            let (jobs, closed) = mpsc::channel();
            let folder = self.folder().to_owned();
            let work = move || closed.iter().for_each(|number| pack_or_log(&folder, number));
            let thread = std::thread::Builder::new().name("segments".into()).spawn(work)?;
            self.packer = Some((jobs, thread));
        }
        if let Some((jobs, _)) = &self.packer {
            // Without the thread the segment stays as it is, and is read anyway.
            let _ = jobs.send(number);
        }
        Ok(())
    }

    /// Waits until the closed segments are columns.
    pub(crate) fn finish(&mut self) {
        if let Some((jobs, thread)) = self.packer.take() {
            drop(jobs);
            if thread.join().is_err() {
                tracing::warn!(
                    "converting segments of the history to Parquet panicked; they stay JSONL"
                );
            }
        }
    }
}

fn sync_folder(folder: &Path) -> io::Result<()> {
    File::open(folder)?.sync_all()
}

fn pack_or_log(folder: &Path, number: u64) {
    if let Err(error) = pack(folder, number) {
        tracing::warn!(%error, number, "a segment of the history stays JSONL");
    }
}

/// Turns a closed segment into columns. The line file is removed once the columns are on disk.
fn pack(folder: &Path, number: u64) -> Result<(), Box<dyn Error>> {
    let [columns, rows] = segment_names(number).map(|name| folder.join(name));
    let reader = BufReader::with_capacity(1 << 20, File::open(&rows)?);
    let mut history = jsonl::read(reader, &rows.display().to_string(), &ReadOptions::default())?;
    let part = history.header.part.unwrap_or_default();
    history.header.part = Some(Part { goes_on: true, ..part });
    let unfinished = columns.with_extension("tmp");
    let mut out = BufWriter::with_capacity(1 << 20, File::create(&unfinished)?);
    perjury_formats::parquet::write(&history, &mut out)?;
    out.flush()?;
    out.get_ref().sync_all()?;
    fs::rename(&unfinished, &columns)?;
    sync_folder(&folder.join(SEGMENTS))?;
    fs::remove_file(&rows)?;
    Ok(())
}
