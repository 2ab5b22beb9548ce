//! What became of a record in the later versions of its log.
//!
//! A record's leader is the one whose epoch contains its offset. The next leader whose log ended at or below that offset did not have
//! the record: it never had it, it truncated its own log, or it restarted without its data. If every later leader's log reached further,
//! the record was replaced by older data that one of them had kept, was deleted with the start of the log, or was kept.

use crate::brokers::faults::Faults;
use crate::brokers::replicas::{LeaderEpoch, PartitionLog, ReplicaEvent};
use perjury_history::ReplicaStep;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// A record that a client was told is at an offset.
#[derive(Debug, Clone, Copy)]
pub struct Promised {
    /// The offset.
    pub offset: i64,
    /// When its producer began to send it.
    pub sent: Option<i64>,
    /// By when it was there.
    pub time: i64,
    /// Whether its producer was told so; otherwise a consumer read it.
    pub is_acknowledged: bool,
}

/// The versions of a log that matter to a record.
#[derive(Debug, Clone, Copy)]
pub struct Whereabouts<'l> {
    /// The record, with the latest time by which it can have been written.
    pub record: Promised,
    /// The leader that wrote it.
    pub writer: &'l LeaderEpoch,
    /// The leader after that one.
    pub next: Option<&'l LeaderEpoch>,
    /// The first later leader that began without it.
    pub successor: Option<&'l LeaderEpoch>,
    later: &'l [LeaderEpoch],
    /// From when on a replica's truncation can have removed it.
    since: i64,
}

