//! For how long topic-partitions took no write.
//!
//! An outage ends with the acknowledgement of a record. It began with the acknowledgement before that if a record was waiting then, and
//! else with the next send. If nobody tried for longer than sends had been failing, it ends with the last failure instead. A record of a
//! transaction waits until the commit. A record counts as waiting only until a later one overtakes it.

use crate::brokers::faults::Fault;
use crate::records::Records;
use crate::rows::{FaultTimeline, Op, Recording, is_partly_answered, unplaced_keys};
use perjury_history::{KeyId, Kind, MopRef};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A time in which a topic-partition took no write. Of two equally long ones the earlier is the greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outage {
    /// Its length without the recorder's stalls.
    pub ns: i64,
    place: Reverse<(i64, KeyId)>,
}

impl Outage {
    /// When it began, in nanoseconds.
    pub fn began(self) -> i64 {
        self.place.0.0
    }

    /// The topic-partition.
    pub fn key(self) -> KeyId {
        self.place.0.1
    }
}

/// The wait of a record for its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Wait {
    ended: i64,
    /// Since when it shows that the topic-partition took no write.
    began: i64,
    sent: i64,
    /// The last row of its operation, which tells equal waits apart.
    row: usize,
    is_acknowledged: bool,
}

/// What clients saw in each period between the beginnings and the ends of faults.
#[derive(Debug, Clone, Default)]
pub struct Outages {
    /// When each period but the first begins.
    bounds: Vec<i64>,
    /// The longest outage that overlaps each.
    longest: Vec<Option<Outage>>,
    /// The first acknowledgement of a record that was sent in each or later: anywhere, and by the topic-partitions that faults aim at.
    first: Vec<i64>,
    first_by_key: BTreeMap<u32, Vec<(usize, i64)>>,
    /// The longest outage from each period on. A fault that is never healed lasts until the end, and so may all faults.
    longest_since: Vec<Option<Outage>>,
}

impl Outages {
    /// The outages of all topic-partitions.
    pub fn find(ctx: &Records<'_>) -> Self {
        let mut all = Outages::new(ctx.around);
        if !ctx.is_time_reversed {
            all.add_all(ctx);
        }
        all.longest_since.clone_from(&all.longest);
        for at in (0..all.bounds.len()).rev() {
            all.longest_since[at] = all.longest_since[at].max(all.longest_since[at + 1]);
            all.first[at] = all.first[at].min(all.first[at + 1]);
        }
        for firsts in all.first_by_key.values_mut() {
            firsts.sort_unstable();
            (1..firsts.len())
                .rev()
                .for_each(|at| firsts[at - 1].1 = firsts[at - 1].1.min(firsts[at].1));
        }
        all
    }

    fn new(around: &FaultTimeline) -> Self {
        let ends = |fault: &Fault| [fault.start, fault.healed.map(|end| end.saturating_add(1))];
        let mut bounds =
            Vec::from_iter(around.cluster.faults.timeline().iter().flat_map(ends).flatten());
        bounds.sort_unstable();
        bounds.dedup();
        let periods = bounds.len() + 1;
        Outages {
            bounds,
            longest: vec![None; periods],
            first: vec![i64::MAX; periods],
            ..Outages::default()
        }
    }

    fn period(&self, time: i64) -> usize {
        self.bounds.partition_point(|bound| *bound <= time)
    }

    /// The longest of all.
    pub fn worst(&self) -> Option<Outage> {
        *self.longest_since.first()?
    }

    /// The longest that overlaps a fault, whichever topic-partition that was aimed at.
    pub fn during(&self, fault: &Fault) -> Option<Outage> {
        let first = self.period(fault.start?);
        match fault.healed {
            Some(end) => *self.longest.get(first..=self.period(end))?.iter().max()?,
            None => *self.longest_since.get(first)?,
        }
    }

    /// The first acknowledgement of a record that was sent after a fault began: to the topic-partition that it aimed at, or to any.
    pub fn first_after(&self, fault: &Fault, aimed: Option<KeyId>) -> Option<i64> {
        let period = self.period(fault.start?);
        let Some(id) = aimed else {
            return self.first.get(period).copied().filter(|time| *time < i64::MAX);
        };
        let firsts = self.first_by_key.get(&id.0)?;
        Some(firsts.get(firsts.partition_point(|(at, _)| *at < period))?.1)
    }

    fn add_all(&mut self, ctx: &Records<'_>) {
        let faults = ctx.cluster.faults.timeline().iter();
        let aimed = faults.filter_map(|fault| ctx.key_named(fault.key.as_deref()?));
        self.first_by_key.extend(aimed.map(|id| (id.0, Vec::new())));
        for (id, mut waits) in (0..).map(KeyId).zip(waits(ctx)) {
            if !ctx.around.is_deleted(ctx.history.key(id)) {
                waits.sort_unstable();
                end_overtaken(&mut waits);
                self.add(ctx.around, id, &waits);
            }
        }
    }

