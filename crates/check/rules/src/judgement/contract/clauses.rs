//! The clauses of the Kafka contract.

use perjury_model::excuses::excuse::{Excuse, Need, Ruling};
use perjury_model::producers::excuses;
use perjury_model::settings::promises::Promises;
use perjury_model::values::{Acks, IsolationLevel};
use perjury_report::catalogue::{Budget, Clause};
use perjury_report::report::Judgement;
use perjury_report::report::Judgement::{Allowed, Unspecified, Violation};

fn ruling(judgement: Judgement, rule: impl Into<String>) -> Ruling {
    Ruling { judgement, rule: rule.into(), need: None, lookalike: None }
}

pub(super) fn rule(p: &Promises, clause: Clause) -> Ruling {
    if p.shares && rests_on_positions(clause) {
        return ruling(Unspecified, SHARED);
    }
    if p.aborts_apart && rests_on_sends(clause) {
        return ruling(Unspecified, ABORTED_APART);
    }

    let own = promise(p, clause);
    // A clause that is not promised even by lossless logs keeps its own reason.
    if own.judgement != Violation || !rests_on_logs(clause) {
        return own;
    }
    cut(p).unwrap_or(own)
}

/// Why the records that a share-group member received say nothing about those that it did not.
const SHARED: &str = "Members of a share group take turns on a partition: each receives records that no other member holds at that time, \
                      and some records are delivered again (KIP-932).";

/// Why an acknowledged send proves nothing where transactions end in rows of their own.
const ABORTED_APART: &str = "Clients aborted transactions in separate operations, which undoes sends that had been acknowledged (KIP-98): \
     record each transaction as one `txn`.";

/// Whether it is judged by acknowledged records that were not read.
fn rests_on_sends(clause: Clause) -> bool {
    matches!(
        clause,
        Clause::Durability
            | Clause::StableLog
            | Clause::NoSkipBetweenPolls
            | Clause::PositionWithinPoll
            | Clause::GroupPosition
            | Clause::GroupDelivery
            | Clause::LastValue
            | Clause::ExactlyOnce
            | Clause::TimeLookup
    )
}

/// Whether it is judged by what consumers skipped in a log, or by the offsets that groups commit.
fn rests_on_positions(clause: Clause) -> bool {
    matches!(
        clause,
        Clause::Durability
            | Clause::StableLog
            | Clause::PositionBetweenPolls
            | Clause::NoSkipBetweenPolls
            | Clause::PositionWithinPoll
            | Clause::GroupPosition
            | Clause::GroupCommits
            | Clause::GroupDelivery
            | Clause::GroupOwnership
            | Clause::GroupFencing
            | Clause::LastValue
    )
}

/// Whether it is kept only by logs that lose nothing that was visible, those of groups and of producers' sequence numbers among them.
fn rests_on_logs(clause: Clause) -> bool {
    matches!(
        clause,
        Clause::Once
            | Clause::ShareDelivery
            | Clause::StableOffsets
            | Clause::StableLog
            | Clause::PositionBetweenPolls
            | Clause::NoSkipBetweenPolls
            | Clause::PositionWithinPoll
            | Clause::GroupPosition
            | Clause::Deletion
            | Clause::TimeLookup
    )
}

const INTEGRITY: &str = "A consumer receives what a producer sent, unchanged and only after it was sent; with read_committed, only after its \
                         transaction has ended. A checksum protects every batch (KIP-98).";
const PROTOCOL: &str = "A response is encoded in the version of its request, and answers that request (Kafka protocol guide).";
const CLIENT_RUNS: &str = "A library reports errors, and does not end its process.";
const RUNS: &str = "A broker that is started serves until it is stopped, whatever its clients, its peers and the network do.";
const PROGRESS: &str = "Kafka remains available when brokers fail, after a short failover (Kafka design, replication). Once no fault is left, only \
                        timeouts delay its clients.";
const LOGGED: &str = "An error in a log breaks no promise to clients by itself, but points to a defect of the broker.";
const INTERLEAVED: &str = "Producers share a partition: other records may lie between two sends, even inside a transaction (KIP-98).";

