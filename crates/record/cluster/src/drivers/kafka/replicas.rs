//! Parses replica events from the INFO log lines of Apache Kafka's `state.change.logger`, `UnifiedLog` and `LogManager`.

use crate::logs::LogFact;
use perjury_history::ReplicaStep;

/// Parses a log line about a replica.
pub(super) fn parse(line: &str) -> Option<LogFact> {
    if let Some(rest) = after(line, " starts at leader epoch ") {
        let (epoch, start) = (number(rest)?, number(after(rest, "from offset ")?)?);
        let epoch = i32::try_from(epoch).ok()?;
        let watermark = after(rest, "high watermark ").and_then(number);
        if let Some(name) = after(line, "] Leader ") {
            return replica(name, ReplicaStep::Leads { epoch, start, watermark, producers: None });
        }
        let name = after(line, "] Follower ")?;
        return replica(name, ReplicaStep::Follows { epoch, end: start });
    }
    if let Some(to) = after(line, "] Truncating to offset ") {
        let step = ReplicaStep::Truncated { from: None, to: number(to)? };
        return replica(after(line, "[UnifiedLog partition=")?, step);
    }
    if let Some(to) = after(line, "] Incremented log start offset to ") {
        let step = ReplicaStep::BeginningMoved { to: number(to)? };
        return replica(after(line, "[UnifiedLog partition=")?, step);
    }
    let log = after(line, "Completed load of Log(dir=")?;
    let partition = i32::try_from(number(after(log, ", partition=")?)?).ok()?;
    let topic = after(log, ", topic=")?.split(',').next()?.to_owned();
    let end = number(after(log, "log-end-offset ")?)?;
    Some(LogFact::Replica(topic, partition, ReplicaStep::Recovered { end }))
}

/// The step of the replica whose name, `topic-partition`, the text begins with.
fn replica(text: &str, step: ReplicaStep) -> Option<LogFact> {
    let name = text.split([' ', ',']).next()?;
    let (topic, partition) = name.rsplit_once('-')?;
    Some(LogFact::Replica(topic.to_owned(), partition.parse().ok()?, step))
}

fn after<'l>(line: &'l str, phrase: &str) -> Option<&'l str> {
    line.split_once(phrase).map(|(_, rest)| rest)
}

/// The number that the text begins with.
fn number(text: &str) -> Option<i64> {
    let end = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    text[..end].parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_about_replicas_are_read_and_others_are_not() {
        let log = "[UnifiedLog partition=my-orders-2, dir=/data]";
        let cases = [
            (
                "[Broker id=1] Leader my-orders-2 with topic id Some(x) starts at leader epoch 1 from offset 7145 with partition \
                 epoch 1, high watermark 7101, ISR [1,2], adding replicas []"
                    .to_owned(),
                ReplicaStep::Leads {
                    epoch: 1,
                    start: 7145,
                    watermark: Some(7101),
                    producers: None,
                },
            ),
            (
                "[Broker id=2] Follower my-orders-2 starts at leader epoch 1 from offset 7191 with partition epoch 1 and high \
                 watermark 7125. Current leader is 1."
                    .to_owned(),
                ReplicaStep::Follows { epoch: 1, end: 7191 },
            ),
            (
                format!("{log} Truncating to offset 7145 (UnifiedLog)"),
                ReplicaStep::Truncated { from: None, to: 7145 },
            ),
            (
                format!("{log} Incremented log start offset to 40 due to segment deletion"),
                ReplicaStep::BeginningMoved { to: 40 },
            ),
            (
                "Completed load of Log(dir=/data/my-orders-2, topicId=x, topic=my-orders, partition=2, highWatermark=0, \
                 logEndOffset=12618) with 1 segments, local-log-start-offset 0 and log-end-offset 12618 in 256ms"
                    .to_owned(),
                ReplicaStep::Recovered { end: 12618 },
            ),
        ];
        for (message, step) in cases {
            let line = format!("[2026-11-01 10:00:00,123] INFO {message}");
            assert_eq!(
                parse(&line),
                Some(LogFact::Replica("my-orders".into(), 2, step)),
                "{message}"
            );
        }
        let nothing = format!("{log} Truncating to 0 has no effect as the largest offset is -1");
        assert_eq!(parse(&nothing), None);
    }
}
