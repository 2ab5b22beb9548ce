//! The records of a share group and the events that may have hit them, in the terms of the specification.

use crate::brokers::exposure::{Exposure, Risk};
use crate::brokers::faults::{Fault, ShareFetchEffect};
use crate::excuses::event::Event;
use crate::excuses::excuse::Excuse;
use crate::logs::Logs;
use crate::period::Period;
use crate::points::Points;
use crate::rows::Op;
use perjury_history::{KeyId, Kind, MopRef};
use perjury_spec::moves::LOCK_EXPIRY;
use perjury_spec::share::{self, Breach, Delivery, Events, Limits, Record, Reply};
use std::cell::Cell;
use std::collections::BTreeMap;

/// How many records below an acknowledged one are asked whether they held the start offset back.
const LOWER_MAX: usize = 100;

/// An acknowledged record.
#[derive(Debug, Clone, Copy)]
pub struct Shared<'c> {
    /// Its topic-partition.
    pub id: KeyId,
    /// The name of that.
    pub key: &'c str,
    /// Its offset.
    pub offset: i64,
    /// The completion of its send.
    pub sent: usize,
    /// Its deliveries.
    pub record: Record<'c>,
}

/// All acknowledged records of the topic-partitions that the group knows.
pub fn records<'c>(ctx: &'c Logs<'c>) -> impl Iterator<Item = Shared<'c>> {
    let time = |row: usize| ctx.history.time(row).unwrap_or(0);
    sends(ctx).filter_map(move |(sent, id, offset)| {
        let (key, partition) = ctx.history.deliveries.partitions.get_key_value(&ctx.key(id))?;
        let deliveries = partition.records.get(&offset).map_or(&[][..], Vec::as_slice);
        let passed =
            partition.starts.get(partition.starts.partition_point(|(_, start)| *start <= offset));
        let record = Record {
            offset,
            sent: time(ctx.began(sent)),
            deliveries,
            passed: passed.map(|(row, _)| (*row, time(*row))),
        };
        Some(Shared { id, key, offset, sent, record })
    })
}

/// The row, the topic-partition and the offset of each record that was acknowledged with an offset.
pub fn sends<'c>(ctx: &'c Logs<'c>) -> impl Iterator<Item = (usize, KeyId, i64)> {
    ctx.history.client_ops(|op| op == Op::Send, |kind| kind == Kind::Ok).flat_map(move |row| {
        ctx.history.mops(row).filter_map(move |mop| match mop {
            MopRef::Send { key, offset: Some(offset), .. } => Some((row, key, offset)),
            _ => None,
        })
    })
}

/// The group's settings. If nobody was told them, nothing is held against them.
pub fn limits(ctx: &Logs<'_>) -> Limits {
    ctx.history.deliveries.limits.unwrap_or(Limits { lock: 0, deliveries: u64::MAX })
}

/// Every breach of a record's states, and what may explain it.
pub fn breaches<'c>(
    ctx: &'c Logs<'c>,
) -> impl Iterator<Item = (Shared<'c>, Breach<'c>, Option<Excuse>)> {
    let (limits, mishaps) = (limits(ctx), Mishaps::find(ctx));
    records(ctx).flat_map(move |one| {
        let all = share::breaches(
            &one.record,
            limits,
            &Partition { ctx, key: one.key, mishaps: &mishaps },
        );
        all.into_iter().map(move |(breach, by)| {
            let removed = || matches!(breach, Breach::Passed).then(|| removal(ctx, &one)).flatten();
            let last = one.record.deliveries.last().map(|last| last.row);
            let last = last.max(one.record.passed.map(|(row, _)| row)).unwrap_or(one.sent);
            let event = |by| {
                if by == &LOCK_EXPIRY { Event::Limit } else { Event::OfShareGroup(one.sent, last) }
            };
            (one, breach, by.map(|by| Excuse::by(&[by], event(by))).or_else(removed))
        })
    })
}

/// How far a log can have come, by the final read. A share group goes on after that.
#[derive(Debug, Clone, Copy)]
pub struct LogEnd {
    /// The row in which the final read began.
    begin: usize,
    before: i64,
    after: Option<i64>,
}

impl LogEnd {
    /// The end of a topic-partition whose final read was completed.
    pub fn of(ctx: &Logs<'_>, id: KeyId) -> Option<LogEnd> {
        let read = ctx.around.final_read.as_ref().filter(|read| read.completed)?;
        let (table, before) = (ctx.index.key(id), *read.targets.get(&ctx.key(id))?);
        let is_settled = |slot| {
            table.writer(slot).is_some_and(|row| row < read.begin && ctx.is_ok(row))
                || table.first_offset(slot).is_some_and(|offset| offset < before)
        };
        // The other records may be appended later, each once if their producers are idempotent. Markers take offsets too.
        let more = i64::try_from(table.slots().filter(|slot| !is_settled(*slot)).count()).ok()?;
        let is_bounded =
            (more == 0 || ctx.promises.is_idempotent()) && !table.producers.has_transactions;
        let after = is_bounded.then(|| before.saturating_add(more));
        Some(LogEnd { begin: read.begin, before, after })
    }

