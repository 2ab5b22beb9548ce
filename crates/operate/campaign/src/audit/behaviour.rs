//! What a cluster and its clients have been seen to do: kinds of log lines, and pairs of operation and error. When no new ones come
//! any more, a longer audit is unlikely to find more.

use perjury_history::History;
use perjury_store::{LogQuery, RunDir, read_logs};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Range;

/// Into how many steps the time limit of an audit is divided.
pub(super) const STEPS: u64 = 60;
/// How many words at the beginning of a log line tell its kind.
const WORDS: usize = 8;
/// How many lines of a round's logs are read, and how many kinds are told apart.
const LINES_MAX: usize = 500_000;
const KINDS_MAX: usize = 20_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Behaviour {
    /// The digests of all kinds so far.
    seen: BTreeSet<u32>,
    /// How many were first seen in each step.
    new: Vec<u64>,
}

/// The kind of a log line: its first words, without those that hold a number, a name or a path.
fn template(line: &str) -> impl Iterator<Item = &str> {
    let words =
        line.split_whitespace().map(|word| word.trim_matches(|c: char| c.is_ascii_punctuation()));
    // Kafka's ids have 22 characters, and some of them no digit.
    words
        .filter(|word| {
            !word.is_empty() && word.len() != 22 && word.chars().all(|c| c.is_ascii_alphabetic())
        })
        .take(WORDS)
}

/// FNV-1a. The digests are stored, so they must be the same in every build.
fn digest<'a>(words: impl Iterator<Item = &'a str>) -> u32 {
    let bytes = words.flat_map(|word| word.bytes().chain(*b" "));
    bytes.fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

/// The kinds in the brokers' logs since a run began, each with the milliseconds since then.
pub(super) fn of_logs(dir: &RunDir) -> Vec<(i64, u32)> {
    let from = dir.id().started();
    let lines = read_logs(dir, &LogQuery { from, limit: LINES_MAX, ..LogQuery::default() })
        .unwrap_or_default();
    let timed = lines.iter().filter_map(|line| {
        Some(((line.at? - from?).num_milliseconds(), digest(template(&line.text))))
    });
    timed.collect()
}

/// The same for the errors of a run's clients.
pub(super) fn of_errors(history: &History) -> Vec<(i64, u32)> {
    let first = (0..history.len()).find_map(|row| history.time(row)).unwrap_or(0);
    let pair = |row: usize| {
        let kind = digest([history.f(row).as_str(), history.error(row)?.code.as_str()].into_iter());
        Some((history.time(row)?.saturating_sub(first) / 1_000_000, kind))
    };
    (0..history.len()).filter_map(pair).collect()
}

impl Behaviour {
    /// Adds what was seen in a round that took these milliseconds of an audit.
    pub(super) fn add(&mut self, mut seen: Vec<(i64, u32)>, during: Range<u64>, step_ms: u64) {
        let step = |ms: u64| usize::try_from((ms / step_ms.max(1)).min(2 * STEPS)).unwrap_or(0);
        self.new.resize(self.new.len().max(step(during.end) + 1), 0);
        seen.sort_unstable();
        for (ms, kind) in seen {
            if self.seen.len() < KINDS_MAX && self.seen.insert(kind) {
                self.new[step((during.start + u64::try_from(ms).unwrap_or(0)).min(during.end))] +=
                    1;
            }
        }
    }

    /// How many kinds had been seen by the end of each step.
    pub(super) fn so_far(&self) -> Vec<u64> {
        let sums = self.new.iter().scan(0, |sum, new| {
            *sum += new;
            Some(*sum)
        });
        sums.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_differ_in_names_and_numbers_are_of_one_kind() {
        let kinds = [
            "[2027-01-01 10:00:00,000] INFO [Partition perjury-txn-0 broker=1] Shrinking ISR from 1,2,3 to 1,3 (kafka.cluster.Partition)",
            "[2027-01-01 10:00:07,120] INFO [Partition perjury-queue-2 broker=3] Shrinking ISR from 3,1 to 3 (kafka.cluster.Partition)",
            "[2027-01-01 10:00:09,001] INFO [Partition perjury-queue-2 broker=3] ISR updated to 3 (kafka.cluster.Partition)",
        ]
        .map(|line| digest(template(line)));
        let mut all = Behaviour::default();
        all.add(vec![(2_500, kinds[1]), (500, kinds[0])], 0..3_000, 1_000);
        all.add(vec![(100, kinds[1]), (1_200, kinds[2])], 3_000..5_000, 1_000);
        assert_eq!(all.so_far(), [1, 1, 1, 1, 2, 2]);
    }
}
