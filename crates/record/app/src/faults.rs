//! The faults: what follows once a crash point is reached.

use crate::baseline::{Baseline, QUIET};
use crate::fixture::Fixture;
use crate::log::{Hit, Trigger};
use crate::pacing::{self, REACTION, Until};
use crate::stalls::Stalls;
use crate::tap::Gate;
use crate::trouble::Trouble;
use perjury_app_checker::{Action, Entry, Failure, Input, Strike, When};
use perjury_cluster::ProcessSignal;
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
/// How long a failure lasts that no client is expected to wait out, and how long a process is left in a failure before or after a restart.
const FAILURE: Duration = Duration::from_millis(1500);
/// How long an outage lasts at least, unless the application ends or commits: longer than a few retries. A process that gets SIGTERM
/// during a failure has as long, which is more than usual timeouts of a shutdown.
const OUTAGE: Duration = Duration::from_secs(15);
/// How long an application idles at most before it is stopped: longer than the interval of automatic commits.
const IDLE_MAX: Duration = Duration::from_secs(6);

pub(crate) async fn inject(
    fixture: &mut Fixture<'_>,
    hit: Hit,
    baseline: &Baseline,
) -> Result<(), Trouble> {
    let (process, Trigger { failure, moment, action }) = (hit.process, &hit.trigger);
    match (*failure, action.unwrap_or(Action::Kill)) {
        (Some(failure), _) if failure.lasts() => {
            return lasting(fixture, &hit, failure, baseline).await;
        }
        (Some(_), _) => {
            answered(fixture, &hit).await?;
            // An application that gives up on the error should do so before the last records come.
            return fixture.within(TAKEOVER, |_| false).await;
        }
        (None, Action::Kill | Action::KillBefore) => {}
        (None, Action::KillAfter) => answered(fixture, &hit).await?,
        (None, Action::KillTwice) => return twice(fixture, &hit, baseline).await,
        // It gives a commit the time to overtake the output.
        (None, Action::Hold) => {
            fixture.within(baseline.commit_due(), |fixture| is_overtaken(fixture, baseline)).await?
        }
        (None, Action::Delay) => fixture.within(DELAY, |_| false).await?,
        (None, Action::Pause) => return pause(fixture, process, baseline).await,
        (None, Action::Term) => {
            fixture.process(process).into_iter().for_each(|one| one.is_ending = true);
            if moment.api == Api::Fetch {
                pacing::burst(fixture, baseline, Until::Begun).await;
                terminate(fixture, process);
            }
            fixture.within(GRACE, |fixture| fixture.is_gone(process)).await?
        }
        (None, Action::Zombie) => return zombie(fixture, process).await,
        (None, Action::Rebalance) => return rebalance(fixture, process).await,
    }
    fixture.replace(process).await
}

/// Lets the application idle, and stops it.
pub(crate) async fn at_rest(
    fixture: &mut Fixture<'_>,
    action: Option<Action>,
    baseline: &Baseline,
) -> Result<(), Trouble> {
    fixture.within(baseline.commit_due().clamp(QUIET, IDLE_MAX), |_| false).await?;
    fixture.note(Entry::Reached {});
    restart_with_backlog(fixture, action == Some(Action::Term), None).await
}

/// Stops every process, by SIGTERM if it `is_orderly`. All but the last records arrive before their successors start.
pub(crate) async fn restart_with_backlog(
    fixture: &mut Fixture<'_>,
    is_orderly: bool,
    next: Option<Trigger>,
) -> Result<(), Trouble> {
    let all = Vec::from_iter(fixture.processes.iter().map(|one| one.number()));
    if is_orderly {
        all.iter().for_each(|process| terminate(fixture, *process));
        fixture
            .within(GRACE, |fixture| all.iter().all(|process| fixture.is_gone(*process)))
            .await?;
    }
    let mut instances = Vec::new();
    for process in all {
        instances.extend(fixture.remove(process).await?);
    }
    fixture.feed(usize::MAX);
    // A command may need the application to take a record.
    let is_fed = |fixture: &Fixture<'_>| {
        fixture.fed >= fixture.cx.feed.main || fixture.feeder.status().failure.is_some()
    };
    fixture.until(fixture.patience, is_fed).await?;
    fixture.log.lock().armed = next;
    for instance in instances {
        fixture.start(instance).await?;
    }
    Ok(())
}

