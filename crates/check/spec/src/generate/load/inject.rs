//! Injects defects. While the workload pauses, two more clients write and read at the end of a partition in use, and its log or their
//! answers are changed. The workload and the final reads then meet what that has left.

use super::workload::{acknowledged, function};
use super::{Defect, Run};
use crate::generate::brokers::{Stored, offset};
use crate::generate::{Call, Completion};
use crate::trace::{Ack, Outcome, Record, Request, Row, Transaction};
use perjury_history::IsolationLevel::ReadCommitted;

/// A transaction that never ends, so that nothing after its first record is served.
const HANGING: Transaction = Transaction::MAX;

/// The clients and partitions of an injection. Both clients have read both partitions up to their ends.
#[derive(Clone, Copy)]
struct Site {
    writer: usize,
    reader: usize,
    at: usize,
    /// The second partition of a defect that needs two, or else `at` again.
    other: usize,
}

/// An operation that has taken effect, and whose answer can still be changed.
struct Answer {
    who: usize,
    invoked: Row,
    completion: Completion,
    shares: Vec<(usize, Request)>,
}

impl Answer {
    /// The offset of the send at this place.
    fn offset(&self, place: usize) -> usize {
        acknowledged(&self.shares[place].1).unwrap_or_default()
    }

    fn acknowledge(&mut self, place: usize, at: usize) {
        if let Request::Send(_, writes) = &mut self.shares[place].1 {
            writes[0].ack = Ack::At(offset(at));
        }
    }
}

