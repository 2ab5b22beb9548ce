//! The findings of a store in plain words.

use perjury_checker::Report;
use perjury_report::catalogue::{self, causes};
use perjury_report::harm;
use perjury_report::words::capital;
use perjury_store::{KnownFinding, RunFinding, Store};
use schemars::JsonSchema;
use serde::Serialize;

/// A violation, or an exception of a broker, that one or more runs show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "KnownFinding")]
pub struct DescribedFinding {
    /// What the index knows of it.
    #[serde(flatten)]
    pub known: KnownFinding,
    /// Its cause in plain words, or its anomaly if no cause is proved.
    pub title: String,
    /// What it did in its newest run, such as `11 deleted keys came back`; empty if that is not known.
    pub harm: String,
    /// The address of the published bug that it matches in that run.
    pub upstream: Option<String>,
}

impl DescribedFinding {
    /// Describes each finding by the report of its newest run.
    #[must_use]
    pub fn all(store: &Store, findings: &[KnownFinding]) -> Vec<DescribedFinding> {
        let mut all = Vec::new();
        for of_run in findings.chunk_by(|a, b| a.last.run == b.last.run) {
            let report = report_of(store, &of_run[0].last.run);
            all.extend(of_run.iter().map(|known| DescribedFinding::of(known, report.as_ref())));
        }
        all
    }

    fn of(known: &KnownFinding, report: Option<&Report>) -> DescribedFinding {
        let RunFinding { signature, anomaly, .. } = &known.finding;
        let found = report.and_then(|report| {
            Some((report, report.findings.iter().find(|one| one.signature == *signature)?))
        });
        let published = found.and_then(|(_, one)| harm::published(one));
        DescribedFinding {
            known: known.clone(),
            title: title_of(signature, anomaly, known.finding.own_title()),
            harm: found.and_then(|(report, one)| harm::title(report, one)).unwrap_or_default(),
            upstream: published.map(|bug| bug.link.to_owned()),
        }
    }
}

/// A finding's cause in plain words, or its anomaly if no cause is proved.
pub(crate) fn title_of(signature: &str, anomaly: &str, own: Option<&str>) -> String {
    let title = own
        .or(causes::named(signature).map(|cause| cause.brief))
        .or_else(|| catalogue::entry(anomaly).map(|entry| entry.title));
    title.map_or_else(|| capital(&anomaly.replace('-', " ")), capital)
}

fn report_of(store: &Store, run: &str) -> Option<Report> {
    store.run_dir(&run.parse().ok()?).ok()?.report::<Report>().ok()?
}
