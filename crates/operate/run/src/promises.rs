//! The workloads that try each promise of a cluster.

pub use perjury_report::promise::Promise;
use perjury_worker::plan::Workload;

/// The promise that a violation of this name breaks under this workload. Every violation in a history of Kafka breaks one.
#[must_use]
pub fn broken_by(anomaly: &str, workload: Workload) -> Option<Promise> {
    let named = perjury_checker::promises(anomaly);
    named.iter().find(|one| workload.tries(**one)).or(named.last()).copied()
}

/// The names of the promises that a run of this workload leaves untested.
#[must_use]
pub fn untested_by(workload: Workload) -> Vec<&'static str> {
    let is_left = |one: &Promise| {
        !workload.tries(*one) && Workload::embedded().any(|other| other.tries(*one))
    };
    Promise::ALL.into_iter().filter(is_left).map(Promise::name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_promise_is_broken_by_its_deciding_anomaly_under_a_workload_that_tries_it() {
        for promise in Promise::ALL.into_iter().filter(|one| *one != Promise::TieredStorage) {
            let workload = Workload::ALL.into_iter().find(|one| one.tries(promise)).unwrap();
            assert_eq!(broken_by(promise.deciding_anomaly(), workload), Some(promise));
        }
        assert_eq!(broken_by("G1c", Workload::Txn), Some(Promise::Isolation));
        assert_eq!(broken_by("stale-read", Workload::Queue), Some(Promise::Offsets));
        assert_eq!(broken_by("stale-read", Workload::Compacted), Some(Promise::Compaction));
    }
}
