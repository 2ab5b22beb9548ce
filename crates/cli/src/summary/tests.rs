use super::*;
use serde_json::{Value, json};

fn report(verdict: &str, more: Value) -> Report {
    let mut all = json!({"schema": "perjury.report/1", "verdict": verdict, "headline": "HEADLINE"});
    all.as_object_mut().unwrap().extend(more.as_object().cloned().unwrap());
    serde_json::from_value(all).unwrap()
}

fn plain(report: &Report) -> String {
    let next =
        Next::of_run(Path::new("store/demo-ack-before-replication/20260131T020000.000Z"), false);
    anstream::adapter::strip_str(&of(report, &next, None)).to_string()
}

fn anomaly(title: &str, judgement: &str) -> Value {
    json!({"count": 1234, "judgement": judgement, "title": title})
}

fn finding(anomaly: &str, why: &str, explains: &[&str]) -> Value {
    json!({"signature": "a-cause", "cause": "a-cause", "anomaly": anomaly, "judgement": "violation",
           "count": 1234, "explains": explains, "why": why, "chain": []})
}

fn ledger(lost: u64) -> Value {
    json!({"acknowledged": 19_150, "present": 19_150 - lost, "lost": lost, "removed": 0,
           "undetermined": 0, "duplicated": 0, "lost_after_read": 0, "partitions": []})
}

#[test]
fn the_longest_report_fits_and_keeps_a_row_of_everything() {
    for long in
        ["word ".repeat(500), "x".repeat(2_000), "記録".repeat(500), "a\n\u{1b}[2J".repeat(500)]
    {
        let names: Vec<String> = (0..40).map(|n| format!("anomaly-{n}")).collect();
        let each = |one: &dyn Fn(&String) -> Value| names.iter().map(one).collect::<Vec<_>>();
        let anomalies: Value =
            names.iter().map(|n| (n.clone(), anomaly(&long, "violation"))).collect();
        let report = report(
            "invalid",
            json!({
                "headline": long, "ledger": ledger(7), "anomalies": anomalies, "notes": [long, long],
                "answer": {"tone": "bad", "records": long, "availability": long, "remedy": long},
                "findings": each(&|name| finding(name, &long, &[])),
                "reason_details": each(&|name| json!({"code": name, "message": format!("{name} {long}")})),
                "goals": each(&|name| json!({"name": name, "measured": long, "met": false})),
            }),
        );
        let text = plain(&report);
        let widths = || text.lines().map(|line| (line, textwrap::core::display_width(line)));
        assert_eq!(
            widths().map(|(_, w)| w.div_ceil(COLUMNS).max(1)).sum::<usize>(),
            ROWS,
            "{text}"
        );
        assert!(widths().all(|(line, w)| w <= COLUMNS || line.contains("perjury ")), "{text}");
        assert!(!of(&report, &[], None).contains("\u{1b}[2J"));
        for part in ["Records", "Remedy", "7 lost", "37 more findings", "38 more reasons", "missed"]
        {
            assert!(text.contains(part), "{part} is not in {text}");
        }
        assert!(text.lines().last().unwrap().contains("perjury open store/demo"), "{text}");
    }
}

#[test]
fn a_finding_is_told_once_with_its_consequences_and_what_is_harmless_not_at_all() {
    let mut skip = anomaly("Skipped", "allowed");
    skip["harmless"] = json!(true);
    let anomalies = json!({
        "lost-write": anomaly("Lost", "violation"), "poll-skip": anomaly("Passed over", "violation"),
        "int-send-skip": skip, "duplicate": anomaly("Twice", "allowed"),
    });
    let findings =
        [finding("lost-write", "It was not replicated.", &["poll-skip", "int-send-skip"])];
    let text = plain(&report("invalid", json!({"anomalies": anomalies, "findings": findings})));
    let told: Vec<&str> =
        text.lines().skip(2).take_while(|line| !line.contains("perjury")).collect();
    let expected = [
        "Violation  Lost (1,234 cases, a-cause)",
        "           Cause: It was not replicated.",
        "           Consequences: a consumer skipped records between two polls, 1,234",
        "           times (poll-skip)",
        "Also       Anomalies that are not violations: duplicate (1,234 cases)",
    ];
    assert_eq!(told, expected);
}

