//! Transactions as operations: their steps and their outcomes.

use crate::client::{Polled, Sending};
use crate::control::Destination;
use crate::outcome::Outcome;
use crate::payload;
use crate::plan::Workload;
use crate::session::{Session, SessionError};
use crate::transactions::{Class, TxnError};
use perjury_history::{F, Kind, Mop, OpError, Operation, Payload, Record, Scalar};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::time::Duration;

/// How long an abort or an offset commit is retried.
const STEP_LIMIT: Duration = Duration::from_secs(10);

/// The error codes of transactions that a workload aborts, or whose client it tears down.
const ABORTED: &str = "aborted";
const CRASHED: &str = "crashed";

/// One step of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Send this value to this partition of the transaction's topic.
    Send {
        /// The partition.
        partition: i32,
        /// The value, unique over the whole run.
        value: i64,
    },
    /// Poll.
    Poll,
    /// Do nothing for this long, like a paused client.
    Sleep(Duration),
}

/// How a transaction is meant to end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// It is committed.
    Commit,
    /// It is aborted on purpose.
    Abort,
    /// The client is torn down with the transaction open.
    Crash,
}

/// What a transaction consumed, and what it derived from that.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Consumed {
    /// The offset of the next record to read, by partition of the topic that the client reads.
    pub offsets: BTreeMap<i32, i64>,
    /// Input key and value, output key and value.
    pub derived: Vec<(String, Scalar, String, i64)>,
}

/// A transaction to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The topic that is sent to.
    pub topic: String,
    /// What is done, in order.
    pub steps: Vec<Step>,
    /// How it is meant to end.
    pub end: End,
    /// What it consumed before it began; its own polls are added.
    pub consumed: Consumed,
}

/// The outcome of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// It is committed.
    Committed,
    /// It is certain never to be committed; the process continues.
    Aborted,
    /// It is certain never to be committed, and the thread continues as a new process.
    Gone,
    /// The outcome is unknown, and the thread continues as a new process.
    Unknown,
}

/// Answers so far.
#[derive(Debug, Default)]
struct Answers {
    mops: Vec<Mop>,
    /// The first offset that was polled of each partition, and the one after the last.
    polled: BTreeMap<i32, (i64, i64)>,
    sent: Vec<(i32, Option<i64>)>,
    commit_at: Option<i64>,
    /// Whether the producer can continue.
    usable: bool,
    /// Whether its library can commit what it polled.
    commits_polls: bool,
}

/// The completion that a transaction gets.
type Verdict = (Kind, Option<OpError>);

/// The error of a transaction that was to be aborted. That the coordinator had ended it otherwise is what explains its records.
fn aborted(ended: Result<(), TxnError>) -> TxnError {
    let refusal = ended.err().filter(|error| OpError::from(error.clone()).says_transaction_ended());
    refusal.unwrap_or_else(|| TxnError::own(Class::Abortable, ABORTED, "on purpose"))
}

fn verdict(kind: Kind, trouble: TxnError) -> Verdict {
    (kind, Some(trouble.into()))
}

impl Session {
    /// Takes the transactional id over, as an operation, unless the present process has done so. Returns whether it has it now;
    /// if not, the thread is a new process.
    ///
    /// # Errors
    /// When an event cannot be recorded, or no new client can be made.
    pub async fn init_transactions(&mut self) -> Result<bool, SessionError> {
        if self.initialised {
            return Ok(true);
        }
        let id = self.role.transactional.as_ref().map(|t| t.id.as_str()).unwrap_or_default();
        let asked = self.draft(Kind::Invoke, Operation::InitTransactions.function(), Payload::None);
        let asked = asked.with("transactional_id", id);
        self.shared.recorder.record(asked.clone())?;
        self.stuck_sends.begin(&self.shared, &self.role, self.process, Destination::Transaction);
        match self.client.init_transactions(STEP_LIMIT).await {
            Ok(()) => {
                self.shared.recorder.record(asked.ended(Kind::Ok))?;
                self.initialised = true;
            }
            Err(error) => {
                self.last_error = Some(error.code.clone());
                self.shared.recorder.record(asked.ended(Kind::Info).with_error(error))?;
                self.retire().await?;
            }
        }
        let error = self.last_error.as_deref().filter(|_| !self.initialised);
        self.stuck_sends.ended(&self.shared, Destination::Transaction, error);
        Ok(self.initialised)
    }

    /// The same, if its producer is transactional. That aborts what an earlier process has left open.
    pub(crate) async fn take_id_over(&mut self) -> Result<bool, SessionError> {
        Ok(self.role.transactional.is_none() || self.init_transactions().await?)
    }

