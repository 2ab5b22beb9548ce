//! Registers, strings, locks and queues against an exhaustive checker of a few lines, on many tiny histories.
//!
//! Histories are made by running a real object at random moments of random intervals; half of them are then damaged.
//! Where the answer is yes, the certificate is replayed; where it is no, the reported event must be the first at which
//! the exhaustive checker says no.

use super::support::{cases, compare, cut, pick_shape, rng};
use perjury_linear::budget::Unlimited;
use perjury_linear::op::{Op, OpRef};
use perjury_linear::outcome::Answer;
use perjury_linear::queue::{self, Discipline, Queue, QueueCall};
use perjury_linear::register::{self, Register, RegisterCall};
use perjury_linear::search::automata::{
    Access, Buffer, CasRegister, Kv, KvCall, MultiRegister, Mutex, MutexCall, ReadKv,
};
use perjury_linear::search::{self, Automaton};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

fn register_apply(state: &u32, call: &RegisterCall) -> Vec<u32> {
    let model = CasRegister { initial: 0, name: &|v| v.to_string() };
    model.apply(state, call).into_iter().collect()
}

/// `values` distinct values at most; 0 means that every written value is new.
fn register_case(rng: &mut ChaCha8Rng, values: u32, bare_failures: bool) -> Vec<Op<RegisterCall>> {
    let shape = pick_shape(rng);
    let asked: Vec<u8> = shape.spans.iter().map(|_| rng.random_range(0..6)).collect();
    let mut calls: Vec<Option<RegisterCall>> = vec![None; asked.len()];
    let mut state = 0;
    let mut next = 0;
    let mut fresh = |rng: &mut ChaCha8Rng| {
        next += 1;
        if values == 0 { next } else { rng.random_range(0..values) }
    };
    for i in &shape.moments {
        let call = match asked[*i] {
            0 | 1 => RegisterCall::Write(fresh(rng)),
            2 | 3 => RegisterCall::Read(state),
            4 => RegisterCall::Cas(state, fresh(rng)),
            _ if bare_failures => RegisterCall::Differs((state + 1) % values.max(2)),
            _ => RegisterCall::Read(state),
        };
        state = register_apply(&state, &call)[0];
        calls[*i] = Some(call);
    }
    for i in 0..asked.len() {
        let call = match asked[i] {
            0 | 1 => RegisterCall::Write(fresh(rng)),
            4 => RegisterCall::Cas(rng.random_range(0..3), fresh(rng)),
            _ => continue,
        };
        calls[i].get_or_insert(call);
    }
    let ops = shape.spans.into_iter().zip(calls).filter_map(|((invoke, ret), call)| {
        let call = call?;
        let changes = matches!(call, RegisterCall::Write(_) | RegisterCall::Cas(_, _));
        (ret.is_some() || changes).then_some(Op { process: None, invoke, ret, call })
    });
    ops.collect()
}

fn damage_register(rng: &mut ChaCha8Rng, ops: &mut [Op<RegisterCall>]) {
    if ops.is_empty() {
        return;
    }
    for _ in 0..3 {
        let i = rng.random_range(0..ops.len());
        match &mut ops[i].call {
            RegisterCall::Read(v) | RegisterCall::Cas(v, _) => *v = rng.random_range(0..4),
            _ => continue,
        }
        break;
    }
}

fn written(call: &RegisterCall) -> Option<u32> {
    match call {
        RegisterCall::Write(v) | RegisterCall::Cas(_, v) => Some(*v),
        _ => None,
    }
}

fn before_register(ops: &[Op<RegisterCall>], at: u64) -> Vec<Op<RegisterCall>> {
    cut(ops, at, |c| written(c).map(|_| *c))
}

/// Makes some writes fail, which are reported separately; some of them tried a value that another one writes.
fn fail_some<C: Copy>(
    rng: &mut ChaCha8Rng,
    ops: &mut Vec<Op<C>>,
    write: impl Fn(&C) -> Option<u32>,
) -> Vec<(u32, OpRef)> {
    let mut failed = Vec::new();
    ops.retain(|op| {
        let fails = op.ret.and(write(&op.call)).filter(|_| rng.random_bool(0.2));
        failed.extend(fails.map(|value| (value, op.id())));
        fails.is_none()
    });
    for (value, _) in &mut failed {
        if !ops.is_empty() && rng.random_bool(0.4) {
            let other = &ops[rng.random_range(0..ops.len())];
            *value = write(&other.call).unwrap_or(*value);
        }
    }
    failed
}

