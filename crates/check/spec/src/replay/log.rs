//! The log of the obvious execution: one record at each offset that an acknowledgement or a poll names.

use crate::trace::{Ack, Datum, Offset, Operation, Outcome, Producer, Record, Row, Write};
use crate::window::Window;
use perjury_history::Acks;
use perjury_history::IsolationLevel::{self, ReadCommitted};
use rustc_hash::FxHashMap;
use std::collections::BTreeSet;

/// Rows are kept in 32 bits, and this one stands for never.
const NEVER: u32 = u32::MAX;
pub(super) const ROWS_MAX: Row = NEVER as Row;
/// A log may have this many offsets for each of its records, and this many more. Its table has a cell for each.
const OFFSETS_EACH: usize = 8;
const OFFSETS: usize = 64;
/// How many offsets without a record a consumer may pass at once.
const PASSED_MAX: usize = 1024;
/// A window has the block of offsets in which the execution fails, and the blocks beside it.
const BLOCK: Offset = 256;
const WINDOWS_MAX: usize = 32;

const SHOWN: u8 = 1;
const WRITTEN: u8 = 1 << 1;
/// A `read_committed` consumer received it.
const STABLE: u8 = 1 << 2;
const TRANSACTIONAL: u8 = 1 << 3;
const ABORTED: u8 = 1 << 4;

/// One offset.
#[derive(Debug, Clone, Copy)]
struct Cell {
    value: Datum,
    /// The invocation of its send.
    sent: u32,
    /// The first rows by which the log, and its part with all markers, must have gone beyond it.
    reached: u32,
    settled: u32,
    /// How many offsets further its committed transaction has its last record.
    rest: u32,
    /// How many offsets before it a consumer passed, without and with `read_committed`.
    passed: [u8; 2],
    flags: u8,
}

const EMPTY: Cell =
    Cell { value: 0, sent: 0, reached: NEVER, settled: NEVER, rest: 0, passed: [0; 2], flags: 0 };

/// A record that was sent.
#[derive(Debug, Clone, Copy)]
struct Sent {
    value: Datum,
    told: Option<Offset>,
    /// The highest offset that its own transaction read.
    above: Offset,
    invoked: u32,
    completed: u32,
    flags: u8,
    /// Whether its acknowledgement shows what its offset holds.
    is_shown: bool,
    /// Whether it must be in the log.
    is_required: bool,
    is_ordered: bool,
    /// Whether it was sent together with the record before it.
    follows: bool,
}

#[derive(Debug, Default)]
pub(super) struct Log {
    /// The offset of the first cell, and how many there may be.
    first: Offset,
    most: usize,
    cells: Vec<Cell>,
    /// The sends that only polls can place.
    unplaced: Vec<Sent>,
    /// The records that were shown and have no cell.
    strays: BTreeSet<(Offset, Datum)>,
    has_failed: bool,
    /// The blocks in which it has failed: first those in which the log itself is wrong.
    failures: BTreeSet<(bool, Offset)>,
}

fn short(row: Row) -> u32 {
    u32::try_from(row).unwrap_or(NEVER)
}

impl Log {
    pub(super) fn new(first: Offset, records: usize) -> Self {
        let most = records.saturating_mul(OFFSETS_EACH).saturating_add(OFFSETS).min(ROWS_MAX);
        let (first, cells) = (first.clamp(0, Offset::MAX / 2), Vec::with_capacity(records));
        Log { first, most, cells, ..Log::default() }
    }

    /// The execution fails in a way that no window shows.
    pub(super) fn give_up(&mut self) {
        self.has_failed = true;
    }

    /// It does not give the answer of a client about this offset.
    pub(super) fn fail_to_read(&mut self, offset: Offset) {
        self.fail(true, offset);
    }

    #[cold]
    fn fail(&mut self, is_read: bool, offset: Offset) {
        self.has_failed = true;
        self.failures.insert((is_read, offset.div_euclid(BLOCK)));
        if self.failures.len() > WINDOWS_MAX {
            self.failures.pop_last();
        }
    }

    fn offset(&self, at: usize) -> Offset {
        self.first + Offset::from(short(at))
    }

    /// The number of cells below this offset.
    fn below(&self, offset: Offset) -> usize {
        let distance = offset.saturating_sub(self.first).max(0);
        usize::try_from(distance).map_or(self.cells.len(), |at| at.min(self.cells.len()))
    }

    fn cell(&self, offset: Offset) -> Option<&Cell> {
        self.cells.get(usize::try_from(offset.checked_sub(self.first)?).ok()?)
    }