impl Run<'_> {
    /// Does nothing if the run lacks the transactions or the partitions for this defect.
    pub(super) fn inject(&mut self, defect: Defect) {
        self.settle();
        let world = &mut self.world;
        let mut served = world.active.clone();
        served.retain(|at| world.partitions[*at].open.is_empty());
        let first = world.below(served.len());
        served.rotate_left(first);
        let is_torn = matches!(defect, Defect::TornTransaction | Defect::TornInfo);
        let is_circular = matches!(defect, Defect::CircularRead | Defect::CircularWrite);
        let needed = if is_torn || is_circular { 2 } else { 1 };
        // Records that are sent together outside a transaction are independent.
        if served.len() < needed || (is_torn && !self.options.transactional) {
            return;
        }
        let (writer, reader) = (self.workers, self.workers + 1);
        let site = Site { writer, reader, at: served[0], other: served[needed - 1] };
        for who in [writer, reader] {
            self.catch_up(who, &served[..needed]);
        }
        self.lose(defect, site);
        self.miswrite(defect, site);
        self.misorder(defect, site);
        self.misread(defect, site);
        for _ in 0..if defect == Defect::LoseAckedTail { 3 } else { 1 } {
            self.truth.record(defect, self.options.final_readers > 0);
        }
    }

    /// The defects by which records are gone. A later record shows that the log has gone on without them.
    fn lose(&mut self, defect: Defect, Site { writer, reader, at, other }: Site) {
        match defect {
            Defect::LoseAcked | Defect::LoseAckedTail => {
                for _ in 0..if defect == Defect::LoseAcked { 1 } else { 3 } {
                    let lost = self.write(writer, at);
                    self.log(at)[lost] = None;
                }
            }
            Defect::ReuseOffset | Defect::TruncateLog => {
                let lost = self.write(writer, at);
                if defect == Defect::TruncateLog {
                    self.read(reader, at, Outcome::Ok, |_| {});
                }
                self.world.partitions[at].truncate(lost);
            }
            Defect::TornTransaction | Defect::TornInfo => {
                let answer = self.begin(writer, &[at, other]);
                self.log(at)[answer.offset(0)] = None;
                self.commit_early(&answer);
                self.end(
                    answer,
                    if defect == Defect::TornInfo { Outcome::Unknown } else { Outcome::Ok },
                );
            }
            Defect::ForgetRead => {
                let [_, lost, _] = [at; 3].map(|at| self.write(writer, at));
                self.read(reader, at, Outcome::Ok, |_| {});
                self.log(at)[lost] = None;
            }
            Defect::UnseenTail => {
                let stored =
                    Stored { invoked: HANGING, is_transactional: true, ..Stored::default() };
                self.world.partitions[at].append(stored);
            }
            _ => return,
        }
        self.write(writer, at);
    }

    /// The defects by which a log serves what it should not.
    fn miswrite(&mut self, defect: Defect, Site { writer, reader, at, other }: Site) {
        match defect {
            Defect::DuplicateOnRetry | Defect::WrongAckOffset => {
                let mut answer = self.begin(writer, &[at]);
                let (first, is_copy) = (answer.offset(0), defect == Defect::DuplicateOnRetry);
                let copy = self.log(at)[first].filter(|_| is_copy);
                self.replicate(at, copy);
                if !is_copy || self.world.one_in(2) {
                    answer.acknowledge(0, first + 1);
                }
                self.end(answer, Outcome::Ok);
            }
            Defect::DuplicateLate => {
                let first = self.write(writer, at);
                (0..64).for_each(|_| self.advance());
                self.settle();
                let copy = self.log(at)[first];
                self.replicate(at, copy);
            }
            Defect::AbortedRead => {
                let answer = Answer { completion: Completion::Bare, ..self.begin(writer, &[at]) };
                self.commit_early(&answer);
                self.end(answer, Outcome::Fail);
            }
            Defect::PhantomRead | Defect::FutureRead => {
                let (value, place) = (self.values[at] + 1, self.log(at).len());
                self.replicate(at, Some(Stored { value, ..Stored::default() }));
                self.read(reader, at, Outcome::Ok, |_| {});
                if defect == Defect::PhantomRead {
                    self.values[at] = value;
                } else {
                    self.world.partitions[at].truncate(place);
                    self.write(writer, at);
                }
            }
            Defect::PrecommittedRead => {
                let mut answer = self.begin(reader, &[at]);
                self.commit_early(&answer);
                self.poll_rest(&mut answer, at);
                self.end(answer, Outcome::Ok);
            }
            Defect::CircularRead => {
                let both = [self.begin(writer, &[at]), self.begin(reader, &[other])];
                both.iter().for_each(|answer| self.commit_early(answer));
                for (mut answer, from) in both.into_iter().zip([other, at]) {
                    self.poll_rest(&mut answer, from);
                    self.end(answer, Outcome::Ok);
                }
            }
            Defect::ResurrectedWrite => {
                let answer =
                    Answer { completion: Completion::Bare, ..self.begin(writer, &[at; 3]) };
                self.commit_early(&answer);
                self.end(answer, Outcome::Unknown);
                self.read(reader, at, Outcome::Ok, |records| _ = records.remove(1));
            }
            _ => {}
        }
    }

    /// The defects by which two records change places in a log.
    fn misorder(&mut self, defect: Defect, Site { writer, reader, at, other }: Site) {
        match defect {
            Defect::NonmonotonicSend | Defect::RealtimeInversion => {
                let kept = self.log(at).len();
                self.replicate(at, None);
                self.write(writer, at);
                let second = if defect == Defect::NonmonotonicSend { writer } else { reader };
                let mut answer = self.begin(second, &[at]);
                self.log(at).swap(kept, answer.offset(0));
                self.world.partitions[at].truncate(answer.offset(0));
                answer.acknowledge(0, kept);
                self.end(answer, Outcome::Ok);
            }
            Defect::IntNonmonotonicSend => {
                let mut answer = self.begin(writer, &[at; 2]);
                let (first, second) = (answer.offset(0), answer.offset(1));
                self.log(at).swap(first, second);
                answer.acknowledge(0, second);
                answer.acknowledge(1, first);
                self.end(answer, Outcome::Ok);
            }
            Defect::CircularWrite => {
                let [mut one, mut two] = [writer, reader].map(|who| self.begin(who, &[at, other]));
                let (first, second) = (one.offset(1), two.offset(1));
                self.log(other).swap(first, second);
                one.acknowledge(1, second);
                two.acknowledge(1, first);
                self.end(one, Outcome::Ok);
                self.end(two, Outcome::Ok);
            }
            _ => {}
        }
    }

    /// The defects that only one consumer sees.
    fn misread(&mut self, defect: Defect, Site { writer, reader, at, .. }: Site) {
        match defect {
            Defect::ReorderOnRead
            | Defect::SkipInPoll
            | Defect::StaleRead
            | Defect::ReReadInPoll => {
                (0..3).for_each(|_| _ = self.write(writer, at));
                if defect == Defect::StaleRead {
                    self.read(writer, at, Outcome::Ok, |_| {});
                }
                self.read(reader, at, Outcome::Ok, |records| match defect {
                    Defect::ReorderOnRead => records.swap(1, 2),
                    Defect::ReReadInPoll => records.insert(1, records[1]),
                    _ => _ = records.remove(1),
                });
            }
            Defect::SkipBetweenPolls | Defect::NoRewind | Defect::ReReadBetweenPolls => {
                let mut position = self.write(writer, at);
                self.read(reader, at, Outcome::Ok, |_| {});
                if defect != Defect::ReReadBetweenPolls {
                    self.write(writer, at);
                    if defect == Defect::NoRewind {
                        self.read(reader, at, Outcome::Fail, |_| {});
                    }
                    position = self.write(writer, at);
                }
                self.world.clients[reader].positions.insert(at, Some(position));
                self.read(reader, at, Outcome::Ok, |_| {});
            }
            Defect::CorruptRecord => {
                self.write(writer, at);
                let mut answer =
                    Answer { completion: Completion::Corrupt, ..self.begin(reader, &[]) };
                self.poll_rest(&mut answer, at);
                self.end(answer, Outcome::Ok);
            }
            _ => {}
        }
    }

    /// A new process reads what nobody has read of these partitions.
    fn catch_up(&mut self, who: usize, partitions: &[usize]) {
        let (process, invoked) = (self.world.process(), self.world.next_row());
        self.world.replace(who, process);
        let done = self.world.assign(who, partitions, false);
        self.complete(who, invoked, done);
        for at in partitions.iter().copied() {
            self.world.partitions[at].high_watermark = self.log(at).len();
            let end = self.world.partitions[at].end(ReadCommitted);
            while self.world.clients[who].positions[&at] < Some(end) {
                let mut answer = self.begin(who, &[]);
                self.poll_some(&mut answer, at, self.options.records_per_poll.max(1) as usize);
                self.end(answer, Outcome::Ok);
            }
        }
    }

    fn log(&mut self, at: usize) -> &mut Vec<Option<Stored>> {
        &mut self.world.partitions[at].log
    }

    /// Gives all replicas one more offset.
    fn replicate(&mut self, at: usize, stored: Option<Stored>) {
        self.log(at).push(stored);
        self.world.partitions[at].high_watermark = self.log(at).len();
    }

    /// Invokes an operation, whose sends to these partitions are acknowledged.
    fn begin(&mut self, who: usize, partitions: &[usize]) -> Answer {
        let invoked = self.world.next_row();
        let shares = self.send(who, invoked, partitions, true);
        self.world.flights.pop();
        Answer { who, invoked, completion: Completion::Whole, shares }
    }

    /// Consumers get the records of this operation, however it ends.
    fn commit_early(&mut self, answer: &Answer) {
        self.end_transaction(answer.invoked, Outcome::Ok, &answer.shares);
    }

    fn poll_some(&mut self, answer: &mut Answer, at: usize, most: usize) {
        let records = self.world.fetch(answer.who, at, most);
        let consumer = self.world.clients[answer.who].consumer;
        answer.shares.push((at, Request::Poll(consumer, Vec::new(), records)));
    }

    fn poll_rest(&mut self, answer: &mut Answer, at: usize) {
        self.poll_some(answer, at, usize::MAX);
    }

    fn end(&mut self, Answer { who, invoked, completion, shares }: Answer, outcome: Outcome) {
        let call = Call { completion, ..Call::new(function(&shares)) };
        self.complete(who, invoked, (outcome, call, shares));
    }

    /// A whole send, and its offset.
    fn write(&mut self, who: usize, at: usize) -> usize {
        let answer = self.begin(who, &[at]);
        let offset = answer.offset(0);
        self.end(answer, Outcome::Ok);
        offset
    }

    /// A whole poll of all new records, with a change to its answer.
    fn read(
        &mut self,
        who: usize,
        at: usize,
        outcome: Outcome,
        change: impl FnOnce(&mut Vec<Record>),
    ) {
        let mut answer = self.begin(who, &[]);
        self.poll_rest(&mut answer, at);
        if let Request::Poll(_, _, records) = &mut answer.shares[0].1 {
            change(records);
        }
        self.end(answer, outcome);
    }
}
