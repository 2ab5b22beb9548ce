//! Requests of other people's clients as the proxy sees them, and the moments among them at which a fault can strike.
//!
//! The same input makes a different number of requests each time. So a [`Moment`] is named by content: "the commit that passes 80
//! records", never "the fourth commit".

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// Offsets by topic-partition, which is written `orders-2`.
pub type Offsets = BTreeMap<String, i64>;

/// The topic of a topic-partition.
#[must_use]
pub fn topic_of(key: &str) -> &str {
    key.rsplit_once('-').map_or(key, |(topic, _)| topic)
}

/// What a request says, as far as it bears on the fate of records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Request {
    /// A connection begins with the name of its client.
    ApiVersions {
        /// The library and its version (KIP-511), or else the client id.
        client: String,
    },
    /// A consumer asks for records.
    Fetch {
        /// From where. Within a fetch session, only the partitions that have moved.
        offsets: Offsets,
    },
    /// A producer writes.
    Produce {
        /// How many records, by topic.
        records: BTreeMap<String, u64>,
        /// Its `acks`; -1 for all.
        acks: i16,
        /// Whether the records have a producer id.
        idempotent: bool,
        /// Whether they are part of a transaction.
        transactional: bool,
    },
    /// OffsetCommit, or TxnOffsetCommit.
    Commit {
        /// The group.
        group: String,
        /// The offsets of the next records to read.
        offsets: Offsets,
        /// Whether they take effect only with a transaction.
        transactional: bool,
    },
    /// A transaction ends.
    EndTxn {
        /// Whether it is committed.
        commit: bool,
    },
    /// A transactional producer starts.
    InitProducerId {
        /// Its id.
        transactional_id: String,
        /// Its `transaction.timeout.ms`.
        timeout_ms: i32,
    },
    /// A member joins its group.
    Join {
        /// Who.
        member: Member,
        /// Its `session.timeout.ms`; absent where the broker decides (KIP-848).
        session_ms: Option<i32>,
    },
    /// A member asks for its assignment, or acknowledges it (KIP-848).
    Sync {
        /// Who.
        member: Member,
    },
    /// One of the above that cannot be decoded.
    Unreadable {
        /// Its API, its version and the problem.
        why: String,
    },
    /// A request to a service beside Kafka, such as a database: what a client sends before the service answers.
    Call {
        /// The name that the user gave the service.
        service: String,
        /// Whether it is a request of HTTP/1.
        http: bool,
    },
    /// A client asks where partitions begin or end.
    ListOffsets {
        /// The topic-partitions.
        partitions: Vec<String>,
    },
}

/// A member of a consumer group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Member {
    /// The group.
    pub group: String,
    /// The member id; empty before the coordinator has given one.
    pub id: String,
    /// The `group.instance.id` of a static member.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub instance: Option<String>,
    /// Whether it speaks the classic group protocol, and not that of KIP-848.
    pub classic: bool,
}

/// The requests that a moment is counted among, each with what counts as its progress.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Api {
    /// Assignments that were asked for.
    Sync,
    /// Records of the input that were received.
    Fetch,
    /// Records that were written to this topic.
    Produce(String),
    /// Records of the input that were committed, in a transaction or not.
    Commit,
    /// Records that were committed or written, whichever are more.
    EndTxn,
    /// Requests to this service.
    Call(String),
    /// Writes to the client's own files. They are no requests, so [`Progress`] does not count them.
    Write,
}

/// The first request of an API whose progress is at least `at`. It is written `commit@80` or `produce:invoices@1`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// Which requests.
    pub api: Api,
    /// The least progress.
    pub at: u64,
}

impl fmt::Display for Api {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Api::Sync => f.write_str("sync"),
            Api::Fetch => f.write_str("fetch"),
            Api::Produce(topic) => write!(f, "produce:{topic}"),
            Api::Commit => f.write_str("commit"),
            Api::EndTxn => f.write_str("end-txn"),
            Api::Call(service) => write!(f, "call:{service}"),
            Api::Write => f.write_str("write"),
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.api, self.at)
    }
}

/// A text that is no [`Moment`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is no moment: give sync, fetch, produce:TOPIC, commit, end-txn, call:NAME or write, then @ and a number"
)]
pub struct NoMoment(String);

impl FromStr for Moment {
    type Err = NoMoment;

