use super::*;
use crate::net::{BlockedPath, Member};
use crate::node::NodeId;
use std::collections::BTreeSet;

fn nodes(count: i32) -> Vec<NodeId> {
    (1..=count).map(NodeId).collect()
}

fn pairs(
    paths: fn(&Sides) -> BTreeSet<BlockedPath>,
    victims: &[i32],
    count: i32,
) -> Vec<(i32, i32)> {
    let victims: Vec<_> = victims.iter().copied().map(NodeId).collect();
    let number = |member| match member {
        Member::Node(node) => node.0,
        Member::Clients => 0,
    };
    paths(&Sides::new(&victims, nodes(count)))
        .into_iter()
        .map(|cut| (number(cut.from), number(cut.to)))
        .collect()
}

#[test]
fn each_split_cuts_what_its_name_says() {
    assert_eq!(pairs(partition::blocked_paths, &[2], 3), [(1, 2), (2, 1), (2, 3), (3, 2)]);
    assert_eq!(pairs(one_way_in::blocked_paths, &[2], 3), [(1, 2), (3, 2)]);
    assert_eq!(pairs(one_way_out::blocked_paths, &[2], 3), [(2, 1), (2, 3)]);
    assert_eq!(pairs(isolate::blocked_paths, &[1], 2), [(1, 2), (1, 0), (2, 1), (0, 1)]);
    assert_eq!(pairs(halves::blocked_paths, &[3], 3), pairs(partition::blocked_paths, &[3], 3));
    assert_eq!(pairs(halves::blocked_paths, &[5], 5), pairs(partition::blocked_paths, &[5, 1], 5));
    assert_eq!(pairs(ring::blocked_paths, &[1], 3), [(1, 2), (2, 3), (3, 1)]);
}

#[test]
fn in_a_ring_everybody_hears_a_majority_and_no_two_the_same() {
    for count in 3..8 {
        let all = nodes(count);
        let cut = ring::blocked_paths(&Sides::new(&all[..1], all.clone()));
        let heard: BTreeSet<Vec<NodeId>> = all
            .iter()
            .map(|to| {
                all.iter()
                    .copied()
                    .filter(|from| cut.is_disjoint(&BlockedPath::one_way(&[*from], &[*to])))
                    .collect()
            })
            .collect();
        assert_eq!(heard.len(), all.len());
        assert!(heard.iter().all(|peers| peers.len() == all.len() / 2 + 1));
    }
}

#[test]
fn a_partition_of_all_nodes_cuts_nothing() {
    assert_eq!(pairs(partition::blocked_paths, &[1, 2, 3], 3), []);
}

#[test]
fn some_faults_choose_their_victims_themselves() {
    assert_eq!(Target::Follower.of(FaultType::KillAll), Target::All);
    assert_eq!(Target::Follower.of(FaultType::StoreShortRead), Target::All);
    assert_eq!(Target::All.of(FaultType::IsolateLeader), Target::Leader);
    assert_eq!(Target::Follower.of(FaultType::Pause), Target::Follower);
}

#[test]
fn every_kind_that_can_be_injected_is_registered_once() {
    let mut registered = Vec::from_iter(FAULTS.iter().map(|fault| fault.describe().kind));
    registered.sort();
    assert_eq!(registered, Vec::from_iter(BTreeSet::from_iter(FaultType::injectable())));
}

#[test]
fn the_settings_that_faults_read_exist() {
    for key in FAULTS.iter().flat_map(|fault| fault.describe().settings) {
        let read = serde_json::from_value::<FaultSettings>(serde_json::json!({ *key: [] }));
        assert!(read.unwrap_err().to_string().starts_with("invalid type"), "{key}");
    }
}
