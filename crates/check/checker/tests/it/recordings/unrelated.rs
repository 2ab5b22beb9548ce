//! Faults and elections that cannot have done anything to the records of a history.

use super::items;
use super::{Recording, SECOND, time};
use perjury_history::{FaultType, Maintenance};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// No history has a broker with this id.
const OTHER_BROKER: i64 = 99;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Addition {
    FaultLongBefore,
    FaultAfterwards,
    FaultOfAnotherBroker,
    /// Of a follower that never leads.
    FaultOfAFollower,
    /// A lost response to a request that neither writes nor reads.
    LostDescription,
    ElectionAfterwards,
    ElectionOfAnotherTopic,
}

impl Addition {
    pub(super) const ALL: [Addition; 7] = [
        Self::FaultLongBefore,
        Self::FaultAfterwards,
        Self::FaultOfAnotherBroker,
        Self::FaultOfAFollower,
        Self::LostDescription,
        Self::ElectionAfterwards,
        Self::ElectionOfAnotherTopic,
    ];
}

const ELECTIONS: [&str; 6] =
    ["clean", "unclean", "requested", "of the same leader", "after a missed one", "of nobody"];

/// What a history shows of its cluster, and so which events are irrelevant to it.
pub(super) struct Surroundings {
    first: i64,
    last: i64,
    last_leader: Option<Value>,
    /// Whether it shows the leaders of its coordinators, or needs none. Otherwise they may be on any broker.
    knows_coordinators: bool,
    /// Whether it shows the leaders and the replicas of all its partitions.
    knows_replicas: bool,
    /// One that never leads, in a history with a violation that nothing else disturbs.
    follower: Option<i64>,
}

impl Surroundings {
    pub(super) fn of(run: &Recording, is_violated: bool) -> Option<Surroundings> {
        let (header, rows) = run.0.split_first()?;
        let of =
            |f: &'static str| rows.iter().filter(move |row| row["f"] == f).map(|row| &row["value"]);
        let key = |value: &Value| {
            format!("{}-{}", value["topic"].as_str().unwrap_or(""), value["partition"])
        };
        let (led, replicated): (BTreeSet<_>, BTreeSet<_>) =
            (of("leader").map(key).collect(), of("isr").map(key).collect());
        let steps = rows.iter().flat_map(|row| items(&row["value"]));
        let mut sent_to =
            steps.filter(|step| step[0] == "send").map(|step| step[1].as_str().unwrap_or(""));
        let is_plain = |row: &Value| {
            row["group"].is_null()
                && ["txn", "subscribe", "share-fetch"].iter().all(|f| row["f"] != *f)
        };
        let knows_coordinators = led.contains("__consumer_offsets-0") || rows.iter().all(is_plain);
        let knows_replicas = knows_coordinators
            && !replicated.is_empty()
            && header["claims"]["all-faults"] != false
            && sent_to.all(|key| led.contains(key) && replicated.contains(key));
        // Where a follower is needed to go on, or to keep a second copy, its fault matters.
        let is_calm = |row: &Value| row["value"]["fault"].is_null() && row["f"] != "txn";
        let has_follower = is_violated && knows_replicas && rows.iter().all(is_calm);
        let leaders = BTreeSet::from_iter(of("leader").filter_map(|value| value["to"].as_i64()));
        let in_sync = of("isr").flat_map(|value| items(&value["isr"])).filter_map(Value::as_i64);
        let follower = in_sync.filter(|node| !leaders.contains(node)).max();
        Some(Surroundings {
            first: rows.iter().map(time).min()?,
            last: rows.iter().map(time).max()?,
            last_leader: of("leader").next_back().cloned(),
            knows_coordinators,
            knows_replicas,
            follower: follower.filter(|_| has_follower && of("leader").count() == led.len()),
        })
    }
}

fn fault(f: &str, node: i64, from: i64, to: i64) -> Vec<Value> {
    let row = |phase: &str, time: i64| {
        let value = json!({"fault": 9_000, "nodes": [node], "phase": phase, "witnessed": true});
        json!({"time": time, "process": "nemesis", "type": "info", "f": f, "value": value})
    };
    vec![row("inject", from), row("injected", from), row("heal", to), row("healed", to)]
}

