//! Writes the examples of a report. This comes last, and only for the cases that are listed.

use crate::report::{Anomaly, Example, Judgement, Owner};
use crate::words;
use perjury_model::recovery::elections::ms;
use perjury_model::rows::FIGURES;
use perjury_rules::case::{Description, Lookup, NearFault, Particulars, SENT_TO};
use perjury_rules::context::Context;
use perjury_rules::judgement::judged::{Judged, Listed};
use perjury_rules::sentences::faults::FaultPhrases;
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// The entry of an anomaly in the report, without its examples.
pub(crate) fn anomaly(analysis: &str, judged: &Judged<'_>) -> Anomaly {
    // A violation needs one reason. Legal cases may each have another, which is given once.
    let shown = judged.whole.listed.iter().take(if judged.is_violated() { 1 } else { usize::MAX });
    let mut told = BTreeSet::new();
    let rules = shown.map(|one| judged.ruling(one.number).rule.as_str());
    Anomaly {
        count: judged.whole.count,
        violations: judged.whole.violations,
        judgement: judged.judgement(),
        rule: Vec::from_iter(rules.filter(|rule| told.insert(*rule))).join(" "),
        title: judged.rule.entry.title.into(),
        analysis: analysis.into(),
        examples: Vec::new(),
        places: judged.whole.places.clone(),
        harmless: false,
    }
}

/// The examples for these cases of an anomaly.
pub(crate) fn write(ctx: &Context<'_>, judged: &Judged<'_>, listed: &[Listed]) -> Vec<Example> {
    let example = |(one, sentence): (&Listed, String)| {
        let case = &one.description;
        let own = match &case.particulars {
            Particulars::Exception(signature) => Some(Owner::Finding(signature.clone())),
            _ => None,
        };
        Example {
            sentence,
            key: case.partition.clone(),
            offset: case.offset,
            value: case.value.clone(),
            ops: case.operations.iter().map(|row| *row as u64).collect(),
            fault: case.fault.as_ref().map(|near| near.fault.id),
            more: further_fields(ctx, case),
            logged: case.logged.clone(),
            finding: one.finding.clone().or(own),
        }
    };
    listed.iter().zip(sentences(ctx, judged, listed)).map(example).collect()
}

/// What these cases of an anomaly are, in words.
pub(crate) fn sentences(ctx: &Context<'_>, judged: &Judged<'_>, listed: &[Listed]) -> Vec<String> {
    let around = |one: &Listed| {
        let near = one.description.fault.as_ref().filter(|_| !one.is_fault_unrelated);
        near.map_or_else(String::new, |NearFault { fault, after }| {
            let side = if *after < 0 { "before" } else { "after" };
            format!(" ({} {side} {})", words::duration(*after), fault.phrase())
        })
    };
    let wanted = Vec::from_iter(listed.iter().map(|one| (one.number, around(one))));
    let all = listed.iter().zip(judged.cases.sentences(ctx, &wanted));
    all.map(|(one, sentence)| completed(ctx, judged, one, sentence)).collect()
}

/// The rule's sentence about a case, followed by why the case is no violation.
fn completed(ctx: &Context<'_>, judged: &Judged<'_>, one: &Listed, mut text: String) -> String {
    let (case, ruling) = (judged.cases.get(one.number), judged.ruling(one.number));
    let event = judged.excusing_event(one.number);
    if let Some(why) =
        event.and_then(|event| ctx.excused_by(event, case.scope(ctx, judged.rule.rests_on)))
    {
        text += &format!(" {why}");
    }
    let mut text = words::abridged(&text);
    // Beside violations, each other case says why it is not one.
    if judged.is_violated() && ruling.judgement != Judgement::Violation {
        text += &format!(" This case is {}: {}", ruling.judgement.as_str(), ruling.rule);
    }
    // A fault that was aimed at another topic-partition is named by what it did to this one.
    let near = one.description.fault.as_ref().zip(one.description.partition.as_deref());
    match near
        .and_then(|(near, key)| Some((near, perjury_causes::seen_from(ctx, key, &near.fault)?)))
    {
        Some((near, own)) => text.replace(&near.fault.phrase(), &own.phrase()),
        None => text,
    }
}

/// The fields that only the examples of some anomalies have.
fn further_fields(ctx: &Context<'_>, case: &Description) -> Map<String, Value> {
    let mut all = Map::new();
    let mut put = |name: &str, value: Value| drop(all.insert(name.to_owned(), value));
    if let Some(ns) = case.duration {
        put("ms", json!(ms(ns).unwrap_or(0)));
    }
    match &case.particulars {
        Particulars::None | Particulars::Exception(_) => {}
        Particulars::Copies(offsets) => put("offsets", json!(offsets)),
        Particulars::Rivals(values) => put("values", json!(values)),
        Particulars::Replaced(value) => put("found_instead", json!(value)),
        Particulars::Torn(lost) => {
            put("lost", lost.iter().map(|one| ctx.placed(one.key, one.slot, None)).collect())
        }
        Particulars::LastValue { record_key, is_tombstone, older_offset } => {
            put("record_key", json!(record_key));
            if *is_tombstone {
                put("tombstone", json!(true));
            }
            older_offset.inspect(|offset| put("older_offset", json!(offset)));
        }
        Particulars::Changed(part) => put("corrupt", json!(part)),
        Particulars::MeantFor(other) => put("corrupt", json!(format!("{SENT_TO}{other}"))),
        Particulars::Jump { delta, values, skipped } => {
            put("delta", json!(delta));
            put("values", json!(values));
            if !skipped.is_empty() {
                put("skipped", json!(skipped));
            }
        }
        Particulars::Overtook { value, offset } => {
            put("earlier", json!(value));
            put("earlier_offset", json!(offset));
        }
        Particulars::WentBack(figure) => put("figure", json!(FIGURES[*figure])),
        Particulars::Lookup(Lookup { asked, largest, told, .. }) => {
            put(if largest.is_some() { "largest" } else { "asked" }, json!(largest.or(*asked)));
            put("told", json!(told));
        }
        Particulars::StuckGroup(group) => put("group", json!(group)),
        Particulars::Unseen { count, values } => {
            put("unseen", json!(count));
            put("values", json!(values));
        }
        Particulars::Cycle(steps) => put("steps", json!(steps)),
        Particulars::Component { not, size } => {
            put("not", json!(not));
            put("size", json!(size));
        }
        Particulars::Exit { code, signal } => {
            put("exit_code", json!(code));
            put("signal", json!(signal));
        }
    }
    all
}
