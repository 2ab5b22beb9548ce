//! A native history on disk of which only the blocks are read that a window needs.
//!
//! An *index* next to the history records each operation's start, end, process and keys, the position of each *block* of lines, and which
//! offsets of each key a block holds. Charts and lists read ranges of the index; operations, records and logs are parsed from the few
//! blocks that hold them. Memory holds only the block directory, a few parsed blocks and the result, whatever the length of the history.
//! Results are the same as with the whole history in memory.

use super::index::{Block, Head, OP_BYTES, bit, checksum, place, take};
use super::make::make;
use parking_lot::Mutex;
use perjury_formats::IntakeError;
use perjury_history::jsonl::{Place, read_stretch};
use perjury_history::{Event, History, ReadError, ReadOptions, Scalar};
use perjury_render::view::cluster_timeline::ClusterTimeline;
use perjury_render::view::filter::{Touch, looks};
use perjury_render::view::log::{LogView, Window};
use perjury_render::view::operation::{Op, OperationView};
use perjury_render::view::source::{OpSummary, Seeker, Source, Visit};
use perjury_store::RunDir;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

/// How many parsed blocks are kept: those that hold a window and the ends of its operations.
const KEPT_BLOCKS: usize = 16;
/// Of how many bytes in memory together, unless one has more.
const KEPT_BYTES: usize = 128 << 20;
/// About how many bytes the columns of an event take.
const ROW_BYTES: usize = 32;

/// A block in memory.
#[derive(Debug)]
struct Parsed {
    block: usize,
    history: Arc<History>,
    bytes: usize,
}