    /// Adds the waits of a topic-partition, in the order of their ends.
    fn add(&mut self, around: &FaultTimeline, id: KeyId, waits: &[Wait]) {
        let mut firsts = self.first_by_key.remove(&id.0);
        // The earliest beginning among the waits that end later.
        let (mut earliest, mut rest) = (i64::MAX, waits);
        while let Some((last, before)) = rest.split_last() {
            let failed;
            (rest, failed) = before.split_at(
                before.iter().rposition(|one| one.is_acknowledged).map_or(0, |at| at + 1),
            );
            let previous = rest.last().map_or(i64::MIN, |one| one.ended);
            let tried = earliest.min(last.began);
            earliest = failed.iter().map(|one| one.began).fold(tried, i64::min);
            let began = earliest.max(previous);
            match failed
                .last()
                .filter(|one| tried.saturating_sub(one.ended) > one.ended.saturating_sub(began))
            {
                Some(failure) => {
                    self.note(around, id, began, failure.ended);
                    self.note(around, id, tried, last.ended);
                }
                None => self.note(around, id, began, last.ended),
            }
            if last.is_acknowledged {
                let period = self.period(last.sent);
                self.first[period] = self.first[period].min(last.ended);
                if let Some(firsts) = &mut firsts {
                    firsts.pop_if(|(at, _)| *at == period);
                    firsts.push((period, last.ended));
                }
            }
        }
        self.first_by_key.extend(firsts.map(|firsts| (id.0, firsts)));
    }

    fn note(&mut self, around: &FaultTimeline, id: KeyId, began: i64, ended: i64) {
        if began < ended {
            let outage =
                Some(Outage { ns: around.between(began, ended), place: Reverse((began, id)) });
            let periods = self.period(began)..=self.period(ended);
            self.longest[periods].iter_mut().for_each(|longest| *longest = outage.max(*longest));
        }
    }
}

/// Passes the wait of a record on to the first that overtook it. From then on it was stuck for a reason of its own.
fn end_overtaken(waits: &mut Vec<Wait>) {
    // The positions of the acknowledged records that were sent later than all before them.
    let (mut leading, mut kept) = (Vec::<usize>::new(), 0);
    for at in 0..waits.len() {
        let mut wait = waits[at];
        if leading.last().is_some_and(|last| waits[*last].sent > wait.sent) {
            let first = leading[leading.partition_point(|other| waits[*other].sent <= wait.sent)];
            waits[first].began = waits[first].began.min(wait.sent);
            wait.began = wait.ended;
            if !wait.is_acknowledged {
                continue;
            }
        } else if wait.is_acknowledged {
            leading.push(kept);
        }
        waits[kept] = wait;
        kept += 1;
    }
    waits.truncate(kept);
}

/// The waits of each topic-partition, by its id.
fn waits(ctx: &Records<'_>) -> Vec<Vec<Wait>> {
    let history = ctx.history;
    let mut all = vec![Vec::new(); history.keys_len()];
    for row in history.last_rows(Op::writes) {
        each_wait(history, row, |id, wait| {
            if all[id.index()].last() != Some(&wait) {
                all[id.index()].push(wait);
            }
        });
    }
    // A send that failed before its partition was known may have been for any.
    let ids = (0..).map(KeyId).take(all.len());
    let pairs = Vec::from_iter(
        ids.flat_map(|id| unplaced_keys(history, id).into_iter().map(move |topic| (id, topic))),
    );
    let mut unplaced = Vec::new();
    for &(_, topic) in &pairs {
        if !all[topic.index()].iter().any(|wait| wait.is_acknowledged) {
            unplaced.extend(all[topic.index()].drain(..).map(|wait| (topic, wait)));
        }
    }
    for (id, topic) in pairs {
        all[id.index()]
            .extend(unplaced.iter().filter(|(to, _)| *to == topic).map(|(_, wait)| wait));
    }
    all
}

/// The waits of the operation whose last row this is. Nobody knows for how long one without a completion waited.
#[inline]
fn each_wait(history: &Recording<'_>, row: usize, mut each: impl FnMut(KeyId, Wait)) {
    let invoked = history.pair(row).unwrap_or(row);
    let Some((began, completed)) = history.time(invoked).zip(history.time(row)) else { return };
    let (is_ok, is_partly) = (history.kind(row) == Kind::Ok, is_partly_answered(history, row));
    let runs = history.answered_at(row).unwrap_or_default();
    let mut times = runs.iter().flat_map(|(count, at)| std::iter::repeat_n(*at, *count));
    // A completion need not repeat the invocation's value.
    for mop in history.mops(if history.mops(row).len() > 0 { row } else { invoked }) {
        let MopRef::Send { key, done, offset, .. } = mop else { continue };
        // The topic-partition took this record of a transaction that did not commit. Only a commit can have waited.
        let Some(began) =
            (if offset.is_some() && !is_ok { history.commit_at(row) } else { Some(began) })
        else {
            continue;
        };
        let ended = done
            .then(|| times.next())
            .flatten()
            .map_or(completed, |at| at.max(began).min(completed));
        each(
            key,
            Wait { ended, began, sent: began, row, is_acknowledged: is_ok && (done || !is_partly) },
        );
    }
}
