//! Causes of a transaction that showed more or fewer records than it committed. A proof reaches that transaction alone.
//!
//! A replaced producer that still writes was not fenced. A last stable offset that does not advance lacks a marker. Records read
//! before their transaction ended show a last stable offset that is too high. Unless a late request ended the transaction, its markers
//! differed between partitions, or consumers were not informed of aborts. A missing marker looks like either, since the producer's next
//! marker takes its place.
//!
//! Where the history has the log, the marker in it has to agree with the cause. Otherwise what consumers received has to.

use crate::case::CaseToExplain;
use crate::chain::did;
use crate::context::Context;
use crate::proof::{PossibleCause, Proof};
use crate::reach::Reach;
use crate::transactions::{LATE_END, delivery, inits, late_request};
use crate::{reads, rollbacks};
use perjury_model::par::locked;
use perjury_model::producers::inits::Init;
use perjury_model::producers::transactions::{Ending, LateRequest, Transaction};
use perjury_model::records::Slot;
use perjury_model::rows::{Op, period};
use perjury_model::values::{KeyId, Kind, Process};
use perjury_model::{Answer, Period};
use perjury_report::catalogue::causes;
use perjury_report::finding::{Link, Step};
use perjury_rules::case::Damage;
use perjury_rules::names;

/// The transaction that a case is about, as far as one topic-partition shows it.
#[derive(Clone, Copy)]
struct Part<'c> {
    ctx: &'c Context<'c>,
    whole: &'c Transaction,
    key: KeyId,
    /// Whether it took effect too early or wrongly, or failed to.
    damage: Damage,
}

/// A record that a transaction wrote, with the offset that it was told.
#[derive(Clone, Copy)]
struct Written {
    slot: Slot,
    offset: Option<i64>,
}

impl<'c> Part<'c> {
    fn of(ctx: &'c Context<'c>, case: &CaseToExplain<'_>) -> Option<Self> {
        let (key, ended_in) = (case.key?, |row: usize| ctx.transactions().ended_in(row));
        let writer = || ended_in(ctx.index.key(key).writer(case.record?.slot)?);
        let (whole, damage) = match case.anomaly() {
            // The record that was read may only follow those of the open transaction.
            names::EARLY_READ | names::OFFSET_REGRESSION => {
                (case.breach.and_then(ended_in).or_else(writer), Damage::Exposed)
            }
            names::EXACTLY_ONCE_VIOLATION => {
                let mut all = case.rows.iter().filter_map(|row| ended_in(*row));
                (all.find(|one| one.outcome == Kind::Fail), Damage::Exposed)
            }
            _ => (writer(), case.rule.damage),
        };
        Some(Part { ctx, whole: whole?, key, damage })
    }

    fn is_committed(&self) -> bool {
        self.whole.outcome == Kind::Ok
    }

    fn reach(&self) -> Reach {
        Reach::Transaction { damage: self.damage, writer: self.whole.row }
    }

    /// What was read of an aborted transaction while it was open is missing afterwards.
    fn reach_while_open(&self) -> Vec<Reach> {
        let gone =
            (!self.is_committed()).then(|| Part { damage: Damage::Missing, ..*self }.reach());
        [self.reach()].into_iter().chain(gone).collect()
    }

    fn records(&self) -> Vec<Written> {
        let mut all = Vec::new();
        self.ctx.index.for_each_write(self.whole.row, |to, slot, offset| {
            all.extend((to == self.key).then_some(Written { slot, offset }));
        });
        all
    }

    /// Whether each of its records was received, in the order of sending.
    fn received(&self) -> Vec<bool> {
        self.records().iter().map(|one| self.ctx.index.key(self.key).was_polled(one.slot)).collect()
    }

    /// Whether the final read returned one of its records.
    fn stayed(&self) -> bool {
        self.records().iter().any(|one| self.ctx.sightings(self.key).returned(one.slot))
    }

    /// The next transaction of its producer in this topic-partition.
    fn next(&self) -> Option<Self> {
        let mut later =
            self.ctx.transactions().after(self.whole).map(|whole| Part { whole, ..*self });
        later.find(|part| !part.records().is_empty())
    }

    /// How it ended in the log.
    fn ending(&self) -> Answer<Ending> {
        let number = |one: &Written| self.ctx.number_of(self.key, one.slot);
        let values = Vec::from_iter(self.records().iter().filter_map(number));
        self.ctx.cluster.ending(&self.ctx.key(self.key), self.whole, &values)
    }

    /// Whether its producer never ended it, so that nothing could be refused, and its successor should have had it aborted.
    fn is_abandoned(&self) -> bool {
        inits(self.ctx, self.whole.row).iter().any(|init| init.invoked > self.whole.row)
            && self.ctx.transactions().after(self.whole).next().is_none()
    }

