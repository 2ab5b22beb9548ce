//! Feeds the input so that a fault meets the work.

use crate::baseline::{Baseline, STEPS_MAX};
use crate::fixture::Fixture;
use crate::log::Trigger;
use crate::stalls::Stalls;
use crate::trouble::{Trouble, harness};
use perjury_cluster::ProcessSignal;
use perjury_history::wire::{Api, Moment};
use perjury_platform::WriteTrap;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// After this long without a step, the work on a record is taken to be done. The first step may take three times as long.
const DONE: Duration = Duration::from_millis(400);
/// An application that collects a batch for a while has not committed its record yet. It gets this long for the first step.
const BATCHING_MAX: Duration = Duration::from_secs(6);
const GLANCE: Duration = Duration::from_millis(3);
/// How late a fault may be that is aimed at the records in hand.
pub(crate) const REACTION: Duration = Duration::from_millis(40);

/// Feeds a single record, so that the calls and writes that follow are those of one round of work, however the application batches. Feeds
/// further ones until there was a step, or in a trial until its crash point.
pub(crate) async fn singly(fixture: &mut Fixture<'_>, traps_writes: bool) -> Result<(), Trouble> {
    let wave = fixture.wave.take();
    fixture.until(Duration::MAX, Fixture::is_ready).await?;
    let is_trial = fixture.log.lock().armed.is_some();
    for _ in 0..if is_trial { STEPS_MAX } else { 2 } {
        if fixture.is_hit() || !is_trial && steps(fixture) > 0 {
            break;
        }
        one_record(fixture, traps_writes).await?;
    }
    fixture.wave = wave;
    fixture.note_activity();
    Ok(())
}

fn steps(fixture: &Fixture<'_>) -> u64 {
    fixture.log.lock().steps.values().sum()
}

/// Feeds a record between two runs of a job, and starts the next one.
async fn feed_job(fixture: &mut Fixture<'_>) -> Result<(), Trouble> {
    let process = fixture.processes[0].number();
    fixture.processes[0].is_ending = true;
    fixture.until(fixture.patience, |fixture| fixture.is_gone(process)).await?;
    fixture.feed(1);
    fixture.within(fixture.patience, |fixture| fixture.fed == fixture.feeder.ordered).await?;
    fixture.replace(process).await
}

/// Feeds a record, and follows the steps that it takes.
async fn one_record(fixture: &mut Fixture<'_>, traps_writes: bool) -> Result<(), Trouble> {
    let is_job = fixture.job.is_some();
    if is_job {
        feed_job(fixture).await?;
    }
    let tap = Arc::clone(&fixture.processes[fixture.processes.len() - 1].tap);
    let group = tap.program.get().filter(|_| traps_writes).map(|program| program.group());
    let trap = group
        .map(|group| WriteTrap::set(&fixture.places.dir, group))
        .transpose()
        .map_err(harness)?;
    if !is_job {
        fixture.feed(1);
    }
    let (began, mut seen, mut first_step) = (Instant::now(), steps(fixture), None);
    let mut until =
        began + fixture.job.map_or(3 * DONE, |job| fixture.patience + 2 * job.longest_run);
    // No ticks: a command that reads the results might write too, or wait for a stopped process.
    while Instant::now() < until && !fixture.is_hit() && !fixture.is_gone(tap.process) {
        fixture.cx.go_on(&fixture.log.lock())?;
        let has_written = trap.as_ref().is_some_and(WriteTrap::has_sprung);
        // The kernel queues the event before it sends the signal.
        tokio::time::sleep(GLANCE).await;
        if has_written && count_write(fixture, tap.process) {
            tap.stop();
        } else if has_written {
            tap.signal(ProcessSignal::Continue);
        }
        if is_job {
            continue;
        }
        let now = Instant::now();
        if std::mem::replace(&mut seen, steps(fixture)) != seen {
            until = (now + DONE).min(*first_step.get_or_insert(now) + 10 * DONE);
        } else if first_step.is_none() && !fixture.is_committed() {
            until = until.max(now + DONE).min(began + BATCHING_MAX);
        }
    }
    if trap.map(drop).is_some() && !fixture.is_hit() {
        tap.signal(ProcessSignal::Continue);
    }
    Ok(())
}

/// Feeds one wave, and lets the application finish and commit it.
pub(crate) async fn first_wave(
    fixture: &mut Fixture<'_>,
    baseline: &Baseline,
) -> Result<(), Trouble> {
    let wave = fixture.wave.take();
    fixture.until(Duration::MAX, Fixture::is_ready).await?;
    fixture.feed(wave.unwrap_or(1));
    let has_worked = |fixture: &Fixture<'_>| {
        fixture.fed == fixture.feeder.ordered
            && (fixture.has_result || fixture.reads() && fixture.is_committed())
    };
    fixture.until(fixture.patience, has_worked).await?;
    fixture.until(baseline.commit_due(), Fixture::is_committed).await.map(drop)
}

