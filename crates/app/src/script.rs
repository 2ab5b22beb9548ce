//! The course of one trial: a rehearsal, or the test of one crash point.

use crate::board::Board;
use crate::diagnosis::{self, Trouble, harness};
use crate::points::{Lesson, QUIET};
use crate::stage::{Stage, deadline};
use crate::strike::{at_random, strike};
use crate::sweep::Context;
use parking_lot::Mutex;
use perjury_cluster::{FaultKind, ProcessSignal, Scratch};
use perjury_effects::{Action, End, Entry, Expected, Outcome, Point, Promise, Trial};
use perjury_history::wire::Request;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long an application must be quiet when nothing is missing.
const SETTLING: Duration = Duration::from_millis(300);
/// How long it has to write what it still holds when a trial ends.
const CLOSING: Duration = Duration::from_secs(3);
/// The longest session or transaction timeout that is waited for.
const TIMEOUT_MAX: Duration = Duration::from_secs(120);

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
    /// Whether the application committed only when it was shut down.
    pub(crate) commits_late: bool,
}

/// Runs the application without faults. It is given `commit_wait` to commit.
pub(crate) async fn rehearse(cx: &Context<'_>, commit_wait: Duration) -> Rehearsal {
    let (mut rehearsal, began) = (Rehearsal::default(), Instant::now());
    let script = async |stage: &mut Stage<'_>| {
        for instance in 0..cx.plan.instances() {
            stage.start(instance).await?;
        }
        first_effect(stage).await?;
        settle(stage, SETTLING, commit_wait).await?;
        rehearsal.main = stage.board.lock().trial.exchanges.len();
        stage.feed().await?;
        settle(stage, QUIET, Duration::ZERO).await?;
        if !stage.until(stage.patience, has_worked_on).await? {
            return Err(diagnosis::stuck(stage, true));
        }
        rehearsal.longest_gap = stage.longest_gap;
        rehearsal.processor_time = stage.lives.iter().map(|life| life.processor_time()).sum();
        if !has_committed(stage) {
            close(stage).await?;
            rehearsal.commits_late = has_committed(stage);
        }
        diagnosis::of_effects(stage).map_or(Ok(()), Err)
    };
    let trial = conduct(cx, Entry::Trial { point: None, shortcuts: true }, script).await;
    Rehearsal { trial, took: began.elapsed(), ..rehearsal }
}

async fn first_effect(stage: &mut Stage<'_>) -> Result<(), Trouble> {
    let has_effect = |stage: &Stage<'_>| stage.reader.len() > 0;
    // There is no need to wait for an application that has shown what it does with its input.
    let is_in_vain = |stage: &Stage<'_>| {
        let is_done = stage.fed >= stage.cx.feed.main
            && (is_committed(stage) || stage.reader.oddities.without_id.is_some());
        is_done && stage.quiet() >= stage.cx.plan.patience().unwrap_or(3 * QUIET)
    };
    stage.until(Duration::MAX, |stage| stage.fed > 0).await?;
    stage.until(stage.patience, |stage| has_effect(stage) || is_in_vain(stage)).await?;
    if has_effect(stage) { Ok(()) } else { Err(diagnosis::no_effects(stage)) }
}

/// Waits until the application is quiet: for `least` if every record has an effect, and for `commit_wait` if one is not committed.
async fn settle(
    stage: &mut Stage<'_>,
    least: Duration,
    commit_wait: Duration,
) -> Result<(), Trouble> {
    let is_settled = |stage: &Stage<'_>| {
        let is_whole = || {
            let got = Expected::of(&stage.reader.effects());
            stage.board.lock().trial.inputs.iter().all(|input| got.total(input.id) > 0)
        };
        let quiet = stage.quiet().saturating_sub(2 * stage.longest_gap);
        let is_quiet = quiet >= least && (quiet >= QUIET || is_whole());
        stage.fed >= stage.cx.feed.main
            && is_quiet
            && (stage.quiet() >= commit_wait || is_committed(stage))
    };
    rest(stage, Duration::MAX, is_settled).await
}