    /// Runs a transaction, as an operation. The process must have taken its transactional id over.
    ///
    /// # Errors
    /// When an event cannot be recorded, or no new client can be made.
    pub async fn transaction(&mut self, request: &Request) -> Result<Ended, SessionError> {
        let asked = request.steps.iter().filter_map(|step| asked(request, step)).collect();
        let invoked = self.draft(Kind::Invoke, F::Txn, Payload::Mops(asked));
        let extensions = self.extension_fields(request, &request.consumed.offsets);
        let invoked = extensions.into_iter().fold(invoked, |d, (name, value)| d.with(&name, value));
        self.shared.recorder.record(invoked)?;
        let commits_polls = self.shared.sends_offsets();
        let mut answers = Answers { usable: true, commits_polls, ..Answers::default() };
        self.stuck_sends.begin(&self.shared, &self.role, self.process, Destination::Transaction);
        let (kind, error) = self.attempt(request, &mut answers).await;
        self.last_error = error.as_ref().map(|error| error.code.clone());
        self.complete(request, &mut answers, kind, error)?;
        self.count(&answers, kind);
        let ended = self.recover(request, &answers, kind).await?;
        // A transaction that was meant to fail has made progress.
        let error = self.last_error.as_deref().filter(|code| ![ABORTED, CRASHED].contains(code));
        self.stuck_sends.ended(&self.shared, Destination::Transaction, error);
        Ok(ended)
    }

    /// The additional fields of an event of the transaction.
    fn extension_fields(
        &self,
        request: &Request,
        offsets: &BTreeMap<i32, i64>,
    ) -> Map<String, Value> {
        let mut fields = Map::new();
        if let Some(transactional) = &self.role.transactional {
            fields.insert("transactional_id".into(), json!(transactional.id));
            if !offsets.is_empty() {
                let keyed = offsets.iter().map(|(p, o)| (self.role.topic.key(*p), json!(o)));
                fields.insert("group".into(), json!(transactional.group));
                fields.insert("offsets".into(), Value::Object(keyed.collect()));
            }
        }
        // There a transaction has one record.
        if self.shared.plan.workload == Workload::Compacted
            && let Some(Step::Send { value, .. }) = request.steps.first()
        {
            fields.insert("record_key".into(), json!(payload::record_key(*value)));
            fields.extend(
                payload::deletes_own_key(*value).then(|| ("tombstone".into(), true.into())),
            );
        }
        if !request.consumed.derived.is_empty() {
            fields.insert("derived".into(), json!(request.consumed.derived));
        }
        fields
    }

    fn complete(
        &self,
        request: &Request,
        answers: &mut Answers,
        kind: Kind,
        error: Option<OpError>,
    ) -> Result<(), SessionError> {
        let not_reached = request.steps.iter().filter_map(|step| asked(request, step));
        let mut mops = std::mem::take(&mut answers.mops);
        mops.extend(not_reached.skip(mops.len()).collect::<Vec<_>>());
        let mut done = self.draft(kind, F::Txn, Payload::Mops(mops));
        for (name, value) in self.extension_fields(request, &answers.offsets(request)) {
            done = done.with(&name, value);
        }
        if let Some(at) = answers.commit_at {
            done = done.with("commit_at", at);
        }
        if self.client.pair.take_unanswered_end() {
            done = done.with("unanswered_end", true);
        }
        done.error = error;
        self.shared.recorder.record(done)?;
        Ok(())
    }

    fn count(&self, answers: &Answers, kind: Kind) {
        let ours = self.role.topic.topic == self.shared.plan.topic.topic;
        for (partition, offset) in &answers.sent {
            if kind == Kind::Ok && ours {
                self.shared.progress.acknowledged(*partition, [*offset]);
            } else if kind != Kind::Ok {
                self.shared.progress.not_acknowledged(kind);
            }
        }
    }

    /// Brings the process into the state that the next operation expects.
    async fn recover(
        &mut self,
        request: &Request,
        answers: &Answers,
        kind: Kind,
    ) -> Result<Ended, SessionError> {
        match kind {
            Kind::Ok => Ok(Ended::Committed),
            Kind::Info => {
                self.retire().await?;
                Ok(Ended::Unknown)
            }
            _ if answers.usable && request.end != End::Crash => {
                // What an aborted transaction polled was not consumed.
                let first = answers.polled.iter().map(|(p, (first, _))| (*p, *first)).collect();
                let starts: BTreeMap<i32, Option<i64>> =
                    (0..self.role.topic.partitions).map(|p| (p, self.recent(p))).collect();
                let start = |p: i32| starts.get(&p).copied().flatten();
                if answers.polled.is_empty() || self.client.rewind(&first, start).await.is_ok() {
                    return Ok(Ended::Aborted);
                }
                self.crash().await?;
                Ok(Ended::Gone)
            }
            _ => {
                self.crash().await?;
                Ok(Ended::Gone)
            }
        }
    }

