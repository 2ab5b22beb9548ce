//! The one writer of the files that commands put out. It never replaces an input or a file of a store, and never leaves half a file.

use crate::exit::usage;
use anyhow::Result;
use std::collections::BTreeSet;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, BufWriter, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// `-o` picks a format in some commands and names a file in others, so a file of such a name is a slip.
const FORMATS: [&str; 13] = [
    "csv", "edn", "github", "html", "jira", "json", "jsonl", "junit", "markdown", "parquet",
    "sarif", "text", "zip",
];
/// As many symbolic links as Linux follows.
const LINKS_MAX: usize = 40;
const BUFFER_BYTES: usize = 1 << 20;

/// Where the bytes go.
enum Place {
    Stdout,
    /// A pipe, a device or an open descriptor, which cannot be replaced.
    Stream,
    /// A file at this canonical path, which may not exist yet.
    File(PathBuf),
}

/// A file that may be written. Make it before the work begins, so that a mistake costs no time.
pub(crate) struct OutFile {
    given: PathBuf,
    place: Place,
    is_secret: bool,
}

/// What is the same for all names of a file.
fn identity(file: &Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

fn behind(descriptor: BorrowedFd<'_>) -> io::Result<Metadata> {
    File::from(descriptor.try_clone_to_owned()?).metadata()
}

/// Follows symbolic links, also those that lead to nothing yet, so that the file is replaced and the link stays.
fn place_of(given: &Path) -> io::Result<Place> {
    if given == Path::new("-") {
        return Ok(Place::Stdout);
    }
    let there = given.metadata().ok();
    if there.as_ref().is_some_and(Metadata::is_dir) || given.to_string_lossy().ends_with('/') {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    let mut path = std::path::absolute(given)?;
    for _ in 0..LINKS_MAX {
        let (folder, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::NotFound)?;
        let folder = folder.canonicalize()?;
        path = folder.join(name);
        // The shell may have redirected the descriptor to a file, and may append to it.
        if folder.starts_with("/proc") || folder == Path::new("/dev/fd") {
            return Ok(if path.ends_with("fd/1") { Place::Stdout } else { Place::Stream });
        }
        match path.read_link() {
            Ok(target) => path = folder.join(target),
            Err(_) if there.is_some_and(|it| !it.is_file()) => return Ok(Place::Stream),
            Err(_) => return Ok(Place::File(path)),
        }
    }
    Err(nix::errno::Errno::ELOOP.into())
}

/// Whether reading this input reads the file. An input may be a folder, or `-` for stdin.
fn reads(input: &Path, file: &Metadata) -> bool {
    if input == Path::new("-") {
        return behind(io::stdin().as_fd()).is_ok_and(|it| identity(&it) == identity(file));
    }
    let (mut open, mut seen) = (vec![input.to_owned()], BTreeSet::new());
    // The last part of a long history is read together with the parts before it.
    if input.file_stem().is_some_and(|stem| stem == "history") {
        open.push(input.with_file_name(perjury_history::parts::SEGMENTS));
    }
    while let Some(path) = open.pop() {
        let Ok(it) = path.metadata() else { continue };
        if identity(&it) == identity(file) {
            return true;
        } else if it.is_dir() && seen.insert(identity(&it)) {
            open.extend(fs::read_dir(path).into_iter().flatten().flatten().map(|it| it.path()));
        }
    }
    false
}

impl OutFile {
    /// The output at this path, or stdout for `-`, of a command that reads these files and folders.
    ///
    /// # Errors
    /// When it cannot be written, or would replace one of the inputs or a file of a store.
    pub(crate) fn new(path: &Path, inputs: &[PathBuf]) -> Result<OutFile> {
        let shown = path.display();
        if FORMATS.iter().any(|format| path.as_os_str() == *format) {
            return Err(usage(format!(
                "{shown} is the name of a format, but a file is expected here: see --help for how to choose the format, or write ./{shown} for a file of that name"
            )));
        }
        let cannot = |error: io::Error| usage(format!("cannot write {shown}: {error}"));
        let place = place_of(path).map_err(cannot)?;
        let out = OutFile { given: path.to_owned(), place, is_secret: false };
        let there = match out.place {
            Place::Stdout => behind(io::stdout().as_fd()),
            _ => path.metadata(),
        };
        if let Some(there) = there.ok().filter(Metadata::is_file) {
            if let Some(input) = inputs.iter().find(|input| reads(input, &there)) {
                let input = input.display();
                return Err(out.refusal(&format!("the input {input}, or a part of it")));
            }
            if matches!(&out.place, Place::File(file) if perjury_store::is_stored_file(file)) {
                return Err(out.refusal("a file of a stored run or of its store"));
            }
        }
        if let Place::File(file) = &out.place {
            out.draft(file).map_err(cannot)?;
        }
        Ok(out)
    }

    /// A file that only its owner may read, and that replaces nothing.
    ///
    /// # Errors
    /// As [`OutFile::new`], and when the file exists.
    pub(crate) fn secret(path: &Path) -> Result<OutFile> {
        let out = OutFile { is_secret: true, ..OutFile::new(path, &[])? };
        if matches!(&out.place, Place::File(file) if !file.exists()) {
            return Ok(out);
        }
        Err(usage(format!("cannot create {}: it exists; name a new file", path.display())))
    }

    /// For a command without inputs, which cannot tell otherwise what it would destroy: it replaces only an empty file, or an earlier
    /// output of its own.
    ///
    /// # Errors
    /// When another file is there.
    pub(crate) fn only_over(self, is_own: impl FnOnce(&Path) -> bool) -> Result<OutFile> {
        match &self.place {
            Place::File(file) if file.metadata().is_ok_and(|it| it.len() > 0) && !is_own(file) => {
                Err(self.refusal("a file that this command did not make"))
            }
            _ => Ok(self),
        }
    }

    /// Refuses to be the same file as another output of the command.
    ///
    /// # Errors
    /// When it is.
    pub(crate) fn apart_from(self, other: &OutFile) -> Result<OutFile> {
        match (&self.place, &other.place) {
            (Place::File(own), Place::File(others)) if own == others => {
                Err(self.refusal("another output of this command"))
            }
            _ => Ok(self),
        }
    }

    fn refusal(&self, what: &str) -> anyhow::Error {
        usage(format!("writing {} would overwrite {what}: name another file", self.given.display()))
    }

    /// The path as it was given.
    pub(crate) fn path(&self) -> &Path {
        &self.given
    }

    /// Prints the path for scripts, unless that would spoil the content.
    pub(crate) fn announce(&self) -> Result<()> {
        match self.place {
            Place::Stdout => Ok(()),
            _ => crate::output::write(&self.given.display().to_string()),
        }
    }

    /// A temporary file beside it. The umask applies, unless a file is there whose permissions it takes over.
    fn draft(&self, file: &Path) -> io::Result<NamedTempFile> {
        let draft = tempfile::Builder::new()
            .prefix(".perjury-")
            .permissions(Permissions::from_mode(if self.is_secret { 0o600 } else { 0o666 }))
            .tempfile_in(file.parent().unwrap_or(file))?;
        if let Some(earlier) = file.metadata().ok().filter(|_| !self.is_secret) {
            // Some file systems have no permissions to set.
            let _ = draft.as_file().set_permissions(earlier.permissions());
        }
        Ok(draft)
    }

    /// Writes these bytes.
    pub(crate) fn write(&self, bytes: &[u8]) -> Result<()> {
        self.write_with(|to| to.write_all(bytes))
    }

    /// Writes what `fill` produces. A file appears whole or not at all.
    pub(crate) fn write_with(
        &self,
        fill: impl FnOnce(&mut (dyn Write + Send)) -> io::Result<()>,
    ) -> Result<()> {
        let buffered = |to: &mut (dyn Write + Send)| {
            let mut to = BufWriter::with_capacity(BUFFER_BYTES, to);
            fill(&mut to).and_then(|()| to.flush())
        };
        let written = match &self.place {
            Place::Stdout => match buffered(&mut io::stdout()) {
                // The reader has seen enough.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
                other => other,
            },
            Place::Stream => {
                File::options().append(true).open(&self.given).and_then(|mut to| buffered(&mut to))
            }
            Place::File(file) => self.draft(file).and_then(|mut draft| {
                buffered(draft.as_file_mut())?;
                draft.as_file().sync_all()?;
                let kept = if self.is_secret {
                    draft.persist_noclobber(file)
                } else {
                    draft.persist(file)
                };
                kept.map(drop).map_err(|failed| failed.error)
            }),
        };
        written.map_err(|error| usage(format!("cannot write {}: {error}", self.given.display())))
    }
}
