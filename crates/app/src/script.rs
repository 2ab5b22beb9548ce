//! The course of one trial: a rehearsal, or the test of one crash point.

use crate::board::Board;
use crate::diagnosis::{self, Trouble, harness};
use crate::pacing;
use crate::points::{Lesson, QUIET};
use crate::reader::Texts;
use crate::rest::{self, SETTLING, rest};
use crate::stage::{Stage, WAVES, deadline};
use crate::strike::{at_random, strike};
use crate::sweep::Context;
use parking_lot::Mutex;
use perjury_cluster::{FaultKind, Scratch};
use perjury_effects::{Action, Counts, End, Entry, Point, Trial};
use perjury_history::wire::{Api, Moment, Offsets, Request};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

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
    /// Whether the application committed only after the last records.
    pub(crate) commits_late: bool,
    /// The results before the last records and after them.
    pub(crate) texts: [Texts; 2],
    /// The calls and writes that a single record took.
    pub(crate) round: BTreeMap<Api, u64>,
}

/// Runs the application without faults. It is given `commit_wait` to commit. A varied rehearsal has other waves, which shows results that depend on
/// how the input is batched.
pub(crate) async fn rehearse(
    cx: &Context<'_>,
    commit_wait: Duration,
    is_varied: bool,
) -> Rehearsal {
    let (mut rehearsal, began) = (Rehearsal::default(), Instant::now());
    let script = async |stage: &mut Stage<'_>| {
        for instance in 0..cx.plan.instances() {
            stage.start(instance).await?;
        }
        if is_varied {
            stage.wave = Some(cx.feed.wave_size(2 * WAVES - 1) | 1);
            let traps_writes = cx.application.writes_outside()
                && cx.plan.feed.is_none()
                && cx.plan.instances() == 1;
            if traps_writes || !cx.plan.downstream.is_empty() {
                pacing::singly(stage, traps_writes).await?;
                rehearsal.round = stage.board.lock().steps.clone();
            }
        }
        first_effect(stage).await?;
        settle(stage, SETTLING, commit_wait).await?;
        let has_committed = |stage: &Stage<'_>| stage.board.lock().last_commit.is_some();
        let (is_in_time, has_state) = (has_committed(stage), !cx.plan.state.is_empty());
        rehearsal.main = stage.board.lock().trial.exchanges.len();
        rehearsal.texts[0] = stage.reader.texts.clone();
        if has_state && stage.is_committed() {
            stage.note(Entry::Settled { state: stage.reader.texts.checksums() });
        }
        let before = stage.reader.version();
        feed_last(stage).await?;
        // A relay that looks every few seconds has not filtered them.
        stage.until(stage.patience, |stage| stage.reader.version() != before).await?;
        settle(stage, QUIET, Duration::ZERO).await?;
        // This tells an application that filters the rest of its input, or has nothing to add to its state, from one that has stopped.
        let has_finished = |stage: &Stage<'_>| {
            rest::outcome(stage, None).has_worked_on
                && (!has_state || !is_in_time || stage.is_committed())
        };
        rest(stage, stage.patience.max(commit_wait), has_finished).await?;
        rehearsal.longest_gap = stage.longest_gap;
        rehearsal.processor_time = stage.lives.iter().map(|life| life.processor_time()).sum();
        let is_whole = |stage: &Stage<'_>| rest::outcome(stage, None).is_whole(&cx.application);
        if !is_whole(stage) {
            rest::linger(stage, is_whole).await?;
        }
        if !is_in_time && cx.plan.feed.is_none() {
            rest::close(stage).await?;
            rehearsal.commits_late = has_committed(stage);
        }
        rehearsal.texts[1] = stage.reader.texts.clone();
        diagnosis::of_effects(stage).or_else(|| diagnosis::of_services(stage)).map_or(Ok(()), Err)
    };
    let trial = conduct(cx, Entry::Trial { point: None, shortcuts: true }, script).await;
    Rehearsal { trial, took: began.elapsed(), ..rehearsal }
}