    fn from_str(text: &str) -> Result<Moment, NoMoment> {
        let wrong = || NoMoment(text.to_owned());
        let (api, at) = text.rsplit_once('@').ok_or_else(wrong)?;
        let api = match api {
            "sync" => Api::Sync,
            "fetch" => Api::Fetch,
            "commit" => Api::Commit,
            "end-txn" => Api::EndTxn,
            "write" => Api::Write,
            _ => match api.split_once(':') {
                Some(("produce", topic)) => Api::Produce(topic.to_owned()),
                Some(("call", service)) => Api::Call(service.to_owned()),
                _ => return Err(wrong()),
            },
        };
        Ok(Moment { api, at: at.parse().map_err(|_| wrong())? })
    }
}

impl Moment {
    /// Whether a request that made this [progress](Progress::count) is at this moment or after it.
    #[must_use]
    pub fn is_among(&self, made: &[Moment]) -> bool {
        made.iter().any(|one| one.api == self.api && one.at >= self.at)
    }
}

/// Counts the progress of requests.
#[derive(Debug, Clone, Default)]
pub struct Progress {
    inputs: Vec<String>,
    fetched: Offsets,
    committed: Offsets,
    produced: BTreeMap<String, u64>,
    syncs: u64,
    calls: BTreeMap<String, u64>,
}

impl Progress {
    /// Before the first request of clients that read these topics.
    #[must_use]
    pub fn new(inputs: &[String]) -> Progress {
        Progress { inputs: inputs.to_vec(), ..Progress::default() }
    }

    /// Counts a request, and returns where it stands: nothing for one that is no moment, and several for a Produce to several topics.
    pub fn count(&mut self, request: &Request) -> Vec<Moment> {
        let one = |api, at: Option<u64>| Vec::from_iter(at.map(|at| Moment { api, at }));
        match request {
            Request::Sync { .. } => {
                self.syncs += 1;
                one(Api::Sync, Some(self.syncs))
            }
            Request::Fetch { offsets } => {
                one(Api::Fetch, advance(&mut self.fetched, offsets, &self.inputs))
            }
            Request::Commit { offsets, .. } => {
                one(Api::Commit, advance(&mut self.committed, offsets, &self.inputs))
            }
            Request::EndTxn { commit: true } => {
                let most = self.produced.values().copied().fold(sum(&self.committed), u64::max);
                one(Api::EndTxn, Some(most))
            }
            Request::Produce { records, .. } => {
                let add = |(topic, n): (&String, &u64)| {
                    let all = self.produced.entry(topic.clone()).or_default();
                    *all = all.saturating_add(*n);
                    Moment { api: Api::Produce(topic.clone()), at: *all }
                };
                records.iter().map(add).collect()
            }
            Request::Call { service, .. } => {
                let calls = self.calls.entry(service.clone()).or_default();
                *calls += 1;
                one(Api::Call(service.clone()), Some(*calls))
            }
            _ => Vec::new(),
        }
    }

    /// Grows whenever a fetch or a commit gets further in the input.
    #[must_use]
    pub fn of_input(&self) -> u64 {
        sum(&self.fetched).saturating_add(sum(&self.committed))
    }
}

/// Raises the offsets of the input, and returns their sum unless the request is about other topics.
fn advance(highest: &mut Offsets, offsets: &Offsets, inputs: &[String]) -> Option<u64> {
    let is_input = |key: &str| inputs.iter().any(|topic| topic == topic_of(key));
    let mut of_input = offsets.iter().filter(|(key, _)| is_input(key)).peekable();
    of_input.peek()?;
    for (key, offset) in of_input {
        let known = highest.entry(key.clone()).or_default();
        *known = (*known).max(*offset);
    }
    Some(sum(highest))
}

fn sum(offsets: &Offsets) -> u64 {
    offsets.values().fold(0, |all, offset| all.saturating_add(offset.unsigned_abs()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_reached_by_content_however_the_commits_are_cut() {
        let moment: Moment = "commit@30".parse().unwrap();
        let reached = |commits: &[(&str, i64)]| {
            let mut progress = Progress::new(&["my-orders".into()]);
            commits.iter().position(|(key, offset)| {
                let offsets = Offsets::from([(key.to_string(), *offset)]);
                let commit = Request::Commit { group: "g".into(), offsets, transactional: false };
                moment.is_among(&progress.count(&commit))
            })
        };
        assert_eq!(reached(&[("my-orders-0", 40)]), Some(0));
        let small =
            [("my-orders-0", 10), ("other-0", 99), ("my-orders-0", 15), ("my-orders-1", 15)];
        assert_eq!(reached(&small), Some(3));
        assert_eq!(reached(&small[..3]), None);
        for text in ["sync@1", "produce:a.b-c@7", "end-txn@0", "call:db@3", "write@2"] {
            assert_eq!(text.parse::<Moment>().unwrap().to_string(), text);
        }
        assert!("commit".parse::<Moment>().is_err() && "poll@1".parse::<Moment>().is_err());
    }
}
