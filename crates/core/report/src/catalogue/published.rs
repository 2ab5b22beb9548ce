//! Bugs that others have published, by the cause that shows them. Neither a verdict nor a search depends on this list.

use super::brief::Cause;

/// A published bug.
#[derive(Debug, Clone, Copy)]
pub struct Published {
    /// The cause that a report proves.
    pub cause: Cause,
    /// Whose bug it is.
    pub(super) owner: &'static str,
    /// Where it is described.
    pub link: &'static str,
    /// The release of Apache Kafka on which `perjury calibrate --real` looks for it.
    pub affected: Option<&'static str>,
    /// The client that it needs there, unless the default one shows it.
    pub client: Option<&'static str>,
    /// Whether the newest release has a fix.
    pub is_fixed: bool,
    /// Which systems have it.
    pub(super) scope: Scope,
    /// The version that has the fix, and what else helps.
    pub(super) remedy: &'static str,
}

/// The name of Apache Kafka's Java client in histories.
pub const JAVA: &str = "kafka-clients";
/// That of librdkafka.
pub const LIBRDKAFKA: &str = "librdkafka";

/// What was tested, as far as a history names it.
#[derive(Debug, Clone, Copy, Default)]
pub struct System<'a> {
    /// The version of the brokers, if they are Apache Kafka's.
    pub kafka: Option<&'a str>,
    /// The name and the version of the client library.
    pub client: Option<(&'a str, &'a str)>,
    /// The highest version of the EndTxn requests on the wire.
    pub end_txn_version: Option<i16>,
    /// The level of the feature `transaction.version` that the brokers reported.
    pub transaction_version: Option<u16>,
}

/// From this version on, EndTxn raises the producer's epoch, so that a broker can tell a late request from a timely one (KIP-890).
const END_TXN_WITH_NEW_EPOCH: i16 = 5;

impl System<'_> {
    /// Whether its producers used version 2 of the transaction protocol (KIP-890). Without it, a late EndTxn has the same bytes as a
    /// timely one. The wire decides; where that was not captured, both the brokers and the client must be known to support it.
    #[must_use]
    pub fn has_transactions_v2(&self) -> bool {
        let is_new = |version: &str| release(version) >= Some([4, 0, 0]);
        let in_brokers = match self.transaction_version {
            Some(level) => level >= 2,
            None => self.kafka.is_some_and(is_new),
        };
        let in_client = self.client.is_some_and(|(name, version)| name == JAVA && is_new(version));
        self.end_txn_version
            .map_or(in_brokers && in_client, |version| version >= END_TXN_WITH_NEW_EPOCH)
    }
}

type Release = [u32; 3];

/// Later than any release.
pub(super) const UNFIXED: Release = [u32::MAX; 3];

