//! Faults and cluster observations: the rows that are not from clients.

use super::foreign::{foreign_fault, nature, unclean_election};
use super::{Op, Recorder, Recording, is_client, writes_count};
use perjury_history::note::{FinalReads, Observation, RunNote, RunPhase, Setting};
use perjury_history::recovery::Recovery;
use perjury_history::witness::Testimony;
use perjury_history::{Claim, Kind, MopRef, Note, Process};
use perjury_model::{Builder, Model, Recorded};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The phase in which every topic-partition is read once more from its beginning.
#[derive(Debug, Clone, Default)]
pub(crate) struct FinalRead {
    /// The row in which it began.
    pub(crate) begin: usize,
    /// The row in which it ended.
    pub(crate) end: usize,
    /// Whether it ended with every target reached.
    pub(crate) completed: bool,
    /// Why not.
    pub(crate) reason: Option<String>,
    /// The offset up to which each key had to be read, by the name of the key.
    pub(crate) targets: BTreeMap<String, i64>,
    /// The offset up to which each key was read, by the name of the key.
    pub(crate) reached: BTreeMap<String, i64>,
    /// The offset of the first record that each key may have, by the name of the key, where the cluster reported it.
    pub(crate) beginnings: BTreeMap<String, i64>,
}

/// Settings that the cluster described at one time.
#[derive(Debug, Clone)]
pub(crate) struct Described {
    /// The row that says so.
    pub(crate) row: usize,
    /// The topic; absent for settings of brokers.
    pub(crate) topic: Option<String>,
    /// Each by Kafka's name.
    pub(crate) values: BTreeMap<String, Setting>,
}

impl Described {
    /// Whether `flush.messages` is the topic's own, by the source that a run records for such a setting.
    pub(crate) fn sets_fsync_for_topic(&self) -> bool {
        self.values.get("flush.messages").is_some_and(|one| one.source == "set for the topic")
    }
}

/// Everything that the rows of nemesis and cluster say.
#[derive(Debug, Default)]
pub(crate) struct FaultTimeline {
    /// What the rows about faults, leaders, replicas and brokers show. It is empty until the history's claims are settled.
    pub(crate) model: Model,
    /// The first row that may have removed records, topics or offsets, without naming them in a known form.
    pub(crate) unfollowed: Option<usize>,
    /// How long the cluster took to form.
    pub(crate) formation_ms: Option<u64>,
    /// The last final read phase.
    pub(crate) final_read: Option<FinalRead>,
    /// What went wrong with the recording, by row.
    pub(crate) recorder_errors: Vec<(usize, String)>,
    /// Why the run was cut short.
    pub(crate) interrupted: Option<String>,
    /// Whether the history is that of a watch.
    pub(crate) is_watch: bool,
    pub(crate) watched: super::watched::Watched,
    /// Whether the recorder says that it has finished.
    pub(crate) is_done: bool,
    /// The time spans in which the recorder itself stalled, in order.
    pub(crate) stalls: Vec<(i64, i64)>,
    /// What the cluster said of its settings, in order.
    pub(crate) described: Vec<Described>,
    /// Where the cluster said that logs begin, with the row that says so.
    pub(crate) beginnings: Vec<(usize, BTreeMap<String, i64>)>,
    pub(crate) witnessed: super::witness::Witnessed,
    /// What the recorder saw once all faults were healed, with its rows.
    pub(crate) recoveries: Vec<(usize, Recovery)>,
    /// The topics that clients deleted, each with the row by which that may have been done; `None` while the deletion is in progress.
    pub(super) deleted: BTreeMap<String, Option<usize>>,
    pub(super) successors: BTreeMap<String, super::topics::Successor>,
    /// Before this row clients only prepared topics and groups.
    pub(super) set_up: usize,
    /// The topics that were deleted and recreated since.
    pub(crate) recreated: BTreeSet<String>,
    /// Their final ids, if the cluster reported them.
    pub(crate) new_ids: BTreeMap<String, String>,
    /// The time of the last row.
    pub(crate) end: Option<i64>,
}

impl FaultTimeline {
    /// When a fault was healed, or else when the history ended.
    pub(crate) fn end_of(&self, fault: &perjury_model::faults::Fault) -> Option<i64> {
        fault.healed.or(self.end)
    }

