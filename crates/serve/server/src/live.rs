//! Follows runs in progress by reading what the recorder appends to their histories.
//!
//! A run publishes nothing but its history. So watching costs it nothing, and works for any growing run in the store,
//! whichever process writes it.

use crate::lanes::{FaultSpan, Lane, Lanes, NodeState};
use perjury_checker::{LiveViolation, Verdict};
use perjury_history::note::{ClusterNote, FaultPhase, Observation, RunNote, RunPhase};
use perjury_history::{Event, Kind, Note, Process};
use perjury_reader::Follower;
use perjury_store::{RunDir, RunStatus, Store};
use schemars::JsonSchema;
use serde::Serialize;
use std::collections::{BTreeMap, VecDeque};
use std::io;

/// How many display lines are kept.
const LINES_KEPT: usize = 30;
/// How many violations are reported.
const VIOLATIONS_TOLD: usize = 32;
/// Over how many seconds of the run the rate is taken.
const RATE_SECONDS: i64 = 5;

/// A violation of a run in progress.
#[derive(Debug, Serialize, JsonSchema)]
struct EarlyViolation {
    anomaly: &'static str,
    /// The index of the event with which it became definite.
    operation: u64,
    sentence: String,
}

/// The event `progress`: a run in progress.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Progress {
    /// `<name>/<time>`.
    run: String,
    phase: String,
    elapsed_ms: i64,
    /// For how long clients will go on working, if that is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    left_ms: Option<i64>,
    /// The operations that clients invoked, and the outcomes of those that completed.
    operations: u64,
    ok: u64,
    fail: u64,
    info: u64,
    ops_per_s: f64,
    faults: u64,
    /// The last observed leader of each topic-partition.
    leaders: BTreeMap<String, Option<i32>>,
    /// Never *valid*: only violations that no later event can undo are reported early.
    verdict: Verdict,
    /// The first violations.
    violations: Vec<EarlyViolation>,
    violations_total: u64,
    /// When the first became definite.
    first_violation_ms: Option<i64>,
    /// Each node over time.
    nodes: Vec<Lane>,
    /// The most recent faults.
    fault_spans: Vec<FaultSpan>,
    acknowledged: u64,
    /// Acknowledged records that reads skipped and nobody has read. Those still unread at the end are lost.
    passed_over: u64,
    /// Events other than client operations, as sentences, newest last.
    lines: VecDeque<String>,
}

/// The event `state`: a run that began or ended.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct StateChange {
    /// `<name>/<time>`.
    run: String,
    status: RunStatus,
    verdict: Option<String>,
}

/// What has been read from a growing history so far.
#[derive(Debug)]
pub(crate) struct Tail {
    follower: Follower,
    seen: Seen,
}

/// What is reported about a run besides its verdict.
#[derive(Debug, Default)]
struct Seen {
    phase: String,
    time_ns: i64,
    /// When the time limit began to run, while it does.
    under_way_ms: Option<i64>,
    operations: u64,
    ok: u64,
    fail: u64,
    info: u64,
    faults: u64,
    leaders: BTreeMap<String, Option<i32>>,
    seconds: BTreeMap<i64, u64>,
    lines: VecDeque<String>,
    lanes: Lanes,
}

impl Tail {
    /// Nothing read yet.
    pub(crate) fn of(dir: &RunDir) -> Tail {
        Tail {
            follower: Follower::new(&dir.history_path()),
            seen: Seen { phase: "forming".into(), ..Seen::default() },
        }
    }

    /// Reads what was appended; returns whether all was read.
    pub(crate) fn look(&mut self) -> io::Result<bool> {
        let seen = &mut self.seen;
        self.follower.look(|event| seen.event(event))
    }

    /// The anomaly and the sentence of the first violation, if there is one.
    pub(crate) fn first_violation(&self) -> Option<(&'static str, &str)> {
        let first = self.follower.live()?.violations().first()?;
        Some((first.anomaly, &first.sentence))
    }

