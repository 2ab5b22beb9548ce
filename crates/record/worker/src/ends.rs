//! Queries the ends of logs: high watermark, last stable offset and leader epoch.
//!
//! There are two kinds of clients. One speaks the protocol directly and reports all figures. Like every client since KIP-320 it
//! sends the highest leader epoch that it knows, so a deposed leader cannot respond. The other is librdkafka, which gives
//! applications only the high watermark.

use crate::plan::TopicSettings;
use perjury_cluster::NodeId;
use perjury_cluster::probe::{ClusterMetadata, Connection, ProbeError, Security};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// The age at which the leaders are looked up again, like a client's stale metadata. A count of queries would take longer than a
/// failover on a busy machine.
const METADATA_AGE_MAX: Duration = Duration::from_millis(200);

/// How long one broker may take to name the leaders while all of them are known: one that is paused is not to stop the questions.
const REFRESH_LIMIT: Duration = Duration::from_millis(400);

/// How long one broker may take to answer.
const BROKER_LIMIT: Duration = Duration::from_millis(1500);

/// The reported end of one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Ends {
    /// The offset of the first record that may be there.
    pub beginning: Option<i64>,
    /// The high watermark.
    pub high_watermark: Option<i64>,
    /// The last stable offset.
    pub last_stable: Option<i64>,
    /// The leader epoch in which the high watermark was reported.
    pub leader_epoch: Option<i32>,
}

/// A client that speaks the protocol directly.
#[derive(Debug)]
pub struct EndOffsetClient {
    topic: String,
    bootstrap: Vec<String>,
    security: Security,
    /// `host:port` of the leader of each partition.
    leaders: BTreeMap<i32, String>,
    epochs: BTreeMap<i32, i32>,
    connections: BTreeMap<String, Connection>,
    /// When leaders were last looked for.
    looked: Instant,
}

impl EndOffsetClient {
    /// A client that knows nothing yet. `bootstrap` is `host:port,…`.
    pub fn new(bootstrap: &str, topic: &TopicSettings, security: Security) -> Self {
        EndOffsetClient {
            topic: topic.topic.clone(),
            bootstrap: bootstrap.split(',').map(str::to_owned).collect(),
            security,
            leaders: BTreeMap::new(),
            epochs: BTreeMap::new(),
            connections: BTreeMap::new(),
            looked: Instant::now(),
        }
    }

    /// Queries the leaders of these partitions. Returns the responses, and the errors for the other partitions.
    pub async fn ask(&mut self, partitions: &[i32]) -> (BTreeMap<i32, Ends>, Vec<String>) {
        let mut troubles = Vec::new();
        let is_unknown = partitions.iter().any(|p| !self.leaders.contains_key(p));
        if is_unknown || self.looked.elapsed() > METADATA_AGE_MAX {
            let limit = if is_unknown { BROKER_LIMIT } else { REFRESH_LIMIT };
            self.find_leaders(limit, &mut troubles).await;
            self.looked = Instant::now();
        }
        let mut by_leader: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
        for partition in partitions {
            match self.leaders.get(partition) {
                Some(leader) => by_leader.entry(leader.clone()).or_default().insert(*partition),
                None => {
                    troubles.push(format!("{}-{partition} has no leader", self.topic));
                    continue;
                }
            };
        }
        let mut reply = BTreeMap::new();
        for (leader, partitions) in by_leader {
            for committed in [false, true] {
                match self.ask_one(&leader, &partitions, committed, &mut reply).await {
                    Ok(mut refused) => troubles.append(&mut refused),
                    Err(error) => {
                        troubles.push(error.to_string());
                        self.connections.remove(&leader);
                        self.leaders.retain(|_, at| *at != leader);
                        break;
                    }
                }
            }
        }
        (reply, troubles)
    }

    /// The address of each partition's leader. If no broker answers, they are those of the last answer.
    pub(crate) async fn leaders(&mut self) -> BTreeMap<i32, String> {
        self.find_leaders(BROKER_LIMIT, &mut Vec::new()).await;
        self.leaders.clone()
    }

