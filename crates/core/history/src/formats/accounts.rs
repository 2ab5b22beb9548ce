//! What it takes to account for files: their names in reports, and the number of their lines.

use std::io::{self, BufRead, Read};

/// The paths without the directories that all of them share, which tell about a machine and not about a run.
pub(super) fn short_names<'a>(paths: &[&'a str]) -> Vec<&'a str> {
    let first = paths.first().copied().unwrap_or_default();
    let mut ends = first.rmatch_indices(['/', '\\']).map(|(at, _)| at + 1);
    let shared = ends.find(|end| paths.iter().all(|path| path.starts_with(&first[..*end])));
    paths.iter().map(|path| &path[shared.unwrap_or_default()..]).collect()
}

/// A reader that counts the lines that are taken from it.
pub(super) struct Counted<'a> {
    inner: &'a mut dyn BufRead,
    ended: u64,
    is_inside_line: bool,
}

impl<'a> Counted<'a> {
    pub(super) fn new(inner: &'a mut dyn BufRead) -> Self {
        Counted { inner, ended: 0, is_inside_line: false }
    }

    pub(super) fn count(&self) -> u64 {
        self.ended + u64::from(self.is_inside_line)
    }
}

impl Read for Counted<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.fill_buf()?.read(into)?;
        self.consume(read);
        Ok(read)
    }
}

impl BufRead for Counted<'_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.inner.fill_buf()
    }

    fn consume(&mut self, bytes: usize) {
        // The buffer still holds these bytes, so this neither blocks nor reads.
        if bytes > 0
            && let Some(taken) = self.inner.fill_buf().ok().and_then(|all| all.get(..bytes))
        {
            self.ended += memchr::memchr_iter(b'\n', taken).count() as u64;
            self.is_inside_line = !taken.ends_with(b"\n");
        }
        self.inner.consume(bytes);
    }
}
