//! The report for continuous integration: one test suite, one test case for each analysis, or for each crash point of an application.
//!
//! The suite is the campaign, a case is a check. A violation is a *failure*. An unknown result is *skipped* with the reason,
//! and if nothing failed the case `coverage` says so: tools show it, and the exit code of the command decides. Where the
//! harness itself failed, `coverage` is an *error*: nothing was tested.

use super::origin::Origin;
use super::{inert, paragraph, plain};
use perjury_report::ledger::Ledger;
use perjury_report::report::{Judgement, Report, Verdict};
use quick_xml::events::{BytesDecl, BytesText, Event};
use quick_xml::writer::ElementWriter;
use std::io;

type Writer = quick_xml::Writer<Vec<u8>>;

/// Reasons that lie in the harness, not in what was tested.
const HARNESS: [&str; 5] =
    ["client-error", "cluster-did-not-form", "interrupted", "recorder-error", "topic-not-created"];

/// The report as JUnit XML.
pub(crate) fn junit(report: &Report, origin: &Origin) -> String {
    document(|out| suite(out, report, origin))
}

/// What one run of a campaign adds to its document.
#[derive(Debug)]
pub enum RunResult<'r> {
    /// Its report.
    Checked(Box<crate::Export<'r>>),
    /// It says nothing about what was tested, for the reason in this sentence.
    Inconclusive(&'static str),
    /// It has no report, which is an error.
    Unreported,
}

/// One suite for each run.
pub fn junit_of_all<'r>(runs: impl Iterator<Item = (RunResult<'r>, Origin)>) -> String {
    let suites = |out: &mut Writer| {
        for (result, origin) in runs {
            match result {
                RunResult::Checked(export) => suite(out, &export.report, &origin)?,
                RunResult::Inconclusive(why) => {
                    single_case(out, &origin, "skipped", &|out| skipped(out, why))?;
                }
                RunResult::Unreported => single_case(out, &origin, "errors", &|out| {
                    let error = element(out, "error", &[("message", "the run has no report")]);
                    error.write_empty().map(drop)
                })?,
            }
        }
        Ok(())
    };
    document(|out| element(out, "testsuites", &[]).write_inner_content(suites).map(drop))
}

/// A suite with only the case `coverage`, which counts among its `counted` cases.
fn single_case(
    out: &mut Writer,
    origin: &Origin,
    counted: &str,
    content: &dyn Fn(&mut Writer) -> io::Result<()>,
) -> io::Result<()> {
    let case = |out: &mut Writer| {
        element(out, "testcase", &[("name", "coverage")]).write_inner_content(content).map(drop)
    };
    let attributes =
        [("name", origin.suite.as_deref().unwrap_or("perjury")), ("tests", "1"), (counted, "1")];
    element(out, "testsuite", &attributes).write_inner_content(case).map(drop)
}

fn document(root: impl FnOnce(&mut Writer) -> io::Result<()>) -> String {
    let mut out = Writer::new_with_indent(Vec::new(), ' ', 2);
    // Writing to memory does not fail.
    let _ = out
        .write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))
        .and_then(|()| root(&mut out));
    format!("{}\n", String::from_utf8_lossy(&out.into_inner()))
}

fn suite(out: &mut Writer, report: &Report, origin: &Origin) -> io::Result<()> {
    let failed = |name: &str| {
        let mut found =
            report.anomalies.iter().filter(|(_, a)| a.judgement == Judgement::Violation);
        found.any(|(anomaly, a)| anomaly == name || a.analysis == name)
    };
    let is_failure = |(name, verdict): &(&String, &Verdict)| match report.is_of_application() {
        true => **verdict == Verdict::Invalid,
        false => failed(name),
    };
    let failures = report.analyses.iter().filter(is_failure).count();
    let unknown = report.analyses.values().filter(|v| **v == Verdict::Unknown).count();
    let errors = usize::from(harness_failed(report));
    let skipped = unknown + usize::from(!report.reasons.is_empty()) - errors;
    let attributes = [
        ("name", origin.suite.as_deref().unwrap_or("perjury")),
        ("tests", &(report.analyses.len() + 1).to_string()),
        ("failures", &failures.to_string()),
        ("errors", &errors.to_string()),
        ("skipped", &skipped.to_string()),
    ];
    element(out, "testsuite", &attributes).write_inner_content(|out| {
        element(out, "properties", &[])
            .write_inner_content(|out| properties(out, report, origin))?;
        for (name, verdict) in &report.analyses {
            case(out, report, name, *verdict)?;
        }
        coverage(out, report)
    })?;
    Ok(())
}

