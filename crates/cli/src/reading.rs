//! The options that say how files are read, and which of them are two sides.

use crate::exit::usage;
use anyhow::Result;
use perjury_app_checker::Promise;
use perjury_checker::Options;
use perjury_history::formats::{Column, FileFormat, FileRole, Id, Pattern, Reading, TimeUnit};
use perjury_history::printed::Sides;
use perjury_history::{Claim, History};
use std::path::PathBuf;

/// How files are read.
#[derive(clap::Args)]
#[command(next_help_heading = "Files")]
pub(crate) struct ReadingArgs {
    /// Format of the input [default: recognised by its content].
    #[arg(long)]
    format: Option<FileFormat>,
    /// Layout of the lines that contain records: kcat's placeholders, such as '%t %p %o %s', or a regular expression. Repeatable.
    ///
    /// Name the groups of a regular expression topic, partition, offset, key, value, value_size and id.
    #[arg(long, allow_hyphen_values = true)]
    pattern: Vec<Pattern>,
    /// Column of a table that holds a field, such as offset=pos. Give no column, as in value=, to ignore the field. Repeatable.
    #[arg(long, value_name = "FIELD=NAME")]
    column: Vec<Column>,
    /// What an input file contains, such as app.log=alone. Without FILE=, the role applies to the files of all consumers. Repeatable.
    ///
    /// The roles are alone (one consumer outside any group logged every record), group or group:NAME (these files contain every record
    /// that one group received), partial (only some records were logged), topic (everything that the topic holds), producer
    /// (acknowledged sends), unused (ignore the file), read_committed or read_uncommitted (the consumer's isolation.level), and sent
    /// (the same as --sent, for a file in an archive).
    #[arg(long, value_name = "[FILE=]ROLE")]
    role: Vec<FileRole>,
    /// Unit of the times in a JSON or EDN history: ns, us, ms or s [default: what the times show].
    #[arg(long, value_name = "UNIT")]
    time_unit: Option<TimeUnit>,
}

impl ReadingArgs {
    /// How to read for a check with these options.
    pub(crate) fn reading(&self, options: &Options) -> Reading {
        Reading {
            format: self.format,
            named: Vec::new(),
            patterns: self.pattern.clone(),
            columns: self.column.clone(),
            roles: self.role.clone(),
            sub_via: options.sub_via.clone(),
            whole_values: options.assumed.get(&Claim::WholeValues) == Some(&true),
            time_unit: self.time_unit,
            threads: perjury_formats::cores(),
        }
    }
}

/// Two sides that are compared by id.
#[derive(clap::Args)]
#[command(next_help_heading = "Two sides")]
pub(crate) struct SidesArgs {
    /// What was sent: a list of ids, a table, a dump, or a tool's output. It is compared with the other files by id.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["format", "time_unit", "sub_via", "model", "save", "spark", "broker_log"])]
    pub(crate) sent: Vec<PathBuf>,
    /// What was received, in any form that --sent accepts. Both options are repeatable and accept directories.
    #[arg(long, value_name = "FILE", requires = "sent")]
    pub(crate) received: Vec<PathBuf>,
    /// What identifies a record: value, key, line, a column or JSON field, or the number of a column without a header [default: the column id, else the value].
    #[arg(long, value_name = "NAME")]
    id: Option<String>,
    /// Like --id, but only for the files of --sent.
    #[arg(long, value_name = "NAME")]
    sent_id: Option<String>,
    /// Like --id, but only for the files of --received.
    #[arg(long, value_name = "NAME")]
    received_id: Option<String>,
    /// Delivery guarantee to check: at-least-once, at-most-once or exactly-once, and optionally order [default: exactly-once, and order if both
    /// sides have offsets].
    #[arg(long, value_delimiter = ',', value_parser = perjury_app::promise)]
    promise: Vec<Promise>,
}

impl SidesArgs {
    /// The history of the two sides, if there are any. `others` are further files of the receiving side.
    pub(crate) fn read(&self, others: &[PathBuf], reading: &Reading) -> Result<Option<History>> {
        if self.sent.is_empty() && !reading.has_sides() {
            if [&self.id, &self.sent_id, &self.received_id].iter().any(|id| id.is_some())
                || !self.promise.is_empty()
            {
                return Err(usage(
                    "ids and promises are for comparing two sides: name what was sent with --sent FILE",
                ));
            }
            return Ok(None);
        }
        let received = [&self.received, others].concat();
        if received.is_empty() {
            return Err(usage("--sent needs the other side: give it with --received FILE"));
        }
        let id = |own: &Option<String>| {
            own.as_deref().or(self.id.as_deref()).map(Id::from).unwrap_or_default()
        };
        let has = |promise: Promise| self.promise.contains(&promise);
        // Order alone says nothing of delivery, so the default stands.
        let promised = Sides {
            at_least_once: !has(Promise::AtMostOnce)
                || has(Promise::AtLeastOnce)
                || has(Promise::ExactlyOnce),
            at_most_once: !has(Promise::AtLeastOnce)
                || has(Promise::AtMostOnce)
                || has(Promise::ExactlyOnce),
            order: has(Promise::Order),
        };
        let sides = [(&self.sent[..], &id(&self.sent_id)), (&received[..], &id(&self.received_id))];
        let promised = (!self.promise.is_empty()).then_some(promised);
        let history = perjury_formats::read_sides(sides, promised, reading, &std::env::temp_dir());
        history.map(Some).map_err(|error| usage(error.to_string()))
    }
}