    /// Whether nobody received any of its records, although no leader lacked them. A marker hides records, but puts no others there.
    fn is_hidden(&self) -> Option<bool> {
        let Written { slot, offset } = *self.records().first()?;
        let log = self.ctx.cluster.logs.of(&self.ctx.key(self.key))?;
        let is_replaced = |one: &Written| one.offset.is_some_and(|offset| !self.is_gap(offset));
        let is_kept = (log.lasting_writer_of(offset?, self.whole.began?).is_some()
            && !self.records().iter().any(is_replaced))
            || self.ctx.is_stored(self.key, slot);
        Some(is_kept && !self.received().contains(&true))
    }

    /// Whether nobody received any record at its offsets. After a failover that lost it, others would usually be there.
    fn leaves_gaps(&self) -> bool {
        self.records().into_iter().all(|one| one.offset.is_some_and(|offset| self.is_gap(offset)))
    }

    fn is_gap(&self, offset: i64) -> bool {
        let table = self.ctx.index.key(self.key);
        crate::records::slots(self.ctx, self.key, offset, None)
            .iter()
            .all(|slot| !table.was_polled(*slot))
    }

    /// Whether only a marker of its own can hide it: the next transaction of its producer here was committed and read, or there was none.
    fn has_own_marker(&self) -> bool {
        let (history, row) = (self.ctx.history, self.whole.row);
        match self.next() {
            Some(next) => next.is_committed() && next.received().contains(&true),
            // The producer of a process that ended continues in another one.
            None => !(row + 1..history.len()).any(|later| {
                history.process(later) == self.whole.process && history.kind(later) == Kind::Info
            }),
        }
    }

    /// Whether, without the log, only its own abort marker explains that nobody received it.
    fn is_hidden_by_marker(&self) -> bool {
        self.has_own_marker() && self.late_request().is_none() && !reads::have_skipped(self.ctx)
    }

    /// Whether one marker in its midst explains what was received. A marker decides all that was written before it, so the records that
    /// it decided wrongly come first.
    fn is_split(&self) -> bool {
        let (mut received, is_commit) = (self.received(), self.damage == Damage::Exposed);
        received.dedup();
        self.ctx.is_removing
            || !((received.len() > 2 && !is_commit) || received.first() == Some(&!is_commit))
    }

    /// The request of its own producer that can have ended it so.
    fn late_request(&self) -> Option<LateRequest> {
        late_request(self.ctx, self.whole, self.damage == Damage::Exposed)
            .filter(|_| self.is_split())
    }

    /// The event which shows that a late EndTxn reached it: the delivery of one, a commit without an answer, or the coordinator's
    /// word that it had ended.
    fn late_end(&self) -> Option<Link> {
        let ctx = self.ctx;
        match self.late_request() {
            Some(LateRequest::Delivered(row)) => return Some(delivery(ctx, row, "EndTxn")),
            // A torn commit hides records as a late abort does, but nothing else commits one aborted transaction among many.
            Some(LateRequest::Unanswered(row)) if self.damage == Damage::Exposed => {
                let done = "got no answer to its request to commit, and sent it again".to_owned();
                return Some(did(ctx, Step::Acknowledged, row, None, done));
            }
            Some(LateRequest::Unanswered(_)) | None => {}
        }
        let refused = ctx.transactions().refusal(self.whole).filter(|_| self.is_split())?.row;
        let done = "was refused, because its transaction had already been ended".to_owned();
        (!shares_id(ctx, refused)).then(|| did(ctx, Step::Acknowledged, refused, None, done))
    }

    /// The event that shows a late EndTxn, for a case about the time of a read. A late abort, too, lets consumers read on while the producer takes its
    /// transaction for open.
    fn any_late_end(&self) -> Option<Link> {
        self.late_end().or_else(|| Part { damage: Damage::Missing, ..*self }.late_end())
    }

    /// Whether the log, or else the final read, shows the marker that a late request would have written.
    fn has_unasked_marker(&self, case: &CaseToExplain<'_>) -> bool {
        match self.ending() {
            Answer::Shown(ending) => ending.is_unasked,
            // A broker that serves open transactions looks the same.
            _ if is_about_time(case) => false,
            _ if self.damage == Damage::Exposed => {
                self.stayed() || self.ctx.around.final_read.is_none() || self.ctx.is_removing
            }
            _ => true,
        }
    }

