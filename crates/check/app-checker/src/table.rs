//! The combinations of condition, moment and action that a sweep tries. What a report calls not tried comes from the same rows.

use crate::point::{Action, Failure, Point, When};
use Action::{Delay, Hold, Kill, KillAfter, KillBefore, KillTwice, Pause, Rebalance, Term, Zombie};
use Failure::{Cut, Down, Fail, Outage, Refuse, Status};
use Moments::{
    Assignment, BacklogCommit, BacklogWrite, Batch, CallsAtStart, CallsOfRecord, Commits, Deciding,
    DecidingOrWrite, FileWrites, FirstCalls, FirstRequest, FirstWrites, Flows, InnerWrites,
    MiddleCalls, MiddleCommit, MiddleWrite, PlainCommit, Rest, Start, SuspectCommits, WriteOrBatch,
    Writes,
};
use Situation::{
    Backlog, FailedWrites, HttpErrors, Idle, KafkaDown, Kills, LostAnswers, Rebalances,
    RestartInFailure, Services, Shutdown, StartInFailure,
};
use perjury_history::wire::Api;

/// Which moments a row is tried at. The rehearsals show which of them an application has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Moments {
    /// The first write to each topic of its results.
    FirstWrites,
    /// A write in the middle of its work.
    MiddleWrite,
    /// The first write to each other topic, such as a changelog.
    InnerWrites,
    /// The first, a middle and a late write to each topic of its results.
    Writes,
    /// The same of its commits, and of the ends of its transactions.
    Commits,
    /// A commit in the middle.
    MiddleCommit,
    /// The same, unless it is part of a transaction.
    PlainCommit,
    /// The commits that were ahead of their output.
    SuspectCommits,
    /// A middle request that makes its progress final: the end of a transaction, or else a commit.
    Deciding,
    /// That, or else a write.
    DecidingOrWrite,
    /// Its first write, or else its first commit.
    FirstRequest,
    /// Its first request for an assignment.
    Assignment,
    /// With a large batch in hand, if its results are outside Kafka.
    Batch,
    /// A middle write, or else that.
    WriteOrBatch,
    /// Commits by the clock while input flows, if its results are outside Kafka.
    Flows,
    /// Each write to its files that one record takes.
    FileWrites,
    /// The first call to each service.
    FirstCalls,
    /// A call to each in the middle.
    MiddleCalls,
    /// Each call that one record takes.
    CallsOfRecord,
    /// The services that it calls before it has input.
    CallsAtStart,
    /// Its first connection to Kafka.
    Start,
    /// While it idles.
    Rest,
    /// The first write within a backlog.
    BacklogWrite,
    /// The first commit or end of a transaction within a backlog.
    BacklogCommit,
}

impl Moments {
    pub(crate) fn are_calls(self) -> bool {
        matches!(self, FirstCalls | MiddleCalls | CallsOfRecord | CallsAtStart)
    }

    pub(crate) fn are_writes(self) -> bool {
        matches!(self, FirstWrites | MiddleWrite | InnerWrites | Writes | BacklogWrite)
    }

    fn include(self, point: &Point) -> bool {
        let is_then = match point.when {
            When::Start(_) => matches!(self, Start | CallsAtStart),
            When::Backlog(_) => matches!(self, BacklogWrite | BacklogCommit | Batch),
            When::Rest => self == Rest,
            When::Flow(_) => self == Flows,
            When::Random(_) => false,
            When::Request(_) => {
                !matches!(self, Start | CallsAtStart | BacklogWrite | BacklogCommit | Rest | Flows)
            }
        };
        is_then && self.are_calls() == matches!(point.api(), Some(Api::Call(_)))
    }
}

/// What a group of rows tries, as a report names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
pub(crate) enum Situation {
    #[strum(serialize = "failed writes")]
    FailedWrites,
    #[strum(serialize = "failures of other services (--downstream)")]
    Services,
    #[strum(serialize = "other HTTP errors than 503")]
    HttpErrors,
    #[strum(serialize = "an outage of Kafka")]
    KafkaDown,
    #[strum(serialize = "a kill during processing")]
    Kills,
    #[strum(serialize = "SIGTERM during processing")]
    Shutdown,
    #[strum(serialize = "lost answers")]
    LostAnswers,
    #[strum(serialize = "a restart during a failure")]
    RestartInFailure,
    #[strum(serialize = "a first start during a failure")]
    StartInFailure,
    #[strum(serialize = "a restart while it idles")]
    Idle,
    #[strum(serialize = "a crash within a backlog")]
    Backlog,
    #[strum(serialize = "rebalances (--instances 2)")]
    Rebalances,
}

