//! Follows a growing history: the recorder appends, and a live check runs in bounded memory.
//!
//! The file is the only link between a run and its watchers. So watching works for any growing run in the store, and a
//! watcher that dies does not affect the run.

use perjury_checker::{Live, LiveOptions, Options};
use perjury_history::jsonl::{self, ReadOptions};
use perjury_history::{Event, Header, History};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// How much is read at a time; a long history is caught up with over several looks.
const BYTES_A_LOOK: u64 = 16 << 20;
/// The same for segments, which are read whole and forwarded piece by piece.
const EVENTS_A_LOOK: usize = 1 << 16;

/// How many values the running verdict remembers: minutes of a busy run, and about 13 MB. What is older is judged at the
/// end, from the whole history.
const WINDOW: usize = 65_536;

/// A growing history, as far as it was read.
#[derive(Debug, Default)]
pub struct Follower {
    path: PathBuf,
    /// How many parts of the history were read to their ends.
    parts: u64,
    under_way: Option<Part>,
    live: Option<Live>,
    time_limit_ms: Option<i64>,
    /// Lines that are not events.
    unreadable: u64,
    first_violation_ns: Option<i64>,
    /// The times of the events of this look, until there is a violation.
    times: Vec<Option<i64>>,
}

/// The part of the history that is being read.
#[derive(Debug)]
enum Part {
    /// A file that is being appended to, or was when it was opened, and how many bytes were read. It stays readable
    /// after it is removed.
    Lines(File, u64),
    /// A closed segment, and how many of its events were forwarded.
    Segment(Box<History>, usize),
}

impl Follower {
    /// Nothing read yet. The file need not exist.
    #[must_use]
    pub fn new(path: &Path) -> Follower {
        Follower { path: path.into(), ..Follower::default() }
    }

    /// The live check; `None` before the header was read.
    #[must_use]
    pub fn live(&self) -> Option<&Live> {
        self.live.as_ref()
    }

    /// For how long the run's plan lets clients work.
    #[must_use]
    pub fn time_limit_ms(&self) -> Option<i64> {
        self.time_limit_ms
    }

    /// When the first violation became definite, in nanoseconds since the run began.
    #[must_use]
    pub fn first_violation_ns(&self) -> Option<i64> {
        self.first_violation_ns
    }

    /// How many lines could not be read as events. A verdict that missed some may have missed violations.
    #[must_use]
    pub fn unreadable(&self) -> u64 {
        self.unreadable
    }

    /// Reads what was appended, at most 16 MiB of it, and passes each event to `each`. Returns whether all was read. An
    /// incomplete line is read the next time.
    ///
    /// # Errors
    /// When the file is there and cannot be read.
    pub fn look(&mut self, each: impl FnMut(&Event)) -> io::Result<bool> {
        let is_all = self.read(each);
        // Asking may cost a check: it is done once for a look, and here, where callers expect to wait.
        let times = std::mem::take(&mut self.times);
        if let Some(live) = &self.live
            && let Some(first) = live.violations().first()
        {
            let row = (first.event + times.len() as u64).saturating_sub(live.status().events);
            let time = usize::try_from(row).ok().and_then(|row| *times.get(row)?);
            self.first_violation_ns = self.first_violation_ns.or(time);
        }
        is_all
    }

    fn read(&mut self, mut each: impl FnMut(&Event)) -> io::Result<bool> {
        let part = match self.under_way.take() {
            Some(part) => part,
            None => match self.next_part()? {
                Some(part) => part,
                None => return Ok(true),
            },
        };
        match part {
            Part::Lines(file, mut read) => {
                // Asked first: nothing is appended to it any more once it is closed.
                let is_closed = self.is_closed(&file);
                let is_all = self.lines(&file, &mut read, &mut each);
                if matches!((&is_closed, &is_all), (Ok(true), Ok(true))) {
                    self.parts += 1;
                    return Ok(false);
                }
                self.under_way = Some(Part::Lines(file, read));
                is_closed.and(is_all)
            }
            Part::Segment(history, from) => {
                let to = history.len().min(from + EVENTS_A_LOOK);
                (from..to).for_each(|row| self.event(&history.event(row), &mut each));
                if to == history.len() {
                    self.parts += 1;
                } else {
                    self.under_way = Some(Part::Segment(history, to));
                }
                Ok(false)
            }
        }
    }

