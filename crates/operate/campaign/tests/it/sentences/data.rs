//! The data of a report agree with one another and with the history.

use super::claims::Reader;
use super::counts::{FIELDS, listed};
use super::facts::items;
use perjury_checker::finding::{Finding, Link, Step};
use perjury_checker::ledger::{Ledger, OffsetRanges, Tone};
use perjury_checker::report::Anomaly;
use perjury_checker::{Report, Verdict};

pub(super) fn untrue(reader: &Reader<'_>) -> Vec<String> {
    let report = reader.report;
    let mut all: Vec<String> = report.ledger.iter().flat_map(|l| of_ledger(reader, l)).collect();
    for (name, anomaly) in &report.anomalies {
        all.extend(of_anomaly(anomaly).map(|what| format!("{name}: {what}")));
    }
    for finding in &report.findings {
        all.extend(
            of_finding(report, finding).map(|what| format!("{}: {what}", finding.signature)),
        );
        for link in &finding.chain {
            all.extend(of_link(reader, link).map(|what| format!("{what}: {link:?}")));
        }
    }
    all
}

/// The complaints whose conditions do not hold.
fn unless<const N: usize>(checks: [(bool, &'static str); N]) -> impl Iterator<Item = &'static str> {
    checks.into_iter().filter(|(holds, _)| !holds).map(|(_, complaint)| complaint)
}

fn of_ledger(reader: &Reader<'_>, ledger: &Ledger) -> Vec<String> {
    let (report, total) = (reader.report, &ledger.fates);
    let tone = match report.verdict {
        Verdict::Invalid => Tone::Bad,
        _ if total.lost + total.duplicated > 0 => Tone::Warning,
        Verdict::Unknown => Tone::Unknown,
        Verdict::Valid => Tone::Good,
    };
    let sums = FIELDS.iter().all(|(_, count, _)| {
        ledger.partitions.iter().map(|one| count(&one.fates)).sum::<u64>() == count(total)
    });
    let mut all = ledger.partitions.iter().map(|one| &one.fates).chain([total]);
    let is_known = |key: &String| reader.facts.records.contains_key(key);
    let complaints = unless([
        (sums, "the partitions do not sum to the totals"),
        (
            all.clone().all(|f| f.present + f.lost + f.removed + f.undetermined == f.acknowledged),
            "the states do not sum to the acknowledged records",
        ),
        (
            all.all(|f| f.duplicated <= f.present && f.lost_after_read <= f.lost),
            "a part is greater than its whole",
        ),
        (
            ledger.partitions.iter().all(|one| is_known(&one.key)),
            "a partition is not in the history",
        ),
        (report.answer.as_ref().is_some_and(|answer| answer.tone == tone), "the tone does not fit"),
        (
            report.confidence.as_ref().is_none_or(|bound| {
                (bound.acknowledged, bound.lost) == (total.acknowledged, total.lost)
            }),
            "the statistical bound is computed from other counts",
        ),
    ]);
    complaints.map(|what| format!("{what}: {total:?}")).collect()
}

pub(super) fn holds(offsets: &OffsetRanges, offset: i64) -> bool {
    let is_unlisted =
        offsets.more > 0 && offsets.ranges.last().is_some_and(|[_, end]| offset > *end);
    is_unlisted || offsets.ranges.iter().any(|[first, last]| (*first..=*last).contains(&offset))
}

fn of_anomaly(anomaly: &Anomaly) -> impl Iterator<Item = &'static str> {
    let places = &anomaly.places;
    let mut examples = anomaly.examples.iter().take(usize::try_from(listed(anomaly)).unwrap_or(0));
    let placed = places.iter().map(|place| place.count).sum::<u64>();
    let has_all = examples.all(|example| {
        places.iter().any(|place| {
            example.key.as_ref() == Some(&place.key)
                // A place lists no offsets unless they are known for all of its cases.
&& (place.offsets.is_empty() || example.offset.is_none_or(|offset| holds(&place.offsets, offset)))
        })
    });
    unless([
        (places.is_empty() || placed == listed(anomaly), "its places do not sum to its cases"),
        (places.is_empty() || has_all, "an example is in none of its places"),
    ])
}

fn of_finding(report: &Report, finding: &Finding) -> impl Iterator<Item = &'static str> {
    let anomaly = report.anomalies.get(&finding.anomaly);
    let cases = |one: &Finding| one.harm.as_ref()?.cases.get(&finding.anomaly).copied();
    let sharing = report.findings.iter().filter(|one| one.is_about(&finding.anomaly));
    let in_findings: u64 = sharing.map(|one| cases(one).unwrap_or(one.count)).sum();
    unless([
        (
            anomaly.is_some_and(|one| one.violations == 0 || listed(one) == in_findings),
            "its anomaly has another count",
        ),
        (cases(finding).is_none_or(|own| own == finding.count), "its harm has another count"),
        (
            finding.explains.iter().all(|name| report.anomalies.contains_key(name)),
            "it explains what was not found",
        ),
    ])
}

/// A link of a chain has the broker, the client and the time of the event that it cites.
fn of_link(reader: &Reader<'_>, link: &Link) -> impl Iterator<Item = &'static str> {
    let row = link.op.and_then(|op| reader.facts.row(op));
    let broker = link.node.map(i64::from);
    let was_hit = |broker: i64| {
        row.is_some_and(|row| {
            items(&row["value"]["nodes"]).any(|hit| *hit == broker)
                || (row["f"] == "log" && row["value"]["node"] == broker)
        })
    };
    let has_time = |ns: i64| {
        row.is_none_or(|row| {
            [&row["time"], &row["value"]["at"], &row["value"]["time"]].contains(&&ns.into())
        }) || (link.text.ends_with("after the kill.") && reader.precedes_kill(ns))
    };
    let is_of_client = row.is_some_and(|row| row["process"].is_u64());
    let is_own =
        |client: u32| row.is_some_and(|row| row["process"] == client || row["producer"] == client);
    unless([
        (row.is_some() == link.op.is_some(), "the history has no such event"),
        (broker.is_none_or(|broker| reader.facts.brokers.contains(&broker)), "no such broker"),
        (
            link.step != Step::Fault || broker.is_none_or(was_hit),
            "the fault did not hit that broker",
        ),
        (
            link.step != Step::Elected || broker.is_none_or(|broker| reader.led(broker, None)),
            "that broker never led",
        ),
        (!is_of_client || link.process.is_none_or(is_own), "the event is another client's"),
        (link.time.is_none_or(has_time), "the event has another time"),
    ])
}
