//! The trials of the crash points, and those that can withdraw a conviction.

use crate::baseline::{Baseline, QUIET};
use crate::context::Context;
use crate::script::{self, Purpose};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use perjury_app_checker::{Harm, Outcome, Point, Strike, Trial};
use perjury_report::report::Verdict;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

/// After so many trials that did not come to rest, the others run one at a time.
const TROUBLES_MAX: usize = 3;
/// How many more trials a point gets if the machine keeps delaying its fault.
const STALLS_MAX: usize = 4;

/// How long an application may idle from the first time on that it has seemed to stop: longer than sessions, leases and backoffs usually last.
const LONG_PATIENCE: Duration = Duration::from_secs(60);

enum Job {
    Trial(Point, Purpose),
    /// A further rehearsal. Results that depend on the time of day differ in it too.
    Rehearse,
}

struct Trials<'a> {
    cx: &'a Context<'a>,
    baseline: &'a Baseline,
    planned: usize,
    /// How long missing results are waited for until a trial has waited in vain.
    full_wait: Duration,
    ended: Vec<(Trial, Outcome)>,
    /// How many of them had less time than the application has since turned out to need.
    hasty: usize,
    has_confirmed: bool,
    has_rehearsed: bool,
    /// Whether the further rehearsal has left nothing to compare with.
    is_void: bool,
}

pub(crate) async fn run(cx: &Context<'_>, baseline: &Baseline, points: &[Point], jobs: usize) {
    let mut trials = Trials {
        cx,
        baseline,
        planned: points.len(),
        full_wait: cx.wait.get(),
        ended: Vec::new(),
        hasty: 0,
        has_confirmed: cx.plan.no_confirm,
        has_rehearsed: false,
        is_void: false,
    };
    trials.run(points.iter().cloned().collect(), jobs, TROUBLES_MAX).await;
    trials.repeat_unconfirmed().await;
    // Alone, a trial cannot be starved or disturbed by others. If it still does not come to rest, the verdict is open anyway.
    trials.run(trials.undecided(points, |_| true), 1, 1).await;
    for _ in 0..STALLS_MAX {
        let has_stalled = |trial: &Trial| {
            trial.is_over() && trial.ended().is_some_and(|end| end.stalled_ms.is_some())
        };
        trials.run(trials.undecided(points, |last| last.is_some_and(has_stalled)), 1, 1).await;
    }
}

async fn perform(cx: &Context<'_>, baseline: &Baseline, job: Job) -> Trial {
    match job {
        Job::Trial(point, purpose) => script::test(cx, baseline, &point, purpose).await,
        Job::Rehearse => script::rehearse(cx, 2 * baseline.commit_due(), false).await.trial,
    }
}

