//! The general search: checks any model within a budget, using a frontier of configurations.
//!
//! # How it is decided
//! A *configuration* is a state of the model with the set of open operations that have already taken effect (Lowe 2017,
//! just-in-time linearization). The frontier holds all configurations that explain the events so far; it grows only
//! when an operation returns that some configuration has not yet placed, and its size does not depend on the length of
//! the history. The decision is exact; five observations keep the frontier small:
//!
//! 1. An operation that only observes takes effect as soon as its answer fits: it changes nothing, so moving it there
//!    keeps any linearization valid.
//! 2. An operation that overwrites the whole state can always be hidden directly before another overwrite that took
//!    effect during it. Such an operation is *covered*: when it returns it may have been hidden there, so the sets of
//!    hidden writes need not be enumerated.
//! 3. Two overwrites in a row with nothing observed between them are covered by 2, and are not tried.
//! 4. Operations of unknown outcome with equal calls are interchangeable, and those whose effect no answer shows
//!    ([`Automaton::may_be_seen`]) are left out.
//! 5. A configuration that another one can imitate is dropped: it used more operations of unknown outcome, or has a
//!    write placed or not placed that the other has covered.
//!
//! The search runs in stages, from a narrow beam of configurations to all of them. Any linearization that a narrow search finds is
//! valid; only the last stage, or one that left nothing out, can prove that there is none.
//!
//! # Certificate
//! Each configuration records the steps that led to it. On a violation, the report shows the operation that could not be placed and
//! how the longest linearizations before it end.

pub mod automata;
mod bits;
mod crashed;
mod engine;
mod frontier;
mod path;
mod table;

use crate::budget::Budget;
use crate::op::{Op, OpRef};
use crate::outcome::{Answer, Unknown};
use engine::{Beam, Engine};
use std::hash::Hash;
use table::{Numbered, Object};

/// How an operation affects the state, in any state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Role {
    /// It never changes the state.
    Observer,
    /// It is possible in every state, its result carries no information, and the new state does not depend on the old one.
    Overwrite,
    /// Anything else.
    Update,
}

/// A sequential specification that defines which results are possible in each state. It may be nondeterministic: a state can allow
/// several results for one request. For a deterministic object, a [`Model`](crate::Model) is simpler.
pub trait Automaton {
    /// The object's state.
    type State: Clone + Eq + Hash;
    /// A request together with its result, if it returned.
    type Call: Clone + Eq + Hash;

    /// The initial state.
    fn initial(&self) -> Self::State;

    /// The state after a call, or `None` if the call's result is impossible in this state.
    fn apply(&self, state: &Self::State, call: &Self::Call) -> Option<Self::State>;

    /// How a call affects the state. [`Role::Update`] is always correct; the other roles speed up the check.
    fn role(&self, call: &Self::Call) -> Role;

    /// Whether any result could reveal this state, or one that further updates derive from it. The search skips operations of
    /// unknown outcome whose effect cannot have been observed. `true` is always correct.
    fn may_be_seen(&self, _state: &Self::State) -> bool {
        true
    }

    /// The approximate size of a state in bytes.
    fn weight(&self, _state: &Self::State) -> usize {
        std::mem::size_of::<Self::State>()
    }

    /// Formats a state for display.
    fn show_state(&self, state: &Self::State) -> String;

    /// Formats the state that these calls lead to. Override it if states omit something that a reader wants to see.
    fn show_state_after(&self, _calls: &[&Self::Call], state: &Self::State) -> String {
        self.show_state(state)
    }

    /// Formats a call and its result as a verb phrase: "read 3", "wrote 5".
    fn show_call(&self, call: &Self::Call) -> String;
}

/// Checks whether `ops` are linearizable with respect to `model`. Operations that never returned may or may not take effect; omit
/// those that only observe.
///
/// Cost: exponential in the operations open at once in the worst case, within `budget`; memory does not grow with the
/// length of the history beyond 16 bytes an operation and the certificate.
pub fn decide<M: Automaton>(
    model: &M,
    ops: &[Op<M::Call>],
    certificate: bool,
    budget: &mut dyn Budget,
) -> Answer {
    let ids: Vec<OpRef> = ops.iter().map(Op::id).collect();
    decide_numbered(&ids, &|| Box::new(Numbered::new(model, ops)), certificate, budget)
}

/// Creates an object with no states explored yet.
type Fresh<'a> = dyn Fn() -> Box<dyn Object + 'a> + 'a;

fn decide_numbered(
    ops: &[OpRef],
    fresh: &Fresh<'_>,
    certificate: bool,
    budget: &mut dyn Budget,
) -> Answer {
    let events = events(ops);
    let width = open_max(&events, ops);
    match width {
        0..=64 => in_stages::<u64>(ops, &events, fresh, certificate, budget),
        65..=128 => in_stages::<u128>(ops, &events, fresh, certificate, budget),
        129..=1024 => in_stages::<bits::Wide>(ops, &events, fresh, certificate, budget),
        _ => Answer::Unknown(Unknown::new(
            "too-many-open",
            ops.first().map_or(0, |o| o.invoke),
            format!("{width} operations are open at once; the search supports at most 1024."),
        )),
    }
}

/// Searches narrowly first: where there is a linearization, one is usually found without looking at every configuration. A narrow
/// search that fails after leaving something out is inconclusive, and a wider one follows.
fn in_stages<B: bits::Bits>(
    ops: &[OpRef],
    events: &[Event],
    fresh: &Fresh<'_>,
    certificate: bool,
    budget: &mut dyn Budget,
) -> Answer {
    let mut answer = None;
    for beam in Beam::STAGES {
        let mut engine = Engine::<B>::new(fresh(), ops, events, certificate, beam);
        let found = engine.run(budget);
        let is_open = matches!(found, Answer::NotLinearizable(_)) && engine.is_partial;
        answer = Some(found);
        if !is_open {
            break;
        }
    }
    answer.unwrap_or(Answer::Linearizable { order: None })
}

/// A position in the history, the operation, and whether it returns there.
type Event = (u64, u32, bool);

/// All events in order. What returns at the instant at which something is invoked is concurrent with it, so invocations
/// come first.
fn events(ops: &[OpRef]) -> Vec<Event> {
    let mut returns: Vec<Event> =
        (0u32..).zip(ops).filter_map(|(i, op)| Some((op.ret?, i, true))).collect();
    // Operations mostly return in the order in which they were invoked, which this sort makes use of.
    returns.sort();
    let mut invocations: Vec<Event> =
        (0u32..).zip(ops).map(|(i, op)| (op.invoke, i, false)).collect();
    invocations.sort();
    let mut events = Vec::with_capacity(invocations.len() + returns.len());
    let mut returns = returns.into_iter().peekable();
    for invocation in invocations {
        while let Some(ret) = returns.next_if(|r| r.0 < invocation.0) {
            events.push(ret);
        }
        events.push(invocation);
    }
    events.extend(returns);
    events
}

/// The greatest number of operations that are open at once and return at some time.
fn open_max(events: &[Event], ops: &[OpRef]) -> usize {
    let (mut open, mut most) = (0usize, 0);
    for (_, op, is_return) in events {
        if *is_return {
            open -= 1;
        } else if ops[*op as usize].ret.is_some() {
            open += 1;
            most = most.max(open);
        }
    }
    most
}
