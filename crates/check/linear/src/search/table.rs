//! States and calls as numbers, with what each call does in each state.
//!
//! The engine works only on numbers, so it is compiled once and not for every model.

use super::{Automaton, Role};
use crate::op::Op;
use rustc_hash::FxHashMap;

/// The call cannot happen in that state.
pub(super) const ILLEGAL: u32 = u32::MAX;
const NOT_KNOWN: u32 = u32::MAX - 1;

/// Up to this many different calls, each state has a row with one entry a call.
const DENSE_CALLS_MAX: usize = 512;

/// An automaton on a history, by numbers. State 0 is the first.
pub(super) trait Object {
    /// The number of each operation's call.
    fn calls(&self) -> &[u32];
    /// What each call does to any state.
    fn roles(&self) -> Vec<Role>;
    /// How many states are known.
    fn states(&self) -> usize;
    /// The state after a call, which may become known by that.
    fn apply(&mut self, state: u32, call: u32) -> Option<u32>;
    /// See [`Automaton::may_be_seen`].
    fn may_be_seen(&self, state: u32) -> bool;
    /// See [`Automaton::weight`].
    fn weight(&self, state: u32) -> usize;
    /// Formats a state, given the operations that led to it if they are known.
    fn show_state(&self, state: u32, order: Option<&[u32]>) -> String;
    /// Formats an operation's call.
    fn show_call(&self, op: u32) -> String;
}

/// The states and calls of an automaton on a history, numbered in order of appearance.
pub(super) struct Numbered<'a, M: Automaton> {
    model: &'a M,
    ops: &'a [Op<M::Call>],
    states: Vec<M::State>,
    ids: FxHashMap<M::State, u32>,
    calls: Vec<&'a M::Call>,
    of_op: Vec<u32>,
}

impl<'a, M: Automaton> Numbered<'a, M> {
    pub(super) fn new(model: &'a M, ops: &'a [Op<M::Call>]) -> Self {
        let mut numbers: FxHashMap<&M::Call, u32> = FxHashMap::default();
        let mut calls: Vec<&M::Call> = Vec::new();
        let of_op = ops.iter().map(|op| {
            *numbers.entry(&op.call).or_insert_with(|| {
                calls.push(&op.call);
                small(calls.len() - 1)
            })
        });
        let of_op = of_op.collect();
        let (states, ids) = (vec![model.initial()], FxHashMap::from_iter([(model.initial(), 0)]));
        Numbered { model, ops, states, ids, calls, of_op }
    }
}

impl<M: Automaton> Object for Numbered<'_, M> {
    fn calls(&self) -> &[u32] {
        &self.of_op
    }

    fn roles(&self) -> Vec<Role> {
        self.calls.iter().map(|call| self.model.role(call)).collect()
    }

    fn states(&self) -> usize {
        self.states.len()
    }

    fn apply(&mut self, state: u32, call: u32) -> Option<u32> {
        let after = self.model.apply(&self.states[state as usize], self.calls[call as usize])?;
        if let Some(known) = self.ids.get(&after) {
            return Some(*known);
        }
        let id = small(self.states.len());
        self.states.push(after.clone());
        self.ids.insert(after, id);
        Some(id)
    }

    fn may_be_seen(&self, state: u32) -> bool {
        self.model.may_be_seen(&self.states[state as usize])
    }

    fn weight(&self, state: u32) -> usize {
        self.model.weight(&self.states[state as usize])
    }

    fn show_state(&self, state: u32, order: Option<&[u32]>) -> String {
        let state = &self.states[state as usize];
        let Some(order) = order else { return self.model.show_state(state) };
        let calls: Vec<&M::Call> = order.iter().map(|op| &self.ops[*op as usize].call).collect();
        self.model.show_state_after(&calls, state)
    }

    fn show_call(&self, op: u32) -> String {
        self.model.show_call(&self.ops[op as usize].call)
    }
}

/// What is known of an object's states.
pub(super) struct Table<'a> {
    pub(super) object: Box<dyn Object + 'a>,
    visible: Vec<bool>,
    roles: Vec<Role>,
    dense: Vec<Vec<u32>>,
    sparse: FxHashMap<(u32, u32), u32>,
    /// What the states hold in memory, in bytes.
    pub(super) bytes: i64,
}

impl<'a> Table<'a> {
    pub(super) fn new(object: Box<dyn Object + 'a>) -> Self {
        let mut table = Table {
            roles: object.roles(),
            object,
            visible: Vec::new(),
            dense: Vec::new(),
            sparse: FxHashMap::default(),
            bytes: 0,
        };
        table.learn();
        table
    }

    pub(super) fn role(&self, call: u32) -> Role {
        self.roles[call as usize]
    }

    /// Whether an answer could show the state.
    pub(super) fn may_be_seen(&self, state: u32) -> bool {
        self.visible[state as usize]
    }

    pub(super) fn states_len(&self) -> usize {
        self.visible.len()
    }

    /// Makes room for states that have become known.
    fn learn(&mut self) {
        let row = if self.roles.len() <= DENSE_CALLS_MAX { self.roles.len() } else { 0 };
        for state in self.visible.len()..self.object.states() {
            let state = small(state);
            let weight = 2 * self.object.weight(state) + 4 * row + 64;
            self.bytes += i64::try_from(weight).unwrap_or(i64::MAX / 2);
            self.visible.push(self.object.may_be_seen(state));
            if row > 0 {
                self.dense.push(vec![NOT_KNOWN; row]);
            }
        }
    }

    /// The state after a call, or [`ILLEGAL`].
    pub(super) fn apply(&mut self, state: u32, call: u32) -> u32 {
        let known = match self.dense.get(state as usize) {
            Some(row) => row[call as usize],
            None => self.sparse.get(&(state, call)).copied().unwrap_or(NOT_KNOWN),
        };
        if known != NOT_KNOWN {
            return known;
        }
        let after = self.object.apply(state, call).unwrap_or(ILLEGAL);
        self.learn();
        match self.dense.get_mut(state as usize) {
            Some(row) => row[call as usize] = after,
            None => {
                self.bytes += 24;
                self.sparse.insert((state, call), after);
            }
        }
        after
    }
}

pub(super) fn small(n: usize) -> u32 {
    #[expect(clippy::expect_used, reason = "the budget ends before 2^32 states")]
    u32::try_from(n).expect("fewer than 2^32")
}
