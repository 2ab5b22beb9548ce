//! Every ready-made model against an exhaustive checker, on many tiny histories by a coarse clock, in any order.

use perjury_linear::models::{
    Counter, CounterInput, Map, MapInput, Mutex, MutexInput, PriorityQueue, PriorityQueueInput,
    Queue, QueueInput, Register, RegisterInput, Set, SetInput, Stack, StackInput,
};
use perjury_linear::{Model, Operation, OperationOf, Verdict, check};
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// How many histories of each model: as many as `PERJURY_LINEAR_CASES` says, or 4000.
fn cases() -> u64 {
    let set = std::env::var("PERJURY_LINEAR_CASES").ok();
    set.map_or(4000, |n| n.parse().expect("PERJURY_LINEAR_CASES is a number"))
}

/// Tries every order; `left` are the operations that have not taken effect.
fn exhaustive<M: Model>(model: &M, state: &M::State, left: &[&OperationOf<M>]) -> bool {
    let Some(bound) = left.iter().filter_map(|o| Some(o.returned.as_ref()?.0)).min() else {
        return true;
    };
    (0..left.len()).filter(|i| left[*i].invoked <= bound).any(|i| {
        let (mut next, mut rest) = (state.clone(), left.to_vec());
        let operation = rest.remove(i);
        let output = model.apply(&mut next, &operation.input);
        operation.returned.as_ref().is_none_or(|r| r.1 == output) && exhaustive(model, &next, &rest)
    })
}

/// What a real object does with operations at random moments of random intervals; some answers are exchanged.
fn history<M: Model>(
    rng: &mut ChaCha8Rng,
    model: &M,
    ask: &dyn Fn(&mut ChaCha8Rng) -> M::Input,
) -> Vec<OperationOf<M>> {
    let mut operations = Vec::new();
    let mut state = model.initial();
    let mut now = 0;
    for client in 0..rng.random_range(2..=7) {
        now += rng.random_range(0..3);
        let input = ask(rng);
        let (invoked, end) = (now - rng.random_range(0..=now.min(3)), now + rng.random_range(0..3));
        let lost = rng.random_bool(0.15);
        let returned = if lost && rng.random_bool(0.5) {
            None
        } else {
            let output = model.apply(&mut state, &input);
            (!lost).then_some((end, output))
        };
        operations.push(Operation { client, input, invoked, returned });
    }
    if rng.random_bool(0.6) {
        let (a, b) = (rng.random_range(0..operations.len()), rng.random_range(0..operations.len()));
        let (x, y) = (operations[a].returned.clone(), operations[b].returned.clone());
        if let (Some((at, x)), Some((bt, y))) = (x, y) {
            operations[a].returned = Some((at, y));
            operations[b].returned = Some((bt, x));
        }
    }
    operations.shuffle(rng);
    operations
}

/// Every answer of an order is right.
fn explains<M: Model>(model: &M, order: &[usize], operations: &[OperationOf<M>]) {
    let mut state = model.initial();
    for (i, at) in order.iter().enumerate() {
        let operation = &operations[*at];
        let output = model.apply(&mut state, &operation.input);
        assert!(
            operation.returned.as_ref().is_none_or(|r| r.1 == output),
            "{order:?} {operations:?}"
        );
        let later = order[i + 1..].iter().filter_map(|o| operations[*o].returned.as_ref());
        assert!(later.into_iter().all(|r| r.0 >= operation.invoked), "{order:?} {operations:?}");
    }
}

fn agrees<M: Model>(model: &M, ask: &dyn Fn(&mut ChaCha8Rng) -> M::Input) {
    let mut counts = [0; 2];
    for seed in 0..cases() {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let operations = history(&mut rng, model, ask);
        let expected = exhaustive(model, &model.initial(), &operations.iter().collect::<Vec<_>>());
        match check(model, &operations) {
            Verdict::Linearizable(orders) => {
                assert!(expected, "seed {seed}: said linearizable: {operations:?}");
                orders.iter().for_each(|order| explains(model, order, &operations));
                let returned = operations.iter().filter(|o| o.returned.is_some()).count();
                assert!(orders.iter().map(Vec::len).sum::<usize>() >= returned);
                counts[0] += 1;
            }
            Verdict::NotLinearizable(found) => {
                assert!(!expected, "seed {seed}: said not linearizable: {found} {operations:?}");
                assert!(found.to_string().contains("This cannot be placed"), "{found}");
                assert!(!found.prefix.contains(&found.operation) || found.prefix.len() > 1);
                counts[1] += 1;
            }
            Verdict::Unknown(unknown) => panic!("seed {seed}: {unknown:?}"),
        }
    }
    assert!(counts.iter().all(|c| *c > cases() / 20), "too few of one kind: {counts:?}");
}

#[test]
fn register() {
    agrees(&Register::new(0), &|rng| match rng.random_range(0..6) {
        0 | 1 => RegisterInput::Write(rng.random_range(0..20)),
        2 => RegisterInput::CompareAndSet(rng.random_range(0..3), rng.random_range(0..20)),
        3 => RegisterInput::CompareExchange(rng.random_range(0..3), rng.random_range(0..20)),
        _ => RegisterInput::Read,
    });
}

#[test]
fn map() {
    agrees(&Map::new(), &|rng| {
        let (key, value) = (rng.random_range(0..2), rng.random_range(0..20));
        match rng.random_range(0..6) {
            0 => MapInput::Insert(key, value),
            1 => MapInput::Put(key, value),
            2 => MapInput::Remove(key),
            _ => MapInput::Get(key),
        }
    });
}

#[test]
fn queue() {
    agrees(&Queue::new(), &|rng| match rng.random_range(0..2) {
        0 => QueueInput::Enqueue(rng.random_range(0..20)),
        _ => QueueInput::Dequeue,
    });
}

#[test]
fn stack() {
    agrees(&Stack::new(), &|rng| match rng.random_range(0..2) {
        0 => StackInput::Push(rng.random_range(0..20)),
        _ => StackInput::Pop,
    });
}

#[test]
fn priority_queue() {
    agrees(&PriorityQueue::new(), &|rng| match rng.random_range(0..2) {
        0 => PriorityQueueInput::Push(rng.random_range(0..20)),
        _ => PriorityQueueInput::Pop,
    });
}

#[test]
fn set() {
    for values in [1, 2] {
        agrees(&Set::new(), &|rng| {
            let value = rng.random_range(0..values);
            match rng.random_range(0..3) {
                0 => SetInput::Insert(value),
                1 => SetInput::Remove(value),
                _ => SetInput::Contains(value),
            }
        });
    }
}

#[test]
fn counter() {
    agrees(&Counter, &|rng| match rng.random_range(0..4) {
        0 => CounterInput::Add(rng.random_range(-2..3)),
        1 => CounterInput::FetchAdd(rng.random_range(1..3)),
        _ => CounterInput::Read,
    });
}

#[test]
fn mutex() {
    agrees(&Mutex, &|rng| {
        if rng.random_bool(0.5) { MutexInput::Acquire } else { MutexInput::Release }
    });
}
