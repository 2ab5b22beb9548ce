//! Why a trial lost, repeated or reordered records, as far as its requests prove it, and what to change.

use crate::entry::{Input, Promise, Source, Strike};
use crate::outcome::{Expected, Outcome};
use crate::point::{Action, Point};
use crate::trial::{Exchange, Trial};
use crate::wire::{Wire, is_plain};
use perjury_history::wire::{Api, Moment};

/// A proved cause. Its name has an entry in the catalogue's briefs.
pub(crate) struct Cause {
    pub(crate) name: &'static str,
    pub(crate) why: String,
    pub(crate) remedy: &'static str,
}

fn cause(name: &'static str, why: String, remedy: &'static str) -> Option<Cause> {
    Some(Cause { name, why, remedy })
}

/// A damaged trial, with what the others show.
pub(crate) struct Case<'t> {
    pub(crate) wire: Wire<'t>,
    pub(crate) outcome: &'t Outcome,
    pub(crate) expected: &'t Expected,
    pub(crate) rehearsal: &'t Trial,
    /// A trial in which a commit was delayed while the process went on.
    pub(crate) delayed: Option<&'t Trial>,
    /// The first damaged record.
    pub(crate) record: &'t Input,
}

impl<'t> Case<'t> {
    fn action(&self) -> Option<Action> {
        self.wire.trial.point.as_ref()?.action()
    }

