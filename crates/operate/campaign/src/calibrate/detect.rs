//! Finds when a run first showed a violation.

use perjury_checker::{Options, Verdict, check};
use perjury_history::jsonl::{self, ReadOptions};
use perjury_history::note::RunPhase;
use perjury_history::{History, Note};
use serde::{Deserialize, Serialize};

/// The first moment at which the events of a run prove a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Detection {
    /// Milliseconds since clients began to work.
    pub ms: u64,
    /// Operations that clients had invoked by then.
    pub operations: u64,
}

/// Finds the shortest prefix of a JSONL history that proves a violation. `None` if the whole history proves none.
///
/// Later events can explain what looked wrong, so an even shorter prefix may show a violation that is later withdrawn. The
/// bisection finds a prefix that proves a violation while the prefix with one event less does not.
#[must_use]
pub fn detect(jsonl: &str) -> Option<Detection> {
    // Line ends, so that a prefix is a slice.
    let ends: Vec<usize> = jsonl.match_indices('\n').map(|(at, _)| at + 1).collect();
    let (mut proves_not, mut proves) = (0, ends.len().checked_sub(1)?);
    if !is_violated(&jsonl[..ends[proves]]) {
        return None;
    }
    while proves - proves_not > 1 {
        let middle = proves_not.midpoint(proves);
        if is_violated(&jsonl[..ends[middle]]) {
            proves = middle;
        } else {
            proves_not = middle;
        }
    }
    let history = read(&jsonl[..ends[proves]])?;
    let time = |row: usize| history.time(row).unwrap_or(0);
    let main = Some(Note::from(RunPhase::Main));
    let began = (0..history.len()).find(|row| history.note(*row) == main).map_or(0, time);
    let proved = history.len().checked_sub(1).map_or(0, time);
    Some(Detection {
        ms: u64::try_from(proved - began).unwrap_or(0) / 1_000_000,
        operations: history.operations(),
    })
}

fn is_violated(jsonl: &str) -> bool {
    read(jsonl)
        .is_some_and(|history| check(&history, &Options::default()).verdict == Verdict::Invalid)
}

fn read(jsonl: &str) -> Option<History> {
    jsonl::read(jsonl.as_bytes(), "history.jsonl", &ReadOptions::default()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use perjury_sim::{Defect, Options as Simulated, generate};

    fn text(options: &Simulated) -> String {
        let (history, _) = generate(options);
        let mut text = Vec::new();
        jsonl::write(&history, &mut text).unwrap();
        String::from_utf8(text).unwrap()
    }

    #[test]
    fn a_violation_is_found_where_the_defect_shows_and_none_in_a_correct_history() {
        let options = Simulated { operations: 300, ..Simulated::seeded(3) };
        assert_eq!(detect(&text(&options)), None);
        let wrong = Simulated { defects: vec![Defect::DuplicateOnRetry], ..options };
        let whole = text(&wrong);
        let found = detect(&whole).unwrap();
        let invocations = whole.matches("\"type\":\"invoke\"").count() as u64;
        assert!(found.operations > 0 && found.operations <= invocations, "{found:?}");
        // One event less proves nothing: the shortest prefix is found again from itself.
        let lines: Vec<&str> = whole.split_inclusive('\n').collect();
        let shortest = (1..=lines.len()).find(|n| is_violated(&lines[..*n].concat())).unwrap();
        let again = detect(&lines[..shortest].concat()).unwrap();
        assert!(again.operations <= found.operations, "{again:?} {found:?}");
        assert_eq!(detect("not a history\n"), None);
    }
}