/// Waits until the condition holds while all effects are read and no transaction is open among them.
async fn rest(
    stage: &mut Stage<'_>,
    limit: Duration,
    holds: impl Fn(&Stage<'_>) -> bool,
) -> Result<(), Trouble> {
    loop {
        let is_met = stage.until(limit, &holds).await?;
        let before = stage.reader.len();
        let has_caught_up =
            stage.reader.has_caught_up(&mut stage.broker, deadline()).await.map_err(harness)?;
        stage.reader.read(true).await;
        if has_caught_up
            && is_met
            && stage.reader.len() == before
            && stage.reader.oddities.failures.is_empty()
        {
            return Ok(());
        }
        if stage.reader.len() == before && (!is_met || stage.quiet() >= stage.patience) {
            return Err(diagnosis::stuck(stage, has_caught_up));
        }
        stage.tick().await?;
    }
}

fn has_committed(stage: &Stage<'_>) -> bool {
    let board = stage.board.lock();
    stage.cx.partitions.iter().any(|key| board.committed.get(key).is_some_and(|offset| *offset > 0))
}

fn is_committed(stage: &Stage<'_>) -> bool {
    let board = stage.board.lock();
    board
        .trial
        .inputs
        .iter()
        .all(|one| board.committed.get(&one.partition).is_some_and(|offset| *offset > one.offset))
}

/// The outcome if the trial ended now.
fn outcome(stage: &Stage<'_>, expected: &Expected) -> Outcome {
    let board = stage.board.lock();
    let end =
        End { effects: stage.reader.effects(), committed: board.committed.clone(), trouble: None };
    Outcome::of(expected, &board.trial, &end)
}

/// Tells an application that filters the rest of its input from one that has stopped working.
fn has_worked_on(stage: &Stage<'_>) -> bool {
    outcome(stage, &Expected::of(&stage.reader.effects())).has_worked_on
}

/// Shuts the application down as an operator would, and reads what it writes then.
async fn close(stage: &mut Stage<'_>) -> Result<(), Trouble> {
    for life in &mut stage.lives {
        life.is_ending = true;
        life.watch.signal(ProcessSignal::Terminate);
    }
    stage.within(CLOSING, |stage| stage.lives.iter().all(|life| life.has_ended())).await?;
    stage.within(SETTLING, |_| false).await?;
    stage.reader.read(true).await;
    Ok(())
}

/// Tests one crash point.
pub(crate) async fn test(
    cx: &Context<'_>,
    lesson: &Lesson,
    point: &Point,
    shortcuts: bool,
) -> Trial {
    let script = async |stage: &mut Stage<'_>| {
        stage.reused_ids.clone_from(&lesson.reused_ids);
        stage.patience += lesson.commit_due() + 2 * lesson.longest_gap;
        if let Point::At(action, moment) = point {
            stage.board.lock().armed = Some((*action, moment.clone()));
        }
        for instance in
            0..cx.plan.instances() - u32::from(point.action() == Some(Action::Rebalance))
        {
            stage.start(instance).await?;
        }
        fault(stage, lesson, point).await?;
        let is_back = |stage: &Stage<'_>| stage.fed >= cx.feed.main && stage.is_ready();
        if !stage.until(stage.patience, is_back).await? {
            return Err(diagnosis::not_ready(stage));
        }
        stage.feed().await?;
        drain(stage, lesson).await
    };
    conduct(cx, Entry::Trial { point: Some(point.clone()), shortcuts }, script).await
}

async fn fault(stage: &mut Stage<'_>, lesson: &Lesson, point: &Point) -> Result<(), Trouble> {
    let is_hit = |stage: &Stage<'_>| stage.board.lock().hit.is_some();
    stage.until(Duration::MAX, |stage| stage.fed > 0 || is_hit(stage)).await?;
    if let Point::Random(ms) = point {
        wait_for_timeouts(stage);
        return at_random(stage, Duration::from_millis(*ms)).await;
    }
    stage.until(stage.patience, is_hit).await?;
    wait_for_timeouts(stage);
    let hit = stage.board.lock().disarm();
    match hit {
        Some(hit) => strike(stage, hit, lesson).await,
        None => Ok(()),
    }
    .map(|()| stage.stir())
}