    async fn attempt(&mut self, request: &Request, answers: &mut Answers) -> Verdict {
        if let Err(trouble) = self.client.begin_transaction().await {
            answers.usable = false;
            return verdict(Kind::Fail, trouble);
        }
        if let Err(trouble) = self.work(request, answers).await {
            answers.usable = trouble.class != Class::Fatal
                && self.client.abort_transaction(STEP_LIMIT).await.is_ok();
            return verdict(Kind::Fail, trouble);
        }
        match request.end {
            End::Crash => {
                answers.usable = false;
                verdict(Kind::Fail, TxnError::own(Class::Fatal, CRASHED, "torn down on purpose"))
            }
            End::Abort => {
                let ended = self.client.abort_transaction(STEP_LIMIT).await;
                answers.usable = ended.is_ok();
                verdict(Kind::Fail, aborted(ended))
            }
            End::Commit => {
                answers.commit_at = Some(self.shared.recorder.now());
                let limit = Duration::from_millis(self.shared.plan.transaction_timeout_ms);
                match self.client.commit_transaction(limit).await {
                    Ok(()) => (Kind::Ok, None),
                    Err(trouble) => verdict(Kind::Info, trouble),
                }
            }
        }
    }

    /// Everything between begin and commit.
    async fn work(&mut self, request: &Request, answers: &mut Answers) -> Result<(), TxnError> {
        let mut under_way = Vec::new();
        for step in &request.steps {
            if !matches!(step, Step::Send { .. }) {
                answers.wait_for(request, &mut under_way).await?;
            }
            match step {
                Step::Sleep(time) => tokio::time::sleep(*time).await,
                Step::Send { partition, value } => {
                    let record = (*partition, *value);
                    let to = (request.topic.as_str(), *partition);
                    under_way.push((
                        record,
                        self.client.enqueue(
                            self.process,
                            to,
                            &[*value],
                            payload::deletes_own_key(*value),
                        ),
                    ));
                    if !self.pipelines {
                        answers.wait_for(request, &mut under_way).await?;
                    }
                }
                Step::Poll => {
                    let wait = Duration::from_millis(self.shared.plan.client.poll_ms);
                    let most = self.shared.plan.client.poll_records_max;
                    let polled = self.client.poll(wait, most).await;
                    let lost = polled.lost.clone();
                    answers.poll(polled, self);
                    if let Some(error) = lost {
                        return Err(TxnError::own(Class::Fatal, &error.code, error.message));
                    }
                }
            }
        }
        answers.wait_for(request, &mut under_way).await?;
        let offsets = answers.offsets(request);
        if offsets.is_empty() {
            return Ok(());
        }
        self.client.send_offsets(&offsets, STEP_LIMIT).await
    }
}

impl Answers {
    /// Waits for the enqueued records.
    async fn wait_for(
        &mut self,
        request: &Request,
        under_way: &mut Vec<((i32, i64), Sending)>,
    ) -> Result<(), TxnError> {
        for ((partition, value), sending) in under_way.drain(..) {
            for (answer, ()) in sending.answers(|| ()).await {
                let offset = answer.map_err(|outcome| refused(*outcome))?;
                self.sent.push((partition, offset));
                self.mops.push(send(request, partition, value, Some(offset)));
            }
        }
        Ok(())
    }

    fn poll(&mut self, mut polled: Polled, session: &Session) {
        let records = std::mem::take(&mut polled.records);
        for (partition, records) in &records {
            let offset = |record: Option<&Record>| record.and_then(|r| r.offset);
            if let (Some(first), Some(last)) = (offset(records.first()), offset(records.last())) {
                let range = self.polled.entry(*partition).or_insert((first, last + 1));
                *range = (first.min(range.0), last + 1);
            }
        }
        self.mops.push(Mop::Poll(Some(session.keyed(records))));
    }

    /// What the transaction commits as consumed.
    fn offsets(&self, request: &Request) -> BTreeMap<i32, i64> {
        let mut offsets = request.consumed.offsets.clone();
        offsets.extend(
            self.polled
                .iter()
                .filter(|_| self.commits_polls)
                .map(|(partition, (_, next))| (*partition, *next)),
        );
        offsets
    }
}

/// The mop as invoked, if the step has one.
fn asked(request: &Request, step: &Step) -> Option<Mop> {
    match step {
        Step::Send { partition, value } => Some(send(request, *partition, *value, None)),
        Step::Poll => Some(Mop::Poll(None)),
        Step::Sleep(_) => None,
    }
}

fn send(request: &Request, partition: i32, value: i64, offset: Option<Option<i64>>) -> Mop {
    let key = Scalar::from(format!("{}-{partition}", request.topic));
    Mop::Send { key, value: value.into(), offset }
}

fn refused(outcome: Outcome) -> TxnError {
    // The transaction must be aborted whether the record is in the log or not.
    TxnError::own(Class::Abortable, &outcome.code, outcome.reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abort_that_found_its_transaction_ended_says_so() {
        let code = |code| aborted(Err(TxnError::own(Class::Fatal, code, ""))).code;
        assert_eq!(code("INVALID_TXN_STATE"), "INVALID_TXN_STATE");
        assert_eq!([code("_TIMED_OUT"), aborted(Ok(())).code], ["aborted", "aborted"]);
    }
}