/// Why a window cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum PagedError {
    /// The history is malformed; the message has line and column.
    #[error(transparent)]
    History(ReadError),
    /// A segment of the history cannot be read.
    #[error(transparent)]
    Segment(#[from] IntakeError),
    /// A file cannot be read or written.
    #[error("the index of the history: {0}")]
    Io(#[from] io::Error),
    /// The index is damaged.
    #[error("the index of the history is damaged ({0}); delete it, and it is rebuilt")]
    Damaged(String),
}

/// A history that is read a block at a time.
#[derive(Debug)]
pub struct Paged {
    /// The run directory.
    folder: PathBuf,
    /// What is appended to, or was.
    history: File,
    index: File,
    /// For messages.
    name: String,
    head: Head,
    kept: Mutex<VecDeque<Parsed>>,
}

impl Paged {
    /// Opens the history of a run with its index; `None` when the index is of another history, or is not whole.
    pub(super) fn open(run: &RunDir, index: File) -> Result<Option<Paged>, PagedError> {
        let history = File::open(run.history_path())?;
        let bytes = history.metadata()?.len();
        let is_of = (bytes, checksum(&history, bytes)?);
        let head = Head::read(&index)?.filter(|head| head.history == is_of);
        Ok(head.map(|head| Paged::new(run, history, index, head)))
    }

    /// Makes the index of the first `bytes` bytes of a run's history, as [`RunDir::history_bytes`] counts them. `read` says how many of them were read.
    pub(super) fn make(
        run: &RunDir,
        bytes: u64,
        index: File,
        block_bytes: usize,
        read: &AtomicU64,
    ) -> Result<Paged, PagedError> {
        let history = File::open(run.history_path())?;
        let place = (run.path(), &history);
        let head = make(place, bytes, &name(run), &index, block_bytes, read)?;
        Ok(Paged::new(run, history, index, head))
    }

    fn new(run: &RunDir, history: File, index: File, head: Head) -> Paged {
        let folder = run.path().to_owned();
        Paged { folder, history, index, name: name(run), head, kept: Mutex::default() }
    }

    /// The operation that this row belongs to; `None` beyond the last row.
    ///
    /// # Errors
    /// As [`Source::visit`].
    pub fn op(&self, row: usize) -> Result<Option<Op>, PagedError> {
        let is_wanted = |op: &Op| op.invoke == Some(row) || op.complete == Some(row);
        if self.head.blocks.last().is_none_or(|end| end.row <= row) {
            return Ok(None);
        }
        // It began in the row's block, or in one before it.
        for block in (0..=self.block_of(row)).rev() {
            if let Some(op) = self.ops(block)?.map(|op| op.op).find(is_wanted) {
                return Ok(Some(op));
            }
        }
        Ok(None)
    }

    /// The rows of the operation, with at most `records_max` polled records.
    ///
    /// # Errors
    /// As [`Source::visit`].
    pub fn view(&self, op: Op, records_max: usize) -> Result<OperationView, PagedError> {
        let event = |row: Option<usize>| row.map(|row| self.event(row)).transpose();
        Ok(OperationView::new(event(op.invoke)?, event(op.complete)?, records_max))
    }

    fn event(&self, row: usize) -> Result<Event, PagedError> {
        let (history, at) = self.row(row)?;
        Ok(Event { index: row as u64, ..history.event(at) })
    }

    /// The offsets `from` to `to` (closed) of this key; `None` when the key is not in the history.
    ///
    /// # Errors
    /// As [`Source::visit`].
    pub fn log(&self, key: &str, from: i64, to: i64) -> Result<Option<LogView>, PagedError> {
        let known = |key| self.head.keys.get_key_value(&key).filter(|(_, known)| known.logged);
        let Some((key, known)) = looks(key).into_iter().find_map(known) else { return Ok(None) };
        let mut window = Window::new(key.clone(), from, to);
        for block in known.holding(from, to) {
            window.add(&*self.parsed(block)?, self.head.blocks[block].row);
        }
        window.highest = window.highest.max(known.highest);
        window.observers.extend(&known.observers);
        Ok(Some(window.finish()))
    }

    /// The last block that begins at this row or before it.
    fn block_of(&self, row: usize) -> usize {
        self.head.blocks.partition_point(|block| block.row <= row).saturating_sub(1)
    }

    /// The block that holds a row, and the row's place in it.
    fn row(&self, row: usize) -> Result<(Arc<History>, usize), PagedError> {
        let block = self.block_of(row);
        let (history, at) = (self.parsed(block)?, row - self.head.blocks[block].row);
        if at < history.len() { Ok((history, at)) } else { Err(missing(block)) }
    }

    /// Where a block begins and ends.
    fn block(&self, at: usize) -> Result<[Block; 2], PagedError> {
        let both = self.head.blocks.get(at..).and_then(<[Block]>::first_chunk);
        both.copied().ok_or_else(|| missing(at))
    }

    /// What is known of the operations that begin in a block.
    fn ops(&self, block: usize) -> Result<impl Iterator<Item = OpSummary> + use<>, PagedError> {
        let [begin, end] = self.block(block)?;
        let mut bytes = vec![0; (end.op - begin.op) * OP_BYTES];
        self.index.read_exact_at(&mut bytes, place(begin.op))?;
        Ok((0..end.op - begin.op).map(move |op| take(&bytes[op * OP_BYTES..])))
    }

    fn text(&self, block: usize) -> Result<Vec<u8>, PagedError> {
        let [begin, end] = self.block(block)?;
        let mut text = vec![0; usize::try_from(end.at - begin.at).unwrap_or(0)];
        self.history.read_exact_at(&mut text, begin.at)?;
        Ok(text)
    }

    /// A block, parsed if it is not kept.
    fn parsed(&self, block: usize) -> Result<Arc<History>, PagedError> {
        let kept = self.kept.lock().iter().find(|p| p.block == block).map(|p| p.history.clone());
        if let Some(history) = kept {
            return Ok(history);
        }
        let history = if block < self.head.segments {
            perjury_formats::read_segment(&self.folder, block as u64)?
        } else {
            let [Block { row, line, time, .. }, _] = self.block(block)?;
            let place = Place { index: row as u64, line, time };
            read_stretch(&self.text(block)?, &self.name, place, &ReadOptions::default())
                .map_err(PagedError::History)?
        };
        let history = Arc::new(history);
        let bytes = history.len() * ROW_BYTES + history.extras_weight();
        let mut kept = self.kept.lock();
        kept.push_front(Parsed { block, history: Arc::clone(&history), bytes });
        let mut together = 0;
        let fits = |parsed: &&Parsed| {
            together += parsed.bytes;
            together <= KEPT_BYTES
        };
        let most = kept.iter().take(KEPT_BLOCKS).take_while(fits).count();
        kept.truncate(most.max(1));
        Ok(history)
    }

    /// Whether a block may hold what is looked for, as far as that can be told without parsing it.
    fn may_hold(&self, block: usize, touch: &Touch) -> Result<bool, PagedError> {
        let mut keys = self.head.keys.iter().filter(|(key, _)| is_wanted(key, touch));
        let holds = |offset| keys.any(|(_, known)| known.holding(offset, offset).contains(&block));
        Ok(touch.offset.is_none_or(holds)
            && match &touch.value {
                Some(value) if block >= self.head.segments => may_show(&self.text(block)?, value),
                _ => true,
            })
    }
}

fn name(run: &RunDir) -> String {
    format!("{}/history.jsonl", run.id())
}

fn missing(block: usize) -> PagedError {
    PagedError::Damaged(format!("there is no block {block}, or only a part of it"))
}

fn is_wanted(key: &Scalar, touch: &Touch) -> bool {
    touch.keys.as_ref().is_none_or(|keys| keys.contains(key))
}

impl Source for Paged {
    type Error = PagedError;

    fn duration(&self) -> i64 {
        self.head.duration
    }

    fn cluster_timeline(&self) -> ClusterTimeline {
        self.head.cluster.clone()
    }

    fn f_name(&self, f: u8) -> &str {
        self.head.functions.get_index(f.into()).map_or("", String::as_str)
    }

    fn first_key(&self, op: &OpSummary) -> Option<String> {
        let (key, _) = self.head.keys.get_index((op.key as usize).checked_sub(1)?)?;
        Some(key.to_string())
    }

    fn error_code(&self, op: &OpSummary) -> Option<&str> {
        let code = usize::from(op.error).checked_sub(1)?;
        self.head.errors.get_index(code).map(String::as_str)
    }

    fn visit(
        &self,
        since: Option<i64>,
        until: Option<i64>,
        visitor: &mut Visit<'_, PagedError>,
    ) -> Result<(), PagedError> {
        let blocks = &self.head.blocks;
        // Whatever ends in the window began no longer before it than the longest operation took.
        let since = since.map_or(i64::MIN, |since| since.saturating_sub(self.head.longest));
        let first = blocks.partition_point(|block| block.time < since).saturating_sub(1);
        for block in first..blocks.len() - 1 {
            for op in self.ops(block)? {
                if until.is_some_and(|until| op.start.is_some_and(|start| start > until)) {
                    return Ok(());
                }
                visitor(&op)?;
            }
        }
        Ok(())
    }

    fn seeker<'s>(&'s self, touch: &'s Touch) -> Result<Seeker<'s, PagedError>, PagedError> {
        let keys = self.head.keys.keys().enumerate().filter(|(_, key)| is_wanted(key, touch));
        let bits = keys.fold(0, |bits, (number, _)| bits | bit(number));
        // Without shared bits they say all that there is to say of keys.
        let decided = touch.offset.is_none() && touch.value.is_none() && self.head.keys.len() <= 64;
        let mut may_hold: BTreeMap<usize, bool> = BTreeMap::new();
        Ok(Box::new(move |op| {
            if decided || bits & op.keys == 0 {
                return Ok(bits & op.keys != 0);
            }
            let block = self.block_of(op.op.row());
            let may = match may_hold.get(&block) {
                Some(may) => *may,
                None => *may_hold.entry(block).or_insert(self.may_hold(block, touch)?),
            };
            if !may {
                return Ok(false);
            }
            let (history, at) = self.row(op.op.row())?;
            Ok(touch.is_in(&history, at))
        }))
    }
}

/// Whether lines contain a value, possibly in escaped form. Lines that do not are not parsed.
fn may_show(lines: &[u8], value: &Scalar) -> bool {
    let (text, is_integer) = (value.to_string(), value.as_int().is_some());
    let is_plain = |b: u8| b.is_ascii_alphanumeric() || b"-_.:".contains(&b);
    if text.is_empty() || !text.bytes().all(is_plain) {
        return true;
    }
    let digit = |at: Option<usize>| at.and_then(|at| lines.get(at)).is_some_and(u8::is_ascii_digit);
    let is_part = |at: usize| digit(at.checked_sub(1)) || digit(Some(at + text.len()));
    let mut found = memchr::memmem::find_iter(lines, &text);
    found.any(|at| !is_integer || !is_part(at))
        || !is_integer && memchr::memmem::find(lines, b"\\u").is_some()
}

#[cfg(test)]
mod tests;
