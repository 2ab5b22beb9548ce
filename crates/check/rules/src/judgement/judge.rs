//! The judge decides every case of every rule, and nothing changes its decision afterwards.

use super::contract::Judge;
use super::grounds::{AllGrounds, Grounds};
use super::judged::Judged;
use crate::case::Cases;
use crate::context::Context;
use crate::detectors::log::impossible_answer;
use crate::rule::Rule;
use perjury_model::excuses::excuse::{Excuse, Ruling};
use perjury_model::executions::search::{Opinion, Unsearched};
use perjury_model::options::Contract;
use perjury_model::par;
use perjury_model::settings::promises::Promises;
use perjury_model::values::{Claim, KeyId};
use perjury_report::report::Judgement::{Unspecified, Violation};
use std::collections::BTreeMap;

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
    let promised = contract(&ctx.promises.under(case.terms.of_elections()));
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
        return Ruling { judgement: Unspecified, rule, need: Some(claim.into()), lookalike: None };
    }
    promised
}

/// The opinions that the judge will ask for. One pass over the history serves many topic-partitions.
fn opinions<'a>(
    ctx: &Context<'_>,
    all: impl Iterator<Item = (&'a Rule, &'a AllGrounds)>,
) -> BTreeMap<KeyId, Opinion> {
    let mut accused = Vec::new();
    for (rule, grounds) in all {
        for one in &grounds.distinct {
            judge(ctx, rule, one, &mut |id| {
                accused.push(id);
                None
            });
        }
    }
    ctx.opinions(accused)
}

/// Judges the cases of one rule.
fn judged<'c>(
    ctx: &Context<'_>,
    rule: Rule,
    cases: Cases<'c>,
    grounds: AllGrounds,
    opinions: &BTreeMap<KeyId, Opinion>,
) -> Judged<'c> {
    let mut unconfirmed = Vec::new();
    let mut opinion = |id: KeyId| {
        if let Opinion::None(why @ (Unsearched::TooLarge | Unsearched::OverBudget)) =
            opinions.get(&id)?
        {
            unconfirmed.push((*why, id));
        }
        opinions.get(&id).cloned()
    };
    let mut judged = Judged::new(ctx, rule, cases, grounds, &mut |grounds| {
        judge(ctx, &rule, grounds, &mut opinion)
    });
    judged.unsearched = unconfirmed;
    judged
}

/// Judges what a search found. The specification has no say in that.
pub fn of_search<'c>(ctx: &Context<'_>, rule: Rule, cases: Cases<'c>) -> Judged<'c> {
    let grounds = AllGrounds::of(ctx, &rule, &cases);
    judged(ctx, rule, cases, grounds, &BTreeMap::new())
}

/// Whether the specification is to be asked about the topic-partitions in which the rules find nothing.
fn asks_specification(ctx: &Context<'_>) -> bool {
    ctx.options.asks_for_search() && !ctx.history.is_printed()
}

/// The cases of each rule that ran. An error is the message of a panic.
pub struct Detected<'c>(Vec<(Rule, Result<Cases<'c>, String>)>);

/// Runs the detector of each of these rules once, if its cases are needed. An anomaly that the options leave out must not come back as an
/// impossible answer, so its cases may be.
pub fn detect<'c>(ctx: &'c Context<'c>, rules: &[Rule]) -> Detected<'c> {
    let needs_all = asks_specification(ctx) && !ctx.history.is_shrunk();
    let is_needed = |rule: &&Rule| needs_all || ctx.options.rules.looks_for(rule.entry.name);
    let rules = Vec::from_iter(
        rules.iter().filter(|rule| (rule.applies_to)(ctx.history)).filter(is_needed),
    );
    Detected(par::map(rules.len(), ctx.options.threads, |at| {
        (*rules[at], par::attempt(|| (rules[at].detect)(ctx)))
    }))
}

/// The judged cases of a history. An error is the message of a panic.
pub struct Judgements<'c> {
    /// The cases of each rule that ran, with the name of its anomaly.
    pub of_rules: Vec<(&'static str, Result<Judged<'c>, String>)>,
    /// The impossible answers on the topic-partitions that these rules do not accuse.
    pub impossible: Option<Result<Judged<'c>, String>>,
}

/// Judges all cases, and asks the specification about the topic-partitions that they do not accuse.
pub fn all<'c>(ctx: &'c Context<'c>, Detected(detected): Detected<'c>) -> Judgements<'c> {
    let grounds = par::map(detected.len(), ctx.options.threads, |at| {
        let (rule, cases) = &detected[at];
        let cases = cases.as_ref().map_err(Clone::clone)?;
        par::attempt(|| AllGrounds::of(ctx, rule, cases))
    });
    let known = detected
        .iter()
        .zip(&grounds)
        .filter_map(|((rule, _), all)| Some((rule, all.as_ref().ok()?)));
    let opinions = par::attempt(|| opinions(ctx, known));
    let of_rule = |rule, cases: Result<Cases<'c>, String>, grounds: Result<AllGrounds, String>| {
        let (cases, grounds, opinions) =
            (cases?, grounds?, opinions.as_ref().map_err(Clone::clone)?);
        par::attempt(|| judged(ctx, rule, cases, grounds, opinions))
    };
    let of_rules = detected.into_iter().zip(grounds);
    let of_rules = Vec::from_iter(
        of_rules.map(|((rule, cases), grounds)| (rule.entry.name, of_rule(rule, cases, grounds))),
    );
    let accused =
        of_rules.iter().flat_map(|(_, judged)| judged).flat_map(Judged::accused).collect();
    let impossible = asks_specification(ctx).then(|| {
        par::attempt(|| {
            let refutations = ctx.refutations(&accused);
            let cases = impossible_answer::cases(ctx, &refutations);
            let mut judged = of_search(ctx, impossible_answer::RULE, cases);
            judged
                .unsearched
                .extend(refutations.iter().filter_map(|(id, result)| Some((result.err()?, *id))));
            judged
        })
    });
    Judgements { of_rules, impossible }
}
