//! Faults beyond signals on real processes: witnessed when they take effect, gone when they are healed, and undone after a crash. A test
//! that lacks a privilege says so and is skipped.

use crate::support::{LONG, Rig, eventually, parent};
use perjury_cluster::privileges::privileges;
use perjury_cluster::proxy::capture::{Packet, Way};
use perjury_cluster::proxy::wire::{Listener, Message, Wire};
use perjury_cluster::proxy::{Direction, FrameAction, FrameRule};
use perjury_cluster::{
    Driver, FaultDomain, FaultSettings, FaultSpec, FaultType, KafkaProbe, MetadataProbe,
    NodeCapabilities, NodeId, Placement, ProcessIdentity, undo,
};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

const ALL: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const EMBEDDED: NodeCapabilities = NodeCapabilities::EMBEDDED;

/// Why this test may not inject a fault as root would, if it may not.
fn possible(fault: FaultType, as_root: bool) -> Result<(), String> {
    if as_root && !nix_is_root() {
        return Err(format!("{fault} in namespaces needs root"));
    }
    let judged = privileges(EMBEDDED).into_iter().find(|(other, _)| *other == fault);
    let outcome = judged.map_or(Err("it is not known".to_owned()), |(_, outcome)| outcome);
    outcome.map_err(|why| format!("{fault}: {why}"))
}

fn nix_is_root() -> bool {
    perjury_cluster::privileges::namespaces().is_ok()
}

fn rig(placement: Placement) -> Rig {
    Rig::placed(placement, |options, dir| {
        let metadata = dir.join("metadata.json").to_string_lossy().into_owned();
        options.args_prefix.extend(["--metadata".to_owned(), metadata]);
    })
}

/// Injects a fault and heals it; both must be witnessed.
async fn injected_and_healed(rig: &Rig, fault: &FaultSpec, victims: &[NodeId]) {
    for (node, outcome) in rig.cluster.apply(fault, victims).await {
        let witness = outcome.unwrap();
        assert!(witness.witnessed, "{} of node {node}: {}", fault.kind, witness.why);
    }
    for (node, outcome) in rig.cluster.heal(fault, victims).await {
        let witness = outcome.unwrap();
        assert!(witness.witnessed, "healing {} of node {node}: {}", fault.kind, witness.why);
    }
}