#[test]
fn a_headline_that_is_too_long_keeps_its_finding_and_the_tested_system() {
    let long = "a long part ".repeat(10);
    let headline =
        format!("INVALID · 3 records lost · acks=all · {long}· {long}· tested: Kafka 4.4.0");
    let fitted = layout::fit(vec![Entry::headline(&headline, PLAIN)], 1).concat();
    let rows = anstream::adapter::strip_str(&fitted.join("\n")).to_string();
    assert_eq!(rows, "INVALID · 3 records lost · acks=all · … · tested: Kafka 4.4.0");
}

#[test]
fn a_cut_leaves_out_a_sentence_that_has_only_just_begun() {
    let text = format!("Three records were lost. {}", "They are gone ".repeat(10));
    let fitted = layout::fit(vec![Entry::new("Records", PLAIN).with(&text, PLAIN)], 1).concat();
    let row = anstream::adapter::strip_str(&fitted[0]).to_string();
    assert_eq!(row, "Records    Three records were lost. …");
}

#[test]
fn a_cut_keeps_a_sentence_that_fills_its_row() {
    let rest = "x".repeat(crate::style::COLUMNS - layout::INDENT - "It was late. .".len());
    let whole = format!("It was late. {rest}.");
    let entry = Entry::new("Cause", PLAIN).with(&whole, PLAIN).with("A further text.", PLAIN);
    let fitted = layout::fit(vec![entry], 1).concat();
    assert_eq!(anstream::adapter::strip_str(&fitted[0]).to_string(), format!("Cause      {whole}"));
}

#[test]
fn a_second_violation_names_the_command_that_prints_its_remedy() {
    let anomalies = json!({"lost-write": anomaly("Lost", "violation"), "duplicate": anomaly("Twice", "violation")});
    let mut findings = [finding("lost-write", "Why.", &[]), finding("duplicate", "Why.", &[])];
    findings[0]["cause"] = json!("acknowledged-early");
    findings[1]["cause"] = json!("retry-appended-again");
    let text = plain(&report("invalid", json!({"anomalies": anomalies, "findings": findings})));
    assert!(text.contains("run `perjury explain retry-appended-again`."), "{text}");
    assert!(!text.contains("perjury explain acknowledged-early"), "{text}");
}

#[test]
fn the_results_of_the_promises_are_told_in_brief() {
    let promises = json!({
        "durability": {"result": "not-promised", "settings": ["acks=1"]},
        "order": {"result": "kept", "occasions": {"count": 7, "what": "records"}},
    });
    let text = plain(&report("valid", json!({"promises": promises})));
    assert!(
        text.contains("Promises   Not promised: durability. Kept: order. 17 were not tested."),
        "{text}"
    );
    assert!(!plain(&report("valid", json!({}))).contains("Promises"));
}

#[test]
fn only_the_ledger_counts_lost_records() {
    let anomalies = json!({"lost-write": anomaly("Lost", "violation")});
    let findings = [finding("lost-write", "It was not replicated.", &[])];
    let more = json!({"anomalies": anomalies, "findings": findings, "ledger": ledger(2_296)});
    let text = plain(&report("invalid", more));
    assert!(text.contains("2,296 lost") && !text.contains("1,234"), "{text}");
}

#[test]
fn loss_that_is_allowed_is_amber_and_only_a_valid_run_is_green() {
    let headline = |verdict: &str, tone: &str, lost: u64| {
        let answer = json!({"tone": tone, "records": "Records."});
        of(&report(verdict, json!({"answer": answer, "ledger": ledger(lost)})), &[], None)
    };
    for (verdict, tone, lost, colour) in [
        ("valid", "good", 0, GREEN),
        ("valid", "warning", 3_512, AMBER),
        ("unknown", "good", 0, CYAN),
        ("invalid", "bad", 1, RED),
    ] {
        let text = headline(verdict, tone, lost);
        assert!(text.contains(&format!("{}HEADLINE", colour.bold())), "{verdict} {tone}: {text:?}");
    }
}
