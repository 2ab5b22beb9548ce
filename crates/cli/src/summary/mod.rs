//! The summary that a command ends on: the answer first, each finding once, and where to read more. It fits a small terminal
//! whatever the report holds.

mod application;
mod layout;
#[cfg(test)]
mod tests;

use crate::stores;
use crate::style::{
    self, AMBER, BOLD, COLUMNS, CYAN, GREEN, PLAIN, RED, capital, counted, printable,
};
use anstyle::Style;
use indicatif::HumanCount;
use layout::{Entry, INDENT};
use perjury_checker::finding::Finding;
use perjury_checker::ledger::{Fates, Tone};
use perjury_checker::report::{Anomaly, Goal};
use perjury_checker::{Judgement, Report, Verdict};
use perjury_report::catalogue;
use perjury_report::catalogue::brokers::BROKER_EXCEPTION;
use perjury_report::catalogue::causes;
use perjury_report::harm::{self, Harm};
use perjury_report::party::Party;
use perjury_report::phrases;
use std::path::Path;

/// Of a small terminal's 24 rows, the prompt takes one, and `--known` and `--fail-on` one each.
const ROWS: usize = 21;
/// How many findings, and how many reasons of an unknown verdict, get an entry of their own.
const FINDINGS_MAX: usize = 3;
const REASONS_MAX: usize = 2;