/// What became of a record.
#[derive(Debug, Clone, Copy)]
pub enum Fate<'l> {
    /// A broker that had it restarted without it.
    LostAtRestart(&'l ReplicaEvent),
    /// The last in-sync replica restarted without it and led again, and a follower that had lost nothing truncated its log to match.
    LostWithLastReplica {
        /// The restart.
        restart: &'l ReplicaEvent,
        /// The follower.
        follower: i32,
        /// Whether the follower had the record.
        had_it: bool,
    },
    /// The successor had it, and truncated its log while it was running.
    TruncatedBySuccessor(&'l ReplicaEvent),
    /// The successor was not in sync.
    UncleanElection,
    /// The successor was in sync, but had never received it.
    NotReplicated,
    /// The log start offset was moved past it.
    StartMoved(&'l ReplicaEvent),
    /// A follower kept other records at its offset, and became the leader.
    DivergentTail {
        /// The event in which it began to follow with these records.
        follows: &'l ReplicaEvent,
        /// Its time as the leader.
        leader: &'l LeaderEpoch,
    },
    /// No replica logged anything that removes it.
    Kept,
}

/// How a replica came to lack a record that it may have had.
enum Lack<'l> {
    AtRestart(&'l ReplicaEvent),
    Truncated(&'l ReplicaEvent),
    NeverHadIt,
}

impl PartitionLog {
    /// The versions of the log that matter to a record, if its leader is known.
    #[must_use]
    pub fn whereabouts(&self, record: Promised) -> Option<Whereabouts<'_>> {
        let offset = record.offset;
        let (writer, later) =
            self.epochs[self.position_of_writer(offset, record.time)?..].split_first()?;
        // A leader that was paused answers late. The record was there by the time that the next leader began behind it.
        let heir =
            later.iter().find(|one| one.start.is_some()).filter(|one| one.start > Some(offset));
        let time = heir.map_or(record.time, |heir| heir.time.min(record.time));
        let successor = later.iter().find(|one| one.began_without(offset));
        // The next leader's followers truncate before that leader is seen.
        let since = record
            .sent
            .filter(|_| heir.is_some())
            .map_or(time, |sent| sent.max(writer.time).min(time));
        Some(Whereabouts {
            record: Promised { time, ..record },
            since,
            writer,
            next: later.first(),
            successor,
            later,
        })
    }

    /// What became of a record; `None` if the history does not record enough to tell.
    #[must_use]
    pub fn fate<'l>(&'l self, place: &Whereabouts<'l>, faults: &Faults) -> Option<Fate<'l>> {
        let Whereabouts { record, writer, later, .. } = *place;
        if let Some(successor) = place.successor {
            return self.why_lacking(record, place.since, writer, successor, faults);
        }
        let passes = |one: &&ReplicaEvent| {
            one.time > record.time
                && matches!(one.step, ReplicaStep::BeginningMoved { to } if to > record.offset)
        };
        let diverges = |leader| {
            Some(Fate::DivergentTail {
                follows: self.own_tail(record.offset, writer, leader)?,
                leader,
            })
        };
        let removed = self.events.iter().find(passes).map(Fate::StartMoved);
        Some(removed.or_else(|| later.iter().find_map(diverges)).unwrap_or(Fate::Kept))
    }

    pub(super) fn why_lacking(
        &self,
        record: Promised,
        since: i64,
        writer: &LeaderEpoch,
        successor: &LeaderEpoch,
        faults: &Faults,
    ) -> Option<Fate<'_>> {
        let (old, new) = (writer.node, successor.node);
        let just_before = |one: &&ReplicaEvent| {
            one.time <= record.time && one.truncates_to(record.offset) && one.had(record.offset)
        };
        let restart = match self.lack(new, record, Some(successor)) {
            Lack::Truncated(event) => return Some(Fate::TruncatedBySuccessor(event)),
            Lack::AtRestart(event)
                if new == old
                    || event.had(record.offset)
                    || faults.took_data(new, record.time, successor.time) =>
            {
                Some(event)
            }
            // Whether the successor ever had it is not known; that the old leader had it is.
            Lack::AtRestart(_) => match self.lack(old, record, None) {
                Lack::AtRestart(event) => Some(event),
                Lack::Truncated(_) | Lack::NeverHadIt => None,
            },
            Lack::NeverHadIt => match self.events_of(new, since).find(just_before) {
                Some(event) => return Some(Fate::TruncatedBySuccessor(event)),
                None => None,
            },
        };
        let Some(restart) = restart else {
            let was_in_sync = self.was_in_sync(new, old, successor.time)?;
            // A successor that has lost data since may have had the record.
            let had_loss = faults.took_data(new, record.time, successor.time);
            return match was_in_sync {
                true => (!had_loss).then_some(Fate::NotReplicated),
                false => Some(Fate::UncleanElection),
            };
        };
        // The last in-sync replica leads, but it may have been a follower when the record was written.
        let before = self.epochs.iter().take_while(|one| *one != successor).last();
        let led_before =
            new == old || (restart.node == new && before.is_some_and(|one| one.node == new));
        let was_in_sync = |node, time| self.was_in_sync(node, new, time);
        let had_it = |node| node == old || was_in_sync(node, record.time) == Some(true);
        // Before KIP-966, the last in-sync replica also shows consumers what no other replica has.
        let follows_intact = |one: &&ReplicaEvent| {
            one.time > record.time
                && one.truncates_to(record.offset)
                && (had_it(one.node) || !record.is_acknowledged)
                && was_in_sync(one.node, successor.time) == Some(false)
                && !faults.took_data(one.node, record.time, one.time)
        };
        Some(match self.events.iter().find(follows_intact).filter(|_| led_before) {
            Some(&ReplicaEvent { node: follower, .. }) => {
                Fate::LostWithLastReplica { restart, follower, had_it: had_it(follower) }
            }
            None => Fate::LostAtRestart(restart),
        })
    }

    /// How a broker came to lack the record before it led in this epoch, or ever. A broker's own lines are in order, whatever the time
    /// at which they were read.
    fn lack(&self, node: i32, record: Promised, until: Option<&LeaderEpoch>) -> Lack<'_> {
        let offset = record.offset;
        let leads = |step: ReplicaStep| match step {
            ReplicaStep::Leads { epoch, start, .. } => {
                until.is_some_and(|one| one.epoch == Some(epoch) && one.start >= Some(start))
            }
            _ => false,
        };
        let mut has_just_restarted = false;
        for event in self.events_of(node, record.time).take_while(|one| !leads(one.step)) {
            match event.step {
                ReplicaStep::Recovered { end } if end <= offset => return Lack::AtRestart(event),
                ReplicaStep::Recovered { .. } => has_just_restarted = true,
                ReplicaStep::Truncated { to, .. } if to <= offset && has_just_restarted => {
                    return Lack::AtRestart(event);
                }
                ReplicaStep::Truncated { to, .. } if to <= offset && event.had(offset) => {
                    return Lack::Truncated(event);
                }
                ReplicaStep::Leads { .. } | ReplicaStep::Follows { .. } => {
                    has_just_restarted = false
                }
                ReplicaStep::Truncated { .. } | ReplicaStep::BeginningMoved { .. } => {}
            }
        }
        Lack::NeverHadIt
    }

    /// Whether a later leader had kept records of its own at this offset, and so served another version of the log than `writer` wrote.
    #[must_use]
    pub fn has_divergent_leader(&self, offset: i64, writer: &LeaderEpoch) -> bool {
        let mut later = self.leaders().iter().filter(|leader| leader.time > writer.time);
        later.any(|leader| self.own_tail(offset, writer, leader).is_some())
    }

    /// The event in which a later leader began to follow `writer` with records of its own that cover this offset, and kept them.
    fn own_tail(
        &self,
        offset: i64,
        writer: &LeaderEpoch,
        leader: &LeaderEpoch,
    ) -> Option<&ReplicaEvent> {
        let follows = |one: &&ReplicaEvent| {
            one.node == leader.node
                && matches!(one.step, ReplicaStep::Follows { epoch, .. } if Some(epoch) == writer.epoch)
        };
        // Only what it had when it first followed that leader cannot be the leader's.
        let first = self.events.iter().find(follows)?;
        let covers = matches!(first.step, ReplicaStep::Follows { end, .. } if end > offset);
        let mut since = self.events_of(leader.node, first.time);
        let was_truncated = since.any(|one| one.time <= leader.time && one.truncates_to(offset));
        (covers && !was_truncated && leader.node != writer.node).then_some(first)
    }

    /// The offsets that were deleted from the start of the log together with this record.
    #[must_use]
    pub fn deleted_with(&self, record: Promised) -> Option<RangeInclusive<i64>> {
        let starts = || {
            self.events.iter().filter_map(|one| match one.step {
                ReplicaStep::BeginningMoved { to } => Some((one.time, to)),
                _ => None,
            })
        };
        let (_, end) = starts().find(|(time, to)| *time > record.time && *to > record.offset)?;
        let first = starts().map(|(_, to)| to).filter(|to| *to <= record.offset).max();
        Some(first.unwrap_or(0)..=end - 1)
    }

    /// The truncations in which replicas may have lost their copy of a record, the first of each broker.
    pub fn truncations_of(&self, record: Promised) -> impl Iterator<Item = &ReplicaEvent> {
        let mut brokers = BTreeSet::new();
        let removes = move |one: &ReplicaEvent| match one.step {
            ReplicaStep::Truncated { from, to } => {
                to <= record.offset && from.is_none_or(|from| from > record.offset)
            }
            _ => false,
        };
        let later = self.events.iter().filter(move |one| one.time > record.time);
        later.filter(move |one| removes(one) && brokers.insert(one.node))
    }

    /// When the leader began whose record at this offset some replica had to cut off under the next leader.
    #[must_use]
    pub fn truncated_version(&self, offset: i64) -> Option<i64> {
        let truncation =
            self.events.iter().rfind(|one| one.truncates_to(offset) && one.had(offset))?;
        let next = self.position_of_writer(offset, truncation.time)?;
        Some(self.epochs[next.checked_sub(1)?].time)
    }

    /// When a record may have been in an earlier version of the log than the one at the time of its read: it was sent before, and a
    /// replica has cut its offset off since. A consumer may hand over what it fetched long ago.
    #[must_use]
    pub fn earlier_version_of_read(&self, offset: i64, sent: i64, read: i64) -> Option<i64> {
        let next = self.first_without(offset, sent, read)?;
        let earlier = self.writer_of(offset, next.time.saturating_sub(1))?;
        let truncates =
            |one: &ReplicaEvent| (sent..read).contains(&one.time) && one.truncates_to(offset);
        self.events.iter().any(truncates).then_some(sent.max(earlier.time))
    }

    /// When a record may have been in an earlier version of the log, since its acknowledgement was long on its way. The record was sent before the leader at the time of the answer
    /// began, another log had got past its offset by then, and that leader's log never did.
    #[must_use]
    pub fn earlier_version_of_acknowledgement(
        &self,
        offset: i64,
        sent: i64,
        answered: i64,
    ) -> Option<i64> {
        let leader = self.writer_of(offset, answered)?;
        let end = |one: &ReplicaEvent, after: Option<i32>| match one.step {
            ReplicaStep::Follows { end, epoch } if Some(epoch) > after => Some(end),
            ReplicaStep::Recovered { end } => Some(end),
            _ => None,
        };
        let last_end =
            self.events_of(leader.node, leader.time).find_map(|one| end(one, leader.epoch))?;
        let is_past = |one: &&ReplicaEvent| {
            (sent..leader.time).contains(&one.time) && end(one, None) > Some(offset)
        };
        let past = self.events.iter().find(is_past).filter(|_| last_end <= offset)?;
        Some(sent.max(self.writer_of(offset, past.time)?.time))
    }
}
