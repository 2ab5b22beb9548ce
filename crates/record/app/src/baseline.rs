//! What the rehearsals show: the application's results, its pace and its requests.

use crate::plan::AppPlan;
use crate::reader::Texts;
use perjury_app_checker::{Expected, Trial, commits_ahead};
use perjury_history::wire::{Api, Moment, Progress, Request};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long an application must be quiet at least before a missing effect is taken for missing.
pub(crate) const QUIET: Duration = Duration::from_secs(2);
/// How many calls to a service, and how many writes, are crash points one by one.
pub(crate) const STEPS_MAX: u64 = 16;
/// How many suspect commits are.
const SUSPECTS_MAX: usize = 8;

/// A rehearsal, with what its history does not show.
#[derive(Debug, Default)]
pub(crate) struct Rehearsal {
    pub(crate) trial: Trial,
    /// How many requests came before the last records. No trial feeds those before its fault.
    pub(crate) main: usize,
    pub(crate) longest_gap: Duration,
    /// How long it took, and how much of the processor the application used.
    pub(crate) took: Duration,
    pub(crate) processor_time: Duration,
    /// Whether the application committed only after the last records.
    pub(crate) commits_late: bool,
    /// The results before the last records and after them.
    pub(crate) texts: [Texts; 2],
    /// The calls and writes that a single record took.
    pub(crate) round: BTreeMap<Api, u64>,
    /// The services that it called before it had input, and whether each speaks HTTP.
    pub(crate) early_calls: BTreeMap<Api, bool>,
    /// Whether it ends when it has nothing to do.
    pub(crate) is_job: bool,
}

#[derive(Debug)]
pub(crate) struct Baseline {
    /// Later trials refine it.
    pub(crate) expected: RefCell<Expected>,
    /// The results before the last records and after them.
    pub(crate) texts: [Texts; 2],
    /// The calls and writes that a single record took.
    pub(crate) round: BTreeMap<Api, u64>,
    /// The services that were called, and whether each speaks HTTP.
    pub(crate) services: BTreeMap<Api, bool>,
    /// Those that were called before there was input.
    pub(crate) early_services: BTreeSet<Api>,
    /// The commits that were ahead of their output.
    pub(crate) suspects: Vec<Moment>,
    pub(crate) is_job: bool,
    /// The longest wait for a commit; absent if there was none.
    pub(crate) commit_every: Option<Duration>,
    /// The longest time between two effects.
    pub(crate) longest_gap: Duration,
    /// The transactional ids that both rehearsals used.
    pub(crate) reused_ids: BTreeSet<String>,
    /// The progress of each rehearsal's requests before its last records, with their times.
    steps: [Vec<(i64, Moment)>; 2],
    /// From the first record to the last request that made progress.
    pub(crate) work: Duration,
}

fn steps(rehearsal: &Rehearsal, inputs: &[String]) -> Vec<(i64, Moment)> {
    let mut progress = Progress::new(inputs);
    let main = rehearsal.trial.exchanges.iter().take(rehearsal.main);
    let made = main
        .flat_map(|one| progress.count(&one.request).into_iter().map(|moment| (one.at.1, moment)));
    let mut seen = BTreeSet::new();
    made.filter(|(_, moment)| moment.at > 0 && seen.insert(moment.clone())).collect()
}

fn between(earlier: i64, later: i64) -> Duration {
    Duration::from_nanos((later - earlier).try_into().unwrap_or(0))
}

/// The progress of the commits that were ahead of their output, as far as both rehearsals came.
fn suspects(
    plan: &AppPlan,
    rehearsal: &Rehearsal,
    steps: &[Vec<(i64, Moment)>; 2],
    expected: &Expected,
) -> Vec<Moment> {
    let app = plan.application();
    let ahead = BTreeSet::from_iter(
        commits_ahead(&app, &rehearsal.trial, expected).iter().map(|one| one.at.1),
    );
    let is_reached = |moment: &Moment| {
        steps[1].iter().any(|(_, other)| moment.is_among(std::slice::from_ref(other)))
    };
    let own = steps[0]
        .iter()
        .filter(|(time, one)| ahead.contains(time) && one.api == Api::Commit && is_reached(one));
    own.map(|(_, moment)| moment.clone()).take(SUSPECTS_MAX).collect()
}

