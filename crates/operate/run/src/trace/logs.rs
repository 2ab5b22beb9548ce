//! The lines of Apache Kafka's logs that belong to a case, and that the history does not have yet.

use chrono::{DateTime, TimeDelta, Utc};
use perjury_history::trace::{About, Body, Logged, Trace};
use perjury_report::finding::{Finding, Step};
use perjury_store::{LogQuery, RunDir, StoreError, read_logs};

const LINES_MAX: usize = 200_000;
/// A line may be read this much later than the response that it is about.
const LAG_NS: i64 = 500_000_000;

pub(super) fn about(
    dir: &RunDir,
    started: DateTime<Utc>,
    finding: &Finding,
    trace: &Trace,
) -> Result<Vec<Logged>, StoreError> {
    let times = || {
        finding
            .chain
            .iter()
            .filter_map(|link| link.time)
            .chain(trace.requests.iter().map(|one| one.sent))
    };
    let at = |ns: i64| started + TimeDelta::nanoseconds(ns);
    let query = LogQuery {
        node: None,
        from: times().min().map(at),
        to: times().max().map(|ns| at(ns + LAG_NS)),
        limit: LINES_MAX,
    };
    let lines = read_logs(dir, &query)?;
    let find = |name: &str, meaning: &dyn Fn(&str) -> Option<About>| {
        Vec::from_iter(lines.iter().filter(|line| names(&line.text, name)).filter_map(|line| {
            Some(Logged {
                about: meaning(&line.text)?,
                broker: line.node.parse().ok()?,
                time: (line.at? - started).num_nanoseconds()?,
                line: line.text.clone(),
            })
        }))
    };
    let first = |steps: &[Step]| {
        finding.chain.iter().find(|link| steps.contains(&link.step)).and_then(|link| link.time)
    };
    let is_before_return = |one: &Logged| Some(one.time) < first(&[Step::Restarted, Step::Elected]);
    let mut all = Vec::new();
    if first(&[Step::OutOfSync]).is_some() {
        // A broker that was paused logs old sets again, so the first line with the smallest set counts.
        let sets = find(&trace.key, &|line| in_sync(line).map(About::InSync))
            .into_iter()
            .filter(is_before_return);
        all.extend(sets.min_by_key(|one| {
            if let About::InSync(set) = &one.about { set.len() } else { usize::MAX }
        }));
    }
    all.extend(
        find(&trace.key, &|line| line.contains(": Cleaning log ").then_some(About::Cleaning))
            .into_iter()
            .rfind(is_before_return),
    );
    for request in trace.requests.iter().filter(|one| one.error.is_some() && !one.is_forged) {
        if let (Body::EndTxn { transactional_id, .. }, Some(answered)) =
            (&request.body, request.answered)
        {
            let warnings = find(transactional_id, &|line| {
                line.contains("] WARN ").then_some(About::Transaction)
            });
            all.extend(
                warnings
                    .into_iter()
                    .find(|one| (request.sent..answered + LAG_NS).contains(&one.time)),
            );
        }
    }
    Ok(all)
}

/// Whether the line has this name, and not only a longer one.
fn names(line: &str, name: &str) -> bool {
    line.split(name)
        .skip(1)
        .any(|rest| !rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '-'))
}

/// The in-sync replicas that a line of `state.change.logger` or `Partition` states.
fn in_sync(line: &str) -> Option<Vec<i32>> {
    let (_, rest) =
        ["isr=[", "ISR updated to ", ", ISR ["].iter().find_map(|sign| line.split_once(sign))?;
    let list = rest.split(|c: char| !c.is_ascii_digit() && !", ".contains(c)).next()?;
    list.split(',').map(|id| id.trim().parse().ok()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_in_sync_replicas_are_read_in_each_of_kafkas_forms() {
        let updated = "INFO [Partition perjury-queue-31 broker=1] ISR updated to 1,2  and version updated to 5";
        assert_eq!(in_sync(updated), Some(vec![1, 2]));
        assert_eq!(
            in_sync("leaderEpoch=3, isr=[1, 3], partitionEpoch=5, replicas=[2, 1, 3]"),
            Some(vec![1, 3])
        );
        assert_eq!(in_sync("high watermark 70, ISR [1], adding replicas []"), Some(vec![1]));
        assert_eq!(in_sync("leaderEpoch=3, isr=[], partitionEpoch=5"), None);
        assert!(names(updated, "perjury-queue-31") && !names(updated, "perjury-queue-3"));
    }
}
