//! What became of each acknowledged record in a share group, and what may have cost it a delivery that no member saw.

use super::Context;
use crate::observations::{Acknowledged, Delivery, Op};
use perjury_history::{Kind, MopRef};
use perjury_report::words;

/// For how many nanoseconds brokers and clients still recover from a fault, and by how many a new leader may be seen late.
pub(crate) const AFTERMATH: i64 = 10_000_000_000;

/// An acknowledged record.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shared<'c> {
    pub(crate) key: &'c str,
    pub(crate) offset: i64,
    /// The completion of its send.
    pub(crate) sent: usize,
    pub(crate) deliveries: &'c [Delivery],
    pub(crate) fate: Fate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Settled(Acknowledged),
    AtLimit,
    /// Neither, although in this row the group is done with it.
    Passed(usize),
    Open,
}

/// All acknowledged records of the topic-partitions that the group knows.
pub(crate) fn records<'c>(ctx: &'c Context<'c>) -> impl Iterator<Item = Shared<'c>> {
    sends(ctx).filter_map(|(sent, key, offset)| {
        let all = &ctx.history.deliveries;
        let (key, partition) = all.partitions.get_key_value(&key)?;
        let deliveries = partition.records.get(&offset).map_or(&[][..], Vec::as_slice);
        let passed =
            partition.starts.get(partition.starts.partition_point(|(_, start)| *start <= offset));
        // An acknowledgement without a confirmation may have taken effect.
        let settled = deliveries
            .iter()
            .filter_map(Delivery::settling)
            .max_by_key(|answer| answer.is_confirmed);
        let is_at_limit =
            all.limits.is_some_and(|(_, limit)| deliveries.iter().any(|one| one.count >= limit));
        let fate = match (settled, passed) {
            (Some(answer), _) => Fate::Settled(answer.how),
            _ if is_at_limit => Fate::AtLimit,
            (_, Some((row, _))) => Fate::Passed(*row),
            _ => Fate::Open,
        };
        Some(Shared { key, offset, sent, deliveries, fate })
    })
}

fn sends<'c>(ctx: &'c Context<'c>) -> impl Iterator<Item = (usize, String, i64)> {
    ctx.history.client_ops(|op| op == Op::Send, |kind| kind == Kind::Ok).flat_map(move |row| {
        ctx.history.mops(row).filter_map(move |mop| match mop {
            MopRef::Send { key, offset: Some(offset), .. } => Some((row, ctx.key(key), offset)),
            _ => None,
        })
    })
}

/// The fates in a sentence, and why they are not all known.
pub(crate) fn account(ctx: &Context<'_>) -> (String, Option<String>) {
    let (mut counts, sent) = ([0; 5], sends(ctx).count() as u64);
    for Shared { fate, deliveries, .. } in records(ctx) {
        counts[4] += u64::from(deliveries.len() > 1);
        match fate {
            Fate::Settled(Acknowledged::Accept) => counts[0] += 1,
            Fate::Settled(_) => counts[1] += 1,
            Fate::AtLimit => counts[2] += 1,
            Fate::Passed(_) => counts[3] += 1,
            Fate::Open => {}
        }
    }
    let open = sent - counts[..4].iter().sum::<u64>();
    let [accepted, rejected, at_limit, passed, again] = counts.map(words::count);
    let told = format!(
        "Of {} records the share group accepted {accepted}, rejected {rejected} and passed over {passed}; {at_limit} reached the delivery limit. \
         It received {again} more than once.",
        words::count(sent)
    );
    let why = match open {
        _ if sent == 0 => Some("No send was acknowledged with an offset, so it is unknown what the share group had to receive.".into()),
        0 => None,
        _ => Some(format!("The share group was not done with {} when the run ended.", words::counted(open, "record", "records"))),
    };
    (told, why)
}

/// Periods, for counting those that overlap another.
#[derive(Debug)]
pub(crate) struct Periods {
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

    /// Kills, or all other faults.
    pub(crate) fn of_faults(ctx: &Context<'_>, kills: bool) -> Periods {
        let faults = ctx.around.faults.iter().filter(|fault| fault.kills() == kills);
        Periods::new(faults.map(|fault| {
            (fault.start.unwrap_or(0), fault.healed.unwrap_or(i64::MAX).saturating_add(AFTERMATH))
        }))
    }

    /// Those in which a member may have let the lock on a fetched record expire, or left without returning it.
    pub(crate) fn of_absences(ctx: &Context<'_>, lock: i64) -> Periods {
        let members = ctx.history.deliveries.polls.values();
        Periods::new(members.flat_map(|polls| {
            let stalls = polls
                .array_windows()
                .map(|[(_, ended), (_, next)]| (*ended, *next))
                .filter(move |(from, to)| to.saturating_sub(*from) >= lock);
            stalls.chain(polls.last().map(|(began, ended)| (*began, ended.saturating_add(lock))))
        }))
    }

    pub(crate) fn within(&self, from: i64, to: i64) -> u64 {
        self.starts
            .partition_point(|start| *start <= to)
            .saturating_sub(self.ends.partition_point(|end| *end < from)) as u64
    }
}
