//! Why a trial lost, repeated or reordered records, as far as its requests prove it, and what to change.

mod restarts;

use crate::entry::{Input, Part, Promise, Source, Strike};
use crate::expected::Expected;
use crate::outcome::{Harm, Outcome};
use crate::point::{Action, Failure};
use crate::trial::{Exchange, Trial};
use crate::wire::{Wire, is_plain};
use perjury_history::wire::{Api, Request};
use perjury_report::catalogue::causes;

/// A proved cause.
pub(crate) struct Cause {
    pub(crate) name: &'static str,
    pub(crate) why: String,
    pub(crate) remedy: &'static str,
}

fn cause(cause: &causes::Cause, why: String, remedy: &'static str) -> Option<Cause> {
    Some(Cause { name: cause.name, why, remedy })
}

/// A damaged trial, with what the others show.
pub(crate) struct Case<'t> {
    pub(crate) wire: Wire<'t>,
    pub(crate) outcome: &'t Outcome,
    pub(crate) expected: &'t Expected,
    pub(crate) rehearsal: &'t Trial,
    /// A trial in which a commit was delayed while the process went on.
    pub(crate) delayed: Option<&'t Trial>,
    /// Whether it never commits, and yet has resumed within its input.
    pub(crate) has_own_position: bool,
    /// The first damaged record.
    pub(crate) record: &'t Input,
}

impl<'t> Case<'t> {
    /// The cause of its damage. Of a wrong result, requests show only a failure that was passed over.
    pub(crate) fn cause(&self, harm: Harm) -> Option<Cause> {
        match harm {
            Harm::Aborted => cause(
                causes::READS_ABORTED_INPUT,
                "Its consumer delivered records of aborted transactions.".into(),
                "Read the input with isolation.level=read_committed.",
            ),
            Harm::Reordered => self.of_order(),
            _ if self.wire.trial.point.is_none() => None,
            Harm::Lost => self.of_loss(),
            Harm::Repeated => self.of_repetition(),
            Harm::State | Harm::Altered => {
                self.ignored_failure().filter(|_| self.has_passed_failure())
            }
            Harm::Stalled => self.of_stall(),
        }
    }

