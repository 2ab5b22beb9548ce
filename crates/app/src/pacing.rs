//! Feeds the input so that a fault meets the work.

use crate::diagnosis::{Trouble, harness};
use crate::files::WriteTrap;
use crate::points::Lesson;
use crate::stage::Stage;
use crate::stalls::Stalls;
use perjury_cluster::ProcessSignal;
use perjury_effects::Action;
use perjury_history::wire::{Api, Moment};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How many calls to a service, and how many writes, are crash points one by one.
pub(crate) const STEPS_MAX: u64 = 16;
/// After this long without a step, the work on a record is taken to be done. The first step may take three times as long.
const DONE: Duration = Duration::from_millis(400);
const GLANCE: Duration = Duration::from_millis(3);
/// How late a fault may be that is aimed at the records in hand.
pub(crate) const REACTION: Duration = Duration::from_millis(40);

/// Feeds a single record, so that the calls and writes that follow are those of one round of work, however the application batches. Feeds
/// further ones until there was a step, or in a trial until its crash point.
pub(crate) async fn singly(stage: &mut Stage<'_>, traps_writes: bool) -> Result<(), Trouble> {
    let wave = stage.wave.take();
    stage.until(Duration::MAX, Stage::is_ready).await?;
    let watch = Arc::clone(&stage.lives[0].watch);
    let group = watch.program.get().filter(|_| traps_writes).map(|program| program.group());
    let trap =
        group.map(|group| WriteTrap::set(&stage.places.dir, group)).transpose().map_err(harness)?;
    let steps = |stage: &Stage<'_>| stage.board.lock().steps.values().sum::<u64>();
    let is_trial = stage.board.lock().armed.is_some();
    for _ in 0..if is_trial { STEPS_MAX } else { 2 } {
        if stage.is_hit() || !is_trial && steps(stage) > 0 {
            break;
        }
        stage.feed(1);
        let (began, mut seen) = (Instant::now(), steps(stage));
        let mut until = began + 3 * DONE;
        // No ticks: a command that reads the results might write too, or wait for a stopped process.
        while Instant::now() < until && !stage.is_hit() {
            stage.cx.go_on(&stage.board.lock())?;
            let has_written = trap.as_ref().is_some_and(WriteTrap::has_sprung);
            // The kernel queues the event before it sends the signal.
            tokio::time::sleep(GLANCE).await;
            if has_written && count_write(stage, watch.life) {
                watch.stop();
            } else if has_written {
                watch.signal(ProcessSignal::Continue);
            }
            if std::mem::replace(&mut seen, steps(stage)) != seen {
                until = (Instant::now() + DONE).min(began + 10 * DONE);
            }
        }
    }
    if trap.map(drop).is_some() && !stage.is_hit() {
        watch.signal(ProcessSignal::Continue);
    }
    stage.wave = wave;
    stage.stir();
    Ok(())
}

/// Returns whether this write is the crash point.
fn count_write(stage: &Stage<'_>, life: u32) -> bool {
    let mut board = stage.board.lock();
    let at = *board.steps.entry(Api::Write).and_modify(|writes| *writes += 1).or_insert(1);
    let reached =
        board.armed.take_if(|(_, moment)| moment.is_among(&[Moment { api: Api::Write, at }]));
    reached.map(|(action, _)| board.reach(action, life, None)).is_some()
}

/// Learns the clock of the commits from two single records. The others then flow from `lead` before the next commit until just after it,
/// and that commit is the crash point.
pub(crate) async fn flow(
    stage: &mut Stage<'_>,
    lesson: &Lesson,
    lead: Duration,
) -> Result<(), Trouble> {
    stage.wave = None;
    stage.until(Duration::MAX, Stage::is_ready).await?;
    let last = |stage: &Stage<'_>| stage.board.lock().last_commit;
    let (stalls, mut times) = (Stalls::watch(), Vec::new());
    while times.len() < 2 && stage.cx.feed.wave_end(stage.feeder.ordered, 1) < stage.cx.feed.main {
        let before = last(stage);
        stage.feed(1);
        if !stage.until(2 * lesson.commit_due(), |stage| last(stage) != before).await? {
            break;
        }
        times.extend(last(stage).map(|(_, time)| time));
    }
    let now = Instant::now();
    let due = if let [first, second] = times[..] { second + (second - first) } else { now };
    let (margin, lead) = (lead / 4, lead.min(due.saturating_duration_since(now)));
    let at = last(stage).map_or(0, |(progress, _)| progress) + 1;
    stage.board.lock().armed = Some((Action::KillAfter, Moment { api: Api::Commit, at }));
    stage.feed_within(stage.cx.feed.main, due - lead..due + lead / 4);
    stage.until(stage.patience, Stage::is_hit).await?;
    let Some((committed, time)) = last(stage) else { return Ok(()) };
    stage.was_late(stalls.before(time), margin.max(REACTION));
    // The commit has missed the flow. That is the application's own doing only if the flow was on time.
    if committed >= stage.cx.feed.main as u64 {
        let of_clock = times.iter().map(|time| stalls.before(*time));
        stage.was_late(of_clock.fold(stalls.during(due - lead..due), Duration::max), margin);
    }
    Ok(())
}

/// Reaches the first fetch with a single record and lets the application finish that, so that all others are left for a [`burst`].
pub(crate) async fn first_fetch(stage: &mut Stage<'_>, lesson: &Lesson) -> Result<(), Trouble> {
    let wave = stage.wave.take();
    stage.until(Duration::MAX, Stage::is_ready).await?;
    stage.feed(1);
    stage.until(stage.patience, Stage::is_hit).await?;
    stage.until(3 * DONE + lesson.longest_gap, |stage| stage.has_result).await?;
    stage.until(DONE, |_| false).await?;
    stage.wave = wave;
    Ok(())
}

/// When a [`burst`] ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    /// With the first result, which is at the start of a batch.
    Begun,
    /// With the first result after all records were fetched. Not every client fetches ahead, so at the latest with a third of the effects.
    Fetched,
}

/// Feeds all but the last records at once, and returns while the application has them in hand.
pub(crate) async fn burst(stage: &mut Stage<'_>, lesson: &Lesson, until: Until) {
    let records = &stage.cx.feed.records[..stage.cx.feed.main];
    let ids = BTreeSet::from_iter(records.iter().map(|record| record.id));
    let due: u64 = ids.into_iter().map(|id| lesson.expected.borrow().total(id)).sum();
    stage.reader.read(true).await;
    stage.feed(usize::MAX);
    let (mut limit, mut late) = (Instant::now() + stage.patience, Duration::ZERO);
    while Instant::now() < limit && !stage.cx.stop.is_cancelled() {
        let (before, slept) = (stage.reader.version(), Instant::now());
        let is_fetched = stage.board.lock().fetched >= records.len() as u64;
        tokio::time::sleep(Duration::from_millis(1)).await;
        late = slept.elapsed();
        stage.reader.read(true).await;
        let is_far = until == Until::Begun || is_fetched || 3 * stage.reader.len() as u64 >= due;
        if is_far && stage.reader.version() != before {
            break;
        }
        if stage.feeder.status().fed >= records.len() {
            limit = limit.min(slept + 3 * DONE + lesson.longest_gap);
        }
    }
    // While most of the work is still to do, a late look has done no harm.
    if 2 * stage.reader.len() as u64 >= due {
        stage.was_late(late, REACTION);
    }
}
