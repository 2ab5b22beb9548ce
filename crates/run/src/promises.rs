//! The workloads that try each promise of a cluster.

pub use perjury_report::promise::Promise;
use perjury_worker::plan::Workload;

/// Whether this workload tries this promise.
#[must_use]
pub fn tries(workload: Workload, promise: Promise) -> bool {
    match promise {
        Promise::Durability
        | Promise::NoDuplicates
        | Promise::Order
        | Promise::Recovery
        | Promise::RecoveryTime
        | Promise::StableBrokers => true,
        Promise::AtomicTransactions | Promise::Isolation => workload.is_transactional(),
        Promise::Fencing => workload == Workload::Fencing,
        Promise::GroupOwnership => workload == Workload::Group,
        Promise::CommittedOffsets => {
            matches!(workload, Workload::Group | Workload::ExactlyOnce)
        }
        Promise::Compaction => workload == Workload::Compacted,
        Promise::Offsets => workload == Workload::ListOffsets,
        Promise::ExactlyOnce => workload == Workload::ExactlyOnce,
        Promise::Deletion => workload == Workload::Admin,
        Promise::ShareDelivery => workload == Workload::Share,
        // That depends on the topic.
        Promise::TieredStorage => false,
    }
}

/// The promise that a violation of this name breaks under this workload. Every violation in a history of Kafka breaks one.
#[must_use]
pub fn broken_by(anomaly: &str, workload: Workload) -> Option<Promise> {
    let named = perjury_checker::promises(anomaly);
    named.iter().find(|one| tries(workload, **one)).or(named.last()).copied()
}

/// The names of the promises that a run of this workload leaves untested.
#[must_use]
pub fn untested_by(workload: Workload) -> Vec<&'static str> {
    let is_left = |one: &Promise| {
        !tries(workload, *one) && Workload::embedded().any(|other| tries(other, *one))
    };
    Promise::ALL.into_iter().filter(is_left).map(Promise::name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_promise_is_broken_by_its_deciding_anomaly_under_a_workload_that_tries_it() {
        for promise in Promise::ALL.into_iter().filter(|one| *one != Promise::TieredStorage) {
            let workload = Workload::ALL.into_iter().find(|one| tries(*one, promise)).unwrap();
            assert_eq!(broken_by(promise.deciding_anomaly(), workload), Some(promise));
        }
        assert_eq!(broken_by("G1c", Workload::Txn), Some(Promise::Isolation));
        assert_eq!(broken_by("stale-read", Workload::Queue), Some(Promise::Offsets));
        assert_eq!(broken_by("stale-read", Workload::Compacted), Some(Promise::Compaction));
    }
}
