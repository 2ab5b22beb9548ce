//! Holds the polls, commits and offset queries of one client against its traffic.

use super::fetched::{Log, Status};
use perjury_cluster::proxy::error_name;
use perjury_cluster::proxy::wire::Message;
use perjury_history::witness::{Difference, Mismatch};
use perjury_history::{Record, Scalar};
use std::collections::{BTreeMap, VecDeque};

const OFFSET_OUT_OF_RANGE: i16 = 1;
/// How many offsets behind a consumer's position are remembered.
const BEHIND: i64 = 10_000;
/// A record is withheld after this many polls without any record, if they took this many nanoseconds.
const WITHHELD_POLLS: u32 = 20;
const WITHHELD_NS: i64 = 3_000_000_000;

/// The latest offsets of some kind.
#[derive(Debug, Default)]
struct Recent(VecDeque<i64>);

impl Recent {
    const MAX: usize = 64;

    fn add(&mut self, offset: i64) {
        self.0.retain(|other| *other != offset);
        self.0.push_front(offset);
        self.0.truncate(Self::MAX);
    }
}

/// An offset that OffsetFetch has answered; -1 for none.
#[derive(Debug)]
struct CommittedOffset {
    offset: i64,
    /// How many polls of the group member had ended by then.
    polls: u64,
    /// Whether the member has since committed another offset itself.
    is_outdated: bool,
}

#[derive(Debug, Default)]
struct Partition {
    log: Log,
    /// The offset after the last record that it returned, or where it was told to begin.
    position: Option<i64>,
    /// The one that it had before a rebalance.
    former: Option<i64>,
    /// The latest first.
    committed: VecDeque<CommittedOffset>,
    listed: Recent,
    /// The log start offsets in Fetch responses. librdkafka resets to the latest one without sending ListOffsets.
    log_starts: Recent,
    /// Whether it had a reason to reset its position.
    may_reset: bool,
    /// Where brokers said that its epoch ended.
    epoch_ends: Recent,
    /// The offsets that it was asked to commit.
    commits: Recent,
    /// That of the present commit, until a response confirms it.
    unconfirmed: Option<i64>,
    /// The offsets that responses have had since the present call began.
    answers: Recent,
    /// The answers to ListOffsets requests that included uncommitted records, although the client reads only committed ones.
    uncommitted_answers: Recent,
    /// Since when it has owed a record, and for how many polls.
    owing: Option<(i64, u32)>,
}

impl Partition {
    /// Whether its next record may be at this offset.
    fn may_reach(&self, offset: i64) -> bool {
        let committed =
            self.committed.iter().map(|one| &one.offset).filter(|_| self.position.is_none());
        let truncated =
            self.epoch_ends.0.iter().filter(|end| self.position.is_none_or(|own| **end < own));
        let reset = self.listed.0.iter().chain(&self.log_starts.0).filter(|_| self.may_reset);
        let mut starts = self.position.iter().chain(committed).chain(truncated).chain(reset);
        starts
            .any(|&start| start == offset || (start..=self.log.next_owed(start)).contains(&offset))
    }

    fn jump(&self, key: &str, offset: i64, error: Option<i16>) -> Mismatch {
        // That is harmless unless another member has read on meanwhile.
        if self.position.is_none() && self.former == Some(offset) {
            let frames = format!(
                "after a rebalance it went on at its own position, {offset}, which no OffsetFetch response had"
            );
            return Mismatch::new(Difference::Repeated, key, frames).at(offset, offset);
        }
        if self.position.is_none()
            && self.committed.is_empty()
            && self.former > Some(offset)
            && error.is_none()
        {
            let frames = format!(
                "after a rebalance it went back to offset {offset}, which no OffsetFetch response since its last commit had"
            );
            let last = self.former.map_or(offset, |former| former - 1);
            return Mismatch::new(Difference::Repeated, key, frames).at(offset, last);
        }
        if let Some(code) = error.filter(|_| self.position.is_none() && !self.listed.0.is_empty()) {
            let frames = format!(
                "OffsetFetch response: errorCode={}; then ListOffsets, and records from offset {offset}",
                error_name(code)
            );
            return Mismatch::new(Difference::ErrorIgnored, key, frames).at(offset, offset);
        }
        let from = self
            .position
            .or(self.committed.front().map(|one| one.offset).filter(|offset| *offset >= 0))
            .or(self.listed.0.back().copied())
            .unwrap_or(0);
        let owed = self.log.next_owed(from);
        if offset < from {
            let frames = format!(
                "its position was {from}, and no response had OFFSET_OUT_OF_RANGE or an epoch that ends at {offset}"
            );
            return Mismatch::new(Difference::Repeated, key, frames).at(offset, from - 1);
        }
        let frames = match self.log.has_record_at(owed) {
            true => format!(
                "a Fetch response had a record at offset {owed}; the next one returned was at {offset}"
            ),
            false => format!(
                "no Fetch response covered offset {owed}; the next record returned was at {offset}"
            ),
        };
        Mismatch::new(Difference::Skipped, key, frames).at(owed, offset.max(owed))
    }

