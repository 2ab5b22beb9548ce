//! The runs of a calibration.

use super::cells::Cell;
use perjury_run::{Author, Clients, Clusters, Pair, RunPlan, Settings, Span};
use perjury_testbed::Bug;
use perjury_worker::driver::Library;
use perjury_worker::plan::Workload;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The offset of the seeds of clean runs, so that no two runs share one.
const CLEAN_SEEDS: u64 = 1_000_000;
/// The most runs in a calibration.
const TRIALS_MAX: usize = 20_000;
/// How long the final reads of a run may take, and the cluster to come back.
const PATIENCE: Span = Span::of_millis(20_000);

/// Which combinations of workload and fault are tested for each bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Scope {
    /// Only the most informative one.
    Quick,
    /// Each workload with each fault that can show it.
    Full,
}

/// What to calibrate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Design {
    /// Which cells of a bug are tried.
    pub scope: Scope,
    /// The bugs.
    pub bugs: Vec<Bug>,
    /// The workloads.
    pub workloads: Vec<String>,
    /// The first seed.
    pub seed: u64,
    /// How many seeds each cell is tried with.
    pub seeds: u64,
    /// How many runs the correct testbed gets.
    pub clean: usize,
    /// The duration of runs, in percent of what an idle machine needs.
    pub time_scale: u32,
    /// The client library, unless it is librdkafka.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub library: Option<Library>,
}

/// Why a calibration design is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DesignError(pub String);

/// One run of a calibration.
#[derive(Debug, Clone, PartialEq)]
pub struct Trial {
    /// The bug that is switched on; none for a clean run.
    pub bug: Option<Bug>,
    /// Its workload, fault and target.
    pub cell: Cell,
    /// The seed of all its random choices.
    pub seed: u64,
    /// As in its design.
    pub library: Option<Library>,
}

impl Trial {
    /// A readable name that is unique within its calibration.
    #[must_use]
    pub fn key(&self) -> String {
        let bug = self.bug.map_or("clean", Bug::name);
        let Cell { workload, fault, target, .. } = self.cell;
        format!("{bug} {workload} {fault} {target} {}", self.seed)
    }

    /// The plan of its run.
    ///
    /// # Errors
    /// If the cell has no valid plan; the message identifies the cell.
    pub fn plan(&self) -> Result<RunPlan, DesignError> {
        let Cell { workload, fault, target, shape, .. } = self.cell;
        let wrong = |why: String| DesignError(format!("{} makes no plan: {why}", self.key()));
        let settings = Settings {
            bugs: self.bug.map(|bug| vec![bug.name().to_owned()]),
            workload: Some(workload.parse().map_err(wrong)?),
            nemesis: Some(vec![fault.into()]),
            target: Some(vec![target.parse().map_err(wrong)?]),
            time_limit: Some(Span::of_millis(self.cell.time_limit_ms())),
            recovery_time_limit: Some(PATIENCE),
            final_time_limit: Some(PATIENCE),
            rate: Some(shape.rate),
            concurrency: Some(Clients::Number(shape.clients)),
            poll_ratio: Some(shape.polls),
            partitions: Some(shape.partitions),
            budget: shape
                .delivery_ms
                .map(|ms| vec![Pair { key: "delivery_ms".into(), value: ms.to_string().into() }]),
            ..Settings::default()
        };
        let name = self.bug.map_or("clean", Bug::name);
        let clusters = Clusters::default();
        let asked = clusters.for_author(Author::User);
        let mut plan = settings.resolve(Some(name), self.seed, asked).map_err(wrong)?;
        plan.worker.client.library.clone_from(&self.library);
        plan.worker.schedule = self.cell.schedule(self.seed).map_err(wrong)?;
        plan.cluster.placement.proxy |= plan.worker.triggers().any(|event| event.is_on_the_wire());
        Ok(plan)
    }
}

