//! The top layer, from which all others are reached.

use crate::consumers::Consumers;
use crate::executions::search::Executions;
use crate::fates::Losses;
use crate::fates::ledger::{self, KeyFates};
use crate::logs::Logs;
use crate::options::Options;
use crate::producers::Producers;
use crate::records::Records;
use crate::rows::{FaultTimeline, Recording};
use crate::settings::promises::Promises;
use std::ops::Deref;
use std::sync::OnceLock;

/// What happened in a cluster and its clients. It derefs to each lower layer in turn.
pub struct Model<'a> {
    losses: Losses<'a>,
    fates: OnceLock<Vec<KeyFates>>,
}

impl<'a> Deref for Model<'a> {
    type Target = Losses<'a>;

    #[inline]
    fn deref(&self) -> &Losses<'a> {
        &self.losses
    }
}

impl<'a> Model<'a> {
    /// Reconstructs it from the rows of a history.
    pub fn new(
        history: &'a Recording<'a>,
        around: &'a FaultTimeline,
        promises: &'a Promises,
        options: &'a Options,
    ) -> Self {
        let records = Records::read(history, around, promises, options);
        let logs = Logs::new(Consumers::new(Producers::new(records)));
        Model { losses: Losses::new(Executions::new(logs)), fates: OnceLock::new() }
    }

    /// What became of the acknowledged records of each topic-partition.
    pub fn fates(&self) -> &[KeyFates] {
        self.fates.get_or_init(|| ledger::find(self))
    }
}
