//! Checks a group member's commits against the offset at which it, or the client that replaced it, resumes.
//!
//! Logs do not name groups, and a new group starts at either end of a log. So commits enter the history only if the group is known to be
//! the same: a member resumes below its own last commit, or its successor resumes at an offset that the member had committed and moved
//! past.

use super::{Act, Row};
use crate::event::Scalar;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// What the last client that committed an offset of a topic-partition had committed there.
#[derive(Debug)]
struct Committed {
    process: u32,
    time: Option<i64>,
    last: i64,
    earlier: BTreeSet<i64>,
}

/// The commits of the clients that one process prints, one after the other.
#[derive(Debug, Default)]
pub(super) struct Commits {
    committed: BTreeMap<Scalar, Committed>,
    /// Other offsets at which some group may be: the last commits of former clients, and commits without a response.
    open: BTreeSet<(Scalar, i64)>,
    /// What was assigned, and of which nothing was read since.
    waiting: BTreeSet<Scalar>,
}

impl Commits {
    pub(super) fn assigned(&mut self, keys: &[Scalar]) {
        self.waiting.extend(keys.iter().cloned());
    }

    pub(super) fn commit(&mut self, process: u32, time: Option<i64>, key: Scalar, last: i64) {
        let mut earlier = BTreeSet::new();
        match self.committed.remove(&key) {
            Some(before) if before.process == process => {
                earlier = before.earlier;
                earlier.insert(before.last);
            }
            Some(before) => self.unanswered(key.clone(), before.last),
            None => {}
        }
        self.committed.insert(key, Committed { process, time, last, earlier });
    }

    /// A commit may take effect at any later time.
    pub(super) fn unanswered(&mut self, key: Scalar, offset: i64) {
        self.open.insert((key, offset));
    }

    /// A client of an unknown group committed.
    pub(super) fn forget(&mut self, key: &Scalar) {
        self.committed.remove(key);
    }

    /// The commit and the assignment, if this is the first record after one and is below what the group had committed.
    pub(super) fn behind(
        &mut self,
        process: u32,
        time: Option<i64>,
        (key, offset): (&Scalar, i64),
    ) -> Option<[Row; 2]> {
        let key = self.waiting.take(key)?;
        let before = self.committed.get(&key)?;
        let is_same_group = before.process == process || before.earlier.contains(&offset);
        // The newest line of a file may come first.
        let is_behind = offset < before.last && before.time < time;
        (is_same_group && is_behind && !self.open.contains(&(key.clone(), offset))).then(|| {
            let commit = Act::Other("commit", json!({key.to_string(): before.last}));
            let assigned = Act::Other("assigned", json!({"keys": [key]}));
            [
                Row { time: before.time, process: before.process, act: commit },
                Row { time, process, act: assigned },
            ]
        })
    }
}
