//! Parses replica events from chronik-server's INFO log lines. They contain no leader epochs and no truncations.

use crate::logs::LogFact;
use perjury_history::ReplicaStep;

/// Parses a log line about a replica.
pub(super) fn parse(line: &str) -> Option<LogFact> {
    if line.contains("topic absent from metadata") {
        return Some(LogFact::TopicDiscarded(line.rsplit_once(" topic=")?.1.trim().to_owned()));
    }
    let (key, end) = line.split_once(": Restored ")?.1.split_once(": high watermark = ")?;
    let (topic, partition) = key.rsplit_once('-')?;
    let step = ReplicaStep::Recovered { end: end.trim().parse().ok()? };
    Some(LogFact::Replica(topic.to_owned(), partition.parse().ok()?, step))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restored_and_discarded_logs_are_read() {
        let restored = LogFact::Replica("a-b".into(), 2, ReplicaStep::Recovered { end: 601 });
        assert_eq!(parse("INFO builder: Restored a-b-2: high watermark = 601"), Some(restored));
        let discarded = parse("WARN indexer: topic absent from metadata (orphaned) topic=a-b");
        assert_eq!(discarded, Some(LogFact::TopicDiscarded("a-b".into())));
        assert_eq!(parse("INFO handler: Restored partition state: a-b-2"), None);
    }
}
