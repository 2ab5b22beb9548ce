//! The causes at stops and starts: a failure that was passed over, a commit while idle, and a stall.

use super::{Case, Cause, cause};
use crate::entry::{Input, Stall, Strike};
use crate::point::When;
use crate::trial::Exchange;
use perjury_history::wire::{Api, Offsets, Request};
use perjury_report::catalogue::causes;
use perjury_report::words;

const COPE: &str = "Make the startup code handle whatever a crash leaves behind, such as a lock file or a file that is half written.";

impl<'t> Case<'t> {
    /// The requests of the kind that fails.
    pub(super) fn failing(&self) -> impl Iterator<Item = &'t Exchange> {
        self.wire.trial.exchanges.iter().filter(|one| match (self.api(), &one.request) {
            (Some(Api::Produce(topic)), Request::Produce { records, .. }) => {
                records.contains_key(topic)
            }
            (Some(Api::Call(name)), Request::Call { service, .. }) => name == service,
            _ => false,
        })
    }

    /// The last such request that a process sent before a commit, if it was turned down.
    fn failed_before(&self, commit: &Exchange) -> Option<&'t Exchange> {
        let last =
            self.failing().filter(|one| one.process == commit.process && one.at < commit.at).last();
        last.filter(|one| one.answer.is_some_and(|(at, is_ok)| !is_ok && at < commit.at))
    }

    /// Whether a commit got further right after a request had failed, without another attempt.
    pub(super) fn has_passed_failure(&self) -> bool {
        let mut highest = Offsets::new();
        self.wire.commits().filter(|commit| commit.is_ok()).any(|commit| {
            let offsets = commit.commits().into_iter().flatten();
            let further = offsets
                .filter(|(key, at)| highest.insert((*key).clone(), **at).unwrap_or(0) < **at);
            further.count() > 0 && self.failed_before(commit).is_some()
        })
    }

    pub(super) fn of_stall(&self) -> Option<Cause> {
        let end = self.wire.trial.ended()?;
        let Stall { ms, waiting, exit, .. } = end.stall.as_deref()?;
        let meanwhile = match *waiting {
            0 => String::new(),
            n => format!(", while {} waited", words::counted(n, "record", "records")),
        };
        let meanwhile = format!("for {} s{meanwhile}", ms / 1000);
        match exit {
            Some(how) => cause(
                causes::ENDS_AT_EVERY_START,
                format!("It ended ({how}) each time that it was started, {meanwhile}."),
                COPE,
            ),
            None if end.trouble.is_some() => cause(
                causes::IDLE_AFTER_RESTART,
                format!("It did no work {meanwhile}. A restart did not help."),
                COPE,
            ),
            None => cause(
                causes::IDLE_UNTIL_RESTART,
                format!("It did no work {meanwhile}, and went on only when it was restarted."),
                "End the process when its work stops, so that it is restarted. If a liveness probe does that, give --liveness-probe.",
            ),
        }
    }

    /// What a process did that committed the record during a failure, or after one at its start.
    pub(super) fn of_restart_in_failure(&self) -> Option<Cause> {
        let trial = self.wire.trial;
        let is_start = matches!(trial.when(), Some(When::Start(_)));
        trial
            .failure()
            .filter(|_| (is_start || trial.action().is_some()) && !self.commits_ahead())?;
        let (commit, offset) = self.passing_commit()?;
        let failed = self.failed_before(commit)?;
        let is_stopped = |(at, process, strike): &(_, u32, Strike)| {
            *strike == Strike::Term && *process == commit.process && *at < commit.at
        };
        if trial.strikes.iter().any(is_stopped) {
            return cause(
                causes::COMMIT_ON_SHUTDOWN,
                format!(
                    "At SIGTERM it gave up records whose work kept failing, and committed offset {offset}.{}",
                    self.resumed()
                ),
                "If you give up a record when you shut down, end without committing it.",
            );
        }
        let mut fetches =
            trial.starts(&self.record.partition).filter(|(one, _)| one.process == commit.process);
        match self.api()? {
            Api::Call(service) if fetches.all(|(fetch, _)| failed.at < fetch.at) => cause(
                causes::FAILED_CALL_IGNORED,
                format!(
                    "A call to {service} failed while it started. It went on, and moved past these records without their effects."
                ),
                "Do not consume before the calls of the start have succeeded: retry them, or end the process.",
            ),
            _ => self.ignored_failure(),
        }
    }

    /// A commit from before the record was fed, while the application idled.
    pub(super) fn beyond_end(&self) -> Option<Cause> {
        let trial = self.wire.trial;
        let (fed, reached) = trial.reached.filter(|_| trial.when() == Some(&When::Rest))?;
        let (commit, offset) = self.passing_commit()?;
        let Input { partition, .. } = self.record;
        let mut later = trial.inputs.get(fed..)?.iter();
        let end = later.find(|one| one.partition == *partition)?.offset;
        // The records came only when this process was gone, so a commit on its way out counts too.
        let has_idled =
            trial.exchanges.iter().any(|one| one.process == commit.process && one.at < reached);
        (has_idled && offset > end).then(|| Cause {
            name: causes::COMMIT_BEYOND_END.name,
            why: format!("It committed offset {offset} while {partition} ended at {end}.{}", self.resumed()),
            remedy: "Commit the offset of the last record that you processed plus one, and no more.",
        })
    }
}
