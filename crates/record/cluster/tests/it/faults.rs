//! Faults on real processes, and what their witnesses saw.

use crate::support::{LONG, Rig, eventually};
use perjury_cluster::probe::{KafkaProbe, MetadataProbe, NewTopic, ProbeError};
use perjury_cluster::{
    Cluster, ClusterMetadata, ClusterOptions, Driver, DriverError, FaultType, FaultWitness,
    LocalProcesses, NodeId, Observation, PortState, ProcessIdentity, ProcessSpec, RunContext,
    Target, TopicError, undo,
};
use perjury_history::note::LeaderChange;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

async fn inject(rig: &Rig, fault: FaultType, node: i32) -> FaultWitness {
    let mut results = rig.cluster.inject(fault, &[NodeId(node)]).await;
    results.remove(0).1.unwrap()
}

async fn formed(args: &[&str]) -> Rig {
    let rig = Rig::new(args);
    let formation = rig.cluster.form(LONG).await.unwrap();
    assert_eq!(formation.attempts, 1, "no port of its own choice is taken");
    rig
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kill_and_the_start_after_it_are_witnessed() {
    let mut rig = formed(&[]).await;
    let old = rig.process(2);
    let killed = inject(&rig, FaultType::Kill, 2).await;
    assert!(killed.witnessed, "{}", killed.why);
    assert_eq!(killed.before, Some(old));
    assert!(killed.gone_ns >= killed.signal_ns && killed.signal_ns >= Some(killed.asked_ns));
    assert_eq!(killed.exit.unwrap().signal, Some(9));
    assert_eq!(killed.port.as_ref().unwrap().state, PortState::Refused);
    let peers: Vec<_> = killed.peers.iter().map(|view| view.peer.0).collect();
    assert_eq!(peers, [1, 3]);
    assert!(killed.peers.iter().all(|view| view.lists_node == Some(true)));
    let down = rig.event(|e| matches!(e.seen, Observation::NodeDown { .. })).await;
    assert_eq!(down.node, Some(2));

    let again = rig.cluster.inject(FaultType::Kill, &[NodeId(2)]).await;
    assert!(matches!(again[0].1, Err(DriverError::NotRunning(NodeId(2)))));
    let started = inject(&rig, FaultType::Start, 2).await;
    assert!(started.witnessed, "{}", started.why);
    assert_eq!(started.before, Some(old));
    assert_ne!(started.after, Some(old));
    assert_eq!(started.port.as_ref().unwrap().answered, Some(true));
    let twice = rig.cluster.inject(FaultType::Start, &[NodeId(2)]).await;
    assert!(matches!(twice[0].1, Err(DriverError::AlreadyRunning { .. })));
    let text = serde_json::to_string(&killed).unwrap();
    assert_eq!(serde_json::from_str::<FaultWitness>(&text).unwrap(), killed);
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_node_stands_still_until_it_is_resumed() {
    let rig = formed(&[]).await;
    let process = rig.process(1);
    let paused = inject(&rig, FaultType::Pause, 1).await;
    assert!(paused.witnessed, "{}", paused.why);
    assert_eq!((paused.before, paused.after), (Some(process), Some(process)));
    assert_eq!(paused.state_after, Some('T'));
    assert_eq!(paused.port.as_ref().unwrap().answered, Some(false));
    assert!(process.is_stopped());
    let journal = rig.dir.path().join("run").join(undo::FILE_NAME);
    let open = undo::pending(&journal).unwrap();
    assert_eq!(
        open.iter().filter(|e| matches!(e.action, undo::UndoAction::Stopped { .. })).count(),
        1
    );

    let resumed = inject(&rig, FaultType::Resume, 1).await;
    assert!(resumed.witnessed, "{}", resumed.why);
    assert_eq!(resumed.port.as_ref().unwrap().answered, Some(true));
    assert!(!inject(&rig, FaultType::Resume, 1).await.witnessed, "it was not paused");
    let open = undo::pending(&journal).unwrap();
    assert!(
        open.iter().all(|e| matches!(e.action, undo::UndoAction::Started { .. }))
            && open.len() == 3
    );
    rig.cluster.shutdown().await;
    assert_eq!(undo::pending(&journal).unwrap(), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restart_gives_a_new_process_on_the_same_port() {
    let mut rig = formed(&[]).await;
    for _ in 0..3 {
        rig.event(|e| matches!(e.seen, Observation::NodeUp {})).await;
    }
    let (old, address) = (rig.process(3), rig.driver.address(NodeId(3)));
    let restarted = inject(&rig, FaultType::Restart, 3).await;
    assert!(restarted.witnessed, "{}", restarted.why);
    assert_eq!(restarted.before, Some(old));
    assert_eq!(restarted.after, Some(rig.process(3)));
    assert_eq!(restarted.port.unwrap().address, address.unwrap());
    assert!(!old.is_alive());
    // However quickly it restarts, the watch notices that it was down.
    rig.event(|e| matches!(e.seen, Observation::NodeDown { .. })).await;
    let up = rig.event(|e| matches!(e.seen, Observation::NodeUp {})).await;
    assert_eq!(up.node, Some(3));
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_ignores_sigterm_is_killed_and_all_can_be_hit_at_once() {
    let rig = formed(&["--ignore-term"]).await;
    let stopped = inject(&rig, FaultType::Stop, 1).await;
    assert!(!stopped.witnessed && stopped.why.contains("became a kill"), "{}", stopped.why);
    assert_eq!(stopped.exit.unwrap().signal, Some(9));
    inject(&rig, FaultType::Start, 1).await;
    let all = rig.cluster.resolve(Target::All, ("t", 0), 0).unwrap();
    let results = rig.cluster.inject(FaultType::Kill, &all).await;
    assert_eq!(results.iter().map(|(node, _)| *node).collect::<Vec<_>>(), all);
    for (node, witness) in results {
        assert!(witness.unwrap().witnessed, "{node}");
    }
    rig.cluster.shutdown().await;
}

/// A node whose shell ends on SIGTERM, and whose server handles the signal with `on_term`. The server's pid is in the file `server`.
async fn behind_a_shell(on_term: &str, patience: Duration) -> (tempfile::TempDir, LocalProcesses) {
    let dir = tempfile::tempdir().unwrap();
    let mut context = RunContext::new(dir.path().join("run"), std::time::Instant::now());
    context.stop_timeout = patience;
    let server = format!(
        "trap '{on_term}' TERM; echo $$ >pid; mv pid server; for _ in $(seq 900); do sleep 0.1; done"
    );
    std::fs::write(dir.path().join("server.sh"), server).unwrap();
    let spec = ProcessSpec {
        program: "sh".into(),
        args: vec!["-c".into(), "sh server.sh; true".into()],
        env: BTreeMap::new(),
        current_dir: Some(dir.path().to_owned()),
    };
    let nodes = LocalProcesses::new(context, [NodeId(1)]);
    nodes.arm().await.unwrap();
    nodes.control(FaultType::Start, NodeId(1), Some(&spec)).await.unwrap();
    eventually("the server runs", || dir.path().join("server").exists()).await;
    (dir, nodes)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_waits_for_the_server_behind_a_shell() {
    let (dir, nodes) = behind_a_shell("sleep 0.5; touch flushed; exit", LONG).await;
    let stopped = nodes.control(FaultType::Stop, NodeId(1), None).await.unwrap();
    assert!(stopped.witnessed && dir.path().join("flushed").exists(), "{}", stopped.why);
    nodes.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_that_has_to_kill_the_server_behind_a_shell_says_so() {
    let (dir, nodes) = behind_a_shell("", Duration::from_millis(200)).await;
    let pid = std::fs::read_to_string(dir.path().join("server")).unwrap();
    let server = ProcessIdentity::of(pid.trim().parse().unwrap()).unwrap();
    let stopped = nodes.control(FaultType::Stop, NodeId(1), None).await.unwrap();
    assert!(!stopped.witnessed && stopped.why.contains("became a kill"), "{}", stopped.why);
    assert!(!server.is_alive());
    nodes.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_election_after_the_kill_of_a_leader_is_measured() {
    let mut rig = Rig::new(&[]);
    rig.cluster.form(LONG).await.unwrap();
    rig.play(1, 1, 4, &[1, 2, 3]);
    let seen = rig.event(|e| matches!(e.seen, Observation::Leader(_))).await;
    assert!(matches!(seen.seen, Observation::Leader(LeaderChange { epoch: Some(4), .. })));
    let victims = rig.cluster.resolve(Target::Leader, ("t", 0), 0).unwrap();
    assert_eq!(victims, [NodeId(1)]);
    let witness = inject(&rig, FaultType::Kill, 1).await;
    assert!(witness.peers.iter().all(|view| view.leads == Some(1)), "{witness:?}");

    rig.play(2, 3, 5, &[2, 3]);
    let event = rig.event(|e| matches!(e.seen, Observation::Election(_))).await;
    let Observation::Election(election) = event.seen else { unreachable!() };
    assert_eq!((election.from, election.to, election.epoch), (Some(1), Some(3), Some(5)));
    assert_eq!(election.fault_ns, witness.signal_ns);
    let took_ns = election.elected_ns.unwrap() - election.fault_ns.unwrap();
    assert_eq!(election.ms, took_ns / 1_000_000);
    assert_eq!(rig.cluster.resolve(Target::Leader, ("t", 0), 0).unwrap(), [NodeId(3)]);
    rig.event(|e| matches!(e.seen, Observation::Controller { to: Some(2), .. })).await;
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_ends_by_itself_is_reported_with_its_exit() {
    let mut rig = formed(&[]).await;
    let victim = rig.process(3);
    perjury_cluster::send(victim, perjury_cluster::ProcessSignal::Terminate).unwrap();
    let down = rig.event(|e| matches!(e.seen, Observation::NodeDown { .. })).await;
    let Observation::NodeDown { process, exit } = down.seen else { unreachable!() };
    assert_eq!((down.node, process), (Some(3), Some(victim.into())));
    assert_eq!(exit.unwrap().signal, Some(15));
    assert_eq!(rig.driver.exit_of(NodeId(3)), exit);
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn output_goes_to_files_and_warnings_become_events() {
    let mut rig = formed(&[]).await;
    let warning = rig.event(|e| matches!(e.seen, Observation::Log { .. })).await;
    assert!(warning.node.is_some());
    let dir = rig.dir.path().join("run/nodes/2");
    let out = std::fs::read_to_string(dir.join("stdout.log")).unwrap();
    assert!(out.trim_end().ends_with("Z INFO node 2 starts"), "{out}");
    let err = std::fs::read_to_string(dir.join("stderr.log")).unwrap();
    assert!(err.trim_end().ends_with("Z WARN node 2 listens"), "{err}");
    let tail = rig.driver.log_tail(NodeId(2), 5);
    assert_eq!(tail.len(), 2, "{tail:?}");
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_are_created_and_confirmed_by_every_node() {
    let rig = formed(&[]).await;
    let topic = |partitions| NewTopic {
        name: "orders".into(),
        partitions,
        replication_factor: 3,
        configs: BTreeMap::from([("min.insync.replicas".to_owned(), "2".to_owned())]),
    };
    rig.cluster.create_topic(&topic(4), LONG).await.unwrap();
    let again = rig.cluster.create_topic(&topic(4), LONG).await.unwrap_err();
    assert!(matches!(again, TopicError::Create { .. }), "{again}");
    assert!(again.to_string().contains("36"), "{again}");
    eventually("the watch sees the topic", || rig.cluster.metadata().partitions.len() == 4).await;
    rig.cluster.shutdown().await;
}

/// Its first request for a topic times out, and takes effect just before the second.
struct Slow {
    probe: KafkaProbe,
    has_asked: AtomicBool,
}

#[async_trait::async_trait]
impl MetadataProbe for Slow {
    async fn metadata(&self, address: &str) -> Result<ClusterMetadata, ProbeError> {
        self.probe.metadata(address).await
    }

    async fn create_topic(
        &self,
        address: &str,
        topic: &NewTopic,
        limit: Duration,
    ) -> Result<(), ProbeError> {
        if !self.has_asked.swap(true, Ordering::Relaxed) {
            return Err(ProbeError::Timeout { address: address.into(), what: "CreateTopics" });
        }
        self.probe.create_topic(address, topic, limit).await.unwrap();
        self.probe.create_topic(address, topic, limit).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_a_timed_out_request_has_created_is_no_error() {
    let rig = formed(&[]).await;
    let probe = Arc::new(Slow { probe: KafkaProbe::new(LONG), has_asked: false.into() });
    let slow =
        Cluster::new(rig.driver.clone(), ClusterOptions { probe, ..ClusterOptions::default() });
    let topic = NewTopic {
        name: "orders".into(),
        partitions: 2,
        replication_factor: 3,
        configs: BTreeMap::new(),
    };
    slow.create_topic(&topic, LONG).await.unwrap();
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_description_has_every_nodes_configuration_and_no_environment() {
    let rig = Rig::with(|options, _| {
        options.env.insert("SECRET".into(), "hidden-value".into());
        options.bugs = vec!["forget-unsynced".into()];
        options.settings.insert("segment_bytes".into(), serde_json::json!(4096));
    });
    rig.driver.prepare().await.unwrap();
    let description = rig.driver.describe();
    assert_eq!(description["nodes"].as_array().unwrap().len(), 3);
    let config = &description["nodes"][1]["config"];
    assert_eq!(config["node_id"], 2);
    assert_eq!(config["peers"].as_array().unwrap().len(), 3);
    assert_eq!(config["bugs"][0], "forget-unsynced");
    assert_eq!(config["segment_bytes"], 4096);
    assert_eq!(config["exit_on_stdin_eof"], true);
    let file = rig.dir.path().join("run/nodes/2/config.json");
    let written: serde_json::Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    assert_eq!(&written, config);
    assert!(!description.to_string().contains("hidden-value"));
    let servers = rig.driver.bootstrap_servers();
    assert_eq!(servers.split(',').count(), 3, "{servers}");
    rig.cluster.shutdown().await;
}
