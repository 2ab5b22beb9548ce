//! What only the user knows about files: their layout, their unit of time, and who wrote them how.

use super::FileFormat;
use super::kafka_tools::Pattern;
use crate::config::{IsolationLevel, SubVia};
use crate::read_error::{ReadError, ReadErrorKind};
use std::str::FromStr;

/// How files are read. The default recognises everything from their content.
#[derive(Debug, Clone, Default)]
pub struct Reading {
    /// The format of a single file.
    pub format: Option<FileFormat>,
    /// The paths that the user gave. If there are any, the history's header accounts for every file, and a file that is named here must
    /// contribute to it.
    pub named: Vec<String>,
    /// The layouts of lines that no known tool prints.
    pub patterns: Vec<Pattern>,
    /// The columns of tables that have other names than their fields.
    pub columns: Vec<Column>,
    /// Who wrote which file, and how.
    pub roles: Vec<FileRole>,
    /// How all consumers got their partitions.
    pub sub_via: Vec<SubVia>,
    /// Whether the values in tables and in applications' logs are the records' bytes.
    pub whole_values: bool,
    /// The unit of the times in a history in JSON or EDN.
    pub time_unit: Option<TimeUnit>,
    /// How many threads parse a native history; 0 is 1.
    pub threads: usize,
}

impl From<Option<FileFormat>> for Reading {
    fn from(format: Option<FileFormat>) -> Self {
        Reading { format, ..Reading::default() }
    }
}

impl From<&Reading> for Reading {
    fn from(reading: &Reading) -> Self {
        reading.clone()
    }
}

impl Reading {
    /// Refuses what it says of a file if that cannot apply to this format.
    ///
    /// # Errors
    /// Names the option.
    pub fn fits(&self, format: FileFormat, name: &str) -> Result<(), ReadError> {
        let option = match format {
            format if self.is_of_printed() && format != FileFormat::Verifiable => {
                "--pattern, --column and --role do"
            }
            format if self.time_unit.is_some() && !format.has_times() => "--time-unit does",
            _ => return Ok(()),
        };
        let what = format!("{option} not apply to the format {format}");
        Err(ReadErrorKind::open(what, "Leave the option out").of_file(name))
    }

    /// Whether a file has the role `sent`, so that the files are two sides.
    #[must_use]
    pub fn has_sides(&self) -> bool {
        self.roles.iter().any(|one| one.role == Role::Sent)
    }

    /// Whether the file of this path has that role.
    #[must_use]
    pub fn is_sent(&self, path: &str) -> bool {
        self.roles.iter().any(|one| one.role == Role::Sent && one.names(path))
    }

    /// Whether the user named this file, or a compressed one that holds it.
    pub(super) fn names(&self, path: &str) -> bool {
        self.named.iter().any(|named| unpacked(named) == path || named == path)
    }

    /// Whether it says anything that applies only to printed files.
    pub(super) fn is_of_printed(&self) -> bool {
        !(self.patterns.is_empty() && self.columns.is_empty() && self.roles.is_empty())
    }
}

fn unpacked(name: &str) -> &str {
    [".gz", ".zst", ".zstd"].iter().find_map(|ending| name.strip_suffix(ending)).unwrap_or(name)
}

/// A value that an option for reading does not take.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadOption(pub(crate) String);

/// A part of a record that a line or a row may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Field {
    Topic,
    Partition,
    Offset,
    Key,
    Value,
    /// The length of the value in bytes.
    Size,
    Id,
}

impl Field {
    pub(super) const ALL: [(Field, &str); 7] = [
        (Field::Topic, "topic"),
        (Field::Partition, "partition"),
        (Field::Offset, "offset"),
        (Field::Key, "key"),
        (Field::Value, "value"),
        (Field::Size, "value_size"),
        (Field::Id, "id"),
    ];

    pub(super) fn name(self) -> &'static str {
        Field::ALL[self as usize].1
    }

    pub(super) fn named(name: &str) -> Result<Field, BadOption> {
        let found = Field::ALL.into_iter().find(|(_, known)| *known == name);
        found.map(|(field, _)| field).ok_or_else(|| {
            let names = Field::ALL.map(|(_, name)| name).join(", ");
            BadOption(format!("{name:?} is not a field of a record; there are {names}"))
        })
    }
}

