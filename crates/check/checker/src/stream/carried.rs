//! Chooses the rows that stay when the events around them are forgotten: those that say how later events are to be judged.
//!
//! It knows no rule. Of operations that look alike it keeps the last, and any operation that it does not know looks only like its equals.
//! If that leaves too many, the oldest go, and with them the claim that they would have been needed for.

use perjury_history::note::Observation;
use perjury_history::{Claim, F, History, Kind, Note, Process, may_take_data};
use perjury_model::rows::Op;
use rustc_hash::FxHashSet;

/// How many operations of each [`Sort`] stay.
const OPERATIONS_MAX: usize = 4_096;
/// The same for rows of faults, which are large.
const FAULT_ROWS_MAX: usize = 1_024;

/// Whether clients use this function in the ordinary course of writing and reading. Such an operation changes neither settings nor
/// what a log already holds.
pub(super) fn is_routine(f: &F) -> bool {
    *f == F::DebugTopicPartitions
        || matches!(
            Op::of(f),
            Op::Send
                | Op::Poll
                | Op::Txn
                | Op::Assign
                | Op::Subscribe
                | Op::Crash
                | Op::Close
                | Op::Seek
                | Op::SeekElsewhere
                | Op::Commit
                | Op::Committed
                | Op::ListOffsets
                | Op::OffsetsForTimes
                | Op::Peek
                | Op::ShareFetch
                | Op::ShareAcknowledge
                | Op::ShareState
                | Op::Assigned
                | Op::Revoked
                | Op::InitTransactions
                | Op::Pause
                | Op::Resume
                | Op::Query
        )
}

/// Why an operation stays.
#[derive(Debug, Clone, Copy)]
enum Sort {
    /// It describes the consumer of a process that may go on.
    Consumer,
    Fault,
    Other,
}

/// What operations that look alike have in common.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Look<'a> {
    process: Option<Process>,
    f: &'a F,
    kind: Kind,
    fields: Vec<&'a str>,
    /// What it says, where that matters.
    contents: Vec<String>,
}

/// The rows that stay, ascending, and the claims that are lost.
pub(super) fn before(history: &History, cut: usize) -> (Vec<usize>, Vec<Claim>) {
    let mut looks = FxHashSet::default();
    let mut retired = FxHashSet::default();
    let mut sorts: [Vec<usize>; 3] = Default::default();
    for row in (0..cut).rev() {
        if history.kind(row) == Kind::Invoke {
            if is_open(history, row, cut) {
                sorts[Sort::Other as usize].push(row);
            }
            continue;
        }
        let (sort, look) = look(history, row);
        let process = history.process(row).filter(|process| process.is_client());
        if look.kind == Kind::Info {
            retired.extend(process);
        }
        let is_of_consumer = matches!(look.f, F::Assign | F::Subscribe)
            || (*look.f != F::Send && !look.fields.is_empty());
        let own = process.filter(|process| is_of_consumer && !retired.contains(process));
        let is_last_own = own.is_some() && looks.insert(Look { process: own, ..look.clone() });
        if looks.insert(look) {
            sorts[sort as usize].push(row);
        } else if is_last_own {
            sorts[Sort::Consumer as usize].push(row);
        }
    }
    let [mut consumers, mut faults, mut others] = sorts;
    // What was down meanwhile matters only beside a fault that destroys data.
    let destroys = faults.iter().any(|row| may_take_data(history.f(*row).as_str()));
    let lacks_faults = destroys && faults.len() > FAULT_ROWS_MAX;
    let mut lost = Vec::from_iter((consumers.len() > OPERATIONS_MAX).then_some(Claim::AllSeeks));
    lost.extend((lacks_faults || others.len() > OPERATIONS_MAX).then_some(Claim::AllFaults));
    consumers.truncate(OPERATIONS_MAX);
    faults.truncate(FAULT_ROWS_MAX);
    others.truncate(OPERATIONS_MAX);
    let all = [consumers, faults, others].concat().into_iter();
    let with_invocation = |row| [history.pair(row).filter(|other| *other < row), Some(row)];
    let mut rows: Vec<usize> = all.flat_map(with_invocation).flatten().collect();
    rows.sort_unstable();
    (rows, lost)
}

/// Whether this row invokes an operation that had not completed before the row `cut`.
pub(super) fn is_open(history: &History, row: usize, cut: usize) -> bool {
    history.kind(row) == Kind::Invoke && history.pair(row).is_none_or(|ended| ended >= cut)
}

fn look(history: &History, row: usize) -> (Sort, Look<'_>) {
    let f = history.f(row);
    let (sort, matters) = match (history.process(row), history.note(row)) {
        (None | Some(Process::Client(_)), _) => (Sort::Other, !is_routine(f)),
        (Some(Process::Nemesis), None | Some(Note::Fault(_))) => (Sort::Fault, true),
        (_, Some(Note::Cluster(note))) => {
            let is_lasting = matches!(
                note.seen,
                Observation::Settings { .. } | Observation::TopicRecreated { .. }
            );
            (Sort::Other, is_lasting)
        }
        _ => (Sort::Other, false),
    };
    let extras = || history.pair(row).into_iter().chain([row]).filter_map(|at| history.extra(at));
    let fields = extras().flat_map(|extra| extra.ext.keys().map(String::as_str)).collect();
    let contents = extras().filter(|_| matters).map(|extra| format!("{extra:?}")).collect();
    (sort, Look { process: None, f, kind: history.kind(row), fields, contents })
}
