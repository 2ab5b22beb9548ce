//! Shrinks the experiment behind a finding: runs it again with less and less, and then counts how often the rest shows it.
//!
//! A run takes up to a minute and may miss a finding by chance, so plain delta debugging would take hours. The search begins with the
//! faults that the proof names, tries the largest cuts first, and keeps time for the count.

mod change;
mod faults;
mod settings;
#[cfg(test)]
mod tests;

use self::change::{Change, FEW_FAULTS};
use crate::campaign::{Campaign, RunState};
use crate::matrix::Resolved;
use crate::search::{Ended, Execution, Search};
use perjury_checker::{Judgement, Report};
use perjury_report::finding::Finding;
use perjury_report::words;
use perjury_run::{Promise, RunPlan, Span};
use perjury_store::{Provenance, Purpose, RunDir};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::time::Duration;

const TIME_LIMIT_MS: u64 = 600_000;
/// How often the result is repeated. The runs that led to it do not count, since they were chosen for showing it.
const REPEATS: usize = 5;
/// With this many misses among them, a larger experiment is the better result.
const MISSES_MAX: usize = 2;
/// If the time limit has room for this many runs, a cut has to hold twice.
const AMPLE_RUNS: u64 = 20;
/// How often in a row a cut has to hold that leaves a race fewer chances.
const LOOKS_AT_ODDS: u32 = 4;

/// The table `[shrink]` of a plan file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ShrinkPlan {
    /// The finding, by its signature or by an anomaly that it explains [default: the worst one].
    pub finding: Option<String>,
    /// How long all runs may take together [default: 10m].
    pub time_limit: Option<Span>,
}

/// What makes a finding the same in another run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sought {
    /// Its signature.
    pub signature: String,
    judgement: Judgement,
    /// The promises that its leading anomaly broke.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    promises: Vec<Promise>,
}

impl Sought {
    /// The finding of a report with this signature or anomaly, or else its worst.
    ///
    /// # Errors
    /// A sentence that names the findings that it has.
    pub fn in_report(report: &Report, name: Option<&str>) -> Result<Sought, String> {
        let all = || report.findings.iter();
        let found = all()
            .find(|one| name.is_none_or(|name| one.signature == name))
            .or_else(|| all().find(|one| name.is_some_and(|name| one.is_about(name))));
        match (found, name) {
            (Some(one), _) => {
                let broken = report.promises.iter().filter(|(_, result)| {
                    let mut own = result.breaches().iter().filter(|it| it.finding == one.signature);
                    own.any(|breach| breach.anomaly == one.anomaly)
                });
                let promises = broken.map(|(promise, _)| promise).collect();
                Ok(Sought { signature: one.signature.clone(), judgement: one.judgement, promises })
            }
            (None, Some(name)) if !report.findings.is_empty() => Err(format!(
                "the run has no finding {name:?}; it has {}",
                words::list(&Vec::from_iter(all().map(|one| &one.signature)))
            )),
            (None, _) => Err("the run has no finding".to_owned()),
        }
    }

    /// The first promise that it broke and that this report does not say was kept. Its absence from the report then means little.
    #[must_use]
    pub fn unkept_in(&self, report: &Report) -> Option<Promise> {
        self.promises.iter().copied().find(|promise| !report.promises[*promise].is_kept())
    }

    /// It, if this report has it.
    #[must_use]
    pub fn among<'r>(&self, report: &'r Report) -> Option<&'r Finding> {
        report
            .findings
            .iter()
            .find(|one| one.signature == self.signature && one.judgement == self.judgement)
    }
}

/// One run of the search.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Trial {
    change: Change,
    /// Its number among the runs that try this change, from 1.
    look: u32,
    faults: usize,
    showed: Option<bool>,
    /// Whether this change may leave the finding fewer chances.
    lowers_odds: bool,
    took_ms: u64,
    command: Option<String>,
}

/// The state of the search. Its trials are the runs of its campaign.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Shrink {
    /// The run that is shrunk.
    run: String,
    sought: Sought,
    time_limit_ms: u64,
    /// Whether the finding's proof names faults.
    needs_faults: bool,
    /// What is still to be tried.
    open: VecDeque<Change>,
    trials: Vec<Trial>,
    /// The trials whose plans were kept, the smallest last.
    kept: Vec<usize>,
    /// The trial with which the count of the last of them began.
    counted_from: Option<usize>,
}