fn promise(p: &Promises, clause: Clause) -> Ruling {
    match clause {
        Clause::Durability => durability(p),
        Clause::Once => once(p),
        Clause::StableOffsets | Clause::StableLog => stable(clause),
        Clause::NoAbortedReads => aborted_reads(p),
        Clause::NoOwnUncommitted => own_uncommitted(p),
        Clause::PositionBetweenPolls | Clause::NoSkipBetweenPolls if p.records_rebalances => {
            group_delivery()
        }
        Clause::PositionBetweenPolls | Clause::NoSkipBetweenPolls => between_polls(),
        Clause::PositionWithinPoll => within_poll(),
        Clause::SendOrderBetween => send_order_between(p),
        Clause::SendOrderWithin => send_order_within(p),
        Clause::Interleaving => ruling(Allowed, INTERLEAVED),
        Clause::EventuallyRead => ruling(
            Unspecified,
            "An acknowledged record that has not been read yet is not necessarily lost: nothing limits how far a consumer may lag.",
        ),
        Clause::Progress => ruling(Violation, PROGRESS),
        Clause::Protocol => ruling(Violation, PROTOCOL),
        Clause::ClientRuns => ruling(Violation, CLIENT_RUNS),
        Clause::BrokerRuns => ruling(Violation, RUNS),
        Clause::BrokerAssertions => ruling(Unspecified, LOGGED),
        Clause::RealTimeOrder => real_time_order(p),
        Clause::Integrity => ruling(Violation, INTEGRITY),
        Clause::Atomicity => atomicity(p),
        Clause::NoCircularReads => circular_reads(p),
        Clause::WriteIsolation => ruling(
            Allowed,
            "Kafka's transactions do not isolate writes: records of two open transactions may interleave in a \
             partition (KIP-98).",
        ),
        Clause::Serializability => ruling(
            Unspecified,
            "Kafka's transactions promise atomic visibility, not serializability: a consumer's position is not a read lock (KIP-98).",
        ),
        Clause::Linearizability => ruling(
            Violation,
            "The history must behave like a single copy of the object: every operation takes effect at one moment between its invocation \
             and its return (Herlihy and Wing, 1990).",
        ),
        Clause::GroupPosition => group_position(),
        Clause::GroupCommits => ruling(
            Violation,
            "A group's committed offset is one that its members committed, and what a transaction commits counts only if the \
             transaction is committed (Kafka consumer, offsets and consumer position; KIP-98).",
        ),
        Clause::GroupDelivery => commits_follow(p),
        Clause::AcknowledgedOffset => acknowledged_offset(p),
        Clause::TimeLookup => ruling(Violation, TIME_LOOKUP),
        Clause::GroupOwnership | Clause::GroupFencing => ruling(Violation, membership(clause)),
        Clause::Assignment => ruling(Violation, ASSIGNMENT),
        Clause::Specification => ruling(Violation, SPECIFICATION),
        Clause::LastValue => last_value(p),
        Clause::Deletion => deletion(),
        Clause::Fencing => ruling(
            Violation,
            "Taking over a transactional id raises its producer epoch, and brokers refuse every write with an older one (KIP-98; KIP-360).",
        ),
        Clause::ExactlyOnce => exactly_once(p),
        Clause::TransactionTimeout => ruling(Violation, TRANSACTION_TIMEOUT),
        Clause::Budget(budget) => within_budget(p, budget),
        Clause::LogOrder => ruling(Violation, LOG_ORDER),
        Clause::ShareDelivery => ruling(Violation, SHARE_DELIVERY),
        Clause::ReferenceOnly | Clause::Processing | Clause::Transfer => {
            ruling(Unspecified, REFERENCE)
        }
    }
}

const TRANSACTION_TIMEOUT: &str = "The coordinator aborts a transaction that is open for longer than transaction.timeout.ms (Kafka \
     producer configuration, transaction.timeout.ms).";

const SPECIFICATION: &str = "A partition is one log that consumers read in order, and a group has one committed offset in it. Only retries, elections, \
     aborts, removals, seeks and rebalances change what clients see (Kafka design).";

const LOG_ORDER: &str = "A broker appends each batch at the end of its log, with the next offsets (Kafka implementation, log).";

const SHARE_DELIVERY: &str = "A share group receives each record until it is accepted, rejected or at its delivery limit, and then no more. One \
     member holds it at a time, a poll has increasing offsets, and a failed acknowledgement is reported \
     (KafkaShareConsumer; KIP-932).";

const HIDES_ABORTED: &str =
    "isolation.level=read_committed never returns a record of an aborted transaction (KIP-98).";

const REFERENCE: &str =
    "This is an artefact of the reference checker; it says nothing about the cluster.";

const TIME_LOOKUP: &str = "The cluster returns the earliest offset whose timestamp is at or after the requested time, or on request \
                           the offset of the record with the largest timestamp (KIP-79; KIP-734).";