/// One combination.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    /// The condition.
    pub failure: Option<Failure>,
    /// The moments.
    pub moments: Moments,
    /// The action.
    pub action: Option<Action>,
    pub(crate) situation: Situation,
}

impl Row {
    pub(crate) fn includes(&self, point: &Point) -> bool {
        (self.failure, self.action) == (point.failure, point.action) && self.moments.include(point)
    }
}

const fn healthy(action: Action, moments: Moments, situation: Situation) -> Row {
    Row { failure: None, moments, action: Some(action), situation }
}

const fn failing(failure: Failure, moments: Moments, situation: Situation) -> Row {
    Row { failure: Some(failure), moments, action: None, situation }
}

const fn during(action: Action, failure: Failure, moments: Moments) -> Row {
    Row { failure: Some(failure), moments, action: Some(action), situation: RestartInFailure }
}

/// The rows that explain most come first, since a report tells the first that does damage. Failures take longest, so they are not last.
pub const TABLE: &[Row] = &[
    // The cause of a loss at any other point rests on this one.
    healthy(Delay, MiddleCommit, Kills),
    healthy(KillAfter, Flows, Kills),
    healthy(Hold, FirstCalls, Kills),
    failing(Down, FirstCalls, Services),
    failing(Outage, FirstCalls, Services),
    failing(Refuse, MiddleCalls, Services),
    failing(Down, MiddleCalls, Services),
    healthy(KillAfter, MiddleCalls, Kills),
    healthy(KillBefore, MiddleCalls, Kills),
    healthy(Term, MiddleCalls, Shutdown),
    healthy(KillAfter, CallsOfRecord, Kills),
    failing(Cut, CallsOfRecord, LostAnswers),
    healthy(Hold, FirstWrites, Kills),
    healthy(Hold, MiddleWrite, Kills),
    healthy(Hold, InnerWrites, Kills),
    healthy(KillAfter, Commits, Kills),
    healthy(KillBefore, Commits, Kills),
    failing(Fail, FirstWrites, FailedWrites),
    failing(Fail, MiddleWrite, FailedWrites),
    failing(Outage, FirstWrites, FailedWrites),
    failing(Down, FirstRequest, KafkaDown),
    failing(Down, Start, StartInFailure),
    failing(Down, CallsAtStart, StartInFailure),
    failing(Outage, CallsAtStart, StartInFailure),
    during(Term, Down, FirstCalls),
    during(Term, Outage, FirstCalls),
    during(Kill, Down, FirstCalls),
    during(Term, Outage, FirstWrites),
    during(Term, Fail, FirstWrites),
    during(Term, Down, FirstRequest),
    during(Kill, Outage, FirstWrites),
    // A rate limit, an expired token, a timeout, and the errors of servers and gateways.
    failing(Status(429), FirstCalls, HttpErrors),
    failing(Status(401), FirstCalls, HttpErrors),
    failing(Status(408), FirstCalls, HttpErrors),
    failing(Status(500), FirstCalls, HttpErrors),
    failing(Status(502), FirstCalls, HttpErrors),
    failing(Status(504), FirstCalls, HttpErrors),
    healthy(KillAfter, Writes, Kills),
    healthy(KillAfter, InnerWrites, Kills),
    healthy(KillBefore, Writes, Kills),
    healthy(KillBefore, InnerWrites, Kills),
    healthy(Pause, Batch, Kills),
    healthy(Kill, Rest, Idle),
    healthy(Term, Rest, Idle),
    healthy(KillAfter, SuspectCommits, Kills),
    healthy(KillAfter, BacklogCommit, Backlog),
    healthy(Term, BacklogWrite, Backlog),
    healthy(KillBefore, Assignment, Kills),
    healthy(KillAfter, Assignment, Kills),
    healthy(KillTwice, DecidingOrWrite, Kills),
    healthy(Term, MiddleWrite, Shutdown),
    healthy(Term, Batch, Shutdown),
    failing(Refuse, MiddleWrite, FailedWrites),
    failing(Refuse, PlainCommit, LostAnswers),
    failing(Cut, MiddleWrite, LostAnswers),
    failing(Cut, Deciding, LostAnswers),
    healthy(Zombie, WriteOrBatch, Rebalances),
    healthy(Zombie, Deciding, Rebalances),
    healthy(Rebalance, MiddleWrite, Rebalances),
    healthy(Rebalance, MiddleCommit, Rebalances),
    healthy(KillAfter, FileWrites, Kills),
];
