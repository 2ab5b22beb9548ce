//! Apache Kafka in KRaft mode: each node is broker and controller in one JVM, unless the controller is separate.
//!
//! A node's files are in `<run>/nodes/<n>/`: `server.properties`, `log4j2.properties`, `format.log`, `data/`,
//! `stdout.log`, `stderr.log`. The jars are in the cache ([`cache_dir`]).

mod archive;
mod diagnostics;
mod jars;
mod properties;
mod replicas;
mod tiered;

pub use archive::{lacks_archive, make_archive};
pub use jars::{cache_dir, check_version, install, installed, java, libs_dir};
pub use properties::presets;
pub use tiered::{REMOTE_STORAGE, install_tiered_storage, is_tiered};

use crate::diagnosis::{LikelyCause, Symptoms};
use crate::doctor::{Finding, Severity};
use crate::driver_error::DriverError;
use crate::drivers::local::{NodeSpec, Place, PreparedNode};
use crate::environment::folders;
use crate::error::about;
use crate::logs::{LineReader, LogFact};
use crate::node::NodeId;
use crate::placement::{KafkaStorage, NodeCapabilities};
use crate::process::ProcessSpec;
use archive::Archive;
use async_trait::async_trait;
use properties::Addresses;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

/// The default version.
pub const DEFAULT_VERSION: &str = "4.4.0";
/// The id of every cluster that is formed here (16 bytes in URL-safe Base64).
const CLUSTER_ID: &str = "cGVyanVyeS1jbHVzdGVyMQ";
/// How long formatting the data folders may take on a busy machine.
const FORMAT_LIMIT: Duration = Duration::from_secs(120);
/// The ports of a node that has all ports for itself.
const KAFKA_PORT: u16 = 9092;
const CONTROLLER_PORT: u16 = 9093;
/// What a node's JVM takes in all, in MiB.
const NODE_MEMORY_MIB: u64 = 200;

/// The options of an Apache Kafka cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KafkaOptions {
    /// The version, for the history.
    pub version: String,
    /// The folder that holds the jars.
    pub libs: PathBuf,
    /// The Java program.
    pub java: PathBuf,
    /// The number of nodes, with ids from 1.
    pub nodes: usize,
    /// Whether the nodes are only brokers, and one more process is the controller.
    pub separate_controller: bool,
    /// How many log directories each broker has.
    pub log_dirs: u32,
    /// Further lines of `server.properties`; they override the driver's.
    pub settings: BTreeMap<String, String>,
    /// The JVM's flags.
    pub jvm: Vec<String>,
    /// The version to upgrade to, with the folder of its jars.
    pub upgrade: Option<(String, PathBuf)>,
}

impl KafkaOptions {
    /// Three nodes of a version whose jars are in `libs`.
    #[must_use]
    pub fn new(version: &str, libs: PathBuf, java: PathBuf) -> Self {
        // A small heap and the first compiler only: three JVMs start within seconds on two cores.
        let jvm = [
            "-Xms64m",
            "-Xmx384m",
            // It would follow the heap. Large records have used that up; Kafka's own scripts allow this much.
            "-XX:MaxDirectMemorySize=1g",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-Xshare:auto",
            "-XX:-UsePerfData",
            "-Djava.awt.headless=true",
        ];
        Self {
            version: version.to_owned(),
            libs,
            java,
            nodes: 3,
            separate_controller: false,
            log_dirs: 1,
            settings: BTreeMap::new(),
            jvm: jvm.map(str::to_owned).to_vec(),
            upgrade: None,
        }
    }
}

/// How to run a cluster of Apache Kafka.
#[derive(Clone, Debug)]
pub struct Kafka {
    options: KafkaOptions,
}

impl Kafka {
    /// With these options.
    #[must_use]
    pub fn new(options: KafkaOptions) -> Self {
        Self { options }
    }

    fn class_path(&self) -> String {
        format!("{}/*", self.options.libs.display())
    }

