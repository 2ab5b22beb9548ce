//! The header of a native history, and its faults.

use super::Run;
use super::options::{KeyNames, Options};
use perjury_history::note::{
    ClusterNote, Election, FaultNote, FaultPhase, LeaderChange, Observation, Witness,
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

/// How far the faults of a run are.
#[derive(Debug, Default)]
pub(super) struct Faults {
    /// How many are over.
    over: u32,
    pub(super) under_way: bool,
    /// Whether writes up to the end of the next fault may be lost; not drawn yet at its beginning.
    loses: Option<bool>,
}

impl Run<'_> {
    fn fault_count(&self) -> u32 {
        if self.options.native { self.options.faults } else { 0 }
    }

    /// Begins or ends a fault when it is time.
    pub(super) fn faults_step(&mut self) {
        if self.faults.over == self.fault_count() {
            return;
        }
        // Long enough that a good share of the operations falls into them, short enough that they stay apart.
        let share = self.options.operations / (u64::from(self.fault_count()) + 1);
        let middle = (u64::from(self.faults.over) + 1) * share;
        if !self.faults.under_way && self.invoked >= middle - share / 4 {
            self.begin_fault();
        } else if self.invoked >= middle + share / 4 {
            self.end_fault();
        }
    }

    /// The leader's epoch after the current fault, the node that the fault kills, and its successor.
    fn succession(&self) -> (i32, i32, i32) {
        let epoch = self.faults.over.cast_signed();
        (epoch + 1, 1 + epoch % NODES, 1 + (epoch + 1) % NODES)
    }

    fn fault_event(&mut self, phase: FaultPhase, why: Option<&str>) {
        self.observe(FaultNote {
            f: FaultType::Kill.as_str().to_owned(),
            fault: self.faults.over.into(),
            phase,
            target: Some("leader".to_owned()),
            nodes: Some(vec![self.succession().1]),
            key: None,
            witnessed: why.map(|_| true),
            witness: why.map(|why| Witness { why: Some(why.to_owned()), nodes: None }),
            held_by_another_fault: None,
        });
    }

    fn begin_fault(&mut self) {
        let (at, (epoch, from, to)) = (self.world.active[0], self.succession());
        let (from, to, epoch) = (Some(from), Some(to), Some(epoch));
        let partition = i32::try_from(at).unwrap_or(i32::MAX);
        let topic = match &self.options.key_names {
            KeyNames::Integers => "t".to_owned(),
            KeyNames::Partitions { topic } => topic.clone(),
        };
        self.faults.under_way = true;
        self.fault_event(FaultPhase::Inject, None);
        self.fault_event(FaultPhase::Injected, Some("the process is gone"));
        let seen = Observation::NodeDown { process: None, exit: None };
        self.observe(ClusterNote { at: None, node: from, seen });
        self.world.fail_over(at);
        let ms: u32 = self.world.random.random_range(200..900);
        self.pauses.push_back((self.world.row, i64::from(ms) * 1_000_000));
        self.observe(Observation::Leader(LeaderChange {
            topic: topic.clone(),
            partition,
            from,
            to,
            epoch,
        }));
        self.observe(Observation::Election(Election {
            topic,
            partition,
            from,
            to,
            epoch,
            fault_ns: None,
            elected_ns: None,
            ms: ms.into(),
            fault: Some(self.faults.over.into()),
        }));
    }

    /// Ends the fault that is under way, if there is one.
    pub(super) fn end_fault(&mut self) {
        if !std::mem::take(&mut self.faults.under_way) {
            return;
        }
        self.fault_event(FaultPhase::Heal, None);
        self.fault_event(FaultPhase::Healed, Some("a new process answers"));
        let node = Some(self.succession().1);
        self.observe(ClusterNote { at: None, node, seen: Observation::NodeUp {} });
        self.faults.over += 1;
        // What is written after the last fault shares that one's fate.
        if self.faults.over < self.fault_count() {
            self.faults.loses = None;
        }
    }

    /// Whether a write that takes effect now is lost by chance.
    pub(super) fn loses_by_chance(&mut self) -> bool {
        let Some(loss) = self.options.loss else { return false };
        let random = &mut self.world.random;
        *self.faults.loses.get_or_insert_with(|| random.random_bool(loss.per_fault))
            && random.random_bool(loss.per_write)
    }
}
