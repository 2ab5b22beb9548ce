//! Commands that show the damage on the cluster itself.

use perjury_history::IsolationLevel;
use perjury_report::ledger::{OffsetRanges, Spans};
use perjury_report::report::Report;
use std::collections::BTreeMap;

/// Lines for `kcat` (formerly kafkacat), at most `max` of them, each of which reads one range of damaged offsets; `$B` stands for
/// the bootstrap servers. Cases without topic-partition or offset produce no line.
///
/// The consumer uses the run's isolation level, because the promises depend on it.
pub fn kcat(report: &Report, max: usize) -> Vec<String> {
    let isolation = report.contract.config.isolation_level;
    let isolation = isolation.map_or("read_committed", IsolationLevel::as_str);
    let mut ranges = Vec::new();
    for (key, all) in damaged(report) {
        let Some(at) = topic_partition(key) else { continue };
        let joined =
            OffsetRanges::from(Spans(all)).ranges.into_iter().filter(|[first, _]| *first >= 0);
        ranges.extend(joined.enumerate().map(|(nth, range)| (nth, at, range)));
    }
    // The first range of every topic-partition comes before the second of any.
    ranges.sort_by_key(|(nth, ..)| *nth);
    ranges.truncate(max);
    ranges.sort_by_key(|(_, at, range)| (*at, *range));
    let line = |(_, (topic, partition), [first, last]): (usize, (&str, u32), [i64; 2])| {
        format!(
            "kcat -b $B -C -t {} -p {partition} -o {first} -c {} -e -X isolation.level={isolation} -f '%p %o %k %s\\n'",
            quoted(topic),
            last.abs_diff(first) + 1,
        )
    };
    ranges.into_iter().map(line).collect()
}

/// The offsets of lost and duplicated records, and those at which a promise broke. The offsets of consequences are not among them:
/// a consumer that steps over damage is seen at the intact records around it.
fn damaged(report: &Report) -> BTreeMap<&str, Vec<[i64; 2]>> {
    let mut all: BTreeMap<&str, Vec<[i64; 2]>> = BTreeMap::new();
    for partition in report.ledger.iter().flat_map(|ledger| &ledger.partitions) {
        let (lost, copies) = (&partition.offsets.lost, &partition.offsets.duplicated);
        all.entry(&partition.key).or_default().extend(lost.ranges.iter().chain(&copies.ranges));
    }
    let leads = |name: &str| report.findings.iter().any(|finding| finding.anomaly == name);
    for (_, anomaly) in report.violations().filter(|(name, _)| leads(name)) {
        for place in &anomaly.places {
            all.entry(&place.key).or_default().extend(&place.offsets.ranges);
        }
    }
    all
}

fn topic_partition(key: &str) -> Option<(&str, u32)> {
    let (topic, partition) = key.rsplit_once('-')?;
    // In `orders--1` the partition is not known.
    (!topic.is_empty() && !key.ends_with("--1")).then_some((topic, partition.parse().ok()?))
}

/// A topic as one word of a command on one line.
fn quoted(topic: &str) -> String {
    perjury_report::words::quoted(&topic.replace(char::is_control, ""))
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn topics_are_no_shell_code() {
        assert_eq!(quoted("orders.v1"), "orders.v1");
        assert_eq!(quoted("a; rm -rf 'x'"), "'a; rm -rf '\\''x'\\'''");
    }
}
