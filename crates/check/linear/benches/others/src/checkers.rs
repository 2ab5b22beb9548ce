//! The same history in the form of each checker. Time counts from there to the verdict.

use crate::histories::{Call, Case, Object, Row};
use perjury_linear::models::{
    Map, MapInput, Queue, QueueInput, Register, RegisterInput, RegisterOutput,
};
use perjury_linear::{Model, Operation, Verdict, check};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;
use std::time::Instant;
use todc_utils::linearizability::history::{Action, History};

/// Whether a history is linearizable, if that was found out, and the seconds that it took.
pub type Answer = (Option<bool>, f64);

fn timed(decide: impl FnOnce() -> Option<bool>) -> Answer {
    let began = Instant::now();
    let answer = decide();
    (answer, began.elapsed().as_secs_f64())
}

pub fn perjury(case: Case) -> Answer {
    match case.object {
        Object::Map => ours(&Map::new(), case, |row| match row.call {
            Call::Read(v) => (MapInput::Get(row.key), (v > 0).then_some(v)),
            Call::Write(v) => (MapInput::Put(row.key, v), None),
            other => unreachable!("{other:?} of a map"),
        }),
        Object::Queue => ours(&Queue::new(), case, |row| match row.call {
            Call::Enqueue(v) => (QueueInput::Enqueue(v), None),
            Call::Dequeue(v) => (QueueInput::Dequeue, (v > 0).then_some(v)),
            other => unreachable!("{other:?} of a queue"),
        }),
        _ => ours(&Register::new(0), case, |row| match row.call {
            Call::Read(v) => (RegisterInput::Read, RegisterOutput::Value(v)),
            Call::Write(v) => (RegisterInput::Write(v), RegisterOutput::Written),
            Call::Set(a, b) => (RegisterInput::CompareAndSet(a, b), RegisterOutput::Written),
            // What it would have set makes no difference.
            Call::Differs(a) => (RegisterInput::CompareAndSet(a, a), RegisterOutput::Kept),
            other => unreachable!("{other:?} of a register"),
        }),
    }
}

fn ours<M: Model>(model: &M, case: Case, call: impl Fn(&Row) -> (M::Input, M::Output)) -> Answer {
    let operations = case.rows().into_iter().map(|row| {
        let (input, output) = call(&row);
        let returned = (row.returned < u64::MAX).then_some((row.returned, output));
        Operation { client: row.client, input, invoked: row.invoked, returned }
    });
    let operations: Vec<_> = operations.collect();
    timed(|| match check(model, &operations) {
        Verdict::Linearizable(_) => Some(true),
        Verdict::NotLinearizable(_) => Some(false),
        Verdict::Unknown(_) => None,
    })
}

/// What the other crates need to know of an object: whether an answer is right in a state, which it changes.
trait Specification: Clone + Debug + Send + Sync {
    type State: Clone + Debug + Default + Eq + Hash + Send + Sync;
    fn step(state: &mut Self::State, call: &Call) -> bool;
}

#[derive(Debug, Clone)]
struct OneRegister;

impl Specification for OneRegister {
    type State = u32;

    fn step(state: &mut u32, call: &Call) -> bool {
        match *call {
            Call::Read(v) => *state == v,
            Call::Differs(v) => *state != v,
            Call::Set(from, _) if *state != from => false,
            Call::Write(to) | Call::Set(_, to) => {
                *state = to;
                true
            }
            _ => false,
        }
    }
}

#[derive(Debug, Clone)]
struct OneQueue;

impl Specification for OneQueue {
    type State = VecDeque<u32>;

    fn step(state: &mut VecDeque<u32>, call: &Call) -> bool {
        match *call {
            Call::Enqueue(v) => {
                state.push_back(v);
                true
            }
            Call::Dequeue(v) => state.pop_front().unwrap_or(0) == v,
            _ => false,
        }
    }
}

fn by_key<T>(all: impl IntoIterator<Item = T>, key: impl Fn(&T) -> u32) -> Vec<Vec<T>> {
    let mut keys: BTreeMap<u32, Vec<T>> = BTreeMap::new();
    for one in all {
        keys.entry(key(&one)).or_default().push(one);
    }
    keys.into_values().collect()
}

