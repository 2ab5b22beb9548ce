//! Splits a stream of bracketed data (EDN or JSON) into its top-level forms, or into the items of one enclosing vector, holding
//! one at a time in memory. That vector may be the `history` field of an object, next to results and the like, or appear in
//! Clojure code, as in `(def h [{…} …])`.

use crate::lines::as_text;
use crate::read_error::{Fault, ReadError, ReadErrorKind};
use std::io::BufRead;

/// A reader of top-level forms, with its position in the stream.
pub(crate) struct Forms<R> {
    inner: R,
    name: String,
    limit: usize,
    buf: Vec<u8>,
    nesting: Nesting,
    /// Where reading is: line and column in bytes, from 1.
    line: u64,
    column: u64,
    /// Where the form in the buffer begins.
    start: (u64, u64),
    /// Bytes read altogether.
    total: u64,
}

/// The bracket nesting at the current position.
#[derive(Debug, Default)]
struct Nesting {
    state: State,
    /// Open brackets within the form.
    depth: usize,
    /// Whether the forms are items of one vector.
    wrapped: bool,
    /// Whether that vector was closed.
    closed: bool,
    /// Whether that vector is a field of an object, or an argument in code, of which nothing else counts.
    is_field: bool,
    /// Whether a form has ended, so that the first one was no such object.
    any: bool,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum State {
    #[default]
    Plain,
    Text,
    TextEscape,
    Comment,
    /// After a backslash outside a string: a character literal.
    Character,
}

enum Step {
    Skip,
    Take,
    /// The byte ends the form and belongs to it.
    TakeAndEnd,
    /// The byte ends the form and does not belong to it.
    End,
}

impl<R: BufRead> Forms<R> {
    pub(crate) fn new(inner: R, name: &str, limit: usize) -> Self {
        Forms {
            inner,
            name: name.into(),
            limit,
            buf: Vec::new(),
            nesting: Nesting::default(),
            line: 1,
            column: 1,
            start: (1, 1),
            total: 0,
        }
    }

    /// Whether nothing at all was read.
    pub(crate) fn is_empty(&self) -> bool {
        self.total == 0
    }

    /// The next form with the comments before it, or `None` at the end.
    pub(crate) fn next_form(&mut self) -> Result<Option<&str>, ReadError> {
        self.buf.clear();
        self.nesting.state = State::Plain;
        self.nesting.depth = 0;
        loop {
            let chunk = match self.inner.fill_buf() {
                Ok(chunk) => chunk,
                Err(e) if e.kind() == std::io::ErrorKind::Interrupted => continue,
                Err(e) => return Err(self.here(ReadErrorKind::Io(e))),
            };
            if chunk.is_empty() {
                return self.at_end();
            }
            let mut used = 0;
            let mut ended = false;
            while used < chunk.len() && !ended && self.buf.len() <= self.limit {
                if self.nesting.state == State::Plain && self.nesting.depth > 0 {
                    // Within a form most bytes only need to be copied.
                    let most = chunk.len().min(used + 1 + self.limit - self.buf.len());
                    let run = self.nesting.pass(&chunk[used..most]);
                    self.buf.extend_from_slice(&chunk[used..used + run]);
                    self.column += run as u64;
                    used += run;
                    if used == most {
                        continue;
                    }
                }
                let byte = chunk[used];
                let step = self.nesting.step(&mut self.buf, byte);
                if matches!(step, Step::Take | Step::TakeAndEnd) {
                    if self.buf.is_empty() {
                        self.start = (self.line, self.column);
                    }
                    self.buf.push(byte);
                }
                used += 1;
                self.column += 1;
                if byte == b'\n' {
                    (self.line, self.column) = (self.line + 1, 1);
                }
                ended = matches!(step, Step::TakeAndEnd | Step::End);
            }
            self.inner.consume(used);
            self.total += used as u64;
            if self.buf.len() > self.limit {
                return Err(self.here(ReadErrorKind::LineTooLong { limit: self.limit }));
            }
            if ended {
                self.nesting.any = true;
                return self.text().map(Some);
            }
        }
    }

    /// How many bytes of an unfinished last form there are; `None` when the stream ended well.
    pub(crate) fn torn(&self) -> Option<u64> {
        let Nesting { state, depth, wrapped, closed, .. } = self.nesting;
        let unfinished = depth > 0 || matches!(state, State::Text | State::TextEscape);
        (unfinished || (wrapped && !closed)).then_some(self.buf.len() as u64)
    }

    /// The error for a fault in the form last yielded.
    pub(crate) fn error(&self, fault: Fault) -> ReadError {
        let before = &self.buf[..fault.at.min(self.buf.len())];
        let lines = memchr::memchr_iter(b'\n', before).count() as u64;
        let last = before.rsplit(|b| *b == b'\n').next().unwrap_or_default();
        let within = String::from_utf8_lossy(last).chars().count() as u64;
        let column = if lines == 0 { self.start.1 + within } else { 1 + within };
        ReadError { name: self.name.clone(), line: self.start.0 + lines, column, kind: fault.kind }
    }