    /// The settings of a node beyond those of every node. Those of the user win.
    fn settings(
        &self,
        place: Place<'_>,
        node: NodeId,
        data: &Path,
    ) -> Result<BTreeMap<String, String>, DriverError> {
        let KafkaOptions { libs, nodes, log_dirs, settings, .. } = &self.options;
        let mut all = BTreeMap::new();
        if is_tiered(settings) {
            let dir = place.node_dir(node)?;
            folders::link_store(&dir, true).map_err(about("cannot make the remote storage"))?;
            all = tiered::presets(libs, &dir, *nodes);
        }
        if *log_dirs > 1 {
            let dirs =
                folders::log_dirs(data, *log_dirs).into_iter().map(|dir| dir.display().to_string());
            all.insert("log.dirs".into(), Vec::from_iter(dirs).join(","));
            // A broker cannot outlive the directory of the cluster's metadata.
            all.insert("metadata.log.dir".into(), data.join("metadata").display().to_string());
        }
        all.extend(settings.clone());
        Ok(all)
    }

    async fn prepare_node(
        &self,
        place: Place<'_>,
        cluster: &[(NodeId, Addresses)],
        node: NodeId,
        at: Addresses,
        archive: Option<&Archive>,
    ) -> Result<PreparedNode, DriverError> {
        let data_dir = place.data_dir(node)?;
        let settings = properties::of_node(
            node,
            cluster,
            self.controller(),
            &data_dir,
            &self.settings(place, node, &data_dir)?,
        );
        let file = place.write(node, "server.properties", &properties::text(&settings))?;
        let logs = place.write(node, "log4j2.properties", LOG_SETTINGS)?;
        if !folders::log_dirs(&data_dir, self.options.log_dirs)
            .iter()
            .all(|dir| dir.join("meta.properties").exists())
        {
            self.format(place, node, &file, archive).await?;
        }
        let mut args = self.options.jvm.clone();
        args.extend(archive.map(Archive::flag));
        args.push(format!("-Dlog4j2.configurationFile={}", logs.display()));
        args.push(format!("-Dkafka.logs.dir={}", place.node_dir(node)?.display()));
        args.extend(["-cp".to_owned(), self.class_path(), "kafka.Kafka".to_owned()]);
        args.push(file.display().to_string());
        let program = self.options.java.clone();
        let spec = ProcessSpec { program, args, env: BTreeMap::new(), current_dir: None };
        Ok(PreparedNode {
            node,
            address: at.kafka.to_string(),
            ports: vec![at.kafka.port(), at.controller.port()],
            spec,
            config: json!(settings),
        })
    }