fn acknowledged_offset(p: &Promises) -> Ruling {
    weakness(p).unwrap_or_else(|| {
        ruling(Violation, "A produce response names the offset assigned to the first record of each batch (Kafka protocol guide, Produce).")
    })
}

fn membership(clause: Clause) -> &'static str {
    if clause == Clause::GroupOwnership {
        return "In each generation of a group every partition has one owner (Kafka protocol guide, group membership; KIP-848).";
    }
    "A commit names its member and generation, and the coordinator refuses it once the group has moved on (Kafka protocol \
     guide, group membership, ILLEGAL_GENERATION; KIP-848)."
}

/// The words for `acks`, with a note where it was assumed.
fn acks(p: &Promises) -> String {
    match p.config.acks {
        Some(_) if p.asks_for_all => "acks=all".into(),
        Some(acks) => format!("acks={acks}"),
        None => "acks=all (assumed: the history does not say, and it is the default since KIP-679)"
            .into(),
    }
}

const ELECTED: &str = "An unclean election was requested: it lets a replica that lacks committed records become leader, whatever the \
                       settings of its topic (KIP-460).";

fn weakness(p: &Promises) -> Option<Ruling> {
    if p.harms.elects_unclean {
        return Some(ruling(Allowed, ELECTED));
    }
    if p.unclean() {
        return Some(ruling(
            Allowed,
            "unclean.leader.election.enable=true lets a replica that lacks acknowledged records become leader (Kafka topic configuration, \
             unclean.leader.election.enable).",
        ));
    }
    match p.config.acks.filter(|_| !p.asks_for_all) {
        Some(Acks::None) => Some(ruling(
            Allowed,
            "With acks=0 the producer does not wait for the server: no receipt is promised (Kafka producer \
             configuration, acks).",
        )),
        Some(Acks::Leader) if !p.is_uncut => Some(ruling(
            Allowed,
            "With acks=1 only the leader has the record when it acknowledges; it is lost if the leader fails before a follower has copied \
             it (Kafka producer configuration, acks).",
        )),
        Some(Acks::All | Acks::Leader) | None => p.lost_storage().map(Excuse::ruling),
    }
}

const UNCUT: &str = "Weak settings lose a record only when a new leader lacks the end of the log. No election of this partition put the record \
                     at risk, or later records stayed at their offsets (Kafka design, replication).";

fn durability(p: &Promises) -> Ruling {
    weakness(p).unwrap_or_else(|| {
        if p.is_uncut {
            return ruling(Violation, UNCUT);
        }
        ruling(
            Violation,
            format!(
                "With {} and no unclean election, an acknowledged record is on every in-sync replica, and only those \
                 become leader: it must not be lost (Kafka producer configuration, acks; KIP-101).",
                acks(p)
            ),
        )
    })
}

fn once(p: &Promises) -> Ruling {
    if p.sends_once() {
        return ruling(
            Violation,
            "retries=0: the producer sends each record once (Kafka producer configuration, retries).",
        );
    }
    let is_said = p.config.idempotence.is_some() || p.config.transactional == Some(true);
    match (p.is_idempotent(), is_said) {
        (true, true) => ruling(
            Violation,
            "enable.idempotence=true: a retried batch is recognised by its sequence number and written once \
             (KIP-98; Kafka producer configuration, enable.idempotence).",
        ),
        (false, _) if p.config.retries == Some(0) => ruling(
            Allowed,
            "Even with retries=0 librdkafka sends a record again after NOT_LEADER_OR_FOLLOWER, which a broker may answer after it has \
             appended the record: only enable.idempotence=true prevents a second copy (librdkafka, rdkafka_request.c).",
        ),
        (false, _) => ruling(
            Allowed,
            "With enable.idempotence=false a retry after a lost acknowledgement may write the record twice (Kafka \
             producer configuration, enable.idempotence).",
        ),
        (true, false) => ruling(
            Violation,
            "A retried batch is written once with enable.idempotence=true (assumed: the history does not say, and it \
             is the default since KIP-679).",
        ),
    }
}

/// What lets a log, also one of the cluster's own, be cut below what was already visible.
fn cut(p: &Promises) -> Option<Ruling> {
    if p.harms.elects_unclean {
        return Some(ruling(Allowed, ELECTED));
    }
    if p.unclean() {
        return Some(ruling(
            Allowed,
            "unclean.leader.election.enable=true allows the log to be truncated below what was already visible, and its offsets to be \
             reused (Kafka topic configuration, unclean.leader.election.enable).",
        ));
    }
    p.lost_storage().map(Excuse::ruling)
}

