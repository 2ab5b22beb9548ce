//! Waits until an application has finished, and gives a missing result every chance to come.

use crate::baseline::{Baseline, QUIET};
use crate::diagnosis;
use crate::fixture::{Fixture, deadline};
use crate::trouble::{Trouble, harness};
use perjury_app_checker::{End, Entry, Expected, Outcome, Strike};
use perjury_cluster::ProcessSignal;
use std::time::Duration;

/// How long an application must be quiet when nothing is missing.
pub(crate) const SETTLING: Duration = Duration::from_millis(300);
/// How long it has to write what it still holds when it is shut down.
const CLOSING: Duration = Duration::from_secs(3);

/// Waits until the condition holds while all effects are read and no transaction is open among them.
pub(crate) async fn rest(
    fixture: &mut Fixture<'_>,
    limit: Duration,
    holds: impl Fn(&Fixture<'_>) -> bool,
) -> Result<(), Trouble> {
    loop {
        let is_met = fixture.until(limit, &holds).await?;
        let before = fixture.reader.version();
        let has_caught_up =
            fixture.reader.has_caught_up(&mut fixture.broker, deadline()).await.map_err(harness)?;
        fixture.reader.read(true).await;
        if has_caught_up
            && is_met
            && fixture.reader.version() == before
            && fixture.reader.oddities.failures.is_empty()
        {
            return Ok(());
        }
        if fixture.reader.version() == before && (!is_met || fixture.quiet() >= fixture.patience) {
            return Err(diagnosis::stuck(fixture, has_caught_up));
        }
        fixture.tick().await?;
    }
}

/// Shuts the application down as an operator would, and reads what it writes then.
pub(crate) async fn close(fixture: &mut Fixture<'_>) -> Result<(), Trouble> {
    for process in &mut fixture.processes {
        process.is_ending = true;
        process.tap.signal(ProcessSignal::Terminate);
    }
    fixture
        .within(CLOSING, |fixture| fixture.processes.iter().all(|process| process.has_ended()))
        .await?;
    fixture.within(SETTLING, |_| false).await?;
    fixture.reader.read(true).await;
    Ok(())
}

/// The outcome if the trial ended now. A rehearsal has no baseline, and is compared with itself.
pub(crate) fn outcome(fixture: &Fixture<'_>, baseline: Option<&Baseline>) -> Outcome {
    let end = fixture.ending();
    match baseline {
        Some(baseline) => Outcome::of(&baseline.expected.borrow(), &fixture.log.lock().trial, &end),
        None => Outcome::of(
            &Expected::of(&fixture.cx.application, &end),
            &fixture.log.lock().trial,
            &end,
        ),
    }
}

/// The outcome if nothing more ever happened.
fn outcome_for_good(fixture: &Fixture<'_>, baseline: &Baseline) -> Outcome {
    let end = End { waited_ms: Some(u64::MAX), ..fixture.ending() };
    Outcome::of(&baseline.expected.borrow(), &fixture.log.lock().trial, &end)
}

/// Replaces every process, as an operator does when an application has stopped working.
async fn restart(fixture: &mut Fixture<'_>) -> Result<(), Trouble> {
    if fixture.end.stall.is_none() {
        fixture.end.stall = diagnosis::stall(fixture, fixture.quiet(), None);
    }
    let processes: Vec<u32> = fixture.processes.iter().map(|process| process.tap.process).collect();
    processes.first().inspect(|process| {
        fixture.note(Entry::Struck { process: **process, strike: Strike::Restart })
    });
    close(fixture).await?;
    fixture.shortcuts = true;
    for process in processes {
        fixture.replace(process).await?;
    }
    let is_ready = fixture.until(fixture.patience, Fixture::is_ready).await?;
    if !is_ready {
        return Err(diagnosis::not_ready(fixture));
    }
    fixture.note_activity();
    Ok(())
}

/// Waits until all records that were asked for are fed to an application that reads. One that hangs is restarted once.
pub(crate) async fn recover(fixture: &mut Fixture<'_>) -> Result<(), Trouble> {
    let is_back = |fixture: &Fixture<'_>| {
        fixture.fed >= fixture.feeder.ordered.max(fixture.cx.feed.main) && fixture.is_ready()
    };
    if !fixture.until(fixture.patience, is_back).await? {
        restart(fixture).await?;
    }
    if fixture.until(fixture.patience, is_back).await? {
        Ok(())
    } else {
        Err(diagnosis::not_ready(fixture))
    }
}