#[derive(Debug, Clone, Copy)]
pub(super) enum Scope {
    /// Apache Kafka's brokers before this release.
    Brokers(Release),
    /// A client library before this release, with any broker.
    Client(&'static str, Release),
    /// Any broker, unless the producers use version 2 of the transaction protocol (KIP-890).
    OldTransactions,
}

fn release(version: &str) -> Option<Release> {
    let mut numbers = version.split(['.', '-']).map_while(|number| number.parse().ok()).peekable();
    numbers.peek().is_some().then(|| std::array::from_fn(|_| numbers.next().unwrap_or(0)))
}

fn is_before(version: &str, fixed: Release) -> bool {
    release(version).is_some_and(|own| own < fixed)
}

const LATE_REQUEST: Published = Published {
    cause: "late-end-of-transaction",
    owner: "Kafka's transaction protocol",
    link: "https://issues.apache.org/jira/browse/KAFKA-17754",
    affected: Some("4.4.0"),
    client: None,
    is_fixed: false,
    scope: Scope::OldTransactions,
    remedy: "The fix needs Kafka 4.0 or newer and a client that supports KIP-890, such as the Java client 4.0. librdkafka does not support KIP-890.",
};

const MISSED_TOMBSTONE: Published = Published {
    cause: "replica-missed-tombstone",
    owner: "Apache Kafka's brokers",
    link: "https://www.redpanda.com/blog/kafka-log-compaction-bug-fix-streaming",
    affected: Some("4.4.0"),
    client: None,
    is_fixed: false,
    scope: Scope::Brokers(UNFIXED),
    remedy: "Set delete.retention.ms (default: one day) higher than the longest time that a broker may be offline, or empty that broker's log directories before it rejoins.",
};

pub(super) const LARGEST_TIMESTAMP_MISPLACED: Published = Published {
    cause: "largest-timestamp-misplaced",
    owner: "Apache Kafka's brokers",
    link: "https://issues.apache.org/jira/browse/KAFKA-16310",
    affected: Some("3.6.0"),
    client: None,
    is_fixed: true,
    scope: Scope::Brokers([3, 8, 0]),
    remedy: "Kafka 3.8.0 has the fix. Until then, pass the returned timestamp to offsetsForTimes to get the right offset.",
};

/// All that a cause shows.
pub const PUBLISHED: [Published; 12] = [
    LATE_REQUEST,
    // The same defect: a request does not say to which transaction it belongs.
    Published { cause: "late-offsets-overwrote", affected: None, ..LATE_REQUEST },
    Published {
        cause: "late-offset-commit",
        owner: "Apache Kafka's brokers",
        link: "https://issues.apache.org/jira/browse/KAFKA-15449",
        affected: Some("3.6.0"),
        client: None,
        is_fixed: true,
        scope: Scope::Brokers([3, 7, 0]),
        remedy: "Kafka 3.7.0 has the fix.",
    },
    Published {
        cause: "producer-epoch-raised",
        owner: "the client, librdkafka",
        link: "https://github.com/confluentinc/librdkafka/issues/4953",
        affected: None,
        client: None,
        is_fixed: false,
        scope: Scope::Client(LIBRDKAFKA, UNFIXED),
        remedy: "A longer message.timeout.ms makes it rarer; transactions avoid it.",
    },
    Published {
        cause: "retry-refused",
        owner: "Apache Kafka's brokers",
        link: "https://issues.apache.org/jira/browse/KAFKA-12207",
        affected: None,
        client: None,
        is_fixed: false,
        scope: Scope::Brokers(UNFIXED),
        remedy: "After a restart a broker recognises only the last batch of each producer. Transactions avoid it, and so does max.in.flight.requests.per.connection=1.",
    },
    MISSED_TOMBSTONE,
    Published { cause: "replica-missed-marker", ..MISSED_TOMBSTONE },
    Published {
        cause: "last-replica-lost-tail",
        owner: "Kafka's replication protocol",
        link: "https://kafka.apache.org/42/operations/eligible-leader-replicas",
        affected: Some("4.0.0"),
        client: None,
        is_fixed: true,
        scope: Scope::Brokers([4, 1, 0]),
        remedy: "KIP-966 fixes it. From Kafka 4.1 on, new clusters have this fix enabled by default.",
    },
    LARGEST_TIMESTAMP_MISPLACED,
    Published {
        cause: "expired-batch-overwritten",
        owner: "Apache Kafka's Java producer",
        link: "https://issues.apache.org/jira/browse/KAFKA-19012",
        affected: Some("4.0.0"),
        client: Some("java"),
        is_fixed: true,
        scope: Scope::Client(JAVA, [4, 1, 2]),
        remedy: "The Java client 4.1.2 has the fix.",
    },
    Published {
        cause: "acknowledgement-dropped",
        owner: "Apache Kafka's Java share consumer",
        link: "https://issues.apache.org/jira/browse/KAFKA-20330",
        affected: Some("4.2.0"),
        client: Some("java"),
        is_fixed: true,
        scope: Scope::Client(JAVA, [4, 4, 0]),
        remedy: "The Java client 4.4.0 has the fix. Until then, treat a partition that is missing from the result of commitSync as failed.",
    },
    Published {
        cause: "late-write-accepted",
        owner: "Apache Kafka's brokers",
        link: "https://issues.apache.org/jira/browse/KAFKA-14561",
        affected: Some("3.5.1"),
        client: Some("java"),
        is_fixed: true,
        scope: Scope::Brokers([3, 6, 0]),
        remedy: "Kafka 3.6.0 has the fix, unless transaction.partition.verification.enable is false. kafka-transactions.sh can abort the transaction.",
    },
];

impl Published {
    /// Whether this system is known to have it. The symptom of a product's bug in a fixed release, or in another product, is a new bug.
    #[must_use]
    pub fn affects(&self, system: System<'_>) -> bool {
        match self.scope {
            Scope::Brokers(fixed) => system.kafka.is_some_and(|version| is_before(version, fixed)),
            Scope::Client(library, fixed) => system
                .client
                .is_some_and(|(name, version)| name == library && is_before(version, fixed)),
            Scope::OldTransactions => !system.has_transactions_v2(),
        }
    }

    /// What to say of its cause in a system that it is not known to affect.
    #[must_use]
    pub fn resemblance(&self) -> String {
        let why = match self.scope {
            Scope::OldTransactions => "the producers used KIP-890",
            _ => "the history names no release that has that bug",
        };
        format!(
            "This resembles a published bug of {}: see {} for details. {} This finding counts as new, because {why}.",
            self.owner, self.link, self.remedy
        )
    }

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
            self.owner, self.link, self.remedy
        )
    }
}
