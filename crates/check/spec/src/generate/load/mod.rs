//! Runs a workload of any length on the generator's cluster, in linear time, and injects defects whose anomalies are known.
//!
//! Producers are idempotent, and all sends of an operation reach their logs at one instant, after its polls. A consumer goes back after a
//! failed operation, and a new one never starts beyond what was read. So a history without defects is clean under Jepsen's stricter
//! definitions too.
//!
//! ```
//! use perjury_spec::load::{Defect, Options, generate};
//!
//! let options = Options { operations: 200, defects: vec![Defect::LoseAcked], ..Options::seeded(7) };
//! let (history, truth) = generate(&options);
//! assert!(history.operations() >= 200);
//! assert!(truth.must.contains_key("lost-write"));
//! ```

mod defect;
mod faults;
mod inject;
mod options;
mod truth;
mod workload;

pub use defect::Defect;
pub use options::{KeyNames, Loss, Mix, Options};
pub use truth::Truth;

use self::faults::Faults;
use super::brokers::{Replicas, offset};
use super::consumers::Done;
use super::render::Writer;
use super::{Call, Features, Slot, World};
use crate::trace::{Consumer, Datum, Outcome, Request, Reset, Row};
use perjury_history::IsolationLevel::ReadCommitted;
use perjury_history::note::{FinalReads, Observation, RunPhase};
use perjury_history::{Header, History, Note, SubVia};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::{BTreeMap, VecDeque};

/// Simulates a run, and returns its history and its ground truth. The options and their seed determine both.
pub fn generate(options: &Options) -> (History, Truth) {
    let mut run = Run::new(options);
    run.observe(Observation::Formation { ms: 2000 });
    run.observe(RunPhase::Main);
    for (due, defect) in run.schedule() {
        run.work_until(due);
        run.inject(defect);
    }
    run.work_until(options.operations);
    run.settle();
    run.end_fault();
    run.observe(RunPhase::Recovery);
    run.observe(RunPhase::Final);
    if options.final_readers == 0 {
        run.truth.may.insert("unseen");
    } else {
        run.final_reads();
    }
    run.observe(RunPhase::Done);
    run.write_rows();
    (run.writer.builder.finish(), run.truth)
}

struct Run<'o> {
    options: &'o Options,
    world: World,
    writer: Writer,
    /// How many clients work. The world has two more, for injections.
    workers: usize,
    invoked: u64,
    /// The last value that was sent to each partition.
    values: Vec<Datum>,
    faults: Faults,
    /// The rows before which an election takes this many nanoseconds.
    pauses: VecDeque<(Row, i64)>,
    truth: Truth,
}

impl<'o> Run<'o> {
    fn new(options: &'o Options) -> Self {
        let (workers, keys) = (options.processes.max(1) as usize, options.keys.max(1) as usize);
        let subscribes = options.sub_via == SubVia::Subscribe;
        let alone = Consumer::new(0, ReadCommitted, Reset::Anywhere);
        let mut consumers =
            vec![(Consumer { commits_itself: subscribes, ..alone }, subscribes); workers];
        consumers.extend([(alone, false); 2]);
        let (names, random) = (&options.key_names, ChaCha8Rng::seed_from_u64(options.seed));
        let header = if options.native { faults::header(options) } else { Header::default() };
        let mut truth = Truth::default();
        if subscribes {
            // A rebalance may give a topic-partition to another consumer, and later back.
            truth.may.extend(["poll-skip", "nonmonotonic-poll"]);
        }
        Run {
            options,
            world: World::new(Features::plain(keys, consumers), names.clone(), random),
            writer: Writer::new(header, names.clone(), options.record_details),
            workers,
            invoked: 0,
            values: vec![0; keys],
            faults: Faults::default(),
            pauses: VecDeque::new(),
            truth,
        }
    }

    /// After how many operations each injection is due.
    fn schedule(&mut self) -> Vec<(u64, Defect)> {
        let (tenth, random) = (self.options.operations / 10, &mut self.world.random);
        let times = self.options.injections as usize;
        let all = self.options.defects.iter().flat_map(|one| std::iter::repeat_n(*one, times));
        let mut all = Vec::from_iter(all.map(|one| (random.random_range(tenth..=tenth * 8), one)));
        all.sort();
        all
    }

    fn work_until(&mut self, operations: u64) {
        while self.invoked < operations {
            self.advance();
            self.faults_step();
        }
    }

    /// One step of a client, and sometimes of a request that its client gave up on.
    fn advance(&mut self) {
        let who = self.world.below(self.workers);
        self.step(who, Self::work);
        if !self.world.flights.is_empty() {
            let late = self.world.below(64);
            if late < self.world.flights.len() {
                self.straggle(late);
            }
        }
    }

    fn straggle(&mut self, late: usize) {
        for (at, _) in self.world.straggle(late).writes {
            self.world.write_markers(at);
        }
    }

    /// A client invokes an operation, the operation takes effect, or it completes.
    fn step(&mut self, who: usize, perform: fn(&mut Self, usize, Row) -> Done) {
        match self.world.clients[who].pending.take() {
            None => {
                self.invoked += 1;
                self.world.clients[who].pending = Some((self.world.next_row(), None));
            }
            Some((invoked, None)) => {
                let done = perform(self, who, invoked);
                self.world.clients[who].pending = Some((invoked, Some(done)));
            }
            Some((invoked, Some(done))) => self.complete(who, invoked, done),
        }
    }

