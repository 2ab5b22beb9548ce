//! An audit that is named where a command expects a run.

use perjury_campaign::{Campaign, CampaignStore};
use perjury_report::catalogue::severity;
use perjury_store::{ReportView, RunDir, Store};
use std::path::Path;
use std::sync::Arc;

/// An audit with its store.
pub(crate) struct StoredAudit {
    pub(crate) campaigns: CampaignStore,
    pub(crate) campaign: Campaign,
}

impl StoredAudit {
    /// The audit with this identifier, or the newest of this name. A path or a run of that name takes precedence.
    pub(crate) fn named(name: &Path, store: &Path) -> Option<StoredAudit> {
        // Opening would create the folder of the campaigns.
        if name.exists() || store.join(name).is_dir() || !store.join(".campaigns").is_dir() {
            return None;
        }
        let name = name.to_str()?;
        let campaigns = CampaignStore::open(Arc::new(Store::open(store).ok()?)).ok()?;
        let is_meant =
            |one: &Campaign| one.search.audit.is_some() && (one.id == name || one.name == name);
        let campaign = campaigns.list().into_iter().find(is_meant)?;
        Some(StoredAudit { campaigns, campaign })
    }

    /// Its run with the worst finding, or the one that shows this finding or anomaly. Among equals it is the last, which may be a
    /// repetition on a cluster of its own.
    pub(crate) fn worst_run(&self, wanted: Option<&str>) -> Option<RunDir> {
        let ranked = self.campaign.runs.iter().rev().filter_map(|run| {
            let dir = self.campaigns.store().run_dir(&run.run.as_ref()?.parse().ok()?).ok()?;
            let report = dir.report::<ReportView>().ok()??;
            Some((rank(&report, wanted)?, dir))
        });
        ranked.min_by_key(|(rank, _)| *rank).map(|(_, dir)| dir)
    }
}

/// Orders reports: violations first, then by severity. `None` if the report lacks what is wanted.
fn rank(report: &ReportView, wanted: Option<&str>) -> Option<(bool, usize)> {
    let findings = report
        .findings
        .iter()
        .filter(|one| wanted.is_none_or(|name| one.signature == name || one.anomaly == name));
    let worst = findings.map(|one| (!one.is_violation(), severity(&one.anomaly))).min();
    worst.or_else(|| match wanted {
        Some(name) => report.anomalies.get(name).map(|one| (one.prohibited() == 0, usize::MAX)),
        None => Some((true, usize::MAX)),
    })
}
