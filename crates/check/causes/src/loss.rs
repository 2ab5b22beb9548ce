//! Causes of records that vanished from their offset, or never reached it. The model says what became of a record in the versions of its
//! log; this module names the cause and tells its steps.

use crate::case::CaseToExplain;
use crate::chain::{self, cut, elected, operation};
use crate::context::Context;
use crate::proof::Proof;
use crate::reach::Reach;
use crate::records::slots;
use perjury_model::Answer;
use perjury_model::brokers::faults::Fault;
use perjury_model::brokers::leaders::ELECTION_DELAY_NS;
use perjury_model::brokers::replicas::{LeaderEpoch, PartitionLog, ReplicaEvent};
use perjury_model::fates::versions::{Fate, Promised, Whereabouts};
use perjury_model::records::Slot;
use perjury_model::values::{KeyId, ReplicaStep};
use perjury_report::catalogue::causes::{self, Cause};
use perjury_report::finding::{Link, Step};
use perjury_report::words;
use perjury_rules::case::{Damage, Observations};

/// A value at an offset.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Placed {
    pub(crate) key: KeyId,
    pub(crate) offset: i64,
    pub(crate) slot: Slot,
}

/// A record at an offset that a client observed.
struct Record<'c> {
    placed: Placed,
    name: String,
    log: &'c PartitionLog,
    /// The completion that reported it.
    row: usize,
    promised: Promised,
}

/// A cause with its sentence and its steps.
struct Explanation {
    cause: &'static Cause,
    why: String,
    links: Vec<Link>,
}

