//! The report for a terminal.

use super::{answer, application, claims, files, folded, inert, judged, plain};
use perjury_report::ledger::{Fates, PartitionLedger};
use perjury_report::report::{Anomaly, Confidence, FaultReport, Report, Verdict};
use perjury_report::{phrases, words};
use std::fmt::Write;

/// How many examples of each anomaly are printed.
const EXAMPLES_MAX: usize = 3;
/// How many faults are printed.
const FAULTS_MAX: usize = 12;
/// How many partitions with damage are printed.
const PARTITIONS_MAX: usize = 12;

/// The report as plain text, without colours, ending with a newline.
pub fn text(report: &Report) -> String {
    let mut out = String::new();
    line(&mut out, &plain(&report.headline));
    line(&mut out, "");
    files(report).for_each(|file| line(&mut out, &file));
    for sentence in answer(report) {
        line(&mut out, &plain(sentence));
    }
    if report.answer.is_some() {
        line(&mut out, "");
    }
    for (i, sentence) in report.story.iter().enumerate() {
        line(&mut out, &format!("  {}. {}", i + 1, plain(&sentence.text)));
    }
    if !report.promises.is_unchecked() {
        line(&mut out, "");
        line(&mut out, &format!("Promises. {}", report.promises.in_brief()));
    }
    findings(&mut out, report);
    anomalies(&mut out, report);
    out.push_str(&figures(report));
    for note in &report.notes {
        line(&mut out, &format!("Note: {}", plain(note)));
    }
    if !report.reasons.is_empty() {
        line(&mut out, &format!("Not known: {}", report.reasons.join(", ")));
    }
    if let Some(claims) = claims::remarkable(report) {
        line(&mut out, &plain(&claims));
    }
    out
}

/// The measured part of [`text()`]: ledger, goals, faults and operations. It begins with an empty line, unless it is empty.
pub fn figures(report: &Report) -> String {
    let mut out = String::new();
    if report.is_of_application() {
        let records = application::records(report).map(|text| format!("\nLedger: {text}"));
        records.into_iter().chain(application::table(report)).for_each(|one| line(&mut out, &one));
        return out;
    }
    ledger(&mut out, report);
    goals(&mut out, report);
    faults(&mut out, report);
    if !report.is_of_sides() {
        operations(&mut out, report);
    }
    out
}

fn line(out: &mut String, text: &str) {
    out.push_str(&inert(text.trim_end()));
    out.push('\n');
}

/// The causes that are proved, each with its chain.
fn findings(out: &mut String, report: &Report) {
    for finding in report.findings.iter().filter(|f| f.cause.is_some()) {
        line(out, "");
        let (why, signature) = (plain(&finding.why), plain(&finding.signature));
        line(out, &format!("Cause ({}): {why} ({signature})", judged(finding.judgement)));
        for link in &finding.chain {
            let at = link.time.map_or_else(String::new, |t| format!("{} ", words::duration(t)));
            line(out, &format!("  {at:>9}{}", plain(&link.text)));
        }
    }
}

/// Each finding once, with its consequences under it; then what is only observed.
fn anomalies(out: &mut String, report: &Report) {
    let leads = folded(report);
    if !leads.is_empty() {
        line(out, "");
        line(out, "Anomalies");
    }
    let brief =
        |(name, anomaly): &(&str, &Anomaly)| format!("{name} × {}", words::count(anomaly.count));
    for ((name, anomaly), consequences) in leads {
        one(out, name, anomaly);
        if !consequences.is_empty() {
            let all: Vec<String> = consequences.iter().map(brief).collect();
            line(out, &format!("    Consequences: {}", all.join(", ")));
        }
    }
    let harmless: Vec<String> =
        report.by_severity().iter().filter(|(_, a)| a.harmless).map(brief).collect();
    if !harmless.is_empty() {
        line(out, "");
        line(out, &format!("Harmless observations: {}", harmless.join(", ")));
    }
}

/// The ledger, with the partitions in which anything is amiss.
fn ledger(out: &mut String, report: &Report) {
    let Some(ledger) = &report.ledger else { return };
    let Fates { acknowledged, present, lost, removed, undetermined, duplicated, .. } = ledger.fates;
    let [acknowledged, present, lost, removed, undetermined, duplicated] =
        [acknowledged, present, lost, removed, undetermined, duplicated].map(words::count);
    line(out, "");
    line(
        out,
        &format!(
            "Ledger: {acknowledged} {}; {present} present ({duplicated} duplicated{}), {lost} lost, {removed} removed, \
             {undetermined} undetermined",
            phrases::accounted(report),
            phrases::reordered(&ledger.fates)
        ),
    );
    let amiss: Vec<String> = ledger.partitions.iter().filter_map(partition_line).collect();
    amiss.iter().take(PARTITIONS_MAX).for_each(|one| line(out, one));
    if amiss.len() > PARTITIONS_MAX {
        line(out, &format!("  and {} more", words::count((amiss.len() - PARTITIONS_MAX) as u64)));
    }
}

