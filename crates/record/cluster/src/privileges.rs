//! Which faults this machine lets this user inject, found by trying.

use crate::driver::Driver;
use crate::environment::{Disk, library};
use crate::fault::{FaultDomain, FaultType};
use crate::faults::{Needs, describe};
use crate::net::{BlockedPath, Member, Namespaces};
use crate::node::NodeId;
use crate::placement::{NodeCapabilities, Placement};
use crate::scratch::Scratch;
use crate::tool;
use nix::unistd::geteuid;
use perjury_platform::require_linux;
use std::collections::BTreeSet;
use std::io;

/// The size of the disk that is tried, in MiB.
const TRIAL_MIB: u32 = 16;

/// For each fault that breaks something, whether this user can inject it on this machine, and if
/// not, why, with what to do about it. Namespaces, rules, buckets and disks are tried and removed
/// again. Blocks for about half a second.
#[must_use]
pub fn privileges(nodes: NodeCapabilities) -> Vec<(FaultType, Result<(), String>)> {
    let machine = Machine::tried(nodes);
    FaultType::BREAKING.iter().copied().map(|fault| (fault, machine.allows(fault))).collect()
}

/// Whether each fault can be injected with the placement that suits it best. Nodes that bypass the proxy can be
/// partitioned only by namespaces.
#[must_use]
pub fn privileges_anywhere(nodes: NodeCapabilities) -> Vec<(FaultType, Result<(), String>)> {
    let machine = Machine::tried(nodes);
    let judged = |fault| {
        (fault, nodes.allow(fault).and_then(|()| machine.allows_nodes(fault, nodes.peer_links)))
    };
    let of_store = FaultType::OF_STORES.iter().filter(|_| nodes.has_store);
    FaultType::BREAKING.iter().chain(of_store).copied().map(judged).collect()
}

/// Whether each fault can be injected into the cluster of this driver, if its nodes are placed for it.
pub async fn possible_faults(driver: &dyn Driver) -> Vec<(FaultType, Result<(), String>)> {
    if let Some(nodes) = driver.local_nodes() {
        // Each is tried out, so this blocks for a moment.
        let tried = tokio::task::spawn_blocking(move || privileges_anywhere(nodes));
        return tried.await.unwrap_or_default();
    }
    external_faults(|fault| driver.supports(fault))
}

/// The same for nodes that run elsewhere, given what can be done to those.
pub fn external_faults(
    supports: impl Fn(FaultType) -> Result<(), String>,
) -> Vec<(FaultType, Result<(), String>)> {
    let of_nodes = [
        FaultType::Kill,
        FaultType::Stop,
        FaultType::Pause,
        FaultType::Restart,
        FaultType::Isolate,
    ];
    let of_nodes = of_nodes.into_iter().map(|fault| (fault, supports(fault)));
    // The proxy needs nothing of the cluster or of this machine.
    let of_proxy =
        FaultType::BREAKING.iter().copied().filter(|fault| fault.domain() == FaultDomain::Frames);
    of_nodes.chain(of_proxy.map(|fault| (fault, Ok(())))).collect()
}

/// Whether nodes can have network namespaces of their own, with rules and limits. Blocks.
///
/// # Errors
/// The reason why not, and what to do.
pub fn namespaces() -> Result<(), String> {
    in_namespaces(&tried_network())
}

fn in_namespaces(network: &Result<Network, String>) -> Result<(), String> {
    network.clone().and_then(|network| network.loss.and(network.bucket))
}

/// A folder for a trial. It is recorded in an undo journal, like everything that is tried.
fn trial() -> Result<Scratch, String> {
    Scratch::new("trial")
        .map_err(|error| format!("cannot create a folder to test privileges in: {error}"))
}

fn tried_network() -> Result<Network, String> {
    require_linux("a network namespace").map_err(|error| error.to_string())?;
    if !geteuid().is_root() {
        return Err("network namespaces need root".to_owned());
    }
    tool::run("ip", &["-Version"], "")
        .map_err(|error| format!("{error}; install Debian's package iproute2"))?;
    tool::run("nft", &["--version"], "")
        .map_err(|error| format!("{error}; install Debian's package nftables"))?;
    let (trial, node) = (trial()?, NodeId(1));
    let said = |error: io::Error| explained(format!("cannot create a network namespace: {error}"));
    let namespaces = Namespaces::create(&[node], trial.journal()).map_err(said)?;
    let cut = BlockedPath { from: Member::Clients, to: Member::Node(node) };
    namespaces.cut(&BTreeSet::from([cut])).map_err(said)?;
    let loss = namespaces.lose(&[node], 50).map_err(said);
    let bucket = namespaces.shape(&[node], 1000).map_err(said);
    Ok(Network { loss, bucket })
}