const ASSIGNMENT: &str = "A poll returns records only of the partitions that its consumer is assigned, and an assign replaces the previous \
                          assignment (Kafka consumer, assign, poll).";

fn stable(clause: Clause) -> Ruling {
    let what = if clause == Clause::StableOffsets {
        "an offset below the high watermark always holds the same record"
    } else {
        "records below the high watermark neither vanish nor appear later"
    };
    ruling(
        Violation,
        format!(
            "Consumers see only what every in-sync replica has, whatever the producer's acks: {what} (KIP-101; Kafka design, replication)."
        ),
    )
}

fn isolation_unknown(what: &str) -> Ruling {
    let text = format!(
        "Whether consumers see {what} depends on isolation.level, which the history does not say; read_uncommitted is the default of \
                        Java's client (Kafka consumer configuration, isolation.level)."
    );
    Ruling { need: Some(Need::Isolation), ..ruling(Unspecified, text) }
}

fn aborted_reads(p: &Promises) -> Ruling {
    // No isolation level shows what a plain producer failed to write, and each read of an aborted record is judged by its own level.
    let hides = p.config.isolation_level == Some(IsolationLevel::ReadCommitted);
    match (p.config.transactional.filter(|_| hides || !p.has_plain_sends), p.config.isolation_level)
    {
        _ if p.has_dumped_aborts => ruling(Violation, HIDES_ABORTED),
        (Some(true), Some(IsolationLevel::ReadUncommitted)) => ruling(
            Allowed,
            "isolation.level=read_uncommitted shows records of aborted transactions (Kafka consumer configuration, \
             isolation.level).",
        ),
        (Some(true), None) => isolation_unknown("records of aborted transactions"),
        (Some(true), Some(IsolationLevel::ReadCommitted)) => ruling(Violation, HIDES_ABORTED),
        (Some(false) | None, _) => ruling(
            Violation,
            "The producer was told that this record was not written: an ambiguous error counts as an unknown outcome instead (KIP-98; Kafka \
             protocol, error codes).",
        ),
    }
}

fn own_uncommitted(p: &Promises) -> Ruling {
    match (p.config.transactional, p.config.isolation_level) {
        (Some(false), _) => ruling(
            Allowed,
            "Without a transaction a record is visible once it is acknowledged, even to the operation that sent it.",
        ),
        (_, Some(IsolationLevel::ReadUncommitted)) => ruling(
            Allowed,
            "isolation.level=read_uncommitted shows records of transactions that are still open (Kafka consumer \
             configuration, isolation.level).",
        ),
        (Some(true), None) => isolation_unknown("what a transaction sent itself"),
        (Some(true) | None, _) => ruling(
            Violation,
            "A read_committed consumer sees nothing above the last stable offset, so a transaction cannot poll its own records (KIP-98).",
        ),
    }
}

fn between_polls() -> Ruling {
    ruling(
        Violation,
        "An assigned consumer's position moves only by what it polls: the next poll continues right after the last record (Kafka consumer, \
                       offsets and consumer position).",
    )
}

/// For jumps between which the history shows no rebalance, where it shows rebalances at all.
fn group_delivery() -> Ruling {
    ruling(
        Violation,
        "While a member keeps a partition its position moves only by what it polls, so the group receives every record; no rebalance \
                       happened between these polls (Kafka consumer, offsets and consumer position; group management).",
    )
}

fn within_poll() -> Ruling {
    ruling(
        Violation,
        "A poll returns the records of a partition in offset order and skips none that the consumer may see (Kafka consumer, offsets and \
                       consumer position).",
    )
}

fn send_order_between(p: &Promises) -> Ruling {
    weakness(p).unwrap_or_else(|| {
        ruling(Violation, "A partition holds the records of one producer in the order in which it sent them (Kafka design, message delivery semantics).")
    })
}

fn send_order_within(p: &Promises) -> Ruling {
    if let Some(excuse) = excuses::overtaken(p) {
        return excuse.ruling();
    }
    // With acks=1 records may be lost, and those that stay keep their order.
    let weaker = if p.config.acks == Some(Acks::Leader) { cut(p) } else { weakness(p) };
    weaker.unwrap_or_else(|| {
        let rule = if p.is_idempotent() {
            "An idempotent producer's records keep the order in which it sent them, even with several requests in flight (KIP-98; Kafka \
             producer configuration, enable.idempotence)."
        } else {
            "With one request in flight, or without retries, no retry can overtake a later batch (Kafka producer \
             configuration, max.in.flight.requests.per.connection)."
        };
        ruling(Violation, rule)
    })
}

