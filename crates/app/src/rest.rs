//! Waits until an application has finished, and gives a missing result every chance to come.

use crate::diagnosis::{self, Trouble, harness};
use crate::points::{Lesson, QUIET};
use crate::stage::{Stage, deadline};
use perjury_cluster::ProcessSignal;
use perjury_effects::{End, Entry, Expected, Outcome, Strike};
use std::time::Duration;

/// How long an application must be quiet when nothing is missing.
pub(crate) const SETTLING: Duration = Duration::from_millis(300);
/// How long it has to write what it still holds when it is shut down.
const CLOSING: Duration = Duration::from_secs(3);

/// Waits until the condition holds while all effects are read and no transaction is open among them.
pub(crate) async fn rest(
    stage: &mut Stage<'_>,
    limit: Duration,
    holds: impl Fn(&Stage<'_>) -> bool,
) -> Result<(), Trouble> {
    loop {
        let is_met = stage.until(limit, &holds).await?;
        let before = stage.reader.version();
        let has_caught_up =
            stage.reader.has_caught_up(&mut stage.broker, deadline()).await.map_err(harness)?;
        stage.reader.read(true).await;
        if has_caught_up
            && is_met
            && stage.reader.version() == before
            && stage.reader.oddities.failures.is_empty()
        {
            return Ok(());
        }
        if stage.reader.version() == before && (!is_met || stage.quiet() >= stage.patience) {
            return Err(diagnosis::stuck(stage, has_caught_up));
        }
        stage.tick().await?;
    }
}

/// Shuts the application down as an operator would, and reads what it writes then.
pub(crate) async fn close(stage: &mut Stage<'_>) -> Result<(), Trouble> {
    for life in &mut stage.lives {
        life.is_ending = true;
        life.watch.signal(ProcessSignal::Terminate);
    }
    stage.within(CLOSING, |stage| stage.lives.iter().all(|life| life.has_ended())).await?;
    stage.within(SETTLING, |_| false).await?;
    stage.reader.read(true).await;
    Ok(())
}

/// The outcome if the trial ended now. A rehearsal has no lesson, and is compared with itself.
pub(crate) fn outcome(stage: &Stage<'_>, lesson: Option<&Lesson>) -> Outcome {
    let end = stage.ending();
    match lesson {
        Some(lesson) => Outcome::of(&lesson.expected.borrow(), &stage.board.lock().trial, &end),
        None => {
            Outcome::of(&Expected::of(&stage.cx.application, &end), &stage.board.lock().trial, &end)
        }
    }
}

/// The outcome if nothing more ever happened.
fn outcome_for_good(stage: &Stage<'_>, lesson: &Lesson) -> Outcome {
    let end = End { waited_ms: Some(u64::MAX), ..stage.ending() };
    Outcome::of(&lesson.expected.borrow(), &stage.board.lock().trial, &end)
}

/// Replaces every process, as an operator does when an application has stopped working.
async fn restart(stage: &mut Stage<'_>) -> Result<(), Trouble> {
    let lives: Vec<u32> = stage.lives.iter().map(|life| life.watch.life).collect();
    lives
        .first()
        .inspect(|life| stage.note(Entry::Struck { life: **life, strike: Strike::Restart }));
    close(stage).await?;
    stage.shortcuts = true;
    for life in lives {
        stage.replace(life).await?;
    }
    let is_ready = stage.until(stage.patience, Stage::is_ready).await?;
    if !is_ready {
        return Err(diagnosis::not_ready(stage));
    }
    stage.stir();
    Ok(())
}

/// Waits until all records that were asked for are fed to an application that reads. One that hangs is restarted once.
pub(crate) async fn recover(stage: &mut Stage<'_>) -> Result<(), Trouble> {
    let is_back = |stage: &Stage<'_>| {
        stage.fed >= stage.feeder.ordered.max(stage.cx.feed.main) && stage.is_ready()
    };
    if !stage.until(stage.patience, is_back).await? {
        restart(stage).await?;
    }
    if stage.until(stage.patience, is_back).await? {
        Ok(())
    } else {
        Err(diagnosis::not_ready(stage))
    }
}

/// Waits for results that may only be late, such as those of a lease that has to expire, and then restarts the application once more.
pub(crate) async fn linger(
    stage: &mut Stage<'_>,
    is_done: impl Fn(&Stage<'_>) -> bool,
) -> Result<(), Trouble> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).ok();
    let (gap, before) = (std::mem::take(&mut stage.longest_gap), stage.reader.version());
    let has_ended = |stage: &Stage<'_>| stage.quiet() >= SETTLING && is_done(stage);
    stage.has_result = true;
    rest(stage, Duration::MAX, |stage| {
        has_ended(stage) || stage.quiet() >= stage.cx.wait.get().max(2 * stage.longest_gap)
    })
    .await?;
    if stage.reader.version() != before {
        stage.end.late_ms = stage.end.late_ms.max(millis(stage.longest_gap));
    }
    if !is_done(stage) {
        let waited = stage.quiet();
        restart(stage).await?;
        rest(stage, Duration::MAX, |stage| {
            has_ended(stage) || stage.quiet() >= QUIET + gap.min(waited)
        })
        .await?;
        stage.end.waited_ms = millis(waited).filter(|_| !is_done(stage));
    }
    Ok(())
}

/// Whether the state is wrong for good before the last records, which might overwrite it.
pub(crate) async fn has_wrong_state(
    stage: &mut Stage<'_>,
    lesson: &Lesson,
) -> Result<bool, Trouble> {
    let Some(due) = lesson.expected.borrow().settled.clone() else { return Ok(false) };
    let is_right = |stage: &Stage<'_>| stage.reader.texts.checksums() == due;
    let is_wrong = |stage: &Stage<'_>| {
        stage.quiet() >= QUIET + lesson.longest_gap
            && outcome_for_good(stage, lesson).wrong_rows > 0
    };
    if stage.until(stage.patience, |stage| is_right(stage) || is_wrong(stage)).await?
        && !is_right(stage)
    {
        linger(stage, is_right).await?;
    }
    Ok(stage.end.waited_ms.is_some())
}

/// Waits until the application has worked on after the last records.
pub(crate) async fn drain(stage: &mut Stage<'_>, lesson: &Lesson) -> Result<(), Trouble> {
    let app = &stage.cx.application;
    let is_done = |stage: &Stage<'_>| {
        let now = outcome(stage, Some(lesson));
        now.has_worked_on && now.is_whole(app)
    };
    let is_through = |stage: &Stage<'_>| {
        let then = outcome_for_good(stage, lesson);
        then.has_worked_on && !then.is_open(app)
    };
    let is_drained = |stage: &Stage<'_>| {
        let quiet = stage.quiet().saturating_sub(lesson.longest_gap);
        quiet >= SETTLING
            && (is_done(stage) || quiet >= QUIET + lesson.longest_gap && is_through(stage))
    };
    if !stage.until(stage.patience, is_drained).await? {
        restart(stage).await?;
    }
    rest(stage, stage.patience, is_drained).await?;
    if is_done(stage) { Ok(()) } else { linger(stage, is_done).await }
}