    /// Whether it was still open when the case's read ended.
    fn was_open(&self, case: &CaseToExplain<'_>) -> Option<bool> {
        let (history, own) = (self.ctx.history, self.whole);
        let first_read = self.ctx.index.key(self.key).first_read(case.record?.slot)?;
        let read = case.promise.filter(|_| is_about_time(case)).unwrap_or(first_read);
        // A record that is read before it is sent says nothing about transactions.
        let time = history.time(read).filter(|_| Some(read) > own.invoked)?;
        let is_own_read = case.anomaly() == names::PRECOMMITTED_READ;
        Some(match self.ending() {
            // The transaction read its own record, so only a marker that it had not asked for can have ended it before.
            Answer::Shown(ending) if is_own_read => !ending.is_unasked,
            Answer::Shown(ending) => ending.was_open_at(time) && !ending.is_shared,
            // A coordinator that ends transactions unasked may have committed it early, which its producer need not notice.
            _ if self.ctx.transactions().is_near_refusal(own) => false,
            _ if is_own_read => true,
            // Any other may have been aborted before the read, by its producer's successor or by its timeout.
            _ => {
                case.anomaly() == names::EARLY_READ
                    && self.is_committed()
                    && own.commit_at.map_or(read < own.row, |asked| time < asked)
            }
        })
    }
}

/// Whether the case is about when records became visible, and not about whether they should.
fn is_about_time(case: &CaseToExplain<'_>) -> bool {
    matches!(case.anomaly(), names::EARLY_READ | names::OFFSET_REGRESSION)
}

/// Whether the log of the case's partition or of a coordinator lost committed records meanwhile. Then any marker may be wrong or gone.
fn follows_rollback(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> bool {
    // Without the brokers' logs, any failover may have.
    let may_have = |period| {
        !ctx.cluster.logs.has_replica_logs()
            && ctx.cluster.any_failover(case.partition, period).is_some()
    };
    case.period.is_some_and(|period| {
        ctx.cluster.rollback(case.partition, period).is_some() || may_have(period)
    }) || rollbacks::during(ctx, case).is_some()
}

/// Proves why the case shows more or less of a transaction than was committed.
pub(crate) fn prove<'c>(ctx: &'c Context<'c>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let (anomaly, key, own) = (case.anomaly(), case.partition, Part::of(ctx, case)?);
    if follows_rollback(ctx, case) {
        return None;
    }
    let leader = case.promise.and_then(|row| case.log(ctx)?.leader_at(ctx.history.time(row)?));
    let leader = leader.map_or_else(|| "A leader".to_owned(), |one| format!("Broker {}", one.node));
    let mut chain = case.steps_with_record(ctx);
    if anomaly == names::TORN_TRANSACTION {
        chain.extend(passed(ctx, case));
    }
    let late = if is_about_time(case) { own.any_late_end() } else { own.late_end() };
    let is_delivered = late.as_ref().is_some_and(|link| link.step == Step::Fault);
    let ending = own.ending().event();
    let is_aborted_in_log = ending.is_none_or(|ending| ending.is_aborted() && !ending.is_unasked);
    // Where aborted records are served for good, a read proves neither a commit nor an open transaction.
    let is_served =
        || *locked(&ctx.serves_aborted).entry(own.key).or_insert_with(|| are_served(ctx, own.key));
    let (cause, why, reach) = if anomaly == names::G1A
        && is_aborted_in_log
        && (ending.is_some() || !is_delivered)
        && is_served()
        && (ending.is_none() || own.stayed())
    {
        let why = format!(
            "{leader} did not tell read_committed consumers of {key} which transactions had been aborted."
        );
        (causes::ABORTED_RECORDS_SERVED, why, vec![own.reach()])
    } else if let Some(link) = late.clone().filter(|_| own.has_unasked_marker(case)) {
        chain.push(link);
        (causes::LATE_END_OF_TRANSACTION, LATE_END.to_owned(), vec![own.reach()])
    } else if own.damage == Damage::Exposed
        && (ending.is_some() || late.is_none())
        && own.was_open(case) == Some(true)
    {
        let why = format!(
            "{leader} gave read_committed consumers records of {key} while their transactions were open."
        );
        (causes::OPEN_TRANSACTION_SERVED, why, own.reach_while_open())
    } else if anomaly == names::TORN_TRANSACTION
        && is_aborted_in_log
        && own.is_hidden()?
        && (ending.is_some() || own.is_hidden_by_marker())
        && !has_new_coordinator(ctx, own.whole)
    {
        let why = format!(
            "A transaction was committed on some partitions but aborted on {key}: consumers received only a part of it."
        );
        (causes::MARKERS_DIFFER, why, vec![own.reach()])
    } else {
        return None;
    };
    Some(Proof::new(cause, why, key.to_owned(), chain).reaching(reach))
}