/// The writes that had not failed yet, as far as nobody else writes their values.
fn failing<C>(
    failed: &[(u32, OpRef)],
    at: u64,
    mut others: Vec<u32>,
    write: impl Fn(u32) -> C,
) -> Vec<Op<C>> {
    let mut open = Vec::new();
    for (value, id) in failed.iter().filter(|(_, id)| id.invoke < at && id.shown() >= at) {
        if !others.contains(value) {
            others.push(*value);
            open.push(Op { process: None, invoke: id.invoke, ret: None, call: write(*value) });
        }
    }
    open
}

#[test]
fn register_with_unique_values() {
    let mut counts = [0; 2];
    let mut chains = 0;
    for seed in 0..2 * cases() {
        let mut rng = rng(6_000_000 + seed);
        let mut ops = register_case(&mut rng, 0, false);
        if rng.random_bool(0.5) {
            damage_register(&mut rng, &mut ops);
        }
        let write = |c: &RegisterCall| written(c).filter(|_| matches!(c, RegisterCall::Write(_)));
        let aborted = fail_some(&mut rng, &mut ops, write);
        let register = Register { ops, initial: 0, aborted };
        if !register.is_unique() {
            continue;
        }
        chains += u64::from(register.ops.iter().any(|o| matches!(o.call, RegisterCall::Cas(_, _))));
        let answer = register::by_zones(&register, true, &mut Unlimited, &|v| v.to_string());
        let ops = &register.ops;
        let before = |some: &[Op<RegisterCall>], at: u64| {
            let others = ops.iter().filter_map(|op| written(&op.call)).chain([0]).collect();
            let failing = failing(&register.aborted, at, others, RegisterCall::Write);
            [before_register(some, at), failing].concat()
        };
        compare(&answer, ops, &0, &register_apply, &before, &mut counts, seed);
    }
    assert!(counts.iter().all(|c| *c > cases() / 20), "too few of one kind: {counts:?}");
    assert!(chains > cases() / 4);
}

fn register_search(seed_base: u64, values: u32, bare_failures: bool) {
    let mut counts = [0; 2];
    let name = |v: u32| v.to_string();
    let model = CasRegister { initial: 0, name: &name };
    for seed in 0..cases() {
        let mut rng = rng(seed_base + seed);
        let mut ops = register_case(&mut rng, values, bare_failures);
        if rng.random_bool(0.5) {
            damage_register(&mut rng, &mut ops);
        }
        let answer = search::decide(&model, &ops, true, &mut Unlimited);
        compare(&answer, &ops, &0, &register_apply, &before_register, &mut counts, seed);
    }
    assert!(counts.iter().all(|c| *c > cases() / 20), "too few of one kind: {counts:?}");
}

#[test]
fn register_with_few_values_and_failed_cas() {
    register_search(7_000_000, 3, true);
}

#[test]
fn register_with_few_values() {
    register_search(8_000_000, 2, false);
}

#[test]
fn register_with_many_values_by_search() {
    register_search(9_000_000, 0, true);
}

/// Fills a shape by running a model; `ask` returns the call for an operation in a state.
fn run<M: Automaton>(
    rng: &mut ChaCha8Rng,
    model: &M,
    mut ask: impl FnMut(&mut ChaCha8Rng, &M::State) -> M::Call,
) -> Vec<Op<M::Call>> {
    let shape = pick_shape(rng);
    let mut state = model.initial();
    let mut calls: Vec<Option<M::Call>> = vec![None; shape.spans.len()];
    for i in &shape.moments {
        let call = ask(rng, &state);
        if let Some(next) = model.apply(&state, &call) {
            state = next;
            calls[*i] = Some(call);
        }
    }
    let ops =
        shape.spans.into_iter().zip(calls).filter_map(|((invoke, ret), call)| {
            Some(Op { process: None, invoke, ret, call: call? })
        });
    ops.collect()
}