async fn first_effect(stage: &mut Stage<'_>) -> Result<(), Trouble> {
    let has_effect = |stage: &Stage<'_>| {
        stage.reader.len() > 0 || stage.has_result && stage.cx.plan.effects.is_empty()
    };
    // There is no need to wait for an application that has shown what it does with its input.
    let is_in_vain = |stage: &Stage<'_>| {
        let is_done = stage.fed >= stage.cx.feed.main
            && (stage.is_committed() || stage.reader.oddities.without_id.is_some());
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
            let got = Counts::of(&stage.reader.effects());
            stage.board.lock().trial.inputs.iter().all(|input| got.total(input.id) > 0)
        };
        let quiet = stage.quiet().saturating_sub(2 * stage.longest_gap);
        let is_quiet =
            quiet >= least && (quiet >= QUIET || stage.cx.plan.state.is_empty() && is_whole());
        stage.fed >= stage.cx.feed.main
            && is_quiet
            && (stage.quiet() >= commit_wait || stage.is_committed())
    };
    rest(stage, Duration::MAX, is_settled).await
}

async fn feed_last(stage: &mut Stage<'_>) -> Result<(), Trouble> {
    let now = Instant::now();
    stage.feed_within(stage.cx.feed.records.len(), now..now);
    rest::recover(stage).await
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
        rest::recover(stage).await?;
        if !rest::has_wrong_state(stage, lesson).await? {
            feed_last(stage).await?;
            rest::drain(stage, lesson).await?;
        }
        stage.end.quote = quote(stage, lesson);
        diagnosis::of_effects(stage).map_or(Ok(()), Err)
    };
    conduct(cx, Entry::Trial { point: Some(point.clone()), shortcuts }, script).await
}

async fn fault(stage: &mut Stage<'_>, lesson: &Lesson, point: &Point) -> Result<(), Trouble> {
    match point {
        Point::Flow(ms) => pacing::flow(stage, lesson, Duration::from_millis((*ms).into())).await?,
        Point::At(_, Moment { api: Api::Write, .. }) => pacing::singly(stage, true).await?,
        Point::At(Action::Pause | Action::Term, Moment { api: Api::Fetch, at: 1 }) => {
            pacing::first_fetch(stage, lesson).await?
        }
        Point::At(Action::KillAfter | Action::Cut, Moment { api, at })
            if lesson.round.get(api) >= Some(at) =>
        {
            pacing::singly(stage, false).await?
        }
        _ => {}
    }
    stage.until(Duration::MAX, |stage| stage.fed > 0 || stage.is_hit()).await?;
    if let Point::Random(ms) = point {
        wait_for_timeouts(stage);
        return at_random(stage, Duration::from_millis(*ms)).await;
    }
    stage.until(stage.patience, Stage::is_hit).await?;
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

/// A result that differs from the rehearsal's, beside that one.
fn quote(stage: &Stage<'_>, lesson: &Lesson) -> Option<String> {
    let (outcome, own) = (rest::outcome(stage, Some(lesson)), &stage.reader.texts);
    let due = &lesson.texts[usize::from(stage.fed > stage.cx.feed.main)];
    let (got, instead) = if outcome.wrong_rows > 0 {
        let (own, due) = (BTreeSet::from_iter(own.rows()), BTreeSet::from_iter(due.rows()));
        (own.difference(&due).next().copied(), due.difference(&own).next().copied())
    } else {
        let id = outcome.altered.first()?.id;
        let place = (lesson.expected.borrow().altered(&outcome.got, id)?, id);
        (own.effects.get(&place), due.effects.get(&place))
    };
    let shown =
        |text: Option<&Vec<u8>>| text.map_or("nothing".to_owned(), |text| diagnosis::quoted(text));
    (got != instead).then(|| format!("{} instead of {}.", shown(got), shown(instead)))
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
    let mut end = End { committed: Offsets::new(), trouble, ..stage.ending() };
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
