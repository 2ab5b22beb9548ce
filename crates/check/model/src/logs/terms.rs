//! What was promised where and when something happened.
//!
//! Topics have their own settings, settings change, producers differ, and some faults suspend promises for a while. Rules find what the
//! strongest promises of a history prohibit. Each case and each damaged record is then judged by its own [`Terms`].

use super::elections::Reach;
use super::layer::Logs;
use crate::settings::in_force::Durability;
use crate::settings::producers::Weakest;
use crate::settings::promises::Promises;
use crate::settings::risks::{Harms, Rows};
use perjury_history::KeyId;
use std::borrow::Cow;

/// How the promises of one case differ from the strongest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Terms {
    topic: Option<Durability>,
    producers: Weakest,
    harms: Harms,
    /// Whether no election can have caused it, so that the settings which let one lose records permit nothing.
    pub is_uncut: bool,
}

impl Terms {
    /// The same for a case that no election can have caused, if it `is_uncut`.
    pub fn uncut(self, is_uncut: bool) -> Terms {
        Terms { is_uncut, ..self }
    }

    /// The same without the faults that cut logs.
    pub fn unharmed(self) -> Terms {
        Terms { harms: Harms::default(), ..self }
    }
}

/// Since when a fault that cuts logs may explain a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Since {
    /// Since the first of its operations began: it rests on nothing older.
    Operations,
    /// Since its topic-partition was first used: positions and committed offsets outlast the records that they point to.
    FirstUse,
}

impl Promises {
    /// The terms of what every fault of the history reaches.
    pub fn worst_faults(&self) -> Terms {
        Terms { harms: self.risks.during(Rows::since(0), &|_| true), ..Terms::default() }
    }

    /// These promises under the terms of one case.
    pub fn under(&self, terms: Terms) -> Cow<'_, Self> {
        if terms == Terms::default() {
            return Cow::Borrowed(self);
        }
        let mut own = self.clone();
        terms.topic.inspect(|topic| topic.apply(&mut own.config));
        own.adopt(terms.producers);
        own.harms = terms.harms;
        if terms.is_uncut {
            (own.config.unclean_leader_election, own.harms.elects_unclean) = (Some(false), false);
        }
        own.is_uncut = terms.is_uncut;
        Cow::Owned(own)
    }
}

impl Logs<'_> {
    /// The terms of what these operations did in a topic-partition, over these rows.
    pub fn terms(
        &self,
        id: Option<KeyId>,
        operations: &[usize],
        rows: Rows,
        since: Since,
    ) -> Terms {
        let promises = self.promises;
        let name = || id.map(|id| self.key(id)).unwrap_or_default();
        Terms {
            topic: promises.topics_differ.then(|| promises.in_force.during(&name(), rows)),
            producers: promises.weakest(self.history, operations),
            harms: promises.risks.first.map(|_| self.harms(id, rows, since)).unwrap_or_default(),
            is_uncut: false,
        }
    }

    /// What was promised to the producer of this operation.
    pub fn promised_to(&self, row: usize) -> Cow<'_, Promises> {
        self.promises.under(Terms {
            producers: self.promises.weakest(self.history, &[row]),
            ..Terms::default()
        })
    }

    /// Whether a log may have lost committed records between its first use and this row.
    pub fn may_be_cut(&self, id: Option<KeyId>, last: usize) -> bool {
        let promises = self.promises;
        let harms = |_| self.harms(id, Rows { first: last, last }, Since::FirstUse);
        promises.unclean()
            || promises.risks.first.map(harms).is_some_and(|harms| promises.is_cut_by(harms))
    }

    fn harms(&self, id: Option<KeyId>, rows: Rows, since: Since) -> Harms {
        let harms = self.harms_to(id, rows, since, &|_| true);
        // A follower fetches again what a power loss has taken. Clients meet that loss only if it becomes the leader first.
        let is_of_leader_alone = |id: &KeyId| {
            harms == Harms { hits_some: true, ..Harms::default() }
                && !self.promises.reads_from_followers()
                && !self.rests_on_coordinator(*id, Reach::Log)
        };
        let Some(key) = id.filter(is_of_leader_alone).map(|id| self.key(id)) else { return harms };
        self.harms_to(id, rows, since, &|node| self.cluster.leaders.may_have_led(&key, *node))
    }

    /// What the faults of the nodes that `matter` may have done.
    fn harms_to(
        &self,
        id: Option<KeyId>,
        rows: Rows,
        since: Since,
        matter: &dyn Fn(&i32) -> bool,
    ) -> Harms {
        // Clocks that disagree may put a fault anywhere.
        let rows = if self.clock_doubt.is_some() { Rows::since(0) } else { rows };
        if since == Since::FirstUse {
            let first = id.map_or(0, |id| self.first_use(id)).min(rows.first);
            return self.promises.risks.during(Rows { first, ..rows }, matter);
        }
        // A single replica is its leader. The coordinator of a transaction may be anywhere.
        let is_alone = |id: &KeyId| {
            self.promises.config.replication_factor == Some(1)
                && !self.index.key(*id).producers.has_transactions
        };
        let replicas = id.filter(is_alone).and_then(|id| self.cluster.logs.of(&self.key(id)));
        let terms = replicas.map_or(&[][..], |replicas| replicas.leaders());
        self.promises.risks.during(rows, &|node| {
            matter(node) && (terms.is_empty() || terms.iter().any(|term| term.node == *node))
        })
    }
}