    /// The highest end that the log can have had in this row.
    pub fn at(self, row: usize) -> Option<i64> {
        if row < self.begin { Some(self.before) } else { self.after }
    }
}

/// The first of these rising start offsets that was beyond the end of its log when it was reported, with its row.
pub fn start_beyond_the_log(
    ctx: &Logs<'_>,
    id: KeyId,
    starts: &[(usize, i64)],
) -> Option<(usize, i64)> {
    let (table, end) = (ctx.index.key(id), LogEnd::of(ctx, id));
    let read_until = ctx.around.final_read.as_ref().map_or(0, |read| read.end);
    let (mut place, mut last_sent) = (0, None);
    starts.iter().copied().find(|&(row, start)| {
        let below = place..table.index_from(start);
        place = below.end;
        let received = below.map(|at| table.picked_at(at)).filter(|slot| table.was_polled(*slot));
        last_sent = received.map(|slot| table.sent_at(slot)).fold(last_sent, Option::max);
        (last_sent > Some(row) || end.and_then(|end| end.at(row)).is_some_and(|end| start > end))
            && !ctx.may_be_cut(Some(id), row.max(read_until).max(last_sent.unwrap_or(0)))
    })
}

/// A group's start offset follows the start of the log.
fn removal(ctx: &Logs<'_>, one: &Shared<'_>) -> Option<Excuse> {
    let key = ctx.index.key(one.id);
    key.slot_at_offset(one.offset)?;
    ctx.emptied(one.id, key.index_from(one.offset), one.record.passed?.0)
}

/// Periods, for counting those that overlap another.
#[derive(Debug)]
struct Periods {
    starts: Vec<i64>,
    ends: Vec<i64>,
}

impl Periods {
    fn new(all: impl Iterator<Item = (i64, i64)>) -> Periods {
        let (mut starts, mut ends): (Vec<_>, Vec<_>) = all.unzip();
        starts.sort_unstable();
        ends.sort_unstable();
        Periods { starts, ends }
    }

    fn within(&self, from: i64, to: i64) -> u64 {
        self.starts
            .partition_point(|start| *start <= to)
            .saturating_sub(self.ends.partition_point(|end| *end < from)) as u64
    }
}

/// All that may cost a record a delivery.
struct Mishaps<'c> {
    /// By their beginning and their end.
    faults: Points<(&'c Fault, ShareFetchEffect), 2>,
    /// A member may have let the lock on a fetched record expire, or have left without returning it.
    absences: Periods,
    /// A member was in the group.
    members: Periods,
    /// An acknowledgement failed, perhaps with its session.
    failures: Periods,
    timeout: i64,
    /// By topic-partition, the polls during which none of these was in effect.
    calm: BTreeMap<&'c str, Vec<Poll>>,
}

/// The records of one topic-partition in one poll.
struct Poll {
    not_before: i64,
    received: i64,
    highest: i64,
}

impl<'c> Mishaps<'c> {
    fn find(ctx: &'c Logs<'c>) -> Self {
        let (all, lock) = (&ctx.history.deliveries, limits(ctx).lock);
        let span = |fault: &Fault| {
            let began = fault.start.unwrap_or(0);
            // A killed broker has no session to lose while it is down.
            [began, if fault.kills() { began } else { fault.healed.unwrap_or(i64::MAX) }]
        };
        let absences = all.polls.values().flat_map(|polls| {
            let gaps = polls.array_windows().map(|[(_, ended), (_, next)]| (*ended, *next));
            let stalls = gaps.filter(move |(from, to)| to.saturating_sub(*from) >= lock);
            stalls.chain(polls.last().map(|(began, ended)| (*began, ended.saturating_add(lock))))
        });
        let answers = all
            .partitions
            .values()
            .flat_map(|one| one.records.values().flatten())
            .filter_map(|one| one.answer);
        let failed = answers.filter(|one| matches!(one.reply, Reply::Unknown | Reply::Unreported));
        let failed = BTreeMap::from_iter(
            failed.map(|one| (one.asked, one.ended.map_or(i64::MAX, |(_, time)| time))),
        );
        let disruptions = ctx.cluster.faults.disrupting_share_fetches();
        let mut mishaps = Mishaps {
            faults: disruptions.map(|(fault, effect)| (span(fault), (fault, effect))).collect(),
            absences: Periods::new(absences),
            members: Periods::new(
                all.polls.values().filter_map(|polls| Some((polls.first()?.0, polls.last()?.1))),
            ),
            failures: Periods::new(
                failed
                    .into_iter()
                    .map(|(asked, ended)| (ctx.history.time(asked).unwrap_or(0), ended)),
            ),
            timeout: all.timeout.unwrap_or(lock).max(1),
            calm: BTreeMap::new(),
        };
        for (key, partition) in &all.partitions {
            let polls = partition.polls.iter().filter_map(|(row, offsets)| {
                let highest = *offsets.last()?;
                let one = partition.records.get(&highest)?.iter().rfind(|one| one.row == *row)?;
                Some(Poll { not_before: one.not_before, received: one.received, highest })
            });
            let events = Partition { ctx, key, mishaps: &mishaps };
            let calm = polls
                .filter(|poll| events.unseen_deliveries(poll.not_before, poll.received) == 0)
                .collect();
            mishaps.calm.insert(key, calm);
        }
        mishaps
    }
}

