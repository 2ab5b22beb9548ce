//! Moves between log directories and changes of settings, and what only a partition's leader knows. A second request is their witness.

use crate::cluster::Cluster;
use crate::node::NodeId;
use crate::probe::{Connection, Origin, SettingsOf};
use std::ops::Range;
use std::time::Duration;
use tokio::time::Instant;

/// How long a change may take to show.
const LIMIT: Duration = Duration::from_secs(15);
/// How long a request may take.
const REQUEST: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(200);

/// Settings that weaken no promise, each with two values, of which one is not in force. A pool of threads may at most double or halve at a time.
type Changes = &'static [(&'static str, [&'static str; 2])];

const OF_TOPICS: Changes = &[
    ("compression.type", ["zstd", "uncompressed"]),
    ("index.interval.bytes", ["1", "65536"]),
    ("segment.index.bytes", ["4096", "1048576"]),
    ("segment.ms", ["500", "5000"]),
];

const OF_BROKERS: Changes = &[
    ("log.cleaner.threads", ["2", "1"]),
    ("num.recovery.threads.per.data.dir", ["2", "1"]),
    ("num.replica.fetchers", ["2", "1"]),
];

impl Cluster {
    async fn connect_to(&self, node: NodeId) -> Result<Connection, String> {
        let address = self.driver().address(node).ok_or(format!("node {node} has no address"))?;
        self.security().connect(&address, soon()).await.map_err(|error| error.to_string())
    }

    /// The offsets of a partition that its leader has only in remote storage.
    ///
    /// # Errors
    /// Why the leader did not tell.
    pub async fn remote_offsets(&self, of: (&str, i32)) -> Result<Range<i64>, String> {
        let leader = self.metadata().partition(of.0, of.1).and_then(|one| one.leader);
        let mut connection = self.connect_to(leader.ok_or("it has no leader")?).await?;
        connection.remote_offsets(of, soon()).await.map_err(|error| error.to_string())
    }

    /// Moves a node's replica of a partition to another of its log directories, which `pick` chooses.
    pub(crate) async fn move_log_dir(
        &self,
        node: NodeId,
        of: (&str, i32),
        pick: u32,
    ) -> Result<String, String> {
        let mut connection = self.connect_to(node).await?;
        let mut dirs = connection.log_dirs(of, soon()).await.map_err(|error| error.to_string())?;
        dirs.retain(|_, holds_it| !*holds_it);
        let to = dirs.keys().nth(pick as usize % dirs.len().max(1));
        let to = to.ok_or(format!("node {node} has no other log directory"))?;
        connection.move_replica(of, to, soon()).await.map_err(|error| error.to_string())?;
        let deadline = Instant::now() + LIMIT;
        while Instant::now() < deadline {
            let now = connection.log_dirs(of, soon()).await.map_err(|error| error.to_string())?;
            if now.get(to) == Some(&true) {
                return Ok(format!("node {node} has the replica in {to}"));
            }
            tokio::time::sleep(POLL).await;
        }
        Err(format!("the replica had not reached {to} after {} s", LIMIT.as_secs()))
    }

    /// Changes a setting of a topic, or else of the node that is asked. `pick` chooses among those that nobody else has set.
    pub(crate) async fn alter(
        &self,
        node: NodeId,
        topic: Option<&str>,
        pick: u32,
    ) -> Result<String, String> {
        let (of, changes) = match topic {
            Some(topic) => (SettingsOf::Topic(topic), OF_TOPICS),
            None => (SettingsOf::Broker(node), OF_BROKERS),
        };
        let mut connection = self.connect_to(node).await?;
        let before = connection.settings(of, soon()).await.map_err(|error| error.to_string())?;
        let open = Vec::from_iter(changes.iter().filter_map(|(name, values)| {
            let (now, origin) = before.get(*name)?;
            let is_ours =
                topic.is_none() && *origin == Origin::Dynamic && values.contains(&now.as_str());
            let next = values.iter().find(|value| *value != now)?;
            (*origin == Origin::Default || is_ours).then_some((*name, *next))
        }));
        let &(name, value) = open
            .get(pick as usize % open.len().max(1))
            .ok_or("all that it could change was set")?;
        connection.set(of, name, value, soon()).await.map_err(|error| error.to_string())?;
        let deadline = Instant::now() + LIMIT;
        while Instant::now() < deadline {
            let now = connection.settings(of, soon()).await.map_err(|error| error.to_string())?;
            if now.get(name).is_some_and(|(now, _)| now == value) {
                return Ok(format!("node {node} reports {name}={value}"));
            }
            tokio::time::sleep(POLL).await;
        }
        Err(format!("node {node} did not report {name}={value} within {} s", LIMIT.as_secs()))
    }
}

fn soon() -> Instant {
    Instant::now() + REQUEST
}
