//! The picture of a finding, as data: lanes, the events on them in order, and excerpts of logs. Pages and tickets only draw it.

use super::{Link, Step};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What happened in one case of a finding.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct Diagram {
    /// Who and what took part.
    pub lanes: Vec<Lane>,
    /// The events, in chronological order.
    pub events: Vec<Event>,
    /// The offsets that the case is about.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub logs: Vec<Excerpt>,
}

impl Diagram {
    /// The events of a chain, on a lane for each client and broker.
    #[must_use]
    pub fn of_chain(chain: &[Link]) -> Diagram {
        let mut diagram = Diagram::default();
        for link in chain {
            let mut lane = |name: String, client: bool| {
                diagram.lanes.iter().position(|lane| lane.name == name).unwrap_or_else(|| {
                    diagram.lanes.push(Lane { name, client, periods: Vec::new() });
                    diagram.lanes.len() - 1
                })
            };
            let client = link.process.map(|n| lane(format!("client {n}"), true));
            let broker = link.node.map(|n| lane(format!("broker {n}"), false));
            diagram.events.extend(client.or(broker).map(|lane| Event {
                lane,
                from: client.and(broker),
                time: link.time,
                label: link.label.clone(),
                mark: if link.step == Step::Fault { Mark::Fault } else { Mark::Plain },
                ..Event::default()
            }));
        }
        diagram
    }
}

/// A client, a broker, a coordinator or a topic-partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DiagramLane")]
pub struct Lane {
    /// Its name: `producer 3`, `broker 1`, `orders-2`.
    pub name: String,
    /// Whether it is a client; otherwise it is a part of the cluster.
    pub client: bool,
    /// The periods in which it had a role or a fault. Later ones are drawn over earlier ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub periods: Vec<Period>,
}

/// A period of a lane. Its ends are positions among the events: 0 is before the first event, 1 is the first event, 2 is between the
/// first and the second, and so on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DiagramPeriod")]
pub struct Period {
    /// Where it begins.
    pub from: usize,
    /// Where it ends.
    pub to: usize,
    /// What kind of period it is.
    pub state: State,
    /// The period in a few words: `leader, epoch 2`, `owns orders-1`, `paused`.
    pub label: String,
}

/// The kinds of periods.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "DiagramState")]
pub enum State {
    /// It led or owned a topic-partition, or had a transaction open.
    Active,
    /// It ran, but had a fault.
    Impaired,
    /// It did not run.
    Down,
}

/// One event. Lanes are named by their positions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DiagramEvent")]
pub struct Event {
    /// The lane that it is told of.
    pub lane: usize,
    /// The lane from which a message came to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<usize>,
    /// The lane to which it sent a message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<usize>,
    /// Further lanes that the same fault hit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<usize>,
    /// When, in nanoseconds since the start of the run; absent if that was not observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<i64>,
    /// What happened, in a few words.
    pub label: String,
    /// What it means for the case.
    pub mark: Mark,
    /// Whether the message never arrived.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lost: bool,
    /// Whether it follows from the other events, and the history does not show it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub inferred: bool,
}

/// What an event or a part of a log means for the case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "DiagramMark")]
pub enum Mark {
    /// Nothing is wrong with it.
    #[default]
    Plain,
    /// A fault that was injected.
    Fault,
    /// The damage, or the step that did it.
    Damage,
}

/// Some offsets of a topic-partition, and what became of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DiagramExcerpt")]
pub struct Excerpt {
    /// The topic-partition.
    pub key: String,
    /// Ascending.
    pub cells: Vec<Cell>,
}

/// Consecutive offsets with one fate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "DiagramCell")]
pub struct Cell {
    /// The first offset.
    pub first: i64,
    /// The last offset.
    pub last: i64,
    /// Their fate in a few words.
    pub label: String,
    /// What it means for the case.
    pub mark: Mark,
}

impl Cell {
    /// `offset 7` or `offsets 7–9`.
    pub fn offsets(&self) -> String {
        let Cell { first, last, .. } = self;
        if first == last { format!("offset {first}") } else { format!("offsets {first}–{last}") }
    }
}
