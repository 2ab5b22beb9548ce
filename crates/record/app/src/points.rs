//! The crash points of an application: each row of the table, at the moments that the rehearsals have shown.

use crate::baseline::Baseline;
use crate::plan::AppPlan;
use perjury_app_checker::{Action, Failure, Moments, Point, TABLE, When};
use perjury_history::wire::{Api, Moment};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;

/// For how many milliseconds input flows before a commit: for a buffer that is written by the clock, a fast queue, and a slow one.
const FLOWS: [u16; 3] = [400, 60, 2500];

/// Those that explain most come first.
pub(crate) fn all(baseline: &Baseline, plan: &AppPlan, seed: u64) -> Vec<Point> {
    let mut all = if plan.at.is_empty() { enumerated(baseline, plan) } else { plan.at.clone() };
    let mut random = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
    let kills = plan.random_kills.unwrap_or(0) as usize;
    let span = u64::try_from(baseline.work.as_millis()).unwrap_or(0).max(kills as u64);
    let mut times = BTreeSet::new();
    while times.len() < kills {
        times.insert(random.random_range(0..=span));
    }
    all.extend(times.into_iter().map(Point::random));
    let mut seen = BTreeSet::new();
    all.retain(|point| seen.insert(point.clone()));
    all
}

fn enumerated(baseline: &Baseline, plan: &AppPlan) -> Vec<Point> {
    let requests = Requests::new(baseline, plan);
    let has_group = plan.instances() > 1 && !baseline.moments(&Api::Sync).is_empty();
    let is_possible = |point: &Point| {
        let lacks_http = point.api().and_then(|api| baseline.services.get(api)) == Some(&false);
        !(lacks_http && point.failure.and_then(Failure::status).is_some())
            && (has_group || !point.action.is_some_and(Action::needs_two))
    };
    let points = TABLE.iter().flat_map(|row| {
        let moments = requests.moments(row.moments).into_iter();
        moments.map(|when| Point { failure: row.failure, when, action: row.action })
    });
    points.filter(|point| point.is_meaningful() && is_possible(point)).collect()
}

/// The requests of an application that are worth a fault. Each list begins with one in the middle of the work.
struct Requests<'a> {
    baseline: &'a Baseline,
    outputs: Vec<Api>,
    writes: Vec<Moment>,
    commits: Vec<Moment>,
    ends: Vec<Moment>,
    reads: bool,
    /// Whether it reads topics and has results outside Kafka, which cannot be held back.
    writes_outside: bool,
}

fn first(api: &Api) -> Moment {
    Moment { api: api.clone(), at: 1 }
}

fn at(moments: impl IntoIterator<Item = Moment>) -> Vec<When> {
    moments.into_iter().map(When::Request).collect()
}

impl<'a> Requests<'a> {
    fn new(baseline: &'a Baseline, plan: &AppPlan) -> Self {
        let (app, reads) = (plan.application(), plan.feed.is_none());
        let outputs = Vec::from_iter(app.outputs().map(|topic| Api::Produce(topic.into())));
        Requests {
            baseline,
            writes: outputs.iter().flat_map(|api| baseline.moments(api)).collect(),
            outputs,
            commits: baseline.moments(&Api::Commit),
            ends: baseline.moments(&Api::EndTxn),
            reads,
            writes_outside: reads && app.writes_outside(),
        }
    }

    fn moments(&self, wanted: Moments) -> Vec<When> {
        let baseline = self.baseline;
        let [write, commit, end] =
            [&self.writes, &self.commits, &self.ends].map(|all| all.first().cloned());
        let deciding = end.clone().or(commit.clone());
        let middle = |api: &Api| baseline.moments(api).into_iter().next();
        let steps = |api: &Api| {
            let (api, steps) = (api.clone(), baseline.round.get(api).copied().unwrap_or(0));
            (1..=steps).map(move |at| Moment { api: api.clone(), at })
        };
        let services = baseline.services.keys().filter(|api| middle(api).is_some());
        // A job is not there to take a batch, which must wait for its start.
        let batch = self.writes_outside.then(|| match baseline.is_job {
            true => When::Backlog(Api::Fetch),
            false => When::Request(first(&Api::Fetch)),
        });
        match wanted {
            Moments::FirstWrites => at(self.writes.iter().filter(|one| one.at == 1).cloned()),
            Moments::MiddleWrite => at(write),
            // What reaches other topics depends on caches. Only that something does is certain.
            Moments::InnerWrites => {
                let inner =
                    baseline.written().into_iter().filter(|api| !self.outputs.contains(api));
                at(inner.filter(|api| middle(api).is_some()).map(first))
            }
            Moments::Writes => at(self.writes.clone()),
            Moments::Commits => at([&self.commits[..], &self.ends].concat()),
            Moments::MiddleCommit => at(commit),
            Moments::PlainCommit => at(commit.filter(|_| end.is_none())),
            Moments::SuspectCommits => at(baseline.suspects.clone()),
            Moments::Deciding => at(deciding),
            Moments::DecidingOrWrite => at(deciding.or(write)),
            Moments::FirstRequest => at(write.or(commit).map(|one| first(&one.api))),
            Moments::Assignment => at(middle(&Api::Sync).map(|one| first(&one.api))),
            Moments::Batch => Vec::from_iter(batch),
            Moments::WriteOrBatch => Vec::from_iter(write.map(When::Request).or(batch)),
            Moments::Flows if self.writes_outside && commit.is_some() && !baseline.is_job => {
                FLOWS.map(When::Flow).into()
            }
            Moments::Flows => Vec::new(),
            Moments::FileWrites => at(steps(&Api::Write)),
            Moments::FirstCalls => at(services.map(first)),
            Moments::MiddleCalls => at(services.filter_map(middle)),
            Moments::CallsOfRecord => at(services.flat_map(steps)),
            Moments::CallsAtStart => {
                baseline.early_services.iter().cloned().map(When::Start).collect()
            }
            Moments::Start => Vec::from_iter(
                self.reads.then_some(Api::Fetch).or(write.map(|one| one.api)).map(When::Start),
            ),
            Moments::Rest => vec![When::Rest],
            Moments::BacklogWrite => Vec::from_iter(write.map(|one| When::Backlog(one.api))),
            Moments::BacklogCommit => Vec::from_iter(deciding.map(|one| When::Backlog(one.api))),
        }
    }
}
