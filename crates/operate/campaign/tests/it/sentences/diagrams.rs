//! What a diagram draws agrees with the history and with the report's data. Its labels are read with the other texts.

use super::claims::{Reader, numbers};
use super::data::holds;
use super::facts::items;
use perjury_checker::finding::Finding;
use perjury_checker::finding::diagram::{Diagram, Event, Lane, Mark, State};
use std::collections::BTreeSet;

pub(super) fn untrue(reader: &Reader<'_>) -> Vec<String> {
    let mut all = Vec::new();
    for finding in &reader.report.findings {
        let Some(diagram) = &finding.diagram else { continue };
        all.extend(diagram.lanes.iter().flat_map(|lane| of_lane(reader, lane)));
        let wrong = diagram.events.iter().filter(|event| !has_happened(reader, diagram, event));
        all.extend(wrong.map(|event| format!("the history does not have {event:?}")));
        all.extend(of_excerpts(reader, finding, diagram));
    }
    all
}

fn broker(lane: &Lane) -> Option<i64> {
    numbers(lane.name.split_once("broker ")?.1).first().copied()
}

/// A broker is drawn as leader only if it led, and as impaired only if a fault hit it.
fn of_lane(reader: &Reader<'_>, lane: &Lane) -> Vec<String> {
    let Some(broker) = broker(lane) else { return Vec::new() };
    let wrong = lane.periods.iter().filter(|period| match period.state {
        State::Active => period.label.contains("leader") && !reader.led(broker, None),
        State::Impaired => !reader.facts.faults.iter().any(|(_, hit)| hit.contains(&broker)),
        _ => false,
    });
    wrong.map(|period| format!("{} never had {period:?}", lane.name)).collect()
}

/// An event has the time of a row. That of a fault names the brokers on which it is drawn.
fn has_happened(reader: &Reader<'_>, diagram: &Diagram, event: &Event) -> bool {
    let Some(time) = event.time else { return true };
    if event.from.is_some() && reader.precedes_kill(time) {
        return true;
    }
    let lanes = event.also.iter().chain([&event.lane]).map(|lane| &diagram.lanes[*lane]);
    let mut drawn: BTreeSet<i64> = lanes.filter_map(broker).collect();
    // On the lane of a partition, the label names them.
    if drawn.is_empty() && event.label.starts_with("all brokers") {
        drawn.extend(&reader.facts.brokers);
    } else if drawn.is_empty() && event.label.starts_with("broker") {
        drawn.extend(numbers(&event.label));
    }
    let rows = reader.facts.rows.iter();
    let mut then = rows.filter(|row| {
        [&row["time"], &row["value"]["at"], &row["commit_at"]].iter().any(|at| **at == time)
    });
    then.any(|row| {
        let hit = items(&row["value"]["nodes"]).filter_map(|node| node.as_i64());
        event.mark != Mark::Fault || drawn == hit.collect()
    })
}

/// The offsets that a diagram marks as damaged are where the ledger or an anomaly of its finding has damage.
fn of_excerpts(reader: &Reader<'_>, finding: &Finding, diagram: &Diagram) -> Vec<String> {
    let report = reader.report;
    let mut untrue = Vec::new();
    for log in &diagram.logs {
        let anomalies = report.anomalies.iter().filter(|(name, _)| finding.is_about(name));
        let places =
            anomalies.clone().flat_map(|(_, anomaly)| &anomaly.places).filter(|p| p.key == log.key);
        let partitions =
            report.ledger.iter().flat_map(|l| &l.partitions).filter(|p| p.key == log.key);
        let damage: Vec<_> = partitions
            .flat_map(|one| [&one.offsets.lost, &one.offsets.duplicated])
            .chain(places.map(|place| &place.offsets))
            .collect();
        let examples = anomalies.flat_map(|(_, anomaly)| &anomaly.examples);
        let examples = examples.filter(|example| example.key.as_ref() == Some(&log.key));
        let shown: Vec<i64> = examples.filter_map(|example| example.offset).collect();
        let is_damaged = |offset: i64| {
            shown.contains(&offset) || damage.iter().any(|offsets| holds(offsets, offset))
        };
        let marked = log.cells.iter().filter(|cell| cell.mark == Mark::Damage);
        let wrong = marked.filter(|cell| !(cell.first - 1..=cell.last + 1).any(is_damaged));
        untrue.extend(wrong.map(|cell| format!("{} has no damage at {cell:?}", log.key)));
        if !reader.facts.names.contains(&log.key) {
            untrue.push(format!("the history has no partition {}", log.key));
        }
    }
    untrue
}
