//! Deals with a broker that has ended by itself: starts it again, finds the sequence that ends it, and shrinks that.
//!
//! Any of the sequences that ran at the time may have done it, so the suspects run while no others do.

use crate::Explorer;
use crate::client::PAUSE;
use crate::follow_up::Known;
use crate::narrowing::Narrowing;
use crate::sequence::{Company, Ended, Role, Sequence};
use futures::future::try_join_all;
use parking_lot::Mutex;
use perjury_cluster::NodeId;
use perjury_history::note::Exit;
use perjury_sequences::operations::Wait;
use perjury_sequences::{
    Crash, Edit, KeptSequence, Model, Note, Op, Purpose, Rule, Step, Trigger, clean_up_steps,
    edited, edits,
};
use perjury_worker::recorder::RecorderError;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

/// How many of the latest sequences are suspects.
const SUSPECTS_MAX: usize = 200;
/// How many of them run at a time.
const GROUP: usize = 32;
/// For so long, a random sequence leaves its topics to the broker.
pub(crate) const LINGER: Duration = Duration::from_millis(1_300);
/// A broker may end a moment after it has answered.
const MOMENT: Duration = Duration::from_millis(150);
const LOG_LINES: usize = 25;

#[derive(Debug)]
pub(crate) struct Crashes {
    /// Whether the brokers are processes that this run has started.
    pub(crate) can_be_seen: bool,
    count: AtomicU32,
    /// The latest sequences with their numbers, the last first.
    recent: Mutex<VecDeque<(u32, Vec<Step>)>>,
    /// What the crashes need whose steps were found, each with the sequence that shows it.
    traced: Mutex<Vec<(Trigger, u32)>>,
}

impl Crashes {
    pub(crate) fn new(can_be_seen: bool) -> Self {
        Crashes {
            can_be_seen,
            count: AtomicU32::new(0),
            recent: Mutex::default(),
            traced: Mutex::default(),
        }
    }

    pub(crate) fn count(&self) -> u32 {
        self.count.load(Relaxed)
    }

    /// Notes a sequence that has ended, or that waits for a restart, with all that follows its steps.
    pub(crate) fn remember(&self, number: u32, steps: &[Step], model: &Model<'_>) {
        if self.can_be_seen {
            // A read that ends a broker is followed at most by the step that notices it.
            let matters = |(at, step): &(usize, &Step)| !step.is_read() || at + 2 >= steps.len();
            let steps = steps.iter().enumerate().filter(matters).map(|(_, step)| step.clone());
            let mut recent = self.recent.lock();
            recent.retain(|(other, _)| *other != number);
            recent.push_front((
                number,
                steps.chain([wait(LINGER)]).chain(clean_up_steps(model)).collect(),
            ));
            recent.truncate(SUSPECTS_MAX);
        }
    }
}

/// A sequence that has ended a broker by itself.
struct Fatal {
    /// The steps that were performed, without the short wait at their end.
    steps: Vec<Step>,
    crash: Crash,
}

fn wait(time: Duration) -> Step {
    Step { op: Op::Wait(Wait { ms: time.as_millis().try_into().unwrap_or(0) }), version: None }
}

fn is_restart(step: &Step) -> bool {
    matches!(step.op, Op::Restart(_))
}

fn position(edit: &Edit) -> Option<usize> {
    if let Edit::Replace(at, _) = edit { Some(*at) } else { None }
}

/// The chance that an edit loses the crash, before any attempt.
fn risk(edit: &Edit, steps: &[Step]) -> f64 {
    let Edit::Remove(positions) = edit else { return 0.2 };
    match &steps[positions[0]] {
        step if step.is_read() => 0.02,
        Step { op: Op::CreateTopic(_) | Op::InitProducer(_) | Op::Wait(_), .. } => 0.4,
        Step { op: Op::Produce(_) | Op::EndTransaction(_), .. } => 0.15,
        _ => 0.05,
    }
}

