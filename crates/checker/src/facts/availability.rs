//! How faults affected clients: elections, first successes, gaps.

use crate::observations::{Fault, FaultTimeline, Recording, writes_count};
use crate::observations::{Message, Renumber};
use crate::report::{Availability, FaultReport};
use perjury_history::{KeyId, Kind, MopRef};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;

const NS_PER_MS: i64 = 1_000_000;

/// The sends of one key, or of all.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct Sends {
    /// Ok completions: row, and since when some send had waited for a success.
    ok: Vec<(u32, i64)>,
    /// When the last send was invoked.
    last_try: Option<i64>,
    /// Since when a send has been waiting without any success, if one has.
    waiting: Option<i64>,
    /// Sends that have yet to complete.
    open: u64,
    /// The last row that was processed.
    row: Option<u32>,
    /// The positions in `ok` of the gaps that no later one exceeds, ascending.
    #[serde(skip)]
    peaks: OnceLock<Vec<usize>>,
}

impl Sends {
    /// Processes one row of the history, once however many records it has.
    #[inline]
    fn note(&mut self, row: u32, kind: Kind, time: Option<i64>) {
        if self.row.replace(row) == Some(row) {
            return;
        }
        match kind {
            Kind::Invoke => {
                self.last_try = self.last_try.max(time);
                self.waiting = self.waiting.or(time);
                self.open += 1;
            }
            Kind::Ok => {
                self.open = self.open.saturating_sub(1);
                let since = self.waiting.or(time).unwrap_or(0);
                self.ok.push((row, since));
                self.waiting = time.filter(|_| self.open > 0);
            }
            Kind::Fail | Kind::Info => self.open = self.open.saturating_sub(1),
        }
    }

    /// The longest wait for an ok send between two successes that overlap `[from, to]`, when it began, and its position.
    /// Time in which nobody wanted to send does not count: a gap begins with the last success if a send was open then,
    /// else with the next send.
    fn longest_gap(
        &self,
        history: &Recording<'_>,
        around: &FaultTimeline,
        (from, to): (i64, i64),
    ) -> Option<(i64, i64, usize)> {
        // A run of days has thousands of faults.
        let is_before =
            |(row, _): &(u32, i64)| history.is_timed() && history.time(*row as usize) < Some(from);
        let mut later = self.ok.partition_point(is_before)..self.ok.len();
        // A fault that was never healed lasts until the end, and so may all faults.
        if later.start > 0 && around.end <= Some(to) {
            let peaks = self.peaks.get_or_init(|| self.find_peaks(history, around));
            let peak = peaks.get(peaks.partition_point(|at| *at < later.start));
            later = peak.map_or(0..0, |at| *at..at + 1);
        }
        let ended = later
            .filter_map(|at| Some((at, (self.ok[at].1, history.time(self.ok[at].0 as usize)?))));
        let unended = self.waiting.zip(self.last_try).map(|times| (self.ok.len(), times));
        let mut longest: Option<(i64, i64, usize)> = None;
        let mut before = i64::MIN;
        for (at, (since, time)) in ended.chain(unended) {
            if before > to {
                break;
            }
            if time >= from && time > since {
                let gap = (around.between(since, time), since, at);
                longest = Some(longest.map_or(gap, |l| if gap.0 > l.0 { gap } else { l }));
            }
            before = time;
        }
        longest
    }

    fn find_peaks(&self, history: &Recording<'_>, around: &FaultTimeline) -> Vec<usize> {
        let (mut peaks, mut longest) = (Vec::new(), i64::MIN);
        for (at, (row, since)) in self.ok.iter().enumerate().rev() {
            let time = history.time(*row as usize).filter(|time| time > since);
            if let Some(gap) =
                time.map(|time| around.between(*since, time)).filter(|gap| *gap >= longest)
            {
                longest = gap;
                peaks.push(at);
            }
        }
        peaks.reverse();
        peaks
    }

    /// Keeps of the successes in a piece of a history only those that a measurement of the whole may come to.
    fn thin(&mut self, history: &Recording<'_>, around: &FaultTimeline) {
        let waiting = self.waiting.take();
        let invoked =
            |at: usize| history.pair(self.ok[at].0 as usize).and_then(|row| history.time(row));
        let after = |time: i64| {
            self.ok.partition_point(|(row, _)| history.time(*row as usize) <= Some(time))
        };
        // The wait before the first, and the invocations of some, are in an earlier piece.
        let mut kept: BTreeSet<usize> =
            (0..self.ok.len()).filter(|at| *at == 0 || invoked(*at).is_none()).collect();
        let bands = around.faults.iter().filter_map(|fault| fault.start.zip(around.end_of(fault)));
        for (from, to) in bands.chain([(i64::MIN, i64::MAX)]) {
            kept.extend(self.longest_gap(history, around, (from, to)).map(|(.., at)| at));
            kept.extend(
                (after(from.saturating_sub(1))..self.ok.len())
                    .find(|at| invoked(*at) >= Some(from)),
            );
            kept.insert(after(to));
        }
        self.ok = kept.into_iter().filter_map(|at| self.ok.get(at).copied()).collect();
        (self.waiting, self.peaks) = (waiting, OnceLock::new());
    }