    /// Completes every operation, and ends every transaction.
    fn settle(&mut self) {
        for who in 0..self.workers {
            while self.world.clients[who].pending.is_some() {
                self.step(who, Self::work);
            }
        }
        while !self.world.flights.is_empty() {
            self.straggle(0);
        }
    }

    /// A row of the nemesis or the cluster. Only native histories have those.
    fn observe(&mut self, note: impl Into<Note>) {
        if self.options.native {
            self.world.observe(note.into().into_row());
        }
    }

    /// Moves the rows before the oldest operation in progress into the history, so that the world keeps only a few.
    fn write_rows(&mut self) {
        #[expect(clippy::cast_possible_truncation, reason = "saturates, and rates are ordinary")]
        let per_operation = (1e9 / self.options.rate.max(0.001)) as i64;
        let world = &mut self.world;
        while let Some(slot) = world.rows.front().filter(|slot| !matches!(slot, Slot::Open)) {
            let row = world.row - world.rows.len();
            let pause = self.pauses.pop_front_if(|(before, _)| *before == row);
            self.writer.time += pause.map_or(0, |(_, nanoseconds)| nanoseconds);
            self.writer.time += world.random.random_range(1..=per_operation.max(1));
            let (whole, is_completion) = match slot {
                Slot::Invoked(completed) => (&world.rows[completed - row], false),
                _ => (slot, true),
            };
            match whole {
                Slot::Note(note) => self.writer.note(note.clone()),
                Slot::Completed(process, _, (outcome, call, shares)) => {
                    self.writer.operation(
                        *process,
                        is_completion.then_some(*outcome),
                        call,
                        shares,
                    );
                }
                Slot::Open | Slot::Invoked(_) => {}
            }
            world.rows.pop_front();
        }
    }

    /// Some clients crash, and their successors read every partition from its beginning.
    fn final_reads(&mut self) {
        self.observe(FinalReads::Begin);
        let mut readers = Vec::from_iter(0..self.workers.min(self.options.final_readers as usize));
        for who in readers.iter().copied() {
            self.world.clients[who].subscribes = false;
            self.world.clients[who].consumer.commits_itself = false;
            let call = Call { error: Some("crashed"), ..Call::new("crash") }.with("final", true);
            let invoked = self.world.next_row();
            self.complete(who, invoked, (Outcome::Unknown, call, Vec::new()));
        }
        while !readers.is_empty() {
            let place = self.world.below(readers.len());
            let client = &self.world.clients[readers[place]];
            if client.has_begun && client.positions.is_empty() && client.pending.is_none() {
                // One more poll finds nothing.
                let who = readers.swap_remove(place);
                (0..3).for_each(|_| self.step(who, Self::read_finally));
            } else {
                self.step(readers[place], Self::read_finally);
            }
        }
        let targets = self.last_records(|replicas| replicas.high_watermark);
        let reached = self.last_records(|replicas| replicas.end(ReadCommitted));
        let completed = targets == reached;
        let reason = (!completed).then(|| "the end of a topic-partition was never served".into());
        self.truth.final_read_completed = completed;
        let beginnings = BTreeMap::new();
        self.observe(FinalReads::End { completed, targets, reached, beginnings, reason });
    }

    /// Reads the partitions one after the other, and drops each at its end.
    fn read_finally(&mut self, who: usize, _: Row) -> Done {
        let world = &mut self.world;
        if !world.clients[who].has_begun {
            let all = Vec::from_iter(0..world.partitions.len());
            let (outcome, call, shares) = world.assign(who, &all, true);
            return (outcome, call.with("final", true), shares);
        }
        let consumer = world.clients[who].consumer;
        let (mut left, mut shares) =
            (self.options.final_records_per_poll.max(1) as usize, Vec::new());
        while let Some(at) =
            world.clients[who].positions.keys().next().copied().filter(|_| left > 0)
        {
            let records = world.fetch(who, at, left);
            left -= records.len();
            shares.push((at, Request::Poll(consumer, Vec::new(), records)));
            if world.clients[who].positions[&at] < Some(world.partitions[at].end(ReadCommitted)) {
                break;
            }
            world.clients[who].positions.remove(&at);
        }
        if shares.is_empty() {
            shares.push((0, Request::Poll(consumer, Vec::new(), Vec::new())));
        }
        (Outcome::Ok, Call::new("poll").with("final", true), shares)
    }

    /// The offset of each partition's last committed record below an end.
    fn last_records(&self, end: impl Fn(&Replicas) -> usize) -> BTreeMap<String, i64> {
        let last = |(at, replicas): (usize, &Replicas)| {
            let fetch =
                |place| replicas.fetch(place..place + 1, ReadCommitted, &self.world.transactions);
            let last = (0..end(replicas)).rfind(|place| !fetch(*place).is_empty())?;
            Some((self.options.key_names.name(at).to_string(), offset(last)))
        };
        self.world.partitions.iter().enumerate().filter_map(last).collect()
    }
}