/// A way to read more: a label and a command, which is never broken, so that it can be copied.
pub(crate) struct Next(pub(crate) &'static str, pub(crate) String);

impl Next {
    /// The ways to read more about the run in this directory.
    pub(crate) fn of_run(dir: &Path, is_explained: bool) -> Vec<Next> {
        let dir = stores::typed(dir);
        let details = Next("Details", format!("perjury check --explain {dir}"));
        let report = Next("Report", format!("perjury open {dir}"));
        // A very long path is worth its rows only once.
        let has_details = !is_explained && details.rows() <= 2;
        has_details.then_some(details).into_iter().chain([report]).collect()
    }

    /// The way to see the worst violation of an application again. The user has just run its commands, so need not be asked.
    pub(crate) fn of_crash_point(dir: &Path, report: &Report) -> Option<Next> {
        let (_, worst) = report.worst().filter(|_| report.verdict == Verdict::Invalid)?;
        let point = worst.examples.first()?.more.get("point")?.as_str()?;
        Some(Next("Again", format!("perjury replay {} --yes --at {point}", stores::typed(dir))))
    }

    fn rows(&self) -> usize {
        (INDENT + textwrap::core::display_width(&self.1)).div_ceil(COLUMNS)
    }
}

/// The summary of a report, with colours. `run` is the directory of its run, if that can be replayed.
pub(crate) fn of(report: &Report, next: &[Next], run: Option<&Path>) -> String {
    let to_decide = run.zip(deciding_option(report)).map(|(dir, option)| {
        Next("Replay", format!("perjury replay {} {option}", stores::typed(dir)))
    });
    let next = Vec::from_iter(to_decide.iter().chain(next));
    let mut entries = vec![Entry::headline(&report.headline, colour(report).bold())];
    entries.extend(files(report));
    if report.is_of_application() {
        entries.extend(application::entries(report));
    } else if report.is_of_sequences() {
        entries.extend(defects(report));
    } else {
        entries.extend(observed(report));
        entries.extend(answer(report));
        entries.extend(report.ledger.as_ref().map(|ledger| fates(report, &ledger.fates)));
        entries.extend(findings(report));
        entries.extend(report_to(report));
        entries.extend(further_remedies(report));
    }
    entries.extend(reasons(report));
    entries.extend(goals(&report.goals));
    entries.extend(notes(report));
    let below: usize = next.iter().copied().map(Next::rows).sum();
    let rows = ROWS.saturating_sub(below + 1);
    let mut fitted = layout::fit(entries, rows);
    // What happened comes first, so the results of the promises get the rows that are left.
    let spare = rows.saturating_sub(fitted.iter().map(Vec::len).sum());
    fitted.extend(layout::fit(Vec::from_iter(promises(report).filter(|_| spare > 0)), spare));
    if fitted.len() + next.len() > 1 {
        fitted[0].push(String::new());
    }
    let next = next
        .iter()
        .map(|Next(label, command)| format!("{BOLD}{label:INDENT$}{BOLD:#}{}", printable(command)));
    fitted.into_iter().flatten().chain(next).collect::<Vec<_>>().join("\n")
}

/// The verdict is asked first: a run can add reasons to a report after its check.
fn colour(report: &Report) -> Style {
    style::of(match (report.verdict, report.answer.as_ref().map(|answer| answer.tone)) {
        (Verdict::Invalid, _) => Tone::Bad,
        (_, Some(Tone::Warning)) => Tone::Warning,
        (Verdict::Unknown, _) => Tone::Unknown,
        (Verdict::Valid, _) => Tone::Good,
    })
}

/// What each file was taken for, those that were not used first. What they can prove needs room, so few files get it here.
fn files(report: &Report) -> Option<Entry> {
    let mut all: Vec<_> = report.files.iter().collect();
    all.sort_by_key(|file| file.lines_used > 0);
    let told = if all.len() <= 3 { phrases::file_with_claims } else { phrases::file };
    let entry = all.iter().fold(Entry::new("Files", PLAIN), |entry, file| {
        entry.with(&format!("{}.", told(file)), PLAIN)
    });
    (!all.is_empty()).then(|| entry.first())
}

/// The defects that sequences of requests have shown. Their steps need more room than a summary has.
fn defects(report: &Report) -> Vec<Entry> {
    const DEFECTS_MAX: usize = 7;
    let shown = report.findings.iter().take(DEFECTS_MAX);
    let mut all = Vec::from_iter(
        shown.map(|one| Entry::new("Defect", colour(report)).with(&one.why, PLAIN).first()),
    );
    let rest = (report.findings.len() - all.len()) as u64;
    all.extend(
        (rest > 0).then(|| Entry::new("Also", PLAIN).with(&counted(rest, "more defect"), PLAIN)),
    );
    let apis = (!report.conformance.is_empty())
        .then(|| perjury_report::conformance::in_brief(&report.conformance));
    all.extend(apis.map(|text| Entry::new("APIs", PLAIN).with(&text, PLAIN)));
    all
}

/// What a watch has seen happen to the cluster.
fn observed(report: &Report) -> Option<Entry> {
    let costs = perjury_report::watched::costs(&report.availability.faults);
    let add = |entry: Entry, (what, cost): &(String, String)| {
        entry.with(&format!("{what}: {cost}"), PLAIN)
    };
    (!costs.is_empty()).then(|| costs.iter().fold(Entry::new("Observed", PLAIN), add).first())
}

fn answer(report: &Report) -> Vec<Entry> {
    let Some(answer) = &report.answer else { return Vec::new() };
    let is_damaged = report.ledger.as_ref().is_some_and(|l| l.fates.lost + l.fates.duplicated > 0);
    let style = if is_damaged { colour(report) } else { PLAIN };
    let records = Entry::new("Records", style).with(&answer.records, style).first();
    let writes = answer.availability.iter().map(|text| {
        Entry::new("Writes", PLAIN).with(text, PLAIN).first().optional_if(has_cause(report))
    });
    let remedy =
        answer.remedy.iter().map(|text| Entry::new("Remedy", PLAIN).with(text, PLAIN).whole());
    [records].into_iter().chain(writes).chain(remedy).collect()
}

/// What to do about a violation that no setting would have prevented.
fn report_to(report: &Report) -> Option<Entry> {
    let has_remedy = report.answer.as_ref().is_some_and(|answer| answer.remedy.is_some());
    let worst = report.findings.first().filter(|_| !has_remedy)?;
    let text = match worst.at_fault.as_ref()?.party {
        Some(party @ (Party::Broker | Party::Client)) => format!(
            "Run `perjury evidence`, and send the bundle to the {}'s authors.",
            party.as_str()
        ),
        _ => causes::named(worst.cause.as_deref()?)?.remedy.to_string(),
    };
    Some(Entry::new("Remedy", PLAIN).with(&text, PLAIN))
}

/// Where to read about the violations after the worst one, since a summary has room for only one remedy.
fn further_remedies(report: &Report) -> Option<Entry> {
    let shown = report.findings.iter().take(FINDINGS_MAX);
    let further = Vec::from_iter(shown.skip(1).filter(|one| one.judgement == Judgement::Violation));
    let causes = further
        .iter()
        .filter_map(|one| one.cause.as_deref())
        .filter(|cause| causes::named(cause).is_some());
    let commands = Vec::from_iter(causes.map(|cause| format!("`perjury explain {cause}`")));
    let others = if further.len() == 1 { "second violation" } else { "further violations" };
    let text = format!("For the {others}, run {}.", commands.join(" and "));
    (!commands.is_empty()).then(|| Entry::new("Also", PLAIN).with(&text, PLAIN))
}

/// Whether the cause of the worst violation is proved. That cause matters more than an outage or a note.
fn has_cause(report: &Report) -> bool {
    let first = report.findings.first();
    first.is_some_and(|one| one.judgement == Judgement::Violation && one.cause.is_some())
}

/// "6,928 acknowledged: 6,895 present (12 duplicated), 33 lost".
fn fates(report: &Report, fates: &Fates) -> Entry {
    let some = |n: u64, before: &str, after: &str| {
        if n == 0 { String::new() } else { format!("{before}{}{after}", HumanCount(n)) }
    };
    let amiss = some(fates.duplicated, ", ", " duplicated") + &phrases::reordered(fates);
    let text = format!(
        "{} {}: {} present{}, {} lost{}{}{}",
        HumanCount(fates.acknowledged),
        phrases::accounted(report),
        HumanCount(fates.present),
        amiss.strip_prefix(", ").map(|amiss| format!(" ({amiss})")).unwrap_or_default(),
        HumanCount(fates.lost),
        match Harm::total(report, |harm| harm.deleted_keys_returned) {
            0 => some(fates.lost_after_read, " (", " already consumed)"),
            n => format!(" ({})", counted(n, "tombstone")),
        },
        some(fates.removed, ", ", " compacted or deleted"),
        some(fates.undetermined, ", ", " undetermined"),
    );
    Entry::new("Ledger", PLAIN).with(&text, PLAIN).first()
}

fn promises(report: &Report) -> Option<Entry> {
    let entry = Entry::new("Promises", PLAIN).with(&report.promises.in_brief(), PLAIN);
    (!report.promises.is_unchecked()).then_some(entry)
}

/// An anomaly that is worth telling, with the finding that it heads.
type Told<'a> = (&'a str, &'a Anomaly, Option<&'a Finding>);