fn properties(out: &mut Writer, report: &Report, origin: &Origin) -> io::Result<()> {
    let mut all = vec![
        ("verdict".to_owned(), report.verdict.to_string()),
        ("verdict_in_words".to_owned(), report.verdict_in_words().to_owned()),
        ("contract".to_owned(), report.contract.name.clone()),
        ("operations".to_owned(), report.operations.to_string()),
    ];
    if let Some(Ledger { fates, .. }) = &report.ledger {
        let figures = [
            ("acknowledged", fates.acknowledged),
            ("present", fates.present),
            ("lost", fates.lost),
            ("removed", fates.removed),
            ("undetermined", fates.undetermined),
            ("duplicated", fates.duplicated),
        ];
        all.extend(figures.map(|(name, n)| (format!("ledger.{name}"), n.to_string())));
    }
    let listed = [
        ("answer", paragraph(report)),
        ("run", origin.run.clone()),
        ("cluster", origin.cluster.clone()),
        ("seed", origin.seed.map(|seed| seed.to_string())),
        ("bundle", origin.bundle.clone()),
    ];
    all.extend(listed.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))));
    all.extend(origin.versions.iter().map(|(n, v)| (format!("version.{n}"), v.clone())));
    for (name, value) in all {
        element(out, "property", &[("name", &name), ("value", &value)]).write_empty()?;
    }
    Ok(())
}

/// Whether the run failed before it could test anything to its end.
fn harness_failed(report: &Report) -> bool {
    report.reasons.iter().any(|reason| HARNESS.contains(&reason.as_str()))
}

fn case(out: &mut Writer, report: &Report, name: &str, verdict: Verdict) -> io::Result<()> {
    let case = element(out, "testcase", &[("classname", &report.model), ("name", name)]);
    let point = report
        .availability
        .faults
        .iter()
        .find(|point| report.is_of_application() && point.f == name);
    let said = point.and_then(|point| point.why.as_deref());
    match verdict {
        Verdict::Valid => case.write_empty(),
        Verdict::Invalid if report.is_of_application() => case.write_inner_content(|out| {
            let when = point
                .and_then(|point| point.target.as_ref())
                .map(|when| format!(" In this trial {when}."));
            let message =
                format!("{}{}", said.unwrap_or(&report.headline), when.unwrap_or_default());
            let causes = report.findings.iter().map(|finding| finding.why.clone());
            let text =
                legal(&paragraph(report).into_iter().chain(causes).collect::<Vec<_>>().join(" "));
            let failure =
                element(out, "failure", &[("type", &report.contract.name), ("message", &message)]);
            failure.write_text_content(BytesText::new(&text)).map(drop)
        }),
        Verdict::Unknown => case
            .write_inner_content(|out| skipped(out, said.unwrap_or("the analysis gave no answer"))),
        Verdict::Invalid => case.write_inner_content(|out| failures(out, report, name)),
    }?;
    Ok(())
}

fn failures(out: &mut Writer, report: &Report, name: &str) -> io::Result<()> {
    let mine = report.anomalies.iter().filter(|(anomaly, a)| {
        (*anomaly == name || a.analysis == name) && a.judgement == Judgement::Violation
    });
    for (anomaly, found) in mine {
        let sentences: Vec<&str> =
            found.examples.iter().take(8).map(|e| e.sentence.as_str()).collect();
        let message = format!("{} × {}", found.title, found.count);
        let text = format!("{}\n{}", legal(&sentences.join(" | ")), legal(&found.rule));
        element(out, "failure", &[("type", anomaly), ("message", &message)])
            .write_text_content(BytesText::new(&text))?;
    }
    Ok(())
}

fn coverage(out: &mut Writer, report: &Report) -> io::Result<()> {
    let case = element(out, "testcase", &[("classname", &report.model), ("name", "coverage")]);
    if report.reasons.is_empty() {
        return case.write_empty().map(drop);
    }
    let why: Vec<&str> = report.reason_details.iter().map(|r| r.message.as_str()).collect();
    let (kind, why) = (report.reasons.join(" "), why.join(" "));
    case.write_inner_content(|out| {
        if harness_failed(report) {
            element(out, "error", &[("type", &kind), ("message", &why)]).write_empty().map(drop)
        } else {
            skipped(out, &why)
        }
    })?;
    Ok(())
}

fn skipped(out: &mut Writer, why: &str) -> io::Result<()> {
    element(out, "skipped", &[("message", &format!("inconclusive: {why}"))]).write_empty().map(drop)
}

fn element<'a>(
    out: &'a mut Writer,
    name: &'a str,
    attributes: &[(&str, &str)],
) -> ElementWriter<'a, Vec<u8>> {
    let begun = out.create_element(name);
    attributes.iter().fold(begun, |e, (key, value)| e.with_attribute((*key, &*legal(value))))
}

/// Text without the characters that XML 1.0 has no way to write.
fn legal(text: &str) -> String {
    inert(&plain(text)).replace(['\u{FFFE}', '\u{FFFF}'], "\u{FFFD}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inconclusive_run_is_skipped_with_its_reason_and_one_without_a_report_is_an_error() {
        let of = |result| junit_of_all([(result, Origin::default())].into_iter());
        let skipped = of(RunResult::Inconclusive("Only <another> client failed."));
        assert!(skipped.contains(r#"skipped="1""#) && !skipped.contains("<error"), "{skipped}");
        assert!(skipped.contains("Only &lt;another&gt; client failed."), "{skipped}");
        assert!(of(RunResult::Unreported).contains(r#"errors="1""#));
    }
}
