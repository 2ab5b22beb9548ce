//! Which requests a cluster serves in a version that librdkafka sends.

use super::ContactError;
use kafka_protocol::messages::ApiKey;
use std::collections::BTreeMap;

/// The newest version that librdkafka 2.16 sends of the requests that runs depend on. Every run has clients of librdkafka.
const NEWEST_OF_LIBRDKAFKA: [(ApiKey, i16); 14] = [
    (ApiKey::AddOffsetsToTxn, 0),
    (ApiKey::AddPartitionsToTxn, 0),
    (ApiKey::EndTxn, 1),
    (ApiKey::Fetch, 16),
    (ApiKey::FindCoordinator, 2),
    (ApiKey::Heartbeat, 3),
    (ApiKey::InitProducerId, 4),
    (ApiKey::JoinGroup, 5),
    (ApiKey::ListOffsets, 7),
    (ApiKey::OffsetCommit, 9),
    (ApiKey::OffsetFetch, 9),
    (ApiKey::Produce, 10),
    (ApiKey::SyncGroup, 3),
    (ApiKey::TxnOffsetCommit, 3),
];

pub(super) fn newest_of_librdkafka(api: ApiKey) -> i16 {
    NEWEST_OF_LIBRDKAFKA.iter().find(|(own, _)| *own == api).map_or(i16::MAX, |(_, newest)| *newest)
}

/// The lowest and the highest version that a cluster serves, by API key.
#[derive(Debug, Clone, Default)]
pub struct Apis(pub(super) BTreeMap<i16, (i16, i16)>);

impl Apis {
    /// Checks that the cluster serves all of these.
    ///
    /// # Errors
    /// Names the requests that it lacks, or else the first that it serves only in newer versions than librdkafka has.
    pub fn require(&self, apis: &[ApiKey]) -> Result<(), ContactError> {
        // Some brokers list an API that they lack with the version -1.
        let served = |api: ApiKey| self.0.get(&(api as i16)).filter(|(_, highest)| *highest >= 0);
        let lacking = apis.iter().filter(|api| served(**api).is_none());
        let names = Vec::from_iter(lacking.map(|api| format!("{api:?}"))).join(", ");
        if !names.is_empty() {
            let problem = format!("the cluster does not serve {names}");
            return Err(ContactError {
                problem,
                fix: format!("implement {names}, and list that in ApiVersions"),
            });
        }
        for &api in apis {
            let newest = newest_of_librdkafka(api);
            if let Some((lowest, _)) = served(api).filter(|(lowest, _)| *lowest > newest) {
                return Err(ContactError {
                    problem: format!(
                        "the cluster serves {api:?} only from v{lowest} on, and librdkafka sends at most v{newest}"
                    ),
                    fix: format!("serve {api:?} v{newest} too, as Apache Kafka does"),
                });
            }
        }
        Ok(())
    }
}