    /// Reads the rows of nemesis and cluster, and passes those that the model needs to its builder.
    pub(super) fn read(history: &Recording<'_>, model: &mut Builder) -> Self {
        let mut all = FaultTimeline {
            end: history.latest(),
            is_watch: history.is_watch(),
            ..FaultTimeline::default()
        };
        let is_work = |op: Op| {
            !matches!(
                op,
                Op::DeleteTopics | Op::CreateTopics | Op::DeleteGroups | Op::Query | Op::Inert
            )
        };
        let deletes = history.has_op(|op| op == Op::DeleteTopics);
        all.set_up =
            deletes.then(|| history.client_ops(is_work, |_| true).next()).flatten().unwrap_or(0);
        for i in history.other_rows() {
            let time = history.time(i);
            let outcome = (history.kind(i), history.error(i));
            // A completion need not repeat the invocation's value.
            let value = history.json(i).or_else(|| history.json(history.pair(i)?));
            all.administered(i, history.op(i), outcome, value);
            let answer = history.json(i).filter(|_| history.op(i) == Op::ListOffsets);
            for (key, answer) in answer.and_then(Value::as_object).into_iter().flatten() {
                if let Some(epoch) = answer.get("leader_epoch").and_then(Value::as_i64) {
                    model.answered_epoch(i, time, key, epoch);
                }
            }
            match history.note(i) {
                Some(Note::Fault(note)) => {
                    let nature = nature(history, i, &note.f);
                    model.fault(i, time, note, nature);
                }
                Some(Note::Run(note)) => all.run(i, time, note, model),
                Some(Note::Cluster(note)) => {
                    model.cluster(i, time, &note);
                    all.cluster(i, note.seen);
                }
                None if history.process(i) == Some(Process::Nemesis) => {
                    model.foreign_fault(foreign_fault(history, i, value));
                    unclean_election(history, i, value)
                        .into_iter()
                        .for_each(|one| model.unclean_election(one));
                    all.administered_by_nemesis(i, history.op(i));
                }
                None if is_client(history, i) => all.altered(history, i, value, model),
                None => match Testimony::at(history, i) {
                    Some(Testimony::StoredLog(log)) => model.stored_log(i, log),
                    Some(Testimony::LateEnds { requests }) => model.late_ends(requests),
                    other => all.witnessed.see(i, other),
                },
            }
        }
        // Its records are told by their values from those of its successor.
        if let Some(lost) = &all.watched.lost_topic {
            all.recreated.remove(&lost.topic);
        }
        let is_asked = !(all.deleted.is_empty() && all.successors.is_empty());
        for row in history.client_rows(|f| is_asked && writes_count(f), |kind| kind == Kind::Ok) {
            for mop in history.mops(row) {
                if let MopRef::Send { key, .. } = mop {
                    all.written(history.key(key), history.pair(row).unwrap_or(row));
                }
            }
        }
        all
    }

    /// Completes the model. The history's claims have to be settled by now.
    pub(super) fn finish(&mut self, history: &Recording<'_>, model: Builder) {
        let has_all_faults = history.claims.has(Claim::AllFaults);
        let watches_leaders = has_all_faults || history.recorder == Recorder::Perjury;
        self.model = model.finish(Recorded { watches_leaders, has_all_faults });
        self.judge_responses();
    }

    /// Notes what another tool's nemesis did as an administrator.
    fn administered_by_nemesis(&mut self, row: usize, op: Op) {
        if matches!(op, Op::DeleteRecords | Op::DeleteGroups | Op::RemoveOffsets | Op::OtherRemoval)
        {
            self.unfollowed.get_or_insert(row);
        }
    }

    /// The level of the feature `transaction.version` that the brokers reported last.
    pub(crate) fn transaction_version(&self) -> Option<u16> {
        let mut of_brokers = self.described.iter().rev().filter(|one| one.topic.is_none());
        let feature = perjury_report::transaction_version::FEATURE;
        of_brokers.find_map(|one| one.values.get(feature)?.value.parse().ok())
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
            other => self.watched.see(row, other),
        }
    }

    /// Notes what a client did that changes the promises: an unclean election, or a removal in an unknown form.
    fn altered(
        &mut self,
        history: &Recording<'_>,
        row: usize,
        value: Option<&Value>,
        model: &mut Builder,
    ) {
        let (op, kind, error) = (history.op(row), history.kind(row), history.error(row));
        let may_be_done = kind != Kind::Fail || error.is_some_and(super::leaves_open);
        if !(kind.is_completion() && may_be_done) {
            return;
        }
        unclean_election(history, row, value)
            .into_iter()
            .for_each(|one| model.unclean_election(one));
        let has_offsets =
            value.is_some_and(|value| value.is_object() && !value["topic"].is_string());
        if op == Op::OtherRemoval || (op == Op::DeleteRecords && !has_offsets) {
            self.unfollowed.get_or_insert(row);
        }
    }

    fn run(&mut self, i: usize, time: Option<i64>, note: RunNote, model: &mut Builder) {
        let or_unknown = |why: Option<String>| why.unwrap_or("no reason was recorded".into());
        match note {
            RunNote::RecorderError { message } => {
                self.recorder_errors.push((i, or_unknown(message)));
            }
            RunNote::Interrupted { reason } => {
                self.interrupted = Some(or_unknown(reason));
                model.set_running(false);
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
                model.set_running(!self.is_done && self.interrupted.is_none());
            }
            RunNote::FailFast { .. } | RunNote::Goals { .. } => {}
        }
    }

    /// The time between two instants, minus the recorder's stalls, during which it cannot know what the cluster did.
    pub(crate) fn between(&self, from: i64, to: i64) -> i64 {
        let asleep = self.stalls.iter().map(|(began, ended)| {
            let (began, ended) = ((*began).max(from), (*ended).min(to));
            ended.saturating_sub(began).max(0)
        });
        to.saturating_sub(from).saturating_sub(asleep.sum())
    }
}

impl Recording<'_> {
    /// Whether its clients tried to show that they work again after the last fault.
    pub(crate) fn shows_recovery(&self) -> bool {
        self.other_rows().filter_map(|row| Recovery::at(self, row)).any(|one| !one.is_blocked)
    }
}
