//! What the ruling on a case depends on. Many cases have the same grounds, and are judged together.

use crate::case::{Case, Cases};
use crate::context::Context;
use crate::rule::{Clock, Confirmation, Rule};
use perjury_model::excuses::excuse::Excuse;
use perjury_model::logs::scope::Scope;
use perjury_model::logs::terms::Terms;
use perjury_model::values::KeyId;
use rustc_hash::FxHashMap;

/// All that the judge needs to know of a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Grounds {
    pub(crate) key: Option<KeyId>,
    pub(crate) excuse: Option<Excuse>,
    pub(crate) terms: Terms,
    pub(crate) was_read: bool,
    /// Whether it rests on the order of rows whose clocks may disagree.
    pub(crate) spans_clocks: bool,
    /// Whether the specification knows all that it rests on.
    pub(crate) is_specified: bool,
    /// Whether its log may have been cut by its end.
    pub(crate) follows_cut: bool,
}

impl Grounds {
    fn of(ctx: &Context<'_>, rule: &Rule, case: &Case<'_>, scope: Scope) -> Self {
        let (key, own) = (case.key(), || case.rows.iter().copied());
        let spans_clocks = ctx.clock_doubt.is_some()
            && match rule.clock {
                Clock::None => false,
                Clock::Operations => !ctx.clocks.are_of_one(ctx.history, own()),
                Clock::With(more) => {
                    !ctx.clocks.are_of_one(ctx.history, own().chain(more(ctx, case)))
                }
            };
        let is_specified = match rule.confirmation {
            Confirmation::None => false,
            Confirmation::Specification => true,
            Confirmation::SpecificationIf(holds) => holds(ctx, case),
        };
        Grounds {
            key,
            excuse: case.excuse,
            terms: ctx.terms(case.rows, scope),
            was_read: case.was_read && case.excuse.is_none(),
            spans_clocks,
            is_specified,
            follows_cut: is_specified && ctx.may_be_cut(key, scope.rows.last),
        }
    }
}

/// The different grounds of a rule's cases.
#[derive(Debug, Default)]
pub(super) struct AllGrounds {
    pub(super) distinct: Vec<Grounds>,
    /// For each case, the position of its own among them.
    pub(super) of_case: Vec<usize>,
}

impl AllGrounds {
    pub(super) fn of(ctx: &Context<'_>, rule: &Rule, cases: &Cases<'_>) -> Self {
        let (mut all, mut by_key) = (AllGrounds::default(), FxHashMap::<_, Vec<usize>>::default());
        for case in cases.iter() {
            let grounds = Grounds::of(ctx, rule, &case, case.scope(ctx, rule.rests_on));
            let known = by_key.entry(grounds.key).or_default();
            let same = known.iter().copied().find(|at| all.distinct[*at] == grounds);
            all.of_case.push(same.unwrap_or(all.distinct.len()));
            if same.is_none() {
                known.push(all.distinct.len());
                all.distinct.push(grounds);
            }
        }
        all
    }
}