/// Whether a transaction coordinator changed while this transaction ran or shortly before. Two coordinators may each have written a marker.
fn has_new_coordinator(ctx: &Context<'_>, own: &Transaction) -> bool {
    let from = own.began.map_or(i64::MIN, |began| {
        began.saturating_sub(perjury_model::brokers::leaders::ELECTION_DELAY_NS)
    });
    ctx.cluster
        .logs
        .coordinator_change(rollbacks::TRANSACTIONS, from, own.ended.unwrap_or(i64::MAX))
        .is_some()
}

pub(crate) fn possible_causes<'c>(
    ctx: &'c Context<'c>,
    case: &CaseToExplain<'_>,
) -> Option<Vec<PossibleCause>> {
    let own = Part::of(ctx, case)?;
    let (ending, stayed) = (own.ending().event(), own.stayed());
    let is_hidden =
        own.damage == Damage::Missing && (own.is_hidden() == Some(true) || own.leaves_gaps());
    let is_aborted = own.damage == Damage::Exposed && !own.is_committed();
    let is_abandoned = is_aborted && own.is_abandoned();
    let was_read_open = |one: &Written| {
        ctx.index.key(own.key).first_read(one.slot).is_some_and(|read| read < own.whole.row)
    };
    let is_early = is_about_time(case)
        || case.anomaly() == names::PRECOMMITTED_READ
        || (is_aborted && own.records().iter().any(was_read_open));
    let has_late_request = own.late_request().is_some()
        || (if is_early { own.any_late_end() } else { own.late_end() }).is_some()
        || (is_early && late_request(ctx, own.whole, false).is_some());
    let is_aborted_in_log = ending.is_none_or(|ending| ending.is_aborted());
    let lacks_marker = match ending {
        Some(ending) => ending.is_shared || ending.marker.is_none(),
        None if is_hidden => own.next().is_none() || !own.has_own_marker(),
        None => is_aborted && own.next().is_none_or(|next| next.is_committed()),
    };
    // Without the log, such a commit shows only as records that were read too early, or that stayed although they were aborted.
    let has_unseen_commit = ending.is_none()
        && (is_early || (is_aborted && stayed))
        && ctx.transactions().may_have_unseen_commit(ctx.cluster, own.whole);
    let is_late = match ending {
        // The records after such a marker are in no transaction, and get whichever marker comes next.
        Some(ending) => ending.is_unasked || (has_late_request && lacks_marker),
        None => has_late_request || has_unseen_commit,
    };
    let possible =
        |cause, holds: bool| holds.then(|| PossibleCause::new(cause).reaching([own.reach()]));
    let is_unfenced = is_abandoned || shares_id(ctx, own.whole.row);
    let may_be_open = own.damage == Damage::Exposed
        && !(is_aborted && stayed)
        && (ending.is_none() || own.was_open(case) != Some(false) || is_aborted);
    let all = [
        possible(causes::LATE_END_OF_TRANSACTION, is_late),
        possible(causes::ABORTED_RECORDS_SERVED, is_aborted && stayed && is_aborted_in_log),
        // The markers of a producer that was not fenced end the transactions of its successor, just as late requests do.
        possible(causes::OLD_PRODUCER_ACCEPTED, is_unfenced).map(PossibleCause::undermining),
        possible(causes::MARKERS_DIFFER, is_hidden && is_aborted_in_log),
        // Without the log, a missing marker looks like a consumer that was not told of an abort.
        possible(causes::MARKER_MISSING, lacks_marker)
            .map(|one| one.undermining_if(ending.is_none() && is_aborted)),
        may_be_open.then(|| {
            PossibleCause::new(causes::OPEN_TRANSACTION_SERVED).reaching(own.reach_while_open())
        }),
    ];
    Some(all.into_iter().flatten().collect())
}

/// Two producers that both count as one send the same sequence numbers.
pub(crate) fn possibly_unfenced(
    ctx: &Context<'_>,
    case: &CaseToExplain<'_>,
) -> Option<PossibleCause> {
    let record = case.record?;
    let row = ctx.index.key(record.key).writer(record.slot).filter(|row| shares_id(ctx, *row))?;
    let reach = Reach::Transaction { damage: Damage::Misplaced, writer: row };
    Some(PossibleCause::new(causes::OLD_PRODUCER_ACCEPTED).reaching([reach]).undermining())
}

