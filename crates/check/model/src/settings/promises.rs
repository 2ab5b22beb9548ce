//! Reads the configuration from a history and derives its promises, above all whether acknowledgements are durable.
//!
//! # Unknown fields
//! An imported history without a configuration is judged by Kafka's defaults since 3.0 (KIP-679: `acks=all`,
//! `enable.idempotence=true`; no unclean leader election since KIP-106), and the rule says so. Perjury's recorders always include
//! the configuration.
//!
//! # Durability in detail
//! An acknowledgement with `acks=all` is given when every in-sync replica has the record, and with unclean election off only an
//! in-sync replica becomes leader. Killing, pausing or cutting off processes destroys no data on a replica: what a process wrote
//! stays in the page cache. So under such faults no acknowledged record may be lost, whatever `min.insync.replicas` is. Faults that
//! destroy stored data (power loss, a lost or damaged disk) are another matter: with a single in-sync replica
//! (`min.insync.replicas=1`) and no fsync before the acknowledgement, nothing is promised (KIP-966 describes the case), and neither
//! if all replicas were hit at once (Kafka design, replication). An fsync helps against a power loss, but not against a damaged disk. Each fault kind declares whether it destroys data
//! ([`perjury_history::FaultType::takes_data`]). So does the table of the names that other tools use
//! (`rows::foreign`). `brokers::exposure` says how far such a fault reaches.

