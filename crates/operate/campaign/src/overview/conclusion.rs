//! What the runs of a campaign add up to, in one sentence.

use super::{Facts, findings};
use crate::audit::Scorecard;
use crate::campaign::{Campaign, CampaignRun, CampaignState};
use perjury_checker::ledger::Tone;
use perjury_store::LedgerSum;
use std::collections::BTreeSet;

/// The most findings that the sentence names.
const NAMED_MAX: usize = 3;

/// The sentence and its tone. `ledger` is the sum over the campaign's runs.
pub(super) fn of(campaign: &Campaign, facts: &Facts, ledger: &LedgerSum) -> (String, Tone) {
    if let Some(card) = Scorecard::of(campaign) {
        return (card.answer, card.tone);
    }
    if let Some(result) = crate::shrink::ShrinkResult::of(campaign) {
        return (
            format!("{}.", result.conclusion),
            result.best.map_or(Tone::Unknown, |_| Tone::Bad),
        );
    }
    if let Some(problem) = &campaign.problem {
        return (problem.clone(), Tone::Unknown);
    }
    let (counts, missing) = (campaign.counts(), campaign.missing_shards());
    let [invalid, valid, unknown] =
        [counts.invalid, counts.valid, counts.unknown].map(|n| n as u64);
    let judged = invalid + valid;
    let is_over = campaign.state.is_over();
    let damage = damage(ledger);
    let tone = match (invalid, &damage) {
        (1.., _) => Tone::Bad,
        (_, Some(_)) => Tone::Warning,
        _ if valid == 0 || unknown > 0 || missing.is_some() => Tone::Unknown,
        _ => Tone::Good,
    };
    let mut made = campaign.runs.iter().filter_map(|run| run.run.as_ref()).peekable();
    let none_started = made.peek().is_some()
        && made.all(|id| facts.get(id).is_some_and(|run| run.record.problem.is_some()));
    let mut text = match (invalid, valid) {
        (0, 0) if is_over && none_started => "No run could start, so nothing was tested".to_owned(),
        (0, 0) if is_over => "No run was conclusive".to_owned(),
        (0, 0) => "No run has been conclusive yet".to_owned(),
        (0, _) => format!("No promise was broken in {}", counted(valid, "run")),
        _ => format!(
            "{} of {} broke a promise{}",
            grouped(invalid),
            counted(judged, "run"),
            broken(campaign, facts)
        ),
    };
    // Only the ledgers of all runs, without a gap, show that nothing is missing.
    let is_whole = ledger.runs == judged + unknown && ledger.records.undetermined == 0;
    let acknowledged = ledger.records.acknowledged;
    match damage {
        Some(damage) if invalid == 0 => text += &format!(", but {damage}"),
        Some(damage) => text += &format!("; {damage}"),
        None if is_whole && acknowledged > 0 && judged > 0 => {
            let records = counted(acknowledged, "acknowledged record");
            let joint = if invalid == 0 { ", and" } else { ";" };
            text += &format!("{joint} nothing was lost or duplicated among {records}");
        }
        None => {}
    }
    let open = (counts.queued + counts.running) as u64;
    let cancelled = counts.cancelled as u64;
    let unchecked = (counts.total as u64).saturating_sub(judged + unknown + open + cancelled);
    for (n, one, many) in [
        (if judged > 0 { unknown } else { 0 }, "was inconclusive", "were inconclusive"),
        (unchecked, "has no report", "have no report"),
        match campaign.state {
            CampaignState::Cancelled => (cancelled, "was cancelled", "were cancelled"),
            _ => (cancelled, "was not needed", "were not needed"),
        },
        (open, "is still to come", "are still to come"),
    ] {
        if n > 0 {
            text += &format!("; {} {}", counted(n, "run"), if n == 1 { one } else { many });
        }
    }
    (Vec::from_iter(missing.into_iter().chain([text + "."])).join(" "), tone)
}

/// The findings of the invalid runs, and their setting if they share one that other runs lack.
fn broken(campaign: &Campaign, facts: &Facts) -> String {
    let invalid = || campaign.runs.iter().filter(|r| r.verdict.as_deref() == Some("invalid"));
    let names: BTreeSet<&str> = invalid().flat_map(|run| findings(run, facts)).collect();
    let named = names.iter().take(NAMED_MAX).copied().collect::<Vec<_>>().join(", ");
    let mut text = match names.len() {
        0 => String::new(),
        1..=NAMED_MAX => format!(" ({named})"),
        n => format!(" ({named} and {} more)", n - NAMED_MAX),
    };
    let settings: BTreeSet<&str> = invalid().map(CampaignRun::setting).collect();
    let is_other = |run: &CampaignRun| run.verdict.is_some() && !settings.contains(run.setting());
    if let Some(only) = settings.first().filter(|_| settings.len() == 1)
        && campaign.runs.iter().any(is_other)
    {
        text += &format!(", only with {only}");
    }
    text
}

/// What was lost and duplicated, if anything was.
fn damage(ledger: &LedgerSum) -> Option<String> {
    let told = |runs: u64, verb: &str, records: u64| {
        let (runs, what) = (counted(runs, "run"), counted(records, "acknowledged record"));
        (records > 0).then(|| format!("{runs} {verb} {what}"))
    };
    let lost = told(ledger.runs_with_loss, "lost", ledger.records.lost);
    let twice = told(ledger.runs_with_duplicates, "duplicated", ledger.records.duplicated);
    lost.into_iter().chain(twice).reduce(|lost, twice| format!("{lost} and {twice}"))
}

fn counted(n: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(n), if n == 1 { "" } else { "s" })
}

fn grouped(n: u64) -> String {
    if n < 1000 { n.to_string() } else { format!("{},{:03}", grouped(n / 1000), n % 1000) }
}
