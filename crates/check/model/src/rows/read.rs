//! Reads a history, and above all the rows that are not from clients.

use super::errors::leaves_open;
use super::foreign::{foreign_fault, nature, unclean_election};
use super::operation::Op;
use super::recorder::Recorder;
use super::recording::{Recording, is_client};
use super::timeline::{Described, FaultTimeline, FinalRead};
use crate::brokers::builder::{Builder, Recorded};
use crate::options::Options;
use perjury_history::note::{FinalReads, Observation, RunNote, RunPhase};
use perjury_history::witness::Testimony;
use perjury_history::{Claim, Claims, History, Kind, MopRef, Note, Process};
use serde_json::Value;

/// Reads a history: its operations and claims, and what nemesis and cluster say.
pub fn read<'h>(history: &'h History, options: &Options) -> (Recording<'h>, FaultTimeline) {
    let claims = Claims::of(&history.header).assuming(&options.assumed);
    let (mut recording, mut builder) = (Recording::new(history, claims), Builder::default());
    let mut around = FaultTimeline::read(&recording, &mut builder);
    recording.withdraw_refuted(&around);
    around.finish(&recording, builder);
    (recording, around)
}

impl FaultTimeline {
    /// Reads the rows of nemesis and cluster, and passes those that the model needs to its builder.
    fn read(history: &Recording<'_>, builder: &mut Builder) -> Self {
        let mut all = FaultTimeline {
            end: history.latest(),
            is_watch: history.is_watch(),
            ..FaultTimeline::default()
        };
        all.note_first_uses(history);
        for i in history.other_rows() {
            let time = history.time(i);
            let outcome = (history.kind(i), history.error(i));
            // A completion need not repeat the invocation's value.
            let value = history.json(i).or_else(|| history.json(history.pair(i)?));
            all.administered(i, history.op(i), outcome, value);
            let answer = history.json(i).filter(|_| history.op(i) == Op::ListOffsets);
            for (key, answer) in answer.and_then(Value::as_object).into_iter().flatten() {
                if let Some(epoch) = answer.get("leader_epoch").and_then(Value::as_i64) {
                    builder.answered_epoch(i, time, key, epoch);
                }
            }
            match history.note(i) {
                Some(Note::Fault(note)) => {
                    let nature = nature(history, i, &note.f);
                    builder.fault(i, time, note, nature);
                }
                Some(Note::Run(note)) => all.run(i, time, note, builder),
                Some(Note::Cluster(note)) => {
                    builder.cluster(i, time, &note);
                    all.cluster(i, note.seen);
                }
                None if history.process(i) == Some(Process::Nemesis) => {
                    builder.foreign_fault(foreign_fault(history, i, value));
                    unclean_election(history, i, value)
                        .into_iter()
                        .for_each(|one| builder.unclean_election(one));
                    all.administered_by_nemesis(i, history.op(i));
                }
                None if is_client(history, i) => all.altered(history, i, value, builder),
                None => match Testimony::at(history.history, i) {
                    Some(Testimony::StoredLog(log)) => builder.stored_log(i, log),
                    Some(Testimony::LateEnds { requests, version }) => {
                        all.end_txn_version = all.end_txn_version.max(version);
                        builder.late_ends(requests);
                    }
                    other => all.witnessed.see(i, other),
                },
            }
        }
        // Its records are told by their values from those of its successor.
        if let Some(lost) = &all.watched.lost_topic {
            all.recreated.remove(&lost.topic);
        }
        let is_asked = !(all.deleted.is_empty() && all.successors.is_empty());
        for row in history.client_ops(|op| is_asked && op.writes(), |kind| kind == Kind::Ok) {
            for mop in history.mops(row) {
                if let MopRef::Send { key, .. } = mop {
                    all.written(history.key(key), history.pair(row).unwrap_or(row));
                }
            }
        }
        all
    }