/// Returns whether this write is the crash point.
fn count_write(fixture: &Fixture<'_>, process: u32) -> bool {
    let mut log = fixture.log.lock();
    let at = *log.steps.entry(Api::Write).and_modify(|writes| *writes += 1).or_insert(1);
    let reached =
        log.armed.take_if(|trigger| trigger.moment.is_among(&[Moment { api: Api::Write, at }]));
    reached.map(|trigger| log.reach(trigger, process, None)).is_some()
}

/// Learns the clock of the commits from two single records. The others then flow from `lead` before the next commit until just after it,
/// and that commit is the crash point.
pub(crate) async fn flow(
    fixture: &mut Fixture<'_>,
    baseline: &Baseline,
    lead: Duration,
) -> Result<(), Trouble> {
    fixture.wave = None;
    fixture.until(Duration::MAX, Fixture::is_ready).await?;
    let last = |fixture: &Fixture<'_>| fixture.log.lock().last_commit;
    let (stalls, mut times) = (Stalls::watch(), Vec::new());
    while times.len() < 2
        && fixture.cx.feed.wave_end(fixture.feeder.ordered, 1) < fixture.cx.feed.main
    {
        let before = last(fixture);
        fixture.feed(1);
        if !fixture.until(2 * baseline.commit_due(), |fixture| last(fixture) != before).await? {
            break;
        }
        times.extend(last(fixture).map(|(_, time)| time));
    }
    let now = Instant::now();
    let due = if let [first, second] = times[..] { second + (second - first) } else { now };
    let (margin, lead) = (lead / 4, lead.min(due.saturating_duration_since(now)));
    let at = last(fixture).map_or(0, |(progress, _)| progress) + 1;
    fixture.log.lock().armed = Some(Trigger::kill_after(Api::Commit, at));
    fixture.feed_within(fixture.cx.feed.main, due - lead..due + lead / 4);
    fixture.until(fixture.patience, Fixture::is_hit).await?;
    let Some((committed, time)) = last(fixture) else { return Ok(()) };
    fixture.was_late(stalls.before(time), margin.max(REACTION));
    // The commit has missed the flow. That is the application's own doing only if the flow was on time.
    if committed >= fixture.cx.feed.main as u64 {
        let of_clock = times.iter().map(|time| stalls.before(*time));
        fixture.was_late(of_clock.fold(stalls.during(due - lead..due), Duration::max), margin);
    }
    Ok(())
}

/// Reaches the first fetch with a single record and lets the application finish that, so that all others are left for a [`burst`].
pub(crate) async fn first_fetch(
    fixture: &mut Fixture<'_>,
    baseline: &Baseline,
) -> Result<(), Trouble> {
    let wave = fixture.wave.take();
    fixture.until(Duration::MAX, Fixture::is_ready).await?;
    fixture.feed(1);
    fixture.until(fixture.patience, Fixture::is_hit).await?;
    fixture.until(3 * DONE + baseline.longest_gap, |fixture| fixture.has_result).await?;
    fixture.until(DONE, |_| false).await?;
    fixture.wave = wave;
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
pub(crate) async fn burst(fixture: &mut Fixture<'_>, baseline: &Baseline, until: Until) {
    let records = &fixture.cx.feed.records[..fixture.cx.feed.main];
    let ids = BTreeSet::from_iter(records.iter().map(|record| record.id));
    let due: u64 = ids.into_iter().map(|id| baseline.expected.borrow().total(id)).sum();
    fixture.reader.read(true).await;
    fixture.feed(usize::MAX);
    let (mut limit, mut late) = (Instant::now() + fixture.patience, Duration::ZERO);
    while Instant::now() < limit && !fixture.cx.stop.is_cancelled() {
        let (before, slept) = (fixture.reader.version(), Instant::now());
        let is_fetched = fixture.log.lock().fetched >= records.len() as u64;
        tokio::time::sleep(Duration::from_millis(1)).await;
        late = slept.elapsed();
        fixture.reader.read(true).await;
        let is_far = until == Until::Begun || is_fetched || 3 * fixture.reader.len() as u64 >= due;
        if is_far && fixture.reader.version() != before {
            break;
        }
        if fixture.feeder.status().fed >= records.len() {
            limit = limit.min(slept + 3 * DONE + baseline.longest_gap);
        }
    }
    // While most of the work is still to do, a late look has done no harm.
    if 2 * fixture.reader.len() as u64 >= due {
        fixture.was_late(late, REACTION);
    }
}
