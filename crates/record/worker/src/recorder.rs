//! The recorder: one ordered, append-only history on disk.
//!
//! An event is handed to the operating system, in one write, before [`Recorder::record`] returns, and an invocation is
//! recorded before the request leaves the client. So whatever dies from then on, the history can be checked: at worst
//! its last line is torn, which readers salvage. A flush to the disk itself follows every second and at the end, for
//! the case that the whole machine dies. With the flush a history that has grown large continues in a new file: see [`SEGMENT_BYTES`].
//!
//! No client waits for a lock. Each encodes its event and puts it into a lock-free queue; a client that finds no write in progress
//! writes all that is queued, in one call (flat combining: Hendler, Incze, Shavit and Tzafrir, 2010). The others wait only for their
//! own line, so that the queue holds at most one for each operation, and a slow disk slows the clients down.

pub use crate::segments::SEGMENT_BYTES;
use crate::segments::Segments;
use futures::channel::oneshot;
use parking_lot::Mutex;
use perjury_history::{Event, F, Header, Kind, Mop, Note, OpError, Payload, Process};
use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering, fence};
use std::sync::mpsc;
use std::time::Instant;

/// Why the recorder could not do its work. Such a run is never *valid*.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct RecorderError(String);

impl From<serde_json::Error> for RecorderError {
    fn from(error: serde_json::Error) -> Self {
        RecorderError(format!("cannot encode an event: {error}"))
    }
}

/// An event before it has an index and a time.
#[derive(Debug, Clone)]
pub struct Draft {
    /// The process.
    pub process: Process,
    /// The event type: invoke, ok, fail or info.
    pub kind: Kind,
    /// The function.
    pub f: F,
    /// The argument, or the result.
    pub value: Payload,
    /// Why it failed or is unknown.
    pub error: Option<OpError>,
    /// Everything else.
    pub ext: serde_json::Map<String, serde_json::Value>,
}

impl Draft {
    /// An event without error or extensions.
    pub fn new(process: Process, kind: Kind, f: F, value: Payload) -> Self {
        Draft { process, kind, f, value, error: None, ext: serde_json::Map::new() }
    }

    /// An event of the nemesis or of the cluster, always info.
    pub fn note(note: impl Into<Note>) -> Self {
        let (process, f, value) = note.into().into_row();
        Draft::new(process, Kind::Info, F::parse(&f), Payload::Json(value))
    }

    /// The completion of the operation that this event invokes. It copies the invocation's fields.
    #[must_use]
    pub fn ended(&self, kind: Kind) -> Self {
        Draft { kind, ..self.clone() }
    }

    /// Replaces the value.
    #[must_use]
    pub fn with_value(self, value: Payload) -> Self {
        Draft { value, ..self }
    }

    /// Sets the error.
    #[must_use]
    pub fn with_error(self, error: impl Into<OpError>) -> Self {
        Draft { error: Some(error.into()), ..self }
    }

    /// Adds an extension field.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<serde_json::Value>) -> Self {
        self.ext.insert(name.into(), value.into());
        self
    }

    fn encode(self) -> Result<Line, RecorderError> {
        let Draft { process, kind, f, value, error, ext } = self;
        let event =
            Event { index: 0, time: None, process: Some(process), kind, f, value, error, ext };
        let text = serde_json::to_vec(&event)?;
        if !text.starts_with(INDEX) {
            return Err(RecorderError("an event does not begin with its index".into()));
        }
        Ok(Line { text, answered: client(process).filter(|_| is_answer(&event)) })
    }

    /// The line of this event with sends to one key as its value: values, and offsets as in [`Mop::Send`]. An operation may have
    /// thousands, and building a [`Mop`] for each would take longer than sending them.
    pub(crate) fn encode_sends(
        self,
        key: &str,
        sends: impl ExactSizeIterator<Item = (i64, Option<Option<i64>>)>,
    ) -> Result<Line, RecorderError> {
        const VALUE: &[u8] = br#""value":["#;
        let answered = client(self.process).filter(|_| self.kind == Kind::Ok);
        let empty = self.with_value(Payload::Mops(Vec::new())).encode()?.text;
        let at = empty.windows(VALUE.len()).position(|here| here == VALUE);
        let at = at.ok_or_else(|| RecorderError("an event has no value".into()))?;
        let (before, after) = empty.split_at(at + VALUE.len());
        let head = format!(r#"["send",{},"#, serde_json::to_string(key)?);
        let mut text = Vec::with_capacity(empty.len() + sends.len() * (head.len() + 24));
        text.extend_from_slice(before);
        for (n, (value, offset)) in sends.enumerate() {
            if n > 0 {
                text.push(b',');
            }
            text.extend_from_slice(head.as_bytes());
            // Writing to memory cannot fail.
            let _ = match offset {
                None => write!(text, "{value}]"),
                Some(None) => write!(text, "[null,{value}]]"),
                Some(Some(offset)) => write!(text, "[{offset},{value}]]"),
            };
        }
        text.extend_from_slice(after);
        Ok(Line { text, answered })
    }
}

