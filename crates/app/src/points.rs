//! What the rehearsals teach: the application's pace, and its crash points.

use crate::pacing::STEPS_MAX;
use crate::plan::AppPlan;
use crate::reader::Texts;
use crate::script::Rehearsal;
use perjury_effects::{Action, Expected, Point};
use perjury_history::wire::{Api, Moment, Progress, Request};
use rand::{Rng, SeedableRng};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long an application must be quiet at least before a missing effect is taken for missing.
pub(crate) const QUIET: Duration = Duration::from_secs(2);
/// For how many milliseconds input flows before a commit: for a buffer that is written by the clock, a fast queue, and a slow one.
const FLOWS: [u16; 3] = [400, 60, 2500];

#[derive(Debug)]
pub(crate) struct Lesson {
    /// Later trials refine it.
    pub(crate) expected: RefCell<Expected>,
    /// The results before the last records and after them.
    pub(crate) texts: [Texts; 2],
    /// The calls and writes that a single record took.
    pub(crate) round: BTreeMap<Api, u64>,
    /// The services that were called, and whether each speaks HTTP.
    services: BTreeMap<Api, bool>,
    /// The longest wait for a commit; absent if there was none.
    pub(crate) commit_every: Option<Duration>,
    /// The longest time between two effects.
    pub(crate) longest_gap: Duration,
    /// The transactional ids that both rehearsals used.
    pub(crate) reused_ids: BTreeSet<String>,
    /// The progress of each rehearsal's requests before its last records, with their times.
    steps: [Vec<(i64, Moment)>; 2],
    /// From the first record to the last request that made progress.
    work: Duration,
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

pub(crate) fn needs_two(action: Action) -> bool {
    matches!(action, Action::Zombie | Action::Rebalance)
}

impl Lesson {
    pub(crate) fn new(plan: &AppPlan, both: &[Rehearsal; 2], expected: Expected) -> Lesson {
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
        Lesson {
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
    fn moments(&self, api: &Api) -> Vec<Moment> {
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

    /// The crash points, those that explain most first: a report tells the first that does damage.
    pub(crate) fn points(&self, plan: &AppPlan, seed: u64) -> Vec<Point> {
        let mut all = if plan.at.is_empty() { self.enumerated(plan) } else { plan.at.clone() };
        let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
        let kills = plan.random_kills.unwrap_or(0) as usize;
        let span = u64::try_from(self.work.as_millis()).unwrap_or(0).max(kills as u64);
        let mut times = BTreeSet::new();
        while times.len() < kills {
            times.insert(random.random_range(0..=span));
        }
        all.extend(times.into_iter().map(Point::Random));
        let mut seen = BTreeSet::new();
        all.retain(|point| seen.insert(point.clone()));
        all
    }

    fn enumerated(&self, plan: &AppPlan) -> Vec<Point> {
        let outputs: Vec<Api> =
            plan.application().outputs().map(|topic| Api::Produce(topic.into())).collect();
        let writes: Vec<Moment> = outputs.iter().flat_map(|api| self.moments(api)).collect();
        let (commits, ends) = (self.moments(&Api::Commit), self.moments(&Api::EndTxn));
        // What reaches other topics, such as changelogs, depends on caches. Only that something does is certain.
        let is_inner = |api: &Api| {
            matches!(api, Api::Produce(_))
                && !outputs.contains(api)
                && !self.moments(api).is_empty()
        };
        let inner = self.steps[0].iter().map(|(_, one)| one.api.clone()).filter(is_inner);
        let inner: Vec<Moment> =
            BTreeSet::from_iter(inner).into_iter().map(|api| Moment { api, at: 1 }).collect();
        let syncs = Vec::from_iter(
            (!self.moments(&Api::Sync).is_empty()).then_some(Moment { api: Api::Sync, at: 1 }),
        );
        let is_outside = plan.application().writes_outside() && plan.feed.is_none();
        let fetch = is_outside.then_some(&Moment { api: Api::Fetch, at: 1 });
        let (write, commit, end) = (writes.first(), commits.first(), ends.first());
        let deciding = end.or(commit);
        let mut all = Vec::new();
        let mut add = |action: Action, moments: &mut dyn Iterator<Item = &Moment>| {
            all.extend(moments.map(|moment| Point::At(action, moment.clone())));
        };
        // The cause of a loss at any other point rests on this one.
        add(Action::Delay, &mut commit.into_iter());
        add(Action::Hold, &mut writes.iter().filter(|one| one.at == 1).chain(write).chain(&inner));
        for moments in [[&commits[..], &ends].concat(), [&writes[..], &inner].concat()] {
            add(Action::KillAfter, &mut moments.iter());
            add(Action::KillBefore, &mut moments.iter());
        }
        // An outage takes longest, so it does not come last.
        let firsts = || writes.iter().filter(|one| one.at == 1);
        add(Action::Fail, &mut firsts().chain(write));
        add(Action::Outage, &mut firsts());
        add(Action::Pause, &mut fetch.into_iter());
        add(Action::KillBefore, &mut syncs.iter());
        add(Action::KillAfter, &mut syncs.iter());
        add(Action::KillTwice, &mut deciding.or(write).into_iter());
        add(Action::Term, &mut write.into_iter().chain(fetch));
        // Only a commit outside a transaction can be refused.
        add(Action::Refuse, &mut write.into_iter().chain(commit.filter(|_| end.is_none())));
        add(Action::Cut, &mut write.into_iter().chain(deciding));
        if plan.instances() > 1 && !syncs.is_empty() {
            add(Action::Zombie, &mut write.or(fetch).into_iter().chain(deciding));
            add(Action::Rebalance, &mut write.into_iter().chain(commit));
        }
        let flows = FLOWS.into_iter().filter(|_| is_outside && commit.is_some()).map(Point::Flow);
        let calls = self.services.iter().flat_map(|(api, http)| self.of_service(api, *http));
        let second = all.len().min(1);
        all.splice(second..second, flows.chain(calls));
        all.extend(self.in_round(Action::KillAfter, &Api::Write));
        all
    }

    /// An action at each step that a single record takes.
    fn in_round(&self, action: Action, api: &Api) -> impl Iterator<Item = Point> {
        let steps = 1..=self.round.get(api).copied().unwrap_or(0);
        steps.map(move |at| Point::At(action, Moment { api: api.clone(), at }))
    }

    fn of_service(&self, api: &Api, http: bool) -> Vec<Point> {
        let Some(middle) = self.moments(api).first().map(|moment| moment.at) else {
            return Vec::new();
        };
        let point = |action, at| Point::At(action, Moment { api: api.clone(), at });
        let mut all = vec![point(Action::Hold, 1), point(Action::Down, 1)];
        all.extend(
            [point(Action::Outage, 1), point(Action::Refuse, middle)].into_iter().filter(|_| http),
        );
        all.extend(
            [Action::Down, Action::KillAfter, Action::KillBefore, Action::Term]
                .map(|action| point(action, middle)),
        );
        all.extend(
            [Action::KillAfter, Action::Cut]
                .into_iter()
                .flat_map(|action| self.in_round(action, api)),
        );
        all
    }
}
