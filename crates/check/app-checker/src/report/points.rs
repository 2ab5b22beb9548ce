//! The crash points of a report: which were reached, and what each did.

use super::{Facts, Judged};
use crate::outcome::Harm;
use crate::point::Point;
use crate::sweep::Sweep;
use crate::trial::Trial;
use perjury_report::report::{FaultReport, ReasonDetail, Report, Sentence, Verdict};
use perjury_report::words;
use std::collections::BTreeMap;

/// The planned crash points, each once and with its trials. A point has several if one was repeated.
pub(super) fn by_point(sweep: &Sweep) -> Vec<(&Point, Vec<&Trial>)> {
    let planned = sweep.planned.iter().flat_map(|(_, points)| points);
    let mut trials: BTreeMap<&Point, Vec<&Trial>> =
        planned.clone().map(|p| (p, Vec::new())).collect();
    for trial in sweep.trials.values() {
        if let Some(own) = trial.point.as_ref().and_then(|point| trials.get_mut(point)) {
            own.push(trial);
        }
    }
    planned.filter_map(|point| Some((point, trials.remove(point)?))).collect()
}

pub(super) fn tell(facts: &Facts<'_>, sweep: &Sweep, report: &mut Report) {
    let judged: BTreeMap<u32, &Judged<'_>> =
        facts.judged.iter().map(|one| (one.trial.number, one)).collect();
    let verdict = |one: &Judged<'_>| one.outcome.verdict(facts.app, one.trial);
    let mut harmful = Vec::new();
    let is_broken = facts.judged.iter().any(|one| verdict(one) == Verdict::Invalid);
    let points = by_point(sweep);
    for (point, trials) in &points {
        let own = || trials.iter().filter_map(|trial| judged.get(&trial.number).copied());
        // One violation is proof, and one trial that was decided settles those that were not.
        let with = |wanted| own().find(|one| verdict(one) == wanted);
        let told =
            with(Verdict::Invalid).or_else(|| with(Verdict::Valid)).or_else(|| own().next_back());
        let own_verdict = told.map_or(Verdict::Unknown, verdict);
        report.analyses.insert(point.to_string(), own_verdict);
        let doubt =
            told.map_or_else(|| Some(untried()), |one| one.outcome.doubt(facts.app, one.trial));
        let doubt = doubt.filter(|_| own_verdict == Verdict::Unknown);
        harmful.extend(told.into_iter().flat_map(|one| one.outcome.violations(facts.app)));
        report.availability.faults.push(row(point, told, doubt.as_ref()));
        let named = |ReasonDetail { code, message }| ReasonDetail {
            code,
            message: format!("The crash point {point} is undecided. {message}"),
        };
        // After a violation, trials are left out on purpose.
        let is_left_out = is_broken && told.is_none_or(|one| one.outcome.has_stall);
        let doubt = doubt.filter(|_| !is_left_out);
        report
            .reason_details
            .extend(doubt.map(|doubt| if told.is_some() { named(doubt) } else { doubt }));
    }
    if points.is_empty() {
        if is_broken {
            let text = "No crash point was tried, since the damage needs no fault.".into();
            return report.story.push(Sentence { text, ops: Vec::new() });
        }
        report.reason_details.push(untried());
    }
    let coverage = &mut report.coverage;
    coverage.faults_injected = points.len() as u64;
    coverage.faults_witnessed =
        report.availability.faults.iter().filter(|f| f.witnessed).count() as u64;
    coverage.final_read =
        if report.reason_details.is_empty() { "completed" } else { "incomplete" }.into();
    let planned = words::counted(coverage.faults_injected, "crash point", "crash points");
    let mut text = format!("{} of {planned} reached", coverage.faults_witnessed);
    for harm in Harm::ALL.into_iter().filter(|harm| harmful.contains(harm)) {
        let (n, (verb, what)) =
            (harmful.iter().filter(|one| **one == harm).count(), harm.words().present);
        text.push_str(&format!(", {n} {verb}{} {what}", if n == 1 { "s" } else { "" }));
    }
    report.story.push(Sentence { text: text + ".", ops: Vec::new() });
}

fn untried() -> ReasonDetail {
    ReasonDetail { code: "unfinished".into(), message: "Not every crash point was tried.".into() }
}

fn row(point: &Point, told: Option<&Judged<'_>>, doubt: Option<&ReasonDetail>) -> FaultReport {
    let damage =
        told.into_iter().flat_map(|one| Harm::ALL.map(|harm| (one.outcome.count(harm), harm)));
    let damage: Vec<String> = damage
        .filter(|(n, _)| *n > 0)
        .map(|(n, harm)| match harm {
            Harm::Stalled => harm.words().label.to_owned(),
            _ => format!("{} {}", words::count(n), harm.words().label),
        })
        .collect();
    let result = match doubt {
        _ if told.is_none() => "Not tried.".to_owned(),
        Some(doubt) => doubt.message.clone(),
        None if damage.is_empty() => "No damage.".to_owned(),
        None => format!("{}.", words::capital(&words::list(&damage))),
    };
    let trial = told.map(|one| one.trial);
    FaultReport {
        fault: trial.map_or(0, |trial| trial.number.into()),
        f: point.to_string(),
        target: Some(point.told()),
        nodes: Vec::new(),
        key: None,
        start: trial.map(|trial| trial.began),
        end: trial.and_then(|trial| trial.end.as_ref()).map(|((_, time), _)| *time),
        witnessed: trial.is_some_and(|trial| trial.is_reached()),
        why: Some(result),
        election_ms: None,
        first_ok_send_after_ms: None,
        longest_gap_ms: None,
    }
}