    fn rehearsed(&self) -> Wire<'t> {
        Wire { trial: self.rehearsal, ..self.wire }
    }

    /// Whether the fault was a retriable failure of a write, and nothing more.
    fn is_failed_write(&self) -> bool {
        let Some(Point::At(action, Moment { api, .. })) = &self.wire.trial.point else {
            return false;
        };
        let has_lived = self.wire.trial.exits.is_empty();
        matches!((action, api), (Action::Refuse | Action::Cut, Api::Produce(_))) && has_lived
    }

    /// Where the first process after the first fault began to read the record's partition.
    pub(crate) fn resumption(&self) -> Option<(&'t Exchange, i64)> {
        let (struck, life, _) = self.wire.trial.strikes.first()?;
        let mut starts = self.wire.trial.starts(&self.record.partition);
        starts.find(|(fetch, _)| fetch.at > *struck && fetch.life != *life)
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
            all.filter(|(one, _)| beyond.is_some() && one.life == first.0.life)
                .last()
                .unwrap_or(first),
        )
    }

    /// " Killed, it resumed at 30."
    fn resumed(&self) -> String {
        let Some((_, start)) = self.resumption() else { return String::new() };
        let has = |wanted| self.wire.trial.strikes.iter().any(|(.., strike)| *strike == wanted);
        match self.action() {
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
            return cause("output-outside-transaction", why, remedy);
        }
        self.rehearsed().has_offsets_outside().then(|| Cause {
            name: "offsets-outside-transaction",
            why: format!(
                "It commits its offsets outside the transaction that holds its output, so one took effect without the other.{}",
                self.resumed()
            ),
            remedy: "Commit the offsets with sendOffsetsToTransaction, and set enable.auto.commit=false.",
        })
    }

    /// Whether the output that a commit vouches for comes while that commit is kept waiting. Then it was on its way already. On the wire,
    /// nothing else tells an unflushed producer from work that begins after the commit.
    fn has_output_under_way(&self) -> Option<bool> {
        let wire = Wire { trial: self.delayed?, ..self.wire };
        let (_, life, _) = wire.trial.strikes.first()?;
        let vouching = wire.vouching(self.expected);
        let (_, vouched) =
            vouching.iter().find(|(one, _)| one.life == *life && one.answer.is_none())?;
        let own = wire.writes().filter(|write| write.exchange.life == *life);
        Some(own.fold(0, |all: u64, write| all.saturating_add(write.records)) >= *vouched)
    }

    pub(crate) fn of_loss(&self) -> Option<Cause> {
        let resumed = self.resumed();
        if self.wire.writes().any(|write| write.acks == 0) {
            let why = "It writes with acks=0, so it cannot know that its output never arrived.";
            let remedy = "Set acks=all, and flush the producer before you commit.";
            return cause("output-not-acknowledged", format!("{why}{resumed}"), remedy);
        }
        if self.is_failed_write() {
            let why = "A write failed with a retriable error. The application did not write it again, and went on.";
            let remedy =
                "Let the producer retry, and check the result of every send before you commit.";
            return cause("failed-write-ignored", why.into(), remedy);
        }
        let Some((commit, offset)) = self.passing_commit() else {
            let (_, start) = self.resumption().filter(|(_, start)| *start > self.record.offset)?;
            let why = format!(
                "It had not committed these records, yet after the restart it began at offset {start} of {}.",
                self.record.partition
            );
            let remedy = "Set auto.offset.reset=earliest. If it keeps its position elsewhere, store that together with the effects.";
            return cause("resumed-beyond-commit", why, remedy);
        };
        self.outside().or_else(|| self.early_commit(commit, offset))
    }

    fn early_commit(&self, commit: &Exchange, offset: i64) -> Option<Cause> {
        let (resumed, mut strikes) = (self.resumed(), self.wire.trial.strikes.iter());
        if strikes.any(|(at, _, strike)| *strike == Strike::Term && *at < commit.at) {
            let why = format!(
                "While it shut down, it committed offset {offset} for records that it had not finished.{resumed}"
            );
            let remedy =
                "Finish the records in hand and flush the producer before you close the consumer.";
            return cause("commit-on-shutdown", why, remedy);
        }
        if is_plain(commit) && self.wire.app.outputs().next().is_some() {
            let why = format!(
                "It committed offset {offset} before the output for the earlier offsets was acknowledged.{resumed}"
            );
            match self.has_output_under_way() {
                Some(true) => {
                    let remedy = "Flush the producer before you commit. An automatic commit does not wait for it: set enable.auto.commit=false.";
                    return cause("commit-before-flush", why, remedy);
                }
                None => {
                    let remedy = "Commit only after you have processed the records and flushed the producer.";
                    return cause("commit-before-output", why, remedy);
                }
                Some(false) => {}
            }
        }
        let why =
            format!("It committed offset {offset} before it had processed these records.{resumed}");
        let remedy = "Commit after the work, and only the offsets of records that are done. Set enable.auto.commit=false.";
        cause("commit-before-work", why, remedy)
    }

    fn retry(&self, what: &str) -> Option<Cause> {
        let is_proved = self.is_failed_write() && self.wire.writes().any(|write| !write.idempotent);
        is_proved.then(|| Cause {
            name: "producer-not-idempotent",
            why: format!("Its producer is not idempotent, and {what}."),
            remedy: "Set enable.idempotence=true.",
        })
    }

    pub(crate) fn of_repetition(&self) -> Option<Cause> {
        let app = self.wire.app;
        if let Some(cause) = self.retry("retried a write that had arrived") {
            return Some(cause);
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
            return cause("last-offset-committed", why, "Commit the record's offset plus one.");
        }
        if !app.promises(Promise::AtLeastOnce) {
            let why =
                format!("It processed these records before their offsets were committed.{resumed}");
            let remedy = "Commit the offsets, wait for the answer, and only then do the work.";
            return cause("work-before-commit", why, remedy);
        }
        if !matches!(source, Source::Topic(_)) {
            let why = format!(
                "It had written these effects, but not committed their offsets.{resumed} Doing the work again repeated them."
            );
            let remedy = "Make the effect idempotent, for example with a unique key, or store the offsets in the same transaction as the effect.";
            return cause("effect-not-idempotent", why, remedy);
        }
        self.outside().or_else(|| {
            self.wire.writes().any(|write| !write.transactional).then(|| Cause {
                name: "no-transaction",
                why: format!("It had written this output without a transaction, and not yet committed the offsets.{resumed}"),
                remedy: "Write the output and commit the offsets in one transaction.",
            })
        })
    }

    pub(crate) fn of_order(&self) -> Option<Cause> {
        if self.wire.trial.point.is_some() {
            return self.retry("a later write overtook one that it retried");
        }
        let why = "It does not keep the order of a key's records even without a fault.";
        let remedy =
            "Process the records of one key one after the other, for example in one thread.";
        cause("unordered-work", why.into(), remedy)
    }
}
