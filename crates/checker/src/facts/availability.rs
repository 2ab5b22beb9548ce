//! How faults affected clients: elections, first successes, gaps.

use crate::observations::{Fault, FaultTimeline, Recording, writes_count};
use crate::report::{Availability, FaultReport};
use perjury_history::{KeyId, Kind, MopRef};
use std::cell::OnceCell;

const NS_PER_MS: i64 = 1_000_000;

/// The sends of one key, or of all.
#[derive(Debug, Default)]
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
    peaks: OnceCell<Vec<usize>>,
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

    /// The longest wait for an ok send between two successes that overlap `[from, to]`, and when it began. Time in which
    /// nobody wanted to send does not count: a gap begins with the last success if a send was open then, else with the
    /// next send.
    fn longest_gap(
        &self,
        history: &Recording<'_>,
        around: &FaultTimeline,
        (from, to): (i64, i64),
    ) -> Option<(i64, i64)> {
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
        let ended = self.ok[later]
            .iter()
            .filter_map(|(row, since)| history.time(*row as usize).map(|time| (*since, time)));
        let mut longest: Option<(i64, i64)> = None;
        let mut before = i64::MIN;
        for (since, time) in ended.chain(self.waiting.zip(self.last_try)) {
            if before > to {
                break;
            }
            if time >= from && time > since {
                let gap = (around.between(since, time), since);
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
#[derive(Debug, Default)]
pub(crate) struct Progress {
    /// Sends invoked since.
    pub(crate) tries: u64,
    /// When the last of them was invoked.
    pub(crate) last_try: Option<i64>,
    /// When the first of them succeeded.
    pub(crate) first_ok: Option<i64>,
}

impl Progress {
    /// Looks at the sends that were invoked at or after `time`.
    pub(crate) fn since(history: &Recording<'_>, time: i64) -> Self {
        let mut progress = Progress::default();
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

/// Measures availability. A history without times yields only what its cluster events show.
pub(crate) fn measure(history: &Recording<'_>, around: &FaultTimeline) -> Availability {
    let keys: Vec<Option<KeyId>> =
        around.faults.iter().map(|f| key_of(history, f.key.as_deref())).collect();
    let mut by_key: Vec<Option<Box<Sends>>> = (0..history.keys_len()).map(|_| None).collect();
    keys.iter().flatten().for_each(|key| by_key[key.index()] = Some(Box::default()));
    let mut all = Sends::default();
    for i in history.client_rows(writes_count, |_| true) {
        let Ok(row) = u32::try_from(i) else { break };
        let (kind, time) = (history.kind(i), history.time(i));
        for mop in history.mops(i) {
            let MopRef::Send { key, .. } = mop else { continue };
            all.note(row, kind, time);
            if let Some(sends) = &mut by_key[key.index()] {
                sends.note(row, kind, time);
            }
        }
    }
    let faults = around.faults.iter().zip(&keys).map(|(fault, key)| {
        let sends = key.and_then(|k| by_key[k.index()].as_deref()).unwrap_or(&all);
        felt(history, around, fault, sends)
    });
    let faults = faults.collect();
    let longest = all.longest_gap(history, around, (i64::MIN, i64::MAX));
    Availability {
        formation_ms: around.formation_ms,
        faults,
        longest_gap_ms: longest.and_then(|(ns, _)| ms(ns)),
        longest_gap_at: longest.map(|(_, at)| at),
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
        longest_gap_ms: gap.and_then(|(ns, _)| ms(ns)),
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