impl Explorer<'_> {
    /// A broker whose process has ended. While nobody restarts the brokers, that is a crash.
    pub(crate) fn ended_node(&self) -> Option<(NodeId, Exit)> {
        let driver = self.crashes.can_be_seen.then(|| self.cluster.driver())?;
        driver.nodes().into_iter().find_map(|node| Some((node, driver.exit_of(node)?)))
    }

    /// Returns when a broker has ended.
    pub(crate) async fn crash(&self) {
        while self.ended_node().is_none() {
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// What has ended a broker may be in its files, and end it again at any time.
    async fn start_anew(&self) {
        if !self.is_overdue.is_cancelled() {
            match self.cluster.start_empty().await {
                Ok(()) if self.ended_node().is_none() => drop(self.scout.await_readiness().await),
                // Without brokers there is nothing more to search.
                _ => self.give_up(),
            }
        }
    }

    /// Describes the crash, if there is one, and gets the cluster running again.
    async fn recover(&self, sequence: Option<u32>) -> Option<Crash> {
        let (node, exit) = self.ended_node()?;
        let log_tail = self.cluster.driver().log_tail(node, LOG_LINES);
        self.crashes.count.fetch_add(1, Relaxed);
        self.start_anew().await;
        Some(Crash { node: node.0, exit: exit.to_string(), log_tail, sequence })
    }

    /// The caller holds all turns. `at_start` says that the broker ended while all were being restarted.
    pub(crate) async fn deal_with_crash(
        &self,
        at_start: Option<Step>,
    ) -> Result<(), RecorderError> {
        let mut suspects =
            Vec::from_iter(self.crashes.recent.lock().drain(..).map(|(_, steps)| steps));
        if let Some(restart) = at_start {
            for steps in &mut suspects {
                steps.retain(|one| !is_restart(one));
                let end = steps.iter().rposition(|one| *one == wait(LINGER)).unwrap_or(0);
                steps.insert(end, restart.clone());
            }
        }
        let Some(mut crash) = self.recover(None).await else { return Ok(()) };
        let is_met =
            |(trigger, _): &&(Trigger, u32)| suspects.iter().any(|steps| trigger.is_met_in(steps));
        crash.sequence = self.crashes.traced.lock().iter().find(is_met).map(|(_, number)| *number);
        if crash.sequence.is_none()
            && let Some(fatal) = self.find_fatal(&suspects).await?
        {
            let (fatal, is_shrunk) = self.shrink_fatal(fatal).await?;
            let role = Role {
                purpose: Purpose::Confirm(Rule::of_crash()),
                is_unshrunk: !is_shrunk,
                finding: None,
            };
            let fatal = self.run_alone(&fatal.steps, role).await?.unwrap_or(fatal);
            crash = self.learn_fatal(fatal);
        }
        self.note(&Note::Crash(crash))
    }

    /// Replays the kept sequence of a crash. The caller holds all turns.
    pub(crate) async fn replay_crash(
        &self,
        kept: &KeptSequence,
        role: Role,
    ) -> Result<(), RecorderError> {
        match self.run_alone(&kept.steps, role).await? {
            Some(fatal) => self.note(&Note::Crash(self.learn_fatal(fatal))),
            None => Ok(()),
        }
    }

    fn learn_fatal(&self, Fatal { steps, crash }: Fatal) -> Crash {
        let trigger = Trigger::of(&steps);
        self.crashes.traced.lock().extend(crash.sequence.map(|number| (trigger.clone(), number)));
        self.learn(Known { rule: Rule::of_crash(), trigger });
        crash
    }

    /// Runs the suspects in groups, the latest first, and halves a group that ends a broker.
    async fn find_fatal(&self, suspects: &[Vec<Step>]) -> Result<Option<Fatal>, RecorderError> {
        for mut group in suspects.chunks(GROUP) {
            if self.ends_broker(group).await? {
                while group.len() > 2 {
                    let (first, second) = group.split_at(group.len() / 2);
                    group = if self.ends_broker(first).await? { first } else { second };
                }
                for steps in group {
                    if let Some(fatal) = self.attempt(steps).await? {
                        return Ok(Some(fatal));
                    }
                }
            }
        }
        Ok(None)
    }

    /// As in the search, the sequences share a restart. It leaves an empty cluster.
    async fn ends_broker(&self, group: &[Vec<Step>]) -> Result<bool, RecorderError> {
        if self.is_overdue.is_cancelled() {
            return Ok(false);
        }
        let restart = group.iter().find_map(|steps| steps.iter().rfind(|one| is_restart(one)));
        let mut running = Vec::new();
        for steps in group {
            // One that has no such restart begins after it.
            let end = steps.iter().rposition(|one| Some(one) == restart).map_or(0, |at| at + 1);
            let part = |range: Range<usize>| {
                let is_kept = |at: &usize| !is_restart(&steps[*at]) || at + 1 == end;
                Vec::from_iter(range.filter(is_kept).map(|at| steps[at].clone()))
            };
            running.push((
                Sequence::begin(self, Purpose::Shrink.into(), Company::Suspects)?,
                [part(0..end), part(end..steps.len())],
            ));
        }
        try_join_all(running.iter_mut().map(|(one, [before, _])| self.perform_all(one, before)))
            .await?;
        let killed_before = self.shared.progress.stops_killed.load(Relaxed);
        if let (Some(Step { op: Op::Restart(restart), .. }), None) = (restart, self.ended_node()) {
            self.restart(restart.how).await?;
        }
        if self.shared.progress.stops_killed.load(Relaxed) == killed_before {
            try_join_all(running.iter_mut().map(|(one, [_, after])| self.perform_all(one, after)))
                .await?;
        }
        let _ = tokio::time::timeout(MOMENT, self.crash()).await;
        let has_ended = self.recover(None).await.is_some();
        if !has_ended {
            self.start_anew().await;
        }
        Ok(has_ended)
    }

    /// Performs those of these steps that make sense, until a broker has ended. Returns how the last of them ended.
    async fn perform_all(
        &self,
        sequence: &mut Sequence<'_>,
        steps: &[Step],
    ) -> Result<Ended, RecorderError> {
        let mut ended = Ended::Legally;
        for step in steps {
            if self.ended_node().is_some() || self.is_overdue.is_cancelled() {
                break;
            }
            let Some(step) = step.fitted(&sequence.model) else { continue };
            ended = sequence.perform(step, |rule, steps| self.is_known(rule, steps)).await?;
        }
        Ok(ended)
    }

    async fn run_alone(&self, steps: &[Step], role: Role) -> Result<Option<Fatal>, RecorderError> {
        let is_kept = role.finding.is_some();
        let mut sequence = Sequence::begin(self, role, Company::Nobody)?;
        let ended = self.perform_all(&mut sequence, steps).await?;
        let mut steps = sequence.steps.clone();
        if !matches!(ended, Ended::Wrongly(wrong) if wrong.rule == Rule::of_crash()) {
            sequence.perform(wait(MOMENT), |_, _| true).await?;
        }
        if is_kept {
            self.note(&Note::Followed { sequence: sequence.number })?;
        }
        steps.pop_if(|last| *last == wait(MOMENT));
        Ok(self.recover(Some(sequence.number)).await.map(|crash| Fatal { steps, crash }))
    }

    /// Leaves an empty cluster, so that no later attempt is blamed for what this one has left.
    async fn attempt(&self, steps: &[Step]) -> Result<Option<Fatal>, RecorderError> {
        if self.is_overdue.is_cancelled() {
            return Ok(None);
        }
        let fatal = self.run_alone(steps, Purpose::Shrink.into()).await?;
        if fatal.is_none() {
            self.start_anew().await;
        }
        Ok(fatal)
    }

    /// Removes steps, and then makes the rest simpler. Also returns whether there was time to try all.
    async fn shrink_fatal(&self, mut fatal: Fatal) -> Result<(Fatal, bool), RecorderError> {
        let (mut tried_before, mut is_first) = (Vec::<Step>::new(), true);
        loop {
            // Edits keep the last step, and any of these may be needless.
            let steps = [&fatal.steps[..], &[wait(MOMENT)]].concat();
            let [.., removals, simpler] = edits(&steps);
            // A restart may only set off a background task that would also run by itself.
            let restarts = (0..steps.len()).filter(|at| is_restart(&steps[*at]));
            let mut replacements =
                Vec::from_iter(restarts.map(|at| Edit::Replace(at, wait(LINGER))).chain(simpler));
            replacements.retain(
                |edit| !matches!(edit, Edit::Replace(_, step) if tried_before.contains(step)),
            );
            replacements.sort_by_key(position);
            replacements.dedup_by_key(|edit| position(edit));
            let all = if std::mem::take(&mut is_first) { removals } else { replacements };
            if all.is_empty() {
                return Ok((fatal, true));
            }
            let mut narrowing =
                Narrowing::new(all.into_iter().map(|edit| (risk(&edit, &steps), edit)));
            while let Some(tried) = narrowing.next_attempt() {
                let simpler = self
                    .attempt(edited(&steps, &tried).split_last().map_or(&[], |(_, rest)| rest))
                    .await?;
                narrowing.learn(simpler.is_some());
                fatal = simpler.unwrap_or(fatal);
                if self.is_overdue.is_cancelled() {
                    return Ok((fatal, false));
                }
            }
            tried_before.extend(narrowing.into_all().filter_map(|edit| {
                if let Edit::Replace(_, step) = edit { Some(step) } else { None }
            }));
        }
    }
}