    /// Completes the model. The history's claims have to be settled by now.
    fn finish(&mut self, history: &Recording<'_>, builder: Builder) {
        let has_all_faults = history.claims.has(Claim::AllFaults);
        let watches_leaders = has_all_faults || history.recorder == Recorder::Perjury;
        self.cluster = builder.finish(Recorded { watches_leaders, has_all_faults });
        self.judge_responses();
    }

    /// Notes what another tool's nemesis did as an administrator.
    fn administered_by_nemesis(&mut self, row: usize, op: Op) {
        if matches!(op, Op::DeleteRecords | Op::DeleteGroups | Op::RemoveOffsets | Op::OtherRemoval)
        {
            self.unfollowed.get_or_insert(row);
        }
    }

    fn cluster(&mut self, row: usize, seen: Observation) {
        match seen {
            Observation::Formation { ms } => self.formation_ms = Some(ms),
            Observation::Settings { topic, values } => {
                self.described.push(Described { row, topic, values });
            }
            Observation::Beginnings { offsets } => self.beginnings.push((row, offsets)),
            Observation::TopicRecreated { topic, id } => self.got_new_id(topic, id),
            Observation::Recovery(recovery) => self.recoveries.push((row, recovery)),
            Observation::RemoteOffsets(remote) => self.remote = remote,
            other => self.watched.see(row, other),
        }
    }

    /// Notes what a client did that changes the promises: an unclean election, or a removal in an unknown form.
    fn altered(
        &mut self,
        history: &Recording<'_>,
        row: usize,
        value: Option<&Value>,
        builder: &mut Builder,
    ) {
        let (op, kind, error) = (history.op(row), history.kind(row), history.error(row));
        let may_be_done = kind != Kind::Fail || error.is_some_and(leaves_open);
        if !(kind.is_completion() && may_be_done) {
            return;
        }
        unclean_election(history, row, value)
            .into_iter()
            .for_each(|one| builder.unclean_election(one));
        let has_offsets =
            value.is_some_and(|value| value.is_object() && !value["topic"].is_string());
        if op == Op::OtherRemoval || (op == Op::DeleteRecords && !has_offsets) {
            self.unfollowed.get_or_insert(row);
        }
    }

    fn run(&mut self, i: usize, time: Option<i64>, note: RunNote, builder: &mut Builder) {
        let or_unknown = |why: Option<String>| why.unwrap_or("no reason was recorded".into());
        match note {
            RunNote::RecorderError { message } => {
                self.recorder_errors.push((i, or_unknown(message)));
            }
            RunNote::Interrupted { reason } => {
                self.interrupted = Some(or_unknown(reason));
                builder.set_running(false);
            }
            RunNote::FinalReads(FinalReads::Begin) => {
                // A watch reads again and again. What an earlier read found to be gone stays so, even if this one fails.
                let earlier =
                    self.final_read.replace(FinalRead { begin: i, ..FinalRead::default() });
                self.beginnings.extend(
                    earlier
                        .filter(|read| read.beginnings.values().any(|start| *start > 0))
                        .map(|read| (read.end, read.beginnings)),
                );
            }
            RunNote::FinalReads(FinalReads::End {
                completed,
                targets,
                reached,
                beginnings,
                reason,
            }) => {
                let (begin, end) = (self.final_read.take().unwrap_or_default().begin, i);
                self.final_read =
                    Some(FinalRead { begin, end, completed, reason, targets, reached, beginnings });
            }
            RunNote::Stalled { ms } => {
                let ns = i64::try_from(ms).unwrap_or(i64::MAX).saturating_mul(1_000_000);
                self.stalls.extend(time.map(|end| (end.saturating_sub(ns), end)));
            }
            RunNote::Phase { phase, .. } => {
                self.is_done = phase == RunPhase::Done;
                builder.set_running(!self.is_done && self.interrupted.is_none());
            }
            RunNote::FailFast { .. } | RunNote::Goals { .. } => {}
        }
    }
}
