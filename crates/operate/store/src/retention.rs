//! Which of the runs that may be deleted have to go: by their age, by their number, or for a size limit.

use crate::id::RunId;
use crate::index::{Index, IndexError};
use crate::keeping::Kept;
use crate::size_limit::Excess;
use chrono::{DateTime, TimeDelta, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Retention rules. A run is deleted only if no rule keeps it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "KeepRules")]
#[serde(deny_unknown_fields)]
pub struct Retention {
    /// Keep runs that started within this many days.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub days: Option<u32>,
    /// Keep this many of the newest runs of each name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newest: Option<usize>,
}

/// The retention rules for all runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Policy {
    /// The default rules, for names without their own.
    pub rules: Retention,
    /// The rules for the runs of these names.
    pub of_names: BTreeMap<String, Retention>,
    /// The runs of campaigns that have not ended, by their ids.
    pub held: BTreeSet<String>,
    /// The most bytes that the store may take on its disk.
    pub max_bytes: Option<u64>,
}

impl Retention {
    /// Whether there is any rule. Without one, nothing is deleted.
    pub fn is_given(&self) -> bool {
        self.days.is_some() || self.newest.is_some()
    }

    /// The rules that keep every run that these or the others keep.
    #[must_use]
    pub fn and(self, other: Retention) -> Retention {
        if !(self.is_given() && other.is_given()) {
            return Retention::default();
        }
        Retention { days: self.days.max(other.days), newest: self.newest.max(other.newest) }
    }
}

impl From<Retention> for Policy {
    fn from(rules: Retention) -> Policy {
        Policy { rules, ..Policy::default() }
    }
}

impl Policy {
    /// Whether it can delete anything.
    #[must_use]
    pub fn is_given(&self) -> bool {
        self.rules.is_given()
            || self.of_names.values().any(Retention::is_given)
            || self.max_bytes.is_some()
    }
}

/// What a policy asks for at one moment.
#[derive(Debug, Default)]
pub struct Expired {
    /// The runs to delete, oldest first.
    pub runs: Vec<RunId>,
    /// Why the store will exceed its size limit even without them.
    pub excess: Option<Excess>,
}

impl Index {
    /// The runs that have to go under this policy. None of them is [kept](Index::kept), and only the size limit takes runs with a
    /// violation, without a verdict or without a known start. It refreshes the index.
    ///
    /// # Errors
    /// As [`Index::kept`].
    pub fn expired(&self, policy: &Policy, now: DateTime<Utc>) -> Result<Expired, IndexError> {
        if !policy.is_given() {
            return Ok(Expired::default());
        }
        // A run that appears after this is not judged by the rule, so it is left alone.
        self.refresh_all()?;
        let (newest_first, kept) = (self.all()?, self.kept(&policy.held, now)?);
        let (mut ranks, mut going, mut free) = (BTreeMap::new(), Vec::new(), Vec::new());
        for run in newest_first.iter().filter(|run| kept.get(&run.id) != Some(&Kept::NoRun)) {
            let rank = ranks.entry(&run.name).or_insert(0);
            *rank += 1;
            let Some(id) = run.id.parse::<RunId>().ok().filter(|_| !kept.contains_key(&run.id))
            else {
                continue;
            };
            let rules = policy.of_names.get(&run.name).unwrap_or(&policy.rules);
            let started = run.started.as_deref().and_then(|at| at.parse::<DateTime<Utc>>().ok());
            let is_old = started.is_some_and(|at| {
                rules.days.is_none_or(|days| now - at > TimeDelta::days(i64::from(days)))
            });
            let is_surplus = rules.newest.is_none_or(|n| *rank > n);
            if rules.is_given() && is_old && is_surplus && run.is_without_violation() {
                going.push(id);
            } else {
                free.push(id);
            }
        }
        let beyond = policy.max_bytes.map(|limit| self.store().beyond(limit, &kept, &free, &going));
        let (more, excess) = beyond.unwrap_or_default();
        going.extend(more);
        going.sort_by(|a, b| a.time().cmp(b.time()));
        Ok(Expired { runs: going, excess })
    }
}
