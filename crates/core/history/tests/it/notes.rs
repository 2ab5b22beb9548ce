//! Rows of the nemesis and of the cluster: written rows are read back, and rows of other recorders are left alone.

use perjury_history::note::{ClusterNote, FaultPhase, FinalReads, Observation, RunNote};
use perjury_history::{Event, F, Kind, Note, Payload, Process};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

fn read(process: impl Into<Option<Process>>, f: &str, value: Value) -> Option<Note> {
    let event = Event {
        index: 0,
        time: Some(0),
        process: process.into(),
        kind: Kind::Info,
        f: F::parse(f),
        value: if value.is_null() { Payload::None } else { Payload::Json(value) },
        error: None,
        ext: Map::new(),
    };
    event.note()
}

/// The row is read, and written again as it was.
fn same(process: Process, f: &str, value: Value) -> Note {
    let note = read(process, f, value.clone()).unwrap_or_else(|| panic!("{f}: {value}"));
    let (who, name, written) = note.clone().into_row();
    assert_eq!((who, &*name, written.to_string()), (process, f, value.to_string()));
    note
}

#[test]
fn rows_are_written_as_they_were_read() {
    let killed = json!({
        "fault": 3, "phase": "injected", "target": "leader", "nodes": [2], "key": "t-0", "witnessed": true,
        "witness": {"why": "node 2: it is gone", "nodes": [{"node": 2, "witnessed": true}]},
    });
    let note = same(Process::Nemesis, "kill", killed);
    let Note::Fault(fault) = note else { panic!("{note:?}") };
    assert_eq!(
        (&*fault.f, fault.phase, fault.nodes),
        ("kill", FaultPhase::Injected, Some(vec![2]))
    );
    let nemesis = [
        ("phase", json!({"phase": "under-way", "threads_answered": 4})),
        ("final-reads", json!({"phase": "begin"})),
        (
            "final-reads",
            json!({"phase": "end", "completed": true, "targets": {"t-0": 5}, "reached": {"t-0": 5}}),
        ),
        ("recorder-error", json!({"message": "the disk is full"})),
        ("interrupted", json!({"reason": "a signal"})),
        ("fail-fast", json!({"anomaly": "lost-write", "event": 9})),
        ("goals", json!({"formation_ms": 10_000, "election_ms": 2_000})),
    ];
    for (f, value) in nemesis {
        assert!(matches!(same(Process::Nemesis, f, value), Note::Run(_)), "{f}");
    }
    let cluster = [
        ("configuration", json!({"driver": "kafka", "nodes": []})),
        ("node-up", json!({"at": 5, "node": 1})),
        (
            "node-down",
            json!({"process": {"pid": 7, "start_ticks": 99}, "exit": {"code": 1, "signal": null, "at_ns": 4}, "at": 5, "node": 1}),
        ),
        ("formation", json!({"ms": 2_000, "at": 5})),
        (
            "leader",
            json!({"topic": "t", "partition": 0, "from": null, "to": 2, "epoch": 1, "at": 5, "node": 2}),
        ),
        ("log", json!({"level": "warn", "stream": "stdout", "line": "WARN", "at": 5, "node": 1})),
        ("raft-leader", json!({"partition_leader": 3, "node": 1})),
        ("recovery", json!({"timeouts_ms": 9, "stalls": [], "is_blocked": false})),
        ("remote-offsets", json!({"offsets": {"t-0": {"start": 0, "end": 4}}})),
        ("topic-lost", json!({"topic": "t", "how": "new-topic-id"})),
    ];
    for (f, value) in cluster {
        assert!(matches!(same(Process::Cluster, f, value), Note::Cluster(_)), "{f}");
    }
}

#[test]
fn what_a_row_lacks_is_absent() {
    let fault =
        read(Process::Nemesis, "kill", json!({"fault": 0, "phase": "healed", "nodes": "n1"}));
    let Some(Note::Fault(fault)) = fault else { panic!("{fault:?}") };
    assert_eq!((fault.nodes, fault.target, fault.witnessed), (None, None, None));
    let end = read(Process::Nemesis, "final-reads", json!({"phase": "end"}));
    let nothing = BTreeMap::new;
    let (targets, reached) = (nothing(), nothing());
    let end_of_all = FinalReads::End {
        completed: false,
        targets,
        reached,
        beginnings: BTreeMap::new(),
        reason: None,
    };
    assert_eq!(end, Some(end_of_all.into()));
    let leader = json!({"topic": "t", "partition": 0, "to": 2});
    let leader = read(Process::Cluster, "leader", leader);
    let Some(Note::Cluster(ClusterNote { at: None, node: None, seen })) = leader else {
        panic!("{leader:?}")
    };
    assert!(
        matches!(seen, Observation::Leader(change) if change.key() == "t-0" && change.to == Some(2))
    );
    // A node is down even if the row uses other words for it.
    let down = read(Process::Cluster, "node-down", json!({"exit": "killed", "node": 1}));
    let seen = Observation::NodeDown { process: None, exit: None };
    assert_eq!(down, Some(ClusterNote { at: None, node: Some(1), seen }.into()));
    // A history counts as incomplete even without a reason.
    let cut = Some(RunNote::Interrupted { reason: None }.into());
    assert_eq!(read(Process::Nemesis, "interrupted", Value::Null), cut);
    assert_eq!(read(Process::Nemesis, "interrupted", json!("a signal")), cut);
}

#[test]
fn rows_of_other_tools_are_no_notes() {
    let rows = [
        (Process::Nemesis, "start-partition", json!("Cut off n1")),
        (Process::Nemesis, "kill", json!({"n1": ":killed"})),
        (Process::Nemesis, "phase", json!({"phase": "warm-up"})),
        (Process::Nemesis, "leader", json!({"topic": "t", "partition": 0, "to": 2})),
        (Process::Cluster, "leader", json!("n1")),
        (Process::Cluster, "weather", json!({"at": 5})),
        (Process::Client(0), "phase", json!({"phase": "main"})),
    ];
    for (process, f, value) in rows {
        assert_eq!(read(process, f, value), None, "{f}");
    }
    assert_eq!(read(None, "phase", json!({"phase": "main"})), None);
}
