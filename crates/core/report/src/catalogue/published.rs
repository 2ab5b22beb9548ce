//! Bugs that others have published, and the systems that have them. Neither a verdict nor a search depends on them.

use super::causes;

/// A published bug.
#[derive(Debug, Clone, Copy)]
pub struct Published {
    /// The cause that a report proves.
    pub cause: &'static str,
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

/// All that a cause shows.
pub fn all() -> impl Iterator<Item = Published> {
    causes::ALL.iter().filter_map(|cause| cause.published())
}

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
        causes::named(cause)?.published()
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