/// Kills the first process this long after the first record was fed.
pub(crate) async fn at_random(fixture: &mut Fixture<'_>, after: Duration) -> Result<(), Trouble> {
    let first_fed = fixture.log.lock().first_fed;
    let Some((fed, process)) = first_fed.zip(fixture.processes.first()) else { return Ok(()) };
    let (tap, process) = (Arc::clone(&process.tap), process.tap.process);
    // The trial's own ticks also feed the input, so a kill on one of them would not be random.
    let stop = tokio::spawn(async move {
        tokio::time::sleep_until(fed + after).await;
        tap.stop();
    });
    let waited = fixture.until(Duration::MAX, |_| stop.is_finished()).await;
    stop.abort();
    waited?;
    fixture.note(Entry::Reached {});
    fixture.replace(process).await
}

async fn answered(fixture: &mut Fixture<'_>, hit: &Hit) -> Result<(), Trouble> {
    let has_answer = |fixture: &Fixture<'_>| {
        hit.exchange.is_none_or(|at| fixture.log.lock().trial.exchanges[at].answer.is_some())
    };
    // A kill before a slow broker has taken the request would test another point.
    let is_owed = hit.exchange.is_some_and(|at| {
        let request = &fixture.log.lock().trial.exchanges[at].request;
        matches!(request, Request::Commit { .. } | Request::EndTxn { .. } | Request::Produce { .. })
    });
    fixture.within(if is_owed { fixture.patience } else { ANSWER }, has_answer).await
}

/// Kills the process that reaches the moment which was just armed. Returns its hit, if one came before the limit.
async fn kill_after_next(
    fixture: &mut Fixture<'_>,
    limit: Duration,
) -> Result<Option<Hit>, Trouble> {
    fixture.until(limit, Fixture::is_hit).await?;
    let Some(hit) = fixture.log.lock().disarm() else { return Ok(None) };
    answered(fixture, &hit).await?;
    fixture.replace(hit.process).await.map(|()| Some(hit))
}

fn terminate(fixture: &mut Fixture<'_>, process: u32) {
    let Some(one) = fixture.process(process) else { return };
    one.is_ending = true;
    let tap = Arc::clone(&one.tap);
    if !one.has_ended() {
        fixture.note(Entry::Struck { process, strike: Strike::Term });
        tap.signal(ProcessSignal::Terminate);
    }
}

/// Whether a commit has passed output that is held back or refused.
fn is_overtaken(fixture: &Fixture<'_>, baseline: &Baseline) -> bool {
    let (log, expected) = (fixture.log.lock(), baseline.expected.borrow());
    let is_plain =
        |request: &Request| !matches!(request, Request::Commit { transactional: true, .. });
    let is_passed = |one: &Input| log.is_committed(one);
    let mut due = log
        .trial
        .inputs
        .iter()
        .filter(|one| fixture.cx.plan.effects.is_empty() || expected.total(one.id) > 0);
    // Once some output has passed, only the commit of everything is sure to be beyond it.
    let is_beyond = match log.trial.when() {
        Some(When::Request(Moment { at: ..=1, .. }) | When::Start(_)) => due.any(is_passed),
        _ => fixture.fed >= fixture.cx.feed.main && due.all(is_passed),
    };
    is_beyond && log.trial.requests().all(is_plain)
}

/// A process that commits during an outage may have the records only in memory, and is killed. One that does not may have dropped them,
/// and lives on to its next commit.
async fn lasting(
    fixture: &mut Fixture<'_>,
    hit: &Hit,
    failure: Failure,
    baseline: &Baseline,
) -> Result<(), Trouble> {
    let is_kafka_down = fixture.log.lock().is_kafka_down();
    fixture.processes.iter().for_each(|one| one.proxies.set_kafka_down(is_kafka_down));
    let (process, limit) = match (hit.trigger.action, failure) {
        (Some(action), _) => (restart_in_failure(fixture, hit.process, action).await?, FAILURE),
        (None, Failure::Outage | Failure::Down | Failure::Status(429)) => {
            (hit.process, OUTAGE.max(baseline.commit_due()))
        }
        (None, _) => (hit.process, FAILURE),
    };
    fixture
        .within(limit, |fixture| fixture.is_gone(process) || is_overtaken(fixture, baseline))
        .await?;
    let committer = fixture.log.lock().committer;
    let killed = committer.filter(|_| failure != Failure::Fail && is_overtaken(fixture, baseline));
    let instance = match killed {
        Some(process) => fixture.remove(process).await?,
        None => None,
    };
    fixture.log.lock().failing = None;
    fixture.crashes = None;
    for one in &fixture.processes {
        fixture.note(Entry::Struck { process: one.number(), strike: Strike::Heal });
        one.proxies.set_kafka_down(false);
        one.tap.gate.send_replace(Gate::Open);
    }
    match instance {
        Some(instance) => fixture.start(instance).await,
        None => Ok(()),
    }
}