/// The events of one topic-partition.
struct Partition<'a> {
    ctx: &'a Logs<'a>,
    key: &'a str,
    mishaps: &'a Mishaps<'a>,
}

impl Partition<'_> {
    /// Whether such a fault hit its leader between two times. A member may give up a request until its timeout after the healing.
    fn is_hit(&self, from: i64, to: i64, is_it: impl Fn(&Fault, ShareFetchEffect) -> bool) -> bool {
        let from = from.saturating_sub(self.mishaps.timeout);
        let terms = self
            .ctx
            .around
            .cluster
            .logs
            .of(self.key)
            .map_or(&[][..], |replicas| replicas.leaders_between(from, to));
        let is_own = |fault: &Fault| {
            fault.nodes.is_empty()
                || terms.is_empty()
                || terms.iter().any(|term| fault.nodes.contains(&term.node))
        };
        // A member that cannot reach the group's coordinator loses its partitions, wherever they are.
        let effect = |fault: &Fault, own: ShareFetchEffect| match own {
            _ if is_own(fault) => Some(own),
            _ if !self.ctx.cluster.may_coordinate(&fault.nodes, Period { from, to }) => None,
            ShareFetchEffect::Ends => Some(own),
            _ => Some(ShareFetchEffect::Disconnects),
        };
        let during = self.mishaps.faults.all().at_most(0, to).at_least(1, from);
        during.any(|(fault, own)| effect(fault, *own).is_some_and(|effect| is_it(fault, effect)))
    }
}

impl Events for Partition<'_> {
    fn has_election(&self, from: i64, to: i64) -> bool {
        let (cluster, exposed) = (self.ctx.cluster, self.ctx.cluster.exposures.of(self.key));
        if exposed.is_recorded(from) {
            exposed.recent(Risk::Leader, Period { from, to }, |_| true).is_some()
        } else {
            // Perjury records every leader that it sees.
            cluster.leader_changes.next(Some(self.key), from).is_some()
        }
    }

    fn has_former_leader(&self, since: i64, asked: i64, answered: i64) -> bool {
        let exposed = self.ctx.cluster.exposures.of(self.key);
        if !exposed.is_recorded(since) {
            return self.has_election(since, answered);
        }
        // A leader that was deposed before the record was sent never showed it to anybody.
        let had_record = |one: &Exposure| one.elected.is_none_or(|elected| since <= elected);
        exposed.find(Risk::Leader, Period { from: asked, to: answered }, had_record).is_some()
    }

    fn has_lost_connection(&self, from: i64, to: i64) -> bool {
        self.is_hit(from, to, |_, hit| hit != ShareFetchEffect::Ends)
    }

    fn overtaken(&self, offset: i64, after: i64) -> Option<i64> {
        let polls = self.mishaps.calm.get(self.key)?;
        let later = &polls[polls.partition_point(|poll| poll.received < after)..];
        later
            .iter()
            .find(|poll| poll.not_before >= after && poll.highest > offset)
            .map(|poll| poll.received)
    }

    fn count_on_both_sides(&self, offset: i64) -> Option<u64> {
        let all = &self.ctx.history.deliveries.partitions.get(self.key)?.records;
        let (lower, higher) =
            (all.range(..offset).next_back()?.1.first()?, all.range(offset..).next()?.1.first()?);
        ((lower.row, lower.count) == (higher.row, higher.count)).then_some(lower.count)
    }

    fn any_up_to(&self, offset: i64, is_it: &dyn Fn(&[Delivery]) -> bool) -> bool {
        let own = self.ctx.history.deliveries.partitions.get(self.key);
        // A group's start offset follows the start of the log.
        own.filter(|_| !self.ctx.is_removing).is_some_and(|own| {
            own.records.range(..=offset).rev().take(LOWER_MAX).any(|(_, all)| is_it(all))
        })
    }

    fn unseen_deliveries(&self, from: i64, to: i64) -> u64 {
        let Mishaps { absences, members, failures, timeout, .. } = self.mishaps;
        let (all, limit) = (
            Cell::new(absences.within(from, to) + failures.within(from, to)),
            limits(self.ctx).deliveries,
        );
        self.is_hit(from, to, |fault, hit| {
            let (began, ended) =
                (fault.start.unwrap_or(0).max(from), fault.healed.unwrap_or(i64::MAX).min(to));
            all.set(
                all.get().saturating_add(match hit {
                    ShareFetchEffect::DropsFetches if began <= ended => u64::MAX,
                    ShareFetchEffect::Silences if began <= ended => members
                        .within(began, ended)
                        .saturating_mul((ended.abs_diff(began) / timeout.unsigned_abs()).max(1)),
                    _ => 1,
                }),
            );
            all.get() >= limit
        });
        all.get()
    }
}

/// A member of a share group printed a record that another one had settled.
pub fn late_delivery() -> Excuse {
    Excuse::by(&[&LOCK_EXPIRY], Event::Unrecorded)
}
