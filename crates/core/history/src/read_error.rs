//! Errors in history files, with their location and advice on how to fix them.

use std::fmt;

/// Why a history could not be read: the file, the place in it, what is wrong there and what to do about it.
#[derive(Debug, thiserror::Error)]
#[error("{name}{}: {kind}. {}", kind.place(*line, *column), kind.own_advice())]
pub struct ReadError {
    /// The file's name as the caller gave it.
    pub name: String,
    /// The line, counted from 1; 0 if the error has no line. In a Parquet file it is the row.
    pub line: u64,
    /// The column in that line, in characters counted from 1. In a Parquet file it is the item of the row.
    pub column: u64,
    /// What is wrong.
    pub kind: ReadErrorKind,
}

/// The ways in which a history file can be unreadable.
#[derive(Debug, thiserror::Error)]
pub enum ReadErrorKind {
    /// Reading failed.
    #[error("reading failed: {0}")]
    Io(std::io::Error),
    /// The file is empty.
    #[error("the file is empty")]
    Empty,
    /// It is not text.
    #[error("this is not text: {0}")]
    NotText(String),
    /// The first line of a native history is not its header.
    #[error("the first line is not the header of a Perjury history: {0}")]
    BadHeader(String),
    /// The native format's major version is newer than [`crate::FORMAT`].
    #[error("this history has format {found}, but this version only reads formats up to {known}")]
    NewerVersion {
        /// The version that the header names.
        found: String,
        /// The version that this reader writes.
        known: &'static str,
    },
    /// The line breaks the grammar of its format.
    #[error("this is not valid {format}: {message}")]
    Syntax {
        /// The grammar: `JSON`, `EDN`, …
        format: &'static str,
        /// What was found and what was expected.
        message: String,
    },
    /// The syntax is valid, but the content is not an event.
    #[error("{0}")]
    BadField(String),
    /// A line is longer than the limit.
    #[error("the line is longer than {limit} bytes")]
    LineTooLong {
        /// The limit in bytes.
        limit: usize,
    },
    /// The index of an event differs from its position.
    #[error("found index {found} where index {expected} was expected")]
    Index {
        /// The expected index.
        expected: u64,
        /// The index that was found.
        found: u64,
    },
    /// The index of an imported event is not greater than the previous one.
    #[error("operations are out of order: index {index} follows index {before}")]
    ReversedIndex {
        /// The index that was found.
        index: i64,
        /// The index of the event before.
        before: i64,
    },
    /// A part of a history does not continue where the one before it ends.
    #[error("event {expected} is missing: this part begins with event {found}")]
    MissingPart {
        /// The expected index.
        expected: u64,
        /// The index of the part's first event.
        found: u64,
    },
    /// A part of a history has a different start or seed from the earlier parts.
    #[error("this part belongs to a different history than the files before it")]
    ForeignPart,
    /// Time went backwards.
    #[error("time goes back: {time} ns follows {before} ns")]
    ReversedTime {
        /// The time of the event, in nanoseconds.
        time: i64,
        /// The latest time before it, in nanoseconds.
        before: i64,
    },
    /// There are more events, micro-operations or records than a history in memory can number.
    #[error(
        "the history has more than {limit} events, or more than 2^32 - 1 micro-operations or records"
    )]
    TooMany {
        /// The limit of events.
        limit: u64,
    },
    /// No reader recognises the content.
    #[error("the format was not recognised: {0}")]
    UnknownFormat(String),
    /// The file lists brokers and topics, but no records.
    #[error("this is the output of `kcat -L`, which lists brokers and topics, not a history")]
    Metadata,
    /// Several files were given as the logs of one run, but this one is not such a log.
    #[error("this is a complete history ({0}), not the log of one of several clients")]
    NotTogether(&'static str),
    /// A Parquet file is damaged, or does not hold a history.
    #[error("this is not a Parquet file that holds a Perjury history: {0}")]
    Parquet(String),
    /// The claims of a header are malformed, or name one that does not exist.
    #[error("the header's claims cannot be read: {0}")]
    BadClaims(String),
    /// What a file means is open, or it does not fit an option.
    #[error("{what}")]
    Open {
        /// What is open.
        what: String,
        /// How the user can settle it.
        advice: String,
    },
}

impl ReadErrorKind {
    pub(crate) fn open(what: impl Into<String>, advice: impl Into<String>) -> Self {
        ReadErrorKind::Open { what: what.into(), advice: advice.into() }
    }

    /// The error for a whole file.
    pub(crate) fn of_file(self, name: &str) -> ReadError {
        ReadError { name: name.into(), line: 1, column: 1, kind: self }
    }

    fn own_advice(&self) -> &str {
        if let ReadErrorKind::Open { advice, .. } = self { advice } else { self.advice() }
    }

