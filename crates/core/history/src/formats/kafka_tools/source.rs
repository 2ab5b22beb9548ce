//! What is known of a file, or of the part of one below a heading: who printed it, and what its records can prove.

use super::files::SAMPLE_MAX;
use super::line::Entry;
use super::messages::{self, Unexplained};
use super::pattern::{Pattern, suggested};
use super::seen::{Place, Printer};
use crate::config::{IsolationLevel, SubVia};
use crate::event::Scalar;
use crate::formats::reading::{Field, Reading, Role};
use crate::printed::FileAccount;
use crate::read_error::{ReadErrorKind, excerpt};
use std::collections::{BTreeMap, BTreeSet};

/// The source of the processes that no single file stands for, such as the reader of all dumps.
pub(super) const NOBODY: usize = 0;

#[derive(Debug, Default)]
pub(super) struct Source {
    pub(super) name: String,
    pub(super) role: Option<Role>,
    pub(super) isolation: Option<IsolationLevel>,
    /// Whether the user said that no consumer was in a group.
    pub(super) is_assigned: bool,
    pub(super) printers: BTreeSet<Printer>,
    pub(super) lines: u64,
    pub(super) lines_used: u64,
    /// Whether parts of it are sources of their own.
    pub(super) has_headings: bool,
    /// The first lines that are neither used nor messages of kcat.
    pub(super) others: Vec<String>,
    /// The lines that may stand for records. On a side, also those before its first record.
    pub(super) unexplained: Vec<Unexplained>,
    /// How many of them come before that.
    pub(super) titles: usize,
    /// The records that follow a gap with such a line, each with the offset before the gap and the line's position in `unexplained`.
    pub(super) holes: BTreeMap<Place, (i64, usize)>,
    /// Whether the last line was a message, which indented lines continue.
    pub(super) is_in_message: bool,
    /// The partitions that the folders of its dumps name.
    pub(super) dumped: BTreeSet<String>,
    /// Whether it has kcat's messages, which would report a group.
    pub(super) has_kcats_messages: bool,
    /// How many rebalances it reports.
    pub(super) rebalances: u64,
    /// How many other moves of consumers it reports.
    pub(super) moves: u64,
    /// Where consumers said that they seek; nothing if they did not name the offset.
    pub(super) seeks: BTreeMap<Scalar, BTreeSet<Option<i64>>>,
    /// Whether none of its values could be compared with another file's.
    pub(super) is_by_offset: bool,
}

impl Source {
    /// A source with what the user says of all files, and then of these paths.
    pub(super) fn new(name: &str, paths: &[&str], reading: &Reading) -> Source {
        let is_assigned = reading.sub_via == [SubVia::Assign];
        let mut source = Source { name: name.into(), is_assigned, ..Source::default() };
        let of_all = reading.roles.iter().filter(|one| one.file.is_none());
        let own = paths.iter().flat_map(|path| reading.roles.iter().filter(|one| one.names(path)));
        for one in of_all.chain(own) {
            match &one.role {
                Role::Isolation(level) => source.isolation = Some(*level),
                role => source.role = Some(role.clone()),
            }
        }
        source
    }

    /// Notes what a line shows about the file.
    pub(super) fn note(&mut self, said: &Entry) {
        self.is_in_message = false;
        match said {
            Entry::Read(seen) | Entry::Acknowledged(seen) | Entry::GivenUp(seen, _) => {
                self.printers.insert(seen.by);
            }
            Entry::Counted(by, _) => drop(self.printers.insert(*by)),
            Entry::Dump(_) => drop(self.printers.insert(Printer::Dump)),
            Entry::Shares | Entry::SharePoll { .. } | Entry::ShareAnswer(..) => {
                self.printers.insert(Printer::ShareConsumer);
            }
            Entry::End { .. } => self.has_kcats_messages = true,
            Entry::Rebalanced | Entry::Assigned(_) | Entry::Revoked(_) => self.rebalances += 1,
            Entry::Reassigned => self.moves += 1,
            Entry::Sought { key, to } => {
                self.moves += 1;
                let seeks = self.seeks.entry(key.clone()).or_default();
                // A client names the end that it sought as soon as it has looked it up.
                seeks.remove(&None);
                seeks.insert(*to);
            }
            _ => {}
        }
        // Both kinds of verifiable consumers print records alike.
        if self.printers.contains(&Printer::ShareConsumer) {
            self.printers.remove(&Printer::Consumer);
        }
    }

    /// Notes a line that says nothing that is checked.
    pub(super) fn pass(&mut self, line: u64, text: &str, is_of_side: bool) {
        let text = crate::lines::plain(text);
        let text = text.trim_end();
        // The brackets of an array of records.
        if ["", "[", "]"].contains(&text) {
            return;
        }
        let begin = || String::from_iter(text.chars().take(SAMPLE_MAX));
        if self.others.len() < SAMPLE_MAX && !super::spliced::is_message(text.as_bytes()) {
            self.others.push(begin());
        }
        self.is_in_message =
            messages::is_logged(text) || (self.is_in_message && text.starts_with('\t'));
        // An application prints what it likes, and the positions in a dump show what it lacks.
        let is_expected = |by: &Printer| {
            *by == Printer::Dump || (self.is_application(*by) && !messages::is_ellipsis(text))
        };
        if !self.is_in_message && (is_of_side || !self.printers.iter().all(is_expected)) {
            self.titles += usize::from(self.printers.is_empty());
            self.unexplained.push(Unexplained { line, text: begin() });
        }
    }