fn real_time_order(p: &Promises) -> Ruling {
    weakness(p).unwrap_or_else(|| {
        ruling(Violation, "The leader appends in the order of arrival: a record sent after another was acknowledged gets a higher \
                           offset (Kafka design, replication; KIP-101).")
    })
}

fn atomicity(p: &Promises) -> Ruling {
    if p.config.transactional == Some(true) {
        return weakness(p).unwrap_or_else(|| {
            ruling(
                Violation,
                "A transaction is atomic: once it commits, read_committed consumers receive all of its records, in every partition \
                 (KIP-98).",
            )
        });
    }
    ruling(Allowed, "The sends of one operation are not a transaction here: each is independent.")
}

fn circular_reads(p: &Promises) -> Ruling {
    match (p.config.transactional, p.config.isolation_level) {
        (Some(false), _) => {
            ruling(Allowed, "Without transactions each send is visible once it is acknowledged.")
        }
        (_, Some(IsolationLevel::ReadUncommitted)) => ruling(
            Allowed,
            "isolation.level=read_uncommitted shows records of transactions that are still open (Kafka consumer \
             configuration, isolation.level).",
        ),
        (Some(true), None) => isolation_unknown("records of open transactions"),
        (Some(true) | None, _) => ruling(
            Violation,
            "read_committed shows a transaction's records only after its commit: of two transactions at most one can \
             have read from the other (KIP-98).",
        ),
    }
}

fn commits_follow(p: &Promises) -> Ruling {
    if p.config.auto_commit == Some(true) {
        return ruling(
            Violation,
            "enable.auto.commit=true: a consumer auto-commits only what its polls returned, so its group receives every record (Kafka \
             consumer configuration, enable.auto.commit).",
        );
    }
    ruling(
        Unspecified,
        "An application may commit any offset. Committing more than the group received skips records permanently; committing less causes \
                         them to be processed again (Kafka consumer, offsets and consumer position).",
    )
}

fn group_position() -> Ruling {
    ruling(
        Violation,
        "An acknowledged commit is replicated, and the partition's next owner resumes there (Kafka consumer, offsets and consumer \
                       position; consumer groups).",
    )
}

fn last_value(p: &Promises) -> Ruling {
    weakness(p).unwrap_or_else(|| {
        ruling(Violation, "Compaction keeps at least the last record of each key. It keeps a tombstone for delete.retention.ms, and at least as long as \
                           the records that it deletes (Kafka design, log compaction).")
    })
}

fn deletion() -> Ruling {
    ruling(
        Violation,
        "DeleteRecords returns once the log start offset has advanced on every live replica (KIP-107).",
    )
}

fn exactly_once(p: &Promises) -> Ruling {
    let uncommitted = p.config.isolation_level == Some(IsolationLevel::ReadUncommitted);
    if p.config.transactional == Some(false) || uncommitted {
        return ruling(
            Allowed,
            "Without transactions and read_committed consumers, processing is at least once or at most once (KIP-447).",
        );
    }
    if let Some(rule) = cut(p) {
        return rule;
    }
    if p.config.isolation_level.is_none() && p.config.transactional == Some(true) {
        return isolation_unknown("outputs of transactions that were not committed");
    }
    ruling(
        Violation,
        "Outputs and consumed offsets of a transaction are committed together or not at all, so that each input is \
                       processed exactly once (KIP-98; KIP-447).",
    )
}

fn within_budget(p: &Promises, budget: Budget) -> Ruling {
    let (declared, what) = match budget {
        Budget::Gap => (p.budgets.gap_ms, "without an acknowledged send"),
        Budget::Election => (p.budgets.election_ms, "for an election"),
        Budget::Recovery => {
            (p.budgets.recovery_ms, "from the last heal to the next acknowledged send")
        }
        Budget::Stuck => (p.budgets.stuck_ms, "for one operation"),
        Budget::Delivery => (p.budgets.delivery_ms, "until a polling consumer receives a record"),
    };
    match declared {
        Some(ms) => ruling(
            Violation,
            format!("The declared budget is {} ms {what}.", perjury_report::words::count(ms)),
        ),
        None => ruling(
            Unspecified,
            format!(
                "Kafka promises no time {what}, and no budget is declared; it is listed because it is long."
            ),
        ),
    }
}