/// Stops a process that deals with a failure, or the one that has followed it. Returns its successor once that has met the failure too,
/// or has begun without.
async fn restart_in_failure(
    fixture: &mut Fixture<'_>,
    first: u32,
    action: Action,
) -> Result<u32, Trouble> {
    fixture.within(FAILURE, |_| false).await?;
    let process = if fixture.process(first).is_some() { first } else { fixture.started };
    if action == Action::Term {
        terminate(fixture, process);
        fixture.within(OUTAGE, |fixture| fixture.is_gone(process)).await?;
    }
    fixture.replace(process).await?;
    let successor = fixture.started;
    let has_met = |fixture: &Fixture<'_>| {
        let mut own = fixture.processes.iter().filter(|one| one.number() == successor);
        fixture.is_gone(successor)
            || fixture.log.lock().refused.contains(&successor)
            || own.any(|one| one.proxies.has_found_kafka_down() || one.has_begun(fixture.reads()))
    };
    fixture.until(fixture.patience, has_met).await.map(|_| successor)
}

async fn twice(fixture: &mut Fixture<'_>, hit: &Hit, baseline: &Baseline) -> Result<(), Trouble> {
    fixture.log.lock().armed = Some(Trigger::kill_after(hit.trigger.moment.api.clone(), 1));
    fixture.replace(hit.process).await?;
    let has_recovered = |fixture: &Fixture<'_>| fixture.is_ready() || fixture.is_hit();
    fixture.until(fixture.patience, has_recovered).await?;
    fixture.note_activity();
    kill_after_next(fixture, baseline.commit_due()).await.map(drop)
}

/// Effects outside Kafka cannot be held back. But a pause makes a commit by the clock fall due while records are still in hand.
async fn pause(
    fixture: &mut Fixture<'_>,
    process: u32,
    baseline: &Baseline,
) -> Result<(), Trouble> {
    let Some(tap) = fixture.process(process).map(|process| Arc::clone(&process.tap)) else {
        return Ok(());
    };
    pacing::burst(fixture, baseline, Until::Fetched).await;
    tap.stop();
    fixture.note(Entry::Struck { process, strike: Strike::Pause });
    let Some(every) = baseline.commit_every else { return fixture.replace(process).await };
    fixture.within(every.mul_f32(1.25) + DELAY, |_| false).await?;
    // The commit may have come just before the pause. Waiting for another would let the process finish its work.
    let committed = fixture.log.lock().last_commit.map_or(0, |(progress, _)| progress);
    if committed >= fixture.cx.feed.main as u64 {
        return fixture.replace(process).await;
    }
    fixture.note(Entry::Struck { process, strike: Strike::Resume });
    fixture.log.lock().armed = Some(Trigger::kill_after(Api::Commit, 1));
    let stalls = Stalls::watch();
    tap.resume();
    fixture.note_activity();
    let Some(hit) = kill_after_next(fixture, baseline.commit_due()).await? else {
        return fixture.replace(process).await;
    };
    fixture.was_late(stalls.before(hit.time), REACTION);
    Ok(())
}

async fn zombie(fixture: &mut Fixture<'_>, process: u32) -> Result<(), Trouble> {
    let syncs = |fixture: &Fixture<'_>| -> u32 {
        let others = fixture.processes.iter().filter(|one| one.tap.process != process);
        others.map(|one| one.tap.seen.lock().syncs).sum()
    };
    let before = syncs(fixture);
    fixture.end_sessions(process).await?;
    fixture.within(fixture.patience, |fixture| syncs(fixture) > before).await?;
    fixture.note_activity();
    fixture.until(TAKEOVER, |_| false).await?;
    fixture.note(Entry::Struck { process, strike: Strike::Resume });
    if let Some(process) = fixture.process(process) {
        process.tap.resume();
    }
    fixture.note_activity();
    fixture.until(TAKEOVER, |_| false).await.map(drop)
}

async fn rebalance(fixture: &mut Fixture<'_>, process: u32) -> Result<(), Trouble> {
    fixture.start(fixture.cx.plan.instances() - 1).await?;
    let has_joined = |fixture: &Fixture<'_>| {
        fixture.processes.last().is_some_and(|new| new.tap.seen.lock().joins > 0)
    };
    fixture.until(fixture.patience, has_joined).await?;
    // The request to join has to reach the coordinator first.
    fixture.within(Duration::from_millis(100), |_| false).await?;
    fixture.process(process).map(|process| process.tap.gate.send_replace(Gate::Open));
    fixture.note_activity();
    Ok(())
}
