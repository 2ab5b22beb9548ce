//! How far the search of an audit has got.

use super::Audit;
use super::settings::Variable;
use super::written::WRITTEN;
use perjury_report::words::{count, counted};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What an audit has tried of all that it can vary, and whether it still meets new behaviour.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ScorecardSearch")]
pub struct Progress {
    /// All of this in two sentences.
    pub summary: String,
    /// The rounds, in each of which workloads ran side by side.
    pub rounds: u64,
    /// On how many clusters they were planned.
    pub clusters: u64,
    /// The faults, the written schedules, and each setting that it may draw here.
    pub choices: Vec<Choice>,
    /// How many kinds of log lines and pairs of operation and error it had seen by the end of each step.
    pub behaviours: Vec<u64>,
    /// The length of a step, in milliseconds.
    pub step_ms: u64,
}

/// Something that an audit varies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ScorecardChoice")]
pub struct Choice {
    /// `faults`, `written schedules`, or the name of a setting.
    pub name: String,
    /// The values that were tried, besides a setting's default.
    pub tried: Vec<String>,
    /// Those that were not.
    pub untried: Vec<String>,
}

impl Choice {
    fn of<'a>(
        name: &str,
        all: impl Iterator<Item = &'a str>,
        was_tried: impl Fn(&str) -> bool,
    ) -> Choice {
        let (tried, untried) = all.map(str::to_owned).partition(|one: &String| was_tried(one));
        Choice { name: name.to_owned(), tried, untried }
    }
}

/// "3 of 8".
fn share(choices: &[Choice]) -> String {
    let sum = |size: fn(&Choice) -> usize| count(choices.iter().map(size).sum::<usize>() as u64);
    format!("{} of {}", sum(|one| one.tried.len()), sum(|one| one.tried.len() + one.untried.len()))
}

/// Those of these settings that an audit may draw, with the values that its finished runs had.
fn settings(audit: &Audit, variables: &[&Variable]) -> Vec<Choice> {
    let (mut choices, ended) =
        (Vec::new(), || audit.outcomes().filter(|(turn, _)| turn.meets_faults()));
    // The files that a plan names may be gone by now, and then no change of it resolves.
    let bases = Vec::from_iter(audit.bases.iter().map(|base| (base, base.changed(|_| ()).is_ok())));
    for one in variables {
        let is_drawn_for = |(base, resolves): &(&perjury_run::RunPlan, bool)| {
            one.is_open(audit, base)
                && (!resolves || one.draw.values.iter().any(|value| one.set(base, value).is_ok()))
        };
        if !bases.iter().any(is_drawn_for) {
            continue;
        }
        let was_tried = |value: &str| {
            ended().any(|(turn, outcome)| {
                outcome.operations > 0 && turn.drawn.get(&one.name).is_some_and(|own| own == value)
            })
        };
        choices.push(Choice::of(&one.name, one.draw.values.iter().copied(), was_tried));
    }
    choices
}

impl Progress {
    /// Nothing before the first round has ended, and for audits of releases that had no rounds.
    pub(super) fn of(audit: &Audit, variables: &[&Variable]) -> Option<Progress> {
        let (survey, ended) =
            (audit.survey.as_ref()?, || audit.outcomes().filter(|(turn, _)| turn.meets_faults()));
        let rounds =
            BTreeSet::from_iter(ended().filter_map(|(turn, _)| Some((turn.round?, turn.after))));
        rounds.first()?;
        let is_found = audit.bases.iter().any(|base| base.cluster.outlives_runs());
        let clusters = if is_found {
            1
        } else {
            rounds.iter().filter(|(_, after)| *after == 0).count() as u64
        };
        let loses_power = audit.bases.iter().any(super::threats::tolerates_power_loss);
        let is_kafka = audit.starts_kafka()
            && audit.bases.iter().all(|base| base.cluster.upgrade_to.is_none());
        let later = super::later::faults().filter(|_| is_kafka);
        let faults = survey.possible.iter().copied().chain(later).filter(|one| {
            audit.draws(*one) && (loses_power || *one != perjury_worker::plan::FaultType::LoseTail)
        });
        let written = WRITTEN
            .iter()
            .filter(|one| is_kafka || !one.alone)
            .filter(|one| audit.bases.iter().any(|base| base.worker.workload == one.workload));
        let mut choices = vec![
            Choice::of("faults", faults.map(|one| one.as_str()), |kind| {
                ended().any(|(_, one)| one.faults.iter().any(|own| own == kind))
            }),
            Choice::of("written schedules", written.map(|one| one.bug.as_str()), |bug| {
                WRITTEN.iter().any(|one| one.bug == bug && one.witnessed_runs(audit) > 0)
            }),
        ];
        choices.extend(settings(audit, variables));
        let behaviours = audit.behaviour.so_far();
        let all = behaviours.last().copied().unwrap_or(0);
        let late = all
            - behaviours.get((behaviours.len() * 3 / 4).saturating_sub(1)).copied().unwrap_or(0);
        let summary = format!(
            "{} on {} tried {} kinds of faults, {} written schedules and {} values of settings. Of {} of log lines and errors, {} first appeared in the last quarter of the audit.",
            counted(rounds.len() as u64, "round", "rounds"),
            counted(clusters, "cluster", "clusters"),
            share(&choices[..1]),
            share(&choices[1..2]),
            share(&choices[2..]),
            counted(all, "kind", "kinds"),
            count(late),
        );
        Some(Progress {
            summary,
            rounds: rounds.len() as u64,
            clusters,
            choices,
            behaviours,
            step_ms: audit.step_ms(),
        })
    }
}
