//! Generates histories: a small cluster and its clients take random legal steps, one at a time.
//!
//! Unlike the model, which makes a move only when an answer needs it, this cluster has real state: leaders with records that no follower
//! has, markers that are late, members that do not know yet that they were evicted.
//!
//! [`generate`] draws the cluster's features and its steps from a seed. [`load`] runs a given workload of any length on the same cluster.

mod brokers;
mod consumers;
mod features;
pub mod load;
mod mishaps;
mod omit;
mod plant;
mod producers;
mod render;

pub use features::{Features, Rare};
pub use omit::Omission;
pub use plant::Plant;

use self::brokers::{Replicas, Transactions};
use self::consumers::{Client, Coordinator, Done};
use self::load::KeyNames;
use self::producers::Flight;
use crate::trace::{Destination, Operation, Outcome, Partition, Request, Row, Trace};
use perjury_history::Process;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, VecDeque};

/// A history with all that is needed to write it down.
#[derive(Debug, Clone, PartialEq)]
pub struct Generated {
    /// What the cluster and its clients were like.
    pub features: Features,
    /// What clients observed.
    pub trace: Trace,
    /// The function of each operation and the fields that the trace has no use for, by the row of its invocation.
    calls: BTreeMap<Row, Call>,
    /// The rows of the nemesis.
    notes: BTreeMap<Row, Note>,
}

/// The process, function and value of a row that is no operation.
type Note = (Process, String, Value);

#[derive(Debug, Clone, Default, PartialEq)]
struct Call {
    f: &'static str,
    /// Fields of both rows, and of the completion alone.
    fields: Map<String, Value>,
    answer: Map<String, Value>,
    error: Option<&'static str>,
    completion: Completion,
}

/// What the completion of an operation tells.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
enum Completion {
    #[default]
    Whole,
    /// Also that the records have wrong checksums.
    Corrupt,
    /// Neither offsets nor records.
    Bare,
    /// The history has no such row.
    Missing,
}

impl Call {
    fn new(f: &'static str) -> Self {
        Call { f, ..Call::default() }
    }

    fn with(mut self, field: &str, value: impl Into<Value>) -> Self {
        self.fields.insert(field.to_owned(), value.into());
        self
    }
}

/// A row. A client chooses its request when that takes effect, so an invocation is known only with its completion.
enum Slot {
    Open,
    /// With the row of the completion.
    Invoked(Row),
    /// With the process and the row of the invocation.
    Completed(u32, Row, Done),
    Note(Note),
}

/// A legal history that ends with a final read. The seed determines its features and all its steps.
pub fn generate(seed: u64) -> Generated {
    generate_with(seed, Rare::random(&mut ChaCha8Rng::seed_from_u64(!seed)))
}

/// Generates the history of a seed with these rare features. A test that keeps a seed names them, so that a new feature does not
/// change its history.
pub fn generate_with(seed: u64, rare: Rare) -> Generated {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let features = Features::random(&mut random, rare);
    let mut world = World::new(features, topic(), random);
    for _ in 0..world.random.random_range(20..160) {
        match world.random.random_range(0..10) {
            0..3 => world.produce(),
            3..5 => world.serve(),
            _ => world.consume(),
        }
    }
    world.finish()
}

fn topic() -> KeyNames {
    KeyNames::Partitions { topic: "t".into() }
}

struct World {
    random: ChaCha8Rng,
    features: Features,
    names: KeyNames,
    /// The latest rows, and the number of the next one.
    rows: VecDeque<Slot>,
    row: Row,
    processes: u32,
    values: i64,
    faults: u32,
    partitions: Vec<Replicas>,
    /// The partitions that clients use.
    active: Vec<usize>,
    transactions: Transactions,
    /// The process of each producer, and the sends that may still reach a log.
    producers: Vec<u32>,
    flights: Vec<Flight>,
    clients: Vec<Client>,
    coordinator: Coordinator,
}

impl World {
    fn new(features: Features, names: KeyNames, random: ChaCha8Rng) -> Self {
        let mut world = World {
            random,
            names,
            rows: VecDeque::new(),
            row: 0,
            processes: 0,
            values: 0,
            faults: 0,
            partitions: vec![Replicas::default(); features.partitions],
            active: (0..features.partitions).collect(),
            transactions: Transactions::default(),
            producers: Vec::new(),
            flights: Vec::new(),
            clients: Vec::new(),
            coordinator: Coordinator::default(),
            features,
        };
        for _ in 0..world.features.producers.len() {
            let process = world.process();
            world.producers.push(process);
        }
        for consumer in world.features.consumers.clone() {
            let client = Client::new(world.process(), consumer);
            world.clients.push(client);
        }
        world
    }

    fn next_row(&mut self) -> Row {
        self.rows.push_back(Slot::Open);
        self.row += 1;
        self.row - 1
    }

    fn slot(&mut self, row: Row) -> &mut Slot {
        let place = self.rows.len() + row - self.row;
        &mut self.rows[place]
    }

    fn process(&mut self) -> u32 {
        self.processes += 1;
        self.processes - 1
    }

    fn one_in(&mut self, times: u32) -> bool {
        self.random.random_range(0..times) == 0
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random.random_range(0..bound.max(1))
    }

    fn note(&mut self, f: &str, value: Value) -> Row {
        self.observe((Process::Nemesis, f.to_owned(), value))
    }

    fn observe(&mut self, note: Note) -> Row {
        let row = self.next_row();
        *self.slot(row) = Slot::Note(note);
        row
    }

    /// Completes an operation.
    fn record(&mut self, process: u32, invoked: Row, done: Done) {
        let completed = self.next_row();
        *self.slot(invoked) = Slot::Invoked(completed);
        *self.slot(completed) = Slot::Completed(process, invoked, done);
    }

    /// Sorts all rows by partition.
    fn generated(&mut self) -> Generated {
        let partition = Partition { topic: self.features.topic(), ..Partition::default() };
        let mut trace = Trace { partitions: vec![partition; self.partitions.len()] };
        let (mut calls, mut notes) = (BTreeMap::new(), BTreeMap::new());
        for (row, slot) in self.rows.drain(..).enumerate() {
            match slot {
                Slot::Open | Slot::Invoked(_) => {}
                Slot::Note(note) => drop(notes.insert(row, note)),
                Slot::Completed(process, invoked, (outcome, call, shares)) => {
                    let (completed, transaction) =
                        (Some(row), (call.f == "txn").then_some(invoked));
                    for (at, request) in shares {
                        // These follow from the failure of their operation.
                        let is_certain = matches!(
                            request,
                            Request::Place(_, Destination::Earlier | Destination::Later)
                        );
                        let outcome = if is_certain { Outcome::Ok } else { outcome };
                        let operation = Operation {
                            process,
                            invoked,
                            completed,
                            outcome,
                            transaction,
                            request,
                        };
                        trace.partitions[at].operations.push(operation);
                    }
                    calls.insert(invoked, call);
                }
            }
        }
        Generated { features: self.features.clone(), trace, calls, notes }
    }

    /// Lets everything settle, and reads all partitions from their beginnings.
    fn finish(&mut self) -> Generated {
        self.finish_clients();
        self.finish_sends();
        if self.faults == 0 {
            self.elect(0);
        }
        self.last_sends();
        let begin = self.note("final-reads", json!({"phase": "begin"}));
        self.final_read(begin)
    }
}
