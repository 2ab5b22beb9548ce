//! To which finding a case belongs, by the records that it is about.

use crate::basis;
use crate::context::Context;
use crate::reach::{Reaches, Subject};
use perjury_rules::case::{About, Case, digest};
use perjury_rules::rule::Rule;

/// How many records of one skip decide its finding. Those that are lost have cases of their own.
const SKIPPED_MAX: usize = 64;

/// What a case is about, in the terms in which proofs state their reach.
pub(crate) fn subject(ctx: &Context<'_>, rule: &Rule, case: &Case<'_>) -> Subject {
    let damage = case.damage.unwrap_or(rule.damage);
    let record = |slot, offset| Subject::record(ctx, case.key(), damage, slot, offset);
    let subject = match case.about {
        About::Place => record(None, case.offset),
        About::Offset(offset) => record(None, Some(offset)),
        About::Record(slot) => record(Some(slot), case.offset),
        About::Transaction(row) => Subject { writer: Some(row), ..record(None, None) },
        About::Torn(slot) => record(Some(slot), None),
        About::Either(_) | About::Reversed(_) | About::Skipped { .. } => record(None, None),
    };
    let offset = match case.about {
        About::Reversed([_, to]) | About::Skipped { records: [_, to], .. } => to.1,
        About::Either([_, second]) => second,
        _ => subject.offset,
    };
    let rows = case.rows.iter().filter(|row| **row < ctx.history.len());
    let own =
        rows.fold(digest((rule.entry.name, case.key(), offset)), |all, row| digest((all, *row)));
    Subject { digest: Some(own), basis: basis::of(ctx, case, subject), ..subject }
}

/// The position of the finding that takes a case with this [`subject`], among the first `findings` of `reaches`.
pub(crate) fn finding(
    ctx: &Context<'_>,
    case: &Case<'_>,
    own: Subject,
    reaches: &Reaches,
    findings: usize,
) -> Option<usize> {
    let find = |subject| reaches.find(subject).filter(|at| *at < findings);
    let record = |slot, offset| find(Subject::record(ctx, own.key, own.damage, slot, offset));
    let of_records = || match case.about {
        About::Either(both) => both.into_iter().filter_map(|offset| record(None, offset)).min(),
        About::Reversed(both) => {
            both.into_iter().filter_map(|(slot, offset)| record(Some(slot), offset)).min()
        }
        About::Skipped { records, places: [first, end] } => {
            let (id, poll) = (own.key?, case.rows.last().copied());
            let key = ctx.index.key(id);
            let is_owed = |place: &u32| {
                let slot = key.picked_at(*place);
                (key.first_read(slot).is_some() || ctx.was_there_at(key, *place))
                    && !ctx.may_be_gone(id, slot, poll)
            };
            // A poll of the last version of the log is not explained by what earlier versions lost at the same offsets.
            let is_last_version = basis::is_of_last_version(ctx, id, records);
            let finding = |place| {
                let slot = is_last_version.then(|| basis::survivor(ctx, id, place)).flatten();
                record(slot, Some(key.offset_at(place)))
            };
            let mut owed = (first..end).filter(is_owed).take(SKIPPED_MAX).map(finding).peekable();
            if owed.peek().is_none() {
                return (first..end).take(SKIPPED_MAX).find_map(finding);
            }
            owed.try_fold(0, |last, one| Some(last.max(one?)))
        }
        _ => None,
    };
    let proved = reaches.proved(own).filter(|at| *at < findings);
    proved.or_else(|| find(own).into_iter().chain(of_records()).min())
}
