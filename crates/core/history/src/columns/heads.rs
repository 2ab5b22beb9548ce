//! The head of a row is everything but its micro-operations. Heads are appended many at a time, one column after the other:
//! a loop over one column takes a fraction of the instructions that a loop over whole rows takes.

use super::builder::{ExtraId, HistoryBuilder};
use super::rows::{Block, OTHERS, class};
use super::{NO_PAIR, NONE, PROCESS_CLUSTER, PROCESS_MAX, PROCESS_NEMESIS, PROCESS_NONE, some};
use crate::event::{F, Kind, Process};

/// The time of a row that has none.
pub const NO_TIME: i64 = NONE;

/// A function, as numbered by [`HistoryBuilder::function`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FunctionId {
    pub(super) number: u8,
    pub(super) class: u8,
}

/// The process of a row, or its absence, in four bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessCode(pub(super) u32);

impl ProcessCode {
    /// For a row that names no process.
    pub const NONE: Self = ProcessCode(PROCESS_NONE);

    /// The code of a process; `None` for a client whose number is above [`PROCESS_MAX`].
    #[inline]
    pub fn new(process: Process) -> Option<Self> {
        match process {
            Process::Nemesis => Some(ProcessCode(PROCESS_NEMESIS)),
            Process::Cluster => Some(ProcessCode(PROCESS_CLUSTER)),
            Process::Client(n) => (n <= PROCESS_MAX).then_some(ProcessCode(n)),
        }
    }
}

/// The heads of consecutive rows. The first four columns have one entry for each row.
#[derive(Debug, Clone, Copy)]
pub struct Heads<'a> {
    /// Monotonic nanoseconds since the start of the run, or [`NO_TIME`].
    pub times: &'a [i64],
    /// The processes.
    pub processes: &'a [ProcessCode],
    /// The event types.
    pub kinds: &'a [Kind],
    /// The functions.
    pub functions: &'a [FunctionId],
    /// The rows that have an extra, ascending and counted from the first of these rows.
    pub extras: &'a [(usize, ExtraId)],
}

impl HistoryBuilder {
    /// The number of a function. Functions are numbered in the order of these calls.
    #[inline]
    pub fn function(&mut self, f: &F) -> FunctionId {
        self.common_functions[class(f)].unwrap_or_else(|| self.other_function(f))
    }

    #[inline(never)]
    fn other_function(&mut self, f: &F) -> FunctionId {
        if let Some(id) = self.functions.get(f) {
            return *id;
        }
        let id = |number, class| FunctionId { number, class: u8::try_from(class).unwrap_or(0) };
        let Ok(number) = u8::try_from(self.history.f_table.len()) else {
            // The 256th function and all after it share one name: no workload comes near it.
            return id(u8::MAX, OTHERS);
        };
        let f = if number == u8::MAX { F::Other("other".into()) } else { f.clone() };
        let id = id(number, class(&f));
        self.common_functions[class(&f)] = (class(&f) != OTHERS).then_some(id);
        self.history.f_table.push(f.clone());
        self.functions.insert(f, id);
        id
    }

    /// Finishes the rows whose micro-operations were ended by [`end_mops`](Self::end_mops), and pairs each completion with the
    /// open invocation of its process.
    ///
    /// # Panics
    /// When a column does not have one entry for each of these rows.
    pub fn finish_rows(&mut self, heads: Heads<'_>) {
        let Heads { times, processes, kinds, functions, extras } = heads;
        let (first, end) = (self.len(), self.history.mop_ends.len());
        let lens = [times.len(), processes.len(), kinds.len(), functions.len()];
        assert!(lens == [end - first; 4], "{lens:?} heads for {} rows", end - first);
        self.full |= end > NO_PAIR as usize;
        let h = &mut self.history;
        let (mut latest, mut is_untimed) = (h.latest.unwrap_or(NONE), h.is_untimed);
        for time in times {
            is_untimed |= (*time == NONE) | (*time < latest);
            latest = latest.max(*time);
        }
        (h.latest, h.is_untimed) = (some(latest), is_untimed);
        h.times.extend_from_slice(times);
        h.processes.extend(processes.iter().map(|code| code.0));
        h.kinds.extend_from_slice(kinds);
        h.fs.extend(functions.iter().map(|f| f.number));
        for (row, extra) in extras {
            if kinds[*row] == Kind::Info && self.is_refused(first + row, *extra) {
                self.history.kinds[first + row] = Kind::Fail;
            }
        }
        self.mark_blocks(first, functions, extras);
        self.history.pairs.resize(end, NO_PAIR);
        self.pairing.pair(&mut self.history, first);
        self.begin_row();
    }

    /// Whether a row sent one record, that no broker can ever accept. No other error settles what a recorder left open: its client,
    /// or the application, may have made an attempt before.
    fn is_refused(&self, row: usize, ExtraId(extra): ExtraId) -> bool {
        let h = &self.history;
        *h.f(row) == F::Send && h.mops(row).len() == 1 && self.refusals[extra as usize]
    }

    /// Adds the rows from `first` on to their blocks.
    fn mark_blocks(&mut self, first: usize, functions: &[FunctionId], extras: &[(usize, ExtraId)]) {
        let h = &mut self.history;
        let (mut from, mut extras) = (first, extras.iter().peekable());
        while from < h.kinds.len() {
            if from.is_multiple_of(64) {
                h.blocks.push(Block::after(u32::try_from(h.extra_ids.len()).unwrap_or(u32::MAX)));
            }
            let end = (from + 1).next_multiple_of(64).min(h.kinds.len());
            let (block, functions) = (&mut h.blocks[from / 64], &functions[from - first..]);
            h.invocations += block.mark(from, &h.processes[from..end], &h.kinds[from..], functions);
            while let Some((row, ExtraId(id))) = extras.next_if(|(row, _)| first + row < end) {
                h.extra_ids.push(*id);
                block.extras |= 1 << ((first + row) % 64);
            }
            from = end;
        }
    }
}
