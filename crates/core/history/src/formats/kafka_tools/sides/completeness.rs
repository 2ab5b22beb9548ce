//! What the tools say of their own output: how many records they printed, and whether they failed.

use crate::event::Scalar;
use crate::formats::kafka_tools::gaps::STEP_OVER_MARKER;
use crate::formats::kafka_tools::messages::{self, Unexplained};
use crate::formats::kafka_tools::text::END;
use crate::formats::kafka_tools::{Logs, Row};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The counts and errors of all files of a side, since a tool's messages may be in another file than its records.
#[derive(Debug, Default)]
pub(super) struct Completeness {
    counted: u64,
    /// The first file with a count.
    counted_in: Option<String>,
    /// How many records the files show.
    pub(super) shown: u64,
    failure: Option<(String, Unexplained)>,
    /// What shows that the records of a partition stop before its end.
    early_end: Option<String>,
}

impl Completeness {
    /// Notes what a file says. Returns its text with blank lines in place of a database's errors, which would pass for ids.
    pub(super) fn read<'a>(&mut self, file: &str, text: &'a str) -> Cow<'a, str> {
        if !text.contains(' ') {
            return text.into();
        }
        let mut lines = Vec::from_iter(text.trim_end_matches('\n').split('\n'));
        self.add_counts(file, &lines);
        let mut failure = failure_of_consumer(&lines).map(|at| (at, lines[at]));
        let (last, mut is_error, mut has_errors) = (lines.len() - 1, false, false);
        for (at, line) in lines.iter_mut().enumerate() {
            is_error = messages::is_error_of_database(line, at == last)
                || (is_error && messages::is_detail_of_error(line));
            if is_error {
                failure.get_or_insert((at, line));
                (*line, has_errors) = ("", true);
            }
        }
        if let Some((at, text)) = failure {
            let line = Unexplained { line: at as u64 + 1, text: text.into() };
            self.failure.get_or_insert((file.into(), line));
        }
        if has_errors { (lines.join("\n") + "\n").into() } else { text.into() }
    }

    fn add_counts(&mut self, file: &str, lines: &[&str]) {
        // An empty value is a blank line, and so is what psql prints after its count.
        let (mut blanks, mut follows_count) = (0, false);
        for line in lines {
            let count = messages::count(line);
            blanks += u64::from(line.trim().is_empty() && !follows_count);
            follows_count = count.is_some();
            if let Some(count) = count {
                self.counted = self.counted.saturating_add(count);
                self.shown += std::mem::take(&mut blanks);
                self.counted_in.get_or_insert_with(|| file.into());
            }
        }
    }

    /// Notes a partition whose records stop before the end that kcat reported. Offsets without records are normal where a transaction
    /// ended or compaction worked, so the last gap must be longer than a marker and than all other gaps of its partition.
    pub(super) fn compare_ends(&mut self, logs: &Logs) {
        let mut shown = BTreeMap::<&Scalar, Vec<i64>>::new();
        for seen in logs.rows.iter().flat_map(Row::records) {
            if logs.ends.contains_key(&seen.key) {
                shown.entry(&seen.key).or_default().push(seen.offset);
            }
        }
        shown.values_mut().for_each(|offsets| offsets.sort_unstable());
        // Unless retention has worked, a partition that is not shown at all had records from offset 0.
        let begins_at_zero = !shown.is_empty() && shown.values().all(|offsets| offsets[0] == 0);
        self.early_end = logs.ends.iter().find_map(|(key, end)| {
            let offsets = shown.get(key).map_or(&[][..], Vec::as_slice);
            let last = offsets.last().copied().or(begins_at_zero.then_some(-1))?;
            let steps = offsets.windows(2).map(|pair| pair[1].saturating_sub(pair[0]));
            (end.offset.saturating_sub(last) > steps.fold(STEP_OVER_MARKER, i64::max)).then(|| {
                let file = &logs.sources[end.source].name;
                format!(
                    "In {file}, kcat says that {key} ends at offset {}, but there is no record from offset {} on. If those offsets hold no \
                     committed records, say so with --role FILE=topic.",
                    end.offset,
                    last.saturating_add(1)
                )
            })
        });
    }

    pub(super) fn has_failed(&self) -> bool {
        self.failure.is_some()
    }

    /// Why the side lacks records, if its tools say so.
    pub(super) fn gap(&self) -> Option<String> {
        if let Some((file, line)) = &self.failure {
            return Some(format!(
                "The tool that wrote {file} failed in line {}: {}.",
                line.line,
                line.quoted()
            ));
        }
        if self.early_end.is_some() {
            return self.early_end.clone();
        }
        let file = self.counted_in.as_ref().filter(|_| self.counted > self.shown)?;
        Some(format!(
            "The tool that wrote {file} counted {} records, and only {} are there.",
            self.counted, self.shown
        ))
    }
}

/// The line with the error that ended kcat or the console consumer. Buffered records may follow it.
fn failure_of_consumer(lines: &[&str]) -> Option<usize> {
    let last_progress =
        lines.iter().rposition(|line| line.contains(END) || !messages::is_of_tool(line));
    lines.iter().enumerate().position(|(at, line)| match line.split_once("% ERROR: ") {
        // kcat goes on after librdkafka's reports about single connections.
        Some((before, error)) => {
            let may_pass = error.starts_with("Local: ") && Some(at) < last_progress;
            error.ends_with(": terminating") || (before.is_empty() && !may_pass)
        }
        // A timeout is how the console consumer ends with `--timeout-ms`.
        None if line.contains("] ERROR Error processing message, terminating consumer process") => {
            lines.get(at + 1).is_some_and(|cause| {
                messages::is_trace(cause) && !cause.trim_end().ends_with("TimeoutException")
            })
        }
        None => ["% FATAL CLIENT ERROR: ", "] ERROR Unknown error when running consumer"]
            .iter()
            .any(|error| line.contains(error)),
    })
}