    /// What its account says of its unexplained lines.
    pub(super) fn doubt(&self) -> Option<String> {
        let first = self.unexplained.first()?;
        Some(format!(
            "may be incomplete, since nothing explains line {}, {}",
            first.line,
            first.quoted()
        ))
    }

    /// Whether it seems to have records, and none was understood.
    pub(super) fn has_unread_records(&self) -> bool {
        let fits = |(pattern, lines): (&Pattern, usize)| {
            2 * lines > self.others.len() || (self.lines_used > 0 && pattern.has(Field::Partition))
        };
        // Whatever else kcat prints is a record.
        let is_of_kcat = || {
            self.has_kcats_messages && !self.others.iter().all(|line| messages::is_command(line))
        };
        self.printers.is_empty()
            && !self.others.is_empty()
            && (is_of_kcat() || suggested(&self.others).is_some_and(fits))
    }

    /// Why it contributed nothing, with what may help.
    pub(super) fn complaint(&self) -> ReadErrorKind {
        let Some(first) = self.others.first() else {
            return ReadErrorKind::open(
                "it has no records",
                "Leave it out, or check the command that wrote it",
            );
        };
        let begin = excerpt(first.trim()).to_string();
        let advice = match suggested(&self.others) {
            Some((Pattern { text, .. }, _)) => format!("If its lines show records, try --pattern '{text}'; otherwise say --role FILE=unused"),
            None => "Describe its records with --pattern, such as '%t %p %o %s', or name a table's column with --column offset=NAME. \
                     Records without offsets are compared with --sent and --received"
                .into(),
        };
        ReadErrorKind::open(
            format!("the format was not recognised: it begins with {begin:?}"),
            advice,
        )
    }

    /// Whether records that the consumer received may be missing from what this printer wrote here.
    pub(super) fn is_application(&self, by: Printer) -> bool {
        match (&self.role, by) {
            (Some(Role::Topic), _) => false,
            (Some(Role::Partial), _) => true,
            (_, Printer::Formatted) => !self.others.is_empty(),
            (_, by) => matches!(by, Printer::Table | Printer::Application | Printer::Complaint),
        }
    }

    /// Whether this printer is known to have shared its partitions with nobody.
    pub(super) fn is_alone(&self, by: Printer) -> bool {
        let is_kcat = matches!(by, Printer::Kcat | Printer::Formatted) && !self.is_application(by);
        match self.role {
            None => {
                self.is_assigned || (is_kcat && self.has_kcats_messages && self.rebalances == 0)
            }
            Some(Role::Alone | Role::Topic) => true,
            Some(_) => false,
        }
    }

    /// What it is called, and what it can prove.
    pub(super) fn account(&self) -> FileAccount {
        let mut kinds: Vec<&str> = self.printers.iter().map(|by| kind(*by)).collect();
        kinds.dedup();
        let taken_for = match (kinds.is_empty(), self.lines_used) {
            (false, _) => kinds.join(" and "),
            (true, 0) => "nothing that is checked".into(),
            (true, _) => "a client's messages".into(),
        };
        let mut claims: Vec<&str> = self.printers.iter().map(|by| self.claim(*by)).collect();
        claims.dedup();
        let is_reader =
            self.printers.iter().any(|by| !matches!(by, Printer::Producer | Printer::Dump));
        if is_reader {
            claims.extend(self.is_by_offset.then_some("identifies records by offset alone"));
            claims.extend(self.isolation.map(|level| match level {
                IsolationLevel::ReadCommitted => "was read with read_committed",
                IsolationLevel::ReadUncommitted => "was read with read_uncommitted",
            }));
        }
        claims.extend((!self.seeks.is_empty()).then_some("shows seeks"));
        claims.extend((self.rebalances > 0).then_some("shows rebalances"));
        let mut claims = Vec::from_iter(claims.into_iter().map(str::to_owned).chain(self.doubt()));
        let more = if self.dumped.len() > 1 { " among others" } else { "" };
        claims.extend(self.dumped.first().map(|key| format!("is of partition {key}{more}")));
        let (name, lines, lines_used) = (self.name.clone(), self.lines, self.lines_used);
        FileAccount { name, taken_for, lines, lines_used, claims }
    }

    fn claim(&self, by: Printer) -> &'static str {
        match (&self.role, by) {
            (Some(Role::Producer), _) | (_, Printer::Producer) => "shows what was acknowledged",
            _ if !self.unexplained.is_empty() => "shows records",
            (Some(Role::Topic), _) => "shows what the topic holds",
            (_, Printer::Dump) => "shows what a replica stored",
            (Some(Role::Group(_)), _) => {
                "lists every record that a member of the stated group received"
            }
            (None, Printer::Complaint) => "may lack records that were received",
            _ if self.is_alone(by) => "lists every record that a lone consumer received",
            _ if self.is_application(by) => "may lack records that were received",
            _ => "lists every received record",
        }
    }
}

fn kind(by: Printer) -> &'static str {
    match by {
        Printer::Producer => "VerifiableProducer's log",
        Printer::Consumer => "VerifiableConsumer's log",
        Printer::ShareConsumer => "a share consumer's log",
        Printer::Kcat => "kcat's output",
        Printer::Rpk => "rpk's output",
        Printer::Console => "a console consumer's output",
        Printer::Dump => "a dump of segments",
        Printer::Formatted => "lines of the pattern",
        Printer::Table => "a table",
        Printer::Application | Printer::Complaint => "an application's log",
    }
}
