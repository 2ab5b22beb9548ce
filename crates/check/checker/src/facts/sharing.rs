//! The records of a share group and the events that may have hit them, in the terms of the specification.

use super::Context;
use super::events::Event;
use super::excuse::Excuse;
use crate::observations::Op;
use perjury_history::{KeyId, Kind, MopRef};
use perjury_model::Period;
use perjury_model::exposure::{Exposure, Risk};
use perjury_model::faults::{Fault, ShareFetchEffect};
use perjury_model::points::Points;
use perjury_report::words;
use perjury_spec::moves::LOCK_EXPIRY;
use perjury_spec::share::{self, Acknowledged, Breach, Events, Limits, Record, Reply, State};
use std::cell::Cell;
use std::collections::BTreeMap;

/// An acknowledged record.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shared<'c> {
    id: KeyId,
    pub(crate) key: &'c str,
    pub(crate) offset: i64,
    /// The completion of its send.
    pub(crate) sent: usize,
    pub(crate) record: Record<'c>,
}

/// All acknowledged records of the topic-partitions that the group knows.
pub(crate) fn records<'c>(ctx: &'c Context<'c>) -> impl Iterator<Item = Shared<'c>> {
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

fn sends<'c>(ctx: &'c Context<'c>) -> impl Iterator<Item = (usize, KeyId, i64)> {
    ctx.history.client_ops(|op| op == Op::Send, |kind| kind == Kind::Ok).flat_map(move |row| {
        ctx.history.mops(row).filter_map(move |mop| match mop {
            MopRef::Send { key, offset: Some(offset), .. } => Some((row, key, offset)),
            _ => None,
        })
    })
}

/// The group's settings. If nobody was told them, nothing is held against them.
pub(crate) fn limits(ctx: &Context<'_>) -> Limits {
    ctx.history.deliveries.limits.unwrap_or(Limits { lock: 0, deliveries: u64::MAX })
}

/// Every breach of a record's states, and what may explain it.
pub(crate) fn breaches<'c>(
    ctx: &'c Context<'c>,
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

/// A group's start offset follows the start of the log.
fn removal(ctx: &Context<'_>, one: &Shared<'_>) -> Option<Excuse> {
    let key = ctx.index.key(one.id);
    key.slot_at_offset(one.offset)?;
    ctx.emptied(one.id, key.index_from(one.offset), one.record.passed?.0)
}

/// How many records had a breach that something may explain.
fn unjudged(ctx: &Context<'_>) -> u64 {
    let mut all = Vec::from_iter(
        breaches(ctx).filter(|(.., excuse)| excuse.is_some()).map(|(one, ..)| (one.id, one.offset)),
    );
    all.dedup();
    all.len() as u64
}

/// The fates in a sentence, and why they are not all known.
pub(crate) fn account(ctx: &Context<'_>) -> (String, Option<String>) {
    let (sent, unjudged, limits) = (sends(ctx).count() as u64, unjudged(ctx), limits(ctx));
    let [mut accepted, mut rejected, mut at_limit, mut passed, mut repeated] = [0u64; 5];
    for Shared { record, .. } in records(ctx) {
        repeated += u64::from(record.deliveries.len() > 1);
        match record.state(limits) {
            State::Settled(Acknowledged::Accept) => accepted += 1,
            State::Settled(_) => rejected += 1,
            State::AtLimit => at_limit += 1,
            State::Passed => passed += 1,
            State::Open => {}
        }
    }
    let done = [accepted, rejected, at_limit, passed];
    let (open, [accepted, rejected, at_limit, passed]) =
        (sent - done.iter().sum::<u64>(), done.map(words::count));
    let mut told = format!(
        "Of {} records the share group accepted {accepted}, rejected {rejected} and passed over {passed}; {at_limit} reached the delivery limit. \
         It received {} more than once.",
        words::count(sent),
        words::count(repeated)
    );
    if unjudged > 0 {
        let count = words::counted(unjudged, "record", "records");
        told += &format!(
            " {count} could not be judged, since a fault, an expired lock or retention may explain what members saw."
        );
    }
    let why = match open {
        _ if sent == 0 => Some("No send was acknowledged with an offset, so it is unknown what the share group had to receive.".into()),
        0 => None,
        _ => Some(format!("The share group was not done with {} when the run ended.", words::counted(open, "record", "records"))),
    };
    (told, why)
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
    fn find(ctx: &'c Context<'c>) -> Self {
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
        let disruptions = ctx.model.faults.disrupting_share_fetches();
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
    ctx: &'a Context<'a>,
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
            .model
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
            _ if !self.ctx.model.may_coordinate(&fault.nodes, Period { from, to }) => None,
            ShareFetchEffect::Ends => Some(own),
            _ => Some(ShareFetchEffect::Disconnects),
        };
        let during = self.mishaps.faults.all().at_most(0, to).at_least(1, from);
        during.any(|(fault, own)| effect(fault, *own).is_some_and(|effect| is_it(fault, effect)))
    }
}

impl Events for Partition<'_> {
    fn has_election(&self, from: i64, to: i64) -> bool {
        let (model, exposed) = (self.ctx.model, self.ctx.model.exposures.of(self.key));
        if exposed.is_recorded(from) {
            exposed.recent(Risk::Leader, Period { from, to }, |_| true).is_some()
        } else {
            // Perjury records every leader that it sees.
            model.leader_changes.next(Some(self.key), from).is_some()
        }
    }

    fn has_former_leader(&self, since: i64, asked: i64, answered: i64) -> bool {
        let exposed = self.ctx.model.exposures.of(self.key);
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