fn tried_disk() -> Result<(), String> {
    require_linux("a separate disk for a node").map_err(|error| error.to_string())?;
    if !geteuid().is_root() {
        return Err("a separate disk for a node needs root".to_owned());
    }
    let missing =
        |error: io::Error, package: &str| format!("{error}; install Debian's package {package}");
    tool::run("mkfs.ext4", &["-V"], "").map_err(|error| missing(error, "e2fsprogs"))?;
    tool::run("fsfreeze", &["--version"], "").map_err(|e| missing(e, "util-linux"))?;
    let trial = trial()?;
    let disk = Disk::create(NodeId(1), trial.path(), TRIAL_MIB, trial.journal());
    let disk = disk.map_err(|error| explained(format!("cannot create a disk: {error}")))?;
    disk.probe().map(drop).map_err(|error| format!("cannot create a disk: {error}"))
}

/// What trials on this machine showed.
struct Machine {
    network: Result<Network, String>,
    disk: Result<(), String>,
    clock: Result<(), String>,
}

impl Machine {
    fn tried(nodes: NodeCapabilities) -> Self {
        let clock = if nodes.own_clock { Ok(()) } else { library().map(drop) };
        Self { network: tried_network(), disk: tried_disk(), clock }
    }

    fn allows(&self, fault: FaultType) -> Result<(), String> {
        match describe(fault).needs {
            Needs::Namespaces => self.network.clone().and_then(|network| network.loss),
            Needs::OwnDisk => self.disk.clone(),
            Needs::OwnClock => self.clock.clone(),
            // Without namespaces, the proxy splits and narrows the links that pass through it.
            _ => Ok(()),
        }
    }

    fn allows_nodes(&self, fault: FaultType, peer_links: bool) -> Result<(), String> {
        let namespaces = in_namespaces(&self.network);
        let placement = Placement::for_faults(&[fault], namespaces.is_ok());
        match (placement.supports(fault, peer_links), namespaces) {
            (Ok(()), _) => self.allows(fault),
            (Err(why), Ok(())) => Err(why),
            (Err(why), Err(reason)) => Err(format!("{why} ({reason})")),
        }
    }
}

/// What a trial of a network showed.
#[derive(Clone, Debug)]
struct Network {
    loss: Result<(), String>,
    bucket: Result<(), String>,
}

/// Explains a refusal that occurred despite root privileges.
fn explained(refusal: String) -> String {
    let denied = ["not permitted", "ermission denied"];
    if !denied.iter().any(|words| refusal.contains(words)) {
        return refusal;
    }
    format!(
        "{refusal}; root lacks capabilities here: a container needs CAP_NET_ADMIN and CAP_SYS_ADMIN"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fault_is_judged_and_a_refusal_says_why() {
        let all = privileges(NodeCapabilities::default());
        assert_eq!(all.len(), FaultType::BREAKING.len());
        for (fault, outcome) in &all {
            let possible = matches!(
                fault.domain(),
                FaultDomain::Process | FaultDomain::Files | FaultDomain::Frames
            );
            assert!(outcome.is_ok() || !possible, "{fault}");
            assert!(outcome.as_ref().err().is_none_or(|why| why.len() > 5), "{fault}");
        }
    }

    fn machine(network: Result<(), &str>) -> Machine {
        let network =
            network.map(|()| Network { loss: Ok(()), bucket: Ok(()) }).map_err(str::to_owned);
        Machine { network, disk: Ok(()), clock: Ok(()) }
    }

    #[test]
    fn nodes_that_reach_each_other_past_the_proxy_are_split_by_namespaces_alone() {
        use FaultType::{Delay, DropResponse, Isolate, Kill, OneWayIn, Partition, Ring};
        let poor = machine(Err("`nft` is missing: install nftables"));
        for fault in [Partition, Isolate, OneWayIn, Ring] {
            assert_eq!(poor.allows_nodes(fault, true), Ok(()), "{fault}");
            let why = poor.allows_nodes(fault, false).unwrap_err();
            assert!(why.contains("bypass the proxy") && why.contains("install nftables"), "{why}");
            assert_eq!(machine(Ok(())).allows_nodes(fault, false), Ok(()), "{fault}");
        }
        for fault in [Kill, Delay, DropResponse] {
            assert_eq!(poor.allows_nodes(fault, false), Ok(()), "{fault}");
        }
        let loss = poor.allows_nodes(FaultType::Loss, true).unwrap_err();
        assert!(loss.contains("install nftables"), "{loss}");
    }

    #[test]
    fn a_root_without_capabilities_is_told_which() {
        let message = explained("`ip` failed: Operation not permitted".to_owned());
        assert!(message.contains("CAP_NET_ADMIN"), "{message}");
        assert_eq!(explained("no room".to_owned()), "no room");
    }
}