/// The write of a producer that was replaced is its own proof, unless a coordinator may not have known one of the two producers: it lost
/// records, or it led again and may have gone on with its earlier state.
pub(crate) fn not_fenced(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let why = "A producer kept writing after another one had taken over its transactional id: it was not fenced.";
    let row = case.breach.filter(|_| !follows_rollback(ctx, case))?;
    let is_own = |init: &&Init| {
        Some(Process::Client(init.process)) == ctx.history.process(row) && init.invoked < row
    };
    let since = inits(ctx, row).iter().rfind(is_own).map_or(row, |init| init.invoked);
    let Period { from, to } = period(ctx.history, since, row);
    if ctx.cluster.logs.has_returning_coordinator(rollbacks::TRANSACTIONS, from, to) {
        return None;
    }
    let (key, chain) = (case.partition.to_owned(), case.steps_with_record(ctx));
    let proof = Proof::new(causes::OLD_PRODUCER_ACCEPTED, why.to_owned(), key, chain);
    Some(proof.reaching(Damage::ALL.map(|damage| Reach::Transaction { damage, writer: row })))
}

/// The write of a producer that was replaced belongs to that cause if another such write proves it.
pub(crate) fn possibly_not_fenced(case: &CaseToExplain<'_>) -> Option<PossibleCause> {
    let row = case.breach?;
    let reach = Damage::ALL.map(|damage| Reach::Transaction { damage, writer: row });
    Some(PossibleCause::new(causes::OLD_PRODUCER_ACCEPTED).reaching(reach).undermining())
}

/// A transaction that stays open in a topic-partition is its own proof, unless a replica may have had its marker and lost it.
pub(crate) fn missing(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Proof> {
    let key = case.partition;
    let since_its_start = Period { from: i64::MIN, to: case.period?.to };
    let was_cut = case.log(ctx).zip(case.offset).is_some_and(|(log, offset)| {
        log.lost_records(offset, since_its_start)
            || ctx.cluster.rollback(key, since_its_start).is_some()
    });
    let has_forgotten = ctx.cluster.coordinator_truncated(rollbacks::TRANSACTIONS, since_its_start);
    if key.is_empty() || was_cut || has_forgotten || rollbacks::during(ctx, case).is_some() {
        return None;
    }
    let why = format!(
        "A transaction ended, but {key} never got its marker: there it stays open, and holds back read_committed consumers, until \
         another transaction of its producer ends."
    );
    Some(Proof::new(causes::MARKER_MISSING, why, key.to_owned(), case.steps_with_record(ctx)))
}

/// The consumer that read past the case's record.
fn passed(ctx: &Context<'_>, case: &CaseToExplain<'_>) -> Option<Link> {
    let (name, offset) = (case.partition, case.offset?);
    let (row, next) = crate::records::read_after(ctx, case.key?, offset)?;
    let done = format!("read on to offset {next} of {name}, and never received offset {offset}");
    Some(did(ctx, Step::Read, row, None, done))
}

/// Whether consumers received most of the aborted records in a topic-partition.
fn are_served<'c>(ctx: &'c Context<'c>, key: KeyId) -> bool {
    // What is served only while its transaction is open does not reach the final read. In a run that ended before that, an
    // abort that is not served yet cannot be told from one that is hidden.
    let has_final_read = ctx.around.final_read.as_ref().is_some_and(|read| read.end > read.begin);
    if !has_final_read && ctx.history.is_run() {
        return false;
    }
    let is_served = |slot, ended_in: usize| match has_final_read {
        true => ctx.sightings(key).returned(slot),
        false => ctx.index.key(key).first_read(slot) > Some(ended_in),
    };
    let (mut served, mut hidden) = (0u64, 0u64);
    for whole in ctx.transactions().aborted() {
        let own = Part { ctx, whole, key, damage: Damage::Exposed };
        let records = own.records();
        // A late request may have committed it, or the successor of a producer that was not fenced.
        if records.is_empty() || own.late_end().is_some() || own.is_abandoned() {
            continue;
        }
        for Written { slot, offset } in records {
            served += u64::from(is_served(slot, whole.row));
            hidden += u64::from(!is_served(slot, whole.row) && offset.is_some());
        }
    }
    served > hidden
}

/// Whether another producer, which had taken the same transactional id by then, went on after this operation began.
fn shares_id(ctx: &Context<'_>, row: usize) -> bool {
    let others = inits(ctx, row)
        .iter()
        .filter(|init| init.invoked < row)
        .map(|init| Some(Process::Client(init.process)));
    let others = Vec::from_iter(others.filter(|other| *other != ctx.history.process(row)));
    let goes_on =
        |later| ctx.history.op(later) == Op::Txn && others.contains(&ctx.history.process(later));
    !others.is_empty() && (ctx.invoked(row).unwrap_or(row)..ctx.history.len()).any(goes_on)
}
