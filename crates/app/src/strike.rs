//! The faults: what follows once a crash point is reached.

use crate::board::Hit;
use crate::diagnosis::Trouble;
use crate::pacing::{self, REACTION, Until};
use crate::points::Lesson;
use crate::stage::Stage;
use crate::stalls::Stalls;
use crate::watch::Gate;
use perjury_cluster::ProcessSignal;
use perjury_effects::{Action, Entry, Input, Point, Strike};
use perjury_history::wire::{Api, Moment, Request};
use std::sync::Arc;
use std::time::Duration;

/// How long an answer is waited for that may never come.
const ANSWER: Duration = Duration::from_secs(2);
/// How long a process goes on while its request is delayed: longer than producers linger.
const DELAY: Duration = Duration::from_millis(600);
/// How long a process has after SIGTERM.
const GRACE: Duration = Duration::from_secs(10);
/// How long instances are given to take over, and a zombie to do its harm.
const TAKEOVER: Duration = Duration::from_secs(1);
/// How long writes fail for good.
const FAILURE: Duration = Duration::from_millis(1500);
/// How long an outage lasts at least, unless the application ends or commits: longer than a few retries.
const OUTAGE: Duration = Duration::from_secs(15);

pub(crate) async fn strike(
    stage: &mut Stage<'_>,
    hit: Hit,
    lesson: &Lesson,
) -> Result<(), Trouble> {
    let life = hit.life;
    match hit.action {
        Action::KillBefore => {}
        Action::KillAfter => answered(stage, hit).await?,
        Action::KillTwice => return twice(stage, hit, lesson).await,
        // It gives a commit the time to overtake the output.
        Action::Hold => {
            stage.within(lesson.commit_due(), |stage| is_overtaken(stage, lesson)).await?
        }
        Action::Fail | Action::Outage | Action::Down => return failure(stage, hit, lesson).await,
        Action::Delay => stage.within(DELAY, |_| false).await?,
        Action::Pause => return pause(stage, life, lesson).await,
        Action::Term => term(stage, life, lesson).await?,
        Action::Refuse | Action::Cut => {
            answered(stage, hit).await?;
            // An application that gives up on the error should do so before the last records come.
            return stage.within(TAKEOVER, |_| false).await;
        }
        Action::Zombie => return zombie(stage, life).await,
        Action::Rebalance => return rebalance(stage, life).await,
    }
    stage.replace(life).await
}

/// Kills the first process this long after the first record was fed.
pub(crate) async fn at_random(stage: &mut Stage<'_>, after: Duration) -> Result<(), Trouble> {
    let first_fed = stage.board.lock().first_fed;
    let Some((fed, life)) = first_fed.zip(stage.lives.first()) else { return Ok(()) };
    let (watch, life) = (Arc::clone(&life.watch), life.watch.life);
    // The trial's own ticks also feed the input, so a kill on one of them would not be random.
    let stop = tokio::spawn(async move {
        tokio::time::sleep_until(fed + after).await;
        watch.stop();
    });
    let waited = stage.until(Duration::MAX, |_| stop.is_finished()).await;
    stop.abort();
    waited?;
    stage.note(Entry::Reached {});
    stage.replace(life).await
}

async fn answered(stage: &mut Stage<'_>, hit: Hit) -> Result<(), Trouble> {
    let has_answer = |stage: &Stage<'_>| {
        hit.exchange.is_none_or(|at| stage.board.lock().trial.exchanges[at].answer.is_some())
    };
    // A kill before a slow broker has taken the request would test another point.
    let is_owed = hit.exchange.is_some_and(|at| {
        let request = &stage.board.lock().trial.exchanges[at].request;
        matches!(request, Request::Commit { .. } | Request::EndTxn { .. } | Request::Produce { .. })
    });
    stage.within(if is_owed { stage.patience } else { ANSWER }, has_answer).await
}

/// Kills the process that reaches the moment which was just armed. Returns its hit, if one came before the limit.
async fn kill_after_next(stage: &mut Stage<'_>, limit: Duration) -> Result<Option<Hit>, Trouble> {
    stage.until(limit, Stage::is_hit).await?;
    let Some(hit) = stage.board.lock().disarm() else { return Ok(None) };
    answered(stage, hit).await?;
    stage.replace(hit.life).await.map(|()| Some(hit))
}

fn is_gone(stage: &Stage<'_>, life: u32) -> bool {
    stage.lives.iter().all(|one| one.watch.life != life || one.has_ended())
}

async fn term(stage: &mut Stage<'_>, life: u32, lesson: &Lesson) -> Result<(), Trouble> {
    stage.life(life).into_iter().for_each(|life| life.is_ending = true);
    if stage.board.lock().trial.strikes.is_empty() {
        pacing::burst(stage, lesson, Until::Begun).await;
        stage.note(Entry::Struck { life, strike: Strike::Term });
        stage.life(life).inspect(|life| life.watch.signal(ProcessSignal::Terminate));
    }
    stage.within(GRACE, |stage| is_gone(stage, life)).await
}

