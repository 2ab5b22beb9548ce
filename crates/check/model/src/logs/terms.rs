//! What was promised where and when something happened.
//!
//! Topics have their own settings, settings change, producers differ, and some faults suspend promises for a while. Rules find what the
//! strongest promises of a history prohibit. Each case and each damaged record is then judged by its own [`Terms`].

use super::layer::Logs;
use super::scope::{Basis, Scope};
use crate::answer::Answer;
use crate::brokers::exposure::{Exposure, Risk};
use crate::brokers::leaders::Failover;
use crate::settings::in_force::Durability;
use crate::settings::producers::Weakest;
use crate::settings::promises::Promises;
use crate::settings::risks::{Harms, Rows};
use perjury_history::KeyId;
use std::borrow::Cow;
use std::cell::Cell;

/// How the promises of one case differ from the strongest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Terms {
    topic: Option<Durability>,
    producers: Weakest,
    harms: Harms,
    /// Whether no election can have caused it, so that the settings which let one lose records permit nothing.
    pub is_uncut: bool,
    /// Whether no unclean one can.
    is_clean: bool,
}

impl Terms {
    /// These terms for a case that no election can have caused, if it `is_uncut`.
    pub fn uncut(self, is_uncut: bool) -> Terms {
        Terms { is_uncut, ..self }
    }

    /// Only what they say of elections.
    pub fn of_elections(self) -> Terms {
        Terms { is_uncut: self.is_uncut, is_clean: self.is_clean, ..Terms::default() }
    }

    /// These terms without the faults that cut logs.
    pub fn unharmed(self) -> Terms {
        Terms { harms: Harms::default(), ..self }
    }
}

impl Promises {
    /// The terms of what every fault of the history reaches.
    pub fn worst_faults(&self) -> Terms {
        Terms { harms: self.worst, ..Terms::default() }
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
        if terms.is_uncut || terms.is_clean {
            (own.config.unclean_leader_election, own.harms.elects_unclean) = (Some(false), false);
        }
        own.is_uncut = terms.is_uncut;
        Cow::Owned(own)
    }
}

impl Logs<'_> {
    /// The terms of what these operations did.
    pub fn terms(&self, operations: &[usize], scope: Scope) -> Terms {
        let promises = self.promises;
        let name = || scope.id.map(|id| self.key(id)).unwrap_or_default();
        Terms {
            topic: promises.topics_differ.then(|| promises.in_force.during(&name(), scope.rows)),
            producers: promises.weakest(self.history, operations),
            harms: self.harms(scope),
            is_uncut: self.is_uncut(scope),
            is_clean: promises.unclean()
                && self.election(scope, Risk::UncleanElection) == Answer::RuledOut,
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
        if !promises.unclean() && !promises.risks.has_any {
            return false;
        }
        let scope = self.until(id, last);
        (promises.unclean() && self.election(scope, Risk::UncleanElection) != Answer::RuledOut)
            || promises.is_cut_by(self.harms(scope))
    }

    /// The fault that may have destroyed data on which a case rests.
    pub fn data_loss_for(&self, scope: Scope) -> Option<Failover> {
        let is_met = |one: &Exposure| self.promises.risks.is_met(one);
        let any = || self.other_exposure(self.until(None, scope.rows.last), Risk::Storage, &is_met);
        Some(self.own_exposure(scope, Risk::Storage, &is_met).or_else(any)?.event)
    }

    /// The row before which no fault and no request for an election can have cut a log.
    pub(crate) fn first_harm(&self, id: KeyId) -> Option<usize> {
        let risks = &self.promises.risks;
        let first = Cell::new(risks.has_unplaced().then_some(0));
        let note = |one: &Exposure| {
            first.set(
                first.get().into_iter().chain(risks.is_met(one).then_some(one.span.first)).min(),
            );
            false
        };
        for risk in [Risk::Storage, Risk::RequestedElection] {
            self.is_exposed(self.until(Some(id), usize::MAX), risk, &note);
        }
        first.get()
    }

    /// All that a log held from its first use until this row.
    pub(crate) fn until(&self, id: Option<KeyId>, last: usize) -> Scope {
        let first = id.map_or(0, |id| self.first_use(id)).min(last);
        Scope { basis: Basis::Group, ..Scope::whole(id, Rows { first, last }) }
    }

    fn harms(&self, scope: Scope) -> Harms {
        self.promises.risks.harms(&|risk, is_it| self.is_exposed(scope, risk, is_it))
    }

    fn is_exposed(&self, scope: Scope, risk: Risk, is_it: &dyn Fn(&Exposure) -> bool) -> bool {
        self.own_exposure(scope, risk, is_it)
            .or_else(|| self.other_exposure(scope, risk, is_it))
            .is_some()
    }
}
