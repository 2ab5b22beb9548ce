//! Tickets and commands say what the report's data says, and tell one finding.

use crate::support;
use perjury_checker::finding::{Link, Step};
use perjury_checker::{Report, Verdict};
use perjury_render as render;

fn reports() -> impl Iterator<Item = (String, Report)> {
    support::corpus().into_iter().map(|case| {
        let report = perjury_checker::check(&support::read(&case.path), &case.options());
        (case.name, report)
    })
}

/// The ticket without its escapes.
fn ticket(report: &Report) -> String {
    let mut export = render::Export::unfiltered(report, &Default::default());
    export.origin.bundle = Some("e.zip".into());
    let text = export.markdown().replace('\\', "");
    let entities = [("&lt;", "<"), ("&gt;", ">"), ("&amp;", "&")];
    entities.into_iter().fold(text, |text, (entity, plain)| text.replace(entity, plain))
}

#[test]
fn a_ticket_starts_with_the_answer_and_tells_the_first_finding() {
    let mut allowed_losses = 0;
    for (name, report) in reports() {
        let text = ticket(&report);
        assert!(text.ends_with("`perjury verify e.zip`.\n"), "{name} is cut off: {text}");
        // Beside other findings, it has only the harm of its own.
        let own = perjury_report::harm::first_only(&report);
        if let Some(answer) = &own.answer {
            assert!(text.lines().nth(2).unwrap().contains(&answer.records), "{name}: {text}");
        }
        let lost = report.ledger.as_ref().map_or(0, |ledger| ledger.fates.lost);
        if lost > 0 {
            let is_alone = own.findings.len() == report.findings.len();
            assert_eq!(text.contains(&format!(", {lost} lost")), is_alone, "{name}: {text}");
            assert!(render::signature(&report).is_some(), "{name}");
        }
        if report.verdict == Verdict::Invalid {
            let finding = &report.findings[0];
            let rule = &report.anomalies[&finding.anomaly].rule;
            assert!(text.contains(&format!("**Expected:** {rule}")), "{name}: {text}");
            assert_eq!(render::signature(&report), Some(finding.signature.as_str()), "{name}");
        } else if lost > 0 {
            allowed_losses += 1;
            let title = render::Export::unfiltered(&report, &Default::default()).title();
            assert!(title.starts_with(&format!("{lost} acknowledged record")), "{name}: {title}");
        }
    }
    assert!(allowed_losses > 0);
}

#[test]
fn a_long_chain_keeps_its_fault_election_and_truncation() {
    let has_cause = |(_, report): &(String, Report)| {
        report.verdict == Verdict::Invalid && report.findings[0].cause.is_some()
    };
    let (_, mut report) = reports().find(has_cause).unwrap();
    let reads = [Step::Read; 15];
    let decisive = [Step::Fault, Step::Fault, Step::Elected, Step::Truncated];
    let steps = [&[Step::Acknowledged][..], &reads, &decisive, &reads].concat();
    let like = report.findings[0].chain[0].clone();
    let link = |(at, step): (usize, &Step)| Link {
        step: *step,
        text: format!("Event {at}."),
        ..like.clone()
    };
    report.findings[0].chain = steps.iter().enumerate().map(link).collect();
    let text = ticket(&report);
    for at in [0, 16, 17, 18, 19, 34] {
        assert!(text.contains(&format!(" s: Event {at}.\n")), "{at}: {text}");
    }
    assert!(text.matches(" s: Event ").count() <= 8 && text.lines().count() <= 60, "{text}");
}

#[test]
fn kcat_reads_only_damaged_offsets_and_every_lost_one() {
    let mut commands = 0;
    for (name, report) in reports() {
        let mut read = Vec::new();
        for line in render::kcat(&report, usize::MAX) {
            let after =
                |flag: &str| line.split(' ').skip_while(|word| *word != flag).nth(1).unwrap();
            let [first, count] = ["-o", "-c"].map(|flag| after(flag).parse::<i64>().unwrap());
            let key = format!("{}-{}", after("-t").trim_matches('\''), after("-p"));
            read.extend((first..first + count).map(|offset| (key.clone(), offset)));
            commands += 1;
        }
        let within =
            |ranges: &[[i64; 2]], at: i64| ranges.iter().any(|[a, b]| (*a..=*b).contains(&at));
        let partitions = || report.ledger.iter().flat_map(|ledger| &ledger.partitions);
        for (key, at) in &read {
            let is_damaged = partitions().filter(|p| p.key == *key).any(|p| {
                within(&p.offsets.lost.ranges, *at) || within(&p.offsets.duplicated.ranges, *at)
            });
            let leads = report.findings.iter().map(|finding| &report.anomalies[&finding.anomaly]);
            let is_case = leads.filter(|lead| lead.violations > 0).any(|lead| {
                lead.places.iter().any(|p| p.key == *key && within(&p.offsets.ranges, *at))
                    || lead.places.is_empty() && lead.examples.iter().any(|e| e.offset == Some(*at))
            });
            assert!(is_damaged || is_case, "{name}: offset {at} of {key}");
        }
        for partition in partitions().filter(|p| read.iter().any(|(key, _)| *key == p.key)) {
            for [first, _] in partition.offsets.lost.ranges.iter().filter(|[first, _]| *first >= 0)
            {
                assert!(read.contains(&(partition.key.clone(), *first)), "{name}: {first}");
            }
        }
    }
    assert!(commands > 30, "{commands}");
}

#[test]
fn harmless_observations_are_not_presented_as_anomalies() {
    let mut observations = 0;
    for (case, report) in reports() {
        let sarif: serde_json::Value =
            serde_json::from_str(&render::Export::unfiltered(&report, &Default::default()).sarif())
                .unwrap();
        for (name, _) in report.anomalies.iter().filter(|(_, a)| a.harmless && a.violations == 0) {
            observations += 1;
            assert!(
                !render::Export::unfiltered(&report, &Default::default())
                    .annotations()
                    .contains(&format!("title={name} ")),
                "{case}"
            );
            let results = sarif["runs"][0]["results"].as_array().unwrap();
            let result = results.iter().find(|result| result["ruleId"] == *name).unwrap();
            assert_eq!([&result["kind"], &result["level"]], ["informational", "none"], "{case}");
        }
    }
    assert!(observations > 0);
}

#[test]
fn a_ticket_names_the_claims_that_hold_and_the_terminal_those_that_are_news() {
    use perjury_checker::report::ClaimReport;
    use perjury_history::ClaimSource::{Format, Option, Rows};
    let claim = |name: &str, holds, source| ClaimReport {
        claim: name.into(),
        meaning: String::new(),
        holds,
        source,
        would_settle: name == "all-producers",
    };
    let (_, mut report) = reports().find(|(_, report)| report.verdict == Verdict::Invalid).unwrap();
    report.claims = vec![claim("all-producers", false, Format), claim("ended", true, Format)];
    assert!(!render::text(&report).contains("Claims"));
    report.verdict = Verdict::Unknown;
    report.claims.extend([claim("all-seeks", true, Option), claim("one-clock", false, Rows)]);
    let line = "Claims: assumed all-seeks; withdrawn one-clock; --assume all-producers would settle the verdict";
    assert_eq!(render::text(&report).lines().last(), Some(line));
    assert!(ticket(&report).contains("| claims | ended, all-seeks |"), "{}", ticket(&report));
}
