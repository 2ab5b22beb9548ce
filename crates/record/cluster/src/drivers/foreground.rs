//! Brokers that a layout's command `run` keeps in the foreground. They are children of this process, with folders and ports from it, so
//! they can meet every fault that the built-in clusters can.

use crate::doctor::Finding;
use crate::driver_error::DriverError;
use crate::drivers::command::{self, Action, CommandLayout, Commands, ExternalNode};
use crate::drivers::local::{NodeSpec, Place, PreparedNode};
use crate::logs::LineReader;
use crate::node::NodeId;
use crate::placement::NodeCapabilities;
use crate::process::ProcessSpec;
use crate::shell::is_plain;
use async_trait::async_trait;
use perjury_secrets::Private;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

/// The placeholders of a node's ports, and their values where it has a network of its own. Clients use the first.
const PORTS: [(&str, u16); 4] = [("port", 9092), ("port2", 9093), ("port3", 9094), ("port4", 9095)];

/// The nodes of such a layout.
#[derive(Clone, Debug)]
pub struct Foreground {
    name: String,
    store: Option<String>,
    commands: BTreeMap<NodeId, Private>,
    /// The different commands `reset`, each with the first node that has it.
    resets: Vec<(NodeId, Private)>,
}

fn mentions(command: &Private, names: &[&str]) -> bool {
    names.iter().any(|name| command.expose().contains(&format!("{{{name}}}")))
}

impl Foreground {
    /// The nodes of this layout.
    ///
    /// # Errors
    /// [`DriverError::Settings`] when a node lacks the command, or the layout has something that would be ignored.
    pub fn of(layout: &CommandLayout) -> Result<Self, DriverError> {
        let (mut commands, mut resets) = (BTreeMap::new(), Vec::new());
        for (node, (address, own)) in layout.nodes()? {
            let refused =
                |why: &str| DriverError::Settings(format!("node {node} of the layout {why}"));
            let run = own.get(Action::Run).map_err(|_| refused("has no command `run`"))?;
            let why = match (mentions(run, &["store", "store_port"]), &layout.store) {
                _ if !own.has_only(&[Action::Run, Action::Reset]) => {
                    "has other commands beside `run` and `reset`: remove them, since Perjury signals its process and reads its output"
                }
                _ if address.is_some() => {
                    "has both `address` and `run`: remove the address, and let it listen on {port}"
                }
                _ if !mentions(run, &["port", "address"]) => {
                    "is not told where to listen: put {port} or {address} into `run`"
                }
                (true, None) => {
                    "uses a store, but the layout names none: add store = \"HOST:PORT\""
                }
                (false, Some(_)) => {
                    "would bypass the proxy of its store: put {store} or {store_port} into `run`"
                }
                _ => {
                    commands.insert(*node, run.clone());
                    let reset = own.get(Action::Reset).ok();
                    let is_new = |reset: &&Private| resets.iter().all(|(_, known)| known != *reset);
                    resets.extend(reset.filter(is_new).map(|reset| (*node, reset.clone())));
                    continue;
                }
            };
            return Err(refused(why));
        }
        Ok(Self { name: layout.name().to_owned(), store: layout.store.clone(), commands, resets })
    }

    /// The programs and Java archives that its commands name. The first word of a command may be on the `PATH`.
    pub fn programs(&self) -> impl Iterator<Item = PathBuf> {
        let is_program = |path: &PathBuf| {
            let is_archive = path.extension().is_some_and(|extension| extension == "jar");
            path.metadata()
                .is_ok_and(|file| file.is_file() && (is_archive || file.mode() & 0o111 != 0))
        };
        self.commands.values().flat_map(move |run| {
            let words = run.expose().split_whitespace().map(|word| word.trim_matches(['\'', '"']));
            let first = words.clone().find(|word| !word.contains('=') && *word != "exec");
            let folders = std::env::var_os("PATH").unwrap_or_default();
            let on_path = first.and_then(|name| {
                std::env::split_paths(&folders).map(|folder| folder.join(name)).find(is_program)
            });
            words.map(PathBuf::from).filter(is_program).chain(on_path)
        })
    }