fn partition_line(partition: &PartitionLedger) -> Option<String> {
    let PartitionLedger { key, fates, offsets } = partition;
    let all = [
        (fates.lost, "lost", &offsets.lost),
        (fates.duplicated, "duplicated", &offsets.duplicated),
        (fates.undetermined, "undetermined", &offsets.undetermined),
    ];
    let parts = all.into_iter().filter(|(n, ..)| *n > 0).map(|(n, fate, at)| {
        let at = if at.is_empty() {
            String::new()
        } else {
            format!(" ({})", words::offset_ranges(at, 4))
        };
        format!("{} {fate}{at}", words::count(n))
    });
    let parts: Vec<String> = parts.collect();
    (!parts.is_empty()).then(|| format!("  {}: {}", plain(key), parts.join(", ")))
}

fn one(out: &mut String, name: &str, anomaly: &Anomaly) {
    let count = words::count(anomaly.count);
    let how = judged(anomaly.judgement);
    line(out, &format!("  {name} × {count} ({how}): {}", anomaly.title));
    for example in anomaly.examples.iter().take(EXAMPLES_MAX) {
        line(out, &format!("    - {}", plain(&example.sentence)));
    }
    // An example of unseen is a whole partition, of all others a single case.
    let listed = anomaly.examples.len() as u64;
    let cases = if name == "unseen" { listed } else { anomaly.count };
    let more = cases.saturating_sub(listed.min(EXAMPLES_MAX as u64));
    if more > 0 {
        line(out, &format!("    - and {} more", words::count(more)));
    }
    line(out, &format!("    Rule: {}", anomaly.rule));
}

fn goals(out: &mut String, report: &Report) {
    if report.goals.is_empty() {
        return;
    }
    line(out, "");
    line(out, "Goals");
    for goal in &report.goals {
        let met = match goal.met {
            Some(true) => "met: ",
            Some(false) => "not met: ",
            None => "",
        };
        let aim =
            if goal.aim.is_empty() { String::new() } else { format!(" (goal: {})", goal.aim) };
        line(out, &format!("  {met}{} {}{aim}", goal.name, plain(&goal.measured)));
    }
}

fn faults(out: &mut String, report: &Report) {
    let all = &report.availability.faults;
    if all.is_empty() {
        return;
    }
    line(out, "");
    line(out, "Faults");
    for fault in all.iter().take(FAULTS_MAX) {
        line(out, &format!("  {}", fault_line(fault)));
    }
    if all.len() > FAULTS_MAX {
        let more = (all.len() - FAULTS_MAX) as u64;
        line(out, &format!("  and {} more", words::count(more)));
    }
}

fn fault_line(fault: &FaultReport) -> String {
    let mut text = format!("fault {}: {}", fault.fault, plain(&fault.f));
    if let Some(target) = &fault.target {
        let _ = write!(text, " of {}", plain(target));
    }
    if !fault.nodes.is_empty() {
        let word = if fault.nodes.len() == 1 { "broker" } else { "brokers" };
        let _ = write!(text, " ({word} {})", words::list(&fault.nodes));
    }
    if let Some(start) = fault.start {
        let _ = write!(text, " at {}", words::duration(start));
    }
    text.push_str(if fault.witnessed { ", witnessed" } else { ", not witnessed" });
    let figures = [
        ("election", fault.election_ms),
        ("next acknowledgement after", fault.first_ok_send_after_ms),
        ("longest gap", fault.longest_gap_ms),
    ];
    for (what, ms) in figures {
        if let Some(ms) = ms {
            let _ = write!(text, ", {what} {} ms", words::count(ms));
        }
    }
    text
}

fn operations(out: &mut String, report: &Report) {
    // Sends, polls and final reads are Kafka's.
    if report.model != "kafka" || report.contract.name == "none" {
        return;
    }
    let counts = &report.counts;
    line(out, "");
    line(
        out,
        &format!(
            "{} operations: sends {}/{}/{}, polls {}/{}/{}, transactions {}/{}/{} (succeeded/failed/unknown)",
            words::count(report.operations),
            counts.sends.ok,
            counts.sends.fail,
            counts.sends.info,
            counts.polls.ok,
            counts.polls.fail,
            counts.polls.info,
            counts.txns.ok,
            counts.txns.fail,
            counts.txns.info,
        ),
    );
    line(out, &format!("Final read: {}", report.coverage.final_read));
    // The answer has said what is lost, and "no loss" under a violation would read like a pass.
    let is_news = |c: &&Confidence| c.lost == 0 && report.verdict != Verdict::Invalid;
    if let Some(confidence) = report.confidence.as_ref().filter(is_news) {
        line(out, &words::capital(&confidence.statement));
    }
    if let Some(calibration) = &report.calibration {
        line(out, &words::capital(&calibration.statement));
    }
}