impl Trials<'_> {
    async fn run(&mut self, mut waiting: VecDeque<Point>, jobs: usize, troubles_max: usize) {
        let (cx, mut running, mut troubles) = (self.cx, FuturesUnordered::new(), 0);
        loop {
            while running.len() < jobs && !cx.stop.is_cancelled() && !self.is_void {
                let goes_on =
                    troubles < troubles_max && !(cx.plan.fail_fast && self.broken().is_some());
                match self.stalled().filter(|_| goes_on) {
                    Some(point) if running.is_empty() => {
                        let again = self.repeat_alone(&point).await;
                        waiting = again.into_iter().chain(waiting).collect();
                        continue;
                    }
                    Some(_) => break,
                    None => {}
                }
                let next = || {
                    waiting.pop_front_if(|_| goes_on).map(|point| Job::Trial(point, Purpose::Test))
                };
                let Some(job) = self.check().or_else(next) else { break };
                running.push(perform(cx, self.baseline, job));
            }
            let Some(trial) = running.next().await else { break };
            troubles += usize::from(
                !trial.is_over() && trial.ended().is_none_or(|end| end.stall.is_none()),
            );
            self.take(trial);
        }
    }

    /// A point at which the application stopped working, until one has shown that alone too.
    fn stalled(&self) -> Option<Point> {
        let alone = || self.ended.iter().filter(|(trial, _)| trial.is_alone);
        let (trial, _) = self.ended[self.hasty..].iter().find(|(trial, outcome)| {
            outcome.has_stall && alone().all(|(other, _)| other.point != trial.point)
        })?;
        trial.point.clone().filter(|_| alone().all(|(_, outcome)| !outcome.is_stalled))
    }

    /// An application that was only slow keeps the longer time. Returns the other points that lacked it.
    async fn repeat_alone(&mut self, point: &Point) -> Vec<Point> {
        let (cx, usual) = (self.cx, self.cx.patience.get());
        let long = cx.plan.patience().unwrap_or(LONG_PATIENCE);
        cx.host.print(&format!(
            "repeat  {point} alone, since the application stopped working; waiting for up to {} s",
            long.as_secs()
        ));
        cx.patience.set(long);
        self.take(script::test(cx, self.baseline, point, Purpose::RepeatAlone).await);
        if long == usual || self.ended.iter().any(|(_, outcome)| outcome.is_stalled) {
            cx.patience.set(usual);
            return Vec::new();
        }
        self.hasty = self.ended.len();
        let stalled = self.ended.iter().filter(|(_, outcome)| outcome.has_stall);
        stalled.filter_map(|(trial, _)| trial.point.clone()).filter(|one| one != point).collect()
    }

    /// The points that the verdict still depends on, if their last trial makes another one worth its time.
    fn undecided(
        &self,
        points: &[Point],
        is_worth: impl Fn(Option<&Trial>) -> bool,
    ) -> VecDeque<Point> {
        let is_broken = self.broken().is_some();
        let open = points.iter().filter(|point| {
            let own = || self.ended.iter().filter(|(trial, _)| trial.point.as_ref() == Some(point));
            is_worth(own().next_back().map(|(trial, _)| trial))
                && own().all(|(trial, outcome)| {
                    !is_broken && outcome.verdict(&self.cx.application, trial) == Verdict::Unknown
                })
        });
        open.cloned().collect()
    }

    /// The first trial that breaks a promise.
    fn broken(&self) -> Option<&Trial> {
        let found = self
            .ended
            .iter()
            .find(|(_, outcome)| outcome.violations(&self.cx.application).next().is_some());
        found.map(|(trial, _)| trial)
    }

    /// What a conviction has to stand up to next.
    fn check(&mut self) -> Option<Job> {
        let differs = |(_, outcome): &(Trial, Outcome)| {
            outcome.count(Harm::State) + outcome.count(Harm::Altered) > 0
        };
        if !self.has_rehearsed && self.ended.iter().any(differs) {
            self.has_rehearsed = true;
            self.cx.host.print(
                "note    a result differs; rehearsing once more, in case it depends on the time",
            );
            return Some(Job::Rehearse);
        }
        let has_damage = |(_, outcome): &&(Trial, Outcome)| {
            outcome.violations(&self.cx.application).any(|harm| harm != Harm::Stalled)
        };
        let (broken, _) = self.ended.iter().find(has_damage).filter(|_| !self.has_confirmed)?;
        let of_fault = broken
            .strikes
            .iter()
            .map(|(.., strike)| *strike)
            .take_while(|strike| *strike != Strike::Restart);
        let shortcuts = of_fault
            .filter(|strike| matches!(strike, Strike::RemoveMember | Strike::FenceProducer));
        let point = broken.point.clone().filter(|_| shortcuts.count() > 0)?;
        self.cx
            .host
            .print(&format!("confirm {point} with the real timeouts; --no-confirm skips this"));
        self.has_confirmed = true;
        Some(Job::Trial(point, Purpose::Confirm))
    }

    /// If the results came with the real timeouts, they may only need that long. A repetition that waits as long tells.
    async fn repeat_unconfirmed(&mut self) {
        let (cx, app) = (self.cx, &self.cx.application);
        let slow = self.ended.iter().find(|(trial, outcome)| {
            !trial.shortcuts && outcome.verdict(app, trial) == Verdict::Valid
        });
        let Some((Trial { point: Some(point), began, end: Some(((_, ended), _)), .. }, _)) = slow
        else {
            return;
        };
        if self.has_waited_in_vain() && !cx.stop.is_cancelled() {
            let took = Duration::from_nanos(ended.abs_diff(*began));
            cx.host.print(&format!("repeat  {point}, and wait for {} s", took.as_secs()));
            cx.wait.set(took);
            self.take(script::test(cx, self.baseline, point, Purpose::Test).await);
        }
    }

    fn has_waited_in_vain(&self) -> bool {
        let app = &self.cx.application;
        self.ended.iter().any(|(_, outcome)| !outcome.is_whole(app) && !outcome.is_open(app))
    }

    /// Learns from a trial that has ended, and tells of it.
    fn take(&mut self, trial: Trial) {
        let mut expected = self.baseline.expected.borrow_mut();
        let Some(end) = trial.ended() else { return };
        expected.late_ms = expected.late_ms.max(end.late_ms.unwrap_or(0));
        if trial.point.is_none() && trial.is_over() {
            self.is_void = expected.agree(&trial).is_err();
        }
        for (earlier, outcome) in
            self.ended.iter_mut().filter(|_| trial.point.is_none() || end.late_ms.is_some())
        {
            earlier.ended().inspect(|end| *outcome = Outcome::of(&expected, earlier, end));
        }
        if let Some(point) = &trial.point {
            let outcome = Outcome::of(&expected, &trial, end);
            let done: BTreeSet<_> =
                self.ended.iter().flat_map(|(one, _)| &one.point).chain([point]).collect();
            let verdict = outcome.verdict(&self.cx.application, &trial).as_str();
            self.cx.host.print(&format!(
                "{verdict:7} {point} ({} of {})",
                done.len(),
                self.planned
            ));
            self.ended.push((trial, outcome));
        }
        let least = if self.has_waited_in_vain() { QUIET } else { self.full_wait };
        self.cx.wait.set(least.max(2 * Duration::from_millis(expected.late_ms)));
    }
}