    /// The event `progress`. Before the end nothing is *valid*: only what no later event can undo is reported early.
    pub(crate) fn progress(&self, run: &str) -> Progress {
        let seen = &self.seen;
        let live = self.follower.live();
        let early = |v: &LiveViolation| EarlyViolation {
            anomaly: v.anomaly,
            operation: v.event,
            sentence: v.sentence.clone(),
        };
        let violations: Vec<EarlyViolation> = live
            .map_or(&[][..], |live| live.violations())
            .iter()
            .take(VIOLATIONS_TOLD)
            .map(early)
            .collect();
        let verdict = if violations.is_empty() { Verdict::Unknown } else { Verdict::Invalid };
        let status = live.map(perjury_checker::Live::status).unwrap_or_default();
        let (nodes, fault_spans) = seen.lanes.sorted();
        Progress {
            run: run.to_owned(),
            phase: seen.phase.clone(),
            elapsed_ms: seen.now_ms(),
            left_ms: seen
                .under_way_ms
                .zip(self.follower.time_limit_ms())
                .map(|(since, limit)| (limit - (seen.now_ms() - since)).max(0)),
            operations: seen.operations,
            ok: seen.ok,
            fail: seen.fail,
            info: seen.info,
            ops_per_s: seen.rate(),
            faults: seen.faults,
            leaders: seen.leaders.clone(),
            verdict,
            violations,
            violations_total: status.violations,
            first_violation_ms: self.follower.first_violation_ns().map(|ns| ns / 1_000_000),
            nodes,
            fault_spans,
            acknowledged: status.acknowledged,
            passed_over: status.passed_over,
            lines: seen.lines.clone(),
        }
    }
}

impl Seen {
    fn event(&mut self, event: &Event) {
        self.time_ns = self.time_ns.max(event.time.unwrap_or(0));
        if !matches!(event.process, Some(Process::Client(_))) {
            self.note(event);
            return;
        }
        match event.kind {
            Kind::Invoke => {
                self.operations += 1;
                return;
            }
            Kind::Ok => self.ok += 1,
            Kind::Fail => self.fail += 1,
            Kind::Info => self.info += 1,
        }
        let second = self.time_ns / 1_000_000_000;
        *self.seconds.entry(second).or_default() += 1;
        self.seconds = self.seconds.split_off(&(second - RATE_SECONDS - 1));
    }

    /// What the nemesis did or the cluster was seen to do.
    fn note(&mut self, event: &Event) {
        match event.note() {
            Some(Note::Run(RunNote::Phase { phase, .. })) => {
                self.phase = phase.as_str().to_owned();
                self.under_way_ms = (phase == RunPhase::UnderWay).then(|| self.now_ms());
                self.add_event(
                    match phase {
                        RunPhase::Main => "The clients start.",
                        RunPhase::UnderWay => "The clients are writing and reading.",
                        RunPhase::Recovery => "Waiting until every partition accepts writes.",
                        RunPhase::Final => "Reading everything back.",
                        RunPhase::Done => "The recording is complete.",
                    }
                    .into(),
                );
            }
            Some(Note::Fault(fault)) => {
                self.faults += u64::from(fault.phase == FaultPhase::Injected);
                let nodes = fault.nodes.unwrap_or_default();
                let brokers =
                    Vec::from_iter(nodes.iter().map(|node| format!(" broker {node}"))).join(",");
                match fault.phase {
                    FaultPhase::Injected => {
                        self.lanes.struck(fault.fault, &fault.f, nodes, self.now_ms());
                        self.add_event(format!(
                            "The fault {} hit{}.",
                            fault.f,
                            if brokers.is_empty() { " no broker" } else { &brokers }
                        ));
                    }
                    FaultPhase::Healed => {
                        self.lanes.healed(fault.fault, self.now_ms());
                        self.add_event(format!("The fault {} has ended.", fault.f));
                    }
                    FaultPhase::Inject | FaultPhase::Heal => {}
                }
            }
            Some(Note::Cluster(ClusterNote { node, seen, .. })) => self.seen(node, seen),
            _ => {}
        }
    }

    fn seen(&mut self, node: Option<i32>, seen: Observation) {
        match (seen, node) {
            (Observation::Leader(change), _) => {
                let leader = change.to.map_or("nobody".into(), |node| format!("broker {node}"));
                self.add_event(format!("{} is led by {leader}.", change.key()));
                let before = self.leaders.insert(change.key(), change.to).flatten();
                self.lanes.led(before, change.to, self.now_ms());
            }
            (Observation::Formation { ms }, _) => {
                self.add_event(format!("The cluster was ready after {ms} ms."))
            }
            (Observation::NodeUp {}, Some(node)) => self.node(node, NodeState::Up),
            (Observation::NodeDown { .. }, Some(node)) => self.node(node, NodeState::Down),
            (Observation::NodeSilent { .. }, Some(node)) => {
                self.node(node, NodeState::Silent);
            }
            _ => {}
        }
    }