    fn at_end(&mut self) -> Result<Option<&str>, ReadError> {
        let whole = self.torn().is_none();
        if whole && self.buf.iter().any(|b| !b.is_ascii_whitespace()) {
            return self.text().map(Some);
        }
        Ok(None)
    }

    fn text(&self) -> Result<&str, ReadError> {
        as_text(&self.buf).map_err(|(at, kind)| self.error(Fault { at, kind }))
    }

    fn here(&self, kind: ReadErrorKind) -> ReadError {
        ReadError { name: self.name.clone(), line: self.line, column: self.column, kind }
    }
}

impl Nesting {
    /// How many bytes there are before the first that could change the state or end the form. Counts brackets on the way.
    fn pass(&mut self, bytes: &[u8]) -> usize {
        let may_hold = !self.any && !self.wrapped;
        let depth = &mut self.depth;
        for (n, byte) in bytes.iter().enumerate() {
            match byte {
                b'"' | b';' | b'\\' | b'\n' => return n,
                b'[' | b'(' if *depth == 1 && may_hold => return n,
                b'[' | b'(' | b'{' => *depth += 1,
                b']' | b')' | b'}' if *depth == 1 => return n,
                b']' | b')' | b'}' => *depth -= 1,
                _ => {}
            }
        }
        bytes.len()
    }

    /// Whether the text after a bracket is Clojure code, as before the arguments of a call.
    fn is_call(&self, words: &[u8]) -> bool {
        let is_word = |b: &u8| b.is_ascii_alphanumeric() || b" \t\r\n-/>*!?.".contains(b);
        let begins = words.first().is_some_and(|b| b.is_ascii_alphabetic() || *b == b'-');
        let is_first = self.wrapped && !self.any && self.depth == 0;
        is_first && begins && words.iter().all(is_word)
    }

    fn step(&mut self, buf: &mut Vec<u8>, byte: u8) -> Step {
        match self.state {
            _ if self.is_field && self.closed => return Step::Skip,
            State::Plain => return self.plain(buf, byte),
            State::Text => match byte {
                b'"' => self.state = State::Plain,
                b'\\' => self.state = State::TextEscape,
                _ => {}
            },
            State::TextEscape => self.state = State::Text,
            State::Character => self.state = State::Plain,
            State::Comment if byte == b'\n' => self.state = State::Plain,
            State::Comment => {}
        }
        Step::Take
    }

    fn plain(&mut self, buf: &mut Vec<u8>, byte: u8) -> Step {
        match byte {
            b'"' => self.state = State::Text,
            b';' => self.state = State::Comment,
            b'\\' => self.state = State::Character,
            // One vector around everything, perhaps after its tag.
            b'[' | b'(' if self.depth == 0 && !self.wrapped && is_only_tag(buf) => {
                self.wrapped = true;
                buf.clear();
                return Step::Skip;
            }
            b'[' | b'(' if self.depth == 1 && !self.wrapped && !self.any && is_history(buf) => {
                (self.wrapped, self.is_field, self.depth) = (true, true, 0);
                buf.clear();
                return Step::Skip;
            }
            b'[' | b'(' if self.is_call(buf) => {
                self.is_field = true;
                buf.clear();
                return Step::Skip;
            }
            b'[' | b'(' | b'{' => self.depth += 1,
            b']' | b')' if self.depth == 0 && self.wrapped && !self.closed => {
                self.closed = true;
                return if buf.is_empty() { Step::Skip } else { Step::End };
            }
            b']' | b')' | b'}' => {
                self.depth = self.depth.saturating_sub(1);
                return if self.depth == 0 { Step::TakeAndEnd } else { Step::Take };
            }
            b' ' | b'\t' | b'\r' | b'\n' | b',' if buf.is_empty() => return Step::Skip,
            // The end of a byte-order mark, where files were concatenated.
            0xbf if buf.as_slice() == b"\xef\xbb" => {
                buf.clear();
                return Step::Skip;
            }
            b'\n' if self.depth == 0 && !self.is_call(buf) => return Step::End,
            _ => {}
        }
        Step::Take
    }
}

/// Whether the vector that begins after this is the history that an object holds, perhaps after its tag.
fn is_history(before: &[u8]) -> bool {
    let mut words = before.rsplit(|b| b.is_ascii_whitespace() || b":\",{".contains(b));
    let name = words.find(|word| !word.is_empty() && word[0] != b'#');
    name.is_some_and(|name| [&b"history"[..], b"operations", b"ops", b"events"].contains(&name))
}

/// Whether nothing but comments and at most one tag was read.
fn is_only_tag(buf: &[u8]) -> bool {
    let mut rest = buf.trim_ascii_start();
    while rest.first() == Some(&b';') {
        let end = memchr::memchr(b'\n', rest).unwrap_or(rest.len());
        rest = rest[end..].trim_ascii_start();
    }
    let rest = rest.trim_ascii_end();
    rest.is_empty()
        || (rest[0] == b'#'
            && !rest.iter().any(|b| b.is_ascii_whitespace() || b"{[(\"_".contains(b)))
}
