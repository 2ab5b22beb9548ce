//! Clusters that the user's own commands start and break: shell commands, or ssh to several machines.
//!
//! The nodes are described by a TOML file:
//!
//! ```toml
//! [commands]                       # for all nodes; {node} and {address} stand for the node's own
//! start  = "ssh broker-{node} systemctl start kafka"
//! kill   = "ssh broker-{node} 'kill -9 $(cat /run/kafka.pid)'"
//! pause  = "ssh broker-{node} 'kill -STOP $(cat /run/kafka.pid)'"
//! resume = "ssh broker-{node} 'kill -CONT $(cat /run/kafka.pid)'"
//! logs   = "ssh broker-{node} tail -q -n0 -F /var/log/kafka/server.log /var/log/kafka/state-change.log"
//!
//! [[node]]
//! id = 1
//! address = "broker-1:9092"
//! kill = "…"                       # one node's own, instead of the above
//! ```

use crate::driver_error::DriverError;
use crate::fault::FaultType;
use crate::helper::Helper;
use crate::logs::LogCapture;
use crate::node::NodeId;
use crate::undo::UndoJournal;
use perjury_secrets::Private;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;

/// How long a command may take.
const COMMAND_LIMIT: Duration = Duration::from_secs(60);
/// The pause before a command `logs` that has ended is run again.
const LOGS_AGAIN: Duration = Duration::from_secs(1);

/// What a command does to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Action {
    /// Runs the node in the foreground, in place of all other commands.
    Run,
    /// Empties the store of nodes that have the command `run`, before each new cluster.
    Reset,
    Start,
    /// Stops the node gracefully.
    Stop,
    /// Kills the node.
    Kill,
    /// Pauses the node.
    Pause,
    /// Resumes a paused node.
    Resume,
    /// Cuts the node off from the others.
    Partition,
    /// Heals a partition.
    Heal,
    /// Prints the node's log from now on.
    Logs,
}

impl Action {
    /// What injects a fault.
    pub(super) fn of(fault: FaultType) -> Option<Action> {
        Some(match fault {
            FaultType::Start => Action::Start,
            FaultType::Stop | FaultType::Restart => Action::Stop,
            FaultType::Kill => Action::Kill,
            FaultType::Pause => Action::Pause,
            FaultType::Resume => Action::Resume,
            FaultType::Partition | FaultType::Isolate => Action::Partition,
            _ => return None,
        })
    }
}

/// The commands of a node, each a line for `sh -c`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(transparent)]
pub struct Commands(BTreeMap<Action, Private>);

impl Commands {
    /// The command that does this.
    ///
    /// # Errors
    /// How to add the missing command, as a reason that fits after "cannot inject …:".
    pub(super) fn get(&self, action: Action) -> Result<&Private, String> {
        let command = self.0.get(&action).filter(|text| !text.expose().trim().is_empty());
        let name = format!("{action:?}").to_lowercase();
        command.ok_or_else(|| format!("the layout has no command `{name}` for it"))
    }

    /// The command for a fault.
    ///
    /// # Errors
    /// As for each action, or that there is no command for such a fault.
    pub fn of(&self, fault: FaultType) -> Result<&Private, String> {
        self.get(
            Action::of(fault)
                .ok_or_else(|| format!("there is no command for {fault} in a layout"))?,
        )
    }

    /// Whether there is no command for any other action than these.
    pub(super) fn has_only(&self, actions: &[Action]) -> bool {
        self.0.keys().all(|own| actions.contains(own))
    }
}

/// A node of an external cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ExternalNode {
    /// Its number, which must be its Kafka broker id.
    pub id: NodeId,
    /// Where clients reach it: `host:port`.
    pub address: String,
    /// Its commands.
    #[serde(skip)]
    pub commands: Commands,
}

#[derive(Debug, Deserialize)]
struct NodeEntry {
    id: i32,
    address: Option<String>,
    #[serde(flatten)]
    commands: Commands,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    name: Option<String>,
    store: Option<String>,
    #[serde(default)]
    commands: Commands,
    #[serde(default, rename = "node")]
    nodes: Vec<NodeEntry>,
}

/// Commands for the nodes of a cluster, as a layout file gives them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommandLayout {
    name: Option<String>,
    /// `host:port` of the nodes' external store.
    pub(super) store: Option<String>,
    general: Commands,
    nodes: Nodes,
}

/// The address and the commands of each node.
type Nodes = BTreeMap<NodeId, (Option<String>, Commands)>;