impl Baseline {
    pub(crate) fn new(plan: &AppPlan, both: &[Rehearsal; 2], expected: Expected) -> Baseline {
        let steps = both.each_ref().map(|one| steps(one, &plan.input));
        let fed = both.each_ref().map(|one| one.trial.first_fed.map_or(0, |(_, time)| time));
        let waits = steps.iter().zip(fed).flat_map(|(steps, fed)| {
            let commits = steps.iter().filter(|(_, moment)| moment.api == Api::Commit);
            commits.scan(fed, |before, (time, _)| {
                Some(between(std::mem::replace(before, *time), *time))
            })
        });
        let [ids, again] =
            both.each_ref().map(|one| BTreeSet::from_iter(one.trial.transactional_ids(None)));
        let services = both[0].trial.requests().filter_map(|request| match request {
            Request::Call { service, http } => Some((Api::Call(service.clone()), *http)),
            _ => None,
        });
        let services = services.chain(both[0].early_calls.clone());
        Baseline {
            suspects: suspects(plan, &both[0], &steps, &expected),
            early_services: both[0]
                .early_calls
                .keys()
                .filter(|api| both[1].early_calls.contains_key(api))
                .cloned()
                .collect(),
            is_job: both.iter().all(|one| one.is_job),
            expected: expected.into(),
            texts: both[0].texts.clone(),
            round: both[1]
                .round
                .iter()
                .map(|(api, steps)| (api.clone(), STEPS_MAX.min(*steps)))
                .collect(),
            // Of two entries for a service, the later and true one stays.
            services: BTreeSet::from_iter(services).into_iter().collect(),
            commit_every: waits.max(),
            longest_gap: both[0].longest_gap.max(both[1].longest_gap),
            reused_ids: ids.intersection(&again).map(|id| (*id).to_owned()).collect(),
            work: steps[0].last().map_or(Duration::ZERO, |(time, _)| between(fed[0], *time)),
            steps,
        }
    }

    /// The time within which a commit comes, if any does.
    pub(crate) fn commit_due(&self) -> Duration {
        self.commit_every.unwrap_or_default().mul_f32(1.5) + Duration::from_secs(1)
    }

    /// The middle, the first and nearly the last request of an API, as far as these differ. The very last may never come if the input
    /// is cut into other batches.
    pub(crate) fn moments(&self, api: &Api) -> Vec<Moment> {
        let of = |steps: &[(i64, Moment)]| -> Vec<u64> {
            steps.iter().filter(|(_, one)| one.api == *api).map(|(_, one)| one.at).collect()
        };
        let [own, other] = self.steps.each_ref().map(|steps| of(steps));
        let total = own.last().min(other.last()).copied().unwrap_or(0);
        let mut requests = BTreeSet::new();
        let is_another =
            |at: &u64| *at <= total && requests.insert(own.partition_point(|made| made < at));
        let mut ats: Vec<u64> = [1, total.div_ceil(2).max(1), (total * 9 / 10).max(1)]
            .into_iter()
            .filter(is_another)
            .collect();
        let middle = ats.len().min(2).saturating_sub(1);
        ats.rotate_left(middle);
        ats.into_iter().map(|at| Moment { api: api.clone(), at }).collect()
    }

    /// The topics that it has written to.
    pub(crate) fn written(&self) -> BTreeSet<&Api> {
        let all = self.steps[0].iter().map(|(_, one)| &one.api);
        all.filter(|api| matches!(api, Api::Produce(_))).collect()
    }
}