#[test]
fn string_with_append() {
    let mut counts = [0; 2];
    let plain = Kv;
    let apply = |s: &<Kv as Automaton>::State, c: &KvCall| {
        plain.apply(s, c).into_iter().collect::<Vec<_>>()
    };
    let pending = |c: &KvCall| (!matches!(c, KvCall::Get(_))).then(|| c.clone());
    for seed in 0..cases() {
        let mut rng = rng(10_000_000 + seed);
        let mut ops = run(&mut rng, &plain, |rng, state| match rng.random_range(0..5) {
            0 => KvCall::Put(rng.random_range(0..3).to_string().into()),
            1 | 2 => KvCall::Append(rng.random_range(0..3).to_string().into()),
            _ => KvCall::Get(state.clone()),
        });
        ops.retain(|o| o.ret.is_some() || pending(&o.call).is_some());
        if rng.random_bool(0.6) {
            for op in &mut ops {
                if let KvCall::Get(v) = &mut op.call {
                    let keep = v.len().saturating_sub(1);
                    *v = v[..keep].into();
                    break;
                }
            }
        }
        let answer = search::decide(&ReadKv::new(&ops), &ops, true, &mut Unlimited);
        let before = |ops: &[Op<KvCall>], at: u64| cut(ops, at, pending);
        compare(&answer, &ops, &Box::default(), &apply, &before, &mut counts, seed);
    }
    assert!(counts.iter().all(|c| *c > cases() / 50), "too few of one kind: {counts:?}");
}

#[test]
fn lock() {
    let mut counts = [0; 2];
    for seed in 0..cases() {
        let mut rng = rng(11_000_000 + seed);
        let (is_reentrant, is_leased) = (rng.random_bool(0.5), rng.random_bool(0.3));
        let model = Mutex { is_reentrant, is_leased };
        let apply = |s: &_, c: &MutexCall| model.apply(s, c).into_iter().collect::<Vec<_>>();
        let acquire = |rng: &mut ChaCha8Rng, id: u32| MutexCall::Acquire {
            owner: is_reentrant.then(|| rng.random_range(0..2)),
            id,
            token: rng.random_bool(0.5).then(|| rng.random_range(0..6)),
        };
        let mut id = 0;
        let mut ops = run(&mut rng, &model, |rng, (held, _)| {
            id += 1;
            match (held, rng.random_range(0..4)) {
                (Some((_, id, _)), 0) if is_leased => MutexCall::Expire(*id),
                (Some((owner, _, _)), 1..) => MutexCall::Release { owner: *owner },
                _ => acquire(rng, id),
            }
        });
        if rng.random_bool(0.5) && !ops.is_empty() {
            let i = rng.random_range(0..ops.len());
            ops[i].call = acquire(&mut rng, 99);
        }
        let answer = search::decide(&model, &ops, true, &mut Unlimited);
        let before = |ops: &[Op<MutexCall>], at: u64| cut(ops, at, |c| Some(*c));
        compare(&answer, &ops, &model.initial(), &apply, &before, &mut counts, seed);
    }
    assert!(counts.iter().all(|c| *c > cases() / 20), "too few of one kind: {counts:?}");
}

type State = Box<[u32]>;
type Call = Box<[Access]>;

#[test]
fn several_registers() {
    let mut counts = [0; 2];
    let name = |v: u32| v.to_string();
    let model = MultiRegister { initial: vec![0, 0], key: &name, name: &name };
    let apply = |s: &State, c: &Call| model.apply(s, c).into_iter().collect::<Vec<_>>();
    let pending = |c: &Call| c.iter().any(|a| matches!(a, Access::Write(_, _))).then(|| c.clone());
    for seed in 0..cases() {
        let mut rng = rng(12_000_000 + seed);
        let mut ops = run(&mut rng, &model, |rng, state| {
            let mut now = state.clone();
            let accesses = (0..rng.random_range(1..3)).map(|_| {
                let k = rng.random_range(0..2u32);
                if rng.random_bool(0.5) {
                    return Access::Read(k, now[k as usize]);
                }
                now[k as usize] = rng.random_range(0..3);
                Access::Write(k, now[k as usize])
            });
            accesses.collect()
        });
        ops.retain(|o| o.ret.is_some() || pending(&o.call).is_some());
        if rng.random_bool(0.5) && !ops.is_empty() {
            let i = rng.random_range(0..ops.len());
            for access in &mut ops[i].call {
                if let Access::Read(_, v) = access {
                    *v = rng.random_range(0..3);
                }
            }
        }
        let answer = search::decide(&model, &ops, true, &mut Unlimited);
        let before = |ops: &[Op<Call>], at: u64| cut(ops, at, pending);
        let initial: State = Box::new([0, 0]);
        compare(&answer, &ops, &initial, &apply, &before, &mut counts, seed);
    }
    assert!(counts.iter().all(|c| *c > cases() / 20), "too few of one kind: {counts:?}");
}

fn enqueued(call: &QueueCall) -> Option<u32> {
    if let QueueCall::Enqueue(value) = call { Some(*value) } else { None }
}