    /// Notes what an offset holds, and returns its cell unless that has another value.
    #[inline]
    pub(super) fn show(&mut self, record: Record, isolation: IsolationLevel) -> Option<usize> {
        let at = usize::try_from(record.offset.saturating_sub(self.first)).unwrap_or(usize::MAX);
        if at >= self.cells.len() && at < self.most {
            self.cells.resize(at + 1, EMPTY);
        }
        match self.cells.get_mut(at) {
            Some(cell) if cell.value == record.value || cell.flags & SHOWN == 0 => {
                cell.value = record.value;
                cell.flags |= if isolation == ReadCommitted { SHOWN | STABLE } else { SHOWN };
                Some(at)
            }
            _ => self.stray(record),
        }
    }

    #[cold]
    fn stray(&mut self, record: Record) -> Option<usize> {
        self.strays.insert((record.offset, record.value));
        self.fail(false, record.offset);
        None
    }

    /// A consumer has passed so many offsets before the record of this cell.
    pub(super) fn pass(&mut self, at: usize, offsets: u8, isolation: IsolationLevel) {
        let most = &mut self.cells[at].passed[usize::from(isolation == ReadCommitted)];
        *most = offsets.max(*most);
    }

    /// By this row the log has come to this offset, for clients of this isolation level.
    pub(super) fn reach(&mut self, row: Row, end: Offset, isolation: IsolationLevel) {
        let Some(last) = self.below(end).checked_sub(1) else { return };
        let cell = &mut self.cells[last];
        cell.reached = cell.reached.min(short(row));
        if isolation == ReadCommitted {
            cell.settled = cell.settled.min(short(row));
        }
    }

    /// Adds a send, whose transaction has read up to the offset `above`.
    pub(super) fn send(&mut self, by: &Operation, with: Producer, writes: &[Write], above: Offset) {
        let is_committed = by.transaction.is_some() && by.outcome == Outcome::Ok;
        let flags = match by.transaction {
            None => WRITTEN,
            Some(_) if is_committed => WRITTEN | TRANSACTIONAL,
            Some(_) => WRITTEN | TRANSACTIONAL | ABORTED,
        };
        let has_failed = by.outcome == Outcome::Fail && by.transaction.is_none();
        let before = self.unplaced.len();
        for write in writes.iter().filter(|write| !has_failed || write.ack != Ack::None) {
            let told = if let Ack::At(offset) = write.ack { Some(offset) } else { None };
            let is_durable =
                with.acks == Acks::All && write.ack != Ack::None && by.completed.is_some();
            self.unplaced.push(Sent {
                value: write.value,
                told,
                above,
                invoked: short(by.invoked),
                completed: by.completed.map_or(NEVER, short),
                flags,
                is_shown: is_durable && told.is_some(),
                is_required: is_durable || is_committed,
                is_ordered: with.ordered,
                follows: self.unplaced.len() > before,
            });
        }
        let mut all = std::mem::take(&mut self.unplaced);
        for sent in &all[before..] {
            if let Some(offset) = sent.told.filter(|_| sent.is_shown) {
                self.show(Record { offset, value: sent.value }, IsolationLevel::ReadUncommitted);
            }
        }
        if all[before..].iter().all(|sent| sent.is_shown) {
            self.place(&all[before..], &FxHashMap::default());
            all.truncate(before);
        }
        self.unplaced = all;
    }

    /// Gives records that were sent together their cells: those that they were told, or else the `free` ones with their values.
    /// Returns whether all that must have one do.
    fn place(&mut self, batch: &[Sent], free: &FxHashMap<Datum, Offset>) -> bool {
        let (mut span, mut is_whole): (Option<(usize, usize)>, _) = (None, true);
        for sent in batch {
            let is_free =
                |cell: &Cell| cell.value == sent.value && cell.flags & (SHOWN | WRITTEN) == SHOWN;
            let offset = sent.told.or_else(|| free.get(&sent.value).copied());
            let Some(offset) = offset.filter(|at| self.cell(*at).is_some_and(is_free)) else {
                match sent.told.filter(|_| sent.is_required) {
                    Some(told) => self.fail(false, told),
                    None => is_whole &= !sent.is_required,
                }
                continue;
            };
            let at = self.below(offset);
            if offset <= sent.above || (sent.is_ordered && span.is_some_and(|(_, last)| at < last))
            {
                self.fail(false, offset);
            }
            span = Some(span.map_or((at, at), |(first, last)| (first.min(at), last.max(at))));
            let cell = &mut self.cells[at];
            (cell.sent, cell.flags) = (sent.invoked, cell.flags | sent.flags);
            cell.reached = cell.reached.min(if sent.is_required { sent.completed } else { NEVER });
        }
        if let Some((first, last)) = span
            && self.cells[first].flags & (TRANSACTIONAL | ABORTED) == TRANSACTIONAL
        {
            self.cells[first].rest = short(last - first);
        }
        is_whole
    }