impl ShrinkPlan {
    /// The plan file that shrinks this run.
    #[must_use]
    pub fn file(&self, run: &perjury_store::RunId) -> String {
        let name = String::from_iter(run.name().trim_end_matches("-shrink").chars().take(70));
        format!(
            "name = \"{name}-shrink\"\nreplay = \"{run}\"\n\n[shrink]\n{}",
            toml::to_string(self).unwrap_or_default()
        )
    }

    /// The first run of the search, which carries its state.
    pub(crate) fn begin(&self, dir: &RunDir, plan: &RunPlan) -> Result<Resolved, String> {
        let why_not = match () {
            () if plan.application.is_some() => {
                Some("is the run of an application: `perjury replay --at POINT` repeats one crash")
            }
            () if plan.watch.is_some() => {
                Some("is a watch, which injects nothing that could be repeated")
            }
            () if plan.scenario.is_some() => {
                Some("follows fixed steps and no schedule: `perjury replay` repeats them")
            }
            () => None,
        };
        why_not.map_or(Ok(()), |why| Err(format!("{} {why}", dir.id())))?;
        let report = dir.report::<Report>().ok().flatten();
        let report = report.ok_or_else(|| {
            format!("{} has no readable report: `perjury check --save` writes one", dir.id())
        })?;
        let mut shrink = self.of(dir.id().to_string(), plan, &report)?;
        let mut first = shrink
            .next_trial(std::slice::from_ref(plan))
            .ok_or("the time limit leaves no room for a run")?;
        first.search.shrink = Some(Box::new(shrink));
        Ok(first)
    }

    fn of(&self, run: String, plan: &RunPlan, report: &Report) -> Result<Shrink, String> {
        let sought = Sought::in_report(report, self.finding.as_deref())?;
        let finding = sought.among(report).ok_or("the run has no finding")?;
        Ok(Shrink {
            run,
            time_limit_ms: self.time_limit.map_or(TIME_LIMIT_MS, Span::millis),
            needs_faults: !faults::in_proof(report, finding).is_empty(),
            open: faults::guesses(plan, report, finding).into_iter().map(Change::Begin).collect(),
            sought,
            trials: Vec::new(),
            kept: Vec::new(),
            counted_from: None,
        })
    }
}

impl Search for Shrink {
    /// A trial that was cut short counts only if it shows the finding.
    fn learn(&mut self, ended: Ended<'_>) {
        let Some(&index) = ended.indices.last() else { return };
        let (Some(trial), Some(dir)) = (self.trials.last_mut(), ended.dir(index)) else { return };
        let (run, report) = (&ended.runs[index], dir.report::<Report>().ok().flatten());
        let showed = report.is_some_and(|report| self.sought.among(&report).is_some());
        trial.showed = (showed || run.state == RunState::Done).then_some(showed);
        trial.took_ms = ended.took.map_or(run.expected_ms, |took| Span(took).millis());
        let mut header = dir.header().ok().flatten().unwrap_or_default();
        // Everybody who may see campaigns sees the command.
        perjury_privacy::Filter::for_team(&header, &header["plan"]).plan(&mut header["plan"]);
        trial.command = header["plan"]["command"]
            .as_str()
            .filter(|text| !text.contains(perjury_privacy::LEFT_OUT))
            .map(str::to_owned);
    }

    fn next(&mut self, earlier: &[RunPlan]) -> Vec<Resolved> {
        Vec::from_iter(self.next_trial(earlier))
    }

    fn execution(&self) -> Execution {
        Execution { patience: Some(self.time_left()), ..Execution::default() }
    }

    fn label(&self, _run: usize, provenance: &mut Provenance) {
        (provenance.purpose, provenance.replay_of) = (Purpose::Shrink, Some(self.run.clone()));
    }
}

impl Shrink {
    /// How long it may take in all.
    #[must_use]
    pub fn time_limit(&self) -> Duration {
        Duration::from_millis(self.time_limit_ms)
    }

    /// How much of that its finished runs have left.
    #[must_use]
    pub fn time_left(&self) -> Duration {
        Duration::from_millis(self.left_ms())
    }

    /// Whether there is more that it could try.
    #[must_use]
    pub fn has_more(&self) -> bool {
        !self.open.is_empty()
    }

    pub(crate) fn left_ms(&self) -> u64 {
        self.time_limit_ms.saturating_sub(self.trials.iter().map(|one| one.took_ms).sum())
    }