    /// Advice on how to fix the error.
    pub fn advice(&self) -> &'static str {
        match self {
            ReadErrorKind::Io(_) => "Check the disk and the permissions, then try again",
            ReadErrorKind::Empty => {
                "A run that was stopped before it began leaves such a file: there is nothing to check"
            }
            ReadErrorKind::NotText(_) => {
                "Unpack it if it is compressed, and make sure that it is the history and not another file of the run"
            }
            ReadErrorKind::BadHeader(_) => {
                "If the file comes from another tool, name its format with --format; otherwise restore its first line"
            }
            ReadErrorKind::BadClaims(_) => {
                "Write them like this: \"claims\": {\"all-producers\": true, \"one-clock\": false}"
            }
            ReadErrorKind::NewerVersion { .. } => {
                "Read it with the version of perjury that wrote it, or a later one"
            }
            ReadErrorKind::Syntax { .. } | ReadErrorKind::BadField(_) => {
                "Fix or remove this line, or name the right format with --format"
            }
            ReadErrorKind::LineTooLong { .. } => {
                "No event needs a line that long: make sure that this is a history and that its line ends are intact"
            }
            ReadErrorKind::Index { .. } => {
                "Lines were lost, duplicated or reordered after recording: use the run's original file"
            }
            ReadErrorKind::MissingPart { .. } | ReadErrorKind::ForeignPart => {
                "Give the run directory with all of its segments, or each part alone"
            }
            ReadErrorKind::ReversedIndex { .. } => {
                "Every check depends on the order of operations: sort them by index, and check concatenated histories separately"
            }
            ReadErrorKind::ReversedTime { .. } => {
                "The order cannot be trusted, so the history cannot be checked. Use the original file of the run; if this is the original, check the recorder"
            }
            ReadErrorKind::TooMany { .. } => {
                "Split the history by topic-partition and check the parts"
            }
            ReadErrorKind::UnknownFormat(_) => {
                "Write one event per line, such as {\"process\": 0, \"type\": \"invoke\", \"f\": \"read\", \"value\": null}, or name the \
                 format with --format. Describe printed records with --pattern or --column, and compare lists of ids with --sent and --received"
            }
            ReadErrorKind::Metadata => {
                "Give what clients sent and read: `kcat -C -J -e -t TOPIC` prints the records of a topic"
            }
            ReadErrorKind::NotTogether(_) => {
                "Check the history of a whole run by itself. Per-client files can be combined if each has one operation at a time and \
                 every event has a Unix timestamp, such as time.time_ns() in Python"
            }
            ReadErrorKind::Open { .. } => "Say what the file means with an option of perjury check",
            ReadErrorKind::Parquet(_) => "Convert the original history again with perjury convert",
        }
    }

    /// Where the flaw is, in words. A Parquet file has rows of items, and no lines.
    fn place(&self, line: u64, column: u64) -> String {
        match (self, line) {
            (ReadErrorKind::Parquet(_), 0) => ", the whole file".into(),
            (ReadErrorKind::Parquet(_), row) => format!(", row {row}, item {column}"),
            (ReadErrorKind::Open { .. }, 1) => String::new(),
            _ => format!(", line {line}, column {column}"),
        }
    }
}

/// A problem inside one line or document, before it is known which line of which file that is.
#[derive(Debug)]
pub(crate) struct Fault {
    /// The byte at which it shows, counted from 0.
    pub(crate) at: usize,
    /// What is wrong.
    pub(crate) kind: ReadErrorKind,
}

impl Fault {
    pub(crate) fn json(at: usize, message: impl Into<String>) -> Fault {
        Fault { at, kind: ReadErrorKind::Syntax { format: "JSON", message: message.into() } }
    }

    pub(crate) fn edn(at: usize, message: impl Into<String>) -> Fault {
        Fault { at, kind: ReadErrorKind::Syntax { format: "EDN", message: message.into() } }
    }

    pub(crate) fn field(at: usize, message: impl Into<String>) -> Fault {
        Fault { at, kind: ReadErrorKind::BadField(message.into()) }
    }

    /// The same fault, its message preceded by the part in which it is.
    pub(crate) fn within(mut self, part: &str) -> Fault {
        if let ReadErrorKind::Syntax { message, .. } | ReadErrorKind::BadField(message) =
            &mut self.kind
        {
            *message = format!("{part}: {message}");
        }
        self
    }

    /// The error for this fault in a line of a file. The column counts characters, as editors do.
    pub(crate) fn in_line(self, name: &str, line: u64, text: &[u8]) -> ReadError {
        let before = &text[..self.at.min(text.len())];
        let column = String::from_utf8_lossy(before).chars().count() as u64 + 1;
        ReadError { name: name.into(), line, column, kind: self.kind }
    }
}

/// The byte of a JSON text at which this error shows; 0 if that is not known.
pub(crate) fn position(text: &str, error: &serde_json::Error) -> usize {
    let before = text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len);
    before.sum::<usize>() + error.column().saturating_sub(1)
}

/// The first characters of a text, for messages.
pub(crate) fn excerpt(text: &str) -> impl fmt::Display + '_ {
    struct Excerpt<'a>(&'a str);
    impl fmt::Display for Excerpt<'_> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            const CHARS_MAX: usize = 60;
            match self.0.char_indices().nth(CHARS_MAX) {
                Some((end, _)) => write!(f, "{}…", &self.0[..end]),
                None => f.write_str(self.0),
            }
        }
    }
    Excerpt(text)
}
