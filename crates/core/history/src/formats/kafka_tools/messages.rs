//! Lines that are no records: those that tools are known to print, and those that nothing explains.

use crate::printed::QUOTATION;
use crate::read_error::excerpt;
use regex::Regex;
use std::sync::LazyLock;

type Known = LazyLock<Option<Regex>>;

fn any_of(all: &[&str]) -> Option<Regex> {
    Regex::new(&all.join("|")).ok()
}

static OF_TOOLS: Known = LazyLock::new(|| {
    any_of(&[
        // kcat and librdkafka.
        r"^% [A-Z]|^%[0-7]\|",
        // The console consumer and its logger.
        r"Processed a total of [0-9]+ messages\s*$",
        r"^The consumer rebalance protocol \(KIP-848\)",
        r"^(Warning: |Option )--[a-z.-]+ is deprecated",
        r"^\[[0-9 :,-]+\] [A-Z]+ .* \((org\.apache\.)?kafka\.[A-Za-z0-9.$]+\)\s*$",
        r"^(SLF4J|log4j)[:(]",
        // A fence of Markdown.
        r"^```[a-z]*\s*$",
    ])
});

static OF_LOGGERS: Known = LazyLock::new(|| {
    any_of(&[
        r"(?-u:\b)(TRACE|DEBUG|INFO|WARN|WARNING|ERROR|FATAL)([\] :]|$)",
        r#""(level|severity)": ?""#,
        r"% [A-Z][a-z]|%[0-7]\|[0-9]",
    ])
});

static OF_TRACES: Known = LazyLock::new(|| {
    any_of(&[
        r"[a-z]\.[A-Za-z$]*(Exception|Error)(:|$)|\sat [A-Za-z0-9.$/<>]+\(|\t\.\.\. [0-9]+ more$",
    ])
});

/// The counts and times below the tables of psql and mysql.
static OF_SHELLS: Known = LazyLock::new(|| {
    any_of(&[r"^\([0-9]+ rows?\)$", r"^Time: [0-9.,]+ ms", r"^[0-9]+ rows? in set"])
});

static COUNTS: Known = LazyLock::new(|| {
    any_of(&[
        r"Processed a total of ([0-9]+) messages$",
        r"^\(([0-9]+) rows?\)$",
        r"^([0-9]+) rows? in set",
        r"^[│ ]*([0-9]+) rows *(?:\([0-9]+ shown\)|[0-9]+ columns|│?$)",
    ])
});

static ERRORS_OF_DATABASES: Known = LazyLock::new(|| {
    any_of(&[
        // psql.
        r"^(psql:\S* )?(ERROR|FATAL|PANIC):  \S|^psql: error: |^server closed the connection unexpectedly|^connection to server was lost",
        // mysql, sqlite3 and ClickHouse.
        r"^ERROR [0-9]{4} \([0-9A-Z]{5}\)|^(Runtime|Parse) error near line [0-9]|^Error: (stepping|in prepare), |^Code: [0-9]+\. DB::",
    ])
});

static LAST_ERRORS: Known = LazyLock::new(|| {
    any_of(&[
        r"^([a-z0-9]+: )?(ERROR|FATAL|[Ee]rror)(:| \(at) ",
        // psql may not have ended its last row.
        r#"(psql:\S+ |[^\s"])(ERROR|FATAL):  \S"#,
    ])
});

static DETAILS_OF_ERRORS: Known =
    LazyLock::new(|| any_of(&[r"^(DETAIL|HINT|CONTEXT|LINE [0-9]+): |^\t|^ +\^"]));

/// A prompt with or without its command, a call of kcat, and the further lines of a long command.
static COMMANDS: Known = LazyLock::new(|| {
    any_of(&[
        r"^(\(\S+\) )?(\S+@\S+( \S+)? ?|\[\S+@.*\]|(ba|z)?sh-[0-9.]+|[~/]\S* ?)?[$#%❯]( |$)|^PS \S+>|^\++ ",
        r"(^|[ /])(kcat|kafkacat) .*-[A-Za-z]|^(> +|\s+)--?[A-Za-z]",
    ])
});

fn is(known: &Known, line: &str) -> bool {
    known.as_ref().is_some_and(|regex| regex.is_match(line))
}

/// Whether a tool prints this line beside its records. It is specific enough to be told from values.
pub(super) fn is_of_tool(line: &str) -> bool {
    is(&OF_TOOLS, line)
}

/// Whether it is that, or any program's log message.
pub(super) fn is_logged(line: &str) -> bool {
    is_of_tool(line) || is(&OF_LOGGERS, line) || is_trace(line)
}

/// Whether it belongs to a stack trace of Java.
pub(super) fn is_trace(line: &str) -> bool {
    is(&OF_TRACES, line)
}

/// Whether it looks like what somebody typed into a shell.
pub(super) fn is_command(line: &str) -> bool {
    is(&COMMANDS, line)
}

pub(super) fn is_footer(line: &str) -> bool {
    is(&OF_SHELLS, line.trim())
}

/// How many records a tool says in this line that it has printed.
pub(super) fn count(line: &str) -> Option<u64> {
    let found = COUNTS.as_ref().filter(|_| is(&COUNTS, line.trim()))?.captures(line.trim())?;
    found.iter().skip(1).flatten().next()?.as_str().parse().ok()
}

/// Whether the shell of a database reports an error here. One that could be any program's counts only as the last line.
pub(super) fn is_error_of_database(line: &str, is_last: bool) -> bool {
    is(&ERRORS_OF_DATABASES, line) || (is_last && is(&LAST_ERRORS, line))
}

/// Whether it continues such an error.
pub(super) fn is_detail_of_error(line: &str) -> bool {
    is(&DETAILS_OF_ERRORS, line)
}

/// Whether it marks a place where somebody left lines out.
pub(super) fn is_ellipsis(line: &str) -> bool {
    let text = line.trim_start_matches([' ', '[', '(', '<']);
    text.starts_with("...") || text.starts_with('…')
}

/// A line that is neither a record nor a known message.
#[derive(Debug, Clone)]
pub(super) struct Unexplained {
    pub(super) line: u64,
    pub(super) text: String,
}

impl Unexplained {
    /// The code of [`Self::question`].
    pub(super) const CODE: &str = "unexplained-line";

    /// Its beginning. It may be a pasted command, whose variables and options may hold a secret.
    pub(super) fn quoted(&self) -> String {
        let (text, [open, close]) = (self.text.trim(), QUOTATION);
        let end = ["=", " -", "://"].iter().filter_map(|sign| text.find(sign)).min();
        format!(
            "{open}{}{}{close}",
            excerpt(&text[..end.unwrap_or(text.len())]),
            end.map_or("", |_| " …")
        )
    }

    pub(super) fn question(&self, file: &str) -> String {
        format!(
            "Line {} of {file} is neither a record nor a known message, so the file may be incomplete: {}. Give the file as it was written, \
             or remove the line if it stands for no record.",
            self.line,
            self.quoted()
        )
    }
}
