//! The claims that a verdict rests on, in one line.

use perjury_history::ClaimSource;
use perjury_report::report::{ClaimReport, Report, Verdict};

fn names(report: &Report, is_meant: impl Fn(&ClaimReport) -> bool) -> Option<String> {
    let meant = report.claims.iter().filter(|claim| is_meant(claim));
    let names: Vec<&str> = meant.map(|claim| claim.claim.as_str()).collect();
    (!names.is_empty()).then(|| names.join(", "))
}

/// The claims that hold, if there are any.
pub(crate) fn holding(report: &Report) -> Option<String> {
    names(report, |claim| claim.holds)
}

/// The claims that were assumed or withdrawn, and those that would settle an unknown verdict. Nothing if there are none.
pub(crate) fn remarkable(report: &Report) -> Option<String> {
    let assumed = names(report, |claim| claim.holds && claim.source == ClaimSource::Option);
    let withdrawn = names(report, |claim| !claim.holds && claim.source != ClaimSource::Format);
    let wanted = names(report, |claim| claim.would_settle && report.verdict == Verdict::Unknown);
    let parts = [
        assumed.map(|names| format!("assumed {names}")),
        withdrawn.map(|names| format!("withdrawn {names}")),
        wanted.map(|names| format!("--assume {} would settle the verdict", names.replace(' ', ""))),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    (!parts.is_empty()).then(|| format!("Claims: {}", parts.join("; ")))
}
