//! What the groups and the transactional ids of a watch have in common: their names, and whether they work.

use super::{REQUEST, any_broker, stall};
use crate::session::{SessionError, Shared};
use parking_lot::Mutex;
use perjury_cluster::probe::ProbeError;
use perjury_history::recovery::{Stall, Task};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// How many names are tried. They are enough to reach each of the 50 partitions that the internal topics have by default.
const CANDIDATES: usize = 100;
/// The pause before another attempt.
const RETRY: Duration = Duration::from_millis(500);

/// The code of the error with which an attempt has ended.
pub(super) type Attempt = Result<(), String>;

/// How the groups, or the transactional ids, are doing.
#[derive(Debug, Default)]
pub struct Status(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Why there are none. A reason that is final ends the search.
    missing: Option<(String, bool)>,
    all: BTreeMap<String, Member>,
}

#[derive(Debug, Default)]
struct Member {
    has_worked: bool,
    /// The first error since it last worked.
    failure: Option<(Instant, String)>,
}

impl Status {
    /// Whether each has worked, or none ever will.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        let state = self.0.lock();
        matches!(state.missing, Some((_, true)))
            || (!state.all.is_empty() && state.all.values().all(|one| one.has_worked))
    }

    /// Why they are not watched so far, as the end of a sentence.
    #[must_use]
    pub fn why_not(&self) -> Option<String> {
        let state = self.0.lock();
        if state.all.is_empty() {
            return Some(
                state
                    .missing
                    .as_ref()
                    .map_or("no coordinator was found in time".into(), |(why, _)| why.clone()),
            );
        }
        let (name, member) = state.all.iter().find(|(_, one)| !one.has_worked)?;
        let error =
            member.failure.as_ref().map(|(_, code)| format!(" ({code})")).unwrap_or_default();
        Some(format!("{name} has not been able to commit{error}"))
    }

    /// For how long one of them has been failing that had worked.
    #[must_use]
    pub fn longest_wait(&self) -> Duration {
        let state = self.0.lock();
        let failures =
            state.all.values().filter(|one| one.has_worked).filter_map(|one| one.failure.as_ref());
        failures.map(|(since, _)| since.elapsed()).max().unwrap_or_default()
    }

    pub(super) fn rule_out(&self, why: &str) {
        self.0.lock().missing = Some((why.to_owned(), true));
    }

    pub(super) fn expect(&self, name: &str) {
        self.0.lock().all.entry(name.to_owned()).or_default();
    }

    pub(super) fn note(&self, name: &str, attempt: Attempt) {
        let mut state = self.0.lock();
        let member = state.all.entry(name.to_owned()).or_default();
        member.has_worked |= attempt.is_ok();
        member.failure =
            attempt.err().map(|code| member.failure.take().unwrap_or((Instant::now(), code)));
    }

    /// Names with this prefix, each of which has another broker as its coordinator. None if `stop` comes first, or they are denied.
    pub(super) async fn find(
        &self,
        shared: &Shared,
        task: Task,
        prefix: &str,
        stop: &CancellationToken,
    ) -> Vec<String> {
        while let Some(found) =
            stop.run_until_cancelled(one_for_each_broker(shared, task, prefix)).await
        {
            let error = match found {
                Ok(names) => return names,
                Err(error) => error,
            };
            let (why, is_final) = match error.refusal() {
                Some(code) if code.ends_with("AUTHORIZATION_FAILED") => {
                    (format!("the ACLs deny {prefix}-0"), true)
                }
                Some(code) => (format!("the cluster names no coordinator ({code})"), false),
                None => (error.to_string(), matches!(error, ProbeError::Version { .. })),
            };
            self.0.lock().missing = Some((why, is_final));
            if is_final {
                break;
            }
            stop.run_until_cancelled(sleep(RETRY)).await;
        }
        Vec::new()
    }

    /// Repeats an attempt until it succeeds or `limit` is over. One that has never worked is not tried.
    pub(super) async fn last_attempts(
        &self,
        shared: &Shared,
        (task, name): (Task, &str),
        (limit, stop): (Instant, &CancellationToken),
        mut attempt: impl AsyncFnMut() -> Result<Attempt, SessionError>,
    ) -> Result<Option<Stall>, SessionError> {
        if !self.0.lock().all.get(name).is_some_and(|one| one.has_worked) {
            return Ok(None);
        }
        let (since, mut errors) = (shared.recorder.now(), BTreeMap::new());
        while !stop.is_cancelled() {
            let Err(code) = attempt().await? else { return Ok(None) };
            *errors.entry(code).or_default() += 1;
            // The first attempt may only have found that its connection was closed.
            if Instant::now() >= limit && errors.values().sum::<u64>() > 1 {
                let mut stall = stall(shared, task, since, Vec::new());
                (stall.id, stall.tries, stall.errors) =
                    (Some(name.to_owned()), errors.values().sum(), errors);
                return Ok(Some(stall));
            }
            sleep(RETRY).await;
        }
        Ok(None)
    }
}

async fn one_for_each_broker(
    shared: &Shared,
    task: Task,
    prefix: &str,
) -> Result<Vec<String>, ProbeError> {
    let mut any = any_broker(shared).await?;
    let brokers = any.metadata(Some(&[]), Instant::now() + REQUEST).await?.brokers.len();
    let mut names = BTreeMap::new();
    for number in 0..CANDIDATES {
        let (name, deadline) = (format!("{prefix}-{number}"), Instant::now() + REQUEST);
        let found = match task {
            Task::Transaction => any.transaction_coordinator(&name, deadline).await,
            _ => any.group_coordinator(&name, deadline).await,
        };
        match found {
            Ok((node, _)) => drop(names.entry(node).or_insert(name)),
            // Its coordinator is away. If that is so of the first few, the internal topic is still being created.
            Err(ProbeError::Refused { .. }) if !names.is_empty() || number < brokers => {}
            Err(error) => return Err(error),
        }
        if names.len() >= brokers.max(1) {
            break;
        }
    }
    Ok(names.into_values().collect())
}