fn findings(report: &Report) -> Vec<Entry> {
    let headed = report.findings.iter().filter_map(|finding| {
        Some((finding.anomaly.as_str(), report.anomalies.get(&finding.anomaly)?, Some(finding)))
    });
    let others = report.by_severity().into_iter().map(|(name, anomaly)| (name, anomaly, None));
    let others = others.filter(|(name, ..)| !report.findings.iter().any(|f| f.is_about(name)));
    let others = others.filter(|(name, anomaly, _)| !is_explained_move(name, anomaly, report));
    let mut all: Vec<Told<'_>> = headed.chain(others).filter(|(_, a, _)| !is_harmless(a)).collect();
    all.sort_by_key(judgement);
    // What breaks no promise and is no finding is only named.
    let (mut main, minor): (Vec<_>, Vec<_>) = all
        .into_iter()
        .partition(|told| judgement(told) == Judgement::Violation || told.2.is_some());
    let rest = main.split_off(main.len().min(FINDINGS_MAX));
    let mut entries: Vec<Entry> = main
        .iter()
        .flat_map(|told| [Some(finding(told, report)), at_fault(told, report)])
        .flatten()
        .collect();
    let mut also = Entry::new("Also", PLAIN);
    if !rest.is_empty() {
        let names: Vec<&str> = rest
            .iter()
            .map(|(name, _, finding)| finding.map_or(*name, |one| &one.signature))
            .collect();
        also = also.with(
            &format!("{}: {}", counted(rest.len() as u64, "more finding"), names.join(", ")),
            PLAIN,
        );
    }
    if !minor.is_empty() {
        let names = minor.iter().map(|(name, anomaly, _)| (*name, *anomaly));
        also = also
            .with(&format!("Anomalies that are not violations: {}", listed(names, report)), PLAIN);
    }
    let also = also.optional_if(rest.is_empty() && has_cause(report));
    entries.extend((rest.len() + minor.len() > 0).then_some(also));
    entries
}