    /// The next run after those with these plans, unless the search is over.
    fn next_trial(&mut self, plans: &[RunPlan]) -> Option<Resolved> {
        let second = self.weigh(plans);
        let look = second.as_ref().and(self.trials.last()).map_or(1, |last| last.look + 1);
        let (change, plan) = second.or_else(|| self.cut(plans)).or_else(|| self.repeat(plans))?;
        let summary = change.to_string();
        let faults = plan.worker.schedule.len();
        self.trials.push(Trial {
            lowers_odds: change.lowers_odds(&plan),
            change,
            look,
            faults,
            showed: None,
            took_ms: 0,
            command: None,
        });
        Some(Resolved::new(summary, plan))
    }

    /// Keeps or splits the last change, or returns it for another look.
    fn weigh(&mut self, plans: &[RunPlan]) -> Option<(Change, RunPlan)> {
        let (last, plan) =
            self.trials.last().zip(plans.last()).filter(|_| self.counted_from.is_none())?;
        let looks = if last.lowers_odds {
            LOOKS_AT_ODDS
        } else {
            1 + u32::from(last.took_ms.saturating_mul(AMPLE_RUNS) <= self.time_limit_ms)
        };
        if last.showed != Some(true) && last.look > 1 && last.lowers_odds {
            // It needs luck, so fewer faults, clients or seconds would too.
            self.open.retain(|one| matches!(one, Change::WithoutSettings(_)));
            self.open.extend(
                last.change
                    .halves()
                    .into_iter()
                    .filter(|one| matches!(one, Change::WithoutSettings(_))),
            );
        } else if last.showed != Some(true) {
            self.open.extend(last.change.halves());
            // A cluster that does not form will not with more faults either.
            self.open.retain(|_| last.showed.is_some() || !self.kept.is_empty());
        } else if self.kept.is_empty() {
            self.open = Change::all(plan, self.needs_faults).into();
            self.kept.push(self.trials.len() - 1);
        } else if last.look < looks {
            return self.has_time_to_cut().then(|| (last.change.clone(), plan.clone()));
        } else {
            self.open.extend(last.change.sequel());
            self.kept.push(self.trials.len() - 1);
        }
        None
    }

    /// How long so many runs of this trial's plan may take.
    fn cost_ms(&self, trial: usize, runs: usize) -> u64 {
        self.trials.get(trial).map_or(0, |one| one.took_ms.saturating_mul(runs as u64) / 10 * 11)
    }

    /// The count needs the rest. A third of the time limit is kept for it if that has room for a second count.
    fn has_time_to_cut(&self) -> bool {
        let third = self.time_limit_ms / 3;
        let reserve = self.kept.last().map_or(0, |best| {
            // Dozens of faults are no result, however often they repeat.
            let runs = if self.trials[*best].faults > FEW_FAULTS { 2 } else { REPEATS + 1 };
            self.cost_ms(*best, runs).max(self.cost_ms(*best, 3 * REPEATS).min(third))
        });
        self.counted_from.is_none() && self.left_ms() > reserve
    }

    /// The most promising change that is still open, if there is time to try it.
    fn cut(&mut self, plans: &[RunPlan]) -> Option<(Change, RunPlan)> {
        let best = self.kept.last().copied();
        let from = plans.get(best.unwrap_or(0)).filter(|_| self.has_time_to_cut())?;
        loop {
            let (at, _) = self.open.iter().enumerate().min_by_key(|(_, one)| one.rank(from))?;
            let change = self.open.remove(at)?;
            let has_failed = |plan: &RunPlan| {
                plans
                    .iter()
                    .zip(&self.trials)
                    .any(|(other, trial)| other == plan && trial.showed != Some(true))
            };
            match change.applied_to(from) {
                Some(plan) if best.is_none() => return Some((change, plan)),
                Some(plan) if plan == *from => {}
                Some(plan) if !has_failed(&plan) => return Some((change, plan)),
                _ => self.open.extend(change.halves()),
            }
        }
    }

    /// The next run of the count. If the finding has become rare, the count begins anew with a larger plan.
    fn repeat(&mut self, plans: &[RunPlan]) -> Option<(Change, RunPlan)> {
        let (best, next) = (*self.kept.last()?, self.trials.len());
        let (from, plan) = (*self.counted_from.get_or_insert(next), plans.get(best)?);
        let (seen, of) = self.count();
        let is_rare = of - seen >= MISSES_MAX;
        let fits = |trial: usize| self.left_ms() > self.cost_ms(trial, REPEATS);
        let bold =
            self.kept.iter().position(|at| self.trials[*at].lowers_odds).filter(|_| seen < of);
        let stronger = Change::Stronger
            .applied_to(plan)
            .filter(|other| is_rare && bold.is_none() && fits(best) && !plans.contains(other));
        let keep = bold
            .or(is_rare.then_some(self.kept.len() / 2))
            .filter(|keep| *keep > 0 && fits(self.kept[keep - 1]));
        if let Some(stronger) = stronger {
            (*self.kept.last_mut()?, self.counted_from) = (next, Some(next));
            return Some((Change::Stronger, stronger));
        }
        if let Some(keep) = keep {
            self.kept.truncate(keep);
            self.counted_from = Some(next);
            return Some((Change::Back, plans.get(*self.kept.last()?)?.clone()));
        }
        (next - from < REPEATS && self.left_ms() > self.cost_ms(best, 1) / 2)
            .then(|| (Change::Nothing, plan.clone()))
    }

