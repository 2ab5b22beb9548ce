//! The course of one trial: a rehearsal, or the test of one crash point.

use crate::baseline::{Baseline, QUIET, Rehearsal};
use crate::context::Context;
use crate::fixture::{Fixture, Job, WAVES, deadline};
use crate::log::{TrialLog, Trigger};
use crate::recovery::{self, SETTLING, rest};
use crate::trouble::{self, Trouble, harness};
use crate::{diagnosis, faults, pacing};
use parking_lot::Mutex;
use perjury_app_checker::{Action, Counts, End, Entry, Failure, Point, Trial, When};
use perjury_cluster::{FaultType, Scratch};
use perjury_history::wire::{Api, Moment, Offsets, Request};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The longest session or transaction timeout that is waited for.
const TIMEOUT_MAX: Duration = Duration::from_secs(120);

/// Runs the application without faults. It is given `commit_wait` to commit. A varied rehearsal has other waves, which shows results that depend on
/// how the input is batched.
pub(crate) async fn rehearse(
    cx: &Context<'_>,
    commit_wait: Duration,
    is_varied: bool,
) -> Rehearsal {
    let (mut rehearsal, began) = (Rehearsal::default(), Instant::now());
    let script = async |fixture: &mut Fixture<'_>| {
        for instance in 0..cx.plan.instances() {
            fixture.start(instance).await?;
        }
        if is_varied {
            fixture.wave = Some(cx.feed.wave_size(2 * WAVES - 1) | 1);
            let traps_writes = cx.application.writes_outside()
                && !cx.application.without_file_writes
                && cx.plan.feed.is_none()
                && cx.plan.instances() == 1;
            if traps_writes || !cx.plan.downstream.is_empty() {
                pacing::singly(fixture, traps_writes).await?;
                rehearsal.round = fixture.log.lock().steps.clone();
            }
        }
        first_effect(fixture).await?;
        settle(fixture, SETTLING, commit_wait).await?;
        let has_committed = |fixture: &Fixture<'_>| fixture.log.lock().last_commit.is_some();
        let (is_in_time, has_state) = (has_committed(fixture), !cx.plan.state.is_empty());
        rehearsal.main = fixture.log.lock().trial.exchanges.len();
        rehearsal.texts[0] = fixture.reader.texts.clone();
        if has_state && fixture.is_committed() {
            fixture.note(Entry::Settled { state: fixture.reader.texts.checksums() });
        }
        let before = fixture.reader.version();
        feed_last(fixture).await?;
        // A relay that looks every few seconds has not filtered them.
        fixture.until(fixture.patience, |fixture| fixture.reader.version() != before).await?;
        settle(fixture, QUIET, Duration::ZERO).await?;
        // This tells an application that filters the rest of its input, or has nothing to add to its state, from one that has stopped.
        let has_finished = |fixture: &Fixture<'_>| {
            recovery::outcome(fixture, None).has_worked_on
                && (!has_state || !is_in_time || fixture.is_committed())
        };
        rest(fixture, fixture.patience.max(commit_wait), has_finished).await?;
        rehearsal.longest_gap = fixture.longest_gap;
        let running = fixture.processes.iter().map(|process| process.processor_time());
        rehearsal.processor_time = running.chain([fixture.processor_time]).sum();
        rehearsal.is_job = fixture.job.is_some();
        rehearsal.early_calls.clone_from(&fixture.log.lock().early_calls);
        let is_whole =
            |fixture: &Fixture<'_>| recovery::outcome(fixture, None).is_whole(&cx.application);
        if !is_whole(fixture) {
            recovery::linger(fixture, is_whole).await?;
        }
        if !is_in_time && cx.plan.feed.is_none() {
            recovery::close(fixture).await?;
            rehearsal.commits_late = has_committed(fixture);
        }
        rehearsal.texts[1] = fixture.reader.texts.clone();
        diagnosis::of_effects(fixture)
            .or_else(|| diagnosis::of_services(fixture))
            .map_or(Ok(()), Err)
    };
    let trial =
        conduct(cx, Entry::Trial { point: None, shortcuts: true, alone: false }, script).await;
    Rehearsal { trial, took: began.elapsed(), ..rehearsal }
}

async fn first_effect(fixture: &mut Fixture<'_>) -> Result<(), Trouble> {
    let has_effect = |fixture: &Fixture<'_>| {
        fixture.reader.len() > 0 || fixture.has_result && fixture.cx.plan.effects.is_empty()
    };
    // There is no need to wait for an application that has shown what it does with its input.
    let is_in_vain = |fixture: &Fixture<'_>| {
        let is_done = fixture.fed >= fixture.cx.feed.main
            && (fixture.is_committed() || fixture.reader.oddities.without_id.is_some());
        is_done && fixture.quiet() >= fixture.cx.plan.patience().unwrap_or(3 * QUIET)
    };
    fixture.until(Duration::MAX, |fixture| fixture.fed > 0).await?;
    fixture.until(fixture.patience, |fixture| has_effect(fixture) || is_in_vain(fixture)).await?;
    if has_effect(fixture) { Ok(()) } else { Err(diagnosis::no_effects(fixture)) }
}