    /// Adds the sends of the rows that follow.
    fn append(&mut self, mut next: Sends) {
        if let Some((_, since)) = next.ok.first_mut() {
            *since = self.waiting.take().unwrap_or(*since);
        }
        (self.waiting, self.last_try) =
            (self.waiting.or(next.waiting), self.last_try.max(next.last_try));
        self.ok.append(&mut next.ok);
    }

    /// The time of the first ok completion whose send was invoked at or after `from`.
    fn first_ok(&self, history: &Recording<'_>, from: i64) -> Option<i64> {
        let at = self
            .ok
            .partition_point(|(row, _)| history.time(*row as usize).is_some_and(|t| t < from));
        let rows = self.ok[at..].iter().map(|(row, _)| *row as usize);
        let mut invoked_after = rows.filter(|row| {
            history.pair(*row).and_then(|j| history.time(j)).is_none_or(|t| t >= from)
        });
        invoked_after.next().and_then(|row| history.time(row))
    }
}

/// How sends continued from some time.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// Sends invoked since.
    pub(crate) tries: u64,
    /// When the last of them was invoked.
    pub(crate) last_try: Option<i64>,
    /// When the first of them succeeded.
    pub(crate) first_ok: Option<i64>,
}

impl Progress {
    /// Adds the sends of the rows that follow.
    pub(super) fn append(&mut self, next: Progress) {
        self.tries += next.tries;
        self.last_try = next.last_try.or(self.last_try);
        self.first_ok = self.first_ok.or(next.first_ok);
    }

    /// The same with the sends that complete in another piece than they begin in. The join has these.
    pub(crate) fn across_pieces(self, history: &Recording<'_>, around: &FaultTimeline) -> Self {
        let own = history.share.and_then(|_| Progress::after_faults(history, around).first_ok);
        Progress { first_ok: self.first_ok.into_iter().chain(own).min(), ..self }
    }

    /// Looks at the sends that were invoked once all faults were healed.
    pub(super) fn after_faults(history: &Recording<'_>, around: &FaultTimeline) -> Self {
        let mut progress = Progress::default();
        let Some(time) = around.all_healed() else { return progress };
        for i in history.client_rows(writes_count, |kind| kind == Kind::Invoke) {
            if history.time(i) < Some(time) || !sends(history, i) {
                continue;
            }
            progress.tries += 1;
            progress.last_try = history.time(i);
            let ok = history.pair(i).filter(|j| history.kind(*j) == Kind::Ok);
            let succeeded = ok.and_then(|j| history.time(j));
            progress.first_ok = progress.first_ok.into_iter().chain(succeeded).min();
        }
        progress
    }
}

#[inline]
fn sends(history: &Recording<'_>, i: usize) -> bool {
    history.mops(i).any(|m| matches!(m, MopRef::Send { .. }))
}

/// How some rows change the number of sends that have yet to complete.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Backlog {
    change: i64,
    /// What is left at least: the number never goes below 0.
    least: u64,
    #[serde(skip)]
    row: Option<usize>,
}

impl Backlog {
    /// Counts a row as [`Sends::note`] does.
    #[inline]
    pub(crate) fn note(&mut self, row: usize, kind: Kind) {
        if self.row.replace(row) != Some(row) {
            let change = if kind == Kind::Invoke { 1 } else { -1 };
            (self.change, self.least) =
                (self.change + change, self.least.saturating_add_signed(change));
        }
    }

    pub(crate) fn after(self, before: u64) -> u64 {
        before.saturating_add_signed(self.change).max(self.least)
    }
}

/// All sends, and those to each topic-partition that a fault aims at.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Streams {
    all: Sends,
    by_key: BTreeMap<String, Sends>,
}

