//! The layer of the records that reads show to be missing.

use super::last_values::{self, LostLastValue};
use super::losses::{self, Lost, LostTail};
use super::passed_over::{self, Passed};
use crate::executions::search::Executions;
use std::ops::Deref;
use std::sync::OnceLock;

/// The records that reads show to be missing. Each table is built when it is first asked for.
pub struct Losses<'a> {
    executions: Executions<'a>,
    lost: OnceLock<Vec<Lost>>,
    lost_tails: OnceLock<Vec<LostTail>>,
    lost_last_values: OnceLock<Vec<LostLastValue>>,
    passed: OnceLock<Vec<Passed>>,
}

impl<'a> Deref for Losses<'a> {
    type Target = Executions<'a>;

    #[inline]
    fn deref(&self) -> &Executions<'a> {
        &self.executions
    }
}

impl<'a> Losses<'a> {
    pub(crate) fn new(executions: Executions<'a>) -> Self {
        let (lost, lost_tails, lost_last_values, passed) = Default::default();
        Losses { executions, lost, lost_tails, lost_last_values, passed }
    }

    /// The acknowledged records that reads went past.
    pub fn lost(&self) -> &[Lost] {
        self.lost.get_or_init(|| losses::lost(self, self.options.contract))
    }

    /// The acknowledged records that are missing from the ends of their logs.
    pub fn lost_tails(&self) -> &[LostTail] {
        self.lost_tails.get_or_init(|| losses::lost_tails(self, self.lost()))
    }

    /// The lost last values of record keys.
    pub fn lost_last_values(&self) -> &[LostLastValue] {
        self.lost_last_values.get_or_init(|| last_values::find(self))
    }

    /// The records that some polls skipped and others returned.
    pub fn passed(&self) -> &[Passed] {
        self.passed.get_or_init(|| passed_over::classify(self))
    }
}