/// The cause of a fate in which a later leader lacks a record.
pub(crate) fn cause_of(fate: Fate<'_>, is_acknowledged: bool) -> Option<&'static Cause> {
    Some(match fate {
        Fate::LostAtRestart(_) => causes::NOT_ON_DISK,
        Fate::LostWithLastReplica { .. } => causes::LAST_REPLICA_LOST_TAIL,
        Fate::TruncatedBySuccessor(_) => causes::LEADER_CUT_ITS_LOG,
        Fate::UncleanElection => causes::UNCLEAN_ELECTION,
        Fate::NotReplicated if is_acknowledged => causes::ACKNOWLEDGED_EARLY,
        Fate::NotReplicated => causes::SERVED_UNCOMMITTED,
        Fate::DivergentTail { .. } => causes::DIVERGENT_LOG_KEPT,
        Fate::StartMoved(_) | Fate::Kept => return None,
    })
}

/// Proves why a value left the case's offset.
pub(crate) fn of_case(
    ctx: &Context<'_>,
    seen: &Observations,
    case: &CaseToExplain<'_>,
) -> Option<Proof> {
    let (key, offset) = (case.key?, case.offset?);
    // A case about one record is not explained by the loss of another that had its offset before.
    let own = case.record.filter(|_| !case.is_about_offset).map(|record| vec![record.slot]);
    let mut all = own.unwrap_or_else(|| slots(ctx, key, offset, case.value));
    // The log has no place for the record of an aborted transaction.
    all.extend(case.record.map(|record| record.slot).filter(|slot| !all.contains(slot)));
    all.into_iter().find_map(|slot| prove(ctx, seen, Placed { key, offset, slot }))
}

/// Proves why this value is not at this offset any more.
pub(crate) fn prove(ctx: &Context<'_>, seen: &Observations, placed: Placed) -> Option<Proof> {
    let Placed { key, offset, slot } = placed;
    let (log, there) = (ctx.cluster.logs.of(&ctx.key(key))?, seen.get(key, offset, slot));
    let sent = ctx.index.key(key).sent_at(slot).and_then(|row| ctx.history.time(row));
    let answered = there.sent.and_then(|row| ctx.answered_at(row, key, slot));
    let of_read = || log.earlier_version_of_read(offset, sent?, ctx.history.time(there.polled?)?);
    // Without a later election, a record whose offset went to a newer one, or is beyond the final read, can only have been in an
    // earlier version of the log.
    let is_replaced = || {
        let last_read = |slot| ctx.sightings(key).at(slot, offset).map(|seen| seen.row);
        slots(ctx, key, offset, None).into_iter().any(|other| last_read(other) > last_read(slot))
            || ctx.sightings(key).span().is_some_and(|(_, last)| last < offset)
    };
    let proof = prove_before(ctx, seen, placed, i64::MAX);
    let earlier = match proof.as_ref().map(|proof| proof.cause) {
        Some(cause) if cause == causes::ACKNOWLEDGED_EARLY => {
            sent.zip(answered).and_then(|(sent, answered)| {
                log.earlier_version_of_acknowledgement(offset, sent, answered)
            })
        }
        Some(cause) if cause == causes::SERVED_UNCOMMITTED => of_read(),
        None if there.sent.is_none() && is_replaced() => of_read(),
        // A transaction completes long after its records were acknowledged.
        None if there.sent.is_some_and(|row| ctx.transactions().ended_in(row).is_some())
            && (is_replaced() || ctx.stored_copies(key, slot) == Answer::RuledOut) =>
        {
            sent.zip(answered)
                .and_then(|(sent, answered)| log.earlier_version_of_read(offset, sent, answered))
        }
        _ => None,
    };
    if let Some(before) = earlier {
        return prove_before(ctx, seen, placed, before);
    }
    proof.or_else(|| {
        // Consumers may receive a record after it was truncated. Changes to logs before it was sent cannot have removed it.
        let is_acknowledged = there.sent.is_some_and(|row| ctx.is_ok(row));
        let before = log.truncated_version(offset).filter(|_| !is_acknowledged)?;
        prove_before(ctx, seen, placed, before.max(sent.unwrap_or(i64::MIN)))
    })
}

/// Proves the loss of a value that existed before this time, whenever clients saw it.
fn prove_before(
    ctx: &Context<'_>,
    seen: &Observations,
    placed: Placed,
    before: i64,
) -> Option<Proof> {
    let Placed { key, offset, slot } = placed;
    let there = seen.get(key, offset, slot);
    let acknowledged = there.sent.filter(|row| ctx.is_ok(*row));
    let name = ctx.key(key);
    let log = ctx.cluster.logs.of(&name)?;
    // A transaction that was aborted was told its offsets all the same.
    let row = acknowledged.or(there.polled).or(there.sent)?;
    let place = log.whereabouts(Promised {
        offset,
        sent: ctx.index.key(key).sent_at(slot).and_then(|row| ctx.history.time(row)),
        time: ctx.answered_at(row, key, slot)?.min(before),
        is_acknowledged: Some(row) == there.sent,
    })?;
    let record = Record { placed, name, log, row, promised: place.record };
    let (fate, instead) = (log.fate(&place, &ctx.cluster.faults)?, instead(ctx, seen, &record));
    let is_stored = ctx
        .stored_copies(key, slot)
        .event()
        .is_some_and(|all| all.iter().any(|one| one.offset == offset));
    let Explanation { cause, why, mut links } = match (fate, place.successor) {
        (_, None) if let Some(retry) = taken_for_retry(ctx, seen, &record, place.writer) => retry,
        // A segment may still hold what is below the log start offset.
        (Fate::StartMoved(moved), _) => start_moved(ctx, &record, &place, moved)?,
        // The replica whose segments were read may be one that did not diverge.
        (Fate::DivergentTail { follows, leader }, None) => {
            diverged(ctx, &record, place.writer, follows, leader)?
        }
        _ if is_stored => return None,
        (_, Some(next)) if instead.is_none() && came_second(ctx, seen, &record, next) => {
            return None;
        }
        (_, Some(next)) => replaced(ctx, &record, fate, place.writer, next)?,
        (_, None) => return None,
    };
    links.push(first_promise(ctx, &record, place.writer));
    links.extend(instead);
    let mut lost = vec![placed];
    // Whether a record was acknowledged or only served is a matter of each.
    if let Some(next) = place.successor.filter(|_| cause != causes::SERVED_UNCOMMITTED) {
        lost.extend(cut_with(ctx, placed, place.writer, next.time, next.start));
    }
    if cause == causes::TAKEN_FOR_RETRY {
        lost.extend(rest_of_batch(ctx, placed));
    }
    let is_deletion = [causes::RETENTION, causes::BEGINNING_DELETED].contains(&cause);
    let deleted = is_deletion.then(|| log.deleted_with(record.promised)).flatten();
    let deleted =
        deleted.map(|offsets| Reach::offsets(Damage::Missing, *offsets.start(), *offsets.end()));
    let rewritten = match fate {
        Fate::DivergentTail { leader, .. } => {
            place.writer.start.map(|first| Reach::Rewritten { time: leader.time, first })
        }
        _ => place
            .successor
            .and_then(|next| Some(Reach::Rewritten { time: next.time, first: next.start? })),
    };
    // The response that gave the batch an older record's offset is invalid for the same reason.
    let response =
        (cause == causes::TAKEN_FOR_RETRY).then(|| Reach::offsets(Damage::Other, offset, offset));
    let reach = of_records(ctx, lost).chain(deleted).chain(rewritten).chain(response);
    Some(Proof::new(cause, why, record.name, links).reaching(reach))
}

/// The cases about these records being gone from their offsets.
fn of_records<'c>(ctx: &'c Context<'_>, all: Vec<Placed>) -> impl Iterator<Item = Reach> + 'c {
    all.into_iter().flat_map(move |Placed { key, offset, slot }| {
        [Damage::Missing, Damage::Misplaced]
            .map(|damage| Reach::record(ctx, damage, key, slot, offset))
    })
}

/// When a client first learned that a record was in the log, from its acknowledgement or from a poll.
pub(crate) fn first_seen(ctx: &Context<'_>, key: KeyId, slot: Slot) -> Option<i64> {
    let table = ctx.index.key(key);
    let acknowledged = table.writer(slot).filter(|row| ctx.is_ok(*row));
    let answered = acknowledged.and_then(|row| ctx.answered_at(row, key, slot));
    let read = table.first_read(slot).and_then(|row| ctx.history.time(row));
    answered.into_iter().chain(read).min()
}

/// The records around this one that the same leader had written until the log was cut, from this offset on if that is known.
fn cut_with(
    ctx: &Context<'_>,
    own: Placed,
    writer: &LeaderEpoch,
    cut_at: i64,
    cut_to: Option<i64>,
) -> Vec<Placed> {
    let (key, table) = (own.key, ctx.index.key(own.key));
    let seen_at = |slot: Slot| first_seen(ctx, key, slot).unwrap_or(i64::MAX);
    let lost = |place: u32| {
        let (offset, all) = (table.offset_at(place), table.values_at(place));
        // A leader that was cut off may still have answered after the election.
        let is_old = |slot: &&Slot| {
            (writer.time..=cut_at).contains(&seen_at(**slot))
                || (all.len() > 1 && seen_at(**slot) >= writer.time)
        };
        let slot = *all.iter().filter(is_old).min_by_key(|slot| seen_at(**slot))?;
        (Some(offset) >= cut_to.max(writer.start)).then_some(Placed { key, offset, slot })
    };
    let (own, end) = (table.index_from(own.offset), table.index_from(i64::MAX));
    (0..own).rev().map_while(lost).chain((own + 1..end).map_while(lost)).collect()
}

/// The other values that clients saw at the record's offset.
fn rivals(ctx: &Context<'_>, record: &Record<'_>) -> impl Iterator<Item = Slot> + use<> {
    let Placed { key, offset, slot } = record.placed;
    slots(ctx, key, offset, None).into_iter().filter(move |other| *other != slot)
}

/// Whether another record was at this offset before it, and before that election. Then this one may be the new leader's own,
/// reported before its election was observed.
fn came_second(
    ctx: &Context<'_>,
    seen: &Observations,
    record: &Record<'_>,
    next: &LeaderEpoch,
) -> bool {
    let others =
        rivals(ctx, record).map(|slot| seen.get(record.placed.key, record.placed.offset, slot));
    others
        .flat_map(|there| there.sent.into_iter().chain(there.polled))
        .any(|row| row < record.row && ctx.history.time(row) < Some(next.time))
}

/// Proves that the leader which had acknowledged the case's record deleted its log of the topic, and continued leading.
pub(crate) fn discarded(
    ctx: &Context<'_>,
    seen: &Observations,
    case: &CaseToExplain<'_>,
) -> Option<Proof> {
    let (name, key, offset, log) = (case.partition, case.key?, case.offset?, case.log(ctx)?);
    let placed = Placed { key, offset, slot: *slots(ctx, key, offset, case.value).first()? };
    let row = seen.get(key, offset, placed.slot).sent.filter(|row| ctx.is_ok(*row))?;
    let time = ctx.history.time(row)?;
    // The operation that shows the loss, where one does.
    let shown = case.rows.iter().copied().max().filter(|last| *last > row);
    let leader = log.leader_at(time)?;
    let discard = log
        .discard_after(leader.node, time)
        .filter(|one| log.leader_at(one.time) == Some(leader))
        .filter(|one| shown.is_none_or(|shown| one.row < shown))?;
    let node = discard.node;
    let why = format!(
        "Broker {node}, leader of {name}, no longer had the topic in its metadata and deleted its log, including offset {offset}."
    );
    let text = format!(
        "Broker {node} did not find the topic in its metadata, and deleted its log of {name}."
    );
    let mut links = chain::faults(ctx, time, discard.time);
    links.extend(log.last_event(node, time, discard.time).and_then(|event| cut(ctx, name, event)));
    let at = (node, discard.time, discard.row);
    links.push(chain::of_node(ctx, Step::Truncated, at, "deletes its log".into(), text));
    let is_proof = |link: &Link| link.process.is_some() && link.op == shown.map(|op| op as u64);
    links.extend(case.steps(ctx).into_iter().filter(is_proof));
    let promised = Promised { offset, sent: None, time, is_acknowledged: true };
    let record = Record { placed, name: name.to_owned(), log, row, promised };
    links.push(first_promise(ctx, &record, leader));
    let gone = [vec![placed], cut_with(ctx, placed, leader, discard.time, None)].concat();
    Some(
        Proof::new(causes::TOPIC_FORGOTTEN, why, record.name, links)
            .reaching(of_records(ctx, gone)),
    )
}

/// The next leader's log ended at or below the record.
fn replaced(
    ctx: &Context<'_>,
    record: &Record<'_>,
    fate: Fate<'_>,
    writer: &LeaderEpoch,
    next: &LeaderEpoch,
) -> Option<Explanation> {
    let (Promised { offset, time, is_acknowledged, .. }, name) = (record.promised, &record.name);
    let (old, new) = (writer.node, next.node);
    let mut links = chain::faults(ctx, time, next.time);
    links.retain(|link| !crate::faults::of_link(ctx, link).is_some_and(Fault::is_of_frames));
    // The acknowledgement or read may have been in flight when the fault hit, or may have come from a leader that was cut off.
    links.extend(chain::fault_of(ctx, old, next.time));
    links.extend(chain::last_fault(ctx, old, writer.time, next.time));
    if matches!(fate, Fate::UncleanElection | Fate::NotReplicated) {
        // What kept the successor from fetching the record.
        links.extend(chain::shared_fault(ctx, new, time));
    }
    let (why, remark) = match fate {
        Fate::LostWithLastReplica { restart, follower, had_it } => {
            links.extend(cut(ctx, name, restart));
            links.extend(chain::out_of_sync(ctx, (name, record.log), follower, new, next.time));
            let followed = if had_it {
                " truncated its own copies"
            } else {
                " truncated its own log to match"
            };
            let why = format!(
                "Broker {new} was the last in-sync replica of {name} when it lost data. It became leader again without the records from offset {offset} on, \
                 and broker {follower}{followed}."
            );
            (why, ", without the record")
        }
        Fate::LostAtRestart(restart) => {
            links.extend(cut(ctx, name, restart));
            let promised = if is_acknowledged { "acknowledged" } else { "shown to consumers" };
            // Apache Kafka does not sync by default, so a reader needs to know why this cluster should have.
            let despite = match ctx.promises.config.fsync_before_ack {
                Some(true) => ", although this cluster promises to sync first",
                _ => "",
            };
            let why = format!(
                "Offset {offset} of {name} was {promised} before it was safely on disk{despite}: broker {} came back without it.",
                restart.node
            );
            (why, "")
        }
        Fate::TruncatedBySuccessor(truncation) => {
            links.extend(cut(ctx, name, truncation));
            let why = format!(
                "Broker {new} had offset {offset} of {name}, but truncated it away when it became leader."
            );
            (why, "")
        }
        Fate::UncleanElection => {
            links.extend(chain::out_of_sync(ctx, (name, record.log), new, old, next.time));
            let why = format!(
                "Broker {new} was elected leader of {name} although it was not in sync: it did not have offset {offset}."
            );
            (why, ", although it was not in sync")
        }
        Fate::NotReplicated => {
            let why = format!(
                "Broker {old} {} offset {offset} of {name} before it had reached broker {new}, an in-sync replica, which then became leader.",
                if is_acknowledged { "acknowledged" } else { "showed consumers" },
            );
            (why, ", without the record")
        }
        Fate::StartMoved(_) | Fate::DivergentTail { .. } | Fate::Kept => return None,
    };
    let value = ctx.quoted(ctx.index.key(record.placed.key), record.placed.slot);
    let epoch = next.epoch.map_or_else(String::new, |epoch| format!(" in epoch {epoch}"));
    let label = format!("becomes leader{epoch}, without value {value}");
    links.push(Link { label, ..elected(ctx, next, remark) });
    links.extend(last_copies(ctx, record, &value));
    Some(Explanation { cause: cause_of(fate, is_acknowledged)?, why, links })
}

/// A broker moved the start of its log past the record.
fn start_moved(
    ctx: &Context<'_>,
    record: &Record<'_>,
    place: &Whereabouts<'_>,
    moved: &ReplicaEvent,
) -> Option<Explanation> {
    let (Placed { key, offset, slot }, name) = (record.placed, &record.name);
    let is_legal =
        ctx.beginnings().explain(ctx, key, (slot, Some(offset)), Some(moved.row)).is_some();
    let (cause, remark) = if is_legal {
        (causes::RETENTION, "as its settings allow")
    } else if ctx.removals().deletion(ctx, key, (slot, Some(offset)), Some(moved.row)).is_some() {
        // A client has asked for that.
        return None;
    } else {
        (causes::BEGINNING_DELETED, "which its settings do not allow")
    };
    let why = format!(
        "Broker {} deleted the start of its log of {name}, including offset {offset}, {remark}.",
        moved.node
    );
    let mut links = Vec::from_iter(cut(ctx, name, moved));
    // A broker may have done it when it took over.
    let took_over = |next: &&LeaderEpoch| {
        next.node == moved.node && next.time <= moved.time.saturating_add(ELECTION_DELAY_NS)
    };
    if let Some(next) = place.next.filter(|_| !is_legal).filter(took_over) {
        links.extend(chain::last_fault(ctx, place.writer.node, place.writer.time, next.time));
        links.push(elected(ctx, next, ""));
    }
    Some(Explanation { cause, why, links })
}

/// A follower kept other records at the record's offset, and became the leader.
fn diverged(
    ctx: &Context<'_>,
    record: &Record<'_>,
    writer: &LeaderEpoch,
    follows: &ReplicaEvent,
    leader: &LeaderEpoch,
) -> Option<Explanation> {
    let ReplicaStep::Follows { end, .. } = follows.step else { return None };
    let (name, node, began) = (&record.name, leader.node, writer.start?);
    let why = format!(
        "Broker {node} kept its divergent records in {name} from offset {began}, where epoch {} had begun, instead of truncating them; \
         then it became leader.",
        writer.epoch?
    );
    let label = format!("follows, but keeps its own records from offset {began} on");
    let text = format!(
        "Broker {node} followed broker {} with a log of {name} that ended at offset {end}, and did not truncate it to {began}.",
        writer.node
    );
    let mut links = chain::faults(ctx, writer.time, leader.time);
    links.push(chain::of_node(
        ctx,
        Step::Restarted,
        (node, follows.time, follows.row),
        label,
        text,
    ));
    links.push(elected(ctx, leader, ", with other records there"));
    Some(Explanation { cause: causes::DIVERGENT_LOG_KEPT, why, links })
}

/// The leader answered with the offset of an older record of the same idempotent producer. That one stayed, and nobody ever read this one.
fn taken_for_retry(
    ctx: &Context<'_>,
    seen: &Observations,
    record: &Record<'_>,
    writer: &LeaderEpoch,
) -> Option<Explanation> {
    let (Placed { key, offset, slot }, history) = (record.placed, ctx.history);
    let table = ctx.index.key(key);
    let producer = |row: usize| history.producer(row).ok_or(history.process(row));
    let is_older = |other: &Slot| {
        let there = seen.get(key, offset, *other);
        let stayed = match ctx.stored_copies(key, *other) {
            Answer::Shown(copies) => copies.iter().any(|copy| copy.offset == offset),
            Answer::RuledOut | Answer::NotRecorded => table.was_polled(*other),
        };
        there.sent.is_some_and(|row| {
            table.sent_at(*other) <= table.sent_at(slot)
                && producer(row) == producer(record.row)
                && history.time(row).and_then(|time| record.log.writer_of(offset, time))
                    == Some(writer)
        }) && stayed
    };
    let was_written =
        table.was_polled(slot) || matches!(ctx.stored_copies(key, slot), Answer::Shown(_));
    if was_written || !record.promised.is_acknowledged || !ctx.promises.is_idempotent() {
        return None;
    }
    rivals(ctx, record).find(is_older)?;
    let why = format!(
        "Broker {} acknowledged the record with offset {offset} of {}, which belonged to an older record, and did not write it: \
         it mistook the batch for a retry.",
        writer.node, record.name
    );
    Some(Explanation { cause: causes::TAKEN_FOR_RETRY, why, links: Vec::new() })
}

/// The records of the same producer that were acknowledged at the next offsets, and that nobody received. A response names only the first
/// offset of a batch, so a batch that is longer than the older one also gets offsets of other producers' records.
fn rest_of_batch(ctx: &Context<'_>, Placed { key, offset, slot }: Placed) -> Vec<Placed> {
    let (table, history) = (ctx.index.key(key), ctx.history);
    let producer =
        |slot| table.writer(slot).map(|row| history.producer(row).ok_or(history.process(row)));
    let is_next = |next: &Slot| {
        producer(*next) == producer(slot)
            && table.sent_at(*next) < table.writer(slot)
            && !table.was_polled(*next)
            && ctx.stored_copies(key, *next).event().is_none()
    };
    let at = |offset| {
        let slot = slots(ctx, key, offset, None).into_iter().find(is_next)?;
        Some(Placed { key, offset, slot })
    };
    (offset..=i64::MAX).skip(1).map_while(at).collect()
}

/// The first promise: an acknowledgement or a read.
fn first_promise(ctx: &Context<'_>, record: &Record<'_>, writer: &LeaderEpoch) -> Link {
    let Record { row, name, placed: Placed { key, offset, slot }, .. } = record;
    let value = ctx.quoted(ctx.index.key(*key), *slot);
    let (op, node) = (ctx.op(*row), writer.node);
    let (step, label, text) = if record.promised.is_acknowledged {
        let text = format!(
            "Broker {node}, leader of {name}, acknowledged value {value} at offset {offset} ({op})."
        );
        (Step::Acknowledged, format!("value {value} acknowledged at offset {offset}"), text)
    } else {
        let text = format!(
            "Broker {node}, leader of {name}, returned value {value} at offset {offset} to {} ({op}).",
            chain::named(ctx, "consumer", *row)
        );
        (Step::Read, format!("receives value {value} at offset {offset}"), text)
    };
    let mut link = operation(ctx, step, *row, Some(node), label, text);
    link.time = ctx.answered_at(*row, *key, *slot).or(link.time);
    // The time is that at which the client saw the answer. The broker gave it while it lived.
    let kills = |fault: &Fault| {
        fault.kills() && fault.nodes.contains(&node) && fault.start > Some(writer.time)
    };
    if let Some(seen) = link.time
        && let Some(killed) =
            ctx.cluster.faults.last_during(writer.time, seen, kills).and_then(|fault| fault.start)
    {
        link.text += &format!(
            " The client saw the answer {} after the kill.",
            words::duration(seen.saturating_sub(killed))
        );
        link.time = Some(killed - 1);
    }
    link
}

/// The replicas that lost their copy of the record when they followed the new leader, each broker once.
fn last_copies(ctx: &Context<'_>, record: &Record<'_>, value: &str) -> Vec<Link> {
    let Promised { offset, time, .. } = record.promised;
    let link = |truncation: &ReplicaEvent| {
        let mut link = cut(ctx, &record.name, truncation)?;
        // After later elections, what a broker truncates there may be another record.
        let elections = record
            .log
            .leaders()
            .iter()
            .filter(|one| time < one.time && one.time <= truncation.time);
        if truncation.had(offset) && elections.count() <= 1 {
            link.label = format!("{}, dropping value {value}", link.label);
        }
        Some(link)
    };
    record.log.truncations_of(record.promised).filter_map(link).collect()
}

/// What a client later saw at the same offset.
fn instead(ctx: &Context<'_>, seen: &Observations, record: &Record<'_>) -> Option<Link> {
    let (Placed { key, offset, slot }, name) = (record.placed, &record.name);
    let (row, other) = rivals(ctx, record).find_map(|other| {
        let row = seen.get(key, offset, other).row()?;
        (row > record.row).then_some((row, other))
    })?;
    let [value, lost] = [other, slot].map(|slot| ctx.quoted(ctx.index.key(key), slot));
    let node = ctx.history.time(row).and_then(|time| Some(record.log.leader_at(time)?.node));
    let found = format!("value {value} at offset {offset}");
    let (done, label) = if seen.get(key, offset, other).polled.is_some() {
        (format!("received {found} of {name}"), format!("receives {found}, not value {lost}"))
    } else {
        (format!("wrote {found} of {name}"), format!("writes {found}, in place of value {lost}"))
    };
    Some(Link { label, ..chain::did(ctx, Step::Read, row, node, done) })
}