    /// Places the sends whose acknowledgements did not, once all polls are known.
    pub(super) fn place_the_rest(&mut self) {
        let (all, mut free) = (std::mem::take(&mut self.unplaced), FxHashMap::default());
        for (at, cell) in self.cells.iter().enumerate() {
            if cell.flags & (SHOWN | WRITTEN) == SHOWN {
                free.entry(cell.value).or_insert(self.offset(at));
            }
        }
        let mut missing = Vec::new();
        for batch in all.chunk_by(|_, next| next.follows) {
            missing.extend((!self.place(batch, &free)).then_some(batch[0].invoked));
        }
        // A record without a place belongs near those that were sent at the same time.
        missing.sort_unstable();
        let mut at = 0;
        for invoked in missing {
            at += self.cells[at..].iter().take_while(|cell| cell.sent < invoked).count();
            self.fail(false, self.offset(at));
        }
    }

    /// Checks that each record had been sent when the log needed it, and that consumers received and passed only what they may.
    pub(super) fn verify(&mut self) {
        // Whoever reads a committed record shows that the rest of its transaction is in the log.
        let mut settled = NEVER;
        for at in (0..self.cells.len()).rev() {
            settled = settled.min(self.cells[at].settled);
            self.cells[at].settled = settled;
            let last = at + self.cells[at].rest as usize;
            self.cells[last].reached = self.cells[last].reached.min(settled);
        }
        let mut reached = NEVER;
        for at in (0..self.cells.len()).rev() {
            reached = reached.min(self.cells[at].reached);
            self.cells[at].reached = reached;
            let (Cell { sent, passed, flags, .. }, offset) = (self.cells[at], self.offset(at));
            if flags & (SHOWN | WRITTEN) == SHOWN
                || sent > reached
                || flags & (STABLE | ABORTED) == STABLE | ABORTED
            {
                self.fail(false, offset);
            }
            for (offsets, level) in
                passed.into_iter().zip([IsolationLevel::ReadUncommitted, ReadCommitted])
            {
                if offsets > 0 && self.lowest_start(offset, level) > offset - Offset::from(offsets)
                {
                    self.fail_to_read(offset);
                }
            }
        }
    }

    /// An offset from which a consumer gets to this one without receiving a record: the lowest, unless that is far away.
    pub(super) fn lowest_start(&self, to: Offset, isolation: IsolationLevel) -> Offset {
        let hidden = if isolation == ReadCommitted { ABORTED } else { 0 };
        let is_passed = |cell: &&Cell| cell.flags & SHOWN == 0 || cell.flags & hidden != 0;
        let before = &self.cells[..self.below(to)];
        match before.len() - before.iter().rev().take(PASSED_MAX).take_while(is_passed).count() {
            0 => 0,
            at => self.offset(at),
        }
    }

    /// Whether the log can have ended at this offset or earlier in this row, for clients of this isolation level.
    pub(super) fn may_end_at(&self, row: Row, end: Offset, isolation: IsolationLevel) -> bool {
        let Some(next) = self.cell(end) else { return end >= self.offset(self.cells.len()) };
        let may_be_open = next.flags & TRANSACTIONAL != 0 && next.settled >= short(row);
        next.reached >= short(row) || (isolation == ReadCommitted && may_be_open)
    }

    pub(super) fn finish(self) -> Result<(), Vec<Window>> {
        if !self.has_failed {
            return Ok(());
        }
        let blocks = BTreeSet::from_iter(self.failures.iter().map(|(_, block)| *block));
        Err(blocks.into_iter().map(|block| self.window(block)).collect())
    }

    fn window(&self, block: Offset) -> Window {
        let [from, to] = [block - 1, block + 2].map(|block| block.saturating_mul(BLOCK));
        let cells = &self.cells[self.below(from)..self.below(to)];
        let with = |flag: u8| cells.iter().filter(move |cell| cell.flags & flag != 0);
        let strays = self.strays.range((from, Datum::MIN)..(to, Datum::MIN));
        let values = with(SHOWN).map(|cell| cell.value).chain(strays.map(|(_, value)| *value));
        let sent = || with(WRITTEN).map(|cell| cell.sent as Row);
        let first = sent().min().filter(|_| self.below(from) > 0).unwrap_or(0);
        let last = sent().max().filter(|_| self.below(to) < self.cells.len()).unwrap_or(Row::MAX);
        Window::new(from..to, first..=last, values.collect())
    }
}
