//! The states of a record in a share group (KIP-932).
//!
//! A record is *available* once it is written. A fetch makes it *acquired* by one member, and raises its delivery count. An acceptance
//! makes it *acknowledged*, and a rejection *archived*. A release, the end of its lock or the end of the member's session make it available
//! again, or archived if its count has reached the limit. Acknowledged and archived are final, and the group's start offset passes only
//! such records. Locks live in the leader's memory; every other change is stored before it is confirmed.
//!
//! Clients see only some of these steps. [`breaches`] lists those that no order of the others explains. Times are in nanoseconds, and rows
//! give the order of events.

use crate::moves::{FORMER_LEADER, Ground, LOCK_EXPIRY, Move};

/// Once for each response and each session that is lost.
pub static UNSEEN_DELIVERY: Move = Move {
    name: "unseen-delivery",
    what: "A delivery counts towards the limit even if its response is lost, or its member leaves or stalls before it returns the record",
    ground: Ground::Source("KIP-932"),
};

/// After an election, or when a connection is lost.
pub static LOCK_LOST: Move = Move {
    name: "lock-lost",
    what: "A lock exists only in the memory of the partition's leader, and ends with the member's session",
    ground: Ground::Source("KIP-932"),
};

/// The settings of a group.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// The duration of a lock.
    pub lock: i64,
    /// The highest delivery count.
    pub deliveries: u64,
}

/// One record in one poll.
#[derive(Debug, Clone, Copy)]
pub struct Delivery {
    /// The completion of the poll.
    pub row: usize,
    /// Its time.
    pub received: i64,
    /// Who polled.
    pub member: u32,
    /// The broker's delivery count.
    pub count: u64,
    /// The broker acquired the record after this time.
    pub not_before: i64,
    /// The member's request timeout.
    pub timeout: i64,
    /// What the member made of it.
    pub answer: Option<Answer>,
}

/// A member's acknowledgement of a delivery.
#[derive(Debug, Clone, Copy)]
pub struct Answer {
    /// Its type.
    pub how: Acknowledged,
    /// The row of its invocation.
    pub asked: usize,
    /// The row and the time of its completion.
    pub ended: Option<(usize, i64)>,
    /// What the member was told.
    pub reply: Reply,
}

/// The type of an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "Kafka's names")]
pub enum Acknowledged {
    Accept,
    Release,
    Reject,
}

/// The result of an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reply {
    /// It took effect, or the record was below the start offset.
    Confirmed,
    /// The broker took it within the member's session, but the member did not hold the record.
    Refused,
    /// The client reported neither a confirmation nor an error.
    Unreported,
    /// It may have taken effect.
    Unknown,
}

impl Delivery {
    /// Its acceptance or rejection, confirmed or not.
    pub fn settling(&self) -> Option<Answer> {
        self.answer.filter(|answer| answer.how != Acknowledged::Release)
    }

    fn is_confirmed(&self) -> bool {
        self.answer.is_some_and(|answer| answer.reply == Reply::Confirmed)
    }
}

/// What clients saw of one record.
#[derive(Debug, Clone, Copy)]
pub struct Record<'a> {
    /// Its offset.
    pub offset: i64,
    /// When its send began.
    pub sent: i64,
    /// In the order of their rows.
    pub deliveries: &'a [Delivery],
    /// The row and the time at which the start offset was first seen beyond it.
    pub passed: Option<(usize, i64)>,
}

/// What happened to the record's partition between two times. No move is made without its event.
pub trait Events {
    /// Whether it may have had a new or a deposed leader.
    fn has_election(&self, from: i64, to: i64) -> bool;
    /// Whether a leader that was deposed after the first time may still have run at the second, and answered by the third.
    fn has_former_leader(&self, since: i64, asked: i64, answered: i64) -> bool;
    /// Whether a member that lives may have lost its connection to a leader that lives.
    fn has_lost_connection(&self, from: i64, to: i64) -> bool;
    /// How many deliveries of one record can have been lost at most.
    fn unseen_deliveries(&self, from: i64, to: i64) -> u64;
    /// When a member first received a higher offset that was acquired after this time, while no delivery can have been lost.
    fn overtaken(&self, offset: i64, after: i64) -> Option<i64>;
    /// The delivery count of the nearest lower and higher offsets that were delivered, if one poll brought both first, with the same.
    fn count_on_both_sides(&self, offset: i64) -> Option<u64>;
    /// Whether this holds for the deliveries of this offset or of one shortly below it, in a log that keeps its records.
    fn any_up_to(&self, offset: i64, is_it: &dyn Fn(&[Delivery]) -> bool) -> bool;
}

