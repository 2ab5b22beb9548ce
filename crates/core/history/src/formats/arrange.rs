//! Sorts operations by time: those recorded as call and return, and concatenated logs of several clients.

use crate::columns::{History, HistoryBuilder, PROCESS_MAX};
use crate::event::{Event, Kind, Process};
use rustc_hash::{FxHashMap, FxHashSet};

/// An operation with the times of its two rows, in any unit; a row that belongs to no operation counts as one that never ended.
pub(super) struct Timed {
    pub(super) begin: (i128, Event),
    pub(super) end: Option<(i128, Event)>,
}

/// Puts invocations and completions into the order of their times. Operations that touch overlap; of several that one process has
/// open at a time, the later ones get separate processes.
pub(super) fn arrange(operations: &[Timed], builder: &mut HistoryBuilder) {
    let mut order: Vec<(i128, bool, usize)> = Vec::new();
    for (at, operation) in operations.iter().enumerate() {
        order.push((operation.begin.0, false, at));
        order.extend(operation.end.as_ref().map(|(time, _)| (*time, true, at)));
    }
    order.sort_unstable();
    let mut busy: FxHashSet<Process> = FxHashSet::default();
    let mut doers: Vec<Option<Process>> = vec![None; operations.len()];
    let mut others = PROCESS_MAX / 2;
    for (_, is_end, at) in order {
        let Timed { begin: (_, begin), end } = &operations[at];
        let mut event = begin.clone();
        if let Some((_, end)) = end.as_ref().filter(|_| is_end) {
            event = end.clone();
            if let Some(doer) = doers[at] {
                busy.remove(&doer);
            }
        } else if event.kind == Kind::Invoke {
            let mut doer = event.process.or(Some(Process::Client(0)));
            while doer.is_some_and(|doer| busy.contains(&doer)) {
                others += 1;
                doer = Some(Process::Client(others));
            }
            busy.extend(doer);
            doers[at] = doer;
        }
        event.process = doers[at].or(event.process);
        builder.push(&event);
    }
}

/// Smaller times are not Unix times in any unit: they restart with each client.
const SINCE_1970: i64 = 1_000_000_000_000;

/// Merges the files of several clients, each with one operation at a time, into one history. `None` if a file is not like that, or
/// its times are not from a shared clock.
pub(super) fn together(clients: &[(&str, History)]) -> Option<History> {
    let mut builder = HistoryBuilder::default();
    let mut operations = Vec::new();
    for (name, client) in clients {
        let named = builder.named_client(name);
        let row = |i: usize| {
            let mut event = client.event(i);
            event.process = event.process.filter(|p| !p.is_client()).or(Some(named));
            let time = client.time(i).filter(|time| *time >= SINCE_1970)?;
            Some((i128::from(time), event))
        };
        let is_first = |i: &usize| client.kind(*i) == Kind::Invoke || client.pair(*i).is_none();
        for i in (0..client.len()).filter(is_first) {
            let end = match client.pair(i) {
                None => None,
                Some(end) if end == i + 1 => Some(row(end)?),
                Some(_) => return None,
            };
            operations.push(Timed { begin: row(i)?, end });
        }
    }
    arrange(&operations, &mut builder);
    Some(builder.finish())
}

/// The history sorted by time, if it is a concatenation of the logs of several clients: no named client is in two of them, and
/// where one ends, time goes back to when it was in progress. Clock noise is less than an operation.
pub(super) fn merged(history: &History) -> Option<History> {
    let times: Option<Vec<i64>> = (0..history.len()).map(|i| history.time(i)).collect();
    let times = times.filter(|times| !times.is_sorted() && history.mops_len() == 0)?;
    let goes_back = |i: &usize| *i == 0 || times[*i] < times[*i - 1];
    let begins: Vec<usize> = (0..times.len()).filter(goes_back).chain([times.len()]).collect();
    let mut logs: FxHashMap<Process, usize> = FxHashMap::default();
    for (log, rows) in begins.windows(2).enumerate() {
        for i in rows[0]..rows[1] {
            if history.process(i).is_some_and(|p| *logs.entry(p).or_insert(log) != log) {
                return None;
            }
        }
    }
    let overlap = |rows: &[usize]| {
        let is_long = rows[1] >= rows[0] + 2;
        is_long && times[rows[1]] < times[rows[1] - 2] && times[rows[0]] <= times[rows[2] - 1]
    };
    begins.windows(3).any(overlap).then_some(())?;
    let is_first = |i: &usize| history.kind(*i) == Kind::Invoke || history.pair(*i).is_none();
    let row = |i: usize| (i128::from(times[i]), history.event(i));
    let operations = (0..times.len()).filter(is_first);
    let operations: Vec<Timed> =
        operations.map(|i| Timed { begin: row(i), end: history.pair(i).map(row) }).collect();
    let mut builder = HistoryBuilder::new(history.header.clone());
    arrange(&operations, &mut builder);
    Some(builder.finish())
}
