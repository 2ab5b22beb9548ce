//! Bugs that others have published, by the cause that shows them. Neither a verdict nor a search depends on this list.

use super::brief::Cause;

/// A published bug.
#[derive(Debug, Clone, Copy)]
pub struct Published {
    /// The cause that a report proves.
    pub cause: Cause,
    /// Whose bug it is.
    party: &'static str,
    link: &'static str,
    /// The version that has the fix, and what else helps.
    remedy: &'static str,
}

/// All of them.
pub const PUBLISHED: [Published; 4] = [
    Published {
        cause: "late-end-of-transaction",
        party: "Kafka's transaction protocol",
        link: "https://issues.apache.org/jira/browse/KAFKA-17754",
        remedy: "Kafka 4.0 fixes it only for clients that use the new protocol (KIP-890), which librdkafka does not.",
    },
    Published {
        cause: "late-offset-commit",
        party: "Apache Kafka's brokers",
        link: "https://issues.apache.org/jira/browse/KAFKA-15449",
        remedy: "Kafka 3.7.0 has the fix.",
    },
    Published {
        cause: "producer-epoch-raised",
        party: "the client, librdkafka",
        link: "https://github.com/confluentinc/librdkafka/issues/4953",
        remedy: "A longer message.timeout.ms makes it rarer; transactions avoid it.",
    },
    Published {
        cause: "replica-missed-tombstone",
        party: "Apache Kafka's brokers",
        link: "https://www.redpanda.com/blog/kafka-log-compaction-bug-fix-streaming",
        remedy: "Keep delete.retention.ms, one day by default, above the longest absence of a broker, or let such a broker return without its logs.",
    },
];

impl Published {
    /// The bug that has this cause.
    #[must_use]
    pub fn of(cause: &str) -> Option<Published> {
        PUBLISHED.into_iter().find(|bug| bug.cause == cause)
    }
}

impl std::fmt::Display for Published {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "This matches a published bug of {}: see {} for details. {}",
            self.party, self.link, self.remedy
        )
    }
}
