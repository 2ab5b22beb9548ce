//! The judge. [`judge`] decides every case of every rule, and nothing changes its decision afterwards.

use super::contract::Judge;
use super::found::Found;
use crate::facts::Context;
use crate::facts::excuse::{Excuse, Ruling};
use crate::facts::executions::{self, Opinion, Unsearched};
use crate::facts::promises::Promises;
use crate::facts::reach::Sorting;
use crate::facts::terms::Terms;
use crate::options::Contract;
use crate::par::{self, locked};
use crate::report::Judgement::{Unspecified, Violation};
use crate::rules::cases::{Cases, Grounds};
use crate::rules::{RULES, Rule, impossible_answer};
use perjury_history::{Claim, KeyId};
use std::collections::BTreeMap;
use std::panic::resume_unwind;

const APART: &str =
    "The case rests on the order of operations of different clients, whose clocks may disagree.";

/// Decides the cases that have these grounds. `opinion` asks the specification about a topic-partition.
fn judge(
    ctx: &Context<'_>,
    rule: &Rule,
    case: &Grounds,
    opinion: &mut dyn FnMut(KeyId) -> Option<Opinion>,
) -> Ruling {
    let contract = |promises: &Promises| {
        Judge { promises, options: ctx.options }.rule_for(rule.entry, case.was_read)
    };
    if ctx.options.contract == Contract::Jepsen {
        return contract(ctx.promises);
    }
    // A setting alone excuses nothing: without an election, neither does a move that takes one.
    let is_uncut = case.terms.is_uncut;
    let promised = contract(&ctx.promises.under(Terms::default().uncut(is_uncut)));
    let excuse = case.excuse.filter(|own| !(is_uncut && own.takes_election()));
    if promised.judgement != Violation {
        let need = promised.need.and_then(|need| excuse.map_or(Some(need), |own| own.need));
        return Ruling { need, ..promised };
    }
    if let Some(legal) = excuse.filter(|own| own.need.is_none()) {
        return legal.ruling();
    }
    let promises = ctx.promises.under(case.terms);
    let in_force = contract(&promises);
    if in_force.judgement != Violation {
        return in_force;
    }
    if let Some(open) = excuse {
        return open.ruling();
    }
    if case.spans_clocks {
        return Excuse::unless(Claim::OneClock, APART).ruling();
    }
    // Once a log is cut the specification demands nothing more of it, however long ago that was.
    let is_of_logs =
        || contract(&ctx.promises.under(ctx.promises.worst_faults())).judgement != Violation;
    if let Some(Opinion::Explained { ruling, is_cut, takes_election }) =
        case.key.filter(|_| case.is_specified).and_then(opinion)
        && !(is_uncut && takes_election)
        && !(is_cut && case.follows_cut && is_of_logs())
    {
        return ruling;
    }
    if let Some(claim) = ctx.lacking(rule.premises) {
        let rule = format!("The case is a violation only if {}.", claim.meaning());
        return Ruling { judgement: Unspecified, rule, need: Some(claim.into()) };
    }
    promised
}

/// The opinions that the judge will ask for. One pass over the history serves many topic-partitions.
fn opinions<'a>(
    ctx: &Context<'_>,
    all: impl Iterator<Item = (&'a Rule, &'a Cases<'a>)>,
) -> BTreeMap<KeyId, Opinion> {
    let mut accused = Vec::new();
    for (rule, cases) in all {
        for bulk in cases.0.iter().flat_map(|kind| &kind.bulks) {
            judge(ctx, rule, &bulk.grounds, &mut |id| {
                accused.push(id);
                None
            });
        }
    }
    ctx.opinions(accused)
}

