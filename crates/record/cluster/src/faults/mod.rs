//! The faults, one in each file. `.github/CONTRIBUTING.md` shows how to add one.
//!
//! The name of a fault and what it can cost a cluster are in [`FaultType`], because the checker reads them too.

mod description;
mod needs;
mod requests;
#[cfg(test)]
mod tests;
mod victims;

mod bandwidth;
mod bit_flip;
mod clock_skew;
mod cut_fetch;
mod delay;
mod disk_error;
mod disk_full;
mod disk_slow;
mod drop_request;
mod drop_response;
mod duplicate_request;
mod error_response;
mod forge_response;
mod halves;
mod hold_request;
mod hold_response;
mod isolate;
mod kill;
mod late_request;
mod log_dir_failure;
mod lose_indexes;
mod lose_tail;
mod loss;
mod one_way_in;
mod one_way_out;
mod partition;
mod pause;
mod reorder;
mod restart;
mod ring;
mod stale_metadata;
mod stop;
mod store_outage;
mod store_short_read;
mod store_stall;
mod throttle;

pub use description::{Description, Odds, When};
pub use needs::Needs;
pub(crate) use victims::Victims;

use crate::driver_error::Outcomes;
use crate::fault::{FaultSettings, FaultSpec, FaultType};
use crate::targets::Target;
use async_trait::async_trait;
use victims::Sides;

static FAULTS: &[&dyn Fault] = &[
    &bandwidth::Bandwidth,
    &bit_flip::BitFlip,
    &clock_skew::ClockSkew,
    &cut_fetch::CutFetch,
    &delay::Delay,
    &disk_error::DiskError,
    &disk_full::DiskFull,
    &disk_slow::DiskSlow,
    &drop_request::DropRequest,
    &drop_response::DropResponse,
    &duplicate_request::DuplicateRequest,
    &error_response::ErrorResponse,
    &forge_response::ForgeResponse,
    &halves::Halves,
    &hold_request::HoldRequest,
    &hold_response::HoldResponse,
    &isolate::Isolate,
    &kill::Kill,
    &late_request::LateRequest,
    &log_dir_failure::LogDirFailure,
    &lose_indexes::LoseIndexes,
    &lose_tail::LoseTail,
    &loss::Loss,
    &one_way_in::OneWayIn,
    &one_way_out::OneWayOut,
    &partition::Partition,
    &pause::Pause,
    &reorder::Reorder,
    &restart::Restart,
    &ring::Ring,
    &stale_metadata::StaleMetadata,
    &stop::Stop,
    &store_outage::StoreOutage,
    &store_short_read::StoreShortRead,
    &store_stall::StoreStall,
    &throttle::Throttle,
];

/// One kind of fault.
#[async_trait]
pub(crate) trait Fault: Sync {
    /// What it needs, and how audits use it.
    fn describe(&self) -> Description;

    /// Refuses settings that it cannot work with, before a cluster is formed.
    fn check(&self, _settings: &FaultSettings) -> Result<(), String> {
        Ok(())
    }

    /// Injects it, and returns a witness for each victim: an observation that does not depend on the injection.
    async fn inject(&self, victims: &Victims<'_>) -> Outcomes;

    /// Undoes it, and returns a witness for each victim.
    async fn heal(&self, victims: &Victims<'_>) -> Outcomes;
}

pub(crate) fn find(kind: FaultType) -> Option<&'static dyn Fault> {
    // Planning an audit asks thousands of times.
    static BY_KIND: std::sync::LazyLock<std::collections::BTreeMap<FaultType, &'static dyn Fault>> =
        std::sync::LazyLock::new(|| {
            FAULTS.iter().map(|fault| (fault.describe().kind, *fault)).collect()
        });
    BY_KIND.get(&kind).copied()
}

/// The description of a kind of fault. A composed kind such as `kill-all` needs what its injection needs, and no audit draws it.
#[must_use]
pub fn describe(kind: FaultType) -> Description {
    match kind.injection().and_then(find).map(Fault::describe) {
        Some(own) if own.kind == kind => own,
        Some(injected) => Description { kind, odds: None, ..injected },
        None => Description::new(kind, Needs::Nothing),
    }
}

/// Checks the settings of a fault before any cluster is formed.
///
/// # Errors
/// A sentence with what the fault can take.
pub fn check(fault: &FaultSpec) -> Result<(), String> {
    find(fault.kind).map_or(Ok(()), |found| found.check(&fault.settings))
}

impl Target {
    /// The target that a fault of this kind actually hits, if a plan aims at this one.
    #[must_use]
    pub fn of(self, fault: FaultType) -> Target {
        match fault {
            _ if fault.cost().hits_all => Target::All,
            FaultType::IsolateLeader => Target::Leader,
            _ => describe(fault).target.unwrap_or(self),
        }
    }
}
