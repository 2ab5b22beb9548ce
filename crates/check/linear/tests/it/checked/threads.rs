//! Real objects under real threads, both correct and broken ones.

use perjury_linear::models::{
    Map, MapInput, Queue, QueueInput, Register, RegisterInput, RegisterOutput, Set, SetInput,
};
use perjury_linear::{
    Limits, Model, Operation, Recorder, Verdict, assert_linearizable, check, check_within,
};
use std::collections::{HashMap, VecDeque};
use std::sync::{Barrier, Mutex, RwLock};

#[test]
fn a_map_behind_a_lock_is_linearizable() {
    let store = RwLock::new(HashMap::new());
    let recorder = Recorder::new();
    std::thread::scope(|scope| {
        for thread in 0..4u32 {
            let (store, client) = (&store, recorder.client());
            scope.spawn(move || {
                for i in 0..500 {
                    let (key, value) = (i % 7, 1000 * thread + i);
                    let insert = || store.write().unwrap().insert(key, value);
                    client.call(MapInput::Insert(key, value), insert);
                    client.call(MapInput::Get(key), || store.read().unwrap().get(&key).copied());
                    if i % 50 == 0 {
                        client.call(MapInput::Remove(key), || store.write().unwrap().remove(&key));
                    }
                }
            });
        }
    });
    let operations = recorder.operations();
    assert_eq!(operations.len(), 4 * (500 + 500 + 10));
    assert_linearizable!(Map::new(), operations);
}

#[test]
fn a_queue_behind_a_lock_is_linearizable() {
    let queue = Mutex::new(VecDeque::new());
    let recorder = Recorder::new();
    std::thread::scope(|scope| {
        for thread in 0..4 {
            let (queue, client) = (&queue, recorder.client());
            scope.spawn(move || {
                for i in 0..500 {
                    let value = 1000 * thread + i;
                    client.call(QueueInput::Enqueue(value), || {
                        queue.lock().unwrap().push_back(value);
                        None
                    });
                    client.call(QueueInput::Dequeue, || queue.lock().unwrap().pop_front());
                }
            });
        }
    });
    assert_linearizable!(Queue::new(), recorder.operations());
}

/// The map's insert reads and writes under two separate locks, so two threads both find the key empty.
#[test]
fn a_map_with_a_race_fails_with_a_picture() {
    let (store, both_read) = (RwLock::new(HashMap::new()), Barrier::new(2));
    let recorder = Recorder::new();
    std::thread::scope(|scope| {
        for value in 0..2 {
            let (store, both_read, client) = (&store, &both_read, recorder.client());
            scope.spawn(move || {
                client.call(MapInput::Insert(7, value), || {
                    let before = store.read().unwrap().get(&7).copied();
                    both_read.wait();
                    store.write().unwrap().insert(7, value);
                    before
                })
            });
        }
    });
    let failed =
        std::panic::catch_unwind(|| assert_linearizable!(Map::new(), recorder.operations()));
    let message = *failed.expect_err("an insert was lost").downcast::<String>().unwrap();
    assert!(message.starts_with("not linearizable") && message.contains("Insert(7, "), "{message}");
    let path = message.split("A picture of it: ").nth(1).expect("the name of a file").trim();
    let html = std::fs::read_to_string(path).unwrap();
    std::fs::remove_file(path).unwrap();
    assert!(
        html.contains("class=\"culprit\"")
            && html.contains("Insert(7, 0)")
            && html.contains("Insert(7, 1)")
    );
    assert!(!html.contains("http"), "the page needs nothing else");
}

/// As in a compare-and-set loop: of all operations that expect the same value, one succeeds. No search could do it in ten steps.
#[test]
fn compare_and_sets_that_lose_need_no_search() {
    let recorder = Recorder::new();
    let clients: Vec<_> = (0..30).map(|_| recorder.client()).collect();
    let mut value = 0;
    for round in 0..100 {
        let set = |client| RegisterInput::CompareAndSet(value, 30 * round + client + 1);
        let open: Vec<_> = (0..).zip(&clients).map(|(i, client)| client.invoke(set(i))).collect();
        let winner = round % 30;
        for (client, pending) in (0..).zip(open) {
            let won = client == winner;
            pending.complete(if won { RegisterOutput::Written } else { RegisterOutput::Kept });
        }
        value = 30 * round + winner + 1;
    }
    let mut few = Limits::new(10, 1 << 30);
    let verdict = check_within(&Register::new(0), &recorder.operations(), &mut few);
    assert!(matches!(verdict, Verdict::Linearizable(_)), "{verdict:?}");
}

