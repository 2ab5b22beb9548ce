//! Assembles the report of an application.

mod damage;
mod gaps;
mod harm;
mod ledger;
mod points;

use crate::entry::{Application, Part};
use crate::expected::Expected;
use crate::outcome::{Harm, Outcome};
use crate::sweep::Sweep;
use crate::trial::Trial;
use crate::wire::{Wire, suspicions};
use perjury_history::History;
use perjury_history::wire::Request;
use perjury_report::catalogue::Rules;
use perjury_report::catalogue::applications::MODEL;
use perjury_report::ledger::DamagedRecord;
use perjury_report::report::{ReasonDetail, Report, Sentence, Verdict};
use perjury_report::{phrases, words};
use std::collections::BTreeSet;

/// A trial that has ended, with what became of its input.
struct Judged<'t> {
    trial: &'t Trial,
    outcome: Outcome,
}

/// What every part of the report is made from.
struct Facts<'t> {
    app: &'t Application,
    expected: &'t Expected,
    rehearsal: &'t Trial,
    /// The rehearsals, then the trials in the order of their crash points.
    judged: Vec<Judged<'t>>,
    /// Whether any trial has a commit.
    has_commits: bool,
    /// Whether none has, and yet a process has resumed within its input.
    has_own_position: bool,
}

/// Checks the history of an application; `None` for any other history.
pub fn check(history: &History, rules: &Rules, examples_max: usize) -> Option<Report> {
    let app = Application::of(&history.header)?;
    let sweep = Sweep::read(history);
    let mut report = Report::blank(MODEL, history.operations(), history.len() as u64);
    report.contract.name = words::list(&Vec::from_iter(&app.promises));
    report.notes.extend(rules.note());
    let unreadable = sweep.unreadable.map(|row| ReasonDetail {
        code: "unknown-function".into(),
        message: format!("Event {row} is not one that this version knows of applications."),
    });
    match unreadable.map_or_else(|| sweep.expected(&app), Err) {
        Err(reason) => {
            report.reason_details.push(reason);
            conclude(&mut report, rules);
        }
        Ok(expected) => {
            let facts = Facts::new(&app, &expected, &sweep, rules);
            facts.tell_rehearsal(&mut report);
            report.reason_details.extend(gaps::without_commit(&facts));
            points::tell(&facts, &sweep, &mut report);
            damage::tell(&facts, examples_max, &mut report);
            conclude(&mut report, rules);
            gaps::tell(&facts, &mut report);
        }
    }
    Some(report)
}

/// The rows of the trial by which the report tells of an anomaly, and of the rehearsals; `None` for any other history.
pub fn rows_showing(history: &History, rules: &Rules, anomaly: &str) -> Option<Vec<usize>> {
    let (app, sweep) = (Application::of(&history.header)?, Sweep::read(history));
    let expected = sweep.expected(&app).ok()?;
    let trial = damage::trial_showing(&Facts::new(&app, &expected, &sweep, rules), anomaly)?;
    Some(sweep.rows_of(history, trial))
}

/// The records that an application lost or repeated in each trial; `None` for any other history.
pub fn damage_of_application(history: &History, rules: &Rules) -> Option<Vec<DamagedRecord>> {
    let (app, sweep) = (Application::of(&history.header)?, Sweep::read(history));
    let mut all = Vec::new();
    let Ok(expected) = sweep.expected(&app) else { return Some(all) };
    for Judged { trial, outcome } in Facts::new(&app, &expected, &sweep, rules).judged {
        let lost = outcome.lost.into_iter().map(|input| (true, input));
        for (is_lost, input) in lost.chain(outcome.repeated.into_iter().map(|input| (false, input)))
        {
            let mut record = DamagedRecord::new(
                is_lost,
                input.partition,
                Some(input.offset),
                input.id.to_string(),
            );
            record.crash_point = trial.point.as_ref().map(ToString::to_string);
            all.push(record);
        }
    }
    Some(all)
}

