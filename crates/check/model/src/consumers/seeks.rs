//! The seeks of a history, by the topic-partitions that they are about.

use crate::points::{Points, by_name, figure};
use crate::rows::{Op, Recording, sought, sought_keys, sought_names, topic};
use std::collections::BTreeMap;
use std::ops::Range;

const ROW: usize = 0;
/// An offset that is not named counts as the greatest.
const OFFSET: usize = 1;

/// The rows of seeks under each topic-partition or topic that they name; under no name those that may be about any.
type ByName = BTreeMap<Option<String>, Points<usize, 2>>;

/// All seeks.
#[derive(Debug)]
pub struct Seeks {
    /// Every row of one.
    all: ByName,
    /// The completions of those that did not fail.
    done: ByName,
}

fn named(history: &Recording<'_>, rows: impl Iterator<Item = usize>) -> ByName {
    by_name(rows.flat_map(|row| {
        let names = match sought_names(history, row) {
            Some(names) => names.into_iter().map(Some).collect(),
            // Beside fields that may mean any topic-partition, it may give the offsets of some.
            None => sought_keys(history, row).cloned().map(Some).chain([None]).collect::<Vec<_>>(),
        };
        names.into_iter().map(move |name| {
            let offset = name.as_ref().and_then(|name| sought(history, row, name)?);
            (name, [figure(row), offset.unwrap_or(i64::MAX)], row)
        })
    }))
}

/// The seeks that name this topic-partition, and those that name its topic or nothing.
fn about<'a>(seeks: &'a ByName, key: &str) -> [Option<&'a Points<usize, 2>>; 3] {
    let of = |name: &str| seeks.get(&Some(name.to_owned()));
    [of(key), of(topic(key)).filter(|_| topic(key) != key), seeks.get(&None)]
}

impl Seeks {
    /// `done` has the completions of the seeks that did not fail.
    pub fn find(history: &Recording<'_>, done: &[usize]) -> Self {
        Seeks {
            all: named(history, history.rows_of_ops(Op::is_seek)),
            done: named(history, done.iter().copied()),
        }
    }

    /// Whether one of these rows belongs to a seek in this topic-partition.
    pub fn any(&self, key: &str, rows: Range<usize>) -> bool {
        let mut all = about(&self.all, key).into_iter().flatten();
        all.any(|seeks| seeks.all().at_least(ROW, rows.start).below(ROW, rows.end).exists())
    }

    /// The highest offset that clients had sought in a topic-partition by a row. `Some(None)` if the offset is unknown; `None` if there
    /// was no seek.
    pub fn highest(&self, history: &Recording<'_>, key: &str, row: usize) -> Option<Option<i64>> {
        let [own, others @ ..] =
            about(&self.done, key).map(|seeks| Some(seeks?.all().below(ROW, row)));
        let is_unknown = |seek: &usize| sought(history, *seek, key) == Some(None);
        if others.iter().flatten().any(|seeks| seeks.any(is_unknown)) {
            return Some(None);
        }
        sought(history, *own?.greatest(OFFSET)?, key)
    }
}