    /// The offset and the timestamp of a partition's record with the largest timestamp, from the leader that answered last.
    pub(crate) async fn largest_timestamp(
        &mut self,
        partition: i32,
    ) -> Result<Option<(i64, i64)>, String> {
        let known = self.leaders.get(&partition).and_then(|at| self.connections.remove_entry(at));
        let (leader, mut connection) = known.ok_or("its leader is not known")?;
        let epoch = self.epochs.get(&partition).copied().unwrap_or(-1);
        let found = connection
            .largest_timestamp((&self.topic, partition), epoch, Instant::now() + BROKER_LIMIT)
            .await
            .map_err(|error| error.to_string())?;
        self.connections.insert(leader, connection);
        Ok(found)
    }

    /// Sends one query to one broker, and returns the partitions' errors.
    async fn ask_one(
        &mut self,
        leader: &str,
        partitions: &BTreeSet<i32>,
        committed: bool,
        reply: &mut BTreeMap<i32, Ends>,
    ) -> Result<Vec<String>, ProbeError> {
        let deadline = Instant::now() + BROKER_LIMIT;
        let mut connection = match self.connections.remove(leader) {
            Some(connection) => connection,
            None => self.security.connect(leader, deadline).await?,
        };
        let known = |p: &i32| (*p, self.epochs.get(p).copied().unwrap_or(-1));
        let asked = partitions.iter().map(known).collect();
        let answers = connection.list_ends(&self.topic, &asked, committed, deadline).await?;
        self.connections.insert(leader.to_owned(), connection);
        let mut refused = Vec::new();
        for (partition, answer) in answers {
            match answer {
                Ok(end) => {
                    let ends = reply.entry(partition).or_default();
                    if committed {
                        ends.last_stable = Some(end.offset);
                    } else {
                        ends.high_watermark = Some(end.offset);
                        ends.leader_epoch = end.leader_epoch;
                    }
                    self.know(partition, end.leader_epoch);
                }
                Err(code) => {
                    self.leaders.remove(&partition);
                    refused.push(format!("{}-{partition}: Kafka error {code}", self.topic));
                }
            }
        }
        Ok(refused)
    }

    fn know(&mut self, partition: i32, epoch: Option<i32>) {
        let known = self.epochs.entry(partition).or_insert(-1);
        *known = epoch.unwrap_or(-1).max(*known);
    }

    async fn metadata(
        &mut self,
        address: &str,
        limit: Duration,
    ) -> Result<ClusterMetadata, ProbeError> {
        // A handshake and a login are worth keeping, and take longer than a question.
        let is_kept = !self.security.is_plain();
        let kept = is_kept.then(|| self.connections.remove(address)).flatten();
        let deadline =
            Instant::now() + if is_kept && kept.is_none() { BROKER_LIMIT } else { limit };
        let mut connection = match kept {
            Some(connection) => connection,
            None => self.security.connect(address, deadline).await?,
        };
        let metadata =
            connection.metadata(Some(std::slice::from_ref(&self.topic)), deadline).await?;
        self.connections.extend(is_kept.then(|| (address.to_owned(), connection)));
        Ok(metadata)
    }

    /// Takes the leaders from the first broker that answers. What an older epoch says is left out.
    async fn find_leaders(&mut self, limit: Duration, troubles: &mut Vec<String>) {
        for address in self.bootstrap.clone() {
            // The next question begins with another broker, so that no stale or silent one is asked for ever.
            self.bootstrap.rotate_left(1);
            match self.metadata(&address, limit).await {
                Ok(metadata) => {
                    let address: BTreeMap<NodeId, String> = metadata
                        .brokers
                        .iter()
                        .map(|b| (b.id, format!("{}:{}", b.host, b.port)))
                        .collect();
                    for p in &metadata.partitions {
                        let known = self.epochs.get(&p.partition).copied().unwrap_or(-1);
                        let leader = p.leader.and_then(|leader| address.get(&leader));
                        if let Some(leader) =
                            leader.filter(|_| p.leader_epoch.unwrap_or(known) >= known)
                        {
                            self.leaders.insert(p.partition, leader.clone());
                            self.know(p.partition, p.leader_epoch);
                        }
                    }
                    return;
                }
                Err(error) => troubles.push(error.to_string()),
            }
        }
    }
}
