//! The report as a ready-to-send ticket, independent of any tracker's markup: what became of the records, and for one finding what
//! was expected, what happened, why, event by event, what the brokers logged, and how to reproduce it. At most 60 lines.

use super::origin::Origin;
use super::subject::{Subject, counted, title};
use super::{Named, application, claims, folded, inert, is_harmless, paragraph};
use perjury_report::catalogue;
use perjury_report::finding::{Finding, Link, Step};
use perjury_report::harm;
use perjury_report::ledger::Fates;
use perjury_report::phrases::{self, configuration, counted_cases, follows, place, qualified};
use perjury_report::report::{Judgement, Report, Verdict};
use perjury_report::words;

/// A ticket stays on one screen.
const LINES_MAX: usize = 60;
/// A chain with more events loses those that decide nothing.
const EVENTS_MAX: usize = 8;
const LOG_LINES_MAX: usize = 3;
const LOG_CHARS_MAX: usize = 240;
/// How many consequences and other findings are named.
const NAMED_MAX: usize = 4;

/// A part of a ticket. Texts are plain: a markup escapes them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Block {
    /// The title.
    Title(String),
    /// Sentences that stand out.
    Answer(String),
    /// A label with its text.
    Point(&'static str, String),
    /// Numbered sentences.
    Story(Vec<String>),
    /// What led to it, as a diagram.
    Diagram(Finding),
    /// The same event by event.
    Chain(Vec<Link>),
    /// Names and values.
    Table(Vec<(&'static str, String)>),
    /// Verbatim lines under a sentence.
    Literally(&'static str, Vec<String>),
    /// The evidence: its file name, and its SHA-256 where it is known. Whether it gets attached is not known yet.
    Evidence(String, Option<String>),
}

/// How much of a finding's chain is shown.
#[derive(Clone, Copy)]
struct Room {
    events: usize,
    has_logs: bool,
    has_diagram: bool,
}

/// Writes the ticket with as much as leaves it within 60 lines. `write` returns the lines of one block.
pub(crate) fn fit(
    report: &Report,
    origin: &Origin,
    write: impl Fn(&Block) -> Vec<String>,
) -> String {
    let (whole, report) = (report, &*harm::first_only(report));
    let subject = Subject::of(report);
    let chain = subject.and_then(|subject| subject.finding).map_or(&[][..], |f| &f.chain);
    let decisive = ranks(chain).iter().filter(|rank| **rank < Rank::Other).count().min(LINES_MAX);
    let room = |has_logs, has_diagram| move |events| Room { events, has_logs, has_diagram };
    let fewer = || (decisive..=EVENTS_MAX.max(decisive)).rev();
    // The table repeats what the logs and the diagram say, so they go before any decisive event does.
    let rooms = (fewer().map(room(true, true)))
        .chain(fewer().map(room(false, true)))
        .chain(fewer().map(room(false, false)))
        .chain((0..decisive).rev().map(room(false, false)));
    let mut lines = Vec::new();
    for room in rooms {
        lines = blocks(report, whole, origin, subject, room).iter().flat_map(&write).collect();
        if lines.len() <= LINES_MAX {
            break;
        }
    }
    lines.truncate(LINES_MAX);
    inert(&(lines.join("\n") + "\n"))
}

/// `report` is the part of the `whole` that the ticket tells.
fn blocks(
    report: &Report,
    whole: &Report,
    origin: &Origin,
    subject: Option<Subject<'_>>,
    room: Room,
) -> Vec<Block> {
    let is_alone = report.findings.len() == whole.findings.len();
    let mut blocks = vec![Block::Title(title(report))];
    blocks.extend(paragraph(report).map(|answer| {
        let lead = lead(report, subject);
        Block::Answer(if answer.contains(lead.trim_end()) { answer } else { lead + &answer })
    }));
    let files: Vec<String> = report.files.iter().map(phrases::file).collect();
    blocks.extend(
        (!files.is_empty())
            .then(|| Block::Point("Files", format!("{}.", words::clauses(&files, NAMED_MAX)))),
    );
    let fates = report
        .ledger
        .as_ref()
        .map(|ledger| ledger.fates)
        .filter(|f| f.acknowledged > 0 && is_alone);
    let records = if report.is_of_application() {
        application::records(report)
    } else {
        fates.map(|fates| figures(report, fates))
    };
    blocks.extend(records.map(|text| Block::Point("Records", text)));
    match subject {
        Some(subject) => {
            told(report, subject, &mut blocks);
            if let Some(finding) = subject.finding {
                blocks.extend(
                    perjury_report::party::AtFault::of(report, finding)
                        .filter(|one| one.party.is_some())
                        .map(|one| Block::Point("At fault", format!("{one}."))),
                );
                proof(finding, room, &mut blocks);
            }
            blocks.extend(
                apart(whole, subject.name).map(|text| Block::Point("Other findings", text)),
            );
        }
        None => blocks.push(Block::Story(report.story.iter().map(|s| s.text.clone()).collect())),
    }
    blocks.push(Block::Table(settings(report, origin)));
    if report.is_of_application() {
        blocks.extend(trial_again(report, origin));
        blocks.extend(
            application::program(report).map(|lines| Block::Literally("The program:", lines)),
        );
    }
    let again = match (&origin.command, &origin.bundle) {
        _ if report.is_of_application() => Vec::new(),
        (Some(command), _) if command.starts_with("perjury run ") => vec![command.clone()],
        (None, Some(bundle)) if origin.seed.is_some() => vec![format!("perjury replay {bundle}")],
        _ => Vec::new(),
    };
    if !again.is_empty() {
        let sentence = "Repeat the run with the same operations and faults:";
        blocks.push(Block::Literally(sentence, again));
    }
    if let Some(bundle) = &origin.bundle {
        blocks.push(Block::Evidence(bundle.clone(), origin.bundle_sha256.clone()));
    }
    blocks
}

/// What must be said before an answer that finds nothing wrong with the records: the violation, or that there is no verdict.
fn lead(report: &Report, subject: Option<Subject<'_>>) -> String {
    let is_clean = |fates: Fates| fates.lost + fates.duplicated + fates.reordered == 0;
    match (report.verdict, subject) {
        _ if !report.ledger.as_ref().is_some_and(|ledger| is_clean(ledger.fates)) => String::new(),
        (Verdict::Invalid, Some(Subject { name, anomaly, .. })) => {
            format!("{}. ", words::capital(&counted(report, name, anomaly)))
        }
        (Verdict::Unknown, _) => "The verdict is unknown. ".to_owned(),
        _ => String::new(),
    }
}

/// The command that crashes an application at the point that the ticket tells. Unlike a cluster's, it names a program.
fn trial_again(report: &Report, origin: &Origin) -> Option<Block> {
    let command = origin.command.as_ref().filter(|command| command.starts_with("perjury app "))?;
    let worst =
        report.worst().filter(|(_, worst)| worst.violations > 0 && !command.contains(" --at "));
    let point = worst.and_then(|(_, worst)| worst.examples.first()?.more.get("point")?.as_str());
    let is_plain =
        |point: &&str| point.chars().all(|c| c.is_ascii_alphanumeric() || "_.:@-".contains(c));
    let at = point.filter(is_plain).map(|point| format!(" --at {point}")).unwrap_or_default();
    Some(Block::Literally(
        "Repeat it with this command, which runs the commands in its options:",
        vec![format!("{command}{at}")],
    ))
}

/// The ledger's totals, which add up.
fn figures(report: &Report, fates: Fates) -> String {
    let mut parts = vec![
        format!("{} present at the end", words::count(fates.present)),
        format!("{} lost", words::count(fates.lost)),
    ];
    let tombstones = harm::Harm::total(report, |harm| harm.deleted_keys_returned);
    let lost = if tombstones > 0 {
        (1, tombstones, "tombstones")
    } else {
        (1, fates.lost_after_read, "already consumed")
    };
    for (part, n, what) in [(0, fates.duplicated, "duplicated"), lost] {
        if n > 0 {
            parts[part].push_str(&format!(" ({} of them {what})", words::count(n)));
        }
    }
    parts[0] += &phrases::reordered(&fates);
    let rest = [(fates.removed, "removed legally"), (fates.undetermined, "undetermined")];
    let rest = rest.into_iter().filter(|(n, _)| *n > 0);
    parts.extend(rest.map(|(n, what)| format!("{} {what}", words::count(n))));
    format!(
        "{} {}: {}.",
        words::count(fates.acknowledged),
        phrases::accounted(report),
        parts.join(", ")
    )
}

/// What was expected and what happened, with its consequences.
fn told(report: &Report, Subject { name, anomaly, .. }: Subject<'_>, blocks: &mut Vec<Block>) {
    let label = match anomaly.judgement {
        Judgement::Violation => "Expected",
        Judgement::Allowed => "Allowed",
        Judgement::Unspecified => "Not promised",
    };
    blocks.push(Block::Point(label, anomaly.rule.clone()));
    let mut happened = Vec::from_iter(anomaly.examples.first().map(|e| e.sentence.clone()));
    let all = counted(report, name, anomaly);
    if let Some(entry) = catalogue::entry(name).filter(|e| {
        all != counted_cases(report, e, 1)
            && (anomaly.listed() > 1 || phrases::told(report, e).is_some())
    }) && report.contract.name != "invariant"
        && !report.is_of_application()
    {
        happened.push(format!("In all: {}.", qualified(&all, &place(report, entry, anomaly))));
    }
    let mut consequences = report.by_severity();
    consequences.retain(|(other, a)| follows(report, name, other) && !is_harmless(a));
    happened.extend(listed(report, &consequences).map(|all| format!("Consequences: {all}")));
    blocks.push(Block::Point("Happened", happened.join(" ")));
}

/// The broken promises that do not follow from this one.
fn apart(report: &Report, name: &str) -> Option<String> {
    if let [first, others @ ..] = &report.findings[..]
        && harm::Harm::of(report, first).is_some()
        && first.anomaly == name
    {
        let broken = others.iter().filter(|one| one.judgement == Judgement::Violation);
        let all = Vec::from_iter(broken.filter_map(|one| harm::title(report, one)));
        return (!all.is_empty()).then(|| format!("{}.", words::clauses(&all, NAMED_MAX)));
    }
    let mut others: Vec<Named<'_>> = folded(report).into_iter().map(|(lead, _)| lead).collect();
    others.retain(|(other, a)| a.violations > 0 && *other != name && !follows(report, name, other));
    listed(report, &others)
}

/// The counts of these anomalies in words, with a full stop.
fn listed(report: &Report, anomalies: &[Named<'_>]) -> Option<String> {
    let all: Vec<String> = anomalies.iter().map(|(name, a)| counted(report, name, a)).collect();
    (!all.is_empty()).then(|| format!("{}.", words::clauses(&all, NAMED_MAX)))
}

/// The cause, and the events that prove it.
fn proof(finding: &Finding, room: Room, blocks: &mut Vec<Block>) {
    if [catalogue::brokers::BROKER_EXCEPTION.name, catalogue::clients::CLIENT_CRASH.name]
        .contains(&&*finding.anomaly)
    {
        let trace =
            finding.chain.iter().filter_map(|link| link.line.as_deref()).flat_map(str::lines);
        let lines =
            trace.take(EVENTS_MAX).map(|line| line.trim().chars().take(LOG_CHARS_MAX).collect());
        return blocks.push(Block::Literally("From the log:", lines.collect()));
    }
    if finding.cause.is_none() && finding.missing.is_empty() {
        return;
    }
    let why = [finding.why.clone()].into_iter().chain(finding.missing.iter().cloned());
    blocks.push(Block::Point("Cause", why.collect::<Vec<_>>().join(" ")));
    if finding.cause.is_none() && finding.chain.iter().all(|link| link.process.is_none()) {
        return;
    }
    let chain = cut(&finding.chain, room.events);
    let said: Vec<String> = chain.iter().filter_map(logged).take(LOG_LINES_MAX).collect();
    if room.has_diagram {
        blocks.push(Block::Diagram(Finding { chain: chain.clone(), ..finding.clone() }));
    }
    if !chain.is_empty() {
        blocks.push(Block::Chain(chain));
    }
    if room.has_logs && !said.is_empty() {
        blocks.push(Block::Literally("From the logs:", said));
    }
}

/// How much an event is needed, the most needed first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// The first event of its kind, such as the promise, or the last of all, where the promise broke.
    Frame,
    /// A further fault, restart, election or truncation.
    Decisive,
    Other,
}

fn ranks(chain: &[Link]) -> Vec<Rank> {
    let mut seen = Vec::new();
    let rank = |(at, link): (usize, &Link)| match link.step {
        step if !seen.contains(&step) || at + 1 == chain.len() => {
            seen.push(step);
            Rank::Frame
        }
        Step::Fault | Step::Restarted | Step::Elected | Step::Truncated => Rank::Decisive,
        _ => Rank::Other,
    };
    chain.iter().enumerate().map(rank).collect()
}

/// The most needed events of a chain, in their order.
fn cut(chain: &[Link], events: usize) -> Vec<Link> {
    let mut kept: Vec<(Rank, usize)> = ranks(chain).into_iter().zip(0..).collect();
    kept.sort_unstable();
    kept.truncate(events);
    kept.sort_unstable_by_key(|(_, at)| *at);
    kept.into_iter().map(|(_, at)| chain[at].clone()).collect()
}

/// What a broker or a client wrote into its log, after its number.
fn logged(link: &Link) -> Option<String> {
    let line: String = link.line.as_ref()?.chars().take(LOG_CHARS_MAX).collect();
    let who = link.node.map(|node| format!("broker {node}: "));
    let who = who.or_else(|| link.process.map(|process| format!("client {process}: ")));
    Some(who.unwrap_or_default() + &line)
}

/// What took part, and how it was set.
fn settings(report: &Report, origin: &Origin) -> Vec<(&'static str, String)> {
    if report.is_of_application() {
        let trials = report.story.iter().map(|sentence| sentence.text.as_str());
        let trials =
            trials.chain(report.notes.iter().map(String::as_str)).collect::<Vec<_>>().join(" ");
        let doubts = report.reason_details.first().map(|reason| reason.message.clone());
        let listed = [
            ("promise", Some(report.contract.name.clone())),
            ("trials", Some(trials).filter(|text| !text.is_empty())),
            ("versions", Some(origin.versions_line()).filter(|versions| !versions.is_empty())),
            ("verdict", Some(report.verdict.to_string())),
            ("not known", doubts),
        ];
        return listed.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    }
    let coverage = &report.coverage;
    let of_kafka = report.contract.models.is_empty();
    let done = format!("{} operations", words::count(report.operations));
    let done = match coverage.faults_injected {
        0 => done,
        n => format!("{done}, {} ({})", words::counted(n, "fault", "faults"), faults(report)),
    };
    let done = origin.seed.map_or(done.clone(), |seed| format!("{done}, seed {seed}"));
    let mut links = report.findings.iter().flat_map(|finding| &finding.chain);
    let of_client = links.any(|link| link.step == Step::ProducerEpoch) && !origin.client.is_empty();
    let listed = [
        ("cluster", origin.cluster.clone()),
        ("settings", of_kafka.then(|| configuration(&report.contract.config))),
        ("client", of_client.then(|| origin.client.join(", "))),
        ("versions", Some(origin.versions_line()).filter(|versions| !versions.is_empty())),
        ("run", Some(done)),
        ("verdict", Some(report.verdict.to_string())),
        ("claims", claims::holding(report)),
        ("not known", Some(report.reasons.join(", ")).filter(|reasons| !reasons.is_empty())),
    ];
    listed.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

/// The kinds of faults that were injected.
fn faults(report: &Report) -> String {
    let mut kinds: Vec<&str> = report.availability.faults.iter().map(|f| f.f.as_str()).collect();
    kinds.sort_unstable();
    kinds.dedup();
    words::list(&kinds)
}