/// The option with which a replay helps to decide who is at fault.
fn deciding_option(report: &Report) -> Option<String> {
    report.findings.iter().filter_map(|one| one.at_fault.as_ref()).find_map(|who| {
        who.evidence.split('`').find(|part| part.starts_with("--client ")).map(str::to_owned)
    })
}

fn at_fault((.., finding): &Told<'_>, report: &Report) -> Option<Entry> {
    let text = (*finding)?.at_fault.as_ref()?.to_string();
    let entry = Entry::new("At fault", PLAIN).with(&text, PLAIN);
    Some(if leads_with_cause(report, *finding) { entry.first() } else { entry })
}

fn leads_with_cause(report: &Report, finding: Option<&Finding>) -> bool {
    has_cause(report) && finding == report.findings.first()
}

fn judgement((_, anomaly, finding): &Told<'_>) -> Judgement {
    finding.map_or(anomaly.judgement, |finding| finding.judgement)
}

fn finding(told: &Told<'_>, report: &Report) -> Entry {
    let (name, anomaly, finding) = *told;
    let own = finding.and_then(|finding| harm::cases(report, finding, name));
    let anomaly = own.as_deref().unwrap_or(anomaly);
    let entry = match judgement(told) {
        Judgement::Violation => Entry::new("Violation", RED),
        Judgement::Allowed => Entry::new("Allowed", AMBER),
        Judgement::Unspecified if name == BROKER_EXCEPTION.name => Entry::new("Warning", AMBER),
        Judgement::Unspecified => Entry::new("Observed", AMBER),
    };
    let count = finding.map_or_else(|| count(anomaly), |finding| finding.count);
    let signature = finding.map_or(name, |finding| &finding.signature);
    let count = cases(name, count, report).map(|cases| format!("{cases}, ")).unwrap_or_default();
    let title =
        match finding.filter(|one| one.judgement == Judgement::Violation && one.harm.is_some()) {
            Some(one) => {
                let cause = if one.cause.is_some() { "" } else { ", unexplained" };
                format!("{} ({signature}{cause})", harm::title(report, one).unwrap_or_default())
            }
            None => format!("{} ({count}{signature})", anomaly.title),
        };
    let mut entry = entry.with(&capital(&title), BOLD);
    let proved = finding.filter(|finding| finding.cause.is_some());
    match (proved, anomaly.examples.first()) {
        (Some(finding), _) => entry = entry.with(&format!("Cause: {}", finding.why), PLAIN),
        (None, Some(example)) => entry = entry.with(&example.sentence, PLAIN),
        (None, None) => {}
    }
    if leads_with_cause(report, finding) {
        entry = entry.whole_so_far();
    }
    let explained = finding.into_iter().flat_map(|finding| &finding.explains);
    let explained = Vec::from_iter(
        explained.filter_map(|name| Some((name.as_str(), harm::cases(report, finding?, name)?))),
    );
    let harmful = explained.iter().filter(|(_, anomaly)| !is_harmless(anomaly));
    let consequences =
        Vec::from_iter(harmful.map(|(name, anomaly)| consequence(name, anomaly, report)));
    if consequences.is_empty() {
        return entry;
    }
    entry.with(&format!("Consequences: {}", consequences.join("; ")), PLAIN)
}

/// "5 offsets given to two or more records (inconsistent-offsets)".
fn consequence(name: &str, anomaly: &Anomaly, report: &Report) -> String {
    let count = count(anomaly);
    match catalogue::entry(name).filter(|_| cases(name, count, report).is_some()) {
        Some(entry) => format!("{} ({name})", phrases::counted_cases(report, entry, count)),
        None => listed([(name, anomaly)].into_iter(), report),
    }
}