/// How an encoded event begins before it has its index.
const INDEX: &[u8] = br#"{"index":0"#;

/// An encoded event.
#[derive(Debug)]
pub(crate) struct Line {
    text: Vec<u8>,
    /// The process that got an answer with it.
    answered: Option<u32>,
}

/// Index and time of an event that is in the file.
type Written = Result<(u64, i64), RecorderError>;
type Queued = (Line, oneshot::Sender<Written>);

/// The state of the thread that is currently writing.
#[derive(Debug)]
struct Writer {
    queue: mpsc::Receiver<Queued>,
    file: File,
    /// How many bytes the file has.
    bytes: u64,
    lines: Vec<u8>,
    next: u64,
    last_time: i64,
    /// Why a write failed.
    failed: Option<String>,
    /// The threads that got a meaningful response.
    answered: BTreeSet<u32>,
}

/// Appends events to one history file. Shared by reference between all clients, the nemesis and the observer.
#[derive(Debug)]
pub struct Recorder {
    path: PathBuf,
    origin: Instant,
    /// The processes of one thread differ by multiples of it.
    stride: u32,
    /// Locked before `writer`, and only to flush.
    segments: Mutex<Segments>,
    queue: mpsc::Sender<Queued>,
    /// Whether something was queued that no writer has looked for yet.
    is_queued: AtomicBool,
    /// Clients only try to take it. A thread that releases it checks `is_queued` afterwards.
    writer: Mutex<Writer>,
}

impl Recorder {
    /// Creates the history and writes its header without the secrets that client properties may hold. `origin` is time
    /// zero of all events.
    ///
    /// # Errors
    /// When the file exists already or cannot be created or written.
    pub fn create(path: &Path, header: &Header, origin: Instant) -> Result<Self, RecorderError> {
        let create = |error| {
            let path = path.display();
            RecorderError(format!(
                "cannot create the history {path}: {error}; choose another --store or free the path"
            ))
        };
        let mut file =
            OpenOptions::new().append(true).create_new(true).open(path).map_err(create)?;
        let header = perjury_secrets::clean(serde_json::to_value(header)?);
        let mut line = serde_json::to_vec(&header)?;
        line.push(b'\n');
        file.write_all(&line).map_err(create)?;
        file.sync_data().map_err(create)?;
        Ok(Recorder::of(path, (file, line.len() as u64), header, origin))
    }

    fn of(
        path: &Path,
        (file, bytes): (File, u64),
        header: serde_json::Value,
        origin: Instant,
    ) -> Self {
        let (sender, queue) = mpsc::channel();
        let writer = Writer {
            queue,
            file,
            bytes,
            lines: Vec::new(),
            next: 0,
            last_time: 0,
            failed: None,
            answered: BTreeSet::new(),
        };
        Recorder {
            path: path.into(),
            origin,
            stride: u32::MAX,
            segments: Mutex::new(Segments::new(path, header)),
            queue: sender,
            is_queued: AtomicBool::new(false),
            writer: Mutex::new(writer),
        }
    }

    /// Sets the approximate segment size in bytes.
    #[must_use]
    pub fn with_segments(self, bytes: u64) -> Self {
        self.segments.lock().limit = bytes;
        self
    }

    /// Sets the number of client threads; one more does the final reads. A thread's processes differ from its number by multiples of
    /// the thread count. By default each process counts as a thread.
    #[must_use]
    pub fn with_threads(self, threads: u32) -> Self {
        Recorder { stride: threads.saturating_add(1), ..self }
    }

    /// The file that is appended to.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Time zero of the history.
    pub fn origin(&self) -> Instant {
        self.origin
    }

    /// Nanoseconds since time zero.
    pub fn now(&self) -> i64 {
        i64::try_from(self.origin.elapsed().as_nanos()).unwrap_or(i64::MAX)
    }

    /// Appends an event and returns its index and its time in nanoseconds. Indices are in time order.
    ///
    /// # Errors
    /// When the event cannot be encoded or written. After the first failure every call fails, so that the history never has a gap.
    pub fn record(&self, draft: Draft) -> Result<(u64, i64), RecorderError> {
        futures::executor::block_on(self.append(draft.encode()?))
    }

