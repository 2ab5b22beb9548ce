//! Finds rows without visiting each one.
//!
//! The kind of the next row is unpredictable, and a mispredicted branch costs more time than most analyses spend on a row. So rows
//! are selected 64 at a time, with bit masks.

use super::{FunctionId, History, NO_PAIR, PROCESS_CLUSTER, PROCESS_NEMESIS};
use crate::event::{F, Kind, Process};
use std::ops::RangeInclusive;

/// Bit masks for 64 rows, one bit per row.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Block {
    /// By [`Kind`].
    kinds: [u64; 4],
    /// For each of the first functions of [`F`], and for all the others together.
    fs: [u64; 6],
    /// The rows of the nemesis and the cluster.
    notes: u64,
    pub(super) extras: u64,
    /// How many rows before these have an extra.
    pub(super) extras_before: u32,
}

const KINDS: [Kind; 4] = [Kind::Invoke, Kind::Ok, Kind::Fail, Kind::Info];
pub(super) const OTHERS: usize = 5;

/// The index of a function in a [`Block`].
#[inline]
pub(super) fn class(f: &F) -> usize {
    match f {
        F::Send => 0,
        F::Poll => 1,
        F::Txn => 2,
        F::Assign => 3,
        F::Subscribe => 4,
        _ => OTHERS,
    }
}

impl Block {
    pub(super) fn after(extras_before: u32) -> Self {
        Block { extras_before, ..Block::default() }
    }

    /// Adds one row for each of these processes, from row `first` on. Returns how many of them are invocations of clients.
    #[inline]
    pub(super) fn mark(
        &mut self,
        first: usize,
        processes: &[u32],
        kinds: &[Kind],
        functions: &[FunctionId],
    ) -> u64 {
        let invocations = |block: &Block| block.kinds[Kind::Invoke as usize] & !block.notes;
        let (before, mut bit) = (invocations(self), 1 << (first % 64));
        for ((process, kind), f) in processes.iter().zip(kinds).zip(functions) {
            self.kinds[*kind as usize] |= bit;
            self.fs[usize::from(f.class)] |= bit;
            if matches!(*process, PROCESS_CLUSTER | PROCESS_NEMESIS) {
                self.notes |= bit;
            }
            bit <<= 1;
        }
        (invocations(self) ^ before).count_ones().into()
    }
}

/// The bits that are set, ascending.
#[inline]
fn ones(mut bits: u64) -> impl Iterator<Item = usize> {
    std::iter::from_fn(move || {
        let at = (bits != 0).then_some(bits.trailing_zeros() as usize);
        bits &= bits.wrapping_sub(1);
        at
    })
}

#[inline]
fn union<const N: usize>(all: [u64; N], meant: [bool; N]) -> u64 {
    all.into_iter().zip(meant).fold(0, |rows, (of_one, is)| rows | (of_one * u64::from(is)))
}

/// The rows that `choose` selects in each block. Nested iterators would cost more than most analyses spend on a row.
struct Chosen<'a, C> {
    blocks: &'a [Block],
    choose: C,
    /// How many blocks were visited.
    taken: usize,
    /// The remaining rows of the last visited block.
    bits: u64,
}

impl<C: Fn(usize, &Block) -> u64> Iterator for Chosen<'_, C> {
    type Item = usize;

    #[inline(always)]
    fn next(&mut self) -> Option<usize> {
        while self.bits == 0 {
            self.bits = (self.choose)(self.taken * 64, self.blocks.get(self.taken)?);
            self.taken += 1;
        }
        let at = self.bits.trailing_zeros() as usize;
        self.bits &= self.bits - 1;
        Some((self.taken - 1) * 64 + at)
    }

    fn count(self) -> usize {
        let rest = self.blocks.iter().enumerate().skip(self.taken);
        let bits = rest.map(|(at, block)| (self.choose)(at * 64, block)).chain([self.bits]);
        bits.map(|bits| bits.count_ones() as usize).sum()
    }
}

impl History {
    /// The rows that `choose` selects in each block. Its first argument is the first row of the block.
    #[inline]
    fn chosen(&self, choose: impl Fn(usize, &Block) -> u64) -> impl Iterator<Item = usize> {
        Chosen { blocks: &self.blocks, choose, taken: 0, bits: 0 }
    }