    /// Opens the next part; `None` before there is any.
    fn next_part(&mut self) -> io::Result<Option<Part>> {
        let file = match File::open(&self.path) {
            Ok(file) => file,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(e) => return Err(e),
        };
        let header = jsonl::read_header(BufReader::new(&file), "", &ReadOptions::default());
        let open = header.ok().and_then(|header| header.part).map_or(0, |part| part.number);
        if open <= self.parts {
            return Ok(Some(Part::Lines(file, 0)));
        }
        let folder = self.path.parent().unwrap_or(Path::new("."));
        let segment = match perjury_formats::read_segment(folder, self.parts) {
            Ok(segment) => segment,
            Err(error) => {
                tracing::warn!(%error, "the live check skips a segment");
                self.unreadable += 1;
                History::default()
            }
        };
        self.begin(&segment.header);
        Ok(Some(Part::Segment(Box::new(segment), 0)))
    }

    /// Whether the history continues in another file.
    fn is_closed(&self, file: &File) -> io::Result<bool> {
        let there = match fs::metadata(&self.path) {
            Ok(there) => there,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(false),
            Err(e) => return Err(e),
        };
        let here = file.metadata()?;
        Ok((here.dev(), here.ino()) != (there.dev(), there.ino()))
    }

    /// Continues reading an open file from this byte offset. Returns whether all was read.
    fn lines(
        &mut self,
        mut file: &File,
        read: &mut u64,
        each: &mut impl FnMut(&Event),
    ) -> io::Result<bool> {
        file.seek(SeekFrom::Start(*read))?;
        let mut reader = BufReader::with_capacity(256 << 10, file.take(BYTES_A_LOOK));
        let (mut line, mut seen) = (Vec::new(), 0u64);
        loop {
            line.clear();
            let n = reader.read_until(b'\n', &mut line)? as u64;
            if n == 0 || line.last() != Some(&b'\n') {
                // A line longer than a whole read is skipped, so that every read makes progress.
                if seen == 0 && n == BYTES_A_LOOK {
                    *read += n;
                    self.unreadable += 1;
                }
                return Ok(seen + n < BYTES_A_LOOK);
            }
            self.line(&line, *read == 0, each);
            seen += n;
            *read += n;
        }
    }

    fn line(&mut self, line: &[u8], is_first: bool, each: &mut impl FnMut(&Event)) {
        if is_first || self.live.is_none() {
            let name = self.path.display().to_string();
            match jsonl::read_header(line, &name, &ReadOptions::default()) {
                Ok(header) => self.begin(&header),
                Err(_) => self.unreadable += 1,
            }
            return;
        }
        match serde_json::from_slice::<Event>(line) {
            Ok(event) => self.event(&event, each),
            Err(_) => self.unreadable += 1,
        }
    }

    /// A part begins; the first one's header configures the live check.
    fn begin(&mut self, header: &Header) {
        self.time_limit_ms = header.plan["time_limit_ms"]
            .as_i64()
            .filter(|_| header.plan["watch"]["is_timed"] != false);
        self.live.get_or_insert_with(|| {
            let bounds = LiveOptions { window: WINDOW, ..LiveOptions::default() };
            Live::new(header, &Options::default().with_arguments(&header.check_options), bounds)
        });
    }

    fn event(&mut self, event: &Event, each: &mut impl FnMut(&Event)) {
        if let Some(live) = &mut self.live {
            live.push(event);
            if self.first_violation_ns.is_none() {
                self.times.push(event.time);
            }
        }
        each(event);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    const HEADER: &str = r#"{"perjury":"history","format":"1.0","config":{"acks":"all","idempotence":true,"sub_via":["assign"]}}"#;

    fn sent(index: u64, process: u32, value: i64, offset: i64) -> String {
        format!(
            "{{\"index\":{index},\"time\":{index},\"process\":{process},\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"t-0\",[{offset},{value}]]]}}"
        )
    }

    #[test]
    fn a_violation_is_known_with_the_event_that_completes_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let mut follower = Follower::new(&path);
        assert!(follower.look(|_| ()).unwrap(), "a history that is not there yet is no error");
        let mut file = File::create(&path).unwrap();
        writeln!(file, "{HEADER}").unwrap();
        writeln!(file, "{}", sent(0, 0, 1, 7)).unwrap();
        let second = sent(1, 1, 2, 7);
        let (start, rest) = second.split_at(40);
        write!(file, "{start}").unwrap();
        let mut events = 0;
        assert!(follower.look(|_| events += 1).unwrap());
        assert_eq!((events, follower.live().unwrap().violations().len()), (1, 0));
        writeln!(file, "{rest}").unwrap();
        writeln!(file, "no event").unwrap();
        assert!(follower.look(|_| events += 1).unwrap());
        let found = &follower.live().unwrap().violations()[0];
        assert_eq!((found.anomaly, found.event), ("inconsistent-offsets", 1));
        assert_eq!((events, follower.unreadable()), (2, 1));
        assert_eq!(follower.first_violation_ns(), Some(1));
    }
}
