//! Records of kcat with its messages in the middle of them.
//!
//! In `kcat … > log 2>&1` records reach the file a block at a time and messages at once. So a message lands wherever the last block
//! ended, and the record continues on the next line that is not a message.

use super::text::{END, RECORD};
use memchr::{memmem, memrchr_iter};

/// How a record of `kcat -J` begins.
const OBJECT: &[u8] = b"{\"topic\":";

/// The record that is in progress.
#[derive(Debug, Default)]
pub(super) struct Spliced {
    begun: Vec<u8>,
    whole: Vec<u8>,
    /// Whether records may begin in any way, because the user chose their format.
    is_free: bool,
}

impl Spliced {
    pub(super) fn new(is_free: bool) -> Self {
        Spliced { is_free, ..Spliced::default() }
    }

    /// Consumes a line, and returns the one that it completes: itself, a message, or the record that messages interrupted.
    /// It works on bytes because a block may end inside a character.
    pub(super) fn join<'a>(&'a mut self, line: &'a [u8]) -> &'a [u8] {
        if let Some(at) = self.message_in(line) {
            self.begun.extend_from_slice(&line[..at]);
            return &line[at..];
        }
        if self.begun.is_empty() {
            return line;
        }
        self.whole = std::mem::take(&mut self.begun);
        self.whole.extend_from_slice(line);
        &self.whole
    }

    /// How many bytes of a record wait for its end.
    pub(super) fn waiting(&self) -> usize {
        self.begun.len()
    }

    /// Where a message begins that interrupts a record.
    fn message_in(&self, line: &[u8]) -> Option<usize> {
        let follows = |at: usize, begin: &[u8]| {
            self.begun.iter().chain(&line[..at]).zip(begin).all(|(a, b)| a == b)
        };
        match self.begun.first().or(line.first())? {
            // A value may look like a message, but then the object ends after it.
            b'{' if !line.trim_ascii_end().ends_with(b"}") => memrchr_iter(b'%', line)
                .find(|at| is_message(&line[*at..]))
                .filter(|at| follows(*at, OBJECT)),
            // Nothing marks the end of a record in plain text, so only the one message that is known word for word counts.
            _ if self.is_free => {
                memmem::rfind(line, END.as_bytes()).filter(|at| !line[..*at].ends_with(b" | "))
            }
            b'T' => {
                memmem::rfind(line, END.as_bytes()).filter(|at| follows(*at, RECORD.as_bytes()))
            }
            _ => None,
        }
    }
}

/// Whether this begins like a message of kcat, `% Reached end…`, or of librdkafka, `%3|1700000000.000|FAIL|…`.
pub(super) fn is_message(text: &[u8]) -> bool {
    matches!(text, [b'%', b' ', b'A'..=b'Z', ..] | [b'%', b'0'..=b'7', b'|', ..])
}