/// Whether a commit has passed output that is held back or refused.
fn is_overtaken(stage: &Stage<'_>, lesson: &Lesson) -> bool {
    let (board, expected) = (stage.board.lock(), lesson.expected.borrow());
    let is_plain =
        |request: &Request| !matches!(request, Request::Commit { transactional: true, .. });
    let is_passed = |one: &Input| board.is_committed(one);
    let mut due = board
        .trial
        .inputs
        .iter()
        .filter(|one| stage.cx.plan.effects.is_empty() || expected.total(one.id) > 0);
    // Once some output has passed, only the commit of everything is sure to be beyond it.
    let is_beyond = match board.trial.point {
        Some(Point::At(_, Moment { at: ..=1, .. })) => due.any(is_passed),
        _ => stage.fed >= stage.cx.feed.main && due.all(is_passed),
    };
    is_beyond && board.trial.requests().all(is_plain)
}

/// A process that commits during an outage may have the records only in memory, and is killed. One that does not may have dropped them,
/// and lives on to its next commit.
async fn failure(stage: &mut Stage<'_>, hit: Hit, lesson: &Lesson) -> Result<(), Trouble> {
    let (life, is_outage) = (hit.life, hit.action != Action::Fail);
    let limit = if is_outage { OUTAGE.max(lesson.commit_due()) } else { FAILURE };
    stage.within(limit, |stage| is_gone(stage, life) || is_overtaken(stage, lesson)).await?;
    if is_outage && is_overtaken(stage, lesson) {
        return stage.replace(life).await;
    }
    if stage.life(life).is_some_and(|life| life.watch.failing.lock().take().is_some()) {
        stage.note(Entry::Struck { life, strike: Strike::Heal });
    }
    Ok(())
}

async fn twice(stage: &mut Stage<'_>, hit: Hit, lesson: &Lesson) -> Result<(), Trouble> {
    {
        let mut board = stage.board.lock();
        if let Some(Point::At(_, Moment { api, .. })) = board.trial.point.clone() {
            board.armed = Some((Action::KillAfter, Moment { api, at: 1 }));
        }
    }
    stage.replace(hit.life).await?;
    let has_recovered = |stage: &Stage<'_>| stage.is_ready() || stage.is_hit();
    stage.until(stage.patience, has_recovered).await?;
    stage.stir();
    kill_after_next(stage, lesson.commit_due()).await.map(drop)
}

/// Effects outside Kafka cannot be held back. But a pause makes a commit by the clock fall due while records are still in hand.
async fn pause(stage: &mut Stage<'_>, life: u32, lesson: &Lesson) -> Result<(), Trouble> {
    let Some(watch) = stage.life(life).map(|life| Arc::clone(&life.watch)) else { return Ok(()) };
    pacing::burst(stage, lesson, Until::Fetched).await;
    watch.stop();
    stage.note(Entry::Struck { life, strike: Strike::Pause });
    let Some(every) = lesson.commit_every else { return stage.replace(life).await };
    stage.within(every.mul_f32(1.25) + DELAY, |_| false).await?;
    // The commit may have come just before the pause. Waiting for another would let the process finish its work.
    let committed = stage.board.lock().last_commit.map_or(0, |(progress, _)| progress);
    if committed >= stage.cx.feed.main as u64 {
        return stage.replace(life).await;
    }
    stage.note(Entry::Struck { life, strike: Strike::Resume });
    stage.board.lock().armed = Some((Action::KillAfter, Moment { api: Api::Commit, at: 1 }));
    let stalls = Stalls::watch();
    watch.resume();
    stage.stir();
    let Some(hit) = kill_after_next(stage, lesson.commit_due()).await? else {
        return stage.replace(life).await;
    };
    stage.was_late(stalls.before(hit.time), REACTION);
    Ok(())
}

async fn zombie(stage: &mut Stage<'_>, life: u32) -> Result<(), Trouble> {
    let syncs = |stage: &Stage<'_>| -> u32 {
        let others = stage.lives.iter().filter(|one| one.watch.life != life);
        others.map(|one| one.watch.seen.lock().syncs).sum()
    };
    let before = syncs(stage);
    stage.end_sessions(life).await?;
    stage.within(stage.patience, |stage| syncs(stage) > before).await?;
    stage.stir();
    stage.until(TAKEOVER, |_| false).await?;
    stage.note(Entry::Struck { life, strike: Strike::Resume });
    if let Some(life) = stage.life(life) {
        life.watch.resume();
    }
    stage.stir();
    stage.until(TAKEOVER, |_| false).await.map(drop)
}

async fn rebalance(stage: &mut Stage<'_>, life: u32) -> Result<(), Trouble> {
    stage.start(stage.cx.plan.instances() - 1).await?;
    let has_joined =
        |stage: &Stage<'_>| stage.lives.last().is_some_and(|new| new.watch.seen.lock().joins > 0);
    stage.until(stage.patience, has_joined).await?;
    // The request to join has to reach the coordinator first.
    stage.within(Duration::from_millis(100), |_| false).await?;
    stage.life(life).map(|life| life.watch.gate.send_replace(Gate::Open));
    stage.stir();
    Ok(())
}