/// 300 operations on one value, all open at once. No search could do it in ten steps.
#[test]
fn a_set_needs_no_search() {
    let decide = |inserts: u32| {
        let operation = |client| {
            let input = if client < inserts { SetInput::Insert(7) } else { SetInput::Remove(7) };
            Operation { client, input, invoked: 0, returned: Some((u64::from(client) + 1, true)) }
        };
        let operations: Vec<_> = (0..300).map(operation).collect();
        check_within(&Set::new(), &operations, &mut Limits::new(10, 1 << 30))
    };
    assert!(matches!(decide(150), Verdict::Linearizable(_)));
    let Verdict::NotLinearizable(found) = decide(151) else { panic!("a remove is missing") };
    assert_eq!((found.operation, &found.others[..]), (150, &[149][..]), "{found}");
}

#[test]
fn what_never_completed_may_have_taken_effect_and_what_failed_has_not() {
    for failed in [false, true] {
        let recorder = Recorder::new();
        let (writer, reader) = (recorder.client(), recorder.client());
        let write = writer.invoke(RegisterInput::Write(1));
        if failed {
            write.fail();
        }
        reader.call(RegisterInput::Read, || RegisterOutput::Value(1));
        let verdict = check(&Register::new(0), &recorder.operations());
        assert_eq!(matches!(verdict, Verdict::Linearizable(_)), !failed, "{verdict:?}");
    }
}

#[test]
fn a_long_history_is_cut_to_what_matters_and_its_text_is_escaped() {
    let call = |client, invoked, input, output| Operation {
        client,
        input,
        invoked,
        returned: Some((invoked + 1, output)),
    };
    let mut operations: Vec<_> =
        (0..300).map(|i| call(0, 10 * i, MapInput::Put("<key>", i), None)).collect();
    operations.push(call(1, 3000, MapInput::Get("<key>"), Some(7)));
    let Verdict::NotLinearizable(found) = check(&Map::new(), &operations) else {
        panic!("the value was overwritten long ago");
    };
    assert_eq!((found.operation, found.prefix.len()), (300, 300));
    assert!(found.others.contains(&7) || found.others.contains(&8), "{found}");
    assert!(found.to_string().lines().count() < 30, "{found}");
    let html = found.html();
    assert!(html.contains("Get(&quot;&lt;key&gt;&quot;)") && !html.contains("<key>"));
    assert!(html.matches("<tr").count() < 20);
}

/// An object that is none of the ready-made ones.
#[derive(Debug)]
struct Account;

impl Model for Account {
    type State = u32;
    type Input = i64;
    type Output = bool;

    fn initial(&self) -> u32 {
        0
    }

    fn apply(&self, balance: &mut u32, change: &i64) -> bool {
        let after = u32::try_from(i64::from(*balance) + change);
        *balance = after.unwrap_or(*balance);
        after.is_ok()
    }
}

#[test]
fn a_model_needs_two_functions() {
    let change = |client, invoked, by, done| Operation {
        client,
        input: by,
        invoked,
        returned: Some((invoked + 10, done)),
    };
    let overlapping =
        [change(0, 0, 100, true), change(1, 10, -80, true), change(2, 20, -80, false)];
    assert!(matches!(check(&Account, &overlapping), Verdict::Linearizable(_)));
    let twice = [change(0, 0, 100, true), change(1, 11, -80, true), change(2, 22, -80, true)];
    let verdict = check(&Account, &twice);
    assert!(matches!(&verdict, Verdict::NotLinearizable(f) if f.operation == 2), "{verdict:?}");
}
