//! Moves between log directories and changes of settings, and what only a partition's leader knows. A second request is their witness.

use crate::broker_override::BrokerOverride;
use crate::cluster::Cluster;
use crate::node::NodeId;
use crate::operations::{Operated, Restore};
use crate::probe::{Connection, Origin, SettingsOf};
use crate::undo::UndoAction;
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

    /// Changes a setting of one of the run's topics. `pick` chooses among the settings that nobody has set.
    pub(crate) async fn alter_topic(
        &self,
        node: NodeId,
        topic: &str,
        pick: u32,
    ) -> Result<String, String> {
        let (of, mut connection) = (SettingsOf::Topic(topic), self.connect_to(node).await?);
        let change = choose(&mut connection, of, OF_TOPICS, pick).await?;
        change.make(&mut connection, of, node).await
    }

    /// Gives a broker a dynamic setting that nobody has set, until [`Cluster::restore`] deletes it.
    pub(crate) async fn alter_broker(&self, node: NodeId, pick: u32) -> Operated {
        let (of, mut restore) = (SettingsOf::Broker(node), None);
        let altering = async {
            let mut connection = self.connect_to(node).await?;
            let change = choose(&mut connection, of, OF_BROKERS, pick).await?;
            let known = connection.metadata(Some(&[]), soon()).await;
            let setting = BrokerOverride {
                address: self.driver().address(node).unwrap_or_default(),
                cluster_id: known.map_err(|error| error.to_string())?.cluster_id,
                broker: node,
                name: change.name.to_owned(),
                value: change.value.to_owned(),
                is_secured: !self.security().is_plain(),
            };
            // It is noted first, since a request without an answer may still take effect.
            let action = UndoAction::BrokerSetting { setting: setting.clone() };
            let journal = self.driver().journal().map_err(|error| error.to_string())?;
            let entry = journal.map(|journal| journal.record(action, Some(node))).transpose();
            self.overrides
                .lock()
                .insert(setting.clone(), entry.map_err(|error| error.to_string())?);
            restore = Some(Restore::BrokerSetting(setting));
            change.make(&mut connection, of, node).await
        };
        Operated { seen: altering.await, restore }
    }

    /// Deletes a broker's dynamic setting. Another fault may keep the broker down for a while.
    pub(crate) async fn delete_override(&self, setting: &BrokerOverride) -> Result<String, String> {
        let deadline = Instant::now() + LIMIT;
        while let Err(error) = setting.delete(&self.security()).await {
            if Instant::now() >= deadline {
                return Err(format!("{setting}, and is still there: {error}"));
            }
            tokio::time::sleep(POLL).await;
        }
        let entry = self.overrides.lock().remove(setting).flatten();
        if let (Some(entry), Ok(Some(journal))) = (entry, self.driver().journal()) {
            journal.undone(entry).map_err(|error| error.to_string())?;
        }
        Ok(format!("node {} has no dynamic {} any more", setting.broker, setting.name))
    }

    /// Deletes the dynamic settings that healing has left on brokers that outlive the run.
    pub(crate) async fn delete_remaining_overrides(&self) {
        let remaining = self.overrides.lock().clone();
        for (setting, _) in remaining.iter().filter(|(_, entry)| entry.is_some()) {
            if let Err(why) = self.delete_override(setting).await {
                tracing::error!("{why}; {}", setting.advice());
            }
        }
    }
}

/// A setting, and a value that is not in force.
struct Change {
    name: &'static str,
    value: &'static str,
}

async fn choose(
    connection: &mut Connection,
    of: SettingsOf<'_>,
    changes: Changes,
    pick: u32,
) -> Result<Change, String> {
    let before = connection.settings(of, soon()).await.map_err(|error| error.to_string())?;
    let mut open = Vec::from_iter(changes.iter().filter_map(|(name, values)| {
        let (now, _) = before.get(*name).filter(|(_, origin)| *origin == Origin::Default)?;
        Some(Change { name, value: values.iter().find(|value| *value != now)? })
    }));
    let chosen =
        (pick as usize).checked_rem(open.len()).ok_or("all that it could change was set")?;
    Ok(open.swap_remove(chosen))
}

impl Change {
    /// Sets it, and waits until the node reports it.
    async fn make(
        &self,
        connection: &mut Connection,
        of: SettingsOf<'_>,
        node: NodeId,
    ) -> Result<String, String> {
        let Change { name, value } = *self;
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