impl CommandLayout {
    /// Reads a layout file.
    ///
    /// # Errors
    /// [`DriverError::Settings`], which names the file and what is wrong in it.
    pub fn read(path: &Path) -> Result<Self, DriverError> {
        let failed = |why: String| {
            DriverError::Settings(format!("the layout {} cannot be used: {why}", path.display()))
        };
        let text = perjury_platform::text::read(path).map_err(|error| failed(error.to_string()))?;
        let file: File = toml::from_str(&text).map_err(|error| failed(error.to_string()))?;
        let mut nodes = BTreeMap::new();
        for entry in file.nodes {
            // A node's own commands win over those for all.
            let mut commands = file.commands.clone();
            commands.0.extend(entry.commands.0);
            if nodes.insert(NodeId(entry.id), (entry.address, commands)).is_some() {
                return Err(failed(format!("the node {} appears twice", entry.id)));
            }
        }
        let layout = Self { name: file.name, store: file.store, general: file.commands, nodes };
        match &layout.store {
            Some(_) if !layout.is_foreground() => {
                Err(failed("`store` needs the command `run`".into()))
            }
            _ if layout.has(Action::Reset) && !layout.is_foreground() => {
                Err(failed("`reset` needs the command `run`".into()))
            }
            // A URL may hold a password, so it is not repeated.
            Some(store) if !is_host_and_port(store) => {
                Err(failed("`store` must be HOST:PORT".into()))
            }
            _ => Ok(layout),
        }
    }

    /// What reports call the brokers.
    pub(super) fn name(&self) -> &str {
        self.name.as_deref().unwrap_or("unknown")
    }

    /// Whether it has the command `run`.
    #[must_use]
    pub fn is_foreground(&self) -> bool {
        self.has(Action::Run)
    }

    fn has(&self, action: Action) -> bool {
        let mut all = self.nodes.values().map(|(_, commands)| commands).chain([&self.general]);
        all.any(|commands| commands.0.contains_key(&action))
    }

    /// How many nodes it lists.
    #[must_use]
    pub fn size(&self) -> usize {
        self.nodes.len()
    }

    pub(super) fn nodes(&self) -> Result<&Nodes, DriverError> {
        if self.nodes.is_empty() {
            return Err(DriverError::Settings("the layout has no [[node]]".to_owned()));
        }
        Ok(&self.nodes)
    }

    /// The commands of a node.
    #[must_use]
    pub fn commands(&self, node: NodeId) -> Commands {
        self.nodes.get(&node).map_or_else(|| self.general.clone(), |(_, commands)| commands.clone())
    }

    /// The nodes with their addresses.
    ///
    /// # Errors
    /// [`DriverError::Settings`] when there is none, or one has no address.
    pub fn addressed(&self) -> Result<Vec<ExternalNode>, DriverError> {
        let node = |(id, (address, commands)): (&NodeId, &(Option<String>, Commands))| {
            let missing =
                || DriverError::Settings(format!("node {id} of the layout has no address"));
            let address = address.clone().ok_or_else(missing)?;
            Ok(ExternalNode { id: *id, address, commands: commands.clone() })
        };
        self.nodes()?.iter().map(node).collect()
    }
}

fn is_host_and_port(text: &str) -> bool {
    text.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty() && !host.contains(['/', '@', ' ']) && port.parse::<u16>().is_ok()
    })
}

fn shell(text: &Private, node: &ExternalNode) -> Result<Command, String> {
    let text = text.expose();
    // It may be whatever a broker advertises.
    if text.contains("{address}") && !crate::shell::is_plain_address(&node.address) {
        return Err(format!("the command was not run: {:?} is no host and port", node.address));
    }
    let line = text.replace("{node}", &node.id.to_string()).replace("{address}", &node.address);
    let mut command = Command::new("sh");
    command.args(["-c", &line]);
    Ok(command)
}

/// Captures what a node's command `logs` prints, for ever. The command is run again when it ends, as it may with its node.
pub(super) async fn follow(
    node: ExternalNode,
    capture: LogCapture,
    journal: Arc<UndoJournal>,
) -> io::Result<()> {
    let Ok(text) = node.commands.get(Action::Logs) else { return Ok(()) };
    let (capture, mut has_warned) = (capture.masking_environment(), false);
    loop {
        let mut helper =
            Helper::start(&mut shell(text, &node).map_err(io::Error::other)?, &journal)?;
        capture.pump_both(&mut helper.child).await?;
        let status = helper.child.wait().await?;
        if !status.success() && !std::mem::replace(&mut has_warned, true) {
            let last = capture.ring().tail(1).concat();
            tracing::warn!("the command `logs` of node {} failed ({status}): {last}", node.id);
        }
        drop(helper);
        tokio::time::sleep(LOGS_AGAIN).await;
    }
}

