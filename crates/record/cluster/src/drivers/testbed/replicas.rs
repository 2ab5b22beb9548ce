//! Parses replica events from the embedded testbed's log lines.

use crate::logs::LogFact;
use perjury_history::ReplicaStep;

/// Parses a log line about a replica.
pub(super) fn parse(line: &str) -> Option<LogFact> {
    let number = |name: &str| field(line, name)?.parse::<i64>().ok();
    let epoch = || i32::try_from(number("epoch")?).ok();
    let says = |message: &str| line.contains(message);
    let step = if says(": replica leads ") {
        let (epoch, start) = (epoch()?, number("start")?);
        let producers = field(line, "producers").and_then(|n| n.parse().ok());
        ReplicaStep::Leads { epoch, start, watermark: number("watermark"), producers }
    } else if says(": replica follows ") {
        ReplicaStep::Follows { epoch: epoch()?, end: number("end")? }
    } else if says(": log truncated ") {
        ReplicaStep::Truncated { from: number("from"), to: number("to")? }
    } else if says(": log recovered ") {
        ReplicaStep::Recovered { end: number("end_offset")? }
    } else if says(": beginning of log moved ") {
        ReplicaStep::BeginningMoved { to: number("to")? }
    } else {
        return None;
    };
    let partition = i32::try_from(number("partition")?).ok()?;
    Some(LogFact::Replica(field(line, "topic")?.trim_matches('"').to_owned(), partition, step))
}

/// The value of a field as `tracing` writes it, `name=value`.
fn field<'l>(line: &'l str, name: &str) -> Option<&'l str> {
    line.split(' ').find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_about_replicas_are_read_and_others_are_not() {
        let line = |message: &str| {
            format!("2026-11-01T10:00:00Z  INFO perjury_testbed::replica::partition: {message}")
        };
        let cases = [
            (
                r#"replica leads topic="t" partition=2 epoch=4 start=10 watermark=9 producers=3"#,
                ReplicaStep::Leads { epoch: 4, start: 10, watermark: Some(9), producers: Some(3) },
            ),
            (
                r#"replica follows topic="t" partition=2 epoch=4 end=12"#,
                ReplicaStep::Follows { epoch: 4, end: 12 },
            ),
            (
                r#"log truncated topic="t" partition=2 from=12 to=10 reason="divergent""#,
                ReplicaStep::Truncated { from: Some(12), to: 10 },
            ),
            (
                r#"log recovered topic="t" partition=2 end_offset=12 dropped_bytes=0"#,
                ReplicaStep::Recovered { end: 12 },
            ),
            (
                r#"beginning of log moved topic="t" partition=2 from=0 to=5"#,
                ReplicaStep::BeginningMoved { to: 5 },
            ),
        ];
        for (message, step) in cases {
            assert_eq!(
                parse(&line(message)),
                Some(LogFact::Replica("t".into(), 2, step)),
                "{message}"
            );
        }
        assert_eq!(parse(&line(r#"isr changed topic="t" partition=2 isr=[1, 2]"#)), None);
        assert_eq!(parse(&line(r#"replica leads topic="t" partition=2 epoch=4"#)), None);
    }
}