    /// The placeholders that differ from node to node, besides its listeners.
    fn own_values(
        &self,
        place: Place<'_>,
        node: NodeId,
    ) -> Result<Vec<(String, String)>, DriverError> {
        let dir = place.data_dir(node)?.display().to_string();
        if !is_plain(&dir) && mentions(&self.commands[&node], &["dir"]) {
            return Err(DriverError::Settings(format!(
                "{{dir}} would be {dir:?}, which a shell does not take as one word: give a --store whose path has no spaces or special characters"
            )));
        }
        let mut all = vec![("{node}".into(), node.to_string()), ("{dir}".into(), dir)];
        if let Some(store) = &self.store {
            let link = place.store_address(node, store)?;
            all.extend([
                ("{store}".into(), link.to_string()),
                ("{store_port}".into(), link.port().to_string()),
            ]);
        }
        Ok(all)
    }
}

/// The placeholders of these listeners, with their values.
fn of_listeners(listeners: &[SocketAddr], suffix: &str) -> impl Iterator<Item = (String, String)> {
    let ports = PORTS.iter().zip(listeners).map(|((name, _), at)| (*name, at.port().to_string()));
    let first = listeners
        .iter()
        .take(1)
        .flat_map(|at| [("host", at.ip().to_string()), ("address", at.to_string())]);
    ports.chain(first).map(move |(name, value)| (format!("{{{name}{suffix}}}"), value))
}

#[async_trait]
impl NodeSpec for Foreground {
    fn name(&self) -> &'static str {
        "command"
    }

    fn version(&self) -> String {
        self.name.clone()
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.commands.keys().copied().collect()
    }

    fn can_move_ports(&self) -> bool {
        true
    }

    fn abilities(&self) -> NodeCapabilities {
        let has_store = self.store.is_some();
        let knows_host = self.commands.values().all(|run| mentions(run, &["host", "address"]));
        NodeCapabilities {
            has_store,
            needs_loopback: has_store || !knows_host,
            ..NodeCapabilities::default()
        }
    }

    fn names_controller(&self) -> bool {
        false
    }

    fn masks_environment(&self) -> bool {
        true
    }

    /// A fork of Apache Kafka logs as that does.
    fn line_reader(&self) -> Option<LineReader> {
        Some(super::kafka::read_line)
    }

    async fn preflight(&self, _own_ports: bool) -> Vec<Finding> {
        Vec::new()
    }

    async fn prepare(&self, place: Place<'_>) -> Result<Vec<PreparedNode>, DriverError> {
        for (id, reset) in &self.resets {
            let node =
                ExternalNode { id: *id, address: String::new(), commands: Commands::default() };
            let failed = |why| DriverError::Settings(format!("the layout's `reset`: {why}"));
            command::run(reset, &node).await.map_err(failed)?;
        }
        let cluster = place.addresses(&self.nodes(), &PORTS.map(|(_, port)| port))?;
        let mut common = vec![(
            "{cluster}".to_owned(),
            format!("perjury{:x}", chrono::Utc::now().timestamp_micros()),
        )];
        for (node, listeners) in &cluster {
            common.extend(of_listeners(listeners, &format!("@{node}")));
        }
        let prepared = |(node, listeners): &(NodeId, Vec<SocketAddr>)| {
            let run = &self.commands[node];
            let values = self
                .own_values(place, *node)?
                .into_iter()
                .chain(of_listeners(listeners, ""))
                .chain(common.clone());
            let line = values
                .fold(run.expose().clone(), |line, (name, value)| line.replace(&name, &value));
            let used = PORTS
                .iter()
                .zip(listeners)
                .filter(|((name, _), _)| *name == "port" || mentions(run, &[name]));
            Ok(PreparedNode {
                node: *node,
                address: listeners[0].to_string(),
                ports: used.map(|(_, at)| at.port()).collect(),
                spec: ProcessSpec {
                    program: "sh".into(),
                    args: vec!["-c".into(), line],
                    env: BTreeMap::new(),
                    current_dir: None,
                },
                config: json!({}),
            })
        };
        cluster.iter().map(prepared).collect()
    }

    fn describe(&self) -> Value {
        json!({})
    }
}