    /// Appends an encoded event. Its thread does other work while another one writes.
    pub(crate) async fn append(&self, line: Line) -> Written {
        let (reply, written) = oneshot::channel();
        // The receiver lives as long as `self`.
        let _ = self.queue.send((line, reply));
        self.is_queued.store(true, Ordering::SeqCst);
        self.write_unless_busy();
        written.await.unwrap_or_else(|_| Err(self.unwritten("its writer panicked")))
    }

    /// Writes what is queued, unless somebody else will.
    fn write_unless_busy(&self) {
        loop {
            // Of a thread that queues and one that stops writing, at least one sees what the other did.
            fence(Ordering::SeqCst);
            let is_queued = self.is_queued.load(Ordering::SeqCst);
            let Some(mut writer) = is_queued.then(|| self.writer.try_lock()).flatten() else {
                return;
            };
            self.is_queued.swap(false, Ordering::SeqCst);
            self.write_queued(&mut writer);
        }
    }

    fn write_queued(&self, writer: &mut Writer) {
        let queued: Vec<Queued> = writer.queue.try_iter().collect();
        // Read after the last of them was queued: no event has a time before it happened.
        let (first, time) = (writer.next, self.now().max(writer.last_time));
        writer.lines.clear();
        for (index, (line, _)) in (first..).zip(&queued) {
            // Writing to memory cannot fail.
            let _ = write!(writer.lines, r#"{{"index":{index},"time":{time}"#);
            writer.lines.extend_from_slice(&line.text[INDEX.len()..]);
            writer.lines.push(b'\n');
        }
        if writer.failed.is_none() {
            writer.failed = writer.file.write_all(&writer.lines).err().map(|e| e.to_string());
        }
        if writer.failed.is_none() {
            writer.bytes += writer.lines.len() as u64;
            writer.next += queued.len() as u64;
            writer.last_time = time;
            let answered = queued.iter().filter_map(|(line, _)| line.answered);
            writer.answered.extend(answered.map(|process| process % self.stride));
        }
        for (index, (_, reply)) in (first..).zip(queued) {
            let failed = writer.failed.as_ref();
            // A caller that was cancelled meanwhile no longer waits.
            let _ = reply.send(failed.map_or(Ok((index, time)), |why| Err(self.unwritten(why))));
        }
    }

    /// Does something between two writes.
    fn between_writes<T>(&self, act: impl FnOnce(&mut Writer) -> T) -> T {
        let done = act(&mut self.writer.lock());
        self.write_unless_busy();
        done
    }

    /// How many events were recorded.
    pub fn len(&self) -> u64 {
        self.between_writes(|writer| writer.next)
    }

    /// How many threads got a meaningful response from the cluster.
    pub fn answered(&self) -> u32 {
        u32::try_from(self.between_writes(|writer| writer.answered.len())).unwrap_or(u32::MAX)
    }

    /// Whether nothing was recorded yet.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Flushes to the disk itself. A file that has grown large becomes a segment then, and the history continues in a new one.
    ///
    /// # Errors
    /// On a disk error.
    pub fn sync(&self) -> Result<(), RecorderError> {
        let mut segments = self.segments.lock();
        let (file, bytes) = self.between_writes(|writer| (writer.file.try_clone(), writer.bytes));
        file.and_then(|file| file.sync_data()).map_err(|error| self.unwritten(error))?;
        if bytes < segments.limit {
            return Ok(());
        }
        let closed = segments.prepare(bytes).and_then(|mut next| {
            self.between_writes(|writer| {
                segments.exchange(&next)?;
                std::mem::swap(&mut writer.file, &mut next.file);
                std::mem::swap(&mut writer.bytes, &mut next.bytes);
                Ok(next)
            })
        });
        match closed {
            Ok(closed) => segments.close(&closed).map_err(|error| self.unwritten(error)),
            Err(error) => {
                tracing::warn!(%error, "cannot start a new segment; the history continues in one file");
                segments.limit = segments.limit.saturating_mul(2);
                Ok(())
            }
        }
    }

    /// Waits until all closed segments are converted to columns.
    pub fn finish(&self) {
        self.segments.lock().finish();
    }

    fn unwritten(&self, why: impl Display) -> RecorderError {
        let path = self.path.display();
        RecorderError(format!("cannot append to the history {path}: {why}; is the disk full?"))
    }
}

fn client(process: Process) -> Option<u32> {
    if let Process::Client(number) = process { Some(number) } else { None }
}

/// Whether an event shows that the cluster answered: not what a client does by itself, and no poll that found nothing.
fn is_answer(event: &Event) -> bool {
    event.kind == Kind::Ok
        && match &event.value {
            Payload::Mops(mops) => mops.iter().any(|mop| match mop {
                Mop::Poll(records) => records.as_ref().is_some_and(|keys| !keys.is_empty()),
                _ => true,
            }),
            Payload::Json(value) => !value.is_null(),
            _ => false,
        }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn events_are_on_disk_when_record_returns_with_dense_indices_and_ordered_times() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = Recorder::create(&path, &Header::default(), Instant::now()).unwrap();
        std::thread::scope(|scope| {
            for p in 0..4 {
                let recorder = &recorder;
                scope.spawn(move || {
                    for _ in 0..50 {
                        let draft =
                            Draft::new(Process::Client(p), Kind::Invoke, F::Poll, Payload::None);
                        let (index, _) = recorder.record(draft).unwrap();
                        assert!(recorder.len() > index);
                    }
                });
            }
        });
        let text = std::fs::read_to_string(&path).unwrap();
        let events: Vec<Event> =
            text.lines().skip(1).map(|l| serde_json::from_str(l).unwrap()).collect();
        assert_eq!(events.len(), 200);
        assert!(events.iter().enumerate().all(|(i, e)| e.index == i as u64));
        assert!(events.windows(2).all(|w| w[0].time <= w[1].time));
    }