    /// How many runs of the count have shown the finding, and how many have ended.
    fn count(&self) -> (usize, usize) {
        let ended = || {
            self.trials
                .iter()
                .skip(self.counted_from.unwrap_or(usize::MAX))
                .filter_map(|one| one.showed)
        };
        (ended().filter(|showed| *showed).count(), ended().count())
    }
}

/// How far the experiment behind a finding has shrunk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ShrinkResult {
    /// The run that had the finding.
    pub run: String,
    /// Its signature.
    pub finding: String,
    /// Such as "1 fault, seen in 5 of 5".
    pub conclusion: String,
    /// The command that repeats the smallest experiment.
    pub command: Option<String>,
    /// A run of that experiment which shows the finding.
    pub best: Option<String>,
    /// How many of its repeats showed the finding.
    pub seen: usize,
    /// How many repeats there were.
    pub of: usize,
    /// All runs, in order.
    pub trials: Vec<ShrinkTrial>,
}

/// One run of a search for a smaller experiment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ShrinkTrial {
    /// The run, once it has begun.
    pub run: Option<String>,
    /// What it tried.
    pub change: String,
    /// How many faults its plan has.
    pub faults: usize,
    /// Whether it showed the finding; absent unless it has ended as planned.
    pub showed: Option<bool>,
}

impl ShrinkResult {
    /// That of a campaign, if it shrinks a run.
    #[must_use]
    pub fn of(campaign: &Campaign) -> Option<ShrinkResult> {
        let shrink = campaign.search.shrink.as_deref()?;
        let trials = Vec::from_iter(
            shrink
                .trials
                .iter()
                .zip(campaign.runs.iter().filter(|run| run.state != RunState::Cancelled))
                .map(|(one, run)| ShrinkTrial {
                    run: run.run.clone(),
                    change: one.change.to_string(),
                    faults: one.faults,
                    showed: one.showed,
                }),
        );
        let of_count = shrink.counted_from.map_or(0..0, |from| from..trials.len());
        let mut candidates =
            of_count.chain(shrink.kept.last().copied()).chain((0..trials.len()).rev());
        let best = candidates
            .find(|at| trials.get(*at).is_some_and(|one| one.showed == Some(true)))
            .and_then(|at| trials[at].run.clone());
        let (kept, (seen, of)) =
            (shrink.kept.last().and_then(|at| shrink.trials.get(*at)), shrink.count());
        let ended = trials.iter().filter(|one| one.showed.is_some()).count() as u64;
        let problem = campaign.runs.last().and_then(|run| run.problem.as_deref());
        let conclusion = match (kept.map(|one| faults_left(one.faults)), campaign.state.is_over()) {
            (Some(faults), true) if of > 0 => format!("{faults}, seen in {seen} of {of}"),
            (Some(faults), true) => format!("{faults}, seen but not repeated"),
            (Some(faults), false) if of > 0 => format!("{faults}, seen in {seen} of {of} so far"),
            (Some(faults), false) => format!("{faults} so far"),
            (None, true) if ended == 0 => format!(
                "No run came to its end: {}",
                problem.unwrap_or("the campaign was cancelled")
            ),
            (None, true) => format!(
                "The finding did not show again in {}",
                words::counted(ended, "run", "runs")
            ),
            (None, false) => "The finding has not shown again yet".to_owned(),
        };
        let replay =
            || Some(format!("perjury replay {}", trials.get(*shrink.kept.last()?)?.run.as_ref()?));
        let command = kept.and_then(|one| one.command.clone()).or_else(replay);
        Some(ShrinkResult {
            run: shrink.run.clone(),
            finding: shrink.sought.signature.clone(),
            conclusion,
            command,
            best,
            seen,
            of,
            trials,
        })
    }
}

/// How many faults a smaller experiment has, at the beginning of a sentence.
fn faults_left(count: usize) -> String {
    if count == 0 { "No fault".to_owned() } else { words::counted(count as u64, "fault", "faults") }
}
