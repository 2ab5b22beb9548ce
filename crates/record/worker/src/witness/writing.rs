//! Holds the sends and transactions of one producer against its traffic.

use crate::seam::Answer;
use perjury_cluster::proxy::error_name;
use perjury_history::Kind;
use perjury_history::witness::{Difference, Mismatch};
use perjury_wire::records::Record;
use rustc_hash::FxHashMap;
use std::collections::{BTreeMap, VecDeque};

/// How many batches of a partition are remembered. Only five may be in flight with idempotence.
const BATCHES_MAX: usize = 256;
/// The errors after which a batch may be in the log: none, UNKNOWN_SERVER_ERROR, NOT_LEADER_OR_FOLLOWER, REQUEST_TIMED_OUT,
/// NOT_ENOUGH_REPLICAS_AFTER_APPEND, DUPLICATE_SEQUENCE_NUMBER and KAFKA_STORAGE_ERROR.
const MAY_BE_WRITTEN: [i16; 7] = [0, -1, 6, 7, 20, 46, 56];
/// None, and DUPLICATE_SEQUENCE_NUMBER.
const CONFIRMED: [i16; 2] = [0, 46];
/// OUT_OF_ORDER_SEQUENCE_NUMBER and UNKNOWN_PRODUCER_ID: the broker says that it lacks the batch, and a client may number it anew.
const DENIED: [i16; 2] = [45, 59];
/// How many of a producer's last batches a broker has to recognise.
const REMEMBERED: usize = 5;

/// What the settings ask of a producer.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Asked {
    pub(super) acks: i16,
    pub(super) is_idempotent: bool,
    pub(super) is_transactional: bool,
}

/// By this a broker recognises a retry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Identity {
    producer: (i64, i16),
    sequence: i32,
}

impl std::fmt::Display for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "producerId={} producerEpoch={} baseSequence={}",
            self.producer.0, self.producer.1, self.sequence
        )
    }
}

/// A batch with all its attempts.
#[derive(Debug)]
struct Batch {
    identity: Identity,
    values: Vec<Option<i64>>,
    /// The place of its first record among the producer's sends.
    turn: Option<u64>,
    /// The requests that have had no response.
    open: Vec<u64>,
    is_maybe_written: bool,
    is_confirmed: bool,
    /// The response to its last attempt, if that says that the log lacks it.
    denial: Option<Denial>,
}

#[derive(Debug, Clone, Copy)]
struct Denial {
    error: i16,
    time: i64,
    /// False if the client has let the batch fall further behind than brokers remember.
    is_binding: bool,
}

impl Batch {
    fn may_be_written(&self) -> bool {
        self.is_maybe_written || !self.open.is_empty()
    }

    /// Whether it is this batch, or a later one of the same producer.
    fn follows(&self, other: &Batch) -> bool {
        self.identity.producer == other.identity.producer
            && self.identity.sequence >= other.identity.sequence
    }
}

/// A record whose send has not succeeded yet.
#[derive(Debug, Default)]
struct Pending {
    turn: u64,
    sent: Option<Identity>,
    /// The offsets in the first and in the last response without an error.
    offsets: Option<[i64; 2]>,
    error: Option<i16>,
}

#[derive(Debug, Default)]
struct Partition {
    pending: FxHashMap<i64, Pending>,
    /// The newest first.
    batches: VecDeque<Batch>,
}

impl Partition {
    /// The batch whose denial says that the log lacks this one too, since a broker takes no batch after a missing one.
    fn denied_up_to(&self, old: &Batch) -> Option<(&Batch, Denial)> {
        // What the client has reported as written, it knows better.
        let is_open = old.values.iter().flatten().all(|value| self.pending.contains_key(value));
        let mut earlier = self.batches.iter().rev().filter(|one| is_open && old.follows(one));
        earlier.find_map(|one| Some((one, one.denial.filter(|denial| denial.is_binding)?)))
    }

    /// The records of an earlier batch that have gone out under a new identity, unless no attempt can have written them.
    fn sent_again(&self, key: &str, old: &Batch, new: Identity) -> Option<Mismatch> {
        let frames =
            format!("Produce requests had the record with {}, and then with {new}", old.identity);
        let Some((denied, Denial { error, time, .. })) = self.denied_up_to(old) else {
            return Some(Mismatch::new(Difference::SentAgain, key, frames));
        };
        let (identity, error) = (denied.identity, error_name(error));
        let frames =
            format!("the retry of the batch with {identity} got errorCode={error}. {frames}");
        let mut refused = Mismatch::new(Difference::Refused, key, frames);
        refused.times.push(time);
        denied.may_be_written().then_some(refused)
    }

