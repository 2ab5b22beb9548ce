//! Faults, phases and the header of a simulated native history.

use super::engine::Simulation;
use super::options::{KeyNames, Options};
use perjury_history::note::{
    ClusterNote, Election, FaultNote, FaultPhase, LeaderChange, Observation, RunPhase, Witness,
};
use perjury_history::{Acks, Claims, Configuration, FaultType, Header, IsolationLevel};
use rand::RngExt;
use serde_json::json;

const NODES: i32 = 3;

/// The header of a native history with these options.
pub(super) fn header(options: &Options) -> Header {
    let bugs: Vec<&str> = options.defects.iter().map(|d| d.as_str()).collect();
    let nemesis = if options.faults > 0 { vec!["kill".to_owned()] } else { Vec::new() };
    Header {
        name: Some("sim".into()),
        seed: Some(options.seed),
        workload: Some("queue".into()),
        nemesis,
        // Its clients behave as those of Perjury's recorder do, and it makes the same claims.
        versions: [("perjury".to_owned(), json!("sim"))].into_iter().collect(),
        config: Configuration {
            acks: Some(Acks::All),
            idempotence: Some(true),
            transactional: Some(options.transactional),
            isolation_level: options.transactional.then_some(IsolationLevel::ReadCommitted),
            sub_via: vec![options.sub_via],
            replication_factor: Some(3),
            min_insync_replicas: Some(2),
            unclean_leader_election: Some(false),
            ..Configuration::default()
        },
        cluster: json!({"driver": "sim", "nodes": [1, 2, 3], "bugs": bugs}),
        ..Header::default()
    }
    .claiming(Claims::of_perjury())
}

/// The faults of a run and how far they are.
#[derive(Debug)]
pub(super) struct Faults {
    /// The operations at which each fault begins and ends.
    windows: Vec<(u64, u64)>,
    next: usize,
    under_way: bool,
    epoch: i32,
    /// Whether writes up to the end of the next fault may be lost; not drawn yet at its beginning.
    loses: Option<bool>,
}

impl Faults {
    pub(super) fn new(options: &Options) -> Faults {
        let n = u64::from(if options.native { options.faults } else { 0 });
        let share = options.operations / (n + 1);
        // Long enough that a good share of the operations falls into them, short enough that they stay apart.
        let windows = (1..=n).map(|i| (i * share - share / 4, i * share + share / 4));
        Faults { windows: windows.collect(), next: 0, under_way: false, epoch: 0, loses: None }
    }

    pub(super) fn under_way(&self) -> bool {
        self.under_way
    }
}

impl Simulation<'_> {
    /// The first events of a native history.
    pub(super) fn begin(&mut self) {
        if self.options.native {
            self.rec.observe(Observation::Formation { ms: 2000 });
            self.rec.observe(RunPhase::Main);
        }
    }

    /// Begins or ends a fault when it is time.
    pub(super) fn faults_step(&mut self) {
        let Some((from, to)) = self.faults.windows.get(self.faults.next).copied() else { return };
        if !self.faults.under_way && self.invoked >= from {
            self.faults.under_way = true;
            self.begin_fault();
        } else if self.faults.under_way && self.invoked >= to {
            self.end_fault();
        }
    }

    /// Ends a fault that is still in progress.
    pub(super) fn heal_all(&mut self) {
        if self.faults.under_way {
            self.end_fault();
        }
    }

    fn fault_event(&mut self, phase: FaultPhase, node: i32, why: Option<&str>) {
        let witness = why.map(|why| Witness { why: Some(why.to_owned()), nodes: None });
        self.rec.observe(FaultNote {
            f: FaultType::Kill.as_str().to_owned(),
            fault: self.faults.next as u64,
            phase,
            target: Some("leader".to_owned()),
            nodes: Some(vec![node]),
            key: None,
            witnessed: why.map(|_| true),
            witness,
            held_by_another_fault: None,
        });
    }

    fn begin_fault(&mut self) {
        let partition = i32::try_from(self.active[0]).unwrap_or(i32::MAX);
        let topic = match &self.options.key_names {
            KeyNames::Integers => "t".to_owned(),
            KeyNames::Partitions { topic } => topic.clone(),
        };
        let (from, to) = (1 + self.faults.epoch % NODES, 1 + (self.faults.epoch + 1) % NODES);
        self.faults.epoch += 1;
        let (fault, epoch) = (self.faults.next as u64, self.faults.epoch);
        self.fault_event(FaultPhase::Inject, from, None);
        self.tick();
        self.fault_event(FaultPhase::Injected, from, Some("the process is gone"));
        let down = Observation::NodeDown { process: None, exit: None };
        self.rec.observe(ClusterNote { at: None, node: Some(from), seen: down });
        let ms: i64 = self.rng.random_range(200..900);
        self.rec.time += ms * 1_000_000;
        let (from, to, epoch) = (Some(from), Some(to), Some(epoch));
        let change = LeaderChange { topic: topic.clone(), partition, from, to, epoch };
        self.rec.observe(Observation::Leader(change));
        self.rec.observe(Observation::Election(Election {
            topic,
            partition,
            from,
            to,
            epoch,
            fault_ns: None,
            elected_ns: None,
            ms: ms.unsigned_abs(),
            fault: Some(fault),
        }));
    }

    fn end_fault(&mut self) {
        let node = 1 + (self.faults.epoch + NODES - 1) % NODES;
        self.fault_event(FaultPhase::Heal, node, None);
        self.tick();
        self.fault_event(FaultPhase::Healed, node, Some("a new process answers"));
        self.rec.observe(ClusterNote { at: None, node: Some(node), seen: Observation::NodeUp {} });
        self.faults.under_way = false;
        self.faults.next += 1;
        // What is written after the last fault shares that one's fate.
        if self.faults.next < self.faults.windows.len() {
            self.faults.loses = None;
        }
    }

    /// Whether a write that takes effect now is lost by chance.
    pub(super) fn loses_by_chance(&mut self) -> bool {
        let Some(loss) = self.options.loss else { return false };
        let loses = match self.faults.loses {
            Some(loses) => loses,
            None => *self.faults.loses.insert(self.rng.random_bool(loss.per_fault)),
        };
        loses && self.rng.random_bool(loss.per_write)
    }
}