/// Waits for results that may only be late, such as those of a lease that has to expire, and then restarts the application once more.
pub(crate) async fn linger(
    fixture: &mut Fixture<'_>,
    is_done: impl Fn(&Fixture<'_>) -> bool,
) -> Result<(), Trouble> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).ok();
    let (gap, before) = (std::mem::take(&mut fixture.longest_gap), fixture.reader.version());
    let has_ended = |fixture: &Fixture<'_>| fixture.quiet() >= SETTLING && is_done(fixture);
    let is_alone = fixture.log.lock().trial.is_alone;
    let least = if is_alone { fixture.patience } else { Duration::ZERO };
    let wait = |fixture: &Fixture<'_>| fixture.cx.wait.get().max(least);
    fixture.has_result = true;
    rest(fixture, Duration::MAX, |fixture| {
        has_ended(fixture) || fixture.quiet() >= wait(fixture).max(2 * fixture.longest_gap)
    })
    .await?;
    if fixture.reader.version() != before {
        fixture.end.late_ms = fixture.end.late_ms.max(millis(fixture.longest_gap));
    }
    let waited = fixture.quiet();
    if !is_done(fixture) && fixture.log.lock().is_committed_beyond_end() {
        // A successor would find its offset out of range, and might hide the loss by reading everything again.
        fixture.end.waited_ms = millis(waited);
    } else if !is_done(fixture) {
        let stall = fixture.end.stall.clone();
        restart(fixture).await?;
        rest(fixture, Duration::MAX, |fixture| {
            has_ended(fixture) || fixture.quiet() >= QUIET + gap.min(waited)
        })
        .await?;
        fixture.end.waited_ms = millis(waited).filter(|_| !is_done(fixture));
        // Results that a restart does not bring are lost, and after a short wait they may only have been late.
        if !is_done(fixture) || waited < fixture.cx.patience.get() {
            fixture.end.stall = stall;
        }
    }
    Ok(())
}

/// Whether the state is wrong for good before the last records, which might overwrite it.
pub(crate) async fn has_wrong_state(
    fixture: &mut Fixture<'_>,
    baseline: &Baseline,
) -> Result<bool, Trouble> {
    let Some(due) = baseline.expected.borrow().settled.clone() else { return Ok(false) };
    let is_right = |fixture: &Fixture<'_>| fixture.reader.texts.checksums() == due;
    let is_wrong = |fixture: &Fixture<'_>| {
        fixture.quiet() >= QUIET + baseline.longest_gap
            && outcome_for_good(fixture, baseline).wrong_rows > 0
    };
    if fixture.until(fixture.patience, |fixture| is_right(fixture) || is_wrong(fixture)).await?
        && !is_right(fixture)
    {
        linger(fixture, is_right).await?;
    }
    Ok(fixture.end.waited_ms.is_some())
}

/// Waits until the application has worked on after the last records.
pub(crate) async fn drain(fixture: &mut Fixture<'_>, baseline: &Baseline) -> Result<(), Trouble> {
    let app = &fixture.cx.application;
    let is_done = |fixture: &Fixture<'_>| {
        let now = outcome(fixture, Some(baseline));
        now.has_worked_on && now.is_whole(app)
    };
    let is_through = |fixture: &Fixture<'_>| {
        let then = outcome_for_good(fixture, baseline);
        then.has_worked_on && !then.is_open(app)
    };
    let is_drained = |fixture: &Fixture<'_>| {
        let quiet = fixture.quiet().saturating_sub(baseline.longest_gap);
        quiet >= SETTLING
            && (is_done(fixture) || quiet >= QUIET + baseline.longest_gap && is_through(fixture))
    };
    if !fixture.until(fixture.patience, is_drained).await? {
        restart(fixture).await?;
    }
    rest(fixture, fixture.patience, is_drained).await?;
    if is_done(fixture) { Ok(()) } else { linger(fixture, is_done).await }
}