/// Without shortcuts, a successor idles until the session and the transaction of its predecessor have timed out.
fn wait_for_timeouts(stage: &mut Stage<'_>) {
    /// The default of `group.consumer.session.timeout.ms`.
    const BROKERS_SESSION_MS: i32 = 45_000;
    let board = stage.board.lock();
    let timeouts = board.trial.requests().filter_map(|request| match request {
        Request::Join { session_ms, .. } => Some(session_ms.unwrap_or(BROKERS_SESSION_MS)),
        Request::InitProducerId { timeout_ms, .. } => Some(*timeout_ms),
        _ => None,
    });
    let longest = timeouts.max().filter(|_| !board.trial.shortcuts).unwrap_or(0);
    stage.patience += Duration::from_millis(longest.unsigned_abs().into()).min(TIMEOUT_MAX);
}

/// Waits until the application has worked on. A record that lacks its effects gets every chance to have them.
async fn drain(stage: &mut Stage<'_>, lesson: &Lesson) -> Result<(), Trouble> {
    let may_lose = !stage.cx.application.promises(Promise::AtLeastOnce);
    let is_whole =
        |outcome: &Outcome| may_lose || outcome.lost.len() + outcome.undetermined.len() == 0;
    let is_drained = |stage: &Stage<'_>| {
        let quiet = stage.quiet().saturating_sub(lesson.longest_gap);
        quiet >= SETTLING && {
            let now = outcome(stage, &lesson.expected);
            now.has_worked_on
                && (is_whole(&now)
                    || now.undetermined.is_empty() && quiet >= QUIET + lesson.longest_gap)
        }
    };
    rest(stage, stage.patience, is_drained).await?;
    if !is_whole(&outcome(stage, &lesson.expected)) {
        close(stage).await?;
    }
    diagnosis::of_effects(stage).map_or(Ok(()), Err)
}

/// Gives a script a fresh cluster, records how it ends, and leaves nothing behind.
async fn conduct(
    cx: &Context<'_>,
    first: Entry,
    script: impl AsyncFnOnce(&mut Stage<'_>) -> Result<(), Trouble>,
) -> Trial {
    let board = Arc::new(Mutex::new(Board::new(&cx.journal, &cx.plan.input)));
    board.lock().note(first);
    let on_cluster = async {
        let scratch = Scratch::new("application").map_err(harness)?;
        let cluster = tokio::select! {
            formed = cx.host.cluster(scratch.path()) => formed.map_err(harness)?,
            () = cx.stop.cancelled() => return Err(diagnosis::interrupted()),
        };
        let staged = async {
            let dir = scratch.plain_path().map_err(harness)?;
            let mut stage = Stage::set(cx, &cluster, &dir, &board).await?;
            let trouble = script(&mut stage).await.err();
            let end = ending(&mut stage, trouble).await;
            stage.clear().await;
            Ok(end)
        };
        let end = staged.await;
        // Its data is thrown away, and Apache Kafka takes seconds to shut down in order. One that is not killed is stopped.
        for node in cluster.driver().nodes() {
            let _ = cluster.driver().control(FaultKind::Kill, node).await;
        }
        cluster.shutdown().await;
        end
    };
    let end =
        on_cluster.await.unwrap_or_else(|trouble| End { trouble: Some(trouble), ..End::default() });
    let mut board = board.lock();
    board.note(Entry::Ended(end));
    board.trial.clone()
}

async fn ending(stage: &mut Stage<'_>, trouble: Option<Trouble>) -> End {
    let groups: BTreeSet<String> = {
        let board = stage.board.lock();
        let groups = board.trial.requests().filter_map(|request| match request {
            Request::Commit { group, .. } => Some(group.clone()),
            _ => None,
        });
        groups.collect()
    };
    let mut end = End { effects: stage.reader.effects(), trouble, ..End::default() };
    for group in groups {
        match stage.broker.committed(&group, deadline()).await {
            Ok(offsets) => {
                for (key, offset) in
                    offsets.into_iter().filter(|(key, _)| stage.cx.partitions.contains(key))
                {
                    let highest = end.committed.entry(key).or_default();
                    *highest = offset.max(*highest);
                }
            }
            Err(error) => return End { trouble: end.trouble.or(Some(harness(error))), ..end },
        }
    }
    end
}