pub fn porcupine_rs(case: Case) -> Answer {
    if case.object == Object::Queue {
        porcupine::<OneQueue>(case)
    } else {
        porcupine::<OneRegister>(case)
    }
}

#[derive(Debug, Clone)]
struct Of<S>(PhantomData<S>);

impl<S: Specification> porcupine_rs::Model for Of<S> {
    type State = S::State;
    type Op = (u32, Call);
    type Metadata = ();

    fn partition_operations(
        history: &[porcupine_rs::Operation<Self>],
    ) -> Vec<Vec<porcupine_rs::Operation<Self>>> {
        by_key(history.iter().cloned(), |o| o.op.0)
    }

    fn init() -> S::State {
        S::State::default()
    }

    fn step(state: &S::State, (_, call): &(u32, Call)) -> (bool, S::State) {
        let mut next = state.clone();
        (S::step(&mut next, call), next)
    }
}

fn porcupine<S: Specification>(case: Case) -> Answer {
    let history = case.rows().into_iter().map(|row| porcupine_rs::Operation::<Of<S>> {
        client_id: Some(row.client),
        call_time: i64::try_from(row.invoked).expect("a small number"),
        return_time: i64::try_from(row.returned).unwrap_or(i64::MAX),
        op: (row.key, row.call),
        metadata: None,
    });
    let history: Vec<_> = history.collect();
    timed(|| Some(porcupine_rs::check_operations(&history)))
}

/// The events of each key in order: who, which call, and whether it returns. What never returned does so at last.
fn events(case: Case) -> Vec<Vec<(usize, Call, bool)>> {
    let keys = by_key(case.rows(), |row| row.key);
    let keys = keys.into_iter().map(|rows| {
        let both =
            rows.iter().flat_map(|row| [(row.invoked, false, row), (row.returned, true, row)]);
        let mut events: Vec<_> = both.collect();
        events.sort_by_key(|event| event.0);
        events
            .into_iter()
            .map(|(_, returns, row)| (row.client as usize, row.call, returns))
            .collect()
    });
    keys.collect()
}

pub fn todc_utils(case: Case) -> Answer {
    if case.object == Object::Queue { todc::<OneQueue>(case) } else { todc::<OneRegister>(case) }
}

impl<S: Specification> todc_utils::Specification for Of<S> {
    type State = S::State;
    type Operation = Call;

    fn init() -> S::State {
        S::State::default()
    }

    fn apply(call: &Call, state: &S::State) -> (bool, S::State) {
        let mut next = state.clone();
        (S::step(&mut next, call), next)
    }
}

fn todc<S: Specification>(case: Case) -> Answer {
    let action = |(client, call, returns)| {
        (client, if returns { Action::Response(call) } else { Action::Call(call) })
    };
    let keys: Vec<Vec<_>> =
        events(case).into_iter().map(|key| key.into_iter().map(action).collect()).collect();
    timed(|| {
        let mut keys = keys.into_iter().map(History::from_actions);
        Some(keys.all(todc_utils::WGLChecker::<Of<S>>::is_linearizable))
    })
}

pub fn stateright(case: Case) -> Answer {
    if case.object == Object::Queue {
        tester::<OneQueue>(case)
    } else {
        tester::<OneRegister>(case)
    }
}

#[derive(Clone)]
struct Reference<S: Specification>(S::State);

impl<S: Specification> SequentialSpec for Reference<S> {
    type Op = Call;
    /// Whether the answer, which is part of the call, is right.
    type Ret = bool;

    fn invoke(&mut self, call: &Call) -> bool {
        S::step(&mut self.0, call)
    }
}

fn tester<S: Specification>(case: Case) -> Answer {
    let keys = events(case);
    timed(|| {
        let consistent = |events: Vec<(usize, Call, bool)>| {
            let mut tester = LinearizabilityTester::new(Reference::<S>(S::State::default()));
            for (client, call, returns) in events {
                let reply = if returns {
                    tester.on_return(client, true)
                } else {
                    tester.on_invoke(client, call)
                };
                reply.expect("a client does one thing at a time");
            }
            tester.is_consistent()
        };
        Some(keys.into_iter().all(consistent))
    })
}