/// The rows in which the partition of this row about a leader gets another one.
fn election(kind: &str, old: &Value, time: i64) -> Option<Vec<Value>> {
    let (topic, partition, epoch) = (&old["topic"], &old["partition"], old["epoch"].as_i64()?);
    let row = |f: &str, value: Value| json!({"time": time, "process": "cluster", "type": "info", "f": f, "value": value});
    let (to, epoch, in_sync) = match kind {
        "clean" => (json!(2), epoch + 1, json!([2, 3])),
        "of the same leader" => (old["to"].clone(), epoch + 1, json!([1, 2, 3])),
        "after a missed one" => (json!(3), epoch + 2, json!([3])),
        "of nobody" => (Value::Null, epoch + 1, json!([])),
        _ => (json!(OTHER_BROKER), epoch + 1, json!([OTHER_BROKER])),
    };
    let keys = [format!("{}-{partition}", topic.as_str()?)];
    let request = |outcome: &str| {
        let value = json!({"type": "UNCLEAN", "keys": keys});
        json!({"time": time, "process": 9_000, "type": outcome, "f": "elect-leaders", "value": value})
    };
    let requests = ["invoke", "ok"].map(request).into_iter().filter(|_| kind == "requested");
    let leader = json!({"topic": topic, "partition": partition, "from": old["to"], "to": to, "epoch": epoch});
    let in_sync = json!({"topic": topic, "partition": partition, "isr": in_sync});
    Some(requests.chain([row("leader", leader), row("isr", in_sync)]).collect())
}

/// The rows to add, unless the history does not show that they would be irrelevant.
fn rows(
    around: &Surroundings,
    addition: Addition,
    kind: &str,
    rng: &mut StdRng,
) -> Option<Vec<Value>> {
    let Surroundings { first, last, knows_coordinators, knows_replicas, .. } = *around;
    let (at, later) = (rng.random_range(first..=last), last + rng.random_range(1..5 * SECOND));
    let until = (at + SECOND).min(last);
    let cost = kind.parse().ok().map(FaultType::cost);
    let hits_all = cost.map_or(kind == Maintenance::Upgrade.as_str(), |cost| cost.hits_all);
    match addition {
        Addition::FaultLongBefore => {
            // A broker may come across damaged files at any later time.
            let lasts = cost.is_some_and(|cost| cost.leaves_damage);
            let node = if lasts { knows_replicas.then_some(OTHER_BROKER)? } else { 1 };
            Some(fault(kind, node, first - 30 * SECOND, first - 29 * SECOND))
        }
        Addition::FaultAfterwards => Some(fault(kind, 1, later, later + SECOND)),
        Addition::FaultOfAnotherBroker => {
            (knows_replicas && !hits_all).then(|| fault(kind, OTHER_BROKER, at, until))
        }
        Addition::FaultOfAFollower => {
            (!hits_all).then_some(fault(kind, around.follower?, at, until))
        }
        Addition::LostDescription => {
            let mut rows = fault(kind, 1, at, until);
            rows[0]["api"] = "DescribeConfigs".into();
            Some(rows)
        }
        Addition::ElectionAfterwards => {
            let mut rows = election(kind, around.last_leader.as_ref()?, later + 10 * SECOND)?;
            rows.retain(|row| knows_replicas || row["f"] != "isr");
            Some(rows)
        }
        Addition::ElectionOfAnotherTopic => {
            let old =
                json!({"topic": "elsewhere", "partition": 0, "from": null, "to": 1, "epoch": 0});
            let begins = json!({"time": first, "process": "cluster", "type": "info", "f": "leader", "value": old});
            let mut rows = election(kind, &old, at)?;
            rows.retain(|row| knows_replicas || row["f"] != "isr");
            knows_coordinators.then(|| [begins].into_iter().chain(rows).collect())
        }
    }
}

/// So many additions of one sort, each with its kind of fault or election.
pub(super) fn draw(
    around: &Surroundings,
    addition: Addition,
    count: usize,
    rng: &mut StdRng,
) -> Vec<(&'static str, Vec<Value>)> {
    let mut kinds = match addition {
        Addition::ElectionAfterwards | Addition::ElectionOfAnotherTopic => ELECTIONS.to_vec(),
        Addition::LostDescription => vec![FaultType::DropResponse.as_str()],
        _ => FaultType::described().map(|(name, _)| name).collect(),
    };
    kinds.shuffle(rng);
    let drawn =
        kinds.into_iter().filter_map(|kind| Some((kind, rows(around, addition, kind, rng)?)));
    drawn.take(count).collect()
}
