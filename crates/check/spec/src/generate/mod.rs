//! Generates histories: a small cluster and its clients take random legal steps, one at a time.
//!
//! Unlike the model, which makes a move only when an answer needs it, this cluster has real state: leaders with records that no follower
//! has, markers that are late, members that do not know yet that they were evicted.

mod brokers;
mod consumers;
mod features;
mod mishaps;
mod omit;
mod plant;
mod producers;
mod render;

pub use features::{Features, Rare};
pub use omit::Omission;
pub use plant::Plant;

use self::brokers::{Replicas, Transactions};
use self::consumers::{Client, Coordinator};
use self::producers::Flight;
use crate::trace::{Destination, Operation, Outcome, Partition, Request, Row, Trace, Transaction};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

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
    notes: BTreeMap<Row, (&'static str, Value)>,
}

#[derive(Debug, Clone, PartialEq)]
struct Call {
    f: &'static str,
    /// Fields of both rows, and of the completion alone.
    fields: Map<String, Value>,
    answer: Map<String, Value>,
}

impl Call {
    fn new(f: &'static str, fields: Value) -> Self {
        let fields = if let Value::Object(fields) = fields { fields } else { Map::new() };
        Call { f, fields, answer: Map::new() }
    }
}

/// A legal history that ends with a final read. The seed determines its features and all its steps.
pub fn generate(seed: u64) -> Generated {
    generate_with(seed, Rare::random(&mut ChaCha8Rng::seed_from_u64(!seed)))
}

/// The same with these rare features. A test that keeps a seed names them, so that a new one does not change its history.
pub fn generate_with(seed: u64, rare: Rare) -> Generated {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let features = Features::random(&mut random, rare);
    let mut world = World::new(features, random);
    for _ in 0..world.random.random_range(20..160) {
        match world.random.random_range(0..10) {
            0..3 => world.produce(),
            3..5 => world.serve(),
            _ => world.consume(),
        }
    }
    world.finish();
    world.out
}

struct World {
    random: ChaCha8Rng,
    features: Features,
    out: Generated,
    row: Row,
    processes: u32,
    values: i64,
    faults: u32,
    partitions: Vec<Replicas>,
    transactions: Transactions,
    /// The process of each producer, and the sends that may still reach a log.
    producers: Vec<u32>,
    flights: Vec<Flight>,
    clients: Vec<Client>,
    coordinator: Coordinator,
}

impl World {
    fn new(features: Features, random: ChaCha8Rng) -> Self {
        let partition = Partition { topic: features.topic(), ..Partition::default() };
        let trace = Trace { partitions: vec![partition; features.partitions] };
        let (calls, notes) = (BTreeMap::new(), BTreeMap::new());
        let mut world = World {
            random,
            out: Generated { features: features.clone(), trace, calls, notes },
            row: 0,
            processes: 0,
            values: 0,
            faults: 0,
            partitions: vec![Replicas::default(); features.partitions],
            transactions: Transactions::default(),
            producers: Vec::new(),
            flights: Vec::new(),
            clients: Vec::new(),
            coordinator: Coordinator::new(features.partitions),
            features,
        };
        for _ in 0..world.features.producers.len() {
            let process = world.process();
            world.producers.push(process);
        }
        for consumer in world.features.consumers.clone() {
            let client = Client::new(world.process(), consumer, world.features.partitions);
            world.clients.push(client);
        }
        world
    }

    fn next_row(&mut self) -> Row {
        self.row += 1;
        self.row - 1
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

    fn note(&mut self, f: &'static str, value: Value) -> Row {
        let row = self.next_row();
        self.out.notes.insert(row, (f, value));
        row
    }

    /// Completes an operation, whose requests are given by partition.
    fn record(
        &mut self,
        of: (u32, Row),
        end: (Outcome, Option<Transaction>),
        call: Call,
        shares: Vec<(usize, Request)>,
    ) {
        let ((process, invoked), (outcome, transaction)) = (of, end);
        let completed = Some(self.next_row());
        for (partition, request) in shares {
            // These follow from the failure of their operation.
            let is_certain =
                matches!(request, Request::Place(_, Destination::Earlier | Destination::Later));
            let outcome = if is_certain { Outcome::Ok } else { outcome };
            let operation =
                Operation { process, invoked, completed, outcome, transaction, request };
            self.out.trace.partitions[partition].operations.push(operation);
        }
        self.out.calls.insert(invoked, call);
    }

    /// Lets everything settle, and reads all partitions from their beginnings.
    fn finish(&mut self) {
        self.finish_clients();
        self.finish_sends();
        if self.faults == 0 {
            self.elect(0);
        }
        self.last_sends();
        let begin = self.note("final-reads", json!({"phase": "begin"}));
        self.final_read(begin);
    }
}