/// The column of a table that holds a field: `offset=pos`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    pub(super) field: Field,
    pub(super) name: String,
}

impl FromStr for Column {
    type Err = BadOption;

    fn from_str(text: &str) -> Result<Self, BadOption> {
        let pair = text.split_once('=');
        let (field, name) =
            pair.ok_or_else(|| BadOption("give FIELD=NAME, such as offset=pos".into()))?;
        Ok(Column { field: Field::named(field.trim())?, name: name.trim().into() })
    }
}

/// What the user says of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Role {
    /// It has every record that one consumer received, which shared its partitions with nobody.
    Alone,
    /// The files with this role and name have every record that one group received.
    Group(String),
    /// It has only some of the records that were received.
    Partial,
    /// It lists what the topic holds: an export, or the dump of a leader.
    Topic,
    /// It lists acknowledged sends.
    Producer,
    /// It is of the sending side, and is compared with the other files by id.
    Sent,
    /// It is left out.
    Unused,
    /// Its consumer had this `isolation.level`.
    Isolation(IsolationLevel),
}

/// The role of one file, `app.log=alone`, or of all, `alone`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileRole {
    pub(super) file: Option<String>,
    pub(super) role: Role,
}

impl FileRole {
    /// Whether it names the file of this path.
    pub(super) fn names(&self, path: &str) -> bool {
        let rest = self.file.as_ref().and_then(|file| path.strip_suffix(unpacked(file)));
        rest.is_some_and(|rest| rest.is_empty() || rest.ends_with(['/', '\\']))
    }
}

impl FromStr for FileRole {
    type Err = BadOption;

    fn from_str(text: &str) -> Result<Self, BadOption> {
        let (file, name) = text.rsplit_once('=').map_or((None, text), |(f, name)| (Some(f), name));
        let role = match name.split_once(':').unwrap_or((name, "")) {
            ("group", group) => Role::Group(group.into()),
            ("alone", "") => Role::Alone,
            ("partial", "") => Role::Partial,
            ("topic", "") => Role::Topic,
            ("producer", "") => Role::Producer,
            ("sent", "") => Role::Sent,
            ("unused", "") => Role::Unused,
            ("read_committed", "") => Role::Isolation(IsolationLevel::ReadCommitted),
            ("read_uncommitted", "") => Role::Isolation(IsolationLevel::ReadUncommitted),
            _ => {
                return Err(BadOption(format!(
                    "{name:?} is not a role; there are alone, group, group:NAME, partial, topic, producer, sent, unused, read_committed and \
                     read_uncommitted"
                )));
            }
        };
        if file.is_none()
            && matches!(role, Role::Topic | Role::Producer | Role::Sent | Role::Unused)
        {
            return Err(BadOption(format!("name the file that has this role: FILE={name}")));
        }
        Ok(FileRole { file: file.map(|file| file.trim_start_matches("./").into()), role })
    }
}

/// The unit of a recorder's times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimeUnit {
    pub(super) nanoseconds: u32,
    pub(super) name: &'static str,
}

impl TimeUnit {
    pub(super) const NANOSECONDS: TimeUnit = TimeUnit { nanoseconds: 1, name: "nanoseconds" };
    const MICROSECONDS: TimeUnit = TimeUnit { nanoseconds: 1_000, name: "microseconds" };
    const MILLISECONDS: TimeUnit = TimeUnit { nanoseconds: 1_000_000, name: "milliseconds" };
    pub(super) const SECONDS: TimeUnit = TimeUnit { nanoseconds: 1_000_000_000, name: "seconds" };
    pub(super) const ALL: [TimeUnit; 4] =
        [Self::NANOSECONDS, Self::MICROSECONDS, Self::MILLISECONDS, Self::SECONDS];
}

impl std::fmt::Display for TimeUnit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.name)
    }
}

impl FromStr for TimeUnit {
    type Err = BadOption;

    fn from_str(text: &str) -> Result<Self, BadOption> {
        match text {
            "ns" => Ok(TimeUnit::NANOSECONDS),
            "us" => Ok(TimeUnit::MICROSECONDS),
            "ms" => Ok(TimeUnit::MILLISECONDS),
            "s" => Ok(TimeUnit::SECONDS),
            _ => Err(BadOption(format!("{text:?} is not a unit; there are ns, us, ms and s"))),
        }
    }
}