use super::in_force::InForce;
use super::producers::Producers;
use super::risks::{Harms, Risks};
use crate::brokers::exposure::Coordinator;
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::excuses::writes;
use crate::options::{Budgets, Options};
use crate::retention::Retention;
use crate::rows::{
    Described, FaultTimeline, Field, Levels, Op, Recorder, Recording, commits_without_offsets,
    has_rebalance_log, is_used, topic,
};
use perjury_history::{
    Acks, Claim, Configuration, ErrorMeaning, IsolationLevel, KeyId, Process, Scalar, SubVia,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The configuration, and what else decides which promises were made.
#[derive(Debug, Clone)]
pub struct Promises {
    /// The configuration of the history's header, completed by the options.
    pub config: Configuration,
    /// The settings of each topic.
    pub in_force: Arc<InForce>,
    /// Whether those that determine durability differed between topics, or changed.
    pub(crate) topics_differ: bool,
    /// The declared budgets.
    pub budgets: Budgets,
    /// Whether consumers subscribe and the history says when their group moved partitions.
    pub records_rebalances: bool,
    /// Whether members of share groups read, who take turns on a partition and have no position in it (KIP-932).
    pub shares: bool,
    /// Whether clients commit their positions on request, and the history does not say what these were.
    pub(crate) commits_positions: bool,

    /// What retention may have deleted.
    pub retention: Retention,
    /// Whether it may have deleted anything while the history was recorded.
    pub expires: bool,
    /// Whether some operation asked for acks=all by itself, whatever the configuration says.
    pub asks_for_all: bool,
    /// Whether some operation asked for less by itself.
    pub(crate) asks_for_less: bool,
    /// The faults that may cut a committed log.
    pub(crate) risks: Arc<Risks>,
    /// What they may have done to any log.
    pub(crate) worst: Harms,
    /// What they may have done to that of a case. Only the promises of [one case](Promises::under) have any.
    pub harms: Harms,
    /// Whether no election can have caused that case.
    pub is_uncut: bool,
    /// Whether there are transactions, as far as the history says.
    pub has_transactions: bool,
    /// Whether a dump shows that records which were read had been aborted.
    pub has_dumped_aborts: bool,
    /// Whether there are sends beside the transactions.
    pub has_plain_sends: bool,
    /// Whether clients abort transactions in operations of their own, so that nobody knows which sends were undone.
    pub aborts_apart: bool,
    /// Whether there are transactions, and consumers are not shown what may be aborted.
    pub hides_uncommitted: bool,
    /// Whether the history depends on coordinators, and an fsync is only promised by a setting of its own topics. That setting does not
    /// apply to the logs of offsets and transactions.
    pub(crate) has_unsynced_coordinators: bool,
    /// The `isolation.level` of the consumers that say it by themselves, and that of all others.
    isolation: (Arc<Levels>, Option<IsolationLevel>),
    /// Whether only transactional ids show that there are transactions, so that not every operation is one.
    pub(crate) is_transactional_by_ids: bool,
    pub(crate) producers: Producers,
}

/// The source to cite for the presence of transactions, if the configuration does not say that every operation is one.
const IDS: &str = "transactional ids in the history";

const STORAGE: &str = "A fault can destroy unsynced data, and no remaining replica is guaranteed to have the record: min.insync.replicas \
                       does not promise a second copy, or all replicas were hit at once (KIP-966; Kafka design, replication).";

impl Promises {
    /// The promises of this history under these options. Settings count as the cluster described them, whatever was asked for;
    /// where they changed, the weaker promise counts. How consumers get their partitions is taken from the header, else from the
    /// options, else from what they did.
    pub fn new(history: &Recording<'_>, around: &FaultTimeline, options: &Options) -> Self {
        let in_force = in_force(history, around, options);
        let mut config = in_force.weakest();
        turn_off_idempotence(&mut config);
        if config.sub_via.is_empty() {
            config.sub_via.clone_from(&options.sub_via);
        }
        if config.sub_via.is_empty() {
            config.sub_via = observed(history);
        }
        let subscribes = config.sub_via.contains(&SubVia::Subscribe);
        history.take_defaults(&mut config);
        let is_transactional_by_ids =
            config.transactional.is_none() && has_transactional_ids(history);
        if is_transactional_by_ids {
            config.transactional = Some(true);
            config.sources.insert("transactional".into(), IDS.into());
        }
        let isolation = (Arc::new(Levels::of(history)), config.isolation_level);
        if isolation.0.has(IsolationLevel::ReadCommitted) {
            config.isolation_level = Some(IsolationLevel::ReadCommitted);
        }
        let has_transactions =
            config.transactional.unwrap_or_else(|| history.has_op(|op| op == Op::Txn));
        let aborts_apart = history.has_op(|op| op == Op::AbortTransaction);
        let is_weak = matches!(config.acks, Some(Acks::None | Acks::Leader));
        let asks_for_all = |row: usize| is_weak && history.acks(row) == Some(Acks::All);
        let asks_for_less = |row: usize| !is_weak && is_plain(history, row);
        let retention = Retention::of(&config);
        let risks = Risks::of(history, around, &config, &coordinators(history, has_transactions));
        Promises {
            topics_differ: in_force.differs(),
            in_force: Arc::new(in_force),
            retention,
            expires: retention.is_at_work(around.end),
            asks_for_all: (is_weak && is_transactional_by_ids)
                || history.rows_that_may_say(Field::Acks).any(asks_for_all),
            producers: Producers::of(history, &config, is_transactional_by_ids),
            asks_for_less: [Field::Acks, Field::Idempotence]
                .into_iter()
                .any(|field| history.rows_that_may_say(field).any(asks_for_less)),
            worst: risks.worst(history),
            risks: Arc::new(risks),
            harms: Harms::default(),
            is_uncut: false,
            has_transactions,
            has_unsynced_coordinators: (has_transactions
                || subscribes
                || history.has_share_groups())
                && history.stated_config().fsync_before_ack != Some(true)
                && around.described.iter().any(Described::sets_fsync_for_topic),
            has_dumped_aborts: history.printed.has_aborted_reads(),
            has_plain_sends: is_transactional_by_ids
                && !aborts_apart
                && history.has_op(|op| op == Op::Send),
            aborts_apart,
            hides_uncommitted: has_transactions
                && config.isolation_level != Some(IsolationLevel::ReadUncommitted),
            records_rebalances: subscribes
                && (history.claims.states(Claim::AllSeeks) || records_rebalances(history)),
            shares: history.has_share_groups(),
            commits_positions: commits_without_offsets(history).next().is_some(),
            is_transactional_by_ids,
            isolation,
            budgets: budgets(history.budgets(), &config, options.budgets),
            config,
        }
    }

    /// These promises with the settings of the most durable topic, if topics differ or changed. Each case is then checked against
    /// what was in force for it ([`Promises::under`]).
    pub fn strongest(mut self) -> Self {
        self.in_force.strengthen(&mut self.config);
        self
    }

    /// What retention may have deleted of the topic of a key from one row to another.
    pub(crate) fn retention_of(
        &self,
        case: impl FnOnce() -> (String, (usize, usize)),
    ) -> Retention {
        if self.in_force.retains_alike() {
            return self.retention;
        }
        let (key, rows) = case();
        self.in_force.retention(&key, rows)
    }

    /// Whether the topic to which this key belongs is compacted.
    pub fn is_compacted(&self, key: &str) -> bool {
        self.in_force.is_compacted(key)
    }

    /// Whether leaders replace the timestamps of producers in the topic of this key (KIP-32); nothing if that is not known.
    pub fn log_append_time(&self, key: &str) -> Option<bool> {
        self.in_force.log_append_time(key)
    }

    /// Whether consumers may fetch from followers, whose logs may end and begin earlier than the leader's (KIP-392).
    pub(crate) fn reads_from_followers(&self) -> bool {
        self.config.follower_reads == Some(true)
    }

    /// Whether compaction or retention may have removed records while the history was recorded.
    pub(crate) fn removes_records(&self) -> bool {
        self.config.compacted == Some(true) || self.expires
    }

    /// Whether neither the history nor anybody else says how topics are configured.
    pub(crate) fn says_nothing_of_topics(&self) -> bool {
        let config = &self.config;
        config.compacted.or(config.expires).or(config.unclean_leader_election).is_none()
            && config.retention_ms.or(config.retention_bytes).is_none()
            && config.replication_factor.or(config.min_insync_replicas).is_none()
    }

    /// Whether acknowledgements of this strength promise that the record stays. `acks` is that of one operation, where
    /// the history says it; otherwise the configuration's.
    pub fn durable(&self, acks: Option<Acks>) -> bool {
        self.loss(acks).is_none()
    }

    /// Why a record with such an acknowledgement may be lost.
    #[inline]
    pub fn loss(&self, acks: Option<Acks>) -> Option<Excuse> {
        let acks = acks.or(self.config.acks).unwrap_or(Acks::All);
        writes::overwritten(acks, self.unclean()).or_else(|| self.lost_storage())
    }

    /// That nothing is promised of any log, if its [storage is at risk](Promises::storage_at_risk).
    pub fn lost_storage(&self) -> Option<Excuse> {
        self.storage_at_risk().then_some(Excuse::unspecified(STORAGE, Event::LostStorage))
    }

    /// The `isolation.level` of this row's consumer, if known.
    pub fn isolation(&self, history: &Recording<'_>, row: usize) -> Option<IsolationLevel> {
        let (own, others) = &self.isolation;
        own.at(history, row).or(*others)
    }

    /// Whether any consumer is known to use `read_uncommitted`.
    pub fn reads_uncommitted(&self) -> bool {
        let (own, others) = &self.isolation;
        own.has(IsolationLevel::ReadUncommitted) || *others == Some(IsolationLevel::ReadUncommitted)
    }

    /// Whether consumers may see records of aborted transactions, as Java's client does by default. Their reads prove no commit.
    pub(crate) fn shows_uncommitted(&self) -> bool {
        let is_unsaid = self.config.transactional == Some(true) && self.isolation.1.is_none();
        is_unsaid || (self.has_transactions && self.reads_uncommitted())
    }

    /// Whether such an operation takes effect as a whole or not at all. A `txn` counts as a transaction if the history does not
    /// say, as the reference does.
    pub fn atomic(&self, op: Op) -> bool {
        self.config.transactional.filter(|_| !self.is_transactional_by_ids).unwrap_or(op == Op::Txn)
    }

    /// Whether such an operation may be atomic: recorders that do not mention transactions may run every operation in one.
    pub(crate) fn may_be_atomic(&self, op: Op) -> bool {
        self.config.transactional.is_none() || self.atomic(op)
    }

    /// Whether producers are idempotent, as they are by default and in transactions.
    pub fn is_idempotent(&self) -> bool {
        self.producers.is_idempotent
    }

    /// Whether a producer makes only one attempt to write a record.
    pub fn sends_once(&self) -> bool {
        self.config.retries == Some(0) && !self.producers.resend
    }

    /// Whether records that one producer has in flight together are written in the order in which they were sent.
    pub fn keeps_order(&self) -> bool {
        (self.is_idempotent() && self.forgets_producers().is_none())
            || self.config.max_in_flight == Some(1)
            || self.sends_once()
    }

    /// After how many milliseconds brokers forget a producer, if it may still be sending a record then.
    pub fn forgets_producers(&self) -> Option<i64> {
        // Kafka's default is two minutes.
        let tried = self.config.delivery_timeout_ms.unwrap_or(120_000);
        let kept = self.keeps_producers().saturating_sub_unsigned(self.producers.backdated_ms);
        Some(kept.max(0)).filter(|kept| kept.unsigned_abs() < tried)
    }

    /// For how many milliseconds brokers remember an idle producer: a day by default.
    pub fn keeps_producers(&self) -> i64 {
        self.config.producer_id_expiration_ms.unwrap_or(86_400_000).try_into().unwrap_or(i64::MAX)
    }

    /// Whether the history lists every committed offset.
    pub fn names_all_commits(&self) -> bool {
        self.config.auto_commit == Some(false) && !self.commits_positions
    }

    /// Whether a record may have been written although the error of this row says that its send failed.
    pub(crate) fn leaves_open(&self, history: &Recording<'_>, row: usize) -> bool {
        history.meaning(row).is_some_and(|error| {
            error.is_ambiguous_in_kafka()
                || (self.producers.retry && error == ErrorMeaning::LastAttempt)
        })
    }

    /// Whether a transaction may have committed although the error of this row says that it failed.
    pub(crate) fn leaves_commit_open(&self, history: &Recording<'_>, row: usize) -> bool {
        self.leaves_open(history, row)
            || history.meaning(row).is_some_and(ErrorMeaning::leaves_commit_open)
    }

    /// Whether a replica that is not in sync may become leader.
    pub fn unclean(&self) -> bool {
        self.config.unclean_leader_election == Some(true) || self.harms.elects_unclean
    }

    /// Whether a fault destroyed storage that held the only copy.
    pub fn storage_at_risk(&self) -> bool {
        self.is_cut_by(Harms { elects_unclean: false, ..self.harms })
    }

    /// Whether such faults may take committed records.
    pub(crate) fn is_cut_by(&self, harms: Harms) -> bool {
        let alone = || {
            self.config.min_insync_replicas.is_none_or(|n| n < 2)
                || self.config.replication_factor == Some(1)
        };
        let is_hit = harms.hits_all || (harms.hits_some && alone());
        let is_protected = self.config.fsync_before_ack == Some(true)
            && !harms.hits_synced
            && !self.has_unsynced_coordinators;
        harms.elects_unclean || (is_hit && !is_protected)
    }

    /// Whether a fault may have taken committed records since the operation of this row began.
    pub(crate) fn is_cut_since(&self, history: &Recording<'_>, row: usize) -> bool {
        self.risks.has_any && self.is_cut_by(self.risks.of_send(history, row))
    }

    /// Whether consumers subscribe, so that rebalances may move them.
    pub fn subscribes(&self) -> bool {
        self.config.sub_via.contains(&SubVia::Subscribe)
    }
}

/// The coordinators on which the clients of a history depend.
fn coordinators(history: &Recording<'_>, has_transactions: bool) -> Vec<Coordinator> {
    let is_used = |one: &Coordinator| match one {
        Coordinator::Group => {
            history.has_op(|op| op == Op::Subscribe)
                || history.says(Field::Group)
                || history.says(Field::Offsets)
        }
        Coordinator::Transaction => has_transactions,
        Coordinator::Share => history.has_share_groups(),
    };
    Coordinator::ALL.into_iter().filter(is_used).collect()
}

/// The settings of the topics that the history uses.
fn in_force(history: &Recording<'_>, around: &FaultTimeline, options: &Options) -> InForce {
    let of_use = |one: &&Described| one.topic.as_ref().is_none_or(|t| is_used(history, t));
    let described: Vec<&Described> = around.described.iter().filter(of_use).collect();
    let is_described = |key: &str| {
        described.iter().any(|d| d.topic.as_ref().is_some_and(|topic| topic == self::topic(key)))
    };
    let others = (0u32..).zip(0..history.keys_len()).any(|(id, _)| match history.key(KeyId(id)) {
        Scalar::Str(key) => self::topic(key) != &**key && !is_described(key),
        Scalar::Int(_) => false,
    });
    InForce::new(history.stated_config(), &described, others, options)
}

/// Settings that conflict with idempotence turn it off, unless it was asked for (Kafka producer configuration,
/// `enable.idempotence`).
fn turn_off_idempotence(config: &mut Configuration) {
    if config.idempotence.is_some() || config.transactional == Some(true) {
        return;
    }
    let because = match (config.acks, config.max_in_flight) {
        (Some(acks @ (Acks::None | Acks::Leader)), _) => format!("acks={acks}"),
        (_, Some(requests)) if requests > 5 => {
            format!("max.in.flight.requests.per.connection={requests}")
        }
        _ => return,
    };
    config.idempotence = Some(false);
    config.sources.insert("idempotence".into(), format!("{because} turns it off"));
}

/// Whether the history records rebalances: every process that subscribed and received records also records its assignments, in
/// polls or in separate rows; or it is the log of a verifiable consumer, which always does.
fn records_rebalances(history: &Recording<'_>) -> bool {
    let (mut telling, mut reading) = (BTreeSet::new(), BTreeSet::new());
    let mut subscribed = BTreeSet::new();
    let has_records = |i| history.polled(i).any(|records| !records.is_empty());
    for i in 0..history.len() {
        let Some(process) = history.process(i).filter(|p| p.is_client()) else { continue };
        let op = history.op(i);
        if op == Op::Subscribe {
            subscribed.insert(process);
        }
        if has_rebalance_log(history, i) || history.op(i).is_rebalance() {
            telling.insert(process);
        }
        if matches!(op, Op::Poll | Op::Txn) && !reading.contains(&process) && has_records(i) {
            reading.insert(process);
        }
    }
    if history.recorder == Recorder::Printed {
        return !subscribed.is_empty() && reading.is_subset(&subscribed);
    }
    let members: BTreeSet<Process> = reading.intersection(&subscribed).copied().collect();
    !telling.is_empty() && members.is_subset(&telling)
}

/// How consumers got their partitions in this history.
fn observed(history: &Recording<'_>) -> Vec<SubVia> {
    let mut found = Vec::new();
    for i in history.rows_of_ops(|op| matches!(op, Op::Assign | Op::Subscribe)) {
        let via = if history.op(i) == Op::Assign { SubVia::Assign } else { SubVia::Subscribe };
        if !found.contains(&via) {
            found.push(via);
        }
        if found.len() == 2 {
            break;
        }
    }
    found
}

/// Whether the operation itself shows that its producer is not idempotent.
fn is_plain(history: &Recording<'_>, row: usize) -> bool {
    history.settings(row).idempotence == Some(false)
}

/// Whether a client took a transactional id.
fn has_transactional_ids(history: &Recording<'_>) -> bool {
    let has_id =
        |row: usize| history.op(row) == Op::Txn && history.says_at(row, Field::TransactionalId);
    history.has_op(|op| op == Op::InitTransactions)
        || history.rows_that_may_say(Field::TransactionalId).any(has_id)
}

/// The options' budgets, completed by those that the plan declares.
fn budgets(declared: Budgets, config: &Configuration, options: Budgets) -> Budgets {
    Budgets {
        gap_ms: options.gap_ms.or(declared.gap_ms),
        election_ms: options.election_ms.or(declared.election_ms),
        recovery_ms: options.recovery_ms.or(declared.recovery_ms),
        stuck_ms: options.stuck_ms.or(declared.stuck_ms),
        delivery_ms: options.delivery_ms.or(declared.delivery_ms),
        transaction_ms: options
            .transaction_ms
            .or(config.transaction_timeout_ms)
            .or(declared.transaction_ms),
    }
}
