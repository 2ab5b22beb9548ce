//! Oddities and protocol defects that young brokers have, as switches. Unlike a bug, a quirk changes only responses.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// One oddity or defect.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    strum::EnumString,
    strum::Display,
    strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Quirk {
    /// Fetch responses have a batch with a wrong checksum.
    DamagedBatch,
    /// Fetch responses have their second and third batch swapped.
    DisorderedBatches,
    /// Later Produce responses lack their result.
    MissingPartition,
    /// Later Produce responses have the offset -1.
    MissingOffset,
    /// Every Produce response of v9 has a tagged field of v10.
    NewerTag,
    /// The same of later responses only.
    NewerTagLater,
    /// InitProducerId is not listed.
    NoProducerIds,
    /// FindCoordinator is listed only in v3.
    OnlyNewFindCoordinator,
    /// Later Produce responses have an offset that an earlier batch has.
    OverlappingOffsets,
    /// CreateTopics refuses `min.insync.replicas` and `unclean.leader.election.enable`, and does not say which.
    RefusesTopicSettings,
    /// Four bytes follow each response.
    TrailingBytes,
    /// Metadata responses advertise port 1.
    WrongAdvertisedPort,
}

/// The quirks of a node. A configuration lists their names with commas.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Quirks(BTreeSet<Quirk>);

impl TryFrom<String> for Quirks {
    type Error = String;

    fn try_from(names: String) -> Result<Self, String> {
        let known = <Quirk as strum::VariantNames>::VARIANTS.join(", ");
        let parsed = |name: &str| {
            name.trim().parse().map_err(|_| format!("unknown quirk {name:?}; known: {known}"))
        };
        names.split_terminator(',').map(parsed).collect::<Result<_, _>>().map(Quirks)
    }
}

impl From<Quirks> for String {
    fn from(Quirks(all): Quirks) -> String {
        Vec::from_iter(all.iter().map(Quirk::to_string)).join(",")
    }
}

impl Quirks {
    /// Whether none is switched on.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has(&self, quirk: Quirk) -> bool {
        self.0.contains(&quirk)
    }
}