/// "poll-skip (9 cases), duplicate (1 case)".
fn listed<'a>(anomalies: impl Iterator<Item = (&'a str, &'a Anomaly)>, report: &Report) -> String {
    let one = |(name, anomaly): (&str, &Anomaly)| match cases(name, count(anomaly), report) {
        Some(cases) => format!("{name} ({cases})"),
        None => name.to_owned(),
    };
    anomalies.map(one).collect::<Vec<_>>().join(", ")
}

/// "9 cases". Each anomaly of loss has only a part of the lost records, so the ledger alone counts those.
fn cases(name: &str, count: u64, report: &Report) -> Option<String> {
    let is_in_ledger =
        name.starts_with("lost-") && report.ledger.as_ref().is_some_and(|l| l.fates.lost > 0);
    (!is_in_ledger).then(|| counted(count, "case"))
}

/// What a contract prohibits is told, however harmless it is.
fn is_harmless(anomaly: &Anomaly) -> bool {
    anomaly.harmless && anomaly.judgement != Judgement::Violation
}

/// Whether consumers skipped or went back, each time for a reason such as compaction: the contract prohibits all other cases.
fn is_explained_move(name: &str, anomaly: &Anomaly, report: &Report) -> bool {
    let rules = &report.contract.rules;
    anomaly.judgement == Judgement::Allowed
        && catalogue::entry(name).is_some_and(|entry| entry.clause.is_of_positions())
        && rules.iter().any(|rule| rule.anomaly == name && rule.judgement == Judgement::Violation)
}

/// If there are violations, legal cases are not counted.
fn count(anomaly: &Anomaly) -> u64 {
    if anomaly.violations > 0 { anomaly.violations } else { anomaly.count }
}

/// What is missing for a verdict, except what the headline says already.
fn reasons(report: &Report) -> Vec<Entry> {
    let is_new = |message: &str| !report.headline.contains(message.trim_end_matches('.'));
    // A run that could not begin lacks everything else too.
    let has_begun = !report
        .reasons
        .iter()
        .any(|code| ["first-contact-failed", "not-supported"].contains(&code.as_str()));
    let mut all: Vec<_> =
        report.reason_details.iter().filter(|r| has_begun && is_new(&r.message)).collect();
    let rest = all.split_off(all.len().min(REASONS_MAX));
    // The headline of an application has the first sentence of its diagnosis.
    let said =
        report.headline.split_once(" · ").map_or(String::new(), |(_, said)| format!("{said}. "));
    let rest_of = |message: &str| message.strip_prefix(&said).unwrap_or(message).to_owned();
    let mut texts: Vec<String> = all.iter().map(|reason| rest_of(&reason.message)).collect();
    if !rest.is_empty() {
        let codes: Vec<&str> = rest.iter().map(|reason| reason.code.as_str()).collect();
        texts.push(format!("{}: {}", counted(rest.len() as u64, "more reason"), codes.join(", ")));
    }
    texts.iter().map(|text| Entry::new("Not known", CYAN).with(text, PLAIN)).collect()
}

/// The goals that were missed come first, and the figures without a goal last.
fn goals(goals: &[Goal]) -> Option<Entry> {
    let mut entry = Entry::new("Goals", PLAIN);
    for (met, word, style) in
        [(Some(false), "missed: ", AMBER), (Some(true), "met: ", GREEN), (None, "", PLAIN)]
    {
        for Goal { name, measured, aim, .. } in goals.iter().filter(|goal| goal.met == met) {
            let aim = if aim.is_empty() { String::new() } else { format!(" (goal: {aim})") };
            entry = entry.with(&format!("{word}{name} {measured}{aim}"), style);
        }
    }
    (!goals.is_empty()).then_some(entry)
}

/// The report's remarks, and how much a valid verdict is worth.
fn notes(report: &Report) -> Option<Entry> {
    let bound = report.confidence.iter().map(|confidence| &confidence.statement);
    let worth = bound.chain(report.calibration.iter().map(|calibration| &calibration.statement));
    let worth = worth.filter(|text| colour(report) == GREEN && !text.is_empty());
    let mut texts = report.notes.iter().chain(worth).peekable();
    texts.peek()?;
    Some(
        texts
            .fold(Entry::new("Note", PLAIN), |entry, text| entry.with(&capital(text), PLAIN))
            .first()
            .optional_if(has_cause(report)),
    )
}
