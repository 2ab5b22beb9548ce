//! What differs in the texts about an application.

use super::plain;
use perjury_report::report::{FaultReport, Report, Verdict};
use perjury_report::{phrases, words};

/// The crash points with their verdicts.
pub(crate) fn crash_points(report: &Report) -> impl Iterator<Item = (&FaultReport, Verdict)> {
    let verdict =
        |point: &FaultReport| report.analyses.get(&point.f).copied().unwrap_or(Verdict::Unknown);
    report.availability.faults.iter().map(move |point| (point, verdict(point)))
}

/// One line for each crash point, under a heading; nothing if there is none.
pub(crate) fn table(report: &Report) -> Vec<String> {
    let width = crash_points(report).map(|(point, _)| point.f.chars().count()).max();
    let Some(width) = width else { return Vec::new() };
    let line = |(point, verdict): (&FaultReport, Verdict)| {
        plain(&format!(
            "  {:width$}  {:7}  {}",
            point.f,
            verdict.as_str(),
            point.why.as_deref().unwrap_or_default()
        ))
    };
    [String::new(), "Crash points".to_owned()]
        .into_iter()
        .chain(crash_points(report).map(line))
        .collect()
}

/// "Records lost under exactly-once: output outside the transaction". How many they were depends on the trial.
pub(crate) fn title(report: &Report) -> Option<String> {
    let finding = report.findings.first()?;
    let what = match finding.anomaly.as_str() {
        "no-recovery" => "No recovery".to_owned(),
        "wrong-state" => "Wrong state".to_owned(),
        "altered-effect" => "Wrong results".to_owned(),
        "aborted-effect" => "Aborted records processed".to_owned(),
        other => format!("Records {}", other.strip_suffix("-effect")?),
    };
    let cause = phrases::proved(report, &finding.anomaly).map(|(_, cause)| cause);
    Some(format!("{what} under {}{}", report.contract.name, cause.unwrap_or_default()))
}

/// The source that was attached to the run.
pub(crate) fn program(report: &Report) -> Option<Vec<String>> {
    const LINES_MAX: usize = 30;
    let lines = report.worst()?.1.examples.first()?.more.get("program")?.as_array()?;
    Some(lines.iter().filter_map(|line| Some(line.as_str()?.to_owned())).take(LINES_MAX).collect())
}

/// The ledger in a sentence.
pub(crate) fn records(report: &Report) -> Option<String> {
    let fates = report.ledger.as_ref()?.fates;
    let some = [
        (fates.duplicated, "of these repeated"),
        (fates.removed, "filtered"),
        (fates.undetermined, "undetermined"),
    ];
    let [repeated, filtered, open] =
        some.map(
            |(n, what)| {
                if n == 0 { String::new() } else { format!(", {} {what}", words::count(n)) }
            },
        );
    let [fed, present, lost] = [fates.acknowledged, fates.present, fates.lost].map(words::count);
    Some(format!("{fed} fed: {present} with their effects{repeated}, {lost} lost{filtered}{open}."))
}