    /// What a new batch of an idempotent producer has in common with earlier ones, and should not.
    fn conflicts(&self, key: &str, new: &Batch, is_resent: bool) -> Vec<Mismatch> {
        let values = || new.values.iter().flatten().copied();
        let conflict = |old: &Batch| {
            let is_swapped = || {
                let turns = old
                    .turn
                    .zip(new.turn)
                    .filter(|_| old.identity.producer == new.identity.producer);
                turns.is_some_and(|(a, b)| {
                    (a < b) != (old.identity.sequence < new.identity.sequence)
                })
            };
            let common = Vec::from_iter(
                values()
                    .take_while(|_| is_resent)
                    .filter(|value| old.values.contains(&Some(*value))),
            );
            let both = || values().chain(old.values.iter().flatten().copied());
            let (a, b) = (old.identity, new.identity);
            Some(if a != b && !common.is_empty() {
                self.sent_again(key, old, b)?.of(common)
            } else if old.denial.is_some() {
                return None;
            } else if a == b {
                Mismatch::new(
                    Difference::SequenceReused,
                    key,
                    format!("two Produce requests with different records had {a}"),
                )
                .of(both())
            } else if is_swapped() {
                Mismatch::new(
                    Difference::Reordered,
                    key,
                    format!("of the batches with {a} and {b}, the later send had the lower number"),
                )
                .of(both())
            } else {
                return None;
            })
        };
        self.batches.iter().filter(|old| old.may_be_written()).filter_map(conflict).collect()
    }
}

#[derive(Debug, Default)]
struct Transaction {
    first_turn: u64,
    values: BTreeMap<String, Vec<i64>>,
    has_written: bool,
    is_to_commit: bool,
    is_committed: bool,
    is_aborted: bool,
}

#[derive(Debug, Default)]
pub(super) struct Writing {
    asked: Asked,
    partitions: BTreeMap<String, Partition>,
    turns: u64,
    transaction: Transaction,
}

impl Writing {
    pub(super) fn new(asked: Asked) -> Self {
        Writing { asked, ..Writing::default() }
    }

    /// How many records it remembers.
    pub(super) fn size(&self) -> usize {
        self.partitions.values().map(|one| one.pending.len()).sum()
    }

    pub(super) fn enqueue(&mut self, key: &str, values: &[i64]) {
        let new = values
            .iter()
            .zip(self.turns..)
            .map(|(value, turn)| (*value, Pending { turn, ..Pending::default() }));
        self.partitions.entry(key.to_owned()).or_default().pending.extend(new);
        self.turns += values.len() as u64;
        if self.asked.is_transactional {
            self.transaction.values.entry(key.to_owned()).or_default().extend(values);
        }
    }

    /// Takes in the records of a Produce request.
    pub(super) fn requested(
        &mut self,
        key: &str,
        number: u64,
        acks: i16,
        records: &[Record],
    ) -> Vec<Mismatch> {
        let (Some(first), one) =
            (records.first(), self.partitions.entry(key.to_owned()).or_default())
        else {
            return Vec::new();
        };
        let identity = Identity {
            producer: (first.producer_id, first.producer_epoch),
            sequence: first.sequence,
        };
        let values = Vec::from_iter(records.iter().map(|record| super::value_of(record, key)));
        if let Some(retried) =
            one.batches.iter_mut().find(|old| old.identity == identity && old.values == values)
        {
            retried.open.push(number);
            retried.denial = None;
            return Vec::new();
        }
        let (mut turns, mut is_resent) = (Vec::with_capacity(values.len()), false);
        for pending in values.iter().flatten() {
            let pending = one.pending.get_mut(pending);
            turns.extend(pending.as_ref().map(|one| one.turn));
            is_resent |= pending.is_none_or(|one| one.sent.replace(identity).is_some());
        }
        let turn = turns.first().copied();
        let new = Batch {
            identity,
            values,
            turn,
            open: vec![number],
            is_maybe_written: false,
            is_confirmed: false,
            denial: None,
        };
        let mut found =
            if first.producer_id >= 0 { one.conflicts(key, &new, is_resent) } else { Vec::new() };
        one.batches.push_front(new);
        one.batches.truncate(BATCHES_MAX);
        let values = || self.partitions[key].batches[0].values.iter().flatten().copied();
        found.extend(self.flaws(key, acks, first, &turns).map(|one| one.of(values())));
        found
    }

    /// What is wrong with a batch by itself. `turns` has the places of its records among the sends.
    fn flaws(
        &self,
        key: &str,
        acks: i16,
        first: &Record,
        turns: &[u64],
    ) -> impl Iterator<Item = Mismatch> {
        let is_stray = !first.transactional
            || turns.first().is_some_and(|turn| *turn < self.transaction.first_turn);
        let signs = [
            (
                acks != self.asked.acks && acks >= 0,
                Difference::Acks,
                "Produce request: other acks than those of the settings",
            ),
            (
                self.asked.is_idempotent && first.producer_id < 0,
                Difference::Idempotence,
                "Produce request: producerId=-1",
            ),
            (
                self.asked.is_transactional && is_stray,
                Difference::Transaction,
                "a Produce request had the record outside its transaction",
            ),
            (!turns.is_sorted(), Difference::Reordered, "one batch had the records in that order"),
            (
                turns.windows(2).any(|two| two[0] == two[1]),
                Difference::SentAgain,
                "one batch had the record twice",
            ),
        ];
        signs
            .into_iter()
            .filter(|(is_so, ..)| *is_so)
            .map(|(_, difference, frames)| Mismatch::new(difference, key, frames.into()))
    }