impl Streams {
    pub(super) fn of(
        history: &Recording<'_>,
        around: &FaultTimeline,
        open: impl Fn(Option<&str>) -> u64,
    ) -> Self {
        let begin = |name: Option<&str>| Sends { open: open(name), ..Sends::default() };
        let mut by_key: Vec<Option<Box<(String, Sends)>>> = vec![None; history.keys_len()];
        for id in around.faults.iter().filter_map(|fault| key_of(history, fault.key.as_deref())) {
            let name = history.key(id).to_string();
            by_key[id.index()] = Some(Box::new((name.clone(), begin(Some(&name)))));
        }
        let mut all = begin(None);
        for i in history.client_rows(writes_count, |_| true) {
            let Ok(row) = u32::try_from(i) else { break };
            let (kind, time) = (history.kind(i), history.time(i));
            for mop in history.mops(i) {
                let MopRef::Send { key, .. } = mop else { continue };
                all.note(row, kind, time);
                if let Some(aimed) = &mut by_key[key.index()] {
                    aimed.1.note(row, kind, time);
                }
            }
        }
        Streams { all, by_key: by_key.into_iter().flatten().map(|aimed| *aimed).collect() }
    }

    fn each(&mut self) -> impl Iterator<Item = &mut Sends> {
        self.by_key.values_mut().chain([&mut self.all])
    }

    /// See [`Sends::thin`].
    pub(crate) fn thin(&mut self, history: &Recording<'_>, around: &FaultTimeline) {
        self.by_key.retain(|_, sends| sends.row.is_some());
        self.each().for_each(|sends| sends.thin(history, around));
    }

    pub(super) fn append(&mut self, next: Streams) {
        self.all.append(next.all);
        next.by_key
            .into_iter()
            .for_each(|(key, sends)| self.by_key.entry(key).or_default().append(sends));
    }
}

impl Message for Streams {
    fn renumber(&mut self, with: Renumber<'_>) {
        for (row, _) in self.each().flat_map(|sends| &mut sends.ok) {
            *row = u32::try_from(with(*row as usize)).unwrap_or(u32::MAX);
        }
    }
}

/// Measures availability. A history without times yields only what its cluster events show.
pub(crate) fn measure(
    history: &Recording<'_>,
    around: &FaultTimeline,
    Streams { all, by_key }: &Streams,
) -> Availability {
    let none = Sends::default();
    let faults = around.faults.iter().map(|fault| {
        let own = |id: KeyId| by_key.get(&history.key(id).to_string()).unwrap_or(&none);
        felt(history, around, fault, key_of(history, fault.key.as_deref()).map_or(all, own))
    });
    let faults = faults.collect();
    let longest = all.longest_gap(history, around, (i64::MIN, i64::MAX));
    Availability {
        formation_ms: around.formation_ms,
        faults,
        longest_gap_ms: longest.and_then(|(ns, ..)| ms(ns)),
        longest_gap_at: longest.map(|(_, at, _)| at),
        leader_changes: around.leaders.len() as u64,
    }
}

fn felt(
    history: &Recording<'_>,
    around: &FaultTimeline,
    fault: &Fault,
    sends: &Sends,
) -> FaultReport {
    let end = around.end_of(fault);
    let first = fault.start.and_then(|s| Some(around.between(s, sends.first_ok(history, s)?)));
    let gap = fault.start.zip(end).and_then(|(s, e)| sends.longest_gap(history, around, (s, e)));
    let election = fault.election.map(|(took, span)| {
        span.and_then(|(from, to)| ms(around.between(from, to))).unwrap_or(took)
    });
    FaultReport {
        fault: fault.id,
        f: fault.f.clone(),
        target: fault.target.clone(),
        nodes: fault.nodes.clone(),
        key: fault.key.clone(),
        start: fault.start,
        end,
        witnessed: fault.witnessed,
        why: fault.why.clone(),
        election_ms: election.or_else(|| leader_after(around, fault)),
        first_ok_send_after_ms: first.and_then(ms),
        longest_gap_ms: gap.and_then(|(ns, ..)| ms(ns)),
    }
}

/// From the beginning of a fault that hit a leader to the first change of leader inside of its band.
fn leader_after(around: &FaultTimeline, fault: &Fault) -> Option<u64> {
    let (start, end) = (fault.start?, around.end_of(fault)?);
    if !fault.hit_leader {
        return None;
    }
    let next = around.next_leader(fault.key.as_deref(), start).filter(|next| *next <= end)?;
    ms(around.between(start, next))
}

fn key_of(history: &Recording<'_>, name: Option<&str>) -> Option<KeyId> {
    let name = name?;
    history.key_id(&name.into()).or_else(|| {
        let number = name.parse::<i64>().ok()?;
        history.key_id(&number.into())
    })
}

fn ms(ns: i64) -> Option<u64> {
    u64::try_from(ns / NS_PER_MS).ok()
}