/// Runs a node's command and returns what it printed, or why it failed.
///
/// # Errors
/// The command's exit status and its last output.
pub(super) async fn run(text: &Private, node: &ExternalNode) -> Result<Private, String> {
    let running = shell(text, node)?.stdin(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(COMMAND_LIMIT, running)
        .await
        .map_err(|_| format!("the command did not end within {} s", COMMAND_LIMIT.as_secs()))?
        .map_err(|error| format!("cannot run sh: {error}"))?;
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said).trim().to_owned();
    if output.status.success() {
        return Ok(said.into());
    }
    let last = said.lines().last().unwrap_or("it printed nothing");
    let last = crate::shell::inherited().mask(last);
    let last = Private::quote(&perjury_secrets::Secrets::new().text(&last));
    Err(format!("the command failed ({}): {last}", output.status))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<CommandLayout, DriverError> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("layout.toml");
        std::fs::write(&file, text).unwrap();
        CommandLayout::read(&file)
    }

    #[tokio::test]
    async fn a_nodes_own_command_wins_and_placeholders_are_filled() {
        let text = "[commands]\nkill = 'echo all {node}'\n[[node]]\nid = 1\naddress = 'h:1'\n\
                    [[node]]\nid = 2\naddress = 'h:2'\nkill = 'echo own {node} at {address}'\n";
        let nodes = read(text).unwrap().addressed().unwrap();
        let said = |node: &ExternalNode| node.commands.of(FaultType::Kill).unwrap().to_owned();
        assert_eq!(run(&said(&nodes[0]), &nodes[0]).await.unwrap().expose(), "all 1");
        assert_eq!(run(&said(&nodes[1]), &nodes[1]).await.unwrap().expose(), "own 2 at h:2");
        let why = nodes[0].commands.of(FaultType::Pause).unwrap_err();
        assert!(why.contains("`pause`"), "{why}");
        let why = run(&"echo gone >&2; exit 3".into(), &nodes[0]).await.unwrap_err();
        assert!(why.contains("gone") && why.contains('3'), "{why}");
    }

    #[tokio::test]
    async fn an_address_is_one_word_or_the_command_does_not_run() {
        let at = |address: &str| ExternalNode {
            id: NodeId(1),
            address: address.into(),
            commands: Commands::default(),
        };
        let text = &r#"echo {address} '{address}' "{address}""#.into();
        assert_eq!(run(text, &at("[::1]:9")).await.unwrap().expose(), "[::1]:9 [::1]:9 [::1]:9");
        for address in ["a b:1", "$(echo a):1", "a':1", "*:1"] {
            assert!(run(text, &at(address)).await.unwrap_err().contains("was not run"));
        }
    }

    #[tokio::test]
    async fn the_command_for_logs_is_run_again_and_ends_with_its_follower() {
        let dir = tempfile::tempdir().unwrap();
        let line = "[UnifiedLog partition=t-0, dir=$PATH] Truncating to offset {node}";
        let again =
            format!("test -e {0} && sleep 600; touch {0}", dir.path().join("once").display());
        let text =
            format!("[[node]]\nid = 7\naddress = 'h:1'\nlogs = 'echo \"{line}\"; {again}'\n");
        let node = read(&text).unwrap().addressed().unwrap().remove(0);
        let bus = crate::EventBus::new(crate::Clock::starting_at(std::time::Instant::now()));
        let (mut notes, path) = (bus.subscribe(), dir.path().join("undo.jsonl"));
        let capture = LogCapture::new(node.id, dir.path().into(), bus)
            .with_reader(Some(crate::drivers::kafka::read_line));
        let follower =
            tokio::spawn(follow(node, capture, Arc::new(UndoJournal::open(&path).unwrap())));
        for _ in 0..2 {
            let note = tokio::time::timeout(COMMAND_LIMIT, notes.recv()).await.unwrap().unwrap();
            assert!(
                matches!(note.seen, crate::Observation::Replica(said) if said.line.ends_with("$PATH]] Truncating to offset 7"))
            );
        }
        assert_eq!(crate::undo::pending(&path).unwrap().len(), 1);
        follower.abort();
        assert!(follower.await.unwrap_err().is_cancelled());
        assert_eq!(crate::undo::pending(&path).unwrap(), []);
    }

    #[test]
    fn what_is_wrong_in_a_layout_is_named() {
        let error = read("[[node]]\nid = 1\naddress = 'h:1'\nkil = 'x'\n").unwrap_err();
        assert!(error.to_string().contains("kil"), "{error}");
        let error = read("[[node]]\nid = 1\n").unwrap().addressed().unwrap_err();
        assert!(error.to_string().contains("address"), "{error}");
    }
}