/// Waits until the application is quiet: for `least` if every record has an effect, and for `commit_wait` if one is not committed.
async fn settle(
    fixture: &mut Fixture<'_>,
    least: Duration,
    commit_wait: Duration,
) -> Result<(), Trouble> {
    let is_settled = |fixture: &Fixture<'_>| {
        let is_whole = || {
            let got = Counts::of(&fixture.reader.effects());
            fixture.log.lock().trial.inputs.iter().all(|input| got.total(input.id) > 0)
        };
        let quiet = fixture.quiet().saturating_sub(2 * fixture.longest_gap);
        let is_quiet =
            quiet >= least && (quiet >= QUIET || fixture.cx.plan.state.is_empty() && is_whole());
        fixture.fed >= fixture.cx.feed.main
            && is_quiet
            && (fixture.quiet() >= commit_wait || fixture.is_committed())
    };
    rest(fixture, Duration::MAX, is_settled).await
}

async fn feed_last(fixture: &mut Fixture<'_>) -> Result<(), Trouble> {
    let now = Instant::now();
    fixture.feed_within(fixture.cx.feed.records.len(), now..now);
    recovery::recover(fixture).await
}

/// What a trial is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Test,
    /// To see a violation again with the real timeouts.
    Confirm,
    /// To see again that the application stops working, while no other trial runs.
    RepeatAlone,
}

/// Tests one crash point.
pub(crate) async fn test(
    cx: &Context<'_>,
    baseline: &Baseline,
    point: &Point,
    purpose: Purpose,
) -> Trial {
    let script = async |fixture: &mut Fixture<'_>| {
        fixture.reused_ids.clone_from(&baseline.reused_ids);
        fixture.patience += baseline.commit_due() + 2 * baseline.longest_gap;
        fixture.job = baseline.is_job.then(Job::default);
        arm(&mut fixture.log.lock(), point);
        for instance in 0..cx.plan.instances() - u32::from(point.action == Some(Action::Rebalance))
        {
            fixture.start(instance).await?;
        }
        fault(fixture, baseline, point).await?;
        recovery::recover(fixture).await?;
        if !recovery::has_wrong_state(fixture, baseline).await? {
            feed_last(fixture).await?;
            recovery::drain(fixture, baseline).await?;
        }
        fixture.end.quote = quote(fixture, baseline);
        diagnosis::of_effects(fixture).map_or(Ok(()), Err)
    };
    let (shortcuts, alone) = (purpose != Purpose::Confirm, purpose == Purpose::RepeatAlone);
    conduct(cx, Entry::Trial { point: Some(point.clone()), shortcuts, alone }, script).await
}

fn trigger(point: &Point, api: &Api, at: u64) -> Trigger {
    Trigger {
        failure: point.failure,
        moment: Moment { api: api.clone(), at },
        action: point.action,
    }
}

/// Prepares a crash point that may be reached from the first start on.
fn arm(log: &mut TrialLog, point: &Point) {
    match &point.when {
        When::Request(Moment { api, at }) => log.armed = Some(trigger(point, api, *at)),
        When::Start(api @ Api::Call(_)) => log.armed = Some(trigger(point, api, 0)),
        When::Start(api) => log.failing = Some((api.clone(), Failure::Down)),
        When::Backlog(_) | When::Rest | When::Random(_) | When::Flow(_) => {}
    }
}

/// Leads the application to the moment of a crash point, as far as feeding it in waves would not.
async fn approach(
    fixture: &mut Fixture<'_>,
    baseline: &Baseline,
    point: &Point,
) -> Result<(), Trouble> {
    let is_step = point.action == Some(Action::KillAfter) || point.failure == Some(Failure::Cut);
    match &point.when {
        When::Flow(ms) => {
            pacing::flow(fixture, baseline, Duration::from_millis((*ms).into())).await
        }
        When::Request(Moment { api: Api::Write, .. }) => pacing::singly(fixture, true).await,
        When::Request(Moment { api: Api::Fetch, at: 1 })
            if point.failure.is_none()
                && matches!(point.action, Some(Action::Pause | Action::Term)) =>
        {
            pacing::first_fetch(fixture, baseline).await
        }
        When::Request(Moment { api, at }) if is_step && baseline.round.get(api) >= Some(at) => {
            pacing::singly(fixture, false).await
        }
        When::Rest => pacing::first_wave(fixture, baseline).await,
        When::Backlog(api) => {
            pacing::first_wave(fixture, baseline).await?;
            wait_for_timeouts(fixture);
            // A new process may commit its position before it has done anything.
            let committed = fixture.log.lock().last_commit.filter(|_| *api == Api::Commit);
            let next = trigger(point, api, committed.map_or(1, |(progress, _)| progress + 1));
            faults::restart_with_backlog(fixture, true, Some(next)).await
        }
        // No request arrives while Kafka is down, so the moment is the first connection.
        When::Start(api) if fixture.log.lock().is_kafka_down() => {
            let has_tried = |fixture: &Fixture<'_>| {
                fixture.started > fixture.cx.plan.instances()
                    || fixture.processes.iter().any(|one| one.proxies.has_found_kafka_down())
            };
            fixture.until(fixture.patience, has_tried).await?;
            let mut log = fixture.log.lock();
            log.failing = None;
            if has_tried(fixture) {
                log.reach(trigger(point, api, 0), fixture.started, None);
            }
            Ok(())
        }
        When::Request(_) | When::Start(_) | When::Random(_) => Ok(()),
    }
}