/// What became of a record in the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// A member accepted or rejected it.
    Settled(Acknowledged),
    /// It has used up its deliveries.
    AtLimit,
    /// Neither, although the start offset has passed it.
    Passed,
    /// The group is not done with it.
    Open,
}

/// A step that the states do not have.
#[derive(Debug, Clone, Copy)]
pub enum Breach<'a> {
    /// It became final without a reason.
    Passed,
    /// It was acquired after its settlement had been confirmed: the settled delivery, and the later one.
    Redelivered(&'a Delivery, &'a Delivery),
    /// It was acquired while it was acquired.
    HeldTwice(&'a Delivery, &'a Delivery),
    /// It was acquired after its last delivery.
    BeyondLimit(&'a Delivery),
    /// It was acquired after a confirmed release, and its count did not rise: the released delivery, and the later one.
    Uncounted(&'a Delivery, &'a Delivery),
}

/// A breach, and the move that may explain it after all.
pub type Suspicion<'a> = (Breach<'a>, Option<&'static Move>);

impl<'a> Record<'a> {
    /// The highest delivery count that a member saw.
    pub fn count(&self) -> u64 {
        self.deliveries.iter().map(|one| one.count).max().unwrap_or(0)
    }

    /// What became of it.
    pub fn state(&self, limits: Limits) -> State {
        // An acknowledgement without a confirmation may have taken effect, but not one that came when the record was final already.
        let is_in_time = |answer: &Answer| {
            answer.reply != Reply::Refused && self.passed.is_none_or(|(row, _)| answer.asked < row)
        };
        // Nor did one after which the broker delivered the record again, and stored its release.
        let is_refuted = |one: &&Delivery| {
            let is_later_release = |later: &Delivery| {
                one.answer.is_some_and(|own| own.asked < later.row)
                    && later.is_confirmed()
                    && later.settling().is_none()
            };
            !one.is_confirmed() && self.deliveries.iter().any(is_later_release)
        };
        let settled =
            self.deliveries.iter().filter(|one| one.settling().is_some() && !is_refuted(one));
        let settled = settled.filter_map(Delivery::settling).filter(is_in_time);
        match (settled.max_by_key(|answer| answer.reply == Reply::Confirmed), self.passed) {
            (Some(answer), _) => State::Settled(answer.how),
            _ if self.count() >= limits.deliveries => State::AtLimit,
            (_, Some(_)) => State::Passed,
            (_, None) => State::Open,
        }
    }

    /// Whether the member still held the record when the broker took its acknowledgement. A broker confirms anything below the start
    /// offset, so the confirmation shows that only if this record or a lower one cannot have been final.
    fn was_held(&self, one: &Delivery, limits: Limits, events: &dyn Events) -> bool {
        let Some(Answer { asked, ended: Some((row, time)), reply: Reply::Confirmed, .. }) =
            one.answer
        else {
            return false;
        };
        events.any_up_to(self.offset, &|all| {
            let mut settlements = all.iter().filter_map(Delivery::settling);
            let last = all.iter().filter(|own| own.row < row).max_by_key(|own| own.count);
            // Another member may have one more delivery in a response that it has not returned yet.
            let has_deliveries_left = |last: &Delivery| {
                let unseen = events.unseen_deliveries(last.not_before, time);
                last.count.saturating_add(unseen).saturating_add(1) < limits.deliveries
            };
            settlements.all(|other| other.asked == asked || other.asked > row)
                && last.is_some_and(has_deliveries_left)
        })
    }