    fn node(&mut self, node: i32, state: NodeState) {
        self.lanes.state(node, self.now_ms(), state);
        let what = match state {
            NodeState::Down => "is down",
            NodeState::Silent => "does not answer",
            _ => "answers",
        };
        self.add_event(format!("Broker {node} {what}."));
    }

    fn now_ms(&self) -> i64 {
        self.time_ns / 1_000_000
    }

    fn add_event(&mut self, what: String) {
        #[expect(clippy::cast_precision_loss, reason = "shown with one digit")]
        let seconds = self.time_ns as f64 / 1e9;
        if self.lines.len() == LINES_KEPT {
            self.lines.pop_front();
        }
        self.lines.push_back(format!("{seconds:.1} s: {what}"));
    }

    fn rate(&self) -> f64 {
        let now = self.time_ns / 1_000_000_000;
        // The current second is incomplete.
        let done: u64 = self.seconds.range(now - RATE_SECONDS..now).map(|(_, n)| *n).sum();
        #[expect(clippy::cast_precision_loss, reason = "a rate of a few seconds is far below 2^53")]
        let rate = done as f64 / RATE_SECONDS.min(now.max(1)) as f64;
        (rate * 10.0).round() / 10.0
    }
}

/// The event `state` of a run, and whether it is over.
pub(crate) fn state_of(store: &Store, dir: &RunDir) -> (StateChange, bool) {
    match store.load(dir.id()) {
        Ok(run) => {
            let s = run.summary;
            let over = s.status != RunStatus::Running;
            (StateChange { run: s.id, status: s.status, verdict: s.verdict }, over)
        }
        Err(_) => {
            let run = dir.id().to_string();
            (StateChange { run, status: RunStatus::Unreadable, verdict: None }, true)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::fs::File;
    use std::io::Write;

    #[test]
    fn a_history_is_followed_as_it_grows() {
        let root = tempfile::tempdir().unwrap();
        let store = Store::open(root.path()).unwrap();
        let dir = store.create_run("a", chrono::Utc::now()).unwrap();
        let mut tail = Tail::of(&dir);
        assert!(tail.look().unwrap());
        let mut file = File::create(dir.history_path()).unwrap();
        write!(file, "{{\"perjury\":\"history\",\"format\":\"1.0\"}}\n{{\"index\":0,\"time\":2000000000,\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"phase\",\"value\":{{\"phase\":\"main\"}}}}\n").unwrap();
        writeln!(file, "{{\"index\":1,\"time\":2000000001,\"process\":3,\"type\":\"invoke\",\"f\":\"send\",\"value\":[]}}").unwrap();
        write!(file, "{{\"index\":2,\"time\":2000000009,\"process\":3,\"type\":\"o").unwrap();
        assert!(tail.look().unwrap());
        let seen = &tail.seen;
        assert_eq!((seen.operations, seen.ok, seen.phase.as_str()), (1, 0, "main"));
        writeln!(file, "k\",\"f\":\"send\",\"value\":[]}}").unwrap();
        let leader = json!({"index": 3, "time": 3_000_000_000i64, "process": "cluster", "type": "info", "f": "leader",
                            "value": {"topic": "t", "partition": 0, "to": 2}});
        writeln!(file, "{leader}").unwrap();
        assert!(tail.look().unwrap());
        let progress = tail.progress("a/t");
        assert_eq!((progress.ok, &progress.leaders["t-0"], progress.nodes.len()), (1, &Some(2), 1));
        assert_eq!((progress.elapsed_ms, progress.lines.len()), (3000, 2));
        assert_eq!(progress.verdict, Verdict::Unknown);
        for (index, value) in [(4, 1), (5, 2)] {
            writeln!(file, "{{\"index\":{index},\"time\":4000000000,\"process\":{index},\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"t-0\",[7,{value}]]]}}").unwrap();
        }
        assert!(tail.look().unwrap());
        let progress = tail.progress("a/t");
        assert_eq!((progress.verdict, progress.violations_total), (Verdict::Invalid, 1));
        let violation = &progress.violations[0];
        assert_eq!((violation.anomaly, violation.operation), ("inconsistent-offsets", 5));
        assert_eq!(progress.first_violation_ms, Some(4_000));
    }
}
