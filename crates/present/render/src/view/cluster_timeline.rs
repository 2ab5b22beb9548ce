//! Faults and cluster observations over time: fault bands, leader changes, phases.

use perjury_history::note::{
    ClusterNote, FaultNote, FaultPhase, LeaderChange, Observation, RunNote,
};
use perjury_history::{History, Note};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// No page draws more marks of one kind.
const MARKS_MAX: usize = 5000;

/// A fault from its injection to its healing.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Band {
    fault: u64,
    f: String,
    target: Option<String>,
    nodes: Option<Vec<i32>>,
    key: Option<String>,
    /// When it was requested, ns.
    pub start: i64,
    /// When it was in place, ns.
    injected: Option<i64>,
    /// When it was healed, ns; the end of the history for one that never was.
    pub end: i64,
    healed: bool,
    witnessed: Option<bool>,
    why: Option<String>,
}

/// A change of a topic-partition's leader.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Leader {
    t: i64,
    topic: String,
    partition: i32,
    from: Option<i32>,
    to: Option<i32>,
    epoch: Option<i32>,
}

/// A named moment: a phase of the run, or a node that came up or went down.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Mark {
    t: i64,
    kind: Cow<'static, str>,
    label: String,
}

/// Everything that happened outside the clients.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ClusterTimeline {
    /// Faults, by their beginning.
    pub bands: Vec<Band>,
    /// Changes of leaders, in order.
    pub leaders: Vec<Leader>,
    /// Phases, and nodes that went up or down, in order.
    pub marks: Vec<Mark>,
}

/// Builds a cluster timeline event by event. Events of another shape, as in imported histories, are skipped.
#[derive(Debug, Default)]
pub struct TimelineBuilder {
    timeline: ClusterTimeline,
    open: BTreeMap<u64, Band>,
}

impl TimelineBuilder {
    /// Adds the next event, if it is from the nemesis or the cluster.
    pub fn add(&mut self, history: &History, i: usize) {
        let (Some(t), Some(note)) = (history.time(i), history.note(i)) else { return };
        let timeline = &mut self.timeline;
        match note {
            Note::Fault(note) => fault(&mut self.open, t, note),
            Note::Run(RunNote::Phase { phase, .. }) => {
                mark(timeline, t, "phase", phase.as_str().into())
            }
            Note::Cluster(ClusterNote { node, seen, .. }) => match (seen, node) {
                (Observation::Leader(change), _) if timeline.leaders.len() < MARKS_MAX => {
                    let LeaderChange { topic, partition, from, to, epoch } = change;
                    timeline.leaders.push(Leader { t, topic, partition, from, to, epoch });
                }
                (Observation::NodeUp {}, Some(node)) => {
                    mark(timeline, t, "node-up", node.to_string())
                }
                (Observation::NodeDown { .. }, Some(node)) => {
                    mark(timeline, t, "node-down", node.to_string());
                }
                _ => {}
            },
            Note::Run(_) => {}
        }
    }

    /// Returns the timeline; a fault that was never healed lasts until `end`.
    pub fn finish(mut self, end: i64) -> ClusterTimeline {
        self.timeline.bands = self.open.into_values().collect();
        for band in self.timeline.bands.iter_mut().filter(|b| !b.healed) {
            band.end = end;
        }
        self.timeline.bands.sort_by_key(|b| (b.start, b.fault));
        self.timeline
    }
}

fn mark(timeline: &mut ClusterTimeline, t: i64, kind: &'static str, label: String) {
    if timeline.marks.len() < MARKS_MAX {
        timeline.marks.push(Mark { t, kind: kind.into(), label });
    }
}

fn fault(open: &mut BTreeMap<u64, Band>, t: i64, note: FaultNote) {
    if open.len() >= MARKS_MAX && !open.contains_key(&note.fault) {
        return;
    }
    let band = open.entry(note.fault).or_insert_with(|| Band {
        fault: note.fault,
        f: note.f,
        start: t,
        end: t,
        ..Band::default()
    });
    band.target = note.target.or(band.target.take());
    band.nodes = note.nodes.or(band.nodes.take());
    band.key = note.key.or(band.key.take());
    match note.phase {
        FaultPhase::Injected => {
            band.injected = Some(t);
            band.witnessed = note.witnessed;
            band.why = note.witness.and_then(|witness| witness.why);
        }
        FaultPhase::Healed => {
            band.end = t;
            band.healed = true;
        }
        FaultPhase::Inject | FaultPhase::Heal => {}
    }
}