    /// Whether a leader can have forgotten a lock, or the delivery that took it, between two times.
    fn may_lose_lock(&self, from: i64, to: i64, events: &dyn Events) -> bool {
        (events.has_election(from, to) && events.has_former_leader(self.sent, from, to))
            || events.has_lost_connection(from, to)
    }

    fn passed_over(&self, limits: Limits, events: &dyn Events) -> Option<Suspicion<'a>> {
        let (_, to) = self.passed.filter(|_| self.state(limits) == State::Passed)?;
        // Brokers store the start offset late. But a fetch takes the lowest available offsets, so a record that nobody holds is final
        // once a fetch has passed it.
        let free = self.deliveries.last().map_or(self.sent, |last| {
            let released =
                last.answer.filter(|_| last.is_confirmed()).and_then(|answer| answer.ended);
            released.map_or(last.received.saturating_add(limits.lock), |(_, time)| time)
        });
        let to = events.overtaken(self.offset, free).map_or(to, |time| time.min(to));
        // Whatever took a record between two others has taken them too.
        let beside = events.count_on_both_sides(self.offset).filter(|_| self.deliveries.is_empty());
        // A delivery count includes the deliveries that were lost before it. A confirmed release shows that none came in between.
        let since = |one: &Delivery| {
            if one.is_confirmed() { one.received } else { one.not_before.max(self.sent) }
        };
        let counted = self.deliveries.iter().max_by_key(|one| one.count).map_or(self.sent, since);
        let unseen = events.unseen_deliveries(counted.min(to), to).min(beside.unwrap_or(u64::MAX));
        let may_be_used_up = self.count().saturating_add(unseen) >= limits.deliveries;
        // An acknowledgement that is sent twice takes effect, and is then refused.
        let may_be_repeated = self.deliveries.iter().any(|one| {
            one.settling().is_some_and(|answer| answer.reply == Reply::Refused)
                && (events.has_lost_connection(one.received, to)
                    || events.has_election(one.received, to))
        });
        Some((Breach::Passed, (may_be_used_up || may_be_repeated).then_some(&UNSEEN_DELIVERY)))
    }

    fn redelivered(&self, limits: Limits, events: &dyn Events) -> Vec<Suspicion<'a>> {
        let confirmed = self
            .deliveries
            .iter()
            .filter(|one| one.is_confirmed())
            .filter_map(|one| Some((one.settling()?.ended?, one)));
        let Some(((row, time), first)) = confirmed.min_by_key(|(ended, _)| *ended) else {
            return Vec::new();
        };
        let settlers = self
            .deliveries
            .iter()
            .filter(|one| one.settling().is_some_and(|answer| answer.asked < row));
        let settled = settlers.map(|one| one.count).max().unwrap_or(0);
        // Such a record may have been archived before anybody settled it.
        let is_at_limit = self.count() >= limits.deliveries;
        let judged = |again: &'a Delivery| {
            // A client may hold a response while the lock expires and another member settles the record.
            let is_new = (again.count > settled && !is_at_limit) || again.not_before > time;
            // A deposed leader may still deliver, but cannot store an acknowledgement.
            let may_be_deposed = || {
                !again.is_confirmed()
                    && events.has_former_leader(self.sent, again.not_before, again.received)
            };
            (
                Breach::Redelivered(first, again),
                if is_new {
                    may_be_deposed().then_some(&FORMER_LEADER)
                } else {
                    Some(&LOCK_EXPIRY)
                },
            )
        };
        self.deliveries.iter().filter(|one| one.row > row).map(judged).collect()
    }

    fn held_twice(
        &self,
        [first, second]: &'a [Delivery; 2],
        limits: Limits,
        events: &dyn Events,
    ) -> Option<Suspicion<'a>> {
        // A member that leaves or loses its session releases its records, so both must acknowledge within theirs.
        let in_session = |one: &Delivery| {
            one.answer.filter(|answer| matches!(answer.reply, Reply::Confirmed | Reply::Refused))
        };
        let (answer, _) = in_session(first).zip(in_session(second))?;
        if first.member == second.member || answer.asked < second.row {
            return None;
        }
        let breach = Breach::HeldTwice(first, second);
        // Nobody holds a record that is final, whatever became of the locks.
        let was_held_after = |settled: &Delivery, held: &Delivery| {
            let ended =
                settled.settling().filter(|_| settled.is_confirmed()).and_then(|own| own.ended);
            ended.zip(held.answer).is_some_and(|((row, _), later)| row < later.asked)
                && self.was_held(held, limits, events)
        };
        if was_held_after(first, second) || was_held_after(second, first) {
            return Some((breach, None));
        }
        let (from, to) = (first.not_before.min(second.not_before).max(self.sent), second.received);
        // The delivery after an expired lock has a higher count.
        let is_locked = to.saturating_sub(from) < limits.lock.min(first.timeout)
            || (first.count == second.count && first.count > 0);
        is_locked.then(|| (breach, self.may_lose_lock(from, to, events).then_some(&LOCK_LOST)))
    }

    fn uncounted(
        &self,
        [first, again]: &'a [Delivery; 2],
        limits: Limits,
        events: &dyn Events,
    ) -> Option<Suspicion<'a>> {
        let release =
            first.answer.filter(|_| first.is_confirmed() && first.settling().is_none())?;
        let (_, released) = release.ended.filter(|_| release.asked < again.row)?;
        if !(1..=first.count).contains(&again.count) {
            return None;
        }
        // A confirmed release has stored its count for every later leader, and a deposed leader cannot store one.
        let is_new = again.not_before > released
            && !events.has_former_leader(self.sent, again.not_before, again.received);
        // The member may have acknowledged a newer delivery, which its client had fetched ahead.
        let next = self.deliveries.iter().find(|one| one.row > again.row);
        let has_newer =
            next.is_some_and(|one| one.member == again.member && one.count > first.count);
        let were_held = !has_newer
            && self.was_held(first, limits, events)
            && self.was_held(again, limits, events);
        let breach = Breach::Uncounted(first, again);
        if is_new || were_held {
            return Some((breach, None));
        }
        // A client may return a response with a lower count after its lock has expired.
        let from = first.not_before.min(again.not_before).max(self.sent);
        (again.count == first.count).then(|| {
            (breach, self.may_lose_lock(from, again.received, events).then_some(&LOCK_LOST))
        })
    }

    fn beyond_limit(&self, limits: Limits, events: &dyn Events) -> Option<Suspicion<'a>> {
        if let Some(one) = self.deliveries.iter().find(|one| one.count > limits.deliveries) {
            return Some((Breach::BeyondLimit(one), None));
        }
        // Each confirmed release has stored a higher count, whatever counts the broker reports.
        let mut released =
            self.deliveries.iter().filter(|one| one.is_confirmed() && one.settling().is_none());
        let (row, _) =
            released.nth(usize::try_from(limits.deliveries.checked_sub(1)?).ok()?)?.answer?.ended?;
        let again = self.deliveries.iter().find(|one| one.row > row)?;
        let may_be_forgotten = events.has_election(self.sent, again.received)
            || events.has_lost_connection(self.sent, again.received);
        Some((Breach::BeyondLimit(again), may_be_forgotten.then_some(&LOCK_LOST)))
    }
}

/// All that is wrong with what clients saw of a record.
pub fn breaches<'a>(
    record: &Record<'a>,
    limits: Limits,
    events: &dyn Events,
) -> Vec<Suspicion<'a>> {
    let mut all = record.redelivered(limits, events);
    all.extend(record.passed_over(limits, events));
    all.extend(
        record
            .deliveries
            .array_windows()
            .filter_map(|pair| record.held_twice(pair, limits, events)),
    );
    // A count that does not rise leads beyond the limit, so a record has one of these at most.
    let pairs = record.deliveries.array_windows();
    let uncounted = pairs.filter_map(|pair| record.uncounted(pair, limits, events));
    let excess = record.beyond_limit(limits, events).into_iter().chain(uncounted);
    all.extend(excess.min_by_key(|(_, by)| by.is_some()));
    all
}