    fn check_record(&self, key: &str, offset: i64, value: Option<i64>) -> Option<Mismatch> {
        let (difference, frames) = match self.log.records.get(&(offset, value)) {
            Some(Status::Visible) => return None,
            Some(Status::Unfiltered) => {
                (Difference::Isolation, "Fetch request: isolationLevel=0".into())
            }
            Some(Status::Marker) => {
                (Difference::Marker, "Fetch response: a batch with isControl=true".into())
            }
            Some(Status::Aborted(one)) => (
                Difference::Aborted,
                format!(
                    "Fetch response: abortedTransactions had producerId={} firstOffset={}, and that producer's abort marker came after the record",
                    one.producer_id, one.first_offset
                ),
            ),
            None if self.log.has_record_at(offset) => {
                (Difference::NotFetched, "Fetch responses had other contents at that offset".into())
            }
            None if self.log.is_partial(offset) => return None,
            None => (Difference::NotFetched, "no Fetch response had that offset".into()),
        };
        Some(Mismatch::new(difference, key, frames).at(offset, offset).of(value))
    }
}

#[derive(Debug, Default)]
pub(super) struct Reading {
    reads_committed: bool,
    commits_by_itself: bool,
    partitions: BTreeMap<String, Partition>,
    /// The last error of OffsetFetch, and the last since the present call began.
    error: Option<i16>,
    error_of_call: Option<i16>,
    /// How many polls of a group member have ended.
    polls: u64,
}

impl Reading {
    pub(super) fn new(reads_committed: bool, commits_by_itself: bool) -> Self {
        Reading { reads_committed, commits_by_itself, ..Reading::default() }
    }

    fn partition(&mut self, key: &str) -> &mut Partition {
        self.partitions.entry(key.to_owned()).or_default()
    }

    /// How many records it remembers.
    pub(super) fn size(&self) -> usize {
        self.partitions.values().map(|one| one.log.records.len()).sum()
    }

    pub(super) fn hear(&mut self, message: Message) -> Option<Mismatch> {
        match message {
            Message::FetchResponse(fetched) => {
                let (reads_committed, one) = (self.reads_committed, self.partition(&fetched.key));
                one.may_reset |= fetched.error_code == OFFSET_OUT_OF_RANGE;
                if let Some(offset) = fetched.log_start_offset {
                    one.log_starts.add(offset);
                }
                one.log.add(fetched, reads_committed);
            }
            Message::OffsetFetchResponse { key: Some(key), offset, error_code: 0 } => {
                let (polls, one) = (self.polls, self.partition(&key));
                one.may_reset |= offset < 0;
                one.committed.retain(|other| other.offset != offset);
                one.committed.push_front(CommittedOffset { offset, polls, is_outdated: false });
                one.committed.truncate(Recent::MAX);
                one.answers.add(offset);
            }
            Message::OffsetFetchResponse { error_code, .. } => {
                (self.error, self.error_of_call) = (Some(error_code), Some(error_code))
            }
            Message::ListOffsetsResponse { key, offset, isolation_level, error_code: 0 } => {
                let (reads_committed, one) = (self.reads_committed, self.partition(&key));
                one.listed.add(offset);
                match reads_committed && isolation_level == 0 {
                    true => one.uncommitted_answers.add(offset),
                    false => one.answers.add(offset),
                }
            }
            Message::OffsetForLeaderEpochResponse { key, end_offset } => {
                let one = self.partition(&key);
                one.may_reset |= end_offset < 0;
                one.epoch_ends.add(end_offset);
            }
            Message::OffsetCommitResponse { key, offset, error_code: 0 } => {
                let one = self.partition(&key);
                one.unconfirmed.take_if(|own| *own == offset);
                one.committed
                    .iter_mut()
                    .for_each(|answer| answer.is_outdated = answer.offset != offset);
            }
            Message::OffsetCommitRequest { key, offset }
                if offset >= 0
                    && !self.commits_by_itself
                    && !self.partition(&key).commits.0.contains(&offset) =>
            {
                let frames = format!("a commit request had offset {offset}, which no call had");
                return Some(
                    Mismatch::new(Difference::Commit, &key, frames)
                        .at(offset.saturating_sub(1), offset),
                );
            }
            _ => {}
        }
        None
    }