impl<'t> Facts<'t> {
    fn new(app: &'t Application, expected: &'t Expected, sweep: &'t Sweep, rules: &Rules) -> Self {
        let rehearsals = sweep.rehearsals();
        let trials = points::by_point(sweep).into_iter().flat_map(|(_, trials)| trials);
        let judge = |trial: &'t Trial| {
            let mut outcome = Outcome::of(expected, trial, trial.ended()?);
            damage::keep_asked(&mut outcome, app, rules);
            Some(Judged { trial, outcome })
        };
        let judged: Vec<_> = rehearsals.iter().copied().chain(trials).filter_map(judge).collect();
        let has_commits =
            judged.iter().any(|one| Wire { app, trial: one.trial }.commits().next().is_some());
        let has_moved = |request: &Request| matches!(request, Request::Fetch { offsets } if offsets.values().any(|offset| *offset > 0));
        let has_own_position =
            !has_commits && judged.iter().any(|one| one.trial.requests().any(has_moved));
        Facts { app, expected, rehearsal: rehearsals[0], judged, has_commits, has_own_position }
    }

    fn tell_rehearsal(&self, report: &mut Report) {
        let inputs = &self.rehearsal.inputs;
        let effects: u64 = inputs.iter().map(|input| self.expected.counts.total(input.id)).sum();
        let filtered =
            inputs.iter().filter(|input| effects > 0 && self.expected.total(input.id) == 0).count();
        let clients = self.rehearsal.requests().filter_map(|request| match request {
            Request::ApiVersions { client } if !client.is_empty() => Some(words::value(client)),
            _ => None,
        });
        let clients = Vec::from_iter(clients.collect::<BTreeSet<_>>());
        let text = format!(
            "Without faults, the application{} wrote {} for {}{}.",
            if clients.is_empty() {
                String::new()
            } else {
                format!(" ({})", words::list_some(&clients, 3))
            },
            match effects {
                0 => words::counted(self.expected.state.len() as u64, "row", "rows"),
                _ => words::counted(effects, "output", "outputs"),
            },
            words::counted(inputs.len() as u64, "input", "inputs"),
            if filtered == 0 { String::new() } else { format!(", and filtered {filtered}") },
        );
        report.story.push(Sentence { text, ops: Vec::new() });
        report.notes.extend(suspicions(self.app, self.rehearsal, self.expected));
        let rehearsal = self.judged.first();
        let both = self.judged.iter().filter(|one| one.trial.point.is_none());
        let verdict = both.map(|one| one.outcome.verdict(self.app, one.trial)).max();
        report.analyses.extend(verdict.map(|verdict| ("rehearsal".to_owned(), verdict)));
        report
            .reason_details
            .extend(rehearsal.and_then(|one| one.outcome.doubt(self.app, one.trial)));
    }

    /// Whether the trials could show this damage at all.
    fn can_show(&self, harm: Harm) -> bool {
        match harm {
            Harm::Aborted => self.rehearsal.others.iter().any(|input| input.part == Part::Aborted),
            Harm::Stalled => true,
            Harm::State => !self.app.state.is_empty(),
            Harm::Altered => !self.expected.compared.is_empty(),
            Harm::Lost | Harm::Repeated | Harm::Reordered => !self.app.effects.is_empty(),
        }
    }
}

fn conclude(report: &mut Report, rules: &Rules) {
    let mut codes = BTreeSet::new();
    report.reason_details.retain(|reason| codes.insert(reason.code.clone()));
    report.reasons = report.reason_details.iter().map(|reason| reason.code.clone()).collect();
    report.worst_first = report.by_severity().into_iter().map(|(name, _)| name.into()).collect();
    let is_broken = report.violations().next().is_some();
    let (verdict, said) = match report.reason_details.first() {
        _ if is_broken => (Verdict::Invalid, report.headline.clone()),
        Some(reason) => {
            let first = reason.message.split_inclusive(". ").next().unwrap_or_default();
            (Verdict::Unknown, first.trim_end().trim_end_matches('.').to_owned())
        }
        None => {
            let points =
                words::counted(report.coverage.faults_witnessed, "crash point", "crash points");
            let kept = format!("your application kept {} at {points}", report.contract.name);
            let unchecked = rules.note().map(|note| note.trim_end_matches('.').to_owned());
            (Verdict::Valid, unchecked.unwrap_or(kept))
        }
    };
    report.verdict = verdict;
    report.headline = format!("{} · {said}", verdict.as_str().to_uppercase());
    if let Some((answer, ledger)) = report.answer.as_mut().zip(report.ledger.as_ref()) {
        answer.tone = phrases::tone(verdict, &ledger.fates);
    }
}
