//! Seeded histories of simulated objects, some with one wrong answer.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write;

/// What was asked and what was answered. A register holds 0 at first, and an empty queue answers 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Call {
    Read(u32),
    Write(u32),
    /// A compare-and-set that found the first value and left the second one.
    Set(u32, u32),
    /// A compare-and-set that found another value than this one.
    Differs(u32),
    Enqueue(u32),
    Dequeue(u32),
}

/// An operation. Each event has a time of its own.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    pub client: u32,
    pub key: u32,
    pub invoked: u64,
    /// `u64::MAX`: nobody knows the outcome.
    pub returned: u64,
    pub call: Call,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Object {
    /// Every written value is new.
    Register,
    /// Four values are written again and again.
    FewValues,
    /// The same, and one write in a hundred times out.
    Timeouts,
    /// Ten keys, new values.
    Map,
    /// New values.
    Queue,
}

#[derive(Debug, Clone, Copy)]
pub struct Case {
    pub object: Object,
    pub clients: u32,
    pub operations: usize,
    /// Whether one late answer is wrong.
    pub wrong: bool,
}

impl Case {
    /// The history, always the same one. Clients take turns at random: each invokes, takes effect, returns.
    pub fn rows(&self) -> Vec<Row> {
        let mut rng = ChaCha8Rng::seed_from_u64(u64::from(self.clients));
        let mut state = State::default();
        let mut rows: Vec<Row> = Vec::new();
        // By client: its operation under way, and whether that took effect.
        let mut open: Vec<Option<(usize, bool)>> = vec![None; self.clients as usize];
        let mut names: Vec<u32> = (0..self.clients).collect();
        let mut now = 0;
        while rows.len() < self.operations || open.iter().any(Option::is_some) {
            now += 1;
            let client = rng.random_range(0..open.len());
            open[client] = match open[client] {
                None if rows.len() == self.operations => None,
                None => {
                    let (key, call) = self.ask(&mut rng, &state, rows.len());
                    let (client, returned) = (names[client], u64::MAX);
                    rows.push(Row { client, key, invoked: now, returned, call });
                    Some((rows.len() - 1, false))
                }
                Some((at, false)) => {
                    state.answer(&mut rows[at]);
                    Some((at, true))
                }
                Some((at, true)) => {
                    let write = matches!(rows[at].call, Call::Write(_));
                    if self.object == Object::Timeouts && write && rng.random_bool(0.02) {
                        // A client that waits in vain goes on as another one.
                        names[client] = names.iter().max().map_or(0, |n| n + 1);
                    } else {
                        rows[at].returned = now;
                    }
                    None
                }
            };
        }
        if self.wrong {
            spoil(&mut rows, matches!(self.object, Object::FewValues | Object::Timeouts));
        }
        rows
    }

    fn ask(&self, rng: &mut ChaCha8Rng, state: &State, number: usize) -> (u32, Call) {
        let new = u32::try_from(number + 1).expect("few operations");
        let value = match self.object {
            Object::FewValues | Object::Timeouts => rng.random_range(1..=4),
            _ => new,
        };
        match (self.object, rng.random_range(0..10)) {
            (Object::Queue, 0..5) => (0, Call::Enqueue(value)),
            (Object::Queue, _) => (0, Call::Dequeue(0)),
            (Object::Map, 0..5) => (rng.random_range(0..10), Call::Write(value)),
            (Object::Map, _) => (rng.random_range(0..10), Call::Read(0)),
            (_, 0..4) => (0, Call::Write(value)),
            (_, 4) => (0, Call::Set(state.register(0), value)),
            _ => (0, Call::Read(0)),
        }
    }
}

/// One late answer becomes one that was right long before, or, where values come again, one that never was.
fn spoil(rows: &mut [Row], again: bool) {
    let answers: Vec<usize> = (0..rows.len())
        .filter(|at| matches!(rows[*at].call, Call::Read(v) | Call::Dequeue(v) if v > 0))
        .collect();
    let late = answers[answers.len() * 9 / 10];
    let of_key: Vec<usize> =
        answers.into_iter().filter(|a| rows[*a].key == rows[late].key).collect();
    let old = rows[of_key[of_key.len() / 4]].call;
    match &mut rows[late].call {
        Call::Read(v) if again => *v = 5,
        call => *call = old,
    }
}

#[derive(Default)]
struct State {
    registers: BTreeMap<u32, u32>,
    queue: VecDeque<u32>,
}

impl State {
    fn register(&self, key: u32) -> u32 {
        self.registers.get(&key).copied().unwrap_or(0)
    }

    fn answer(&mut self, row: &mut Row) {
        let found = self.register(row.key);
        match &mut row.call {
            Call::Read(value) => *value = found,
            Call::Set(from, _) if *from != found => row.call = Call::Differs(*from),
            Call::Write(to) | Call::Set(_, to) => _ = self.registers.insert(row.key, *to),
            Call::Differs(_) => {}
            Call::Enqueue(value) => self.queue.push_back(*value),
            Call::Dequeue(value) => *value = self.queue.pop_front().unwrap_or(0),
        }
    }
}

/// One operation a line: client, key, both times (-1: no return), what was done, and two numbers.
pub fn text(rows: &[Row]) -> String {
    let mut text = String::new();
    for row in rows {
        let (name, a, b) = match row.call {
            Call::Read(v) => ("read", v, 0),
            Call::Write(v) => ("write", v, 0),
            Call::Set(from, to) => ("set", from, to),
            Call::Differs(from) => ("differs", from, 0),
            Call::Enqueue(v) => ("enqueue", v, 0),
            Call::Dequeue(v) => ("dequeue", v, 0),
        };
        let returned = i64::try_from(row.returned).unwrap_or(-1);
        let Row { client, key, invoked, .. } = row;
        writeln!(text, "{client} {key} {invoked} {returned} {name} {a} {b}")
            .expect("a string takes all");
    }
    text
}