fn queue_property(seed_base: u64, discipline: Discipline, by_search: bool) {
    let mut counts = [0; 2];
    let mut open = 0;
    let name = |v: u32| v.to_string();
    let model = Buffer { discipline, name: &name };
    let apply = |s: &std::collections::VecDeque<u32>, c: &QueueCall| {
        model.apply(s, c).into_iter().collect::<Vec<_>>()
    };
    let pending = |c: &QueueCall| match c {
        QueueCall::Enqueue(_) => Some(*c),
        _ => Some(QueueCall::Take),
    };
    for seed in 0..2 * cases() {
        let mut rng = rng(seed_base + seed);
        let mut next = 0;
        let mut ops = run(&mut rng, &model, |rng, state| {
            if rng.random_bool(0.5) {
                next += 1;
                return QueueCall::Enqueue(next * 37 % 101);
            }
            state.front().map_or(QueueCall::Empty, |v| QueueCall::Dequeue(*v))
        });
        for op in &mut ops {
            if op.ret.is_none() {
                op.call = pending(&op.call).expect("always");
            }
        }
        if rng.random_bool(0.9) && !ops.is_empty() {
            let i = rng.random_range(0..ops.len());
            let j = rng.random_range(0..ops.len());
            if let (QueueCall::Dequeue(a), QueueCall::Dequeue(b)) = (ops[i].call, ops[j].call) {
                ops[i].call = QueueCall::Dequeue(b);
                ops[j].call = QueueCall::Dequeue(a);
            } else if let QueueCall::Dequeue(_) = ops[i].call {
                ops[i].call = QueueCall::Empty;
            }
        }
        let aborted = if by_search { Vec::new() } else { fail_some(&mut rng, &mut ops, enqueued) };
        let queue = Queue { ops: ops.clone(), discipline, aborted };
        let answer = if by_search {
            search::decide(&model, &ops, true, &mut Unlimited)
        } else {
            match queue::by_patterns(&queue, true, &mut Unlimited, &name) {
                Some(answer) => answer,
                None => {
                    open += 1;
                    continue;
                }
            }
        };
        // What an open dequeue will answer is known, but not used for queues.
        let known = by_search || discipline != Discipline::Fifo;
        let open = |c: &QueueCall| if known { Some(*c) } else { pending(c) };
        let before = |some: &[Op<QueueCall>], at: u64| {
            let others = ops.iter().filter_map(|op| enqueued(&op.call)).collect();
            let failing = failing(&queue.aborted, at, others, QueueCall::Enqueue);
            [cut(some, at, open), failing].concat()
        };
        compare(&answer, &ops, &Default::default(), &apply, &before, &mut counts, seed);
    }
    assert!(counts.iter().all(|c| *c > cases() / 20), "too few of one kind: {counts:?}");
    assert!(open < cases() / 10, "{open} histories left to the search");
}

#[test]
fn queue_by_patterns() {
    queue_property(13_000_000, Discipline::Fifo, false);
}

#[test]
fn queue_by_search() {
    queue_property(14_000_000, Discipline::Fifo, true);
}

#[test]
fn stack_by_nesting() {
    queue_property(15_000_000, Discipline::Lifo, false);
}

#[test]
fn stack_by_search() {
    queue_property(16_000_000, Discipline::Lifo, true);
}

#[test]
fn priority_queue_by_delays() {
    queue_property(17_000_000, Discipline::Priority, false);
}

#[test]
fn priority_queue_by_search() {
    queue_property(18_000_000, Discipline::Priority, true);
}

/// Intervals that touch overlap, in whatever order the operations are given.
#[test]
fn a_read_invoked_when_the_write_before_it_returns_may_miss_it() {
    let op = |invoke, ret, call| Op { process: None, invoke, ret: Some(ret), call };
    let write = op(10, 20, RegisterCall::Write(1));
    let read = op(20, 30, RegisterCall::Read(0));
    let late = op(21, 30, RegisterCall::Read(0));
    let name = |v: u32| v.to_string();
    let model = CasRegister { initial: 0, name: &name };
    for (second, linearizable) in [(&read, true), (&late, false)] {
        for ops in [[write.clone(), second.clone()], [second.clone(), write.clone()]] {
            let searched = search::decide(&model, &ops, true, &mut Unlimited);
            let register = Register { ops: ops.into(), initial: 0, aborted: Vec::new() };
            let zones = register::by_zones(&register, true, &mut Unlimited, &name);
            for answer in [searched, zones] {
                let said = matches!(answer, Answer::Linearizable { .. });
                assert_eq!(said, linearizable, "{answer:?}");
            }
        }
    }
}