/// Judges the cases of one rule, and writes the best examples.
pub(crate) fn judged(
    ctx: &Context<'_>,
    rule: &Rule,
    cases: Cases<'_>,
    opinions: &BTreeMap<KeyId, Opinion>,
) -> Found {
    let mut unconfirmed = Vec::new();
    let mut opinion = |id: KeyId| {
        if let Opinion::None(why @ (Unsearched::TooLarge | Unsearched::OverBudget)) =
            opinions.get(&id)?
        {
            unconfirmed.push((*why, id));
        }
        opinions.get(&id).cloned()
    };
    let mut found = Found::by_class(ctx, cases, ctx.options.examples_max, &mut |grounds| {
        judge(ctx, rule, grounds, &mut opinion)
    })
    .remove(&0)
    .unwrap_or_default();
    found.unsearched = unconfirmed;
    found
}

/// Finds and judges the cases of a rule once more, by their classes.
pub(crate) fn sorted(
    ctx: &Context<'_>,
    rule: &Rule,
    only_violations: bool,
    sorting: Sorting,
) -> BTreeMap<usize, Found> {
    let sample = sorting.sample;
    *locked(&ctx.sorting) = Some(sorting);
    let cases = par::attempt(|| (rule.detect)(ctx));
    *locked(&ctx.sorting) = None;
    let mut cases = cases.unwrap_or_else(|panic| resume_unwind(Box::new(panic)));
    let opinions = opinions(ctx, [(rule, &cases)].into_iter());
    let mut ruling = |case: &Grounds| judge(ctx, rule, case, &mut |id| opinions.get(&id).cloned());
    for kind in &mut cases.0 {
        kind.bulks.retain(|bulk| !only_violations || ruling(&bulk.grounds).judgement == Violation);
        kind.weight = if sample.is_some() { 0 } else { kind.weight };
    }
    Found::by_class(ctx, cases, sample.unwrap_or(ctx.options.examples_max), &mut ruling)
}

/// Whether the specification is to be asked about the topic-partitions in which the rules find nothing.
fn asks_specification(ctx: &Context<'_>) -> bool {
    executions::is_asked(ctx.options) && !ctx.history.is_printed()
}

/// The rules that run. An anomaly that the options leave out must not come back as an impossible answer, so its rule may be among them.
pub(super) fn running(ctx: &Context<'_>) -> Vec<&'static Rule> {
    let needs_all = asks_specification(ctx) && !ctx.history.is_shrunk();
    let is_needed = |rule: &&Rule| needs_all || ctx.options.rules.looks_for(rule.entry.name);
    RULES.iter().filter(|rule| (rule.applies_to)(ctx.history)).filter(is_needed).collect()
}

/// The judged cases of a history. An error is the message of a panic.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    /// Those of the [`running`] rules.
    pub(crate) of_rules: Vec<Result<Found, String>>,
    /// The impossible answers on the topic-partitions that these rules do not accuse.
    pub(crate) impossible: Option<Result<Found, String>>,
}

/// Runs all rules, and judges their cases.
pub(crate) fn findings(ctx: &Context<'_>) -> Findings {
    let rules = running(ctx);
    let detected =
        par::map(rules.len(), ctx.options.threads, |at| par::attempt(|| (rules[at].detect)(ctx)));
    let opinions = opinions(
        ctx,
        rules.iter().zip(&detected).filter_map(|(rule, cases)| Some((*rule, cases.as_ref().ok()?))),
    );
    let of_rules = rules.iter().zip(detected).map(|(rule, cases)| {
        cases.and_then(|cases| par::attempt(|| judged(ctx, rule, cases, &opinions)))
    });
    let of_rules = Vec::from_iter(of_rules);
    let accused = of_rules.iter().flatten().flat_map(Found::accused).collect();
    let impossible = (of_rules.iter().all(Result::is_ok) && asks_specification(ctx)).then(|| {
        par::attempt(|| {
            let rule = impossible_answer::RULE;
            let refutations = ctx.refutations(&accused);
            let mut found =
                judged(ctx, &rule, impossible_answer::cases(ctx, &refutations), &opinions);
            found
                .unsearched
                .extend(refutations.iter().filter_map(|(id, result)| Some((result.err()?, *id))));
            found
        })
    });
    Findings { of_rules, impossible }
}
