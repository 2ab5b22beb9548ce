//! Which records a case is about, and so to which finding it belongs.

use super::basis;
use super::cases::Case;
use super::descriptor::Rule;
use crate::facts::Context;
use crate::facts::index::Slot;
use crate::facts::reach::{Sorting, Subject};
use crate::facts::walk::Jump;
use rustc_hash::FxBuildHasher;
use std::hash::{BuildHasher, Hash};

/// How many records of one skip decide its finding. Those that are lost have cases of their own.
const SKIPPED_MAX: usize = 64;

/// The records of a case.
#[derive(Debug, Clone, Copy)]
pub(super) enum About<'a> {
    /// Whichever is at the offset of the case, if it has one.
    Place,
    Offset(i64),
    Record(Slot),
    /// All of the transaction that ended in this row.
    Transaction(usize),
    /// This record, and so its transaction.
    Torn(Slot),
    /// Two that are out of order. A cause of either explains that.
    Either([Option<i64>; 2]),
    /// The two records of a jump that goes back. A cause of either explains that.
    Reversed(&'a Jump),
    /// Those that a poll passed over. Each needs a cause.
    Skipped(&'a Jump),
}

/// What the harm of a finding is counted in. Many cases may be about one of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unit {
    AbortedRecord,
    AbortedTransaction,
    DeletedKey,
    RepeatedInput,
    StuckGroup,
}

/// A number that tells these apart.
pub(super) fn digest(what: impl Hash) -> i64 {
    FxBuildHasher.hash_one(what).cast_signed()
}

impl Case<'_> {
    pub(super) fn subject(&self, ctx: &Context<'_>, rule: &Rule) -> Subject {
        let damage = self.damage.unwrap_or(rule.damage);
        let record = |slot, offset| Subject::record(ctx, self.key(), damage, slot, offset);
        let subject = match self.about {
            About::Place => record(None, self.offset),
            About::Offset(offset) => record(None, Some(offset)),
            About::Record(slot) => record(Some(slot), self.offset),
            About::Transaction(row) => Subject { writer: Some(row), ..record(None, None) },
            About::Torn(slot) => record(Some(slot), None),
            About::Either(_) | About::Reversed(_) | About::Skipped(_) => record(None, None),
        };
        let offset = match self.about {
            About::Reversed(jump) | About::Skipped(jump) => jump.to.1,
            About::Either([_, second]) => second,
            _ => subject.offset,
        };
        let rows = self.rows.iter().filter(|row| **row < ctx.history.len());
        let own = rows
            .fold(digest((rule.entry.name, self.key(), offset)), |all, row| digest((all, *row)));
        Subject { digest: Some(own), basis: basis::of(ctx, self, subject), ..subject }
    }

    /// The position of its finding.
    pub(super) fn finding(
        &self,
        ctx: &Context<'_>,
        own: Subject,
        sorting: &Sorting,
    ) -> Option<usize> {
        let find = |subject| sorting.reaches.find(subject).filter(|at| *at < sorting.findings);
        let at = |offset| find(Subject::record(ctx, own.key, own.damage, None, offset));
        let of_records = || match self.about {
            About::Either(both) => both.into_iter().filter_map(at).min(),
            About::Reversed(jump) => {
                let record =
                    |(slot, offset)| Subject::record(ctx, own.key, own.damage, Some(slot), offset);
                [jump.from, jump.to].map(record).into_iter().filter_map(find).min()
            }
            About::Skipped(jump) => {
                let (id, poll) = (own.key?, self.rows.last().copied());
                let key = ctx.index.key(id);
                let is_owed = |place: &u32| {
                    let slot = key.picked_at(*place);
                    (key.first_read(slot).is_some() || ctx.was_there_at(key, *place))
                        && !ctx.may_be_gone(id, slot, poll)
                };
                // A poll of the last version of the log is not explained by what earlier versions lost at the same offsets.
                let is_last_version = basis::is_of_last_version(ctx, jump);
                let finding = |place| {
                    let slot = is_last_version.then(|| basis::survivor(ctx, id, place)).flatten();
                    find(Subject::record(
                        ctx,
                        own.key,
                        own.damage,
                        slot,
                        Some(key.offset_at(place)),
                    ))
                };
                let mut owed =
                    ctx.between(jump).filter(is_owed).take(SKIPPED_MAX).map(finding).peekable();
                if owed.peek().is_none() {
                    return ctx.between(jump).take(SKIPPED_MAX).find_map(finding);
                }
                owed.try_fold(0, |last, one| Some(last.max(one?)))
            }
            _ => None,
        };
        let proved = sorting.reaches.proved(own).filter(|at| *at < sorting.findings);
        proved.or_else(|| find(own).into_iter().chain(of_records()).min())
    }
}