impl Design {
    /// The workloads, in the order in which clean runs take turns.
    #[must_use]
    pub fn workloads() -> Vec<&'static str> {
        Workload::embedded().map(Workload::as_str).collect()
    }

    /// What `--quick` means: every bug in its best cell with five seeds, and 200 clean runs.
    #[must_use]
    pub fn quick(seed: u64) -> Design {
        Design {
            scope: Scope::Quick,
            bugs: Bug::ALL.to_vec(),
            workloads: Design::workloads().into_iter().map(str::to_owned).collect(),
            seed,
            seeds: 5,
            clean: 200,
            time_scale: 100,
            library: None,
        }
    }

    /// Every bug in all of its cells with twenty seeds, and 600 clean runs.
    #[must_use]
    pub fn full(seed: u64) -> Design {
        Design { scope: Scope::Full, seeds: 20, clean: 600, ..Design::quick(seed) }
    }

    /// The cells of a bug that are tried.
    #[must_use]
    pub fn cells(&self, bug: Bug) -> Vec<Cell> {
        let has = |cell: &Cell| self.workloads.iter().any(|name| name == cell.workload);
        let most = if self.scope == Scope::Quick { 1 } else { usize::MAX };
        let cells = Cell::of(bug).into_iter().filter(has).take(most);
        cells.map(|cell| cell.time_scaled(self.time_scale)).collect()
    }

    /// All runs, in the order in which they are started: seed by seed, with clean runs spread between the others, so that
    /// a calibration that is cut short has tried a bit of everything.
    ///
    /// # Errors
    /// If a workload does not exist, or there would be too many runs.
    pub fn trials(&self) -> Result<Vec<Trial>, DesignError> {
        let known = Design::workloads();
        if let Some(name) = self.workloads.iter().find(|name| !known.contains(&name.as_str())) {
            let known = known.join(", ");
            return Err(DesignError(format!("there is no workload {name:?}; they are: {known}")));
        }
        let cells: Vec<(Bug, Cell)> = self
            .bugs
            .iter()
            .flat_map(|bug| self.cells(*bug).into_iter().map(|cell| (*bug, cell)))
            .collect();
        if !(50..=2_000).contains(&self.time_scale) {
            return Err(DesignError("the time scale must be between 50 and 2000 percent".into()));
        }
        let seeds = usize::try_from(self.seeds).unwrap_or(usize::MAX);
        if cells.len().saturating_mul(seeds).saturating_add(self.clean) > TRIALS_MAX {
            let message =
                format!("a calibration has at most {TRIALS_MAX} runs: give fewer --seeds");
            return Err(DesignError(message));
        }
        let wrong = (0..self.seeds).flat_map(|n| cells.iter().map(move |cell| (n, cell)));
        let wrong = wrong.map(|(n, (bug, cell))| Trial {
            bug: Some(*bug),
            cell: *cell,
            seed: self.seed.wrapping_add(n),
            library: self.library.clone(),
        });
        // Each at its share of the way, so that both kinds end together.
        let shared = |trials: Vec<Trial>| {
            let all = trials.len();
            trials.into_iter().enumerate().map(move |(n, trial)| (n * TRIALS_MAX / all, trial))
        };
        let mut trials: Vec<(usize, Trial)> =
            shared(wrong.collect()).chain(shared(self.clean_trials(&known))).collect();
        trials.sort_by_key(|(place, _)| *place);
        Ok(trials.into_iter().map(|(_, trial)| trial).collect())
    }

    /// Runs of the correct testbed: workloads take turns, and in each its faults.
    fn clean_trials(&self, known: &[&'static str]) -> Vec<Trial> {
        let wanted = known.iter().filter(|name| self.workloads.iter().any(|w| w == *name));
        let cells: Vec<Vec<Cell>> = wanted.map(|name| Cell::clean(name)).collect();
        if cells.is_empty() {
            return Vec::new();
        }
        let trial = |n: usize| {
            let of_workload = &cells[n % cells.len()];
            let cell =
                of_workload[n / cells.len() % of_workload.len()].time_scaled(self.time_scale);
            let seed = self.seed.wrapping_add(CLEAN_SEEDS).wrapping_add(n as u64);
            Trial { bug: None, cell, seed, library: self.library.clone() }
        };
        (0..self.clean).map(trial).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn a_quick_calibration_tries_each_bug_once_a_seed_and_names_every_run_differently() {
        let design = Design::quick(7);
        let trials = design.trials().unwrap();
        let keys: BTreeSet<String> = trials.iter().map(Trial::key).collect();
        assert_eq!(keys.len(), trials.len());
        assert_eq!(trials.iter().filter(|t| t.bug.is_none()).count(), 200);
        let tried = Bug::ALL.iter().filter(|bug| !design.cells(**bug).is_empty()).count();
        assert_eq!(trials.iter().filter(|t| t.bug.is_some()).count(), 5 * tried);
        for trial in &trials {
            let plan = trial.plan().unwrap();
            assert_eq!(plan.worker.schedule.len(), trial.cell.faults_per_run());
            assert_eq!(plan.worker.seed, trial.seed);
            let needs_proxy = plan.worker.triggers().any(|event| event.is_on_the_wire());
            assert!(plan.cluster.placement.proxy || !needs_proxy, "{}", trial.key());
        }
    }

    #[test]
    fn the_first_part_of_a_calibration_has_clean_runs_and_all_bugs() {
        let design = Design::quick(7);
        let trials = design.trials().unwrap();
        let part = &trials[..trials.len() / 3];
        assert!(part.iter().filter(|t| t.bug.is_none()).count() >= 20);
        let bugs: BTreeSet<_> = part.iter().filter_map(|t| t.bug).collect();
        let tried = Bug::ALL.iter().filter(|bug| !design.cells(**bug).is_empty()).count();
        assert_eq!(bugs.len(), tried);
    }

    #[test]
    fn what_cannot_be_calibrated_is_named() {
        let mut design = Design::quick(1);
        design.workloads = vec!["juggling".into()];
        assert!(design.trials().unwrap_err().0.contains("juggling"));
        design = Design { seeds: u64::MAX, ..Design::full(1) };
        assert!(design.trials().unwrap_err().0.contains("--seeds"));
    }
}