    /// It is given exactly these partitions, each at an offset or at the start of its log.
    pub(super) fn assign(&mut self, starts: impl Iterator<Item = (String, Option<i64>)>) {
        self.partitions.values_mut().for_each(|one| (one.position, one.owing) = (None, None));
        for (key, start) in starts {
            let one = self.partition(&key);
            (one.position, one.may_reset) = (start, start.is_none());
        }
    }

    /// A poll of a group member has ended, and has reported that the group gave or took these partitions.
    pub(super) fn end_group_poll(&mut self, moved: impl Iterator<Item = String>) {
        for key in moved {
            let (polls, one) = (self.polls, self.partition(&key));
            (one.former, one.owing) = (one.position.take().or(one.former), None);
            // Offsets that were fetched for earlier assignments are no place to begin. A library may report a rebalance after it has
            // fetched the new offset, so the answers since the previous poll began stay. The last one before them stays too, unless
            // the member's own commit has replaced it.
            let recent =
                one.committed.iter().take_while(|answer| answer.polls + 1 >= polls).count();
            let keeps_last = one.committed.get(recent).is_some_and(|answer| !answer.is_outdated);
            one.committed.truncate(recent + usize::from(keeps_last));
        }
        self.polls += 1;
    }

    pub(super) fn polled(&mut self, key: &str, records: &[Record]) -> Vec<Mismatch> {
        let (error, one, mut found) = (self.error, self.partition(key), Vec::new());
        for record in records {
            let Some(offset) = record.offset else { continue };
            let is_intact = record.meta.as_ref().is_none_or(|meta| meta.corrupt.is_none());
            let value = if let (Scalar::Int(value), true) = (&record.value, is_intact) {
                Some(*value)
            } else {
                None
            };
            found.extend(one.check_record(key, offset, value));
            found.extend((!one.may_reach(offset)).then(|| one.jump(key, offset, error)));
            (one.position, one.owing) = (Some(offset.saturating_add(1)), None);
        }
        one.log.forget_below(one.position.unwrap_or(0).min(one.log.end).saturating_sub(BEHIND));
        found
    }

    /// A poll has returned nothing.
    pub(super) fn idled(&mut self, now: i64) -> Vec<Mismatch> {
        let withheld = self.partitions.iter_mut().filter_map(|(key, one)| {
            let (since, polls) = one.owing.take().unwrap_or((now, 0));
            let owed = Some(one.log.next_owed(one.position?))
                .filter(|owed| *owed < one.log.end && one.log.has_record_at(*owed))?;
            one.owing =
                (polls < WITHHELD_POLLS || now - since < WITHHELD_NS).then_some((since, polls + 1));
            let frames = || {
                format!("a Fetch response had a record at offset {owed}, which no poll returned")
            };
            one.owing
                .is_none()
                .then(|| Mismatch::new(Difference::Withheld, key, frames()).at(owed, owed))
        });
        withheld.collect()
    }

    /// A query begins.
    pub(super) fn begin_call(&mut self) {
        self.error_of_call = None;
        for one in self.partitions.values_mut() {
            (one.answers, one.uncommitted_answers) = Default::default();
        }
    }

    pub(super) fn ask_to_commit(&mut self, key: &str, offset: i64) {
        let one = self.partition(key);
        one.commits.add(offset);
        one.unconfirmed = Some(offset);
    }

    pub(super) fn begin_commit(&mut self) {
        self.partitions.values_mut().for_each(|one| one.unconfirmed = None);
    }

    /// The client has reported that its offsets are committed.
    pub(super) fn committed(&self) -> Vec<Mismatch> {
        let open = self.partitions.iter().filter_map(|(key, one)| Some((key, one.unconfirmed?)));
        open.map(|(key, offset)| {
            Mismatch::new(
                Difference::Commit,
                key,
                format!("no response confirmed a commit of offset {offset}"),
            )
        })
        .collect()
    }

    /// The query has returned this offset.
    pub(super) fn answered(&mut self, key: &str, offset: Option<i64>) -> Option<Mismatch> {
        let (error, one, reported) =
            (self.error_of_call, self.partition(key), offset.unwrap_or(-1));
        let answers = &one.answers.0;
        let (difference, frames) = match error.filter(|_| offset.is_none()) {
            _ if answers.contains(&reported) => return None,
            _ if one.uncommitted_answers.0.contains(&reported) => {
                // No offset is named, because the query exposed no record.
                let frames = "ListOffsets request: isolationLevel=0, or a version that has none";
                return Some(Mismatch::new(Difference::Isolation, key, frames.to_owned()));
            }
            Some(code) => (
                Difference::ErrorIgnored,
                format!("OffsetFetch response: errorCode={}", error_name(code)),
            ),
            None => (
                Difference::Offset,
                format!(
                    "the responses without an error had the offsets {answers:?}, and not {reported}"
                ),
            ),
        };
        Some(Mismatch::new(difference, key, frames).at(reported, reported))
    }
}