    /// Selects the rows whose function satisfies the predicate.
    fn of_functions(&self, is_meant: impl Fn(&F) -> bool) -> impl Fn(usize, &Block) -> u64 {
        let meant: Vec<bool> = self.f_table.iter().map(is_meant).collect();
        let mut classes = [false; OTHERS + 1];
        self.f_table.iter().zip(&meant).for_each(|(f, is)| classes[class(f)] |= is);
        move |first, block| {
            let rows = union(block.fs, classes);
            let others =
                ones(rows & block.fs[OTHERS]).filter(|at| !meant[usize::from(self.fs[first + at])]);
            others.fold(rows, |rows, at| rows & !(1 << at))
        }
    }

    /// The rows whose function satisfies the predicate, in order.
    pub fn rows_of(&self, is_meant: impl Fn(&F) -> bool) -> impl Iterator<Item = usize> {
        self.chosen(self.of_functions(is_meant))
    }

    /// The rows of clients whose function and kind match, in order. Rows that name no process count as rows of clients.
    pub fn client_rows(
        &self,
        fs: impl Fn(&F) -> bool,
        kinds: impl Fn(Kind) -> bool,
    ) -> impl Iterator<Item = usize> {
        let (of_functions, kinds) = (self.of_functions(fs), KINDS.map(kinds));
        self.chosen(move |first, block| {
            of_functions(first, block) & union(block.kinds, kinds) & !block.notes
        })
    }

    /// Selects the invocations of clients that never completed.
    #[inline]
    fn open(&self, first: usize, block: &Block) -> u64 {
        let pairs = &self.pairs[first..self.pairs.len().min(first + 64)];
        if !pairs.contains(&NO_PAIR) {
            return 0;
        }
        let invoked = ones(block.kinds[Kind::Invoke as usize] & !block.notes);
        invoked.filter(|at| pairs[*at] == NO_PAIR).fold(0, |open, at| open | 1 << at)
    }

    /// The invocations of clients that never completed, in order.
    pub fn open_rows(&self) -> impl Iterator<Item = usize> {
        self.chosen(|first, block| self.open(first, block))
    }

    /// The last row of each client operation whose function matches, in order: its completion, or else its invocation.
    pub fn last_rows(&self, fs: impl Fn(&F) -> bool) -> impl Iterator<Item = usize> {
        let of_functions = self.of_functions(fs);
        self.chosen(move |first, block| {
            let completions = union(block.kinds, KINDS.map(Kind::is_completion)) & !block.notes;
            of_functions(first, block) & (completions | self.open(first, block))
        })
    }

    /// The rows that have more than micro-operations, in order.
    pub fn rows_with_extra(&self) -> impl Iterator<Item = usize> {
        self.chosen(|_, block| block.extras)
    }

    /// The same, but empty if no row has a field with one of these names.
    pub fn rows_that_may_have(&self, fields: &[&str]) -> impl Iterator<Item = usize> {
        let has_any = fields.iter().any(|name| self.has_field(name));
        has_any.then(|| self.rows_with_extra()).into_iter().flatten()
    }

    /// The rows of the nemesis and the cluster, and the rows of clients that neither send, poll, assign nor subscribe, in order.
    pub fn other_rows(&self) -> impl Iterator<Item = usize> {
        self.chosen(|_, block| block.notes | block.fs[OTHERS])
    }

    /// Whether any row has an extension field with this name.
    pub fn has_field(&self, name: &str) -> bool {
        self.fields.contains(name)
    }

    /// Every client with the range from its first row to its last, in no particular order.
    pub fn lifetimes(&self) -> impl Iterator<Item = (Process, RangeInclusive<usize>)> {
        self.clients.iter().map(|client| {
            (Process::Client(client.process), client.first as usize..=client.last as usize)
        })
    }

    /// The greatest time of any row.
    pub fn latest(&self) -> Option<i64> {
        self.latest
    }

    /// How many rows there are up to this time, in a history that [is timed](Self::is_timed).
    pub fn rows_until(&self, time: i64) -> Option<usize> {
        self.is_timed().then(|| self.times.partition_point(|at| *at <= time))
    }

    /// Whether every row has a time, and none is before that of an earlier row.
    pub fn is_timed(&self) -> bool {
        !self.is_untimed
    }
}