    fn rehearsed(&self) -> Wire<'t> {
        Wire { trial: self.rehearsal, ..self.wire }
    }

    /// Whether the fault was a retriable failure of a write, and nothing more.
    fn is_failed_write(&self) -> bool {
        let trial = self.wire.trial;
        let is_once = trial.failure().is_some_and(|failure| !failure.lasts());
        is_once && matches!(self.api(), Some(Api::Produce(_))) && trial.exits.is_empty()
    }

    fn api(&self) -> Option<&'t Api> {
        self.wire.trial.point.as_ref()?.api()
    }

    /// Where the first process after the first fault began to read the record's partition.
    pub(crate) fn resumption(&self) -> Option<(&'t Exchange, i64)> {
        let (struck, process, _) = self.wire.trial.strikes.first()?;
        let mut starts = self.wire.trial.starts(&self.record.partition);
        starts.find(|(fetch, _)| fetch.at > *struck && fetch.process != *process)
    }

    /// The accepted commit that passes the record, with its offset; not that of a process that started beyond the record.
    pub(crate) fn passing_commit(&self) -> Option<(&'t Exchange, i64)> {
        let Input { partition, offset, .. } = self.record;
        let beyond = self.wire.trial.starts(partition).find(|(_, start)| start > offset);
        let earlier = |commit: &&Exchange| beyond.is_none_or(|(fetch, _)| commit.at < fetch.at);
        let accepted = self.wire.commits().filter(earlier).filter(|commit| commit.is_ok());
        let mut all = accepted.filter_map(|one| Some((one, *one.commits()?.get(partition)?)));
        let first = all.find(|(_, committed)| committed > offset)?;
        // Of a process that was replaced, the last counts: its successor resumes there.
        Some(
            all.filter(|(one, _)| beyond.is_some() && one.process == first.0.process)
                .last()
                .unwrap_or(first),
        )
    }

    /// " Killed, it resumed at 30."
    pub(crate) fn resumed(&self) -> String {
        let Some((_, start)) = self.resumption() else { return String::new() };
        let has = |wanted| self.wire.trial.strikes.iter().any(|(.., strike)| *strike == wanted);
        match self.wire.trial.action() {
            Some(Action::Zombie | Action::Rebalance) => {
                format!(" Another instance took over at {start}.")
            }
            _ if has(Strike::Kill) => format!(" Killed at that moment, it resumed at {start}."),
            _ => format!(" Started again, it resumed at {start}."),
        }
    }

    /// What transactions that cover only a part explain: a loss as well as a repetition.
    fn outside(&self) -> Option<Cause> {
        if let Some(topic) = self.rehearsed().output_outside() {
            let why = format!(
                "It uses transactions, but wrote to {topic} outside them, so its output and its offsets do not take effect together.{}",
                self.resumed()
            );
            let remedy = "Send the output with the transactional producer, inside the transaction that commits the offsets.";
            return cause(causes::OUTPUT_OUTSIDE_TRANSACTION, why, remedy);
        }
        self.rehearsed().has_offsets_outside().then(|| Cause {
            name: causes::OFFSETS_OUTSIDE_TRANSACTION.name,
            why: format!(
                "It commits its offsets outside the transaction that holds its output, so one took effect without the other.{}",
                self.resumed()
            ),
            remedy: "Commit the offsets with sendOffsetsToTransaction, and in no other way.",
        })
    }

    /// Whether the output that a commit vouches for comes while that commit is kept waiting. Then it was on its way already. On the wire,
    /// nothing else tells an unflushed producer from work that begins after the commit.
    fn has_output_under_way(&self) -> Option<bool> {
        let wire = Wire { trial: self.delayed?, ..self.wire };
        let (_, process, _) = wire.trial.strikes.first()?;
        let vouching = wire.vouching(self.expected);
        let (_, vouched) =
            vouching.iter().find(|(one, _)| one.process == *process && one.answer.is_none())?;
        let own = wire.writes().filter(|write| write.exchange.process == *process);
        Some(own.fold(0, |all: u64, write| all.saturating_add(write.records)) >= *vouched)
    }

    /// Whether its commits are ahead of its output even without a fault. That explains a loss at any point.
    fn commits_ahead(&self) -> bool {
        self.rehearsed().commit_ahead(self.expected).is_some()
    }

    fn of_loss(&self) -> Option<Cause> {
        if self.wire.writes().any(|write| write.acks == 0) {
            let why = "It writes with acks=0, so it cannot know that its output never arrived.";
            return cause(
                causes::OUTPUT_NOT_ACKNOWLEDGED,
                format!("{why}{}", self.resumed()),
                "Set acks=all.",
            );
        }
        if let Some(cause) = self.beyond_end().or_else(|| self.of_restart_in_failure()) {
            return Some(cause);
        }
        let (_, struck, _) = self.wire.trial.strikes.first()?;
        let is_other =
            |(_, process, strike): &(_, u32, Strike)| process != struck && *strike != Strike::Heal;
        match (self.passing_commit(), self.resumption()) {
            (Some((commit, offset)), _) if commit.process == *struck => {
                let ignored = self
                    .ignored_failure()
                    .filter(|_| self.is_failed_write() || !self.commits_ahead());
                self.outside().or(ignored).or_else(|| self.early_commit(commit, offset))
            }
            // Of several faults, any may have done it.
            _ if self.wire.trial.strikes.iter().any(is_other) => None,
            (Some((commit, _)), _) if commit.process < *struck => None,
            (_, None)
                if self.wire.trial.failure().is_some() && self.wire.trial.action().is_some() =>
            {
                self.forgotten()
            }
            (_, Some((_, start))) => self.of_successor(start),
            (_, None) => self.ignored_failure().or_else(|| self.forgotten()),
        }
    }

    /// Whether it gave up a held call before the commit. That commit then shows no work that was still to come.
    fn has_timed_out(&self) -> bool {
        let trial = self.wire.trial;
        let is_held =
            trial.action() == Some(Action::Hold) && matches!(self.api(), Some(Api::Call(_)));
        let Some((commit, _)) = self.passing_commit().filter(|_| is_held) else { return false };
        let mut calls =
            trial.exchanges.iter().filter(|one| matches!(one.request, Request::Call { .. }));
        calls.any(|call| call.answer.is_some_and(|(at, is_ok)| !is_ok && at < commit.at))
    }

    /// The struck process went past a record whose write or call had failed.
    fn ignored_failure(&self) -> Option<Cause> {
        let trial = self.wire.trial;
        let has_failed = trial.failure().is_some() || self.has_timed_out();
        let point = trial.point.as_ref().filter(|_| has_failed)?;
        let has_aborted =
            trial.requests().any(|request| *request == Request::EndTxn { commit: false });
        let is_http =
            self.failing().any(|one| matches!(one.request, Request::Call { http: true, .. }));
        let status = point.failure.and_then(Failure::status).filter(|_| is_http);
        let how = status.map(|status| format!(" with status {status}")).unwrap_or_default();
        match point.api()? {
            _ if !trial.exits.is_empty() && self.passing_commit().is_none() => None,
            Api::Produce(_) if has_aborted => cause(
                causes::ABORT_WITHOUT_REWIND,
                "It aborted a transaction, and then committed later offsets without processing its records again.".into(),
                "After an abort, seek to the committed offsets, or end the process.",
            ),
            Api::Produce(topic) => cause(
                causes::FAILED_WRITE_IGNORED,
                format!("A write to {topic} failed. The application moved past these records all the same."),
                "Do not move past a record whose send has failed: send it again, or end the process.",
            ),
            Api::Call(service) => cause(
                causes::FAILED_CALL_IGNORED,
                format!("A call to {service} failed{how}. The application moved past these records all the same."),
                "Do not move past a record whose call has failed: retry until it succeeds, or end the process without a commit.",
            ),
            _ => None,
        }
    }

    /// An application that a command feeds has no offsets to go back to.
    fn forgotten(&self) -> Option<Cause> {
        let is_proved = self.wire.app.inputs.is_empty()
            && self.wire.writes().any(|write| !write.exchange.is_ok());
        is_proved.then(|| Cause {
            name: causes::FORGOTTEN_BEFORE_ACKNOWLEDGED.name,
            why: "It ended before Kafka had acknowledged its writes, and its successor did not send these records.".into(),
            remedy: "Keep each record in durable storage until Kafka has acknowledged it.",
        })
    }

    /// No commit of the struck process passes the record, and the next one began at `start`.
    fn of_successor(&self, start: i64) -> Option<Cause> {
        let (trial, Input { id, partition, offset, .. }) = (self.wire.trial, self.record);
        if start > *offset {
            let why = format!(
                "It had not committed these records, yet after the restart it began at offset {start} of {partition}."
            );
            let remedy = match self.rehearsed().commits().next() {
                Some(_) => {
                    "Begin at the committed offset, and at the earliest if there is none (auto.offset.reset=earliest)."
                }
                None => {
                    "Store the position in the same transaction as the effects, and begin at the earliest offset without one."
                }
            };
            return cause(causes::RESUMED_BEYOND_COMMIT, why, remedy);
        }
        let is_passed =
            |one: &&Input| trial.starts(&one.partition).any(|(_, start)| start > one.offset);
        if let Some(one) = trial
            .others
            .iter()
            .filter(|one| one.id == *id && one.part == Part::Waiting)
            .find(is_passed)
        {
            let why = format!(
                "It had moved past offset {} of {}, which still waited for its match. Its successor read only the match.",
                one.offset, one.partition
            );
            return cause(
                causes::JOIN_STATE_LOST,
                why,
                "Store the records that wait for a match before you commit their offsets.",
            );
        }
        let why = format!(
            "It resumed at offset {start}, so no commit lost these records. It read them again, and skipped them."
        );
        cause(
            causes::READ_AGAIN_AND_SKIPPED,
            why,
            "Mark a record as done only together with its effect, or after it, and let a mark that only reserves it expire.",
        )
    }

    fn early_commit(&self, commit: &Exchange, offset: i64) -> Option<Cause> {
        let resumed = self.resumed();
        if self.wire.trial.struck(Strike::Term).is_some_and(|at| at < commit.at)
            && !self.commits_ahead()
        {
            let why = format!(
                "While it shut down, it committed offset {offset} for records that it had not finished.{resumed}"
            );
            let remedy = "Finish the records that you have polled, and flush the producer before you close the consumer.";
            return cause(causes::COMMIT_ON_SHUTDOWN, why, remedy);
        }
        if is_plain(commit) && self.wire.app.outputs().next().is_some() {
            let why = format!(
                "It committed offset {offset} before the output for the earlier offsets was acknowledged.{resumed}"
            );
            match self.has_output_under_way() {
                Some(true) => {
                    let remedy =
                        "Flush the producer before you commit. Check the result of every send too.";
                    return cause(causes::COMMIT_BEFORE_FLUSH, why, remedy);
                }
                None => {
                    let remedy = "Commit only after you have processed the records and flushed the producer.";
                    return cause(causes::COMMIT_BEFORE_OUTPUT, why, remedy);
                }
                Some(false) => {}
            }
        }
        let why =
            format!("It committed offset {offset} before it had processed these records.{resumed}");
        let remedy = "Commit after the work, and only the offsets of records that are done.";
        cause(causes::COMMIT_BEFORE_WORK, why, remedy)
    }

    fn retry(&self, what: &str) -> Option<Cause> {
        let is_proved = self.is_failed_write() && self.wire.writes().any(|write| !write.idempotent);
        is_proved.then(|| Cause {
            name: causes::PRODUCER_NOT_IDEMPOTENT.name,
            why: format!("Its producer is not idempotent, and {what}."),
            remedy: "Set enable.idempotence=true.",
        })
    }

    fn of_repetition(&self) -> Option<Cause> {
        let app = self.wire.app;
        if let Some(cause) = self.retry("retried a write that had arrived") {
            return Some(cause);
        }
        if let (Some(Failure::Cut), Some(Api::Call(service))) =
            (self.wire.trial.failure(), self.api())
            && self.resumption().is_none()
        {
            let why = format!(
                "The answer to a call to {service} was lost. It went on, and the effect happened again."
            );
            return cause(
                causes::EFFECT_NOT_IDEMPOTENT,
                why,
                "Make the effect idempotent, for example with a unique key.",
            );
        }
        // All other causes need a process that read the record once more: from the input, or from a topic on its way.
        let mut starts = self.wire.trial.starts(&self.record.partition).skip(1);
        let is_read_again = starts.any(|(_, start)| start <= self.record.offset);
        let has_detour = self.wire.has_inner_topics() && self.resumption().is_some();
        if !is_read_again && !has_detour {
            return None;
        }
        let resumed = if is_read_again { self.resumed() } else { String::new() };
        let source = app.effects.get(self.expected.exceeded(&self.outcome.got, self.record.id)?)?;
        if self.rehearsed().commits_last_offset() {
            let why = format!(
                "It commits the offset of the last record that it processed, and not that of the next.{resumed}"
            );
            return cause(
                causes::LAST_OFFSET_COMMITTED,
                why,
                "Commit the record's offset plus one.",
            );
        }
        if !app.promises(Promise::AtLeastOnce) {
            let why =
                format!("It processed these records before their offsets were committed.{resumed}");
            let remedy = "Commit the offsets, wait for the response, and only then do the work.";
            return cause(causes::WORK_BEFORE_COMMIT, why, remedy);
        }
        if self.has_own_position {
            let why = format!(
                "It keeps its position outside Kafka. It had stored these effects, but not the position after them.{resumed}"
            );
            return cause(
                causes::POSITION_OUTSIDE_TRANSACTION,
                why,
                "Store the position in the same transaction as the effects.",
            );
        }
        if !matches!(source, Source::Topic(_)) {
            let why = format!(
                "It had written these effects, but not committed their offsets.{resumed} Doing the work again repeated them."
            );
            let remedy = "Make the effect idempotent, for example with a unique key, or store the offsets in the same transaction as the effect.";
            return cause(causes::EFFECT_NOT_IDEMPOTENT, why, remedy);
        }
        self.outside().or_else(|| {
            self.wire.writes().any(|write| !write.transactional).then(|| Cause {
                name: causes::NO_TRANSACTION.name,
                why: format!("It had written this output without a transaction, and not yet committed the offsets.{resumed}"),
                remedy: "Write the output and commit the offsets in one transaction.",
            })
        })
    }

    fn of_order(&self) -> Option<Cause> {
        if self.wire.trial.point.is_some() {
            return self.retry("a later write overtook one that it retried");
        }
        let why = "It does not keep the order of a key's records even without a fault.";
        let remedy =
            "Process the records of one key one after the other, for example in one thread.";
        cause(causes::UNORDERED_WORK, why.into(), remedy)
    }
}