    /// Formats a node's data folder with Kafka's own tool.
    async fn format(
        &self,
        place: Place<'_>,
        node: NodeId,
        file: &Path,
        archive: Option<&Archive>,
    ) -> Result<(), DriverError> {
        let run = Command::new(&self.options.java)
            .args(["-Xshare:auto", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx128m"])
            .args(archive.map(Archive::flag))
            .args(["-cp", &self.class_path(), "kafka.tools.StorageTool", "format"])
            .args(["--cluster-id", CLUSTER_ID, "--config"])
            .arg(file)
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output();
        let failed = |text: String| {
            DriverError::Settings(format!(
                "the data folder of node {node} is not formatted: {text}"
            ))
        };
        let output = tokio::time::timeout(FORMAT_LIMIT, run)
            .await
            .map_err(|_| failed(format!("did not finish within {} s", FORMAT_LIMIT.as_secs())))?
            .map_err(|error| failed(error.to_string()))?;
        let said = [output.stdout, output.stderr].concat();
        let said = String::from_utf8_lossy(&said);
        place.write(node, "format.log", &said)?;
        if output.status.success() {
            return Ok(());
        }
        let complaint = said.lines().rfind(|line| !line.trim().is_empty()).unwrap_or("no output");
        Err(failed(complaint.to_owned()))
    }
}

/// Everything from info on, to the console.
const LOG_SETTINGS: &str = "status=ERROR
rootLogger.level=INFO
rootLogger.appenderRef.console.ref=console
appender.console.type=Console
appender.console.name=console
appender.console.layout.type=PatternLayout
appender.console.layout.pattern=[%d] %p %m (%c)%n
";

#[async_trait]
impl NodeSpec for Kafka {
    fn name(&self) -> &'static str {
        "kafka"
    }

    fn version(&self) -> String {
        self.options.version.clone()
    }

    fn nodes(&self) -> Vec<NodeId> {
        (1..).map(NodeId).take(self.options.nodes).collect()
    }

    fn controller(&self) -> Option<NodeId> {
        (1..).map(NodeId).nth(self.options.nodes).filter(|_| self.options.separate_controller)
    }

    fn ends_by_kill(&self) -> bool {
        self.options.nodes > 1 || self.options.separate_controller
    }

    fn can_move_ports(&self) -> bool {
        true
    }

    fn abilities(&self) -> NodeCapabilities {
        let storage = KafkaStorage {
            is_tiered: is_tiered(&self.options.settings),
            has_several_dirs: self.options.log_dirs > 1,
        };
        NodeCapabilities { kafka: Some(storage), ..NodeCapabilities::default() }
    }

    fn names_controller(&self) -> bool {
        false
    }

    async fn preflight(&self, _own_ports: bool) -> Vec<Finding> {
        let mut findings = Vec::new();
        findings.extend(crate::doctor::check_program(&self.options.java));
        if findings.is_empty() {
            findings
                .extend(diagnostics::check_java(&self.options.java, &self.options.version).await);
        }
        if !self.options.libs.is_dir() {
            let cause = LikelyCause::known(
                "jars-missing",
                format!("{} has no jars of Apache Kafka", self.options.libs.display()),
                "the first run fetches them with Maven, about 45 MB",
            );
            findings.push(Finding::new(Severity::Warning, cause));
        }
        let needed = NODE_MEMORY_MIB * self.options.nodes as u64;
        findings.extend(crate::doctor::check_memory(needed));
        findings
    }

    async fn prepare(&self, place: Place<'_>) -> Result<Vec<PreparedNode>, DriverError> {
        properties::check(&self.options.settings)?;
        let mut nodes = self.nodes();
        if nodes.is_empty() {
            return Err(DriverError::Settings("a cluster needs at least one node".to_owned()));
        }
        nodes.extend(self.controller());
        let cluster: Vec<_> = place
            .addresses(&nodes, &[KAFKA_PORT, CONTROLLER_PORT])?
            .into_iter()
            .map(|(node, at)| (node, Addresses { kafka: at[0], controller: at[1] }))
            .collect();
        // An archive fits only the jars from which it was made.
        let archive = match self.options.upgrade {
            None if self.options.libs.is_dir() => {
                Archive::of(&self.options.java, &self.options.libs)
                    .await
                    .inspect_err(
                        |error| tracing::debug!(%error, "brokers start without a class archive"),
                    )
                    .ok()
            }
            _ => None,
        };
        let each = cluster
            .iter()
            .map(|(node, at)| self.prepare_node(place, &cluster, *node, *at, archive.as_ref()));
        futures::future::try_join_all(each).await
    }

    fn upgrade(&self, process: &mut ProcessSpec) -> Option<String> {
        let (version, libs) = self.options.upgrade.as_ref()?;
        let at = process.args.iter().position(|arg| arg == "-cp")?;
        *process.args.get_mut(at + 1)? = format!("{}/*", libs.display());
        Some(version.clone())
    }

    fn line_reader(&self) -> Option<LineReader> {
        Some(read_line)
    }

    fn explain(&self, symptoms: &Symptoms<'_>) -> Option<LikelyCause> {
        diagnostics::explain(symptoms)
    }

    fn describe(&self) -> Value {
        json!({ "java": self.options.java, "jvm": self.options.jvm, "settings": self.options.settings })
    }
}

/// What a line of a broker's log says.
#[must_use]
pub fn read_line(line: &str) -> Option<LogFact> {
    diagnostics::milestone(line).map(LogFact::Milestone).or_else(|| replicas::parse(line))
}