async fn fault(
    fixture: &mut Fixture<'_>,
    baseline: &Baseline,
    point: &Point,
) -> Result<(), Trouble> {
    approach(fixture, baseline, point).await?;
    fixture.until(Duration::MAX, |fixture| fixture.fed > 0 || fixture.is_hit()).await?;
    if point.api().is_some() {
        fixture.until(fixture.patience, Fixture::is_hit).await?;
    }
    wait_for_timeouts(fixture);
    let hit = fixture.log.lock().disarm();
    match (&point.when, hit) {
        (When::Random(ms), _) => faults::at_random(fixture, Duration::from_millis(*ms)).await?,
        (When::Rest, _) => faults::at_rest(fixture, point.action, baseline).await?,
        (_, Some(hit)) => faults::inject(fixture, hit, baseline).await?,
        (_, None) => {}
    }
    fixture.note_activity();
    Ok(())
}

/// Without shortcuts, a successor idles until the session and the transaction of its predecessor have timed out.
fn wait_for_timeouts(fixture: &mut Fixture<'_>) {
    /// The default of `group.consumer.session.timeout.ms`.
    const BROKERS_SESSION_MS: i32 = 45_000;
    let log = fixture.log.lock();
    let timeouts = log.trial.requests().filter_map(|request| match request {
        Request::Join { session_ms, .. } => Some(session_ms.unwrap_or(BROKERS_SESSION_MS)),
        Request::InitProducerId { timeout_ms, .. } => Some(*timeout_ms),
        _ => None,
    });
    let longest = timeouts.max().filter(|_| !log.trial.shortcuts).unwrap_or(0);
    fixture.patience += Duration::from_millis(longest.unsigned_abs().into()).min(TIMEOUT_MAX);
}

/// A result that differs from the rehearsal's, beside that one.
fn quote(fixture: &Fixture<'_>, baseline: &Baseline) -> Option<String> {
    let (outcome, own) = (recovery::outcome(fixture, Some(baseline)), &fixture.reader.texts);
    let due = &baseline.texts[usize::from(fixture.fed > fixture.cx.feed.main)];
    let (got, instead) = if outcome.wrong_rows > 0 {
        let (own, due) = (BTreeSet::from_iter(own.rows()), BTreeSet::from_iter(due.rows()));
        (own.difference(&due).next().copied(), due.difference(&own).next().copied())
    } else {
        let id = outcome.altered.first()?.id;
        let place = (baseline.expected.borrow().altered(&outcome.got, id)?, id);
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
    script: impl AsyncFnOnce(&mut Fixture<'_>) -> Result<(), Trouble>,
) -> Trial {
    let log = Arc::new(Mutex::new(TrialLog::new(&cx.journal, &cx.plan.input)));
    log.lock().note(first);
    let on_cluster = async {
        let scratch = Scratch::new("application").map_err(harness)?;
        let cluster = tokio::select! {
            formed = cx.host.cluster(scratch.path()) => formed.map_err(harness)?,
            () = cx.stop.cancelled() => return Err(trouble::interrupted()),
        };
        let scripted = async {
            let dir = scratch.plain_path().map_err(harness)?;
            let mut fixture = Fixture::set(cx, &cluster, &dir, &log).await?;
            let trouble = script(&mut fixture).await.err();
            let end = ending(&mut fixture, trouble).await;
            fixture.clear().await;
            Ok(end)
        };
        let end = scripted.await;
        // Its data is thrown away, and Apache Kafka takes seconds to shut down in order. One that is not killed is stopped.
        for node in cluster.driver().nodes() {
            let _ = cluster.driver().control(FaultType::Kill, node).await;
        }
        cluster.shutdown().await;
        end
    };
    let end =
        on_cluster.await.unwrap_or_else(|trouble| End { trouble: Some(trouble), ..End::default() });
    let mut log = log.lock();
    log.note(Entry::Ended(end));
    log.trial.clone()
}

async fn ending(fixture: &mut Fixture<'_>, trouble: Option<Trouble>) -> End {
    let groups: BTreeSet<String> = {
        let log = fixture.log.lock();
        let groups = log.trial.requests().filter_map(|request| match request {
            Request::Commit { group, .. } => Some(group.clone()),
            _ => None,
        });
        groups.collect()
    };
    let mut end = End { committed: Offsets::new(), trouble, ..fixture.ending() };
    for group in groups {
        match fixture.broker.committed(&group, deadline()).await {
            Ok(offsets) => {
                for (key, offset) in
                    offsets.into_iter().filter(|(key, _)| fixture.cx.partitions.contains(key))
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