    /// Takes in a Produce response that came at this `time`. Returns none if its batch is forgotten.
    pub(super) fn responded(
        &mut self,
        key: &str,
        number: u64,
        error: i16,
        base_offset: i64,
        time: i64,
    ) -> Option<()> {
        let Partition { pending, batches } = self.partitions.get_mut(key)?;
        let at = batches.iter().position(|one| one.open.contains(&number))?;
        let denial = DENIED.contains(&error).then(|| {
            let since = batches.iter().filter(|later| later.follows(&batches[at])).count();
            Denial { error, time, is_binding: since <= REMEMBERED }
        });
        let batch = &mut batches[at];
        batch.open.retain(|other| *other != number);
        batch.is_maybe_written |= MAY_BE_WRITTEN.contains(&error);
        batch.is_confirmed |= CONFIRMED.contains(&error);
        self.transaction.has_written |= error == 0;
        batch.denial = denial;
        for (delta, value) in (0..).zip(&batch.values) {
            let Some(one) = value.and_then(|value| pending.get_mut(&value)) else { continue };
            one.error = Some(error);
            if error == 0 || (CONFIRMED.contains(&error) && base_offset >= 0) {
                let offset = if base_offset < 0 { -1 } else { base_offset.saturating_add(delta) };
                one.offsets.get_or_insert([offset; 2])[1] = offset;
            }
        }
        Some(())
    }

    /// The client has reported the outcome of a record.
    pub(super) fn answered(&mut self, key: &str, value: i64, answer: &Answer) -> Option<Mismatch> {
        let Partition { pending, batches } = self.partitions.get_mut(key)?;
        let mismatch = |frames| Mismatch::new(Difference::Outcome, key, frames).of([value]);
        let reported = match answer {
            Ok(offset) => *offset,
            Err(outcome) => {
                let is_written =
                    outcome.kind == Kind::Fail && pending.get(&value)?.offsets.is_some();
                return is_written.then(|| {
                    mismatch(format!(
                        "Produce response: errorCode=NONE; the client reported {}",
                        outcome.code
                    ))
                });
            }
        };
        let Pending { sent, offsets, error, .. } = pending.remove(&value)?;
        // A broker takes no batch after a missing one, so the success of a later one confirms it.
        let is_implied = |own: Identity| {
            let is_later =
                |other: Identity| other.producer == own.producer && other.sequence >= own.sequence;
            own.producer.0 >= 0
                && batches.iter().any(|other| other.is_confirmed && is_later(other.identity))
        };
        let frames = match (sent, offsets, reported) {
            (_, _, None) if self.asked.acks == 0 => return None,
            (None, ..) => "no Produce request had the record intact".into(),
            (_, Some([first, last]), _)
                if first < 0
                    || reported
                        .is_none_or(|own| (first.min(last)..=first.max(last)).contains(&own)) =>
            {
                return None;
            }
            (_, Some([_, offset]), _) => {
                format!("the Produce response put the record at offset {offset}")
            }
            (Some(own), None, None) if is_implied(own) => return None,
            (Some(own), None, _) => match error {
                Some(code) => {
                    format!("the batch with {own} got errorCode={} and no offset", error_name(code))
                }
                None => format!("the batch with {own} had got no response"),
            },
        };
        Some(reported.into_iter().fold(mismatch(frames), |one, offset| one.at(offset, offset)))
    }

    pub(super) fn begin(&mut self) {
        self.transaction = Transaction { first_turn: self.turns, ..Transaction::default() };
    }

    pub(super) fn ask_to_commit(&mut self) {
        self.transaction.is_to_commit = true;
    }

    fn of_transaction(&self, is_wrong: bool, frames: &str) -> Vec<Mismatch> {
        let all = self.transaction.values.iter().filter(|_| is_wrong);
        all.map(|(key, values)| {
            Mismatch::new(Difference::Transaction, key, frames.into()).of(values.clone())
        })
        .collect()
    }

    /// Takes in an EndTxn request.
    pub(super) fn end_requested(&mut self, committed: bool) -> Vec<Mismatch> {
        self.transaction.is_aborted |= !committed;
        self.of_transaction(
            committed && !self.transaction.is_to_commit,
            "EndTxn request: committed=true, although no call asked for that",
        )
    }

    pub(super) fn commit_confirmed(&mut self) {
        self.transaction.is_committed = true;
    }

    /// The client has reported that the transaction is committed.
    pub(super) fn committed(&self) -> Vec<Mismatch> {
        match self.transaction {
            Transaction { is_aborted: true, .. } => self.of_transaction(
                true,
                "EndTxn request: committed=false; the client reported a commit",
            ),
            Transaction { is_committed, .. } => {
                self.of_transaction(!is_committed, "no EndTxn response confirmed the commit")
            }
        }
    }

    /// The same of an abort. Without one, the next commit takes the records along.
    pub(super) fn aborted(&self) -> Vec<Mismatch> {
        let is_open = self.transaction.has_written && !self.transaction.is_aborted;
        self.of_transaction(
            is_open,
            "no EndTxn request had committed=false; the client reported an abort",
        )
    }
}