    #[test]
    fn a_client_does_not_wait_for_the_writer_but_for_its_own_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = Recorder::create(&path, &Header::default(), Instant::now()).unwrap();
        let line =
            |p| Draft::new(Process::Client(p), Kind::Invoke, F::Poll, Payload::None).encode();
        let mut appends = [0, 1].map(|p| Box::pin(recorder.append(line(p).unwrap())));
        let lines = || std::fs::read_to_string(&path).unwrap().lines().count();
        recorder.between_writes(|_| {
            assert!(appends.iter_mut().all(|append| append.now_or_never().is_none()));
            assert_eq!(lines(), 1);
        });
        assert_eq!(lines(), 3);
        assert_eq!(appends.map(|append| append.now_or_never().unwrap().unwrap().0), [0, 1]);
    }

    #[test]
    fn sends_are_encoded_as_their_mops_would_be() {
        let (key, sends) = ("t\"-0", [(-1, None), (2, Some(None)), (3, Some(Some(7)))]);
        let mop =
            |(value, offset): (i64, _)| Mop::Send { key: key.into(), value: value.into(), offset };
        let draft = Draft::new(Process::Client(4), Kind::Ok, F::Send, Payload::None)
            .with_error(OpError { code: "late".into(), message: String::new() })
            .with("producer", 1);
        let direct = draft.clone().encode_sends(key, sends.into_iter()).unwrap();
        let built = draft.with_value(Payload::Mops(sends.map(mop).into())).encode().unwrap();
        assert_eq!(String::from_utf8(direct.text), String::from_utf8(built.text));
        assert_eq!((direct.answered, built.answered), (Some(4), Some(4)));
    }

    #[test]
    fn the_processes_of_one_thread_count_once() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let recorder = Recorder::create(&path, &Header::default(), Instant::now()).unwrap();
        let recorder = recorder.with_threads(2);
        for (process, kind) in [(0, Kind::Ok), (3, Kind::Ok), (6, Kind::Ok), (4, Kind::Fail)] {
            let value = Payload::Json(serde_json::json!(["an answer"]));
            recorder.record(Draft::new(Process::Client(process), kind, F::Poll, value)).unwrap();
        }
        assert_eq!(recorder.answered(), 1);
        let value = Payload::Json(serde_json::json!(["an answer"]));
        recorder.record(Draft::new(Process::Client(4), Kind::Ok, F::Poll, value)).unwrap();
        assert_eq!(recorder.answered(), 2);
    }

    #[test]
    fn a_password_among_the_client_properties_never_reaches_the_history() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let plan = serde_json::json!({"client": {"properties": {"sasl.password": "hunter2"}}});
        let header = Header { plan, ..Header::default() };
        Recorder::create(&path, &header, Instant::now()).unwrap();
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains("sasl.password") && !text.contains("hunter2"), "{text}");
    }

    #[test]
    fn an_existing_history_is_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        std::fs::write(&path, "precious").unwrap();
        let error = Recorder::create(&path, &Header::default(), Instant::now()).unwrap_err();
        assert!(error.to_string().contains("history.jsonl"), "{error}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "precious");
    }

    #[test]
    fn after_a_failed_write_nothing_more_is_recorded() {
        // /dev/full accepts the open and refuses every write, like a full disk.
        let file = OpenOptions::new().append(true).open("/dev/full").unwrap();
        let path = Path::new("/dev/full");
        let recorder = Recorder::of(path, (file, 0), serde_json::Value::Null, Instant::now());
        let draft = || Draft::new(Process::Client(0), Kind::Invoke, F::Poll, Payload::None);
        assert!(recorder.record(draft()).is_err());
        assert!(recorder.record(draft()).is_err());
        assert_eq!(recorder.len(), 0);
    }
}