fn namespaces() -> Vec<String> {
    let entries = std::fs::read_dir("/run/netns").into_iter().flatten().flatten();
    let mut names: Vec<_> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

fn mounts_below(dir: &Path) -> Vec<String> {
    let table = std::fs::read_to_string("/proc/self/mounts").unwrap();
    let dir = dir.to_string_lossy().into_owned();
    table.lines().filter(|line| line.contains(&dir)).map(str::to_owned).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn splits_between_namespaces_are_seen_from_inside_and_leave_nothing() {
    if let Err(why) = possible(FaultType::Loss, true) {
        return crate::support::left_out(&why);
    }
    let rig = rig(Placement { namespaces: true, ..Placement::default() });
    rig.cluster.form(LONG).await.unwrap();
    let own: Vec<String> = ALL
        .iter()
        .map(|node| rig.driver.local().namespaces().unwrap().namespace(*node).unwrap().into())
        .collect();
    assert!(own.iter().all(|name| namespaces().contains(name)));
    use FaultType::{Halves, Isolate, OneWayIn, OneWayOut, Partition, Ring};
    for kind in [Partition, Isolate, OneWayIn, OneWayOut, Halves, Ring] {
        injected_and_healed(&rig, &kind.into(), &ALL[..1]).await;
    }
    let refused = rig.cluster.apply(&Partition.into(), &ALL).await.remove(0).1.unwrap_err();
    assert!(refused.to_string().contains("no node is left"), "{refused}");
    rig.cluster.shutdown().await;
    assert!(!own.iter().any(|name| namespaces().contains(name)));
    let journal = rig.dir.path().join("run").join(undo::FILE_NAME);
    assert_eq!(undo::pending(&journal).unwrap(), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn without_root_the_proxy_splits_nodes_and_clients() {
    let rig = rig(Placement { proxy: true, ..Placement::default() });
    rig.cluster.form(LONG).await.unwrap();
    rig.play(1, 1, 0, &[1, 2, 3]);
    let probe = KafkaProbe::new(Duration::from_secs(5));
    let address = rig.driver.address(NodeId(2)).unwrap();
    let metadata = probe.metadata(&address).await.unwrap();
    for broker in &metadata.brokers {
        let told = format!("{}:{}", broker.host, broker.port);
        assert_eq!(Some(told), rig.driver.address(broker.id), "clients are led to the links");
    }
    use FaultType::{Isolate, OneWayIn, Partition};
    for kind in [Partition, Isolate, OneWayIn] {
        injected_and_healed(&rig, &kind.into(), &ALL[1..2]).await;
    }
    assert!(rig.cluster.supports(FaultType::Loss).unwrap_err().contains("--network namespaces"));
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_proxy_delays_links_and_drops_holds_and_counts_frames() {
    let rig = rig(Placement { proxy: true, ..Placement::default() });
    rig.cluster.form(LONG).await.unwrap();
    for kind in [FaultType::Delay, FaultType::Reorder] {
        injected_and_healed(&rig, &kind.into(), &ALL[..1]).await;
    }
    // The observer requests metadata all the time: the fault hits the frames of those requests.
    let settings =
        FaultSettings { api: Some("Metadata".to_owned()), frames: 2, ..FaultSettings::default() };
    use FaultType::{DropRequest, DropResponse, DuplicateRequest, HoldRequest, HoldResponse};
    for kind in [DropRequest, DropResponse, DuplicateRequest, HoldRequest, HoldResponse] {
        let fault = FaultSpec { kind, settings: settings.clone() };
        injected_and_healed(&rig, &fault, &ALL[..1]).await;
    }
    // Nobody fetches here, so that nothing is hit and nothing is witnessed.
    let outcome = rig.cluster.apply(&FaultType::CutFetch.into(), &ALL[..1]).await.remove(0).1;
    assert!(!outcome.unwrap().witnessed);
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn held_frames_go_on_when_their_rule_goes() {
    let rig = rig(Placement { proxy: true, ..Placement::default() });
    rig.cluster.form(LONG).await.unwrap();
    let link = rig.driver.local().proxy().unwrap().of_clients(NodeId(1)).unwrap();
    let metadata = perjury_cluster::proxy::api_number("Metadata").unwrap();
    let (direction, action) = (Direction::Down, FrameAction::Hold);
    let rule = FrameRule { api: metadata, direction, action, frames: None, client: None };
    link.add_rule(rule);
    let probe = KafkaProbe::new(LONG);
    let address = link.address().to_string();
    let asked = tokio::spawn(async move { probe.metadata(&address).await });
    eventually("the answer is held", || link.counts().hit > 0).await;
    assert!(!asked.is_finished());
    link.remove_rule(rule);
    assert!(asked.await.unwrap().is_ok());
    rig.cluster.shutdown().await;
}

#[derive(Default)]
struct Captured(parking_lot::Mutex<Vec<Way>>);

impl Listener for Captured {
    fn hear(&self, _: Message) {}

    fn capture(&self, packet: Packet) {
        self.0.lock().push(packet.way);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_response_is_witnessed_only_when_its_client_gets_it() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let node = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (wire, captured) = (Arc::new(Wire::default()), Arc::new(Captured::default()));
    let id = wire.follow("test", Arc::<Captured>::downgrade(&captured));
    let proxy = perjury_cluster::proxy::Proxy::new().heard_by(wire);
    let address = proxy.client_link(NodeId(1), node.local_addr().unwrap()).unwrap();
    let link = proxy.of_clients(NodeId(1)).unwrap();
    let (direction, action) = (Direction::Down, FrameAction::Hold);
    let rule = FrameRule { api: 26, direction, action, frames: None, client: None };
    link.add_rule(rule);

    let length = u8::try_from(id.len()).unwrap();
    let request =
        [&[0, 0, 0, 10 + length, 0, 26, 0, 1, 0, 0, 0, 7, 0, length], id.as_bytes()].concat();
    let mut client = tokio::net::TcpStream::connect(address).await.unwrap();
    client.write_all(&request).await.unwrap();
    let mut stream = node.accept().await.unwrap().0;
    stream.read_exact(&mut vec![0; request.len()]).await.unwrap();
    // The second is hit only when all has been done with the first.
    client.write_all(&request).await.unwrap();
    stream.read_exact(&mut vec![0; request.len()]).await.unwrap();
    stream.write_all(&[0, 0, 0, 10, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0].repeat(2)).await.unwrap();
    eventually("both responses are held", || link.counts().hit == 2).await;
    assert_eq!(*captured.0.lock(), [Way::Request; 2]);

    link.remove_rule(rule);
    tokio::time::timeout(LONG, client.read_exact(&mut [0; 28])).await.unwrap().unwrap();
    assert_eq!(captured.0.lock()[2..], [Way::Response; 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_request_loses_its_client_at_once_and_reaches_the_node_when_its_rule_goes() {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let node = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = perjury_cluster::proxy::Proxy::new();
    let address = proxy.client_link(NodeId(1), node.local_addr().unwrap()).unwrap();
    let link = proxy.of_clients(NodeId(1)).unwrap();
    let rule = FrameRule {
        api: 26,
        direction: Direction::Up,
        action: FrameAction::Late,
        frames: None,
        client: None,
    };
    link.add_rule(rule);

    let request = [0, 0, 0, 10, 0, 26, 0, 1, 0, 0, 0, 7, 0, 0];
    let mut client = tokio::net::TcpStream::connect(address).await.unwrap();
    client.write_all(&request).await.unwrap();
    let answered = tokio::time::timeout(LONG, client.read(&mut [0])).await.unwrap().unwrap();
    assert_eq!((answered, link.counts().up_out), (0, 0));

    link.remove_rule(rule);
    let (mut stream, mut arrived) = (node.accept().await.unwrap().0, Vec::new());
    tokio::time::timeout(LONG, stream.read_to_end(&mut arrived)).await.unwrap().unwrap();
    assert_eq!(arrived, request);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_of_its_own_fills_slows_and_breaks() {
    if let Err(why) = possible(FaultType::DiskFull, true) {
        return crate::support::left_out(&why);
    }
    let rig = rig(Placement { disk_mib: Some(24), ..Placement::default() });
    rig.cluster.form(LONG).await.unwrap();
    let data = rig.driver.local().data_dir(NodeId(1));
    std::fs::write(data.join("kept"), "kept").unwrap();
    for kind in [FaultType::DiskFull, FaultType::DiskSlow, FaultType::DiskError] {
        injected_and_healed(&rig, &kind.into(), &ALL[..1]).await;
        std::fs::write(data.join("works"), "again").unwrap();
    }
    assert_eq!(std::fs::read_to_string(data.join("kept")).unwrap(), "kept");
    assert!(rig.process(1).is_alive(), "healing a broken disk starts the node again");
    rig.cluster.shutdown().await;
    assert_eq!(mounts_below(rig.dir.path()), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clock_that_a_node_does_not_go_by_is_not_believed_to_be_off() {
    let rig = rig(Placement { clock: true, ..Placement::default() });
    rig.cluster.form(LONG).await.unwrap();
    // The stand-in never looks at its clock.
    let outcome = rig.cluster.apply(&FaultType::ClockSkew.into(), &ALL[..1]).await.remove(0).1;
    let witness = outcome.unwrap();
    assert!(!witness.witnessed, "{}", witness.why);
    rig.cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_node_s_files_lose_their_tail_or_a_bit_and_the_original_is_kept() {
    let rig = rig(Placement::default());
    rig.cluster.form(LONG).await.unwrap();
    let partition = rig.driver.local().data_dir(NodeId(1)).join("t-0");
    let log = partition.join("00000000000000000000.log");
    std::fs::create_dir_all(&partition).unwrap();
    std::fs::write(&log, [7; 10 * 4096]).unwrap();
    injected_and_healed(&rig, &FaultType::LoseTail.into(), &ALL[..1]).await;
    let spared = [vec![7; 6 * 4096], vec![0; 4 * 4096]].concat();
    assert_eq!(std::fs::read(&log).unwrap(), spared);
    injected_and_healed(&rig, &FaultType::BitFlip.into(), &ALL[..1]).await;
    assert_ne!(std::fs::read(&log).unwrap(), spared);
    // Without a file there is nothing to lose, and nothing is witnessed.
    let outcome = rig.cluster.apply(&FaultType::LoseTail.into(), &ALL[1..2]).await.remove(0).1;
    assert!(!outcome.unwrap().witnessed);
    rig.cluster.shutdown().await;
}

/// Starts a parent that injects these faults at the same time and is killed with SIGKILL; replays its journal.
async fn killed_in_the_middle_of(faults: &[FaultType]) {
    let dir = tempfile::tempdir().unwrap();
    let before = namespaces();
    let names: Vec<&str> = faults.iter().map(|fault| fault.as_str()).collect();
    let names = names.join(",");
    let (mut parent, nodes) = parent(dir.path(), &names);
    parent.kill().unwrap();
    parent.wait().unwrap();
    assert_eq!(nodes.len(), 3, "{names}");
    let undone = undo::replay(&dir.path().join(undo::FILE_NAME)).unwrap();
    let failed = |undone: &undo::Undone| {
        matches!(undone.outcome, undo::UndoOutcome::Failed(_) | undo::UndoOutcome::InUse)
    };
    assert!(!undone.iter().any(failed), "{names}: {undone:?}");
    eventually("all nodes end", || !nodes.iter().any(ProcessIdentity::is_alive)).await;
    let own = |undone: &undo::Undone| match &undone.entry.action {
        undo::UndoAction::Namespace { name } => Some(name.clone()),
        _ => None,
    };
    let made: Vec<String> = undone.iter().filter_map(own).collect();
    assert!(!made.iter().any(|name| before.contains(name) || namespaces().contains(name)));
    assert_eq!(mounts_below(dir.path()), Vec::<String>::new(), "{names}");
    assert_eq!(undo::pending(&dir.path().join(undo::FILE_NAME)).unwrap(), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn after_sigkill_in_the_middle_of_each_kind_of_fault_a_replay_restores_the_machine() {
    let of = |domains: &[FaultDomain]| -> Vec<FaultType> {
        FaultType::BREAKING
            .iter()
            .copied()
            .filter(|kind| domains.contains(&kind.domain()))
            .collect()
    };
    // Faults that kill or stop a process go three at a time, one per node; the others do not interfere with each other.
    let mut groups: Vec<Vec<FaultType>> =
        of(&[FaultDomain::Process, FaultDomain::Files]).chunks(3).map(<[_]>::to_vec).collect();
    groups.extend(
        [
            &[FaultDomain::Frames][..],
            &[FaultDomain::Network],
            &[FaultDomain::Disk],
            &[FaultDomain::Clock],
        ]
        .map(of),
    );
    let covered: usize = groups.iter().map(Vec::len).sum();
    assert_eq!(covered, FaultType::BREAKING.len());
    let mut impossible = Vec::new();
    for group in groups {
        let first = group[0];
        let as_root = matches!(first.domain(), FaultDomain::Network | FaultDomain::Disk);
        match group.iter().try_for_each(|fault| possible(*fault, as_root)) {
            Ok(()) => killed_in_the_middle_of(&group).await,
            Err(why) => impossible.push(why),
        }
    }
    if !impossible.is_empty() {
        crate::support::left_out(&impossible.join("; "));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn splits_overlap_and_each_heals_its_own() {
    let rig = rig(Placement { proxy: true, ..Placement::default() });
    rig.cluster.form(LONG).await.unwrap();
    let (one, other) = (FaultType::OneWayIn.into(), FaultType::Isolate.into());
    let seen = async |healed: bool, fault: &FaultSpec, node: NodeId| {
        let done = if healed {
            rig.cluster.heal(fault, &[node]).await
        } else {
            rig.cluster.apply(fault, &[node]).await
        };
        let witness = done.into_iter().next().unwrap().1.unwrap();
        assert!(witness.witnessed, "{} of node {node}: {}", fault.kind, witness.why);
    };
    seen(false, &one, NodeId(1)).await;
    seen(false, &other, NodeId(2)).await;
    seen(true, &one, NodeId(1)).await;
    // Node 2 is still cut off from its clients.
    let probe = KafkaProbe::new(Duration::from_millis(500));
    assert!(probe.metadata(&rig.driver.address(NodeId(2)).unwrap()).await.is_err());
    seen(true, &other, NodeId(2)).await;
    assert!(probe.metadata(&rig.driver.address(NodeId(2)).unwrap()).await.is_ok());
    rig.cluster.shutdown().await;
}
